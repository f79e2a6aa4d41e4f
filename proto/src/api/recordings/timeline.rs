//! A stream's recordings by clock time, and their retention.

use crate::ids::RecordingId;
use serde::{Deserialize, Serialize};
use time::OffsetDateTime;

/// A longer pause between two segments is a gap in the timeline.
pub const TIMELINE_GAP_MS: u64 = 1_000;

/// `GET /v1/streams/{stream}/timeline`.
#[derive(Debug, Clone, Serialize, Deserialize, utoipa::ToSchema)]
pub struct Timeline {
    #[serde(with = "time::serde::rfc3339")]
    pub from: OffsetDateTime,
    #[serde(with = "time::serde::rfc3339")]
    pub to: OffsetDateTime,
    /// The server's clock.
    #[serde(with = "time::serde::rfc3339")]
    pub now: OffsetDateTime,
    /// The start of the oldest recording that the caller may play, whatever the range.
    #[serde(default, with = "time::serde::rfc3339::option", skip_serializing_if = "Option::is_none")]
    pub oldest: Option<OffsetDateTime>,
    /// Oldest first. The first and the last can extend beyond the range.
    pub spans: Vec<TimelineSpan>,
    /// The parts of the range between `oldest` and `now` that have no media. Empty unless the caller manages the stream.
    pub gaps: Vec<TimelineGap>,
    /// The HLS playlist of a range. Add `?from=&to=`.
    pub hls: String,
    /// The MP4 of a range. Add `?from=&to=`.
    pub mp4: String,
    /// A JPEG. Add `?at=`.
    pub picture: String,
}

/// Continuous media of one recording.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, utoipa::ToSchema)]
pub struct TimelineSpan {
    pub recording: RecordingId,
    #[serde(with = "time::serde::rfc3339")]
    pub from: OffsetDateTime,
    #[serde(with = "time::serde::rfc3339")]
    pub to: OffsetDateTime,
    /// It needs a play token even while its stream is public.
    pub private: bool,
    /// It is the last span of the running recording.
    pub growing: bool,
}

/// A time without media.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, utoipa::ToSchema)]
pub struct TimelineGap {
    #[serde(with = "time::serde::rfc3339")]
    pub from: OffsetDateTime,
    #[serde(with = "time::serde::rfc3339")]
    pub to: OffsetDateTime,
    pub reason: GapReason,
}

/// Why a time has no media.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, utoipa::ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum GapReason {
    /// The stream had no publisher.
    Offline,
    /// Somebody stopped the recording.
    Stopped,
    /// The disk of the spool or the store was nearly full.
    DiskFull,
    /// The account had reached its limit of stored bytes.
    QuotaExceeded,
    /// The stream was live, but its media was not recorded, is not uploaded yet, or was deleted.
    Missing,
}

/// `PUT /v1/streams/{stream}/retention`. Kept recordings and published replays are exempt from both limits.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, utoipa::ToSchema)]
#[serde(deny_unknown_fields)]
pub struct PutRetention {
    /// A recording expires this many days after it was completed. Default: `RECORDING_DAYS`.
    #[schema(minimum = 1, maximum = 36_500)]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub days: Option<u32>,
    /// A recording expires once the newer ones reach this size. Default: no limit.
    #[schema(minimum = 1)]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub max_bytes: Option<u64>,
}

/// How long a stream's recordings are stored, and the space that they take.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, utoipa::ToSchema)]
pub struct Retention {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub days: Option<u32>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub max_bytes: Option<u64>,
    /// `RECORDING_DAYS`, which applies if `days` is absent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub default_days: Option<u32>,
    /// `RECORDING_GRACE_HOURS`: how long an expired recording can be restored.
    #[serde(default)]
    pub grace_hours: u32,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expiry_paused: Option<ExpiryPause>,
    /// Without expired recordings.
    pub stored_bytes: u64,
    /// The part of `stored_bytes` that retention never deletes.
    pub kept_bytes: u64,
    /// The average of the last 7 days.
    pub bytes_per_day: u64,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub paused: Option<RecordingPause>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub disk: Option<DiskForecast>,
}

/// No recording expires, and no grace period ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, utoipa::ToSchema)]
pub struct ExpiryPause {
    pub reason: ExpiryPauseReason,
    /// Absent for `clock`.
    #[serde(default, with = "time::serde::rfc3339::option", skip_serializing_if = "Option::is_none")]
    pub since: Option<OffsetDateTime>,
}

crate::labels! {
    #[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, utoipa::ToSchema)]
    #[serde(rename_all = "snake_case")]
    pub enum ExpiryPauseReason {
        /// The database was restored from a backup. An administrator resumes expiry.
        Restored = "restored",
        /// Over a day has passed since the last check, or time went back. It also ends after the grace period.
        TimeJump = "time_jump",
        /// PostgreSQL's clock disagrees with the cluster's. It ends when they agree.
        Clock = "clock",
    }
}

impl ExpiryPauseReason {
    /// What happened, for an operator.
    pub const fn cause(self) -> &'static str {
        match self {
            Self::Restored => "expiry of recordings is paused after a restore",
            Self::TimeJump => "expiry of recordings is paused, because time has jumped since the last check",
            Self::Clock => "expiry of recordings is paused, because PostgreSQL's clock disagrees with the cluster's",
        }
    }

    pub const fn remedy(self) -> &'static str {
        match self {
            Self::Restored => "check their limits and which to keep, then run `keystone recordings resume-expiry`",
            Self::TimeJump => "if the clock and the database are current, run `keystone recordings resume-expiry`",
            Self::Clock => "correct the clock; if expiry is still paused then, run `keystone recordings resume-expiry`",
        }
    }
}

/// The action and target of the audit entry that `keystone restore` writes. It pauses expiry, also if the backup has the schema of an earlier version.
pub const RESTORE_ACTION: &str = "recordings.restore_backup";
pub const EXPIRY_TARGET: (&str, &str) = ("recordings", "expiry");

/// The stream is live, and its recording has stopped.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, utoipa::ToSchema)]
pub struct RecordingPause {
    pub reason: GapReason,
    #[serde(with = "time::serde::rfc3339")]
    pub since: OffsetDateTime,
}

/// A forecast for all streams, in whole days. Absent for a bucket, and if nothing was recorded in the last 7 days.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, utoipa::ToSchema)]
pub struct DiskForecast {
    /// How many days of recordings fit on the disk.
    pub days_held: u64,
    /// Absent if retention keeps the disk from filling.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub days_until_full: Option<u64>,
}
