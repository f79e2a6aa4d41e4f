//! Stops the clock for a test (feature `testing`).

use std::{
    sync::atomic::{AtomicU64, Ordering},
    time::Duration,
};

/// Zero while the clock runs.
static FROZEN_MS: AtomicU64 = AtomicU64::new(0);

/// Stops the clock of this process until it is dropped, so that a test of a rate need not outrun it.
#[derive(Debug)]
pub struct Frozen(());

impl Frozen {
    pub fn now() -> Self {
        FROZEN_MS.store(super::unix_ms(), Ordering::Relaxed);
        Self(())
    }

    pub(super) fn time() -> Option<Duration> {
        Some(Duration::from_millis(FROZEN_MS.load(Ordering::Relaxed))).filter(|time| !time.is_zero())
    }
}

impl Drop for Frozen {
    fn drop(&mut self) {
        FROZEN_MS.store(0, Ordering::Relaxed);
    }
}
