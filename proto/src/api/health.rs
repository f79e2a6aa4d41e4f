//! Stream health: what the encoder sends, and what to change (docs/encoders.md).

use super::{EncoderRole, RenditionInfo, SrtConnection, Standby, Transcoding};
use crate::{SessionId, session::EndReason};
use serde::{Deserialize, Serialize};
use time::OffsetDateTime;

/// `GET /v1/streams/{id}/health`.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, utoipa::ToSchema)]
pub struct StreamHealth {
    pub status: HealthStatus,
    /// Absent when the stream has no video.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub video: Option<VideoTrack>,
    /// Absent when the stream has no audio.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub audio: Option<AudioTrack>,
    /// How often media stopped arriving for more than a second during this broadcast.
    pub stalls: u32,
    /// The most severe first.
    pub warnings: Vec<HealthWarning>,
    /// Present for an SRT publisher.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub srt: Option<SrtConnection>,
    /// Present if the stream is transcoded, or needs to be.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub transcoding: Option<Transcoding>,
    /// The encoder that viewers see; present while the stream is live.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub active_encoder: Option<EncoderRole>,
    /// Present while a second encoder is connected.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub standby: Option<Standby>,
}

crate::labels! {
    /// The summary of a stream's health.
    #[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, utoipa::ToSchema)]
    #[serde(rename_all = "snake_case")]
    pub enum HealthStatus {
        /// The stream is not live.
        #[default]
        Offline = "offline",
        /// The stream is live and has not been inspected yet.
        Pending = "pending",
        /// No warning is more severe than `info`.
        Good = "good",
        /// The stream plays, but not as well as it could.
        Warning = "warning",
        /// Viewers get no video or no audio.
        Error = "error",
    }
}

crate::labels! {
    /// How much a warning affects viewers.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, utoipa::ToSchema)]
    #[serde(rename_all = "snake_case")]
    pub enum Severity {
        /// It may be intended.
        Info = "info",
        /// Playback is degraded, or fails on some devices.
        Warning = "warning",
        /// A track does not play.
        Error = "error",
    }
}

/// A problem with the encoder's output.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, utoipa::ToSchema)]
pub struct HealthWarning {
    /// A stable code such as `b_frames`. Later versions may add codes.
    pub code: String,
    pub severity: Severity,
    /// What is wrong, in English.
    pub message: String,
    /// What to change, in English.
    pub remedy: String,
}

/// The video that the encoder sends. Values that are not known are absent.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, utoipa::ToSchema)]
pub struct VideoTrack {
    /// For example `H.264`.
    pub codec: String,
    /// For example `High`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub profile: Option<String>,
    /// Pixels.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub width: Option<u32>,
    /// Pixels.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub height: Option<u32>,
    /// Frames per second, measured over the last 5 s.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub frame_rate: Option<f64>,
    /// The longest of the last five keyframe intervals.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub keyframe_interval_ms: Option<u64>,
    pub b_frames: bool,
    /// Kilobits per second over the last 5 s.
    pub kbps: u64,
}

/// The audio that the encoder sends. Values that are not known are absent.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, utoipa::ToSchema)]
pub struct AudioTrack {
    /// For example `AAC`.
    pub codec: String,
    /// For example `LC`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub profile: Option<String>,
    /// Hertz.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sample_rate: Option<u32>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub channels: Option<u8>,
    /// Kilobits per second over the last 5 s.
    pub kbps: u64,
}

/// What a player can expect of a live stream.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, utoipa::ToSchema)]
pub struct LiveMedia {
    /// The stream has playable video.
    pub video: bool,
    /// The stream has playable audio.
    pub audio: bool,
    /// False when WebRTC would damage the video, as with B-frames that cannot be converted. Play HLS instead.
    pub webrtc: bool,
    /// Present if WebRTC needs a converted copy of the video and HLS does not: the audience from which that copy is cheaper. Below it, prefer HLS.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub webrtc_from_viewers: Option<u32>,
    /// The encoder sends video that browsers cannot play.
    pub unplayable_video: bool,
    /// The encoder sends audio that browsers cannot play.
    pub unplayable_audio: bool,
    /// The video carries CEA-608 captions.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub captions: bool,
    /// The qualities that a WHEP viewer can choose, largest first. Absent if there is only the source.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub renditions: Vec<RenditionInfo>,
    /// The audio tracks that a viewer can choose. Absent unless there are several.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub audio_tracks: Vec<AudioChoice>,
    /// The video's codec as in RFC 6381, if HLS carries it unchanged and it is not H.264.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub original_codec: Option<String>,
    /// Some browsers cannot play the original H.264 by HLS, and a converted copy is on offer.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub hls_needs_copy: bool,
}

/// One of a stream's audio tracks.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, utoipa::ToSchema)]
pub struct AudioChoice {
    /// The value of `audio=` that selects it. Viewers get track 0 by default.
    pub index: u8,
    /// A BCP 47 tag such as `de`, if the encoder has named one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub language: Option<String>,
}

/// How a stream's last broadcast ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, utoipa::ToSchema)]
pub struct BroadcastEnd {
    #[serde(with = "time::serde::rfc3339")]
    pub at: OffsetDateTime,
    pub reason: EndReason,
}

/// The result of inspecting one publisher. Edges send lists of these to `POST /internal/v1/health`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct HealthReport {
    pub session: SessionId,
    pub health: StreamHealth,
    pub media: LiveMedia,
}

impl HealthReport {
    /// The maximum number of reports in one request.
    pub const BATCH_MAX: usize = 128;
}
