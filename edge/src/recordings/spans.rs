//! Remembers the dates for which a batch has stored media, until control-api knows them. It does no I/O.
//!
//! Segments that follow each other closely extend one span, and a gap starts the next.

use super::segments::Entry;
use proto::api::TIMELINE_GAP_MS;
use std::collections::BTreeMap;

/// Starts and ends, in Unix milliseconds.
#[derive(Debug, Default)]
pub(super) struct Spans {
    current: Option<(u64, u64)>,
    unreported: BTreeMap<u64, u64>,
}

impl Spans {
    pub(super) fn add<'a>(&mut self, entries: impl IntoIterator<Item = &'a Entry>) {
        for entry in entries {
            let Some(date) = entry.date() else { continue };
            let continued = self.current.filter(|(from, until)| (*from..=until + TIMELINE_GAP_MS).contains(&date));
            let (from, until) = continued.unwrap_or((date, date));
            let end = self.unreported.entry(from).or_insert(until);
            *end = (date + entry.duration_ms).max(*end);
            self.current = Some((from, *end));
        }
    }

    pub(super) fn unreported(&self) -> impl Iterator<Item = (u64, u64)> {
        self.unreported.iter().map(|(from, until)| (*from, *until))
    }

    pub(super) fn set_reported(&mut self, from: u64, until: u64) {
        if self.unreported.get(&from).is_some_and(|end| *end <= until) {
            self.unreported.remove(&from);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::recordings::segments::tests::fmp4;

    #[test]
    fn a_span_is_reported_again_when_it_grows() {
        let mut spans = Spans::default();
        spans.add(&[fmp4(1, 1), fmp4(1, 2), fmp4(2, 5)]);
        let reported = Vec::from_iter(spans.unreported());
        assert_eq!(reported, [(2_000, 6_000), (10_000, 12_000)]);
        spans.add(&[fmp4(2, 5), fmp4(2, 6)]);
        reported.into_iter().for_each(|(from, until)| spans.set_reported(from, until));
        assert_eq!(Vec::from_iter(spans.unreported()), [(10_000, 14_000)]);
    }
}
