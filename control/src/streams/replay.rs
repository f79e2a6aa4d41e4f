//! Publishing and withdrawing a stream's replay.

use super::Streams;
use crate::{
    error::ApiError,
    store::pg::{audit::Actor, recordings::expiry, replays},
};
use cluster::Invalid;
use proto::{
    StreamId,
    api::{PublishReplay, PublishedFor, Stream},
    stream::Visibility,
};
use serde_json::json;

impl Streams {
    pub async fn publish_replay(&self, id: &StreamId, replay: &PublishReplay, by: &Actor) -> Result<Stream, ApiError> {
        let (transaction, stream) = self.lock(id, by).await?;
        let is_private = stream.0.visibility == Visibility::Private;
        let by_default = if is_private { PublishedFor::Audience } else { PublishedFor::Everyone };
        let published_for = replay.published_for.unwrap_or(by_default);
        let duration_ms = replays::publish(&transaction, id, replay, published_for).await?;
        check(replay, duration_ms.ok_or(ApiError::RecordingNotFound)?)?;
        let detail = json!(PublishReplay { published_for: Some(published_for), ..*replay });
        self.commit(transaction, id, by, ("stream.publish_replay", detail)).await
    }

    /// Idempotent.
    pub async fn withdraw_replay(&self, id: &StreamId, by: &Actor) -> Result<(), ApiError> {
        let (transaction, stream) = self.lock(id, by).await?;
        let Some(recording) = stream.0.replay else { return Ok(()) };
        replays::withdraw(&transaction, id, recording).await?;
        expiry::spare(&transaction, Some(id)).await?;
        self.commit(transaction, id, by, ("stream.withdraw_replay", json!({ "recording": recording }))).await.map(drop)
    }
}

fn check(replay: &PublishReplay, duration_ms: u64) -> Result<(), Invalid> {
    if duration_ms == 0 {
        Err(Invalid { field: "recording", rule: "must be ready" })
    } else if replay.from_ms >= duration_ms {
        Err(Invalid { field: "from_ms", rule: "must be before the end of the recording" })
    } else if replay.to_ms.is_some_and(|to_ms| to_ms <= replay.from_ms || to_ms > duration_ms) {
        Err(Invalid { field: "to_ms", rule: "must be after from_ms, and within the recording" })
    } else {
        Ok(())
    }
}
