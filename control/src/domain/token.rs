//! Publish and play tokens: how long they live, and the codes of share links that open them.

use cluster::Invalid;
use proto::{
    TokenId, UserId,
    api::CreateToken,
    secret::sha256_hex,
    session::Role,
    token::{TTL_DEFAULT_SECONDS, TTL_MAX_SECONDS},
};

pub const TOKENS_PER_STREAM_MAX: i64 = 10_000;

/// Letters of a share link's code: 16 out of 36, 82 bits.
pub const CODE_LEN: usize = 16;
/// How long a token lives that a share link was exchanged for, in seconds: an evening, because players of HLS show it with every playlist.
pub const OPENED_SECONDS: u64 = 4 * 3600;

/// How long an invitation lasts after the event's start, in seconds.
const INVITATION_SECONDS: u64 = 366 * 24 * 3600;
/// The `viewer_id` of a signed-in viewer is this and the account's id.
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

/// Whether the token is to have a code. Whoever has a link comes again, and does not publish.
pub fn has_code(asked: &CreateToken) -> Result<bool, Invalid> {
    let is_link = asked.link || asked.invitation;
    if is_link && (asked.action != Role::Play || asked.single_use) {
        return Err(Invalid { field: "link", rule: "needs a play token that is not single-use" });
    }
    Ok(is_link)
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

/// What is stored of a code. It has too many bits to be found by trying, so that a plain hash will do.
pub fn code_hash(code: &str) -> String {
    sha256_hex(code.as_bytes())
}

/// The life asked for, or the default.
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
    fn only_what_plays_more_than_once_has_a_link() {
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
