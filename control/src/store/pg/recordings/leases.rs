//! The recordings and deletions that edges hold.

use crate::store::pg::{Db, Row, StoreResult, column};
use proto::{
    EdgeId, SessionId, StreamId,
    fleet::Placement,
    internal::{EndedPublish, HeldStart, RECORDING_LEASE_SECONDS, RecordingTask, RecordingWork, WorkDetails},
};
use serde_json::{Value, json};

/// How long a stopped recording waits for a silent edge that still had segments in its spool.
const BACKLOG_TIMEOUT_SECONDS: u64 = 600;

const OF_EDGE: &str = "SELECT r.id, r.stream_id AS stream, r.turn, r.revision, r.stopped_at IS NOT NULL AS stopped, r.deleted_at IS NOT NULL AS deleted,
    (extract(epoch FROM r.started_at) * 1000)::int8 AS started_ms,
    CASE WHEN r.problem IS NULL THEN (extract(epoch FROM r.stopped_at) * 1000)::int8 END AS stopped_ms,
    EXISTS (SELECT 1 FROM recording_batches b WHERE b.recording_id = r.id AND NOT b.closed AND CASE
        WHEN r.deleted_at IS NULL THEN b.backlog > 0 AND b.reported_at + $3 * interval '1 second' > now()
        ELSE b.reported_at + $2 * interval '1 second' > now() END)
        OR (r.deleted_at IS NULL AND recording_awaits_check(r.id, r.stopped_at)) AS hold,
    p.node, p.service, p.epoch, p.session_id AS session, p.protocol,
    (extract(epoch FROM p.since) * 1000)::int8 AS since_ms, (extract(epoch FROM p.ended_at) * 1000)::int8 AS ended_ms
FROM recordings r LEFT JOIN recording_publishes p ON p.recording_id = r.id
    AND NOT EXISTS (SELECT 1 FROM recording_batches b WHERE b.recording_id = r.id AND b.captured_epoch >= p.epoch)
WHERE r.edge = $1 AND (r.finished_at IS NULL OR r.deleted_at IS NOT NULL)";

pub async fn of_edge(db: &impl Db, edge: &EdgeId) -> StoreResult<Vec<RecordingWork>> {
    db.run(OF_EDGE, &[edge, &RECORDING_LEASE_SECONDS, &BACKLOG_TIMEOUT_SECONDS]).await?.all(work)
}

fn work(row: &Row) -> StoreResult<RecordingWork> {
    let task = match (column(row, "deleted")?, column(row, "stopped")?) {
        (true, _) => RecordingTask::Delete,
        (false, true) => RecordingTask::Finish,
        (false, false) => RecordingTask::Record,
    };
    read!(row, RecordingWork { task: task, details: details(row)?, id, stream, turn })
}

fn details(row: &Row) -> StoreResult<WorkDetails> {
    let ended = match column(row, "ended_ms")? {
        Some(ended_ms) => Some(EndedPublish { placement: placement(row)?, ended_ms }),
        None => None,
    };
    read!(row, WorkDetails { ended: ended, bounds: Default::default(), started_ms, stopped_ms, revision, hold })
}

fn placement(row: &Row) -> StoreResult<Placement> {
    read!(row, Placement { edge: None, stream, node, service, epoch, session, protocol, since_ms })
}

/// A [`HeldStart`] of a stream that is being recorded, or is to be.
#[derive(Debug)]
pub struct NeededStart {
    pub stream: StreamId,
    pub session: SessionId,
    pub is_only_copy: bool,
    /// False while the publisher's hook is only in a journal.
    pub is_known: bool,
    /// Every unfinished recording of the stream has a valid lease.
    pub has_edge: bool,
}

pub async fn needed_starts(db: &impl Db, held: &[HeldStart]) -> StoreResult<Vec<NeededStart>> {
    if held.is_empty() {
        return Ok(Vec::new());
    }
    let sql = "SELECT s.id AS stream, session, is_only_copy, coalesce(has_edge, true) AS has_edge,
                   EXISTS (SELECT 1 FROM broadcasts WHERE session_id = session)
                       OR EXISTS (SELECT 1 FROM reconnects WHERE stream_id = s.id AND lost_session = session) AS is_known
               FROM jsonb_to_recordset($1) AS h (stream text, session uuid, is_only_copy bool) JOIN streams s ON s.id = h.stream,
                   LATERAL (SELECT bool_and((lease_until > now()) IS TRUE) AS has_edge FROM recordings
                            WHERE stream_id = s.id AND finished_at IS NULL AND deleted_at IS NULL) r
               WHERE has_edge IS NOT NULL OR (s.record AND NOT s.rehearsal AND s.deleted_at IS NULL)";
    let item = |start: &HeldStart| json!({ "stream": start.stream, "session": start.session.uuid(), "is_only_copy": start.is_only_copy });
    let items: Value = held.iter().map(item).collect();
    let rows = db.run(sql, &[&items]).await?;
    rows.all(|row| read!(row, NeededStart { stream, session, is_only_copy, is_known, has_edge }))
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
