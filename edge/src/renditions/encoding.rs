//! Feeds a stream's video to one ffmpeg, and hands out the renditions that it makes.

use super::{Hub, ToPackager};
use crate::{
    buffer::{Reader, SharedBuffer},
    transcode::{Policy, Transcoder},
};
use media::{
    Frame, MediaTime, TrackKind,
    rtp::Clock,
    transcode::{Input, Job, Message, Output, Progress, VideoFrame, VideoProfile},
};
use proto::{StreamId, api::TranscodingProblem as Problem};
use std::{
    sync::Arc,
    time::{Duration, Instant},
};

/// A process that crashes after this long is replaced at once, and continues where it stopped.
const STABLE_DURATION: Duration = Duration::from_secs(5);
/// A ladder starts this far back, so that it covers a new stream's first segment.
const LADDER_LOOKBACK: MediaTime = MediaTime::from_millis(1_500);
const STEP: MediaTime = MediaTime::from_millis(1);

pub(super) struct Encoding {
    pub(super) transcoder: Arc<Transcoder>,
    pub(super) buffer: Arc<SharedBuffer>,
    pub(super) stream: StreamId,
    pub(super) policy: Policy,
    pub(super) source: VideoProfile,
    pub(super) outputs: Vec<Output>,
    pub(super) hub: Arc<Hub>,
    /// Where the frames of a ladder go for HLS.
    pub(super) packager: Option<ToPackager>,
}

/// What outlasts a process.
struct State {
    started: Instant,
    /// When the source's frames arrive.
    clock: Clock,
    /// The time of each output's newest frame.
    positions: Vec<Option<MediaTime>>,
}

impl Encoding {
    /// Returns only when it cannot go on.
    pub(super) async fn run(self) -> Problem {
        let mut state =
            State { started: Instant::now(), clock: Clock::default(), positions: vec![None; self.outputs.len()] };
        loop {
            let started = Instant::now();
            if let Err(problem) = self.run_process(&mut state).await {
                self.transcoder.count_failure(&self.stream, problem);
                if problem != Problem::Failed || started.elapsed() < STABLE_DURATION {
                    return problem;
                }
            }
        }
    }

    /// `Ok` if the source's parameter sets have changed.
    async fn run_process(&self, state: &mut State) -> Result<(), Problem> {
        let mut reader = Reader::new(self.buffer.clone(), &self.transcoder.cluster.metrics);
        let mut frames = next_video(&mut reader).await;
        let (first, newest) = frames.first().zip(frames.last()).ok_or(Problem::Failed)?;
        let lookback = if self.packager.is_some() { LADDER_LOOKBACK } else { MediaTime::ZERO };
        let resume = state.positions.iter().copied().min().flatten().map(|position| position + STEP);
        let (mut input, header) = Input::new(first, self.source.frame_rate);
        let start_ms = input.millis(resume.unwrap_or(newest.dts - lookback)).try_into().unwrap_or(0);
        let job = Job::Renditions { source: self.source, outputs: self.outputs.clone(), start_ms };
        let mut run = self.transcoder.start(&self.policy, job, 0);
        run.write(header)?;
        let mut progress = Progress::default();
        loop {
            for frame in frames.drain(..) {
                if !input.accepts(&frame) {
                    return Ok(());
                }
                state.clock.arrive(state.started.elapsed(), frame.dts);
                progress.input(state.started.elapsed(), frame.pts)?;
                run.write(input.write(&frame))?;
            }
            tokio::select! {
                biased;
                item = run.output.recv() => {
                    let (index, tag) = item.unwrap_or(Err(Problem::Failed))?;
                    if let Some(frame) = input.read(index, tag) {
                        progress.output(state.started.elapsed(), frame.pts);
                        self.deliver(state, index.into(), frame).await;
                    }
                }
                next = next_video(&mut reader) => frames = next,
            }
        }
    }

    async fn deliver(&self, state: &mut State, index: usize, frame: Frame) {
        let Some((output, position)) = self.outputs.get(index).zip(state.positions.get_mut(index)) else { return };
        // A new process starts with a keyframe, which must not be lost even if it repeats a frame.
        let next = position.map_or(frame.dts, |position| frame.dts.max(position + STEP));
        let (rendition, frame) = (output.info.name, frame.at(*position.insert(next)));
        let delay = state.clock.age(state.started.elapsed(), frame.pts);
        self.hub.send(|| Some(Message::Frame { rendition, delay, frame: VideoFrame::from_frame(&frame)? }));
        if let Some(packager) = &self.packager {
            packager.send(rendition, frame).await;
        }
    }
}

/// All video that the reader has, as soon as there is some. Cancel safe.
async fn next_video(reader: &mut Reader) -> Vec<Frame> {
    loop {
        reader.ready().await;
        let frames = std::iter::repeat_with(|| reader.frames()).take_while(|frames| !frames.is_empty()).flatten();
        let video: Vec<_> = frames.filter(|frame| frame.kind() == TrackKind::Video).collect();
        if !video.is_empty() {
            return video;
        }
    }
}
