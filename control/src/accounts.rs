//! Accounts and sign-ins: applies the rules of [`crate::domain::account`] to PostgreSQL.

mod company;
mod links;
mod own;
pub mod takeover;
pub mod totp;

pub use company::not_in_audience;

use crate::{
    domain::{
        account::{
            Email, REFRESH_BYTES, REFRESH_TTL, RefreshDecision, RefreshRefused, RefreshToken, RefreshUse,
            check_password, decide_refresh, display_name,
        },
        user_agent::Device,
    },
    error::ApiError,
    limits::Limits,
    metrics::Metrics,
    oidc::Oidc,
    outbox::Outbox,
    password::Hasher,
    ports::Ports,
    quotas::AccountQuotas,
    store::{
        cache::{self, Cache},
        pg::{
            Db, Pg, Transaction,
            audit::{self, Actor},
            claims,
            refresh::{self as store, Ended, Found},
            streams, tokens, users,
        },
    },
    streams::{Streams, managers::transfer_all, withdrawal::Withdrawn},
    tokens::announce_revoked,
};
use cluster::claims::{Claims, SessionSelector};
use kit::token::SharedKeys;
use proto::{
    UserId,
    api::{Login, Register, UpdateUser, User, UserRole},
    secret::sha256_hex,
    session::EndReason,
};
use serde_json::json;
use std::{net::IpAddr, sync::Arc};
use time::OffsetDateTime;
use uuid::Uuid;

/// How many tokens one refresh follows along the chain of successors. Concurrent tabs would not cause more rotations
/// than this within ten seconds.
const REPEATS_MAX: usize = 4;

/// The client that presents a credential.
#[derive(Debug, Clone)]
pub struct Client {
    pub ip: IpAddr,
    /// A hash of the address and user agent, which tabs of one browser share.
    pub fingerprint: String,
    pub device: Device,
}

impl Client {
    pub fn new(ip: IpAddr, user_agent: &[u8]) -> Self {
        let text = [ip.to_string().as_bytes(), b" ", user_agent].concat();
        Self { ip, fingerprint: sha256_hex(&text), device: Device::of(&String::from_utf8_lossy(user_agent)) }
    }
}

/// A new or refreshed sign-in.
#[derive(Debug)]
pub struct Granted {
    pub user: User,
    pub family: Uuid,
    pub token: RefreshToken,
}

/// The rate limit key for an account's password attempts. It is a hash, to keep emails out of Redis.
fn rate_limit_key(email: &Email) -> String {
    sha256_hex(email.folded().as_bytes())
}

#[derive(Debug)]
pub struct Accounts {
    pub(crate) pg: Pg,
    pub(crate) access: SharedKeys,
    pub hasher: Hasher,
    pub(crate) limits: Limits,
    pub(crate) cache: Arc<Cache>,
    pub(crate) claims: Arc<Claims<Ports>>,
    pub(crate) streams: Arc<Streams>,
    pub(crate) quotas: Arc<AccountQuotas>,
    pub(crate) metrics: Metrics,
    pub(crate) registration_open: bool,
    /// The SSO provider, if one is configured.
    pub company: Option<Oidc>,
    /// `None` without a mail server.
    pub(crate) outbox: Option<Arc<Outbox>>,
}

impl Accounts {
    pub async fn register(&self, body: &Register, ip: IpAddr) -> Result<User, ApiError> {
        if !self.registration_open {
            return Err(ApiError::RegistrationClosed);
        }
        let email = Email::parse(&body.email)?;
        check_password(&body.password)?;
        let name = display_name(body.display_name.as_deref(), &email)?;
        let hash = self.hasher.hash(body.password.clone()).await?;
        let transaction = self.pg.begin().await?;
        let id = UserId::from_bytes(kit::random::bytes());
        let made = users::insert(&transaction, id, &email, &name, UserRole::User, &hash).await?;
        let user = made.ok_or(ApiError::EmailTaken)?;
        users::set_self_registered(&transaction, id, true).await?;
        audit::commit(transaction, &Actor { user: id, ip }, "user.register", ("user", id), json!({})).await?;
        Ok(user)
    }

    /// Signs in. An unknown email takes as long as a wrong password.
    pub async fn login(&self, body: Login, client: &Client) -> Result<Granted, ApiError> {
        let email = Email::parse(&body.email)?;
        let account = rate_limit_key(&email);
        let attempt = Box::pin(self.try_login(&email, &account, body, client));
        let outcome = self.limits.attempt_password(client.ip, attempt).await;
        let label = match &outcome {
            Ok(_) => "ok",
            Err(ApiError::BadLogin | ApiError::WrongCode) => "wrong",
            Err(ApiError::AccountDisabled) => "disabled",
            Err(ApiError::RateLimited { .. }) => "limited",
            Err(_) => "failed",
        };
        self.metrics.api.sign_ins.with_label_values(&[label]).inc();
        outcome
    }

    async fn try_login(
        &self,
        email: &Email,
        account: &str,
        Login { password, code, .. }: Login,
        client: &Client,
    ) -> Result<Granted, ApiError> {
        self.limits.take_sign_in(account, client.ip).await?;
        let found = users::by_email(&self.pg, email).await?;
        let (user, hash) = found.unzip();
        if !self.hasher.verify(password, hash.clone()).await? {
            return Err(ApiError::BadLogin);
        }
        let (user, hash) = user.zip(hash).ok_or(ApiError::BadLogin)?;
        if user.disabled_at.is_some() {
            return Err(ApiError::AccountDisabled);
        }
        self.check_totp(user.id, code.as_deref()).await?;
        self.limits.signed_in(account, client.ip).await;
        self.limits.credit_sign_in(user.id, client.ip).await;
        self.grant(self.pg.begin().await?, user, &hash, client).await
    }

    /// Starts a sign-in, provided that the account still has this password hash.
    async fn grant(
        &self,
        transaction: Transaction,
        user: User,
        hash: &str,
        client: &Client,
    ) -> Result<Granted, ApiError> {
        let family = Uuid::from_bytes(kit::random::bytes());
        let token = RefreshToken::from_bytes(kit::random::bytes());
        if !store::insert_family(&transaction, family, user.id, hash).await? {
            // The password was changed, or the account disabled, during verification.
            return Err(ApiError::BadLogin);
        }
        store::set_used(&transaction, family, client.device, client.ip).await?;
        store::insert(&transaction, &token, family, crate::clock::now() + REFRESH_TTL).await?;
        let by = Actor { user: user.id, ip: client.ip };
        audit::commit(transaction, &by, "user.login", ("user", user.id), json!({})).await?;
        Ok(Granted { user, family, token })
    }

    /// Exchanges a refresh token. Reusing one revokes the whole sign-in.
    pub async fn refresh(&self, token: &RefreshToken, client: &Client) -> Result<Granted, ApiError> {
        let transaction = self.pg.begin().await?;
        let now = crate::clock::now();
        let mut token = token.clone();
        for _ in 0..REPEATS_MAX {
            let found = store::lock(&transaction, &token).await?;
            let decision = decide_refresh(found.as_ref().map(|found| &found.record), &client.fingerprint, now);
            match (decision, found) {
                (RefreshDecision::Rotate, Some(found)) => {
                    let next = rotate(&transaction, &token, &found, client, now).await?;
                    let user = users::get(&transaction, found.user).await?.ok_or(ApiError::Unauthenticated)?;
                    transaction.commit().await?;
                    self.metrics.api.refreshes.with_label_values(&["rotated"]).inc();
                    return Ok(Granted { user, family: found.family, token: next });
                }
                (RefreshDecision::Repeat(salt), Some(found)) => {
                    let next = token.successor(&salt);
                    let unused = store::lock(&transaction, &next).await?.is_some_and(|next| next.record.used.is_none());
                    if unused {
                        let user = users::get(&transaction, found.user).await?.ok_or(ApiError::Unauthenticated)?;
                        self.metrics.api.refreshes.with_label_values(&["repeated"]).inc();
                        return Ok(Granted { user, family: found.family, token: next });
                    }
                    // The other tab has already used the successor, so follow the chain.
                    token = next;
                }
                (RefreshDecision::Refuse(RefreshRefused::Reused), Some(found)) => {
                    store::end_family(&transaction, found.user, found.family, Ended::Reuse).await?;
                    let by = Actor { user: found.user, ip: client.ip };
                    self.commit_own(transaction, "user.refresh_reused", &by).await?;
                    self.metrics.api.refreshes.with_label_values(&["reused"]).inc();
                    return Err(RefreshRefused::Reused.into());
                }
                (RefreshDecision::Refuse(why), _) => {
                    self.metrics.api.refreshes.with_label_values(&["refused"]).inc();
                    return Err(why.into());
                }
                (RefreshDecision::Rotate | RefreshDecision::Repeat(_), None) => {
                    return Err(RefreshRefused::Unknown.into());
                }
            }
        }
        self.metrics.api.refreshes.with_label_values(&["refused"]).inc();
        Err(ApiError::Busy)
    }

    /// Signs out by refresh token. An unknown or revoked token counts as already signed out.
    pub async fn logout(&self, token: &RefreshToken, everywhere: bool, ip: IpAddr) -> Result<(), ApiError> {
        match store::lock(&self.pg, token).await? {
            Some(found) if !found.record.revoked => {
                self.logout_family(found.family, &Actor { user: found.user, ip }, everywhere).await
            }
            _ => Ok(()),
        }
    }

    /// Ends one sign-in, or all of the user's sign-ins.
    pub async fn logout_family(&self, family: Uuid, by: &Actor, everywhere: bool) -> Result<(), ApiError> {
        let transaction = self.pg.begin().await?;
        let action = if everywhere {
            store::end_all(&transaction, by.user, None, Ended::LogoutEverywhere).await?;
            "user.logout_everywhere"
        } else {
            store::end_family(&transaction, by.user, family, Ended::Logout).await?;
            "user.logout"
        };
        self.commit_own(transaction, action, by).await
    }

    /// Updates an account. Disabling it ends its sign-ins and the sessions of its streams; enabling it restores none of them.
    /// Administrators cannot change their own rights, so that someone can always undo a change.
    pub async fn update_rights(&self, id: UserId, change: &UpdateUser, by: &Actor) -> Result<User, ApiError> {
        if id == by.user {
            return Err(ApiError::OwnAccount);
        }
        let transaction = self.pg.begin().await?;
        let mut user = users::update(&transaction, id, change).await?.ok_or(ApiError::UserNotFound)?;
        let mut transferred = Vec::new();
        if let Some(email) = &change.transfer_to {
            transferred = transfer_all(&transaction, &self.quotas, (id, email), by).await?;
            user.streams = None;
        }
        let mut withdrawn = Withdrawn::default();
        if user.watch_only && change.watch_only.is_some() {
            if user.streams.is_some() {
                return Err(ApiError::OwnsStreams);
            }
            self.streams.remove_everywhere(&transaction, id, &mut withdrawn).await?;
        }
        self.streams.withdraw_all(&transaction, id, &mut withdrawn).await?;
        let disabled = change.disabled == Some(true);
        if disabled {
            store::end_all(&transaction, id, None, Ended::Disabled).await?;
        }
        let affected = if change.disabled.is_some() { streams::touch_all(&transaction, id).await? } else { Vec::new() };
        let mut detail = json!({ "role": change.role, "disabled": change.disabled });
        if let Some(watch_only) = change.watch_only {
            detail["watch_only"] = watch_only.into();
        }
        audit::commit(transaction, by, "user.update", ("user", id), detail).await?;
        self.rights_changed(id).await;
        for stream in &transferred {
            self.cache.stream_changed(stream).await;
        }
        for stream in &affected {
            if disabled {
                self.cache.stream_hidden(stream).await;
            } else {
                self.cache.stream_changed(stream).await;
            }
        }
        if disabled {
            // The change is already committed, so publishers that reconnect are rejected.
            for stream in claims::held_by(&self.pg, id).await? {
                self.claims.end_sessions(&SessionSelector::Stream(stream), EndReason::Revoked).await?;
            }
        }
        self.streams.disconnect(withdrawn).await.map(|()| user)
    }

    /// Commits a user's change to their own account, and closes their event streams.
    async fn commit_own(&self, transaction: Transaction, action: &str, by: &Actor) -> Result<(), ApiError> {
        audit::commit(transaction, by, action, ("user", by.user), json!({})).await?;
        self.rights_changed(by.user).await;
        Ok(())
    }

    /// Ends the event streams of an account whose rights or sign-ins changed. Without Redis they end with their access token.
    /// Also disconnects it from the streams that it may no longer watch.
    pub async fn rights_changed(&self, user: UserId) {
        self.cache.write("account", vec![cache::account_changed(user)]).await;
        let revoke = async {
            announce_revoked(&self.cache, &self.claims, tokens::revoke_lapsed(&self.pg, None, Some(user)).await?).await
        };
        if let Err(error) = Box::pin(revoke).await {
            tracing::warn!(%error, %user, "cannot revoke an account's play tokens; the audience job will");
        }
    }
}

async fn rotate(
    db: &impl Db,
    token: &RefreshToken,
    found: &Found,
    by: &Client,
    now: OffsetDateTime,
) -> Result<RefreshToken, ApiError> {
    let salt = kit::random::bytes::<REFRESH_BYTES>().to_vec();
    let next = token.successor(&salt);
    let exchange = RefreshUse { at: now, client: by.fingerprint.clone(), salt };
    store::mark_used(db, token, &exchange).await?;
    store::set_used(db, found.family, by.device, by.ip).await?;
    store::insert(db, &next, found.family, now + REFRESH_TTL).await?;
    Ok(next)
}
