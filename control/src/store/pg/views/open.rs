//! Checkpoints of the views whose sessions are open. A session that opens again has another start, and so another checkpoint.

use super::Ended;
use crate::store::pg::{Db as _, Pg, StoreError, StoreResult, column};
use serde_json::Value;
use time::OffsetDateTime;

/// Saves views as if they had ended.
pub async fn save(pg: &Pg, views: &[Ended], now: OffsetDateTime) -> StoreResult<()> {
    let rows = serde_json::to_value(views).map_err(|error| StoreError::Refused(error.into()))?;
    let sql = "INSERT INTO open_views (id, started_at, view, saved_at)
               SELECT v.id, v.started_at, row, $2
               FROM jsonb_array_elements($1) AS row, jsonb_to_record(row) AS v (id uuid, started_at timestamptz) ORDER BY v.id
               ON CONFLICT (id, started_at) DO UPDATE SET view = excluded.view, saved_at = excluded.saved_at, missed_at = NULL";
    pg.run(sql, &[&rows, &now]).await.map(drop)
}

/// Notes which checkpoints the round at `now` has not renewed.
pub async fn mark_missed(pg: &Pg, now: OffsetDateTime) -> StoreResult<()> {
    pg.run("UPDATE open_views SET missed_at = $1 WHERE missed_at IS NULL AND saved_at < $1", &[&now]).await.map(drop)
}

pub async fn missed_before(pg: &Pg, time: OffsetDateTime, rows_max: u32) -> StoreResult<Vec<Ended>> {
    let rows = pg.run("SELECT view FROM open_views WHERE missed_at < $1 LIMIT $2", &[&time, &rows_max]).await?;
    rows.all(|row| serde_json::from_value(column(row, "view")?).map_err(|error| StoreError::Refused(error.into())))
}

/// Deletes the checkpoints of views that are stored.
pub(super) async fn delete(pg: &Pg, views: &Value) -> StoreResult<()> {
    let sql = "DELETE FROM open_views o USING jsonb_to_recordset($1) AS v (id uuid, started_at timestamptz)
               WHERE o.id = v.id AND o.started_at = v.started_at";
    pg.urgent(sql, &[views]).await.map(drop)
}
