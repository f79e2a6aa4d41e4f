//! Who may sign in by SSO, decided from the provider's claims.

pub mod token;

use super::{
    account::{DISPLAY_NAME_CHARS_MAX, Email},
    settings, text,
};
use serde_json::{Map, Value};

/// The claims of an ID token or a userinfo response.
pub type Claims = Map<String, Value>;

pub const GOOGLE: &str = "https://accounts.google.com";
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

/// Where an address may be, best first. Users of Entra ID and AD FS without a mailbox only have their principal name.
const ADDRESS_CLAIMS: [&str; 6] = ["email", "preferred_username", "upn", "emails", "mail", "unique_name"];
/// Claims that belong to the protocol, or can contain a credential.
const UNSHOWN_CLAIMS: [&str; 7] = ["nonce", "at_hash", "c_hash", "s_hash", "sid", "session_state", "_claim_sources"];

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
    /// The operator vouches for every address that the provider sends.
    pub trusts_email: bool,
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
    /// The provider left the groups out, because they are too many.
    pub groups_overage: bool,
    /// The userinfo endpoint was unavailable, and might have had a better address. The account keeps its current one.
    pub is_email_provisional: bool,
    /// What an administrator sees of their own sign-in.
    pub claims: Claims,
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
    let mut flags = ["email_verified", "xms_edov"].iter().filter_map(|name| claims.get(*name));
    let flag = flags.find(|flag| !flag.is_null())?;
    match flag.as_str() {
        Some(text) => Some(text == "1" || text.eq_ignore_ascii_case("true")),
        None => Some(flag == true || flag == 1),
    }
}

/// Some providers send identifiers as numbers.
fn identifier(value: &Value) -> Option<String> {
    match value.as_str() {
        Some(text) => Some(text.to_owned()),
        None => value.as_u64().map(|number| number.to_string()),
    }
}

pub fn subject(claims: &Claims) -> Option<String> {
    identifier(claims.get("sub")?).filter(|subject| !subject.is_empty())
}

/// A claim with one value often comes without its array.
fn items(value: &Value) -> &[Value] {
    value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice)
}

fn address(claims: &Claims) -> Option<Email> {
    ADDRESS_CLAIMS.iter().find_map(|name| {
        let claim = claims.get(*name)?;
        let first = items(claim).first()?;
        Email::parse(first.as_str()?).ok()
    })
}

/// A claim by its name, or by a dotted path. Auth0's custom claims are URLs, so the literal name comes first.
fn claim_at<'a>(claims: &'a Claims, path: &str) -> Option<&'a Value> {
    if let Some(value) = claims.get(path) {
        return Some(value);
    }
    let (first, rest) = path.split_once('.')?;
    let mut value = claims.get(first)?;
    for name in rest.split('.') {
        value = value.get(name)?;
    }
    Some(value)
}

/// An object is one group with a `name`, or has the groups as its keys, as Zitadel's roles do.
fn group_names(item: &Value) -> Vec<String> {
    let Some(object) = item.as_object() else { return Vec::from_iter(identifier(item)) };
    if let Some(name) = string(object, "name") {
        return vec![name.to_owned()];
    }
    let granted = object.iter().filter(|(_, value)| !matches!(value, Value::Null | Value::Bool(false)));
    granted.map(|(name, _)| name.clone()).collect()
}

fn display_name(claims: &Claims) -> Option<String> {
    let parts = ["given_name", "family_name"].map(|part| string(claims, part).unwrap_or_default()).join(" ");
    let name = string(claims, "name").unwrap_or(&parts).chars().filter(|c| !text::is_forbidden(*c));
    text::name(&name.take(DISPLAY_NAME_CHARS_MAX).collect::<String>(), DISPLAY_NAME_CHARS_MAX)
}

/// Adds the userinfo claims that the ID token lacks. A verification only counts for the email that it came with.
pub fn merge(claims: &mut Claims, mut userinfo: Claims) {
    claims.retain(|_, value| !value.is_null());
    let email = |claims: &Claims| string(claims, "email").map(str::to_ascii_lowercase);
    if email(claims) != email(&userinfo) {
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

    fn groups(&self, claims: &Claims) -> Option<Vec<String>> {
        let value = claim_at(claims, &self.groups_claim)?;
        if value.is_null() {
            return None;
        }
        Some(items(value).iter().flat_map(group_names).collect())
    }

    /// Whether the ID token lacks a claim that the decision depends on.
    pub fn needs_userinfo(&self, claims: &Claims) -> bool {
        string(claims, "email").is_none()
            || verified(claims).is_none()
            || (self.uses_groups() || self.expects_groups) && self.groups(claims).is_none()
    }

    /// Whether a rule cannot be decided without userinfo. Missing groups must not demote an administrator.
    pub fn depends_on_userinfo(&self, claims: &Claims) -> bool {
        if address(claims).is_none() {
            return true;
        }
        let needs_verification = !self.allowed_domains.is_empty() && !self.trusts_email;
        if needs_verification && verified(claims).is_none() {
            return true;
        }
        self.uses_groups() && self.groups(claims).is_none() && !self.has_overage(claims)
    }

    fn has_overage(&self, claims: &Claims) -> bool {
        let distributed = claims.get("_claim_names").and_then(|names| names.get(&self.groups_claim)).is_some();
        let is_omitted = distributed || (self.groups_claim == "groups" && claims.contains_key("hasgroups"));
        is_omitted && self.groups(claims).is_none()
    }

    pub fn identify(&self, issuer: &str, claims: &Claims) -> Result<Identity, Refusal> {
        let issuer = issuer.trim_end_matches('/');
        let subject = subject(claims).ok_or(Refusal::MissingClaim("sub"))?;
        let email = address(claims).ok_or(Refusal::MissingClaim("email"))?;
        let is_email_claim = string(claims, "email").map(str::trim) == Some(email.as_str());
        let email_verified = self.trusts_email || is_email_claim && verified(claims) == Some(true);
        if verified(claims) == Some(false) && !self.trusts_email {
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
        let groups = self.groups(claims).unwrap_or_default();
        let groups_overage = self.has_overage(claims);
        if self.uses_groups() && groups_overage {
            return Err(Refusal::GroupsOverage);
        }
        // Providers omit an empty claim, so absence has to mean "no group". Keycloak writes groups as paths.
        let is_in =
            |wanted: &String| groups.iter().any(|name| name == wanted || name.strip_prefix('/') == Some(wanted));
        if self.required_group.as_ref().is_some_and(|group| !is_in(group)) {
            return Err(Refusal::Group);
        }
        let mut shown = claims.clone();
        shown.retain(|name, _| !UNSHOWN_CLAIMS.contains(&name.as_str()) && !name.ends_with("_token"));
        Ok(Identity {
            issuer: issuer.to_owned(),
            subject,
            email,
            email_verified,
            name: display_name(claims),
            groups: groups.iter().filter_map(|name| settings::group(name)).collect(),
            is_email_provisional: false,
            groups_overage,
            claims: shown,
            watch_only: self.watch_only,
            admin: self.admin_group.as_ref().map(is_in),
            member: !PUBLIC_ISSUERS.contains(&issuer)
                || !self.allowed_domains.is_empty()
                || self.required_group.is_some(),
        })
    }
}
