//! Subscriptions are how one edge gets a stream's media from another: `GET {PATH}/{stream}/{track}?version={version}`.
//!
//! The response is a sequence of chunks, each after its length as 4 bytes in network order. An empty chunk is a keepalive. The chunks form one
//! byte stream in the [`PeerTrack`]'s format, whose first [`BACKLOG_HEADER`] bytes were there before the request. Between regions the same
//! chunks go by a [`link`], and enter each region through a [`relay`].

pub(crate) mod link;
mod messages;
mod relay;
mod subscriber;
mod track;

pub(crate) use messages::Messages;
pub(crate) use subscriber::Subscriber;
pub(crate) use track::{KnownSegments, PeerTrack, Query};

use crate::{
    cluster::{
        Cluster,
        peers::{Peer, Route},
    },
    pipeline::{buffer::BUFFER_SIZE_MAX, pace::Urgency},
};
use bytes::{Buf as _, Bytes, BytesMut};
use futures_util::{
    Stream, StreamExt as _, TryStreamExt as _,
    future::select_ok,
    stream::{self, BoxStream},
};
use proto::{StreamId, fleet::Placement, session::Protocol};
use std::{io, time::Duration};
use tokio::time::timeout;
use tokio_util::codec::{Decoder as _, LengthDelimitedCodec};

pub(crate) const PATH: &str = "/internal/v1/subscriptions";
pub(crate) const BACKLOG_HEADER: &str = "x-keystone-snapshot-length";
/// A backlog length which means that the real one follows in the first chunk, as 8 bytes in network order.
///
/// A response that ends before that chunk is a refusal.
const BACKLOG_DEFERRED: usize = 0xffff_ffff;
const KEEPALIVE_INTERVAL: Duration = Duration::from_millis(500);
/// The longest wait for the response, and for its next bytes.
const READ_TIMEOUT: Duration = Duration::from_secs(2);
/// How long a relay may receive nothing of a window of HLS from the other region.
pub(crate) const RELAY_TIMEOUT: Duration = Duration::from_secs(6);
/// How long it may need for the whole window.
pub(crate) const RELAY_FETCH_DURATION_MAX: Duration = Duration::from_secs(60);

/// The edge at which a subscription is opened.
#[derive(Clone, Copy)]
pub(crate) enum Via<'a> {
    /// It serves the track only if it has it.
    Direct(&'a Peer),
    /// It fetches the track if it does not have it.
    Relay(&'a Peer),
}

impl<'a> Via<'a> {
    const fn peer(self) -> &'a Peer {
        match self {
            Self::Direct(peer) | Self::Relay(peer) => peer,
        }
    }
}

/// A track at the edge that has it.
pub(crate) struct Feed {
    pub(crate) backlog_len: usize,
    chunks: BoxStream<'static, Bytes>,
}

impl Feed {
    pub(crate) fn new(backlog: Vec<Bytes>, live: impl Stream<Item = Bytes> + Send + 'static) -> Self {
        Self { backlog_len: backlog.iter().map(Bytes::len).sum(), chunks: stream::iter(backlog).chain(live).boxed() }
    }

    /// A track that this edge is still fetching. Keepalives meanwhile show the subscriber that it need not go elsewhere.
    pub(crate) fn deferred(feed: impl Future<Output = Option<Self>> + Send + 'static) -> Self {
        let chunks = stream::once(feed).flat_map(stream::iter).flat_map(|feed: Self| {
            let len = Bytes::copy_from_slice(&(feed.backlog_len as u64).to_be_bytes());
            stream::iter([len]).chain(feed.chunks)
        });
        Self { backlog_len: BACKLOG_DEFERRED, chunks: chunks.boxed() }
    }

    /// Holds `urgency` for as long as the subscriber stays.
    pub(crate) fn with_urgency(self, urgency: Urgency) -> Self {
        let hold = move |_: &Bytes| {
            let _held = &urgency;
        };
        Self { chunks: self.chunks.inspect(hold).boxed(), ..self }
    }

    fn with_keepalive(self) -> impl Stream<Item = Bytes> {
        stream::unfold(self.chunks, async |mut chunks| {
            let chunk = match timeout(KEEPALIVE_INTERVAL, chunks.next()).await {
                Ok(next) => next?,
                Err(_elapsed) => Bytes::new(),
            };
            Some((chunk, chunks))
        })
    }

    /// The response body.
    pub(crate) fn into_body(self) -> impl Stream<Item = Bytes> {
        self.with_keepalive().flat_map(|chunk| {
            // A chunk of 4 GiB would be refused by the subscriber anyway.
            let len = u32::try_from(chunk.len()).unwrap_or(u32::MAX);
            let prefix = Bytes::copy_from_slice(&len.to_be_bytes());
            stream::iter([prefix, chunk].into_iter().filter(|bytes| !bytes.is_empty()))
        })
    }
}

/// A track at an edge that receives it.
pub(crate) struct Subscription {
    pub(crate) backlog_len: usize,
    chunks: BoxStream<'static, io::Result<Bytes>>,
}

impl From<Feed> for Subscription {
    fn from(Feed { backlog_len, chunks }: Feed) -> Self {
        Self { backlog_len, chunks: chunks.map(Ok).boxed() }
    }
}

impl Subscription {
    /// Subscribes at the publisher's edge. All edges are asked if the placement names none, or if a WHIP publisher has connected to another
    /// than the one that answered its offer.
    pub(crate) async fn find(cluster: &Cluster, at: &Placement, track: PeerTrack) -> io::Result<Self> {
        let named = at.edge.as_ref().and_then(|edge| cluster.peers.by_id(edge));
        if let Some(peer) = &named
            && peer.has_route()
        {
            let result = Self::through_relay(cluster, Via::Direct(peer), &at.stream, track).await;
            if result.is_ok() || at.protocol != Protocol::Webrtc {
                return result;
            }
        }
        // The frames of a stream in another region can also come from an edge that pulls them from their node there.
        if let Some(region) = cluster.nodes.far_region(&at.node)
            && matches!(track, PeerTrack::Frames { .. })
        {
            let best = cluster.peers.relays(&region, &at.stream).into_iter().next();
            if let Some(peer) = best {
                return Self::through_relay(cluster, Via::Relay(&peer), &at.stream, track).await;
            }
        }
        let others = cluster.peers.filter(|peer| peer.has_route() && Some(&peer.id) != at.edge.as_ref());
        if others.is_empty() {
            return Err(io::Error::other("no other edge has the stream"));
        }
        let attempts = others.iter().map(|peer| Box::pin(Self::open(cluster, Via::Direct(peer), &at.stream, track)));
        let (subscription, _) = select_ok(attempts).await?;
        Ok(subscription)
    }

    /// Subscribes at this very peer.
    pub(crate) async fn open(cluster: &Cluster, via: Via<'_>, stream: &StreamId, track: PeerTrack) -> io::Result<Self> {
        let peers = &cluster.peers;
        let peer = via.peer();
        let relay = matches!(via, Via::Relay(_));
        let mut query = track.query();
        query.relay = relay;
        let result = if peers.is_far(peer) {
            link::open(cluster, peer, stream, track.name(), query).await
        } else {
            let path = format!("{PATH}/{stream}/{}", track.name());
            // The end of heartbeats would tell a standby that the publisher has failed.
            let avoids_loss = !peers.is_lossy(peer) && !matches!(track, PeerTrack::Heartbeat(_));
            let body = Self::request(cluster, peer, &path, query).await;
            body.map(|mut body| {
                if avoids_loss {
                    body = body.until(peers.clone().until_lossy(peer.clone()));
                }
                body.unframed()
            })
        };
        if result.as_ref().is_err_and(|error| error.kind() != io::ErrorKind::NotFound) {
            peers.suspect(&peer.id);
        }
        result?.started().await
    }

    /// Waits until the other edge has the track of a [`Feed::deferred`].
    async fn started(mut self) -> io::Result<Self> {
        if self.backlog_len == BACKLOG_DEFERRED {
            let first = timeout(RELAY_FETCH_DURATION_MAX, self.next()).await??;
            let mut len = first.ok_or_else(|| io::Error::new(io::ErrorKind::NotFound, "the relay cannot fetch it"))?;
            self.backlog_len = len.try_get_u64()?.try_into().map_err(io::Error::other)?;
        }
        Ok(self)
    }

    /// The response body as it is. A refusal is [`io::ErrorKind::NotFound`].
    async fn request(cluster: &Cluster, peer: &Peer, path: &str, query: Query) -> io::Result<Self> {
        let peers = cluster.peers.clone();
        let edge = peer.id.clone();
        let sent = timeout(READ_TIMEOUT, peers.send(peer, path, query)).await?;
        let (response, route) = sent.map_err(io::Error::other)?;
        let response = response.error_for_status().map_err(|error| io::Error::new(io::ErrorKind::NotFound, error))?;
        let backlog_len = match response.headers().get(BACKLOG_HEADER) {
            Some(value) => {
                let text = value.to_str().map_err(|_| io::ErrorKind::InvalidData)?;
                text.parse().map_err(|_| io::ErrorKind::InvalidData)?
            }
            None => 0,
        };
        let chunks = stream::try_unfold(response, move |mut response| async move {
            let chunk = timeout(READ_TIMEOUT, response.chunk()).await?.map_err(io::Error::other)?;
            Ok(chunk.map(|chunk| (chunk, response)))
        });
        let chunks = match route {
            Route::Direct => chunks.inspect_err(move |_| peers.suspect(&edge)).boxed(),
            Route::Detour => {
                tracing::warn!(peer = %edge, path, "subscribed through control-api, because the other edge does not respond reliably");
                peers.suspect(&edge);
                chunks.take_until(peers.until_direct(edge)).boxed()
            }
        };
        Ok(Self { backlog_len, chunks })
    }

    fn until(self, end: impl Future<Output = ()> + Send + 'static) -> Self {
        Self { chunks: self.chunks.take_until(end).boxed(), ..self }
    }

    /// Splits a response body into its chunks, and drops the keepalives.
    fn unframed(self) -> Self {
        let codec = LengthDelimitedCodec::builder().max_frame_length(BUFFER_SIZE_MAX).new_codec();
        let backlog_len = self.backlog_len;
        let chunks = stream::try_unfold((self, codec, BytesMut::new()), async |(mut body, mut codec, mut input)| {
            loop {
                match codec.decode(&mut input)? {
                    Some(chunk) if chunk.is_empty() => {}
                    Some(chunk) => return Ok(Some((chunk.freeze(), (body, codec, input)))),
                    None => match body.next().await? {
                        Some(bytes) => input.extend_from_slice(&bytes),
                        None => return Ok(None),
                    },
                }
            }
        });
        Self { backlog_len, chunks: chunks.boxed() }
    }

    /// The next bytes; `None` when the other edge has ended the track. Cancel safe.
    pub(crate) async fn next(&mut self) -> io::Result<Option<Bytes>> {
        self.chunks.next().await.transpose()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn chunks_arrive_whole_across_any_split_and_keepalives_fill_a_pause() {
        let late = stream::once(async {
            tokio::time::sleep(READ_TIMEOUT + KEEPALIVE_INTERVAL / 2).await;
            Bytes::from("late")
        });
        let body: Vec<Bytes> = Feed::new(vec!["first".into()], late).into_body().collect().await;
        let body = body.concat();
        assert_eq!(body.len(), 4 + 5 + 4 * 4 + 4 + 4);
        for size in 1..=body.len() {
            let pieces = body.chunks(size).map(Bytes::copy_from_slice).collect();
            let mut subscription = Subscription::from(Feed::new(pieces, stream::empty())).unframed();
            for expected in [Some("first"), Some("late"), None] {
                assert_eq!(subscription.next().await.unwrap(), expected.map(Bytes::from));
            }
        }
    }

    async fn subscribe_at_slow_relay(result: Option<Feed>) -> io::Result<Subscription> {
        let feed = Feed::deferred(async move {
            tokio::time::sleep(3 * RELAY_TIMEOUT).await;
            result
        });
        let backlog_len = feed.backlog_len;
        let mut body = feed.into_body().boxed();
        let mut received = Vec::new();
        while let Some(bytes) = timeout(READ_TIMEOUT, body.next()).await? {
            received.push(Ok(bytes));
        }
        Subscription { backlog_len, chunks: stream::iter(received).boxed() }.unframed().started().await
    }

    #[tokio::test(start_paused = true)]
    async fn a_relay_keeps_its_subscriber_until_it_has_the_track_or_gives_up() {
        let feed = Feed::new(vec!["window".into()], stream::empty());
        let mut subscription = subscribe_at_slow_relay(Some(feed)).await.unwrap();
        assert_eq!(subscription.backlog_len, 6);
        assert_eq!(subscription.next().await.unwrap(), Some(Bytes::from("window")));
        let refusal = subscribe_at_slow_relay(None).await.err().unwrap();
        assert_eq!(refusal.kind(), io::ErrorKind::NotFound);
    }

    #[tokio::test]
    async fn an_oversized_chunk_is_an_error() {
        let body = Feed::new(vec![Bytes::from_static(&[0xff; 8])], stream::empty());
        assert!(Subscription::from(body).unframed().next().await.is_err());
    }
}
