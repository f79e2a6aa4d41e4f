//! Accepts a source's certificate by its fingerprint, or else by the usual authorities.

use super::error::Error;
use aws_lc_rs::digest::{SHA256, digest};
use parking_lot::Mutex;
use std::sync::Arc;
use tokio_rustls::rustls::{
    self, CertificateError, ClientConfig, DigitallySignedStruct, SignatureScheme,
    client::{
        WebPkiServerVerifier,
        danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier},
    },
    crypto::{WebPkiSupportedAlgorithms, verify_tls13_signature_with_raw_key},
    pki_types::{CertificateDer, ServerName, UnixTime},
};
use x509_cert::{
    Certificate,
    der::{Decode as _, Encode as _},
    spki::SubjectPublicKeyInfoOwned,
};

#[derive(Debug)]
pub(super) struct Verifier {
    authorities: Arc<WebPkiServerVerifier>,
    algorithms: WebPkiSupportedAlgorithms,
    /// The source's host, and the only fingerprint that it may have.
    pin: Option<(ServerName<'static>, String)>,
    refusal: Mutex<Option<Error>>,
}

fn fingerprint(certificate: &[u8]) -> String {
    data_encoding::HEXLOWER.encode(digest(&SHA256, certificate).as_ref())
}

impl Verifier {
    pub(super) fn install(
        config: &mut ClientConfig,
        authorities: Arc<WebPkiServerVerifier>,
        pin: Option<(&str, String)>,
    ) -> Result<Arc<Self>, Error> {
        let pin = match pin {
            Some((host, fingerprint)) => {
                let name =
                    ServerName::try_from(host.trim_matches(['[', ']']).to_owned()).map_err(|_| Error::Address)?;
                Some((name, fingerprint))
            }
            None => None,
        };
        let algorithms = config.crypto_provider().signature_verification_algorithms;
        let verifier = Arc::new(Self { authorities, algorithms, pin, refusal: Mutex::default() });
        config.dangerous().set_certificate_verifier(verifier.clone());
        Ok(verifier)
    }

    /// Why the certificate of the source's newest connection was refused.
    pub(super) fn refusal(&self) -> Option<Error> {
        self.refusal.lock().take()
    }

    /// rustls cannot read certificates of X.509 version 1, which many cameras have.
    fn pinned_key(&self, certificate: &[u8]) -> Option<SubjectPublicKeyInfoOwned> {
        let (_, pin) = self.pin.as_ref()?;
        if *pin != fingerprint(certificate) {
            return None;
        }
        Some(Certificate::from_der(certificate).ok()?.tbs_certificate.subject_public_key_info)
    }
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        let found = fingerprint(certificate);
        let (result, refusal) = match &self.pin {
            Some((_, pin)) if *pin == found => (Ok(ServerCertVerified::assertion()), None),
            Some((host, _)) if host == name => {
                (Err(CertificateError::ApplicationVerificationFailure.into()), Some(Error::OtherCertificate(found)))
            }
            _ => (
                self.authorities.verify_server_cert(certificate, intermediates, name, ocsp, now),
                Some(Error::Untrusted(found)),
            ),
        };
        *self.refusal.lock() = refusal.filter(|_| result.is_err());
        result
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        let Some(key) = self.pinned_key(certificate) else {
            return self.authorities.verify_tls12_signature(message, certificate, signed);
        };
        let mut algorithms =
            self.algorithms.mapping.iter().filter(|(scheme, _)| *scheme == signed.scheme).flat_map(|(_, all)| *all);
        let is_valid = algorithms.any(|algorithm| {
            algorithm.verify_signature(key.subject_public_key.raw_bytes(), message, signed.signature()).is_ok()
        });
        if is_valid { Ok(HandshakeSignatureValid::assertion()) } else { Err(CertificateError::BadSignature.into()) }
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        match self.pinned_key(certificate).and_then(|key| key.to_der().ok()) {
            Some(key) => verify_tls13_signature_with_raw_key(message, &key.into(), signed, &self.algorithms),
            None => self.authorities.verify_tls13_signature(message, certificate, signed),
        }
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.authorities.supported_verify_schemes()
    }
}
