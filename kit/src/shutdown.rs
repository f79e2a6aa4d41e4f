//! Supervises a service's tasks and threads, and stops them within a deadline.
//!
//! | Task | If it panics | Run it with |
//! |---|---|---|
//! | the service cannot do without it | the service exits, as it does if the task returns early | [`Tasks`], [`Supervisor`] |
//! | it keeps no state that a restart would lose | it restarts | [`needs_restart`] |
//! | it serves one client, stream or run of a job | its owner cleans up | [`contain`] |

use futures_util::{FutureExt as _, future::BoxFuture};
use std::{
    future::Future,
    io,
    panic::{AssertUnwindSafe, catch_unwind},
    time::Duration,
};
use tokio::{
    signal::unix::{SignalKind, signal},
    sync::watch,
    task::JoinSet,
};
use tokio_util::sync::CancellationToken;

/// Keeps a task that panics at every start from flooding the log.
pub const RESTART_DELAY: Duration = Duration::from_secs(1);

pub async fn signalled() -> io::Result<()> {
    let mut term = signal(SignalKind::terminate())?;
    let mut int = signal(SignalKind::interrupt())?;
    tokio::select! {
        _ = term.recv() => {}
        _ = int.recv() => {}
    }
    Ok(())
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum TaskFailure {
    #[error("task `{task}` panicked")]
    Panicked { task: &'static str },
    #[error("task `{task}` ended before shutdown")]
    Returned { task: &'static str },
    #[error("task `{task}` failed: {cause}")]
    Failed { task: &'static str, cause: String },
}

impl TaskFailure {
    fn logged(self) -> Self {
        let (Self::Panicked { task } | Self::Returned { task } | Self::Failed { task, .. }) = self;
        tracing::error!(task, "{self}");
        self
    }
}

/// Turns a panic of `work` into an error, and logs it.
pub fn contain<F: Future>(task: &'static str, work: F) -> impl Future<Output = Result<F::Output, TaskFailure>> {
    AssertUnwindSafe(work).catch_unwind().map(move |end| end.map_err(|_| TaskFailure::Panicked { task }.logged()))
}

/// Runs `work`. If that panics, it returns true after [`RESTART_DELAY`].
pub async fn needs_restart(task: &'static str, work: impl Future<Output = ()>) -> bool {
    let has_panicked = contain(task, work).await.is_err();
    if has_panicked {
        tokio::time::sleep(RESTART_DELAY).await;
    }
    has_panicked
}

/// Holds the first failure of a task that its service cannot do without. Clones share it.
#[derive(Debug, Clone, Default)]
pub struct Supervisor(watch::Sender<Option<TaskFailure>>);

impl Supervisor {
    /// Runs work that may return, but whose panic fails the service.
    pub fn watch<F: Future<Output = ()>>(&self, task: &'static str, work: F) -> impl Future<Output = ()> + use<F> {
        let this = self.clone();
        contain(task, work).map(move |end| end.unwrap_or_else(|failure| this.record(failure)))
    }

    /// Runs the body of a thread, which returns `Ok` only if it was told to stop. An error or a panic fails the service.
    pub fn watch_thread(&self, task: &'static str, work: impl FnOnce() -> io::Result<()>) {
        let failure = match catch_unwind(AssertUnwindSafe(work)) {
            Ok(Ok(())) => return,
            Ok(Err(error)) => TaskFailure::Failed { task, cause: error.to_string() },
            Err(_) => TaskFailure::Panicked { task },
        };
        self.record(failure.logged());
    }

    /// Fails the service for a cause that a task has found.
    pub fn fail(&self, task: &'static str, cause: &impl ToString) {
        self.record(TaskFailure::Failed { task, cause: cause.to_string() }.logged());
    }

    /// Returns once a task has failed. The service must then stop.
    pub async fn failed(&self) {
        // `self` keeps the channel open.
        drop(self.0.subscribe().wait_for(Option::is_some).await);
    }

    /// What the service must exit with.
    pub fn result(&self) -> Result<(), TaskFailure> {
        self.0.borrow().clone().map_or(Ok(()), Err)
    }

    fn record(&self, failure: TaskFailure) {
        self.0.send_modify(|first| _ = first.get_or_insert(failure));
    }
}

/// Tasks that stop together. Dropping it cancels their token and aborts them.
#[derive(Debug)]
pub struct Tasks {
    supervisor: Supervisor,
    stop: CancellationToken,
    set: JoinSet<()>,
}

impl Tasks {
    pub fn new(supervisor: &Supervisor) -> Self {
        Self { supervisor: supervisor.clone(), stop: CancellationToken::new(), set: JoinSet::new() }
    }

    /// The token every task watches.
    pub fn token(&self) -> CancellationToken {
        self.stop.clone()
    }

    /// Spawns a task that must run until the token is cancelled. An earlier return, or a panic, fails the service.
    pub fn spawn<F>(&mut self, name: &'static str, task: F)
    where
        F: Future<Output = ()> + Send + 'static,
    {
        self.spawn_boxed(name, Box::pin(task));
    }

    /// It is not generic, so that tokio's code for a task is compiled once.
    fn spawn_boxed(&mut self, name: &'static str, task: BoxFuture<'static, ()>) {
        let supervisor = self.supervisor.clone();
        let stop = self.stop.clone();
        self.set.spawn(async move {
            match contain(name, task).await {
                Ok(()) if stop.is_cancelled() => {}
                Ok(()) => supervisor.record(TaskFailure::Returned { task: name }.logged()),
                Err(failure) => supervisor.record(failure),
            }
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

impl Drop for Tasks {
    /// Threads that the tasks have started cannot be aborted.
    fn drop(&mut self) {
        self.stop.cancel();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn failure_of(supervisor: &Supervisor) -> String {
        tokio::time::timeout(Duration::from_secs(30), supervisor.failed()).await.unwrap();
        supervisor.result().unwrap_err().to_string()
    }

    #[tokio::test]
    async fn tasks_are_cancelled_and_a_stuck_one_is_aborted() {
        let supervisor = Supervisor::default();
        let mut tasks = Tasks::new(&supervisor);
        let token = tasks.token();
        let (done, ended) = tokio::sync::oneshot::channel();
        tasks.spawn("polite", async move {
            token.cancelled().await;
            done.send(()).ok();
        });
        tasks.spawn("stuck", std::future::pending());
        tasks.stop(Duration::from_millis(50)).await;
        assert!(ended.await.is_ok());
        assert_eq!(supervisor.result(), Ok(()));
    }

    #[tokio::test]
    async fn a_task_that_panics_or_returns_early_fails_its_service() {
        let cases: [(BoxFuture<'static, ()>, _); 2] = [
            (Box::pin(async { panic!("on purpose") }), "task `first` panicked"),
            (Box::pin(async {}), "task `first` ended before shutdown"),
        ];
        for (task, expected) in cases {
            let supervisor = Supervisor::default();
            let mut tasks = Tasks::new(&supervisor);
            tasks.spawn("first", task);
            assert_eq!(failure_of(&supervisor).await, expected);
            supervisor.watch("consequence", async { panic!("on purpose") }).await;
            assert_eq!(failure_of(&supervisor).await, expected);
        }
    }

    #[tokio::test]
    async fn a_thread_fails_its_service_unless_it_was_told_to_stop() {
        let run = |work: fn() -> io::Result<()>| {
            let supervisor = Supervisor::default();
            std::thread::scope(|scope| drop(scope.spawn(|| supervisor.watch_thread("data", work))));
            supervisor
        };
        assert_eq!(run(|| Ok(())).result(), Ok(()));
        assert_eq!(failure_of(&run(|| Err(io::Error::other("no socket")))).await, "task `data` failed: no socket");
        assert_eq!(failure_of(&run(|| panic!("on purpose"))).await, "task `data` panicked");
    }

    #[tokio::test]
    async fn only_a_panic_needs_a_restart() {
        assert!(needs_restart("loop", async { panic!("on purpose") }).await);
        assert!(!needs_restart("loop", async {}).await);
    }
}
