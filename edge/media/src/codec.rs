//! Codecs, and what their bitstreams reveal without decoding.

pub mod aac;
pub mod audio;
pub mod av1;
pub mod captions;
pub(crate) mod carriage;
pub mod h264;
pub mod h265;
pub mod mp3;
pub(crate) mod nal;
pub mod vp9;

use carriage::{Audio, Bitstream, Carriage, Video};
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

/// Everything that is decided per codec.
struct Properties {
    name: &'static str,
    matroska_id: Option<&'static str>,
    carriage: Carriage,
}

impl Properties {
    const fn converted(name: &'static str, matroska_id: &'static str) -> Self {
        Self { name, matroska_id: Some(matroska_id), carriage: Carriage::Converted }
    }

    const fn video(name: &'static str, matroska_id: &'static str, video: &'static Video) -> Self {
        Self { name, matroska_id: Some(matroska_id), carriage: Carriage::Video(video) }
    }

    const fn audio(name: &'static str, matroska_id: &'static str, audio: Audio) -> Self {
        Self { name, matroska_id: Some(matroska_id), carriage: Carriage::Audio(audio) }
    }
}

impl Codec {
    pub(crate) const UNKNOWN: Self = Self::Other("an unknown codec");

    /// The name shown to users.
    pub const fn name(self) -> &'static str {
        self.properties().name
    }

    /// The Matroska codec ID under which ffmpeg gets it.
    pub(crate) const fn matroska_id(self) -> Option<&'static str> {
        self.properties().matroska_id
    }

    pub(crate) const fn carriage(self) -> Carriage {
        self.properties().carriage
    }

    const fn properties(self) -> Properties {
        match self {
            Self::H264 => Properties::video("H.264", "V_MPEG4/ISO/AVC", &carriage::H264),
            Self::Hevc => Properties::video("HEVC", "V_MPEGH/ISO/HEVC", &carriage::HEVC),
            Self::Av1 => Properties::video("AV1", "V_AV1", &carriage::AV1),
            Self::Vp9 => Properties::video("VP9", "V_VP9", &carriage::VP9),
            Self::Vp8 => Properties::converted("VP8", "V_VP8"),
            Self::Mpeg2 => Properties::converted("MPEG-2", "V_MPEG2"),
            Self::Mpeg4 => Properties::converted("MPEG-4 Part 2", "V_MPEG4/ISO/ASP"),
            Self::Mjpeg => Properties::converted("Motion JPEG", "V_MJPEG"),
            Self::Aac => Properties::audio("AAC", "A_AAC", Audio::Aac),
            Self::AacAdts => Properties::converted("AAC in an unusual layout", "A_AAC/MPEG4/LC"),
            Self::AacLatm => Properties::converted("AAC in LATM", "A_MS/ACM"),
            Self::Mp3 => Properties::audio("MP3", "A_MPEG/L3", Audio::Mp3),
            Self::Mp2 => Properties::converted("MP2", "A_MPEG/L2"),
            Self::Opus => Properties::converted("Opus", "A_OPUS"),
            Self::Flac => Properties::converted("FLAC", "A_FLAC"),
            Self::Ac3 => Properties::converted("AC-3", "A_AC3"),
            Self::Eac3 => Properties::converted("E-AC-3", "A_EAC3"),
            Self::Dts => Properties::converted("DTS", "A_DTS"),
            Self::S302m => Properties::converted("PCM (SMPTE 302M)", "A_PCM/INT/LIT"),
            Self::Pcm => Properties::converted("PCM", "A_MS/ACM"),
            Self::Alaw => Properties::converted("G.711 A-law", "A_MS/ACM"),
            Self::Ulaw => Properties::converted("G.711 mu-law", "A_MS/ACM"),
            Self::G722 => Properties::converted("G.722", "A_MS/ACM"),
            Self::G726 => Properties::converted("G.726", "A_MS/ACM"),
            Self::Amr => Properties::converted("AMR", "A_MS/ACM"),
            Self::Flash(name) | Self::Other(name) => {
                Properties { name, matroska_id: None, carriage: Carriage::Converted }
            }
        }
    }

    /// Whether every player and media node takes it.
    pub const fn is_universal(self) -> bool {
        match self.carriage() {
            Carriage::Video(video) => video.is_universal,
            Carriage::Audio(Audio::Aac | Audio::Mp3) => true,
            Carriage::Converted => false,
        }
    }

    /// Whether it can reach HLS and recordings without a conversion.
    pub const fn is_carried(self) -> bool {
        !matches!(self.carriage(), Carriage::Converted)
    }

    /// `None` for audio, and for video that is not carried.
    pub(crate) const fn video(self) -> Option<&'static Video> {
        match self.carriage() {
            Carriage::Video(video) => Some(video),
            Carriage::Audio(_) | Carriage::Converted => None,
        }
    }

    /// `None` for a codec without NAL units.
    pub(crate) fn syntax(self) -> Option<Syntax> {
        match self.video()?.bitstream {
            Bitstream::Units(syntax) => Some(syntax),
            Bitstream::Whole(_) => None,
        }
    }
}
