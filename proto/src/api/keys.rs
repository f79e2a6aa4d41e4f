//! Stream keys.

use serde::{Deserialize, Serialize};
use time::OffsetDateTime;
use uuid::Uuid;

/// `POST /v1/streams/{id}/keys`.
#[derive(Debug, Clone, Serialize, Deserialize, utoipa::ToSchema)]
#[serde(deny_unknown_fields)]
pub struct CreateKey {
    /// What uses it, as `Office encoder`; 1 to 60 characters.
    #[schema(min_length = 1, max_length = 60)]
    pub name: String,
}

/// A valid stream key as listed.
#[derive(Debug, Clone, Serialize, Deserialize, utoipa::ToSchema)]
pub struct KeyInfo {
    #[schema(value_type = String)]
    pub id: Uuid,
    /// Absent for the main key, which `:rotate-key` replaces, and for those it replaced.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    #[serde(with = "time::serde::rfc3339")]
    pub created_at: OffsetDateTime,
    /// When a replaced key expires. An expired key is listed while an encoder that connected with it is on air.
    #[serde(default, with = "time::serde::rfc3339::option", skip_serializing_if = "Option::is_none")]
    pub expires_at: Option<OffsetDateTime>,
    /// Whether somebody publishes with it now.
    pub in_use: bool,
    /// When somebody last published with it; absent if nobody has.
    #[serde(default, with = "time::serde::rfc3339::option", skip_serializing_if = "Option::is_none")]
    pub last_used_at: Option<OffsetDateTime>,
}

/// Answer of `POST .../keys`: the only time the key itself is shown.
#[derive(Clone, Serialize, Deserialize, utoipa::ToSchema)]
pub struct NewKey {
    /// The key.
    pub stream_key: String,
    /// What is listed of it.
    #[serde(flatten)]
    pub info: KeyInfo,
}

/// `POST /v1/streams/{id}:rotate-key`.
#[derive(Debug, Clone, Default, Serialize, Deserialize, utoipa::ToSchema)]
#[serde(deny_unknown_fields)]
pub struct RotateKey {
    /// Seconds for which the old key goes on working, 0 to 604800; 0 when absent, which disconnects the encoders of every replaced key.
    #[serde(default)]
    #[schema(maximum = 604_800)]
    pub overlap_seconds: u32,
}

/// Answer of `:rotate-key`.
#[derive(Clone, Serialize, Deserialize, utoipa::ToSchema)]
pub struct RotatedKey {
    /// The new key, shown only now.
    pub stream_key: String,
    /// When the old key ends.
    #[serde(with = "time::serde::rfc3339")]
    pub previous_valid_until: OffsetDateTime,
}

hide!(NewKey, RotatedKey);
