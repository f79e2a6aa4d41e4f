//! Jobs that are due together run one after the other, so that they share one connection to PostgreSQL and its prepared statements.

use std::{sync::Arc, time::Duration};
use tokio::{sync::Mutex, time::timeout};

/// After this wait a job runs beside the others, so a slow one holds up none.
const WAIT_MAX: Duration = Duration::from_millis(50);

#[derive(Clone, Default)]
pub(super) struct Turns(Arc<Mutex<()>>);

impl Turns {
    pub(super) async fn run<T>(&self, job: impl Future<Output = T>) -> T {
        let _turn = timeout(WAIT_MAX, self.0.lock()).await;
        job.await
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::FutureExt as _;
    use std::{future::pending, pin::pin};
    use tokio::time::Instant;

    #[tokio::test(start_paused = true)]
    async fn a_job_waits_only_briefly_for_one_that_hangs() {
        let turns = Turns::default();
        let started = Instant::now();
        assert_eq!(turns.run(async { started.elapsed() }).await, Duration::ZERO);
        let mut hung = pin!(turns.run(pending::<()>()));
        assert_eq!(hung.as_mut().now_or_never(), None);
        assert_eq!(turns.run(async { started.elapsed() }).await, WAIT_MAX);
    }
}
