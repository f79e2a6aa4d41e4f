//! Corrects this edge's wall clock when its host's is wrong. Otherwise control-api would reject its tickets, and other edges would not list it.

use super::Cluster;
use kit::kv::{Cmd, KvError};
use proto::{
    fleet::{ControlInfo, FLEET_ALIVE_MS},
    keys,
};
use std::{sync::Arc, time::Duration};
use tokio_util::sync::CancellationToken;

const CHECK_INTERVAL: Duration = Duration::from_secs(5);
/// Tickets and registrations tolerate a smaller error, and a round trip to Redis cannot produce a larger one.
const ERROR_MIN_MS: u64 = 5_000;

/// Unix milliseconds, read at the same moment.
#[derive(Debug, Clone, Copy)]
struct Clocks {
    host: u64,
    redis: u64,
    /// The newest registration of a control-api.
    control: Option<u64>,
}

impl Clocks {
    /// What to add to the host's clock. Redis alone is not believed, because its clock may be the wrong one.
    fn correction_ms(self, current: i64) -> i64 {
        let is_confirmed = |time: u64| self.control.is_some_and(|control| control.abs_diff(time) < FLEET_ALIVE_MS);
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

async fn read(cluster: &Cluster) -> Result<Clocks, KvError> {
    let controls = cluster.kv.one(Cmd::hgetall(keys::CONTROLS)).await?.map()?;
    let controls = controls.values().filter_map(|json| serde_json::from_slice::<ControlInfo>(json).ok());
    let time = cluster.kv.one(Cmd::new("TIME")).await?.texts()?;
    let [Ok(seconds), Ok(micros)] = time.iter().map(|part| part.parse::<u64>()).collect::<Vec<_>>()[..] else {
        return Err(KvError::Shape);
    };
    Ok(Clocks {
        host: kit::clock::unix_ms().saturating_add_signed(kit::clock::correction_ms().saturating_neg()),
        redis: seconds.saturating_mul(1_000).saturating_add(micros / 1_000),
        control: controls.map(|control| control.seen_at_ms).max(),
    })
}

/// While Redis cannot tell the time, the last correction stays.
pub(crate) async fn check(cluster: &Cluster) {
    let Ok(clocks) = read(cluster).await else { return };
    let current = kit::clock::correction_ms();
    let correction_ms = clocks.correction_ms(current);
    if correction_ms != current {
        tracing::warn!(
            correction_ms,
            "this host's clock is corrected to the cluster's; run chrony or systemd-timesyncd"
        );
        kit::clock::set_correction_ms(correction_ms);
    }
    cluster.metrics.edge.clock_correction.set(correction_ms / 1_000);
}

pub(crate) async fn run(cluster: Arc<Cluster>, stop: CancellationToken) {
    while stop.run_until_cancelled(tokio::time::sleep(CHECK_INTERVAL)).await.is_some() {
        check(&cluster).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_clock_is_corrected_only_if_redis_and_control_api_agree() {
        const NOW: u64 = 1_000_000;
        let correction = |host, redis, control, current| Clocks { host, redis, control }.correction_ms(current);
        assert_eq!(correction(NOW + 900, NOW, Some(NOW - 800), 0), 0);
        assert_eq!(correction(NOW - 180_000, NOW, Some(NOW - 800), 0), 180_000);
        assert_eq!(correction(NOW + 180_000, NOW, Some(NOW - 800), 0), -180_000);
        assert_eq!(correction(NOW - 180_040, NOW, Some(NOW), 180_000), 180_000, "jitter does not step the clock");
        assert_eq!(correction(NOW, NOW + 180_000, Some(NOW), 0), 0, "only Redis is wrong");
        assert_eq!(correction(NOW, NOW + 180_000, None, 0), 0);
        assert_eq!(correction(NOW - 180_000, NOW, Some(NOW - 60_000), 180_000), 180_000, "control-api is away");
        assert_eq!(correction(NOW, NOW, None, 180_000), 0, "the host's clock was repaired");
    }
}
