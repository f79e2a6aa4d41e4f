//! Remembers when each node last sent anything to this edge.
//!
//! SRS polls its TCP sockets only when its UDP queue is empty. So a busy node forwards media while its API looks frozen.

use parking_lot::Mutex;
use proto::NodeId;
use std::{collections::HashMap, sync::Arc, time::Duration};
use tokio::time::Instant;

/// Longer than any probe.
const RETENTION: Duration = Duration::from_secs(60);

/// Shared by the probes and all connections to nodes.
#[derive(Debug, Clone, Default)]
pub(crate) struct NodeActivity(Arc<Mutex<HashMap<NodeId, Instant>>>);

impl NodeActivity {
    /// Records that something arrived from a node at `at`.
    pub(crate) fn record(&self, node: &NodeId, at: Instant) {
        let mut nodes = self.0.lock();
        if let Some(latest) = nodes.get_mut(node) {
            *latest = at.max(*latest);
        } else {
            nodes.retain(|_, latest| latest.elapsed() < RETENTION);
            nodes.insert(node.clone(), at);
        }
    }

    /// How long the node has sent nothing.
    pub(crate) fn silence(&self, node: &NodeId) -> Duration {
        self.0.lock().get(node).map_or(Duration::MAX, Instant::elapsed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::time::advance;

    #[tokio::test(start_paused = true)]
    async fn only_new_packets_of_a_node_end_its_silence() {
        let activity = NodeActivity::default();
        let step = Duration::from_millis(100);
        let [node, other, third] = ["a", "b", "c"].map(|id| NodeId::parse(id).unwrap());
        let before = Instant::now();
        advance(step).await;
        activity.record(&node, Instant::now());
        advance(step).await;
        activity.record(&node, before);
        activity.record(&other, Instant::now());
        assert_eq!([&node, &other, &third].map(|id| activity.silence(id)), [step, Duration::ZERO, Duration::MAX]);
        advance(RETENTION).await;
        activity.record(&third, Instant::now());
        assert_eq!(activity.0.lock().len(), 1);
    }
}
