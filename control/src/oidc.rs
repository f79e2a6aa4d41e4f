//! SSO by OpenID Connect's authorization code flow with PKCE.

use crate::{
    config::OidcConfig,
    domain::sso::{self, Claims, Identity, Refusal},
    error::ApiError,
    secrets::seal::Sealer,
};
use aws_lc_rs::digest::{SHA256, digest};
use data_encoding::BASE64URL_NOPAD;
use kit::{clock, jwks::IssuerKeys, token::TokenError};
use parking_lot::Mutex;
use reqwest::Response;
use secrecy::ExposeSecret as _;
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use std::{
    sync::Arc,
    time::{Duration, Instant},
};
use url::Url;

/// The time and size limits for a response from the provider.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);
const RESPONSE_BYTES_MAX: usize = 1024 * 1024;
/// How long its metadata and keys are cached. An unknown key causes an earlier refresh.
const METADATA_TTL: Duration = Duration::from_secs(3_600);
const KEY_REFRESH_INTERVAL: Duration = Duration::from_secs(10);
/// How long a user has to sign in at the provider, in seconds.
pub const FLOW_SECONDS: u64 = 600;
const RANDOM_LETTERS: usize = 43;
/// The purpose that a flow's seal is bound to.
const PURPOSE: &str = "company login";

/// Why a sign-in failed.
#[derive(Debug, thiserror::Error)]
pub enum OidcError {
    /// The flow has expired, belongs to another browser, or was not issued here.
    #[error("the sign-in took too long or began in another window")]
    Flow,
    #[error("the provider is unreachable or sent an invalid response: {0}")]
    Provider(String),
    #[error("the provider's token is not valid: {0}")]
    Token(#[from] TokenError),
    #[error(transparent)]
    Refused(#[from] Refusal),
}

impl From<OidcError> for ApiError {
    fn from(error: OidcError) -> Self {
        match error {
            OidcError::Refused(Refusal::Unverified) => Self::EmailUnverified,
            OidcError::Refused(Refusal::Domain | Refusal::Group) => Self::SsoNotAllowed(error.into()),
            OidcError::Refused(Refusal::GroupsOverage) => Self::SsoGroupsOverage,
            OidcError::Refused(Refusal::MissingClaim(_))
            | OidcError::Flow
            | OidcError::Provider(_)
            | OidcError::Token(_) => Self::CompanyLogin(error.into()),
        }
    }
}

/// The sealed state that the browser holds while it is at the provider.
#[derive(Debug, Serialize, Deserialize)]
struct Flow {
    state: String,
    nonce: String,
    verifier: String,
    redirect: String,
    /// The page to come back to.
    to: String,
    until: u64,
}

#[derive(Debug, Clone, Deserialize)]
struct Description {
    issuer: String,
    authorization_endpoint: String,
    token_endpoint: String,
    userinfo_endpoint: Option<String>,
    jwks_uri: String,
    #[serde(default)]
    token_endpoint_auth_methods_supported: Vec<String>,
}

#[derive(Debug, Clone)]
struct Provider {
    description: Description,
    keys: IssuerKeys,
    read_at: Instant,
}

#[derive(Deserialize)]
struct Tokens {
    id_token: String,
    access_token: String,
}

#[derive(Debug)]
pub struct Oidc {
    config: OidcConfig,
    http: reqwest::Client,
    provider: Mutex<Option<Arc<Provider>>>,
}

impl Oidc {
    pub fn new(config: OidcConfig) -> Result<Self, reqwest::Error> {
        let http = reqwest::Client::builder().timeout(RESPONSE_TIMEOUT).redirect(reqwest::redirect::Policy::none());
        Ok(Self { config, http: http.build()?, provider: Mutex::default() })
    }

    /// Returns the authorization URL and the sealed flow for the browser's cookie. `redirect` is our callback URL.
    pub async fn begin(&self, sealer: &Sealer, redirect: String, to: String) -> Result<(Url, String), OidcError> {
        let provider = self.provider(METADATA_TTL).await?;
        let random = || kit::random::letters(RANDOM_LETTERS);
        let until = clock::unix().saturating_add(FLOW_SECONDS);
        let flow = Flow { state: random(), nonce: random(), verifier: random(), redirect, to, until };
        let challenge = BASE64URL_NOPAD.encode(digest(&SHA256, flow.verifier.as_bytes()).as_ref());
        let url = Url::parse(&provider.description.authorization_endpoint);
        let mut url = url.map_err(|error| OidcError::Provider(error.to_string()))?;
        url.query_pairs_mut()
            .append_pair("response_type", "code")
            .append_pair("client_id", &self.config.client_id)
            .append_pair("redirect_uri", &flow.redirect)
            .append_pair("scope", &self.config.scopes)
            .append_pair("state", &flow.state)
            .append_pair("nonce", &flow.nonce)
            .append_pair("code_challenge", &challenge)
            .append_pair("code_challenge_method", "S256");
        let json = serde_json::to_vec(&flow).map_err(|error| OidcError::Provider(error.to_string()))?;
        let sealed = sealer.seal(PURPOSE, &json).map_err(|_| OidcError::Flow)?;
        Ok((url, BASE64URL_NOPAD.encode(&sealed)))
    }

    /// Exchanges an authorization code. Returns the identity and the path to return to.
    pub async fn finish(
        &self,
        sealer: &Sealer,
        kept: &str,
        state: &str,
        code: &str,
    ) -> Result<(Identity, String), OidcError> {
        let sealed = BASE64URL_NOPAD.decode(kept.as_bytes()).map_err(|_| OidcError::Flow)?;
        let opened = sealer.open(PURPOSE, &sealed).map_err(|_| OidcError::Flow)?;
        let flow: Flow = serde_json::from_slice(&opened.plain).map_err(|_| OidcError::Flow)?;
        if flow.state != state || flow.until < clock::unix() {
            return Err(OidcError::Flow);
        }
        let provider = self.provider(METADATA_TTL).await?;
        let tokens = self.exchange(&provider.description, &flow, code).await?;
        let mut claims = self.claims(Arc::clone(&provider), &tokens.id_token).await?;
        if claims.get("nonce").is_none_or(|nonce| *nonce != flow.nonce) {
            return Err(OidcError::Flow);
        }
        let policy = &self.config.policy;
        if let Some(endpoint) = &provider.description.userinfo_endpoint
            && policy.needs_userinfo(&claims)
        {
            let userinfo: Claims =
                answer(self.http.get(endpoint).bearer_auth(&tokens.access_token).send().await).await?;
            if userinfo.get("sub") != claims.get("sub") {
                return Err(OidcError::Provider("userinfo describes another subject".to_owned()));
            }
            sso::merge(&mut claims, userinfo);
        }
        Ok((policy.identify(&self.config.issuer, &claims)?, flow.to))
    }

    async fn exchange(&self, at: &Description, flow: &Flow, code: &str) -> Result<Tokens, OidcError> {
        let (id, secret) = (&self.config.client_id, self.config.client_secret.expose_secret());
        let mut form = vec![
            ("grant_type", "authorization_code"),
            ("code", code),
            ("redirect_uri", &flow.redirect),
            ("code_verifier", &flow.verifier),
        ];
        let methods = &at.token_endpoint_auth_methods_supported;
        let by_header = methods.is_empty() || methods.iter().any(|method| method == "client_secret_basic");
        let mut request = self.http.post(&at.token_endpoint);
        if by_header {
            // RFC 6749 section 2.3.1: both are form-encoded first.
            let encoded = |text: &str| url::form_urlencoded::byte_serialize(text.as_bytes()).collect::<String>();
            request = request.basic_auth(encoded(id), Some(encoded(secret)));
        } else {
            form.extend([("client_id", id.as_str()), ("client_secret", secret)]);
        }
        let body = url::form_urlencoded::Serializer::new(String::new()).extend_pairs(form).finish();
        let request = request.header("content-type", "application/x-www-form-urlencoded").body(body);
        answer(request.send().await).await
    }

    /// Verifies an ID token and returns its claims. An unknown key refreshes the provider's keys.
    async fn claims(&self, provider: Arc<Provider>, token: &str) -> Result<Claims, OidcError> {
        let check = |provider: &Provider| {
            provider.keys.verify(token, &provider.description.issuer, &self.config.client_id, clock::unix())
        };
        match check(&provider) {
            Err(TokenError::UnknownKey) => Ok(check(&*self.provider(KEY_REFRESH_INTERVAL).await?)?),
            checked => Ok(checked?),
        }
    }

    /// The provider's metadata and keys, fetched at most `age` ago.
    async fn provider(&self, age: Duration) -> Result<Arc<Provider>, OidcError> {
        let known = self.provider.lock().clone();
        if let Some(known) = known.filter(|known| known.read_at.elapsed() < age) {
            return Ok(known);
        }
        let issuer = &self.config.issuer;
        let at = format!("{}/.well-known/openid-configuration", issuer.trim_end_matches('/'));
        let description: Description = answer(self.http.get(at).send().await).await?;
        // Auth0's issuer ends with a slash, which its dashboard does not show.
        if description.issuer.trim_end_matches('/') != issuer.trim_end_matches('/') {
            return Err(OidcError::Provider(format!("it reports a different issuer: {}", description.issuer)));
        }
        let keys: serde_json::Value = answer(self.http.get(&description.jwks_uri).send().await).await?;
        let keys = IssuerKeys::read(keys.to_string().as_bytes()).map_err(|e| OidcError::Provider(e.to_string()))?;
        let provider = Arc::new(Provider { description, keys, read_at: Instant::now() });
        *self.provider.lock() = Some(provider.clone());
        Ok(provider)
    }
}

async fn answer<T: DeserializeOwned>(answer: reqwest::Result<Response>) -> Result<T, OidcError> {
    let failed = |error: reqwest::Error| OidcError::Provider(kit::telemetry::chain(&error.without_url()).to_string());
    let mut answer = answer.map_err(failed)?;
    let status = answer.status();
    let mut body = Vec::new();
    while let Some(piece) = answer.chunk().await.map_err(failed)? {
        if body.len() + piece.len() > RESPONSE_BYTES_MAX {
            return Err(OidcError::Provider("the response is too large".to_owned()));
        }
        body.extend_from_slice(&piece);
    }
    if !status.is_success() {
        // Keep only the error code, such as `invalid_client`; the rest may contain secrets.
        let why = serde_json::from_slice::<serde_json::Value>(&body).ok();
        let why = why.and_then(|why| why.get("error")?.as_str().map(str::to_owned)).unwrap_or_default();
        return Err(OidcError::Provider(format!("status {status} {why}")));
    }
    serde_json::from_slice(&body).map_err(|error| OidcError::Provider(error.to_string()))
}
