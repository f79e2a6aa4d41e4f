//! Rate limiting by the generic cell rate algorithm (GCRA). A key's only state is the time at which its full burst is
//! available again.

use crate::net::subnet;
use std::{
    hash::{BuildHasher as _, RandomState},
    net::IpAddr,
    time::Duration,
};

const MICROSECONDS: u64 = 1_000_000;

/// Allows `burst` requests at once, then one per interval `every`. The caller chooses the time unit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Rate {
    pub every: u64,
    /// The burst size, at least one.
    pub burst: u64,
}

impl Rate {
    /// `count` requests per second, with times in microseconds.
    pub const fn per_second(count: u64, burst: u64) -> Self {
        let every = MICROSECONDS / if count == 0 { 1 } else { count };
        Self { every: if every == 0 { 1 } else { every }, burst }
    }

    /// Admits one request. `free_at` is the key's state, 0 for a new key. Returns the new state, or fails with the time
    /// to wait, in which case the state is unchanged.
    pub fn take(self, free_at: u64, now: u64) -> Result<u64, u64> {
        let next = free_at.max(now).saturating_add(self.every);
        let latest = now.saturating_add(self.every.saturating_mul(self.burst));
        if next <= latest { Ok(next) } else { Err(next.saturating_sub(latest)) }
    }
}

/// Rate limits for unauthenticated clients. The table has a fixed size, however many clients there are. Clients whose
/// hashes collide share a counter.
#[derive(Debug)]
pub struct ClientRates {
    rate: Rate,
    /// Seeded per table, so that an attacker cannot choose collisions.
    hasher: RandomState,
    free_at: Box<[u64]>,
}

impl ClientRates {
    /// `rate` is in microseconds.
    pub fn new(rate: Rate, counters: usize) -> Self {
        Self { rate, hasher: RandomState::new(), free_at: vec![0; counters.max(1)].into_boxed_slice() }
    }

    /// Admits one request, or returns false if the client is over its limit. `now` comes from any monotonic clock.
    pub fn take(&mut self, client: IpAddr, now: Duration) -> bool {
        let now = u64::try_from(now.as_micros()).unwrap_or(u64::MAX);
        let counters = u64::try_from(self.free_at.len()).unwrap_or(1);
        let index = usize::try_from(self.hasher.hash_one(subnet(client)) % counters).unwrap_or_default();
        let Some(free_at) = self.free_at.get_mut(index) else { return false };
        let taken = self.rate.take(*free_at, now);
        *free_at = taken.unwrap_or(*free_at);
        taken.is_ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_burst_then_one_at_a_time() {
        let rate = Rate { every: 100, burst: 3 };
        let mut free_at = 0;
        let taken = (0..10).filter(|_| rate.take(free_at, 1_000).map(|next| free_at = next).is_ok()).count();
        assert_eq!(taken, 3);
        assert_eq!(rate.take(free_at, 1_000), Err(100));
        assert_eq!(rate.take(free_at, 1_099), Err(1));
        assert_eq!(rate.take(free_at, 1_100), Ok(free_at + 100));
    }

    #[test]
    fn a_flood_from_one_subnet_is_limited_and_others_are_not() {
        let mut clients = ClientRates::new(Rate::per_second(200, 400), 8_192);
        let mut take = |client: &str, ms| clients.take(client.parse().unwrap(), Duration::from_millis(ms));
        assert_eq!((0..10_000).filter(|at| take(&format!("2001:db8::{at:x}"), 0)).count(), 400);
        assert!(!take("2001:db8::1", 4) && take("2001:db8::1", 6), "a moment later");
        assert!(take("2001:db8:0:1::1", 0) && take("::ffff:192.0.2.1", 0) && take("192.0.2.1", 0));
    }
}
