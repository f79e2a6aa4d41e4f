//! The HTTP client of webhooks. It refuses private networks that are not allowed, whether a URL has their address or a name that resolves to it.

use futures_util::FutureExt as _;
use kit::net::Networks;
use reqwest::{
    dns::{Addrs, Name, Resolve, Resolving},
    header::{CONTENT_TYPE, HeaderMap, RETRY_AFTER},
};
use std::{
    net::{IpAddr, SocketAddr},
    sync::Arc,
    time::Duration,
};
use time::{OffsetDateTime, format_description::well_known::Rfc2822};
use url::{Host, Url};

/// The timeout for a receiver's response.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(15);

#[derive(Debug, Clone)]
pub struct Client {
    http: reqwest::Client,
    allowed: Allowed,
}

#[derive(Debug, Clone)]
struct Allowed {
    networks: Arc<Networks>,
    /// The setting that lists `networks`.
    setting: &'static str,
    /// Which public addresses must be listed too.
    is_restricted: fn(IpAddr) -> bool,
}

#[derive(Debug, thiserror::Error)]
#[error("{host} is in a private network or on this server; {setting} can allow it")]
struct Private {
    host: String,
    setting: &'static str,
}

impl Allowed {
    fn contains(&self, ip: IpAddr) -> bool {
        self.networks.contains(ip) || !(Networks::special().contains(ip) || (self.is_restricted)(ip))
    }
}

impl Resolve for Allowed {
    fn resolve(&self, name: Name) -> Resolving {
        let allowed = self.clone();
        async move {
            let found = tokio::net::lookup_host((name.as_str(), 0)).await?;
            let good: Vec<SocketAddr> = found.filter(|at| allowed.contains(at.ip())).collect();
            if good.is_empty() {
                return Err(Private { host: name.as_str().to_owned(), setting: allowed.setting }.into());
            }
            Ok(Box::new(good.into_iter()) as Addrs)
        }
        .boxed()
    }
}

impl Client {
    /// For administrators' webhooks, which may reach these private networks.
    pub fn for_installation(networks: Networks) -> Result<Self, reqwest::Error> {
        Self::new(Allowed { networks: Arc::new(networks), setting: "WEBHOOK_NETWORKS", is_restricted: |_| false })
    }

    /// For ordinary accounts' webhooks. The server's own public addresses count as private, because requests to them bypass its firewall.
    pub fn for_accounts(networks: Networks) -> Result<Self, reqwest::Error> {
        Self::new(Allowed {
            networks: Arc::new(networks),
            setting: "WEBHOOK_NETWORKS_FOR_USERS",
            is_restricted: kit::net::is_own,
        })
    }

    fn new(allowed: Allowed) -> Result<Self, reqwest::Error> {
        let http = reqwest::Client::builder()
            .timeout(RESPONSE_TIMEOUT)
            .redirect(reqwest::redirect::Policy::none())
            .no_proxy()
            .user_agent(concat!("Keystone/", env!("CARGO_PKG_VERSION")))
            .dns_resolver(Arc::new(allowed.clone()))
            .build()?;
        Ok(Self { http, allowed })
    }

    /// Checks a URL with an IP address. Host names are checked when they are resolved.
    pub fn allows(&self, url: &Url) -> bool {
        match url.host() {
            Some(Host::Ipv4(ip)) => self.allowed.contains(ip.into()),
            Some(Host::Ipv6(ip)) => self.allowed.contains(ip.into()),
            Some(Host::Domain(_)) => true,
            None => false,
        }
    }

    /// Posts JSON. Returns the response, or an error message.
    pub(super) async fn post(&self, url: &str, headers: HeaderMap, body: Vec<u8>) -> Result<Response, String> {
        let url = Url::parse(url).map_err(|error| error.to_string())?;
        if !self.allows(&url) {
            return Err(Private { host: url.host_str().unwrap_or_default().to_owned(), setting: self.allowed.setting }
                .to_string());
        }
        let request = self.http.post(url).headers(headers).header(CONTENT_TYPE, "application/json").body(body);
        // The URL may contain a secret.
        let answer = request.send().await.map_err(|error| kit::telemetry::chain(&error.without_url()).to_string())?;
        let header = answer.headers().get(RETRY_AFTER).and_then(|value| value.to_str().ok());
        let retry_after_seconds = header.and_then(|value| retry_after(value, crate::clock::now()));
        Ok(Response { status: answer.status().as_u16(), retry_after_seconds })
    }
}

#[derive(Debug, Clone, Copy)]
pub(super) struct Response {
    pub(super) status: u16,
    pub(super) retry_after_seconds: Option<i64>,
}

/// Parses seconds or an HTTP date (RFC 9110, 10.2.3).
fn retry_after(value: &str, now: OffsetDateTime) -> Option<i64> {
    value.parse().ok().or_else(|| Some((OffsetDateTime::parse(value, &Rfc2822).ok()? - now).whole_seconds()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retry_after_is_seconds_or_a_date() {
        let parsed = ["120", "Thu, 01 Jan 1970 00:02:00 GMT", "soon"]
            .map(|value| retry_after(value, OffsetDateTime::UNIX_EPOCH));
        assert_eq!(parsed, [Some(120), Some(120), None]);
    }

    #[test]
    fn private_addresses_are_refused_in_every_spelling() {
        let client = Client::for_installation("10.1.0.0/16".parse().unwrap()).unwrap();
        let allows = |url: &str| client.allows(&Url::parse(url).unwrap());
        for refused in [
            "http://127.0.0.1:8081/",
            "http://2130706433/",
            "http://0x7f.1/",
            "http://0.0.0.0/",
            "http://[::1]/",
            "http://[::ffff:10.0.0.1]/",
            "http://10.2.0.1/",
            "http://169.254.169.254/latest/meta-data",
            "http://100.64.0.1/",
            "http://[fe80::1]/",
            "http://[fd00::1]/",
            "http://[64:ff9b::7f00:1]/",
        ] {
            assert!(!allows(refused), "{refused}");
        }
        for good in
            ["https://93.184.215.14/", "http://10.1.2.3:9/x", "https://[2606:2800:21f::1]/", "https://a.example/"]
        {
            assert!(allows(good), "{good}");
        }
    }

    #[test]
    fn accounts_reach_the_servers_public_address_only_if_it_is_listed() {
        const OWN: [u8; 4] = [93, 184, 215, 14];
        kit::tls::install_provider();
        for (networks, expected) in [("", false), ("93.184.215.14", true)] {
            let real = Client::for_accounts(networks.parse().unwrap()).unwrap().allowed;
            assert!((real.is_restricted)([127, 0, 0, 1].into()));
            let allowed = Allowed { is_restricted: |ip| ip == IpAddr::from(OWN), ..real };
            assert_eq!([OWN, [93, 184, 215, 15]].map(|ip| allowed.contains(ip.into())), [expected, true]);
        }
    }

    #[tokio::test]
    async fn a_name_that_resolves_to_a_private_address_is_refused() {
        kit::tls::install_provider();
        let client = Client::for_installation(Networks::default()).unwrap();
        let error = client.post("http://localhost:1/secret", HeaderMap::new(), Vec::new()).await.unwrap_err();
        assert!(error.contains("private network") && !error.contains("secret"), "{error}");
    }
}
