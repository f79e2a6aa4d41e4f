//! Jobs that are due together run one after the other, so that they share one connection to PostgreSQL and its prepared statements.

use std::{sync::Arc, time::Duration};
use tokio::{sync::Mutex, time::timeout};

/// After this wait a job runs beside the others, so a slow one holds up none.
const WAIT_MAX: Duration = Duration::from_millis(50);
/// The limit for the first run of a job whose period is longer. At startup all jobs are due while the first is still connecting. Each would
/// otherwise open its own connection, and requests would wait behind those handshakes.
const FIRST_WAIT_MAX: Duration = Duration::from_secs(4);

#[derive(Clone, Default)]
pub(super) struct Turns(Arc<Mutex<()>>);

/// One job's access to the [`Turns`].
pub(super) struct Taker {
    turns: Turns,
    next_wait: Duration,
}

impl Turns {
    pub(super) fn join(self, period: Duration) -> Taker {
        let next_wait = if period > FIRST_WAIT_MAX { FIRST_WAIT_MAX } else { WAIT_MAX };
        Taker { turns: self, next_wait }
    }
}

impl Taker {
    pub(super) async fn run<T>(&mut self, job: impl Future<Output = T>) -> T {
        let wait = std::mem::replace(&mut self.next_wait, WAIT_MAX);
        let _turn = timeout(wait, self.turns.0.lock()).await;
        job.await
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::FutureExt as _;
    use std::{future::pending, pin::pin};
    use tokio::time::Instant;

    async fn waited(taker: &mut Taker) -> Duration {
        let started = Instant::now();
        taker.run(async { started.elapsed() }).await
    }

    #[tokio::test(start_paused = true)]
    async fn only_the_first_run_of_a_rare_job_waits_long_for_one_that_hangs() {
        let turns = Turns::default();
        let every = |seconds| turns.clone().join(Duration::from_secs(seconds));
        let mut first = every(5);
        assert_eq!(waited(&mut first).await, Duration::ZERO);
        let mut hung = pin!(first.run(pending::<()>()));
        assert_eq!(hung.as_mut().now_or_never(), None);
        assert_eq!(waited(&mut every(2)).await, WAIT_MAX);
        let mut rare = every(5);
        assert_eq!(waited(&mut rare).await, FIRST_WAIT_MAX);
        assert_eq!(waited(&mut rare).await, WAIT_MAX);
    }
}
