//! Divides one memory limit among all buffers, with max-min fairness.
//!
//! While the buffers together exceed the limit, they get a common size cap: the highest that fits. Only buffers above it evict, so a large stream
//! cannot displace smaller ones. Each buffer applies the cap on its own thread.

use std::sync::{
    Arc, Mutex, MutexGuard, PoisonError, Weak,
    atomic::{AtomicUsize, Ordering::Relaxed},
};

/// The cap is recomputed whenever the limit divided by this has been written, which bounds the overshoot.
const REBALANCE_DIVISOR: usize = 128;
/// The lowest cap. A buffer must hold frames until readers that keep up have run.
const CAP_MIN: usize = 256 * 1024;

/// A handle to the limit. Clones share it.
#[derive(Debug, Clone)]
pub struct Budget(Arc<Inner>);

#[derive(Debug)]
struct Inner {
    limit: usize,
    cap: AtomicUsize,
    /// Bytes written since the cap was computed.
    written: AtomicUsize,
    shares: Mutex<Vec<Weak<AtomicUsize>>>,
}

impl Budget {
    /// `limit` is in bytes.
    pub fn new(limit: usize) -> Self {
        Self(Arc::new(Inner { limit, cap: limit.max(CAP_MIN).into(), written: 0.into(), shares: Mutex::default() }))
    }

    /// The share of one buffer, which never holds more than `size_max` bytes.
    pub fn share(&self, size_max: usize) -> Share {
        let used = Arc::default();
        let mut shares = self.shares();
        if shares.len() == shares.capacity() {
            shares.retain(|share| share.strong_count() > 0);
        }
        shares.push(Arc::downgrade(&used));
        Share { budget: self.clone(), size_max, used: Some(used) }
    }

    /// The share of a buffer whose frames are clones of another buffer's. It obeys the cap, but its memory is not counted twice.
    pub fn replica_share(&self, size_max: usize) -> Share {
        Share { budget: self.clone(), size_max, used: None }
    }

    pub fn limit(&self) -> usize {
        self.0.limit
    }

    /// The bytes in all buffers.
    pub fn used(&self) -> usize {
        self.sizes().iter().sum()
    }

    fn shares(&self) -> MutexGuard<'_, Vec<Weak<AtomicUsize>>> {
        self.0.shares.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn sizes(&self) -> Vec<usize> {
        self.shares().iter().filter_map(|share| Some(share.upgrade()?.load(Relaxed))).collect()
    }

    fn count_written(&self, bytes: usize) {
        let Inner { limit, cap, written, .. } = &*self.0;
        if written.fetch_add(bytes, Relaxed) + bytes >= limit / REBALANCE_DIVISOR {
            written.store(0, Relaxed);
            cap.store(fair_cap(self.sizes(), *limit).max(CAP_MIN), Relaxed);
        }
    }
}

/// The highest cap at which `sizes` add up to at most `limit`.
fn fair_cap(mut sizes: Vec<usize>, limit: usize) -> usize {
    if let Some(free) = limit.checked_sub(sizes.iter().sum()) {
        return sizes.into_iter().max().unwrap_or_default() + free;
    }
    sizes.sort_unstable_by(|a, b| b.cmp(a));
    let mut remaining = limit;
    while let Some(&smallest) = sizes.last()
        && smallest <= remaining / sizes.len()
    {
        remaining -= smallest;
        sizes.pop();
    }
    remaining / sizes.len().max(1)
}

/// One buffer's part of a [`Budget`]. Dropping it frees that part.
#[derive(Debug)]
pub struct Share {
    budget: Budget,
    pub(super) size_max: usize,
    used: Option<Arc<AtomicUsize>>,
}

impl Share {
    pub(super) fn limit(&self) -> usize {
        self.budget.0.cap.load(Relaxed).min(self.size_max)
    }

    pub(super) fn set_used(&self, size: usize) {
        let previous = self.used.as_ref().map_or(size, |used| used.swap(size, Relaxed));
        if size > previous {
            self.budget.count_written(size - previous);
        }
    }
}
