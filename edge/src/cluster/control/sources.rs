//! Asks control-api to start an on-demand source, and for a stream's slate.

use super::{Control, ControlError, LOOKUP_MAX, RECORDINGS_TIMEOUT, found};
use proto::{
    StreamId,
    internal::{Cover, SourceWork, SourcesRequest},
};

impl Control {
    pub(crate) async fn sources(&self, request: &SourcesRequest) -> Result<Vec<SourceWork>, ControlError> {
        self.exchange(request, |all| &mut all.sources, |all| &all.sources).await
    }

    /// Whether the stream has an on-demand source, which is now wanted.
    pub(crate) async fn demand(&self, stream: &StreamId) -> Result<bool, ControlError> {
        found(self.post("/internal/v1/sources:demand", stream, LOOKUP_MAX).await).map(Option::unwrap_or_default)
    }

    /// `None` unless the stream has a slate and waits for its encoder.
    pub(crate) async fn slate(&self, stream: &StreamId) -> Result<Option<Cover>, ControlError> {
        found(self.post("/internal/v1/slate", stream, RECORDINGS_TIMEOUT).await).map(Option::flatten)
    }
}
