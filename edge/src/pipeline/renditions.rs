//! Decides which tracks to derive from a stream's video: its ladder, and its H.264 copy while that has a reader. They are made at the
//! publisher's edge, or at the packager of a publisher that has none.

mod derived;
mod encoding;
mod slot;

use crate::pipeline::{
    pace::{BATCH_INTERVAL, Pace, next_tick},
    stream::{Child, Held, Origin, Stream},
    subscription::{Feed, Messages, PeerTrack, Subscription},
    upstream::{Upstream, node},
};
use derived::Derived;
use encoding::Context;
use media::{
    Conversion, Frame, Inspector, MediaTime, Selection,
    transcode::{self, VideoProfile},
};
use parking_lot::Mutex;
use proto::{
    SessionId,
    api::{Rendition, RenditionInfo},
    fleet::Placement,
};
use slot::{Need, Slot};
use std::{
    io,
    sync::{
        Arc, Weak,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
    time::{Duration, Instant},
};
use tokio::{
    sync::{Notify, watch},
    time::{sleep_until, timeout},
};
use tokio_util::sync::CancellationToken;

const UPDATE_INTERVAL: Duration = Duration::from_millis(100);
/// A publisher's first frames are inspected as they arrive. Later ones are inspected in batches, which saves a wakeup per frame.
const STARTUP_DURATION: Duration = Duration::from_secs(5);
/// The interval of those batches for a stream without viewers or a ladder.
const UNWATCHED_INTERVAL: Duration = Duration::from_secs(1);
/// A ladder starts this far back, so that it covers a new stream's first segment.
const LADDER_LOOKBACK: MediaTime = MediaTime::from_millis(1_500);
/// The same for a copy that an HLS player waits for.
const COPY_LOOKBACK: MediaTime = MediaTime::from_millis(2_500);

#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct LadderStatus {
    /// The renditions that are being made.
    pub(crate) running: Vec<RenditionInfo>,
    /// Those in the stream's settings, even if their job has failed.
    pub(crate) wanted: Vec<Rendition>,
    /// The H.264 copy, if it runs or would start for a reader.
    pub(crate) copy: Option<RenditionInfo>,
}

/// The derived tracks as the HLS packager controls them. Their frames come with those of their source.
pub(crate) struct Ladder {
    pub(crate) status: watch::Receiver<LadderStatus>,
    renditions: Held<Renditions>,
}

impl Ladder {
    /// A stream has one at a time.
    pub(crate) fn open(upstream: &Arc<Upstream>, stream: &Stream, origin: Origin) -> Self {
        let renditions = stream.child::<Renditions>(upstream);
        renditions.packager.send_replace(Some(origin));
        Self { status: renditions.status.subscribe(), renditions }
    }

    pub(crate) fn set_copy_wanted(&self, wanted: bool) {
        if self.renditions.hls_wants_copy.swap(wanted, Relaxed) != wanted {
            self.renditions.demand_changed.notify_one();
        }
    }
}

impl Drop for Ladder {
    fn drop(&mut self) {
        self.set_copy_wanted(false);
        self.renditions.packager.send_replace(None);
    }
}

#[derive(Debug, Default)]
pub(crate) struct Renditions {
    /// It exists while this edge makes them.
    derived: Mutex<Weak<Derived>>,
    /// The origin of the packager's frames.
    packager: watch::Sender<Option<Origin>>,
    status: watch::Sender<LadderStatus>,
    hls_wants_copy: AtomicBool,
    demand_changed: Notify,
    /// Signals a new `derived`.
    started: Notify,
}

#[derive(Default)]
struct Slots {
    copy: Slot,
    ladder: Slot,
}

impl Child for Renditions {
    type Context = Arc<Upstream>;
    const LINGER: Duration = Duration::ZERO;

    fn new(_: &Arc<Upstream>, _: &Stream) -> Self {
        Self::default()
    }

    async fn run(&self, upstream: Arc<Upstream>, stream: Stream, stop: CancellationToken) {
        let mut state = stream.state();
        let mut packager = self.packager.subscribe();
        let mut origin_after = async |current: Option<Origin>| loop {
            let packaged = *packager.borrow_and_update();
            let origin = state.borrow_and_update().ingest.or(packaged);
            if origin != current {
                return origin;
            }
            tokio::select! {
                _ = state.changed() => {}
                _ = packager.changed() => {}
            }
        };
        let mut origin = None;
        loop {
            origin = tokio::select! {
                next = origin_after(origin) => next,
                () = self.make(&upstream, &stream, origin) => return,
                () = stop.cancelled() => return,
            };
            self.status.send_replace(LadderStatus::default());
        }
    }
}

impl Renditions {
    /// Where a WHIP publisher's simulcast layers go, while they have viewers. A ladder takes their place.
    pub(crate) fn for_layers(stream: &Stream) -> Option<impl Fn(Frame) + use<>> {
        let renditions = stream.find::<Self>().filter(|renditions| renditions.status.borrow().running.is_empty())?;
        let derived = renditions.derived.lock().upgrade().filter(|derived| !derived.webrtc.is_closed())?;
        Some(move |frame| derived.add(frame))
    }

    /// [`PeerTrack::Renditions`] or [`PeerTrack::H264`], if this edge makes the derived tracks.
    pub(crate) fn serve(stream: &Stream, track: PeerTrack) -> Option<Feed> {
        let renditions = stream.find::<Self>()?;
        let derived = renditions.derived.lock().upgrade()?;
        let feed = if track == PeerTrack::H264 { derived.h264_feed() } else { derived.renditions_feed(stream.id()) };
        renditions.demand_changed.notify_one();
        Some(feed)
    }

    /// The same from whichever edge makes them. Fails with [`io::ErrorKind::Interrupted`] when the publisher is replaced.
    pub(crate) async fn subscribe(
        upstream: &Upstream,
        stream: &Stream,
        at: &Placement,
        track: PeerTrack,
    ) -> io::Result<Messages> {
        // A takeover at this edge wakes subscribers and `make` in any order.
        if let Some(renditions) = stream.ingest(at.session).and_then(|_| stream.find::<Self>()) {
            let started = renditions.started.notified();
            if renditions.derived.lock().strong_count() == 0 {
                timeout(UPDATE_INTERVAL, started).await.ok();
            }
        }
        if let Some(own) = Self::serve(stream, track) {
            return Ok(Messages::new(own));
        }
        let mut state = stream.state();
        tokio::select! {
            result = Subscription::find(&upstream.cluster, at, track) => result.map(Messages::new),
            // A frozen edge must not delay the subscription at its successor.
            _ = state.wait_for(|state| state.live().is_some_and(|now| now.session != at.session)) => {
                Err(io::ErrorKind::Interrupted.into())
            }
        }
    }

    /// Inspects the source's video, and keeps the jobs that it needs running. Never returns.
    async fn make(&self, upstream: &Arc<Upstream>, stream: &Stream, origin: Option<Origin>) {
        let Some(origin) = origin else { return std::future::pending().await };
        let (buffer, _demand) = node::source(upstream, stream, origin);
        let transcoder = upstream.transcoder.clone();
        let derived = Arc::new(Derived::new(upstream.cluster.clone(), buffer));
        let policy = transcoder.policy(stream);
        *self.derived.lock() = Arc::downgrade(&derived);
        self.started.notify_waiters();
        let mut reader = derived.reader(Selection::MainVideo);
        let mut policy_changes = policy.subscribe();
        // A twin replays enough to be inspected at once.
        reader.rewind();
        let context = Context { transcoder, derived, stream: stream.id().clone(), policy };
        let mut slots = Slots::default();
        let mut inspected = None;
        let mut inspector = Box::<Inspector>::default();
        let mut has_own_ladder = false;
        let mut started = Instant::now();
        let mut updated_at = None::<Instant>;
        loop {
            let batch = async {
                if started.elapsed() >= STARTUP_DURATION {
                    let is_unwatched =
                        stream.pacing().current() == Pace::Batches && self.status.borrow().wanted.is_empty();
                    sleep_until(next_tick(if is_unwatched { UNWATCHED_INTERVAL } else { BATCH_INTERVAL })).await;
                }
                // A stream whose frames have paused must also lose a job that is no longer wanted.
                timeout(BATCH_INTERVAL, reader.ready()).await
            };
            let is_urgent = tokio::select! {
                _ = batch => false,
                () = self.demand_changed.notified() => true,
                Ok(()) = policy_changes.changed() => true,
            };
            let Some((publisher, frames)) = reader.current_frames() else { continue };
            if inspected.replace(publisher) != Some(publisher) {
                *inspector = Inspector::default();
                started = Instant::now();
            }
            for frame in &frames {
                inspector.push(started.elapsed(), frame);
                has_own_ladder = frame.payload.catalog.tracks().any(|track| track.rendition.is_some());
            }
            if (is_urgent || updated_at.is_none_or(|at| at.elapsed() >= UPDATE_INTERVAL))
                && let Some(source) = inspector.video_profile()
            {
                updated_at = Some(Instant::now());
                self.update(&context, &mut slots, publisher, source, has_own_ladder);
            }
        }
    }

    /// `has_own_ladder`: the encoder sends renditions, which take the place of the stream's ladder.
    fn update(
        &self,
        context: &Context,
        Slots { copy, ladder }: &mut Slots,
        publisher: SessionId,
        source: VideoProfile,
        has_own_ladder: bool,
    ) {
        let Derived { webrtc, h264, .. } = &*context.derived;
        let copies = if source.webrtc_safe { Vec::new() } else { source.webrtc_copies() };
        let copies: Vec<_> = copies.into_iter().map(|copy| vec![copy]).collect();
        let need = if self.hls_wants_copy.load(Relaxed) {
            Some(Need { lookback: COPY_LOOKBACK, every_frame: true })
        } else if source.needs_copy && !h264.is_closed() {
            Some(Need { lookback: MediaTime::ZERO, every_frame: true })
        } else if !webrtc.is_closed() {
            Some(Need { lookback: MediaTime::ZERO, every_frame: false })
        } else {
            None
        };
        let copied = copy.update(context, source, &copies, need);
        let wanted = if has_own_ladder { Vec::new() } else { context.policy.borrow().ladder.clone() };
        let rungs = Some(transcode::ladder(&source, &wanted)).filter(|rungs| !rungs.is_empty());
        let need = Need { lookback: LADDER_LOOKBACK, every_frame: false };
        let state = ladder.update(context, source, rungs.as_slice(), Some(need));
        set(webrtc, copied.is_offered());
        set(h264, !matches!(copied, Conversion::Impossible(_)));
        let running: Vec<_> = ladder.outputs.iter().filter(|_| ladder.is_running()).map(|output| output.info).collect();
        if let Some(session) = context.transcoder.cluster.replica.sessions.get(&publisher) {
            let top = RenditionInfo { name: Rendition::Source, width: source.width, height: source.height };
            let renditions = ladder.is_running().then_some(top).into_iter().chain(running.iter().copied()).collect();
            session.probe.with(|inspector, _| {
                let conversions = &mut inspector.conversions;
                conversions.webrtc = Some(copied);
                conversions.ladder = state;
                conversions.renditions = renditions;
            });
        }
        set(&self.status, LadderStatus { running, wanted, copy: copy.outputs.first().map(|output| output.info) });
    }
}

/// Notifies receivers only of a change.
fn set<T: PartialEq>(sender: &watch::Sender<T>, value: T) {
    sender.send_if_modified(|known| std::mem::replace(known, value) != *known);
}
