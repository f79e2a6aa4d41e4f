//! Other platforms that a stream is sent to.

use super::HealthWarning;
use serde::{Deserialize, Serialize};
use time::OffsetDateTime;
use uuid::Uuid;

/// The state of an output.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, utoipa::ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum OutputState {
    /// It is disabled, or the stream is not live.
    Off,
    Connecting,
    Live,
    /// It will be retried; `error` gives the cause.
    Failed,
}

/// An output of a stream.
#[derive(Debug, Clone, Serialize, Deserialize, utoipa::ToSchema)]
pub struct Output {
    #[schema(value_type = String)]
    pub id: Uuid,
    pub name: String,
    /// The platform's server.
    pub url: String,
    pub enabled: bool,
    /// The minimum SRT latency, if it was set.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub latency_ms: Option<u32>,
    pub state: OutputState,
    /// The cause of its latest failure.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
    /// What platforms may object to in the stream of a running RTMP output. Only in the list of outputs.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<HealthWarning>,
    /// The outgoing bitrate in kbit/s.
    pub kbps: u64,
    #[serde(with = "time::serde::rfc3339")]
    pub created_at: OffsetDateTime,
}

/// `POST /v1/streams/{stream}/outputs`.
#[derive(Clone, Serialize, Deserialize, utoipa::ToSchema)]
#[serde(deny_unknown_fields)]
pub struct CreateOutput {
    /// 1 to 60 characters.
    #[schema(min_length = 1, max_length = 60)]
    pub name: String,
    /// The platform's server: `rtmp://`, `rtmps://` or `srt://`, at most 500 characters.
    #[schema(max_length = 500)]
    pub url: String,
    /// The platform's stream key, or the stream ID of SRT, which may be empty. It is never shown again.
    #[schema(max_length = 500)]
    pub stream_key: String,
    /// Encrypts SRT: 10 to 79 characters. It is never shown again.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(min_length = 10, max_length = 79)]
    pub passphrase: Option<String>,
    /// The minimum SRT latency, 20 to 8,000; by default 120. Use at least four times the round trip. RTMP ignores it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(minimum = 20, maximum = 8000)]
    pub latency_ms: Option<u32>,
}

/// `PATCH /v1/streams/{stream}/outputs/{output}`. Absent fields stay unchanged.
#[derive(Clone, Default, Serialize, Deserialize, utoipa::ToSchema)]
#[serde(deny_unknown_fields)]
pub struct UpdateOutput {
    /// Whether the stream is sent there while it is live.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub enabled: Option<bool>,
    /// 1 to 60 characters.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// The platform's server. Stored secrets are never sent to another server, so a new one needs them again.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub url: Option<String>,
    /// The platform's stream key, or the SRT stream ID.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stream_key: Option<String>,
    /// The SRT passphrase; an empty string removes it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub passphrase: Option<String>,
    /// The minimum SRT latency, 20 to 8,000.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(minimum = 20, maximum = 8000)]
    pub latency_ms: Option<u32>,
}

hide!(CreateOutput, UpdateOutput);
