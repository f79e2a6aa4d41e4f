//! Parses a STUN message without copying it.

use super::{
    ATTRIBUTES_MAX, Attributes, BINDING, HEADER_BYTES, MAGIC_COOKIE, MESSAGE_BYTES_MAX, StunError, TRANSACTION_BYTES,
    USERNAME_BYTES_MAX, kind,
};
use crate::secret::same;
use aws_lc_rs::hmac;
use std::net::SocketAddr;

/// Matches a response to its request.
pub type Transaction = [u8; TRANSACTION_BYTES];

/// Whether a datagram is STUN rather than DTLS, RTP or RTCP (RFC 7983).
pub fn is_stun(datagram: &[u8]) -> bool {
    matches!(datagram.split_first(), Some((0..=3, _))) && datagram.get(4..8) == Some(&MAGIC_COOKIE)
}

/// The message class.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Class {
    Request,
    Indication,
    /// A success response.
    Success,
    /// An error response.
    Error,
}

/// A message with a well-formed header and attributes.
#[derive(Clone, Copy)]
pub struct Message<'a> {
    bytes: &'a [u8],
    class: Class,
    method: u16,
    username: Option<&'a [u8]>,
    mapped: Option<&'a [u8]>,
    nominates: bool,
    /// Where MESSAGE-INTEGRITY begins, and its value.
    signature: Option<(usize, &'a [u8])>,
    fingerprint: Option<(usize, &'a [u8])>,
}

crate::debug_fields!(Message<'_> { class, method });

impl<'a> Message<'a> {
    /// Reads a whole datagram.
    pub fn parse(bytes: &'a [u8]) -> Result<Self, StunError> {
        if bytes.len() < HEADER_BYTES || bytes.len() > MESSAGE_BYTES_MAX {
            return Err(StunError::Size { got: bytes.len() });
        }
        let (&[k0, k1, l0, l1], rest) = bytes.split_first_chunk::<4>().ok_or(StunError::Header)?;
        if k0 > 3 || !rest.starts_with(&MAGIC_COOKIE) {
            return Err(StunError::Header);
        }
        let len = usize::from(u16::from_be_bytes([l0, l1]));
        let body = bytes.get(HEADER_BYTES..).unwrap_or_default();
        if len != body.len() || !len.is_multiple_of(4) {
            return Err(StunError::Length);
        }
        let (class, method) = class_and_method(u16::from_be_bytes([k0, k1]));
        let mut message = Self {
            bytes,
            class,
            method,
            username: None,
            mapped: None,
            nominates: false,
            signature: None,
            fingerprint: None,
        };
        message.read(Attributes::new(body))?;
        Ok(message)
    }

    /// Records the relevant attributes. Rejects what SRS would parse differently: it uses the last USERNAME, even if
    /// unsigned.
    fn read(&mut self, mut attributes: Attributes<'a>) -> Result<(), StunError> {
        for _ in 0..=ATTRIBUTES_MAX {
            let at = self.bytes.len().saturating_sub(attributes.left());
            let Some(one) = attributes.read().map_err(|()| StunError::Attribute)? else { return Ok(()) };
            match one.kind {
                _ if self.fingerprint.is_some() => return Err(StunError::Trailing),
                kind::FINGERPRINT => self.fingerprint = Some((at, one.value)),
                kind::USERNAME if self.signature.is_some() => return Err(StunError::Trailing),
                // RFC 8489 section 9: unsigned attributes are ignored. MESSAGE-INTEGRITY-SHA256 belongs here.
                _ if self.signature.is_some() => {}
                kind::USERNAME if self.username.is_some() => return Err(StunError::TwoNames),
                kind::USERNAME => self.username = Some(one.value),
                kind::XOR_MAPPED_ADDRESS if self.mapped.is_none() => self.mapped = Some(one.value),
                kind::USE_CANDIDATE => self.nominates = true,
                kind::MESSAGE_INTEGRITY => self.signature = Some((at, one.value)),
                _ => {}
            }
        }
        Err(StunError::TooMany)
    }

    pub const fn class(&self) -> Class {
        self.class
    }

    /// Whether it is a binding request, ICE's connectivity check.
    pub fn is_check(&self) -> bool {
        self.class == Class::Request && self.method == BINDING
    }

    /// Whether it is a binding indication, which only keeps a path open.
    pub fn is_keepalive(&self) -> bool {
        self.class == Class::Indication && self.method == BINDING
    }

    /// Whether it is a binding success response.
    pub fn is_success(&self) -> bool {
        self.class == Class::Success && self.method == BINDING
    }

    pub fn transaction(&self) -> Transaction {
        transaction(self.bytes).unwrap_or_default()
    }

    /// Its attributes, in order. These include the unsigned ones after MESSAGE-INTEGRITY.
    pub fn attributes(&self) -> Attributes<'a> {
        Attributes::new(self.bytes.get(HEADER_BYTES..).unwrap_or_default())
    }

    /// The two halves of its USERNAME: the receiver's ufrag and the sender's.
    pub fn ufrags(&self) -> Option<(&'a str, &'a str)> {
        let name = self.username.filter(|name| name.len() <= USERNAME_BYTES_MAX)?;
        std::str::from_utf8(name).ok()?.split_once(':')
    }

    /// Whether the sender nominates this pair (`USE-CANDIDATE`).
    pub const fn nominates(&self) -> bool {
        self.nominates
    }

    pub fn mapped(&self) -> Option<SocketAddr> {
        super::unmask(self.mapped?, &self.transaction())
    }

    /// Verifies the message's integrity with this password.
    pub fn verify(&self, key: &IntegrityKey) -> Result<(), StunError> {
        self.check_fingerprint()?;
        let (at, signature) = self.signature.ok_or(StunError::NotSigned)?;
        if signature.len() != HMAC_BYTES {
            return Err(StunError::NotSigned);
        }
        let covered = self.bytes.get(..at).ok_or(StunError::NotSigned)?;
        if key.verifies(covered, signature) { Ok(()) } else { Err(StunError::Signature) }
    }

    /// Checks its FINGERPRINT, if it has one.
    pub fn check_fingerprint(&self) -> Result<(), StunError> {
        let Some((at, value)) = self.fingerprint else { return Ok(()) };
        let right = self.bytes.get(..at).map(fingerprint);
        let received = <[u8; 4]>::try_from(value).ok().map(u32::from_be_bytes);
        if right.is_some() && right == received { Ok(()) } else { Err(StunError::Fingerprint) }
    }
}

/// The transaction id of a STUN datagram.
fn transaction(bytes: &[u8]) -> Option<Transaction> {
    bytes.get(8..HEADER_BYTES)?.try_into().ok()
}

/// RFC 8489 section 5: the class's two bits lie between the method's.
const fn class_and_method(kind: u16) -> (Class, u16) {
    let class = match (kind & 0x100 != 0, kind & 0x10 != 0) {
        (false, false) => Class::Request,
        (false, true) => Class::Indication,
        (true, false) => Class::Success,
        (true, true) => Class::Error,
    };
    (class, (kind & 0x000f) | ((kind & 0x00e0) >> 1) | ((kind & 0x3e00) >> 2))
}

/// The first two bytes of a message.
pub(super) const fn kind_of(class: Class, method: u16) -> u16 {
    let bits = match class {
        Class::Request => 0,
        Class::Indication => 0x10,
        Class::Success => 0x100,
        Class::Error => 0x110,
    };
    bits | (method & 0x000f) | ((method & 0x0070) << 1) | ((method & 0x0f80) << 2)
}

/// Bytes of a MESSAGE-INTEGRITY value: one SHA-1.
pub(super) const HMAC_BYTES: usize = 20;
/// The CRC's XOR mask, which distinguishes STUN from protocols with their own CRC (RFC 8489 section 14.7).
const FINGERPRINT_MASK: u32 = 0x5354_554e;

/// The HMAC key derived from a password.
#[derive(Clone)]
pub struct IntegrityKey(hmac::Key);

crate::debug_fields!(IntegrityKey {});

impl IntegrityKey {
    /// From an `ice-pwd`. RFC 8265's preparation leaves its alphabet as it is.
    pub fn new(password: &str) -> Self {
        Self::from_bytes(password.as_bytes())
    }

    /// From the hash of long-term credentials (RFC 8489, section 9.2.2).
    pub fn from_bytes(key: &[u8]) -> Self {
        Self(hmac::Key::new(hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY, key))
    }

    /// The MESSAGE-INTEGRITY of a message whose bytes before that attribute are `covered`.
    ///
    /// The header's length is taken as if the message ended with the attribute; `None` if `covered` is too short or too
    /// long for a message.
    pub(super) fn sign(&self, covered: &[u8]) -> Option<[u8; HMAC_BYTES]> {
        let (&[k0, k1, _, _], rest) = covered.split_first_chunk::<4>()?;
        let with_it = covered.len().checked_add(4 + HMAC_BYTES)?.checked_sub(HEADER_BYTES)?;
        let [l0, l1] = u16::try_from(with_it).ok()?.to_be_bytes();
        let mut context = hmac::Context::with_key(&self.0);
        context.update(&[k0, k1, l0, l1]);
        context.update(rest);
        context.sign().as_ref().try_into().ok()
    }

    pub(super) fn verifies(&self, covered: &[u8], signature: &[u8]) -> bool {
        self.sign(covered).is_some_and(|right| same(&right, signature))
    }
}

/// The FINGERPRINT of a message whose bytes before that attribute are `covered`. The header's length must already count it.
pub(super) fn fingerprint(covered: &[u8]) -> u32 {
    crc32(covered) ^ FINGERPRINT_MASK
}

/// The CRC-32 of Ethernet and zip.
fn crc32(bytes: &[u8]) -> u32 {
    let step = |crc: u32, byte: &u8| {
        let [low, ..] = crc.to_le_bytes();
        (crc >> 8) ^ TABLE.get(usize::from(low ^ byte)).copied().unwrap_or_default()
    };
    !bytes.iter().fold(u32::MAX, step)
}

const TABLE: [u32; 256] = {
    let mut table = [0_u32; 256];
    let mut rest: &mut [u32] = &mut table;
    let mut index = 0_u32;
    while let Some((slot, tail)) = rest.split_first_mut() {
        let mut crc = index;
        let mut bit = 0_u8;
        while bit < 8 {
            crc = if crc & 1 == 1 { (crc >> 1) ^ 0xedb8_8320 } else { crc >> 1 };
            bit = bit.wrapping_add(1);
        }
        *slot = crc;
        rest = tail;
        index = index.wrapping_add(1);
    }
    table
};

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn class_and_method_are_interleaved() {
        assert_eq!(class_and_method(0x0001), (Class::Request, BINDING));
        assert_eq!(class_and_method(0x0101), (Class::Success, BINDING));
        assert_eq!(class_and_method(0x0111), (Class::Error, BINDING));
        assert_eq!(class_and_method(0x0011), (Class::Indication, BINDING));
        for method in 0..0x1000 {
            for class in [Class::Request, Class::Indication, Class::Success, Class::Error] {
                assert_eq!(class_and_method(kind_of(class, method)), (class, method));
            }
        }
    }
}

#[cfg(test)]
mod integrity_tests {
    use super::*;

    #[test]
    fn crc_matches_the_standard_check_value() {
        assert_eq!(crc32(b"123456789"), 0xcbf4_3926);
    }
}
