//! Joins a new source to a stream, without repeating a frame.
//!
//! A new source has its own clock, and usually starts with a burst of old frames: a publisher's edge replays them after a failover, and a backup
//! encoder starts at its newest keyframe. The splicer holds frames back until one of two things is known:
//!
//! - They overlap the buffer. The stream continues after the last common frame, and nothing is lost.
//! - The burst has ended without an overlap. The stream continues at a keyframe, placed according to [`Playout`].

pub(crate) mod overlap;

pub(crate) use overlap::ROUNDING;

use crate::{Buffer, Frame, MediaTime, Payload, TrackId, TrackKind, time::ms, timeline::STEP_MIN};
use overlap::Overlap;
use std::{collections::BTreeMap, time::Duration};

/// A burst has ended when it has not gained [`BURST_GAIN`] on real time for this long. SRS flushes RTMP every 100 ms.
const SETTLE_TIME: Duration = Duration::from_millis(80);
const BURST_GAIN: MediaTime = ms(10);
/// The longest wait for a burst to end.
const BURST_TIMEOUT: Duration = Duration::from_secs(1);
const HELD_FRAMES_MAX: usize = 2_048;
const HELD_BYTES_MAX: usize = 8 * 1024 * 1024;
/// Frames kept for matching while there is no keyframe.
const UNDECODABLE_FRAMES_MAX: usize = 32;
/// Fewer equal audio frames can be a coincidence.
const AUDIO_OVERLAP_MIN: usize = 3;
/// How far an uncertain overlap may be from where arrival times put the source.
const ESTIMATE_ERROR_MAX: MediaTime = ms(500);
/// How far a source may lag a cached GOP. The frames of a still image repeat after 16 frames at the earliest.
const CACHE_LEAD_MAX: MediaTime = ms(100);
/// A source that sends this much audio without video is spliced at audio.
const VIDEO_TIMEOUT: MediaTime = ms(1_000);
/// The distance between the old source's last frame and unrelated content in buffered playout.
const GAP: MediaTime = ms(20);
const GAP_MAX: MediaTime = ms(250);
/// A frame that arrives this much later than the fastest one is not live.
const LATENESS_MAX: MediaTime = ms(50);
/// In real-time playout, late audio fills a gap up to this long. More would remain in the receiver's jitter buffer as latency.
const AUDIO_BACKFILL_MAX: MediaTime = ms(1_000);

/// How receivers play the stream.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Playout {
    /// From a queue, as in RTMP. They have already waited out the interruption, so new content follows without a gap. One splicer serves both tracks.
    Buffered,
    /// By the wall clock, as in WebRTC. The source's newest frame is due now, and video before it is fast-forwarded. Each track has a splicer.
    RealTime,
}

/// Whether a new source starts with frames that the stream already has.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Repetition {
    /// The source is known to be a new publish, so equal frames are not repetitions.
    Impossible,
    Possible,
    /// The source is known to start with such frames, so equal frames are repetitions however late they come.
    Expected,
}

/// Turns the source's timestamps into the stream's.
#[derive(Debug, Default)]
pub(crate) struct Mapping {
    offset: MediaTime,
    /// Frames that were moved closer together, in the source's clock.
    fast_forwarded: BTreeMap<MediaTime, MediaTime>,
}

impl Mapping {
    const fn shift(offset: MediaTime) -> Self {
        Self { offset, fast_forwarded: BTreeMap::new() }
    }

    pub(crate) fn apply(&self, dts: MediaTime) -> MediaTime {
        self.fast_forwarded.get(&dts).copied().unwrap_or(dts) + self.offset
    }
}

/// A frame that both the stream and the source have.
#[derive(Debug)]
pub(crate) struct CommonFrame<P> {
    /// As the stream has it.
    pub(crate) known: Frame<P>,
    /// As the source sent it.
    pub(crate) new: Frame<P>,
}

/// How a source continues the stream.
#[derive(Debug)]
pub(crate) struct Splice<P> {
    pub(crate) mapping: Mapping,
    /// Present if the stream and the source overlap.
    pub(crate) common: Option<CommonFrame<P>>,
    /// The frames that were held back, with the source's timestamps. They include those that overlap.
    pub(crate) frames: Vec<Frame<P>>,
}

/// How the source's frames have arrived. Transit is the arrival time minus the timestamp, and falls during a burst.
#[derive(Debug, Clone, Copy)]
struct Arrivals {
    first: Duration,
    least_transit: MediaTime,
    /// When transit last fell by [`BURST_GAIN`], and its value then.
    gained_at: Duration,
    transit_at_gain: MediaTime,
}

/// Whether the source is still sending its burst of old frames.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Burst {
    Running,
    /// It has ended, or is not awaited any longer.
    Settled,
}

#[derive(Debug)]
pub(crate) struct Splicer<P> {
    playout: Playout,
    repetition: Repetition,
    /// Frames and their arrival times.
    held: Vec<(Frame<P>, MediaTime)>,
    held_bytes: usize,
    arrivals: Option<Arrivals>,
    discarded: Vec<Frame<P>>,
}

impl<P: Payload + Clone> Splicer<P> {
    pub(crate) const fn new(playout: Playout, repetition: Repetition) -> Self {
        Self { playout, repetition, held: Vec::new(), held_bytes: 0, arrivals: None, discarded: Vec::new() }
    }

    pub(crate) fn push(&mut self, now: Duration, frame: Frame<P>) {
        let transit = MediaTime::from(now) - frame.dts;
        let arrivals = self.arrivals.get_or_insert(Arrivals {
            first: now,
            least_transit: transit,
            gained_at: now,
            transit_at_gain: transit,
        });
        arrivals.least_transit = arrivals.least_transit.min(transit);
        if transit + BURST_GAIN <= arrivals.transit_at_gain {
            arrivals.gained_at = now;
            arrivals.transit_at_gain = transit;
        }
        self.held_bytes += frame.payload.size();
        let later = self.held().rev().take_while(|held| frame.payload.precedes(&held.payload)).count();
        self.held.insert(self.held.len() - later, (frame, now.into()));
    }

    pub(crate) fn held(&self) -> impl DoubleEndedIterator<Item = &Frame<P>> + ExactSizeIterator {
        self.held.iter().map(|(frame, _)| frame)
    }

    /// The frames that were given up since the last call.
    pub(crate) fn take_discarded(&mut self) -> Vec<Frame<P>> {
        std::mem::take(&mut self.discarded)
    }

    /// Decides, if it can. Call it after each frame and periodically.
    ///
    /// `live` is the timestamp that the stream would have reached by `now`, or `None` if it has not started.
    pub(crate) fn poll(&mut self, now: Duration, buffer: &Buffer<P>, live: Option<MediaTime>) -> Option<Splice<P>> {
        let arrivals = self.arrivals?;
        let track = self.leading_track(buffer)?;
        let Some(live) = live else {
            self.seek_entry_point(track)?;
            return Some(self.finish(Mapping::default(), None));
        };
        let estimate = live - MediaTime::from(now) + arrivals.least_transit;
        let timed_out = now.saturating_sub(arrivals.first) >= BURST_TIMEOUT;
        // Buffered playout needs the end of a burst only to find an overlap.
        let is_appended = self.playout == Playout::Buffered && self.repetition == Repetition::Impossible;
        let has_ended = now.saturating_sub(arrivals.gained_at) >= SETTLE_TIME;
        let settled = is_appended || timed_out || self.is_full() || has_ended;
        let burst = if settled { Burst::Settled } else { Burst::Running };
        if let Some(overlap) = self.overlap(buffer, track, estimate, burst) {
            let certain = overlap.unique && (track == TrackKind::Video || overlap.len >= AUDIO_OVERLAP_MIN);
            let complete = overlap.caught_up || self.is_full();
            let plausible = self.is_plausible(track, overlap.offset() - estimate);
            if (certain && complete) || (settled && plausible) {
                let mapping = Mapping::shift(overlap.offset());
                let common = CommonFrame { known: overlap.known.clone(), new: overlap.new.clone() };
                return Some(self.finish(mapping, Some(common)));
            }
            // The burst has stalled, or else an encoder is playing the same file again.
            if certain && !timed_out {
                return None;
            }
        }
        if !settled {
            return None;
        }
        let mapping = match (self.playout, track) {
            (Playout::Buffered, _) => Mapping::shift(self.append(buffer, track)?),
            (Playout::RealTime, TrackKind::Audio) => self.skip_late_audio(buffer.newest(track)?, live, estimate)?,
            (Playout::RealTime, TrackKind::Video | TrackKind::Data) => {
                self.fast_forward(buffer.newest(track)?, arrivals, estimate)?
            }
        };
        Some(self.finish(mapping, None))
    }

    /// Whether an overlap can be real if it is `error` away from where arrival times put the source.
    fn is_plausible(&self, track: TrackKind, error: MediaTime) -> bool {
        // An error in real-time audio would shift it against the video.
        let strict = self.playout == Playout::RealTime && track == TrackKind::Audio;
        let error_max = if strict { LATENESS_MAX } else { ESTIMATE_ERROR_MAX };
        error.abs() <= error_max || self.repetition == Repetition::Expected
    }

    /// Joins a source that started in the middle of a GOP to the beginning of that GOP. The stream consists of `cached` before the common frame, and
    /// of the source from there on. `cached` must reach up to about the present.
    pub(crate) fn follow_cached(&mut self, cached: &[Frame<P>]) -> Option<Splice<P>> {
        let estimate = cached.last()?.dts - self.held().next_back()?.dts;
        let overlap = overlap::find(cached.iter(), self.held(), estimate)?;
        if !overlap.caught_up && (overlap.offset() - estimate).abs() > CACHE_LEAD_MAX {
            return None;
        }
        let mapping = Mapping::shift(overlap.offset());
        let common = CommonFrame { known: overlap.known.clone(), new: overlap.new.clone() };
        self.held.retain(|(frame, _)| frame.dts >= common.new.dts);
        Some(self.finish(mapping, Some(common)))
    }

    /// The track that decides. Video is preferred, because silent audio frames are all equal and nodes transcode audio separately.
    fn leading_track(&self, buffer: &Buffer<P>) -> Option<TrackKind> {
        let first = self.held().next()?;
        let last = self.held().next_back()?;
        let has = |track| self.held().any(|frame| frame.track == TrackId::main(track));
        if self.playout == Playout::RealTime || !buffer.has_video() {
            return Some(if has(TrackKind::Audio) { TrackKind::Audio } else { TrackKind::Video });
        }
        if has(TrackKind::Video) {
            return Some(TrackKind::Video);
        }
        if last.dts - first.dts >= VIDEO_TIMEOUT || self.is_full() {
            return Some(TrackKind::Audio);
        }
        None
    }

    /// During a burst, only the frame that the buffer ends with is worth a search: nothing before it is new.
    fn overlap<'a>(
        &'a self,
        buffer: &'a Buffer<P>,
        track: TrackKind,
        estimate: MediaTime,
        burst: Burst,
    ) -> Option<Overlap<'a, P>> {
        let known = || buffer.frames_from(0).filter(move |frame| frame.track == TrackId::main(track));
        let last_known = known().rev().find_map(|frame| frame.payload.fingerprint())?;
        if self.repetition == Repetition::Impossible {
            return None;
        }
        if burst == Burst::Running {
            let last_held = self.held().next_back()?.payload.fingerprint()?;
            if last_held != last_known {
                return None;
            }
        }
        let held = self.held().filter(|frame| frame.track == TrackId::main(track));
        overlap::find(known(), held, estimate)
    }

    /// Discards the frames before the first keyframe or independent frame of `track`, and returns its timestamp.
    fn seek_entry_point(&mut self, track: TrackKind) -> Option<MediaTime> {
        let entry_point = self.held().position(|frame| {
            let is_keyframe = frame.keyframe && frame.track.is_main();
            is_keyframe || (frame.track == TrackId::main(track) && frame.is_independent())
        });
        let Some(entry_point) = entry_point else {
            let kept = if self.is_full() { 0 } else { UNDECODABLE_FRAMES_MAX };
            self.discard(self.held.len().saturating_sub(kept));
            return None;
        };
        self.discard(entry_point);
        self.held().next().map(|frame| frame.dts)
    }

    /// The offset at which the source follows the stream in decoding order and, with B-frames, also in presentation order.
    fn append(&mut self, buffer: &Buffer<P>, track: TrackKind) -> Option<MediaTime> {
        let decoded = buffer.end()? - self.seek_entry_point(track)?;
        let video_pts = |frame: &Frame<P>| (frame.track == TrackId::VIDEO).then_some(frame.pts);
        let last = buffer.frames_from(0).filter_map(video_pts).max();
        let first = self.held().find_map(video_pts);
        let offset = match (last, first) {
            (Some(last), Some(first)) => decoded.max(last - first),
            _ => decoded,
        };
        Some(offset + gap(buffer))
    }

    fn skip_late_audio(&mut self, end: MediaTime, live: MediaTime, offset: MediaTime) -> Option<Mapping> {
        let after = if live - end <= AUDIO_BACKFILL_MAX { end + ROUNDING } else { live - LATENESS_MAX };
        let late = self.held().take_while(|frame| frame.dts + offset <= after).count();
        self.discard(late);
        if self.held.is_empty() {
            return None;
        }
        Some(Mapping::shift(offset))
    }

    /// A decoder needs every frame since the keyframe. Those that are not live are stamped with about their arrival time, so it decodes them at once.
    fn fast_forward(&mut self, end: MediaTime, arrivals: Arrivals, offset: MediaTime) -> Option<Mapping> {
        self.seek_entry_point(TrackKind::Video)?;
        let keyframe = self.held().rfind(|frame| frame.keyframe)?.dts;
        let outdated = self.held().take_while(|frame| frame.dts != keyframe).count();
        self.discard(outdated);
        let due = self.held.iter().rev().map(|(frame, arrival)| (frame.dts, *arrival - arrivals.least_transit));
        let mut fast_forwarded = due.collect::<BTreeMap<_, _>>();
        let mut next = None;
        for (dts, moved) in fast_forwarded.iter_mut().rev() {
            let wanted = if *moved - *dts > LATENESS_MAX { *moved } else { *dts };
            *moved = match next {
                Some(next) => wanted.min(next - STEP_MIN),
                None => *dts,
            };
            next = Some(*moved);
        }
        fast_forwarded.retain(|dts, moved| dts != moved);
        let first = next?;
        let offset = offset.max(end + STEP_MIN - first);
        Some(Mapping { offset, fast_forwarded })
    }

    pub(crate) const fn is_full(&self) -> bool {
        self.held.len() >= HELD_FRAMES_MAX || self.held_bytes >= HELD_BYTES_MAX
    }

    fn discard(&mut self, count: usize) {
        for (frame, _) in self.held.drain(..count) {
            self.held_bytes -= frame.payload.size();
            self.discarded.push(frame);
        }
    }

    fn finish(&mut self, mapping: Mapping, common: Option<CommonFrame<P>>) -> Splice<P> {
        let frames = self.held.drain(..).map(|(frame, _)| frame).collect();
        Splice { mapping, common, frames }
    }
}

/// The distance between the buffer's last frame and appended content. Video without audio keeps its frame rate.
fn gap<P: Payload>(buffer: &Buffer<P>) -> MediaTime {
    let mut video = buffer.frames_from(0).rev().filter(|frame| frame.track == TrackId::VIDEO);
    match (buffer.newest(TrackKind::Audio), video.next(), video.next()) {
        (None, Some(last), Some(previous)) => (last.dts - previous.dts).clamp(GAP, GAP_MAX),
        _ => GAP,
    }
}

#[cfg(test)]
mod tests;
