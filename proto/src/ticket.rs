//! Tickets: proof of an edge's admission, which comes back in SRS's hook.
//!
//! A ticket travels as query value `kst` on the way into SRS and returns in the hook's `param`. It replaces the
//! client's credential there. Its MAC is keyed by the cluster secret and covers its bytes *and* its scope: node,
//! instance and stream. The scope comes from the hook, not the ticket, so a ticket does not verify in any other scope.
//!
//! Layout (big-endian), then base64url without padding, at most [`TICKET_LEN_MAX`] characters: `version u8 | generation
//! u8 | role u8 | protocol u8 | expires_at u32 | epoch u64 | session [16] | ufrag hash [8] | address tag u8 (0, 4, 6) +
//! 0/4/16 bytes | edge length u8 + bytes | credential | mac [16]`, where the credential is a tag u8 (0 open, 1 stream
//! key, 2 token) + 0/32/16 bytes.
//!
//! A ticket without a credential, such as that of a pull, has version 1 and leaves that field out.

use crate::{
    ids::{EdgeId, NodeId, ServiceId, SessionId, StreamId, TokenId},
    internal::Credential,
    secret::{ClusterSecret, Keyring, MAC_BYTES, Purpose, same, sha256, short_mac},
    session::{Protocol, Role},
};
use data_encoding::{BASE64URL_NOPAD, HEXLOWER};
use std::net::IpAddr;

/// The query parameter that carries a ticket.
pub const PARAM: &str = "kst";
/// The query parameter under which the gateway gives the ICE ufrag to SRS.
pub const UFRAG_PARAM: &str = "ice-ufrag";
/// Maximum ticket length in characters, limited by SRT's stream id (docs/srs.md).
pub const TICKET_LEN_MAX: usize = 200;
/// How long a ticket may be used for its first hook, in seconds.
pub const LIFE_SECONDS: u64 = 30;

const WITHOUT_CREDENTIAL: u8 = 1;
const WITH_CREDENTIAL: u8 = 2;
/// The role byte of an edge's own pull.
const PULL: u8 = 3;
/// Bytes of the ICE ufrag's hash.
pub const UFRAG_HASH_BYTES: usize = 8;

/// An admission granted by an edge.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Ticket {
    /// The session this admission opened.
    pub session: SessionId,
    pub role: Role,
    /// This is an edge's pull, shared by all its viewers, and not a viewer itself.
    pub pull: bool,
    /// The client's protocol.
    pub protocol: Protocol,
    /// Unix seconds from which the first hook is refused.
    pub expires_at: u64,
    /// The epoch of the claim it was made under; for viewers the epoch of the placement that was followed.
    pub epoch: u64,
    /// The client's address as the edge saw it.
    pub client: Option<IpAddr>,
    /// [`ufrag_hash`] of the ICE ufrag that the gateway set, zero when there is none.
    pub ufrag_hash: [u8; UFRAG_HASH_BYTES],
    /// The edge that admitted it.
    pub edge: EdgeId,
    /// The credential that admitted it; [`Credential::Open`] for a viewer admitted by the stream's visibility alone.
    /// `None` for pulls, and for viewers of an edge without authentication.
    pub credential: Option<Credential>,
}

/// What a ticket is bound to besides its own content.
#[derive(Debug, Clone, Copy)]
pub struct Scope<'a> {
    /// The node it was made for.
    pub node: &'a NodeId,
    pub service: &'a ServiceId,
    /// The stream it was made for.
    pub stream: &'a StreamId,
}

/// Why a ticket is invalid for this scope.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum TicketError {
    /// It cannot be parsed.
    #[error("not a ticket")]
    Malformed,
    /// Issued by another cluster, or for another node, instance or stream.
    #[error("the ticket is for another place")]
    Mac,
}

/// Why a verified ticket does not match its hook.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Misfit {
    /// It is for the other role.
    #[error("the ticket is for the other role")]
    Role,
    /// The session at SRS was set up with another ICE ufrag than the admitted one.
    #[error("the ticket is for another ICE session")]
    Ufrag,
}

/// The first 8 bytes of the SHA-256 of an ICE ufrag.
pub fn ufrag_hash(ufrag: &str) -> [u8; UFRAG_HASH_BYTES] {
    let [a, b, c, d, e, f, g, h, ..] = sha256(ufrag.as_bytes());
    [a, b, c, d, e, f, g, h]
}

impl Ticket {
    /// Writes the ticket for one scope.
    pub fn seal(&self, secret: &ClusterSecret, scope: Scope<'_>) -> String {
        let mut out = Vec::with_capacity(TICKET_LEN_MAX);
        let version = if self.credential.is_some() { WITH_CREDENTIAL } else { WITHOUT_CREDENTIAL };
        let role = if self.pull { PULL } else { role_byte(self.role) };
        out.extend([version, secret.generation(), role, protocol_byte(self.protocol)]);
        out.extend(u32::try_from(self.expires_at).unwrap_or(u32::MAX).to_be_bytes());
        out.extend(self.epoch.to_be_bytes());
        out.extend(self.session.as_bytes());
        out.extend(self.ufrag_hash);
        put_origin(&mut out, self.client, &self.edge);
        if let Some(credential) = &self.credential {
            put_credential(&mut out, credential);
        }
        let tag = tag_of(&out, secret, scope);
        out.extend(tag);
        BASE64URL_NOPAD.encode(&out)
    }

    /// Parses a ticket and verifies it for one scope. The caller checks [`Ticket::expired`], because expiry does not
    /// apply to later hooks of a session that is already bound.
    pub fn open(text: &str, keys: &Keyring, scope: Scope<'_>) -> Result<Self, TicketError> {
        if text.len() > TICKET_LEN_MAX {
            return Err(TicketError::Malformed);
        }
        let bytes = BASE64URL_NOPAD.decode(text.as_bytes()).map_err(|_| TicketError::Malformed)?;
        let body_len = bytes.len().checked_sub(MAC_BYTES).ok_or(TicketError::Malformed)?;
        let (body, tag) = bytes.split_at_checked(body_len).ok_or(TicketError::Malformed)?;
        let (ticket, generation) = Self::read(body).ok_or(TicketError::Malformed)?;
        let known = keys.all().filter(|secret| secret.generation() == generation);
        for secret in known {
            if same(&tag_of(body, secret, scope), tag) {
                return Ok(ticket);
            }
        }
        Err(TicketError::Mac)
    }

    /// Checks a verified ticket against its hook's role and, if present, [`UFRAG_PARAM`].
    pub fn fits(&self, role: Role, ufrag: Option<&str>) -> Result<(), Misfit> {
        if self.role != role {
            return Err(Misfit::Role);
        }
        let hash = ufrag.map_or([0; UFRAG_HASH_BYTES], ufrag_hash);
        if hash == self.ufrag_hash { Ok(()) } else { Err(Misfit::Ufrag) }
    }

    /// Whether the first hook comes too late.
    pub const fn expired(&self, now_unix: u64) -> bool {
        now_unix >= self.expires_at
    }

    fn read(body: &[u8]) -> Option<(Self, u8)> {
        let mut at = FieldReader(body);
        let [version, generation, role, protocol] = at.take::<4>()?;
        if !(WITHOUT_CREDENTIAL..=WITH_CREDENTIAL).contains(&version) {
            return None;
        }
        let expires_at = u64::from(u32::from_be_bytes(at.take::<4>()?));
        let epoch = u64::from_be_bytes(at.take::<8>()?);
        let session = SessionId::from_bytes(at.take::<16>()?);
        let ufrag_hash = at.take::<UFRAG_HASH_BYTES>()?;
        let (client, edge) = origin_of(&mut at)?;
        let credential = if version == WITH_CREDENTIAL { Some(credential_of(&mut at)?) } else { None };
        if !at.0.is_empty() {
            return None;
        }
        let ticket = Self {
            session,
            role: if role == PULL { Role::Play } else { role_of(role)? },
            pull: role == PULL,
            protocol: protocol_of(protocol)?,
            expires_at,
            epoch,
            client,
            ufrag_hash,
            edge,
            credential,
        };
        Some((ticket, generation))
    }
}

/// Writes the client address and the edge: address tag u8 (0, 4, 6), 0, 4 or 16 bytes, edge length u8, edge. Viewer
/// values use the same layout.
pub(crate) fn put_origin(out: &mut Vec<u8>, client: Option<IpAddr>, edge: &EdgeId) {
    match client {
        None => out.push(0),
        Some(IpAddr::V4(ip)) => {
            out.push(4);
            out.extend(ip.octets());
        }
        Some(IpAddr::V6(ip)) => {
            out.push(6);
            out.extend(ip.octets());
        }
    }
    let edge = edge.as_str().as_bytes();
    out.push(u8::try_from(edge.len()).unwrap_or(u8::MAX));
    out.extend(edge);
}

/// The inverse of [`put_origin`].
pub(crate) fn origin_of(at: &mut FieldReader<'_>) -> Option<(Option<IpAddr>, EdgeId)> {
    let client = match at.take::<1>()? {
        [0] => None,
        [4] => Some(IpAddr::from(at.take::<4>()?)),
        [6] => Some(IpAddr::from(at.take::<16>()?)),
        _ => return None,
    };
    Some((client, EdgeId::parse(at.text()?).ok()?))
}

fn put_credential(out: &mut Vec<u8>, credential: &Credential) {
    match credential {
        Credential::Open => out.push(0),
        Credential::StreamKey { hash } => {
            out.push(1);
            // A hash that is not a SHA-256 produces an unparsable ticket.
            out.extend(HEXLOWER.decode(hash.as_bytes()).unwrap_or_default());
        }
        Credential::Token { jti } => {
            out.push(2);
            out.extend(jti.as_bytes());
        }
    }
}

fn credential_of(at: &mut FieldReader<'_>) -> Option<Credential> {
    match at.take::<1>()? {
        [0] => Some(Credential::Open),
        [1] => Some(Credential::StreamKey { hash: HEXLOWER.encode(&at.take::<32>()?) }),
        [2] => Some(Credential::Token { jti: TokenId::from_bytes(at.take::<16>()?) }),
        _ => None,
    }
}

/// Reads from the front of a slice, never past its end.
pub(crate) struct FieldReader<'a>(pub(crate) &'a [u8]);

impl<'a> FieldReader<'a> {
    pub(crate) fn take<const N: usize>(&mut self) -> Option<[u8; N]> {
        self.bytes(N)?.try_into().ok()
    }

    fn bytes(&mut self, len: usize) -> Option<&'a [u8]> {
        let (head, rest) = self.0.split_at_checked(len)?;
        self.0 = rest;
        Some(head)
    }

    /// A length-prefixed string.
    pub(crate) fn text(&mut self) -> Option<&'a str> {
        let [len] = self.take()?;
        std::str::from_utf8(self.bytes(len.into())?).ok()
    }
}

fn tag_of(body: &[u8], secret: &ClusterSecret, scope: Scope<'_>) -> [u8; MAC_BYTES] {
    let Scope { node, service, stream } = scope;
    let parts = [node.as_str(), service.as_str(), stream.as_str()].map(str::as_bytes);
    let [node, service, stream] = parts;
    short_mac(&secret.key(Purpose::Ticket), &[body, node, service, stream])
}

pub(crate) const fn role_byte(role: Role) -> u8 {
    match role {
        Role::Publish => 1,
        Role::Play => 2,
    }
}

pub(crate) fn role_of(byte: u8) -> Option<Role> {
    Role::ALL.into_iter().find(|role| role_byte(*role) == byte)
}

const fn protocol_byte(protocol: Protocol) -> u8 {
    match protocol {
        Protocol::Webrtc => 1,
        Protocol::Rtmp => 2,
        Protocol::Srt => 3,
        Protocol::Hls => 4,
        Protocol::HttpFlv => 5,
    }
}

fn protocol_of(byte: u8) -> Option<Protocol> {
    Protocol::ALL.into_iter().find(|protocol| protocol_byte(*protocol) == byte)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn ids(n: &str, s: &str, x: &str) -> (NodeId, ServiceId, StreamId) {
        (NodeId::parse(n).unwrap(), ServiceId::parse(s).unwrap(), StreamId::parse(x).unwrap())
    }

    fn ticket(client: Option<IpAddr>, edge: &str) -> Ticket {
        Ticket {
            session: SessionId::from_bytes([3; 16]),
            role: Role::Publish,
            pull: false,
            protocol: Protocol::Webrtc,
            expires_at: 1_800_000_000,
            epoch: 9,
            client,
            ufrag_hash: ufrag_hash("abcd"),
            edge: EdgeId::parse(edge).unwrap(),
            credential: Some(Credential::StreamKey { hash: "0a".repeat(32) }),
        }
    }

    fn ring(current: &str, previous: Option<&str>) -> Keyring {
        Keyring { current: ClusterSecret::from_setting(current), previous: previous.map(ClusterSecret::from_setting) }
    }

    #[test]
    fn the_longest_ticket_fits_its_limit() {
        let (node, service, stream) = ids(&"n".repeat(32), &"s".repeat(32), &"x".repeat(64));
        let scope = Scope { node: &node, service: &service, stream: &stream };
        let keys = ring("a", None);
        let longest = ticket(Some("2001:db8::1".parse().unwrap()), &"e".repeat(24));
        let text = longest.seal(&keys.current, scope);
        assert!(text.len() <= TICKET_LEN_MAX, "{}", text.len());
        assert!(!text.contains('='), "SRS splits values at =");
        assert_eq!(Ticket::open(&text, &keys, scope).unwrap(), longest);
    }

    #[test]
    fn credentials_round_trip() {
        let (node, service, stream) = ids("n1", "run1", "cam");
        let scope = Scope { node: &node, service: &service, stream: &stream };
        let keys = ring("a", None);
        let token = Credential::Token { jti: TokenId::from_bytes([9; 16]) };
        for credential in [Some(Credential::Open), Some(token), None] {
            let ticket = Ticket { credential, ..ticket(None, "e1") };
            assert_eq!(Ticket::open(&ticket.seal(&keys.current, scope), &keys, scope), Ok(ticket));
        }
    }

    #[test]
    fn a_ticket_is_valid_only_for_its_node_instance_and_stream() {
        let (node, service, stream) = ids("n1", "run1", "cam");
        let scope = Scope { node: &node, service: &service, stream: &stream };
        let keys = ring("a", None);
        let text = ticket(None, "e1").seal(&keys.current, scope);
        for (n, s, x) in [("n2", "run1", "cam"), ("n1", "run2", "cam"), ("n1", "run1", "cat")] {
            let (node, service, stream) = ids(n, s, x);
            let other = Scope { node: &node, service: &service, stream: &stream };
            assert_eq!(Ticket::open(&text, &keys, other), Err(TicketError::Mac));
        }
        assert_eq!(Ticket::open(&text, &ring("b", None), scope), Err(TicketError::Mac));
        assert!(Ticket::open(&text, &ring("b", Some("a")), scope).is_ok(), "the previous secret still opens");
    }

    proptest! {
        #[test]
        fn opening_never_panics_and_damage_is_seen(at in 0_usize..80, to: u8, junk: Vec<u8>) {
            let (node, service, stream) = ids("n1", "run1", "cam");
            let scope = Scope { node: &node, service: &service, stream: &stream };
            let keys = ring("a", None);
            let text = ticket(Some("192.0.2.1".parse().unwrap()), "e1").seal(&keys.current, scope);
            let mut bytes = text.clone().into_bytes();
            if let Some(byte) = bytes.get_mut(at) { *byte = to; }
            let damaged = String::from_utf8_lossy(&bytes).into_owned();
            prop_assert_eq!(Ticket::open(&damaged, &keys, scope).is_ok(), damaged == text);
            prop_assert!(Ticket::open(&BASE64URL_NOPAD.encode(&junk), &keys, scope).is_err());
        }
    }
}
