//! Shares a stream's HLS window between edges.
//!
//! One edge packages the stream. To find it, an edge surveys the others at `{PEER_PATH}/{stream}/status`, which returns a
//! [`Status`]. It then follows the packager by a subscription, which brings a snapshot of the window and then its events.

use super::{
    channel::Channel,
    channels::Channels,
    demand::{PlayerDemand, RENEWAL_INTERVAL, RENEWAL_TIMEOUT},
    snapshot::{Received, Snapshot, stalled},
};
use crate::{
    clients::sessions::Session,
    cluster::{
        peers::{
            Peer, {self},
        },
        srs::{
            SrsError, {self},
        },
    },
    error::ApiError,
    pipeline::{
        stream::{Held, Stream, StreamState},
        subscription::{Feed, KnownSegments, PeerTrack, RELAY_FETCH_DURATION_MAX, RELAY_TIMEOUT, Subscription, Via},
    },
};
use anyhow::Context as _;
use bytes::{Bytes, BytesMut};
use futures_util::{
    StreamExt as _,
    stream::{
        FuturesUnordered, {self},
    },
};
use media::hls::{
    Event, Window,
    election::{Status, Survey, Term},
};
use proto::{EdgeId, StreamId};
use serde::{Deserialize, Serialize};
use std::{ops::ControlFlow, sync::Arc, time::Duration};
use tokio::{sync::broadcast, time::timeout};

pub(crate) const PEER_PATH: &str = "/internal/v1/hls";
const STATUS_TIMEOUT: Duration = Duration::from_secs(1);
/// How long a new publisher waits for an edge that has failed to respond before. It is about as long as the first part takes anyway.
const SILENT_STATUS_TIMEOUT: Duration = Duration::from_millis(200);
const STATUS_BYTES_MAX: usize = 4 * 1024;
const HANDOVER_TIMEOUT: Duration = Duration::from_millis(500);

#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct StatusQuery {
    /// The caller has the publisher of this epoch. A packager with a lesser right stops before it responds.
    pub(super) takeover: Option<u64>,
    /// The stream has no packager, and the callee is first in line.
    pub(super) assign: bool,
    /// The caller has viewers of the H.264 copy.
    pub(super) copy: bool,
    /// The caller has players, besides its recording.
    pub(super) viewers: bool,
}

/// Why an edge copies the window of another.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum CopyPurpose {
    /// It needs only the snapshot.
    CatchUp,
    /// It follows the packager. Such a copy comes through this region's relay.
    Follow,
}

/// Whether this edge has admitted the publisher on air, who may still be connecting.
pub(super) fn has_publisher(stream: &Stream) -> bool {
    !stream.sessions(Session::is_on_air).is_empty()
}

/// The responding side.
impl Channels {
    /// [`PeerTrack::Hls`]: a snapshot of the window, followed by its events for as long as this edge packages, or as a `relay` follows.
    pub(crate) fn serve_events(
        self: &Arc<Self>,
        stream: &StreamId,
        recorded: bool,
        known: KnownSegments,
        relay: bool,
    ) -> Option<Feed> {
        if !relay {
            return self.events(stream, recorded, known, None);
        }
        let channel = self.open(stream).ok()?;
        let channels = self.clone();
        let feed = async move {
            tokio::select! {
                ready = channel.wait_for(RELAY_FETCH_DURATION_MAX, |state| state.feed().map(drop)) => ready?,
                () = stalled(&channel.fetched, RELAY_TIMEOUT) => return None,
            }
            channels.events(&channel.stream, recorded, known, Some(channel.clone()))
        };
        Some(Feed::deferred(feed))
    }

    /// A relay's channel is `held` for as long as the subscriber stays.
    fn events(
        &self,
        stream: &StreamId,
        recorded: bool,
        known: KnownSegments,
        held: Option<Held<Channel>>,
    ) -> Option<Feed> {
        let channel = self.get(stream)?;
        let (snapshot, events) = channel.read(|state| {
            let has_events = held.is_some() || state.packaging.is_some();
            let feed = if has_events { state.feed() } else { None };
            (Snapshot::of(&state.window), feed.map(broadcast::Sender::subscribe))
        });
        let live = stream::unfold((events, held), async |(mut events, held)| {
            let event = events.as_mut()?.recv().await.ok()?;
            Some((event, (events, held)))
        });
        let recorded = recorded.then_some(channel);
        let mark = move || {
            if let Some(channel) = &recorded {
                channel.mark_recorded();
            }
        };
        mark();
        Some(Feed::new(snapshot.encode(known), live.inspect(move |_| mark())))
    }

    pub(crate) async fn status(self: &Arc<Self>, stream: &StreamId, query: StatusQuery) -> Result<Status, ApiError> {
        let has_publisher = self.streams.find(stream).is_some_and(|stream| has_publisher(&stream));
        if query.assign {
            self.open(stream)?;
        }
        let Some(channel) = self.get(stream) else { return Ok(Status { has_publisher, ..Status::default() }) };
        if query.viewers {
            channel.viewers.renew(RENEWAL_TIMEOUT);
        }
        if query.copy {
            channel.copy.renew(RENEWAL_TIMEOUT);
        }
        let caller = query.takeover.map(|epoch| Term { epoch, at_ingest: true });
        let superseded = channel.read(|state| {
            let own = state.packaging.as_ref()?;
            if own.term < caller? { Some(own.superseded.clone()) } else { None }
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

    pub(crate) fn keyframe(&self, stream: &StreamId, from_ms: u64) -> Option<Bytes> {
        let keyframe = |window: &Window| if window.is_ended() { None } else { window.keyframe() };
        let channel = self.get(stream)?;
        channel.read(|state| state.view(from_ms, |window, _| keyframe(window)))
    }
}

/// The requesting side.
impl Channels {
    /// Asks the publisher's edge, and then all others. Unless this is a takeover, a packager that has the publisher ends the survey early.
    pub(super) async fn survey(&self, stream: &StreamId, state: &StreamState, query: StatusQuery) -> Survey {
        let peers = &self.cluster.peers;
        let live = state.live();
        let ingest = live.and_then(|at| at.edge.as_ref());
        let best = Term { epoch: live.map_or(0, |at| at.epoch), at_ingest: true };
        let is_asked = |peer: &Peer| peer.has_route() && Some(&peer.id) != state.lost_edge();
        let mut survey = Survey::default();
        let named = peers.filter(|peer| is_asked(peer) && Some(&peer.id) == ingest);
        if self.ask(&named, stream, query, best, &mut survey).await.is_break() {
            return survey;
        }
        // Edges agree on whom to assign only if they know each other. A publisher and a standby's viewers do not wait for Redis.
        if query.takeover.is_none() && state.stand_in.is_none() {
            peers.refresh().await;
        }
        let others = peers.filter(|peer| is_asked(peer) && named.iter().all(|named| named.id != peer.id));
        _ = self.ask(&others, stream, query, best, &mut survey).await;
        survey
    }

    /// Adds the responses of `peers`. Unless this is a takeover, it breaks at a packager with the `best` term.
    async fn ask(
        &self,
        peers: &[Peer],
        stream: &StreamId,
        query: StatusQuery,
        best: Term,
        survey: &mut Survey,
    ) -> ControlFlow<()> {
        let followed = self.get(stream).and_then(|channel| channel.read(|state| state.followed.clone()));
        let mut pending = FuturesUnordered::new();
        for peer in peers {
            let is_dispensable = query.takeover.is_some() && peer.is_silent() && Some(&peer.id) != followed.as_ref();
            let limit = if is_dispensable { SILENT_STATUS_TIMEOUT } else { STATUS_TIMEOUT };
            pending.push(async move { (&peer.id, self.status_of(peer, stream, query, limit).await) });
        }
        while let Some((edge, result)) = pending.next().await {
            match result {
                Ok(status) => {
                    let is_final = query.takeover.is_none() && status.term >= Some(best);
                    survey.responses.push((edge.clone(), status));
                    if is_final {
                        return ControlFlow::Break(());
                    }
                }
                Err(SrsError::NotListening) => {}
                Err(error) => {
                    tracing::debug!(stream.id = %stream, peer = %edge, ?error, "no HLS status from another edge");
                    self.cluster.peers.suspect(edge);
                    survey.timed_out = true;
                }
            }
        }
        ControlFlow::Continue(())
    }

    pub(super) async fn assign(&self, edge: &EdgeId, stream: &StreamId) -> anyhow::Result<()> {
        let query = StatusQuery { assign: true, ..StatusQuery::default() };
        self.status_of(&self.peer(edge)?, stream, query, STATUS_TIMEOUT).await?;
        Ok(())
    }

    /// Sends `query` to the packager for as long as this edge has the `demand`. Never returns.
    pub(super) async fn forward_demand(
        &self,
        edge: &EdgeId,
        stream: &StreamId,
        demand: &PlayerDemand,
        query: StatusQuery,
    ) {
        loop {
            let wanted = true;
            demand.becomes(wanted).await;
            if let Ok(peer) = self.peer(edge)
                && let Err(error) = self.status_of(&peer, stream, query, STATUS_TIMEOUT).await
            {
                tracing::debug!(stream.id = %stream, peer = %edge, ?error, "cannot tell the packager what players need");
            }
            tokio::time::sleep(RENEWAL_INTERVAL).await;
        }
    }

    async fn status_of(
        &self,
        peer: &Peer,
        stream: &StreamId,
        query: StatusQuery,
        limit: Duration,
    ) -> Result<Status, SrsError> {
        let path = format!("{PEER_PATH}/{stream}/status");
        let request = async {
            let sent = self.cluster.peers.send(peer, &path, query).await;
            let (response, _) = sent.map_err(|error| srs::classify(&error))?;
            if !peers::is_from(&response, peer) {
                return Err(SrsError::NotListening);
            }
            srs::read(response, STATUS_BYTES_MAX).await
        };
        let body = timeout(limit, request).await.map_err(|_| SrsError::TimedOut)??;
        serde_json::from_slice(&body).map_err(|_| SrsError::BadAnswer("not a status"))
    }

    pub(super) async fn keyframe_of(&self, edge: &EdgeId, stream: &StreamId, from_ms: u64) -> anyhow::Result<Bytes> {
        let peer = self.peer(edge)?;
        let track = PeerTrack::Keyframe { from_ms };
        let mut keyframe = Subscription::open(&self.cluster, Via::Direct(&peer), stream, track).await?;
        keyframe.next().await?.context("no keyframe")
    }

    /// Replaces the channel's window by that of another edge.
    pub(super) async fn copy_from(
        &self,
        edge: &EdgeId,
        channel: &Channel,
        purpose: CopyPurpose,
    ) -> anyhow::Result<Follower> {
        let result = self.snapshot_of(edge, channel, purpose).await;
        let outcome = if result.is_ok() { "found" } else { "failed" };
        self.cluster.metrics.hls.fetched("playlist", outcome);
        let (window, follower) = result?;
        channel.replace(window);
        if purpose == CopyPurpose::Follow {
            channel.update(|state| state.followed = Some(edge.clone()));
        }
        Ok(follower)
    }

    async fn snapshot_of(
        &self,
        edge: &EdgeId,
        channel: &Channel,
        purpose: CopyPurpose,
    ) -> anyhow::Result<(Window, Follower)> {
        let peer = self.peer(edge)?;
        // The second attempt is for a window whose segments differ from those of the other edge.
        let attempts = [channel.read(|state| Snapshot::of(&state.window)), Snapshot::default()];
        for own in attempts {
            let track = PeerTrack::Hls { recorded: channel.is_recorded(), known: own.segments };
            let via = Via::Direct(&peer);
            let mut subscription = match purpose {
                CopyPurpose::Follow => Subscription::through_relay(&self.cluster, via, &channel.stream, track).await?,
                CopyPurpose::CatchUp => Subscription::open(&self.cluster, via, &channel.stream, track).await?,
            };
            let received = own.receive(&mut subscription, &channel.fetched).await?;
            if let Some(Received { window, rest }) = received {
                return Ok((window, Follower { subscription, input: rest }));
            }
            tracing::info!(stream.id = %channel.stream, peer = %edge, "another edge has other HLS segments than this one");
        }
        anyhow::bail!("the snapshot refers to an unknown segment")
    }

    fn peer(&self, edge: &EdgeId) -> anyhow::Result<Peer> {
        self.cluster.peers.by_id(edge).context("the edge has left the cluster")
    }
}

/// The events after a snapshot.
pub(super) struct Follower {
    subscription: Subscription,
    input: BytesMut,
}

impl Follower {
    /// Applies events until the other edge stops packaging.
    pub(super) async fn follow(mut self, channel: &Channel) -> anyhow::Result<()> {
        loop {
            let mut events = Vec::new();
            while let Some(event) = Event::decode(&mut self.input)? {
                events.push(event);
            }
            if !events.is_empty() {
                channel.apply(events)?;
            }
            let Some(chunk) = self.subscription.next().await? else { return Ok(()) };
            self.input.extend_from_slice(&chunk);
        }
    }
}
