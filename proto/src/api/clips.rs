//! Links to one interval of a stream's recordings.

use super::timestamp;
use crate::ids::TokenId;
use serde::{Deserialize, Serialize};
use time::OffsetDateTime;

/// `POST /v1/streams/{stream}/clips`.
#[derive(Debug, Clone, Serialize, Deserialize, utoipa::ToSchema)]
#[serde(deny_unknown_fields)]
pub struct CreateClip {
    #[serde(with = "timestamp")]
    pub from: OffsetDateTime,
    /// In the past, and at most 25 hours after `from`.
    #[serde(with = "timestamp")]
    pub to: OffsetDateTime,
    /// Shown to whoever opens the link, 1 to 120 characters. Default: the stream's title.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub title: Option<String>,
    /// How long the link lasts, 1 to 31622400 (366 days). Default: 7 days.
    #[schema(minimum = 1, maximum = 31_622_400)]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ttl_seconds: Option<u64>,
}

/// A clip link as listed.
#[derive(Debug, Clone, Serialize, Deserialize, utoipa::ToSchema)]
pub struct Clip {
    pub id: TokenId,
    pub title: String,
    #[serde(with = "time::serde::rfc3339")]
    pub from: OffsetDateTime,
    #[serde(with = "time::serde::rfc3339")]
    pub to: OffsetDateTime,
    #[serde(with = "time::serde::rfc3339")]
    pub created_at: OffsetDateTime,
    #[serde(with = "time::serde::rfc3339")]
    pub expires_at: OffsetDateTime,
}

/// A new clip link. Its code and URL are returned only once.
#[derive(Clone, Serialize, Deserialize, utoipa::ToSchema)]
pub struct NewClip {
    pub code: String,
    /// The page that plays it.
    pub url: String,
    #[serde(flatten)]
    pub info: Clip,
}

/// What a clip link gives. The URLs need no other credential, and are valid for at most 12 hours.
#[derive(Clone, Serialize, Deserialize, utoipa::ToSchema)]
pub struct OpenedClip {
    pub hls: String,
    pub mp4: String,
    /// A JPEG of its start.
    pub picture: String,
    #[serde(flatten)]
    pub info: Clip,
}

hide!(NewClip, OpenedClip);
