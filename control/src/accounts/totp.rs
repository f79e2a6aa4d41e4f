//! Two-factor authentication with TOTP.

use super::{Accounts, own::password_missing};
use crate::{
    domain::totp::{SECRET_BYTES, period_of, read, shown, uri},
    error::ApiError,
    limits,
    store::pg::{
        audit::Actor,
        refresh::{self, Ended},
        sealed, users,
    },
};
use cluster::Invalid;
use kit::clock;
use proto::{
    UserId,
    api::{DeleteMe, EnableTotp, NewTotp, User},
};
use uuid::Uuid;

fn purpose(user: UserId) -> String {
    sealed::TOTP.purpose(user.uuid())
}

impl Accounts {
    /// Generates a secret. It takes effect once the user confirms it with a code.
    pub fn new_totp(site: &str, email: &str) -> NewTotp {
        let secret = kit::random::bytes::<SECRET_BYTES>();
        NewTotp { uri: uri(&secret, site, email), secret: shown(&secret) }
    }

    /// Requires codes for this secret from now on.
    pub async fn enable_totp(&self, family: Uuid, body: EnableTotp, by: &Actor) -> Result<User, ApiError> {
        self.verify_own(family, by.user, body.current_password).await?;
        // Replacing the secret would bypass the code that turning it off requires.
        if users::totp(&self.pg, by.user).await?.is_some() {
            return Err(
                Invalid { field: "secret", rule: "is set already; turn two-factor authentication off first" }.into()
            );
        }
        let secret =
            read(&body.secret).ok_or(Invalid { field: "secret", rule: "must be one from POST /v1/auth/totp" })?;
        let period = period_of(&secret, &body.code, clock::unix()).ok_or(ApiError::WrongCode)?;
        let sealer = &self.streams.secrets.sealer;
        let sealed = sealer.seal(&purpose(by.user), &secret).map_err(ApiError::internal)?;
        self.set_totp(family, Some((&sealed, period)), "user.enable_totp", by).await
    }

    pub async fn disable_totp(&self, family: Uuid, body: DeleteMe, by: &Actor) -> Result<User, ApiError> {
        self.verify_own(family, by.user, body.current_password.ok_or_else(password_missing)?).await?;
        // Counted apart from password attempts, which the right password resets.
        self.limits.take_for(limits::LOGIN_BY_ACCOUNT, &format!("totp:{}", by.user)).await?;
        match self.check_totp(by.user, body.code.as_deref()).await {
            Err(ApiError::CodeNeeded) => {
                return Err(Invalid { field: "code", rule: "is needed to turn two-factor authentication off" }.into());
            }
            checked => checked?,
        }
        self.set_totp(family, None, "user.disable_totp", by).await
    }

    async fn set_totp(
        &self,
        family: Uuid,
        totp: Option<(&[u8], u64)>,
        action: &str,
        by: &Actor,
    ) -> Result<User, ApiError> {
        let transaction = self.pg.begin().await?;
        let user = users::set_totp(&transaction, by.user, totp).await?.ok_or(ApiError::Unauthenticated)?;
        if totp.is_some() {
            refresh::end_all(&transaction, by.user, Some(family), Ended::LogoutEverywhere).await?;
        }
        self.commit_own(transaction, action, by).await?;
        Ok(user)
    }

    /// Verifies and consumes the account's current code. Always succeeds if two-factor authentication is off.
    pub(super) async fn check_totp(&self, user: UserId, code: Option<&str>) -> Result<(), ApiError> {
        let Some(sealed) = users::totp(&self.pg, user).await? else { return Ok(()) };
        let code = code.filter(|code| !code.is_empty()).ok_or(ApiError::CodeNeeded)?;
        let opened = self.streams.secrets.sealer.open(&purpose(user), &sealed).map_err(ApiError::internal)?;
        let period = period_of(&opened.plain, code, clock::unix()).ok_or(ApiError::WrongCode)?;
        if users::use_totp(&self.pg, user, period).await? { Ok(()) } else { Err(ApiError::WrongCode) }
    }
}
