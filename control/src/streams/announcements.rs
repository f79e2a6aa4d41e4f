//! Mailing the invitation and the replay to a stream's audience.

use super::Streams;
use crate::{
    domain::notice,
    error::ApiError,
    store::pg::{
        audit::{self, Actor},
        notices::{self, Occasion},
    },
};
use cluster::Invalid;
use proto::{
    StreamId,
    api::{AnnouncementKind, Announcements},
};
use serde_json::json;

const RECIPIENTS_MAX: u64 = 20_000;
/// Counted separately for each kind of announcement.
const DAILY_PER_STREAM_MAX: u64 = 3;
const DAILY_PER_SENDER_MAX: u64 = 20;

impl Streams {
    pub async fn announcements(&self, id: &StreamId) -> Result<Announcements, ApiError> {
        let recipients = notices::audience(&self.pg, id, RECIPIENTS_MAX + 1).await?.len() as u64;
        Ok(Announcements { recipients, latest: notices::latest(&self.pg, id).await? })
    }

    /// Queues a message for each member. Its link starts with `origin`, and has no credential.
    pub async fn mail_audience(
        &self,
        id: &StreamId,
        kind: AnnouncementKind,
        origin: &str,
        by: &Actor,
    ) -> Result<(), ApiError> {
        let (transaction, stream) = self.lock(id, by).await?;
        if kind == AnnouncementKind::Replay && stream.details.replay.is_none() {
            return Err(Invalid { field: "kind", rule: "can be `replay` only while a replay is published" }.into());
        }
        let occasion = Occasion { stream: id, by: by.user, kind };
        let wait = notices::wait_seconds(&transaction, occasion, DAILY_PER_STREAM_MAX, DAILY_PER_SENDER_MAX).await?;
        if let Some(retry_after) = wait {
            return Err(ApiError::RateLimited { retry_after });
        }
        let recipients = notices::audience(&transaction, id, RECIPIENTS_MAX + 1).await?;
        if !(1..=RECIPIENTS_MAX).contains(&(recipients.len() as u64)) {
            return Err(Invalid { field: "audience", rule: "must have 1 to 20,000 people" }.into());
        }
        notices::queue(&transaction, &notice::announcement(kind, &stream.details, origin), &recipients, Some(occasion))
            .await?;
        let detail = json!({ "kind": kind, "recipients": recipients.len() });
        Ok(audit::commit(transaction, by, "stream.announce", ("stream", id), detail).await?)
    }
}
