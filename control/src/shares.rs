//! A resource that is shared out by permits, with a limit in total and one for each holder.

use moka::sync::Cache;
use std::{hash::Hash, sync::Arc, time::Duration};
use tokio::{
    sync::{OwnedSemaphorePermit, Semaphore},
    time::timeout,
};

const HOLDERS_MAX: u64 = 10_000;
/// Far longer than any request holds a permit.
const IDLE_TIMEOUT: Duration = Duration::from_secs(3_600);

#[derive(Debug, Clone, Copy)]
pub(crate) struct Share {
    pub(crate) all: usize,
    pub(crate) each: usize,
}

/// A part of a holder's share and of the total, released on drop.
#[must_use = "dropped, it is free again"]
#[derive(Debug)]
pub struct Permit {
    _own: OwnedSemaphorePermit,
    _all: OwnedSemaphorePermit,
}

#[derive(Clone)]
pub(crate) struct Shares<Holder> {
    all: Arc<Semaphore>,
    each: usize,
    holders: Cache<Holder, Arc<Semaphore>>,
}

impl<Holder: Clone + Eq + Hash + Send + Sync + 'static> Shares<Holder> {
    pub(crate) fn new(Share { all, each }: Share) -> Self {
        let holders = Cache::builder().max_capacity(HOLDERS_MAX).time_to_idle(IDLE_TIMEOUT).build();
        Self { all: Arc::new(Semaphore::new(all)), each, holders }
    }

    fn own(&self, holder: &Holder) -> Arc<Semaphore> {
        self.holders.get_with_by_ref(holder, || Arc::new(Semaphore::new(self.each)))
    }

    pub(crate) fn try_take(&self, holder: &Holder, count: u32) -> Option<Permit> {
        let own = self.own(holder).try_acquire_many_owned(count).ok()?;
        let all = Arc::clone(&self.all).try_acquire_many_owned(count).ok()?;
        Some(Permit { _own: own, _all: all })
    }

    /// The holder's own share comes first, so that its backlog is never ahead of others in the common queue.
    pub(crate) async fn take(&self, holder: &Holder, count: u32, wait_max: Duration) -> Option<Permit> {
        let both = async {
            let own = self.own(holder).acquire_many_owned(count).await.ok()?;
            let all = Arc::clone(&self.all).acquire_many_owned(count).await.ok()?;
            Some(Permit { _own: own, _all: all })
        };
        timeout(wait_max, both).await.ok()?
    }
}
