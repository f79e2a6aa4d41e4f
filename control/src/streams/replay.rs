//! Publishing and withdrawing a stream's replay.

use super::Streams;
use crate::{
    domain::event,
    error::ApiError,
    store::pg::{audit::Actor, recordings::expiry, replays},
};
use proto::{
    StreamId,
    api::{PublishReplay, PublishedFor, Stream},
    stream::Visibility,
};
use serde_json::json;

impl Streams {
    pub async fn publish_replay(&self, id: &StreamId, replay: &PublishReplay, by: &Actor) -> Result<Stream, ApiError> {
        let (transaction, stream) = self.lock(id, by).await?;
        let is_private = stream.details.visibility == Visibility::Private;
        let by_default = if is_private { PublishedFor::Audience } else { PublishedFor::Everyone };
        let published_for = replay.published_for.unwrap_or(by_default);
        let recordings = replays::neighbours(&transaction, id, replay.recording).await?;
        if recordings.is_empty() {
            return Err(ApiError::RecordingNotFound);
        }
        let excerpts = event::excerpts(&recordings, replay)?;
        let withdrawn = replays::publish(&transaction, id, &excerpts, published_for).await?;
        if withdrawn > 0 {
            expiry::spare(&transaction, Some(id)).await?;
        }
        let detail = json!(PublishReplay { published_for: Some(published_for), ..*replay });
        self.commit(transaction, id, by, ("stream.publish_replay", detail)).await
    }

    /// Idempotent.
    pub async fn withdraw_replay(&self, id: &StreamId, by: &Actor) -> Result<(), ApiError> {
        let (transaction, stream) = self.lock(id, by).await?;
        let Some(recording) = stream.details.replay else { return Ok(()) };
        replays::withdraw(&transaction, id, recording).await?;
        expiry::spare(&transaction, Some(id)).await?;
        self.commit(transaction, id, by, ("stream.withdraw_replay", json!({ "recording": recording }))).await.map(drop)
    }
}
