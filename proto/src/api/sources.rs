//! Cameras, other servers and recordings that an edge pulls and publishes as a stream.

use super::EncoderRole;
use crate::ids::{EdgeId, RecordingId, StreamId};
use serde::{Deserialize, Serialize};
use time::OffsetDateTime;

crate::labels! {
    #[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, utoipa::ToSchema)]
    #[serde(rename_all = "snake_case")]
    pub enum SourceMode {
        #[default]
        Always = "always",
        /// From the first viewer until 30 s after the last.
        OnDemand = "on_demand",
    }
}

crate::labels! {
    #[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, utoipa::ToSchema)]
    #[serde(rename_all = "snake_case")]
    pub enum SourceState {
        /// It waits for a viewer or for its start time, or its recordings have been played.
        Idle = "idle",
        /// No edge has taken it yet.
        Waiting = "waiting",
        Connecting = "connecting",
        Live = "live",
        /// It is received, while another encoder is on air.
        Standby = "standby",
        /// It will be retried; `error` gives the cause.
        Failed = "failed",
    }
}

/// `PUT /v1/streams/{stream}/source`, with `url` or `recordings`. Without either, the stored ones stay.
#[derive(Clone, Default, Serialize, Deserialize, utoipa::ToSchema)]
#[serde(deny_unknown_fields)]
pub struct PutSource {
    /// `rtsp://`, `rtsps://`, `srt://`, `rtmp://`, `rtmps://`, `http://`, `https://`, or `udp://` with a multicast group. It may contain credentials.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub url: Option<String>,
    /// The SHA-256 of the only TLS certificate to accept, in hexadecimal. Without `url`, it applies to the stored address; empty removes it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fingerprint: Option<String>,
    /// Up to 100 finished recordings of the stream's owner, in the order to play them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub recordings: Option<Vec<RecordingId>>,
    /// Consent to play those of `recordings` that are private now. A stream that is not private needs it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub allow_private: bool,
    /// When the first recording starts. Default: now.
    #[serde(default, with = "super::timestamp::option", skip_serializing_if = "Option::is_none")]
    pub start_at: Option<OffsetDateTime>,
    /// The recordings start again after the last.
    #[serde(default, rename = "loop")]
    pub repeats: bool,
    #[serde(default)]
    pub mode: SourceMode,
    /// Default: `primary`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub role: Option<EncoderRole>,
    /// Only edges with this `EDGE_ZONE` pull it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub zone: Option<String>,
}

crate::debug_fields!(PutSource { mode, role });

#[derive(Debug, Clone, Serialize, Deserialize, utoipa::ToSchema)]
pub struct Source {
    /// Its scheme, host and port. The rest is never returned, because any of it can be a credential.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub server: Option<String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub recordings: Vec<RecordingId>,
    /// Those of `recordings` that are private, and are played with consent.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub private_recordings: Vec<RecordingId>,
    /// Recordings that were set, but are not played.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub skipped: Vec<SkippedRecording>,
    #[serde(default, with = "time::serde::rfc3339::option", skip_serializing_if = "Option::is_none")]
    pub start_at: Option<OffsetDateTime>,
    #[serde(default, rename = "loop")]
    pub repeats: bool,
    pub mode: SourceMode,
    pub role: EncoderRole,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub zone: Option<String>,
    pub state: SourceState,
    /// Why it has failed or waits, in plain words.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
    /// The edge that pulls it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub edge: Option<EdgeId>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, utoipa::ToSchema)]
pub struct SkippedRecording {
    pub recording: RecordingId,
    /// Absent if it was deleted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub title: Option<String>,
    pub reason: SkipReason,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, utoipa::ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum SkipReason {
    /// It was deleted, or has expired.
    Deleted,
    /// It is closed to the programme's viewers, and has no consent.
    Private,
    /// After a transfer, its stream has another owner than the programme's.
    OtherOwner,
    /// Some or all of its files are missing or damaged. A loop tries it again in every round.
    Unreadable,
}

/// An item of `GET /v1/sources`.
#[derive(Debug, Clone, Serialize, Deserialize, utoipa::ToSchema)]
pub struct SourceSummary {
    pub stream: StreamId,
    /// The stream's title.
    pub title: String,
    /// Its scheme, host and port. Absent if it plays recordings.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub server: Option<String>,
    pub state: SourceState,
    /// Why it is failing. Present if it has failed, or if no edge takes it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
    /// It stands by for an encoder.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub backup: bool,
}

/// `POST /v1/sources:test`. The fields are those of a source.
#[derive(Clone, Serialize, Deserialize, utoipa::ToSchema)]
#[serde(deny_unknown_fields)]
pub struct TestSource {
    pub url: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fingerprint: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub zone: Option<String>,
}

hide!(TestSource);

/// The result of a connection test. It has passed if `failure` is absent.
#[derive(Debug, Clone, Default, Serialize, Deserialize, utoipa::ToSchema)]
pub struct SourceTest {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failure: Option<SourceFailure>,
    /// Absent if the source has only audio.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub video_codec: Option<String>,
    /// The first keyframe as a JPEG, in base64. Absent without video, or if the edge cannot decode it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub jpeg: Option<String>,
}

#[derive(Debug, Clone, Serialize, Deserialize, utoipa::ToSchema)]
pub struct SourceFailure {
    pub step: SourceStep,
    /// The cause, in plain words.
    pub detail: String,
    /// The SHA-256 of a certificate that is not trusted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fingerprint: Option<String>,
}

/// The steps of pulling a source, in order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, utoipa::ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum SourceStep {
    Address,
    Connect,
    Certificate,
    Login,
    Stream,
    Media,
}

/// The response to `POST /v1/sources:import`.
#[derive(Debug, Clone, Serialize, Deserialize, utoipa::ToSchema)]
pub struct SourceImport {
    pub rows: Vec<ImportedRow>,
    /// Headers that name no known column.
    pub ignored_columns: Vec<String>,
}

#[derive(Debug, Clone, Serialize, Deserialize, utoipa::ToSchema)]
pub struct ImportedRow {
    /// Where the row starts in the file, from 1.
    pub line: u64,
    pub title: String,
    pub outcome: ImportOutcome,
    /// The scheme, host and port of its address.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub server: Option<String>,
    /// The stream that was created, or that already has this address.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stream: Option<StreamId>,
    /// That stream's title before the import, if it differs from `title`. Only `rename=true` replaces it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub previous_title: Option<String>,
    /// Why the row is invalid.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
}

crate::labels! {
    #[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, utoipa::ToSchema)]
    #[serde(rename_all = "snake_case")]
    pub enum ImportOutcome {
        /// It was added or, in a dry run, would be.
        New = "new",
        /// One of the account's streams has this address and zone.
        Exists = "exists",
        Invalid = "invalid",
    }
}
