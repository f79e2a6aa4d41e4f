//! A stream's managers, and changes of its owner.

use super::{Streams, authorize, withdrawal::Withdrawn};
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
            Db, access,
            audit::{self, Actor},
            people::{self, MANAGERS},
            sso, streams as store, users,
        },
    },
};
use cluster::Invalid;
use proto::{
    StreamId, UserId,
    access::{Action, Issuer, Relation},
    api::{Person, Stream},
};
use serde_json::json;

const MANAGERS_MAX: i64 = 50;
/// A removed manager loses what they made, even one who is an administrator.
const REMOVED: Issuer = Issuer::Account(Relation::Public);

/// Finds an account that can run streams, and locks it until the transaction ends.
async fn colleague(db: &impl Db, email: &str, field: &'static str) -> Result<UserId, ApiError> {
    let email = Email::parse(email).map_err(|invalid| Invalid { field, ..invalid })?;
    let (found, _) = users::by_email(db, &email).await?.ok_or(ApiError::UserNotFound)?;
    store::count_of(db, found.id).await?;
    if users::get(db, found.id).await?.is_none_or(|user| user.watch_only || user.disabled_at.is_some()) {
        return Err(Invalid { field, rule: "must be an account that is enabled and not limited to watching" }.into());
    }
    if sso::is_distrusted(db, found.id).await? {
        return Err(Invalid {
            field,
            rule: "must be an address that the SSO provider has verified; see OIDC_TRUST_EMAIL",
        }
        .into());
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
    /// The manager is pending until they accept, unless an administrator adds them. Idempotent.
    pub async fn add_manager(&self, id: &StreamId, email: &str, by: &Actor) -> Result<Person, ApiError> {
        let transaction = self.pg.begin().await?;
        // Accounts are locked before streams.
        let user = colleague(&transaction, email, "email").await?;
        let (stream, actor) = authorize(&transaction, id, by, Action::Own).await?;
        if stream.details.owner == user {
            return Err(Invalid { field: "email", rule: "must not be that of the stream's owner" }.into());
        }
        people::offer(&transaction, id, user).await?;
        if actor.is_administrator {
            people::accept(&transaction, id, user).await?;
        }
        if MANAGERS.count(&transaction, id).await? > MANAGERS_MAX {
            return Err(ApiError::TooManyManagers { limit: MANAGERS_MAX });
        }
        let manager = MANAGERS.get(&transaction, id, user).await?.ok_or(ApiError::UserNotFound)?;
        self.commit(transaction, id, by, ("stream.add_manager", json!({ "user": user }))).await?;
        self.restart_events(user).await;
        Ok(manager)
    }

    /// The actor agrees to manage the stream. Idempotent.
    pub async fn accept_manager(&self, id: &StreamId, by: &Actor) -> Result<Person, ApiError> {
        let (transaction, _) = self.lock(id, by).await?;
        let was_pending = people::accept(&transaction, id, by.user).await?;
        let manager = MANAGERS.get(&transaction, id, by.user).await?.ok_or(ApiError::UserNotFound)?;
        if was_pending {
            self.commit(transaction, id, by, ("stream.accept_manager", json!({ "user": by.user }))).await?;
            self.restart_events(by.user).await;
        }
        Ok(manager)
    }

    /// Managers can remove only themselves.
    pub async fn remove_manager(&self, id: &StreamId, user: UserId, by: &Actor) -> Result<(), ApiError> {
        let transaction = self.pg.begin().await?;
        authorize(&transaction, id, by, if user == by.user { Action::Manage } else { Action::Own }).await?;
        if !MANAGERS.remove(&transaction, id, user).await? {
            return Err(ApiError::UserNotFound);
        }
        let mut withdrawn = Withdrawn::default();
        self.withdraw(&transaction, id, user, REMOVED, &mut withdrawn).await?;
        self.commit(transaction, id, by, ("stream.remove_manager", json!({ "user": user }))).await?;
        self.restart_events(user).await;
        self.disconnect(withdrawn).await
    }

    /// Removes an account as the manager of all streams.
    pub async fn remove_everywhere(
        &self,
        db: &impl Db,
        user: UserId,
        withdrawn: &mut Withdrawn,
    ) -> Result<(), ApiError> {
        for stream in people::lock_managed(db, user).await? {
            MANAGERS.remove(db, &stream, user).await?;
            self.withdraw(db, &stream, user, REMOVED, withdrawn).await?;
        }
        Ok(())
    }

    /// An owner can hand a stream to a manager who has accepted, and an administrator to anyone. Its sessions continue.
    pub async fn transfer(
        &self,
        id: &StreamId,
        email: &str,
        quotas: &AccountQuotas,
        by: &Actor,
    ) -> Result<Stream, ApiError> {
        let transaction = self.pg.begin().await?;
        let to = colleague(&transaction, email, "email").await?;
        let (was, actor) = authorize(&transaction, id, by, Action::Own).await?;
        let from = was.details.owner;
        let recipient = access::account_of(&transaction, id, to).await?;
        let has_agreed = actor.is_administrator || recipient.is_manager;
        if !has_agreed && recipient.is_offered {
            return Err(ApiError::ManagerNotAccepted);
        }
        if !has_agreed || from == to {
            return Err(Invalid { field: "email", rule: "must be that of one of the stream's managers" }.into());
        }
        people::transfer(&transaction, id, from, to).await?;
        check_room(&transaction, quotas, to).await?;
        if was.details.live.is_some() {
            quotas.check_broadcasts(&transaction, to).await?;
        }
        // If the previous owner is disabled, their keys would otherwise work again.
        let issuer = access::account_of(&transaction, id, from).await?.issuer();
        let mut withdrawn = Withdrawn::default();
        self.withdraw(&transaction, id, from, issuer, &mut withdrawn).await?;
        let stream = self.commit(transaction, id, by, ("stream.transfer", json!({ "from": from, "to": to }))).await?;
        self.restart_events(to).await;
        self.disconnect(withdrawn).await.map(|()| stream)
    }

    /// Ends the account's open event streams (`/v1/events`), because they read its list of streams only when they open.
    async fn restart_events(&self, user: UserId) {
        self.cache.write("account", vec![cache::account_changed(user)]).await;
    }
}
