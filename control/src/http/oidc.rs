//! SSO sign-in: the redirects between the web UI and the identity provider.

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

/// Holds the flow's state while the browser is at the provider.
const COOKIE: &str = "ks_oidc";
/// The maximum length of the return path.
const TO_LEN_MAX: usize = 500;

/// `?to=`.
#[derive(Debug, Deserialize, utoipa::IntoParams)]
#[into_params(parameter_in = Query)]
pub struct BeginQuery {
    /// The path to return to after signing in.
    #[serde(default)]
    to: String,
}

/// The provider's callback parameters.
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

/// Redirects to the sign-in page, which shows the reason in the user's language.
fn refused(error: &ApiError) -> HttpResponse {
    tracing::warn!(error = %kit::telemetry::chain(error), "SSO sign-in failed");
    found(&format!("/signin?problem={}", error.row().code))
}

fn flow_cookie(req: &HttpRequest, config: &Config, value: String) -> Cookie<'static> {
    // A stricter cookie would not be sent with the provider's cross-site redirect.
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
            // The web UI checks that this is a local path.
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
