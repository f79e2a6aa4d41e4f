//! Extracts tracks from a segment that has several audio tracks.
//!
//! A segment is stored once, with its main tracks as ordinary fMP4 and all further audio embedded. A [`Selection`] names
//! the tracks that a request wants, and writes them as a file of their own, in fMP4 or MPEG-TS.

use super::{Error, Format, Init, Sample, cues, embedded_audio, fragment, read, remux, with_cues};
use crate::{MediaTime, PerTrack};
use bytes::Bytes;
use proto::CaptionLanguage;
use std::ops::Range;

/// The tracks of a file that is served. Audio is named by its index, and the main track takes the place of one that a segment lacks.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash)]
pub enum Selection {
    /// The file as it is stored, in which players find the main tracks.
    #[default]
    Stored,
    Video,
    Audio(u8),
    Muxed(u8),
    Captions(CaptionLanguage),
}

impl Selection {
    const fn audio(self) -> Option<u8> {
        match self {
            Self::Stored => Some(0),
            Self::Video | Self::Captions(_) => None,
            Self::Audio(index) | Self::Muxed(index) => Some(index),
        }
    }

    /// Whether audio and video have separate playlists.
    pub const fn is_demuxed(self) -> bool {
        matches!(self, Self::Video | Self::Audio(_))
    }

    pub const fn is_captions(self) -> bool {
        matches!(self, Self::Captions(_))
    }

    pub const fn has_video(self) -> bool {
        !matches!(self, Self::Audio(_) | Self::Captions(_))
    }

    pub fn formats(self, init: &Init) -> PerTrack<Option<&Format>> {
        let audio = self.audio().and_then(|index| init.further_audio.get(&index).unwrap_or(init).tracks.audio.as_ref());
        let video = init.tracks.video.as_ref().filter(|_| self.has_video());
        [audio, video].map(|track| Some(&track?.format)).into()
    }

    /// Whether the segments of `init` have none of these tracks.
    pub fn is_empty(self, init: &Init) -> bool {
        self.formats(init) == PerTrack::default()
    }

    pub fn fits_mpegts(self, init: &Init) -> bool {
        !self.has_video() || init.fits_mpegts()
    }

    pub fn init(self, init: &Init) -> Result<Init, Error> {
        if self == Self::Stored { Ok(init.clone()) } else { Init::new(self.formats(init), []) }
    }

    /// The segment or part that goes with [`Self::init`].
    pub fn fmp4(self, init: &Init, data: &Bytes) -> Result<Bytes, Error> {
        if self == Self::Stored {
            return Ok(data.clone());
        }
        let samples = self.declared(init, data)?;
        // Sequence numbers only have to increase.
        let number = samples.video.first().or(samples.audio.first()).map_or(0, |sample| sample.dts.millis());
        // A player that loads video and audio separately must get each cue once.
        let cues = if self.has_video() || init.tracks.video.is_none() { cues(data) } else { Vec::new() };
        with_cues(&cues, fragment(&self.init(init)?, number.cast_unsigned(), &samples, &[])?)
    }

    /// MPEG-TS declares formats in-band, so it has deferred audio too, unless that is of another codec.
    pub fn mpegts(self, init: &Init, data: &Bytes) -> Result<Bytes, Error> {
        let formats = self.formats(init);
        let mut samples = self.received(init, data)?;
        let audio = formats.audio.or(samples.audio.first().map(|sample| &*sample.format)).map(|format| format.codec);
        samples.audio.retain(|sample| Some(sample.format.codec) == audio);
        remux::mux(PerTrack { audio, video: formats.video.map(|format| format.codec) }, samples, cues(data))
    }

    /// The samples that have the [`Self::formats`].
    pub(super) fn declared(self, init: &Init, data: &Bytes) -> Result<PerTrack<Vec<Sample>>, Error> {
        let mut samples = read(init, data)?;
        samples.video.retain(|_| self.has_video());
        if self.audio().is_none_or(|index| init.further_audio.contains_key(&index)) {
            samples.audio = runs(init, data, self.audio(), Embedding::Declared)?.concat();
        }
        Ok(samples)
    }

    /// The [`Self::declared`] samples, with deferred audio in place of the silence that covers it.
    pub(crate) fn received(self, init: &Init, data: &Bytes) -> Result<PerTrack<Vec<Sample>>, Error> {
        let mut samples = self.declared(init, data)?;
        let index = self.audio().map(|index| if init.further_audio.contains_key(&index) { index } else { 0 });
        let deferred = runs(init, data, index, Embedding::Deferred)?;
        let spans: Vec<Range<MediaTime>> =
            deferred.iter().filter_map(|run| Some(run.first()?.dts..run.last()?.end())).collect();
        samples.audio.retain(|sample| {
            let span = spans.get(spans.partition_point(|span| span.end <= sample.middle()));
            span.is_none_or(|span| sample.middle() < span.start)
        });
        samples.audio.extend(deferred.into_iter().flatten());
        samples.audio.sort_by_key(|sample| sample.dts);
        Ok(samples)
    }
}

/// Why audio is embedded in a segment.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Embedding {
    /// It is a further track of the init section.
    Declared,
    /// The init section does not describe its format.
    Deferred,
}

/// The runs of embedded samples of the audio track `index`.
fn runs(init: &Init, data: &Bytes, index: Option<u8>, wanted: Embedding) -> Result<Vec<Vec<Sample>>, Error> {
    let mut runs = Vec::new();
    for audio in embedded_audio(init, data) {
        let audio = audio?;
        let embedding = if audio.is_deferred { Embedding::Deferred } else { Embedding::Declared };
        if Some(audio.index) == index && embedding == wanted {
            runs.push(read(&audio.init, &audio.data)?.audio);
        }
    }
    Ok(runs)
}
