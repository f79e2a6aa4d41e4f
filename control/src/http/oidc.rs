//! SSO sign-in: the redirects between the web UI and the identity provider.

use super::{
    auth::{client, cookie, cookies},
    caller::Anyone,
    public::page_origin,
    query::Query,
};
use crate::{
    accounts::{Accounts, Granted},
    config::Config,
    domain::text::excerpt,
    error::ApiError,
    limits,
    oidc::{FLOW_SECONDS, Flow, Oidc, OidcError},
    secrets::SharedSecrets,
};
use actix_web::{
    HttpRequest, HttpResponse,
    cookie::{Cookie, SameSite, time::Duration},
    http::header,
    web::Data,
};
use serde::Deserialize;

/// Each flow has a cookie with this prefix, so that tabs do not disturb each other.
const FLOW_PREFIX: &str = "ks_oidc_";
/// Older flows are dropped beyond this size, because proxies limit a header to 8 KiB.
const FLOWS_BYTES_MAX: usize = 4_000;
/// Marks a browser that has signed out, until its next SSO sign-in.
const SIGNED_OUT: &str = "ks_signed_out";
const SIGNED_OUT_TTL: Duration = Duration::days(365);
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
    error: Option<String>,
    error_description: Option<String>,
}

impl ReturnQuery {
    fn code(&self) -> Result<&str, OidcError> {
        if let Some(code) = self.error.as_deref().filter(|code| !code.is_empty()) {
            let description = excerpt(self.error_description.as_deref().unwrap_or("no description"));
            return Err(OidcError::Authorization { code: excerpt(code), description });
        }
        self.code.as_deref().filter(|code| !code.is_empty()).ok_or(OidcError::NoCode)
    }
}

fn found(location: &str, cookies: Vec<Cookie<'_>>) -> HttpResponse {
    let mut response = HttpResponse::Found();
    for cookie in cookies {
        response.cookie(cookie);
    }
    response.insert_header((header::LOCATION, location)).insert_header((header::CACHE_CONTROL, "no-store")).finish()
}

/// Encodes the return path as a URL fragment. The web UI checks that it is a local path.
fn fragment(to: &str) -> String {
    url::form_urlencoded::byte_serialize(to.as_bytes()).collect::<String>().replace("%2F", "/")
}

/// The sign-in page, which shows the reason in the user's language. The next attempt still leads to `to`.
fn refused(error: &ApiError, to: &str) -> String {
    tracing::warn!(error = %kit::telemetry::chain(error), "SSO sign-in failed");
    format!("/signin?problem={}#{}", error.row().code, fragment(to)).trim_end_matches('#').to_owned()
}

fn sso_cookie(req: &HttpRequest, config: &Config, name: &str, value: &str, life: Duration) -> Cookie<'static> {
    let cookie = Cookie::build(name.to_owned(), value.to_owned()).path(format!("{}/v1/auth/oidc", config.public_path));
    // A stricter cookie would not be sent with the provider's cross-site redirect.
    cookie.http_only(true).same_site(SameSite::Lax).secure(super::public::is_https(req, config)).max_age(life).finish()
}

fn removal(req: &HttpRequest, config: &Config, name: &str) -> Cookie<'static> {
    let mut cookie = sso_cookie(req, config, name, "", Duration::ZERO);
    cookie.make_removal();
    cookie
}

/// Makes the provider prompt for an account at this browser's next sign-in, instead of reusing its session.
pub(super) fn signed_out_cookie(req: &HttpRequest, config: &Config) -> Cookie<'static> {
    sso_cookie(req, config, SIGNED_OUT, "1", SIGNED_OUT_TTL)
}

pub(super) fn redirect_uri(origin: &str, config: &Config) -> String {
    format!("{origin}{}/v1/auth/oidc/callback", config.public_path)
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
    let to = query.into_inner().to;
    let to = if to.len() <= TO_LEN_MAX { to } else { String::new() };
    let flow = Flow::new(redirect_uri(&page_origin(&req, &config), &config), to);
    let has_signed_out = cookies(&req).any(|cookie| cookie == (SIGNED_OUT, "1"));
    let url = match provider.begin(&flow, has_signed_out).await {
        Ok(url) => url,
        Err(error) => return Ok(found(&refused(&error.into(), &flow.to), Vec::new())),
    };
    let sealed = flow.seal(&secrets.sealer)?;
    let life = Duration::seconds(FLOW_SECONDS.cast_signed());
    let mut changes = vec![sso_cookie(&req, &config, &flow_name(&flow.state), &sealed, life)];
    let mut bytes = sealed.len();
    // Browsers send the oldest cookie first.
    for (name, value) in cookies(&req).filter(|(name, _)| name.starts_with(FLOW_PREFIX)).rev() {
        bytes += value.len();
        if bytes > FLOWS_BYTES_MAX {
            changes.push(removal(&req, &config, name));
        }
    }
    Ok(found(url.as_str(), changes))
}

fn flow_name(state: &str) -> String {
    format!("{FLOW_PREFIX}{state:.8}")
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
    let state = query.state.as_deref().unwrap_or_default();
    let name = flow_name(state);
    let sealed = cookies(&req).find(|cookie| cookie.0 == name);
    let flow = sealed.and_then(|(_, sealed)| Flow::open(&secrets.sealer, sealed)).filter(|flow| flow.state == state);
    let mut changes = Vec::from_iter(flow.is_some().then(|| removal(&req, &config, &name)));
    let signed_in = async {
        let code = query.code()?;
        let who = provider.finish(flow.as_ref().ok_or(OidcError::Flow)?, code).await?;
        accounts.sign_in_as(&who, &client(&req, anyone.ip)).await
    };
    let to = flow.as_ref().map_or("", |flow| &flow.to);
    let location = match accounts.limits.attempt(limits::SSO, anyone.ip, Box::pin(signed_in)).await {
        Ok(Granted { token, .. }) => {
            changes.insert(0, cookie(&req, &config, token.expose()));
            changes.push(removal(&req, &config, SIGNED_OUT));
            format!("/signin?from=company#{}", fragment(to))
        }
        Err(error) => {
            // Otherwise someone who chose the wrong account could never choose another.
            if flow.is_some() && matches!(error, ApiError::SsoNotAllowed(_)) {
                changes.push(signed_out_cookie(&req, &config));
            }
            refused(&error, to)
        }
    };
    Ok(found(&location, changes))
}
