//! Deletes recordings by age and size, and measures how fast they grow.

use super::{reports::REPORT_TIMEOUT_SECONDS, series};
use crate::{
    domain::recordings::{Usage, forecast},
    store::pg::{Db, Pg, STATEMENT_TIMEOUT, StoreResult, column},
};
use proto::{
    StreamId,
    api::{DiskForecast, PutRetention, Retention},
};
use std::num::NonZeroU32;

/// Recordings that expire in one statement.
const EXPIRED_MAX: u64 = 2_000;

pub async fn set(db: &impl Db, stream: &StreamId, limits: PutRetention) -> StoreResult<()> {
    let sql = "INSERT INTO recording_retention (stream_id, days, max_bytes) VALUES ($1, $2, $3)
               ON CONFLICT (stream_id) DO UPDATE SET days = $2, max_bytes = $3";
    db.run(sql, &[stream, &limits.days, &limits.max_bytes]).await.map(drop)
}

pub async fn get(db: &Pg, stream: &StreamId, default_days: Option<NonZeroU32>) -> StoreResult<Retention> {
    let usage = usage(db, Some(stream), None).await?.pop().unwrap_or_default();
    let Usage { days, max_bytes, stored_bytes, kept_bytes, bytes_per_day } = usage;
    let (paused, disk) = (series::pause(db, stream).await?, disk(db, default_days).await?);
    let default_days = default_days.map(NonZeroU32::get);
    Ok(Retention { days, max_bytes, default_days, stored_bytes, kept_bytes, bytes_per_day, paused, disk })
}

/// Marks the oldest expired recordings for deletion. A stream's published replay counts as kept.
pub async fn expire(db: &Pg, default_days: Option<NonZeroU32>) -> StoreResult<()> {
    let sql = "WITH too_old AS (
        SELECT r.* FROM streams s LEFT JOIN recording_retention l ON l.stream_id = s.id, LATERAL (
            SELECT id, started_at FROM recordings
            WHERE stream_id = s.id AND deleted_at IS NULL AND NOT keep AND id IS DISTINCT FROM s.replay_id
              AND finished_at < now() - coalesce(l.days, $1) * interval '24 hours'
            ORDER BY finished_at LIMIT $2) r
        WHERE coalesce(l.days, $1) IS NOT NULL
    ), too_large AS (
        SELECT r.id, r.started_at FROM recording_retention l JOIN streams s ON s.id = l.stream_id, LATERAL (
            SELECT id, started_at, finished_at, sum(bytes) OVER (ORDER BY started_at DESC, id DESC) - bytes AS newer_bytes FROM recordings
            WHERE stream_id = s.id AND deleted_at IS NULL AND NOT keep AND id IS DISTINCT FROM s.replay_id) r
        WHERE l.max_bytes IS NOT NULL AND r.newer_bytes >= l.max_bytes AND r.finished_at IS NOT NULL
    )
    UPDATE recordings SET deleted_at = now() WHERE deleted_at IS NULL AND NOT keep AND id = ANY (ARRAY(
        SELECT id FROM (TABLE too_old UNION TABLE too_large) expired ORDER BY started_at LIMIT $2))";
    db.without_jit(sql, &[&default_days.map(NonZeroU32::get), &EXPIRED_MAX], STATEMENT_TIMEOUT).await.map(drop)
}

/// Of one stream, or of all that were recorded in the last week.
///
/// The rate of an always-on source is known after seconds. Other streams are averaged over at least a day, so that one event does not count as endless.
async fn usage(db: &Pg, stream: Option<&StreamId>, default_days: Option<NonZeroU32>) -> StoreResult<Vec<Usage>> {
    let sql = "WITH recent AS (
        SELECT stream_id, sum(bytes) AS bytes, extract(epoch FROM sum(coalesce(stopped_at, now()) - started_at)) AS recorded,
            extract(epoch FROM now() - min(started_at)) AS elapsed
        FROM recordings WHERE deleted_at IS NULL AND coalesce(stopped_at, 'infinity') > now() - interval '7 days'
          AND ($1::text IS NULL OR stream_id = $1) GROUP BY stream_id
    )
    SELECT coalesce(l.days, $2) AS days, l.max_bytes, stored.*, coalesce(recent.bytes * 86400 / CASE
        WHEN s.record AND EXISTS (SELECT 1 FROM sources WHERE stream_id = s.id AND mode = 'always' AND NOT backup) THEN greatest(recorded, 10)
        ELSE greatest(elapsed, 86400) END, 0)::int8 AS bytes_per_day
    FROM streams s LEFT JOIN recent ON recent.stream_id = s.id LEFT JOIN recording_retention l ON l.stream_id = s.id, LATERAL (
        SELECT coalesce(sum(bytes), 0)::int8 AS stored_bytes, coalesce(sum(bytes) FILTER (WHERE keep OR id = s.replay_id), 0)::int8 AS kept_bytes
        FROM recordings WHERE stream_id = s.id AND deleted_at IS NULL) stored
    WHERE s.id IN (SELECT stream_id FROM recent UNION SELECT $1)";
    let rows = db.without_jit(sql, &[&stream, &default_days.map(NonZeroU32::get)], STATEMENT_TIMEOUT).await?;
    rows.all(|row| read!(row, Usage { days, max_bytes, stored_bytes, kept_bytes, bytes_per_day }))
}

pub async fn disk(db: &Pg, default_days: Option<NonZeroU32>) -> StoreResult<Option<DiskForecast>> {
    let sql = "SELECT min(store_room_bytes) AS room FROM recording_edges
               WHERE reported_at + $1 * interval '1 second' > now() AND problem IS DISTINCT FROM 'store_not_shared'";
    let room: Option<u64> = db.run(sql, &[&REPORT_TIMEOUT_SECONDS]).await?.one(|row| column(row, "room"))?;
    let Some(room) = room else { return Ok(None) };
    Ok(forecast(room, &usage(db, None, default_days).await?))
}
