//! Deletes expired rows, and the history of deleted streams.

use super::{Db as _, Param, Pg, StoreResult, column};
use proto::StreamId;

/// Rows per statement, so that a large backlog neither times out nor holds locks for long.
const BATCH_ROWS: u64 = 5_000;
/// Deleted streams per run.
const BATCH_STREAMS: u64 = 200;
/// Per stream.
const RECONNECTS_MAX: u64 = 10_000;

/// A growing table, and the column that dates its rows.
#[derive(Debug, Clone, Copy)]
pub struct Table(&'static str, &'static str);

pub const ATTENDANCE: Table = Table("attendance", "ended_at");
pub const AUDIT: Table = Table("audit_log", "at");
pub const BROADCASTS: Table = Table("broadcasts", "ended_at");
pub const CLIPS: Table = Table("clips", "expires_at");
pub const DOWNLOADS: Table = Table("downloads", "requested_at");
pub const EVENTS: Table = Table("events", "at");
pub const SAMPLES: Table = Table("samples", "at");
pub const STREAM_KEYS: Table = Table("stream_keys", "expires_at");
pub const TOKENS: Table = Table("tokens", "expires_at");
pub const VIEWS: Table = Table("views", "ended_at");

async fn delete_in_batches(pg: &Pg, table: &str, condition: &str, params: &[&dyn Param]) -> StoreResult<()> {
    let sql = format!(
        "DELETE FROM {table} WHERE ctid = ANY (ARRAY(
             SELECT ctid FROM {table} WHERE {condition} LIMIT {BATCH_ROWS} FOR UPDATE SKIP LOCKED))"
    );
    while pg.run(&sql, params).await?.changed == BATCH_ROWS {}
    Ok(())
}

pub async fn expire(pg: &Pg, Table(table, dated_by): Table, days: u32) -> StoreResult<()> {
    delete_in_batches(pg, table, &format!("{dated_by} < now() - make_interval(days => $1)"), &[&days]).await
}

/// Limits the stored reconnects of each stream. They are otherwise deleted with their broadcast, but a camera's
/// broadcast never ends.
pub async fn trim_reconnects(pg: &Pg) -> StoreResult<()> {
    let condition = "id IN (SELECT id FROM (
        SELECT id, row_number() OVER (PARTITION BY stream_id ORDER BY resumed_at DESC) AS place FROM reconnects) ranked WHERE place > $1)";
    delete_in_batches(pg, "reconnects", condition, &[&RECONNECTS_MAX]).await
}

pub async fn delete_empty_totals(pg: &Pg) -> StoreResult<()> {
    delete_in_batches(pg, "view_totals", "views = 0", &[]).await
}

/// Removes what remains of erased streams, once their recordings' files are gone. This frees their ids.
pub async fn expire_streams(pg: &Pg, days: u32) -> StoreResult<()> {
    let sql = "WITH old AS (
                   SELECT id FROM streams s WHERE erased_at IS NOT NULL AND deleted_at < now() - make_interval(days => $1)
                     AND NOT EXISTS (SELECT 1 FROM recordings WHERE stream_id = s.id) LIMIT $2 FOR UPDATE SKIP LOCKED
               ), claims AS (DELETE FROM claims USING old WHERE stream_id = old.id),
                  keys AS (DELETE FROM stream_keys USING old WHERE stream_id = old.id),
                  tokens AS (DELETE FROM tokens USING old WHERE stream_id = old.id)
               DELETE FROM streams USING old WHERE streams.id = old.id";
    while pg.run(sql, &[&days, &BATCH_STREAMS]).await?.changed == BATCH_STREAMS {}
    Ok(())
}

/// Erases the secrets, names, addresses and history of deleted streams. It repeats for a minute, while their last viewers' views arrive.
pub async fn erase_deleted_streams(pg: &Pg) -> StoreResult<()> {
    // A running broadcast still needs its row and title for `stream.ended`.
    let sql = "SELECT id FROM streams s WHERE deleted_at IS NOT NULL AND erased_at IS NULL
                 AND NOT EXISTS (SELECT 1 FROM claims WHERE stream_id = s.id AND state <> 'free')
                 AND NOT EXISTS (SELECT 1 FROM broadcasts WHERE stream_id = s.id AND interrupted) ORDER BY deleted_at LIMIT $1";
    let ids: Vec<StreamId> = pg.run(sql, &[&BATCH_STREAMS]).await?.all(|row| column(row, "id"))?;
    if ids.is_empty() {
        return Ok(());
    }
    let ids = ids.as_slice();
    for table in ["outputs", "sources", "broadcasts", "samples", "views", "attendance", "notices"] {
        delete_in_batches(pg, table, "stream_id = ANY ($1)", &[&ids]).await?;
    }
    for sql in [
        "UPDATE claims SET client_ip = NULL WHERE stream_id = ANY ($1) AND client_ip IS NOT NULL",
        "UPDATE tokens SET name = NULL, ip = NULL, viewer_id = NULL WHERE stream_id = ANY ($1) AND num_nonnulls(name, ip, viewer_id) > 0",
        "UPDATE stream_keys SET name = NULL WHERE stream_id = ANY ($1) AND name IS NOT NULL",
        "UPDATE audit_log SET detail = detail - '{title,name,url}'::text[]
         WHERE target = ANY (ARRAY(SELECT 'stream/' || unnest($1))) AND detail ?| '{title,name,url}'",
        "UPDATE streams SET title = 'Deleted stream', starts_at = NULL, allowed_sites = NULL, description = NULL, metadata = '{}',
             erased_at = CASE WHEN deleted_at < now() - interval '1 minute' THEN now() END WHERE id = ANY ($1)",
    ] {
        pg.run(sql, &[&ids]).await?;
    }
    erase_events(pg, Some(ids)).await
}

/// Erases users' data from the events of these deleted streams, or of all.
///
/// An undelivered event keeps it for the day of its retries, because receivers match `stream.ended` to their own records by its metadata.
pub async fn erase_events(pg: &Pg, streams: Option<&[StreamId]>) -> StoreResult<()> {
    let sql = "UPDATE events SET data = jsonb_set(data - '{description,metadata,viewer_id,detail}'::text[], '{title}', to_jsonb('Deleted stream'::text), false)
               WHERE seq = ANY (ARRAY(
                   SELECT seq FROM streams s JOIN events e ON data ->> 'stream' = s.id
                   WHERE s.deleted_at IS NOT NULL AND ($1::text[] IS NULL OR s.id = ANY ($1))
                     AND (data ?| '{description,metadata,viewer_id}' OR data ->> 'title' <> 'Deleted stream')
                     AND (s.deleted_at < now() - interval '1 day' OR NOT EXISTS (SELECT 1 FROM deliveries WHERE event = seq AND state = 'pending'))
                   LIMIT $2 FOR NO KEY UPDATE OF e SKIP LOCKED))";
    while pg.run(sql, &[&streams, &BATCH_ROWS]).await?.changed == BATCH_ROWS {}
    Ok(())
}
