//! Publishing recordings, and taking them back.
//!
//! Triggers that version 0.4 relies on make a recording a draft when it becomes private under review, or when review begins. A replay for the
//! audience is private and no draft, so the statements here set `private` first and `draft` afterwards.

use super::{Db, StoreResult, access::is_replay, column};
use proto::{
    RecordingId, StreamId,
    api::{PublishReplay, PublishedFor},
};

/// Publishes a part of a recording as the replay. Returns the length of the recording, which is 0 unless it is ready.
pub async fn publish(
    db: &impl Db,
    stream: &StreamId,
    replay: &PublishReplay,
    published_for: PublishedFor,
) -> StoreResult<Option<u64>> {
    let PublishReplay { recording, from_ms, to_ms, .. } = replay;
    let sql = "UPDATE recordings SET private = $3 WHERE stream_id = $1 AND id = $2 AND deleted_at IS NULL AND expired_at IS NULL";
    if db.run(sql, &[stream, recording, &(published_for == PublishedFor::Audience)]).await?.changed == 0 {
        return Ok(None);
    }
    db.run("UPDATE streams SET replay_id = $2, updated_at = now() WHERE id = $1", &[stream, recording]).await?;
    let sql =
        "UPDATE recordings SET draft = false, published_for = $2, trim_from_ms = $3, trim_to_ms = $4 WHERE id = $1
               RETURNING CASE WHEN finished_at IS NULL THEN 0 ELSE duration_ms END AS duration_ms";
    db.run(sql, &[recording, &published_for.as_str(), from_ms, to_ms]).await?.first(|row| column(row, "duration_ms"))
}

/// Makes the replay a draft again.
pub async fn withdraw(db: &impl Db, stream: &StreamId, recording: RecordingId) -> StoreResult<()> {
    db.run("UPDATE streams SET replay_id = NULL, updated_at = now() WHERE id = $1", &[stream]).await?;
    make_private(db, recording).await?;
    db.run("UPDATE recordings SET draft = true WHERE id = $1", &[&recording]).await.map(drop)
}

/// Opens a recording to whoever may watch its stream. One that was a replay is one again.
pub async fn make_public(db: &impl Db, recording: RecordingId) -> StoreResult<()> {
    let sql = "UPDATE recordings SET private = false, draft = false, published_for = CASE WHEN trim_from_ms IS NOT NULL THEN 'everyone' END
               WHERE id = $1";
    db.run(sql, &[&recording]).await.map(drop)
}

/// Closes a recording to the public. If it or a recording of its reruns is a replay, that is withdrawn, and its age starts anew.
pub async fn make_private(db: &impl Db, recording: RecordingId) -> StoreResult<()> {
    let sql = concat!(
        "WITH RECURSIVE closed (id) AS (SELECT $1 UNION SELECT copy FROM recording_copies JOIN closed ON original = closed.id)
         UPDATE recordings r SET private = true, published_for = NULL, retained_from = now(),
             draft = (SELECT review_recordings FROM streams WHERE id = r.stream_id)
         WHERE id IN (TABLE closed) AND ",
        is_replay!(),
        " RETURNING id"
    );
    let withdrawn: Vec<RecordingId> = db.run(sql, &[&recording]).await?.all(|row| column(row, "id"))?;
    db.run("UPDATE recordings SET private = true, published_for = NULL WHERE id = $1", &[&recording]).await?;
    // The trigger that ends the consent of programmes misses a replay that was private already.
    db.run("SELECT 1 FROM hide_recordings($1)", &[&withdrawn.as_slice()]).await.map(drop)
}

/// A stream's replays for its audience. One that version 0.4 published counts if the stream is private.
pub async fn for_audience(db: &impl Db, stream: &StreamId) -> StoreResult<Vec<RecordingId>> {
    let sql = concat!(
        "SELECT r.id FROM recordings r JOIN streams s ON s.id = r.stream_id WHERE s.id = $1 AND r.deleted_at IS NULL AND ",
        is_replay!(),
        " AND coalesce(r.published_for = 'audience', s.visibility = 'private')"
    );
    db.run(sql, &[stream]).await?.all(|row| column(row, "id"))
}

/// Keeps these replays published for the audience after a change of their stream, and closed to the public also for version 0.4.
pub async fn keep_for_audience(db: &impl Db, ids: &[RecordingId]) -> StoreResult<()> {
    if ids.is_empty() {
        return Ok(());
    }
    let sql = "UPDATE recordings r SET private = true FROM streams s
               WHERE r.id = ANY ($1) AND NOT r.private AND s.id = r.stream_id AND s.visibility <> 'private'";
    db.run(sql, &[&ids]).await?;
    db.run("UPDATE recordings SET draft = false, published_for = 'audience' WHERE id = ANY ($1)", &[&ids])
        .await
        .map(drop)
}

/// Marks the recording that a rehearsal has stopped in this transaction.
pub async fn mark_rehearsal_start(db: &impl Db, stream: &StreamId) -> StoreResult<()> {
    let sql = "UPDATE recordings SET ends_in_rehearsal = true WHERE stream_id = $1 AND stopped_at = now()";
    db.run(sql, &[stream]).await.map(drop)
}

/// Ends the review of a stream's drafts, except for withdrawn replays and those that may reach into a rehearsal.
pub async fn open_drafts(db: &impl Db, stream: &StreamId) -> StoreResult<()> {
    let sql = "UPDATE recordings SET draft = expired_at IS NOT NULL, expired_draft = CASE WHEN expired_at IS NOT NULL THEN false END
               WHERE stream_id = $1 AND draft AND trim_from_ms IS NULL AND NOT ends_in_rehearsal AND deleted_at IS NULL";
    db.run(sql, &[stream]).await.map(drop)
}
