//! When a node that is being probed last sent anything to this edge.
//!
//! A busy SRS serves its open connections but accepts no new one for some hundred milliseconds, so its API alone makes it look frozen.

use parking_lot::Mutex;
use proto::NodeId;
use std::{collections::HashMap, sync::Arc, time::Duration};
use tokio::time::Instant;

/// Shared by the prober and all connections to nodes.
#[derive(Debug, Clone, Default)]
pub(crate) struct NodeActivity(Arc<Mutex<HashMap<NodeId, Instant>>>);

/// Measures one node's silence until it is dropped.
#[derive(Debug)]
pub(crate) struct SilenceTimer<'a> {
    activity: &'a NodeActivity,
    node: &'a NodeId,
    started: Instant,
}

impl NodeActivity {
    /// Records that something arrived from a node at `at`.
    pub(crate) fn record(&self, node: &NodeId, at: Instant) {
        if let Some(latest) = self.0.lock().get_mut(node) {
            *latest = at.max(*latest);
        }
    }

    pub(crate) fn start_timer<'a>(&'a self, node: &'a NodeId) -> SilenceTimer<'a> {
        let started = Instant::now();
        self.0.lock().insert(node.clone(), started);
        SilenceTimer { activity: self, node, started }
    }
}

impl SilenceTimer<'_> {
    pub(crate) fn elapsed(&self) -> Duration {
        self.activity.0.lock().get(self.node).unwrap_or(&self.started).elapsed()
    }
}

impl Drop for SilenceTimer<'_> {
    fn drop(&mut self) {
        self.activity.0.lock().remove(self.node);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::time::advance;

    #[tokio::test(start_paused = true)]
    async fn only_new_packets_of_the_probed_node_end_its_silence() {
        let (activity, step) = (NodeActivity::default(), Duration::from_millis(100));
        let [node, other] = ["a", "b"].map(|id| NodeId::parse(id).unwrap());
        let before = Instant::now();
        advance(step).await;
        let silence = activity.start_timer(&node);
        advance(step).await;
        activity.record(&node, before);
        activity.record(&other, Instant::now());
        assert_eq!(silence.elapsed(), step);
        activity.record(&node, Instant::now());
        assert_eq!(silence.elapsed(), Duration::ZERO);
        drop(silence);
        assert!(activity.0.lock().is_empty());
    }
}
