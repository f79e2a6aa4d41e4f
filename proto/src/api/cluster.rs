//! Cluster administration.

use super::ClusterProblem;
use crate::{
    fleet::NodeInfo,
    ids::{NodeId, UserId},
    node::{NodeAddresses, NodeLimits},
};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use time::OffsetDateTime;

/// `GET /v1/cluster`: the totals of the whole installation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, utoipa::ToSchema)]
pub struct ClusterTotals {
    /// Streams that have a publisher.
    pub live_streams: u64,
    pub publishers: u64,
    /// Viewers by any protocol, except anonymous HLS viewers in CDN mode.
    pub viewers: u64,
    /// What the edges send to viewers of live streams, in kbit/s over the last 10 s. Absent while Redis is unavailable.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kbps_out: Option<u64>,
    /// Faults of edges, links and sources. `GET /v1/problems` has these and all others.
    #[serde(default)]
    pub problems: Vec<ClusterProblem>,
}

/// A media node, `GET /v1/nodes`.
#[derive(Debug, Clone, Serialize, Deserialize, utoipa::ToSchema)]
pub struct Node {
    /// Its id.
    pub id: String,
    /// `joining`, `up`, `suspect` or `down` (docs/cluster.md).
    pub state: String,
    /// Live streams on it.
    pub streams: u64,
    /// Publishers, and viewers that are connected to the node itself.
    pub sessions: u64,
    /// All viewers of its streams, most of whom the edges serve.
    #[serde(default)]
    pub viewers: u64,
    /// The control-api that probes it, according to the responding one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub prober: Option<String>,
    /// The contents of its latest heartbeat.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub info: Option<NodeInfo>,
    /// Known issues in its SRS version, each with its issue number.
    pub warnings: Vec<String>,
    /// Its enrolled addresses. Absent if they are taken from its heartbeat.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub at: Option<NodeAddresses>,
    /// Addresses at which clients can reach it directly.
    #[serde(default)]
    pub public: Vec<String>,
    /// It takes no new streams.
    #[serde(default)]
    pub cordoned: bool,
    /// It takes no new streams, and the remaining ones are ended at a deadline. See `drain`.
    #[serde(default)]
    pub draining: bool,
    /// The drain in progress. Only in responses about one node, such as `GET /v1/nodes/{node}`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub drain: Option<Drain>,
    /// Its share of the streams, 1 to 100.
    #[serde(default = "weight")]
    pub weight: u8,
    /// Its zone.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub zone: Option<String>,
    /// Its region.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub region: Option<String>,
    /// Its capacity limits.
    #[serde(default)]
    pub limits: NodeLimits,
    /// The results of the checks that ran when it last appeared or changed address. It joins once all of them pass.
    #[serde(default)]
    pub checks: Vec<NodeCheck>,
    /// When it was enrolled.
    #[serde(default, skip_serializing_if = "Option::is_none", with = "time::serde::rfc3339::option")]
    pub enrolled_at: Option<OffsetDateTime>,
    /// When the previous secret expires.
    #[serde(default, skip_serializing_if = "Option::is_none", with = "time::serde::rfc3339::option")]
    pub previous_secret_valid_until: Option<OffsetDateTime>,
}

/// `POST /v1/nodes/{node}:drain` and `POST /v1/edges/{edge}:drain`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, utoipa::ToSchema)]
#[serde(deny_unknown_fields)]
pub struct DrainNode {
    /// Seconds until the remaining sessions are ended, at most 7 days. Default: 900.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(maximum = 604800)]
    pub deadline_seconds: Option<u64>,
}

/// A drain in progress.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, utoipa::ToSchema)]
pub struct Drain {
    /// When the node stopped taking new streams.
    #[serde(with = "time::serde::rfc3339")]
    pub since: OffsetDateTime,
    /// When the remaining streams are ended, newest first.
    #[serde(with = "time::serde::rfc3339")]
    pub deadline: OffsetDateTime,
    /// The deadline in Unix milliseconds.
    pub deadline_ms: u64,
    /// The sessions that are still open.
    pub remaining: Remaining,
}

/// Open sessions by protocol; a protocol without one is absent.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, utoipa::ToSchema)]
pub struct Remaining {
    /// Publishers.
    pub publish: BTreeMap<String, u64>,
    /// Viewers.
    pub play: BTreeMap<String, u64>,
}

/// A check that a node must pass before it joins.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, utoipa::ToSchema)]
pub struct NodeCheck {
    /// `version`, `api`, `http`, `rtmp`, `srt` or `rtc`; or `heartbeat` if the latest heartbeat was rejected.
    pub check: String,
    /// Whether the check passed.
    pub ok: bool,
    /// Details of the result. May be empty.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub why: String,
}

const fn weight() -> u8 {
    1
}

/// `POST /v1/nodes`.
#[derive(Debug, Clone, Serialize, Deserialize, utoipa::ToSchema)]
#[serde(deny_unknown_fields)]
pub struct EnrolNode {
    /// Its id, SRS's `server_id`.
    pub id: NodeId,
    /// Its addresses, each as `host:port`. If omitted, they are taken from its heartbeat, and must be within `NODES_CIDR`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub at: Option<NodeAddresses>,
    /// Up to 8 addresses at which clients can reach it directly: `ip`, `ip:port` or `name:port`.
    #[serde(default)]
    pub public: Vec<String>,
    /// Its share of the streams, 1 to 100. Default: 1.
    #[serde(default = "weight")]
    #[schema(minimum = 1, maximum = 100)]
    pub weight: u8,
    /// Its zone, 1 to 64 characters.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub zone: Option<String>,
    /// Its region, 1 to 64 characters.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub region: Option<String>,
    /// Its capacity limits.
    #[serde(default)]
    pub limits: NodeLimits,
    /// Where it sends hooks and heartbeats, as a numeric `ip:port`. Default: this control-api's address.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hooks_to: Option<String>,
}

/// `PATCH /v1/nodes/{node}`. Omitted fields are unchanged.
#[derive(Debug, Clone, Default, Serialize, Deserialize, utoipa::ToSchema)]
#[serde(deny_unknown_fields)]
pub struct UpdateNode {
    /// Replaces its addresses.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub at: Option<NodeAddresses>,
    /// Replaces its public addresses.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub public: Option<Vec<String>>,
    /// Its share of the streams, 1 to 100.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(minimum = 1, maximum = 100)]
    pub weight: Option<u8>,
    /// Its zone; empty for none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub zone: Option<String>,
    /// Its region; empty for none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub region: Option<String>,
    /// Replaces its limits.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub limits: Option<NodeLimits>,
}

/// The response to `POST /v1/nodes`: the only time its secret is shown.
#[derive(Clone, Serialize, Deserialize, utoipa::ToSchema)]
pub struct NewNode {
    /// The node.
    pub node: Node,
    /// Authenticates its hooks and heartbeats. It is stored only as a hash.
    pub secret: String,
    /// The configuration to add to its `srs.conf`.
    pub srs_conf: String,
}

/// `POST /v1/nodes/{node}:rotate-secret`.
#[derive(Debug, Clone, Default, Serialize, Deserialize, utoipa::ToSchema)]
#[serde(deny_unknown_fields)]
pub struct RotateNodeSecret {
    /// How long the old secret stays valid, 0 to 604800 seconds. Default: one day.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(maximum = 604_800)]
    pub overlap_seconds: Option<u32>,
    /// As in [`EnrolNode`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hooks_to: Option<String>,
}

/// The response to `:rotate-secret`.
#[derive(Clone, Serialize, Deserialize, utoipa::ToSchema)]
pub struct RotatedNodeSecret {
    /// The new secret. It is returned only once.
    pub secret: String,
    /// When the old secret expires.
    #[serde(with = "time::serde::rfc3339")]
    pub previous_valid_until: OffsetDateTime,
    /// The configuration to add to its `srs.conf`.
    pub srs_conf: String,
}

hide!(NewNode, RotatedNodeSecret);

/// An entry of the audit log, `GET /v1/audit`.
#[derive(Debug, Clone, Serialize, Deserialize, utoipa::ToSchema)]
pub struct AuditEntry {
    /// Increases with each entry.
    pub id: i64,
    /// When the action happened.
    #[serde(with = "time::serde::rfc3339")]
    pub at: OffsetDateTime,
    /// The acting user. Absent for actions of the system.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub actor: Option<UserId>,
    /// The user's current name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub actor_name: Option<String>,
    /// The action, such as `stream.rotate_key`.
    pub action: String,
    /// The affected resource, such as `stream/cam1`.
    pub target: String,
    /// The current title or name of a stream or account.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub target_name: Option<String>,
    /// The client's IP address.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ip: Option<String>,
    /// Further details, without secrets.
    #[schema(value_type = Object)]
    pub detail: serde_json::Value,
}
