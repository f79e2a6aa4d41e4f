//! STUN as ICE uses it (RFC 8489, RFC 8445): binding requests and responses, short-term credentials, fingerprint.
//!
//! SRS reads no more of a request than its USERNAME and checks nothing (proto/src/srs/README.md), so the edge must. A message is
//! parsed in place; nothing is copied or allocated. Unsigned attributes after MESSAGE-INTEGRITY are ignored (RFC 8489
//! section 14.5), but a USERNAME there is rejected, because SRS would read it. Every length is checked against the
//! input, and no input makes this module panic.

mod message;

pub use message::{Class, IntegrityKey, Message, Transaction, is_stun};

use message::{HMAC_BYTES, fingerprint, kind_of};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

/// Bytes of the header.
pub const HEADER_BYTES: usize = 20;
/// Maximum message size. ICE messages fit an unfragmented datagram.
pub const MESSAGE_BYTES_MAX: usize = 1_500;
/// Maximum number of attributes. Browsers send fewer than ten.
pub const ATTRIBUTES_MAX: usize = 32;
/// Maximum length of a USERNAME (RFC 8489 section 14.3).
pub const USERNAME_BYTES_MAX: usize = 508;
/// Bytes of a transaction id.
pub const TRANSACTION_BYTES: usize = 12;
/// The fixed number in every message's header.
pub const MAGIC_COOKIE: [u8; 4] = [0x21, 0x12, 0xa4, 0x42];
/// The only method that ICE uses.
pub const BINDING: u16 = 1;

/// Why a STUN message is invalid.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum StunError {
    /// Fewer bytes than a header, or more than [`MESSAGE_BYTES_MAX`].
    #[error("{got} bytes are no STUN message")]
    Size { got: usize },
    /// The first byte or the cookie is another protocol's, or RFC 3489's.
    #[error("the header is not STUN's")]
    Header,
    /// The header's length is not that of the datagram, or no multiple of four.
    #[error("the length in the header is wrong")]
    Length,
    /// An attribute reaches past the end.
    #[error("an attribute is cut short")]
    Attribute,
    /// More than [`ATTRIBUTES_MAX`].
    #[error("more than {ATTRIBUTES_MAX} attributes")]
    TooMany,
    #[error("it has two USERNAMEs")]
    TwoNames,
    /// Something follows FINGERPRINT, or USERNAME follows MESSAGE-INTEGRITY.
    #[error("an attribute follows the signature")]
    Trailing,
    /// There is no MESSAGE-INTEGRITY, or it has the wrong size.
    #[error("it is not signed")]
    NotSigned,
    /// MESSAGE-INTEGRITY was made with another password, or over other bytes.
    #[error("its signature is wrong")]
    Signature,
    /// FINGERPRINT is present and wrong.
    #[error("its fingerprint is wrong")]
    Fingerprint,
}

/// The attribute types that ICE uses.
pub mod kind {
    /// `USERNAME`: receiver's ufrag, a colon, sender's ufrag.
    pub const USERNAME: u16 = 0x0006;
    /// `MESSAGE-INTEGRITY`: HMAC-SHA1 of all before it.
    pub const MESSAGE_INTEGRITY: u16 = 0x0008;
    /// `XOR-MAPPED-ADDRESS`: where the request came from.
    pub const XOR_MAPPED_ADDRESS: u16 = 0x0020;
    /// `PRIORITY` of the peer-reflexive candidate.
    pub const PRIORITY: u16 = 0x0024;
    /// `USE-CANDIDATE`: nominates this pair.
    pub const USE_CANDIDATE: u16 = 0x0025;
    /// `FINGERPRINT`: CRC-32 of all before it.
    pub const FINGERPRINT: u16 = 0x8028;
    /// `ICE-CONTROLLED`.
    pub const ICE_CONTROLLED: u16 = 0x8029;
    /// `ICE-CONTROLLING`.
    pub const ICE_CONTROLLING: u16 = 0x802a;
}

/// Bytes before an attribute's value.
const HEAD: usize = 4;

const FAMILY_V4: u8 = 1;
const FAMILY_V6: u8 = 2;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Attribute<'a> {
    /// Its type; see [`kind`].
    pub kind: u16,
    /// Its value, without padding.
    pub value: &'a [u8],
}

/// The attributes of a message, in order. The iteration ends at one that is cut short.
#[derive(Debug, Clone)]
pub struct Attributes<'a> {
    rest: &'a [u8],
}

impl<'a> Attributes<'a> {
    const fn new(rest: &'a [u8]) -> Self {
        Self { rest }
    }

    /// Bytes that were not yet read.
    const fn left(&self) -> usize {
        self.rest.len()
    }

    /// The next attribute; `Err` when it does not fit into what is left.
    fn read(&mut self) -> Result<Option<Attribute<'a>>, ()> {
        if self.rest.is_empty() {
            return Ok(None);
        }
        let (head, rest) = self.rest.split_first_chunk::<HEAD>().ok_or(())?;
        let &[k0, k1, l0, l1] = head;
        let len = usize::from(u16::from_be_bytes([l0, l1]));
        let (value, _) = rest.split_at_checked(len).ok_or(())?;
        let (_, next) = rest.split_at_checked(len.next_multiple_of(4)).ok_or(())?;
        self.rest = next;
        Ok(Some(Attribute { kind: u16::from_be_bytes([k0, k1]), value }))
    }
}

impl<'a> Iterator for Attributes<'a> {
    type Item = Attribute<'a>;

    fn next(&mut self) -> Option<Self::Item> {
        self.read().ok().flatten()
    }
}

/// Reads the value of an `XOR-MAPPED-ADDRESS`.
fn unmask(value: &[u8], transaction: &[u8; TRANSACTION_BYTES]) -> Option<SocketAddr> {
    let (&[_, family, p0, p1], address) = value.split_first_chunk::<4>()?;
    let [c0, c1, ..] = MAGIC_COOKIE;
    let port = u16::from_be_bytes([p0 ^ c0, p1 ^ c1]);
    let ip = match family {
        FAMILY_V4 => IpAddr::V4(Ipv4Addr::from(masked(<[u8; 4]>::try_from(address).ok()?, transaction))),
        FAMILY_V6 => IpAddr::V6(Ipv6Addr::from(masked(<[u8; 16]>::try_from(address).ok()?, transaction))),
        _ => return None,
    };
    Some(SocketAddr::new(ip, port))
}

/// Writes the value of an `XOR-MAPPED-ADDRESS`.
fn mask(address: SocketAddr, transaction: &[u8; TRANSACTION_BYTES], out: &mut Vec<u8>) {
    let [c0, c1, ..] = MAGIC_COOKIE;
    let [p0, p1] = address.port().to_be_bytes();
    match address.ip().to_canonical() {
        IpAddr::V4(ip) => {
            out.extend([0, FAMILY_V4, p0 ^ c0, p1 ^ c1]);
            out.extend(masked(ip.octets(), transaction));
        }
        IpAddr::V6(ip) => {
            out.extend([0, FAMILY_V6, p0 ^ c0, p1 ^ c1]);
            out.extend(masked(ip.octets(), transaction));
        }
    }
}

/// Masks the octets with the cookie and the transaction id. It is its own inverse.
fn masked<const N: usize>(mut octets: [u8; N], transaction: &[u8; TRANSACTION_BYTES]) -> [u8; N] {
    for (octet, mask) in octets.iter_mut().zip(MAGIC_COOKIE.iter().chain(transaction)) {
        *octet ^= mask;
    }
    octets
}

/// Bytes that [`binding_success`] writes at most: header, an IPv6 address, integrity, fingerprint.
pub const BINDING_SUCCESS_BYTES_MAX: usize = HEADER_BYTES + 24 + 24 + 8;

/// A message being written. The header's length is right after every step.
#[derive(Debug)]
pub struct Writer<'b> {
    out: &'b mut Vec<u8>,
}

impl<'b> Writer<'b> {
    /// Clears `out` and starts a binding message.
    pub fn binding(class: Class, transaction: &Transaction, out: &'b mut Vec<u8>) -> Self {
        Self::new(class, BINDING, transaction, out)
    }

    /// Begins a message of any method, such as TURN's.
    pub fn new(class: Class, method: u16, transaction: &Transaction, out: &'b mut Vec<u8>) -> Self {
        out.clear();
        out.extend(kind_of(class, method).to_be_bytes());
        out.extend([0, 0]);
        out.extend(MAGIC_COOKIE);
        out.extend(transaction);
        Self { out }
    }

    /// Adds an attribute, unless it would overflow a length field.
    pub fn attribute(self, kind: u16, value: &[u8]) -> Self {
        self.with(kind, |out| out.extend_from_slice(value))
    }

    /// Adds `XOR-MAPPED-ADDRESS`. An IPv4-mapped IPv6 address is written as IPv4.
    pub fn mapped(self, address: SocketAddr, transaction: &Transaction) -> Self {
        self.address(kind::XOR_MAPPED_ADDRESS, address, transaction)
    }

    /// Adds an attribute that has the form of `XOR-MAPPED-ADDRESS`.
    pub fn address(self, kind: u16, address: SocketAddr, transaction: &Transaction) -> Self {
        self.with(kind, |out| mask(address, transaction, out))
    }

    /// Signs all that was written so far.
    pub fn integrity(self, key: &IntegrityKey) -> Self {
        match key.sign(self.out) {
            Some(signature) => self.attribute(kind::MESSAGE_INTEGRITY, &signature),
            None => self,
        }
    }

    /// Adds the fingerprint, which ends the message.
    pub fn fingerprint(self) {
        // The header's length must include the attribute before the CRC is computed.
        let whole = self.attribute(kind::FINGERPRINT, &[0; 4]);
        let Some(at) = whole.out.len().checked_sub(8) else { return };
        let right = fingerprint(whole.out.get(..at).unwrap_or_default()).to_be_bytes();
        if let Some((_, value)) = whole.out.split_last_chunk_mut::<4>() {
            *value = right;
        }
    }

    fn with(self, kind: u16, write: impl FnOnce(&mut Vec<u8>)) -> Self {
        let start = self.out.len();
        self.out.extend(kind.to_be_bytes());
        self.out.extend([0, 0]);
        write(self.out);
        let len = self.out.len().saturating_sub(start).saturating_sub(4);
        let padded = self.out.len().next_multiple_of(4);
        self.out.resize(padded, 0);
        let lens = (u16::try_from(len), u16::try_from(padded.saturating_sub(HEADER_BYTES)));
        let (Ok(len), Ok(whole)) = lens else {
            self.out.truncate(start);
            return self;
        };
        put(self.out, start.saturating_add(2), len);
        put(self.out, 2, whole);
        self
    }
}

fn put(out: &mut [u8], at: usize, number: u16) {
    if let Some(bytes) = out.get_mut(at..).and_then(|rest| rest.first_chunk_mut::<2>()) {
        *bytes = number.to_be_bytes();
    }
}

/// Writes the response to a binding request that came from `mapped`: at most [`BINDING_SUCCESS_BYTES_MAX`] bytes.
pub fn binding_success(transaction: &Transaction, mapped: SocketAddr, key: &IntegrityKey, out: &mut Vec<u8>) {
    const { assert!(HMAC_BYTES == 20, "the size above counts a SHA-1") };
    Writer::binding(Class::Success, transaction, out).mapped(mapped, transaction).integrity(key).fingerprint();
}
