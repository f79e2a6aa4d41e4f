//! Writes the sample tables of an MP4 (ISO/IEC 14496-12, 8.6 and 8.7), a few segments at a time. No I/O.

use super::{
    order::PresentationOrder,
    tracks::{SLOTS, Slot},
};
use crate::recordings::index::Sample;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Table {
    Durations,
    CompositionOffsets,
    Keyframes,
    Chunks,
    Sizes,
    ChunkOffsets,
}

impl Table {
    pub(super) const ALL: [Self; 6] =
        [Self::Durations, Self::CompositionOffsets, Self::Keyframes, Self::Chunks, Self::Sizes, Self::ChunkOffsets];

    /// The type of its box, and the bytes of one row.
    pub(super) const fn format(self) -> (&'static [u8; 4], usize) {
        match self {
            Self::Durations => (b"stts", 8),
            Self::CompositionOffsets => (b"ctts", 8),
            Self::Keyframes => (b"stss", 4),
            Self::Chunks => (b"stsc", 12),
            Self::Sizes => (b"stsz", 4),
            Self::ChunkOffsets => (b"co64", 8),
        }
    }
}

/// Consecutive rows of each [`Table`], as 32-bit words.
pub(super) type Rows = [[Vec<u32>; Table::ALL.len()]; SLOTS];

/// What has been written of a track. Times are in its ticks.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Progress {
    samples: u32,
    chunks: u32,
    order: PresentationOrder,
    pub(super) first: Option<Sample>,
    /// Relative to the first sample's DTS, like `end_pts`.
    pub(super) last_dts: i64,
    pub(super) end_pts: i64,
    /// Not in the table yet: a sample lasts until the next one, which keeps the tracks in sync when one pauses.
    pub(super) last_duration: u32,
    pub(super) has_offsets: bool,
    pub(super) has_negative_offsets: bool,
}

/// A copy resumes at the same place, so any rows can be written again later.
#[derive(Debug, Clone, Default)]
pub(super) struct TableWriter {
    /// Where the next sample's data begins.
    pub(super) offset: u64,
    /// By [`Slot`].
    pub(super) tracks: Vec<Progress>,
}

impl TableWriter {
    /// Adds samples of one track whose data is contiguous.
    pub(super) fn push_chunk(
        &mut self,
        slot: Slot,
        samples: &[Sample],
        sample_entry: u32,
        timescale: u32,
        rows: &mut Rows,
    ) {
        if samples.is_empty() {
            return;
        }
        self.tracks.resize(self.tracks.len().max(slot + 1), Progress::default());
        let track = &mut self.tracks[slot];
        let [durations, offsets, keyframes, chunks, sizes, positions] = &mut rows[slot];
        track.chunks = track.chunks.saturating_add(1);
        let count = u32::try_from(samples.len()).unwrap_or(u32::MAX);
        if !chunks.ends_with(&[count, sample_entry]) {
            chunks.extend([track.chunks, count, sample_entry]);
        }
        positions.extend(self.offset.to_be_bytes().as_chunks().0.iter().copied().map(u32::from_be_bytes));
        for sample in samples {
            if let Some(first) = track.first {
                let distance = sample.dts.saturating_sub(first.dts).saturating_sub(track.last_dts);
                let duration = i32::try_from(distance.max(1)).unwrap_or(i32::MAX);
                push_run(durations, duration.cast_unsigned());
                track.last_dts += i64::from(duration);
            }
            track.first.get_or_insert(*sample);
            track.samples = track.samples.saturating_add(1);
            track.last_duration = sample.duration.max(1);
            let due = track.last_dts + i64::from(sample.composition_offset);
            let delay = track.order.delay(due, sample.keyframe, timescale);
            let offset = sample.composition_offset.saturating_add(delay);
            let pts = track.last_dts + i64::from(offset);
            track.end_pts = track.end_pts.max(pts + i64::from(track.last_duration));
            track.has_offsets |= offset != 0;
            track.has_negative_offsets |= offset < 0;
            push_run(offsets, offset.cast_unsigned());
            if sample.keyframe {
                keyframes.push(track.samples);
            }
            sizes.push(sample.size);
            self.offset += u64::from(sample.size);
        }
    }
}

/// Appends to a table of counts and values.
fn push_run(table: &mut Vec<u32>, value: u32) {
    match table.as_mut_slice() {
        [.., count, last] if *last == value => *count += 1,
        _ => table.extend([1, value]),
    }
}

pub(super) fn to_bytes(words: &[u32]) -> Vec<u8> {
    words.iter().map(|word| word.to_be_bytes()).collect::<Vec<_>>().into_flattened()
}
