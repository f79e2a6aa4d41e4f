//! SSO by OpenID Connect's authorization code flow with PKCE.

mod client;

pub use client::ProviderError;

use crate::{
    config::OidcConfig,
    domain::sso::{
        self, Claims, Identity, Refusal,
        token::{self, CLOCK_SKEW_SECONDS_MAX, Expected, FailedCheck},
    },
    error::ApiError,
    secrets::seal::Sealer,
};
use aws_lc_rs::digest::{SHA256, digest};
use client::{Client, Metadata, Userinfo, invalid};
use data_encoding::BASE64URL_NOPAD;
use kit::{clock, jwks::SignatureError};
use serde::{Deserialize, Serialize};
use url::Url;

/// How long a user has to sign in at the provider, in seconds.
pub const FLOW_SECONDS: u64 = 600;
const RANDOM_LETTERS: usize = 43;
/// The purpose that a flow's seal is bound to.
const PURPOSE: &str = "company login";
const ID_TOKEN: &str = "ID token";
const USERINFO: &str = "userinfo";

/// Why a sign-in failed.
#[derive(Debug, thiserror::Error)]
pub enum OidcError {
    #[error(
        "no cookie matches the `state`: the sign-in took too long, or began in another browser or at another host than SITE_URL"
    )]
    Flow,
    #[error("the provider returned the error {code}: {description}")]
    Authorization { code: String, description: String },
    #[error("the provider returned neither a code nor an error")]
    NoCode,
    #[error(transparent)]
    Provider(#[from] ProviderError),
    #[error("the provider's {0} is not valid: {1}")]
    Signature(&'static str, SignatureError),
    #[error("the provider's {0} is not valid: {1}")]
    Check(&'static str, FailedCheck),
    #[error(
        "the ID token lacks the email, its verification (see OIDC_TRUST_EMAIL) or the groups that a setting needs, and {0}"
    )]
    Incomplete(ProviderError),
    #[error("the provider's clock is {0} s ahead of this server's")]
    Clock(i64),
    #[error(transparent)]
    Refused(#[from] Refusal),
}

impl From<OidcError> for ApiError {
    fn from(error: OidcError) -> Self {
        match &error {
            OidcError::Refused(Refusal::Unverified) => Self::EmailUnverified,
            OidcError::Refused(Refusal::Domain | Refusal::Group) => Self::SsoNotAllowed(error.into()),
            OidcError::Authorization { code, .. } if code == "access_denied" => Self::SsoNotAllowed(error.into()),
            OidcError::Refused(Refusal::GroupsOverage) => Self::SsoGroupsOverage,
            OidcError::Refused(Refusal::MissingClaim(_))
            | OidcError::Flow
            | OidcError::Authorization { .. }
            | OidcError::NoCode
            | OidcError::Provider(_)
            | OidcError::Signature(..)
            | OidcError::Check(..)
            | OidcError::Incomplete(_)
            | OidcError::Clock(_) => Self::CompanyLogin(error.into()),
        }
    }
}

/// The state that the browser holds, sealed, while it is at the provider.
#[derive(Serialize, Deserialize)]
pub struct Flow {
    pub state: String,
    pub nonce: String,
    verifier: String,
    redirect: String,
    /// The page to come back to.
    pub to: String,
    until: u64,
}

proto::debug_fields!(Flow { until });

impl Flow {
    /// `redirect` is our callback URL.
    pub fn new(redirect: String, to: String) -> Self {
        let random = || kit::random::letters(RANDOM_LETTERS);
        let until = clock::unix().saturating_add(FLOW_SECONDS);
        Self { state: random(), nonce: random(), verifier: random(), redirect, to, until }
    }

    pub fn seal(&self, sealer: &Sealer) -> Result<String, ApiError> {
        let json = serde_json::to_vec(self).map_err(ApiError::internal)?;
        Ok(BASE64URL_NOPAD.encode(&sealer.seal(PURPOSE, &json).map_err(ApiError::internal)?))
    }

    /// `None` if it has expired or was not sealed here.
    pub fn open(sealer: &Sealer, sealed: &str) -> Option<Self> {
        let opened = sealer.open(PURPOSE, &BASE64URL_NOPAD.decode(sealed.as_bytes()).ok()?).ok()?;
        serde_json::from_slice::<Self>(&opened.plain).ok().filter(|flow| flow.until >= clock::unix())
    }

    fn grant<'a>(&'a self, code: &'a str) -> [(&'a str, &'a str); 3] {
        [("code", code), ("redirect_uri", &self.redirect), ("code_verifier", &self.verifier)]
    }
}

#[derive(Debug)]
pub struct Oidc {
    pub config: OidcConfig,
    client: Client,
}

impl Oidc {
    pub fn new(config: OidcConfig) -> Result<Self, reqwest::Error> {
        Ok(Self { client: Client::new(&config)?, config })
    }

    /// Returns the authorization URL. With `reauthenticate`, the provider is asked not to reuse its own session.
    pub async fn begin(&self, flow: &Flow, reauthenticate: bool) -> Result<Url, OidcError> {
        let provider = self.client.provider().await?;
        let challenge = BASE64URL_NOPAD.encode(digest(&SHA256, flow.verifier.as_bytes()).as_ref());
        let url = Url::parse(&provider.metadata.authorization_endpoint);
        let mut url = url.map_err(|error| invalid(client::DISCOVERY, error))?;
        url.query_pairs_mut()
            .append_pair("response_type", "code")
            .append_pair("client_id", &self.config.client_id)
            .append_pair("redirect_uri", &flow.redirect)
            .append_pair("scope", &self.config.scopes)
            .append_pair("state", &flow.state)
            .append_pair("nonce", &flow.nonce)
            .append_pair("code_challenge", &challenge)
            .append_pair("code_challenge_method", "S256")
            .extend_pairs(reauthenticate.then(|| ("prompt", prompt(&provider.metadata))));
        Ok(url)
    }

    /// Exchanges an authorization code for an identity.
    pub async fn finish(&self, flow: &Flow, code: &str) -> Result<Identity, OidcError> {
        let provider = self.client.provider().await?;
        let tokens = self.client.redeem(&provider.metadata, &flow.grant(code)).await?;
        let mut claims = self.signed_claims(ID_TOKEN, &tokens.id_token).await?;
        let expected = Expected { issuer: &provider.metadata.issuer, client_id: &self.config.client_id };
        expected
            .check_id_token(&claims, &flow.nonce, clock::unix())
            .map_err(|check| OidcError::Check(ID_TOKEN, check))?;
        let policy = &self.config.policy;
        let mut is_email_provisional = false;
        if let Some(url) = &provider.metadata.userinfo_endpoint
            && policy.needs_userinfo(&claims)
        {
            match self.client.userinfo(url, &tokens).await {
                Ok(userinfo) => self.merge(&mut claims, userinfo, expected).await?,
                Err(error) if policy.depends_on_userinfo(&claims) => return Err(OidcError::Incomplete(error)),
                Err(error) => {
                    tracing::info!(%error, "an SSO sign-in uses only its ID token");
                    // AD FS refuses every request for userinfo.
                    let is_refused =
                        matches!(error, ProviderError::Status { status, .. } if matches!(status.as_u16(), 401 | 403));
                    is_email_provisional = !is_refused && !claims.contains_key("email");
                }
            }
        }
        Ok(Identity { is_email_provisional, ..policy.identify(&self.config.issuer, &claims)? })
    }

    async fn merge(&self, claims: &mut Claims, userinfo: Userinfo, expected: Expected<'_>) -> Result<(), OidcError> {
        let failed = |check| OidcError::Check(USERINFO, check);
        let userinfo = match userinfo {
            Userinfo::Plain(userinfo) => userinfo,
            Userinfo::Signed(token) => {
                let userinfo = self.signed_claims(USERINFO, &token).await?;
                expected.check_signed_userinfo(&userinfo).map_err(failed)?;
                userinfo
            }
        };
        token::check_subject(claims, &userinfo).map_err(failed)?;
        sso::merge(claims, userinfo);
        Ok(())
    }

    /// Verifies a JWT, and reloads the provider's keys if its key is unknown or its signature is wrong: a new key may
    /// reuse an old one's id.
    ///
    /// Reloading needs no rate limit of its own, because the token came from the provider.
    async fn signed_claims(&self, what: &'static str, token: &str) -> Result<Claims, OidcError> {
        let mut claims = self.client.provider().await?.keys.signed_claims(token);
        if matches!(claims, Err(SignatureError::UnknownKey | SignatureError::Wrong)) {
            claims = self.client.reload().await?.keys.signed_claims(token);
        }
        claims.map_err(|error| OidcError::Signature(what, error))
    }

    /// Tests the SSO settings without a user's sign-in, for diagnostics.
    ///
    /// A made-up code tests the client secret, because most providers check that before they refuse an unknown code.
    pub async fn check(&self, redirect: String) -> Result<(), OidcError> {
        let provider = self.client.reload().await?;
        if provider.keys.is_empty() {
            return Err(
                invalid(client::KEYS, "it has no public key, as with HS256; give the provider a signing key").into()
            );
        }
        if provider.clock_ahead_seconds > i64::from(CLOCK_SKEW_SECONDS_MAX) {
            return Err(OidcError::Clock(provider.clock_ahead_seconds));
        }
        let flow = Flow::new(redirect, String::new());
        match self.client.redeem(&provider.metadata, &flow.grant("keystone-doctor")).await {
            Ok(_) => Ok(()),
            // The provider refuses the made-up code. A refused secret is `ProviderError::Credentials` instead.
            Err(ProviderError::Status { status, code, .. })
                if !code.is_empty() || matches!(status.as_u16(), 400 | 403) =>
            {
                Ok(())
            }
            Err(error) => Err(error.into()),
        }
    }
}

/// Many providers refuse `select_account`, so it is only for Google and others that do not support `login`.
fn prompt(metadata: &Metadata) -> &'static str {
    let offers = |name: &str| metadata.prompt_values_supported.iter().flatten().any(|value| value == name);
    if metadata.issuer == sso::GOOGLE || offers("select_account") && !offers("login") {
        "select_account"
    } else {
        "login"
    }
}
