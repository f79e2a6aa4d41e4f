//! Keeps a live stream recorded: rollovers, and resuming after a pause.

use crate::{
    config::RolloverPeriods,
    store::pg::{Db, StoreResult, column},
};
use proto::{
    EdgeId, RecordingId, StreamId, UserId,
    api::RecordingPause,
    internal::{BatchReport, RECORDING_LEASE_SECONDS, RecordingBounds, RecordingWork},
};
use std::collections::HashMap;

/// The first pause in an hour lasts at least twice this long. Each further one doubles that, up to about ten minutes.
const BACKOFF_SECONDS: u64 = 5;
const BACKOFF_DOUBLINGS_MAX: u64 = 7;

/// Carries out the rollovers that an edge asks for.
pub async fn roll_over(db: &impl Db, edge: &EdgeId, batches: &[BatchReport]) -> StoreResult<()> {
    for (id, cut_ms) in batches.iter().filter_map(|batch| Some((batch.recording, batch.cut_ms?))) {
        db.run("SELECT 1 FROM roll_over($1, $2, ms_to_time($3))", &[&id, edge, &cut_ms]).await?;
    }
    Ok(())
}

/// A recording that resumes a series gets no preroll, which would repeat the end of the previous one.
pub async fn add_bounds(db: &impl Db, periods: RolloverPeriods, work: &mut [RecordingWork]) -> StoreResult<()> {
    if work.is_empty() {
        return Ok(());
    }
    let sql = "SELECT r.id, r.continues, r.next,
                   greatest(r.not_before_ms, CASE WHEN r.series_started_at IS NOT NULL AND NOT r.continues THEN time_to_ms(r.started_at) END) AS not_before_ms,
                   time_to_ms(r.started_at) + 1000 * (CASE WHEN s.mode = 'always' AND NOT s.backup THEN $2 ELSE $3 END)::int8 AS rollover_ms
               FROM recordings r LEFT JOIN sources s USING (stream_id) WHERE r.id = ANY ($1)";
    let ids = Vec::from_iter(work.iter().map(|item| item.id));
    let rows = db.run(sql, &[&ids.as_slice(), &periods.source_seconds, &periods.default_seconds]).await?;
    let bounds = rows.all(|row| {
        let bounds: StoreResult<_> = read!(row, RecordingBounds { not_before_ms, continues, rollover_ms, next });
        Ok((column(row, "id")?, bounds?))
    })?;
    let bounds: HashMap<RecordingId, _> = bounds.into_iter().collect();
    for item in work {
        if let Some(bounds) = bounds.get(&item.id) {
            item.details.bounds = *bounds;
        }
    }
    Ok(())
}

/// Stops the series of a recording, which may have rolled over or paused since the caller learned its id.
pub(super) async fn stop(db: &impl Db, stream: &StreamId, id: RecordingId) -> StoreResult<()> {
    let sql = "WITH series AS (SELECT coalesce(series_started_at, started_at) FROM recordings WHERE stream_id = $1 AND id = $2),
               paused AS (UPDATE recording_pauses SET resumes = false WHERE stream_id = $1 AND series_started_at = (TABLE series))
               UPDATE recordings SET stopped_at = now() WHERE stream_id = $1 AND stopped_at IS NULL AND series_started_at = (TABLE series)";
    db.run(sql, &[stream, &id]).await.map(drop)
}

/// Ends the pauses of broadcasts that are over.
pub async fn end_pauses(db: &impl Db) -> StoreResult<()> {
    let sql = "UPDATE recording_pauses SET ended_at = now() WHERE ended_at IS NULL AND NOT EXISTS (
                   SELECT 1 FROM broadcasts b WHERE b.id = broadcast_id AND (b.ended_at IS NULL OR b.interrupted))";
    db.run(sql, &[]).await.map(drop)
}

/// Deletes pauses that are older than their stream's timeline.
pub async fn delete_old_pauses(db: &impl Db) -> StoreResult<()> {
    let sql = "DELETE FROM recording_pauses p WHERE ended_at < now() - interval '1 day'
                 AND NOT EXISTS (SELECT 1 FROM recordings r WHERE r.stream_id = p.stream_id AND r.started_at < p.ended_at)";
    db.run(sql, &[]).await.map(drop)
}

/// Live streams that should be recorded, but are not.
const UNRECORDED: &str = "claims c JOIN streams s ON s.id = c.stream_id
    LEFT JOIN recording_pauses p ON p.stream_id = s.id AND p.ended_at IS NULL
    WHERE c.state = 'live' AND coalesce(p.resumes, s.record) AND NOT s.rehearsal AND s.deleted_at IS NULL
      AND NOT EXISTS (SELECT 1 FROM recordings WHERE stream_id = s.id AND stopped_at IS NULL)";

/// The streams whose recording can resume if their owner's quota allows it, ordered by owner.
pub async fn resumable(db: &impl Db) -> StoreResult<Vec<(UserId, StreamId)>> {
    let sql = format!(
        "SELECT s.owner_id, s.id FROM {UNRECORDED}
           AND EXISTS (SELECT 1 FROM recording_edges WHERE reported_at + $1 * interval '1 second' > now() AND (
               problem IS NULL OR problem = 'delete_denied' OR (problem = 'store_unavailable' AND p.reason IS DISTINCT FROM 'disk_full')))
           AND (p.id IS NULL OR p.reason = 'stopped' OR p.started_at + $2 * interval '1 second' * 2 ^ least($3, (
               SELECT count(*) FROM recording_pauses
               WHERE stream_id = s.id AND reason = p.reason AND started_at > now() - interval '1 hour')) < now())
         ORDER BY s.owner_id"
    );
    let rows = db.run(&sql, &[&RECORDING_LEASE_SECONDS, &BACKOFF_SECONDS, &BACKOFF_DOUBLINGS_MAX]).await?;
    rows.all(|row| Ok((column(row, "owner_id")?, column(row, "id")?)))
}

/// False if no recording is needed any more.
pub async fn resume(db: &impl Db, stream: &StreamId) -> StoreResult<bool> {
    let sql = format!(
        "INSERT INTO recordings (stream_id, title, series_started_at, private)
         SELECT s.id, s.title, p.series_started_at, p.private IS TRUE FROM {UNRECORDED} AND s.id = $1 FOR SHARE OF s
         ON CONFLICT DO NOTHING"
    );
    Ok(db.run(&sql, &[stream]).await?.changed == 1)
}

/// Why a live stream's recording has stopped, unless recording is off anyway.
pub async fn pause(db: &impl Db, stream: &StreamId) -> StoreResult<Option<RecordingPause>> {
    let sql = "SELECT CASE WHEN resumes THEN reason ELSE 'stopped' END AS reason, p.started_at AS since
               FROM recording_pauses p JOIN streams s ON s.id = p.stream_id
               WHERE s.id = $1 AND p.ended_at IS NULL AND (resumes OR s.record) AND NOT s.rehearsal";
    db.run(sql, &[stream]).await?.first(|row| read!(row, RecordingPause { reason, since }))
}

/// Whether there is certainly no recording to stop or resume, and no pause to end.
pub async fn is_idle(db: &impl Db) -> StoreResult<bool> {
    let sql = "SELECT 1 WHERE EXISTS (SELECT FROM recordings WHERE stopped_at IS NULL)
                   OR EXISTS (SELECT FROM recording_pauses WHERE ended_at IS NULL)
                   OR EXISTS (SELECT FROM claims c JOIN streams s ON s.id = c.stream_id WHERE c.state = 'live' AND s.record)";
    Ok(db.run(sql, &[]).await?.changed == 0)
}
