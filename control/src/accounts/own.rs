//! Self-service for accounts: name, email, password, sign-ins, deletion and password reset codes.

use super::{Accounts, takeover};
use crate::{
    domain::account::{Email, ResetCode, check_display_name, check_password, is_last_admin},
    error::ApiError,
    limits,
    store::pg::{
        StoreError,
        audit::{self, Actor},
        refresh::{self, Ended},
        refusal, resets, streams, tokens,
        users::{self, OwnChange},
    },
    streams::{delete, withdrawal::Withdrawn},
    tokens::announce_revoked,
};
use cluster::Invalid;
use proto::{
    UserId,
    api::{ChangePassword, DeleteMe, ResetPassword, UpdateMe, User, UserRole},
};
use serde_json::json;
use std::net::IpAddr;
use time::Duration;
use uuid::Uuid;

/// Changing the email requires the password.
const PASSWORD_NEEDED: Invalid = Invalid { field: "current_password", rule: "is needed to change the email" };

/// How long a sign-in stands in for the password of an SSO account.
const RECENT_SIGN_IN: Duration = Duration::minutes(10);

impl Accounts {
    /// Changes name and email. A new email ends all sign-ins but `family`, and voids the account's reset code.
    pub async fn update_own(&self, family: Uuid, body: UpdateMe, by: &Actor) -> Result<User, ApiError> {
        let change = OwnChange {
            display_name: body.display_name.as_deref().map(check_display_name).transpose()?,
            email: body.email.as_deref().map(Email::parse).transpose()?,
        };
        let known = if change.email.is_some() {
            let password = body.current_password.ok_or(PASSWORD_NEEDED)?;
            Some(self.verify_own(family, by.user, password).await?)
        } else {
            None
        };
        let transaction = self.pg.begin().await?;
        let updated = users::update_own(&transaction, by.user, known.as_deref(), &change).await.map_err(email_taken)?;
        // Checked after locking the account's row, so that any earlier change has committed.
        refresh::role_of(&transaction, family).await?.ok_or(ApiError::Unauthenticated)?;
        let user = updated.ok_or(ApiError::WrongPassword)?;
        if change.email.is_some() {
            resets::forget(&transaction, by.user).await?;
            refresh::end_all(&transaction, by.user, Some(family), Ended::Email).await?;
        }
        // Log which fields changed but not their values, because the log outlives the account.
        let detail = json!({ "display_name": change.display_name.is_some(), "email": change.email.is_some() });
        audit::commit(transaction, by, "user.change_profile", ("user", by.user), detail).await?;
        if change.email.is_some() {
            self.rights_changed(by.user).await;
        }
        Ok(user)
    }

    /// Deletes the account with its streams, their keys and tokens, and ends their sessions. `role` is the account's.
    /// The last administrator cannot be deleted, because the cluster needs one.
    pub async fn delete_own(&self, family: Uuid, role: UserRole, body: DeleteMe, by: &Actor) -> Result<(), ApiError> {
        let known = match body.current_password {
            Some(password) => self.verify_own(family, by.user, password).await?,
            None => self.verify_recent_sso(family, by.user).await?,
        };
        let transaction = self.pg.begin().await?;
        if role == UserRole::Admin && is_last_admin(by.user, &users::lock_admins(&transaction).await?) {
            return Err(ApiError::LastAdmin);
        }
        if !users::delete(&transaction, by.user, &known).await? {
            return Err(ApiError::WrongPassword);
        }
        let mut withdrawn = Withdrawn::default();
        self.streams.withdraw_all(&transaction, by.user, &mut withdrawn).await?;
        let mut deleted = Vec::new();
        for stream in streams::of_owner(&transaction, by.user).await? {
            deleted.extend(delete(&transaction, &stream, by).await?);
        }
        self.commit_own(transaction, "user.delete", by).await?;
        for stream in &deleted {
            self.streams.end_deleted(stream).await?;
        }
        self.streams.disconnect(withdrawn).await
    }

    /// Changes a password and ends all sign-ins but `family`. Fails if the password has changed or the sign-in has ended since
    /// verification.
    pub async fn change_password(&self, family: Uuid, body: ChangePassword, by: &Actor) -> Result<(), ApiError> {
        check_password(&body.password)?;
        let known = self.verify_own(family, by.user, body.current_password).await?;
        let hash = self.hasher.hash(body.password).await?;
        let transaction = self.pg.begin().await?;
        let replaced = users::set_password(&transaction, by.user, Some(&known), &hash).await?;
        // Checked after locking the account's row, so that any earlier change has committed.
        refresh::role_of(&transaction, family).await?.ok_or(ApiError::Unauthenticated)?;
        if !replaced {
            return Err(ApiError::WrongPassword);
        }
        resets::forget(&transaction, by.user).await?;
        refresh::end_all(&transaction, by.user, Some(family), Ended::Password).await?;
        self.commit_own(transaction, "user.change_password", by).await
    }

    /// Verifies the signed-in user's password. Returns its hash, with which an update can detect a concurrent change.
    pub(super) async fn verify_own(&self, family: Uuid, user: UserId, password: String) -> Result<String, ApiError> {
        // Limited per sign-in, so that other people's attempts do not count.
        let tries = family.to_string();
        self.limits.take_for(limits::LOGIN_BY_ACCOUNT, &tries).await?;
        let known = users::password_hash(&self.pg, user).await?.ok_or(ApiError::Unauthenticated)?;
        if !self.hasher.verify(password, Some(known.clone())).await? {
            return Err(ApiError::WrongPassword);
        }
        self.limits.reset_counter(limits::LOGIN_BY_ACCOUNT, &tries).await;
        Ok(known)
    }

    /// Like [`Self::verify_own`], for SSO accounts, whose users know no password.
    async fn verify_recent_sso(&self, family: Uuid, user: UserId) -> Result<String, ApiError> {
        if !users::get(&self.pg, user).await?.is_some_and(|user| user.sso) {
            return Err(password_missing());
        }
        if !refresh::began_after(&self.pg, family, crate::clock::now() - RECENT_SIGN_IN).await? {
            return Err(ApiError::ReauthenticationNeeded);
        }
        users::password_hash(&self.pg, user).await?.ok_or(ApiError::Unauthenticated)
    }

    /// Sets the password of the account that a code is for. Its sign-ins, API keys and own play tokens end, because
    /// whoever had the old password may have made them.
    pub async fn reset_password(&self, body: ResetPassword, ip: IpAddr) -> Result<(), ApiError> {
        check_password(&body.password)?;
        let code = ResetCode::parse(&body.code).ok_or(ApiError::ResetInvalid)?;
        // Hashing is expensive, so reject invalid codes first.
        let resets::Found { user_id: user, self_service } =
            resets::find(&self.pg, &code).await?.ok_or(ApiError::ResetInvalid)?;
        let hash = self.hasher.hash(body.password).await?;
        let transaction = self.pg.begin().await?;
        // Lock the account's row first, as a password change does, to avoid a deadlock. Passing the current hash keeps
        // two-factor authentication on.
        let current = if self_service { users::password_hash(&transaction, user).await? } else { None };
        if !users::set_password(&transaction, user, current.as_deref(), &hash).await? {
            return Err(ApiError::ResetInvalid);
        }
        // Only one of two concurrent requests can consume the code.
        if !resets::take(&transaction, &code).await? {
            return Err(ApiError::ResetInvalid);
        }
        takeover::revoke_credentials(&transaction, user).await?;
        let revoked = tokens::revoke_own(&transaction, user).await?;
        self.commit_own(transaction, "user.reset_password", &Actor { user, ip }).await?;
        Ok(announce_revoked(&self.cache, &self.claims, revoked).await?)
    }

    pub async fn end_sign_in(&self, id: Uuid, by: &Actor) -> Result<(), ApiError> {
        let transaction = self.pg.begin().await?;
        if !refresh::end_family(&transaction, by.user, id, Ended::Logout).await? {
            return Err(ApiError::SignInNotFound);
        }
        self.commit_own(transaction, "user.logout", by).await
    }

    /// Ends all of the caller's sign-ins but `current`.
    pub async fn end_other_sign_ins(&self, current: Uuid, by: &Actor) -> Result<(), ApiError> {
        let transaction = self.pg.begin().await?;
        refresh::end_all(&transaction, by.user, Some(current), Ended::LogoutEverywhere).await?;
        self.commit_own(transaction, "user.logout_others", by).await
    }
}

pub(super) fn password_missing() -> ApiError {
    ApiError::BadRequest { field: Some("current_password".to_owned()), detail: "the password is required".to_owned() }
}

pub(super) fn email_taken(error: StoreError) -> ApiError {
    let constraint = refusal(&error).and_then(|refusal| refusal.constraint());
    if constraint == Some(users::EMAIL_UNIQUE) { ApiError::EmailTaken } else { error.into() }
}
