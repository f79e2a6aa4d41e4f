//! Spaces out retries at a failing store, whose requests may be billed.

use super::{Recordings, monitor::Failing, store::Folder};
use futures_util::FutureExt as _;
use std::{fmt::Display, io, panic::AssertUnwindSafe, time::Duration};

const FIRST_DELAY: Duration = Duration::from_millis(500);
const DELAY_MAX: Duration = Duration::from_secs(30);

/// A series of failures, which is a problem of the edge until this is dropped or replaced.
#[derive(Default)]
pub(super) struct Backoff<'a> {
    delay: Duration,
    failing: Option<Failing<'a>>,
    /// A deletion that fails is a lesser problem, because it loses nothing.
    pub(super) is_deleting: bool,
}

impl<'a> Backoff<'a> {
    /// Counts a failure, logs the first of a series, and returns how long to wait.
    pub(super) fn failed(&mut self, shared: &'a Recordings, folder: &Folder, error: &dyn Display) -> Duration {
        shared.metrics.recordings.failures.inc();
        if self.failing.is_none() {
            tracing::warn!(%folder, %error, "cannot store or delete a recording; retrying");
            let monitor = &shared.monitor;
            self.failing = Some(if self.is_deleting { monitor.deletion_failed() } else { monitor.task_failed() });
        }
        self.delay = (self.delay * 2).clamp(FIRST_DELAY, DELAY_MAX);
        self.delay
    }
}

/// Makes a panic an error, so that one bad segment is reported and retried like any failure, and stops no other recording.
pub(super) async fn attempt<T, E: From<io::Error>>(step: impl Future<Output = Result<T, E>>) -> Result<T, E> {
    let result = AssertUnwindSafe(step).catch_unwind().await;
    result.unwrap_or_else(|_| Err(io::Error::other("the task panicked").into()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_panic_is_a_failed_attempt() {
        let result: io::Result<()> = attempt(async { panic!("a bad segment") }).await;
        assert_eq!(result.unwrap_err().to_string(), "the task panicked");
    }
}
