//! Models the network. A call can be refused at once or time out, and one that times out may still have taken effect.

use crate::{exec::Sim, world::EPOCH_MS};
use std::future::Future;
use tokio::{
    sync::oneshot,
    time::{Duration, timeout},
};

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Proc {
    /// The clients and the injection of faults.
    Out,
    C(usize),
    E(usize),
    N(usize),
    Pg,
    Redis,
}

/// Why there is no answer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Fail {
    Refused,
    /// The call timed out, but may have taken effect.
    Silent,
}

/// How long a statement or a command takes to fail when its store is unavailable.
const STORE_FAILS_MS: u64 = 250;

impl Sim {
    fn delay(&self) -> u64 {
        let mut w = self.w();
        let slow = w.slow_percent;
        if w.dice.percent(slow) { w.dice.between(20, 150) } else { w.dice.between(1, 4) }
    }

    /// Calls a process. `work` runs as its task, and ends if the process dies.
    pub(crate) async fn call<T: Send + 'static>(
        &self,
        from: Proc,
        to: Proc,
        within: u64,
        work: impl Future<Output = T> + Send + 'static,
    ) -> Result<T, Fail> {
        let until = self.now() + within;
        self.sleep(self.delay()).await;
        if !self.w().delivers(from, to) {
            self.sleep_until(until).await;
            return Err(Fail::Silent);
        }
        if self.w().life(to).is_none() && self.w().linked(from, to) {
            return Err(Fail::Refused);
        }
        let (answer, answered) = oneshot::channel();
        self.spawn(to, async move {
            // The caller may have given up.
            answer.send(work.await).ok();
        });
        let left = Duration::from_millis(until.saturating_sub(self.now()));
        let Ok(Ok(done)) = timeout(left, answered).await else {
            // A process that dies sends no response.
            self.sleep_until(until).await;
            return Err(Fail::Silent);
        };
        self.timer(from, self.delay()).await;
        if !self.w().linked(from, to) || self.now() > until {
            self.sleep_until(until).await;
            return Err(Fail::Silent);
        }
        Ok(done)
    }

    /// Runs one atomic statement in PostgreSQL, and passes it that clock in Unix milliseconds. After an error, the
    /// caller cannot know whether it took effect.
    pub(crate) async fn pg<T>(&self, from: Proc, work: impl FnOnce(&mut crate::pg::Pg, u64) -> T) -> Result<T, Fail> {
        self.store(from, Proc::Pg, |w, now| work(&mut w.pg, EPOCH_MS + now)).await
    }

    /// One script in Redis.
    pub(crate) async fn redis<T>(
        &self,
        from: Proc,
        work: impl FnOnce(&mut crate::redis::Redis, u64) -> T,
    ) -> Result<T, Fail> {
        self.store(from, Proc::Redis, |w, now| work(&mut w.redis, now)).await
    }

    async fn store<T>(
        &self,
        from: Proc,
        to: Proc,
        work: impl FnOnce(&mut crate::world::World, u64) -> T,
    ) -> Result<T, Fail> {
        self.sleep(self.delay()).await;
        if !self.w().delivers(from, to) {
            self.sleep(STORE_FAILS_MS).await;
            return Err(Fail::Silent);
        }
        let done = work(&mut self.w(), self.now());
        self.timer(from, self.delay()).await;
        if self.w().linked(from, to) {
            Ok(done)
        } else {
            self.sleep(STORE_FAILS_MS).await;
            Err(Fail::Silent)
        }
    }
}
