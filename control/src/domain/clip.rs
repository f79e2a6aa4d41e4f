//! The limits of clip links.

use cluster::Invalid;
use proto::api::CreateClip;
use time::{Duration, OffsetDateTime};

pub const CLIPS_PER_STREAM_MAX: i64 = 1_000;
/// How long the URLs of an opened link are valid.
pub const OPENED_SECONDS: u64 = 12 * 3_600;

/// The longest range that edges serve.
const LENGTH_MAX: Duration = Duration::hours(25);
/// Allows for a client whose clock is ahead.
const FUTURE_MAX: Duration = Duration::seconds(5);
const TTL_DEFAULT_SECONDS: u64 = 7 * 24 * 3_600;
const TTL_MAX_SECONDS: u64 = 366 * 24 * 3_600;

/// Checks a new link, and returns when it expires.
pub fn expiry(clip: &CreateClip, now: OffsetDateTime) -> Result<OffsetDateTime, Invalid> {
    let length = clip.to - clip.from;
    if length < Duration::MILLISECOND || length > LENGTH_MAX {
        return Err(Invalid { field: "to", rule: "must be after from, by at most 25 hours" });
    }
    if clip.to > now + FUTURE_MAX {
        return Err(Invalid { field: "to", rule: "must be in the past" });
    }
    match clip.ttl_seconds.unwrap_or(TTL_DEFAULT_SECONDS) {
        seconds @ 1..=TTL_MAX_SECONDS => Ok(now + Duration::seconds(seconds.cast_signed())),
        _ => Err(Invalid { field: "ttl_seconds", rule: "must be 1 to 31622400 (366 days)" }),
    }
}
