//! `/v1/auth`: register, login, refresh, logout, me.

use super::{
    body::{Json, MaybeJson},
    caller::{AccessClaims, Anyone, User as SignedIn, bearer, identity},
    once::{Idempotency, StoredResponse},
    public,
    query::Query,
};
use crate::{
    accounts::{Accounts, Client, Granted},
    config::Config,
    domain::account::{ACCESS_TTL, REFRESH_TTL, RefreshRefused, RefreshToken},
    error::ApiError,
    limits,
    store::pg::{Pg, audit::Actor, users},
};
use actix_web::{
    HttpRequest, HttpResponse,
    cookie::{Cookie, SameSite},
    http::header,
    web::{self, Data},
};
use kit::{clock, token::SharedKeys};
use proto::{
    api::{AccessToken, Login, Refresh, Register, Registration, User},
    token::{ACCESS_AUDIENCE, ISSUER},
};
use serde::Deserialize;
use std::net::IpAddr;

/// Name of the refresh cookie.
pub const COOKIE: &str = "ks_refresh";
/// CSRF protection for the cookie: another origin cannot send this header without a preflight.
pub const HEADER: &str = "x-keystone";

/// How the refresh token is sent.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, utoipa::ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum Session {
    /// In an `HttpOnly` cookie; the request needs the header `X-Keystone: 1`.
    Cookie,
}

/// `?session=cookie`.
#[derive(Debug, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct SessionQuery {
    /// How the refresh token is sent: in the JSON bodies, or as a cookie.
    #[param(inline)]
    session: Option<Session>,
}

/// `?session=cookie&everywhere=1`.
#[derive(Debug, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct LogoutQuery {
    /// How the refresh token is sent: in the JSON body, or as a cookie.
    #[param(inline)]
    session: Option<Session>,
    /// `1`: sign out of every device.
    everywhere: Option<u8>,
}

fn check_header(req: &HttpRequest, session: Option<Session>) -> Result<bool, ApiError> {
    match session {
        None => Ok(false),
        Some(Session::Cookie) if req.headers().get(HEADER).is_some_and(|value| value == "1") => Ok(true),
        Some(Session::Cookie) => Err(ApiError::HeaderMissing),
    }
}

pub(super) fn client(req: &HttpRequest, ip: IpAddr) -> Client {
    let agent = req.headers().get(header::USER_AGENT).map(|value| value.as_bytes()).unwrap_or_default();
    Client::new(ip, agent)
}

/// Register an account
#[utoipa::path(post, path = "/v1/auth/register", tag = "auth", request_body = Register,
    responses((status = 201, body = User), (status = 403, description = "registration-closed"), (status = 409, description = "email-taken"), (status = 422, description = "invalid-value")))]
pub async fn register(
    anyone: Anyone,
    req: HttpRequest,
    body: Json<Register>,
    accounts: Data<Accounts>,
    idempotency: Data<Idempotency>,
) -> Result<HttpResponse, ApiError> {
    accounts.limits.take_at(limits::REGISTER, anyone.ip).await?;
    let work = async { StoredResponse::created(&accounts.register(&body.value, anyone.ip).await?, None) };
    idempotency.once(&req, format_args!("address-{}", anyone.ip), &body.hash, work).await
}

/// Check whether registration is open
#[utoipa::path(get, path = "/v1/auth/register", tag = "auth", responses((status = 200, body = Registration)))]
pub async fn registration(_: Anyone, config: Data<Config>) -> web::Json<Registration> {
    web::Json(Registration { open: config.registration_open })
}

/// Sign in
#[utoipa::path(post, path = "/v1/auth/login", tag = "auth", request_body = Login, params(SessionQuery),
    responses((status = 200, body = AccessToken), (status = 401, description = "bad-login"), (status = 429, description = "rate-limited")))]
pub async fn login(
    anyone: Anyone,
    req: HttpRequest,
    query: Query<SessionQuery>,
    body: Json<Login>,
    accounts: Data<Accounts>,
    config: Data<Config>,
) -> Result<HttpResponse, ApiError> {
    let by_cookie = check_header(&req, query.session)?;
    let granted = accounts.login(body.value, &client(&req, anyone.ip)).await?;
    answer(&req, &config, &accounts.access, &granted, by_cookie)
}

/// Refresh an access token
///
/// Also returns the next refresh token. Reusing a refresh token ends its sign-in.
#[utoipa::path(post, path = "/v1/auth/refresh", tag = "auth", request_body = Option<Refresh>, params(SessionQuery),
    responses((status = 200, body = AccessToken), (status = 401, description = "refresh-invalid, refresh-reused")))]
pub async fn refresh(
    anyone: Anyone,
    req: HttpRequest,
    query: Query<SessionQuery>,
    body: MaybeJson<Refresh>,
    accounts: Data<Accounts>,
    config: Data<Config>,
) -> Result<HttpResponse, ApiError> {
    let by_cookie = check_header(&req, query.session)?;
    let token = presented(&req, by_cookie, body.value)?.ok_or(ApiError::Unauthenticated)?;
    let client = client(&req, anyone.ip);
    let granted = accounts.limits.attempt(limits::REFRESH, anyone.ip, accounts.refresh(&token, &client)).await?;
    answer(&req, &config, &accounts.access, &granted, by_cookie)
}

/// Sign out
///
/// Ends this sign-in or all of them. Needs a refresh token or a bearer token. Idempotent.
#[utoipa::path(post, path = "/v1/auth/logout", tag = "auth", request_body = Option<Refresh>, params(LogoutQuery),
    responses((status = 204), (status = 401, description = "unauthenticated")))]
pub async fn logout(
    anyone: Anyone,
    req: HttpRequest,
    query: Query<LogoutQuery>,
    body: MaybeJson<Refresh>,
    accounts: Data<Accounts>,
    config: Data<Config>,
) -> Result<HttpResponse, ApiError> {
    let by_cookie = check_header(&req, query.session)?;
    accounts.limits.take_at(limits::REFRESH.all, anyone.ip).await?;
    let everywhere = query.everywhere == Some(1);
    match presented(&req, by_cookie, body.value)? {
        Some(token) => accounts.logout(&token, everywhere, anyone.ip).await?,
        None if bearer(&req).is_some() => {
            let who = identity(&req).await?.ok_or(ApiError::Unauthenticated)?;
            accounts.logout_family(who.family, &Actor { user: who.user, ip: anyone.ip }, everywhere).await?;
        }
        None => return Err(ApiError::Unauthenticated),
    }
    let mut response = HttpResponse::NoContent();
    if by_cookie {
        let mut gone = cookie(&req, &config, String::new());
        gone.make_removal();
        response.cookie(gone);
        if config.oidc.is_some() {
            response.cookie(super::oidc::signed_out_cookie(&req, &config));
        }
    }
    Ok(response.finish())
}

/// Get your account
#[utoipa::path(get, path = "/v1/auth/me", tag = "auth", security(("bearer" = [])),
    responses((status = 200, body = User), (status = 401, description = "unauthenticated")))]
pub async fn me(user: SignedIn, pg: Data<Pg>) -> Result<web::Json<User>, ApiError> {
    users::get(&**pg, user.by.user).await?.map(web::Json).ok_or(ApiError::Unauthenticated)
}

/// The request's cookies as names and values. Other sites of a company's domain set cookies too, and a malformed one
/// must not hide ours.
pub(super) fn cookies(req: &HttpRequest) -> impl DoubleEndedIterator<Item = (&str, &str)> {
    let pairs = req.headers().get_all(header::COOKIE).flat_map(|line| line.as_bytes().split(|byte| *byte == b';'));
    pairs.filter_map(|pair| str::from_utf8(pair).ok()?.trim().split_once('='))
}

fn presented(req: &HttpRequest, by_cookie: bool, body: Option<Refresh>) -> Result<Option<RefreshToken>, ApiError> {
    let text = if by_cookie {
        cookies(req).find(|(name, _)| *name == COOKIE).map(|(_, value)| value.to_owned())
    } else {
        body.map(|body| body.refresh_token)
    };
    let unknown = || ApiError::RefreshInvalid(RefreshRefused::Unknown);
    text.map(|text| RefreshToken::parse(&text).ok_or_else(unknown)).transpose()
}

fn answer(
    req: &HttpRequest,
    config: &Config,
    access: &SharedKeys,
    granted: &Granted,
    by_cookie: bool,
) -> Result<HttpResponse, ApiError> {
    let life = ACCESS_TTL.whole_seconds().unsigned_abs();
    let now = clock::unix();
    let claims = AccessClaims {
        iss: ISSUER.to_owned(),
        aud: ACCESS_AUDIENCE.to_owned(),
        sub: granted.user.id,
        role: granted.user.role,
        family: granted.family,
        iat: now,
        exp: now + life,
    };
    let refresh_token = granted.token.expose();
    let mut response = HttpResponse::Ok();
    response.insert_header((header::CACHE_CONTROL, "no-store"));
    if by_cookie {
        response.cookie(cookie(req, config, refresh_token.clone()));
    }
    Ok(response.json(AccessToken {
        access_token: access.sign(&claims).map_err(ApiError::internal)?,
        token_type: "Bearer".to_owned(),
        expires_in: life,
        refresh_token: (!by_cookie).then_some(refresh_token),
        user: granted.user.clone(),
    }))
}

pub(super) fn cookie(req: &HttpRequest, config: &Config, value: String) -> Cookie<'static> {
    Cookie::build(COOKIE, value)
        .path(format!("{}/v1/auth", config.public_path))
        .http_only(true)
        .same_site(SameSite::Strict)
        .secure(public::is_https(req, config))
        .max_age(actix_web::cookie::time::Duration::seconds(REFRESH_TTL.whole_seconds()))
        .finish()
}
