//! What edges need to know to admit a viewer.

use crate::{TokenId, fleet::StreamCache, stream::Visibility};
use serde::{Deserialize, Serialize};

/// Edges date frames when they come back from the media node. This covers the second for which SRT ingest may hold a frame, the round trip,
/// and the difference between the clocks of PostgreSQL and the edges.
const SWITCH_MARGIN_MS: u64 = 2_000;

/// Who may play a stream, and which of its media. This is the whole value at [`crate::keys::stream`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StreamAccess {
    #[serde(flatten)]
    pub stream: StreamCache,
    /// When the stream last had media while it was private, in Unix milliseconds. Set once it stops being private.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub private_media_ms: Option<u64>,
    /// The origins whose pages may play it, besides the installation's own. `None`: any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub allowed_sites: Option<Vec<String>>,
    #[serde(flatten)]
    pub rehearsal: Rehearsal,
}

impl StreamAccess {
    /// Media received from this time on needs no token, in Unix milliseconds. `None` for a private stream.
    pub fn public_from_ms(&self) -> Option<u64> {
        let from_ms = self.private_media_ms.map_or(0, |ms| ms.saturating_add(SWITCH_MARGIN_MS));
        (self.stream.visibility != Visibility::Private).then_some(from_ms)
    }
}

/// A part of a stream's media by clock time, in Unix milliseconds. The default is all of it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Interval {
    pub from_ms: u64,
    /// Exclusive. `None`: it has no end.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub to_ms: Option<u64>,
}

/// A stream's current or latest rehearsal.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rehearsal {
    #[serde(default, rename = "rehearsal", skip_serializing_if = "std::ops::Not::not")]
    pub is_active: bool,
    /// When the stream last had media before it went live, in Unix milliseconds.
    #[serde(default, rename = "rehearsal_media_ms", skip_serializing_if = "Option::is_none")]
    pub media_ms: Option<u64>,
}

impl Rehearsal {
    /// A viewer with this token, or with none, gets the live media received from this time on, in Unix milliseconds. `None`: nothing yet.
    pub fn not_before_ms(self, token: Option<TokenId>) -> Option<u64> {
        if token.is_some_and(|token| token.is_preview()) {
            return Some(0);
        }
        (!self.is_active).then(|| self.media_ms.map_or(0, |ms| ms.saturating_add(SWITCH_MARGIN_MS)))
    }
}
