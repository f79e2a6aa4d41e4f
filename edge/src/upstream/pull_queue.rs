//! Limits how many pulls are being opened at a node.
//!
//! When an edge stops, the others need all its streams at once. SRS has one thread and works on all requests together, so on a busy node all
//! would time out and be repeated, along with those of publishers and health checks.

use parking_lot::Mutex;
use proto::NodeId;
use std::{
    collections::HashMap,
    sync::{Arc, Weak},
    time::Duration,
};
use tokio::{
    sync::{OwnedSemaphorePermit, Semaphore},
    time::timeout,
};

const CONCURRENT_OPENS_MAX: usize = 3;
/// After this wait, a pull tries its next candidate.
const QUEUE_TIMEOUT: Duration = Duration::from_secs(2);

#[derive(Debug, Default)]
pub(crate) struct PullQueue(Mutex<HashMap<NodeId, Weak<Semaphore>>>);

/// Held until it is released, or its last clone is dropped. The default holds nothing.
#[derive(Clone, Default)]
pub(crate) struct Permit(Arc<Mutex<Option<OwnedSemaphorePermit>>>);

impl Permit {
    pub(super) fn release(&self) {
        *self.0.lock() = None;
    }
}

impl PullQueue {
    /// `None` after [`QUEUE_TIMEOUT`].
    pub(crate) async fn acquire(&self, node: &NodeId) -> Option<Permit> {
        let permit = timeout(QUEUE_TIMEOUT, self.semaphore(node).acquire_owned()).await.ok()?.ok();
        Some(Permit(Arc::new(Mutex::new(permit))))
    }

    fn semaphore(&self, node: &NodeId) -> Arc<Semaphore> {
        let mut nodes = self.0.lock();
        nodes.retain(|_, semaphore| semaphore.strong_count() > 0);
        nodes.get(node).and_then(Weak::upgrade).unwrap_or_else(|| {
            let semaphore = Arc::new(Semaphore::new(CONCURRENT_OPENS_MAX));
            nodes.insert(node.clone(), Arc::downgrade(&semaphore));
            semaphore
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::future::join_all;

    #[tokio::test(start_paused = true)]
    async fn a_busy_node_delays_only_its_own_pulls() {
        let (queue, [busy, other]) = (PullQueue::default(), ["a", "b"].map(|id| NodeId::parse(id).unwrap()));
        let permits: Vec<_> = join_all((0..10).map(|_| queue.acquire(&busy))).await.into_iter().flatten().collect();
        assert_eq!(permits.len(), CONCURRENT_OPENS_MAX);
        assert!(queue.acquire(&other).await.is_some());
        permits[0].release();
        for _ in 0..2 {
            assert!(queue.acquire(&busy).await.is_some());
        }
    }
}
