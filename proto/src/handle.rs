//! Session handles: the last path segment of a WHIP/WHEP session URL.
//!
//! A handle is sealed (AES-256-GCM under the cluster secret) and carries all that an edge needs to end or address the
//! session at its node, so any edge can serve `DELETE` and `PATCH`. Possession is the capability; it is valid for as
//! long as the session.
//!
//! Plain text (before sealing): `version u8 | role u8 | session [16] | client ufrag hash [8] | epoch u64 |
//! length-prefixed: stream, node, service, SRS session, SRS delete token`. Text: base64url of `generation u8 | nonce
//! [12] | cipher text | tag [16]`.

use crate::{
    ids::{NodeId, ServiceId, SessionId, StreamId},
    secret::{ClusterSecret, Keyring, Purpose},
    session::Role,
    ticket::{FieldReader, UFRAG_HASH_BYTES, role_byte, role_of},
};
use aws_lc_rs::aead::NONCE_LEN;
use data_encoding::BASE64URL_NOPAD;

const VERSION: u8 = 1;
/// Maximum length of a handle, in characters.
pub const HANDLE_LEN_MAX: usize = 600;
/// Longest value SRS may put into `session=` or `token=` of its `Location`, in bytes; SRS 5 writes under 70.
pub const SRS_VALUE_LEN_MAX: usize = 128;

/// What an edge must know to address a session at its node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Handle {
    pub session: SessionId,
    pub role: Role,
    pub stream: StreamId,
    /// The node that carries it.
    pub node: NodeId,
    /// The node's instance. The session does not survive a restart.
    pub service: ServiceId,
    /// The epoch it was admitted under.
    pub epoch: u64,
    /// [`crate::ticket::ufrag_hash`] of the client's own ICE ufrag: another ufrag in a PATCH is an ICE restart.
    pub client_ufrag_hash: [u8; UFRAG_HASH_BYTES],
    /// SRS's `session=` value (`local ufrag:remote ufrag`). Empty for viewers, who have no session at a node.
    pub srs_session: Box<str>,
    /// SRS's `token=` value, which its DELETE demands.
    pub srs_token: Box<str>,
}

/// Not a valid handle for this cluster. The cause is deliberately not disclosed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("no such session")]
pub struct HandleError;

impl Handle {
    /// Seals the handle. `nonce` is 96 fresh random bits.
    pub fn seal(&self, secret: &ClusterSecret, nonce: [u8; NONCE_LEN]) -> Result<String, HandleError> {
        let mut plain = Vec::with_capacity(256);
        plain.extend([VERSION, role_byte(self.role)]);
        plain.extend(self.session.as_bytes());
        plain.extend(self.client_ufrag_hash);
        plain.extend(self.epoch.to_be_bytes());
        for text in
            [self.stream.as_str(), self.node.as_str(), self.service.as_str(), &self.srs_session, &self.srs_token]
        {
            if text.len() > SRS_VALUE_LEN_MAX {
                return Err(HandleError);
            }
            plain.push(u8::try_from(text.len()).map_err(|_| HandleError)?);
            plain.extend(text.as_bytes());
        }
        secret.seal(Purpose::Handle, nonce, plain).map(|sealed| BASE64URL_NOPAD.encode(&sealed)).ok_or(HandleError)
    }

    /// Opens a handle.
    pub fn open(text: &str, keys: &Keyring) -> Result<Self, HandleError> {
        if text.len() > HANDLE_LEN_MAX {
            return Err(HandleError);
        }
        let sealed = BASE64URL_NOPAD.decode(text.as_bytes()).map_err(|_| HandleError)?;
        let plain = keys.open(Purpose::Handle, &sealed).ok_or(HandleError)?;
        Self::read(&plain).ok_or(HandleError)
    }

    fn read(plain: &[u8]) -> Option<Self> {
        let mut at = FieldReader(plain);
        let [version, role] = at.take()?;
        if version != VERSION {
            return None;
        }
        Some(Self {
            role: role_of(role)?,
            session: SessionId::from_bytes(at.take()?),
            client_ufrag_hash: at.take()?,
            epoch: u64::from_be_bytes(at.take()?),
            stream: StreamId::parse(at.text()?).ok()?,
            node: NodeId::parse(at.text()?).ok()?,
            service: ServiceId::parse(at.text()?).ok()?,
            srs_session: at.text()?.into(),
            srs_token: at.text()?.into(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn handle() -> Handle {
        Handle {
            session: SessionId::from_bytes([1; 16]),
            role: Role::Play,
            stream: StreamId::parse("cam").unwrap(),
            node: NodeId::parse("n1").unwrap(),
            service: ServiceId::parse("9j51a805").unwrap(),
            epoch: 4,
            client_ufrag_hash: [9; 8],
            srs_session: "abcd:efgh".into(),
            srs_token: "0123456z9".into(),
        }
    }

    fn ring(text: &str) -> Keyring {
        Keyring { current: ClusterSecret::from_setting(text), previous: None }
    }

    #[test]
    fn only_edges_of_the_same_cluster_can_open_a_handle() {
        let text = handle().seal(&ring("a").current, [7; 12]).unwrap();
        assert!(text.len() <= HANDLE_LEN_MAX);
        assert_eq!(Handle::open(&text, &ring("a")).unwrap(), handle());
        assert_eq!(Handle::open(&text, &ring("b")), Err(HandleError));
        let rotated =
            Keyring { current: ClusterSecret::from_setting("b"), previous: Some(ClusterSecret::from_setting("a")) };
        assert_eq!(Handle::open(&text, &rotated).unwrap(), handle());
    }

    #[test]
    fn a_handle_does_not_reveal_its_content() {
        let text = handle().seal(&ring("a").current, [7; 12]).unwrap();
        let bytes = BASE64URL_NOPAD.decode(text.as_bytes()).unwrap();
        assert!(!bytes.windows(9).any(|w| w == b"0123456z9"));
    }

    proptest! {
        #[test]
        fn damage_and_junk_are_refused(at in 0_usize..300, to: u8, junk: String) {
            let keys = ring("a");
            let text = handle().seal(&keys.current, [7; 12]).unwrap();
            let mut bytes = text.clone().into_bytes();
            if let Some(byte) = bytes.get_mut(at) { *byte = to; }
            let damaged = String::from_utf8_lossy(&bytes).into_owned();
            prop_assert_eq!(Handle::open(&damaged, &keys).is_ok(), damaged == text);
            prop_assert!(Handle::open(&junk, &keys).is_err());
        }
    }
}
