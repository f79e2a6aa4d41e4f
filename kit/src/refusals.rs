//! Logs what PostgreSQL and Redis refuse this process, and remembers it for the list of problems.
//!
//! The stores' clients call [`record`] themselves, because many callers treat a failed write as harmless.

use parking_lot::Mutex;
use proto::internal::{Store, StoreRefusal};
use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

/// How long a refusal remains a problem.
const LISTED_FOR: Duration = Duration::from_secs(60);
/// The same refusal is logged again after this time. Most jobs would repeat it every second.
const LOG_INTERVAL: Duration = Duration::from_secs(10);
/// The limit on refusals that are remembered as logged.
const LOGGED_MAX: usize = 256;
/// The limit on an operation's description, and on a cause.
const TEXT_CHARS_MAX: usize = 300;

static REFUSALS: Mutex<Refusals> = Mutex::new(Refusals::new());

#[derive(Debug)]
struct Refusals {
    latest: BTreeMap<Store, (StoreRefusal, Instant)>,
    logged: BTreeMap<StoreRefusal, Instant>,
}

impl Refusals {
    const fn new() -> Self {
        Self { latest: BTreeMap::new(), logged: BTreeMap::new() }
    }

    /// Returns whether the refusal is to be logged.
    fn record(&mut self, refusal: &StoreRefusal, now: Instant) -> bool {
        self.latest.insert(refusal.store, (refusal.clone(), now));
        if self.logged.get(refusal).is_some_and(|at| now < *at + LOG_INTERVAL) {
            return false;
        }
        if self.logged.len() >= LOGGED_MAX {
            self.logged.clear();
        }
        self.logged.insert(refusal.clone(), now);
        true
    }

    fn recent(&self, now: Instant) -> Vec<StoreRefusal> {
        self.latest.values().filter(|(_, at)| now < *at + LISTED_FOR).map(|(refusal, _)| refusal.clone()).collect()
    }
}

/// Neither `operation` nor `cause` may contain a stored value or a parameter.
pub fn record(store: Store, operation: &str, cause: &str) {
    let refusal = StoreRefusal { store, operation: one_line(operation), cause: one_line(cause) };
    let is_due = REFUSALS.lock().record(&refusal, Instant::now());
    if is_due {
        tracing::error!(operation = refusal.operation, cause = refusal.cause, "{} refused an operation", store.name());
    }
}

/// The latest refusal of each store, if it is recent.
pub fn recent() -> Vec<StoreRefusal> {
    REFUSALS.lock().recent(Instant::now())
}

fn one_line(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ").chars().take(TEXT_CHARS_MAX).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_refusal_is_logged_and_the_latest_is_listed_for_a_minute() {
        let refusal = |key: &str| StoreRefusal { store: Store::Redis, operation: key.into(), cause: "OOM".into() };
        let start = Instant::now();
        let second = |count| start + Duration::from_secs(count);
        let mut refusals = Refusals::new();
        let logged =
            [("a", 0), ("a", 9), ("b", 9), ("a", 10)].map(|(key, at)| refusals.record(&refusal(key), second(at)));
        assert_eq!(logged, [true, false, true, true]);
        assert_eq!(refusals.recent(second(69)), [refusal("a")]);
        assert_eq!(refusals.recent(second(70)), []);
    }
}
