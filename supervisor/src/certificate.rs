//! Checks the operator's own TLS certificate before Caddy gets it.

use crate::config::Config;
use std::{
    path::{Path, PathBuf},
    time::SystemTime,
};
use x509_cert::{TbsCertificate, Version, der::Decode as _, time::Validity};

const BEGIN_CERTIFICATE: &str = "-----BEGIN CERTIFICATE-----";

/// PEM files. The paths are absolute, because Caddy runs in another directory.
#[derive(Debug, Clone)]
pub struct Certificate {
    pub chain: PathBuf,
    pub key: PathBuf,
    validity: Option<Validity>,
}

impl Certificate {
    pub(crate) fn of(config: &Config) -> Result<Option<Self>, String> {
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
        let validity = first_certificate(&read(chain, chain_problem)?).map(|first| first.validity);
        read(key, key_problem)?;
        kit::tls::server_config(chain, key).map_err(|cause| {
            format!(
                "KEYSTONE_TLS_KEY does not match the first certificate in KEYSTONE_TLS_CERT, or one of them is damaged. \
                 The server's certificate must come before its intermediates ({cause})"
            )
        })?;
        // Caddy would request a public certificate for a name that this one lacks.
        kit::tls::check_name(chain, host.trim_matches(['[', ']']))
            .map_err(|cause| format!("{cause}. KEYSTONE_DOMAIN must be among its subject alternative names"))?;
        let absolute =
            |path: &PathBuf| std::path::absolute(path).map_err(|error| format!("{}: {error}", path.display()));
        Ok(Some(Self { chain: absolute(chain)?, key: absolute(key)?, validity }))
    }

    /// Expiry is only a warning, so that the server still records after a reboot.
    pub(crate) fn warning(&self, now: SystemTime) -> Option<String> {
        let problem = match self.validity {
            None => "has no readable expiry date".to_owned(),
            Some(Validity { not_after, .. }) if now > not_after.to_system_time() => {
                format!("expired at {not_after}: renew it, and restart Keystone")
            }
            Some(Validity { not_before, .. }) if now < not_before.to_system_time() => {
                format!("is not valid before {not_before}")
            }
            Some(_) => return None,
        };
        Some(format!("keystone: warning: the certificate in {} {problem}", self.chain.display()))
    }
}

fn read(path: &Path, problem: fn(&str) -> Option<&'static str>) -> Result<String, String> {
    let bytes = std::fs::read(path).map_err(|error| format!("{}: {error}", path.display()))?;
    let text = String::from_utf8_lossy(&bytes).into_owned();
    match layout_problem(&text).or_else(|| problem(&text)) {
        Some(problem) => Err(format!("{} {problem}", path.display())),
        None => Ok(text),
    }
}

/// Caddy skips a PEM block that does not start a line.
fn layout_problem(text: &str) -> Option<&'static str> {
    if text.contains("\u{feff}-----BEGIN") {
        Some("has a byte order mark: save it as UTF-8 without one")
    } else {
        text.lines()
            .any(|line| line.find("-----BEGIN").is_some_and(|column| column > 0))
            .then_some("needs a line break directly before each -----BEGIN")
    }
}

fn chain_problem(text: &str) -> Option<&'static str> {
    if text.contains(BEGIN_CERTIFICATE) {
        first_certificate(text)
            .is_some_and(|first| first.version != Version::V3)
            .then_some("starts with a certificate older than X.509 v3: reissue it with a subject alternative name")
    } else if text.contains("-----BEGIN") {
        Some("has no certificate, only a signing request, a key or another PEM block")
    } else {
        Some("has no PEM certificate: convert DER with `openssl x509`, or PFX with `openssl pkcs12`")
    }
}

fn key_problem(text: &str) -> Option<&'static str> {
    if text.contains("BEGIN ENCRYPTED") || text.contains("Proc-Type: 4,ENCRYPTED") {
        Some("is encrypted: decrypt it with `openssl pkey`")
    } else {
        (!text.contains("PRIVATE KEY-----")).then_some("has no unencrypted key in PEM format")
    }
}

fn first_certificate(chain: &str) -> Option<TbsCertificate> {
    let base64: String = chain.split_once(BEGIN_CERTIFICATE)?.1.split_once('-')?.0.split_whitespace().collect();
    let der = data_encoding::BASE64.decode(base64.as_bytes()).ok()?;
    Some(x509_cert::Certificate::from_der(&der).ok()?.tbs_certificate)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    #[test]
    fn a_warning_is_given_only_outside_the_validity_period() {
        let pem = include_str!("../../tests/fixtures/unused-root.pem").replace('\n', "\r\n");
        let period = first_certificate(&pem).unwrap().validity;
        let certificate = Certificate { chain: "tls.crt".into(), key: "tls.key".into(), validity: Some(period) };
        let first = period.not_before.to_system_time();
        let last = period.not_after.to_system_time();
        assert_eq!([first, last].map(|now| certificate.warning(now)), [None, None]);
        assert!(certificate.warning(first - Duration::from_secs(1)).unwrap().contains("tls.crt is not valid before 2"));
        assert!(certificate.warning(last + Duration::from_secs(1)).unwrap().contains("tls.crt expired at 2"));
    }
}
