//! Limits concurrent downloads.

use crate::error::{ApiError, BUSY_RETRY_SECONDS};
use std::{
    net::IpAddr,
    sync::{Arc, Mutex, PoisonError, Weak},
};

/// Held for as long as a download runs.
pub(super) type Slot = Arc<IpAddr>;

#[derive(Debug)]
pub(super) struct Slots {
    taken: Mutex<Vec<Weak<IpAddr>>>,
    total: usize,
    per_address: usize,
}

impl Slots {
    pub(super) fn new(total: usize, per_address: usize) -> Self {
        Self { taken: Mutex::default(), total, per_address }
    }

    pub(super) fn acquire(&self, client: IpAddr) -> Result<Slot, ApiError> {
        let slot = Arc::new(kit::net::subnet(client));
        let mut taken = self.taken.lock().unwrap_or_else(PoisonError::into_inner);
        taken.retain(|other| other.strong_count() > 0);
        if taken.iter().filter_map(Weak::upgrade).filter(|other| *other == slot).count() >= self.per_address {
            return Err(ApiError::RateLimited { retry_after: BUSY_RETRY_SECONDS });
        }
        if taken.len() >= self.total {
            return Err(ApiError::EdgeFull);
        }
        taken.push(Arc::downgrade(&slot));
        Ok(slot)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_address_cannot_take_all_download_slots() {
        let slots = Slots::new(8, 3);
        let acquire = |host: u8| slots.acquire([192, 0, 2, host].into());
        let mut held = [1, 1, 1].map(|host| acquire(host).unwrap()).to_vec();
        assert!(matches!(acquire(1), Err(ApiError::RateLimited { .. })));
        held.extend((2..7).map(|host| acquire(host).unwrap()));
        assert_eq!(acquire(7), Err(ApiError::EdgeFull));
        held.remove(0);
        assert!(acquire(1).is_ok());
    }
}
