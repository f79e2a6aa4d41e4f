//! The scheduled streams that expect an audience.

use super::{
    Db, StoreResult,
    account_limits::{limit_columns, limits},
    column,
};
use crate::domain::calendar::DEFAULT_MINUTES;
use cluster::scaling::Event;
use proto::StreamId;
use std::ops::Range;

const EVENTS_MAX: u64 = 10_000;

#[derive(Debug)]
pub struct Scheduled {
    pub id: StreamId,
    /// It expects no more viewers than its limits admit.
    pub event: Event,
}

/// The events whose planned time overlaps a period in Unix seconds, largest first. Those that have already ended are left out.
pub async fn events(db: &impl Db, period: Range<u64>) -> StoreResult<Vec<Scheduled>> {
    let sql = concat!(
        "SELECT ",
        limit_columns!(),
        "s.id, s.expected_viewers::int8, extract(epoch FROM s.starts_at)::int8 AS starts_at,
             CASE WHEN b.ended_at IS NULL AND b.started_at IS NOT NULL AND NOT s.rehearsal
                  THEN extract(epoch FROM greatest(b.started_at, s.rehearsal_media_at))::int8 END AS live_since
         FROM streams s JOIN users u ON u.id = s.owner_id
         LEFT JOIN LATERAL (SELECT * FROM broadcasts WHERE stream_id = s.id ORDER BY started_at DESC LIMIT 1) b ON true
         WHERE s.expected_viewers IS NOT NULL AND s.deleted_at IS NULL AND u.disabled_at IS NULL AND s.starts_at <= to_timestamp($2)
             AND s.starts_at + make_interval(mins => coalesce(s.duration_minutes, $3)) > to_timestamp($1)
             AND (b.ended_at > s.starts_at AND NOT b.interrupted AND NOT b.rehearsal) IS NOT TRUE
         ORDER BY s.expected_viewers DESC LIMIT $4"
    );
    let found = db.run(sql, &[&period.start, &period.end, &DEFAULT_MINUTES, &EVENTS_MAX]).await?.all(|row| {
        let limits = limits(row)?;
        let admitted = if limits.is_exhausted { 0 } else { limits.viewers().unwrap_or(u64::MAX) };
        let expected = admitted.min(column(row, "expected_viewers")?);
        let event = Event { expected, starts_at: column(row, "starts_at")?, live_since: column(row, "live_since")? };
        Ok(Scheduled { id: column(row, "id")?, event })
    })?;
    if found.len() as u64 == EVENTS_MAX {
        kit::truncation::Limit::Events.exceeded();
    }
    Ok(found)
}
