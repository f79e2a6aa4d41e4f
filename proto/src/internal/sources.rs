//! How edges get the sources that they pull (docs/cameras.md).

use crate::{
    api::{SourceState, Trim},
    ids::{RecordingId, SessionId, StreamId},
    secret::sha256_hex,
    session::Credential,
};
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// How often an edge repeats its [`SourcesRequest`].
pub const SOURCES_INTERVAL: Duration = Duration::from_secs(1);
/// The limit on one edge's sources.
pub const SOURCES_MAX: usize = 500;
/// control-api posts a [`SourceAddress`] to this path of an edge, with an internal bearer. The response is a [`crate::api::SourceTest`].
pub const SOURCE_TEST_PATH: &str = "/internal/v1/sources:test";

/// What a stream's source publishes with.
pub fn source_credential(stream: &StreamId) -> Credential {
    Credential::StreamKey { hash: source_hash(stream) }
}

/// No stream key has this hash.
pub fn source_hash(stream: &StreamId) -> String {
    sha256_hex(format!("source {stream}").as_bytes())
}

/// The part `sources` of a [`WorkRequest`](super::WorkRequest): renews the leases of the edge, and takes more. The response lists all its [`SourceWork`].
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SourcesRequest {
    pub zone: Option<String>,
    /// It takes no more, and wants to hand over those that it has.
    pub draining: bool,
    /// Viewers at this edge are waiting for these streams.
    pub awaited: Vec<StreamId>,
    /// The sources whose state has changed.
    pub reports: Vec<SourceReport>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SourceReport {
    pub stream: StreamId,
    pub state: SourceState,
    pub error: Option<String>,
    /// Recordings with missing or damaged files.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unreadable: Vec<RecordingId>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SourceWork {
    pub stream: StreamId,
    pub input: SourceInput,
    pub backup: bool,
    /// Changes whenever the source is set.
    pub revision: u64,
    /// The session in which the previous edge publishes it.
    pub replaces: Option<SessionId>,
    /// Another edge is taking it over. This one continues meanwhile, but does not reconnect.
    pub leaving: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum SourceInput {
    Address(SourceAddress),
    Recordings(Schedule),
}

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SourceAddress {
    /// Without user and password.
    pub url: String,
    /// A user with a password. There are two if those may or may not have been percent-encoded.
    pub logins: Vec<(String, String)>,
    /// The SHA-256 of the only TLS certificate to accept: 64 lowercase hexadecimal digits.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fingerprint: Option<String>,
}

crate::debug_fields!(SourceAddress {});

/// The image of a slate. Without one, the slate is black.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Cover {
    pub content_type: Option<String>,
    pub image: Vec<u8>,
}

/// Recordings that are played by the clock.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Schedule {
    /// Each with its stream.
    pub recordings: Vec<(StreamId, RecordingId)>,
    /// The only part to play of those recordings that are trimmed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub trims: Vec<(RecordingId, Trim)>,
    /// Unix milliseconds.
    pub start_ms: u64,
    pub repeats: bool,
}

impl Schedule {
    /// The index of the piece that is due at `now_ms`, and how far it has been played. `None` before the start and after the end.
    pub fn position(&self, durations_ms: &[u64], now_ms: u64) -> Option<(usize, u64)> {
        let elapsed = now_ms.checked_sub(self.start_ms)?;
        let total = durations_ms.iter().copied().fold(0, u64::saturating_add);
        let mut offset = if self.repeats { elapsed.checked_rem(total)? } else { elapsed };
        let index = durations_ms
            .iter()
            .position(|duration| offset.checked_sub(*duration).map(|rest| offset = rest).is_none())?;
        Some((index, offset))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_position_follows_the_clock() {
        let at = |repeats, now_ms| {
            Schedule { recordings: Vec::new(), trims: Vec::new(), start_ms: 100, repeats }
                .position(&[10, 0, 20], now_ms)
        };
        assert_eq!(
            [99, 100, 109, 110, 129, 130].map(|now| at(false, now)),
            [None, Some((0, 0)), Some((0, 9)), Some((2, 0)), Some((2, 19)), None]
        );
        assert_eq!([130, 3_115].map(|now| at(true, now)), [Some((0, 0)), Some((2, 5))]);
        assert_eq!(
            Schedule { recordings: Vec::new(), trims: Vec::new(), start_ms: 0, repeats: true }.position(&[], 5),
            None
        );
    }
}
