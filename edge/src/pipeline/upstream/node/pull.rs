//! Fills a stream's buffer while its publisher is elsewhere, and serves the buffer's frames to other edges.

use super::receiver::Receiver;
use crate::{
    cluster::Cluster,
    pipeline::{
        buffer::{BufferReader, PullClaim, SharedBuffer, StreamBuffer},
        stream::{Child, Demand, Held, LINGER, Origin, Stream, StreamState},
        subscription::{Feed, PeerTrack, Subscriber, Subscription},
        upstream::{Pull, Upstream},
    },
};
use futures_util::{FutureExt as _, StreamExt as _, stream};
use media::Selection;
use proto::session::Protocol;
use std::{sync::Arc, time::Duration};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

/// The stream's buffer. It receives the current publisher's frames while the demand is held.
pub(crate) fn current_buffer(upstream: &Arc<Upstream>, stream: &Stream) -> (Arc<SharedBuffer>, Demand) {
    let pull = RtmpPull::hold(upstream, stream);
    (pull.buffer.frames.clone(), pull.demand)
}

/// The stream's buffer for a reader that ends with its publisher, and so needs no pull for a local one.
pub(crate) fn source(upstream: &Arc<Upstream>, stream: &Stream, origin: Origin) -> (Arc<SharedBuffer>, Demand) {
    match origin {
        Origin::Local => {
            let buffer = upstream.buffer(stream);
            (buffer.frames.clone(), buffer.demand)
        }
        Origin::Node => current_buffer(upstream, stream),
    }
}

/// [`PeerTrack::Frames`], for as long as the publisher is at this edge. A `relay` serves its pull instead, for as long as that works.
pub(crate) fn serve_frames(
    upstream: &Arc<Upstream>,
    stream: &Stream,
    resume_ms: Option<u64>,
    relay: bool,
) -> Option<Feed> {
    let mut state = stream.state();
    let ingest = state.borrow().ingest;
    let (buffer, over) = if let Some(origin) = ingest {
        let (buffer, demand) = source(upstream, stream, origin);
        let left = async move {
            let _demand = demand;
            state.wait_for(|state| state.ingest != Some(origin)).await.is_ok()
        };
        (buffer, left.boxed())
    } else {
        if !relay {
            return None;
        }
        let pull = RtmpPull::hold(upstream, stream);
        if *pull.is_cut_off.borrow() {
            return None;
        }
        let buffer = pull.buffer.frames.clone();
        let cut_off = async move { pull.is_cut_off.subscribe().wait_for(|is| *is).await.is_ok() };
        (buffer, cut_off.boxed())
    };
    let mut reader = BufferReader::new(buffer, Selection::Published, &upstream.cluster.metrics).with_cues();
    let has_resumed = resume_ms.is_some_and(|received_ms| reader.seek_keyframe(received_ms));
    if !has_resumed && ingest == Some(Origin::Local) {
        upstream.buffer(stream).seek_undelivered(&mut reader);
    }
    let batches = stream::unfold(reader, async |mut reader| {
        reader.ready().await;
        let mut batch = Vec::new();
        reader.read(|frame| batch.push(frame.clone().into()));
        Some((batch, reader))
    });
    Some(Feed::of_messages(batches.take_until(over)))
}

/// [`PeerTrack::Pace`], for as long as the publisher is at this edge.
pub(crate) fn serve_pace(stream: &Stream) -> Option<Feed> {
    let mut state = stream.state();
    state.borrow().ingest?;
    let left = async move { state.wait_for(|state| state.ingest.is_none()).await.is_ok() };
    Some(Feed::new(Vec::new(), stream::pending().take_until(left)))
}

#[derive(Debug)]
struct RtmpPull {
    buffer: Held<StreamBuffer>,
    /// It gets nothing from the other region.
    is_cut_off: watch::Sender<bool>,
    _claim: PullClaim,
}

impl Child for RtmpPull {
    type Context = (Arc<Upstream>, Held<StreamBuffer>);
    const LINGER: Duration = LINGER;

    fn new((_, buffer): &Self::Context, _: &Stream) -> Self {
        Self { buffer: buffer.clone(), is_cut_off: watch::Sender::default(), _claim: buffer.claim_for_pull() }
    }

    async fn run(&self, (upstream, _): Self::Context, stream: Stream, stop: CancellationToken) {
        let mut state = stream.state();
        let mut local = self.buffer.local_changes();
        let is_needed = |state: &StreamState| state.live().is_some_and(|at| self.buffer.needs_pull(at.session));
        loop {
            tokio::select! {
                () = stop.cancelled() => return,
                _ = local.changed() => continue,
                _ = state.wait_for(is_needed) => {}
            }
            let on_air = async { while local.changed().await.is_ok() && !self.buffer.is_on_air() {} };
            let follow = state.wait_for(|state| {
                if let Some(at) = state.live() {
                    self.buffer.intake.lock().follow(at, state.media_since_ms);
                }
                false
            });
            let receiver = Receiver::new(&upstream, &stream, &self.buffer.intake, &self.is_cut_off);
            tokio::select! {
                // The buffer learns of a new publisher before it gets any of its frames.
                biased;
                () = on_air => {}
                _ = follow => return,
                () = Box::pin(require_pace(&upstream.cluster, &stream)) => {}
                () = Box::pin(Pull::run(&upstream, &stream, receiver, stop.clone())) => return,
            }
            self.is_cut_off.send_replace(false);
        }
    }
}

impl RtmpPull {
    fn hold(upstream: &Arc<Upstream>, stream: &Stream) -> Held<Self> {
        stream.child(&(upstream.clone(), upstream.buffer(stream)))
    }
}

/// Makes the publisher's edge send each frame to the node at once. Without that, the frames come in batches. Never returns.
async fn require_pace(cluster: &Cluster, stream: &Stream) {
    let mut subscriber = Subscriber::new(stream);
    loop {
        let at = subscriber.next_attempt().await;
        let is_elsewhere = at.edge.as_ref().is_some_and(|edge| *edge != cluster.edge);
        if !is_elsewhere || at.protocol == Protocol::Webrtc || cluster.is_relayed(&at) {
            continue;
        }
        let result = tokio::select! {
            result = Subscription::find(cluster, &at, PeerTrack::Pace) => result,
            () = subscriber.replaced(&at) => continue,
        };
        match result {
            Ok(mut subscription) => {
                subscriber.connected(&at);
                tokio::select! {
                    _ = subscription.next() => {}
                    () = subscriber.replaced(&at) => {}
                }
            }
            Err(error) => tracing::debug!(stream.id = %at.stream, %error, "the publisher's edge may push in batches"),
        }
    }
}
