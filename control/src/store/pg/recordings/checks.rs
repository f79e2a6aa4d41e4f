//! Checks of recordings for lost media. A publisher's edge compares the frames it received with the segments made from
//! them, and reports the holes.

use crate::store::pg::{Db, StoreResult};
use proto::{
    EdgeId,
    internal::{PublisherCheck, RECORDING_LEASE_SECONDS},
};
use serde_json::{Value, json};

/// The recording's edge has saved the last frames of a failed edge if it has outlived that by so long.
const SAVED_AFTER_SECONDS: u64 = 10;

/// Notes that no other edge has the frames of a check, if the recording's lease has ended at about the time of its last report.
///
/// A further report undoes that. It includes leases that are about to end, because they may be taken before it runs again.
pub async fn mark_orphans(db: &impl Db) -> StoreResult<()> {
    let sql = "UPDATE recording_checks SET only_copy = true WHERE (recording_id, session_id) IN (
                   SELECT recording_id, session_id FROM recordings r JOIN recording_checks c ON c.recording_id = r.id
                   WHERE r.finished_at IS NULL AND r.deleted_at IS NULL AND r.lease_until < now() + interval '1 second'
                     AND NOT c.closed AND NOT c.only_copy AND c.reported_at + $1 * interval '1 second' > r.lease_until
                   FOR NO KEY UPDATE OF c SKIP LOCKED)";
    db.run(sql, &[&(RECORDING_LEASE_SECONDS + SAVED_AFTER_SECONDS)]).await.map(drop)
}

/// Adds each report to its stream's unfinished recordings, until it has passed their stop. A report can be repeated.
pub async fn save(db: &impl Db, edge: &EdgeId, checks: &[PublisherCheck]) -> StoreResult<()> {
    if checks.is_empty() {
        return Ok(());
    }
    let sql = "WITH reported AS (
        SELECT DISTINCT ON (r.id, session) r.id, (item ->> 0)::uuid AS session, c.*, stopped_ms, coalesce(r.edge = $2, true) AS only_copy
        FROM jsonb_array_elements($1) item,
            jsonb_to_record(item -> 1)
                AS c (stream text, checked_ms int8, audio_ms int8, video_ms int8, segment_ms int8, closed bool, holes jsonb),
            recordings r, coalesce((extract(epoch FROM r.stopped_at) * 1000)::int8, 9223372036854775807) AS stopped_ms
        WHERE r.stream_id = c.stream AND r.finished_at IS NULL AND r.deleted_at IS NULL
    ), checks AS (
        INSERT INTO recording_checks AS known (recording_id, session_id, checked_ms, audio_ms, video_ms, segment_ms, closed, only_copy)
        SELECT id, session, checked_ms, audio_ms, video_ms, CASE WHEN segment_ms < stopped_ms THEN segment_ms END,
            closed OR checked_ms >= stopped_ms, only_copy
        FROM reported
        ON CONFLICT (recording_id, session_id) DO UPDATE SET checked_ms = excluded.checked_ms, audio_ms = excluded.audio_ms,
            video_ms = excluded.video_ms, segment_ms = greatest(known.segment_ms, excluded.segment_ms), closed = excluded.closed,
            only_copy = excluded.only_copy, reported_at = now()
        WHERE NOT known.closed
    )
    INSERT INTO recording_holes AS known (recording_id, video, from_ms, until_ms)
    SELECT id, video, from_ms, max(until_ms) FROM reported, jsonb_to_recordset(holes) AS h (video bool, from_ms int8, until_ms int8)
    WHERE from_ms < stopped_ms GROUP BY id, video, from_ms
    ON CONFLICT (recording_id, video, from_ms) DO UPDATE SET until_ms = excluded.until_ms WHERE known.until_ms < excluded.until_ms";
    let items: Value = checks.iter().map(|check| json!([check.session.uuid(), check])).collect();
    db.run(sql, &[&items, edge]).await?;
    // A failed edge sends no last report. That is no gap if a twin has supplied the frames.
    let continued: Vec<_> =
        checks.iter().filter_map(|check| Some(json!([check.stream, check.continues?.uuid()]))).collect();
    if !continued.is_empty() {
        let sql = "UPDATE recording_checks c SET closed = true FROM jsonb_array_elements($1) item, recordings r
            WHERE r.stream_id = item ->> 0 AND r.finished_at IS NULL AND c.recording_id = r.id
              AND c.session_id = (item ->> 1)::uuid AND NOT c.closed";
        db.run(sql, &[&Value::from(continued)]).await?;
    }
    Ok(())
}
