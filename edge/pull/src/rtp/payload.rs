//! Chooses the depacketizer for a format of the SDP.

use super::{
    audio::{self, AAC_FRAME_SAMPLES, Audio, Framing},
    jpeg::Jpeg,
    nal::{Nal, NalCodec},
    video::{self, Video},
};
use crate::{sdp::Format, text};
use media::{MediaTime, TrackKind, codec::Codec};

const VIDEO_RATE: u32 = 90_000;
const TELEPHONE_RATE: u32 = 8_000;
const AMR_FRAME_DURATION: MediaTime = crate::ms(20);
const AC3_FRAME_SAMPLES: i64 = 1_536;
/// Codecs that cannot be pulled: the start of their name in the SDP, and the name for users.
const OTHERS: [(&str, &str); 12] = [
    ("G729", "G.729"),
    ("G723", "G.723.1"),
    ("G7221", "G.722.1"),
    ("AMR", "bandwidth-efficient AMR"),
    ("GSM", "GSM"),
    ("SPEEX", "Speex"),
    ("VORBIS", "Vorbis"),
    ("ILBC", "iLBC"),
    ("DVI4", "ADPCM"),
    ("H263", "H.263"),
    ("H266", "VVC"),
    ("THEORA", "Theora"),
];

#[derive(Debug)]
pub(super) enum Depacketizer {
    Nal(Nal),
    Video(Video),
    Audio(Audio),
    TransportStream,
}

#[derive(Debug)]
pub(super) struct Payload {
    pub(super) depacketizer: Depacketizer,
    pub(super) codec: Codec,
    pub(super) config: Vec<u8>,
    /// The clock rate of its RTP timestamps.
    pub(super) rate: u32,
}

impl Payload {
    pub(super) fn new(format: &Format) -> Option<Self> {
        Self::video(format).or_else(|| Self::samples(format)).or_else(|| Self::audio(format))
    }

    /// A format that cannot be depacketized. Audio is passed on only so that stream health can name it. Of video, only
    /// the name is used, in the error.
    pub(super) fn other(format: &Format) -> Self {
        let name =
            OTHERS.iter().find(|(start, _)| format.name.starts_with(start)).map_or("an unknown codec", |known| known.1);
        let depacketizer = Depacketizer::Audio(Audio::new(Framing::Whole, MediaTime::ZERO));
        Self {
            depacketizer,
            codec: Codec::Other(name),
            config: Vec::new(),
            rate: format.rate.unwrap_or(TELEPHONE_RATE),
        }
    }

    pub(super) const fn kind(&self) -> TrackKind {
        if matches!(self.depacketizer, Depacketizer::Audio(_)) { TrackKind::Audio } else { TrackKind::Video }
    }

    fn video(format: &Format) -> Option<Self> {
        let framed = |framing| Depacketizer::Video(Video::new(framing));
        let (codec, depacketizer) = match &*format.name.replace('.', "") {
            "H264" => (Codec::H264, Depacketizer::Nal(Nal::new(NalCodec::H264, format))),
            "H265" | "HEVC" => (Codec::Hevc, Depacketizer::Nal(Nal::new(NalCodec::Hevc, format))),
            "JPEG" | "MJPEG" => (Codec::Mjpeg, framed(video::Framing::Jpeg(Jpeg::new(format.dimensions)))),
            "MPV" => (Codec::Mpeg2, framed(video::Framing::Mpeg2)),
            "MP4V-ES" => (
                Codec::Mpeg4,
                framed(video::Framing::Mpeg4(format.parameter("config").and_then(text::hex).unwrap_or_default())),
            ),
            "VP8" => (Codec::Vp8, framed(video::Framing::Vp8)),
            "VP9" => (Codec::Vp9, framed(video::Framing::Vp9)),
            "AV1" => (Codec::Av1, framed(video::Framing::Av1(Vec::new()))),
            "MP2T" => (Codec::Other("MPEG-TS"), Depacketizer::TransportStream),
            _ => return None,
        };
        Some(Self { depacketizer, codec, config: Vec::new(), rate: format.rate.unwrap_or(VIDEO_RATE) })
    }

    /// Uncompressed audio and telephone codecs, which a [`wave_format`] describes.
    fn samples(format: &Format) -> Option<Self> {
        let (codec, tag, framing, bits) = match &*format.name.replace('.', "") {
            "PCMA" | "G711A" => (Codec::Alaw, 6, Framing::Whole, 8),
            "PCMU" | "G711U" => (Codec::Ulaw, 7, Framing::Whole, 8),
            "G722" => (Codec::G722, 0x28F, Framing::Whole, 4),
            "AMR" if format.parameter("octet-align")? != "0" => {
                (Codec::Amr, 0x57, Framing::Amr(&[12, 13, 15, 17, 19, 20, 26, 31, 5]), 0)
            }
            "AMR-WB" if format.parameter("octet-align")? != "0" => {
                (Codec::Amr, 0x58, Framing::Amr(&[17, 23, 32, 36, 40, 46, 50, 58, 60, 5]), 0)
            }
            // Hikvision's name for little-endian samples.
            "PCM" => (Codec::Pcm, 1, Framing::Whole, 16),
            "L8" => (Codec::Pcm, 1, Framing::Linear(1), 16),
            "L16" => (Codec::Pcm, 1, Framing::Linear(2), 16),
            "L24" => (Codec::Pcm, 1, Framing::Linear(3), 16),
            name => {
                let (packing, kilobits) = name.split_once("G726")?;
                let bits = text::number::<u8>(kilobits.trim_start_matches('-'))
                    .map_or(4, |kilobits| (kilobits / 8).clamp(2, 5));
                (Codec::G726, 0x45, if packing.is_empty() { Framing::G726(bits.into()) } else { Framing::Whole }, bits)
            }
        };
        let rate = format.rate.unwrap_or(TELEPHONE_RATE);
        // RFC 3551 gives G.722 a clock of half its sample rate.
        let sample_rate = if codec == Codec::G722 { 2 * TELEPHONE_RATE } else { rate };
        let config = wave_format(tag, sample_rate, format.channels.unwrap_or(1).into(), bits.into());
        Some(Self { depacketizer: Depacketizer::Audio(Audio::new(framing, AMR_FRAME_DURATION)), codec, config, rate })
    }

    /// Audio codecs whose frames or configuration describe their own format.
    fn audio(format: &Format) -> Option<Self> {
        let (codec, framing, config, rate) = match &*format.name {
            "MPEG4-GENERIC" | "AAC" => {
                (Codec::Aac, audio::aac_framing(format), audio::aac_config(format)?, format.rate)
            }
            "MP4A-LATM" => match audio::latm_config(format) {
                Some(config) => (Codec::Aac, Framing::Latm, config, format.rate),
                None => (Codec::AacLatm, Framing::Loas, Vec::new(), format.rate),
            },
            "MPA" => (Codec::Mp3, Framing::Mpeg, Vec::new(), format.rate.or(Some(VIDEO_RATE))),
            "AC3" => (Codec::Ac3, Framing::Ac3, Vec::new(), format.rate),
            "EAC3" => (Codec::Eac3, Framing::Ac3, Vec::new(), format.rate),
            "OPUS" => (Codec::Opus, Framing::Whole, Vec::new(), format.rate.or(Some(48_000))),
            _ => return None,
        };
        let core_rate = audio::aac_core_rate(&config);
        let rate = rate.or(core_rate)?;
        let duration = match core_rate {
            Some(core_rate) => MediaTime::from_ticks(AAC_FRAME_SAMPLES.into(), core_rate),
            None => MediaTime::from_ticks(AC3_FRAME_SAMPLES, rate),
        };
        Some(Self { depacketizer: Depacketizer::Audio(Audio::new(framing, duration)), codec, config, rate })
    }
}

/// A `WAVEFORMATEX`, with a format tag of RFC 2361.
fn wave_format(tag: u16, rate: u32, channels: u16, bits: u16) -> Vec<u8> {
    let [rate, byte_rate] = [rate, rate / 8 * u32::from(channels * bits)].map(u32::to_le_bytes);
    let [tag, channels, block_len, bits] =
        [tag, channels, channels * (bits >> bits.trailing_zeros().min(3)).max(1), bits].map(u16::to_le_bytes);
    [&tag[..], &channels, &rate, &byte_rate, &block_len, &bits, &[0, 0]].concat()
}
