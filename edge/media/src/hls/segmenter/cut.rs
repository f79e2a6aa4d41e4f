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
use std::sync::Arc;

/// A part ends at the first frame boundary from here on.
const PART_DURATION: MediaTime = ms(190);
/// A keyframe ends a segment of at least this duration. A segment that did not start with a keyframe ends at any.
const SEGMENT_DURATION_MIN: MediaTime = ms(950);
/// Format changes of both tracks within this time share one discontinuity.
const CHANGE_SKEW_MAX: MediaTime = ms(150);

pub(super) type Formats = PerTrack<Option<Arc<Format>>>;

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

impl Draft {
    pub(super) fn new(start: MediaTime, previous: &Formats, tracks: &Tracks) -> Self {
        let is_near = |sample: &&Sample| sample.dts < start + CHANGE_SKEW_MAX || tracks.audio_start == Some(sample.dts);
        let first = |kind| tracks.queues[kind].front().filter(is_near);
        let mut formats =
            PerTrack::from_fn(|kind| first(kind).map(|sample| &sample.format).or(previous[kind].as_ref()).cloned());
        formats.video.take_if(|_| !tracks.has_video());
        Self { start, formats, independent: first(TrackKind::Video).is_some_and(|sample| sample.keyframe) }
    }

    /// Whether it can be decoded without the previous segment.
    pub(super) const fn is_decodable(&self) -> bool {
        self.independent || self.formats.video.is_none()
    }

    /// Where the part that starts at `position` ends. `None` until enough samples are queued. An end at `position` only completes the segment.
    pub(super) fn cut(&self, position: MediaTime, tracks: &Tracks) -> Option<Cut> {
        let (horizon, limit) = (tracks.horizon(), position + PART_TARGET);
        let is_known = |time| tracks.finished || time <= horizon;
        let segment_end = self.end(tracks).max(self.start + STEP_MIN).max(position);
        if segment_end <= limit {
            // A short part is published when a whole one would be. hls.js stalls for seconds if a segment is completed while it appends
            // the part before the last.
            let due = if segment_end > position { segment_end.max(position + PART_DURATION) } else { position };
            return is_known(due).then_some(Cut { end: segment_end, last: true });
        }
        let boundary = |least: MediaTime| {
            let mut boundaries = tracks.queues[self.leading_track()].iter().map(|sample| whole_ms(sample.dts));
            boundaries.find(|dts| *dts >= position + least).filter(|dts| *dts <= limit)
        };
        // Without a keyframe, a segment ends after a whole part. In playlists of whole GOPs, that part is not the last of its segment.
        let cut_at = |end| Cut { end, last: end + PART_TARGET >= self.start + SEGMENT_DURATION_MAX };
        if let Some(end) = boundary(PART_DURATION) {
            return is_known(end).then_some(cut_at(end));
        }
        let cut = cut_at(boundary(PART_DURATION_MIN).unwrap_or(position + PART_DURATION));
        let remaining = TrackKind::ALL.map(|kind| tracks.queues[kind].get(self.count(kind, cut, tracks)));
        let next = remaining.into_iter().flatten().map(|sample| whole_ms(sample.dts)).fold(segment_end, MediaTime::min);
        if next < segment_end.min(cut.end + PART_DURATION_MIN) {
            // The duration of the next sample decides whether it still fits the segment.
            return is_known(limit.max(next) + STEP_MIN).then_some(cut);
        }
        // hls.js loads an empty part again and again, so this one extends to the next sample. Playlists understate its duration,
        // and the segment ends before such errors add up to the second that hls.js tolerates.
        is_known(next)
            .then_some(Cut { end: next, last: next == segment_end || next - self.start >= SEGMENT_DURATION_MIN })
    }

    /// Where the segment ends, as far as the queued samples tell.
    fn end(&self, tracks: &Tracks) -> MediaTime {
        let limit = self.start + SEGMENT_DURATION_MAX;
        let starts_next = |sample: &&Sample| match (self.leading_track(), sample.dts - self.start) {
            (TrackKind::Audio, elapsed) => elapsed >= TARGET_DURATION,
            (TrackKind::Video, elapsed) if sample.keyframe && !self.independent => elapsed > MediaTime::ZERO,
            (TrackKind::Video, elapsed) => {
                (sample.keyframe && elapsed >= SEGMENT_DURATION_MIN)
                    || (sample.end() > limit && elapsed >= CHANGE_SKEW_MAX)
            }
        };
        let changes = TrackKind::ALL.map(|kind| tracks.queues[kind].iter().find(|sample| !self.accepts(sample)));
        let next = tracks.queues[self.leading_track()].iter().find(starts_next);
        let ends = changes.into_iter().flatten().chain(next).map(|sample| whole_ms(sample.dts));
        ends.chain(tracks.finished.then(|| tracks.horizon())).fold(limit, MediaTime::min)
    }

    /// Removes a part's samples from the queues.
    pub(super) fn take(&self, cut: Cut, tracks: &mut Tracks) -> PerTrack<Vec<Sample>> {
        let counts = PerTrack::from_fn(|kind| self.count(kind, cut, tracks));
        PerTrack::from_fn(|kind| tracks.queues[kind].drain(..counts[kind]).collect())
    }

    /// How many of a track's queued samples belong to the part.
    fn count(&self, kind: TrackKind, cut: Cut, tracks: &Tracks) -> usize {
        let queue = &tracks.queues[kind];
        let count = queue.partition_point(|sample| sample.dts < cut.end);
        if cut.last {
            let mut near = queue.iter().take_while(|sample| sample.dts < cut.end + CHANGE_SKEW_MAX);
            return near.position(|sample| !self.accepts(sample)).unwrap_or(count);
        }
        // A sample that extends into the next part is left to it, because that part may be too short to have another.
        let leaves_video = !tracks.finished && tracks.queues.video.get(1).is_some_and(|sample| sample.dts <= cut.end);
        let extends = count > 1 && queue.get(count - 1).is_some_and(|sample| whole_ms(sample.end()) > cut.end);
        count - usize::from(extends && (kind == TrackKind::Video || !leaves_video))
    }

    const fn leading_track(&self) -> TrackKind {
        if self.formats.video.is_some() { TrackKind::Video } else { TrackKind::Audio }
    }

    fn accepts(&self, sample: &Sample) -> bool {
        self.formats[sample.format.kind()].as_ref() == Some(&sample.format)
    }
}
