//! Recordings of streams.

mod timeline;

pub use timeline::*;

use super::{PublishedFor, Trim};
use crate::ids::{EdgeId, RecordingId, StreamId};
use serde::{Deserialize, Serialize};
use time::OffsetDateTime;

/// The state of a recording.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, utoipa::ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum RecordingState {
    /// It is in progress.
    Recording,
    /// It was stopped; its last segments are being saved.
    Saving,
    /// It is complete.
    Ready,
    /// It ended without any media. Only its owner and administrators see it.
    Failed,
}

/// Why a recording stopped early, failed or lacks a track.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, utoipa::ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum RecordingProblem {
    /// The account reached its limit of stored bytes.
    QuotaExceeded,
    /// The disk of the spool or the store was nearly full.
    DiskFull,
    /// No segment was captured.
    NoMedia,
    /// Segments were captured, but none reached the store.
    SegmentsLost,
    /// The publisher sent video, but the recording has none.
    VideoMissing,
    /// The publisher sent audio, but the recording has none.
    AudioMissing,
}

/// A recording.
#[derive(Debug, Clone, Serialize, Deserialize, utoipa::ToSchema)]
pub struct Recording {
    /// Its id.
    pub id: RecordingId,
    /// The recorded stream.
    pub stream: StreamId,
    /// The stream's title when it began, or what it was renamed to.
    pub title: String,
    pub state: RecordingState,
    /// It needs a play token even while its stream is public. Set if the stream was private while it was recorded.
    #[serde(default)]
    #[schema(required)]
    pub private: bool,
    /// Its stream is private, so it needs a play token even if `private` is false.
    #[serde(default)]
    pub stream_private: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub problem: Option<RecordingProblem>,
    /// When it began.
    #[serde(with = "time::serde::rfc3339")]
    pub started_at: OffsetDateTime,
    /// When the first recording of its series began. A series continues through rollovers, a full disk and an exhausted quota.
    #[serde(default, with = "time::serde::rfc3339::option", skip_serializing_if = "Option::is_none")]
    pub series_started_at: Option<OffsetDateTime>,
    /// The date of its first stored segment. Absent for recordings of versions before 0.4.
    #[serde(default, with = "time::serde::rfc3339::option", skip_serializing_if = "Option::is_none")]
    pub media_from: Option<OffsetDateTime>,
    /// The end of its last stored segment.
    #[serde(default, with = "time::serde::rfc3339::option", skip_serializing_if = "Option::is_none")]
    pub media_to: Option<OffsetDateTime>,
    /// If it is part of a replay of several recordings, the first of them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub part_of: Option<RecordingId>,
    /// The recording that continues it after a rollover.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next: Option<RecordingId>,
    /// Retention never deletes it.
    #[serde(default)]
    pub keep: bool,
    /// Only the stream's managers see it, until it is published.
    #[serde(default)]
    pub draft: bool,
    /// The part that the audience gets.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub trim: Option<Trim>,
    /// Present if it is published as a replay, which exempts it from retention.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub published_for: Option<PublishedFor>,
    /// When retention hid it. Present only in the list of expired recordings.
    #[serde(default, with = "time::serde::rfc3339::option", skip_serializing_if = "Option::is_none")]
    pub expired_at: Option<OffsetDateTime>,
    /// When its grace period ends. It is erased sooner if the space is needed.
    #[serde(default, with = "time::serde::rfc3339::option", skip_serializing_if = "Option::is_none")]
    pub erase_at: Option<OffsetDateTime>,
    /// Its length in milliseconds, once it is ready.
    pub duration_ms: u64,
    /// Its size so far.
    pub bytes: u64,
    /// Places where it lacks more than 0.5 s of a track that the publisher sent, including its start and end, once it is ready.
    pub gaps: u64,
    /// Its HLS playlist. A private stream or recording also needs `?token=` or a bearer token.
    pub hls: String,
    /// The whole recording as an MP4 download. It needs the same authorization as `hls`.
    pub mp4: String,
    /// A JPEG of the frame at `?at=`, in seconds. It needs the same authorization as `hls`.
    pub picture: String,
}

/// `PATCH /v1/streams/{stream}/recordings/{recording}`.
#[derive(Debug, Clone, Serialize, Deserialize, utoipa::ToSchema)]
#[serde(deny_unknown_fields)]
pub struct UpdateRecording {
    /// 1 to 120 characters.
    #[schema(min_length = 1, max_length = 120)]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub title: Option<String>,
    /// `false` publishes it: whoever may play the stream may then play it. `true` also withdraws a replay.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub private: Option<bool>,
    /// `true` exempts it from retention.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub keep: Option<bool>,
}

/// Plain text, and when it is shown.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Caption {
    pub start_ms: u64,
    pub end_ms: u64,
    pub text: String,
}

/// The most caption languages that a stream lists, and that can be uploaded for a recording.
pub const CAPTION_LANGUAGES_MAX: usize = 32;

/// `PUT /v1/streams/{stream}/recordings/{recording}/captions/{language}`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, utoipa::ToSchema)]
pub struct UploadedCaptions {
    /// The language, as a canonical BCP 47 tag.
    pub language: String,
    /// How many captions the file has.
    pub captions: u64,
}

/// `GET /v1/recordings/storage`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, utoipa::ToSchema)]
pub struct RecordingStorage {
    /// The edges with a store that reported in the last 15 s.
    pub edges: Vec<EdgeStorage>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub disk: Option<DiskForecast>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expiry_paused: Option<ExpiryPause>,
}

/// `POST /v1/recordings/storage:adopt`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, utoipa::ToSchema)]
#[serde(deny_unknown_fields)]
pub struct AdoptStore {
    /// The edge whose store becomes the cluster's.
    pub edge: EdgeId,
}

/// The spool and the store as one edge sees them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, utoipa::ToSchema)]
pub struct EdgeStorage {
    pub edge: EdgeId,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub problem: Option<StorageProblem>,
    /// Segments in its spool.
    pub segments_waiting: u64,
    /// Free space on the disk of the spool or of a folder store, whichever has less.
    pub free_bytes: u64,
    /// With `probe=true`: the edge has responded, and `problem` includes the result.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub probed: bool,
}

crate::labels! {
    /// What is wrong with an edge's spool or store.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, utoipa::ToSchema)]
    #[serde(rename_all = "snake_case")]
    pub enum StorageProblem {
        /// The store cannot be read, written or listed.
        StoreUnavailable = "store_unavailable",
        /// It is not the cluster's store: it is not mounted, or is another one.
        StoreNotShared = "store_not_shared",
        /// The store refuses deletions.
        DeleteDenied = "delete_denied",
        /// `RECORDINGS_SPOOL` cannot be written.
        SpoolUnwritable = "spool_unwritable",
        /// Less than `RECORDINGS_MIN_FREE_MB` is free.
        DiskFull = "disk_full",
    }
}
