//! The usage ledger: each stream's daily time, traffic and storage, for usage reports and the monthly traffic quota.

use super::{Db, Pg, StoreResult};
use crate::domain::usage::{Grouping, Selection};
use proto::{EdgeId, api::Usage, internal::UsageReport};
use serde_json::json;

/// An expression for what the account with this id has sent in the current month.
pub(super) fn sent_this_month(account: &str) -> String {
    format!(
        "(SELECT coalesce(sum(bytes), 0)::int8 FROM usage_ledger
          WHERE account_id = {account} AND day >= date_trunc('month', now() AT TIME ZONE 'UTC')::date AND kind <> 'stored')"
    )
}

/// Adds a report, unless it was added before. The rows are locked in one order, so that two edges cannot deadlock.
pub async fn add(db: &impl Db, edge: &EdgeId, report: &UsageReport) -> StoreResult<()> {
    let sql = "WITH fresh AS (
                   INSERT INTO usage_reports AS r (edge, sequence) VALUES ($1, $2)
                   ON CONFLICT (edge) DO UPDATE SET sequence = $2, at = now() WHERE r.sequence < $2 RETURNING 1
               )
               INSERT INTO usage_ledger AS l (day, account_id, stream, kind, region, millis, bytes)
               SELECT date '1970-01-01' + e.day, s.owner_id, s.id, e.kind, coalesce($3, ''), sum(e.millis), sum(e.bytes)
               FROM fresh, jsonb_to_recordset($4) e (day int, stream text, kind text, millis int8, bytes int8)
               JOIN streams s ON s.id = e.stream GROUP BY 1, 2, 3, 4 ORDER BY 1, 2, 3, 4
               ON CONFLICT (account_id, day, stream, kind, region)
               DO UPDATE SET millis = l.millis + excluded.millis, bytes = l.bytes + excluded.bytes";
    db.run(sql, &[edge, &report.sequence, &report.region, &json!(report.entries)]).await.map(drop)
}

/// Raises today's stored bytes of each stream to the present size of its recordings.
pub async fn note_storage(db: &impl Db) -> StoreResult<()> {
    let sql = "INSERT INTO usage_ledger AS l (day, account_id, stream, kind, region, millis, bytes)
               SELECT (now() AT TIME ZONE 'UTC')::date, s.owner_id, s.id, 'stored', '', 0, sum(r.bytes)
               FROM recordings r JOIN streams s ON s.id = r.stream_id
               WHERE r.deleted_at IS NULL AND r.expired_at IS NULL AND s.deleted_at IS NULL AND r.bytes > 0 GROUP BY s.id ORDER BY s.id
               ON CONFLICT (account_id, day, stream, kind, region) DO UPDATE SET bytes = excluded.bytes WHERE l.bytes < excluded.bytes";
    db.run(sql, &[]).await.map(drop)
}

/// An edge has a new id after each start.
pub async fn forget_old_edges(db: &impl Db) -> StoreResult<()> {
    db.run("DELETE FROM usage_reports WHERE at < now() - interval '30 days'", &[]).await.map(drop)
}

/// Oldest day first.
pub async fn list(pg: &Pg, selection: &Selection, offset: u64, rows_max: i64) -> StoreResult<Vec<Usage>> {
    let Selection { days, account, stream, by } = selection;
    let columns = match by {
        Grouping::Stream => "account_id AS account, stream",
        Grouping::Account => "account_id AS account, NULL::text AS stream",
        Grouping::Day => "NULL::uuid AS account, NULL::text AS stream",
    };
    let sql = format!(
        "SELECT to_char(day, 'YYYY-MM-DD') AS day, {columns}, kind, nullif(region, '') AS region,
                round(sum(millis) / 1000)::int8 AS seconds, sum(bytes)::int8 AS bytes
         FROM usage_ledger
         WHERE day BETWEEN $1::date AND $2::date AND ($3::uuid IS NULL OR account_id = $3) AND ($4::text IS NULL OR stream = $4)
         GROUP BY 1, 2, 3, 4, 5 ORDER BY 1, 2, 3, 4, 5 OFFSET $5 LIMIT $6"
    );
    let found = pg
        .report(&sql, &[&days.start().to_string(), &days.end().to_string(), account, stream, &offset, &rows_max])
        .await?;
    found.all(|row| read!(row, Usage { day, account, stream, kind, region, seconds, bytes }))
}
