//! Finds the segments in which a client's limits lie, without I/O.
//!
//! The limits are on two clocks: a trim has positions in the recording, and an interval has dates. Each gives a [`Span`]
//! of segments, and at each end the narrower one holds.

use super::Limits;
use crate::recordings::segments::{Entry, Segments};
use std::ops::Range;

/// No frame is shown later than this after the end of its segment: 16 B-frames at one frame per second.
const REORDER_MAX_MS: u64 = 20_000;
/// A date may be this much earlier than the end of the previous segment, and not mean that the clock was set back.
const DATE_JITTER_MS: u64 = 50;

/// A segment with its start on both clocks.
#[derive(Debug, Clone, Copy)]
pub(super) struct Placed {
    pub(super) entry: Entry,
    pub(super) position: u64,
    pub(super) date: u64,
}

impl Placed {
    /// Segments of version 0.1 have no dates, and are counted from `started_ms`.
    pub(super) fn all(segments: &Segments, started_ms: u64) -> Vec<Self> {
        let place = |(position, entry): (u64, &Entry)| Self {
            entry: *entry,
            position,
            date: entry.date().unwrap_or(started_ms.saturating_add(position)),
        };
        segments.timeline().map(place).collect()
    }

    /// Its media timestamps. `None` for MPEG-TS, which is only kept or left out whole.
    pub(super) fn media(&self) -> Option<Range<i64>> {
        let start = self.entry.details.filter(|_| self.entry.name.fmp4.is_some())?.start_ms;
        Some(start..start.saturating_add_unsigned(self.entry.duration_ms))
    }
}

/// A time, counted from the start of a segment. An end may lie after that of its segment.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Bound {
    pub(super) index: usize,
    pub(super) offset_ms: u64,
}

#[derive(Debug, Default)]
pub(super) struct Bounds {
    /// The segments that overlap the limits.
    pub(super) indices: Range<usize>,
    /// `None` where no frame of the recording can lie beyond.
    pub(super) start: Option<Bound>,
    pub(super) end: Option<Bound>,
    /// The start is that of an interval without an end: a rewind, which is not worth an encoder.
    pub(super) is_rewind: bool,
    /// No segment will be added within the limits.
    pub(super) is_complete: bool,
    pub(super) ends_interval: bool,
    /// An end that is not recorded yet may change the segments that reach beyond this position, so they are not listed.
    pub(super) settled_ms: Option<u64>,
}

/// Limits on one clock.
struct Span {
    start: Bound,
    /// The index after the last segment.
    end_index: usize,
    /// From the start of the last segment.
    end_offset_ms: u64,
    is_reached: bool,
}

impl Span {
    fn find(all: &[Placed], clock: fn(&Placed) -> u64, from_ms: u64, to_ms: Option<u64>) -> Self {
        let end_of = |placed: &Placed| clock(placed).saturating_add(placed.entry.duration_ms);
        let to_ms = to_ms.unwrap_or(u64::MAX);
        let index = all.iter().position(|placed| end_of(placed) > from_ms).unwrap_or(all.len());
        let offset_ms = all.get(index).map_or(0, |first| from_ms.saturating_sub(clock(first)));
        let is_outside = |(number, placed): &(usize, &Placed)| {
            clock(placed) >= to_ms || (*number > index && clock(placed).saturating_add(DATE_JITTER_MS) < from_ms)
        };
        let outside = all.iter().enumerate().skip(index).find(is_outside);
        let end_index = outside.map_or(all.len(), |(number, _)| number);
        let last = end_index.checked_sub(1).and_then(|last| all.get(last));
        Self {
            start: Bound { index, offset_ms },
            end_index,
            end_offset_ms: last.map_or(0, |last| to_ms.saturating_sub(clock(last))),
            is_reached: outside.is_some() || last.is_some_and(|last| end_of(last) >= to_ms),
        }
    }
}

impl Bounds {
    pub(super) fn find(all: &[Placed], limits: Limits, is_complete: bool) -> Self {
        let trim = limits.trim.unwrap_or_default();
        let interval = limits.interval.unwrap_or_default();
        let duration_ms = all.last().map_or(0, |last| last.position.saturating_add(last.entry.duration_ms));
        // With B-frames, the last frames are shown after the recording's duration.
        let trim_end = trim.to_ms.filter(|to_ms| !is_complete || *to_ms < duration_ms);
        let by_trim = Span::find(all, |placed| placed.position, trim.from_ms, trim_end);
        let by_date = Span::find(all, |placed| placed.date, interval.from_ms, interval.to_ms);
        let start = by_trim.start.max(by_date.start);
        let (end_index, offset_ms) =
            (by_trim.end_index, by_trim.end_offset_ms).min((by_date.end_index, by_date.end_offset_ms));
        let is_complete = is_complete || by_trim.is_reached || by_date.is_reached;
        let mut end = None;
        let mut settled_ms = None;
        if let Some(index) = end_index.checked_sub(1)
            && let Some(last) = all.get(index)
            && offset_ms < last.entry.duration_ms.saturating_add(REORDER_MAX_MS)
        {
            if is_complete {
                end = Some(Bound { index, offset_ms });
            } else {
                settled_ms = Some(last.position.saturating_add(offset_ms).saturating_sub(REORDER_MAX_MS));
            }
        }
        Self {
            indices: start.index..end_index,
            start: (start != Bound::default()).then_some(start),
            end,
            is_rewind: interval.to_ms.is_none() && by_date.start > by_trim.start,
            is_complete,
            ends_interval: by_date.is_reached,
            settled_ms,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::recordings::segments::tests::fmp4;
    use proto::{access::Interval, api::Trim};

    /// Twenty seconds, a gap, and twenty more that are dated from 100 s.
    fn find(trim: Option<Trim>, interval: Option<Interval>, is_complete: bool) -> Bounds {
        let segments = (0..10).chain(50..60).map(|number| fmp4(1, number)).collect();
        Bounds::find(&Placed::all(&segments, 0), Limits { trim, interval }, is_complete)
    }

    #[test]
    fn the_narrower_of_trim_and_interval_holds_at_each_end() {
        let trim = Trim { from_ms: 3_000, to_ms: Some(30_000) };
        let bounds = find(Some(trim), Some(Interval { from_ms: 1_000, to_ms: Some(102_500) }), false);
        assert_eq!(bounds.start, Some(Bound { index: 1, offset_ms: 1_000 }));
        assert_eq!(bounds.end, Some(Bound { index: 11, offset_ms: 500 }));
        assert!(bounds.is_complete);
    }

    #[test]
    fn an_interval_in_a_gap_or_beyond_any_date_has_no_segment() {
        for (from_ms, to_ms) in [(30_000, Some(90_000)), (u64::MAX, None), (9_000, Some(0))] {
            assert!(find(None, Some(Interval { from_ms, to_ms }), true).indices.is_empty(), "{from_ms}");
        }
    }

    #[test]
    fn an_end_that_is_not_recorded_yet_holds_back_what_it_may_change() {
        let bounds = find(Some(Trim { from_ms: 0, to_ms: Some(41_000) }), None, false);
        assert_eq!((bounds.end, bounds.settled_ms, bounds.is_complete), (None, Some(21_000), false));
    }
}
