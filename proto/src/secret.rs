//! The cluster secret and the keys made from it: tickets, session handles, ICE passwords, edge-to-control bearers.
//!
//! One secret is current; the previous one is still accepted so that a rotation ends no session. Each purpose has a key
//! of its own, so a value sealed for one purpose is invalid for any other.

use crate::version::MinorVersion;
use aws_lc_rs::{
    aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey},
    constant_time, digest, hmac,
};
use data_encoding::BASE64URL_NOPAD;
use serde::{Deserialize, Serialize};

/// Bytes in the cluster secret and in every key made from it.
pub const SECRET_BYTES: usize = 32;

/// What a derived key is for. The label is part of the derivation and must never change.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Purpose {
    Ticket,
    /// Sealed WHIP/WHEP session handles.
    Handle,
    IcePassword,
    /// Bearer tokens for `/internal/v1`, between edges and control-apis in both directions, and among control-apis.
    Internal,
    SrtCookie,
    /// Messages between control-apis.
    Gossip,
    /// Values that admit an HLS viewer's requests.
    Viewer,
    /// Descriptions of WebRTC sessions, from edge to edge.
    Description,
    /// Tickets for HTTP requests between edges.
    Peer,
}

impl Purpose {
    const fn label(self) -> &'static [u8] {
        match self {
            Self::Ticket => b"keystone ticket v1",
            Self::Handle => b"keystone handle v1",
            Self::IcePassword => b"keystone ice-pwd v1",
            Self::Internal => b"keystone internal v1",
            Self::SrtCookie => b"keystone srt-cookie v1",
            Self::Gossip => b"keystone gossip v1",
            Self::Viewer => b"keystone viewer v1",
            Self::Description => b"keystone description v1",
            Self::Peer => b"keystone peer v1",
        }
    }
}

/// One generation of the cluster secret.
#[derive(Clone, PartialEq, Eq)]
pub struct ClusterSecret([u8; SECRET_BYTES]);

crate::debug_fields!(ClusterSecret {});

impl ClusterSecret {
    /// Wraps 32 random bytes from the caller.
    pub const fn from_bytes(bytes: [u8; SECRET_BYTES]) -> Self {
        Self(bytes)
    }

    /// Makes a secret from text of any length: its SHA-256.
    pub fn from_setting(text: &str) -> Self {
        Self(sha256(text.as_bytes()))
    }

    /// The secret for `EDGE_SECRET`. It differs between minor versions, so that no other version's service is accepted.
    pub fn from_edge_secret(text: &str) -> Self {
        Self::from_setting(&format!("{} {text}", MinorVersion::own()))
    }

    /// Reads base64url without padding.
    pub fn decode(text: &str) -> Option<Self> {
        BASE64URL_NOPAD.decode(text.as_bytes()).ok()?.try_into().ok().map(Self)
    }

    /// Writes base64url without padding, for the sealed row in Postgres and the key in Redis only.
    pub fn encode(&self) -> String {
        BASE64URL_NOPAD.encode(&self.0)
    }

    /// The key for one purpose.
    pub fn key(&self, purpose: Purpose) -> [u8; SECRET_BYTES] {
        mac(&self.0, &[purpose.label()])
    }

    /// Encrypts and signs bytes: `generation u8 | nonce [12] | cipher text | tag [16]`. `nonce` is 96 fresh random bits.
    pub fn seal(&self, purpose: Purpose, nonce: [u8; NONCE_LEN], mut plain: Vec<u8>) -> Option<Vec<u8>> {
        let key = self.cipher(purpose)?;
        let sealing = Nonce::assume_unique_for_key(nonce);
        key.seal_in_place_append_tag(sealing, Aad::empty(), &mut plain).ok()?;
        let mut out = Vec::with_capacity(plain.len().saturating_add(NONCE_LEN).saturating_add(1));
        out.push(self.generation());
        out.extend(nonce);
        out.extend(plain);
        Some(out)
    }

    fn cipher(&self, purpose: Purpose) -> Option<LessSafeKey> {
        UnboundKey::new(&AES_256_GCM, &self.key(purpose)).ok().map(LessSafeKey::new)
    }

    /// A byte that identifies this generation in sealed values.
    pub fn generation(&self) -> u8 {
        let [first, ..] = mac(&self.0, &[b"keystone generation v1"]);
        first
    }
}

/// The current secret and, during a rotation, the one before.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Keyring {
    pub current: ClusterSecret,
    /// Used only to verify and decrypt.
    pub previous: Option<ClusterSecret>,
}

impl Keyring {
    /// The secrets to try, newest first.
    pub fn all(&self) -> impl Iterator<Item = &ClusterSecret> {
        std::iter::once(&self.current).chain(self.previous.as_ref())
    }

    /// Opens what [`ClusterSecret::seal`] made for the same purpose; `None` for anything else.
    pub fn open(&self, purpose: Purpose, sealed: &[u8]) -> Option<Vec<u8>> {
        let (&generation, rest) = sealed.split_first()?;
        let (nonce, sealed) = rest.split_first_chunk::<NONCE_LEN>()?;
        self.all().filter(|secret| secret.generation() == generation).find_map(|secret| {
            let mut buffer = sealed.to_vec();
            let opening = Nonce::assume_unique_for_key(*nonce);
            let len = secret.cipher(purpose)?.open_in_place(opening, Aad::empty(), &mut buffer).ok()?.len();
            buffer.truncate(len);
            Some(buffer)
        })
    }
}

/// What control-api publishes in Redis so that an edge needs no settings: `ks:secrets`.
#[derive(Clone, Serialize, Deserialize)]
pub struct PublishedSecrets {
    /// The cluster's version. An edge reads [`PublishedVersion`] first, because the other fields may differ with it.
    pub version: MinorVersion,
    /// [`ClusterSecret::encode`] of the current secret. An edge of 0.5 checks no version, and must not find it as `current`.
    #[serde(rename = "secret")]
    pub current: String,
    /// The previous secret, while it is still accepted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub previous: Option<String>,
    /// The stream-key check secret, same encoding. It never rotates by itself: printed keys depend on it.
    pub stream_key: String,
    /// Public halves of the token keys, newest first.
    pub token_keys: Vec<crate::token::PublicKey>,
}

crate::debug_fields!(PublishedSecrets { token_keys });

/// What an edge can read of any version's [`PublishedSecrets`].
#[derive(Debug, Deserialize)]
pub struct PublishedVersion {
    #[serde(default = "MinorVersion::unmarked")]
    pub version: MinorVersion,
}

/// HMAC-SHA256 over the parts, each preceded by its length so that no two lists of parts collide.
pub fn mac(key: &[u8], parts: &[&[u8]]) -> [u8; SECRET_BYTES] {
    let key = hmac::Key::new(hmac::HMAC_SHA256, key);
    let mut context = hmac::Context::with_key(&key);
    for part in parts {
        context.update(&u32::try_from(part.len()).unwrap_or(u32::MAX).to_be_bytes());
        context.update(part);
    }
    let mut out = [0; SECRET_BYTES];
    out.copy_from_slice(context.sign().as_ref());
    out
}

/// Bytes of a MAC in tickets and the like.
pub(crate) const MAC_BYTES: usize = 16;

/// [`mac`], truncated for values that must be short.
pub(crate) fn short_mac(key: &[u8], parts: &[&[u8]]) -> [u8; MAC_BYTES] {
    mac(key, parts).first_chunk().copied().unwrap_or_default()
}

/// SHA-256.
pub fn sha256(bytes: &[u8]) -> [u8; SECRET_BYTES] {
    let mut out = [0; SECRET_BYTES];
    out.copy_from_slice(digest::digest(&digest::SHA256, bytes).as_ref());
    out
}

/// SHA-256 as 64 lower-case hexadecimal digits: how stream keys and refresh tokens are stored.
pub fn sha256_hex(bytes: &[u8]) -> String {
    data_encoding::HEXLOWER.encode(&sha256(bytes))
}

/// Compares in constant time.
pub fn same(a: &[u8], b: &[u8]) -> bool {
    constant_time::verify_slices_are_equal(a, b).is_ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn purposes_and_generations_have_different_keys() {
        let a = ClusterSecret::from_setting("a");
        let b = ClusterSecret::from_setting("b");
        assert_ne!(a.key(Purpose::Ticket), a.key(Purpose::Handle));
        assert_ne!(a.key(Purpose::Ticket), b.key(Purpose::Ticket));
        assert_eq!(ClusterSecret::decode(&a.encode()), Some(a.clone()));
        assert_eq!(format!("{a:?}"), "ClusterSecret { .. }");
    }

    #[test]
    fn mac_parts_do_not_run_together() {
        assert_ne!(mac(b"k", &[b"ab", b"c"]), mac(b"k", &[b"a", b"bc"]));
    }

    #[test]
    fn sha256_is_the_published_vector() {
        assert_eq!(sha256_hex(b"abc"), "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad");
    }
}
