//! What people upload and type.

use proto::{api::timestamp, wire::text};

/// Saving a file as UTF-8, as a refusal advises, keeps its text.
pub(crate) fn file(data: &[u8]) {
    if let Ok(decoded) = text::decode(data) {
        assert_eq!(text::decode(format!("\u{feff}{decoded}").as_bytes()), Ok(decoded));
    }
}

pub(crate) fn instant(data: &[u8]) {
    if let Ok(at) = timestamp::parse(&String::from_utf8_lossy(data)) {
        assert!(at.offset().is_utc() && (1..=9999).contains(&at.year()));
    }
}
