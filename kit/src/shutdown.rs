//! Graceful shutdown: a cancellation token stops the named tasks, and a deadline limits the wait.

use futures_util::future::BoxFuture;
use std::{future::Future, time::Duration};
use tokio::{
    signal::unix::{SignalKind, signal},
    task::JoinSet,
};
use tokio_util::sync::CancellationToken;

pub async fn signalled() -> std::io::Result<()> {
    let mut term = signal(SignalKind::terminate())?;
    let mut int = signal(SignalKind::interrupt())?;
    tokio::select! {
        _ = term.recv() => {}
        _ = int.recv() => {}
    }
    Ok(())
}

#[derive(Debug, Default)]
pub struct Tasks {
    stop: CancellationToken,
    set: JoinSet<&'static str>,
}

impl Tasks {
    /// The token every task watches.
    pub fn token(&self) -> CancellationToken {
        self.stop.clone()
    }

    /// Spawns a task that must run until the token is cancelled. An earlier exit is logged as an error.
    pub fn spawn<F>(&mut self, name: &'static str, task: F)
    where
        F: Future<Output = ()> + Send + 'static,
    {
        self.spawn_boxed(name, Box::pin(task));
    }

    /// It is not generic, so that tokio's code for a task is compiled once.
    fn spawn_boxed(&mut self, name: &'static str, task: BoxFuture<'static, ()>) {
        let stop = self.stop.clone();
        self.set.spawn(async move {
            task.await;
            if !stop.is_cancelled() {
                tracing::error!(task = name, "task ended early: {name}");
            }
            name
        });
    }

    /// Cancels the tasks and waits for them. Those still running after `deadline` are aborted.
    pub async fn stop(mut self, deadline: Duration) {
        self.stop.cancel();
        let drained = tokio::time::timeout(deadline, async { while self.set.join_next().await.is_some() {} }).await;
        if drained.is_err() {
            tracing::warn!(left = self.set.len(), "tasks did not end by the deadline and were aborted");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn tasks_are_cancelled_and_a_stuck_one_is_aborted() {
        let mut tasks = Tasks::default();
        let token = tasks.token();
        let (done, ended) = tokio::sync::oneshot::channel();
        tasks.spawn("polite", async move {
            token.cancelled().await;
            done.send(()).ok();
        });
        tasks.spawn("stuck", std::future::pending());
        tasks.stop(Duration::from_millis(50)).await;
        assert!(ended.await.is_ok());
    }
}
