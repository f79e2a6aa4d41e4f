//! Counts the changes of each stream, so that a cached answer can tell whether it is still valid.

use proto::StreamId;
use std::{
    hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher},
    sync::atomic::{AtomicU64, Ordering},
};

/// Streams share this many counters. A collision costs the other stream a lookup.
const COUNTERS: u16 = 4_096;

#[derive(Debug)]
pub(super) struct Changes(Box<[AtomicU64]>);

impl Default for Changes {
    fn default() -> Self {
        Self((0..COUNTERS).map(|_| AtomicU64::default()).collect())
    }
}

impl Changes {
    pub(super) fn of(&self, stream: &StreamId) -> u64 {
        self.counter(stream).load(Ordering::Acquire)
    }

    pub(super) fn count(&self, stream: &StreamId) {
        self.counter(stream).fetch_add(1, Ordering::AcqRel);
    }

    pub(super) fn count_all(&self) {
        for counter in &self.0 {
            counter.fetch_add(1, Ordering::AcqRel);
        }
    }

    #[expect(clippy::indexing_slicing, reason = "the index is a remainder of the length")]
    fn counter(&self, stream: &StreamId) -> &AtomicU64 {
        let [low, high, ..] = BuildHasherDefault::<DefaultHasher>::new().hash_one(stream).to_le_bytes();
        &self.0[usize::from(u16::from_le_bytes([low, high]) % COUNTERS)]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_change_concerns_one_stream_and_missed_events_all() {
        let changes = Changes::default();
        let streams = ["camera", "event"].map(|id| StreamId::parse(id).unwrap());
        changes.count(&streams[0]);
        assert_eq!(streams.each_ref().map(|stream| changes.of(stream)), [1, 0]);
        changes.count_all();
        assert_eq!(streams.each_ref().map(|stream| changes.of(stream)), [2, 1]);
    }
}
