//! Assigns recordings and deletions to edges.

use super::OTHERS_FIRST_SECONDS;
use crate::store::pg::{Db, Row, StoreResult, column};
use proto::{
    EdgeId, StreamId,
    fleet::Placement,
    internal::{EndedPublish, RECORDING_LEASE_SECONDS, RecordingTask, RecordingWork, WORK_EVERY_SECONDS, WorkDetails},
};

/// How long a stopped recording waits for a silent edge that still had segments in its spool.
const BACKLOG_TIMEOUT_SECONDS: u64 = 600;

/// How much more work an edge takes.
#[derive(Debug, Clone, Copy, Default)]
pub struct Room {
    /// Recordings, except those of the edge's own publishers.
    pub recordings: u64,
    /// Recordings that no edge took in time.
    pub overdue: u64,
    pub deletions: u64,
    /// An edge of 0.1 numbers segments differently, so it continues a newer edge's recording only if no newer edge is left.
    pub legacy: bool,
}

/// Each kind of work has its own room, so deletions never delay a recording.
const LEASE: &str = "WITH reserved AS (
    SELECT id FROM recordings r WHERE $9 AND finished_at IS NULL AND deleted_at IS NULL
      AND EXISTS (SELECT 1 FROM recording_batches WHERE recording_id = r.id)
      AND EXISTS (SELECT 1 FROM recording_edges WHERE reported_at + $5 * interval '1 second' > now() AND problem IS NULL)
), unassigned AS (
    SELECT r.id FROM recordings r LEFT JOIN claims c ON c.stream_id = r.stream_id AND c.state = 'live'
    WHERE r.finished_at IS NULL AND r.deleted_at IS NULL AND r.edge IS DISTINCT FROM $1 AND r.id NOT IN (TABLE reserved)
      AND (r.lease_until IS NULL OR r.lease_until < now()) AND c.edge IS DISTINCT FROM $1
    ORDER BY r.stopped_at IS NOT NULL, r.started_at LIMIT $2 FOR NO KEY UPDATE OF r SKIP LOCKED
), overdue AS (
    SELECT id FROM recordings
    WHERE finished_at IS NULL AND deleted_at IS NULL AND edge IS DISTINCT FROM $1 AND id NOT IN (TABLE unassigned UNION TABLE reserved)
      AND coalesce(lease_until + $7 * interval '1 second', started_at + $6 * interval '1 second') < now()
    ORDER BY stopped_at IS NOT NULL, started_at
    LIMIT greatest($3 - (SELECT count(*) FROM unassigned), 0) FOR NO KEY UPDATE SKIP LOCKED
), deletions AS (
    SELECT id FROM recordings
    WHERE deleted_at IS NOT NULL AND edge IS DISTINCT FROM $1 AND (lease_until IS NULL OR lease_until < now())
    ORDER BY deleted_at LIMIT $4 FOR NO KEY UPDATE SKIP LOCKED
), leased AS (
    UPDATE recordings r SET edge = $1, lease_until = now() + $5 * interval '1 second',
        turn = turn + CASE WHEN edge = $1 THEN 0 ELSE 1 END,
        bytes = greatest(bytes, (SELECT sum(b.bytes) FROM recording_batches b WHERE b.recording_id = r.id))
    WHERE (edge = $1 OR id = ANY (ARRAY(TABLE unassigned UNION TABLE overdue UNION TABLE deletions)))
      AND (finished_at IS NULL OR deleted_at IS NOT NULL)
    RETURNING r.*
)
SELECT r.id, r.stream_id AS stream, r.turn, r.revision, r.stopped_at IS NOT NULL AS stopped, r.deleted_at IS NOT NULL AS deleted,
    (extract(epoch FROM r.started_at) * 1000)::int8 AS started_ms,
    CASE WHEN r.problem IS NULL THEN (extract(epoch FROM r.stopped_at) * 1000)::int8 END AS stopped_ms,
    EXISTS (SELECT 1 FROM recording_batches b WHERE b.recording_id = r.id AND NOT b.closed AND CASE
        WHEN r.deleted_at IS NULL THEN b.backlog > 0 AND b.reported_at + $8 * interval '1 second' > now()
        ELSE b.reported_at + $5 * interval '1 second' > now() END)
        OR (r.deleted_at IS NULL AND recording_awaits_check(r.id, r.stopped_at)) AS hold,
    p.node, p.service, p.epoch, p.session_id AS session, p.protocol,
    (extract(epoch FROM p.since) * 1000)::int8 AS since_ms, (extract(epoch FROM p.ended_at) * 1000)::int8 AS ended_ms
FROM leased r LEFT JOIN recording_publishes p ON p.recording_id = r.id
    AND NOT EXISTS (SELECT 1 FROM recording_batches b WHERE b.recording_id = r.id AND b.captured_epoch >= p.epoch)";

/// Renews the edge's leases, and gives it work that has none.
pub async fn lease(db: &impl Db, edge: &EdgeId, room: Room) -> StoreResult<Vec<RecordingWork>> {
    let Room { recordings, overdue, deletions, legacy } = &room;
    let (lease, start, takeover) = (&RECORDING_LEASE_SECONDS, &OTHERS_FIRST_SECONDS, &WORK_EVERY_SECONDS);
    db.run(LEASE, &[edge, recordings, overdue, deletions, lease, start, takeover, &BACKLOG_TIMEOUT_SECONDS, legacy])
        .await?
        .all(work)
}

fn work(row: &Row) -> StoreResult<RecordingWork> {
    let task = match (column(row, "deleted")?, column(row, "stopped")?) {
        (true, _) => RecordingTask::Delete,
        (false, true) => RecordingTask::Finish,
        (false, false) => RecordingTask::Record,
    };
    read!(row, RecordingWork { task: task, details: Some(details(row)?), id, stream, turn })
}

fn details(row: &Row) -> StoreResult<WorkDetails> {
    let ended = match column(row, "ended_ms")? {
        Some(ended_ms) => Some(EndedPublish { placement: placement(row)?, ended_ms }),
        None => None,
    };
    read!(row, WorkDetails { ended: ended, started_ms, stopped_ms, revision, hold })
}

fn placement(row: &Row) -> StoreResult<Placement> {
    read!(row, Placement { edge: None, stream, node, service, epoch, session, protocol, since_ms })
}

/// Moves the unfinished recordings of `streams` to `edge`, whichever edge has them.
pub async fn take_over(db: &impl Db, edge: &EdgeId, streams: &[StreamId]) -> StoreResult<()> {
    let sql = "UPDATE recordings SET edge = $1, turn = turn + 1, lease_until = now() + $3 * interval '1 second'
               WHERE stream_id = ANY ($2) AND edge IS DISTINCT FROM $1 AND finished_at IS NULL AND deleted_at IS NULL";
    db.run(sql, &[edge, &streams, &RECORDING_LEASE_SECONDS]).await.map(drop)
}

/// Ends the leases of an edge that shuts down.
pub async fn release(db: &impl Db, edge: &EdgeId) -> StoreResult<()> {
    let sql = "WITH gone AS (DELETE FROM recording_edges WHERE edge = $1)
               UPDATE recordings SET edge = NULL, lease_until = now() WHERE edge = $1";
    db.run(sql, &[edge]).await.map(drop)
}
