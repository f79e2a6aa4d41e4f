//! Decides which renditions a stream needs, keeps their jobs running, and reports on them. The stream's HLS packager owns it.

mod encoding;

use crate::{
    stream::Streams,
    transcode::{Backoff, Hub, Policy, Transcoder},
};
use encoding::Encoding;
use futures_util::FutureExt as _;
use media::{
    Conversion, Frame, Inspector, TrackKind,
    transcode::{self, Job, Output, VideoProfile},
};
use proto::{
    SessionId, StreamId,
    api::{Rendition, RenditionInfo, TranscodingProblem as Problem},
};
use std::{
    sync::{Arc, atomic::Ordering::Relaxed},
    time::{Duration, Instant},
};
use tokio::sync::mpsc;
use tokio_util::task::AbortOnDropHandle;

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
        self.source.is_like(source) && self.outputs.iter().map(|one| one.info).eq(outputs.iter().map(|one| one.info))
    }
}

/// The place of one job.
#[derive(Debug, Default)]
struct Slot {
    task: Option<Task>,
    backoff: Backoff,
}

/// What both jobs of a stream need.
struct Context {
    transcoder: Arc<Transcoder>,
    streams: Arc<Streams>,
    stream: StreamId,
    hub: Arc<Hub>,
    policy: Policy,
}

impl Slot {
    /// Makes `outputs` while they are `wanted`.
    fn update(
        &mut self,
        context: &Context,
        (source, outputs): (VideoProfile, Vec<Output>),
        wanted: bool,
        packager: Option<&mpsc::Sender<(Rendition, Frame)>>,
    ) -> Conversion {
        if let Some(task) = self.task.take_if(|task| task.handle.is_finished()) {
            self.backoff.failed(task.handle.now_or_never().and_then(Result::ok).unwrap_or(Problem::Failed));
        }
        let allowed = context.policy.borrow().allowed;
        let may_run = wanted && allowed;
        let stopped = self.task.take_if(|task| !(may_run && task.suits(&source, &outputs))).is_some();
        // The replacement starts at the next update, when the old job has returned its part of the budget.
        let is_replaced = stopped && may_run && !outputs.is_empty();
        if self.task.is_some() || is_replaced {
            return Conversion::Running;
        }
        if outputs.is_empty() {
            return Conversion::Unneeded;
        }
        let job = Job::Renditions { source, outputs: outputs.clone(), start_ms: 0 };
        let permitted = if allowed { self.backoff.check() } else { Err(Problem::Quota) };
        match permitted.and_then(|()| context.transcoder.check(&context.policy, &job, 0)) {
            Err(problem) => Conversion::Impossible(problem),
            Ok(()) if !wanted => Conversion::Available,
            Ok(()) => {
                let encoding = Encoding {
                    transcoder: context.transcoder.clone(),
                    streams: context.streams.clone(),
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

pub(crate) struct Renditions {
    context: Context,
    /// The publisher whose video is being inspected.
    publisher: Option<SessionId>,
    inspector: Box<Inspector>,
    started: Instant,
    updated_at: Duration,
    webrtc_copy: Slot,
    ladder: Slot,
    sender: mpsc::Sender<(Rendition, Frame)>,
    /// The frames of the ladder.
    pub(crate) frames: mpsc::Receiver<(Rendition, Frame)>,
}

impl Renditions {
    pub(crate) fn new(transcoder: Arc<Transcoder>, streams: Arc<Streams>, stream: StreamId) -> Self {
        let (hub, policy) = (transcoder.hubs.create(&stream), transcoder.policies.subscribe(&stream));
        let ((sender, frames), (inspector, webrtc_copy, ladder)) =
            (mpsc::channel(QUEUE_FRAMES_MAX), Default::default());
        let context = Context { transcoder, streams, stream, hub, policy };
        let (started, updated_at) = (Instant::now(), Duration::ZERO);
        Self { context, publisher: None, inspector, started, updated_at, webrtc_copy, ladder, sender, frames }
    }

    /// The renditions of the ladder that are being made.
    pub(crate) fn ladder(&self) -> impl Iterator<Item = RenditionInfo> {
        self.ladder.task.iter().flat_map(|task| &task.outputs).map(|output| output.info)
    }

    /// Whether the stream's settings include a rendition, even if its job has failed.
    pub(crate) fn is_wanted(&self, name: Rendition) -> bool {
        self.context.policy.borrow().ladder.contains(&name)
    }

    /// Takes every frame of the source.
    pub(crate) fn inspect(&mut self, publisher: SessionId, frame: &Frame) {
        if frame.track != TrackKind::Video {
            return;
        }
        if self.publisher.replace(publisher) != Some(publisher) {
            *self.inspector = Inspector::default();
        }
        let now = self.started.elapsed();
        self.inspector.video_frame(now, frame);
        if now >= self.updated_at + UPDATE_INTERVAL
            && let Some(source) = self.inspector.video_profile()
        {
            self.updated_at = now;
            self.update(publisher, source);
        }
    }

    fn update(&mut self, publisher: SessionId, source: VideoProfile) {
        let Self { context, sender, .. } = self;
        let copy = if source.webrtc_safe { Vec::new() } else { vec![source.webrtc_copy()] };
        let webrtc = self.webrtc_copy.update(context, (source, copy), context.hub.is_watched(), None);
        let rungs = transcode::ladder(&source, &context.policy.borrow().ladder);
        let ladder = self.ladder.update(context, (source, rungs), true, Some(sender));
        context.hub.set_converting(webrtc.is_offered());
        context.hub.has_ladder.store(ladder == Conversion::Running, Relaxed);
        if let Some(session) = self.context.transcoder.cluster.replica.sessions.get(&publisher) {
            let top = RenditionInfo { name: Rendition::Source, width: source.width, height: source.height };
            let renditions = self.ladder.task.iter().map(|_| top).chain(self.ladder()).collect();
            session.probe.with(|inspector, _| {
                let conversions = &mut inspector.conversions;
                (conversions.webrtc, conversions.ladder, conversions.renditions) = (Some(webrtc), ladder, renditions);
            });
        }
    }
}
