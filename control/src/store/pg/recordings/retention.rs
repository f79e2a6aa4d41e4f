//! A stream's limits by age and size, and how fast its recordings grow.

use super::{
    expiry,
    reports::{self, REPORT_TIMEOUT_SECONDS},
    series,
};
use crate::{
    config::Config,
    domain::recordings::{Usage, forecast},
    store::pg::{Db, Pg, STATEMENT_TIMEOUT, StoreResult, access::is_replay, column},
};
use proto::{
    StreamId,
    api::{DiskForecast, ExpiryPause, PutRetention, RecordingStorage, Retention},
};
use std::num::NonZeroU32;

pub async fn set(db: &impl Db, stream: &StreamId, limits: PutRetention) -> StoreResult<()> {
    let sql = "INSERT INTO recording_retention (stream_id, days, max_bytes) VALUES ($1, $2, $3)
               ON CONFLICT (stream_id) DO UPDATE SET days = $2, max_bytes = $3";
    db.run(sql, &[stream, &limits.days, &limits.max_bytes]).await.map(drop)
}

pub async fn get(db: &Pg, stream: &StreamId, config: &Config) -> StoreResult<Retention> {
    let usage = usage(db, Some(stream), None).await?.pop().unwrap_or_default();
    Ok(Retention {
        days: usage.days,
        max_bytes: usage.max_bytes,
        default_days: config.recording_days.map(NonZeroU32::get),
        grace_hours: config.recording_grace_hours,
        expiry_paused: expiry_pause(db, config).await?,
        stored_bytes: usage.stored_bytes,
        kept_bytes: usage.kept_bytes,
        bytes_per_day: usage.bytes_per_day,
        paused: series::pause(db, stream).await?,
        disk: disk(db, config.recording_days).await?,
    })
}

pub async fn storage(db: &Pg, config: &Config) -> StoreResult<RecordingStorage> {
    Ok(RecordingStorage {
        edges: reports::edges(db).await?,
        disk: disk(db, config.recording_days).await?,
        expiry_paused: expiry_pause(db, config).await?,
    })
}

pub async fn expiry_pause(db: &impl Db, config: &Config) -> StoreResult<Option<ExpiryPause>> {
    let (check, clocks) = expiry::last_check(db).await?;
    Ok(check.pause(clocks, config.recording_grace()))
}

/// Of one stream, or of all that were recorded in the last week.
///
/// The rate of an always-on source is known after seconds. Other streams are averaged over at least a day, so that one event does not count as endless.
async fn usage(db: &Pg, stream: Option<&StreamId>, default_days: Option<NonZeroU32>) -> StoreResult<Vec<Usage>> {
    let sql = concat!("WITH recent AS (
        SELECT stream_id, sum(bytes) AS bytes, extract(epoch FROM sum(coalesce(stopped_at, now()) - started_at)) AS recorded,
            extract(epoch FROM now() - min(started_at)) AS elapsed
        FROM recordings WHERE deleted_at IS NULL AND coalesce(stopped_at, 'infinity') > now() - interval '7 days'
          AND ($1::text IS NULL OR stream_id = $1) GROUP BY stream_id
    )
    SELECT coalesce(l.days, $2) AS days, l.max_bytes, stored.*, coalesce(recent.bytes * 86400 / CASE
        WHEN s.record AND EXISTS (SELECT 1 FROM sources WHERE stream_id = s.id AND mode = 'always' AND NOT backup) THEN greatest(recorded, 10)
        ELSE greatest(elapsed, 86400) END, 0)::int8 AS bytes_per_day
    FROM streams s LEFT JOIN recent ON recent.stream_id = s.id LEFT JOIN recording_retention l ON l.stream_id = s.id, LATERAL (
        SELECT coalesce(sum(bytes), 0)::int8 AS stored_bytes, coalesce(sum(bytes) FILTER (WHERE keep OR ", is_replay!(), "), 0)::int8 AS kept_bytes
        FROM recordings r WHERE stream_id = s.id AND deleted_at IS NULL AND expired_at IS NULL) stored
    WHERE s.id IN (SELECT stream_id FROM recent UNION SELECT $1)");
    let rows = db.without_jit(sql, &[&stream, &default_days.map(NonZeroU32::get)], STATEMENT_TIMEOUT).await?;
    rows.all(|row| read!(row, Usage { days, max_bytes, stored_bytes, kept_bytes, bytes_per_day }))
}

/// The free space of a folder store, less `RECORDINGS_MIN_FREE_MB`. `None` for a bucket.
pub async fn room_bytes(db: &impl Db) -> StoreResult<Option<u64>> {
    let sql = "SELECT min(store_room_bytes) AS room FROM recording_edges
               WHERE reported_at + $1 * interval '1 second' > now() AND problem IS DISTINCT FROM 'store_not_shared'";
    db.run(sql, &[&REPORT_TIMEOUT_SECONDS]).await?.one(|row| column(row, "room"))
}

/// The forecast for a folder store. Expired recordings count as free space, because they are erased early when it runs
/// short.
pub async fn disk(db: &Pg, default_days: Option<NonZeroU32>) -> StoreResult<Option<DiskForecast>> {
    let Some(room) = room_bytes(db).await? else { return Ok(None) };
    let room = expiry::by_owner(db).await?.iter().fold(room, |room, expired| room.saturating_add(expired.bytes));
    Ok(forecast(room, &usage(db, None, default_days).await?))
}
