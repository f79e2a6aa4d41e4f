//! Enforces quotas: requests are checked up front, and a job stops what grows beyond a limit while live.

mod audience;

use crate::{
    domain::quota::{Exceeded, check, excess, limits, validate},
    error::ApiError,
    mail::Mailer,
    ports::Ports,
    sessions::SessionTable,
    store::cache::Cache,
    store::pg::{
        Db, Pg, StoreResult,
        audit::{self, Actor},
        quotas as store,
    },
};
use cluster::claims::{Claims, SessionSelector};
use kit::clock;
use proto::{
    StreamId, UserId,
    api::{AccountQuota, Quota, QuotaOverrides, QuotaUsage, Quotas},
    session::EndReason,
};
use serde_json::json;
use std::sync::Arc;

#[derive(Debug)]
pub struct AccountQuotas {
    pub(crate) pg: Pg,
    pub(crate) claims: Arc<Claims<Ports>>,
    pub(crate) defaults: Quotas,
    pub(crate) cache: Arc<Cache>,
    pub(crate) sessions: Arc<SessionTable>,
    pub(crate) mailer: Option<Mailer>,
}

impl AccountQuotas {
    pub async fn get(&self, user: UserId) -> Result<AccountQuota, ApiError> {
        let overrides = store::overrides(&self.pg, user).await?.ok_or(ApiError::UserNotFound)?;
        Ok(AccountQuota {
            limits: limits(&self.defaults, &overrides),
            defaults: self.defaults,
            overrides,
            usage: QuotaUsage { max_viewers: self.viewers(user).await?, ..store::usage(&self.pg, user).await? },
            exceeded: store::last_exceeded(&self.pg, user).await?,
        })
    }

    pub async fn set(&self, user: UserId, overrides: &QuotaOverrides, by: &Actor) -> Result<AccountQuota, ApiError> {
        validate(overrides)?;
        let transaction = self.pg.begin().await?;
        if !store::set_overrides(&transaction, user, overrides).await? {
            return Err(ApiError::UserNotFound);
        }
        audit::commit(transaction, by, "user.set_quota", ("user", user), json!(overrides)).await?;
        self.update_limits(Some(user)).await?;
        self.get(user).await
    }

    async fn measure(&self, db: &impl Db, user: UserId) -> StoreResult<(Quotas, QuotaUsage)> {
        store::lock(db, user).await?;
        let overrides = store::overrides(db, user).await?.unwrap_or_default();
        Ok((limits(&self.defaults, &overrides), store::usage(db, user).await?))
    }

    /// Fails if the account's storage is full, counting the uncommitted changes of `db`.
    pub async fn check_storage(&self, db: &impl Db, user: UserId) -> Result<(), ApiError> {
        let (limits, usage) = self.measure(db, user).await?;
        has_space(&limits, &usage).map_err(ApiError::QuotaExceeded)
    }

    pub async fn has_storage(&self, user: UserId) -> StoreResult<bool> {
        let (limits, usage) = self.measure(&self.pg, user).await?;
        Ok(has_space(&limits, &usage).is_ok())
    }

    /// The bytes that the account may still store. `None` if it has no limit.
    pub async fn storage_room(&self, user: UserId) -> StoreResult<Option<u64>> {
        let (limits, usage) = self.measure(&self.pg, user).await?;
        Ok(limits.stored_bytes.map(|limit| limit.saturating_sub(usage.stored_bytes)))
    }

    /// Fails if the account's broadcasts exceed a limit, counting the uncommitted changes of `db`. [`Self::enforce`] would end one of them.
    pub async fn check_broadcasts(&self, db: &impl Db, user: UserId) -> Result<(), ApiError> {
        let (limits, usage) = self.measure(db, user).await?;
        check(Quota::LiveStreams, limits.live_streams, usage.live_streams).map_err(ApiError::QuotaExceeded)?;
        check(Quota::IngestKbps, limits.ingest_kbps, usage.ingest_kbps).map_err(ApiError::QuotaExceeded)
    }

    /// Fails if the account has too many restreams, counting the uncommitted changes of `db`.
    pub async fn check_restreams(&self, db: &impl Db, user: UserId) -> Result<(), ApiError> {
        let (limits, usage) = self.measure(db, user).await?;
        check(Quota::Restreams, limits.restreams, usage.restreams).map_err(ApiError::QuotaExceeded)
    }

    /// Fails if the stream may not go live. Publishers that pass concurrently, or while PostgreSQL is unavailable, are left to [`Self::enforce`].
    pub async fn check_publish(&self, stream: &StreamId) -> Result<(), ApiError> {
        if self.claims.degraded.is_active(clock::unix_ms()) {
            return Ok(());
        }
        let admission = match store::admission(&self.pg, stream, self.defaults.live_streams).await {
            Err(error) if self.claims.degraded.observe_error(&error, clock::unix_ms()) => None,
            result => result?,
        };
        let Some(admission) = admission else { return Ok(()) };
        let limits = limits(&self.defaults, &admission.overrides);
        // Encoders reconnect automatically; without a pause they would stream on at the same bitrate.
        if let Some(limit) = limits.ingest_kbps
            && admission.cooling_down
        {
            return Err(ApiError::QuotaExceeded(Exceeded { quota: Quota::IngestKbps, limit }));
        }
        check(Quota::LiveStreams, limits.live_streams, admission.others + 1).map_err(ApiError::QuotaExceeded)
    }

    /// Stops the recordings and broadcasts that exceed a limit.
    pub async fn enforce(&self) -> StoreResult<()> {
        let live = store::live_streams(&self.pg, self.defaults != Quotas::default()).await?;
        for streams in live.chunk_by(|a, b| a.owner == b.owner) {
            let Some(first) = streams.first() else { continue };
            let owner = first.owner;
            let limits = limits(&self.defaults, &first.overrides);
            if limits.stored_bytes.is_some()
                && streams.iter().any(|live| live.recording)
                && let Err(exceeded) = has_space(&limits, &store::usage(&self.pg, owner).await?)
            {
                for stream in store::stop_recordings(&self.pg, owner).await? {
                    self.record(owner, &stream, exceeded).await?;
                }
            }
            let ended = excess(&limits, streams.iter().map(|live| (live, live.kbps)));
            for (live, exceeded) in ended {
                self.record(owner, &live.stream, exceeded).await?;
                self.claims.end_sessions(&SessionSelector::Session(live.session), EndReason::Kicked).await?;
            }
        }
        Ok(())
    }

    async fn record(&self, owner: UserId, stream: &StreamId, exceeded: Exceeded) -> StoreResult<()> {
        tracing::info!(%stream, quota = exceeded.quota.as_str(), limit = exceeded.limit, "quota exceeded");
        store::set_exceeded(&self.pg, owner, exceeded).await?;
        let detail = json!({ "quota": exceeded.quota, "limit": exceeded.limit });
        audit::log(&self.pg, None, "stream.exceed_quota", ("stream", stream), detail).await
    }
}

fn has_space(limits: &Quotas, usage: &QuotaUsage) -> Result<(), Exceeded> {
    check(Quota::StoredBytes, limits.stored_bytes, usage.stored_bytes.saturating_add(1))
}
