//! What edges report about their spools, the store and completed recordings.

use crate::store::pg::{Db, StoreResult, column};
use proto::{
    EdgeId, RecordingId,
    api::{EdgeStorage, StorageProblem},
    internal::{BatchReport, FinishedRecording, RecorderStatus},
};
use serde_json::{Value, json};

/// After so long without a report, an edge is not listed.
pub(super) const REPORT_TIMEOUT_SECONDS: u64 = 15;

/// Stores the state of batches, and returns the recordings among them that were deleted.
///
/// One that is merely unknown, as after the restore of an older dump, is not among them: the spool may hold its only copy.
/// A late batch reopens its recording, so that an edge completes the playlist again.
pub async fn batches(db: &impl Db, batches: &[BatchReport]) -> StoreResult<Vec<RecordingId>> {
    if batches.is_empty() {
        return Ok(Vec::new());
    }
    let sql = "WITH reported AS (
        SELECT (item ->> 0)::uuid AS id, b.* FROM jsonb_array_elements($1) item, jsonb_to_record(item -> 1)
            AS b (batch int8, bytes int8, backlog int8, captured_epoch int8, disk_full bool, late bool, closed bool)
    ), stored AS (
        INSERT INTO recording_batches AS known (recording_id, batch, bytes, backlog, captured_epoch, closed)
        SELECT id, batch, b.bytes, backlog, captured_epoch, closed FROM reported b JOIN recordings USING (id)
        ON CONFLICT (recording_id, batch) DO UPDATE SET bytes = greatest(known.bytes, excluded.bytes), backlog = excluded.backlog,
            captured_epoch = greatest(known.captured_epoch, excluded.captured_epoch), closed = excluded.closed, reported_at = now()
        WHERE NOT known.closed
        RETURNING recording_id AS id, batch
    ), stopped AS (
        UPDATE recordings SET stopped_at = now(), problem = 'disk_full'
        WHERE stopped_at IS NULL AND id IN (SELECT id FROM reported WHERE disk_full)
    ), reopened AS (
        UPDATE recordings SET revision = revision + 1, finished_at = NULL, missing_track = NULL,
            problem = CASE WHEN problem NOT IN ('no_media', 'segments_lost') THEN problem END
        WHERE stopped_at IS NOT NULL AND deleted_at IS NULL
          AND id IN (SELECT id FROM reported JOIN stored USING (id, batch) WHERE late AND closed)
    )
    SELECT id FROM reported JOIN recordings USING (id) WHERE deleted_at IS NOT NULL
    UNION SELECT id FROM reported JOIN deleted_recordings USING (id)";
    let items: Value = batches.iter().map(|batch| json!([batch.recording.uuid(), batch])).collect();
    db.run(sql, &[&items]).await?.all(|row| column(row, "id"))
}

/// The edge counts the gaps that the playlist shows. The others are known only here:
///
/// | Name | Missing |
/// |---|---|
/// | `holes` | frames that never became a segment. Holes within a second of each other, usually one per track, are one gap |
/// | `truncated` | the end: the last segment that a publisher's edge saw or, without a closed check, that of the last publish |
/// | `killed` | what was not saved when the publisher's edge failed together with the recording's, which may be the same |
/// | `stranded` | segments in a spool that never came back |
const FINISH: &str = "WITH bounds AS (
    SELECT least((extract(epoch FROM started_at) * 1000)::int8, $7::int8) AS start_ms,
        (extract(epoch FROM stopped_at) * 1000)::int8 AS stop_ms, problem IS NULL AS ran_to_stop
    FROM recordings WHERE id = $1
), batches AS (
    SELECT coalesce(bool_or(backlog > 0 AND NOT closed), false) AS stranded, coalesce(sum(bytes), 0) > 0 AS captured,
        $6::int8 IS NOT NULL AND coalesce(max(captured_epoch), 0) < coalesce((
            SELECT epoch FROM recording_publishes p WHERE recording_id = $1 AND NOT EXISTS (
                SELECT 1 FROM recording_checks
                WHERE recording_id = $1 AND session_id = p.session_id AND closed
                  AND coalesce(segment_ms, 0) <= coalesce($8::int8, 0))), 0) AS truncated
    FROM recording_batches WHERE recording_id = $1
), checks AS (
    SELECT count(*) FILTER (WHERE only_copy AND NOT closed AND checked_ms < stop_ms) AS killed,
        coalesce(bool_or(ran_to_stop AND segment_ms > $8 AND segment_ms < stop_ms), false) AS truncated,
        coalesce(bool_or(video_ms >= start_ms), false) AS has_video, coalesce(bool_or(audio_ms >= start_ms), false) AS has_audio
    FROM recording_checks, bounds WHERE recording_id = $1
), holes AS (
    SELECT count(*) FILTER (WHERE previous_ms IS NULL OR from_ms > previous_ms + 1000) AS holes,
        bool_or(video) AS lost_video, bool_or(NOT video) AS lost_audio
    FROM (SELECT video, from_ms, max(until_ms) OVER (ORDER BY from_ms ROWS BETWEEN UNBOUNDED PRECEDING AND 1 PRECEDING) AS previous_ms
          FROM recording_holes, bounds WHERE recording_id = $1 AND until_ms > start_ms AND from_ms < stop_ms) AS within
)
UPDATE recordings SET finished_at = now(), duration_ms = $3, bytes = $4, edge = NULL, lease_until = NULL,
    gaps = holes + greatest($5 + greatest((batches.truncated OR checks.truncated)::int, killed), stranded::int),
    problem = coalesce(problem, CASE WHEN $3 > 0 THEN NULL WHEN captured THEN 'segments_lost' ELSE 'no_media' END),
    missing_track = CASE WHEN lost_video AND has_audio AND NOT has_video THEN 'video_missing'
                         WHEN lost_audio AND has_video AND NOT has_audio THEN 'audio_missing' END
FROM batches, checks, holes WHERE id = $1 AND edge = $2 AND stopped_at IS NOT NULL AND finished_at IS NULL AND deleted_at IS NULL
  AND revision = coalesce($6, revision) AND ($6 IS NULL OR NOT recording_awaits_check(id, stopped_at))";

/// Completes a recording, unless segments arrived after the edge read the store or a check is pending. One without media has failed.
pub async fn finish(db: &impl Db, edge: &EdgeId, done: &FinishedRecording) -> StoreResult<()> {
    let FinishedRecording { id, duration_ms, bytes, gaps, revision, dates_ms } = done;
    let (first_ms, last_ms) = dates_ms.unzip();
    db.run(FINISH, &[id, edge, duration_ms, bytes, gaps, revision, &first_ms, &last_ms]).await.map(drop)
}

/// Returns the marker of the cluster's store, which is the first that was reported until an operator [adopts](adopt) another.
pub async fn marker(db: &impl Db, reported: Option<&str>) -> StoreResult<Option<String>> {
    // The update changes nothing, but makes the statement return a marker that another has just inserted.
    let sql = "WITH first AS (
        INSERT INTO recording_store AS known (marker) SELECT $1::text WHERE $1::text IS NOT NULL AND NOT EXISTS (TABLE recording_store)
        ON CONFLICT (singleton) DO UPDATE SET marker = known.marker
        RETURNING marker
    )
    SELECT coalesce((TABLE first), (SELECT marker FROM recording_store)) AS marker";
    db.run(sql, &[&reported]).await?.one(|row| column(row, "marker"))
}

/// Makes an edge's store the cluster's. False if that edge has not reported a store lately.
pub async fn adopt(db: &impl Db, edge: &EdgeId) -> StoreResult<bool> {
    let sql = "UPDATE recording_store SET marker = e.marker FROM recording_edges e
               WHERE e.edge = $1 AND e.marker IS NOT NULL AND e.reported_at + $2 * interval '1 second' > now()";
    Ok(db.run(sql, &[edge, &REPORT_TIMEOUT_SECONDS]).await?.changed == 1)
}

pub async fn status(db: &impl Db, edge: &EdgeId, status: &RecorderStatus) -> StoreResult<()> {
    let sql =
        "WITH expired AS (DELETE FROM recording_edges WHERE edge <> $1 AND reported_at < now() - interval '1 day')
        INSERT INTO recording_edges (edge, problem, segments_waiting, free_bytes, marker, store_room_bytes) VALUES ($1, $2, $3, $4, $5, $6)
        ON CONFLICT (edge) DO UPDATE SET problem = $2, segments_waiting = $3, free_bytes = $4, marker = $5, store_room_bytes = $6,
            reported_at = now()";
    let problem = status.problem.map(StorageProblem::as_str);
    let marker = status.marker.as_deref();
    db.run(sql, &[edge, &problem, &status.segments_waiting, &status.free_bytes, &marker, &status.store_room_bytes])
        .await
        .map(drop)
}

pub async fn edges(db: &impl Db) -> StoreResult<Vec<EdgeStorage>> {
    let sql = "SELECT edge, problem, segments_waiting, free_bytes FROM recording_edges
               WHERE reported_at + $1 * interval '1 second' > now() ORDER BY edge";
    let rows = db.run(sql, &[&REPORT_TIMEOUT_SECONDS]).await?;
    rows.all(|row| read!(row, EdgeStorage { probed: false, edge, problem, segments_waiting, free_bytes }))
}
