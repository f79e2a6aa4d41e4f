//! Whether the cluster can carry an event.

use serde::{Deserialize, Serialize};

/// How an expected audience compares with the cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, utoipa::ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum CapacityVerdict {
    /// The running edges can carry it.
    Fits,
    /// An autoscaler or an administrator has to add edges.
    NeedsEdges,
    /// It needs more edges than `SCALE_EDGES_MAX`.
    TooLarge,
    /// It exceeds the viewer limit of the stream or its account.
    OverLimit,
}

/// `GET /v1/streams/{stream}/capacity`. The figures leave room for the present viewers of other streams, and for events at the same time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, utoipa::ToSchema)]
pub struct Capacity {
    /// Absent without `expected_viewers`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub verdict: Option<CapacityVerdict>,
    /// How many viewers the running edges can carry.
    pub viewers_now: u64,
    /// The same with `SCALE_EDGES_MAX` edges in each region.
    pub viewers_scaled: u64,
    /// The lower of the stream's and the account's `max_viewers`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub viewer_limit: Option<u64>,
    /// The cost of a viewer was measured. Otherwise it is assumed from `SCALE_VIEWERS_PER_EDGE`.
    pub measured: bool,
}
