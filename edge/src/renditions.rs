//! Decides which renditions a stream needs, keeps their jobs running, and reports on them. They are made at the publisher's edge, or at the
//! packager of a publisher that has none.

mod encoding;
mod hub;

pub(crate) use hub::Hub;

use crate::{
    buffer::{Reader, SharedBuffer},
    stream::{Child, Held, Origin, Stream},
    subscription::Feed,
    transcode::{Backoff, Policy, Transcoder},
    upstream::{Upstream, node},
};
use encoding::Encoding;
use futures_util::FutureExt as _;
use media::{
    Conversion, Frame, Inspector, TrackKind,
    transcode::{
        Job, Output, VideoProfile, {self},
    },
};
use parking_lot::Mutex;
use proto::{
    SessionId, StreamId,
    api::{Rendition, RenditionInfo, TranscodingProblem as Problem},
};
use std::{
    sync::{Arc, Weak, atomic::Ordering::Relaxed},
    time::{Duration, Instant},
};
use tokio::sync::{mpsc, watch};
use tokio_util::{sync::CancellationToken, task::AbortOnDropHandle};

const UPDATE_INTERVAL: Duration = Duration::from_millis(100);
const QUEUE_FRAMES_MAX: usize = 1_024;

#[derive(Debug)]
struct Task {
    source: VideoProfile,
    outputs: Vec<Output>,
    handle: AbortOnDropHandle<Problem>,
}

impl Task {
    fn suits(&self, source: &VideoProfile, outputs: &[Output]) -> bool {
        let shape = |output: &Output| (output.info, output.preset);
        self.source.is_like(source) && self.outputs.iter().map(shape).eq(outputs.iter().map(shape))
    }
}

/// The place of one job.
#[derive(Debug, Default)]
struct Slot {
    task: Option<Task>,
    backoff: Backoff,
    /// The cost of the last job that could not keep up. The next one is cheaper, if there is a choice.
    too_slow_cost: Option<u32>,
}

/// What both jobs of a stream need.
struct Context {
    transcoder: Arc<Transcoder>,
    buffer: Arc<SharedBuffer>,
    stream: StreamId,
    hub: Arc<Hub>,
    policy: Policy,
}

fn job(source: VideoProfile, outputs: &[Output]) -> Job {
    Job::Renditions { source, outputs: outputs.to_vec(), start_ms: 0 }
}

impl Slot {
    fn choose(&self, context: &Context, source: VideoProfile, choices: &[Vec<Output>]) -> Result<Vec<Output>, Problem> {
        let check = |outputs: &Vec<Output>| {
            context.transcoder.check(&context.policy, &job(source, outputs), 0).map(|()| outputs.clone())
        };
        let (cheapest, better) = choices.split_last().ok_or(Problem::Failed)?;
        let keeps_up =
            |outputs: &&Vec<Output>| self.too_slow_cost.is_none_or(|cost| job(source, outputs).cost() < cost);
        better.iter().filter(keeps_up).find_map(|outputs| check(outputs).ok()).map_or_else(|| check(cheapest), Ok)
    }

    /// While it is `wanted`, runs a job with the first of `choices` that fits the budget.
    fn update(
        &mut self,
        context: &Context,
        (source, choices): (VideoProfile, &[Vec<Output>]),
        wanted: bool,
        packager: Option<&ToPackager>,
    ) -> Conversion {
        if let Some(task) = self.task.take_if(|task| task.handle.is_finished()) {
            let problem = task.handle.now_or_never().and_then(Result::ok).unwrap_or(Problem::Failed);
            if problem == Problem::TooSlow {
                self.too_slow_cost = Some(job(task.source, &task.outputs).cost());
            }
            self.backoff.failed(problem);
        }
        let allowed = context.policy.borrow().allowed;
        let may_run = wanted && allowed;
        let stopped = self
            .task
            .take_if(|task| !(may_run && choices.iter().any(|outputs| task.suits(&source, outputs))))
            .is_some();
        // The replacement starts at the next update, when the old job has returned its part of the budget.
        let is_replaced = stopped && may_run && !choices.is_empty();
        if self.task.is_some() || is_replaced {
            return Conversion::Running;
        }
        if choices.is_empty() {
            return Conversion::Unneeded;
        }
        let permitted = if allowed { self.backoff.check() } else { Err(Problem::Quota) };
        match permitted.and_then(|()| self.choose(context, source, choices)) {
            Err(problem) => Conversion::Impossible(problem),
            Ok(_) if !wanted => Conversion::Available,
            Ok(outputs) => {
                let encoding = Encoding {
                    transcoder: context.transcoder.clone(),
                    buffer: context.buffer.clone(),
                    stream: context.stream.clone(),
                    policy: context.policy.clone(),
                    source,
                    outputs: outputs.clone(),
                    hub: context.hub.clone(),
                    packager: packager.cloned(),
                };
                self.task =
                    Some(Task { source, outputs, handle: AbortOnDropHandle::new(tokio::spawn(encoding.run())) });
                Conversion::Running
            }
        }
    }
}

/// The origin of the packager's frames, and its queue.
type Packager = Option<(Origin, mpsc::Sender<(Rendition, Frame)>)>;

#[derive(Debug, Clone)]
struct ToPackager(Origin, watch::Receiver<Packager>);

impl ToPackager {
    /// Frames of another origin have other timestamps than the packager's.
    async fn send(&self, rendition: Rendition, frame: Frame) {
        let packager = self.1.borrow().clone();
        if let Some((_, queue)) = packager.filter(|(origin, _)| *origin == self.0) {
            // The packager may just have stopped.
            queue.send((rendition, frame)).await.ok();
        }
    }
}

#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct LadderStatus {
    /// The renditions that are being made.
    pub(crate) running: Vec<RenditionInfo>,
    /// Those in the stream's settings, even if their job has failed.
    pub(crate) wanted: Vec<Rendition>,
}

/// The ladder as the HLS packager gets it.
pub(crate) struct Ladder {
    pub(crate) frames: mpsc::Receiver<(Rendition, Frame)>,
    pub(crate) status: watch::Receiver<LadderStatus>,
    renditions: Held<Renditions>,
}

impl Ladder {
    /// A stream has one at a time.
    pub(crate) fn open(upstream: &Arc<Upstream>, stream: &Stream, origin: Origin) -> Self {
        let (renditions, (queue, frames)) = (stream.child::<Renditions>(upstream), mpsc::channel(QUEUE_FRAMES_MAX));
        renditions.packager.send_replace(Some((origin, queue)));
        Self { frames, status: renditions.status.subscribe(), renditions }
    }
}

impl Drop for Ladder {
    fn drop(&mut self) {
        self.renditions.packager.send_replace(None);
    }
}

#[derive(Debug, Default)]
pub(crate) struct Renditions {
    /// It exists while this edge makes them.
    hub: Mutex<Weak<Hub>>,
    packager: watch::Sender<Packager>,
    status: watch::Sender<LadderStatus>,
}

impl Child for Renditions {
    type Context = Arc<Upstream>;
    const LINGER: Duration = Duration::ZERO;

    fn new(_: &Arc<Upstream>, _: &Stream) -> Self {
        Self::default()
    }

    async fn run(&self, upstream: Arc<Upstream>, stream: Stream, stop: CancellationToken) {
        let (mut state, mut packager) = (stream.state(), self.packager.subscribe());
        let mut origin_after = async |current: Option<Origin>| loop {
            let packaged = packager.borrow_and_update().as_ref().map(|(origin, _)| *origin);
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
    pub(crate) fn hub(stream: &Stream) -> Option<Arc<Hub>> {
        stream.find::<Self>()?.hub.lock().upgrade()
    }

    /// The track of renditions, if this edge makes them.
    pub(crate) fn serve(stream: &Stream) -> Option<Feed> {
        Some(Feed::new(Vec::new(), Self::hub(stream)?.follow()))
    }

    /// Inspects the source's video, and keeps the jobs that it needs running. Never returns.
    async fn make(&self, upstream: &Arc<Upstream>, stream: &Stream, origin: Option<Origin>) {
        let Some(origin) = origin else { return std::future::pending().await };
        let ((buffer, _demand), transcoder) = (node::source(upstream, stream, origin), upstream.transcoder.clone());
        let mut reader = Reader::new(buffer.clone(), &upstream.cluster.metrics);
        let (hub, policy) = (Arc::default(), transcoder.policy(stream));
        *self.hub.lock() = Arc::downgrade(&hub);
        let mut policy_changes = policy.subscribe();
        let context = Context { transcoder, buffer, stream: stream.id().clone(), hub, policy };
        let (packager, mut slots) = (ToPackager(origin, self.packager.subscribe()), <[Slot; 2]>::default());
        let (mut inspected, mut inspector) = (None, Box::<Inspector>::default());
        let (started, mut updated_at) = (Instant::now(), Duration::ZERO);
        loop {
            // A stream whose frames have paused must also lose a ladder that is removed or over its quota.
            let has_new_policy = tokio::select! {
                () = reader.ready() => false,
                Ok(()) = policy_changes.changed() => true,
            };
            let Some((publisher, frames)) = reader.current_frames() else { continue };
            if inspected.replace(publisher) != Some(publisher) {
                *inspector = Inspector::default();
            }
            let now = started.elapsed();
            for frame in frames.iter().filter(|frame| frame.kind() == TrackKind::Video) {
                inspector.push(now, frame);
            }
            if (has_new_policy || now >= updated_at + UPDATE_INTERVAL)
                && let Some(source) = inspector.video_profile()
            {
                updated_at = now;
                self.update(&context, &mut slots, &packager, (publisher, source));
            }
        }
    }

    fn update(
        &self,
        context: &Context,
        [webrtc_copy, ladder]: &mut [Slot; 2],
        packager: &ToPackager,
        (publisher, source): (SessionId, VideoProfile),
    ) {
        let copies = if source.webrtc_safe { Vec::new() } else { source.webrtc_copies() };
        let copies: Vec<_> = copies.into_iter().map(|copy| vec![copy]).collect();
        let webrtc = webrtc_copy.update(context, (source, &copies), context.hub.is_watched(), None);
        let wanted = context.policy.borrow().ladder.clone();
        let rungs = Some(transcode::ladder(&source, &wanted)).filter(|rungs| !rungs.is_empty());
        let state = ladder.update(context, (source, rungs.as_slice()), true, Some(packager));
        context.hub.set_converting(webrtc.is_offered());
        context.hub.has_ladder.store(state == Conversion::Running, Relaxed);
        let running: Vec<_> = ladder.task.iter().flat_map(|task| &task.outputs).map(|output| output.info).collect();
        if let Some(session) = context.transcoder.cluster.replica.sessions.get(&publisher) {
            let top = RenditionInfo { name: Rendition::Source, width: source.width, height: source.height };
            let renditions = ladder.task.iter().map(|_| top).chain(running.iter().copied()).collect();
            session.probe.with(|inspector, _| {
                let conversions = &mut inspector.conversions;
                (conversions.webrtc, conversions.ladder, conversions.renditions) = (Some(webrtc), state, renditions);
            });
        }
        self.status.send_if_modified(|status| std::mem::replace(status, LadderStatus { running, wanted }) != *status);
    }
}
