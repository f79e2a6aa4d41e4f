//! Checks of the SSO provider, the mail server and the reverse proxy, for `keystone doctor` and the admin page.

use super::{
    body::Json,
    caller::{Admin, Anyone},
    oidc::redirect_uri,
    public::{bases, page_origin},
};
use crate::{
    accounts::Accounts,
    config::Config,
    domain::account::Email,
    error::ApiError,
    limits::{Limits, Rule},
    mail::{Mailer, smtp::BRIEF_CONNECT_TIMEOUT},
    oidc::Oidc,
    store::pg::{Pg, StoreResult, audit, diagnostics, mail, sso},
};
use actix_web::{
    HttpRequest, HttpResponse,
    http::header,
    web::{self, Data},
};
use kit::net::Networks;
use proto::api::{ClientConnection, Integrations, MailCheck, MailTest, SsoCheck, SsoClaims, TestMail};
use serde_json::json;
use std::time::Duration;

/// Each check logs in at other servers. For one administrator: 30, then 12 a minute.
const CHECKS: Rule = Rule { name: "integrations", burst: 30, every_ms: 5_000 };
/// Below the request timeout.
const SSO_CHECK_TIMEOUT: Duration = Duration::from_secs(7);
/// Fewer accounts at one address may be one person's.
const SHARED_ADDRESS_ACCOUNTS_MIN: i64 = 5;

/// Check SSO and mail
///
/// Reads the SSO provider's metadata and keys, tries the client secret, and logs in at the mail server. It sends no message.
#[utoipa::path(get, path = "/v1/diagnostics/integrations", tag = "diagnostics", security(("bearer" = [])),
    responses((status = 200, body = Integrations), (status = 403, description = "forbidden"), (status = 429, description = "rate-limited")))]
pub async fn check_integrations(
    admin: Admin,
    req: HttpRequest,
    accounts: Data<Accounts>,
    config: Data<Config>,
) -> Result<web::Json<Integrations>, ApiError> {
    accounts.limits.take_for(CHECKS, &admin.by.user.to_string()).await?;
    let pg = &accounts.pg;
    let redirect_uri = redirect_uri(&bases(&req, &config).page, &config);
    let sso = Box::pin(check_sso(pg, accounts.company.as_ref(), redirect_uri));
    let mail = Box::pin(check_mail(pg, config.mail.as_ref()));
    let (sso, mail) = tokio::try_join!(sso, mail)?;
    let shared = diagnostics::shared_address(pg, SHARED_ADDRESS_ACCOUNTS_MIN).await?;
    Ok(web::Json(Integrations {
        sso,
        mail,
        shared_address: shared.filter(|address| Networks::private().contains(*address)),
    }))
}

async fn check_sso(pg: &Pg, oidc: Option<&Oidc>, redirect_uri: String) -> StoreResult<Option<SsoCheck>> {
    let Some(oidc) = oidc else { return Ok(None) };
    let error = match tokio::time::timeout(SSO_CHECK_TIMEOUT, oidc.check(redirect_uri.clone())).await {
        Ok(result) => result.err().map(|error| error.to_string()),
        Err(_) => Some("the provider responds too slowly".to_owned()),
    };
    let counts = sso::counts(pg).await?;
    Ok(Some(SsoCheck {
        issuer: oidc.config.issuer.clone(),
        redirect_uri,
        trusts_email: oidc.config.policy.trusts_email,
        error,
        unverified_accounts: counts.unverified,
        overage_accounts: counts.overage,
    }))
}

async fn check_mail(pg: &Pg, mailer: Option<&Mailer>) -> StoreResult<Option<MailCheck>> {
    let Some(mailer) = mailer else { return Ok(None) };
    let error = match mailer.connect(BRIEF_CONNECT_TIMEOUT).await {
        Ok(connection) => {
            connection.close().await;
            None
        }
        Err(error) => Some(error.reason),
    };
    let mail::Backlog { queued, failed, last_error } = mail::backlog(pg).await?;
    let server = format!("{}:{}", mailer.server.host, mailer.server.port);
    Ok(Some(MailCheck { server, from: mailer.from.email.to_string(), error, queued, failed, last_error }))
}

/// Send a test message
///
/// Makes one attempt, and reports why it failed.
#[utoipa::path(post, path = "/v1/mail:test", tag = "diagnostics", request_body = TestMail, security(("bearer" = [])),
    responses((status = 200, body = MailTest), (status = 404, description = "route-not-found, without `SMTP_URL`"),
        (status = 422, description = "invalid-value"), (status = 429, description = "rate-limited")))]
pub async fn test_mail(
    admin: Admin,
    body: Json<TestMail>,
    pg: Data<Pg>,
    limits: Data<Limits>,
    config: Data<Config>,
) -> Result<web::Json<MailTest>, ApiError> {
    let mailer = config.mail.as_ref().ok_or(ApiError::RouteNotFound)?;
    let email = Email::parse(&body.value.email)?;
    limits.take_for(CHECKS, &admin.by.user.to_string()).await?;
    audit::log(&**pg, &admin.by, "user.test_mail", ("user", admin.by.user), json!({})).await?;
    let sent = Box::pin(mailer.send_test(email.as_str())).await;
    Ok(web::Json(MailTest { error: sent.err().map(|error| error.reason) }))
}

/// Get the claims of your latest SSO sign-in
///
/// With the role and groups that followed from them. They are stored only for administrators.
#[utoipa::path(get, path = "/v1/auth/me/claims", tag = "auth", security(("bearer" = [])),
    responses((status = 200, body = SsoClaims), (status = 403, description = "forbidden")))]
pub async fn claims(admin: Admin, pg: Data<Pg>) -> Result<HttpResponse, ApiError> {
    let stored = sso::claims(&**pg, admin.by.user).await?;
    let claims = stored.as_deref().map(serde_json::from_str::<SsoClaims>).transpose().map_err(ApiError::internal)?;
    Ok(HttpResponse::Ok().insert_header((header::CACHE_CONTROL, "no-store")).json(claims.unwrap_or_default()))
}

/// Check your connection
///
/// Shows whether the proxies in front of control-api pass on your address and the site's URL.
#[utoipa::path(get, path = "/v1/site/connection", tag = "site", responses((status = 200, body = ClientConnection)))]
pub async fn connection(anyone: Anyone, req: HttpRequest, config: Data<Config>) -> HttpResponse {
    let first_hop = req.headers().get("x-forwarded-for").and_then(|value| value.to_str().ok()?.split(',').next());
    let untrusted_proxy =
        first_hop.and_then(|hop| kit::net::address_of(hop.trim())).is_some_and(|hop| hop != anyone.ip);
    let connection = ClientConnection { address: anyone.ip, untrusted_proxy, site_url: page_origin(&req, &config) };
    HttpResponse::Ok().insert_header((header::CACHE_CONTROL, "no-store")).json(connection)
}
