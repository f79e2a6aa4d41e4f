//! Pending invitations, and inviting a list of people.

use serde::{Deserialize, Serialize};
use time::OffsetDateTime;

/// An invitation that has not been accepted.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, utoipa::ToSchema)]
pub struct Invitation {
    /// Absent once its link has expired.
    #[serde(default, with = "time::serde::rfc3339::option", skip_serializing_if = "Option::is_none")]
    pub expires_at: Option<OffsetDateTime>,
    /// Its message waits to be sent.
    pub mail_queued: bool,
    /// Why the latest attempt to mail it failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mail_error: Option<String>,
}

/// The response to `POST /v1/users:import`.
#[derive(Debug, Clone, Default, Serialize, Deserialize, utoipa::ToSchema)]
pub struct UserImport {
    pub rows: Vec<InvitedRow>,
    /// The new links are being mailed.
    pub mail_queued: bool,
}

/// One person of a list.
#[derive(Clone, Serialize, Deserialize, utoipa::ToSchema)]
pub struct InvitedRow {
    /// Counted from 1.
    pub line: u64,
    /// Empty if the row is invalid.
    pub email: String,
    /// Empty if the row is invalid.
    pub display_name: String,
    pub outcome: InviteOutcome,
    /// Why the row is invalid.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
    /// The link that sets the new account's password. It is returned only once.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub url: Option<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, utoipa::ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum InviteOutcome {
    New,
    /// An account or an earlier row has this email.
    Exists,
    Invalid,
}

hide!(InvitedRow);
