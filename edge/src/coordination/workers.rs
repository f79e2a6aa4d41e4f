//! Runs one task for each item of work that control-api gives to this edge. A task is told when its item changes, and ends when another edge gets it.

use std::{collections::HashMap, future::Future, hash::Hash};
use tokio::{
    sync::watch,
    task::{AbortHandle, JoinError, JoinSet},
};

/// All tasks end when this is dropped.
pub(crate) struct Workers<K, T, O> {
    running: HashMap<K, (watch::Sender<T>, AbortHandle)>,
    tasks: JoinSet<O>,
}

impl<K, T, O> Default for Workers<K, T, O> {
    fn default() -> Self {
        Self { running: HashMap::new(), tasks: JoinSet::new() }
    }
}

impl<K: Eq + Hash, T: PartialEq, O: Send + 'static> Workers<K, T, O> {
    pub(crate) fn len(&self) -> usize {
        self.running.len()
    }

    /// Reconciles the tasks with the complete list of work.
    ///
    /// An item without a running task gets one. A task whose item changed is notified, and one whose item is gone sees
    /// its channel closed.
    pub(crate) fn adopt<F>(
        &mut self,
        items: impl IntoIterator<Item = (K, T)>,
        mut start: impl FnMut(&K, watch::Receiver<T>) -> F,
    ) where
        F: Future<Output = O> + Send + 'static,
    {
        let mut before = std::mem::take(&mut self.running);
        for (key, item) in items {
            let entry = match before.remove(&key).filter(|(_, task)| !task.is_finished()) {
                Some(known) => {
                    known.0.send_if_modified(|now| {
                        let changed = *now != item;
                        *now = item;
                        changed
                    });
                    known
                }
                None => {
                    let (sender, receiver) = watch::channel(item);
                    (sender, self.tasks.spawn(start(&key, receiver)))
                }
            };
            self.running.insert(key, entry);
        }
    }

    /// Aborts all tasks, and waits until they are gone.
    pub(crate) async fn abort(mut self) {
        self.tasks.shutdown().await;
    }

    /// Waits until all tasks have ended by themselves.
    pub(crate) async fn join(mut self) {
        while self.tasks.join_next().await.is_some() {}
    }

    /// Waits for the next task that ended; for ever while there is none.
    pub(crate) async fn next(&mut self) -> Result<O, JoinError> {
        match self.tasks.join_next().await {
            Some(done) => done,
            None => std::future::pending().await,
        }
    }
}
