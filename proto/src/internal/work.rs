//! `POST /internal/v1/work`: an edge reports on all its work, renews its leases and gets more.

use super::{
    OutputWork, OutputsRequest, RecordingsRequest, RecordingsResponse, SourceWork, SourcesRequest, TranscodingPolicy,
    TranscodingRequest,
};
use serde::{Deserialize, Serialize};

/// The parts that are due.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct WorkRequest {
    pub sources: Option<SourcesRequest>,
    pub outputs: Option<OutputsRequest>,
    pub recordings: Option<RecordingsRequest>,
    pub transcoding: Option<TranscodingRequest>,
}

/// A part is absent if it was not requested, or has failed.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct WorkResponse {
    pub sources: Option<Vec<SourceWork>>,
    pub outputs: Option<Vec<OutputWork>>,
    pub recordings: Option<RecordingsResponse>,
    pub transcoding: Option<Vec<TranscodingPolicy>>,
}
