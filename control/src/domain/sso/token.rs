//! Checks of the claims that a provider has signed (OpenID Connect Core 1.0, sections 3.1.3.7 and 5.3.2).

use super::{Claims, GOOGLE, items, string, subject};
use serde_json::Value;

/// How far the provider's clock may be ahead. The nonce already shows that a token is fresh.
pub const CLOCK_SKEW_SECONDS_MAX: u32 = 300;
const EXPIRY_LEEWAY_SECONDS: f64 = 60.0;

#[derive(Debug, Clone, PartialEq, thiserror::Error)]
pub enum FailedCheck {
    #[error("its issuer (`iss`) is {0:.200}, not OIDC_ISSUER")]
    Issuer(String),
    #[error("its audience (`aud`) is {0:.200}, not OIDC_CLIENT_ID")]
    Audience(String),
    #[error("its authorized party (`azp`) is not OIDC_CLIENT_ID")]
    AuthorizedParty,
    #[error("its `{0}` claim is not a time")]
    Time(&'static str),
    #[error("it expired {0:.0} s ago (`exp`); compare the provider's clock with this server's")]
    Expired(f64),
    #[error("it is valid only in {0:.0} s (`nbf`); compare the provider's clock with this server's")]
    Early(f64),
    #[error("its nonce is missing, or belongs to another sign-in")]
    Nonce,
    #[error("it describes another subject (`sub`) than the ID token")]
    Subject,
}

/// Who must have issued a token, and for whom.
#[derive(Debug, Clone, Copy)]
pub struct Expected<'a> {
    pub issuer: &'a str,
    pub client_id: &'a str,
}

impl Expected<'_> {
    pub fn check_id_token(self, claims: &Claims, nonce: &str, now_unix: u64) -> Result<(), FailedCheck> {
        self.check_issuer(claims.get("iss").unwrap_or_default())?;
        let audience = claims.get("aud").unwrap_or_default();
        self.check_audience(audience)?;
        if items(audience).len() > 1 && string(claims, "azp").is_some_and(|party| party != self.client_id) {
            return Err(FailedCheck::AuthorizedParty);
        }
        let now = now_unix as f64;
        let overdue = now - seconds(claims, "exp")?.ok_or(FailedCheck::Time("exp"))?;
        if overdue >= EXPIRY_LEEWAY_SECONDS {
            return Err(FailedCheck::Expired(overdue));
        }
        let early = seconds(claims, "nbf")?.unwrap_or(now) - now;
        if early > f64::from(CLOCK_SKEW_SECONDS_MAX) {
            return Err(FailedCheck::Early(early));
        }
        if string(claims, "nonce") == Some(nonce) { Ok(()) } else { Err(FailedCheck::Nonce) }
    }

    /// Checks issuer and audience only if they are present, because not every provider includes them in userinfo.
    pub fn check_signed_userinfo(self, claims: &Claims) -> Result<(), FailedCheck> {
        claims.get("iss").map_or(Ok(()), |issuer| self.check_issuer(issuer))?;
        claims.get("aud").map_or(Ok(()), |audience| self.check_audience(audience))
    }

    /// Google sometimes omits the scheme.
    fn check_issuer(self, issuer: &Value) -> Result<(), FailedCheck> {
        let matches = issuer == self.issuer || self.issuer == GOOGLE && issuer == "accounts.google.com";
        if matches { Ok(()) } else { Err(FailedCheck::Issuer(issuer.to_string())) }
    }

    fn check_audience(self, audience: &Value) -> Result<(), FailedCheck> {
        let matches = items(audience).iter().any(|name| name == self.client_id);
        if matches { Ok(()) } else { Err(FailedCheck::Audience(audience.to_string())) }
    }
}

pub fn check_subject(id_token: &Claims, userinfo: &Claims) -> Result<(), FailedCheck> {
    if subject(id_token) == subject(userinfo) { Ok(()) } else { Err(FailedCheck::Subject) }
}

/// Some providers quote their numbers.
fn seconds(claims: &Claims, name: &'static str) -> Result<Option<f64>, FailedCheck> {
    let Some(value) = claims.get(name).filter(|value| !value.is_null()) else { return Ok(None) };
    let seconds = value.as_f64().or_else(|| value.as_str()?.parse::<u32>().ok().map(f64::from));
    seconds.map(Some).ok_or(FailedCheck::Time(name))
}
