//! Conversion and renditions (docs/transcoding.md).

use serde::{Deserialize, Serialize};

crate::labels! {
    /// One quality of a stream's video. The number is the shorter side in pixels, so it also fits portrait video.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, utoipa::ToSchema)]
    pub enum Rendition {
        /// The size that the encoder sends.
        #[serde(rename = "source")]
        Source = "source",
        #[serde(rename = "1080p")]
        P1080 = "1080p",
        #[serde(rename = "720p")]
        P720 = "720p",
        #[serde(rename = "480p")]
        P480 = "480p",
        #[serde(rename = "360p")]
        P360 = "360p",
        #[serde(rename = "240p")]
        P240 = "240p",
        #[serde(rename = "144p")]
        P144 = "144p",
    }
}

impl Rendition {
    pub fn parse(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|rendition| rendition.as_str() == name)
    }

    /// The shorter side in pixels; `None` for the source.
    pub const fn short_side(self) -> Option<u32> {
        match self {
            Self::Source => None,
            Self::P1080 => Some(1080),
            Self::P720 => Some(720),
            Self::P480 => Some(480),
            Self::P360 => Some(360),
            Self::P240 => Some(240),
            Self::P144 => Some(144),
        }
    }
}

/// A rendition that viewers can get now.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, utoipa::ToSchema)]
pub struct RenditionInfo {
    pub name: Rendition,
    /// Pixels.
    pub width: u32,
    /// Pixels.
    pub height: u32,
}

/// What is converted for a live stream.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, utoipa::ToSchema)]
#[serde(default)]
pub struct Transcoding {
    /// The video is converted to H.264 for all viewers and recordings.
    pub video: bool,
    /// The audio is converted to AAC for all viewers and recordings.
    pub audio: bool,
    /// WebRTC viewers get a converted copy of the video, which is made while they watch.
    pub webrtc: bool,
    /// The renditions of the ladder that are being made, largest first.
    pub ladder: Vec<RenditionInfo>,
    /// Video is being encoded now. The stream then counts towards its owner's quota.
    pub active: bool,
    /// Why something that the stream needs is not being made.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub problem: Option<TranscodingProblem>,
}

crate::labels! {
    /// Why a stream is not transcoded.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, utoipa::ToSchema)]
    #[serde(rename_all = "snake_case")]
    pub enum TranscodingProblem {
        /// No edge has a transcoding budget.
        Off = "off",
        /// ffmpeg is not installed.
        FfmpegMissing = "ffmpeg_missing",
        /// No edge has enough of its budget left.
        NoCapacity = "no_capacity",
        /// The owner's quota of transcoded streams is used up.
        Quota = "quota",
        /// ffmpeg exited or produced nothing.
        Failed = "failed",
        /// ffmpeg is slower than real time.
        TooSlow = "too_slow",
    }
}
