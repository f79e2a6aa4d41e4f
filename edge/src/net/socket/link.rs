//! Measures how busy the network link is, by the time that sending threads wait for it, or that it needs for their packets.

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
        let take = |time: &WaitTime| time.waited_ns.swap(0, Relaxed).max(time.transmitted_ns.swap(0, Relaxed));
        Duration::from_nanos(self.0.lock().iter().map(take).max().unwrap_or(0))
    }
}

#[derive(Debug, Clone, Default)]
pub(crate) struct WaitTime {
    waited_ns: Arc<AtomicU64>,
    transmitted_ns: Arc<AtomicU64>,
}

impl WaitTime {
    pub(crate) fn add(&self, waited: Duration) {
        self.waited_ns.fetch_add(waited.as_nanos().try_into().unwrap_or(0), Relaxed);
    }

    /// Counts the time that packets take at the link's measured speed, whether or not the thread waits for them.
    pub(crate) fn add_transmission(&self, time: Duration) {
        self.transmitted_ns.fetch_add(time.as_nanos().try_into().unwrap_or(0), Relaxed);
    }
}
