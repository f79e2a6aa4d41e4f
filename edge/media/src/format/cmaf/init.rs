//! Writes and reads the initialization section, which describes the tracks of the segments that follow it.
//!
//! Players see at most one video and one audio track in it. Each further audio track has an embedded section of its own.

use super::{Error, Format, InitTrack, elng, embedded, take_box};
use crate::{Language, PerTrack, TrackKind, codec::Codec};
use bytes::Bytes;
use mp4_atom::{Atom as _, Encode as _, Ftyp, Hdlr, Mdhd, Mdia, Minf, Moov, Mvex, Mvhd, Tkhd, Trak, Trex, Url};
use std::collections::BTreeMap;

const SIZE_MAX: usize = 64 * 1024;
const VIDEO_ONLY_TIMESCALE: u32 = 90_000;
const TRACK_IDS: PerTrack<u32> = PerTrack { video: 1, audio: 2 };

/// An `ftyp` and a `moov` box.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Init {
    pub data: Bytes,
    pub tracks: PerTrack<Option<InitTrack>>,
    /// The embedded sections of the audio tracks after the main one, by index.
    pub further_audio: BTreeMap<u8, Self>,
}

impl Init {
    /// Both tracks use the audio sample rate as their timescale. With two timescales, hls.js shifts its timeline at
    /// every part that lacks a track.
    pub(crate) fn new<'a>(
        formats: PerTrack<Option<&Format>>,
        further_audio: impl IntoIterator<Item = (u8, &'a Format)>,
    ) -> Result<Self, Error> {
        let timescale = formats.audio.and_then(|audio| audio.sample_rate).unwrap_or(VIDEO_ONLY_TIMESCALE);
        let trak: Vec<_> = formats.video.iter().chain(&formats.audio).map(|format| trak(format, timescale)).collect();
        let trex =
            |trak: &Trak| Trex { track_id: trak.tkhd.track_id, default_sample_description_index: 1, ..Trex::default() };
        let mvex = Some(Mvex { mehd: None, trex: trak.iter().map(trex).collect() });
        let mvhd = Mvhd { rate: 1.into(), volume: 1.into(), next_track_id: 3, ..Mvhd::default() };
        let compatible_brands = vec![b"iso6".into(), b"mp41".into()];
        let mut data = Vec::new();
        Ftyp { major_brand: b"iso6".into(), minor_version: 0, compatible_brands }.encode(&mut data)?;
        let languages = formats.video.iter().chain(&formats.audio).map(|format| format.language);
        data.extend(elng::encode(&Moov { mvhd, mvex, trak, ..Moov::default() }, languages)?);
        for (index, format) in further_audio {
            embedded::write_box(&mut data, index, &Self::new(PerTrack { audio: Some(format), video: None }, [])?.data)?;
        }
        Self::parse(data.into())
    }

    pub fn parse(data: Bytes) -> Result<Self, Error> {
        let mut init = Self::parse_tracks(data)?;
        for (index, content) in embedded::boxes(&init.data).filter(|(index, _)| *index > 0) {
            init.further_audio.insert(index, Self::parse_audio(content)?);
        }
        Ok(init)
    }

    pub(super) fn parse_audio(data: Bytes) -> Result<Self, Error> {
        let init = Self::parse_tracks(data)?;
        if init.tracks.video.is_some() {
            return Err(Error::Invalid("embedded video"));
        }
        Ok(init)
    }

    fn parse_tracks(data: Bytes) -> Result<Self, Error> {
        let (moov, language) = read_moov(&data)?;
        let mut tracks = PerTrack::<Option<InitTrack>>::default();
        let trex = moov.mvex.unwrap_or_default().trex;
        for Trak { tkhd, mdia, .. } in moov.trak {
            let entry = mdia.minf.stbl.stsd.codecs.into_iter().next();
            let format = entry.and_then(Format::from_entry).ok_or(Error::Invalid("unsupported codec"))?;
            let extended = language.filter(|_| format.kind() == TrackKind::Audio);
            let format = Format { language: extended.or_else(|| Language::parse(&mdia.mdhd.language)), ..format };
            let id = tkhd.track_id;
            let timescale = mdia.mdhd.timescale;
            let kind = format.kind();
            let defaults = trex.iter().find(|trex| trex.track_id == id).cloned().unwrap_or_default();
            if timescale == 0 {
                return Err(Error::Invalid("zero timescale"));
            }
            if tracks[kind].replace(InitTrack { id, timescale, format, defaults }).is_some() {
                return Err(Error::Invalid("two tracks of one kind"));
            }
        }
        if tracks == PerTrack::default() {
            return Err(Error::Invalid("no tracks"));
        }
        Ok(Self { data, tracks, further_audio: BTreeMap::new() })
    }

    pub fn moov(&self) -> Result<Moov, Error> {
        Ok(read_moov(&self.data)?.0)
    }

    /// The tracks that are present, video first.
    pub fn iter(&self) -> impl Iterator<Item = &InitTrack> {
        self.tracks.video.iter().chain(&self.tracks.audio)
    }

    /// All audio tracks and their indexes.
    pub fn audio(&self) -> impl Iterator<Item = (u8, &Format)> {
        let sections = [(&0, self)].into_iter().chain(&self.further_audio);
        sections.filter_map(|(index, init)| Some((*index, &init.tracks.audio.as_ref()?.format)))
    }

    /// Whether it has video that is not H.264.
    pub fn needs_copy(&self) -> bool {
        self.tracks.video.as_ref().is_some_and(|track| track.format.codec != Codec::H264)
    }

    pub fn fits_mpegts(&self) -> bool {
        self.iter().all(|track| track.format.fits_mpegts())
    }

    /// The value of the `CODECS` attribute.
    pub fn codecs(&self) -> String {
        self.iter().map(|track| track.format.codec_string.as_str()).collect::<Vec<_>>().join(",")
    }
}

fn read_moov(mut data: &[u8]) -> Result<(Moov, Option<Language>), Error> {
    if data.len() > SIZE_MAX {
        return Err(Error::Invalid("initialization section too large"));
    }
    loop {
        let (kind, body) = take_box(&mut data)?;
        if kind == Moov::KIND {
            return elng::decode(body);
        }
    }
}

fn trak(format: &Format, timescale: u32) -> Trak {
    let is_video = format.kind() == TrackKind::Video;
    let (width, height) = format.display_size().unwrap_or_default();
    let tkhd = Tkhd {
        track_id: TRACK_IDS[format.kind()],
        enabled: true,
        in_movie: true,
        volume: u8::from(!is_video).into(),
        width: width.into(),
        height: height.into(),
        ..Tkhd::default()
    };
    let mut minf =
        Minf { vmhd: is_video.then(Default::default), smhd: (!is_video).then(Default::default), ..Minf::default() };
    minf.dinf.dref.entries.push(Url::default().into());
    minf.stbl.stsd.codecs.push(format.entry.clone());
    minf.stbl.stco = Some(Default::default());
    let mdhd = Mdhd {
        timescale,
        language: format.language.as_ref().map_or("und", Language::iso639_2).into(),
        ..Mdhd::default()
    };
    let (handler, name) = if is_video { (b"vide", "Video") } else { (b"soun", "Audio") };
    let hdlr = Hdlr { handler: handler.into(), name: name.into() };
    Trak { tkhd, mdia: Mdia { mdhd, hdlr, minf }, ..Trak::default() }
}
