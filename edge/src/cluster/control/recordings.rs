//! Asks control-api about recordings.

use super::{Control, ControlError, LOOKUP_MAX, RECORDINGS_TIMEOUT};
use proto::{
    RecordingId,
    internal::{
        CaptionUploads, CaptionsRequest, InventoryEntry, InventoryRequest, RecordingAccess, RecordingAccessRequest,
        TimelineEntry, TimelineRequest,
    },
};

impl Control {
    pub async fn recording_access(&self, request: &RecordingAccessRequest) -> Result<RecordingAccess, ControlError> {
        self.post("/internal/v1/recordings:access", request, LOOKUP_MAX).await?.ok_or(ControlError::Unavailable)
    }

    pub async fn recording_captions(&self, request: &CaptionsRequest) -> Result<CaptionUploads, ControlError> {
        self.post("/internal/v1/recordings:captions", request, RECORDINGS_TIMEOUT)
            .await?
            .ok_or(ControlError::Unavailable)
    }

    pub async fn recording_timeline(&self, request: &TimelineRequest) -> Result<Vec<TimelineEntry>, ControlError> {
        self.post("/internal/v1/recordings:timeline", request, LOOKUP_MAX).await?.ok_or(ControlError::Unavailable)
    }

    /// The next page of all recordings; empty after the last.
    pub async fn recording_inventory(&self, after: Option<RecordingId>) -> Result<Vec<InventoryEntry>, ControlError> {
        let request = InventoryRequest { after };
        self.post("/internal/v1/recordings:list", &request, RECORDINGS_TIMEOUT).await?.ok_or(ControlError::Unavailable)
    }
}
