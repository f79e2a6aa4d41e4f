//! Every Redis key and channel, made here and nowhere else. Each starts with `ks:`, because the manual's ACL permits no other.
//!
//! One command touches one key, so Redis Cluster works; where a script touches two, they share a hash tag (`{..}`).

use crate::ids::{ControlId, EdgeId, NodeId, SessionId, StreamId, TokenId, UserId};
use std::net::IpAddr;

/// [`crate::secret::PublishedSecrets`] as JSON; no expiry. Written by control-api at start and every 10 s.
pub const SECRETS: &str = "ks:secrets";
/// Marks Redis as populated by control-api. Its absence, after a flush or a restart without persistence, triggers a
/// rebuild.
pub const FILLED: &str = "ks:filled";
/// The value of [`FILLED`] while Redis has missed no change. Only then does it tell whether a token is valid.
pub const WHOLE: &str = "1";
/// The value of [`FILLED`] when Redis has kept its data, but may have missed changes.
pub const BEHIND: &str = "behind";
/// Never exists. Deleting it shows whether the server accepts writes.
pub const WRITE_PROBE: &str = "ks:write-probe";
/// Hash of control id → [`crate::fleet::ControlInfo`] JSON with its own `seen_at`.
pub const CONTROLS: &str = "ks:controls";
/// Hash of edge id → [`crate::fleet::EdgeInfo`] JSON with its own `seen_at`.
pub const EDGES: &str = "ks:edges";
/// Hash of node id → [`crate::fleet::NodeInfo`] JSON as last confirmed by a heartbeat or hook.
pub const NODES: &str = "ks:nodes";
/// Hash of node id → `{service} {unix ms}` of the last hook received by a control-api other than the node's prober.
/// Written at most once per second.
pub const NODE_SIGNS: &str = "ks:node-signs";
/// Hash: node id to `<unix ms> <reason>` of its last rejected heartbeat.
pub const NODE_REJECTIONS: &str = "ks:nodes:rejections";
/// Sorted set of revoked token ids, score = the token's own expiry in unix seconds: the edges' replica is read from here.
pub const REVOKED: &str = "ks:revoked";
/// Channel of [`crate::event::EventEnvelope`] JSON.
pub const EVENTS: &str = "ks:events";
/// Sequence number of the last message on [`EVENTS`].
///
/// Redis assigns the numbers, so all processes agree on them. A subscriber that sees a gap, or reads a number here that
/// it has not received, has missed events and reloads everything.
pub const EVENTS_NUMBER: &str = "ks:events-number";
/// Channel of viewers joining and leaving. Only control-apis subscribe.
pub const VIEWER_EVENTS: &str = "ks:viewer-events";
/// The number of messages sent on [`VIEWER_EVENTS`]. It has the hash slot of [`EVENTS_NUMBER`].
pub const VIEWER_EVENTS_NUMBER: &str = "ks:viewers-number:{ks:events-number}";
/// [`crate::node::Membership`] JSON; no expiry. Updated by compare-and-swap on its version.
pub const MEMBERS: &str = "ks:members";
/// Channel that tells control-apis to reload the `nodes` table. The message's content has no meaning.
pub const ENROLMENTS: &str = "ks:enrolments";
/// Channel between control-apis: the rights or sign-ins of an account changed, so its event streams end. The message is
/// the user's id.
pub const ACCOUNTS: &str = "ks:accounts";
/// Gossip channel of the control-apis.
pub const GOSSIP: &str = "ks:gossip";
/// Stream (capped) of history rows waiting for Postgres.
pub const HISTORY_QUEUE: &str = "ks:history";
/// The same for viewers who joined or left.
pub const VIEWS_QUEUE: &str = "ks:views";
/// Maximum length of each queue.
pub const QUEUE_MAX: u64 = 100_000;

/// List of [`crate::journal::JournalEntry`] JSON that control-api accepted while Postgres was unavailable, oldest first, at most
/// [`crate::journal::ENTRIES_MAX`].
pub const JOURNAL: &str = "ks:journal";

/// `"1"` while the token is valid and unused, the session id once a single-use token is spent, or `"0"` if it is
/// unknown whether it was spent. Expires with the token.
pub fn token(jti: &TokenId) -> String {
    format!("ks:jti:{jti}")
}

/// The `viewer_id` claim of another issuer's token. It expires [`VIEWER_ID_TTL_SECONDS`] after the token's last admission.
pub fn viewer_id(jti: &TokenId) -> String {
    format!("ks:viewer-id:{jti}")
}

/// Longer than a viewer's session usually lasts.
pub const VIEWER_ID_TTL_SECONDS: u64 = 48 * 3_600;

/// The latest JWK set (RFC 7517) of an issuer in `TOKEN_ISSUERS`.
pub fn issuer(name: &str) -> String {
    format!("ks:issuer:{}", crate::secret::sha256_hex(name.as_bytes()))
}

/// [`crate::access::StreamAccess`] JSON, for admission; expires after [`STREAM_TTL_SECONDS`].
pub fn stream(stream: &StreamId) -> String {
    format!("ks:stream:{stream}")
}

/// TTL of a [`stream`] entry. A change also overwrites the key at once, and is published on [`EVENTS`].
pub const STREAM_TTL_SECONDS: u64 = 60;

/// [`crate::fleet::Placement`] JSON of a live stream; absent when nobody publishes.
pub fn placement(stream: &StreamId) -> String {
    format!("ks:place:{stream}")
}

/// Set of the streams that have a [`placement`], or had one in the last seconds.
pub const PLACED: &str = "ks:placed";

/// Hash of stream id → [`crate::internal::StreamCopy`] JSON; no expiry. Deleted streams and those of disabled owners are absent.
pub const COPIES: &str = "ks:copies";

/// [`crate::session::Session`] JSON; kept for [`CLOSED_SESSION_TTL_SECONDS`] after the end.
pub fn session(session: &SessionId) -> String {
    format!("ks:sess:{session}")
}

/// Marks a session as deleted by its client. Set before the response, because SRS's hook closes [`session`] only a
/// moment later. It has the same TTL.
pub fn session_deleted(session: &SessionId) -> String {
    format!("ks:sess-deleted:{session}")
}

/// The sealed description of a negotiated WebRTC session, so that any edge that receives its packets can serve it. Kept
/// for [`DESCRIPTION_TTL_SECONDS`].
pub fn webrtc_session(session: &SessionId) -> String {
    format!("ks:webrtc:{session}")
}

/// The one edge that responds to the ICE checks of a [`webrtc_session`] while its client connects.
pub fn webrtc_edge(session: &SessionId) -> String {
    format!("ks:webrtc-edge:{session}")
}

/// TTL of a [`webrtc_session`]. Clients connect immediately or not at all.
pub const DESCRIPTION_TTL_SECONDS: u64 = 60;

/// How long a closed session stays readable, in seconds.
pub const CLOSED_SESSION_TTL_SECONDS: u64 = 600;

/// Hash of `{service}/{client}` → `{bytes} {unix ms}`: when a publisher's byte count last changed. Expires when it is
/// no longer monitored.
pub fn node_watch(node: &NodeId) -> String {
    format!("ks:watch:{node}")
}

/// State of one rate limit for one address.
pub fn limit_by_address(name: &str, address: IpAddr) -> String {
    format!("ks:limit:{name}:{address}")
}

/// State of one rate limit for one account or token.
pub fn limit_by_id(name: &str, id: &str) -> String {
    format!("ks:limit:{name}:id:{id}")
}

/// Marks a recent sign-in from an address. The account is identified by a hash of its email.
pub fn signed_in_from(account: &str, address: IpAddr) -> String {
    format!("ks:signed-in:{account}:{address}")
}

/// The stored response for an `Idempotency-Key`, per user.
pub fn idempotency(user: &str, key_hash: &str) -> String {
    format!("ks:idem:{user}:{key_hash}")
}

/// The lease that restricts a periodic job to one control-api.
pub fn lease(job: &str) -> String {
    format!("ks:lease:{job}")
}

/// The private channel of one control-api, for gossip replies.
pub fn control_channel(control: &ControlId) -> String {
    format!("ks:to-control:{control}")
}

/// Present for a while after a control-api has shut down cleanly.
pub fn control_stopped(control: &crate::ControlId) -> String {
    format!("ks:control-stopped:{control}")
}

/// Channel of the events that concern only one edge.
pub fn edge_channel(edge: &EdgeId) -> String {
    format!("ks:to-edge:{edge}")
}

/// The deadline, in Unix milliseconds, of a drain that was requested through the API.
pub fn edge_drain(edge: &EdgeId) -> String {
    format!("ks:edge-drain:{edge}")
}

/// Exists while the edge of a WebRTC session is draining and another edge is ready.
pub fn session_draining(session: &SessionId) -> String {
    format!("ks:draining:{session}")
}

/// Hash of session id → [`crate::traffic::Sample`]: the traffic of the viewers that one edge reports.
///
/// Only samples that changed are written, and the hash expires [`TRAFFIC_TTL_SECONDS`] after the last.
pub fn traffic(edge: &EdgeId) -> String {
    format!("ks:traffic:{edge}")
}

/// Hash of edge id → [`crate::traffic::Sample`], for a publisher and for the other edges that serve an HLS viewer. It expires like [`traffic`].
pub fn session_traffic(session: &SessionId) -> String {
    format!("ks:session-traffic:{session}")
}

/// A JSON object with the kbit/s that one edge sends to the viewers of each stream. It expires unless the edge renews it.
pub fn egress(edge: &EdgeId) -> String {
    format!("ks:egress:{edge}")
}

/// How long an edge's [`traffic`] is kept after its last write, in seconds.
pub const TRAFFIC_TTL_SECONDS: u64 = 120;

/// What the sessions in a set of [`seats`] have in common.
#[derive(Debug, Clone, Copy)]
pub enum SeatGroup<'a> {
    Account,
    Stream(&'a StreamId),
    Token(TokenId),
    /// A hash of a stream and a player's id, or of a stream, a token and an address.
    Client(u64),
    /// Another session has taken over their seats.
    Displaced,
}

/// Sorted set of sessions under a viewer limit, score = Unix milliseconds at which the entry lapses. An account's sets share a hash tag.
pub fn seats(owner: &UserId, group: SeatGroup<'_>) -> String {
    match group {
        SeatGroup::Account => format!("ks:seats:{{{owner}}}"),
        SeatGroup::Stream(stream) => format!("ks:seats:{{{owner}}}:stream:{stream}"),
        SeatGroup::Token(token) => format!("ks:seats:{{{owner}}}:token:{token}"),
        SeatGroup::Client(hash) => format!("ks:seats:{{{owner}}}:client:{hash:x}"),
        SeatGroup::Displaced => format!("ks:seats:{{{owner}}}:displaced"),
    }
}

/// JSON with each region's measured cost per viewer and its recent demand for edges; no expiry.
pub const SCALING: &str = "ks:scaling";

/// Marks an HLS session as served by another edge, so that the edge that opened it does not expire it.
pub fn hls_seen(session: &SessionId) -> String {
    format!("ks:hls-seen:{session}")
}

/// The newest HLS session of the player with this [`crate::limits::SeatClaim::player`]. Its edge deletes the key when the session ends.
pub fn hls_player(stream: &StreamId, player: u64) -> String {
    format!("ks:hls-player:{stream}:{player:x}")
}
