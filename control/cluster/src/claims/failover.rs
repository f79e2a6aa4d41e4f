//! Decides how long a failed node's streams keep their claims. Edges move a limited number at once, so the deadline follows their progress.

use super::{
    Claims,
    ports::{ClaimStore as _, Ports, StoreResult},
};
use crate::nodes::health_table::END_AFTER_MS;
use proto::{NodeId, ServiceId, SessionId};
use std::collections::HashMap;

/// How long edges that have begun to move streams may go without moving another. They give up after the same time.
const STALL_MS: u64 = 10_000;

/// The moves since a node failed. Those from other nodes count too, because they wait in the same queue of an edge.
#[derive(Debug)]
pub(super) struct Progress {
    /// The epochs of the publishers that have not moved yet. Each counts once, so one that keeps moving cannot postpone the end for ever.
    unmoved: HashMap<SessionId, u64>,
    deadline_ms: u64,
}

impl Progress {
    fn new(epochs: impl Iterator<Item = (SessionId, u64)>, now_ms: u64) -> Self {
        Self { unmoved: epochs.collect(), deadline_ms: now_ms.saturating_add(END_AFTER_MS) }
    }

    /// Takes the epochs of all live publishers, and returns whether more may still move.
    fn observe(&mut self, epochs: impl Iterator<Item = (SessionId, u64)>, now_ms: u64) -> bool {
        for (session, epoch) in epochs {
            if self.unmoved.get(&session).is_some_and(|before| *before < epoch) {
                self.unmoved.remove(&session);
                self.deadline_ms = now_ms.saturating_add(STALL_MS);
            }
        }
        now_ms < self.deadline_ms
    }
}

impl<P: Ports> Claims<P> {
    /// Starts to measure the progress of a failover from `node`, which has failed at `now_ms`.
    pub async fn begin_failover(&self, node: &NodeId, now_ms: u64) {
        self.failovers.lock().remove(node);
        if let Err(error) = self.is_failing_over(node, |_| true, now_ms).await {
            tracing::debug!(%node, %error, "cannot read the claims; a failover's deadline starts once that works");
        }
    }

    /// Whether edges may still move streams off the instances of `node` that are lost. Their claims and sessions must stay until then.
    pub async fn is_failing_over(
        &self,
        node: &NodeId,
        is_lost: impl Fn(&ServiceId) -> bool,
        now_ms: u64,
    ) -> StoreResult<bool> {
        let live = self.ports.store().live(None).await?;
        let epochs = || live.iter().map(|held| (held.session, held.epoch));
        let mut failovers = self.failovers.lock();
        let mut on_node = live.iter().filter(|held| held.from.node == *node).peekable();
        // Another caller may be following the failure of another instance, so the progress stays while the node has claims.
        if on_node.peek().is_none() {
            failovers.remove(node);
        }
        if !on_node.any(|held| is_lost(&held.from.service)) {
            return Ok(false);
        }
        let progress = failovers.entry(node.clone()).or_insert_with(|| Progress::new(epochs(), now_ms));
        Ok(progress.observe(epochs(), now_ms))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const STREAMS: u64 = 1_000;

    /// When the claims of a node that failed at 0 are ended. `epoch` gives that of a stream at a time.
    fn ended_ms(epoch: impl Fn(u64, u64) -> u64) -> u64 {
        let session = |stream: u64| SessionId::from_bytes(u128::from(stream).to_be_bytes());
        let epoch = &epoch;
        let epochs = |now_ms| (0..STREAMS).map(move |stream| (session(stream), epoch(stream, now_ms)));
        let mut progress = Progress::new(epochs(0), 0);
        let mut checks = (1..1_000).map(|round| round * END_AFTER_MS);
        checks.find(|now_ms| !progress.observe(epochs(*now_ms), *now_ms)).unwrap()
    }

    #[test]
    fn claims_stay_for_as_long_as_streams_move() {
        let ten_per_second = |stream, now_ms| 1 + u64::from(stream < now_ms / 100);
        assert_eq!(ended_ms(ten_per_second), STREAMS * 100 + STALL_MS);
    }

    #[test]
    fn claims_end_soon_if_nothing_moves() {
        assert_eq!(ended_ms(|_, _| 1), END_AFTER_MS);
    }

    #[test]
    fn a_stream_that_keeps_moving_postpones_the_end_once() {
        assert_eq!(ended_ms(|stream, now_ms| if stream == 0 { now_ms } else { 1 }), END_AFTER_MS + STALL_MS);
    }
}
