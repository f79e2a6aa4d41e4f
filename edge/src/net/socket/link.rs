//! Measures how busy the network link is, by the time that sending threads wait for it.

use parking_lot::Mutex;
use std::{
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
    time::Duration,
};

#[derive(Debug, Default)]
pub(crate) struct LinkMeter(Mutex<Vec<WaitTime>>);

impl LinkMeter {
    /// A counter for one thread.
    pub(crate) fn register(&self) -> WaitTime {
        let counter = WaitTime::default();
        self.0.lock().push(counter.clone());
        counter
    }

    /// The longest total of any thread since the previous call.
    pub(crate) fn take(&self) -> Duration {
        Duration::from_micros(self.0.lock().iter().map(|micros| micros.0.swap(0, Relaxed)).max().unwrap_or(0))
    }
}

#[derive(Debug, Clone, Default)]
pub(crate) struct WaitTime(Arc<AtomicU64>);

impl WaitTime {
    pub(crate) fn add(&self, waited: Duration) {
        self.0.fetch_add(waited.as_micros().try_into().unwrap_or(0), Relaxed);
    }
}
