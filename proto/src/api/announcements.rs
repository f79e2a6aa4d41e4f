//! Mail to a stream's audience (docs/company-login.md).

use serde::{Deserialize, Serialize};
use time::OffsetDateTime;

crate::labels! {
    /// What the audience is told.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, utoipa::ToSchema)]
    #[serde(rename_all = "snake_case")]
    pub enum AnnouncementKind {
        /// The title, summary and link, with a calendar file if the stream is scheduled.
        Invitation = "invitation",
        /// The replay is published.
        Replay = "replay",
    }
}

/// `POST /v1/streams/{stream}/announcements`.
#[derive(Debug, Clone, Copy, Serialize, Deserialize, utoipa::ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Announce {
    pub kind: AnnouncementKind,
}

/// One message to the whole audience.
#[derive(Debug, Clone, Copy, Serialize, Deserialize, utoipa::ToSchema)]
pub struct Announcement {
    pub kind: AnnouncementKind,
    #[serde(with = "time::serde::rfc3339")]
    pub created_at: OffsetDateTime,
    pub recipients: u64,
    /// Copies that the mail server has not accepted yet.
    pub queued: u64,
    /// Copies that it refused, or did not accept within a day.
    pub failed: u64,
}

/// `GET /v1/streams/{stream}/announcements`.
#[derive(Debug, Clone, Serialize, Deserialize, utoipa::ToSchema)]
pub struct Announcements {
    /// How many people a message would go to now.
    pub recipients: u64,
    /// The latest of each kind.
    pub latest: Vec<Announcement>,
}
