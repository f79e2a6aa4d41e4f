//! `POST /internal/v1/transcoding`: an edge asks what its live streams may have transcoded.

use crate::{
    StreamId, UserId,
    api::Rendition,
    stream::{Latency, VideoMode},
};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TranscodingRequest {
    pub streams: Vec<StreamId>,
}

impl TranscodingRequest {
    pub const STREAMS_MAX: usize = 512;
}

/// The response is a list of these. It leaves out streams that do not exist.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TranscodingPolicy {
    pub stream: StreamId,
    /// The stream's own ladder, or else the installation's.
    pub ladder: Vec<Rendition>,
    /// False if encoding this stream's video would exceed its owner's quota.
    pub allowed: bool,
    /// Accounts share an edge's budget. A control-api of version 0.2 leaves this out.
    #[serde(default)]
    pub owner: Option<UserId>,
    /// The stream's own setting, or else the installation's. A control-api of version 0.2 leaves this out.
    #[serde(default)]
    pub latency: Option<Latency>,
    /// The stream's own setting, or else the installation's. A control-api of version 0.3 leaves this out.
    #[serde(default)]
    pub video: Option<VideoMode>,
}
