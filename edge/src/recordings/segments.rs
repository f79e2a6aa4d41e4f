//! Keeps the list of a recording's segments, and derives its timeline and gaps. It does no I/O.
//!
//! Several edges may have saved the same media, so adding entries merges duplicates and drops what a successor replaces.

use super::name::SegmentName;
use media::hls::Container;
use std::{collections::BTreeMap, fmt};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Entry {
    pub(super) name: SegmentName,
    pub(super) duration_ms: u64,
    pub(super) discontinuity: bool,
    /// The segment before it belongs to the recording, and the edge that captured this one missed it.
    pub(super) follows_loss: bool,
    /// `None` for segments that version 0.1 copied from a media node.
    pub(super) details: Option<Details>,
}

impl Entry {
    pub(super) fn is_discontinuous(&self, previous: &Self) -> bool {
        self.discontinuity || !self.name.follows(previous.name) || self.name.init() != previous.name.init()
    }

    pub(super) fn date(&self) -> Option<u64> {
        self.details.map(|details| details.unix_ms)
    }

    pub(super) fn keyframe_ms(&self) -> Option<u64> {
        self.details?.keyframe_ms.map(u64::from)
    }

    /// No partial playlist has its sample index yet.
    pub(super) fn is_unlisted(&self) -> bool {
        self.part().is_some() && self.part() == self.name.own_part()
    }

    pub(super) fn in_part(self, part: Option<u64>) -> Self {
        Self { details: self.details.map(|details| Details { part, ..details }), ..self }
    }

    /// The partial playlist that holds its sample index.
    pub(super) fn part(&self) -> Option<u64> {
        self.details?.part
    }

    /// Two packagers of one epoch may number differently, so the date decides. Version 0.1 sorts MPEG-TS by name.
    pub(super) fn order(&self) -> (u64, u64, u64) {
        let details = self.details.filter(|_| self.name.fmp4.is_some());
        (self.name.epoch, details.map_or(0, |details| details.unix_ms), self.name.number)
    }

    /// Whether this first segment of an epoch continues the timeline of an earlier epoch at or before `old`.
    fn supersedes(&self, old: &Self) -> bool {
        let Some((own, its)) = self.details.zip(old.details) else { return false };
        !self.discontinuity
            && self.name.init().is_some_and(|init| Some(init) == old.name.init())
            && old.name.number >= self.name.number
            && its.start_ms.cmp(&own.start_ms) == old.name.number.cmp(&self.name.number)
    }

    fn follows_gap(&self, previous: Option<&Self>) -> bool {
        let numbering = |entry: &Self| (entry.name.epoch, entry.details.is_some());
        match previous {
            Some(previous) if previous.name.number.checked_add(1) == Some(self.name.number) => false,
            Some(previous) if numbering(previous) == numbering(self) => true,
            Some(_) | None => self.follows_loss,
        }
    }
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Details {
    /// The program date-time.
    pub(super) unix_ms: u64,
    /// The media timestamp at which the segment starts.
    pub(super) start_ms: i64,
    /// The offset of its first video keyframe.
    pub(super) keyframe_ms: Option<u32>,
    /// Its codecs play better as MPEG-TS.
    pub(super) prefers_ts: bool,
    pub(super) part: Option<u64>,
}

impl Details {
    /// Ignores further fields, which a later version may add.
    pub(super) fn parse(text: &str) -> Option<Self> {
        let mut fields = text.split(',');
        Some(Self {
            unix_ms: fields.next()?.parse().ok()?,
            start_ms: fields.next()?.parse().ok()?,
            keyframe_ms: fields.next()?.parse().ok(),
            prefers_ts: fields.next()? == "1",
            part: u64::from_str_radix(fields.next()?, 16).ok(),
        })
    }
}

impl fmt::Display for Details {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let keyframe = self.keyframe_ms.map(|ms| ms.to_string()).unwrap_or_default();
        let part = self.part.map(|part| format!("{part:016x}")).unwrap_or_default();
        write!(f, "{},{},{keyframe},{},{part}", self.unix_ms, self.start_ms, u8::from(self.prefers_ts))
    }
}

/// All segments of a recording, in playback order. Several edges may have saved the same ones.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Segments(BTreeMap<(u64, u64, u64), Entry>);

impl Segments {
    /// The result does not depend on the order. Of two versions of a segment, the longer one is kept.
    pub(super) fn add(&mut self, entries: impl IntoIterator<Item = Entry>) {
        for entry in entries {
            let known = self.0.entry(entry.order()).or_insert(entry);
            *known = Entry {
                discontinuity: known.discontinuity || entry.discontinuity,
                follows_loss: known.follows_loss || entry.follows_loss,
                ..std::cmp::max_by_key(*known, entry, |entry| (entry.duration_ms, entry.part()))
            };
        }
        self.remove_superseded();
    }

    /// A packager that was frozen or cut off continues until it learns of its successor, which has packaged the same frames.
    fn remove_superseded(&mut self) {
        let first_after = |all: &Self, epoch: u64| Some(*all.0.range((epoch.checked_add(1)?, 0, 0)..).next()?.1);
        let mut next = self.all().next().and_then(|oldest| first_after(self, oldest.name.epoch));
        while let Some(first) = next {
            while let Some((&key, _)) =
                self.0.range(..first.order()).next_back().filter(|(_, old)| first.supersedes(old))
            {
                self.0.remove(&key);
            }
            next = first_after(self, first.name.epoch);
        }
    }

    /// Removes the segments that are not `stored`, leaving gaps. Returns whether the last one was among them.
    pub(super) fn retain(&mut self, stored: impl Fn(&Entry) -> bool) -> bool {
        let mut removed = false;
        self.0.retain(|_, entry| {
            entry.follows_loss |= removed;
            removed = !stored(entry);
            !removed
        });
        removed
    }

    /// Rebuilds the tree with full nodes. Adding segments in order leaves each node about half empty.
    pub(super) fn shrink_to_fit(&mut self) {
        self.0 = std::mem::take(&mut self.0).into_iter().collect();
    }

    pub(super) fn all(&self) -> impl DoubleEndedIterator<Item = &Entry> + ExactSizeIterator {
        self.0.values()
    }

    pub(super) fn duration_ms(&self) -> u64 {
        self.all().fold(0, |sum, entry| sum.saturating_add(entry.duration_ms))
    }

    pub(super) fn with_previous(&self) -> impl Iterator<Item = (Option<&Entry>, &Entry)> {
        std::iter::once(None).chain(self.all().map(Some)).zip(self.all())
    }

    /// Each segment with its position in milliseconds: the sum of the durations before it.
    pub(super) fn timeline(&self) -> impl Iterator<Item = (u64, &Entry)> {
        self.all().scan(0_u64, |end, entry| {
            let position = *end;
            *end = position.saturating_add(entry.duration_ms);
            Some((position, entry))
        })
    }

    /// Places where segments are missing, at the start of a publish or within it.
    pub(super) fn gaps(&self) -> u64 {
        self.with_previous().filter(|(previous, entry)| entry.follows_gap(*previous)).count() as u64
    }

    /// The container to play it in. Segments that are stored as MPEG-TS have no other.
    pub(super) fn container(&self, requested: Option<Container>) -> Container {
        let prefers_ts = |entry: &Entry| requested.is_none() && entry.details.is_some_and(|details| details.prefers_ts);
        if self.all().any(|entry| entry.name.fmp4.is_none() || prefers_ts(entry)) {
            return Container::Ts;
        }
        requested.unwrap_or(Container::Fmp4)
    }
}

impl FromIterator<Entry> for Segments {
    fn from_iter<I: IntoIterator<Item = Entry>>(entries: I) -> Self {
        let mut segments = Self::default();
        segments.add(entries);
        segments
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use crate::recordings::name::Checksums;

    /// Two seconds, as version 0.1 stored them.
    pub(crate) fn legacy(epoch: u64, number: u64) -> Entry {
        let name = SegmentName { epoch, number, fmp4: None };
        Entry { name, duration_ms: 2_000, discontinuity: false, follows_loss: false, details: None }
    }

    pub(crate) fn fmp4(epoch: u64, number: u64) -> Entry {
        let name = SegmentName { epoch, number, fmp4: Some(Checksums { init: 10, data: 11, cut: None }) };
        let details = Details { unix_ms: number * 2_000, keyframe_ms: Some(0), part: Some(1), ..Details::default() };
        Entry { name, details: Some(details), ..legacy(epoch, number) }
    }

    #[test]
    fn missing_numbers_are_a_gap_but_a_new_epoch_is_not() {
        for entry in [legacy, fmp4] {
            let segments = Segments::from_iter([entry(1, 3), entry(1, 4), entry(1, 7), entry(2, 0)]);
            assert_eq!((segments.gaps(), segments.duration_ms()), (1, 8_000));
        }
    }

    #[test]
    fn a_missing_start_is_a_gap_unless_another_edge_saved_it() {
        let mut segments = Segments::from_iter([Entry { follows_loss: true, ..fmp4(2, 1) }, fmp4(2, 2)]);
        assert_eq!(segments.gaps(), 1);
        segments.add([fmp4(1, 0)]);
        assert_eq!(segments.gaps(), 0);
        assert!(segments.retain(|entry| entry.name.number == 1), "the end is missing");
        assert_eq!((segments.gaps(), segments.duration_ms()), (1, 2_000));
    }

    #[test]
    fn what_a_replaced_packager_has_added_yields_to_its_twin_in_any_order() {
        let mut entries = [(1, 4), (1, 5), (1, 6), (1, 7), (2, 5), (2, 6)].map(|(epoch, number)| fmp4(epoch, number));
        entries.iter_mut().flat_map(|entry| &mut entry.details).for_each(|it| it.start_ms = it.unix_ms.cast_signed());
        for _ in 0..entries.len() {
            entries.rotate_left(1);
            let mut segments = Segments::default();
            entries.into_iter().for_each(|entry| segments.add([entry]));
            assert!(segments.all().map(|entry| (entry.name.epoch, entry.name.number)).eq([(1, 4), (2, 5), (2, 6)]));
        }
    }

    #[test]
    fn the_longer_version_of_a_segment_is_kept() {
        let whole = fmp4(1, 0);
        let partial = Entry { duration_ms: 400, ..fmp4(1, 0) };
        for order in [[whole, partial], [partial, whole]] {
            assert_eq!(Segments::from_iter(order).duration_ms(), 2_000);
        }
    }
}
