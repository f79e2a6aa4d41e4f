//! Requesting a link for a forgotten password, and checking the code of a reset link or an invitation.

use super::{body::Json, caller::Anyone};
use crate::{
    accounts::Accounts,
    config::Config,
    domain::account::{Email, ResetCode},
    error::ApiError,
    limits::{self, Limits, Rule},
    store::pg::{Pg, resets, users},
};
use actix_web::{
    HttpResponse,
    web::{self, Data},
};
use proto::{
    api::{CheckResetCode, ForgotPassword, ResetAccount},
    secret::sha256_hex,
};

/// Requests for reset links from one address: 30, then 6 a minute.
const FORGOT_BY_ADDRESS: Rule = Rule { name: "forgot", burst: 30, every_ms: 10_000 };
/// The same for one email, whether or not it has an account: 3, then 3 an hour.
const FORGOT_BY_EMAIL: Rule = Rule { name: "forgot_email", burst: 3, every_ms: 1_200_000 };

/// Request a password reset link
///
/// Mails a link if the email belongs to an enabled account without SSO. The response is the same for every email.
#[utoipa::path(post, path = "/v1/auth/password:forgot", tag = "auth", request_body = ForgotPassword,
    responses((status = 204), (status = 404, description = "route-not-found, without `SMTP_URL`"),
        (status = 422, description = "invalid-value"), (status = 429, description = "rate-limited")))]
pub async fn forgot(
    anyone: Anyone,
    body: Json<ForgotPassword>,
    accounts: Data<Accounts>,
    config: Data<Config>,
) -> Result<HttpResponse, ApiError> {
    config.mail.as_ref().ok_or(ApiError::RouteNotFound)?;
    let email = Email::parse(&body.value.email)?;
    accounts.limits.take_at(FORGOT_BY_ADDRESS, anyone.ip).await?;
    accounts.limits.take_for(FORGOT_BY_EMAIL, &sha256_hex(email.folded().as_bytes())).await?;
    // The response does not wait for the lookup, so its timing reveals nothing either.
    actix_web::rt::spawn(async move {
        if let Err(error) = accounts.request_reset_code(&email, anyone.ip).await {
            tracing::error!(error = %kit::telemetry::chain(&error), "cannot create a reset link");
        }
    });
    Ok(HttpResponse::NoContent().finish())
}

/// Check a password reset code
///
/// Returns its account. The code stays valid.
#[utoipa::path(post, path = "/v1/auth/password:check", tag = "auth", request_body = CheckResetCode,
    responses((status = 200, body = ResetAccount), (status = 403, description = "reset-invalid"), (status = 429, description = "rate-limited")))]
pub async fn check_code(
    anyone: Anyone,
    body: Json<CheckResetCode>,
    pg: Data<Pg>,
    limits: Data<Limits>,
) -> Result<web::Json<ResetAccount>, ApiError> {
    limits.take_at(limits::LINK.all, anyone.ip).await?;
    let code = ResetCode::parse(&body.value.code).ok_or(ApiError::ResetInvalid)?;
    let found = resets::find(&**pg, &code).await?.ok_or(ApiError::ResetInvalid)?;
    let user = users::get(&**pg, found.user_id).await?.ok_or(ApiError::ResetInvalid)?;
    Ok(web::Json(ResetAccount {
        email: user.email,
        display_name: user.display_name,
        invited: user.invitation.is_some(),
    }))
}
