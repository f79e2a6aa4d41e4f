//! Limits on presenting credentials. One address can be a whole company, so only its failures are limited strictly.

use super::{Charge, LOGIN_BY_ADDRESS, Limits, Rule};
use crate::{domain::token::code_hash, error::ApiError};
use kit::net::subnet;
use moka::sync::Cache;
use proto::{StreamId, UserId, keys};
use std::{net::IpAddr, sync::Arc, time::Duration};
use tokio::{
    sync::{Semaphore, SemaphorePermit},
    time::timeout,
};

/// The limits of one address for a kind of credential that is too long to guess.
#[derive(Debug, Clone, Copy)]
pub struct Attempts {
    /// 60, then 2 a second.
    pub failed: Rule,
    /// 10,000, then 200 a second.
    pub all: Rule,
}

impl Attempts {
    const fn new(failed: &'static str, all: &'static str) -> Self {
        Self {
            failed: Rule { name: failed, burst: 60, every_ms: 500 },
            all: Rule { name: all, burst: 10_000, every_ms: 5 },
        }
    }
}

pub const LINK: Attempts = Attempts::new("link", "link_all");
pub const REFRESH: Attempts = Attempts::new("refresh", "refresh_all");
pub const SSO: Attempts = Attempts::new("sso", "sso_all");

/// All sign-ins by password from one address: 2,000, then 10 a second. Each costs a hash.
const LOGIN_ALL: Rule = Rule { name: "login_all", burst: 2_000, every_ms: 100 };
/// A crowd mistypes in proportion to its size, so a sign-in cancels one failure of its address: at most once a day per account.
const TYPO_CREDIT: Rule = Rule { name: "login_credit", burst: 1, every_ms: 86_400_000 };
/// A sign-in counts as failed until it succeeds, so this must be well below the burst of [`LOGIN_BY_ADDRESS`].
const CONCURRENT_SIGN_INS_MAX: usize = 4;
const QUEUE_TIMEOUT: Duration = Duration::from_secs(8);
/// See [`Limits::queue`].
const CONCURRENT_ARRIVALS_MAX: usize = 6;
const ENTRIES_MAX: u64 = 10_000;
const IDLE_TIMEOUT: Duration = Duration::from_secs(2 * 3_600);

pub(super) struct AttemptState {
    arrivals: Semaphore,
    sign_in_queues: Cache<IpAddr, Arc<Semaphore>>,
    /// The hashes of links that were valid when they were last opened.
    valid_links: Cache<(StreamId, String), ()>,
}

impl Default for AttemptState {
    fn default() -> Self {
        Self {
            arrivals: Semaphore::new(CONCURRENT_ARRIVALS_MAX),
            sign_in_queues: Cache::builder().max_capacity(ENTRIES_MAX).time_to_idle(IDLE_TIMEOUT).build(),
            valid_links: Cache::builder().max_capacity(ENTRIES_MAX).time_to_idle(IDLE_TIMEOUT).build(),
        }
    }
}

/// An outage is not the client's failure, and neither is being asked for the second factor.
fn has_failed<T>(result: &Result<T, ApiError>) -> bool {
    result.as_ref().is_err_and(|error| error.row().status.is_client_error() && !matches!(error, ApiError::CodeNeeded))
}

impl Limits {
    /// Waits for a permit to do the database work of an arriving viewer or an SSO sign-in.
    ///
    /// A crowd that arrives together waits here, not for database connections, which hooks and publishers need too.
    pub async fn queue(&self) -> Result<SemaphorePermit<'_>, ApiError> {
        timeout(QUEUE_TIMEOUT, self.attempts.arrivals.acquire()).await.ok().and_then(Result::ok).ok_or(ApiError::Busy)
    }

    /// Runs `check` unless the address is over one of the limits.
    pub async fn attempt<T>(
        &self,
        rules: Attempts,
        address: IpAddr,
        check: impl Future<Output = Result<T, ApiError>>,
    ) -> Result<T, ApiError> {
        self.charge_at(rules.failed, address, Charge::Check).await?;
        self.take_at(rules.all, address).await?;
        let result = check.await;
        if has_failed(&result) {
            self.take_at(rules.failed, address).await?;
        }
        result
    }

    /// Like [`Self::attempt`], but a link that was valid when last opened is exempt from the limit on failures.
    ///
    /// So people at one address who try an expired link do not lock out a valid one.
    pub async fn attempt_link<T>(
        &self,
        stream: &StreamId,
        code: &str,
        address: IpAddr,
        check: impl Future<Output = Result<T, ApiError>>,
    ) -> Result<T, ApiError> {
        let links = &self.attempts.valid_links;
        let link = (stream.clone(), code_hash(code));
        let result = if links.contains_key(&link) {
            self.take_at(LINK.all, address).await?;
            check.await
        } else {
            self.attempt(LINK, address, check).await
        };
        if result.is_ok() {
            links.insert(link, ());
        } else if has_failed(&result) {
            links.invalidate(&link);
        }
        result
    }

    /// Runs a sign-in by password. It is charged in advance, so that concurrent guesses cannot exceed the limit.
    pub async fn attempt_password<T>(
        &self,
        address: IpAddr,
        check: impl Future<Output = Result<T, ApiError>>,
    ) -> Result<T, ApiError> {
        let new_queue = || Arc::new(Semaphore::new(CONCURRENT_SIGN_INS_MAX));
        let queue = self.attempts.sign_in_queues.get_with(subnet(address), new_queue);
        let Ok(Ok(_turn)) = timeout(QUEUE_TIMEOUT, queue.acquire()).await else { return Err(ApiError::Busy) };
        self.take_at(LOGIN_BY_ADDRESS, address).await?;
        self.take_at(LOGIN_ALL, address).await?;
        let result = check.await;
        if !has_failed(&result) {
            self.charge_at(LOGIN_BY_ADDRESS, address, Charge::Refund).await?;
        }
        result
    }

    /// Applies [`TYPO_CREDIT`] after a sign-in.
    pub async fn credit_sign_in(&self, user: UserId, address: IpAddr) {
        if self.charge(TYPO_CREDIT, &keys::limit_by_id(TYPO_CREDIT.name, &user.to_string()), Charge::Take).await == 0 {
            let key = keys::limit_by_address(LOGIN_BY_ADDRESS.name, subnet(address));
            self.charge(LOGIN_BY_ADDRESS, &key, Charge::Refund).await;
        }
    }
}
