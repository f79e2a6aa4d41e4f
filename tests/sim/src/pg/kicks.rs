//! The model of the kick queue.

use super::Pg;
use cluster::{claims::ports::DueKick, connection::ConnectionId};
use proto::NodeId;

/// Tries of one control-api before another may take a kick over.
const KICK_LEASE_MS: u64 = 5_000;

/// A pending kick.
#[derive(Debug, Clone)]
pub(crate) struct Kick {
    pub(crate) id: i64,
    pub(crate) client: ConnectionId,
    pub(crate) due_ms: u64,
}

impl Pg {
    /// Queues a kick. False if the client has one already.
    pub(crate) fn owe(&mut self, client: &ConnectionId, due_ms: u64) -> bool {
        let is_new = !self.kicks.iter().any(|kick| kick.client == *client);
        if is_new {
            self.kicks_numbered += 1;
            self.kicks.push(Kick { id: self.kicks_numbered, client: client.clone(), due_ms });
        }
        is_new
    }

    /// Leases the kicks that are due.
    pub(crate) fn due(&mut self, now: u64, most: usize, unreachable: &[NodeId]) -> Vec<DueKick> {
        let due = |kick: &&mut Kick| kick.due_ms <= now && !unreachable.contains(&kick.client.node);
        let taken = self.kicks.iter_mut().filter(due).take(most).map(|kick| {
            kick.due_ms = now + KICK_LEASE_MS;
            DueKick { id: kick.id, client: kick.client.clone() }
        });
        taken.collect()
    }
}
