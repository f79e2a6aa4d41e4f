//! The wall clock, in the units Keystone uses. Sans-I/O code takes these values as inputs.

mod correction;
#[cfg(feature = "testing")]
mod frozen;

pub use correction::{CHECK_INTERVAL, check};
#[cfg(feature = "testing")]
pub use frozen::Frozen;

use std::{
    sync::atomic::{AtomicI64, Ordering},
    time::{Duration, SystemTime, UNIX_EPOCH},
};

static CORRECTION_MS: AtomicI64 = AtomicI64::new(0);

/// What this process adds to its host's clock.
pub fn correction_ms() -> i64 {
    CORRECTION_MS.load(Ordering::Relaxed)
}

/// Time since the Unix epoch. Zero if the clock is set before that.
pub fn since_epoch() -> Duration {
    #[cfg(feature = "testing")]
    if let Some(time) = Frozen::time() {
        return time;
    }
    let host = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    let correction_ms = correction_ms();
    let correction = Duration::from_millis(correction_ms.unsigned_abs());
    if correction_ms < 0 { host.saturating_sub(correction) } else { host.saturating_add(correction) }
}

/// Unix seconds.
pub fn unix() -> u64 {
    since_epoch().as_secs()
}

pub fn unix_ms() -> u64 {
    u64::try_from(since_epoch().as_millis()).unwrap_or(u64::MAX)
}
