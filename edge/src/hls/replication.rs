//! The protocol between edges. Under [`PEER_PATH`]:
//!
//! | Request | Response |
//! |---|---|
//! | `/{stream}/status` | a [`Status`] as JSON |
//! | `/{stream}/events` | a snapshot of the window, followed by its events for as long as that edge packages |
//! | `/{stream}/keyframe` | an MP4 for a thumbnail |

use super::{
    channel::Channel,
    channels::Channels,
    core::{Status, Survey, Term},
};
use crate::{
    error::ApiError,
    peers::{self, Peer},
    srs::{self, SrsError},
};
use anyhow::Context as _;
use bytes::{Bytes, BytesMut};
use futures_util::{
    Stream, StreamExt as _,
    stream::{self, FuturesUnordered},
};
use media::hls::{Event, Window};
use proto::{EdgeId, StreamId};
use serde::{Deserialize, Serialize};
use std::{sync::Arc, time::Duration};
use tokio::time::timeout;

pub(crate) const PEER_PATH: &str = "/internal/v1/hls";
/// The length of the snapshot at the start of the response.
pub(crate) const SNAPSHOT_HEADER: &str = "x-keystone-snapshot-length";
const STATUS_TIMEOUT: Duration = Duration::from_secs(1);
const STATUS_BYTES_MAX: usize = 4 * 1024;
const KEYFRAME_BYTES_MAX: usize = 32 * 1024 * 1024;
const HANDOVER_TIMEOUT: Duration = Duration::from_millis(500);
const KEEPALIVE_INTERVAL: Duration = Duration::from_millis(500);
const READ_TIMEOUT: Duration = Duration::from_secs(2);

#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct StatusQuery {
    /// The caller has the publisher of this epoch. A packager with a lesser right stops before it responds.
    pub(super) takeover: Option<u64>,
    /// The stream has no packager, and the callee is first in line.
    pub(super) assign: bool,
}

#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct EventsQuery {
    /// The caller records the stream, so the window must keep enough for its successor.
    recorded: bool,
}

#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct KeyframeQuery {
    /// The keyframe must have been received at this time or later, in Unix milliseconds.
    from_ms: u64,
}

/// The responding side.
impl Channels {
    pub(crate) async fn status(self: &Arc<Self>, stream: &StreamId, query: StatusQuery) -> Result<Status, ApiError> {
        let has_publisher = self.has_publisher(stream);
        let channel = if query.assign { Some(self.open(stream)?) } else { self.get(stream) };
        let Some(channel) = channel else { return Ok(Status { has_publisher, ..Status::default() }) };
        let caller = query.takeover.map(|epoch| Term { epoch, at_ingest: true });
        let superseded = channel.read(|state| {
            state.packaging.as_ref().filter(|own| Some(own.term) < caller).map(|own| own.superseded.clone())
        });
        if let Some(superseded) = superseded {
            superseded.cancel();
            channel.wait_for(HANDOVER_TIMEOUT, |state| state.packaging.is_none().then_some(())).await;
        }
        Ok(channel.read(|state| Status {
            term: state.packaging.as_ref().map(|own| own.term),
            has_publisher,
            position: state.window.position(),
            placement: state.placement.clone(),
        }))
    }

    /// The length of the snapshot, and the response body.
    pub(crate) fn events(
        &self,
        stream: &StreamId,
        query: EventsQuery,
    ) -> Option<(usize, impl Stream<Item = Bytes> + use<>)> {
        let channel = self.get(stream)?;
        let (snapshot, feed) =
            channel.read(|state| (state.window.snapshot(), state.packaging.as_ref().map(|own| own.feed.subscribe())));
        let snapshot: Vec<Bytes> = snapshot.iter().map(Event::encode).collect();
        let live = stream::unfold(feed, |mut feed| async move {
            let next = timeout(KEEPALIVE_INTERVAL, feed.as_mut()?.recv()).await;
            Some((next.unwrap_or(Ok(Bytes::from_static(Event::KEEPALIVE))).ok()?, feed))
        });
        let recorded = query.recorded.then_some(channel);
        let mark = move |_: &Bytes| recorded.iter().for_each(|channel| channel.mark_recorded());
        Some((snapshot.iter().map(Bytes::len).sum(), stream::iter(snapshot).chain(live).inspect(mark)))
    }

    pub(crate) fn keyframe(&self, stream: &StreamId, query: KeyframeQuery) -> Option<Bytes> {
        let keyframe = |window: &Window| if window.is_ended() { None } else { window.keyframe() };
        self.get(stream)?.read(|state| state.view(query.from_ms, |window, _| keyframe(window)))
    }
}

/// The requesting side.
impl Channels {
    /// Asks all edges. Unless this is a takeover, a packager that has the publisher of `epoch` ends the survey early.
    pub(super) async fn survey(&self, stream: &StreamId, epoch: u64, query: StatusQuery) -> Survey {
        self.cluster.peers.refresh().await;
        let peers = self.cluster.peers.filter(|peer| !peer.legacy && !peer.is_unreachable());
        let ask = |peer: Peer| async move { (self.status_of(&peer, stream, query).await, peer.id) };
        let mut pending: FuturesUnordered<_> = peers.into_iter().map(ask).collect();
        let mut survey = Survey::default();
        while let Some((result, edge)) = pending.next().await {
            match result {
                Ok(status) => {
                    let is_final = query.takeover.is_none() && status.term >= Some(Term { epoch, at_ingest: true });
                    survey.responses.push((edge, status));
                    if is_final {
                        break;
                    }
                }
                Err(SrsError::NotListening) => {}
                Err(error) => {
                    tracing::debug!(stream.id = %stream, peer = %edge, ?error, "no HLS status from another edge");
                    survey.timed_out = true;
                }
            }
        }
        survey
    }

    pub(super) async fn assign(&self, edge: &EdgeId, stream: &StreamId) -> anyhow::Result<()> {
        self.status_of(&self.peer(edge)?, stream, StatusQuery { assign: true, takeover: None }).await?;
        Ok(())
    }

    async fn status_of(&self, peer: &Peer, stream: &StreamId, query: StatusQuery) -> Result<Status, SrsError> {
        let request = self.cluster.peers.get(peer, &format!("{PEER_PATH}/{stream}/status")).query(&query);
        let response = request.timeout(STATUS_TIMEOUT).send().await.map_err(|error| srs::classify(&error))?;
        if !peers::is_from(&response, peer) {
            return Err(SrsError::NotListening);
        }
        serde_json::from_slice(&srs::read(response, STATUS_BYTES_MAX).await?)
            .map_err(|_| SrsError::BadAnswer("not a status"))
    }

    pub(super) async fn keyframe_of(&self, edge: &EdgeId, stream: &StreamId, from_ms: u64) -> anyhow::Result<Bytes> {
        let request = self.cluster.peers.get(&self.peer(edge)?, &format!("{PEER_PATH}/{stream}/keyframe"));
        let request = request.query(&KeyframeQuery { from_ms }).timeout(READ_TIMEOUT);
        Ok(srs::read(request.send().await?.error_for_status()?, KEYFRAME_BYTES_MAX).await?)
    }

    /// Replaces the channel's window by that of another edge.
    pub(super) async fn copy_from(&self, edge: &EdgeId, channel: &Channel) -> anyhow::Result<Feed> {
        let result = self.snapshot_of(edge, &channel.stream, EventsQuery { recorded: channel.is_recorded() }).await;
        self.cluster.metrics.hls.fetched("playlist", if result.is_ok() { "found" } else { "failed" });
        let (window, feed) = result?;
        channel.replace(window);
        Ok(feed)
    }

    async fn snapshot_of(
        &self,
        edge: &EdgeId,
        stream: &StreamId,
        query: EventsQuery,
    ) -> anyhow::Result<(Window, Feed)> {
        let request = self.cluster.peers.get(&self.peer(edge)?, &format!("{PEER_PATH}/{stream}/events"));
        let response = timeout(READ_TIMEOUT, request.query(&query).send()).await??.error_for_status()?;
        let mut remaining: usize =
            response.headers().get(SNAPSHOT_HEADER).context("no snapshot length")?.to_str()?.parse()?;
        let (mut window, mut feed, mut input) =
            (Window::default(), Feed { response, input: BytesMut::new() }, BytesMut::new());
        while remaining > 0 {
            let mut chunk = feed.chunk().await?.context("the snapshot is truncated")?;
            feed.input.extend_from_slice(&chunk.split_off(remaining.min(chunk.len())));
            input.extend_from_slice(&chunk);
            remaining -= chunk.len();
            while let Some(event) = Event::decode(&mut input)? {
                window.apply(event)?;
            }
        }
        Ok((window, feed))
    }

    fn peer(&self, edge: &EdgeId) -> anyhow::Result<Peer> {
        self.cluster.peers.filter(|peer| peer.id == *edge).pop().context("the edge has left the cluster")
    }
}

/// The events after a snapshot.
pub(super) struct Feed {
    response: reqwest::Response,
    input: BytesMut,
}

impl Feed {
    /// Applies events until the other edge stops packaging.
    pub(super) async fn follow(mut self, channel: &Channel) -> anyhow::Result<()> {
        loop {
            let events =
                std::iter::from_fn(|| Event::decode(&mut self.input).transpose()).collect::<Result<Vec<_>, _>>()?;
            if !events.is_empty() {
                channel.apply(events)?;
            }
            let Some(chunk) = self.chunk().await? else { return Ok(()) };
            self.input.extend_from_slice(&chunk);
        }
    }

    async fn chunk(&mut self) -> anyhow::Result<Option<Bytes>> {
        Ok(timeout(READ_TIMEOUT, self.response.chunk()).await??)
    }
}
