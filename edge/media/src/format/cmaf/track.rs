//! Builds and reads the MP4 sample entries of the codecs that HLS carries. Each describes a codec and its configuration.

use crate::{
    Language, TrackKind,
    codec::{Codec, aac, audio::AudioConfig, av1, carriage::visual, h264, h265, nal::Syntax, vp9},
};
use bytes::Bytes;
use mp4_atom::{Atom as _, Audio, Av01, Avc1, Avcc, Codec as Entry, Esds, Hvc1, Mp4a, Pasp, Vp09, esds};

/// Object type indications (ISO/IEC 14496-1, table 5).
const AAC: u8 = 0x40;
const MPEG2_AUDIO: u8 = 0x69;
const MPEG1_AUDIO: u8 = 0x6B;
const AUDIO_STREAM: u8 = 5;
/// Transfer functions (ITU-T H.273, table 3).
const PQ: u8 = 16;
const HLG: u8 = 18;

/// A track of an initialization section.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InitTrack {
    pub id: u32,
    /// Ticks per second. Never zero.
    pub timescale: u32,
    pub format: Format,
    pub(super) defaults: mp4_atom::Trex,
}

/// A codec and its configuration.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Format {
    pub codec: Codec,
    /// The decoder configuration record or `AudioSpecificConfig`. Empty for MP3.
    pub config: Bytes,
    pub entry: Entry,
    /// Width and height of video.
    pub dimensions: Option<(u16, u16)>,
    /// The output sample rate of audio.
    pub sample_rate: Option<u32>,
    /// As in the `CODECS` attribute (RFC 6381).
    pub codec_string: String,
    pub language: Option<Language>,
}

impl Format {
    pub const fn kind(&self) -> TrackKind {
        if self.dimensions.is_some() { TrackKind::Video } else { TrackKind::Audio }
    }

    pub(crate) fn video(syntax: Syntax, sets: &[&[u8]]) -> Option<Self> {
        if syntax == Syntax::H265 {
            let (hvcc, dimensions) = h265::describe(sets)?;
            return Self::from_entry(Hvc1 { visual: visual(dimensions)?, hvcc, ..Hvc1::default() }.into());
        }
        let config = h264::DecoderConfig::from_sets(sets);
        let sps = config.video()?;
        let avcc = Avcc::decode_body(&mut config.to_record()?.as_slice()).ok()?;
        let pasp = sps.pixel_aspect.map(|(x, y)| Pasp { h_spacing: x.into(), v_spacing: y.into() });
        Self::from_entry(Avc1 { visual: visual((sps.width, sps.height))?, avcc, pasp, ..Avc1::default() }.into())
    }

    /// Whether a decoder that was set up for this video follows the other by its in-band parameter sets.
    pub(crate) fn is_similar(&self, other: &Self) -> bool {
        (self.dimensions, self.display_size(), &self.codec_string)
            == (other.dimensions, other.display_size(), &other.codec_string)
    }

    /// Width and height of video in square pixels.
    pub fn display_size(&self) -> Option<(u16, u16)> {
        let (width, height) = self.dimensions?;
        let Entry::Avc1(Avc1 { pasp: Some(pasp), .. }) = &self.entry else { return self.dimensions };
        let pixel_aspect = pasp.h_spacing.try_into().ok().zip(pasp.v_spacing.try_into().ok());
        Some((h264::display_width(width.into(), pixel_aspect).try_into().ok()?, height))
    }

    /// The `VIDEO-RANGE` of HDR video. HLS has none for H.264, and takes a variant without it for SDR.
    pub fn hdr_range(&self) -> Option<&'static str> {
        #[expect(clippy::wildcard_enum_match_arm, reason = "MP4 has many codecs that HLS does not carry")]
        let transfer = match &self.entry {
            Entry::Hvc1(_) => h265::transfer(&self.config)?,
            Entry::Av01(_) => av1::transfer(&self.config)?,
            Entry::Vp09(entry) => entry.vpcc.transfer_characteristics,
            _ => return None,
        };
        match transfer {
            PQ => Some("PQ"),
            HLG => Some("HLG"),
            _ => None,
        }
    }

    pub(crate) fn aac(config: &[u8]) -> Option<Self> {
        let specific = mp4_atom::Decode::decode(&mut &*config).ok()?;
        Self::audio(AAC, AudioConfig::from_aac(config)?, Some(specific))
    }

    pub(crate) fn mp3(config: AudioConfig) -> Option<Self> {
        Self::audio(if config.sample_rate < 32_000 { MPEG2_AUDIO } else { MPEG1_AUDIO }, config, None)
    }

    fn audio(object_type: u8, config: AudioConfig, dec_specific: Option<esds::DecoderSpecific>) -> Option<Self> {
        let audio = Audio {
            data_reference_index: 1,
            channel_count: config.channels.unwrap_or(2).into(),
            sample_size: 16,
            // Decoders read higher rates from the `AudioSpecificConfig`.
            sample_rate: u16::try_from(config.sample_rate).unwrap_or(0).into(),
        };
        let dec_config = esds::DecoderConfig {
            object_type_indication: object_type,
            stream_type: AUDIO_STREAM,
            dec_specific,
            ..Default::default()
        };
        let esds = Esds { es_desc: esds::EsDescriptor { dec_config, ..Default::default() } };
        Self::from_entry(Mp4a { audio, esds, btrt: None, taic: None }.into())
    }

    pub(crate) fn from_entry(entry: Entry) -> Option<Self> {
        let mut config = Vec::new();
        #[expect(clippy::wildcard_enum_match_arm, reason = "MP4 has many codecs that HLS does not carry")]
        let (codec, visual) = match &entry {
            Entry::Avc1(Avc1 { visual, avcc, .. }) => {
                avcc.encode_body(&mut config).ok()?;
                (Codec::H264, visual)
            }
            Entry::Hvc1(Hvc1 { visual, hvcc, .. }) => {
                hvcc.encode_body(&mut config).ok()?;
                (Codec::Hevc, visual)
            }
            Entry::Av01(Av01 { visual, av1c, .. }) => {
                av1c.encode_body(&mut config).ok()?;
                (Codec::Av1, visual)
            }
            Entry::Vp09(Vp09 { visual, vpcc, .. }) => {
                config = vp9::write_record(vpcc)?;
                (Codec::Vp9, visual)
            }
            _ => return Self::from_audio_entry(entry),
        };
        let dimensions = Some((visual.width, visual.height));
        let codec_string = (codec.video()?.codec_string)(&config)?;
        Some(Self { codec, config: config.into(), entry, dimensions, sample_rate: None, codec_string, language: None })
    }

    fn from_audio_entry(entry: Entry) -> Option<Self> {
        let Entry::Mp4a(Mp4a { audio, esds, .. }) = &entry else { return None };
        match (esds.es_desc.dec_config.object_type_indication, &esds.es_desc.dec_config.dec_specific) {
            (AAC, Some(specific)) => Some(Self {
                codec: Codec::Aac,
                config: specific.raw.clone().into(),
                sample_rate: Some(aac::Config::parse(&specific.raw)?.output_rate),
                codec_string: format!("mp4a.40.{}", specific.profile),
                entry,
                dimensions: None,
                language: None,
            }),
            (MPEG1_AUDIO | MPEG2_AUDIO, _) => Some(Self {
                codec: Codec::Mp3,
                config: Bytes::new(),
                sample_rate: Some(audio.sample_rate.integer().into()),
                codec_string: "mp4a.40.34".to_owned(),
                entry,
                dimensions: None,
                language: None,
            }),
            _ => None,
        }
    }
}
