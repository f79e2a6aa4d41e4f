//! Rate limits, counted in Redis for the whole cluster, or in this process while Redis is unavailable. Reads and the
//! limits on large bodies are always counted in this process.

mod attempts;
mod uploads;

pub use attempts::{Attempts, LINK, REFRESH, SSO};
pub use uploads::Sender;

use crate::{domain::account::REFRESH_TTL, error::ApiError, metrics::Metrics};
use kit::{
    clock,
    kv::{Cmd, Kv, KvError},
    net::subnet,
    rate::Rate,
};
use proto::{UserId, keys};
use std::{
    hash::{BuildHasher as _, RandomState},
    net::IpAddr,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

/// A limit: `burst` requests at once, then one every `every_ms`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Rule {
    /// Its name in Redis keys and metrics.
    pub name: &'static str,
    /// The burst size, at least 1.
    pub burst: u64,
    /// Milliseconds after which one more is allowed.
    pub every_ms: u64,
}

/// Failed sign-ins from one address: 20, then 20 a minute.
pub const LOGIN_BY_ADDRESS: Rule = Rule { name: "login", burst: 20, every_ms: 3_000 };
/// Password attempts per account and address, or per sign-in when a user confirms their password: 10, then 2 a minute.
///
/// A success resets it. A separate counter per account limits the attempts to turn off two-factor authentication.
pub const LOGIN_BY_ACCOUNT: Rule = Rule { name: "login_account", burst: 10, every_ms: 30_000 };
/// Sign-in attempts per account from all addresses that it has not used recently: 1,000, then 10 a minute.
pub const LOGIN_FROM_NEW_ADDRESSES: Rule = Rule { name: "login_new_addresses", burst: 1_000, every_ms: 6_000 };
/// New accounts from one address: 30, enough for a classroom, then 2 a minute.
pub const REGISTER: Rule = Rule { name: "register", burst: 30, every_ms: 30_000 };
/// Writes per user: 60, then 5 a second.
pub const WRITE: Rule = Rule { name: "write", burst: 60, every_ms: 200 };
/// Writes per API key, sized for a service that issues a token for each viewer: 500, then 100 a second.
pub const API_KEY: Rule = Rule { name: "api_key", burst: 500, every_ms: 10 };
/// Reads per user: 2,000, then 100 a second.
pub const READ: Rule = Rule { name: "read", burst: 2_000, every_ms: 10 };
/// Anonymous reads from one address. The burst lets a company open its pages together, and their polls are refunded.
const READ_BY_ADDRESS: Rule = Rule { burst: 20_000, ..READ };

/// What a call does to a counter.
#[derive(Debug, Clone, Copy)]
enum Charge {
    Take,
    /// Fails where `Take` would, and changes nothing.
    Check,
    Refund,
}

/// [`kit::rate`] inside Redis, by its clock. `ARGV`: milliseconds per request, burst, requests to charge. Returns 0 when allowed, else milliseconds to wait.
const SCRIPT: &str = r"
local t = redis.call('TIME')
local now = t[1] * 1000 + math.floor(t[2] / 1000)
local every, burst = tonumber(ARGV[1]), tonumber(ARGV[2])
local paid = tonumber(redis.call('GET', KEYS[1]) or '0')
if paid < now then paid = now end
local wait = paid + every - (now + every * burst)
local count = tonumber(ARGV[3])
if wait > 0 and count >= 0 then return wait end
if count == 0 then return 0 end
paid = paid + every * count
redis.call('SET', KEYS[1], string.format('%.0f', paid), 'PX', math.max(1, paid - now))
return 0
";

/// Fallback counters for Redis outages. Keys may collide, which keeps memory at 512 KiB.
const LOCAL_SLOTS: usize = 65_536;

#[derive(Clone)]
pub struct Limits {
    kv: Kv,
    local: Arc<[AtomicU64]>,
    // Random per process, so that an attacker cannot choose a key that collides with another's.
    hasher: RandomState,
    metrics: Metrics,
    attempts: Arc<attempts::AttemptState>,
    uploads: Arc<uploads::UploadState>,
}

proto::debug_fields!(Limits {});

impl Limits {
    pub fn new(kv: Kv, metrics: Metrics) -> Self {
        let local = (0..LOCAL_SLOTS).map(|_| AtomicU64::new(0)).collect();
        Self { kv, local, hasher: RandomState::new(), metrics, attempts: Arc::default(), uploads: Arc::default() }
    }

    pub async fn take_at(&self, rule: Rule, address: IpAddr) -> Result<(), ApiError> {
        self.charge_at(rule, address, Charge::Take).await
    }

    async fn charge_at(&self, rule: Rule, address: IpAddr, charge: Charge) -> Result<(), ApiError> {
        self.answer(rule, self.charge(rule, &keys::limit_by_address(rule.name, subnet(address)), charge).await)
    }

    pub async fn take_for(&self, rule: Rule, id: &str) -> Result<(), ApiError> {
        self.answer(rule, self.charge(rule, &keys::limit_by_id(rule.name, id), Charge::Take).await)
    }

    /// Counts a read in this process only, so that reads never depend on Redis or wait for it.
    pub fn take_read(&self, who: Option<UserId>, address: IpAddr) -> Result<(), ApiError> {
        let (rule, key) = match who {
            Some(user) => (READ, keys::limit_by_id(READ.name, &user.to_string())),
            None => (READ_BY_ADDRESS, keys::limit_by_address(READ.name, subnet(address))),
        };
        self.answer(rule, self.charge_locally(rule, &key, Charge::Take))
    }

    /// Refunds an anonymous read that was permitted and served from memory.
    pub fn refund_read(&self, address: IpAddr) {
        self.charge_locally(READ_BY_ADDRESS, &keys::limit_by_address(READ.name, subnet(address)), Charge::Refund);
    }

    /// Counts a sign-in attempt.
    ///
    /// An attacker's wrong passwords count against the attacker's address, so they do not lock out the owner. There is also a limit across
    /// addresses, which exempts those that the account has recently signed in from.
    pub async fn take_sign_in(&self, account: &str, address: IpAddr) -> Result<(), ApiError> {
        self.take_for(LOGIN_BY_ACCOUNT, &account_at(account, address)).await?;
        let mark = self.kv.one(Cmd::get(&keys::signed_in_from(account, subnet(address)))).await;
        if mark.is_ok_and(|mark| !mark.is_nil()) {
            return Ok(());
        }
        self.take_for(LOGIN_FROM_NEW_ADDRESSES, account).await
    }

    /// After a successful attempt, resets the address's limit and remembers the address for the lifetime of a sign-in.
    pub async fn signed_in(&self, account: &str, address: IpAddr) {
        self.reset_counter(LOGIN_BY_ACCOUNT, &account_at(account, address)).await;
        let key = keys::signed_in_from(account, subnet(address));
        if self.kv.one(Cmd::set(&key, "1", Some(REFRESH_TTL.unsigned_abs()))).await.is_err() {
            self.metrics.api.redis_skipped.with_label_values(&["limit"]).inc();
        }
    }

    /// Resets the counter of a user or account.
    pub async fn reset_counter(&self, rule: Rule, id: &str) {
        let key = keys::limit_by_id(rule.name, id);
        self.slot(&key).store(0, Ordering::Relaxed);
        if self.kv.one(Cmd::del(&key)).await.is_err() {
            self.metrics.api.redis_skipped.with_label_values(&["limit"]).inc();
        }
    }

    /// Returns the milliseconds to wait, or 0.
    async fn charge(&self, rule: Rule, key: &str, charge: Charge) -> u64 {
        let count = match charge {
            Charge::Take => "1",
            Charge::Check => "0",
            Charge::Refund => "-1",
        };
        let command = Cmd::eval(SCRIPT, key).num(rule.every_ms).num(rule.burst).arg(count);
        match self.kv.one(command).await.and_then(|reply| reply.int()) {
            Ok(wait) => u64::try_from(wait).unwrap_or_default(),
            Err(error) => {
                if error != KvError::Unavailable {
                    tracing::error!(%error, limit = rule.name, "cannot update a rate limit in Redis");
                }
                self.metrics.api.limited_here.with_label_values(&[rule.name]).inc();
                self.charge_locally(rule, key, charge)
            }
        }
    }

    fn answer(&self, rule: Rule, wait_ms: u64) -> Result<(), ApiError> {
        if wait_ms == 0 {
            return Ok(());
        }
        self.metrics.api.limited.with_label_values(&[rule.name]).inc();
        Err(ApiError::RateLimited { retry_after: wait_ms.div_ceil(1000) })
    }

    /// Milliseconds to wait, 0 when allowed.
    fn charge_locally(&self, rule: Rule, key: &str, charge: Charge) -> u64 {
        let mut wait_ms = 0;
        let now_ms = clock::unix_ms();
        let rate = Rate { every: rule.every_ms, burst: rule.burst };
        let step = |free_at: u64| {
            let next = match charge {
                Charge::Take => rate.take(free_at, now_ms),
                Charge::Check => rate.take(free_at, now_ms).map(|_| free_at),
                Charge::Refund => Ok(free_at.saturating_sub(rate.every)),
            };
            next.map_err(|wait| wait_ms = wait).ok()
        };
        match self.slot(key).try_update(Ordering::Relaxed, Ordering::Relaxed, step) {
            Ok(_) => 0,
            Err(_) => wait_ms,
        }
    }

    fn slot(&self, key: &str) -> &AtomicU64 {
        let slots = u64::try_from(LOCAL_SLOTS).unwrap_or(u64::MAX);
        let at = usize::try_from(self.hasher.hash_one(key) % slots).unwrap_or_default();
        &self.local[at]
    }
}

fn account_at(account: &str, address: IpAddr) -> String {
    format!("{account}:{}", subnet(address))
}
