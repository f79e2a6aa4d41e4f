//! Which streams belong to drills.

use super::{Db, StoreResult, column};
use proto::StreamId;

pub const DRILL_TITLE: &str = "keystone drill";
/// Abandoned streams that one new drill deletes.
const ABANDONED_MAX: u64 = 20;

pub async fn insert(db: &impl Db, stream: &StreamId) -> StoreResult<()> {
    db.run("INSERT INTO drills (stream_id) VALUES ($1)", &[stream]).await.map(drop)
}

pub async fn exists(db: &impl Db, stream: &StreamId) -> StoreResult<bool> {
    Ok(db.run("SELECT 1 FROM drills WHERE stream_id = $1", &[stream]).await?.first(|_| Ok(()))?.is_some())
}

/// Those whose broadcast is over, or did not start within a minute. A running drill publishes all the time.
pub async fn abandoned(db: &impl Db) -> StoreResult<Vec<StreamId>> {
    let sql = "SELECT s.id FROM drills d JOIN streams s ON s.id = d.stream_id
               WHERE s.deleted_at IS NULL AND coalesce(
                   (SELECT bool_and(ended_at IS NOT NULL AND coalesce(reconnect_until < now(), true)) FROM broadcasts WHERE stream_id = s.id),
                   s.created_at < now() - interval '1 minute')
               ORDER BY s.id LIMIT $1";
    db.run(sql, &[&ABANDONED_MAX]).await?.all(|row| column(row, "id"))
}
