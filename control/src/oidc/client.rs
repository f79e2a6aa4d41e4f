//! Requests to the provider: metadata, keys, tokens and userinfo.

use crate::{
    config::OidcConfig,
    domain::{sso::Claims, text::excerpt},
};
use actix_web::http::header::HttpDate;
use kit::jwks::IssuerKeys;
use parking_lot::Mutex;
use reqwest::{RequestBuilder, StatusCode, header, redirect};
use secrecy::{ExposeSecret as _, SecretString};
use serde::Deserialize;
use serde_json::Value;
use std::{
    sync::Arc,
    time::{Duration, Instant, SystemTime},
};
use time::OffsetDateTime;
use url::form_urlencoded;

/// The time and size limits for a response from the provider.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);
const RESPONSE_BYTES_MAX: usize = 1024 * 1024;
const REDIRECTS_MAX: usize = 5;
/// How long metadata and keys are cached.
const METADATA_TTL: Duration = Duration::from_secs(3_600);

#[derive(Debug, thiserror::Error)]
pub enum ProviderError {
    #[error(
        "the provider's {endpoint} is unreachable: {cause}; check HTTPS_PROXY, and that the system trusts its certificate"
    )]
    Unreachable { endpoint: &'static str, cause: String },
    /// Only OAuth's error code is kept, because the rest of a response may repeat a secret.
    #[error("the provider's {endpoint} responded with status {status} {code}")]
    Status { endpoint: &'static str, status: StatusCode, code: String },
    #[error("the provider's {endpoint} is not usable: {why}")]
    Invalid { endpoint: &'static str, why: String },
    #[error(
        "the provider refuses OIDC_CLIENT_ID or OIDC_CLIENT_SECRET, which may have expired: status {status} {code}"
    )]
    Credentials { status: StatusCode, code: String },
}

pub(super) const DISCOVERY: &str = "discovery document";
pub(super) const KEYS: &str = "key set";
const TOKEN: &str = "token endpoint";
const USERINFO: &str = "userinfo endpoint";

pub(super) fn invalid(endpoint: &'static str, why: impl std::fmt::Display) -> ProviderError {
    ProviderError::Invalid { endpoint, why: excerpt(&why.to_string()) }
}

#[derive(Debug, Deserialize)]
pub(super) struct Metadata {
    pub issuer: String,
    pub authorization_endpoint: String,
    token_endpoint: String,
    pub userinfo_endpoint: Option<String>,
    jwks_uri: String,
    token_endpoint_auth_methods_supported: Option<Vec<String>>,
    pub prompt_values_supported: Option<Vec<String>>,
}

#[derive(Debug)]
pub(super) struct Provider {
    pub metadata: Metadata,
    pub keys: IssuerKeys,
    /// How far the provider's clock is ahead, by the `Date` header of its metadata. A cached response looks old, so
    /// only a positive value is meaningful.
    pub clock_ahead_seconds: i64,
    read_at: Instant,
}

#[derive(Deserialize)]
pub(super) struct Tokens {
    pub id_token: String,
    pub access_token: Option<String>,
}

pub(super) enum Userinfo {
    Plain(Claims),
    Signed(String),
}

/// How the client secret is sent.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Authentication {
    /// Form-encoded first, as RFC 6749 section 2.3.1 requires.
    Basic,
    Post,
    /// For providers that do not decode it.
    UnencodedBasic,
}

#[derive(Debug)]
pub(super) struct Client {
    issuer: String,
    id: String,
    secret: SecretString,
    http: reqwest::Client,
    provider: Mutex<Option<Arc<Provider>>>,
    /// The method that the provider last accepted.
    accepted: Mutex<Option<Authentication>>,
}

fn form_encoded(text: &str) -> String {
    form_urlencoded::byte_serialize(text.as_bytes()).collect()
}

impl Client {
    pub(super) fn new(config: &OidcConfig) -> Result<Self, reqwest::Error> {
        let within_origin = redirect::Policy::custom(|attempt| {
            let stays = attempt.previous().iter().all(|url| url.origin() == attempt.url().origin());
            if stays && attempt.previous().len() <= REDIRECTS_MAX { attempt.follow() } else { attempt.stop() }
        });
        // Web application firewalls refuse requests without a user agent.
        let http = reqwest::Client::builder().user_agent(format!("Keystone/{}", kit::VERSION));
        Ok(Self {
            issuer: config.issuer.trim_end_matches('/').to_owned(),
            id: config.client_id.clone(),
            secret: config.client_secret.clone(),
            http: http.timeout(RESPONSE_TIMEOUT).redirect(within_origin).build()?,
            provider: Mutex::default(),
            accepted: Mutex::default(),
        })
    }

    pub(super) async fn provider(&self) -> Result<Arc<Provider>, ProviderError> {
        let known = self.provider.lock().clone();
        match known.filter(|known| known.read_at.elapsed() < METADATA_TTL) {
            Some(known) => Ok(known),
            None => self.reload().await,
        }
    }

    pub(super) async fn reload(&self) -> Result<Arc<Provider>, ProviderError> {
        let response =
            fetch(DISCOVERY, self.http.get(format!("{}/.well-known/openid-configuration", self.issuer))).await?;
        let clock_ahead_seconds = response.date.map_or(0, |date| (date - crate::clock::now()).whole_seconds());
        let metadata: Metadata = serde_json::from_str(&response.body).map_err(|error| invalid(DISCOVERY, error))?;
        // Auth0's issuer ends with a slash, which its dashboard does not show.
        if metadata.issuer.trim_end_matches('/') != self.issuer {
            return Err(invalid(DISCOVERY, format!("its issuer is {}, not OIDC_ISSUER", metadata.issuer)));
        }
        let keys = match fetch(KEYS, self.http.get(&metadata.jwks_uri)).await?.body.as_str() {
            // A provider that signs with the client secret. Its token will name the algorithm.
            "{}" => IssuerKeys::default(),
            body => IssuerKeys::read(body.as_bytes()).map_err(|error| invalid(KEYS, error))?,
        };
        let provider = Arc::new(Provider { metadata, keys, clock_ahead_seconds, read_at: Instant::now() });
        *self.provider.lock() = Some(Arc::clone(&provider));
        Ok(provider)
    }

    /// The method to try first, and the others. Metadata lists what the provider can do, but not what this client is registered for.
    fn methods(&self, metadata: &Metadata) -> (Authentication, Vec<Authentication>) {
        let listed = metadata.token_endpoint_auth_methods_supported.as_deref().unwrap_or_default();
        let offers = |name: &str| listed.is_empty() || listed.iter().any(|method| method == name);
        if !offers("client_secret_basic") {
            return (Authentication::Post, Vec::new());
        }
        let has_symbols =
            [self.id.as_str(), self.secret.expose_secret()].iter().any(|text| form_encoded(text) != *text);
        let mut others = vec![Authentication::Basic];
        if offers("client_secret_post") {
            others.push(Authentication::Post);
        }
        if has_symbols {
            others.push(Authentication::UnencodedBasic);
        }
        let first = self.accepted.lock().unwrap_or(Authentication::Basic);
        others.retain(|method| *method != first);
        (first, others)
    }

    /// Redeems an authorization code, whose parameters are `grant`.
    pub(super) async fn redeem(&self, metadata: &Metadata, grant: &[(&str, &str)]) -> Result<Tokens, ProviderError> {
        let (first, others) = self.methods(metadata);
        let mut result = self.redeem_with(first, metadata, grant).await;
        for method in others {
            let may_be_the_method = matches!(&result, Err(ProviderError::Credentials { .. }))
                || matches!(&result, Err(ProviderError::Status { status, code, .. })
                    if matches!(status.as_u16(), 400 | 403) && !is_about_code(code));
            if !may_be_the_method {
                break;
            }
            result = self.redeem_with(method, metadata, grant).await;
            // The refused attempt may have used the code up. Then the next sign-in succeeds.
            if result.is_ok() || matches!(&result, Err(ProviderError::Status { code, .. }) if is_about_code(code)) {
                tracing::info!(?method, "the SSO provider takes the client secret by another method");
                *self.accepted.lock() = Some(method);
            }
        }
        result
    }

    async fn redeem_with(
        &self,
        method: Authentication,
        metadata: &Metadata,
        grant: &[(&str, &str)],
    ) -> Result<Tokens, ProviderError> {
        let secret = self.secret.expose_secret();
        let mut form = [&[("grant_type", "authorization_code")], grant].concat();
        let mut request = self.http.post(&metadata.token_endpoint).header(header::ACCEPT, "application/json");
        match method {
            Authentication::Basic => request = request.basic_auth(form_encoded(&self.id), Some(form_encoded(secret))),
            Authentication::UnencodedBasic => request = request.basic_auth(&self.id, Some(secret)),
            Authentication::Post => form.extend([("client_id", self.id.as_str()), ("client_secret", secret)]),
        }
        let body = form_urlencoded::Serializer::new(String::new()).extend_pairs(form).finish();
        match fetch(TOKEN, request.header(header::CONTENT_TYPE, "application/x-www-form-urlencoded").body(body)).await {
            Ok(response) => serde_json::from_str(&response.body)
                .map_err(|_| invalid(TOKEN, "it sent no `id_token`; allow this client the scope `openid`")),
            Err(ProviderError::Status { status, code, .. })
                if code.ends_with("_client") || status == StatusCode::UNAUTHORIZED && !is_about_code(&code) =>
            {
                Err(ProviderError::Credentials { status, code })
            }
            Err(error) => Err(error),
        }
    }

    pub(super) async fn userinfo(&self, url: &str, tokens: &Tokens) -> Result<Userinfo, ProviderError> {
        let token = tokens.access_token.as_ref().ok_or_else(|| invalid(USERINFO, "there is no access token"))?;
        let body = fetch(USERINFO, self.http.get(url).bearer_auth(token)).await?.body;
        // Providers use many content types here, but every JWT starts with a base64url-encoded brace.
        if body.starts_with("ey") || body.starts_with("ew") {
            return Ok(Userinfo::Signed(body));
        }
        let claims = serde_json::from_str::<Claims>(&body).ok().filter(|claims| claims.contains_key("sub"));
        claims.map(Userinfo::Plain).ok_or_else(|| invalid(USERINFO, "it sent neither a JWT nor JSON with `sub`"))
    }
}

fn is_about_code(error: &str) -> bool {
    matches!(error, "invalid_grant" | "invalid_code")
}

struct Response {
    body: String,
    date: Option<OffsetDateTime>,
}

async fn fetch(endpoint: &'static str, request: RequestBuilder) -> Result<Response, ProviderError> {
    let failed = |error: reqwest::Error| ProviderError::Unreachable {
        endpoint,
        cause: kit::telemetry::chain(&error.without_url()),
    };
    let mut response = request.send().await.map_err(failed)?;
    let status = response.status();
    if status.is_redirection() {
        return Err(invalid(endpoint, "it redirects to another origin, or in a loop"));
    }
    let mut body = Vec::new();
    while let Some(piece) = response.chunk().await.map_err(failed)? {
        if body.len() + piece.len() > RESPONSE_BYTES_MAX {
            return Err(invalid(endpoint, "its response is larger than 1 MiB"));
        }
        body.extend_from_slice(&piece);
    }
    // Some providers report an error with status 200.
    let code = serde_json::from_slice::<Value>(&body).ok().and_then(|body| body.get("error")?.as_str().map(excerpt));
    let code = code.unwrap_or_default();
    if !status.is_success() || !code.is_empty() {
        return Err(ProviderError::Status { endpoint, status, code });
    }
    let body = str::from_utf8(&body).map_err(|error| invalid(endpoint, error))?;
    let date = response.headers().get(header::DATE).and_then(|date| date.to_str().ok()?.parse::<HttpDate>().ok());
    Ok(Response {
        body: body.trim_start_matches('\u{feff}').trim().to_owned(),
        date: date.map(|date| SystemTime::from(date).into()),
    })
}
