//! TLS client and server configurations, with a single crypto provider. Server certificates are always verified.

mod certificate;

use certificate::ReloadingCertificate;
use rustls::{
    CertificateError, ClientConfig, DigitallySignedStruct, Error, RootCertStore, ServerConfig, SignatureScheme,
    client::{
        WebPkiServerVerifier,
        danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier},
    },
    pki_types::{CertificateDer, DnsName, ServerName, UnixTime, pem::PemObject as _},
};
use std::{path::Path, sync::Arc};

/// Makes aws-lc-rs the process's crypto provider. Call first in `main`; a second call changes nothing.
pub fn install_provider() {
    if rustls::crypto::aws_lc_rs::default_provider().install_default().is_err() {
        tracing::debug!("a crypto provider was installed before");
    }
}

/// A client configuration that verifies names and chains against the [`roots`] for `ca_file`.
pub fn client_config(ca_file: Option<&Path>) -> Result<ClientConfig, String> {
    let roots = roots(ca_file)?;
    let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
    let config = ClientConfig::builder_with_provider(provider).with_safe_default_protocol_versions();
    Ok(config.map_err(|e| e.to_string())?.with_root_certificates(roots).with_no_client_auth())
}

/// The certificates of `ca_file`, or else those of the system and the public web.
pub fn roots(ca_file: Option<&Path>) -> Result<RootCertStore, String> {
    let mut roots = RootCertStore::empty();
    if let Some(path) = ca_file {
        let certificates = CertificateDer::pem_file_iter(path).map_err(|e| format!("{}: {e}", path.display()))?;
        for certificate in certificates {
            let certificate = certificate.map_err(|e| format!("{}: {e}", path.display()))?;
            roots.add(certificate).map_err(|e| format!("{}: {e}", path.display()))?;
        }
    } else {
        roots.extend(webpki_roots::TLS_SERVER_ROOTS.iter().cloned());
        for certificate in rustls_native_certs::load_native_certs().certs {
            // The system store may contain certificates that rustls rejects. The others are still usable.
            if let Err(error) = roots.add(certificate) {
                tracing::debug!(%error, "skipped an unusable system root certificate");
            }
        }
    }
    if roots.is_empty() {
        return Err("no root certificate found: install ca-certificates or set sslrootcert".to_owned());
    }
    Ok(roots)
}

/// A client configuration that accepts any certificate issued by `ca_file`, whichever host it names.
pub fn chain_only_client_config(ca_file: &Path) -> Result<ClientConfig, String> {
    with_other_names(Some(ca_file), OtherNames::Any)
}

/// A client configuration for a cluster that announces its members by IP address. A member's certificate must be for that address or for one of
/// `hosts`, the names under which the cluster was configured.
pub fn cluster_client_config(ca_file: Option<&Path>, hosts: &[&str]) -> Result<ClientConfig, String> {
    let names = hosts.iter().filter_map(|host| DnsName::try_from((*host).to_owned()).ok());
    with_other_names(ca_file, OtherNames::ForAddresses(names.map(ServerName::DnsName).collect()))
}

fn with_other_names(ca_file: Option<&Path>, other_names: OtherNames) -> Result<ClientConfig, String> {
    let mut config = client_config(ca_file)?;
    let roots = Arc::new(roots(ca_file)?);
    let provider = Arc::clone(config.crypto_provider());
    let full = WebPkiServerVerifier::builder_with_provider(roots, provider).build().map_err(|e| e.to_string())?;
    config.dangerous().set_certificate_verifier(Arc::new(Verifier(full, other_names)));
    Ok(config)
}

/// What a certificate may name instead of the host that was dialled.
#[derive(Debug)]
enum OtherNames {
    Any,
    /// One of these, if the host is an IP address.
    ForAddresses(Vec<ServerName<'static>>),
}

#[derive(Debug)]
struct Verifier(Arc<WebPkiServerVerifier>, OtherNames);

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let verify = |name: &ServerName<'_>| self.0.verify_server_cert(certificate, intermediates, name, ocsp, now);
        let result = verify(name);
        // rustls checks the name last, after the chain.
        let Err(Error::InvalidCertificate(
            CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. },
        )) = result
        else {
            return result;
        };
        match (&self.1, name) {
            (OtherNames::Any, _) => Ok(ServerCertVerified::assertion()),
            (OtherNames::ForAddresses(names), ServerName::IpAddress(_)) => {
                names.iter().map(verify).find(Result::is_ok).unwrap_or(result)
            }
            (OtherNames::ForAddresses(_), _) => result,
        }
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.0.verify_tls12_signature(message, certificate, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.0.verify_tls13_signature(message, certificate, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.0.supported_verify_schemes()
    }
}

/// A PEM file of private authorities or of servers' own certificates, for a client that cannot take a [`ClientConfig`].
#[derive(Debug, Clone)]
pub struct PrivateTrust {
    pinned: Vec<CertificateDer<'static>>,
    verifier: Arc<WebPkiServerVerifier>,
}

impl PrivateTrust {
    pub fn read(file: &Path) -> Result<Self, String> {
        let pinned = CertificateDer::pem_file_iter(file).and_then(Iterator::collect::<Result<Vec<_>, _>>);
        let pinned = pinned.map_err(|error| format!("cannot be read: {error}"))?;
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(pinned.iter().cloned());
        let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
        let verifier = WebPkiServerVerifier::builder_with_provider(Arc::new(roots), provider).build();
        Ok(Self { pinned, verifier: verifier.map_err(|_| "must be a PEM file with a certificate")? })
    }

    /// Checks the DER chain of a completed handshake. A certificate that is itself in the file needs no matching name or dates.
    pub fn verify(&self, chain: Vec<Vec<u8>>, host: &str) -> Result<(), Error> {
        let chain: Vec<_> = chain.into_iter().map(CertificateDer::from).collect();
        let (certificate, intermediates) = chain.split_first().ok_or(Error::NoCertificatesPresented)?;
        if self.pinned.contains(certificate) {
            return Ok(());
        }
        let name = ServerName::try_from(host).map_err(|_| Error::UnsupportedNameType)?;
        self.verifier.verify_server_cert(certificate, intermediates, &name, &[], UnixTime::now()).map(drop)
    }
}

/// A server configuration from PEM files with a certificate chain and a private key, without client authentication.
///
/// New connections get a renewed certificate without a restart.
pub fn server_config(cert_file: &Path, key_file: &Path) -> Result<ServerConfig, String> {
    let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
    let config = ServerConfig::builder_with_provider(provider).with_safe_default_protocol_versions();
    let config = config.map_err(|error| error.to_string())?.with_no_client_auth();
    Ok(config.with_cert_resolver(Arc::new(ReloadingCertificate::read(cert_file, key_file)?)))
}

/// Checks that the first certificate of a PEM file is for `host`, a DNS name or an IP address.
pub fn check_name(cert_file: &Path, host: &str) -> Result<(), String> {
    let at = |error: &dyn std::fmt::Display| format!("{}: {error}", cert_file.display());
    let name = ServerName::try_from(host).map_err(|error| format!("{host}: {error}"))?;
    let certificate = CertificateDer::from_pem_file(cert_file).map_err(|error| at(&error))?;
    let parsed = rustls::server::ParsedCertificate::try_from(&certificate).map_err(|error| at(&error))?;
    rustls::client::verify_server_name(&parsed, &name).map_err(|error| at(&error))
}
