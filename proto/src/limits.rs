//! Viewer limits. They apply to those whom the access rule has admitted.

use serde::{Deserialize, Serialize};

/// The highest `max_viewers` and `expected_viewers`.
pub const VIEWERS_MAX: u32 = 10_000_000;
/// The query parameter with a random text by which a player keeps its seat from one session to the next.
pub const PLAYER_PARAM: &str = "player_id";

/// The limits that all viewers of a stream share.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ViewerLimits {
    pub stream: Option<u32>,
    /// For all streams of its owner together.
    pub account: Option<u64>,
    /// Its owner's monthly traffic is used up.
    pub is_exhausted: bool,
}

impl ViewerLimits {
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// The lower of the two limits.
    pub fn viewers(&self) -> Option<u64> {
        self.stream.map(u64::from).into_iter().chain(self.account).min()
    }
}

/// What a viewer's seat depends on, besides the [`ViewerLimits`] of the stream.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SeatClaim {
    /// A hash of [`PLAYER_PARAM`]; never 0.
    pub player: Option<u64>,
    /// The `max_viewers` of its token; never 0.
    pub token_limit: Option<u32>,
}
