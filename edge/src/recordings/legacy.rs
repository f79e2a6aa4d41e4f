//! Numbers the segments that continue a recording of version 0.1, which stays MPEG-TS. No I/O.

use super::{
    name::{SegmentName, TS_NUMBER_BITS},
    segments::{Entry, Segments},
};

/// Media nodes count from zero, so numbers from here on sort after what an older edge saved of the same epoch.
const FIRST_NUMBER: u64 = 1 << (TS_NUMBER_BITS - 1);
/// A live media sequence is too large for a name, and is reduced modulo this.
const PERIOD: u64 = FIRST_NUMBER / 2;
/// An older edge stores a segment within this time after its end.
const UPLOAD_DELAY_MS: u64 = 1_500;

#[derive(Debug)]
pub(super) struct Numbering {
    /// A number in use. Others are chosen near it, so that they do not wrap.
    reference: Option<u64>,
    /// When an older edge stored its last segment, in Unix milliseconds.
    handover_ms: Option<u64>,
}

impl Numbering {
    pub(super) fn new(stored: &Segments, handover_ms: Option<u64>) -> Self {
        let last = stored.all().rfind(|entry| entry.details.is_some() && entry.name.fmp4.is_none());
        Self { reference: last.map(|entry| entry.name.number), handover_ms }
    }

    /// The entry under its MPEG-TS name; `None` if an older edge has saved the same media.
    pub(super) fn convert(&mut self, mut entry: Entry) -> Option<Entry> {
        let Some(details) = entry.details else { return Some(entry) };
        if let Some(handover_ms) = self.handover_ms {
            if details.unix_ms + entry.duration_ms + UPLOAD_DELAY_MS <= handover_ms {
                return None;
            }
            entry.follows_loss &= details.unix_ms > handover_ms;
        }
        let sequence = entry.name.number;
        let lowest = self.reference.get_or_insert(FIRST_NUMBER + sequence % PERIOD).saturating_sub(PERIOD / 2);
        let number = lowest + sequence.wrapping_sub(lowest) % PERIOD;
        Some(Entry { name: SegmentName { number, fmp4: None, ..entry.name }, ..entry })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::recordings::segments::tests::{fmp4, legacy};

    #[test]
    fn successive_edges_number_alike_across_a_wrap() {
        let mut stored = Segments::default();
        for first in [9 * PERIOD - 2, 9 * PERIOD] {
            let mut numbering = Numbering::new(&stored, None);
            stored.add((first..first + 3).filter_map(|sequence| numbering.convert(fmp4(1, sequence))));
        }
        assert_eq!((stored.all().len(), stored.gaps()), (5, 0));
        assert!(stored.all().all(|entry| SegmentName::parse(&entry.name.to_string()) == Some(entry.name)));
    }

    #[test]
    fn a_takeover_from_an_older_edge_skips_the_overlap_or_counts_the_gap() {
        for (first, expected) in [(1, (7, 0)), (5, (7, 0)), (8, (4, 1))] {
            let mut stored = Segments::from_iter([legacy(1, 40), legacy(1, 41)]);
            let mut numbering = Numbering::new(&stored, Some(12_000));
            let captured = (first..10).map(|sequence| Entry { follows_loss: sequence == first, ..fmp4(1, sequence) });
            stored.add(captured.filter_map(|entry| numbering.convert(entry)));
            assert_eq!((stored.all().len(), stored.gaps()), expected);
            assert_eq!(stored.all().next(), Some(&legacy(1, 40)));
        }
    }
}
