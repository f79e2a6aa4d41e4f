//! Converts one track of a stream to H.264 or AAC, and keeps its timestamps.
//!
//! A job starts at an independent frame, once some edge has capacity for it. It is replaced when it no longer accepts
//! the input, and started again after a backoff when it fails.

use super::{
    Backoff,
    policy::Policy,
    transcoder::{Item, Run, Transcoder},
};
use crate::{clients::sessions::Session, pipeline::stream::Stream};
use media::{
    Conversion, Frame, Language, MediaTime, TrackId, TrackKind,
    transcode::{CostMeter, FRAME_RATE_DEFAULT, Input, Job, Progress, RateMeter, Revision},
};
use proto::{StreamId, api::TranscodingProblem as Problem};
use std::{
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::sync::mpsc::error::TryRecvError;

/// A search for capacity reads the jobs of all edges, which is too much work for every frame.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);

struct Active {
    run: Run,
    input: Input,
    progress: Progress,
    meter: Option<CostMeter>,
    started: Instant,
    /// The time of the first frame.
    start: MediaTime,
    finishing: bool,
}

#[derive(Clone, Copy)]
struct Search {
    at: Instant,
    result: Result<(), Problem>,
}

pub(crate) struct Converter {
    transcoder: Arc<Transcoder>,
    stream: StreamId,
    /// The publisher whose health reports the conversion. `None` if it is for this edge's viewers.
    session: Option<Arc<Session>>,
    state: Conversion,
    track: TrackId,
    /// The channels of the audio that the next ffmpeg makes, if they are more than two.
    pub(crate) surround: Option<u8>,
    language: Option<Language>,
    policy: Policy,
    active: Option<Active>,
    backoff: Backoff,
    /// The latest search for capacity.
    checked: Option<Search>,
    /// The cost that the video turned out to have.
    cost: u32,
    rate: RateMeter,
    /// The highest that the input has had. A job that does not fit at the assumed rate may fit at this one.
    frame_rate: Option<u32>,
    /// The time of the newest output.
    position: Option<MediaTime>,
    /// The time of the newest input.
    newest: MediaTime,
}

impl Converter {
    pub(crate) fn new(transcoder: Arc<Transcoder>, stream: &Stream, session: Arc<Session>, track: TrackId) -> Self {
        Self::with_session(transcoder, stream, Some(session), track)
    }

    /// Converts audio for the WHEP viewers at this edge.
    pub(crate) fn for_viewers(transcoder: Arc<Transcoder>, stream: &Stream) -> Self {
        Self::with_session(transcoder, stream, None, TrackId::AUDIO)
    }

    fn with_session(
        transcoder: Arc<Transcoder>,
        stream: &Stream,
        session: Option<Arc<Session>>,
        track: TrackId,
    ) -> Self {
        let policy = transcoder.policy(stream);
        let stream = stream.id().clone();
        Self {
            transcoder,
            stream,
            session,
            state: Conversion::Unneeded,
            track,
            surround: None,
            language: None,
            policy,
            active: None,
            backoff: Backoff::default(),
            checked: None,
            cost: 0,
            rate: RateMeter::default(),
            frame_rate: None,
            position: None,
            newest: MediaTime::ZERO,
        }
    }

    pub(crate) const fn is_running(&self) -> bool {
        self.active.is_some()
    }

    /// Whether it cannot run, and has never had output.
    pub(crate) const fn is_unavailable(&self) -> bool {
        self.position.is_none() && matches!(self.state, Conversion::Impossible(_))
    }

    /// How far the output is behind the input.
    pub(crate) fn lag(&self) -> MediaTime {
        let Some(active) = &self.active else { return MediaTime::ZERO };
        self.newest - self.position_or_later(active.start)
    }

    /// The later of `time` and the newest output.
    fn position_or_later(&self, time: MediaTime) -> MediaTime {
        self.position.map_or(time, |position| position.max(time))
    }

    /// Returns false if the frame is not converted.
    pub(crate) fn push(&mut self, frame: &Frame) -> bool {
        self.newest = frame.dts;
        self.language = frame.format().and_then(|track| track.language);
        let measured = self.rate.measure(frame.dts.wrapping_ticks(1_000));
        if measured > self.frame_rate {
            self.frame_rate = measured;
            self.cost = 0;
        }
        self.active.take_if(|active| !active.input.accepts(frame));
        if let Err(problem) = self.convert(frame) {
            self.stop(problem);
        }
        self.is_running()
    }

    fn convert(&mut self, frame: &Frame) -> Result<(), Problem> {
        self.permit()?;
        if self.active.is_none() {
            self.start(frame)?;
        }
        self.write(frame)
    }

    /// Audio costs too little to count towards a quota.
    fn permit(&self) -> Result<(), Problem> {
        if self.track.kind == TrackKind::Audio || self.policy.borrow().allowed { Ok(()) } else { Err(Problem::Quota) }
    }

    fn start(&mut self, frame: &Frame) -> Result<(), Problem> {
        let Some(mut job) = Job::conversion(frame) else { return Ok(()) };
        match &mut job {
            Job::Audio { surround, .. } => *surround = self.surround,
            Job::Video { frame_rate, .. } => *frame_rate = self.frame_rate,
            Job::Renditions { .. } => {}
        }
        self.backoff.check()?;
        self.check_capacity(&job)?;
        if frame.is_independent() {
            let meter = job.cost_meter();
            let (input, header) = Input::new(frame, FRAME_RATE_DEFAULT);
            let run = self.transcoder.start(&self.policy, job, self.cost);
            run.write(header)?;
            let progress = Progress::default();
            let started = Instant::now();
            self.active = Some(Active { run, input, progress, meter, started, start: frame.dts, finishing: false });
            self.report(Conversion::Running);
        }
        Ok(())
    }

    /// Whether some edge would take the job. The result of a recent search is reused.
    fn check_capacity(&mut self, job: &Job) -> Result<(), Problem> {
        if let Some(search) = self.checked
            && search.at.elapsed() < CHECK_INTERVAL
        {
            return search.result;
        }
        let at = Instant::now();
        let result = self.transcoder.check(&self.policy, job, self.cost);
        self.checked = Some(Search { at, result });
        result
    }

    fn write(&mut self, frame: &Frame) -> Result<(), Problem> {
        let Some(Active { run, input, progress, started, .. }) = &mut self.active else { return Ok(()) };
        progress.input(started.elapsed(), frame.pts)?;
        run.write(input.write(frame))
    }

    fn stop(&mut self, problem: Problem) {
        if self.active.take().is_some() {
            self.transcoder.count_failure(&self.stream, problem);
            self.backoff.failed(problem);
        }
        self.report(Conversion::Impossible(problem));
    }

    fn report(&mut self, state: Conversion) {
        let is_new = std::mem::replace(&mut self.state, state) != state;
        match (&self.session, state) {
            (Some(session), _) if self.track.is_main() => {
                session.probe.with(|inspector, _| inspector.conversions.ingest[self.track.kind] = state)
            }
            (None, Conversion::Impossible(problem)) if is_new => {
                tracing::warn!(stream.id = %self.stream, ?problem, "cannot run ffmpeg for the audio of WHEP viewers");
            }
            _ => {}
        }
    }

    /// No more frames follow. The converter runs until it has returned the last ones.
    pub(crate) fn finish(&mut self) {
        if let Some(active) = &mut self.active {
            active.run.close_input();
            active.finishing = true;
        }
    }

    /// The next converted frame, if there is one.
    pub(crate) fn try_next(&mut self) -> Option<Frame> {
        loop {
            let item = match self.active.as_mut()?.run.output.try_recv() {
                Err(TryRecvError::Empty) => return None,
                item => item.ok(),
            };
            if let Some(converted) = self.accept(item) {
                return Some(converted);
            }
        }
    }

    /// Waits for the next converted frame. Cancel safe.
    pub(crate) async fn next(&mut self) -> Frame {
        while let Some(active) = &mut self.active {
            let item = active.run.output.recv().await;
            if let Some(converted) = self.accept(item) {
                return converted;
            }
        }
        std::future::pending().await
    }

    fn accept(&mut self, item: Option<Item>) -> Option<Frame> {
        let active = self.active.as_mut()?;
        let Some(Ok((_, tag))) = item else {
            if active.finishing {
                self.active = None;
            } else {
                self.stop(item.and_then(Result::err).unwrap_or(Problem::Failed));
            }
            return None;
        };
        if let Some(meter) = &mut active.meter
            && let Some(Revision::Size(cost)) = meter.push(&tag)
        {
            self.cost = cost;
        }
        let frame = active.input.read(0, tag)?;
        active.progress.output(active.started.elapsed(), frame.dts);
        // The AAC encoder starts with a frame that precedes its input.
        if frame.dts.millis() < active.start.millis() {
            return None;
        }
        let time = self.position_or_later(frame.dts);
        self.position = Some(time);
        Some(frame.at(time).with_format(|track| {
            track.id = self.track;
            track.language = self.language;
        }))
    }
}
