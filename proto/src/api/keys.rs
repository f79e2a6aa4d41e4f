//! Stream keys.

use serde::{Deserialize, Serialize};
use time::OffsetDateTime;
use uuid::Uuid;

/// `POST /v1/streams/{id}/keys`.
#[derive(Debug, Clone, Serialize, Deserialize, utoipa::ToSchema)]
#[serde(deny_unknown_fields)]
pub struct CreateKey {
    /// A name such as `Office encoder`, 1 to 60 characters.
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
    /// Whether an encoder is publishing with it.
    pub in_use: bool,
    /// When it was last used to publish. Absent if it never was.
    #[serde(default, with = "time::serde::rfc3339::option", skip_serializing_if = "Option::is_none")]
    pub last_used_at: Option<OffsetDateTime>,
}

/// The response to `POST .../keys`: the only time the key itself is shown.
#[derive(Clone, Serialize, Deserialize, utoipa::ToSchema)]
pub struct NewKey {
    /// The key.
    pub stream_key: String,
    /// The key's metadata.
    #[serde(flatten)]
    pub info: KeyInfo,
}

/// `POST /v1/streams/{id}:rotate-key`.
#[derive(Debug, Clone, Default, Serialize, Deserialize, utoipa::ToSchema)]
#[serde(deny_unknown_fields)]
pub struct RotateKey {
    /// How long the old key stays valid, 0 to 604800 seconds. The default, 0, disconnects the encoders of every replaced key.
    #[serde(default)]
    #[schema(maximum = 604_800)]
    pub overlap_seconds: u32,
}

/// The response to `:rotate-key`.
#[derive(Clone, Serialize, Deserialize, utoipa::ToSchema)]
pub struct RotatedKey {
    /// The new key. It is returned only once.
    pub stream_key: String,
    /// When the old key expires.
    #[serde(with = "time::serde::rfc3339")]
    pub previous_valid_until: OffsetDateTime,
}

hide!(NewKey, RotatedKey);
