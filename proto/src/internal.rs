//! control-api's `/internal/v1` API. Edges authenticate with a bearer token derived from the cluster secret.

mod forward;
mod publishers;
mod recordings;
mod sources;
mod stores;
mod transcoding;
mod usage;
mod work;

pub use crate::session::Credential;
pub use forward::*;
pub use publishers::*;
pub use recordings::*;
pub use sources::{
    Cover, SOURCE_TEST_PATH, SOURCES_INTERVAL, SOURCES_MAX, Schedule, SourceAddress, SourceInput, SourceReport,
    SourceWork, SourcesRequest, source_credential, source_hash,
};
pub use stores::*;
pub use transcoding::*;
pub use usage::*;
pub use work::*;

use crate::{
    api::OutputState,
    fleet::Placement,
    ids::{EdgeId, IdError, NodeId, ServiceId, SessionId, StreamId},
    secret::{ClusterSecret, Keyring, Purpose, mac, same},
    session::{EndReason, Protocol},
    traffic::Sample,
};
use data_encoding::HEXLOWER;
use serde::{Deserialize, Serialize};
use std::{net::IpAddr, time::Duration};
use uuid::Uuid;

/// How long a reservation lasts before a hook must have confirmed it, in seconds.
pub const RESERVATION_SECONDS: u64 = 10;
/// How long an edge waits for a reservation. control-api may observe an idle publisher for 2 s before it allows a takeover.
pub const RESERVE_MAX: Duration = Duration::from_millis(2_800);
/// Lifetime of an internal bearer token. An edge creates a new one for every request.
pub const BEARER_SECONDS: u64 = 60;
/// `POST {MOVE_PATH}/{session}` asks an edge to push that publisher's stream to another node.
pub const MOVE_PATH: &str = "/internal/v1/move";
/// Maximum number of nodes proposed in one reservation.
pub const PROPOSED_NODES_MAX: usize = 64;

/// `POST /internal/v1/claims`: reserve a stream for a publisher before anything is opened at SRS.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReserveRequest {
    /// The edge's region, whose nodes are preferred.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub region: Option<String>,
    pub stream: StreamId,
    /// The session id that the edge generated.
    pub session: SessionId,
    pub edge: EdgeId,
    /// 1 to [`PROPOSED_NODES_MAX`] nodes in ring order, each with the instance that the edge knows.
    pub nodes: Vec<ProposedNode>,
    /// The publisher's protocol.
    pub protocol: Protocol,
    /// The credential that admitted the publisher.
    pub credential: Credential,
    pub client: Option<IpAddr>,
    /// The client asked to replace a current publisher with the same credential or owner (`takeover=1`).
    pub takeover: bool,
    /// The encoder connected with `backup=1`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub backup: bool,
    /// The publisher's previous session, identified by its URL. If that holds the stream, it is replaced at once.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replaces: Option<SessionId>,
}

/// A node an edge is ready to use.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProposedNode {
    pub node: NodeId,
    /// The last instance that the edge saw.
    pub service: ServiceId,
}

/// The 200 response to [`ReserveRequest`]: the session holds the stream for [`RESERVATION_SECONDS`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reservation {
    /// Where to publish: one of the proposed nodes, or another one where none of them can take the stream.
    pub node: NodeId,
    pub service: ServiceId,
    pub epoch: u64,
}

/// The epoch of a [`ReleaseRequest`] from an edge that got no response to its reservation. Real epochs start at 1.
pub const UNKNOWN_EPOCH: u64 = 0;

/// `POST /internal/v1/claims:release`: the edge could not open the session at SRS after all. The response is 204, even
/// if nothing was held.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReleaseRequest {
    pub stream: StreamId,
    /// The session that held it.
    pub session: SessionId,
    /// The epoch of its reservation, or [`UNKNOWN_EPOCH`]; another epoch is left alone.
    pub epoch: u64,
    /// The node instance that dropped the WHIP request. If the hook was lost, SRS keeps the publisher, and with it the
    /// stream name, until the session times out.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub refused_by: Option<(NodeId, ServiceId)>,
}

/// `POST /internal/v1/keys:verify`. The response is 200 with [`crate::fleet::KeyCache`] for a valid key, or 404.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct VerifyKeyRequest {
    /// SHA-256 of the key in hexadecimal.
    pub hash: String,
}

/// The response to `GET /internal/v1/route/{id}`: where a live stream is.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RouteAnswer {
    /// `None` if the stream has no publisher.
    pub placement: Option<Placement>,
}

/// The response to `GET /internal/v1/sessions/{id}`. An unknown or expired session gives 404.
pub type SessionAnswer = crate::session::Session;

/// Maximum length of each list in a [`SessionsRequest`]. 256 new sessions are about 100 KiB of JSON.
pub const SESSIONS_BATCH_MAX: usize = 256;
/// An edge's own sessions end when it has been silent for this long: three heartbeats plus a margin.
pub const EDGE_LEASE_SECONDS: u64 = 15;
/// How often an edge reports all its sessions again.
pub const SESSIONS_ALIVE_SECONDS: u64 = 30;

/// `POST /internal/v1/sessions`: viewer sessions that only the calling edge knows. They last as long as its lease. The
/// response is a [`SessionsAnswer`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SessionsRequest {
    pub edge: EdgeId,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub opened: Vec<EdgeSession>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub closed: Vec<EndedSession>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub alive: Vec<SessionId>,
}

/// A session that an edge opened by itself.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct EdgeSession {
    pub id: SessionId,
    pub stream: StreamId,
    pub protocol: Protocol,
    /// The node its stream was on.
    pub node: NodeId,
    pub service: ServiceId,
    /// The epoch of the placement.
    pub epoch: u64,
    pub client: IpAddr,
    pub credential: Credential,
    /// Unix milliseconds of its first request.
    pub opened_ms: u64,
}

/// A session that has ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct EndedSession {
    pub id: SessionId,
    pub reason: EndReason,
    /// The traffic that its edge counted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub traffic: Option<Sample>,
}

/// What control-api knows of the sessions in a [`SessionsRequest`].
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SessionsAnswer {
    /// Reported as active, but not in the table. The edge must open them again.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unknown: Vec<SessionId>,
    /// Reported as active or new, but already ended. The edge must reject the client.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub ended: Vec<EndedSession>,
    /// Reported as new, but already owned by another edge.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub elsewhere: Vec<SessionId>,
}

/// Duration of an edge's lease on a recording.
pub const RECORDING_LEASE_SECONDS: u64 = 6;
/// How often an edge polls for recordings and outputs.
pub const WORK_EVERY_SECONDS: u64 = 2;
/// Maximum length of each list in a [`RecordingsRequest`] or an [`OutputsRequest`].
pub const WORK_ENTRIES_MAX: usize = 256;

/// The part `outputs` of a [`WorkRequest`]: acquires and renews leases on outputs, which last as long as those on recordings. The
/// response is a list of [`OutputWork`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct OutputsRequest {
    pub edge: EdgeId,
    /// How many more it can take.
    pub room: u64,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub reports: Vec<OutputReport>,
    /// It has stopped its outputs, so that other edges need not wait for the leases to expire.
    pub leaving: bool,
}

/// The status of an output.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct OutputReport {
    pub id: Uuid,
    pub state: OutputState,
    pub kbps: u64,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
}

/// Where to send a stream.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct OutputWork {
    pub id: Uuid,
    pub stream: StreamId,
    pub url: String,
    pub stream_key: String,
    /// SRT only.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub passphrase: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub latency_ms: Option<u32>,
    /// Media that was received earlier belongs to a rehearsal. Unix milliseconds.
    pub not_before_ms: u64,
}

crate::debug_fields!(OutputWork { id, stream });

/// Makes the bearer of one internal call: `{edge}.{expiry, unix seconds}.{mac, hexadecimal}`.
pub fn bearer(secret: &ClusterSecret, edge: &EdgeId, now_unix: u64) -> String {
    let expires = now_unix.saturating_add(BEARER_SECONDS);
    format!("{edge}.{expires}.{}", HEXLOWER.encode(&tag(secret, edge, expires)))
}

/// Why an internal bearer token is invalid.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum BearerError {
    /// Not `{edge}.{expiry}.{mac}`.
    #[error("not an internal bearer")]
    Malformed,
    #[error("the internal bearer is not of this cluster")]
    Mac,
    /// It has expired, or its expiry is implausibly far in the future.
    #[error("the internal bearer has expired: do the clocks agree?")]
    Expired,
}

impl From<IdError> for BearerError {
    fn from(_: IdError) -> Self {
        Self::Malformed
    }
}

/// Verifies a bearer token and returns its edge. Tolerates a clock skew of [`BEARER_SECONDS`].
pub fn open_bearer(text: &str, keys: &Keyring, now_unix: u64) -> Result<EdgeId, BearerError> {
    let mut parts = text.splitn(3, '.');
    let edge = EdgeId::parse(parts.next().unwrap_or_default())?;
    let expires: u64 = parts.next().and_then(|t| t.parse().ok()).ok_or(BearerError::Malformed)?;
    let given = parts.next().and_then(|t| HEXLOWER.decode(t.as_bytes()).ok()).ok_or(BearerError::Malformed)?;
    if !keys.all().any(|secret| same(&tag(secret, &edge, expires), &given)) {
        return Err(BearerError::Mac);
    }
    let latest = now_unix.saturating_add(BEARER_SECONDS.saturating_mul(2));
    let oldest = now_unix.saturating_sub(BEARER_SECONDS);
    if expires < oldest || expires > latest { Err(BearerError::Expired) } else { Ok(edge) }
}

fn tag(secret: &ClusterSecret, edge: &EdgeId, expires: u64) -> [u8; 32] {
    mac(&secret.key(Purpose::Internal), &[edge.as_str().as_bytes(), &expires.to_be_bytes()])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_bearer_names_its_edge_for_a_minute() {
        let keys = Keyring { current: ClusterSecret::from_setting("a"), previous: None };
        let edge = EdgeId::parse("edge-1").unwrap();
        let text = bearer(&keys.current, &edge, 1000);
        assert_eq!(open_bearer(&text, &keys, 1000), Ok(edge));
        assert_eq!(open_bearer(&text, &keys, 1121), Err(BearerError::Expired));
        assert_eq!(open_bearer(&text.replace("edge-1", "edge-2"), &keys, 1000), Err(BearerError::Mac));
        assert_eq!(open_bearer("edge-1", &keys, 1000), Err(BearerError::Malformed));
        let other = Keyring { current: ClusterSecret::from_setting("b"), previous: None };
        assert_eq!(open_bearer(&text, &other, 1000), Err(BearerError::Mac));
    }
}
