//! Decides where parts and segments end.
//!
//! A part is an interval of decode time. It ends at a frame boundary if its permitted durations include one. Otherwise a frame extends into the next
//! part, so that the targets hold at any frame rate.

use super::{tracks::Tracks, whole_ms};
use crate::{
    MediaTime, PerTrack, TrackKind,
    format::cmaf::{Format, Sample},
    hls::{PART_TARGET, SEGMENT_DURATION_MAX, TARGET_DURATION},
    time::ms,
    timeline::STEP_MIN,
};
use std::sync::Arc;

/// 85% of the target. Only the last part of a segment is shorter (4.4.4.9).
const PART_DURATION_MIN: MediaTime = ms(179);
/// A part ends at the first frame boundary from here on.
const PART_DURATION: MediaTime = ms(190);
/// A keyframe ends a segment of at least this duration. A segment that did not start with a keyframe ends at any.
const SEGMENT_DURATION_MIN: MediaTime = ms(950);
/// How long a segment waits for a keyframe: 60 frames at 25 fps.
const KEYFRAME_TIMEOUT: MediaTime = ms(2_400);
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
        let first = |kind| tracks.queues[kind].front().filter(|sample: &&Sample| sample.dts < start + CHANGE_SKEW_MAX);
        let mut formats =
            PerTrack::from_fn(|kind| first(kind).map(|sample| &sample.format).or(previous[kind].as_ref()).cloned());
        formats.video.take_if(|_| !tracks.has_video());
        Self { start, formats, independent: first(TrackKind::Video).is_some_and(|sample| sample.keyframe) }
    }

    /// Where the part that starts at `position` ends. `None` until enough samples are queued. An end at `position` only completes the segment.
    pub(super) fn cut(&self, position: MediaTime, tracks: &Tracks) -> Option<Cut> {
        let (horizon, limit) = (tracks.horizon(), position + PART_TARGET);
        let is_known = |time| tracks.finished || time <= horizon;
        let segment_end = self.end(tracks).max(self.start + STEP_MIN).max(position);
        if segment_end <= limit {
            return is_known(segment_end).then_some(Cut { end: segment_end, last: true });
        }
        let boundary = |least: MediaTime| {
            let mut boundaries = tracks.queues[self.leading_track()].iter().map(|sample| whole_ms(sample.dts));
            boundaries.find(|dts| *dts >= position + least).filter(|dts| *dts <= limit)
        };
        match boundary(PART_DURATION) {
            Some(end) => is_known(end).then_some(Cut { end, last: false }),
            None => is_known(limit + STEP_MIN)
                .then(|| Cut { end: boundary(PART_DURATION_MIN).unwrap_or(position + PART_DURATION), last: false }),
        }
    }

    /// Where the segment ends, as far as the queued samples tell.
    fn end(&self, tracks: &Tracks) -> MediaTime {
        let limit = self.start + SEGMENT_DURATION_MAX;
        let starts_next = |sample: &&Sample| match (self.leading_track(), sample.dts - self.start) {
            (TrackKind::Audio, elapsed) => elapsed >= TARGET_DURATION,
            (TrackKind::Video, elapsed) if sample.keyframe && !self.independent => elapsed > MediaTime::ZERO,
            (TrackKind::Video, elapsed) => {
                elapsed >= if sample.keyframe { SEGMENT_DURATION_MIN } else { KEYFRAME_TIMEOUT }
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
        PerTrack::from_fn(|kind| {
            let queue = &mut tracks.queues[kind];
            let mut near = queue.iter().take_while(|sample| sample.dts < cut.end + CHANGE_SKEW_MAX);
            let change = near.position(|sample| !self.accepts(sample)).filter(|_| cut.last);
            let mut count = change.unwrap_or_else(|| queue.partition_point(|sample| sample.dts < cut.end));
            // The next part may be too short to have a sample of its own.
            let may_defer = !cut.last && count > 1 && (kind == TrackKind::Video || tracks.finished);
            if may_defer && queue.get(count - 1).is_some_and(|sample| whole_ms(sample.end()) > cut.end) {
                count -= 1;
            }
            queue.drain(..count).collect()
        })
    }

    const fn leading_track(&self) -> TrackKind {
        if self.formats.video.is_some() { TrackKind::Video } else { TrackKind::Audio }
    }

    fn accepts(&self, sample: &Sample) -> bool {
        self.formats[sample.format.kind()].as_ref() == Some(&sample.format)
    }
}
