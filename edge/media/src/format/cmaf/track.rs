//! Sample entries of the codecs that HLS carries.

use crate::{
    Language, TrackKind,
    codec::{Codec, aac, audio::AudioConfig, av1, h264, h265, nal::Syntax, vp9},
};
use bytes::Bytes;
use mp4_atom::{Atom as _, Audio, Av01, Avc1, Avcc, Codec as Entry, Esds, Hvc1, Mp4a, Pasp, Visual, Vp09, esds};

/// Object type indications (ISO/IEC 14496-1, table 5).
const AAC: u8 = 0x40;
const MPEG2_AUDIO: u8 = 0x69;
const MPEG1_AUDIO: u8 = 0x6B;
const AUDIO_STREAM: u8 = 5;

/// A track of an initialization section.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Track {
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
        let (sps, avcc) = (config.video()?, Avcc::decode_body(&mut config.to_record()?.as_slice()).ok()?);
        let pasp = sps.pixel_aspect.map(|(x, y)| Pasp { h_spacing: x.into(), v_spacing: y.into() });
        Self::from_entry(Avc1 { visual: visual((sps.width, sps.height))?, avcc, pasp, ..Avc1::default() }.into())
    }

    /// From OBUs that include a sequence header.
    pub(crate) fn av1(obus: &[u8]) -> Option<Self> {
        let (av1c, dimensions) = av1::describe(obus)?;
        Self::from_entry(Av01 { visual: visual(dimensions)?, av1c, ..Av01::default() }.into())
    }

    /// Only the encoder's `config` has the transfer function, which HDR needs.
    pub(crate) fn vp9(keyframe: &[u8], config: &[u8]) -> Option<Self> {
        let (mut vpcc, dimensions) = vp9::describe(keyframe)?;
        if let [_, _, _, primaries @ 1..=u8::MAX, transfer @ 1..=u8::MAX, _, 0, 0] = *config {
            (vpcc.color_primaries, vpcc.transfer_characteristics) = (primaries, transfer);
        }
        Self::from_entry(Vp09 { visual: visual(dimensions)?, vpcc, ..Vp09::default() }.into())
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

    pub(super) fn from_entry(entry: Entry) -> Option<Self> {
        let (mut config, mut dimensions, mut sample_rate) = (Vec::new(), None, None);
        let (codec, codec_string) = if let Entry::Avc1(Avc1 { visual, avcc, .. }) = &entry {
            avcc.encode_body(&mut config).ok()?;
            dimensions = Some((visual.width, visual.height));
            let [_, profile, compatibility, level] = config.first_chunk()?;
            (Codec::H264, format!("avc1.{profile:02x}{compatibility:02x}{level:02x}"))
        } else if let Entry::Hvc1(Hvc1 { visual, hvcc, .. }) = &entry {
            hvcc.encode_body(&mut config).ok()?;
            dimensions = Some((visual.width, visual.height));
            (Codec::Hevc, h265::codec_string(&config)?)
        } else if let Entry::Av01(Av01 { visual, av1c, .. }) = &entry {
            av1c.encode_body(&mut config).ok()?;
            dimensions = Some((visual.width, visual.height));
            (Codec::Av1, av1::codec_string(&config)?)
        } else if let Entry::Vp09(Vp09 { visual, vpcc, .. }) = &entry {
            config = vp9::write_record(vpcc)?;
            dimensions = Some((visual.width, visual.height));
            (Codec::Vp9, vp9::codec_string(&config)?)
        } else if let Entry::Mp4a(Mp4a { audio, esds, .. }) = &entry {
            match (esds.es_desc.dec_config.object_type_indication, &esds.es_desc.dec_config.dec_specific) {
                (AAC, Some(specific)) => {
                    config.clone_from(&specific.raw);
                    sample_rate = Some(aac::Config::parse(&config)?.output_rate);
                    (Codec::Aac, format!("mp4a.40.{}", specific.profile))
                }
                (MPEG1_AUDIO | MPEG2_AUDIO, _) => {
                    sample_rate = Some(audio.sample_rate.integer().into());
                    (Codec::Mp3, "mp4a.40.34".to_owned())
                }
                _ => return None,
            }
        } else {
            return None;
        };
        Some(Self { codec, config: config.into(), entry, dimensions, sample_rate, codec_string, language: None })
    }
}

fn visual((width, height): (u32, u32)) -> Option<Visual> {
    let (width, height) = (width.try_into().ok()?, height.try_into().ok()?);
    Some(Visual { data_reference_index: 1, width, height, ..Visual::default() })
}
