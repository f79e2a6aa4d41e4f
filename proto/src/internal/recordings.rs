//! What edges and control-api exchange about recordings.

use crate::{
    access::Interval,
    api::{StorageProblem, Trim},
    fleet::Placement,
    ids::{EdgeId, RecordingId, SessionId, StreamId, TokenId},
};
use serde::{Deserialize, Serialize};

/// `POST` asks an edge to write a segment to its store and read it back. The response is its `Option<StorageProblem>`.
pub const STORE_PROBE_PATH: &str = "/internal/v1/store-probe";

/// The part `recordings` of a [`WorkRequest`](super::WorkRequest): reports progress, renews the edge's leases and asks for more work. The response is a [`RecordingsResponse`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordingsRequest {
    pub edge: EdgeId,
    /// How many new recordings it wants, so that other edges get some too.
    pub room: u64,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub finished: Vec<FinishedRecording>,
    /// Those whose files it deleted.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub deleted: Vec<RecordingId>,
    pub status: RecorderStatus,
}

/// An edge's capacity, spool and view of the store.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecorderStatus {
    /// How many more recordings it takes with this request if no other edge does.
    pub capacity: u64,
    /// How many more deletions it takes.
    pub delete_room: u64,
    /// It is shutting down and gives up its leases.
    pub leaving: bool,
    /// It is about to exit, and takes the recordings of the streams in `checks` from any other edge, which may be exiting too.
    pub rescuing: bool,
    /// The SHA-256 of the marker that identifies its store, once read.
    pub marker: Option<String>,
    /// Its folder has been the cluster's store. If the marker differs, it can spool recordings until the mount is back.
    pub awaits_mount: bool,
    pub problem: Option<StorageProblem>,
    pub segments_waiting: u64,
    pub free_bytes: u64,
    /// The free space of a folder store, less `RECORDINGS_MIN_FREE_MB`.
    pub store_room_bytes: Option<u64>,
    pub batches: Vec<BatchReport>,
    pub checks: Vec<PublisherCheck>,
    pub spans: Vec<StoredSpan>,
    pub held: Vec<HeldStart>,
}

/// A publisher whose first segments the edge keeps in memory, in case a recording needs them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HeldStart {
    pub stream: StreamId,
    pub session: SessionId,
    /// The live window is about to drop them, so this edge must get the stream's recording.
    pub is_only_copy: bool,
}

/// Continuous media in the store, in Unix milliseconds. It is reported again when it grows.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredSpan {
    pub recording: RecordingId,
    pub from_ms: u64,
    pub until_ms: u64,
}

/// How the segments of one of the edge's publishers compare with what it sent. Times are Unix milliseconds.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PublisherCheck {
    pub stream: StreamId,
    pub session: SessionId,
    /// Every frame that arrived earlier is in a segment, or known to be lost.
    pub checked_ms: u64,
    /// When the newest frame of each track arrived that a segment has.
    pub audio_ms: Option<u64>,
    pub video_ms: Option<u64>,
    /// The date of its newest segment.
    pub segment_ms: Option<u64>,
    pub holes: Vec<MediaHole>,
    /// The publisher has left, and this is the last report.
    pub closed: bool,
    /// The previous publisher, if this one's segments have continued at its last frame.
    pub continues: Option<SessionId>,
}

/// Consecutive frames of one track that no segment has, by when the first and the last arrived.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct MediaHole {
    pub video: bool,
    pub from_ms: u64,
    pub until_ms: u64,
}

/// The state of a batch: what one edge captured of a recording without interruption.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct BatchReport {
    pub recording: RecordingId,
    pub batch: u32,
    pub bytes: u64,
    /// Segments that are overdue in the spool.
    pub backlog: u64,
    /// The newest publish that was captured to its end.
    pub captured_epoch: u64,
    /// Capturing stopped for lack of disk space.
    pub disk_full: bool,
    /// Segments were uploaded after the edge lost the lease, so a completed playlist may lack them.
    pub late: bool,
    /// Nothing more will be uploaded.
    pub closed: bool,
    /// Asks for a rollover: the date of the segment that is to start the next recording.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cut_ms: Option<u64>,
}

/// What a complete recording holds.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct FinishedRecording {
    pub id: RecordingId,
    pub duration_ms: u64,
    pub bytes: u64,
    pub gaps: u64,
    /// [`WorkDetails::revision`] before the edge read the store.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub revision: Option<u64>,
    /// The dates of its first and last segment, in Unix milliseconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub dates_ms: Option<(u64, u64)>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordingsResponse {
    pub work: Vec<RecordingWork>,
    /// Reported recordings that were deleted.
    pub discard: Vec<RecordingId>,
    /// The SHA-256 of the cluster's marker, once an edge has reported one.
    pub marker: Option<String>,
    /// The edge's marker is not the cluster's.
    pub wrong_store: bool,
    /// Those of [`RecorderStatus::held`] that the edge must go on keeping, because their recording has not begun.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub awaited: Vec<SessionId>,
}

/// A recording that is the edge's for [`super::RECORDING_LEASE_SECONDS`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordingWork {
    pub id: RecordingId,
    pub stream: StreamId,
    /// Grows with every edge that takes it.
    pub turn: u64,
    pub task: RecordingTask,
    pub details: WorkDetails,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct WorkDetails {
    /// When the recording began, in Unix milliseconds.
    pub started_ms: u64,
    /// When the recording was stopped, in Unix milliseconds. Absent while it runs, and if a quota or a full disk stopped it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stopped_ms: Option<u64>,
    /// Increases when segments reach the store late.
    pub revision: u64,
    /// Uploads or a [`PublisherCheck`] are pending, so it must not be completed or deleted yet.
    pub hold: bool,
    /// A publish that ended lately, whose last segments no edge has captured.
    pub ended: Option<EndedPublish>,
    pub bounds: RecordingBounds,
}

/// Where a recording starts and ends, besides its start and stop. Times are Unix milliseconds.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordingBounds {
    /// Media that was received earlier must not be recorded.
    pub not_before_ms: u64,
    /// A rollover started it, so its first segment has exactly the date of its start.
    pub continues: bool,
    /// When its own rollover is due.
    pub rollover_ms: Option<u64>,
    /// The recording that has the segments from its stop on.
    pub next: Option<RecordingId>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct EndedPublish {
    pub placement: Placement,
    /// Unix milliseconds.
    pub ended_ms: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RecordingTask {
    /// Save the stream's segments.
    Record,
    /// Save the last segments and complete the playlist.
    Finish,
    /// Delete its files.
    Delete,
}

/// `POST /internal/v1/recordings:access`. The response is a [`RecordingAccess`], also for an unknown recording.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct RecordingAccessRequest {
    pub stream: StreamId,
    pub recording: RecordingId,
    pub token: Option<TokenId>,
}

/// What the access rule gives the caller of a recording.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordingAccess {
    /// It belongs to this stream, and is not hidden from the caller.
    pub exists: bool,
    /// The caller has no token, and needs one. The other fields are those for a play token.
    pub private: bool,
    /// Unlike Redis, this also covers expired tokens.
    pub token_revoked: bool,
    pub duration_seconds: Option<u64>,
    /// The only part that the caller may play.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub trim: Option<Trim>,
    /// The caller may play only the media with these dates, within `trim`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub interval: Option<Interval>,
    /// Changes with its uploaded captions. Zero if it never had any.
    pub captions_revision: u64,
}

/// `POST /internal/v1/recordings:captions`. The response is [`CaptionUploads`].
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct CaptionsRequest {
    pub recording: RecordingId,
    pub language: Option<String>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CaptionUploads {
    pub languages: Vec<String>,
    /// Those of the requested language, in order of their start. Times are positions in the untrimmed recording.
    pub captions: Vec<crate::api::Caption>,
}

/// A shorter page of [`TimelineEntry`] is the last.
pub const TIMELINE_PAGE_LEN: usize = 32;
/// Stands for all recordings of a stream in [`crate::viewer::playback_id`].
pub const ALL_RECORDINGS: RecordingId = RecordingId::from_bytes([0; 16]);
/// Stands for the recordings of a clip in [`crate::viewer::playback_id`].
pub const CLIP_RECORDINGS: RecordingId = RecordingId::from_bytes([0xff; 16]);

/// `POST /internal/v1/recordings:timeline`. The response is a page of [`TimelineEntry`], oldest first, not filtered by access rights.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct TimelineRequest {
    pub stream: StreamId,
    /// Recordings that stopped earlier are left out.
    pub from_ms: u64,
}

/// Times are Unix milliseconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct TimelineEntry {
    pub id: RecordingId,
    pub started_ms: u64,
    pub stopped_ms: Option<u64>,
    /// No media of it is later. Absent until it is complete.
    pub until_ms: Option<u64>,
}

/// `POST /internal/v1/recordings:list`. The response is the next page of [`InventoryEntry`] by id; the last page is empty.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct InventoryRequest {
    pub after: Option<RecordingId>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct InventoryEntry {
    pub id: RecordingId,
    pub stream: StreamId,
    /// The store must have all its files.
    pub ready: bool,
}
