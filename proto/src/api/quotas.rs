//! Limits per account.

use serde::{Deserialize, Serialize};
use time::OffsetDateTime;

crate::labels! {
    /// A limited resource.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, utoipa::ToSchema)]
    #[serde(rename_all = "snake_case")]
    pub enum Quota {
        StoredBytes = "stored_bytes",
        LiveStreams = "live_streams",
        IngestKbps = "ingest_kbps",
        Restreams = "restreams",
        TranscodedStreams = "transcoded_streams",
    }
}

/// Limits of an account. Absent means unlimited.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, utoipa::ToSchema)]
pub struct Quotas {
    /// Bytes of recordings and images.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stored_bytes: Option<u64>,
    /// Streams that are live at the same time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub live_streams: Option<u64>,
    /// Bitrate of all live streams together, kbit/s.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ingest_kbps: Option<u64>,
    /// Enabled outputs of all streams.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub restreams: Option<u64>,
    /// Streams whose video is transcoded at the same time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub transcoded_streams: Option<u64>,
    /// Viewers of all live streams at the same time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub max_viewers: Option<u64>,
    /// Bytes sent in the current calendar month (UTC).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub monthly_sent_bytes: Option<u64>,
}

/// `PUT /v1/users/{user}/quota`. Absent means the default, and -1 unlimited.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, utoipa::ToSchema)]
#[serde(deny_unknown_fields)]
pub struct QuotaOverrides {
    /// Bytes of recordings and images.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(minimum = -1)]
    pub stored_bytes: Option<i64>,
    /// Streams that are live at the same time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(minimum = -1)]
    pub live_streams: Option<i64>,
    /// Bitrate of all live streams together, kbit/s.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(minimum = -1)]
    pub ingest_kbps: Option<i64>,
    /// Enabled outputs of all streams.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(minimum = -1)]
    pub restreams: Option<i64>,
    /// Streams whose video is transcoded at the same time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(minimum = -1)]
    pub transcoded_streams: Option<i64>,
    /// Viewers of all live streams at the same time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(minimum = -1)]
    pub max_viewers: Option<i64>,
    /// Bytes sent in the current calendar month (UTC).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(minimum = -1)]
    pub monthly_sent_bytes: Option<i64>,
}

/// What an account uses now.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, utoipa::ToSchema)]
pub struct QuotaUsage {
    /// Bytes of recordings and images.
    pub stored_bytes: u64,
    /// Streams that are live at the same time.
    pub live_streams: u64,
    /// Bitrate of all live streams together, kbit/s.
    pub ingest_kbps: u64,
    /// Enabled outputs of all streams.
    pub restreams: u64,
    /// Streams whose video is transcoded at the same time.
    #[serde(default)]
    #[schema(required)]
    pub transcoded_streams: u64,
    /// Viewers of all live streams at the same time.
    #[serde(default)]
    #[schema(required)]
    pub max_viewers: u64,
    /// Bytes sent in the current calendar month (UTC).
    #[serde(default)]
    #[schema(required)]
    pub monthly_sent_bytes: u64,
}

/// A broadcast or recording that a quota stopped.
#[derive(Debug, Clone, Serialize, Deserialize, utoipa::ToSchema)]
pub struct QuotaExceeded {
    pub quota: Quota,
    #[serde(with = "time::serde::rfc3339")]
    pub at: OffsetDateTime,
    /// The limit and the remedy.
    pub detail: String,
}

/// `GET /v1/auth/quota` and `/v1/users/{user}/quota`.
#[derive(Debug, Clone, Serialize, Deserialize, utoipa::ToSchema)]
pub struct AccountQuota {
    /// The defaults with the overrides applied.
    pub limits: Quotas,
    pub defaults: Quotas,
    pub overrides: QuotaOverrides,
    pub usage: QuotaUsage,
    /// The last enforcement within 24 hours.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub exceeded: Option<QuotaExceeded>,
}
