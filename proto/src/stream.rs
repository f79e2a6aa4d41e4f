//! Streams and who may see them.

use crate::fleet::StreamCache;
use serde::{Deserialize, Serialize};

crate::labels! {
    /// Who may play a stream, and whether lists show it.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Default, Serialize, Deserialize, utoipa::ToSchema)]
    #[serde(rename_all = "snake_case")]
    pub enum Visibility {
        /// Anybody plays it; listed while live.
        Public = "public",
        /// Anybody who knows its id plays it; never listed.
        Unlisted = "unlisted",
        /// Only its owner, and holders of a play token. What is unknown counts as this.
        #[default]
        Private = "private",
    }
}

impl Visibility {
    /// Reads the name that the database and the API use.
    pub fn parse(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|one| one.as_str() == name)
    }
}

/// Covers the difference between the clocks of PostgreSQL and the edges, and a frame's round trip through its media node.
const SWITCH_MARGIN_MS: u64 = 1_000;

/// Who may play a stream, and which of its media. This is the whole value at [`crate::keys::stream`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StreamAccess {
    #[serde(flatten)]
    pub stream: StreamCache,
    /// When the stream last had media while it was private, in Unix milliseconds. Set once it stops being private.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub private_media_ms: Option<u64>,
}

impl StreamAccess {
    /// Media received from this time on needs no token, in Unix milliseconds. `None` for a private stream.
    pub fn public_from_ms(&self) -> Option<u64> {
        let from_ms = self.private_media_ms.map_or(0, |ms| ms.saturating_add(SWITCH_MARGIN_MS));
        (self.stream.visibility != Visibility::Private).then_some(from_ms)
    }
}
