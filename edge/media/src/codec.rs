//! Codecs, and what their bitstreams reveal without decoding.

pub mod aac;
pub mod audio;
pub mod av1;
pub mod h264;
pub mod h265;
pub mod mp3;
pub(crate) mod nal;
pub mod vp9;

/// The codec of a track.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Codec {
    H264,
    Aac,
    Mp3,
    /// Opus in RTP. Media nodes do not read it in other containers.
    Opus,
    /// A codec that does not reach browsers, by its display name.
    Unsupported(&'static str),
}

impl Codec {
    pub(crate) const UNKNOWN: Self = Self::Unsupported("an unknown codec");
    /// HLS carries it if the media node does, but WebRTC does not.
    pub const HEVC: Self = Self::Unsupported("HEVC");

    /// The name shown to users.
    pub const fn name(self) -> &'static str {
        match self {
            Self::H264 => "H.264",
            Self::Aac => "AAC",
            Self::Mp3 => "MP3",
            Self::Opus => "Opus",
            Self::Unsupported(name) => name,
        }
    }

    pub const fn is_supported(self) -> bool {
        !matches!(self, Self::Unsupported(_))
    }
}
