//! Responses of SRS's HTTP API. SRS responds with status 200 and a `code`, even for errors.

use serde::{Deserialize, Serialize};

/// Page size. SRS's ids shift between pages, so everything is fetched in one.
pub const PAGE_COUNT: u32 = 100_000;
/// `code` of an unknown client.
pub const CODE_CLIENT_NOT_FOUND: i64 = 2049;

/// The fields that all responses share.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Head {
    /// 0 is success.
    pub code: i64,
    #[serde(default)]
    pub server: String,
    #[serde(default)]
    pub service: String,
    /// Its process id, as text.
    #[serde(default)]
    pub pid: String,
}

/// `GET /api/v1/versions`.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Versions {
    #[serde(flatten)]
    pub head: Head,
    #[serde(default)]
    pub data: Version,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Version {
    /// 5 in 5.0.216.
    pub major: u32,
    /// 0 in 5.0.216.
    pub minor: u32,
    /// 216 in 5.0.216.
    pub revision: u32,
    pub version: String,
}

/// `GET /api/v1/streams/`.
#[derive(Debug, Clone, Deserialize)]
pub struct Streams {
    #[serde(flatten)]
    pub head: Head,
    /// Every stream that is published or waited for.
    #[serde(default)]
    pub streams: Vec<Stream>,
}

#[derive(Debug, Clone, Deserialize)]
pub struct Stream {
    /// `/app/name` without extension.
    #[serde(default)]
    pub url: String,
    #[serde(default)]
    pub clients: u64,
    /// 30 s averages.
    #[serde(default)]
    pub kbps: Kbps,
    #[serde(default)]
    pub publish: Publish,
}

/// Average bitrates in kilobits a second.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
pub struct Kbps {
    pub recv_30s: i64,
    pub send_30s: i64,
}

/// Who publishes a stream.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
pub struct Publish {
    pub active: bool,
}

/// `GET /api/v1/clients/`.
#[derive(Debug, Clone, Deserialize)]
pub struct Clients {
    #[serde(flatten)]
    pub head: Head,
    /// Every client, including those with a pending hook.
    #[serde(default)]
    pub clients: Vec<Client>,
}

#[derive(Debug, Clone, Deserialize)]
pub struct Client {
    /// The hook's `client_id`.
    pub id: String,
    #[serde(default)]
    pub ip: String,
    /// `/app/stream` without extension.
    #[serde(default)]
    pub url: String,
    /// The page URL that the client reports.
    #[serde(default, rename = "pageUrl")]
    pub page_url: String,
    /// `rtc-publish`, `rtmp-play`, ...
    #[serde(default, rename = "type")]
    pub kind: String,
    #[serde(default)]
    pub publish: bool,
    /// Seconds since it connected.
    #[serde(default)]
    pub alive: f64,
    /// Bytes received from it.
    #[serde(default)]
    pub recv_bytes: u64,
}

impl Client {
    /// Whether it is an edge's pull. A publisher never is, whatever it reports about itself.
    pub fn is_pull(&self) -> bool {
        !self.publish && super::has_pull_mark(&self.ip, &self.page_url)
    }
}
