//! A stream's managers, and changes of its owner.

use super::Streams;
use crate::{
    domain::{
        account::Email,
        stream::{Facts, STREAMS_PER_OWNER_MAX},
    },
    error::ApiError,
    quotas::AccountQuotas,
    store::{
        cache,
        pg::{
            Db,
            audit::{self, Actor},
            people::{self, MANAGERS},
            stream_keys::{self, Retired, Which},
            streams as store,
            tokens::{self, Revoked},
            users,
        },
    },
    tokens::announce_revoked,
};
use cluster::Invalid;
use proto::{
    StreamId, UserId,
    api::{Person, Stream},
};
use serde_json::json;

const MANAGERS_MAX: i64 = 50;

/// Why a manager's credentials end.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Departure {
    Removed,
    /// Their account was disabled or deleted. The share links that they sent to others keep working.
    AccountClosed,
}

/// Credentials that were revoked in a transaction. Pass them to [`Streams::disconnect`] after committing it.
#[derive(Debug, Default)]
#[must_use]
pub struct Withdrawn {
    tokens: Revoked,
    keys: Vec<(StreamId, Vec<Retired>)>,
}

/// Finds an account that can run streams, and locks it until the transaction ends.
async fn colleague(db: &impl Db, email: &str, field: &'static str) -> Result<UserId, ApiError> {
    let email = Email::parse(email).map_err(|invalid| Invalid { field, ..invalid })?;
    let (found, _) = users::by_email(db, &email).await?.ok_or(ApiError::UserNotFound)?;
    store::count_of(db, found.id).await?;
    if users::get(db, found.id).await?.is_none_or(|user| user.watch_only || user.disabled_at.is_some()) {
        return Err(Invalid { field, rule: "must be an account that is enabled and not limited to watching" }.into());
    }
    Ok(found.id)
}

/// Fails if the account has no room for the streams that it has just been given.
async fn check_room(db: &impl Db, quotas: &AccountQuotas, owner: UserId) -> Result<(), ApiError> {
    if store::count_of(db, owner).await? > Some(STREAMS_PER_OWNER_MAX) {
        return Err(ApiError::TooManyStreams { limit: STREAMS_PER_OWNER_MAX });
    }
    quotas.check_storage(db, owner).await?;
    quotas.check_restreams(db, owner).await
}

/// Transfers all of an account's streams. The caller announces the returned streams after committing.
pub async fn transfer_all(
    db: &impl Db,
    quotas: &AccountQuotas,
    (from, email): (UserId, &str),
    by: &Actor,
) -> Result<Vec<Facts>, ApiError> {
    let to = colleague(db, email, "transfer_to").await?;
    if to == from {
        return Err(Invalid { field: "transfer_to", rule: "must be another account" }.into());
    }
    let mut streams = store::touch_all(db, from).await?;
    for stream in &mut streams {
        people::transfer(db, &stream.id, from, to).await?;
        audit::log(db, by, "stream.transfer", ("stream", &stream.id), json!({ "from": from, "to": to })).await?;
        stream.owner = to;
    }
    check_room(db, quotas, to).await.map(|()| streams)
}

impl Streams {
    /// Idempotent.
    pub async fn add_manager(&self, id: &StreamId, email: &str, by: &Actor) -> Result<Person, ApiError> {
        let transaction = self.pg.begin().await?;
        // Accounts are locked before streams.
        let user = colleague(&transaction, email, "email").await?;
        if store::lock(&transaction, id, by.user).await?.ok_or(ApiError::StreamNotFound)?.0.owner == user {
            return Err(Invalid { field: "email", rule: "must not be that of the stream's owner" }.into());
        }
        let manager = MANAGERS.add(&transaction, id, user).await?.ok_or(ApiError::UserNotFound)?;
        if MANAGERS.count(&transaction, id).await? > MANAGERS_MAX {
            return Err(ApiError::TooManyManagers { limit: MANAGERS_MAX });
        }
        self.commit(transaction, id, by, ("stream.add_manager", json!({ "user": user }))).await?;
        self.restart_events(user).await;
        Ok(manager)
    }

    pub async fn remove_manager(&self, id: &StreamId, user: UserId, by: &Actor) -> Result<(), ApiError> {
        let (transaction, _) = self.lock(id, by).await?;
        if !MANAGERS.remove(&transaction, id, user).await? {
            return Err(ApiError::UserNotFound);
        }
        let withdrawn = self.withdraw(&transaction, vec![id.clone()], user, Departure::Removed).await?;
        self.commit(transaction, id, by, ("stream.remove_manager", json!({ "user": user }))).await?;
        self.restart_events(user).await;
        self.disconnect(withdrawn).await
    }

    /// An owner can hand a stream to one of its managers, and an administrator to anyone. Its sessions continue.
    pub async fn transfer(
        &self,
        id: &StreamId,
        email: &str,
        quotas: &AccountQuotas,
        (by, is_admin): (&Actor, bool),
    ) -> Result<Stream, ApiError> {
        let transaction = self.pg.begin().await?;
        let to = colleague(&transaction, email, "email").await?;
        let was = store::lock(&transaction, id, by.user).await?.ok_or(ApiError::StreamNotFound)?.0;
        if !is_admin && was.owner != by.user {
            return Err(ApiError::Forbidden);
        }
        if was.owner == to || !is_admin && !people::manages(&transaction, id, to).await? {
            return Err(Invalid { field: "email", rule: "must be that of one of the stream's managers" }.into());
        }
        people::transfer(&transaction, id, was.owner, to).await?;
        check_room(&transaction, quotas, to).await?;
        // Otherwise the keys of a disabled owner would work again.
        let closed = Vec::from_iter(was.owner_disabled.then(|| id.clone()));
        let withdrawn = self.withdraw(&transaction, closed, was.owner, Departure::AccountClosed).await?;
        let stream =
            self.commit(transaction, id, by, ("stream.transfer", json!({ "from": was.owner, "to": to }))).await?;
        self.restart_events(to).await;
        self.disconnect(withdrawn).await.map(|()| stream)
    }

    /// Ends what an account made for all the streams that it manages for others.
    pub async fn withdraw_all(&self, db: &impl Db, user: UserId, why: Departure) -> Result<Withdrawn, ApiError> {
        let streams = people::lock_managed(db, user).await?;
        for stream in streams.iter().filter(|_| why == Departure::Removed) {
            MANAGERS.remove(db, stream, user).await?;
        }
        self.withdraw(db, streams, user, why).await
    }

    async fn withdraw(
        &self,
        db: &impl Db,
        streams: Vec<StreamId>,
        user: UserId,
        why: Departure,
    ) -> Result<Withdrawn, ApiError> {
        let mut withdrawn = Withdrawn::default();
        for id in streams {
            people::disable_outputs(db, &id, user).await?;
            withdrawn.tokens.extend(tokens::revoke_issued(db, &id, user, why == Departure::Removed).await?);
            withdrawn.tokens.extend(tokens::revoke_lapsed(db, Some(&id), Some(user)).await?);
            let keys = stream_keys::retire(db, &id, Which::MadeBy(user), 0).await?;
            if !stream_keys::has_main(db, &id).await? {
                // Nobody knows this key. Rotating it gives a usable one.
                stream_keys::insert(db, &id, &self.generate_key(&id)?.hash(), None, None).await?;
            }
            withdrawn.keys.push((id, keys));
        }
        Ok(withdrawn)
    }

    pub async fn disconnect(&self, withdrawn: Withdrawn) -> Result<(), ApiError> {
        announce_revoked(&self.cache, &self.claims, withdrawn.tokens).await?;
        for (stream, keys) in withdrawn.keys {
            self.announce_retired(&stream, &keys, true).await?;
        }
        Ok(())
    }

    /// An event stream reads its account's streams when it opens.
    async fn restart_events(&self, user: UserId) {
        self.cache.write("account", vec![cache::account_changed(user)]).await;
    }
}
