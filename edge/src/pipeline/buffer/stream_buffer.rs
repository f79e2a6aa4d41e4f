//! Owns the one buffer of a stream at this edge, and decides who writes it.
//!
//! A local publisher writes it until the cluster has another under a later epoch. No node stands between that publisher and this edge's viewers,
//! so the epoch alone keeps a replaced one off the air. At all other times a pull writes it, if a reader needs one.

use super::{BufferReader, EVICT_INTERVAL, Intake, Publish, SharedBuffer, Slates};
use crate::{
    metrics::MediaMetrics,
    pipeline::{
        pace::next_tick,
        stream::{Child, LINGER, Stream},
    },
};
use media::{Budget, Frame, MediaTime, Stamp};
use parking_lot::Mutex;
use proto::SessionId;
use std::{pin::pin, sync::Arc, time::Duration};
use tokio::{sync::watch, time::sleep_until};
use tokio_util::sync::CancellationToken;

/// The most media that a failed edge or node may have received without passing it on to the other edges.
const IN_FLIGHT_MAX: MediaTime = MediaTime::from_millis(700);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Standing {
    OnAir,
    /// It returns if the stand-in that has replaced it fails.
    Superseded,
    Gone,
}

/// The latest publisher that went on air at this edge.
#[derive(Debug, Clone, Copy)]
pub(crate) struct LocalPublisher {
    publish: Publish,
    stamp: Stamp,
    standing: Standing,
}

/// Exists while a pull keeps the buffer current, or waits to do so.
#[derive(Debug, Clone, Default)]
pub(crate) struct PullClaim(Arc<()>);

#[derive(Debug)]
pub(crate) struct StreamBuffer {
    pub(crate) frames: Arc<SharedBuffer>,
    /// Its lock also orders the changes of `local`.
    pub(crate) intake: Mutex<Intake>,
    local: watch::Sender<Option<LocalPublisher>>,
    pulls: PullClaim,
    /// The position from which other edges may lack frames, since the latest takeover or change of node.
    undelivered_from: Mutex<Option<u64>>,
}

impl Child for StreamBuffer {
    type Context = (Budget, MediaMetrics, Arc<Slates>);
    const LINGER: Duration = LINGER;

    fn new((budget, metrics, _): &Self::Context, _: &Stream) -> Self {
        Self::empty(budget, metrics.clone())
    }

    async fn run(&self, (.., slates): Self::Context, stream: Stream, stop: CancellationToken) {
        let mut state = stream.state();
        let mut slate = pin!(slates.cover_outages(&stream, &self.intake));
        loop {
            let live = state.borrow_and_update().live().map(|at| Publish::from(&**at));
            if let Some(live) = live {
                self.observe(live);
            }
            tokio::select! {
                _ = state.changed() => {}
                () = sleep_until(next_tick(EVICT_INTERVAL)) => self.intake.lock().poll(),
                () = &mut slate => {}
                () = stop.cancelled() => return,
            }
        }
    }
}

/// The publisher's side.
impl StreamBuffer {
    pub(super) fn empty(budget: &Budget, metrics: MediaMetrics) -> Self {
        let frames = Arc::new(SharedBuffer::new(budget));
        Self {
            intake: Mutex::new(Intake::new(frames.clone(), metrics)),
            frames,
            local: watch::Sender::default(),
            pulls: PullClaim::default(),
            undelivered_from: Mutex::default(),
        }
    }

    /// Puts a publisher on air in place of any other. It may start with the last frames of the one that it `overlaps`.
    pub(crate) fn begin(&self, publish: Publish, overlaps: Option<SessionId>) {
        let mut intake = self.intake.lock();
        let continues_local = overlaps.and_then(|previous| self.local_publisher(previous)).is_some();
        if !self.has_pull() && !continues_local {
            intake.expire();
        }
        let stamp = Stamp { publisher: publish.session.into(), overlaps: overlaps.is_some(), dts: MediaTime::ZERO };
        intake.begin_local(publish, stamp);
        *self.undelivered_from.lock() = None;
        self.local.send_replace(Some(LocalPublisher { publish, stamp, standing: Standing::OnAir }));
    }

    /// Compares the local publisher with the one that the cluster has, or that a node has just accepted.
    pub(crate) fn observe(&self, live: Publish) {
        let mut intake = self.intake.lock();
        let Some(known) = self.local.borrow().filter(|local| local.standing != Standing::Gone) else { return };
        let mut local = known;
        if live.session == local.publish.session {
            local.publish.epoch = local.publish.epoch.max(live.epoch);
            local.standing = Standing::OnAir;
            if known.standing == Standing::Superseded {
                local.stamp.overlaps = false;
                intake.begin_local(local.publish, local.stamp);
            }
            self.frames.follow(local.publish);
        } else if live.epoch > local.publish.epoch {
            local.standing = Standing::Superseded;
            intake.end_local();
        }
        self.local.send_if_modified(|shared| {
            *shared = Some(local);
            local.standing != known.standing
        });
    }

    /// Takes the frames, unless their publisher is on standby or has been replaced.
    pub(crate) fn write(&self, publisher: SessionId, frames: &mut Vec<Frame>) {
        let mut intake = self.intake.lock();
        if let Some(local) = self.local_publisher(publisher).filter(|local| local.standing == Standing::OnAir) {
            intake.push_local(local.stamp, frames);
        }
    }

    pub(crate) fn end(&self, publisher: SessionId) {
        let mut intake = self.intake.lock();
        if let Some(local) = self.local_publisher(publisher).filter(|local| local.standing != Standing::Gone) {
            intake.end_local();
            self.local.send_replace(Some(LocalPublisher { standing: Standing::Gone, ..local }));
        }
    }

    /// What is still buffered of a publisher, on its own clock.
    pub(crate) fn frames_of(&self, publisher: SessionId) -> Vec<Frame> {
        let tag = publisher.into();
        self.frames.read(|buffer| buffer.frames_from(0).filter_map(|frame| frame.as_published_by(tag)).collect())
    }

    /// Notes that a failed edge or node has not passed on this much of the newest media.
    pub(crate) fn mark_undelivered(&self, duration: MediaTime) {
        let overlaps = self.local.borrow().is_some_and(|local| local.stamp.overlaps);
        let contents = self.frames.contents.read();
        let earliest = if overlaps { 0 } else { contents.publisher_from };
        // It is a keyframe, because a new pull has nothing to continue.
        let candidates = || contents.frames.entry_points().filter(|(position, _)| *position >= earliest);
        let start = candidates().rfind(|(_, frame)| contents.frames.age(frame) >= duration + IN_FLIGHT_MAX);
        let position = start.or_else(|| candidates().next()).map(|(position, _)| position);
        *self.undelivered_from.lock() = position;
    }

    /// Moves `reader` to a keyframe before a recent takeover or change of node, because the newest may be too late.
    ///
    /// It is for another edge that cannot name a keyframe of this publisher to resume from.
    pub(crate) fn seek_undelivered(&self, reader: &mut BufferReader) {
        let position = *self.undelivered_from.lock();
        if let Some(position) = position {
            reader.seek(position);
        }
    }

    fn local_publisher(&self, session: SessionId) -> Option<LocalPublisher> {
        self.local.borrow().filter(|local| local.publish.session == session)
    }
}

/// The pull's side.
impl StreamBuffer {
    pub(crate) fn claim_for_pull(&self) -> PullClaim {
        let mut intake = self.intake.lock();
        if !self.has_pull() && !self.is_on_air() {
            intake.expire();
        }
        self.pulls.clone()
    }

    /// Whether the frames of the stream's live publisher must come from elsewhere.
    pub(crate) fn needs_pull(&self, live: SessionId) -> bool {
        !self.is_on_air() && self.local_publisher(live).is_none()
    }

    pub(crate) fn is_on_air(&self) -> bool {
        self.local.borrow().is_some_and(|local| local.standing == Standing::OnAir)
    }

    /// Changes when a local publisher goes on or off the air.
    pub(crate) fn local_changes(&self) -> watch::Receiver<Option<LocalPublisher>> {
        self.local.subscribe()
    }

    fn has_pull(&self) -> bool {
        Arc::strong_count(&self.pulls.0) > 1
    }
}
