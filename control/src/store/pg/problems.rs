//! The faults of streams and webhooks, and which problems have been reported.

use super::{Db, StoreResult, Transaction, column, webhooks::ACTIVE};
use crate::domain::problems::{FailingRestream, Unrecorded, standby_lost, webhook_failed};
use proto::api::{ClusterProblem, EventType};
use serde_json::json;

/// A recording may lack an edge for this long, as in a failover or a drain.
const HANDOVER_SECONDS: u64 = 6;
/// A lost standby stops being a problem after this long: the broadcast is then assumed to need only one encoder.
const STANDBY_MISSED_HOURS: u64 = 24;
/// A webhook is a problem for this long after a delivery was given up. Retries last as long, so a dead receiver stays one problem.
const DELIVERY_MISSED_HOURS: u64 = 24;
/// A problem is reported once it has lasted this long.
const REPORT_AFTER_SECONDS: u64 = 30;
/// An unreported problem is forgotten once every control-api has looked again without finding it.
const FORGET_AFTER_SECONDS: u64 = 15;
/// A reported one has ended after this time, so that a camera that comes and goes is one problem.
const ENDED_AFTER_SECONDS: u64 = 60;
/// Longer for `disk_filling`, because the forecast fluctuates around its threshold.
const DISK_ENDED_AFTER_SECONDS: u64 = 3_600;

/// The streams that should be recorded and are not. A rehearsal or a stop by hand counts only for an always-on camera.
pub async fn unrecorded(db: &impl Db, rows_max: i64) -> StoreResult<Vec<Unrecorded>> {
    let sql = "WITH cameras AS (SELECT stream_id FROM sources WHERE mode = 'always' AND NOT backup AND address IS NOT NULL),
                    live AS (SELECT stream_id, since FROM claims WHERE state = 'live')
               SELECT s.id AS stream, s.title, s.rehearsal, o.stream_id IS NOT NULL AS is_camera,
                   CASE WHEN p.resumes THEN p.reason WHEN NOT p.resumes THEN 'stopped' END AS pause
               FROM live c FULL JOIN cameras o USING (stream_id) JOIN streams s ON s.id = stream_id JOIN users u ON u.id = s.owner_id
                   LEFT JOIN recording_pauses p ON p.stream_id = s.id AND p.ended_at IS NULL
                   LEFT JOIN recordings r ON r.stream_id = s.id AND r.stopped_at IS NULL,
                   coalesce(now() - $1 * interval '1 second') due
               WHERE s.deleted_at IS NULL AND u.disabled_at IS NULL AND CASE
                   WHEN s.rehearsal THEN s.record AND o.stream_id IS NOT NULL
                   WHEN c.stream_id IS NULL THEN false
                   WHEN r.id IS NOT NULL THEN greatest(r.started_at, r.lease_until) < due
                   WHEN p.resumes THEN p.reason <> 'stopped' OR p.started_at < due
                   WHEN NOT p.resumes THEN s.record AND o.stream_id IS NOT NULL
                   ELSE s.record AND c.since < due END
               ORDER BY s.title, s.id LIMIT $2";
    db.run(sql, &[&HANDOVER_SECONDS, &rows_max])
        .await?
        .all(|row| read!(row, Unrecorded { stream, title, is_camera, rehearsal, pause }))
}

/// Remembers which broadcasts have a standby encoder now. A drill drops its own on purpose.
pub async fn note_standbys(db: &impl Db) -> StoreResult<()> {
    let sql = "INSERT INTO standby_sightings (broadcast_id)
               SELECT b.id FROM standbys y JOIN claims c USING (stream_id) JOIN broadcasts b ON b.id = c.broadcast_id
               WHERE c.state = 'live' AND has_ready_standby(y.stream_id) AND y.stream_id NOT IN (SELECT stream_id FROM drills) ORDER BY b.id
               ON CONFLICT (broadcast_id) DO UPDATE SET seen_at = now()";
    db.run(sql, &[]).await.map(drop)
}

pub async fn lost_standbys(db: &impl Db, rows_max: i64) -> StoreResult<Vec<ClusterProblem>> {
    let sql = "SELECT s.id, s.title FROM standby_sightings JOIN broadcasts b ON b.id = broadcast_id JOIN streams s ON s.id = b.stream_id
               WHERE seen_at > now() - $1 * interval '1 hour' AND (b.ended_at IS NULL OR b.interrupted) AND NOT has_ready_standby(s.id)
               ORDER BY s.title, s.id LIMIT $2";
    let rows = db.run(sql, &[&STANDBY_MISSED_HOURS, &rows_max]).await?;
    rows.all(|row| Ok(standby_lost(column(row, "id")?, column(row, "title")?)))
}

/// The restreams that an edge is running, and whose last attempt failed.
pub async fn failing_restreams(db: &impl Db, rows_max: i64) -> StoreResult<Vec<FailingRestream>> {
    let sql =
        "SELECT o.id, o.name, s.id AS stream, s.title, o.error FROM outputs o JOIN streams s ON s.id = o.stream_id
               WHERE o.enabled AND o.lease_until > now() AND o.error IS NOT NULL ORDER BY s.title, o.id LIMIT $1";
    db.run(sql, &[&rows_max]).await?.all(|row| read!(row, FailingRestream { id, name, stream, title, error }))
}

/// The active webhooks with a delivery that was recently given up, and has not been replayed.
pub async fn failing_webhooks(db: &impl Db, rows_max: i64) -> StoreResult<Vec<ClusterProblem>> {
    let sql = format!(
        "SELECT w.id, u.handle FROM webhooks w LEFT JOIN users u ON u.id = w.owner_id, LATERAL (
             SELECT 1 FROM deliveries WHERE webhook_id = w.id AND state = 'failed' AND tried_at > now() - $1 * interval '1 hour'
             ORDER BY event DESC LIMIT 1) lost
         WHERE {ACTIVE} ORDER BY w.created_at, w.id LIMIT $2"
    );
    let rows = db.run(&sql, &[&DELIVERY_MISSED_HOURS, &rows_max]).await?;
    rows.all(|row| Ok(webhook_failed(column(row, "id")?, column::<Option<String>>(row, "handle")?.as_deref())))
}

#[derive(Debug)]
pub struct Changes {
    pub started: Vec<ClusterProblem>,
    pub ended: Vec<ClusterProblem>,
}

/// Stores what one control-api has found, and writes the events that are due. Control-apis take turns, so each change is returned once.
pub async fn track(db: &Transaction, found: &[ClusterProblem]) -> StoreResult<Changes> {
    db.run("LOCK TABLE problems IN SHARE ROW EXCLUSIVE MODE", &[]).await?;
    let sql = "INSERT INTO problems (key, data)
               SELECT DISTINCT ON (1) concat(item ->> 'code', '/', item ->> 'subject'), item FROM jsonb_array_elements($1) item
               ON CONFLICT (key) DO UPDATE SET data = excluded.data, seen_at = now()";
    db.run(sql, &[&json!(found)]).await?;
    let sql = "DELETE FROM problems WHERE NOT is_reported AND seen_at < now() - $1 * interval '1 second'";
    db.run(sql, &[&FORGET_AFTER_SECONDS]).await?;
    let start = format!(
        "UPDATE problems SET is_reported = true WHERE NOT is_reported AND seen_at >= started_at + interval '{REPORT_AFTER_SECONDS} seconds'
         RETURNING *, NULL::text AS ended_at"
    );
    let end = format!(
        "DELETE FROM problems WHERE seen_at < now() - interval '1 second' *
             CASE data ->> 'code' WHEN 'disk_filling' THEN {DISK_ENDED_AFTER_SECONDS} ELSE {ENDED_AFTER_SECONDS} END
         RETURNING *, time_text(seen_at) AS ended_at"
    );
    let started = report(db, &start, EventType::ProblemStarted).await?;
    Ok(Changes { started, ended: report(db, &end, EventType::ProblemEnded).await? })
}

/// Writes an event for each row that the statement `change` returns.
async fn report(db: &impl Db, change: &str, event: EventType) -> StoreResult<Vec<ClusterProblem>> {
    let sql = format!(
        "WITH changed AS ({change}), written AS (
             INSERT INTO events (type, subject, data) SELECT $1, 'problem/' || key,
                 data || jsonb_strip_nulls(jsonb_build_object('started_at', time_text(started_at), 'ended_at', ended_at)) FROM changed)
         SELECT data FROM changed ORDER BY key"
    );
    db.run(&sql, &[&event.as_str()]).await?.all(|row| column(row, "data"))
}
