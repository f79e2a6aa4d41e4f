//! Environment settings of `keystone up --public`: public addresses and external stores.

use crate::{certificate::Certificate, config::Config};
use std::{collections::BTreeMap, net::SocketAddr};

/// A cluster that serves other machines.
#[derive(Clone, Default)]
pub struct Public {
    /// Its name, for which Caddy gets a certificate; without one, HTTP under every name.
    pub domain: Option<String>,
    /// Where Caddy serves plain HTTP to a reverse proxy, instead of using ports 80 and 443.
    pub listen: Option<SocketAddr>,
    /// Used instead of one that Caddy obtains.
    pub certificate: Option<Certificate>,
    /// The address in WebRTC answers; without one, this machine's own.
    pub address: Option<String>,
    /// Those of the operator's service settings that `Config::services` has. They show which stores are external.
    pub settings: BTreeMap<String, String>,
}

// The settings may hold secrets.
proto::debug_fields!(Public { domain, address });

impl Public {
    /// From the environment.
    ///
    /// # Errors
    /// A message for the operator if their domain, listen address or certificate is unusable.
    pub fn of(config: &Config) -> Result<Self, String> {
        if config.domain.as_ref().is_some_and(|domain| domain.contains("://")) {
            return Err("KEYSTONE_DOMAIN must be a host name such as live.example.com, without https://".to_owned());
        }
        Ok(Self {
            listen: listen(config)?,
            domain: config.domain.clone(),
            certificate: Certificate::of(config)?,
            address: config.public_ip.clone(),
            settings: config.services.clone(),
        })
    }

    /// Whether the database is external.
    pub fn has_postgres(&self) -> bool {
        ["DATABASE_URL", "DATABASE_URL_FILE"].iter().any(|name| self.settings.contains_key(*name))
    }

    /// Whether Redis is external.
    pub fn has_redis(&self) -> bool {
        ["REDIS_URL", "REDIS_URL_FILE", "REDIS_ADDR"].iter().any(|name| self.settings.contains_key(*name))
    }

    /// The origin of every URL; empty without a domain, so that the services take it from each request.
    pub fn origin(&self) -> String {
        self.domain.as_ref().map(|domain| format!("https://{domain}")).unwrap_or_default()
    }

    /// `scheme://domain:port`, or empty.
    pub fn base(&self, scheme: &str, port: u16) -> String {
        self.host().map(|host| format!("{scheme}://{host}:{port}")).unwrap_or_default()
    }

    /// The domain without its port.
    pub(crate) fn host(&self) -> Option<&str> {
        let domain = self.domain.as_deref()?;
        Some(domain.rsplit_once(':').filter(|(_, port)| port.parse::<u16>().is_ok()).map_or(domain, |(host, _)| host))
    }
}

fn listen(config: &Config) -> Result<Option<SocketAddr>, &'static str> {
    let Some(text) = &config.http_listen else { return Ok(None) };
    let address = text.parse().ok().filter(|address: &SocketAddr| address.port() != 0);
    if address.is_none() {
        return Err("KEYSTONE_HTTP_LISTEN must be an address with a port, such as 127.0.0.1:8880");
    }
    if config.tls_cert.is_some() {
        return Err(
            "KEYSTONE_HTTP_LISTEN serves plain HTTP: give the certificate to your proxy, and remove KEYSTONE_TLS_CERT",
        );
    }
    if config.domain.is_none() && !config.settings.contains_key("SITE_URL") {
        return Err(
            "KEYSTONE_HTTP_LISTEN needs SITE_URL, the address that people open, such as https://live.example.com",
        );
    }
    Ok(address)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_port_of_a_domain_is_only_for_https() {
        let public = Public { domain: Some("live.example:8443".into()), ..Public::default() };
        assert_eq!(public.origin(), "https://live.example:8443");
        assert_eq!(public.base("rtmp", 1935), "rtmp://live.example:1935");
    }

    #[test]
    fn an_unusable_listen_address_is_refused() {
        for (address, tls_cert, advice) in [
            ("8880", None, "with a port"),
            ("[::1]:8880", Some("a.pem".into()), "plain HTTP"),
            ("[::1]:8880", None, "SITE_URL"),
        ] {
            let config = Config { http_listen: Some(address.into()), tls_cert, ..Config::default() };
            assert!(Public::of(&config).unwrap_err().contains(advice), "{advice}");
        }
    }
}
