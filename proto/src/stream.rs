//! A stream's settings that are enums: its visibility, its latency, and which video is recorded.

use serde::{Deserialize, Serialize};

crate::labels! {
    /// Who may play a stream, and whether lists show it.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Default, Serialize, Deserialize, utoipa::ToSchema)]
    #[serde(rename_all = "snake_case")]
    pub enum Visibility {
        /// Anybody plays it; listed while live or scheduled.
        Public = "public",
        /// Anybody who knows its id plays it; never listed.
        Unlisted = "unlisted",
        /// Only its managers, its audience and holders of a token; see [`crate::access::decide`].
        /// An unknown visibility is treated as private.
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

crate::labels! {
    /// How far behind the encoder HLS viewers are.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, utoipa::ToSchema)]
    #[serde(rename_all = "snake_case")]
    pub enum Latency {
        /// Parts of 0.2 s, for round trips up to 70 ms.
        #[default]
        Low = "low",
        /// Parts of about 1 s, for mobile networks and distant viewers.
        Mobile = "mobile",
        /// Whole segments.
        Standard = "standard",
    }
}

impl Latency {
    pub fn parse(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|one| one.as_str() == name)
    }
}

crate::labels! {
    /// Which video is recorded when a publisher sends another codec than H.264.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, utoipa::ToSchema)]
    #[serde(rename_all = "snake_case")]
    pub enum VideoMode {
        /// The publisher's own.
        Original = "original",
        /// A conversion to H.264.
        H264 = "h264",
    }
}

impl VideoMode {
    pub fn parse(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|one| one.as_str() == name)
    }
}
