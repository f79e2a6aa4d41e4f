//! SSO accounts.

use super::{Accounts, Client, Granted, own::email_taken, takeover};
use crate::{
    domain::{
        account::{display_name, is_last_admin},
        sso::Identity,
    },
    error::ApiError,
    password::Hasher,
    store::pg::{
        Pg, Transaction,
        audit::{self, Actor},
        refresh::{self, Ended},
        resets, sso, users,
    },
    streams::withdrawal::Withdrawn,
    tokens::announce_revoked,
};
use proto::{
    StreamId, UserId,
    api::{SsoClaims, Token, UpdateUser, User, UserRole},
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
        let (mut user, revoked) = match linked {
            Some(known) => (known, Vec::new()),
            None => self.link(&transaction, who, &subject, &Hasher::unusable(), client).await?,
        };
        if user.disabled_at.is_some() {
            return Err(ApiError::AccountDisabled);
        }
        let is_verified = who.email_verified && !who.is_email_provisional;
        let has_new_email = is_verified && who.email.folded() != user.email.to_lowercase();
        if has_new_email {
            follow_email(&transaction, &mut user, who, client).await?;
        }
        let gains_trust = who.email_verified && sso::is_distrusted(&transaction, user.id).await?;
        users::note_verification(&transaction, user.id, who.email_verified.then_some(&who.email)).await?;
        let is_admitted = who.member && users::set_self_registered(&transaction, user.id, false).await?;
        let regrouped = users::set_groups(&transaction, user.id, &who.groups).await?;
        let was_admin = user.role == UserRole::Admin;
        let user = with_role(&transaction, User { sso: true, invitation: None, ..user }, who.admin).await?;
        note_sign_in(&transaction, &user, who).await?;
        let mut withdrawn = Withdrawn::default();
        if was_admin && user.role != UserRole::Admin {
            self.streams.withdraw_all(&transaction, user.id, &mut withdrawn).await?;
        }
        let hash = users::password_hash(&transaction, user.id).await?.ok_or(ApiError::Unauthenticated)?;
        let granted = self.grant(transaction, user, &hash, client).await?;
        if regrouped || is_admitted || has_new_email || gains_trust || before != Some(granted.user.role) {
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
                let user = users::provision(transaction, made.ok_or(ApiError::EmailTaken)?.id, who.watch_only).await?;
                users::set_self_registered(transaction, id, !who.member).await?;
                if !who.email_verified {
                    tracing::info!(user = %id, "an unverified SSO address joins no audience; see OIDC_TRUST_EMAIL");
                    sso::distrust_email(transaction, id).await?;
                }
                (user, Vec::new())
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

/// Gives an account the new address that the provider has verified, unless another account has it. Either way, the old
/// address no longer grants access.
async fn follow_email(
    transaction: &Transaction,
    user: &mut User,
    who: &Identity,
    client: &Client,
) -> Result<(), ApiError> {
    if sso::set_email(transaction, user.id, &who.email).await.map_err(email_taken)? {
        who.email.as_str().clone_into(&mut user.email);
        let by = Actor { user: user.id, ip: client.ip };
        let detail = json!({ "display_name": false, "email": true });
        audit::log(transaction, &by, "user.change_profile", ("user", user.id), detail).await?;
    } else {
        tracing::warn!(user = %user.id, "the email has changed at the SSO provider, but another account has the new one");
        sso::distrust_email(transaction, user.id).await?;
    }
    Ok(resets::forget(transaction, user.id).await?)
}

/// Records an SSO sign-in. Its claims are personal data, so they are stored only for administrators, who can view their
/// own.
async fn note_sign_in(transaction: &Transaction, user: &User, who: &Identity) -> Result<(), ApiError> {
    if who.groups_overage {
        tracing::warn!(user = %user.id, "groups overage: the user has too many groups for the SSO provider to send, so they match no audience");
    }
    let claims = (user.role == UserRole::Admin).then(|| SsoClaims {
        claims: who.claims.clone(),
        email_verified: who.email_verified,
        role: who.admin.map(|admin| if admin { UserRole::Admin } else { UserRole::User }),
        groups: who.groups.clone(),
    });
    let claims = claims.as_ref().map(serde_json::to_string).transpose().map_err(ApiError::internal)?;
    Ok(sso::note_sign_in(transaction, user.id, who.groups_overage, claims).await?)
}

/// The error for an account that the access rule has refused. It names a cause that signing in again would not remove.
pub async fn not_in_audience(pg: &Pg, stream: &StreamId, user: UserId) -> ApiError {
    match sso::missing_for(pg, stream, user).await {
        Ok(Some(sso::Missing { groups: true, .. })) => ApiError::AudienceNeedsGroups,
        Ok(Some(sso::Missing { email: true, .. })) => ApiError::AudienceNeedsEmail,
        Ok(_) => ApiError::NotInAudience,
        Err(error) => error.into(),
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
