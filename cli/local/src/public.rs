//! Environment settings of `keystone up --public`: public addresses and external stores.

use crate::{certificate::Certificate, config::Config};
use std::collections::BTreeMap;

/// A cluster that serves other machines.
#[derive(Clone, Default)]
pub struct Public {
    /// Its name, for which Caddy gets a certificate; without one, HTTP under every name.
    pub domain: Option<String>,
    /// Used instead of one that Caddy obtains.
    pub certificate: Option<Certificate>,
    /// The address in WebRTC answers; without one, this machine's own.
    pub address: Option<String>,
    /// The operator's service settings, which override the defaults.
    pub settings: BTreeMap<String, String>,
}

// The settings may hold secrets.
proto::debug_fields!(Public { domain, address });

impl Public {
    /// From the environment.
    ///
    /// # Errors
    /// A message for the operator if their domain or certificate is unusable.
    pub fn of(config: &Config) -> Result<Self, String> {
        if config.domain.as_ref().is_some_and(|domain| domain.contains("://")) {
            return Err("KEYSTONE_DOMAIN must be a host name such as live.example.com, without https://".to_owned());
        }
        Ok(Self {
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
        self.domain.as_ref().map(|domain| format!("{scheme}://{domain}:{port}")).unwrap_or_default()
    }
}
