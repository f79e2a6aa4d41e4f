//! A stream's placement, and the reasons for it.

use crate::{
    ids::{EdgeId, NodeId, ServiceId, SessionId, StreamId},
    node::NodeLimits,
    session::Protocol,
};
use serde::{Deserialize, Serialize};

/// The response to `GET /v1/streams/{stream}/route`. Fields other than `stream` and `placement` need `?explain=1`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, utoipa::ToSchema)]
pub struct Route {
    /// The stream.
    pub stream: StreamId,
    /// Its current placement. Absent while it has no publisher.
    pub placement: Option<RoutePlacement>,
    /// The edges through which a live stream enters each other region, while it has viewers there.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub relays: Vec<RouteRelay>,
    /// The node that a new publisher would get now. Absent if no node would accept it. A live stream is not moved to this node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub choice: Option<NodeId>,
    /// Why no node would take it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub refusal: Option<String>,
    /// A readable explanation of the current or proposed node, including the nodes that were skipped.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub why: Option<String>,
    /// The membership version used for this decision; 0 if the responding control-api used its own observations.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub membership: Option<u64>,
    /// The highest load that a node may reach, as a percentage of its weighted mean.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bound_percent: Option<u32>,
    /// All nodes, in this stream's order on the hash ring.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub nodes: Vec<RouteNode>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, utoipa::ToSchema)]
pub struct RouteRelay {
    pub region: String,
    pub edge: EdgeId,
    /// The edge that takes over if that one fails.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deputy: Option<EdgeId>,
}

/// Where a live stream is.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, utoipa::ToSchema)]
pub struct RoutePlacement {
    /// Its node.
    pub node: NodeId,
    /// That node's instance.
    pub service: ServiceId,
    /// Increases with every accepted publisher and every move.
    pub epoch: u64,
    /// The publisher's session.
    pub session: SessionId,
    /// The ingest protocol.
    pub protocol: Protocol,
    /// Unix milliseconds at which it was published.
    pub since_ms: u64,
    /// Milliseconds since then.
    pub age_ms: u64,
}

/// The placement's verdict on a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, utoipa::ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum RouteVerdict {
    /// It is selected.
    Chosen,
    /// It would be tried next.
    Candidate,
    /// It is not eligible.
    PassedOver,
}

/// A node's eligibility for a stream.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, utoipa::ToSchema)]
pub struct RouteNode {
    /// Its id.
    pub node: NodeId,
    /// Its position on the ring, from 1.
    pub order: u32,
    /// `joining`, `up`, `suspect`, `draining` or `down`.
    pub state: String,
    /// It keeps the streams it has and takes no more.
    pub draining: bool,
    /// Milliseconds since the latest heartbeat known to the responding control-api. Absent if none is known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub heartbeat_ms_ago: Option<u64>,
    /// Its share of the streams, 1 to 100.
    pub weight: u8,
    /// Its zone.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub zone: Option<String>,
    /// Its region.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub region: Option<String>,
    /// Streams claimed on it, excluding this one.
    pub streams: u32,
    /// Clients connected to it.
    pub clients: u32,
    /// Its incoming and outgoing bitrate combined, in kbit/s.
    pub kbps: u64,
    /// The maximum number of streams that its weight allows. Absent if it cannot take any now.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bound: Option<u64>,
    /// Its capacity limits.
    pub limits: NodeLimits,
    /// The placement's verdict on it.
    pub verdict: RouteVerdict,
    /// Whether it is selected.
    pub chosen: bool,
    /// Whether the stream is on this node.
    pub home: bool,
    /// Why it was skipped.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub why: Option<String>,
}
