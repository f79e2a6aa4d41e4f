//! Publishing recordings, and taking them back.
//!
//! A trigger makes a recording a draft when it becomes private under review. A replay for the audience is private and no draft, so
//! [`publish`] sets `private` first and `draft` afterwards.

use super::{
    Db, StoreResult,
    access::{is_always_on, is_replay},
    column,
};
use crate::domain::event::{Excerpt, PARTS_MAX, Part};
use proto::{RecordingId, StreamId, api::PublishedFor};

/// A recording and those before and after it, oldest first. Empty if it does not exist.
pub async fn neighbours(db: &impl Db, stream: &StreamId, id: RecordingId) -> StoreResult<Vec<Part>> {
    let sql = concat!(
        "WITH usable AS NOT MATERIALIZED (
             SELECT * FROM recordings WHERE stream_id = $1 AND deleted_at IS NULL AND expired_at IS NULL
               AND (id = $2 OR finished_at IS NULL OR duration_ms > 0)
         ), own AS (SELECT started_at FROM usable WHERE id = $2)
         SELECT r.id, r.started_at, coalesce(r.stopped_at, now()) AS stopped_at, r.not_before_ms, r.ends_in_rehearsal,
             CASE WHEN r.finished_at IS NULL THEN 0 ELSE r.duration_ms END AS duration_ms, CASE WHEN ",
        is_replay!(),
        " THEN coalesce(r.part_of, r.id) END AS replay, (s.starts_at IS NOT NULL OR s.review_recordings) AND NOT ",
        is_always_on!(),
        " AS is_of_event FROM streams s, (
             (SELECT * FROM usable WHERE (started_at, id) < ((TABLE own), $2) ORDER BY started_at DESC, id DESC LIMIT $3) UNION ALL
             (SELECT * FROM usable WHERE (started_at, id) >= ((TABLE own), $2) ORDER BY started_at, id LIMIT $3 + 1)) r
         WHERE s.id = $1 ORDER BY r.started_at, r.id"
    );
    db.run(sql, &[stream, &id, &(PARTS_MAX as u64)]).await?.all(|row| {
        read!(
            row,
            Part { id, started_at, stopped_at, duration_ms, not_before_ms, ends_in_rehearsal, replay, is_of_event }
        )
    })
}

/// The other recordings of the replays that these are part of.
async fn other_parts(db: &impl Db, ids: &[RecordingId]) -> StoreResult<Vec<RecordingId>> {
    let sql = "SELECT id FROM recordings WHERE part_of IN (SELECT part_of FROM recordings WHERE id = ANY ($1)) AND id <> ALL ($1)";
    db.run(sql, &[&ids]).await?.all(|row| column(row, "id"))
}

/// Publishes these as the replay. Recordings that were published together with one of them become drafts; returns how many.
pub async fn publish(
    db: &impl Db,
    stream: &StreamId,
    excerpts: &[Excerpt],
    published_for: PublishedFor,
) -> StoreResult<usize> {
    let ids = Vec::from_iter(excerpts.iter().map(|excerpt| excerpt.id));
    let left_out = other_parts(db, &ids).await?;
    make_drafts(db, &left_out).await?;
    let sql = "UPDATE recordings SET private = $2 WHERE id = ANY ($1) AND expired_at IS NULL";
    db.run(sql, &[&ids.as_slice(), &(published_for == PublishedFor::Audience)]).await?;
    let first = ids.first().copied();
    db.run("UPDATE streams SET replay_id = $2, updated_at = now() WHERE id = $1", &[stream, &first]).await?;
    let part_of = if ids.len() > 1 { first } else { None };
    let sql =
        "UPDATE recordings SET draft = false, published_for = $2, trim_from_ms = $3, trim_to_ms = $4, part_of = $5
               WHERE id = $1 AND expired_at IS NULL";
    for Excerpt { id, trim } in excerpts {
        db.run(sql, &[id, &published_for.as_str(), &trim.from_ms, &trim.to_ms, &part_of]).await?;
    }
    Ok(left_out.len())
}

/// Makes the replay's recordings drafts again.
pub async fn withdraw(db: &impl Db, stream: &StreamId, recording: RecordingId) -> StoreResult<()> {
    db.run("UPDATE streams SET replay_id = NULL, updated_at = now() WHERE id = $1", &[stream]).await?;
    let mut parts = other_parts(db, &[recording]).await?;
    parts.push(recording);
    make_drafts(db, &parts).await
}

async fn make_drafts(db: &impl Db, ids: &[RecordingId]) -> StoreResult<()> {
    for id in ids {
        close(db, *id).await?;
        db.run("UPDATE recordings SET draft = true WHERE id = $1", &[id]).await?;
    }
    Ok(())
}

/// Opens a recording to whoever may watch its stream. One that was a replay is one again.
pub async fn make_public(db: &impl Db, recording: RecordingId) -> StoreResult<()> {
    let sql = "UPDATE recordings SET private = false, draft = false, published_for = CASE WHEN trim_from_ms IS NOT NULL THEN 'everyone' END
               WHERE id = $1";
    db.run(sql, &[&recording]).await.map(drop)
}

/// Closes a recording to the public, together with the other parts of its replay.
pub async fn make_private(db: &impl Db, recording: RecordingId) -> StoreResult<()> {
    for part in other_parts(db, &[recording]).await? {
        close(db, part).await?;
    }
    close(db, recording).await
}

/// Makes a recording private. If it or a recording of its reruns is a replay, that is withdrawn, and its retention
/// period starts anew.
async fn close(db: &impl Db, recording: RecordingId) -> StoreResult<()> {
    let sql = concat!(
        "WITH RECURSIVE closed (id) AS (SELECT $1 UNION SELECT copy FROM recording_copies JOIN closed ON original = closed.id)
         UPDATE recordings r SET private = true, published_for = NULL, retained_from = now(),
             draft = (SELECT review_recordings FROM streams WHERE id = r.stream_id)
         WHERE id IN (TABLE closed) AND ",
        is_replay!(),
        " RETURNING id"
    );
    let withdrawn: Vec<RecordingId> = db.run(sql, &[&recording]).await?.all(|row| column(row, "id"))?;
    db.run("UPDATE recordings SET private = true, published_for = NULL, part_of = NULL WHERE id = $1", &[&recording])
        .await?;
    // The trigger that ends the consent of programmes misses a replay that was private already.
    db.run("SELECT 1 FROM hide_recordings($1)", &[&withdrawn.as_slice()]).await.map(drop)
}

/// Marks the recording that a rehearsal has stopped in this transaction.
pub async fn mark_rehearsal_start(db: &impl Db, stream: &StreamId) -> StoreResult<()> {
    let sql = "UPDATE recordings SET ends_in_rehearsal = true WHERE stream_id = $1 AND stopped_at = now()";
    db.run(sql, &[stream]).await.map(drop)
}

/// Ends the review of a stream's drafts, except for withdrawn replays and those that may reach into a rehearsal.
pub async fn open_drafts(db: &impl Db, stream: &StreamId) -> StoreResult<()> {
    let sql = "UPDATE recordings SET draft = false
               WHERE stream_id = $1 AND draft AND trim_from_ms IS NULL AND NOT ends_in_rehearsal AND deleted_at IS NULL";
    db.run(sql, &[stream]).await.map(drop)
}
