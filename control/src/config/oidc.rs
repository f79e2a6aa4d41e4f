//! SSO settings (OpenID Connect).

use crate::domain::sso::Policy;
use kit::{env::Env, net::is_trustworthy};
use secrecy::SecretString;
use url::Url;

#[derive(Debug, Clone)]
pub struct OidcConfig {
    /// `OIDC_ISSUER`: the provider's URL, as its tokens name it; default: accounts have passwords only.
    pub issuer: String,
    /// `OIDC_CLIENT_ID`.
    pub client_id: String,
    /// `OIDC_CLIENT_SECRET`.
    pub client_secret: SecretString,
    /// `OIDC_SCOPES`, separated by spaces.
    pub scopes: String,
    /// `OIDC_ALLOWED_DOMAINS`, `OIDC_REQUIRED_GROUP`, `OIDC_ADMIN_GROUP`, `OIDC_GROUPS_CLAIM`, `OIDC_TRUST_EMAIL`, `OIDC_WATCH_ONLY`.
    pub policy: Policy,
}

pub(super) fn read(env: &mut Env) -> Option<OidcConfig> {
    let issuer = env.read("OIDC_ISSUER", issuer)?;
    let client_id = env.required("OIDC_CLIENT_ID", "the id that the provider gave this installation");
    let client_secret = env.required("OIDC_CLIENT_SECRET", "the secret that the provider gave this installation");
    Some(OidcConfig {
        issuer,
        client_id,
        client_secret: client_secret.into(),
        scopes: scopes(env.text("OIDC_SCOPES").as_deref().unwrap_or("email profile")),
        policy: Policy {
            allowed_domains: env.read("OIDC_ALLOWED_DOMAINS", domains).unwrap_or_default(),
            expects_groups: env.text("OIDC_GROUPS_CLAIM").is_some()
                || env.text("OIDC_SCOPES").is_some_and(|scopes| items(&scopes).any(|scope| scope == "groups")),
            trusts_email: env.or("OIDC_TRUST_EMAIL", false),
            watch_only: env.or("OIDC_WATCH_ONLY", false),
            required_group: env.text("OIDC_REQUIRED_GROUP"),
            admin_group: env.text("OIDC_ADMIN_GROUP"),
            groups_claim: env.text("OIDC_GROUPS_CLAIM").unwrap_or_else(|| "groups".to_owned()),
        },
    })
}

fn items(text: &str) -> impl Iterator<Item = &str> {
    text.split([',', ' ']).map(str::trim).filter(|item| !item.is_empty())
}

fn scopes(text: &str) -> String {
    std::iter::once("openid").chain(items(text).filter(|scope| *scope != "openid")).collect::<Vec<_>>().join(" ")
}

fn domains(text: &str) -> Result<Vec<String>, String> {
    let domains: Vec<String> = items(text).map(|item| item.trim_start_matches('@').to_ascii_lowercase()).collect();
    let is_domain = |item: &String| item.contains('.') && item.chars().all(|c| c.is_alphanumeric() || ".-".contains(c));
    if domains.is_empty() || !domains.iter().all(is_domain) {
        return Err("must be a list of domains like example.com,example.org".to_owned());
    }
    Ok(domains)
}

fn issuer(text: &str) -> Result<String, String> {
    // Many providers show the URL of their metadata instead.
    let text = text.trim_end_matches("/.well-known/openid-configuration");
    let is_good = |url: Url| url.query().is_none() && url.fragment().is_none() && is_trustworthy(&url);
    let good = Url::parse(text).is_ok_and(is_good).then(|| text.to_owned());
    good.ok_or_else(|| "must be an https:// URL like https://login.example.com".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_provider_needs_its_client_and_tls() {
        let of = |vars: &[(&str, &str)]| {
            let mut env = Env::new(vars.iter().map(|(n, v)| ((*n).to_owned(), (*v).to_owned())));
            let read = read(&mut env).map(|oidc| oidc.issuer);
            env.finish(read).map_err(|error| error.to_string())
        };
        assert_eq!(of(&[]), Ok(None));
        let all = [("OIDC_ISSUER", "https://a.example/x"), ("OIDC_CLIENT_ID", "k"), ("OIDC_CLIENT_SECRET", "hunter2")];
        assert_eq!(of(&all), Ok(Some("https://a.example/x".to_owned())));
        assert!(of(&all[..2]).unwrap_err().contains("OIDC_CLIENT_SECRET"));
        assert!(of(&[("OIDC_ISSUER", "http://a.example")]).unwrap_err().contains("https://"));
    }
}
