//! Who may sign in by SSO, decided from the provider's claims.

use super::{
    account::{DISPLAY_NAME_CHARS_MAX, Email},
    settings, text,
};
use serde_json::{Map, Value};

/// The claims of an ID token or a userinfo response.
pub type Claims = Map<String, Value>;

const GOOGLE: &str = "https://accounts.google.com";
/// Issuers at which anyone can open an account. The Microsoft tenant is that of personal accounts.
const PUBLIC_ISSUERS: [&str; 7] = [
    GOOGLE,
    "https://login.microsoftonline.com/9188040d-6c67-4c5b-b112-36a304b66dad/v2.0",
    "https://appleid.apple.com",
    "https://gitlab.com",
    "https://id.twitch.tv/oauth2",
    "https://slack.com",
    "https://www.linkedin.com/oauth",
];

#[derive(Debug, Clone, Default)]
pub struct Policy {
    /// Lower case; empty allows every domain.
    pub allowed_domains: Vec<String>,
    pub required_group: Option<String>,
    pub admin_group: Option<String>,
    /// A claim's name, or a dotted path such as `realm_access.roles`.
    pub groups_claim: String,
    /// The operator has asked the provider for groups, so they are looked for in userinfo too.
    pub expects_groups: bool,
    /// New accounts can only watch.
    pub watch_only: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Identity {
    /// Without a trailing slash.
    pub issuer: String,
    pub subject: String,
    pub email: Email,
    pub email_verified: bool,
    pub name: Option<String>,
    /// `None` when groups do not decide roles.
    pub admin: Option<bool>,
    /// The issuer, domain or group shows membership of the organisation, which overrides closed registration.
    pub member: bool,
    pub groups: Vec<String>,
    /// Applies if this sign-in creates the account.
    pub watch_only: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    #[error("the provider sent no `{0}` claim; check OIDC_SCOPES and the user's profile")]
    MissingClaim(&'static str),
    #[error("the provider marks the email as unverified, or does not mark it and OIDC_ALLOWED_DOMAINS is set")]
    Unverified,
    #[error("the user's domain is not in OIDC_ALLOWED_DOMAINS")]
    Domain,
    #[error("the groups claim does not contain OIDC_REQUIRED_GROUP")]
    Group,
    #[error("the provider left out the groups claim because the user has too many groups")]
    GroupsOverage,
}

fn string<'a>(claims: &'a Claims, name: &str) -> Option<&'a str> {
    claims.get(name)?.as_str().filter(|value| !value.is_empty())
}

/// Entra ID has no `email_verified`; its optional `xms_edov` means the same.
fn verified(claims: &Claims) -> Option<bool> {
    let flag =
        ["email_verified", "xms_edov"].iter().filter_map(|name| claims.get(*name)).find(|flag| !flag.is_null())?;
    Some(flag == true || flag == "true" || flag == "1")
}

/// Adds the userinfo claims that the ID token lacks. A verification only counts for the email that it came with.
pub fn merge(claims: &mut Claims, mut userinfo: Claims) {
    if string(claims, "email") != string(&userinfo, "email") {
        let unused = if string(claims, "email").is_some() { &mut userinfo } else { &mut *claims };
        unused.retain(|name, _| !["email", "email_verified", "xms_edov"].contains(&name.as_str()));
    }
    for (name, value) in userinfo {
        claims.entry(name).or_insert(value);
    }
}

impl Policy {
    const fn uses_groups(&self) -> bool {
        self.required_group.is_some() || self.admin_group.is_some()
    }

    fn groups<'a>(&self, claims: &'a Claims) -> Option<&'a [Value]> {
        // Auth0's custom claims are URLs, so the literal name comes first.
        let value = claims.get(&self.groups_claim).or_else(|| {
            let (first, rest) = self.groups_claim.split_once('.')?;
            rest.split('.').try_fold(claims.get(first)?, |value, name| value.get(name))
        })?;
        Some(value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice))
    }

    /// Whether the ID token lacks a claim that the decision depends on.
    pub fn needs_userinfo(&self, claims: &Claims) -> bool {
        string(claims, "email").is_none()
            || verified(claims).is_none()
            || (self.uses_groups() || self.expects_groups) && self.groups(claims).is_none()
    }

    pub fn identify(&self, issuer: &str, claims: &Claims) -> Result<Identity, Refusal> {
        let issuer = issuer.trim_end_matches('/');
        let subject = string(claims, "sub").ok_or(Refusal::MissingClaim("sub"))?;
        let address = |name| Email::parse(string(claims, name)?).ok();
        let email_verified = address("email").is_some() && verified(claims) == Some(true);
        // Entra ID users without a mailbox only have their principal name.
        let email = address("email").or_else(|| address("preferred_username")).ok_or(Refusal::MissingClaim("email"))?;
        if verified(claims) == Some(false) {
            return Err(Refusal::Unverified);
        }
        if !self.allowed_domains.is_empty() {
            if !email_verified {
                return Err(Refusal::Unverified);
            }
            // A personal Google account can have a company address; only `hd` shows that the company manages it.
            let domain = if issuer == GOOGLE { string(claims, "hd") } else { email.as_str().rsplit('@').next() };
            if !domain.is_some_and(|domain| self.allowed_domains.contains(&domain.to_ascii_lowercase())) {
                return Err(Refusal::Domain);
            }
        }
        let groups = self.groups(claims);
        let distributed = claims.get("_claim_names").and_then(|names| names.get(&self.groups_claim)).is_some();
        let overage = distributed || self.groups_claim == "groups" && claims.contains_key("hasgroups");
        if self.uses_groups() && groups.is_none() && overage {
            return Err(Refusal::GroupsOverage);
        }
        // Providers omit an empty claim, so absence has to mean "no group". Keycloak writes groups as paths.
        let is_in = |wanted: &String| {
            let mut names = groups.unwrap_or_default().iter().filter_map(Value::as_str);
            names.any(|name| name == wanted || name.strip_prefix('/') == Some(wanted))
        };
        if self.required_group.as_ref().is_some_and(|group| !is_in(group)) {
            return Err(Refusal::Group);
        }
        let name = string(claims, "name").unwrap_or_default().chars().filter(|c| !text::is_forbidden(*c));
        Ok(Identity {
            issuer: issuer.to_owned(),
            subject: subject.to_owned(),
            email,
            email_verified,
            name: text::name(&name.take(DISPLAY_NAME_CHARS_MAX).collect::<String>(), DISPLAY_NAME_CHARS_MAX),
            groups: groups.unwrap_or_default().iter().filter_map(|name| settings::group(name.as_str()?)).collect(),
            watch_only: self.watch_only,
            admin: self.admin_group.as_ref().map(is_in),
            member: !PUBLIC_ISSUERS.contains(&issuer)
                || !self.allowed_domains.is_empty()
                || self.required_group.is_some(),
        })
    }
}
