//! A company's proxies: the reverse proxy in front of Caddy, and the one for outgoing requests.

use crate::public::Public;
use reqwest::Url;
use std::collections::BTreeMap;

/// The services and Caddy get these. Other children do not, because a proxy's URL may hold a password.
pub(crate) const OUTGOING: [&str; 3] = ["HTTPS_PROXY", "HTTP_PROXY", "NO_PROXY"];
/// Caddy reaches the services from here.
const CADDY: &str = "127.0.0.1,::1";
/// Added to `NO_PROXY`, because a proxy would connect to its own machine for these addresses.
const NEVER_PROXIED: &str = "localhost,127.0.0.0/8,::1";

/// The name in [`OUTGOING`] that `name` spells. Both letter cases are customary.
pub(crate) fn outgoing_name(name: &str) -> Option<&'static str> {
    OUTGOING.into_iter().find(|known| known.eq_ignore_ascii_case(name))
}

/// The operator's settings, with this machine added to the lists about proxies.
pub(crate) fn with_loopback(mut settings: BTreeMap<String, String>) -> BTreeMap<String, String> {
    if let Some(list) = settings.get_mut("TRUSTED_PROXIES") {
        *list = format!("{list},{CADDY}");
    }
    if settings.contains_key("HTTPS_PROXY") || settings.contains_key("HTTP_PROXY") {
        let given = settings.get("NO_PROXY").map(|list| format!("{list},")).unwrap_or_default();
        settings.insert("NO_PROXY".to_owned(), given + NEVER_PROXIED);
    }
    settings
}

/// One message for each setting that Caddy or an HTTP client would misread or silently ignore.
pub(crate) fn mistakes(settings: &BTreeMap<String, String>) -> Vec<String> {
    let is_proxy = |text: &String| {
        let url = Url::parse(&if text.contains("://") { text.clone() } else { format!("http://{text}") });
        url.is_ok_and(|url| url.has_host() && url.path().len() <= 1 && url.query().or(url.fragment()).is_none())
    };
    let unusable = ["HTTPS_PROXY", "HTTP_PROXY"].into_iter().filter(|name| !settings.get(*name).is_none_or(is_proxy));
    let rule = "must be like http://USER:PASSWORD@proxy.example.com:3128, with symbols in the password percent-encoded";
    let trusted = settings.get("TRUSTED_PROXIES").and_then(|list| list.parse::<kit::net::TrustedProxies>().err());
    unusable.map(|name| format!("{name} {rule}")).chain(trusted.map(|rule| format!("TRUSTED_PROXIES {rule}"))).collect()
}

/// The origin of `SITE_URL`, if it leads to this cluster. Where Caddy serves only its domain, another host is a separate web UI.
pub(crate) fn site_origin(public: Option<&Public>, settings: &BTreeMap<String, String>) -> Option<String> {
    let site = Url::parse(settings.get("SITE_URL")?).ok().filter(Url::has_host)?;
    let served = public.filter(|public| public.listen.is_none()).and_then(|public| public.host());
    let is_ours = served.zip(site.host_str()).is_none_or(|(served, site)| served.eq_ignore_ascii_case(site));
    is_ours.then(|| site.origin().ascii_serialization())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn one(name: &str, value: &str) -> BTreeMap<String, String> {
        [(name.to_owned(), value.to_owned())].into()
    }

    #[test]
    fn mistakes_are_named_without_their_values() {
        for good in ["proxy:3128", "http://ann:hunter%232@proxy.example.com:3128/"] {
            assert!(mistakes(&one("HTTPS_PROXY", good)).is_empty(), "{good}");
        }
        for (name, bad) in [
            ("HTTPS_PROXY", "http://ann:hunter#2@proxy"),
            ("HTTP_PROXY", "ann:1/hunter@proxy"),
            ("TRUSTED_PROXIES", "hunter"),
        ] {
            let message = mistakes(&one(name, bad)).concat();
            assert!(message.starts_with(name) && !message.contains("hunter"), "{message}");
        }
    }

    #[test]
    fn this_machine_is_not_proxied() {
        assert_eq!(with_loopback(one("HTTP_PROXY", "proxy"))["NO_PROXY"], NEVER_PROXIED);
        assert_eq!(with_loopback(BTreeMap::new()), BTreeMap::new());
    }

    #[test]
    fn a_site_on_another_host_than_the_domain_is_ours_only_behind_a_proxy() {
        for (site, listen, is_ours) in [
            ("https://live.example:8443", "", true),
            ("https://www.example", "", false),
            ("https://www.example", "127.0.0.1:8880", true),
        ] {
            let public =
                Public { domain: Some("live.example".into()), listen: listen.parse().ok(), ..Public::default() };
            assert_eq!(site_origin(Some(&public), &one("SITE_URL", site)).as_deref(), is_ours.then_some(site));
        }
    }
}
