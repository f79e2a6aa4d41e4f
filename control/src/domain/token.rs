//! The lifetimes of publish and play tokens, and share link codes.

use cluster::Invalid;
use proto::{
    TokenId, UserId,
    api::CreateToken,
    secret::sha256_hex,
    session::Role,
    token::{TTL_DEFAULT_SECONDS, TTL_MAX_SECONDS},
};

pub const TOKENS_PER_STREAM_MAX: i64 = 10_000;

/// The length of a share link's code: 16 base-36 characters, or 82 bits.
pub const CODE_LEN: usize = 16;
/// The lifetime of a token obtained from a share link or by a signed-in viewer, in seconds. It covers a whole event,
/// because HLS players send it with every playlist request.
pub const OPENED_SECONDS: u64 = 4 * 3600;

/// How long an invitation lasts after the event's start, in seconds.
const INVITATION_SECONDS: u64 = 366 * 24 * 3600;
/// The `viewer_id` of a signed-in viewer is this prefix, followed by the account's id.
pub const ACCOUNT_PREFIX: &str = "user:";

pub fn account_of(viewer_id: &str) -> Option<UserId> {
    UserId::parse(viewer_id.strip_prefix(ACCOUNT_PREFIX)?).ok()
}

/// The lifetime of a new token, for a stream that starts in so many seconds.
pub fn lifetime(asked: &CreateToken, starts_in: u64) -> Result<u64, Invalid> {
    match (asked.invitation, asked.ttl_seconds) {
        (false, seconds) => ttl_seconds(seconds),
        (true, None) => Ok(starts_in + INVITATION_SECONDS),
        (true, Some(_)) => Err(Invalid { field: "ttl_seconds", rule: "cannot be combined with invitation" }),
    }
}

/// Whether the token gets a share link code. Links are reusable, and only for playback.
pub fn has_code(asked: &CreateToken) -> Result<bool, Invalid> {
    let is_link = asked.link || asked.invitation;
    if is_link && (asked.action != Role::Play || asked.single_use) {
        return Err(Invalid { field: "link", rule: "needs a play token that is not single-use" });
    }
    Ok(is_link)
}

pub fn max_viewers(asked: &CreateToken) -> Result<Option<u32>, Invalid> {
    if asked.max_viewers.is_some() && (asked.action != Role::Play || asked.preview) {
        return Err(Invalid { field: "max_viewers", rule: "needs a play token that is not a preview" });
    }
    super::quota::viewers("max_viewers", asked.max_viewers).map(|()| asked.max_viewers)
}

/// The id of a new token.
pub fn token_id(asked: &CreateToken, random: [u8; 16]) -> Result<TokenId, Invalid> {
    if asked.preview && (asked.action != Role::Play || asked.link || asked.invitation) {
        return Err(Invalid { field: "preview", rule: "needs a play token that is not a link" });
    }
    Ok(if asked.preview {
        TokenId::preview(random)
    } else if asked.invitation {
        TokenId::guest(random)
    } else {
        TokenId::from_bytes(random)
    })
}

/// The stored form of a code. It has too much entropy for brute force, so a fast hash is enough.
pub fn code_hash(code: &str) -> String {
    sha256_hex(code.as_bytes())
}

/// The requested lifetime, or the default.
fn ttl_seconds(asked: Option<u64>) -> Result<u64, Invalid> {
    match asked.unwrap_or(TTL_DEFAULT_SECONDS) {
        ttl @ 1..=TTL_MAX_SECONDS => Ok(ttl),
        _ => Err(Invalid { field: "ttl_seconds", rule: "must be 1 to 2592000 (30 days)" }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_reusable_play_tokens_have_links() {
        let asked = |action, single_use, link| CreateToken { single_use, link, ..CreateToken::new(action) };
        assert_eq!(has_code(&asked(Role::Play, false, true)), Ok(true));
        assert_eq!(has_code(&asked(Role::Publish, true, false)), Ok(false));
        assert!(
            has_code(&asked(Role::Publish, false, true)).is_err() && has_code(&asked(Role::Play, true, true)).is_err()
        );
    }

    #[test]
    fn a_token_lives_a_second_to_thirty_days() {
        assert_eq!(ttl_seconds(None), Ok(3600));
        assert!(ttl_seconds(Some(0)).is_err() && ttl_seconds(Some(TTL_MAX_SECONDS + 1)).is_err());
        assert_eq!(ttl_seconds(Some(TTL_MAX_SECONDS)), Ok(TTL_MAX_SECONDS));
    }
}
