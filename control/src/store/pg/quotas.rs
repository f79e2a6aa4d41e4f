//! Quota overrides, and the usage that quotas limit.

use super::{Db, Pg, Row, StoreResult, column, transcoding::ACTIVE};
use crate::domain::quota::Exceeded;
use proto::{
    SessionId, StreamId, UserId,
    api::{QuotaExceeded, QuotaOverrides, QuotaUsage},
};

pub(super) const OVERRIDES: &str = "q.stored_bytes, q.live_streams, q.ingest_kbps, q.restreams, q.transcoded_streams, q.max_viewers, q.monthly_sent_bytes";
/// The bitrate of claim `c` in its latest sample.
const KBPS: &str = "greatest(0, (SELECT kbps_in FROM samples WHERE stream_id = c.stream_id AND at > c.since ORDER BY at DESC LIMIT 1))";

pub(super) fn read_overrides(row: &Row) -> StoreResult<QuotaOverrides> {
    read!(
        row,
        QuotaOverrides {
            stored_bytes,
            live_streams,
            ingest_kbps,
            restreams,
            transcoded_streams,
            max_viewers,
            monthly_sent_bytes
        }
    )
}

/// `None` if there is no such account.
pub async fn overrides(db: &impl Db, user: UserId) -> StoreResult<Option<QuotaOverrides>> {
    let sql = format!("SELECT {OVERRIDES} FROM users u LEFT JOIN user_quotas q ON q.user_id = u.id WHERE u.id = $1");
    db.run(&sql, &[&user]).await?.first(read_overrides)
}

/// Replaces an account's overrides and clears its last enforcement. False if there is no such account.
pub async fn set_overrides(db: &impl Db, user: UserId, values: &QuotaOverrides) -> StoreResult<bool> {
    let QuotaOverrides {
        stored_bytes,
        live_streams,
        ingest_kbps,
        restreams,
        transcoded_streams,
        max_viewers,
        monthly_sent_bytes,
    } = values;
    let sql = "INSERT INTO user_quotas (user_id, stored_bytes, live_streams, ingest_kbps, restreams, transcoded_streams, max_viewers, monthly_sent_bytes)
               SELECT id, $2, $3, $4, $5, $6, $7, $8 FROM users WHERE id = $1
               ON CONFLICT (user_id) DO UPDATE SET stored_bytes = $2, live_streams = $3, ingest_kbps = $4, restreams = $5,
                   transcoded_streams = $6, max_viewers = $7, monthly_sent_bytes = $8, exceeded_at = NULL";
    Ok(db
        .run(
            sql,
            &[
                &user,
                stored_bytes,
                live_streams,
                ingest_kbps,
                restreams,
                transcoded_streams,
                max_viewers,
                monthly_sent_bytes,
            ],
        )
        .await?
        .changed
        == 1)
}

/// Serialises the transactions that add to an account's usage.
pub async fn lock(db: &impl Db, user: UserId) -> StoreResult<()> {
    db.run("SELECT pg_advisory_xact_lock(hashtext('keystone quotas'), uuid_hash($1))", &[&user]).await.map(drop)
}

/// Captions count as stored, after compression: `pg_column_size` knows that size without reading them. Viewers are not stored, and read as 0.
pub async fn usage(db: &impl Db, user: UserId) -> StoreResult<QuotaUsage> {
    let sent = super::usage::sent_this_month("$1");
    let sql = format!(
        "WITH own AS (SELECT id AS stream_id FROM streams WHERE owner_id = $1 AND deleted_at IS NULL), stored AS (
             SELECT bytes FROM recordings JOIN own USING (stream_id) WHERE deleted_at IS NULL AND expired_at IS NULL
             UNION ALL SELECT pg_column_size(c.captions) FROM recording_captions c
                 JOIN recordings r ON r.id = c.recording_id JOIN own USING (stream_id) WHERE r.deleted_at IS NULL AND r.expired_at IS NULL
             UNION ALL SELECT length(bytes) FROM pictures JOIN own USING (stream_id)
             UNION ALL SELECT length(bytes) FROM pictures WHERE user_id = $1
         )
         SELECT (SELECT coalesce(sum(bytes), 0) FROM stored)::int8 AS stored_bytes,
                (SELECT count(*) FROM outputs JOIN own USING (stream_id) WHERE enabled) AS restreams,
                count(*) AS live_streams, coalesce(sum({KBPS}), 0)::int8 AS ingest_kbps,
                count(*) FILTER (WHERE {ACTIVE}) AS transcoded_streams, {sent} AS monthly_sent_bytes
         FROM claims c JOIN own USING (stream_id) LEFT JOIN stream_health h USING (stream_id) WHERE c.state = 'live'"
    );
    db.run(&sql, &[&user]).await?.one(|row| {
        read!(
            row,
            QuotaUsage {
                stored_bytes,
                live_streams,
                ingest_kbps,
                restreams,
                transcoded_streams,
                max_viewers: 0,
                monthly_sent_bytes
            }
        )
    })
}

pub async fn last_exceeded(db: &impl Db, user: UserId) -> StoreResult<Option<QuotaExceeded>> {
    let sql = "SELECT exceeded AS quota, exceeded_at AS at, exceeded_detail AS detail FROM user_quotas
               WHERE user_id = $1 AND exceeded_at > now() - interval '1 day'";
    db.run(sql, &[&user]).await?.first(|row| read!(row, QuotaExceeded { quota, at, detail }))
}

pub async fn set_exceeded(db: &impl Db, user: UserId, exceeded: Exceeded) -> StoreResult<()> {
    let sql = "INSERT INTO user_quotas (user_id, exceeded, exceeded_at, exceeded_detail) SELECT id, $2, now(), $3 FROM users WHERE id = $1
               ON CONFLICT (user_id) DO UPDATE SET exceeded = $2, exceeded_at = now(), exceeded_detail = $3";
    db.run(sql, &[&user, &exceeded.quota.as_str(), &exceeded.to_string()]).await.map(drop)
}

/// What decides whether a stream may go live.
#[derive(Debug)]
pub struct Admission {
    pub overrides: QuotaOverrides,
    /// The owner's other streams that are live or reserved. Only counted under a limit.
    pub others: u64,
    /// The ingest limit ended one of the owner's broadcasts within the last minute.
    pub cooling_down: bool,
}

/// `None` if there is no such stream, or if it is live and so counts already.
pub async fn admission(pg: &Pg, stream: &StreamId, default_limit: Option<u64>) -> StoreResult<Option<Admission>> {
    let sql = format!(
        "SELECT {OVERRIDES}, (q.exceeded = 'ingest_kbps' AND q.exceeded_at > now() - interval '1 minute') IS TRUE AS cooling_down,
                (SELECT count(*) FROM streams o JOIN claims c ON c.stream_id = o.id
                 WHERE coalesce(q.live_streams, $2) >= 0 AND o.owner_id = s.owner_id AND o.deleted_at IS NULL
                   AND o.id <> $1 AND c.state <> 'free') AS others
         FROM streams s LEFT JOIN user_quotas q ON q.user_id = s.owner_id
         WHERE s.id = $1 AND NOT EXISTS (SELECT 1 FROM claims WHERE stream_id = $1 AND state = 'live')"
    );
    let answer = pg.urgent(&sql, &[stream, &default_limit]).await?;
    answer.first(|row| read!(row, Admission { overrides: read_overrides(row)?, others, cooling_down }))
}

#[derive(Debug)]
pub struct LiveStream {
    pub owner: UserId,
    pub overrides: QuotaOverrides,
    pub stream: StreamId,
    pub session: SessionId,
    pub kbps: u64,
    pub recording: bool,
}

/// Live streams of accounts that may have a limit, grouped by owner, oldest first.
pub async fn live_streams(db: &impl Db, has_defaults: bool) -> StoreResult<Vec<LiveStream>> {
    // With the flag as a parameter, PostgreSQL would plan this statement on every run.
    let sql = format!(
        "SELECT {OVERRIDES}, s.owner_id AS owner, s.id AS stream, c.session_id AS session, {KBPS} AS kbps,
                EXISTS (SELECT 1 FROM recordings WHERE stream_id = s.id AND stopped_at IS NULL) AS recording
         FROM claims c JOIN streams s ON s.id = c.stream_id JOIN broadcasts b ON b.id = c.broadcast_id
         LEFT JOIN user_quotas q ON q.user_id = s.owner_id
         WHERE c.state = 'live' AND ({has_defaults} OR q.user_id IS NOT NULL) ORDER BY s.owner_id, b.started_at, s.id"
    );
    let answer = db.run(&sql, &[]).await?;
    answer
        .all(|row| read!(row, LiveStream { overrides: read_overrides(row)?, owner, stream, session, kbps, recording }))
}

/// Stops an account's running recordings, and returns their streams.
pub async fn stop_recordings(db: &impl Db, user: UserId) -> StoreResult<Vec<StreamId>> {
    let sql = "UPDATE recordings r SET stopped_at = now(), problem = 'quota_exceeded' FROM streams s
               WHERE s.id = r.stream_id AND s.owner_id = $1 AND r.stopped_at IS NULL RETURNING s.id";
    db.run(sql, &[&user]).await?.all(|row| column(row, "id"))
}
