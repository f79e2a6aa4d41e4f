//! Corrects this process's wall clock when its host's is wrong. Otherwise the others would reject its tickets, or it theirs.

use super::{CORRECTION_MS, correction_ms, unix_ms};
use crate::kv::{Cmd, Kv, KvError};
use proto::fleet::FLEET_ALIVE_MS;
use serde::Deserialize;
use std::{sync::atomic::Ordering, time::Duration};

pub const CHECK_INTERVAL: Duration = Duration::from_secs(5);
/// Tickets and registrations tolerate a smaller error, and a round trip to Redis cannot produce a larger one.
const ERROR_MIN_MS: u64 = 5_000;

/// Unix milliseconds, read at the same moment.
#[derive(Debug, Clone, Copy)]
struct Clocks {
    host: u64,
    redis: u64,
    /// The newest registration of the other service.
    witness: Option<u64>,
}

impl Clocks {
    /// The offset to add to the host's clock. Redis alone is not trusted, because its clock may be the wrong one.
    fn correction_ms(self, current: i64) -> i64 {
        let is_confirmed = |time: u64| self.witness.is_some_and(|witness| witness.abs_diff(time) < FLEET_ALIVE_MS);
        let error = self.redis.cast_signed().saturating_sub(self.host.cast_signed());
        if error.unsigned_abs() < ERROR_MIN_MS {
            0
        } else if is_confirmed(self.redis) {
            if error.abs_diff(current) < ERROR_MIN_MS { current } else { error }
        } else if is_confirmed(self.host) {
            0
        } else {
            current
        }
    }
}

#[derive(Deserialize)]
struct Registration {
    seen_at_ms: u64,
}

async fn read(kv: &Kv, witnesses: &str) -> Result<Clocks, KvError> {
    let entries = kv.one(Cmd::hgetall(witnesses)).await?.map()?;
    let entries = entries.values().filter_map(|json| serde_json::from_slice::<Registration>(json).ok());
    let time = kv.one(Cmd::new("TIME")).await?.texts()?;
    let [Ok(seconds), Ok(micros)] = time.iter().map(|part| part.parse::<u64>()).collect::<Vec<_>>()[..] else {
        return Err(KvError::Shape);
    };
    Ok(Clocks {
        host: unix_ms().saturating_add_signed(correction_ms().saturating_neg()),
        redis: seconds.saturating_mul(1_000).saturating_add(micros / 1_000),
        witness: entries.map(|entry| entry.seen_at_ms).max(),
    })
}

/// Compares the host's clock with that of Redis, and updates the correction.
///
/// `witnesses` is the Redis key of the other service's registrations: edges pass control-api's, and control-api the
/// edges'. While Redis cannot tell the time, the last correction stays.
pub async fn check(kv: &Kv, witnesses: &str) {
    let Ok(clocks) = read(kv, witnesses).await else { return };
    let correction_ms = clocks.correction_ms(correction_ms());
    if CORRECTION_MS.swap(correction_ms, Ordering::Relaxed) != correction_ms {
        tracing::warn!(
            correction_ms,
            "this host's clock is corrected to the cluster's; run chrony or systemd-timesyncd"
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_clock_is_corrected_only_if_redis_and_the_witness_agree() {
        const NOW: u64 = 1_000_000;
        let correction = |host, redis, witness, current| Clocks { host, redis, witness }.correction_ms(current);
        assert_eq!(correction(NOW + 900, NOW, Some(NOW - 800), 0), 0);
        assert_eq!(correction(NOW - 180_000, NOW, Some(NOW - 800), 0), 180_000);
        assert_eq!(correction(NOW + 180_000, NOW, Some(NOW - 800), 0), -180_000);
        assert_eq!(correction(NOW - 180_040, NOW, Some(NOW), 180_000), 180_000, "jitter does not step the clock");
        assert_eq!(correction(NOW, NOW + 180_000, Some(NOW), 0), 0, "only Redis is wrong");
        assert_eq!(correction(NOW, NOW + 180_000, None, 0), 0);
        assert_eq!(correction(NOW - 180_000, NOW, Some(NOW - 60_000), 180_000), 180_000, "the witness is away");
        assert_eq!(correction(NOW, NOW, None, 180_000), 0, "the host's clock was repaired");
    }
}
