//! Turns a refusal into an RTMP status. Its text is that of every other protocol, with advice on what to do about it.

use crate::error::ApiError;
use proto::session::Role;

/// The status code for a client that is too slow, or breaks the protocol, before its request is complete.
pub(super) const REJECTED: &str = "NetConnection.Connect.Rejected";

/// What a client is told, and what it can do about it.
pub(super) fn description(error: &ApiError) -> String {
    let words = if *error == ApiError::TokenMissing {
        "put ?token= and a token or stream key behind the stream's name".to_owned()
    } else {
        error.to_string()
    };
    let again = error.retry_after().map(|seconds| format!("; try again in {seconds} s")).unwrap_or_default();
    format!("{words}{again} ({})", error.row().code)
}

/// The one table from refusals to status codes.
pub(super) fn code(role: Role, error: &ApiError) -> &'static str {
    let [publish, play] = match error.row().status.as_u16() {
        401 | 403 | 429 => ["NetStream.Publish.Denied", "NetStream.Play.Failed"],
        404 | 409 => ["NetStream.Publish.BadName", "NetStream.Play.StreamNotFound"],
        _ => ["NetStream.Failed", "NetStream.Play.Failed"],
    };
    if role == Role::Publish { publish } else { play }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_refusal_says_what_to_do() {
        let docs = include_str!("../../../../docs/rtmp.md");
        for error in ApiError::all() {
            for role in [Role::Publish, Role::Play] {
                let code = code(role, &error);
                assert!(docs.contains(&format!("`{code}`")), "docs/rtmp.md lacks {code}");
            }
            let description = description(&error);
            assert!(description.ends_with(&format!("({})", error.row().code)));
            assert!(!description.contains("Bearer"), "a header is nothing an encoder has");
        }
        assert!(docs.contains(REJECTED));
    }

    #[test]
    fn a_refusal_says_how_long_to_wait() {
        assert_eq!(code(Role::Play, &ApiError::StreamNotLive), "NetStream.Play.StreamNotFound");
        assert_eq!(
            description(&ApiError::StreamNotLive),
            "this stream is not live; try again in 2 s (stream-not-live)"
        );
    }
}
