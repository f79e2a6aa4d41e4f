//! Signing in with the company's account. Browsers come here from the page and from the provider, and go on to the page.

use super::{
    auth::{client, cookie},
    caller::Anyone,
    public::page_origin,
    query::Query,
};
use crate::{
    accounts::{Accounts, Granted},
    config::Config,
    error::ApiError,
    limits,
    oidc::{FLOW_SECONDS, Oidc},
    secrets::SharedSecrets,
};
use actix_web::{
    HttpRequest, HttpResponse,
    cookie::{Cookie, SameSite, time::Duration},
    http::header,
    web::Data,
};
use serde::Deserialize;

/// What the browser keeps while it is at the provider.
const COOKIE: &str = "ks_oidc";
/// Longest path of a page to come back to.
const TO_LEN_MAX: usize = 500;

/// `?to=`.
#[derive(Debug, Deserialize, utoipa::IntoParams)]
#[into_params(parameter_in = Query)]
pub struct BeginQuery {
    /// Path of the page to go on with.
    #[serde(default)]
    to: String,
}

/// What the provider sends back.
#[derive(Debug, Deserialize, utoipa::IntoParams)]
#[into_params(parameter_in = Query)]
pub struct ReturnQuery {
    code: Option<String>,
    state: Option<String>,
}

fn found(location: &str) -> HttpResponse {
    HttpResponse::Found()
        .insert_header((header::LOCATION, location))
        .insert_header((header::CACHE_CONTROL, "no-store"))
        .finish()
}

/// Back to the sign-in page, which tells why in the reader's language.
fn refused(error: &ApiError) -> HttpResponse {
    tracing::warn!(error = %kit::telemetry::chain(error), "SSO sign-in failed");
    found(&format!("/signin?problem={}", error.row().code))
}

fn flow_cookie(req: &HttpRequest, config: &Config, value: String) -> Cookie<'static> {
    // The provider's page leads back here: a stricter cookie would not come along.
    let cookie = Cookie::build(COOKIE, value).path(format!("{}/v1/auth/oidc", config.public_path)).http_only(true);
    let secure = super::public::is_https(req, config);
    cookie.same_site(SameSite::Lax).secure(secure).max_age(Duration::seconds(FLOW_SECONDS.cast_signed())).finish()
}

fn provider(accounts: &Accounts) -> Result<&Oidc, ApiError> {
    accounts.company.as_ref().ok_or(ApiError::RouteNotFound)
}

/// Start an SSO sign-in
///
/// Redirects the browser to the identity provider.
#[utoipa::path(get, path = "/v1/auth/oidc", tag = "auth", params(BeginQuery),
    responses((status = 302, description = "Redirect to the provider, or back to the sign-in page"), (status = 404, description = "route-not-found")))]
pub async fn begin(
    anyone: Anyone,
    req: HttpRequest,
    query: Query<BeginQuery>,
    accounts: Data<Accounts>,
    config: Data<Config>,
    secrets: Data<SharedSecrets>,
) -> Result<HttpResponse, ApiError> {
    let provider = provider(&accounts)?;
    accounts.limits.take_at(limits::SSO.all, anyone.ip).await?;
    let redirect = format!("{}{}/v1/auth/oidc/callback", page_origin(&req, &config), config.public_path);
    let to = query.into_inner().to;
    let to = if to.len() <= TO_LEN_MAX { to } else { String::new() };
    Ok(match provider.begin(&secrets.sealer, redirect, to).await {
        Ok((url, kept)) => {
            let mut answer = found(url.as_str());
            answer.add_cookie(&flow_cookie(&req, &config, kept)).map_err(ApiError::internal)?;
            answer
        }
        Err(error) => refused(&error.into()),
    })
}

/// Finish an SSO sign-in
///
/// The identity provider redirects the browser here.
#[utoipa::path(get, path = "/v1/auth/oidc/callback", tag = "auth", params(ReturnQuery),
    responses((status = 302, description = "Redirect to the web UI"), (status = 404, description = "route-not-found")))]
pub async fn callback(
    anyone: Anyone,
    req: HttpRequest,
    query: Query<ReturnQuery>,
    accounts: Data<Accounts>,
    config: Data<Config>,
    secrets: Data<SharedSecrets>,
) -> Result<HttpResponse, ApiError> {
    let provider = provider(&accounts)?;
    let signed_in = async {
        let kept = req.cookie(COOKIE).map(|cookie| cookie.value().to_owned()).unwrap_or_default();
        let (code, state) = (query.code.as_deref().unwrap_or_default(), query.state.as_deref().unwrap_or_default());
        let (who, to) = provider.finish(&secrets.sealer, &kept, state, code).await?;
        Ok((accounts.sign_in_as(&who, &client(&req, anyone.ip)).await?, to))
    };
    let mut gone = flow_cookie(&req, &config, String::new());
    gone.make_removal();
    let mut answer = match accounts.limits.attempt(limits::SSO, anyone.ip, Box::pin(signed_in)).await {
        Ok((Granted { token, .. }, to)) => {
            // The page itself sees to it that this is one of its own.
            let to: String = url::form_urlencoded::byte_serialize(to.as_bytes()).collect();
            let mut answer = found(&format!("/signin?from=company#{}", to.replace("%2F", "/")));
            answer.add_cookie(&cookie(&req, &config, token.expose())).map_err(ApiError::internal)?;
            answer
        }
        Err(error) => refused(&error),
    };
    answer.add_cookie(&gone).map_err(ApiError::internal)?;
    Ok(answer)
}
