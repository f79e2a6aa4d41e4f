//! Merges the init sections of a recording into one video and one audio track. No I/O.

use media::{PerTrack, TrackKind};
use mp4_atom::{Moov, ReadUntil as _, Trak};
use std::mem::discriminant;

/// How the samples of one init section's track are read.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct SourceTrack {
    pub(super) timescale: u32,
    /// Its number in the merged track, from 1.
    pub(super) sample_entry: u32,
}

#[derive(Debug, Default)]
pub(super) struct Tracks {
    /// Each has the sample entries of all init sections, and empty tables.
    pub(super) traks: PerTrack<Option<Trak>>,
}

impl Tracks {
    /// `None` for another audio format or video codec. Browsers read only the first sample entry, and follow other changes of the video by the
    /// parameter sets in its keyframes.
    pub(super) fn add(&mut self, mut init: &[u8]) -> Option<PerTrack<SourceTrack>> {
        let mut sources = PerTrack::<SourceTrack>::default();
        for trak in Moov::read_until(&mut init).ok()?.trak {
            let kind = if trak.mdia.minf.vmhd.is_some() { TrackKind::Video } else { TrackKind::Audio };
            let entry = trak.mdia.minf.stbl.stsd.codecs.first()?;
            let entries = &mut self.traks[kind].get_or_insert_with(|| trak.clone()).mdia.minf.stbl.stsd.codecs;
            if kind == TrackKind::Video
                && discriminant(entry) == discriminant(entries.first()?)
                && !entries.contains(entry)
            {
                entries.push(entry.clone());
            }
            let (sample_entry, _) = (1..).zip(entries.iter()).find(|(_, other)| *other == entry)?;
            sources[kind] = SourceTrack { timescale: trak.mdia.mdhd.timescale, sample_entry };
        }
        Some(sources)
    }

    pub(super) fn timescale(&self, track: TrackKind) -> u32 {
        self.traks[track].as_ref().map_or(1, |trak| trak.mdia.mdhd.timescale)
    }
}
