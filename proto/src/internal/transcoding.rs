//! The part `transcoding` of a [`WorkRequest`](super::WorkRequest): an edge asks what its live streams may have transcoded.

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
///
/// The optional fields are `None` in what an edge assumes until control-api has responded.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TranscodingPolicy {
    pub stream: StreamId,
    /// The stream's own ladder, or else the installation's.
    pub ladder: Vec<Rendition>,
    /// False if encoding this stream's video would exceed its owner's quota.
    pub allowed: bool,
    /// Accounts share an edge's budget.
    pub owner: Option<UserId>,
    /// The stream's own setting, or else the installation's.
    pub latency: Option<Latency>,
    /// The stream's own setting, or else the installation's.
    pub video: Option<VideoMode>,
}
