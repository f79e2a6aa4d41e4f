//! Merges the init sections of a recording into one video track and its audio tracks. No I/O.

use crate::recordings::index::AUDIO_TRACKS_MAX;
use media::{Language, TrackKind, format::cmaf::Init};
use mp4_atom::{Codec, Trak};
use std::mem::discriminant;

/// A track's position in lists: the video, and then the audio by index.
pub(super) type Slot = usize;
pub(super) const VIDEO: Slot = 0;
pub(super) const SLOTS: usize = audio_slot(AUDIO_TRACKS_MAX);

pub(super) const fn audio_slot(index: u8) -> Slot {
    1 + index as usize
}

pub(super) const fn main_slot(kind: TrackKind) -> Slot {
    if matches!(kind, TrackKind::Video) { VIDEO } else { audio_slot(0) }
}

/// How the samples of one init section's track are read.
#[derive(Debug, Clone, Copy)]
pub(super) struct SourceTrack {
    pub(super) timescale: u32,
    /// Its number in the merged track, from 1.
    pub(super) sample_entry: u32,
}

pub(super) type SourceTracks = [Option<SourceTrack>; SLOTS];

#[derive(Debug, Default)]
pub(super) struct Tracks {
    /// By [`Slot`]. Each has the sample entries of all init sections, and empty tables.
    pub(super) traks: Vec<Option<Trak>>,
    pub(super) languages: [Option<Language>; SLOTS],
    changes_codec: bool,
    changes_audio: bool,
    /// MPEG-TS would lose a track.
    needs_mp4: bool,
}

/// How a download is made.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Method {
    Movie,
    Remux,
    Impossible,
}

impl Tracks {
    /// `None` if the section is damaged.
    pub(super) fn add(&mut self, init: &Init) -> Option<SourceTracks> {
        let mut sources = SourceTracks::default();
        self.needs_mp4 |= !init.fits_mpegts() || !init.further_audio.is_empty();
        for (index, format) in init.audio() {
            let language = self.languages.get_mut(audio_slot(index))?;
            *language = language.or(format.language);
        }
        for (index, section) in [(&0, init)].into_iter().chain(&init.further_audio) {
            for trak in section.moov().ok()?.trak {
                let slot = if trak.mdia.minf.vmhd.is_some() { VIDEO } else { audio_slot(*index) };
                *sources.get_mut(slot)? = Some(self.merge(slot, &trak)?);
            }
        }
        Some(sources)
    }

    fn merge(&mut self, slot: Slot, trak: &Trak) -> Option<SourceTrack> {
        let entry = trak.mdia.minf.stbl.stsd.codecs.first()?;
        self.traks.resize(self.traks.len().max(slot + 1), None);
        let entries = &mut self.traks[slot].get_or_insert_with(|| trak.clone()).mdia.minf.stbl.stsd.codecs;
        if !entries.contains(entry) {
            self.changes_codec |= !is_same_codec(entry, entries.first()?);
            self.changes_audio |= slot != VIDEO;
            entries.push(entry.clone());
        }
        let (sample_entry, _) = (1..).zip(entries.iter()).find(|(_, other)| *other == entry)?;
        Some(SourceTrack { timescale: trak.mdia.mdhd.timescale, sample_entry })
    }

    /// Browsers read only a track's first sample entry. They follow changes of the video by its keyframes, but audio is better encoded again.
    pub(super) const fn method(&self, has_too_many: bool) -> Method {
        let is_too_varied = self.changes_codec || has_too_many;
        if self.needs_mp4 {
            if is_too_varied { Method::Impossible } else { Method::Movie }
        } else if is_too_varied || self.changes_audio {
            Method::Remux
        } else {
            Method::Movie
        }
    }

    pub(super) fn is_hevc(&self) -> bool {
        matches!(self.trak(VIDEO).and_then(|trak| trak.mdia.minf.stbl.stsd.codecs.first()), Some(Codec::Hvc1(_)))
    }

    pub(super) fn trak(&self, slot: Slot) -> Option<&Trak> {
        self.traks.get(slot)?.as_ref()
    }

    pub(super) fn timescale(&self, slot: Slot) -> u32 {
        self.trak(slot).map_or(1, |trak| trak.mdia.mdhd.timescale)
    }
}

fn is_same_codec(a: &Codec, b: &Codec) -> bool {
    let (Codec::Mp4a(a), Codec::Mp4a(b)) = (a, b) else { return discriminant(a) == discriminant(b) };
    a.esds.es_desc.dec_config.object_type_indication == b.esds.es_desc.dec_config.object_type_indication
}
