//! The listeners with TLS: RTMPS, and HTTPS for clients.

use super::listen;
use kit::env::Env;
use std::{net::SocketAddr, path::PathBuf};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TlsListener {
    pub listen: SocketAddr,
    /// A PEM file, with the server's certificate first.
    pub cert: PathBuf,
    /// A PEM file with its private key.
    pub key: PathBuf,
}

/// The names of a listener's settings, and its usual port.
struct Names {
    listen: &'static str,
    cert: &'static str,
    key: &'static str,
    port: u16,
}

const RTMPS: Names = Names { listen: "EDGE_RTMPS_LISTEN", cert: "RTMP_TLS_CERT", key: "RTMP_TLS_KEY", port: 1936 };
const HTTPS: Names = Names { listen: "EDGE_TLS_LISTEN", cert: "EDGE_TLS_CERT", key: "EDGE_TLS_KEY", port: 8443 };

impl TlsListener {
    pub(super) fn rtmps(env: &mut Env) -> Option<Self> {
        Self::read(env, &RTMPS)
    }

    /// It has no default address, because a proxy on the same machine may have the usual ports.
    pub(super) fn https(env: &mut Env) -> Option<Self> {
        let listener = Self::read(env, &HTTPS)?;
        if env.text(HTTPS.listen).is_none() {
            env.mistake(HTTPS.listen, &format!("is needed besides {}", HTTPS.cert));
        }
        Some(listener)
    }

    /// `None` without a certificate, or when switched off.
    fn read(env: &mut Env, names: &Names) -> Option<Self> {
        let listen = listen(env, names.listen, names.port)?;
        match (env.text(names.cert), env.text(names.key)) {
            (Some(cert), Some(key)) => return Some(Self { listen, cert: cert.into(), key: key.into() }),
            (Some(_), None) => env.mistake(names.key, &format!("is needed besides {}", names.cert)),
            (None, Some(_)) => env.mistake(names.cert, &format!("is needed besides {}", names.key)),
            (None, None) if env.text(names.listen).is_some() => {
                env.mistake(names.listen, &format!("needs {} and {}", names.cert, names.key));
            }
            (None, None) => {}
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn port(read: fn(&mut Env) -> Option<TlsListener>, vars: &[(&str, &str)]) -> Result<Option<u16>, String> {
        let mut env = Env::new(vars.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())));
        let port = read(&mut env).map(|listener| listener.listen.port());
        env.finish(port).map_err(|error| error.to_string())
    }

    #[test]
    fn a_certificate_switches_rtmps_on() {
        let cert = ("RTMP_TLS_CERT", "/c");
        let key = ("RTMP_TLS_KEY", "/k");
        assert_eq!(port(TlsListener::rtmps, &[]), Ok(None));
        assert_eq!(port(TlsListener::rtmps, &[cert, key]), Ok(Some(1936)));
        assert_eq!(port(TlsListener::rtmps, &[cert, key, ("EDGE_RTMPS_LISTEN", ":443")]), Ok(Some(443)));
        assert_eq!(port(TlsListener::rtmps, &[cert, key, ("EDGE_RTMPS_LISTEN", "off")]), Ok(None));
        assert!(port(TlsListener::rtmps, &[cert]).unwrap_err().contains("RTMP_TLS_KEY"));
        assert!(port(TlsListener::rtmps, &[key]).unwrap_err().contains("RTMP_TLS_CERT"));
        assert!(port(TlsListener::rtmps, &[("EDGE_RTMPS_LISTEN", ":443")]).unwrap_err().contains("needs"));
    }

    #[test]
    fn https_needs_all_three_settings() {
        let all = [("EDGE_TLS_CERT", "/c"), ("EDGE_TLS_KEY", "/k"), ("EDGE_TLS_LISTEN", ":443")];
        assert_eq!(port(TlsListener::https, &[]), Ok(None));
        assert_eq!(port(TlsListener::https, &all), Ok(Some(443)));
        for missing in all {
            let others: Vec<_> = all.into_iter().filter(|setting| *setting != missing).collect();
            assert!(port(TlsListener::https, &others).unwrap_err().contains(missing.0));
        }
    }
}
