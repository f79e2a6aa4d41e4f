//! The external dependencies of [`super::Reconciler`], in addition to those of the claims.

use crate::{
    Failure,
    claims::{ports::RedisUnavailable, rules::Watch},
    hooks::ports::HookPorts,
};
use gossip::OnNode;
use proto::{ClientId, NodeId, ServiceId, SessionId, StreamId, fleet::Placement};
use std::{collections::HashMap, future::Future};

/// The state of Redis's data.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Contents {
    Complete,
    /// It lacks the changes made while it was unavailable.
    Behind,
    /// Its data cannot be trusted.
    Lost,
}

/// A node's current instance.
#[derive(Debug, Clone)]
pub struct NodeRun {
    pub node: NodeId,
    pub service: ServiceId,
    pub uptime_s: u64,
}

/// Access to stored sessions, placements and byte counts.
pub trait ReconcilePorts: HookPorts {
    /// The open sessions on a node.
    fn sessions_on(&self, node: &NodeId) -> Vec<OnNode>;
    /// A node has confirmed that a session's client is there.
    fn confirm_session(&self, id: SessionId);
    /// Whether the session table has finished synchronising.
    fn has_complete_table(&self) -> bool;
    /// Each node's instance and uptime in seconds, from its last heartbeat.
    fn runs(&self) -> Vec<NodeRun>;
    /// Whether this process must reconcile regardless of leases, because its table was incomplete. Clears the flag.
    fn take_compare_all(&self) -> bool;
    fn placements(
        &self,
        streams: &[&StreamId],
    ) -> impl Future<Output = Result<Vec<Option<Placement>>, RedisUnavailable>> + Send;
    fn all_placements(&self) -> impl Future<Output = Result<Vec<Placement>, RedisUnavailable>> + Send;
    /// Extends the TTL of placements.
    fn renew_placements(&self, streams: &[&StreamId]) -> impl Future<Output = Result<(), RedisUnavailable>> + Send;
    /// The byte counts of one instance's publishers.
    fn watches(
        &self,
        node: &NodeId,
        service: &ServiceId,
    ) -> impl Future<Output = Result<HashMap<ClientId, Watch>, RedisUnavailable>> + Send;
    /// Replaces the byte counts of all publishers of a node, so that clients that left do not pile up.
    fn replace_watches(
        &self,
        node: &NodeId,
        service: &ServiceId,
        watches: HashMap<ClientId, Watch>,
    ) -> impl Future<Output = Result<(), RedisUnavailable>> + Send;
    /// The state of Redis's data, and the last event's sequence number.
    fn redis_contents(&self) -> impl Future<Output = Result<(Contents, u64), RedisUnavailable>> + Send;
    /// Marks its data as lost, for every control-api.
    fn mark_redis_lost(&self) -> impl Future<Output = Result<(), RedisUnavailable>> + Send;
    /// Marks it as complete, and skips `events` sequence numbers, so that earlier readers see a gap and reload.
    fn mark_redis_complete(&self, events: u64) -> impl Future<Output = Result<(), RedisUnavailable>> + Send;
    /// Writes recently changed streams, stream keys and tokens, and returns the number of tokens. If data was `lost`,
    /// single-use tokens become valid again only if they were issued after `complete_ms`.
    fn refill_rights(&self, lost: bool, complete_ms: u64) -> impl Future<Output = Result<usize, Failure>> + Send;
    /// Counts a refill of Redis.
    fn count_refill(&self);
}
