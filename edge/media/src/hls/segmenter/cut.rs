//! Decides where parts and segments end.
//!
//! A part is an interval of decode time. It ends at a frame boundary if its permitted durations include one. Otherwise a frame extends into the next
//! part, so that the targets hold at any frame rate. A part is longer only if the next would be empty, as with slow video without audio.

use super::{tracks::Tracks, whole_ms};
use crate::{
    MediaTime, PerTrack, TrackKind,
    format::cmaf::{Format, Sample},
    hls::{PART_DURATION_MIN, PART_TARGET, SEGMENT_DURATION_MAX, TARGET_DURATION},
    time::ms,
    timeline::STEP_MIN,
};
use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
};

/// A part ends at the first frame boundary from here on.
pub(super) const PART_DURATION: MediaTime = ms(190);
/// A keyframe ends a segment of at least this duration. A segment that did not start with a keyframe ends at any.
const SEGMENT_DURATION_MIN: MediaTime = ms(950);
/// Format changes of both tracks within this time share one discontinuity.
const CHANGE_SKEW_MAX: MediaTime = ms(150);

/// What an initialization section declares.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Formats {
    pub(super) main: PerTrack<Option<Arc<Format>>>,
    pub(super) further: BTreeMap<u8, Arc<Format>>,
}

/// The samples of a part. Audio is by index.
#[derive(Debug)]
pub(super) struct Samples {
    pub(super) video: Vec<Sample>,
    pub(super) audio: BTreeMap<u8, Vec<Sample>>,
}

/// The segment that the next part belongs to.
#[derive(Debug, Clone)]
pub(super) struct Draft {
    pub(super) start: MediaTime,
    pub(super) formats: Formats,
    independent: bool,
}

/// The end of a part.
#[derive(Debug, Clone, Copy)]
pub(super) struct Cut {
    pub(super) end: MediaTime,
    /// The segment ends too.
    pub(super) last: bool,
}

/// Whether [`Draft::cut`] can find a cut. This spares most frames its search through the queues.
pub(super) fn is_possible(open: Option<&Draft>, position: MediaTime, tracks: &Tracks) -> bool {
    tracks.finished
        || tracks.horizon() >= position + PART_DURATION
        || open.is_some_and(|draft| draft.may_have_ended(position, tracks))
}

impl Draft {
    /// Players reset their decoders at a new initialization section. So if it `may_defer`, a change of the audio is declared only at a keyframe.
    pub(super) fn new(start: MediaTime, previous: &Formats, tracks: &Tracks, may_defer: bool) -> Self {
        let next_frame = tracks.queues.video.front();
        let first = next_frame.filter(|sample| sample.dts < start + CHANGE_SKEW_MAX);
        let previous_video = previous.main.video.as_ref();
        let video = match first {
            _ if !tracks.has_video() => None,
            Some(sample) => Some(&sample.format),
            None => previous_video,
        };
        let continues_gop = next_frame.is_some_and(|sample| !sample.keyframe && sample.dts < start + TARGET_DURATION);
        if may_defer && continues_gop && video == previous_video && video.is_some() {
            return Self { start, formats: previous.clone(), independent: false };
        }

        let limit = start.max(tracks.audio_start.unwrap_or_default()) + CHANGE_SKEW_MAX;
        let audio_format = |queue: &VecDeque<Sample>, previous: Option<&Arc<Format>>| {
            let mut near = queue.iter().take_while(|sample| sample.dts < limit);
            let declared = if video.is_some() { near.last() } else { near.next() };
            declared.map(|sample| &sample.format).or(previous).cloned()
        };
        let audio = audio_format(&tracks.queues.audio, previous.main.audio.as_ref());
        let further = tracks.further.iter().filter_map(|(index, track)| {
            let format = audio_format(&track.queue, previous.further.get(index))?;
            Some((*index, format))
        });
        let formats = Formats { main: PerTrack { audio, video: video.cloned() }, further: further.collect() };
        let independent = first.is_some_and(|sample| sample.keyframe);
        Self { start, formats, independent }
    }

    /// Whether it can be decoded without the previous segment.
    pub(super) const fn is_decodable(&self) -> bool {
        self.independent || self.formats.main.video.is_none()
    }

    /// Where the part that starts at `position` ends. `None` until enough samples are queued. An end at `position` only completes the segment.
    pub(super) fn cut(&self, position: MediaTime, tracks: &Tracks) -> Option<Cut> {
        let horizon = tracks.horizon();
        let limit = position + PART_TARGET;
        let is_known = |time| tracks.finished || time <= horizon;
        let segment_end = self.end(tracks).max(self.start + STEP_MIN).max(position);
        if segment_end <= limit {
            // A short part is published when a whole one would be. hls.js stalls for seconds if a segment is completed while it appends
            // the part before the last.
            let due = if segment_end > position { segment_end.max(position + PART_DURATION) } else { position };
            return is_known(due).then_some(Cut { end: segment_end, last: true });
        }
        if let Some(end) = self.frame_boundary(position + PART_DURATION, limit, tracks) {
            return is_known(end).then_some(self.cut_at(end));
        }
        let boundary = self.frame_boundary(position + PART_DURATION_MIN, limit, tracks);
        let cut = self.cut_at(boundary.unwrap_or(position + PART_DURATION));
        let next = self.next_sample_after(cut, tracks).map_or(segment_end, |dts| dts.min(segment_end));
        if next < segment_end.min(cut.end + PART_DURATION_MIN) {
            // The duration of the next sample decides whether it still fits the segment.
            return is_known(limit.max(next) + STEP_MIN).then_some(cut);
        }
        // hls.js loads an empty part again and again, so this one extends to the next sample. Playlists understate its duration,
        // and the segment ends before such errors add up to the second that hls.js tolerates.
        let last = next == segment_end || next - self.start >= SEGMENT_DURATION_MIN;
        is_known(next).then_some(Cut { end: next, last })
    }

    /// The first start of a sample of the leading track from `earliest` on, unless that is after `latest`.
    fn frame_boundary(&self, earliest: MediaTime, latest: MediaTime, tracks: &Tracks) -> Option<MediaTime> {
        let mut boundaries = tracks.queues[self.leading_track()].iter().map(|sample| whole_ms(sample.dts));
        let boundary = boundaries.find(|dts| *dts >= earliest)?;
        (boundary <= latest).then_some(boundary)
    }

    /// Without a keyframe, a segment ends after a whole part. In playlists of whole GOPs, that part is not the last of its segment.
    fn cut_at(&self, end: MediaTime) -> Cut {
        let last = end + PART_TARGET >= self.start + SEGMENT_DURATION_MAX;
        Cut { end, last }
    }

    /// The start of the first sample that `cut` leaves in the queue of a declared track.
    fn next_sample_after(&self, cut: Cut, tracks: &Tracks) -> Option<MediaTime> {
        let remaining = TrackKind::ALL.map(|kind| tracks.queues[kind].get(self.count(kind, cut, tracks)));
        let is_declared = |sample: &&Sample| self.formats.main[sample.format.kind()].is_some();
        remaining.into_iter().flatten().filter(is_declared).map(|sample| whole_ms(sample.dts)).min()
    }

    /// Where the segment ends, as far as the queued samples tell.
    fn end(&self, tracks: &Tracks) -> MediaTime {
        let for_audio = self.end_for_audio_change(tracks);
        let for_video = tracks.queues.video.iter().find(|sample| !self.accepts(sample));
        let next = tracks.queues[self.leading_track()].iter().find(|sample| self.starts_next(sample, tracks));
        let mut end = self.start + SEGMENT_DURATION_MAX;
        for sample in [for_audio, for_video, next].into_iter().flatten() {
            end = end.min(whole_ms(sample.dts));
        }
        if tracks.finished {
            end = end.min(tracks.horizon());
        }
        end
    }

    /// The sample before which a change of the audio's format ends the segment. With video, that is a keyframe.
    fn end_for_audio_change<'a>(&self, tracks: &'a Tracks) -> Option<&'a Sample> {
        let change = tracks.queues.audio.iter().find(|sample| !self.accepts(sample))?;
        if self.leading_track() == TrackKind::Audio {
            return Some(change);
        }
        let earliest = (change.dts - CHANGE_SKEW_MAX).max(self.start + CHANGE_SKEW_MAX);
        tracks.queues.video.iter().find(|sample| sample.keyframe && sample.dts > earliest)
    }

    /// Whether a sample of the leading track starts the next segment.
    fn starts_next(&self, sample: &Sample, tracks: &Tracks) -> bool {
        let elapsed = sample.dts - self.start;
        match self.leading_track() {
            TrackKind::Audio => elapsed >= TARGET_DURATION,
            TrackKind::Video if sample.keyframe && !self.independent => elapsed > MediaTime::ZERO,
            TrackKind::Video | TrackKind::Data => {
                let is_splice = sample.keyframe && tracks.cues.has_splice(self.start, sample.dts);
                let is_too_long = sample.end() > self.start + SEGMENT_DURATION_MAX;
                let is_regular = sample.keyframe && elapsed >= SEGMENT_DURATION_MIN;
                let is_forced = (is_splice || is_too_long) && elapsed >= CHANGE_SKEW_MAX;
                is_regular || is_forced
            }
        }
    }

    /// Whether [`Self::end`] can be at or before `position`. Only the samples up to there can cause that.
    fn may_have_ended(&self, position: MediaTime, tracks: &Tracks) -> bool {
        let has_end = |kind: TrackKind| {
            let mut reached = tracks.queues[kind].iter().take_while(|sample| whole_ms(sample.dts) <= position);
            reached.any(|sample| {
                !self.accepts(sample)
                    || (kind == TrackKind::Video && sample.keyframe)
                    || (kind == self.leading_track() && self.starts_next(sample, tracks))
            })
        };
        position >= self.start + SEGMENT_DURATION_MAX || TrackKind::ALL.into_iter().any(has_end)
    }

    /// Removes a part's samples from the queues.
    pub(super) fn take(&self, cut: Cut, tracks: &mut Tracks) -> Samples {
        let counts = PerTrack::from_fn(|kind| self.count(kind, cut, tracks));
        let [main, video] = TrackKind::ALL.map(|kind| tracks.queues[kind].drain(..counts[kind]).collect());
        let is_final = tracks.finished && tracks.queues.audio.is_empty() && tracks.queues.video.is_empty();
        let further = tracks.further.iter_mut().map(|(index, track)| {
            let count = track.queue.partition_point(|sample| is_final || sample.dts < cut.end);
            (*index, track.queue.drain(..count).collect())
        });
        Samples { video, audio: further.chain([(0, main)]).collect() }
    }

    /// How many of a track's queued samples belong to the part.
    fn count(&self, kind: TrackKind, cut: Cut, tracks: &Tracks) -> usize {
        let queue = &tracks.queues[kind];
        let count = queue.partition_point(|sample| sample.dts < cut.end);
        if cut.last {
            return self.count_in_last_part(kind, cut.end, count, tracks);
        }
        // A sample that extends into the next part is left to it, because that part may be too short to have another.
        let leaves_video = !tracks.finished && tracks.queues.video.get(1).is_some_and(|sample| sample.dts <= cut.end);
        let extends = count > 1 && queue.get(count - 1).is_some_and(|sample| whole_ms(sample.end()) > cut.end);
        let is_left = extends && (kind == TrackKind::Video || !leaves_video);
        if is_left { count - 1 } else { count }
    }

    /// The same for a segment's last part, whose samples reach up to a change of format near its `end`. `before_end` of them start before that end.
    fn count_in_last_part(&self, kind: TrackKind, end: MediaTime, before_end: usize, tracks: &Tracks) -> usize {
        let queue = &tracks.queues[kind];
        let mut near = queue.iter().take_while(|sample| sample.dts < end + CHANGE_SKEW_MAX);
        let change = near.position(|sample| !self.accepts(sample)).unwrap_or(before_end);
        let may_defer = kind == TrackKind::Audio && self.formats.main.video.is_some();
        if !may_defer {
            return change;
        }
        // Audio that changes just before a keyframe is left to the segment that declares it.
        let is_left = |sample: &Sample| {
            let mut frames = tracks.queues.video.iter().skip(1);
            sample.dts + CHANGE_SKEW_MAX > end && frames.any(|frame| frame.keyframe && frame.dts == end)
        };
        if queue.get(change).is_some_and(is_left) { change } else { change.max(before_end) }
    }

    const fn leading_track(&self) -> TrackKind {
        if self.formats.main.video.is_some() { TrackKind::Video } else { TrackKind::Audio }
    }

    fn accepts(&self, sample: &Sample) -> bool {
        self.formats.main[sample.format.kind()].as_ref() == Some(&sample.format)
    }
}
