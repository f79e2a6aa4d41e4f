//! SSO accounts.

use super::{Accounts, Client, Granted, takeover};
use crate::{
    domain::{
        account::{display_name, is_last_admin},
        sso::Identity,
    },
    error::ApiError,
    password::Hasher,
    store::pg::{
        Transaction,
        audit::{self, Actor},
        refresh::{self, Ended},
        users,
    },
    streams::withdrawal::Withdrawn,
    tokens::announce_revoked,
};
use proto::{
    StreamId, UserId,
    api::{Token, UpdateUser, User, UserRole},
    secret::sha256_hex,
};
use serde_json::json;

impl Accounts {
    /// Signs in an SSO identity: to its linked account, else to the account of its verified email, else to a new one.
    pub async fn sign_in_as(&self, who: &Identity, client: &Client) -> Result<Granted, ApiError> {
        let subject = sha256_hex(who.subject.as_bytes());
        let _turn = self.limits.queue().await?;
        let transaction = self.pg.begin().await?;
        let linked = users::by_subject(&transaction, &who.issuer, &subject).await?;
        let before = linked.as_ref().map(|user| user.role);
        let (user, revoked) = match linked {
            Some(known) => (known, Vec::new()),
            None => self.link(&transaction, who, &subject, &Hasher::unusable(), client).await?,
        };
        if user.disabled_at.is_some() {
            return Err(ApiError::AccountDisabled);
        }
        users::note_verification(&transaction, user.id, who.email_verified.then_some(&who.email)).await?;
        let regrouped = users::set_groups(&transaction, user.id, &who.groups).await?;
        let was_admin = user.role == UserRole::Admin;
        let user = with_role(&transaction, User { sso: true, ..user }, who.admin).await?;
        let mut withdrawn = Withdrawn::default();
        if was_admin && user.role != UserRole::Admin {
            self.streams.withdraw_all(&transaction, user.id, &mut withdrawn).await?;
        }
        let hash = users::password_hash(&transaction, user.id).await?.ok_or(ApiError::Unauthenticated)?;
        let granted = self.grant(transaction, user, &hash, client).await?;
        if regrouped || before != Some(granted.user.role) {
            self.rights_changed(granted.user.id).await;
        }
        announce_revoked(&self.cache, &self.claims, revoked).await?;
        self.streams.disconnect(withdrawn).await?;
        Ok(granted)
    }

    /// Links the account of the identity's email, or a new one. Also returns the tokens that this revoked.
    async fn link(
        &self,
        transaction: &Transaction,
        who: &Identity,
        subject: &str,
        hash: &str,
        client: &Client,
    ) -> Result<(User, Vec<(StreamId, Token)>), ApiError> {
        let (user, revoked) = match users::by_email(transaction, &who.email).await? {
            Some((known, _)) if known.sso && !who.email_verified => return Err(ApiError::SsoAccountConflict),
            Some(_) if !who.email_verified => return Err(ApiError::EmailUnverified),
            Some((known, _)) => {
                if known.sso && !users::unlink_unverified(transaction, known.id).await? {
                    return Err(ApiError::SsoAccountConflict);
                }
                users::set_password(transaction, known.id, None, hash).await?;
                takeover::revoke_credentials(transaction, known.id).await?;
                let revoked = takeover::revoke_sharing(transaction, known.id).await?;
                (known, revoked)
            }
            None if !self.registration_open && !who.member => return Err(ApiError::RegistrationClosed),
            None => {
                let name = display_name(who.name.as_deref(), &who.email)?;
                let id = UserId::from_bytes(kit::random::bytes());
                let made = users::insert(transaction, id, &who.email, &name, UserRole::User, hash).await?;
                (users::provision(transaction, made.ok_or(ApiError::EmailTaken)?.id, who.watch_only).await?, Vec::new())
            }
        };
        if !users::link(transaction, user.id, &who.issuer, subject).await? {
            return Err(ApiError::SsoAccountConflict);
        }
        let by = Actor { user: user.id, ip: client.ip };
        audit::log(transaction, &by, "user.link", ("user", user.id), json!({})).await?;
        Ok((user, revoked))
    }

    /// Removes an account's SSO identity and signs it out.
    pub async fn unlink(&self, id: UserId, by: &Actor) -> Result<(), ApiError> {
        if id == by.user {
            return Err(ApiError::OwnAccount);
        }
        let transaction = self.pg.begin().await?;
        if !users::unlink(&transaction, id).await? {
            return Err(ApiError::UserNotFound);
        }
        refresh::end_all(&transaction, id, None, Ended::LogoutEverywhere).await?;
        audit::commit(transaction, by, "user.unlink", ("user", id), json!({})).await?;
        self.rights_changed(id).await;
        Ok(())
    }
}

/// Sets an account's role from its groups. The last administrator is never demoted.
async fn with_role(transaction: &Transaction, user: User, admin: Option<bool>) -> Result<User, ApiError> {
    let role = match admin {
        Some(true) => UserRole::Admin,
        Some(false) => UserRole::User,
        None => return Ok(user),
    };
    if role == user.role || role == UserRole::User && is_last_admin(user.id, &users::lock_admins(transaction).await?) {
        return Ok(user);
    }
    let change = UpdateUser { role: Some(role), ..UpdateUser::default() };
    users::update(transaction, user.id, &change).await?.ok_or(ApiError::UserNotFound)
}
