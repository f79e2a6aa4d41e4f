//! Picks the segments of a time range from consecutive recordings. Times are Unix milliseconds. No I/O.

use crate::recordings::{
    mp4::Clip,
    segments::{Entry, Segments},
};
use proto::api::TIMELINE_GAP_MS;

/// How far a range reaches back for a keyframe.
const LEAD_IN_MAX_MS: u64 = 300_000;

#[derive(Debug, Clone, Copy)]
pub(crate) enum End {
    At(u64),
    /// After so much media, however long the gaps in it are.
    After(u64),
}

#[derive(Debug, Clone, Copy)]
pub(super) struct Picked {
    /// As passed to [`Picker::add`].
    pub(super) recording: usize,
    pub(super) entry: Entry,
    date: u64,
}

impl Picked {
    const fn end(&self) -> u64 {
        self.date + self.entry.duration_ms
    }
}

#[derive(Debug)]
pub(super) struct Picker {
    from_ms: u64,
    end: End,
    pub(super) picked: Vec<Picked>,
    /// The picked media after `from_ms`.
    pub(super) media_ms: u64,
    /// Later segments are outside the range.
    pub(super) is_full: bool,
}

impl Picker {
    pub(super) const fn new(from_ms: u64, end: End) -> Self {
        Self { from_ms, end, picked: Vec::new(), media_ms: 0, is_full: false }
    }

    /// Whether no segment can be missing between the picked ones and these.
    pub(super) fn joins(&self, segments: &Segments) -> bool {
        let pair = self.picked.last().zip(segments.all().next());
        pair.is_some_and(|(last, first)| first.name.follows(last.entry.name) || first.order() <= last.entry.order())
    }

    /// Takes a cut whole if all that it shows is within the range. Its first segment is dated earlier than its first frame.
    pub(super) fn include_cut(&mut self, shown_from_ms: u64, segments: &Segments) {
        let first_ms = segments.all().next().and_then(Entry::date);
        if let Some(first_ms) = first_ms
            && self.media_ms == 0
            && self.from_ms <= shown_from_ms
        {
            self.from_ms = self.from_ms.min(first_ms);
        }
    }

    /// Segments of version 0.1 have no dates, and are counted from `started_ms`.
    pub(super) fn add(&mut self, recording: usize, started_ms: u64, segments: &Segments) {
        for (position, entry) in segments.timeline() {
            let next = Picked { recording, entry: *entry, date: entry.date().unwrap_or(started_ms + position) };
            // The preroll of a recording can repeat the end of the previous one.
            if self.picked.last().is_some_and(|last| entry.order() <= last.entry.order()) {
                continue;
            }
            self.is_full |= match self.end {
                End::At(to_ms) => next.date >= to_ms,
                End::After(limit_ms) => self.media_ms >= limit_ms,
            };
            if self.is_full {
                return;
            }
            if self.media_ms == 0 && !self.needs_lead_in(&next) {
                self.picked.clear();
            }
            self.media_ms += next.end().saturating_sub(next.date.max(self.from_ms));
            self.is_full = matches!(self.end, End::At(to_ms) if next.end() >= to_ms);
            self.picked.push(next);
        }
    }

    /// Whether the segment is decoded from a keyframe among the picked ones, which all end before the range.
    fn needs_lead_in(&self, next: &Picked) -> bool {
        let Some((first, last)) = self.picked.first().zip(self.picked.last()) else { return false };
        let has_keyframe =
            next.entry.keyframe_ms().is_some_and(|offset| offset <= self.from_ms.saturating_sub(next.date));
        !has_keyframe
            && first.entry.keyframe_ms().is_some()
            && !next.entry.is_discontinuous(&last.entry)
            && next.date <= (last.end() + TIMELINE_GAP_MS).min(first.date + LEAD_IN_MAX_MS)
    }

    /// The range as positions in the picked segments.
    pub(super) fn clip(&self) -> Clip {
        let position = |date: u64| {
            self.picked.iter().map(|picked| date.saturating_sub(picked.date).min(picked.entry.duration_ms)).sum()
        };
        let to_ms = match self.end {
            End::At(to_ms) if self.picked.last().is_some_and(|last| last.end() > to_ms) => Some(position(to_ms)),
            End::At(_) | End::After(_) => None,
        };
        Clip { from_ms: position(self.from_ms), to_ms }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::recordings::segments::tests::fmp4;

    /// Segment `n` starts at second `2n`, and every fifth has a keyframe. The second recording overlaps the first, and a gap follows it.
    fn pick(from_ms: u64, end: End) -> (Vec<u64>, Picker) {
        let entry = |number: u64| {
            let mut entry = fmp4(1, number);
            entry.details.as_mut().unwrap().keyframe_ms.take_if(|_| !number.is_multiple_of(5));
            entry
        };
        let mut picker = Picker::new(from_ms, end);
        for (recording, numbers) in [0..12, 10..15, 50..55].into_iter().enumerate() {
            picker.add(recording, 0, &numbers.map(entry).collect());
        }
        (picker.picked.iter().map(|picked| picked.entry.name.number).collect(), picker)
    }

    #[test]
    fn a_range_starts_at_a_keyframe_and_has_each_segment_once() {
        let (numbers, picker) = pick(19_000, End::At(101_000));
        assert_eq!(numbers, Vec::from_iter((5..15).chain([50])));
        assert_eq!((picker.clip().from_ms, picker.clip().to_ms), (9_000, Some(21_000)));
        assert_eq!(pick(20_000, End::At(22_000)).0, [10]);
    }

    #[test]
    fn a_gap_is_empty_and_a_limit_skips_it() {
        assert_eq!(pick(30_000, End::At(100_000)).1.media_ms, 0);
        assert_eq!(pick(40_000, End::After(4_000)).0, [50, 51]);
        assert_eq!(pick(28_000, End::After(4_000)).0, [10, 11, 12, 13, 14, 50]);
    }
}
