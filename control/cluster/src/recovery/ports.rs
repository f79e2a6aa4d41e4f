//! What [`super::reconcile`] reaches outside this crate, beside the ports of the claims.

use crate::{
    Failure,
    claims::{ports::RedisUnavailable, rules::Watch},
    hooks::ports::HookPorts,
};
use gossip::OnNode;
use proto::{ClientId, NodeId, ServiceId, SessionId, StreamId, fleet::Placement};
use std::{collections::HashMap, future::Future};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Contents {
    Whole,
    /// Not what changed while it was unavailable.
    Behind,
    /// Nothing that can be relied on.
    Lost,
}

/// Sessions, placements and byte counts as they are kept.
pub trait ReconcilePorts: HookPorts {
    /// The open sessions on a node.
    fn sessions_on(&self, node: &NodeId) -> Vec<OnNode>;
    /// A node has confirmed that a session's client is there.
    fn confirm_session(&self, id: SessionId);
    /// Whether the session table is as whole as it gets.
    fn has_whole_table(&self) -> bool;
    /// Each node's run by its last heartbeat, and for how many seconds that has been up.
    fn runs(&self) -> Vec<(NodeId, ServiceId, u64)>;
    /// Whether this process is to make the next comparison whoever else does, since its table was not whole. Asking resets it.
    fn take_compare_all(&self) -> bool;
    fn placements(
        &self,
        streams: &[&StreamId],
    ) -> impl Future<Output = Result<Vec<Option<Placement>>, RedisUnavailable>> + Send;
    fn all_placements(&self) -> impl Future<Output = Result<Vec<Placement>, RedisUnavailable>> + Send;
    /// Keeps placements from running out.
    fn renew_placements(&self, streams: &[&StreamId]) -> impl Future<Output = Result<(), RedisUnavailable>> + Send;
    /// The byte counts of one run's publishers.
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
    /// What Redis holds, and the number of the last event.
    fn redis_contents(&self) -> impl Future<Output = Result<(Contents, u64), RedisUnavailable>> + Send;
    /// Marks its data as lost, for every control-api.
    fn mark_redis_lost(&self) -> impl Future<Output = Result<(), RedisUnavailable>> + Send;
    /// Marks it as whole, and skips `events` numbers: who read Redis before finds that events are missing, and reads it again.
    fn mark_redis_whole(&self, events: u64) -> impl Future<Output = Result<(), RedisUnavailable>> + Send;
    /// Writes streams, stream keys and tokens that changed of late. Of `lost` single-use tokens only those are valid again that were issued after
    /// `whole_ms`. How many tokens.
    fn refill_rights(&self, lost: bool, whole_ms: u64) -> impl Future<Output = Result<usize, Failure>> + Send;
    /// Counts that Redis was filled.
    fn count_refill(&self);
}
