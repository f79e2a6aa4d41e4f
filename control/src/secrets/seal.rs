//! Encrypts secrets under `JWT_SECRET` for storage in PostgreSQL or Redis.
//!
//! Layout: nonce [12] | ciphertext | tag [16], AES-256-GCM. The purpose is associated data, so one sealed value cannot replace another.

use crate::config::Rotating;
use aws_lc_rs::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use kit::env::unquoted;
use proto::secret::mac;
use secrecy::ExposeSecret as _;

/// None of this process's secrets decrypts the value.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("sealed under another JWT_SECRET")]
pub struct SealError;

/// Encrypts with the current secret, and decrypts with the current or previous one.
pub struct Sealer {
    current: LessSafeKey,
    /// Used only to decrypt.
    previous: Vec<LessSafeKey>,
}

proto::debug_fields!(Sealer {});

#[derive(Debug, PartialEq, Eq)]
pub struct Opened {
    pub plain: Vec<u8>,
    /// It was encrypted with the previous secret, and must be re-encrypted.
    pub stale: bool,
}

impl Sealer {
    pub fn new(current: &str, previous: Option<&str>) -> Self {
        // A byte order mark or quotes from a secret's file are not part of the key, but existing seals may include them.
        let clean = unquoted(current);
        let mut others: Vec<&str> = [Some(current), previous, previous.map(unquoted)].into_iter().flatten().collect();
        others.retain(|other| *other != clean);
        others.dedup();
        Self { current: key(clean), previous: others.into_iter().map(key).collect() }
    }

    pub fn of(secret: &Rotating) -> Self {
        let previous = secret.previous.as_ref().map(|previous| previous.expose_secret());
        Self::new(secret.current.expose_secret(), previous)
    }

    /// Whether it also opens seals of another secret.
    pub const fn is_rotating(&self) -> bool {
        !self.previous.is_empty()
    }

    /// Encrypts a value. `purpose` identifies its use and its row.
    pub fn seal(&self, purpose: &str, plain: &[u8]) -> Result<Vec<u8>, SealError> {
        let nonce: [u8; NONCE_LEN] = kit::random::bytes();
        let mut sealed = plain.to_vec();
        let aad = Aad::from(purpose.as_bytes());
        let used = Nonce::assume_unique_for_key(nonce);
        self.current.seal_in_place_append_tag(used, aad, &mut sealed).map_err(|_| SealError)?;
        Ok([nonce.as_slice(), &sealed].concat())
    }

    pub fn open(&self, purpose: &str, sealed: &[u8]) -> Result<Opened, SealError> {
        if let Some(plain) = open(&self.current, purpose, sealed) {
            return Ok(Opened { plain, stale: false });
        }
        let plain = self.previous.iter().find_map(|key| open(key, purpose, sealed));
        plain.map(|plain| Opened { plain, stale: true }).ok_or(SealError)
    }

    /// Reseals a value under the current secret. `None` if it already uses that secret.
    pub fn renew(&self, purpose: &str, sealed: &[u8]) -> Result<Option<Vec<u8>>, SealError> {
        let opened = self.open(purpose, sealed)?;
        if opened.stale { self.seal(purpose, &opened.plain).map(Some) } else { Ok(None) }
    }
}

fn key(secret: &str) -> LessSafeKey {
    let bytes = mac(secret.as_bytes(), &[b"keystone seal v1"]);
    LessSafeKey::new(UnboundKey::new(&AES_256_GCM, &bytes).expect("32 bytes are a key of AES-256"))
}

fn open(key: &LessSafeKey, purpose: &str, sealed: &[u8]) -> Option<Vec<u8>> {
    let (nonce, rest) = sealed.split_first_chunk::<NONCE_LEN>()?;
    let mut buffer = rest.to_vec();
    let nonce = Nonce::assume_unique_for_key(*nonce);
    key.open_in_place(nonce, Aad::from(purpose.as_bytes()), &mut buffer).ok().map(|plain| plain.to_vec())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn seals_keyed_with_a_byte_order_mark_still_open() {
        let sealed = Sealer { current: key("\u{feff}one"), previous: Vec::new() }.seal("test", b"plain").unwrap();
        assert_eq!(Sealer::new("\u{feff}one", None).open("test", &sealed).unwrap().plain, b"plain");
    }

    #[test]
    fn a_seal_opens_for_its_purpose_under_the_secret_and_its_successor() {
        let old = Sealer::new("one", None);
        let sealed = old.seal("token_key 1", b"plain").unwrap();
        assert_eq!(old.open("token_key 1", &sealed), Ok(Opened { plain: b"plain".to_vec(), stale: false }));
        assert_eq!(old.open("token_key 2", &sealed), Err(SealError));
        let rotated = Sealer::new("two", Some("one"));
        assert_eq!(rotated.open("token_key 1", &sealed), Ok(Opened { plain: b"plain".to_vec(), stale: true }));
        assert_eq!(Sealer::new("two", None).open("token_key 1", &sealed), Err(SealError));
        assert_eq!(old.open("token_key 1", b"short"), Err(SealError));
    }
}
