//! Limits how many requests an address may make.
//!
//! Redis counts the strict limit for all edges, and each edge counts it in memory while Redis is unavailable. The
//! generous limit for viewers is always counted in memory.

use crate::{config::RateLimit, error::ApiError};
use kit::{
    kv::{Cmd, Reply},
    net::subnet,
    rate::Rate,
};
use proto::{keys, session::Role};
use std::{
    collections::HashMap,
    net::IpAddr,
    sync::{Arc, Mutex, PoisonError},
    time::Duration,
};

/// Addresses remembered at most; when full, those with nothing owed are dropped, then all.
const REMEMBERED_MAX: usize = 65_536;
const MICROSECONDS: u64 = 1_000_000;
/// Publishers get one request where others get so many.
const PUBLISH_SHARE: u32 = 5;

impl RateLimit {
    /// The limit of one kind of request. Publishers come one at a time where viewers come as an audience, and each POST of theirs may take a
    /// stream's name at a node, so they get a fifth.
    fn rate(self, name: &str) -> Option<Rate> {
        let Self::On { per_second, burst } = self else { return None };
        let share = if name == Role::Publish.as_str() { PUBLISH_SHARE } else { 1 };
        Some(Rate::per_second(per_second.div_ceil(share).into(), burst.div_ceil(share).into()))
    }
}

/// Applies one [`RateLimit`]; clones share what they remember.
#[derive(Debug, Clone)]
pub struct Limiter {
    limit: RateLimit,
    remembered: Arc<Mutex<HashMap<(&'static str, IpAddr), u64>>>,
}

impl Limiter {
    pub fn new(limit: RateLimit) -> Self {
        Self { limit, remembered: Arc::default() }
    }

    /// What Redis is to run; `None` when there is no limit.
    pub fn command(&self, name: &'static str, client: IpAddr) -> Option<Cmd> {
        let rate = self.limit.rate(name)?;
        let key = keys::limit_by_address(name, subnet(client));
        Some(Cmd::eval(LIMIT, &key).num(rate.every).num(rate.every * rate.burst))
    }

    /// Reads Redis's answer.
    pub fn verdict(reply: &Reply) -> Result<(), ApiError> {
        let wait = reply.int().ok().and_then(|us| u64::try_from(us).ok()).unwrap_or(0);
        refuse(wait)
    }

    /// Decides by memory; `now` is since the epoch.
    pub fn locally(&self, name: &'static str, client: IpAddr, now: Duration) -> Result<(), ApiError> {
        let Some(rate) = self.limit.rate(name) else { return Ok(()) };
        let now = u64::try_from(now.as_micros()).unwrap_or(u64::MAX / 2);
        let mut remembered = self.remembered.lock().unwrap_or_else(PoisonError::into_inner);
        let key = (name, subnet(client));
        if remembered.len() >= REMEMBERED_MAX && !remembered.contains_key(&key) {
            remembered.retain(|_, free| *free > now);
            if remembered.len() >= REMEMBERED_MAX {
                remembered.clear();
            }
        }
        let free_at = remembered.entry(key).or_default();
        *free_at = match rate.take(*free_at, now) {
            Ok(next) => next,
            Err(wait) => return refuse(wait),
        };
        Ok(())
    }
}

fn refuse(wait_us: u64) -> Result<(), ApiError> {
    if wait_us == 0 {
        Ok(())
    } else {
        Err(ApiError::RateLimited { retry_after: wait_us.div_ceil(MICROSECONDS).max(1) })
    }
}

/// Generic cell rate algorithm. Times are microseconds of Redis's own clock, which all edges share.
/// ARGV: time a request costs, time that may be owed. Returns how long to wait, 0 when the request may pass.
pub(super) const LIMIT: &str = "local t = redis.call('TIME')
local now = t[1] * 1000000 + t[2]
local cost, owed = tonumber(ARGV[1]), tonumber(ARGV[2])
local free = tonumber(redis.call('GET', KEYS[1])) or now
if free < now then free = now end
local wait = free + cost - owed - now
if wait > 0 then return wait end
local ms = math.ceil((free + cost - now) / 1000)
redis.call('SET', KEYS[1], string.format('%.0f', free + cost), 'PX', string.format('%.0f', ms))
return 0";

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn a_burst_passes_then_the_rate_holds() {
        let limiter = Limiter::new("2:3".parse().unwrap());
        let ip = IpAddr::from([192, 0, 2, 1]);
        let at = |ms| limiter.locally("x", ip, Duration::from_millis(ms));
        assert!(at(10_000).is_ok() && at(10_000).is_ok() && at(10_000).is_ok());
        assert_eq!(at(10_000), Err(ApiError::RateLimited { retry_after: 1 }));
        assert!(at(10_500).is_ok());
        assert!(at(10_500).is_err());
        assert!(limiter.locally("x", IpAddr::from([192, 0, 2, 2]), Duration::from_secs(10)).is_ok(), "another address");
        assert!(limiter.locally("y", ip, Duration::from_secs(10)).is_ok(), "another kind");
    }

    #[test]
    fn the_setting_reads_or_says_why_not() {
        assert_eq!("off".parse(), Ok(RateLimit::Off));
        assert_eq!("5:10".parse(), Ok(RateLimit::On { per_second: 5, burst: 10 }));
        assert!(["", "5", "0:1", "5:0", "a:b"].iter().all(|bad| bad.parse::<RateLimit>().is_err()));
    }

    proptest! {
        #[test]
        fn never_more_than_rate_and_burst(per_second in 1_u32..20, burst in 1_u32..20, waits in proptest::collection::vec(0_u64..400, 1..100)) {
            let limiter = Limiter::new(RateLimit::On { per_second, burst });
            let mut now = 0;
            let mut passed = 0_u64;
            for wait in waits {
                now += wait;
                if limiter.locally("x", IpAddr::from([1, 1, 1, 1]), Duration::from_millis(now)).is_ok() { passed += 1; }
            }
            prop_assert!(passed <= u64::from(burst) + now * u64::from(per_second) / 1000 + 1);
        }
    }
}
