//! The usage ledger.

use crate::{
    ids::{StreamId, UserId},
    session::Protocol,
};
use serde::{Deserialize, Serialize};

crate::labels! {
    /// What was used. A protocol stands for its live viewers.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize, utoipa::ToSchema)]
    #[serde(rename_all = "snake_case")]
    pub enum UsageKind {
        /// The time with a publisher on air.
        Live = "live",
        Webrtc = "webrtc",
        Hls = "hls",
        HttpFlv = "http_flv",
        Rtmp = "rtmp",
        Srt = "srt",
        /// Recordings played by HLS.
        Replay = "replay",
        Download = "download",
        Restream = "restream",
        /// The running time of all transcoding jobs.
        Transcoding = "transcoding",
        /// The day's largest size of the recordings.
        Stored = "stored",
    }
}

impl From<Protocol> for UsageKind {
    fn from(protocol: Protocol) -> Self {
        match protocol {
            Protocol::Webrtc => Self::Webrtc,
            Protocol::Hls => Self::Hls,
            Protocol::HttpFlv => Self::HttpFlv,
            Protocol::Rtmp => Self::Rtmp,
            Protocol::Srt => Self::Srt,
        }
    }
}

/// A row of `GET /v1/usage`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, utoipa::ToSchema)]
pub struct Usage {
    /// The day in UTC.
    #[schema(format = Date)]
    pub day: String,
    /// The stream's owner at the time. Absent with `by=day`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub account: Option<UserId>,
    /// Present with `by=stream`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stream: Option<StreamId>,
    pub kind: UsageKind,
    /// The `EDGE_REGION` of the edges that counted it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub region: Option<String>,
    /// Time live, watched or transcoded.
    pub seconds: u64,
    /// Bytes sent or stored.
    pub bytes: u64,
}

impl Usage {
    pub const CSV_HEAD: &str = "day,account,stream,kind,region,seconds,bytes";

    /// No cell is free text, but a spreadsheet would take a name that starts with a hyphen for a formula.
    pub fn csv_line(&self) -> String {
        let Self { day, seconds, bytes, .. } = self;
        let cell = |name: &str| if name.starts_with('-') { format!("'{name}") } else { name.to_owned() };
        let account = self.account.map(|account| account.to_string()).unwrap_or_default();
        let stream = cell(self.stream.as_ref().map_or("", StreamId::as_str));
        let region = cell(self.region.as_deref().unwrap_or_default());
        format!("{day},{account},{stream},{},{region},{seconds},{bytes}", self.kind.as_str())
    }
}
