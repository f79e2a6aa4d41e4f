//! Finished viewer sessions and their playback quality.

use super::Rendition;
use crate::{
    ids::{EdgeId, SessionId, StreamId},
    session::{EndReason, Protocol},
};
use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, net::IpAddr};
use time::OffsetDateTime;

/// A finished viewer session. Values that were not measured are absent.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, utoipa::ToSchema)]
pub struct View {
    /// The session's id.
    pub id: SessionId,
    /// The stream that was watched.
    pub stream: StreamId,
    pub protocol: Protocol,
    /// The edge that the viewer connected to.
    pub edge: Option<EdgeId>,
    /// The viewer's address.
    #[schema(value_type = Option<String>)]
    pub ip: Option<IpAddr>,
    #[serde(with = "time::serde::rfc3339")]
    pub started_at: OffsetDateTime,
    #[serde(with = "time::serde::rfc3339")]
    pub ended_at: OffsetDateTime,
    /// Why it ended.
    pub reason: EndReason,
    /// Bytes sent to the viewer.
    pub bytes: u64,
    /// The time from the viewer's request to the first frame.
    pub first_picture_ms: Option<u64>,
    /// The last measured round-trip time.
    pub round_trip_ms: Option<u64>,
    /// The last measured jitter.
    pub jitter_ms: Option<u64>,
    /// The last measured packet loss.
    pub loss_percent: Option<f64>,
    /// The total stall time, as reported by the player at the end of the session.
    pub stalled_ms: Option<u64>,
    /// The last rendition that the viewer got, if the stream had several.
    pub rendition: Option<Rendition>,
    /// The `viewer_id` of the token that admitted the viewer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub viewer_id: Option<String>,
    /// The name of the signed-in viewer, or else of the share link or token.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// The stream's current `metadata`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub metadata: BTreeMap<String, String>,
}

/// `GET /v1/streams/{stream}/views/summary`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, utoipa::ToSchema)]
pub struct ViewSummary {
    /// How many views there were.
    pub views: u64,
    /// The number of distinct IP addresses.
    pub addresses: u64,
    /// There are more than 50,000 views, so `addresses` and the percentiles are estimates. Totals are always exact.
    #[serde(default)]
    pub estimated: bool,
    /// The total watch time.
    pub watch_seconds: u64,
    /// Bytes sent to all viewers.
    pub bytes: u64,
    pub first_picture_ms: Percentiles,
    pub round_trip_ms: Percentiles,
    pub loss_percent: Percentiles,
}

/// Percentiles over the views that have the measurement. Absent if none has.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize, utoipa::ToSchema)]
pub struct Percentiles {
    pub p50: Option<f64>,
    pub p95: Option<f64>,
}
