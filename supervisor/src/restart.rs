//! Restarts the children that exit, as a service manager would.
//!
//! Each child has its own schedule, so one that keeps crashing or is slow to start delays no other.

use crate::{children::Supervisor, say};
use futures_util::{StreamExt as _, stream::FuturesUnordered};
use std::{collections::HashMap, time::Duration};

/// The delay after the second exit in a row. It doubles with each further one.
const BACKOFF_MIN: Duration = Duration::from_millis(250);
const BACKOFF_MAX: Duration = Duration::from_secs(10);
/// After running for this long, a child is restarted without a delay again.
const STABLE_UPTIME: Duration = Duration::from_secs(30);

#[derive(Debug, Default)]
struct Backoff {
    next: Duration,
}

impl Backoff {
    /// The delay before restarting a child that has run for `uptime`.
    fn after_exit(&mut self, uptime: Duration) -> Duration {
        let delay = if uptime >= STABLE_UPTIME { Duration::ZERO } else { self.next };
        self.next = (2 * delay).clamp(BACKOFF_MIN, BACKOFF_MAX);
        delay
    }
}

/// Restarts each child that exits, after `delay_min` at the earliest. Never returns.
pub async fn keep_running(children: &mut Supervisor, delay_min: Duration) {
    let mut backoffs: HashMap<String, Backoff> = HashMap::new();
    let mut schedule = |name: String, uptime: Duration, cause: String| {
        let delay = backoffs.entry(name.clone()).or_default().after_exit(uptime).max(delay_min);
        say::note(&format!("{cause}. It is restarted within {} s.", delay.as_secs().max(1)));
        async move {
            tokio::time::sleep(delay).await;
            name
        }
    };
    let mut waiting = FuturesUnordered::new();
    let mut starting = FuturesUnordered::new();
    loop {
        tokio::select! {
            exit = children.died() => waiting.push(schedule(exit.name.clone(), exit.uptime, exit.to_string())),
            Some(name) = waiting.next() => match children.respawn(&name) {
                Ok(ready) => starting.push(async move { ready.await.map(|()| name) }),
                Err(error) => waiting.push(schedule(name, Duration::ZERO, format!("keystone: {error}"))),
            },
            Some(started) = starting.next() => match started {
                Ok(name) => say::note(&format!("{name} is running again.")),
                Err(error) => say::note(&format!("keystone: {error}")),
            },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn delays_ms(uptimes: &[u64]) -> Vec<u128> {
        let mut backoff = Backoff::default();
        uptimes.iter().map(|seconds| backoff.after_exit(Duration::from_secs(*seconds)).as_millis()).collect()
    }

    #[test]
    fn the_first_restart_is_immediate_and_further_ones_back_off() {
        assert_eq!(delays_ms(&[0; 9]), [0, 250, 500, 1_000, 2_000, 4_000, 8_000, 10_000, 10_000]);
    }

    #[test]
    fn a_stable_run_ends_the_backoff() {
        assert_eq!(delays_ms(&[0, 0, 29, 30, 0]), [0, 250, 500, 0, 250]);
    }
}
