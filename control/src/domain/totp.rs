//! Codes of authenticator apps (RFC 6238): six digits that change every 30 s.

use aws_lc_rs::hmac::{HMAC_SHA1_FOR_LEGACY_USE_ONLY, Key, sign};
use data_encoding::BASE32_NOPAD;

/// What RFC 4226 recommends.
pub const SECRET_BYTES: usize = 20;
const PERIOD_SECONDS: u64 = 30;
const DIGITS: usize = 6;
/// The tolerated clock drift, in periods.
const DRIFT: u64 = 1;

/// Encodes a secret for authenticator apps.
pub fn shown(secret: &[u8]) -> String {
    BASE32_NOPAD.encode(secret)
}

/// The inverse of [`shown`].
pub fn read(text: &str) -> Option<Vec<u8>> {
    BASE32_NOPAD.decode(text.as_bytes()).ok().filter(|secret| secret.len() == SECRET_BYTES)
}

/// The URI for an authenticator app's QR code.
pub fn uri(secret: &[u8], site: &str, email: &str) -> String {
    let encoded =
        |text: &str| url::form_urlencoded::byte_serialize(text.as_bytes()).collect::<String>().replace('+', "%20");
    let site = encoded(site);
    let email = encoded(email);
    format!("otpauth://totp/{site}:{email}?secret={}&issuer={site}", shown(secret))
}

/// The period that matches this code, if it is within the tolerated drift.
pub fn period_of(secret: &[u8], code: &str, now_unix: u64) -> Option<u64> {
    let code: String = code.chars().filter(|c| !c.is_whitespace()).collect();
    let now = now_unix / PERIOD_SECONDS;
    (now.saturating_sub(DRIFT)..=now + DRIFT).find(|period| code_of(secret, *period) == code)
}

/// The code of a period.
pub fn code_of(secret: &[u8], period: u64) -> String {
    let mac = sign(&Key::new(HMAC_SHA1_FOR_LEGACY_USE_ONLY, secret), &period.to_be_bytes());
    let mac = mac.as_ref();
    // RFC 4226 section 5.3: the last four bits are the number's offset.
    let at = usize::from(mac.last().copied().unwrap_or_default() & 0xf);
    let number = mac.get(at..).and_then(<[u8]>::first_chunk).copied().map_or(0, u32::from_be_bytes) & 0x7fff_ffff;
    format!("{:0DIGITS$}", number % 1_000_000)
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECRET: &[u8] = b"12345678901234567890";

    #[test]
    fn codes_match_the_rfc_test_vectors() {
        // RFC 6238 appendix B, the last six digits.
        for (time, code) in [(59, "287082"), (1_111_111_109, "081804"), (20_000_000_000, "353130")] {
            assert_eq!(period_of(SECRET, code, time), Some(time / 30), "{time}");
            assert_eq!(period_of(SECRET, code, time + 30), Some(time / 30), "a phone that is late");
            assert_eq!(period_of(SECRET, code, time + 60), None);
        }
        assert_eq!(period_of(SECRET, "287 082", 59), Some(1));
        assert_eq!(period_of(SECRET, "", 59), None);
    }

    #[test]
    fn the_uri_names_the_site_and_account() {
        assert_eq!(read(&shown(SECRET)).as_deref(), Some(SECRET));
        assert_eq!(read("AAAA"), None);
        let uri = uri(SECRET, "Harbor TV", "ann@example.com");
        assert!(uri.starts_with("otpauth://totp/Harbor%20TV:ann%40example.com?secret=GEZDG"), "{uri}");
    }
}
