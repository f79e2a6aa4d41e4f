//! Who watched a stream, with one row per person.

use serde::{Deserialize, Serialize};
use time::OffsetDateTime;

/// One person's attendance. Time in several tabs or on several devices at once counts once.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, utoipa::ToSchema)]
pub struct Attendee {
    /// The `viewer_id` of the person's tokens.
    pub viewer_id: String,
    /// The name of the person's account. Absent for other viewers, and once the account is deleted.
    pub name: Option<String>,
    /// The email of that account.
    pub email: Option<String>,
    /// Time watched during broadcasts, including rewinding.
    pub live_seconds: u64,
    /// Time spent watching finished recordings.
    pub replay_seconds: u64,
    #[serde(with = "time::serde::rfc3339")]
    pub first_seen_at: OffsetDateTime,
    #[serde(with = "time::serde::rfc3339")]
    pub last_seen_at: OffsetDateTime,
}

/// `POST /v1/streams/{stream}/attendance`.
#[derive(Clone, Serialize, Deserialize, utoipa::ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ReportAttendance {
    /// The viewer's play token.
    pub token: String,
    /// What was played within the last hour. Overlapping and repeated spans count once.
    #[schema(max_items = 20)]
    pub spans: Vec<PlayedSpan>,
}

/// A period of uninterrupted playback. It is relative to the request, because the viewer's clock may be wrong.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, utoipa::ToSchema)]
#[serde(deny_unknown_fields)]
pub struct PlayedSpan {
    /// How long ago it started.
    #[schema(maximum = 3_600_000)]
    pub age_ms: u32,
    /// At most `age_ms`.
    pub duration_ms: u32,
    /// Whether a finished recording was playing.
    #[serde(default)]
    pub replay: bool,
}

hide!(ReportAttendance);
