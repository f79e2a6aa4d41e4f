//! Who runs a stream, who may watch it, and its replay (docs/access.md).

use crate::ids::{RecordingId, UserId};
use serde::{Deserialize, Serialize};
use time::OffsetDateTime;

/// The accounts that may watch a private stream. Matching one field is enough.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, utoipa::ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct Audience {
    /// Every account, except those that registered themselves.
    pub signed_in: bool,
    /// Up to 50 SSO groups, as the provider names them.
    pub groups: Vec<String>,
    /// Up to 300 email addresses.
    pub users: Vec<String>,
}

/// A manager or a blocked viewer.
#[derive(Debug, Clone, Serialize, Deserialize, utoipa::ToSchema)]
pub struct Person {
    pub id: UserId,
    /// Present only for a manager.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub email: Option<String>,
    pub display_name: String,
    /// When the account was put on this list.
    #[serde(with = "time::serde::rfc3339")]
    pub added_at: OffsetDateTime,
    /// A manager who has not accepted yet.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub pending: bool,
}

/// `POST /v1/streams/{stream}/managers` and `POST /v1/streams/{stream}:transfer`.
#[derive(Debug, Clone, Serialize, Deserialize, utoipa::ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Colleague {
    /// The email of an enabled account that is not limited to watching.
    pub email: String,
}

/// `POST /v1/streams/{stream}/tokens:revoke`.
#[derive(Debug, Clone, Serialize, Deserialize, utoipa::ToSchema)]
#[serde(deny_unknown_fields)]
pub struct RevokeViewer {
    /// As in sessions, views and attendance.
    pub viewer_id: String,
}

/// The response to a revocation of several tokens.
#[derive(Debug, Clone, Copy, Serialize, Deserialize, utoipa::ToSchema)]
pub struct RevokedTokens {
    /// How many tokens were revoked.
    pub revoked: u64,
}

/// `PUT /v1/streams/{stream}/replay`.
#[derive(Debug, Clone, Copy, Serialize, Deserialize, utoipa::ToSchema)]
#[serde(deny_unknown_fields)]
pub struct PublishReplay {
    /// A recording of this stream that is ready.
    pub recording: RecordingId,
    /// A later recording in which the replay ends. Those in between are published whole.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_recording: Option<RecordingId>,
    /// Where the replay starts in the recording.
    #[serde(default)]
    pub from_ms: u64,
    /// Where it ends in its last recording. Default: at that recording's end.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub to_ms: Option<u64>,
    /// Default: `audience` if the stream is private, and otherwise `everyone`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub published_for: Option<PublishedFor>,
}

crate::labels! {
    /// Who may play a replay.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, utoipa::ToSchema)]
    #[serde(rename_all = "snake_case")]
    pub enum PublishedFor {
        /// The stream's audience and the holders of its tokens, even if the stream is public.
        Audience = "audience",
        /// Whoever may watch the stream.
        Everyone = "everyone",
    }
}

/// The part of a recording that viewers get, as offsets from its start.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash, Serialize, Deserialize, utoipa::ToSchema)]
pub struct Trim {
    pub from_ms: u64,
    /// Absent for the recording's end.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub to_ms: Option<u64>,
}
