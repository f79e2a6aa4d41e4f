//! State that processes share in Redis: placements, caches, and the status of nodes, edges and control-apis.

use crate::{
    ids::{ControlId, EdgeId, NodeId, ServiceId, SessionId, StreamId, UserId},
    session::Protocol,
    stream::Visibility,
};
use serde::{Deserialize, Serialize};

/// Where a live stream is: the confirmed claim as readers see it. Stored at [`crate::keys::placement`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Placement {
    pub stream: StreamId,
    pub node: NodeId,
    pub service: ServiceId,
    /// Increases with every accepted publisher and every move of this stream.
    pub epoch: u64,
    pub session: SessionId,
    /// The publisher's protocol.
    pub protocol: Protocol,
    /// Unix milliseconds of the publish hook.
    pub since_ms: u64,
    /// The edge that admitted the publisher. Absent for one that is connected straight to its node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub edge: Option<EdgeId>,
}

/// What admission needs to know of a stream, at [`crate::keys::stream`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StreamCache {
    /// Who may play without a token.
    pub visibility: Visibility,
    pub owner: UserId,
}

/// What admission needs to know of a stream key.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyCache {
    /// The stream it publishes to.
    pub stream: StreamId,
    /// Unix seconds at which a rotated key ends; `None` for the current key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expires_at: Option<u64>,
}

/// A control-api process, in [`crate::keys::CONTROLS`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, utoipa::ToSchema)]
pub struct ControlInfo {
    /// Its id, new at each start.
    pub id: ControlId,
    /// Where edges reach it, e.g. `http://10.0.0.4:8081`.
    pub url: String,
    /// Its version.
    pub version: String,
    /// Its last heartbeat, in Unix milliseconds.
    pub seen_at_ms: u64,
}

/// How long the entry of a control-api or edge stays valid. Entries are renewed every 3 s.
pub const FLEET_ALIVE_MS: u64 = 10_000;

/// Whether an edge accepts new sessions.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, utoipa::ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum EdgeState {
    /// Accepts new sessions.
    #[default]
    Ready,
    /// Shutting down: serves its existing sessions and accepts no new ones.
    Draining,
}

/// An edge's current load.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, utoipa::ToSchema)]
pub struct EdgeLoad {
    /// HTTP requests per second, over the last few seconds.
    #[serde(default)]
    pub requests_per_second: u64,
    /// Active publishers that it admitted.
    #[serde(default)]
    pub publishers: u64,
    /// Viewers that it admitted and that still watch, by any protocol. A draining edge leaves out HLS.
    #[serde(default)]
    pub viewers: u64,
    /// What it sends to viewers of live streams, in kbit/s over the last 10 s.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kbps_out: Option<u64>,
    /// Its CPU, bandwidth or network link as a share of the limit, whichever is highest. Near 100, new viewers are turned away.
    #[serde(default)]
    pub utilization_percent: u32,
    /// Its network link has no room for another viewer, so it refuses new ones.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub link_full: bool,
    /// The receive buffer size of its public UDP sockets.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub receive_buffer_bytes: Option<u64>,
    /// Those of `viewers` who watch by HLS.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hls_viewers: Option<u64>,
}

/// An edge's transcoding budget, in thousandths of a core.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, utoipa::ToSchema)]
pub struct TranscodingCapacity {
    pub budget_millicores: u32,
    /// The estimated cost of its running jobs.
    pub used_millicores: u32,
}

/// A job's part of an edge's transcoding budget.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, utoipa::ToSchema)]
pub struct TranscodingJob {
    /// The stream that it is for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stream: Option<StreamId>,
    /// The stream's owner, once the edge knows it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub owner: Option<UserId>,
    /// It converts a track that would not play at all. Otherwise it makes a ladder or the copy for WebRTC.
    pub required: bool,
    /// Its estimated cost, in thousandths of a core.
    pub millicores: u32,
    /// Unix milliseconds.
    pub started_ms: u64,
}

/// The result of encoding one frame with `EDGE_TRANSCODE_ENCODER`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, utoipa::ToSchema)]
pub struct EncoderTest {
    /// ffmpeg's name of the encoder.
    pub encoder: String,
    /// Why it failed; absent if it works.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
}

/// An edge-gateway process, in [`crate::keys::EDGES`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, utoipa::ToSchema)]
pub struct EdgeInfo {
    /// Its id, new at each start.
    pub id: EdgeId,
    /// Its HTTP listen address.
    pub listen: String,
    /// Where load balancers and other processes reach it, e.g. `http://10.0.0.7:8082`.
    #[serde(default)]
    pub url: String,
    /// Its version.
    pub version: String,
    /// Its `EDGE_ZONE`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub zone: Option<String>,
    /// Its `EDGE_REGION`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub region: Option<String>,
    /// The UDP port at the host of its `url` to which edges of other regions connect.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub region_port: Option<u16>,
    /// Its publishers and viewers together.
    pub sessions: u64,
    /// Its current load.
    #[serde(default)]
    pub load: EdgeLoad,
    /// Whether it accepts new sessions.
    #[serde(default)]
    pub state: EdgeState,
    /// While it is draining: when it disconnects its remaining sessions, in Unix milliseconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub drain_deadline_ms: Option<u64>,
    /// Recorded segments that are overdue in its spool. A drain waits for them.
    #[serde(default)]
    pub segments_waiting: u64,
    /// Whether it has `EDGE_SRT_PASSPHRASE`.
    #[serde(default)]
    pub has_srt_passphrase: bool,
    /// Absent if it does not transcode.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub transcoding: Option<TranscodingCapacity>,
    /// Its running transcoding jobs, oldest first; at most 256.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub transcoding_jobs: Vec<TranscodingJob>,
    /// Absent until its video encoder has been tested, and if it has no transcoding budget.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub encoder_test: Option<EncoderTest>,
    /// Other edges that it cannot reach at their `url`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unreachable_edges: Vec<EdgeId>,
    /// Media nodes that are not `down`, but do not respond to it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unreachable_nodes: Vec<NodeId>,
    /// No control-api responds to it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub control_unreachable: bool,
    /// The servers to which its network loses many packets, described for people.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub lossy_links: Vec<String>,
    /// What it adds to its host's clock, if that is wrong.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub clock_correction_ms: Option<i64>,
    /// Its last heartbeat, in Unix milliseconds.
    pub seen_at_ms: u64,
}

/// A media node as it last reported itself, in [`crate::keys::NODES`].
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, utoipa::ToSchema)]
pub struct NodeInfo {
    /// Its id.
    pub id: NodeId,
    /// Its current instance.
    pub service: ServiceId,
    /// The version that it reports.
    #[serde(default)]
    pub version: String,
    /// Address it reports for itself; not used for routing.
    #[serde(default)]
    pub ip: String,
    /// Its RTMP, HTTP, API, SRT and WebRTC endpoints as reported.
    #[serde(default)]
    pub endpoints: std::collections::BTreeMap<String, Vec<String>>,
    /// Share of one CPU's time, 0 to 1 (SRS reports it so).
    #[serde(default)]
    pub cpu: f64,
    /// Resident memory, KiB.
    #[serde(default)]
    pub memory_kib: u64,
    /// Seconds since its start.
    #[serde(default)]
    pub uptime_s: u64,
    /// Connections to SRS, as it counts them.
    #[serde(default)]
    pub clients: u32,
    /// Bytes SRS has received and sent since its start.
    #[serde(default)]
    pub traffic_bytes: u64,
    /// What it received and sent between its last two heartbeats, kbit/s.
    #[serde(default)]
    pub bandwidth_kbps: u64,
    /// Unix milliseconds of its last heartbeat.
    pub seen_at_ms: u64,
}
