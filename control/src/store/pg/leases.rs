//! Edges' leases on jobs. Every table of jobs has the columns `id`, `stream_id`, `edge` and `lease_until`.

use super::{Db, StoreResult, column};
use cluster::scheduler::Job;
use proto::{EdgeId, internal::RECORDING_LEASE_SECONDS};
use std::collections::HashMap;
use uuid::Uuid;

/// The limit on unleased jobs that one request considers.
const FREE_MAX: i64 = 1_000;

/// A kind of job, as SQL about its row `s` and the requesting edge `$1`.
#[derive(Debug)]
pub struct Kind {
    table: &'static str,
    lease_seconds: u64,
    /// The condition for rows of this kind.
    scope: &'static str,
    /// The condition for those that should run now.
    wanted: &'static str,
    /// The columns `zone` and `avoid` of a [`Job`], and `since` for its age. `c` is the stream's live claim.
    facts: &'static str,
    /// What changes when a lease is taken or renewed.
    set: &'static str,
    /// Whether the edge named `e` can run such jobs.
    able: &'static str,
}

pub const SOURCES: Kind = Kind {
    table: "sources",
    lease_seconds: 4,
    scope: "true",
    wanted: super::sources::IS_WANTED,
    // A source without an age is not rebalanced: during a handover, and by HLS, where two clients can be a segment apart.
    facts: "s.zone, CASE WHEN released_at >= s.lease_until THEN previous_edge END AS avoid,
        CASE WHEN s.edge IS DISTINCT FROM $1 THEN s.lease_until
             WHEN s.state <> 'connecting' AND coalesce(server, '') NOT LIKE 'http%' THEN taken_at END AS since",
    set: "taken_at = CASE WHEN edge = $1 THEN taken_at ELSE now() END, state = CASE WHEN edge = $1 THEN state ELSE 'connecting' END",
    able: "true",
};

pub const OUTPUTS: Kind = Kind {
    table: "outputs",
    lease_seconds: RECORDING_LEASE_SECONDS,
    scope: "true",
    wanted:
        "s.enabled AND NOT (SELECT rehearsal FROM streams WHERE id = s.stream_id) AND (EXISTS (SELECT 1 FROM claims WHERE stream_id = s.stream_id AND state = 'live')
        OR s.edge = $1 AND EXISTS (SELECT 1 FROM broadcasts WHERE stream_id = s.stream_id AND reconnect_until > now()))",
    facts: "NULL AS zone, c.edge AS avoid, greatest(s.lease_until, s.created_at, c.since) AS since",
    set: "state = CASE WHEN edge = $1 AND lease_until > now() THEN state ELSE 'connecting' END,
        error = CASE WHEN edge = $1 AND lease_until > now() THEN error END",
    able: "true",
};

pub const RECORDINGS: Kind = Kind {
    table: "recordings",
    lease_seconds: RECORDING_LEASE_SECONDS,
    scope: "s.finished_at IS NULL AND s.deleted_at IS NULL",
    wanted: "true",
    facts: "NULL AS zone, c.edge AS avoid, coalesce(s.lease_until, s.started_at) AS since",
    set: "turn = turn + CASE WHEN edge = $1 THEN 0 ELSE 1 END,
        bytes = greatest(bytes, (SELECT sum(b.bytes) FROM recording_batches b WHERE b.recording_id = s.id))",
    able: "e IN (SELECT edge FROM recording_edges WHERE problem IS NULL)",
};

/// Deletions of recordings are scheduled separately, so that they never delay a recording.
pub const DELETIONS: Kind = Kind {
    scope: "s.deleted_at IS NOT NULL",
    facts: "NULL AS zone, NULL AS avoid, s.deleted_at AS since",
    ..RECORDINGS
};

impl Kind {
    /// Whether there is any such job. Behind a pooler, PostgreSQL replans every statement, and this one takes far less
    /// time to plan than the others.
    pub async fn exists(&self, db: &impl Db) -> StoreResult<bool> {
        let Self { table, scope, .. } = self;
        db.run(&format!("SELECT EXISTS (SELECT FROM {table} s WHERE {scope})"), &[])
            .await?
            .one(|row| column(row, "exists"))
    }

    /// Renews an edge's leases on the jobs that are still wanted. Returns those and the jobs without a valid lease, newest first.
    pub async fn renew(&self, db: &impl Db, edge: &EdgeId) -> StoreResult<Vec<Job<Uuid>>> {
        let Self { table, lease_seconds, scope, wanted, facts, set, .. } = self;
        let select = |from| {
            format!(
                "SELECT s.id, s.stream_id AS stream, s.edge, {facts}
                 FROM {from} s LEFT JOIN claims c ON c.stream_id = s.stream_id AND c.state = 'live'"
            )
        };
        let own = select("own");
        let all = select(table);
        let sql = format!(
            "WITH own AS (
                 UPDATE {table} s SET {set}, edge = CASE WHEN {wanted} THEN edge END,
                     lease_until = now() + CASE WHEN {wanted} THEN $2 ELSE 0 END * interval '1 second'
                 WHERE edge = $1 AND {scope} RETURNING *
             )
             SELECT *, (extract(epoch FROM now() - least(since, now())) * 1000)::int8 AS age_ms FROM (
                 {own} WHERE s.edge IS NOT NULL UNION ALL
                 ({all} WHERE s.edge IS DISTINCT FROM $1 AND (s.lease_until > now()) IS NOT TRUE AND {scope} AND {wanted}
                  ORDER BY since DESC LIMIT $3)
             ) jobs"
        );
        db.run(&sql, &[edge, lease_seconds, &FREE_MAX])
            .await?
            .all(|row| read!(row, Job { id, stream, zone, edge, avoid, age_ms }))
    }

    /// How many jobs each of `edges` has. Those that cannot run any are left out.
    pub async fn held(&self, db: &impl Db, edges: Vec<&str>) -> StoreResult<HashMap<EdgeId, u64>> {
        let Self { table, scope, able, .. } = self;
        let sql = format!(
            "SELECT e, (SELECT count(*) FROM {table} s WHERE edge = e AND {scope}) FROM unnest($1) e WHERE {able}"
        );
        Ok(db
            .run(&sql, &[&edges])
            .await?
            .all(|row| Ok((column(row, "e")?, column(row, "count")?)))?
            .into_iter()
            .collect())
    }

    /// Takes those that no other edge has taken or renewed meanwhile.
    pub async fn take(&self, db: &impl Db, edge: &EdgeId, ids: &[Uuid]) -> StoreResult<()> {
        let Self { table, lease_seconds, scope, set, .. } = self;
        let sql = format!(
            "UPDATE {table} s SET {set}, edge = $1, lease_until = now() + $3 * interval '1 second' WHERE id IN (
                 SELECT id FROM {table} s WHERE id = ANY ($2) AND (lease_until > now()) IS NOT TRUE AND {scope} FOR NO KEY UPDATE SKIP LOCKED)"
        );
        db.run(&sql, &[edge, &ids, lease_seconds]).await.map(drop)
    }
}
