//! The recording that a stream's page offers afterwards.

use super::{Db, StoreResult, column};
use proto::{RecordingId, StreamId, api::PublishReplay};

/// Publishes a part of a recording as the replay. Returns the length of the recording, which is 0 unless it is ready.
pub async fn publish(db: &impl Db, stream: &StreamId, replay: &PublishReplay) -> StoreResult<Option<u64>> {
    db.run("UPDATE streams SET replay_id = $2, updated_at = now() WHERE id = $1", &[stream, &replay.recording]).await?;
    let sql = "UPDATE recordings SET draft = false, private = false, trim_from_ms = $3, trim_to_ms = $4
               WHERE stream_id = $1 AND id = $2 AND deleted_at IS NULL
               RETURNING CASE WHEN finished_at IS NULL THEN 0 ELSE duration_ms END AS duration_ms";
    db.run(sql, &[stream, &replay.recording, &replay.from_ms, &replay.to_ms])
        .await?
        .first(|row| column(row, "duration_ms"))
}

/// Makes the replay a draft again.
pub async fn withdraw(db: &impl Db, stream: &StreamId, recording: RecordingId) -> StoreResult<()> {
    db.run("UPDATE streams SET replay_id = NULL, updated_at = now() WHERE id = $1", &[stream]).await?;
    db.run("UPDATE recordings SET draft = true, private = true WHERE id = $1", &[&recording]).await.map(drop)
}
