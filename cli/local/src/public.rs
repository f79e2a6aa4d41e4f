//! Environment settings of `keystone up --public`: public addresses and external stores.

use crate::config::Config;
use std::{collections::BTreeMap, path::PathBuf};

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
    /// A message for the operator if their certificate is unusable.
    pub fn of(config: &Config) -> Result<Self, String> {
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

/// The operator's own PEM files. The paths are absolute, because Caddy runs in another directory.
#[derive(Debug, Clone)]
pub struct Certificate {
    pub chain: PathBuf,
    pub key: PathBuf,
}

impl Certificate {
    /// Expiry is left to `keystone doctor`: it must not keep a server from recording after a reboot.
    fn of(config: &Config) -> Result<Option<Self>, String> {
        let (chain, key) = match (&config.tls_cert, &config.tls_key) {
            (None, None) => return Ok(None),
            (Some(chain), Some(key)) => (chain, key),
            (Some(_), None) | (None, Some(_)) => {
                return Err("set both KEYSTONE_TLS_CERT and KEYSTONE_TLS_KEY".to_owned());
            }
        };
        let url = config.domain.as_ref().and_then(|domain| reqwest::Url::parse(&format!("https://{domain}")).ok());
        let host = url.as_ref().and_then(reqwest::Url::host_str);
        let host = host.ok_or("KEYSTONE_TLS_CERT needs a host name in KEYSTONE_DOMAIN")?;
        kit::tls::server_config(chain, key).map_err(|cause| {
            format!(
                "{cause}. KEYSTONE_TLS_CERT and KEYSTONE_TLS_KEY must be readable PEM files: the server's certificate \
                 followed by its intermediates, and its unencrypted key"
            )
        })?;
        // Caddy would request a public certificate for a name that this one lacks.
        kit::tls::check_name(chain, host.trim_matches(['[', ']']))
            .map_err(|cause| format!("{cause}. KEYSTONE_DOMAIN must be among its subject alternative names"))?;
        let absolute =
            |path: &PathBuf| std::path::absolute(path).map_err(|error| format!("{}: {error}", path.display()));
        Ok(Some(Self { chain: absolute(chain)?, key: absolute(key)? }))
    }
}
