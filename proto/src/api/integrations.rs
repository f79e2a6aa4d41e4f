//! Checks of the SSO provider, the mail server and the reverse proxy.

use super::UserRole;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use std::net::IpAddr;

/// `GET /v1/diagnostics/integrations`.
#[derive(Debug, Clone, Default, Serialize, Deserialize, utoipa::ToSchema)]
pub struct Integrations {
    /// Absent without `OIDC_ISSUER`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sso: Option<SsoCheck>,
    /// Absent without `SMTP_URL`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mail: Option<MailCheck>,
    /// A private address from which all recent sign-ins of several accounts came. It is probably a proxy's.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>)]
    pub shared_address: Option<IpAddr>,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize, utoipa::ToSchema)]
pub struct SsoCheck {
    pub issuer: String,
    /// It must be registered at the provider.
    pub redirect_uri: String,
    /// `OIDC_TRUST_EMAIL`.
    pub trusts_email: bool,
    /// What is wrong with the provider's metadata, keys or clock, or with the client secret.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
    /// Accounts whose email the provider has not verified.
    pub unverified_accounts: u64,
    /// Accounts with more groups than the provider sends.
    pub overage_accounts: u64,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize, utoipa::ToSchema)]
pub struct MailCheck {
    /// Host and port.
    pub server: String,
    pub from: String,
    /// Why connecting or logging in failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
    /// Messages that wait to be sent.
    pub queued: u64,
    /// Messages that the server refused, and whose link is still valid.
    pub failed: u64,
    /// The failure of the newest message that has one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_error: Option<String>,
}

/// `GET /v1/site/connection`: a request as control-api sees it behind proxies.
#[derive(Debug, Clone, Serialize, Deserialize, utoipa::ToSchema)]
pub struct ClientConnection {
    /// The address that rate limits and the audit log use.
    #[schema(value_type = String)]
    pub address: IpAddr,
    /// That address forwarded the request for another, but is not in `TRUSTED_PROXIES`.
    pub untrusted_proxy: bool,
    /// The origin of links to the web UI.
    pub site_url: String,
}

/// `GET /v1/auth/me/claims`.
#[derive(Debug, Clone, Default, Serialize, Deserialize, utoipa::ToSchema)]
pub struct SsoClaims {
    /// From the ID token and userinfo. Empty if the account has not signed in by SSO as an administrator.
    #[schema(value_type = Object)]
    pub claims: Map<String, Value>,
    /// Whether the email counts as verified.
    pub email_verified: bool,
    /// The role that the groups give. Absent without `OIDC_ADMIN_GROUP`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub role: Option<UserRole>,
    /// The names that audiences match.
    pub groups: Vec<String>,
}

/// `POST /v1/mail:test`.
#[derive(Debug, Clone, Default, Serialize, Deserialize, utoipa::ToSchema)]
#[serde(deny_unknown_fields)]
pub struct TestMail {
    /// The recipient.
    pub email: String,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize, utoipa::ToSchema)]
pub struct MailTest {
    /// Absent if the mail server accepted the message.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
}
