//! The cluster's shared view of media nodes: enrolment, addresses and state.

use crate::ids::{NodeId, ServiceId};
use serde::{Deserialize, Serialize};

crate::labels! {
    /// A node's lifecycle state. Draining is independent of it ([`Member::draining`]).
    #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, utoipa::ToSchema)]
    #[serde(rename_all = "snake_case")]
    pub enum NodeState {
        /// Enrolled but not checked yet, or recovered with stale claims still to clear.
        Joining = "joining",
        /// Accepts streams.
        Up = "up",
        /// One witness cannot reach it. It accepts streams only if no node that is up can.
        Suspect = "suspect",
        /// Failed. All its sessions are lost.
        Down = "down",
    }
}

/// Where a node is reached from inside the cluster, each `host:port` ([`parse_endpoint`]).
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, utoipa::ToSchema)]
pub struct NodeAddresses {
    /// Its HTTP API, with WHIP and WHEP.
    pub api: String,
    /// Its HTTP server: HLS and HTTP-FLV.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub http: Option<String>,
    /// RTMP.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rtmp: Option<String>,
    /// SRT (UDP).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub srt: Option<String>,
    /// WebRTC (UDP).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rtc: Option<String>,
}

/// Longest `host:port`: a DNS name of 253 characters and a port.
pub const ENDPOINT_LEN_MAX: usize = 260;

/// Splits `host:port`, `[v6]:port` included; `None` for anything else, port 0 too.
pub fn parse_endpoint(text: &str) -> Option<(&str, u16)> {
    if text.len() > ENDPOINT_LEN_MAX {
        return None;
    }
    let (host, port) = text.rsplit_once(':')?;
    let port: u16 = port.parse().ok().filter(|port| *port != 0)?;
    let bare = match host.strip_prefix('[') {
        Some(rest) => rest.strip_suffix(']').filter(|v6| v6.parse::<std::net::Ipv6Addr>().is_ok())?,
        None => host,
    };
    let named = |b: u8| b.is_ascii_alphanumeric() || matches!(b, b'-' | b'.' | b'_');
    let fits = host.starts_with('[') || (!bare.is_empty() && bare.bytes().all(named));
    fits.then_some((bare, port))
}

/// A node's capacity limits. An absent value means no limit.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, utoipa::ToSchema)]
pub struct NodeLimits {
    /// Streams.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub streams: Option<u32>,
    /// Clients, publishers and viewers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub clients: Option<u32>,
    /// Inbound plus outbound bandwidth, in kbit/s.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bandwidth_kbps: Option<u64>,
}

/// One media node of [`Membership`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, utoipa::ToSchema)]
pub struct Member {
    /// Its id.
    pub id: NodeId,
    /// Its instance; absent until its first heartbeat. A change means that all its sessions are lost.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub service: Option<ServiceId>,
    /// Its lifecycle state.
    pub state: NodeState,
    /// It accepts no new streams.
    #[serde(default)]
    pub draining: bool,
    /// Its streams move to other nodes, where their edges can move them.
    #[serde(default)]
    pub evicts: bool,
    /// Its share of the streams, 1 to 100.
    pub weight: u8,
    /// Its zone.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub zone: Option<String>,
    /// Its region.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub region: Option<String>,
    /// Where processes of the cluster reach it.
    pub at: NodeAddresses,
    /// Its public addresses, as the operator gave them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub public: Vec<String>,
    /// Its capacity limits.
    #[serde(default)]
    pub limits: NodeLimits,
}

/// All enrolled media nodes, as one document at [`crate::keys::MEMBERS`]: every process reads the same ring from it.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Membership {
    /// Increases with every change. It starts from Unix milliseconds, so this holds across a flush of Redis.
    pub version: u64,
    pub members: Vec<Member>,
}

/// `POST /internal/v1/nodes/{node}:report`: the outcome of an edge's request to a node. Sent when the node stops
/// responding, then every second until it recovers. The response is 204.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeReport {
    /// The instance that the edge contacted.
    pub service: ServiceId,
    pub met: ProbeOutcome,
}

/// `POST /internal/v1/nodes/{node}:look`: asks another control-api to probe a node. The response is a [`NodeReport`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LookRequest {
    /// The instance that is not responding.
    pub service: ServiceId,
}

crate::labels! {
    /// The result of contacting a node.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
    #[serde(rename_all = "snake_case")]
    pub enum ProbeOutcome {
        /// The expected instance responded.
        Answered = "answered",
        /// The connection was refused: nothing listens, the process is gone.
        Refused = "refused",
        /// The request timed out, or the connection broke.
        Silent = "silent",
        /// A different instance responded, so the node's sessions are lost.
        OtherRun = "other_run",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn endpoints_are_a_host_and_a_port() {
        assert_eq!(parse_endpoint("10.0.0.5:1985"), Some(("10.0.0.5", 1985)));
        assert_eq!(parse_endpoint("[2001:db8::1]:80"), Some(("2001:db8::1", 80)));
        assert_eq!(parse_endpoint("srs-0.srs.media:1935"), Some(("srs-0.srs.media", 1935)));
        let long = format!("{}:1", "a".repeat(ENDPOINT_LEN_MAX));
        for bad in
            ["", ":80", "h", "h:0", "h:70000", "h:80/x", "u@h:1", "[::1]", "2001:db8::1:80", "[x]:1", long.as_str()]
        {
            assert_eq!(parse_endpoint(bad), None, "{bad}");
        }
    }
}
