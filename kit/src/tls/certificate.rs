//! Reloads a server's certificate and key from their files, so that a renewal needs no restart.

use parking_lot::Mutex;
use rustls::{
    crypto::aws_lc_rs::default_provider,
    pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject as _},
    server::{ClientHello, ResolvesServerCert},
    sign::CertifiedKey,
};
use std::{
    fmt::Display,
    path::{Path, PathBuf},
    sync::Arc,
    time::{Duration, Instant},
};

/// Handshakes read the files at most this often. An idle server does not read them.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

#[derive(Debug)]
pub(super) struct ReloadingCertificate {
    cert_file: PathBuf,
    key_file: PathBuf,
    state: Mutex<LoadedCertificate>,
}

#[derive(Debug)]
struct LoadedCertificate {
    current: Arc<CertifiedKey>,
    checked_at: Instant,
    /// Why the last check failed, so that each cause is logged once.
    failure: Option<String>,
}

impl ReloadingCertificate {
    pub(super) fn read(cert_file: &Path, key_file: &Path) -> Result<Self, String> {
        let current = read_pair(cert_file, key_file)?;
        let state = Mutex::new(LoadedCertificate { current, checked_at: Instant::now(), failure: None });
        Ok(Self { cert_file: cert_file.to_owned(), key_file: key_file.to_owned(), state })
    }

    /// A renewal writes two files, so the previous certificate stays until they match again.
    fn at(&self, now: Instant) -> Arc<CertifiedKey> {
        let mut state = self.state.lock();
        let previous = state.current.clone();
        if now.saturating_duration_since(state.checked_at) < CHECK_INTERVAL {
            return previous;
        }
        state.checked_at = now;
        // Handshakes on other threads do not wait for the disk.
        drop(state);
        let reloaded = self.reload(&previous);
        let mut state = self.state.lock();
        match reloaded {
            Ok(current) => {
                state.current = current;
                state.failure = None;
            }
            Err(error) if state.failure.as_ref() == Some(&error) => {}
            Err(error) => {
                tracing::warn!(%error, "cannot reload a TLS certificate; the previous one stays in use");
                state.failure = Some(error);
            }
        }
        state.current.clone()
    }

    /// The key is read even if the chain is unchanged, because a broken one would stop the next start.
    fn reload(&self, previous: &CertifiedKey) -> Result<Arc<CertifiedKey>, String> {
        let current = read_pair(&self.cert_file, &self.key_file)?;
        if current.cert != previous.cert {
            tracing::info!(file = %self.cert_file.display(), "reloaded a TLS certificate");
        }
        Ok(current)
    }
}

impl ResolvesServerCert for ReloadingCertificate {
    fn resolve(&self, _: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        Some(self.at(Instant::now()))
    }
}

fn read_chain(file: &Path) -> Result<Vec<CertificateDer<'static>>, String> {
    CertificateDer::pem_file_iter(file).and_then(Iterator::collect).map_err(|error| describe(file, &error))
}

fn read_pair(cert_file: &Path, key_file: &Path) -> Result<Arc<CertifiedKey>, String> {
    let chain = read_chain(cert_file)?;
    let key = PrivateKeyDer::from_pem_file(key_file).map_err(|error| describe(key_file, &error))?;
    match CertifiedKey::from_der(chain, key, &default_provider()) {
        Ok(pair) => Ok(Arc::new(pair)),
        Err(error) => Err(format!("{} (the key is {})", describe(cert_file, &error), key_file.display())),
    }
}

fn describe(file: &Path, error: &dyn Display) -> String {
    format!("{}: {error}", file.display())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;

    #[test]
    fn the_previous_certificate_stays_until_a_renewal_is_complete() {
        let fixtures = Path::new(env!("CARGO_MANIFEST_DIR")).join("../edge/tests/fixtures/tls");
        let folder = std::env::temp_dir().join(format!("keystone-tls-{}", crate::random::letters(8)));
        fs::create_dir(&folder).unwrap();
        let cert = folder.join("cert");
        let key = folder.join("key");
        fs::copy(fixtures.join("server.pem"), &cert).unwrap();
        fs::copy(fixtures.join("server.key"), &key).unwrap();
        let first = read_chain(&cert).unwrap();
        let certificate = ReloadingCertificate::read(&cert, &key).unwrap();
        let start = Instant::now();
        let served = |intervals: u32| certificate.at(start + CHECK_INTERVAL * intervals).cert.clone();

        fs::remove_file(&cert).unwrap();
        assert_eq!(served(1), first, "the file is missing");
        fs::write(&cert, "").unwrap();
        assert_eq!(served(2), first, "the file is empty");
        fs::copy(fixtures.join("renewed.pem"), &cert).unwrap();
        assert_eq!(served(3), first, "the key does not match yet");
        fs::copy(fixtures.join("renewed.key"), &key).unwrap();
        assert_eq!(served(3), first, "no check is due");
        assert_eq!(served(4), read_chain(&cert).unwrap());
        fs::copy(fixtures.join("server.key"), &key).unwrap();
        assert_eq!(served(5), read_chain(&cert).unwrap(), "only the key has changed");
        let warning = certificate.state.lock().failure.clone().unwrap();
        assert!(warning.contains(key.to_str().unwrap()), "{warning}");
        fs::remove_dir_all(folder).unwrap();
    }
}
