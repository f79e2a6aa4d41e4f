//! Validation of titles, key names, handles and schedules, and what edges are told about a stream.

use super::text::name;
use cluster::{Invalid, claims::records::StreamWithClaim};
use proto::{
    StreamId, UserId,
    access::{Periods, StreamAccess},
    api::{Rendition, UserRole},
    fleet::StreamCache,
    limits::ViewerLimits,
};
use std::ops::RangeInclusive;
use time::{Duration, OffsetDateTime};
use url::Url;

/// The length of a generated id: 12 base-36 characters, or 62 bits.
pub const ID_LEN: usize = 12;
pub const TITLE_CHARS_MAX: usize = 120;
pub const STREAMS_PER_OWNER_MAX: i64 = 1_000;
/// Longest overlap of a rotated stream key, in seconds: 7 days.
pub const KEY_OVERLAP_SECONDS_MAX: u32 = 604_800;

pub const KEY_NAME_CHARS_MAX: usize = 60;
/// Named keys per stream, besides the main key: enough for one per encoder.
pub const KEYS_PER_STREAM_MAX: i64 = 20;

/// Checks and trims the name of a key or an output.
pub fn key_name(text: &str) -> Result<String, Invalid> {
    let rule = "must have 1 to 60 visible characters, without control or text direction characters";
    name(text, KEY_NAME_CHARS_MAX).ok_or(Invalid { field: "name", rule })
}

/// Checks and trims a title.
pub fn title(text: &str) -> Result<String, Invalid> {
    let rule = "must have 1 to 120 visible characters, without control or text direction characters";
    name(text, TITLE_CHARS_MAX).ok_or(Invalid { field: "title", rule })
}

/// Checks a ladder, removes duplicates and sorts it, largest first.
pub fn ladder(renditions: &[Rendition]) -> Result<Vec<Rendition>, Invalid> {
    if renditions.contains(&Rendition::Source) {
        return Err(Invalid { field: "ladder", rule: "must not include source, which is always available" });
    }
    Ok(Rendition::ALL.into_iter().filter(|rendition| renditions.contains(rendition)).collect())
}

const SITES_MAX: usize = 20;
const SITE_LEN_MAX: usize = 200;

/// Converts sites to origins as browsers send them. A site without a scheme is HTTPS.
pub fn sites(given: &[String]) -> Result<Vec<String>, Invalid> {
    let origin = |site: &String| {
        let site = site.trim();
        let url = Url::parse(&if site.contains("://") { site.to_owned() } else { format!("https://{site}") }).ok()?;
        let origin = url.origin().ascii_serialization();
        let is_bare = url.as_str().strip_suffix('/') == Some(&origin) && !origin.contains('*');
        (is_bare && matches!(url.scheme(), "http" | "https") && origin.len() <= SITE_LEN_MAX).then_some(origin)
    };
    let rule = "must be at most 20 origins such as https://example.com, without a path or wildcard";
    let origins: Option<Vec<_>> = given.iter().map(origin).collect();
    origins.filter(|origins| origins.len() <= SITES_MAX).ok_or(Invalid { field: "allowed_sites", rule })
}

pub const fn key_overlap(seconds: u32) -> Result<u32, Invalid> {
    if seconds <= KEY_OVERLAP_SECONDS_MAX {
        Ok(seconds)
    } else {
        Err(Invalid { field: "overlap_seconds", rule: "must be at most 604800 (7 days)" })
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Facts {
    pub id: StreamId,
    pub owner: UserId,
    pub periods: Periods,
    pub allowed_sites: Option<Vec<String>>,
    pub limits: ViewerLimits,
}

impl Facts {
    pub fn present(id: StreamId, present: &StreamWithClaim) -> Self {
        Self {
            id,
            owner: present.owner,
            periods: present.periods,
            limits: present.limits,
            allowed_sites: present.allowed_sites.clone(),
        }
    }

    /// What edges need for admission.
    pub fn for_edges(&self) -> StreamAccess {
        StreamAccess {
            stream: StreamCache { visibility: self.periods.visibility, owner: self.owner },
            private_media_ms: self.periods.private_media_ms,
            audience_media_ms: self.periods.audience_media_ms,
            allowed_sites: self.allowed_sites.clone(),
            rehearsal: self.periods.rehearsal,
            limits: self.limits,
        }
    }
}

/// Whether the caller is this owner or an administrator.
pub fn is_owner_or_admin(owner: Option<UserId>, caller: (UserId, UserRole)) -> bool {
    match caller.1 {
        UserRole::Admin => true,
        UserRole::User => owner == Some(caller.0),
    }
}

const HANDLE_CHARS: RangeInclusive<usize> = 3..=30;
/// How far ahead a stream may be scheduled.
const SCHEDULE_MAX: Duration = Duration::days(366);

/// Reads a handle, in any case and with or without its `@`.
pub fn handle(text: &str) -> Result<String, Invalid> {
    let text = text.trim();
    let text = text.strip_prefix('@').unwrap_or(text).to_ascii_lowercase();
    let is_plain = |b: u8| b.is_ascii_lowercase() || b.is_ascii_digit();
    let fits = HANDLE_CHARS.contains(&text.len())
        && text.bytes().all(|b| is_plain(b) || matches!(b, b'-' | b'_'))
        && [text.bytes().next(), text.bytes().next_back()].into_iter().flatten().all(is_plain);
    if fits {
        Ok(text)
    } else {
        Err(Invalid {
            field: "handle",
            rule: "must have 3 to 30 of a-z, 0-9, - and _, with a letter or digit at both ends",
        })
    }
}

pub fn starts_at(at: OffsetDateTime, now: OffsetDateTime) -> Result<OffsetDateTime, Invalid> {
    if at > now && at - now <= SCHEDULE_MAX {
        Ok(at)
    } else {
        Err(Invalid { field: "starts_at", rule: "must be in the future, and within a year" })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn titles_are_trimmed_and_bounded() {
        assert_eq!(title("  My cam ").unwrap(), "My cam");
        for bad in ["", "   ", "a\nb", &"x".repeat(121)] {
            assert!(title(bad).is_err(), "{bad}");
        }
        assert!(title(&"ä".repeat(120)).is_ok());
        assert_eq!(key_name(" Office encoder ").unwrap(), "Office encoder");
        assert!(key_name(" ").is_err() && key_name(&"x".repeat(61)).is_err());
    }

    #[test]
    fn strangers_see_nothing() {
        let owner = UserId::from_bytes([1; 16]);
        let other = UserId::from_bytes([2; 16]);
        assert!(is_owner_or_admin(Some(owner), (owner, UserRole::User)));
        assert!(!is_owner_or_admin(Some(owner), (other, UserRole::User)));
        assert!(!is_owner_or_admin(None, (other, UserRole::User)), "an unknown owner is nobody");
        assert!(is_owner_or_admin(None, (other, UserRole::Admin)));
    }

    #[test]
    fn handles_are_short_and_plain() {
        assert_eq!(handle(" @Ann_B-3 ").unwrap(), "ann_b-3");
        for bad in ["", "ab", "-ann", "ann_", "an n", "änn", "a/b", "@@ann", "a.b", &"x".repeat(31)] {
            assert!(handle(bad).is_err(), "{bad}");
        }
    }

    #[test]
    fn streams_start_later_and_within_a_year() {
        let now = OffsetDateTime::UNIX_EPOCH;
        assert!(starts_at(now + Duration::SECOND, now).is_ok());
        assert!(starts_at(now, now).is_err() && starts_at(now + Duration::days(367), now).is_err());
    }
}
