//! Converts a recorded segment to H.264 when a player asks for it, and encodes the frames at the ends of a cut again.
//!
//! Each conversion is a job of its own within the transcoding budget. Its input starts at a keyframe, which may be in
//! an earlier segment. Converted segments are cached for all clients.

use super::{
    Playable, Recordings,
    name::{FileName, SegmentName},
    reader::{DAMAGED, RecordingReader},
    segments::{Entry, Segments},
};
use crate::{
    error::ApiError,
    pipeline::transcode::{Policy, Transcoder},
    protocols::hls::Hls,
};
use bytes::Bytes;
use media::{
    Frame, MediaTime, TrackId,
    codec::{Codec, h264},
    format::cmaf::{self, Init, Selection, Timing, nearest_ms},
    transcode::{Input, Job, Output, VideoProfile},
};
use moka::{future::Cache, policy::EvictionPolicy};
use proto::{StreamId, api::TranscodingProblem as Problem};
use std::{sync::Arc, time::Duration};
use tokio::{
    sync::{Semaphore, SemaphorePermit},
    time::{Instant, sleep, timeout},
};

const CACHE_BYTES: u64 = 64 * 1024 * 1024;
const CACHE_IDLE_TIMEOUT: Duration = Duration::from_secs(300);
/// Conversions that run or wait, each with its input in memory.
const CONVERSIONS_MAX: usize = 16;
const INPUT_BYTES_MAX: usize = 32 * 1024 * 1024;
/// How far back decoding may start: about a minute.
const LOOKBACK_SEGMENTS_MAX: usize = 25;
/// Other viewers' segments take only a moment, so a full budget is worth a wait.
const BUDGET_TIMEOUT: Duration = Duration::from_secs(4);
const BUDGET_CHECK_INTERVAL: Duration = Duration::from_millis(100);
const JOB_TIMEOUT: Duration = Duration::from_secs(30);
/// The highest cost of a preferred job, in millicores. A segment must take less time to convert than to play.
const PREFERRED_COST_MAX: u32 = 700;

#[derive(Debug)]
pub(super) struct Conversions {
    hls: Arc<Hls>,
    /// The results by folder and segment. All languages share them. `None` if browsers decode the original.
    frames: Cache<(String, SegmentName), Option<Arc<[Frame]>>>,
    places: Semaphore,
}

impl Conversions {
    pub(super) fn new(hls: Arc<Hls>) -> Self {
        let weigh = |key: &(String, _), frames: &Option<Arc<[Frame]>>| {
            let bytes = size_of_val(key) + key.0.len() + frames.as_deref().map_or(0, size);
            u32::try_from(bytes).unwrap_or(u32::MAX)
        };
        let frames = Cache::builder()
            .max_capacity(CACHE_BYTES)
            .weigher(weigh)
            .time_to_idle(CACHE_IDLE_TIMEOUT)
            .eviction_policy(EvictionPolicy::lru())
            .build();
        Self { hls, frames, places: Semaphore::new(CONVERSIONS_MAX) }
    }

    /// Takes a place for a conversion. Call it before the input is read.
    pub(super) fn enter(&self) -> Result<Place<'_>, ApiError> {
        let permit = self.places.try_acquire().map_err(|_| unavailable(Problem::NoCapacity))?;
        Ok(Place { hls: &self.hls, _permit: permit })
    }
}

/// The right to hold the input of one conversion.
pub(super) struct Place<'a> {
    hls: &'a Hls,
    _permit: SemaphorePermit<'a>,
}

impl Place<'_> {
    pub(super) async fn convert(self, stream: &StreamId, work: &Work) -> Result<Vec<Frame>, ApiError> {
        let (transcoder, policy) = self.hls.transcoder(stream)?;
        let frames = work.convert(&transcoder, &policy).await;
        frames.inspect_err(|problem| transcoder.count_failure(stream, *problem)).map_err(unavailable)
    }
}

impl Recordings {
    /// A segment as MPEG-TS with H.264.
    pub(super) async fn as_h264(
        &self,
        of: &Playable,
        init: &Init,
        name: SegmentName,
        tracks: Selection,
    ) -> Result<Bytes, ApiError> {
        let reader = self.reader_of(of).await?;
        let data = reader.file(FileName::Segment(name)).await?;
        let body = match self.converted(of, init, name).await? {
            Some(frames) => cmaf::with_video(init, &data, tracks, &frames),
            None => tracks.mpegts(init, &data),
        };
        body.map_err(|_| DAMAGED)
    }

    /// A segment's video as H.264. `None` if browsers decode the original.
    pub(super) async fn converted(
        &self,
        of: &Playable,
        init: &Init,
        name: SegmentName,
    ) -> Result<Option<Arc<[Frame]>>, ApiError> {
        let reader = self.reader_of(of).await?;
        let convert = async {
            let place = self.conversions.enter()?;
            // All clients share the result for a stored segment, so it must not depend on the limits of one.
            let listing =
                if name.is_piece() { self.permitted(of).await? } else { self.lists.get(&reader.folder).await? };
            let Some(work) = Work::read(&reader, &listing.segments, init, name).await? else { return Ok(None) };
            Ok(Some(place.convert(&of.stream, &work).await?.into()))
        };
        let key = (reader.folder.to_string(), name);
        let frames = self.conversions.frames.try_get_with(key, Box::pin(convert)).await;
        frames.map_err(Arc::<ApiError>::unwrap_or_clone)
    }
}

/// What is decoded for one segment.
pub(super) struct Work {
    /// From a keyframe on. Empty if the segment has no video that can be decoded.
    frames: Vec<Frame>,
    /// The presentation times to keep. With B-frames, those of neighbouring segments interleave, so each ends where the next begins.
    from: MediaTime,
    until: Option<MediaTime>,
    source: VideoProfile,
    /// The result is played between frames of the original.
    is_replacement: bool,
}

impl Work {
    /// Encodes the frames of `run` again. `None` unless `frames` has them and their keyframe.
    pub(super) fn replacing(init: &Init, mut frames: Vec<Frame>, run: &[Timing]) -> Option<Self> {
        let wanted = run.first()?.pts..=run.last()?.pts;
        let is_wanted = |frame: &Frame| wanted.contains(&nearest_ms(frame.pts));
        let from = frames.iter().filter(|frame| is_wanted(frame)).map(|frame| frame.pts).min()?;
        let last = frames.iter().filter(|frame| is_wanted(frame)).map(|frame| frame.pts).max()?;
        let source = profile(init, frame_rate(&frames))?;
        let last_wanted = frames.iter().rposition(is_wanted)?;
        frames.truncate(last_wanted + 1);
        let keyframe = frames.iter().rposition(|frame| frame.keyframe && frame.pts <= from)?;
        frames.drain(..keyframe);
        let until = Some(last + MediaTime::from_millis(1));
        Some(Self { frames, from, until, source, is_replacement: true })
    }

    /// `None` if the segment needs no conversion.
    async fn read(
        reader: &RecordingReader,
        segments: &Segments,
        init: &Init,
        name: SegmentName,
    ) -> Result<Option<Self>, ApiError> {
        if init.tracks.video.is_none() {
            return Ok(None);
        }
        let Neighbours { earlier, next } = neighbours(segments, name);
        let mut frames = read_video(reader, init, name).await?;
        let from = first_pts(&frames);
        let frame_rate = frame_rate(&frames);
        for name in earlier {
            if from.is_none() || decoding_start(&frames, from).is_some() {
                break;
            }
            if size(&frames) > INPUT_BYTES_MAX {
                return Err(ApiError::ConversionUnavailable { reason: "its keyframes are too far apart" });
            }
            frames.splice(..0, read_video(reader, init, name).await?);
        }
        let first_keyframe = frames.iter().position(|frame| frame.keyframe);
        let start = decoding_start(&frames, from).or(first_keyframe);
        frames.drain(..start.unwrap_or(frames.len()));
        if !init.needs_copy() && !frames.iter().any(lacks_idr) {
            return Ok(None);
        }
        let until = match next {
            Some(next) if next.keyframe_ms() != Some(0) => first_pts(&read_video(reader, init, next.name).await?),
            _ => None,
        };
        let from = from.unwrap_or_default();
        Ok(profile(init, frame_rate).map(|source| Self { frames, from, until, source, is_replacement: false }))
    }

    async fn convert(&self, transcoder: &Arc<Transcoder>, policy: &Policy) -> Result<Vec<Frame>, Problem> {
        let deadline = Instant::now() + BUDGET_TIMEOUT;
        loop {
            match timeout(JOB_TIMEOUT, self.run(transcoder, policy)).await.unwrap_or(Err(Problem::TooSlow)) {
                Err(Problem::NoCapacity) if Instant::now() < deadline => sleep(BUDGET_CHECK_INTERVAL).await,
                result => return result,
            }
        }
    }

    async fn run(&self, transcoder: &Arc<Transcoder>, policy: &Policy) -> Result<Vec<Frame>, Problem> {
        let Some(first) = self.frames.first() else { return Ok(Vec::new()) };
        let (mut input, header) = Input::new(first, self.source.frame_rate);
        let start_ms = input.millis(self.from).try_into().unwrap_or(0);
        let job = self.choose_job(transcoder, policy, start_ms)?;
        let mut run = transcoder.start(policy, job, 0);
        run.write(header)?;
        for frame in &self.frames {
            run.write(input.write(frame))?;
        }
        run.close_input();
        let mut frames = Vec::new();
        while let Some((output, tag)) = run.output.recv().await.transpose()? {
            // The policy may arrive after the job has started. A replay must play whatever the quota, and its ends cost one encode.
            if !self.is_replacement && !policy.borrow().allowed {
                return Err(Problem::Quota);
            }
            let is_own = |frame: &Frame| self.until.is_none_or(|until| frame.pts.millis() < until.millis());
            frames.extend(input.read(output, tag).filter(is_own));
        }
        if self.is_replacement && !frames.first().is_some_and(|frame| frame.keyframe) {
            return Err(Problem::Failed);
        }
        Ok(frames)
    }

    /// The best copy that fits the budget.
    fn choose_job(&self, transcoder: &Transcoder, policy: &Policy, start_ms: u32) -> Result<Job, Problem> {
        let job = |output| Job::Renditions { source: self.source, outputs: vec![output], start_ms };
        let budget = transcoder.capacity().map_or(0, |capacity| capacity.budget_millicores);
        let mut jobs = self.outputs(|output| job(output).cost() <= budget).into_iter().map(job);
        let cheapest = jobs.next_back().ok_or(Problem::Failed)?;
        for job in jobs {
            let is_fast_enough = self.is_replacement || job.cost() <= PREFERRED_COST_MAX;
            if is_fast_enough && transcoder.check(policy, &job, 0).is_ok() {
                return Ok(job);
            }
        }
        transcoder.check(policy, &cheapest, 0)?;
        Ok(cheapest)
    }

    /// Best first. A replacement is smaller than the original only if waiting for this edge's budget would never help.
    fn outputs(&self, fits_budget: impl Fn(Output) -> bool) -> Vec<Output> {
        let mut outputs = if self.is_replacement { self.source.replacements() } else { Vec::new() };
        if !outputs.iter().copied().any(fits_budget) {
            outputs.extend(self.source.webrtc_copies());
        }
        outputs
    }
}

/// `None` without video.
fn profile(init: &Init, frame_rate: u32) -> Option<VideoProfile> {
    let (width, height) = init.iter().find_map(|track| track.format.display_size())?;
    Some(VideoProfile {
        width: width.into(),
        height: height.into(),
        frame_rate,
        // The deinterlacer leaves progressive frames as they are.
        interlaced: !init.needs_copy(),
        webrtc_safe: false,
        needs_copy: init.needs_copy(),
    })
}

async fn read_video(reader: &RecordingReader, init: &Init, name: SegmentName) -> Result<Vec<Frame>, ApiError> {
    let data = reader.file(FileName::Segment(name)).await?;
    let mut frames = cmaf::frames(init, &data).map_err(|_| DAMAGED)?;
    frames.retain(|frame| frame.track == TrackId::VIDEO);
    Ok(frames)
}

/// The index of the keyframe at which decoding must start to show the frames from `from` on.
///
/// Leading frames refer to the GOP before their keyframe, and an intra refresh is complete only at the next one.
fn decoding_start(frames: &[Frame], from: Option<MediaTime>) -> Option<usize> {
    let from = from?;
    let newest_first = frames.iter().enumerate().rev();
    let mut keyframes = newest_first.filter(|(_, frame)| frame.keyframe && frame.pts <= from);
    let (newest, keyframe) = keyframes.next()?;
    if !lacks_idr(keyframe) {
        return Some(newest);
    }
    let (previous, _) = keyframes.next()?;
    Some(previous)
}

/// The segments around one. They end at a discontinuity.
struct Neighbours {
    /// The nearest comes first.
    earlier: Vec<SegmentName>,
    next: Option<Entry>,
}

fn neighbours(segments: &Segments, name: SegmentName) -> Neighbours {
    // The cached list may not have the segment yet.
    let before = segments.all().rev().skip_while(|entry| !name.follows(entry.name));
    let mut earlier = Vec::new();
    let mut later = name;
    for entry in before.take(LOOKBACK_SEGMENTS_MAX) {
        if !later.follows(entry.name) || entry.name.init() != name.init() {
            break;
        }
        earlier.push(entry.name);
        later = entry.name;
    }
    let next = segments.all().find(|entry| entry.name.follows(name) && entry.name.init() == name.init());
    Neighbours { earlier, next: next.copied() }
}

fn lacks_idr(frame: &Frame) -> bool {
    frame.keyframe
        && frame.format().is_some_and(|track| track.codec == Codec::H264)
        && h264::is_idr(h264::length_prefixed(frame.data(), 4)) == Some(false)
}

fn first_pts(frames: &[Frame]) -> Option<MediaTime> {
    frames.iter().map(|frame| frame.pts).min()
}

fn frame_rate(frames: &[Frame]) -> u32 {
    let [first, .., last] = frames else { return 1 };
    let millis = (last.dts - first.dts).millis().max(1).cast_unsigned();
    let intervals = frames.len() as u64 - 1;
    let rounded = (intervals * 1_000 + millis / 2) / millis;
    u32::try_from(rounded).unwrap_or(u32::MAX).max(1)
}

fn size(frames: &[Frame]) -> usize {
    size_of_val(frames) + frames.iter().map(|frame| frame.data().len()).sum::<usize>()
}

const fn unavailable(problem: Problem) -> ApiError {
    let reason = match problem {
        Problem::NoCapacity => "the transcoding budget is full; retry later, or raise EDGE_TRANSCODE_CORES",
        Problem::Off => "transcoding is turned off",
        Problem::FfmpegMissing => "ffmpeg is not installed",
        Problem::Quota => "the stream's owner has reached the transcoding quota",
        Problem::TooSlow => "the transcoder is too slow",
        Problem::Failed => "the transcoder has failed",
    };
    ApiError::ConversionUnavailable { reason }
}
