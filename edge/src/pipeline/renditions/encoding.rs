//! Feeds a stream's video to one ffmpeg, and adds the tracks that it derives to the same buffer.

use super::Derived;
use crate::pipeline::{
    buffer::BufferReader,
    transcode::{Policy, Transcoder},
};
use media::{
    Frame, MediaTime, Selection, TrackId,
    transcode::{Backlog, Input, Job, Output, Progress, VideoProfile},
};
use proto::{StreamId, api::TranscodingProblem as Problem};
use std::{
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::sync::Mutex;

/// A process that crashes after this long is replaced at once, and continues where it stopped.
const STABLE_DURATION: Duration = Duration::from_secs(5);
const STEP: MediaTime = MediaTime::from_millis(1);

/// What the jobs of a stream share.
#[derive(Clone)]
pub(super) struct Context {
    pub(super) transcoder: Arc<Transcoder>,
    pub(super) derived: Arc<Derived>,
    pub(super) stream: StreamId,
    pub(super) policy: Policy,
}

pub(super) struct Encoding {
    pub(super) context: Context,
    pub(super) source: VideoProfile,
    pub(super) outputs: Vec<Output>,
    /// How much of the current GOP is encoded, besides its latest frame.
    pub(super) lookback: MediaTime,
    /// A job that replaces another gets the lock once that has stopped.
    pub(super) continuity: Arc<Mutex<Continuity>>,
}

/// What a process needs to continue where the previous one stopped.
#[derive(Debug)]
pub(super) struct Continuity {
    reader: BufferReader,
    backlog: Backlog,
    /// The time of each output's newest frame.
    positions: Vec<Option<MediaTime>>,
}

impl Continuity {
    pub(super) fn new(context: &Context, outputs: usize) -> Self {
        let reader = context.derived.reader(Selection::MainVideo);
        Self { reader, backlog: Backlog::default(), positions: vec![None; outputs] }
    }

    /// The time that all outputs have reached.
    fn position(&self) -> Option<MediaTime> {
        self.positions.iter().copied().min().flatten()
    }

    /// The input of a new process: the backlog, or else the newest GOP.
    async fn first_video(&mut self) -> Vec<Frame> {
        let frames = self.backlog.frames();
        if !frames.is_empty() {
            return frames;
        }
        self.reader.restart();
        self.next_video().await
    }

    /// All video that the reader has, as soon as there is some. Cancel safe.
    async fn next_video(&mut self) -> Vec<Frame> {
        loop {
            self.reader.ready().await;
            let video = self.reader.frames();
            if !video.is_empty() {
                if let Some(position) = self.position() {
                    self.backlog.release(position);
                }
                video.iter().for_each(|frame| self.backlog.push(frame));
                return video;
            }
        }
    }
}

impl Encoding {
    /// Returns only when it cannot go on.
    pub(super) async fn run(self) -> Problem {
        let mut continuity = self.continuity.lock().await;
        loop {
            let started = Instant::now();
            if let Err(problem) = self.run_process(&mut continuity).await {
                self.context.transcoder.count_failure(&self.context.stream, problem);
                if problem != Problem::Failed || started.elapsed() < STABLE_DURATION {
                    return problem;
                }
            }
        }
    }

    /// `Ok` if the source's parameter sets have changed.
    async fn run_process(&self, continuity: &mut Continuity) -> Result<(), Problem> {
        let started = Instant::now();
        let mut frames = continuity.first_video().await;
        let (first, newest) = frames.first().zip(frames.iter().map(|frame| frame.pts).max()).ok_or(Problem::Failed)?;
        let resume = continuity.position().map(|position| position + STEP);
        let (mut input, header) = Input::new(first, self.source.frame_rate);
        let start_ms = input.millis(resume.unwrap_or(newest - self.lookback)).try_into().unwrap_or(0);
        let job = Job::Renditions { source: self.source, outputs: self.outputs.clone(), start_ms };
        let mut run = self.context.transcoder.start(&self.context.policy, job, 0);
        run.write(header)?;
        let mut progress = Progress::default();
        loop {
            for frame in frames.drain(..) {
                if !input.accepts(&frame) {
                    continuity.backlog = Backlog::default();
                    return Ok(());
                }
                progress.input(started.elapsed(), frame.pts)?;
                run.write(input.write(&frame))?;
            }
            tokio::select! {
                biased;
                item = run.output.recv() => {
                    let (index, tag) = item.unwrap_or(Err(Problem::Failed))?;
                    if let Some(frame) = input.read(index, tag) {
                        progress.output(started.elapsed(), frame.pts);
                        self.deliver(continuity, index.into(), frame);
                    }
                }
                next = continuity.next_video() => frames = next,
            }
        }
    }

    fn deliver(&self, continuity: &mut Continuity, index: usize, frame: Frame) {
        let Some((output, position)) = self.outputs.get(index).zip(continuity.positions.get_mut(index)) else { return };
        // A new process starts with a keyframe, which must not be lost even if it repeats a frame.
        let next = position.map_or(frame.dts, |position| frame.dts.max(position + STEP));
        let name = output.info.name;
        self.context.derived.add(frame.at(*position.insert(next)).with_format(|track| {
            track.id = TrackId::derived(name);
            track.rendition = Some(name);
            track.derived_from = Some(TrackId::VIDEO);
        }));
    }
}
