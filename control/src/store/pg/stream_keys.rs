//! Stream keys, stored as hashes.

pub mod copies;

use super::{Db, Row, StoreResult, column};
use proto::{StreamId, UserId, api::KeyInfo, fleet::KeyCache};
use time::OffsetDateTime;
use uuid::Uuid;

/// The maximum number of listed keys. Named keys are few, but each rotation can leave a key valid for a week.
const LISTED_MAX: i64 = 200;

/// Stores a new key. Without a name it is the stream's main key, and the previous one must have been retired.
pub async fn insert(
    db: &impl Db,
    stream: &StreamId,
    hash: &str,
    name: Option<&str>,
    by: Option<UserId>,
) -> StoreResult<KeyInfo> {
    let sql = "INSERT INTO stream_keys (hash, stream_id, name, made_by) VALUES ($1, $2, $3, $4)
               RETURNING id, name, created_at, expires_at, false AS in_use, NULL::timestamptz AS last_used_at";
    db.run(sql, &[&hash, stream, &name, &by]).await?.one(info)
}

fn info(row: &Row) -> StoreResult<KeyInfo> {
    read!(row, KeyInfo { id, name, created_at, expires_at, in_use, last_used_at })
}

/// A stream's keys that are valid or in use, the main one first, then the newest.
pub async fn list(db: &impl Db, stream: &StreamId) -> StoreResult<Vec<KeyInfo>> {
    let sql = "SELECT k.id, k.name, k.created_at, k.expires_at, coalesce(b.in_use, false) AS in_use, b.last_used_at
               FROM stream_keys k LEFT JOIN LATERAL (
                   SELECT ended_at IS NULL AS in_use, coalesce(ended_at, now()) AS last_used_at FROM broadcasts
                   WHERE stream_id = k.stream_id AND stream_key = k.hash
                   UNION ALL SELECT false, lost_at FROM reconnects WHERE stream_id = k.stream_id AND lost_key = k.hash
                   UNION ALL SELECT true, now() FROM standbys WHERE stream_id = k.stream_id AND credential = k.hash AND lease_until > now()
                   ORDER BY in_use DESC, last_used_at DESC LIMIT 1
               ) b ON true
               WHERE k.stream_id = $1 AND (k.expires_at IS NULL OR k.expires_at > now() OR b.in_use)
               ORDER BY k.name IS NOT NULL, k.created_at DESC, k.id LIMIT $2";
    db.run(sql, &[stream, &LISTED_MAX]).await?.all(info)
}

pub async fn has_main(db: &impl Db, stream: &StreamId) -> StoreResult<bool> {
    let sql = "SELECT 1 FROM stream_keys WHERE stream_id = $1 AND name IS NULL AND expires_at IS NULL";
    Ok(db.run(sql, &[stream]).await?.changed == 1)
}

pub async fn count_named(db: &impl Db, stream: &StreamId) -> StoreResult<i64> {
    let sql = "SELECT count(*) AS n FROM stream_keys WHERE stream_id = $1 AND name IS NOT NULL AND expires_at IS NULL";
    db.run(sql, &[stream]).await?.one(|row| column(row, "n"))
}

/// A retired key and its expiry.
#[derive(Debug, Clone)]
pub struct Retired {
    pub hash: String,
    pub until: OffsetDateTime,
}

/// Which of a stream's keys to retire.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Which {
    /// The main key, and those it replaced.
    Main,
    One(Uuid),
    MadeBy(UserId),
    All,
}

/// Makes keys expire after the overlap at the latest. The result includes expired keys whose encoder is still connected.
pub async fn retire(db: &impl Db, stream: &StreamId, which: Which, overlap_seconds: u32) -> StoreResult<Vec<Retired>> {
    let sql = "UPDATE stream_keys SET expires_at = least(expires_at, now() + $2 * interval '1 second')
               WHERE stream_id = $1 AND (expires_at IS NULL OR expires_at > now() OR hash IN (
                     SELECT credential FROM claims WHERE stream_id = $1 AND state <> 'free'
                     UNION ALL SELECT credential FROM standbys WHERE stream_id = $1))
                 AND (NOT $3 OR name IS NULL) AND ($4::uuid IS NULL OR id = $4) AND ($5::uuid IS NULL OR made_by = $5)
               RETURNING hash, expires_at AS until";
    let id = if let Which::One(id) = which { Some(id) } else { None };
    let maker = if let Which::MadeBy(user) = which { Some(user) } else { None };
    let answer = db.run(sql, &[stream, &i64::from(overlap_seconds), &(which == Which::Main), &id, &maker]).await?;
    answer.all(|row| read!(row, Retired { hash, until }))
}

/// A valid key of a stream that was not deleted.
pub async fn find(db: &impl Db, hash: &str) -> StoreResult<Option<KeyCache>> {
    let sql = "SELECT k.stream_id AS stream, floor(extract(epoch FROM k.expires_at))::int8 AS expires_at
               FROM stream_keys k JOIN streams s ON s.id = k.stream_id
               WHERE k.hash = $1 AND s.deleted_at IS NULL AND (k.expires_at IS NULL OR k.expires_at > now())";
    db.run(sql, &[&hash]).await?.first(cache)
}

fn cache(row: &Row) -> StoreResult<KeyCache> {
    read!(row, KeyCache { stream, expires_at })
}
