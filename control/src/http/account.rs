//! Self-service account management under `/v1/auth`: the profile, deletion, changing and resetting the password, TOTP and sign-ins.

use super::{
    body::Json,
    caller::{Anyone, User as SignedIn},
    page::{ByTime, PageQuery, page},
    query::Query,
};
use crate::{
    accounts::Accounts,
    config::Config,
    error::ApiError,
    limits::Limits,
    store::pg::{Pg, refresh, users},
};
use actix_web::{
    HttpResponse,
    web::{self, Data},
};
use proto::api::{ChangePassword, DeleteMe, EnableTotp, NewTotp, Page, ResetPassword, SignIn, UpdateMe, User};
use uuid::Uuid;

/// Update your account
///
/// Omitted fields are unchanged. A new email needs the current password, and ends all other sign-ins.
#[utoipa::path(patch, path = "/v1/auth/me", tag = "auth", request_body = UpdateMe, security(("bearer" = [])),
    responses((status = 200, body = User), (status = 403, description = "wrong-password"), (status = 409, description = "email-taken"),
        (status = 422, description = "invalid-value"), (status = 429, description = "rate-limited")))]
pub async fn update(
    user: SignedIn,
    body: Json<UpdateMe>,
    accounts: Data<Accounts>,
) -> Result<web::Json<User>, ApiError> {
    accounts.update_own(user.identity.family, body.value, &user.by).await.map(web::Json)
}

/// Delete your account
///
/// Also deletes its streams, keys, tokens and webhooks, and disconnects their sessions.
#[utoipa::path(delete, path = "/v1/auth/me", tag = "auth", request_body = DeleteMe, security(("bearer" = [])),
    responses((status = 204), (status = 403, description = "wrong-password"), (status = 409, description = "last-admin"),
        (status = 429, description = "rate-limited")))]
pub async fn delete(user: SignedIn, body: Json<DeleteMe>, accounts: Data<Accounts>) -> Result<HttpResponse, ApiError> {
    accounts.delete_own(user.identity.family, user.identity.role, body.value, &user.by).await?;
    Ok(HttpResponse::NoContent().finish())
}

/// Change your password
///
/// Ends all other sign-ins.
#[utoipa::path(post, path = "/v1/auth/password", tag = "auth", request_body = ChangePassword, security(("bearer" = [])),
    responses((status = 204), (status = 403, description = "wrong-password"), (status = 422, description = "invalid-value"),
        (status = 429, description = "rate-limited")))]
pub async fn change(
    user: SignedIn,
    body: Json<ChangePassword>,
    accounts: Data<Accounts>,
) -> Result<HttpResponse, ApiError> {
    accounts.change_password(user.identity.family, body.value, &user.by).await?;
    Ok(HttpResponse::NoContent().finish())
}

/// Create a two-factor secret
///
/// For an authenticator app. Codes are required once it is enabled.
#[utoipa::path(post, path = "/v1/auth/totp", tag = "auth", security(("bearer" = [])), responses((status = 200, body = NewTotp)))]
pub async fn new_totp(user: SignedIn, pg: Data<Pg>, config: Data<Config>) -> Result<web::Json<NewTotp>, ApiError> {
    let me = users::get(&**pg, user.by.user).await?.ok_or(ApiError::Unauthenticated)?;
    Ok(web::Json(Accounts::new_totp(&config.site.site.name, &me.email)))
}

/// Enable two-factor authentication
///
/// Every sign-in with a password then needs a code.
#[utoipa::path(put, path = "/v1/auth/totp", tag = "auth", request_body = EnableTotp, security(("bearer" = [])),
    responses((status = 200, body = User), (status = 403, description = "wrong-password, wrong-code"), (status = 422, description = "invalid-value")))]
pub async fn enable_totp(
    user: SignedIn,
    body: Json<EnableTotp>,
    accounts: Data<Accounts>,
) -> Result<web::Json<User>, ApiError> {
    accounts.enable_totp(user.identity.family, body.value, &user.by).await.map(web::Json)
}

/// Disable two-factor authentication
#[utoipa::path(delete, path = "/v1/auth/totp", tag = "auth", request_body = DeleteMe, security(("bearer" = [])),
    responses((status = 200, body = User), (status = 403, description = "wrong-password, wrong-code")))]
pub async fn disable_totp(
    user: SignedIn,
    body: Json<DeleteMe>,
    accounts: Data<Accounts>,
) -> Result<web::Json<User>, ApiError> {
    accounts.disable_totp(user.identity.family, body.value, &user.by).await.map(web::Json)
}

/// Reset a password
///
/// Needs the code of an invitation or a reset link. Ends all sign-ins of the account.
#[utoipa::path(post, path = "/v1/auth/password:reset", tag = "auth", request_body = ResetPassword,
    responses((status = 204), (status = 403, description = "reset-invalid"), (status = 422, description = "invalid-value"),
        (status = 429, description = "rate-limited")))]
pub async fn reset(
    anyone: Anyone,
    body: Json<ResetPassword>,
    accounts: Data<Accounts>,
    limits: Data<Limits>,
) -> Result<HttpResponse, ApiError> {
    // Limited like sign-ins, so that a company behind one address can accept its invitations together.
    limits.attempt_password(anyone.ip, Box::pin(accounts.reset_password(body.value, anyone.ip))).await?;
    Ok(HttpResponse::NoContent().finish())
}

/// List your sign-ins
///
/// The browsers and programs that you are signed in with, newest first.
#[utoipa::path(get, path = "/v1/auth/sign-ins", tag = "auth", security(("bearer" = [])), params(PageQuery),
    responses((status = 200, body = Page<SignIn>), (status = 401, description = "unauthenticated")))]
pub async fn sign_ins(
    user: SignedIn,
    query: Query<PageQuery>,
    pg: Data<Pg>,
) -> Result<web::Json<Page<SignIn>>, ApiError> {
    let limit = query.limit()?;
    let after = query.after::<ByTime<Uuid>>()?.map(|place| (place.at, place.id));
    let found = refresh::list(&**pg, user.by.user, user.identity.family, after, limit + 1).await?;
    Ok(web::Json(page(found, limit, |last| ByTime { at: last.created_at, id: last.id })))
}

/// End a sign-in
///
/// Another account's sign-in gets 404.
#[utoipa::path(delete, path = "/v1/auth/sign-ins/{id}", tag = "auth", security(("bearer" = [])),
    params(("id" = String, Path, description = "Id from the list")),
    responses((status = 204), (status = 404, description = "sign-in-not-found")))]
pub async fn end_sign_in(
    user: SignedIn,
    path: web::Path<String>,
    accounts: Data<Accounts>,
) -> Result<HttpResponse, ApiError> {
    let id = Uuid::parse_str(&path).map_err(|_| ApiError::SignInNotFound)?;
    accounts.end_sign_in(id, &user.by).await?;
    Ok(HttpResponse::NoContent().finish())
}

/// End your other sign-ins
#[utoipa::path(delete, path = "/v1/auth/sign-ins", tag = "auth", security(("bearer" = [])),
    responses((status = 204), (status = 401, description = "unauthenticated")))]
pub async fn end_other_sign_ins(user: SignedIn, accounts: Data<Accounts>) -> Result<HttpResponse, ApiError> {
    accounts.end_other_sign_ins(user.identity.family, &user.by).await?;
    Ok(HttpResponse::NoContent().finish())
}
