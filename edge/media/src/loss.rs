//! Finds the media that a publisher sent and its HLS segments lack.
//!
//! Segments do not show a loss by themselves: the segmenter closes gaps, and fills them with silence or a longer frame, exactly as it does when the
//! publisher pauses. So every sample is traced back to the frame that was sent. Its last bytes identify that frame if they are unique. Converted
//! and repetitive media is placed by its timestamp, at the offset between the two timelines. Frames that no sample accounts for are lost.

mod packaged;
mod past;

pub use packaged::Packaged;

use crate::{MediaTime, PerTrack, TrackKind, codec::Codec, time::ms};
use packaged::fingerprint;
use past::PastFrames;
use std::{collections::VecDeque, time::Duration};

/// Consecutive lost frames are a hole if they last longer than this.
const TOLERANCE: MediaTime = ms(500);
/// How long frames are remembered. One that is not in a segment by then is lost.
const DELIVERY_TIMEOUT: Duration = Duration::from_secs(30);
/// A frame that the segments have passed by [`TRACK_SKEW_MAX`] is lost after only this long.
const OVERTAKEN_TIMEOUT: Duration = Duration::from_secs(5);
const TRACK_SKEW_MAX: MediaTime = ms(3_000);
/// How far from its expected place a frame is recognized without being unique.
const JITTER_MAX: MediaTime = ms(100);
/// A converted track that starts up to this late may only be out of sync. If media is missing, that shows at the end.
const SYNC_ERROR_MAX: MediaTime = ms(1_000);
/// This much media within a pause of the publisher shows that the segmenter has closed the pause.
const SURPLUS_MAX: MediaTime = ms(250);
/// Opus packets that are further apart are discontinuous transmission (RFC 6716, section 2.1.9).
const OPUS_PACKET_MAX: MediaTime = ms(120);
/// A track has no output if its frames have not reached a segment for this long. A viewer's first keyframe can take 10 s.
const OUTPUT_TIMEOUT: Duration = Duration::from_secs(12);
/// Segments are being compared if that was done within this time.
const COMPARISON_TIMEOUT: Duration = Duration::from_secs(2);
const FRAMES_MAX: usize = 8_192;
/// The list of frames reaches a steady length, so doubling its capacity would waste up to half of it.
const FRAMES_GROWTH: usize = 128;
/// Holes per track that were not taken yet. Further ones extend the last.
const HOLES_MAX: usize = 64;

/// Consecutive frames of one track that no segment has.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Hole {
    pub track: TrackKind,
    /// When its first and last frame arrived.
    pub from: Duration,
    pub until: Duration,
    pub duration: MediaTime,
}

/// A frame that the publisher has sent.
#[derive(Debug, Clone, Copy)]
struct Sent {
    time: MediaTime,
    arrival: Duration,
    duration: MediaTime,
    fingerprint: u64,
    /// It is its track's first frame after a pause of all tracks.
    resumes: bool,
}

/// The frames that were sent on one track, and how far the segments account for them.
#[derive(Debug, Default)]
struct SentTrack {
    past: PastFrames,
    frames: VecDeque<Sent>,
    /// How many of `frames` are known to be packaged or lost.
    settled: usize,
    /// The timestamp of the newest frame.
    newest: Option<MediaTime>,
    /// Its distance from the one before.
    step: Option<MediaTime>,
    /// The time of the last frame that a sample was certainly a copy of.
    identified: Option<MediaTime>,
    is_converted: bool,
    is_paused: bool,
    /// Added to the common offset. `None` until the track's first sample.
    skew: Option<MediaTime>,
    /// The newest sample, on the publisher's timeline.
    position: Option<MediaTime>,
    /// The duration of the latest samples that no frame accounts for.
    surplus: MediaTime,
    packaged_at: Option<Duration>,
    /// The frames lost since the last one that was packaged.
    missing: Option<Hole>,
    holes: Vec<Hole>,
}

impl SentTrack {
    fn pending(&self) -> Option<Sent> {
        self.frames.get(self.settled).copied()
    }

    /// The frame that the sample is a copy of, if that is certain.
    fn identify(&self, sample: &Packaged, expected: MediaTime) -> Option<Sent> {
        if self.is_converted {
            return None;
        }
        let later = self.frames.range(self.settled..).skip_while(|frame| frame.time < expected - JITTER_MAX);
        let near = later.take_while(|frame| frame.time <= expected + JITTER_MAX);
        let equal = near.filter(|frame| frame.fingerprint == sample.fingerprint);
        match equal.min_by_key(|frame| (frame.time - expected).abs()) {
            Some(nearest) => Some(*nearest),
            None => self.unique_match(sample),
        }
    }

    /// The only frame that has the sample's fingerprint.
    fn unique_match(&self, sample: &Packaged) -> Option<Sent> {
        if sample.is_filler || self.past.contains(sample.fingerprint) {
            return None;
        }
        let mut equal = self.frames.iter().filter(|frame| frame.fingerprint == sample.fingerprint);
        let frame = equal.next()?;
        // An earlier frame has been packaged already, so this is a file that plays in a loop.
        if Some(frame.time) < self.identified || equal.next().is_some() {
            return None;
        }
        Some(*frame)
    }

    /// The duration of a frame that comes `step` after the newest one. It is zero if that is unknown.
    fn duration(&self, step: Option<MediaTime>, codec: Codec) -> MediaTime {
        let Some(step) = step else { return MediaTime::ZERO };
        let Some(before) = self.step else { return MediaTime::ZERO };
        // One long step is a pause, and two are a low frame rate.
        let duration = if step - before > before { before } else { step };
        if codec == Codec::Opus && duration > OPUS_PACKET_MAX {
            return MediaTime::ZERO;
        }
        duration
    }

    /// Accounts for a sample at `time`: the last frame up to there is packaged, and those since the previous sample are lost.
    fn advance(&mut self, kind: TrackKind, time: MediaTime) {
        let passed = self.frames.range(self.settled..).take_while(|frame| frame.time <= time);
        let end = self.settled + passed.count();
        while self.settled < end
            && let Some(frame) = self.pending()
        {
            if self.settled + 1 == end || Some(frame.time) <= self.position {
                self.missing = None;
                self.packaged_at = Some(frame.arrival);
                self.surplus = MediaTime::ZERO;
                self.settled += 1;
            } else {
                self.lose(kind, frame);
            }
        }
        self.position = Some(time);
    }

    fn lose(&mut self, track: TrackKind, Sent { arrival, duration, .. }: Sent) {
        self.settled += 1;
        let empty = Hole { track, from: arrival, until: arrival, duration: MediaTime::ZERO };
        let hole = self.missing.get_or_insert(empty);
        hole.until = arrival;
        hole.duration = hole.duration + duration;
        if hole.duration > TOLERANCE {
            let is_full = self.holes.len() >= HOLES_MAX;
            match self.holes.last_mut() {
                Some(last) if last.from == hole.from => *last = *hole,
                Some(last) if is_full => last.until = arrival,
                Some(_) | None => self.holes.push(*hole),
            }
        }
    }

    fn lose_while(&mut self, kind: TrackKind, is_lost: impl Fn(&Sent) -> bool) {
        while let Some(frame) = self.pending().filter(&is_lost) {
            self.lose(kind, frame);
        }
    }

    fn forget_old_frames(&mut self, kind: TrackKind, now: Duration) {
        while self.settled > 0
            && let Some(oldest) = self.frames.front().copied()
            && Some(oldest.time) < self.identified
        {
            self.past.push(oldest.arrival, oldest.fingerprint);
            self.frames.pop_front();
            self.settled -= 1;
        }
        self.past.expire(now);
        while let Some(oldest) = self.frames.front().copied()
            && (self.frames.len() > FRAMES_MAX || now.saturating_sub(oldest.arrival) > DELIVERY_TIMEOUT)
        {
            if self.settled == 0 {
                self.lose(kind, oldest);
            }
            self.frames.pop_front();
            self.settled -= 1;
        }
    }
}

/// Compares one publisher with its segments. Its memory is bounded.
#[derive(Debug, Default)]
pub struct LossDetector {
    tracks: PerTrack<SentTrack>,
    /// The playlist's timeline minus the publisher's.
    offset: Option<MediaTime>,
    compared_at: Option<Duration>,
    /// Earlier samples are of frames that were skipped.
    start: Option<MediaTime>,
    /// The frames before the next sample are in the segments of the previous publisher.
    has_overlap: bool,
}

impl LossDetector {
    /// Notes a frame, or a further part of one. Timestamps are on one timeline, and do not decrease within a track.
    pub(crate) fn sent(&mut self, now: Duration, kind: TrackKind, codec: Codec, time: MediaTime, data: &[u8]) {
        if self.newest().is_some_and(|newest| time - newest > TOLERANCE) {
            self.tracks.audio.is_paused = true;
            self.tracks.video.is_paused = true;
        }
        let track = &mut self.tracks[kind];
        let fingerprint = fingerprint(data);
        if let Some(frame) = track.frames.back_mut()
            && frame.time >= time
        {
            frame.fingerprint = fingerprint;
            return;
        }
        let step = track.newest.map(|previous| time - previous);
        let duration = track.duration(step, codec);
        track.newest = Some(time);
        track.step = step;
        track.is_converted = !matches!(codec, Codec::H264 | Codec::Aac | Codec::Mp3);
        let resumes = std::mem::take(&mut track.is_paused);
        if track.frames.len() == track.frames.capacity() {
            track.frames.reserve_exact(FRAMES_GROWTH);
        }
        track.frames.push_back(Sent { time, arrival: now, duration, fingerprint, resumes });
        track.forget_old_frames(kind, now);
    }

    /// The frames so far need not be packaged, as with a standby.
    pub fn skip(&mut self) {
        for kind in TrackKind::ALL {
            let track = &mut self.tracks[kind];
            track.settled = track.frames.len();
            track.missing = None;
            track.holes = Vec::new();
        }
    }

    /// For a twin, whose segments begin with skipped frames: places the newest frame at the playlist's `end`, unless the offset is known.
    pub fn align(&mut self, end: MediaTime) {
        if self.offset.is_none()
            && let Some(newest) = self.newest()
        {
            let first = self.first_pending().unwrap_or(newest);
            self.offset = Some(end - newest);
            self.start = Some(first + end - newest);
        }
    }

    /// For a source that has moved here: the segmenter has left out the frames that its previous edge had packaged.
    pub const fn skip_overlap(&mut self) {
        self.has_overlap = true;
    }

    fn skip_before(&mut self, time: MediaTime) {
        for kind in TrackKind::ALL {
            let track = &mut self.tracks[kind];
            let earlier = track.frames.partition_point(|frame| frame.time < time);
            track.settled = track.settled.max(earlier);
        }
    }

    /// Takes the samples of the publisher's next segment.
    pub fn packaged(&mut self, samples: &[Packaged]) {
        for sample in samples {
            if Some(sample.time) >= self.start
                && let Some(time) = self.locate(sample)
            {
                if std::mem::take(&mut self.has_overlap) {
                    self.skip_before(time);
                }
                self.tracks[sample.track].advance(sample.track, time);
            }
        }
    }

    /// Where a sample is on the publisher's timeline. `None` if it is none of the publisher's.
    fn locate(&mut self, sample: &Packaged) -> Option<MediaTime> {
        if self.offset.is_none() {
            self.offset = self.first_pending().map(|first| sample.time - first);
        }
        let offset = self.offset.as_mut()?;
        let track = &mut self.tracks[sample.track];
        let expected = sample.time - *offset - track.skew.unwrap_or_default();
        if let Some(frame) = track.identify(sample, expected) {
            track.identified = Some(frame.time);
            if !sample.is_long() || frame.resumes {
                *offset = *offset + expected - frame.time;
                track.skew = Some(track.skew.unwrap_or_default());
            }
            return Some(frame.time);
        }
        if sample.is_filler {
            return None;
        }
        let Some(next) = track.pending() else { return Some(expected) };
        if track.skew.is_none() && !sample.is_long() {
            let lateness = expected - next.time;
            let skew = if lateness <= SYNC_ERROR_MAX { lateness } else { MediaTime::ZERO };
            track.skew = Some(skew);
            return Some(expected - skew);
        }
        let latest = if sample.is_long() { expected + JITTER_MAX } else { expected };
        if next.time <= latest {
            return Some(latest);
        }
        let surplus = track.surplus;
        track.surplus = surplus + sample.duration;
        if sample.is_long() && next.time <= latest + sample.duration {
            Some(next.time)
        } else if next.resumes && track.surplus > SURPLUS_MAX {
            *offset = *offset + expected - next.time - surplus;
            track.position = Some(next.time + surplus);
            track.position
        } else {
            Some(expected)
        }
    }

    fn pending(&self) -> impl Iterator<Item = Sent> {
        TrackKind::ALL.into_iter().filter_map(|kind| self.tracks[kind].pending())
    }

    fn first_pending(&self) -> Option<MediaTime> {
        self.pending().map(|frame| frame.time).min()
    }

    fn newest(&self) -> Option<MediaTime> {
        self.tracks.audio.newest.max(self.tracks.video.newest)
    }

    /// Gives up the frames that are overdue.
    pub fn expire(&mut self, now: Duration) {
        self.compared_at = Some(now);
        let position = self.tracks.audio.position.max(self.tracks.video.position);
        for kind in TrackKind::ALL {
            self.tracks[kind].forget_old_frames(kind, now);
            self.tracks[kind].lose_while(kind, |frame| {
                now.saturating_sub(frame.arrival) > OVERTAKEN_TIMEOUT && Some(frame.time + TRACK_SKEW_MAX) < position
            });
        }
    }

    /// Whether a track keeps arriving while none of its frames reaches a segment.
    pub(crate) fn has_no_output(&self, now: Duration, kind: TrackKind) -> bool {
        let track = &self.tracks[kind];
        let since = match (track.missing, track.pending()) {
            (Some(hole), _) => hole.from,
            (None, Some(frame)) => frame.arrival,
            (None, None) => return false,
        };
        let Some(newest) = track.frames.back() else { return false };
        let is_compared = self.compared_at.is_some_and(|at| now.saturating_sub(at) <= COMPARISON_TIMEOUT);
        is_compared && newest.arrival.saturating_sub(since) >= OUTPUT_TIMEOUT
    }

    /// No more segments follow.
    pub fn finish(&mut self) {
        for kind in TrackKind::ALL {
            self.tracks[kind].lose_while(kind, |_| true);
        }
    }

    /// When the oldest frame arrived that is still on its way to a segment.
    pub fn pending_since(&self) -> Option<Duration> {
        self.pending().map(|frame| frame.arrival).min()
    }

    /// When the newest frame of each track arrived that a segment has.
    pub fn packaged_at(&self) -> PerTrack<Option<Duration>> {
        PerTrack::from_fn(|kind| self.tracks[kind].packaged_at)
    }

    /// The holes that are new or have grown. One that has grown has the same [`Hole::from`].
    pub fn take_holes(&mut self) -> Vec<Hole> {
        TrackKind::ALL.into_iter().flat_map(|kind| std::mem::take(&mut self.tracks[kind].holes)).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_frame_of_the_previous_loop_is_no_match() {
        let mut detector = LossDetector::default();
        let track = TrackKind::Audio;
        for number in 0..600_u32 {
            let now = Duration::from_millis(100) * number;
            let data = (number % 200).to_be_bytes();
            // Where a loop overlaps the next, two frames share a timestamp and only one is remembered.
            detector.sent(now, track, Codec::Aac, now.into(), if number == 200 { b"next" } else { &data });
            detector.packaged(&[Packaged {
                track,
                time: now.into(),
                duration: ms(100),
                fingerprint: fingerprint(&data),
                is_filler: false,
            }]);
            assert_eq!(detector.pending_since(), None, "frame {number}");
        }
        assert_eq!(detector.tracks.audio.frames.len(), 2, "packaged frames keep only their fingerprints");
    }
}
