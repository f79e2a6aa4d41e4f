//! Codecs, and what their bitstreams reveal without decoding.

pub mod aac;
pub mod audio;
pub mod av1;
pub mod h264;
pub mod h265;
pub mod mp3;
pub(crate) mod nal;
pub mod vp9;

use nal::Syntax;

/// The codec of a track.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Codec {
    H264,
    Hevc,
    Av1,
    Vp9,
    Vp8,
    Mpeg2,
    Mpeg4,
    Mjpeg,
    Aac,
    /// AAC whose layout is only in its frames, which keep their ADTS header.
    AacAdts,
    /// AAC in LOAS frames.
    AacLatm,
    Mp3,
    Mp2,
    Opus,
    Flac,
    Ac3,
    Eac3,
    Dts,
    /// The first two channels, as 16-bit little-endian samples at 48 kHz.
    S302m,
    /// The configuration of this and the next five is a `WAVEFORMATEX`.
    Pcm,
    Alaw,
    Ulaw,
    G722,
    G726,
    Amr,
    /// A codec of Flash Player, by its display name. Its configuration is the byte that names it in FLV.
    Flash(&'static str),
    /// A codec that cannot be converted, by its display name.
    Other(&'static str),
}

impl Codec {
    pub(crate) const UNKNOWN: Self = Self::Other("an unknown codec");

    /// The name shown to users.
    pub const fn name(self) -> &'static str {
        self.names().0
    }

    /// The Matroska codec ID under which ffmpeg gets it.
    pub(crate) const fn matroska_id(self) -> Option<&'static str> {
        self.names().1
    }

    const fn names(self) -> (&'static str, Option<&'static str>) {
        let (name, matroska_id) = match self {
            Self::H264 => ("H.264", "V_MPEG4/ISO/AVC"),
            Self::Hevc => ("HEVC", "V_MPEGH/ISO/HEVC"),
            Self::Av1 => ("AV1", "V_AV1"),
            Self::Vp9 => ("VP9", "V_VP9"),
            Self::Vp8 => ("VP8", "V_VP8"),
            Self::Mpeg2 => ("MPEG-2", "V_MPEG2"),
            Self::Mpeg4 => ("MPEG-4 Part 2", "V_MPEG4/ISO/ASP"),
            Self::Mjpeg => ("Motion JPEG", "V_MJPEG"),
            Self::Aac => ("AAC", "A_AAC"),
            Self::AacAdts => ("AAC in an unusual layout", "A_AAC/MPEG4/LC"),
            Self::AacLatm => ("AAC in LATM", "A_MS/ACM"),
            Self::Mp3 => ("MP3", "A_MPEG/L3"),
            Self::Mp2 => ("MP2", "A_MPEG/L2"),
            Self::Opus => ("Opus", "A_OPUS"),
            Self::Flac => ("FLAC", "A_FLAC"),
            Self::Ac3 => ("AC-3", "A_AC3"),
            Self::Eac3 => ("E-AC-3", "A_EAC3"),
            Self::Dts => ("DTS", "A_DTS"),
            Self::S302m => ("PCM (SMPTE 302M)", "A_PCM/INT/LIT"),
            Self::Pcm => ("PCM", "A_MS/ACM"),
            Self::Alaw => ("G.711 A-law", "A_MS/ACM"),
            Self::Ulaw => ("G.711 mu-law", "A_MS/ACM"),
            Self::G722 => ("G.722", "A_MS/ACM"),
            Self::G726 => ("G.726", "A_MS/ACM"),
            Self::Amr => ("AMR", "A_MS/ACM"),

            Self::Flash(name) | Self::Other(name) => return (name, None),
        };
        (name, Some(matroska_id))
    }

    /// Whether every player and media node takes it.
    pub const fn is_universal(self) -> bool {
        matches!(self, Self::H264 | Self::Aac | Self::Mp3)
    }

    /// Whether it can reach HLS and recordings without a conversion.
    pub const fn is_carried(self) -> bool {
        self.is_universal() || matches!(self, Self::Hevc | Self::Av1 | Self::Vp9)
    }

    /// The name by which a player asks its browser about video that is carried, but is not H.264.
    pub(crate) fn rfc6381(self, config: &[u8]) -> Option<String> {
        if self == Self::Hevc {
            h265::codec_string(config)
        } else if self == Self::Av1 {
            av1::codec_string(config)
        } else {
            (self == Self::Vp9).then(|| vp9::codec_string(config))?
        }
    }

    /// `None` for a codec without NAL units.
    pub(crate) fn syntax(self) -> Option<Syntax> {
        (self == Self::H264).then_some(Syntax::H264).or((self == Self::Hevc).then_some(Syntax::H265))
    }
}
