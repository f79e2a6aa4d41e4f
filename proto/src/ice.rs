//! ICE credentials, derived so that any edge can identify the session of a connectivity check and verify it.

use crate::{
    ids::SessionId,
    secret::{ClusterSecret, Purpose, mac},
};
use data_encoding::HEXLOWER;

/// Length of a ufrag. SRS accepts 4 to 32 characters, and 62^22 exceeds 2^130.
pub const UFRAG_LEN: usize = 22;
/// Letters and digits only: SRS puts a ufrag into its `Location` unescaped.
const DIGITS: &[u8; 62] = b"0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";
const BASE: u128 = 62;

/// Makes the server's ufrag: the session's 128 random bits in base 62.
pub fn ufrag(session: &SessionId) -> String {
    let mut digits = [b'0'; UFRAG_LEN];
    let mut number = u128::from_be_bytes(*session.as_bytes());
    for digit in digits.iter_mut().rev() {
        let index = usize::try_from(number.checked_rem(BASE).unwrap_or_default()).unwrap_or_default();
        *digit = DIGITS.get(index).copied().unwrap_or(b'0');
        number = number.checked_div(BASE).unwrap_or_default();
    }
    String::from_utf8_lossy(&digits).into_owned()
}

/// Parses a server ufrag. `None` if it is not in an edge's format.
pub fn read_ufrag(text: &str) -> Option<SessionId> {
    if text.len() != UFRAG_LEN {
        return None;
    }
    let mut number = 0_u128;
    for digit in text.bytes() {
        let value = match digit {
            b'0'..=b'9' => digit.checked_sub(b'0')?,
            b'A'..=b'Z' => digit.checked_sub(b'A')?.checked_add(10)?,
            b'a'..=b'z' => digit.checked_sub(b'a')?.checked_add(36)?,
            _ => return None,
        };
        number = number.checked_mul(BASE)?.checked_add(u128::from(value))?;
    }
    Some(SessionId::from_bytes(number.to_be_bytes()))
}

/// The key that derives ICE passwords, for one generation of the cluster secret.
#[derive(Clone)]
pub struct PasswordKey([u8; crate::secret::SECRET_BYTES]);

crate::debug_fields!(PasswordKey {});

impl PasswordKey {
    /// From the cluster secret.
    pub fn of(secret: &ClusterSecret) -> Self {
        Self(secret.key(Purpose::IcePassword))
    }

    /// The server's password for its ufrag: 32 characters, the longest SRS takes.
    pub fn password(&self, ufrag: &str) -> String {
        let bytes = mac(&self.0, &[ufrag.as_bytes()]);
        HEXLOWER.encode(bytes.get(..16).unwrap_or_default())
    }
}

/// Makes the server's password from its ufrag; see [`PasswordKey::password`].
pub fn password(secret: &ClusterSecret, ufrag: &str) -> String {
    PasswordKey::of(secret).password(ufrag)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn credentials_fit_the_limits_of_srs() {
        let name = ufrag(&SessionId::from_bytes([0xff; 16]));
        assert_eq!(name.len(), 22);
        assert_eq!(password(&ClusterSecret::from_setting("a"), &name).len(), 32);
        assert_ne!(
            password(&ClusterSecret::from_setting("a"), &name),
            password(&ClusterSecret::from_setting("b"), &name)
        );
    }

    #[test]
    fn foreign_ufrags_are_rejected() {
        let good = ufrag(&SessionId::from_bytes([0xff; 16]));
        assert!(read_ufrag(&good).is_some());
        // Overflows 128 bits, is one digit short, has an invalid character.
        for bad in ["z".repeat(22), good[1..].to_owned(), format!("+{}", &good[1..])] {
            assert_eq!(read_ufrag(&bad), None, "{bad}");
        }
    }

    proptest! {
        #[test]
        fn a_ufrag_tells_its_session(bytes: [u8; 16]) {
            let text = ufrag(&SessionId::from_bytes(bytes));
            prop_assert!(text.len() == UFRAG_LEN && text.bytes().all(|b| b.is_ascii_alphanumeric()));
            prop_assert_eq!(read_ufrag(&text), Some(SessionId::from_bytes(bytes)));
        }

        #[test]
        fn reading_never_panics(text: String) {
            if let Some(session) = read_ufrag(&text) {
                prop_assert_eq!(ufrag(&session), text);
            }
        }
    }
}
