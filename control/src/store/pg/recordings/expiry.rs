//! Hides the recordings that are beyond their limits, brings them back, and erases them after their grace period.

use crate::{
    domain::expiry::{Check, Clocks},
    store::pg::{Db, Pg, STATEMENT_TIMEOUT, StoreResult, access::is_replay, column},
};
use proto::{
    RecordingId, StreamId, UserId,
    api::{EXPIRY_TARGET, ExpiryPause, RESTORE_ACTION},
};
use std::num::NonZeroU32;
use time::OffsetDateTime;

/// Recordings that expire or are erased in one statement.
const BATCH_MAX: u64 = 2_000;
/// The least room that a folder store keeps free of expired recordings.
const RESERVE_BYTES_MIN: u64 = 1 << 30;

const IS_EXPIRED: &str = "r.expired_at IS NOT NULL AND r.deleted_at IS NULL";
const UNHIDE: &str = "is_spared = false, expired_at = NULL";

/// Which recordings count towards a limit.
#[derive(Debug, Clone, Copy)]
enum Counted {
    Stored,
    AlsoExpired,
}

impl Counted {
    fn condition(self) -> String {
        let counts = match self {
            Self::Stored => "NOT keep AND expired_at IS NULL",
            Self::AlsoExpired => "NOT keep",
        };
        format!("r.stream_id = s.id AND r.deleted_at IS NULL AND {counts} AND NOT {}", is_replay!())
    }
}

/// The `id`, `started_at` and `reason` of the recordings of these streams that are beyond their size limit.
fn too_large(counted: Counted, streams: &str) -> String {
    format!(
        "SELECT large.id, large.started_at, 'size' AS reason FROM recording_retention l JOIN streams s ON s.id = l.stream_id, LATERAL (
             SELECT id, started_at, finished_at, sum(bytes) OVER (ORDER BY started_at DESC, id DESC) - bytes AS newer_bytes
             FROM recordings r WHERE {}) large
         WHERE {streams} AND l.max_bytes IS NOT NULL AND large.newer_bytes >= l.max_bytes AND large.finished_at IS NOT NULL",
        counted.condition()
    )
}

/// As [`too_large`], and up to `limit` per stream that are too old. `$1` is the default age limit, and `$2` the time.
fn beyond_limits(counted: Counted, streams: &str, limit: &str) -> String {
    let cutoff = "$2 - coalesce(l.days, $1) * interval '24 hours'";
    format!(
        "SELECT old.*, 'age' AS reason FROM streams s LEFT JOIN recording_retention l ON l.stream_id = s.id, LATERAL (
             SELECT id, started_at FROM recordings r
             WHERE {} AND finished_at < {cutoff} AND (retained_from < {cutoff}) IS NOT FALSE ORDER BY finished_at LIMIT {limit}) old
         WHERE {streams} AND coalesce(l.days, $1) IS NOT NULL UNION ALL {}",
        counted.condition(),
        too_large(counted, streams)
    )
}

/// Gives their whole grace period to the recordings that a change has just put beyond the size limit of a stream, or of any.
pub async fn spare(db: &impl Db, stream: Option<&StreamId>) -> StoreResult<()> {
    let beyond = too_large(Counted::AlsoExpired, "($1::text IS NULL OR s.id = $1)");
    let sql = format!(
        "UPDATE recordings SET is_spared = true WHERE NOT is_spared AND id IN (SELECT id FROM ({beyond}) beyond)"
    );
    db.run(&sql, &[&stream]).await.map(drop)
}

/// Hides the oldest recordings that are beyond a limit at `now`, takes them off the air, and logs each. Returns their streams.
pub async fn expire(pg: &Pg, default_days: Option<NonZeroU32>, now: OffsetDateTime) -> StoreResult<Vec<StreamId>> {
    // The update repeats the conditions that a manager may have changed while it waited for the row.
    let sql = format!(
        "WITH due AS (
             SELECT id, min(reason) AS reason FROM ({}) beyond GROUP BY id, started_at ORDER BY started_at LIMIT {BATCH_MAX}
         ), hidden AS (
             UPDATE recordings r SET expired_at = $2
             WHERE id = ANY (ARRAY(SELECT id FROM due)) AND deleted_at IS NULL AND expired_at IS NULL AND NOT keep AND NOT {}
             RETURNING id, stream_id, title
         ), logged AS (
             INSERT INTO audit_log (action, target, detail)
             SELECT 'recording.expire', 'stream/' || stream_id, jsonb_build_object('recording', id_text(id), 'title', title, 'reason', reason)
             FROM hidden JOIN due USING (id)
         ) SELECT DISTINCT stream_id FROM hidden",
        beyond_limits(Counted::Stored, "true", &BATCH_MAX.to_string()),
        is_replay!()
    );
    let hidden = pg.without_jit(&sql, &[&default_days.map(NonZeroU32::get), &now], STATEMENT_TIMEOUT).await?;
    if hidden.changed > 0 {
        let sql = "SELECT count(withdraw_recording(s.id, r.id)::text)
                   FROM sources s JOIN recordings r ON r.id = ANY (s.recordings) WHERE r.expired_at IS NOT NULL";
        pg.run(sql, &[]).await?;
    }
    hidden.all(|row| column(row, "stream_id"))
}

/// Brings back the expired recordings of a stream that are within its limits at `now`. Returns how many.
pub async fn reprieve(
    db: &impl Db,
    stream: &StreamId,
    default_days: Option<NonZeroU32>,
    now: OffsetDateTime,
) -> StoreResult<u64> {
    let sql = format!(
        "UPDATE recordings r SET {UNHIDE} WHERE stream_id = $3 AND {IS_EXPIRED} AND id NOT IN (SELECT id FROM ({}) beyond)",
        beyond_limits(Counted::AlsoExpired, "s.id = $3", "ALL")
    );
    Ok(db.run(&sql, &[&default_days.map(NonZeroU32::get), &now, stream]).await?.changed)
}

/// Brings back an expired recording, and keeps it. False if there is none.
pub async fn restore(db: &impl Db, stream: &StreamId, id: RecordingId) -> StoreResult<bool> {
    let sql =
        format!("UPDATE recordings r SET {UNHIDE}, keep = true WHERE stream_id = $1 AND id = $2 AND {IS_EXPIRED}");
    Ok(db.run(&sql, &[stream, &id]).await?.changed == 1)
}

/// Erases the recordings that expired up to this time.
pub async fn erase(db: &impl Db, expired_until: OffsetDateTime) -> StoreResult<()> {
    let sql = format!(
        "UPDATE recordings r SET deleted_at = now() WHERE {IS_EXPIRED} AND id = ANY (ARRAY(
             SELECT id FROM recordings r WHERE {IS_EXPIRED} AND expired_at <= $1 ORDER BY expired_at LIMIT {BATCH_MAX}))"
    );
    db.run(&sql, &[&expired_until]).await.map(drop)
}

/// Erases the expired recordings among the `id`s of a statement before their time, and logs each with that statement's `reason`.
fn erase_early(selected: &str) -> String {
    format!(
        "WITH erased AS (
             UPDATE recordings r SET deleted_at = now() FROM ({selected}) early WHERE r.id = early.id AND {IS_EXPIRED}
             RETURNING r.id, stream_id, title, reason
         ) INSERT INTO audit_log (action, target, detail)
         SELECT 'recording.erase', 'stream/' || stream_id, jsonb_build_object('recording', id_text(id), 'title', title, 'reason', reason) FROM erased"
    )
}

/// Erases the expired recordings that newer ones have pushed beyond their stream's size limit.
pub async fn enforce_sizes(pg: &Pg) -> StoreResult<()> {
    let streams = format!("s.id IN (SELECT stream_id FROM recordings r WHERE {IS_EXPIRED} AND NOT is_spared)");
    let beyond = too_large(Counted::AlsoExpired, &streams);
    let sql = erase_early(&format!(
        "SELECT id, reason FROM ({beyond}) beyond JOIN recordings USING (id) WHERE NOT is_spared"
    ));
    pg.without_jit(&sql, &[], STATEMENT_TIMEOUT).await.map(drop)
}

/// Erases the oldest expired recordings, of one owner or of all, until that frees so many bytes.
pub async fn make_room(db: &impl Db, owner: Option<UserId>, bytes: u64) -> StoreResult<()> {
    let sql = erase_early(&format!(
        "SELECT id, CASE WHEN $1 IS NULL THEN 'disk' ELSE 'quota' END AS reason FROM (
             SELECT r.id, sum(bytes) OVER (ORDER BY expired_at, started_at, r.id) - bytes AS freed_before
             FROM recordings r JOIN streams s ON s.id = r.stream_id WHERE {IS_EXPIRED} AND ($1::uuid IS NULL OR s.owner_id = $1)
         ) oldest WHERE freed_before < $2"
    ));
    db.run(&sql, &[&owner, &bytes]).await.map(drop)
}

/// The size of one account's expired recordings.
#[derive(Debug, Clone, Copy)]
pub struct Expired {
    pub owner: UserId,
    pub bytes: u64,
    /// The account has quotas of its own.
    pub has_overrides: bool,
}

pub async fn by_owner(db: &impl Db) -> StoreResult<Vec<Expired>> {
    let sql = format!(
        "SELECT s.owner_id AS owner, sum(bytes)::int8 AS bytes, EXISTS (SELECT 1 FROM user_quotas WHERE user_id = s.owner_id) AS has_overrides
         FROM recordings r JOIN streams s ON s.id = r.stream_id WHERE {IS_EXPIRED} GROUP BY s.owner_id"
    );
    db.run(&sql, &[]).await?.all(|row| read!(row, Expired { owner, bytes, has_overrides }))
}

/// By how much a folder store with this room falls short of its reserve, once the pending deletions are done.
pub async fn disk_shortage(db: &impl Db, room_bytes: u64) -> StoreResult<u64> {
    let sql = "SELECT greatest(0, greatest($1, (SELECT sum(bytes) FROM recordings
                                                WHERE deleted_at IS NULL AND coalesce(stopped_at, 'infinity') > now() - interval '1 hour'))
                   - (SELECT coalesce(sum(bytes), 0) FROM recordings WHERE deleted_at IS NOT NULL) - $2)::int8 AS shortage";
    db.run(sql, &[&RESERVE_BYTES_MIN, &room_bytes]).await?.one(|row| column(row, "shortage"))
}

/// The last check, and the clocks now.
pub async fn last_check(db: &impl Db) -> StoreResult<(Check, Clocks)> {
    let sql = "SELECT now() AS database, checked_at, reason, since, (last.xmin::text <> written_by) IS TRUE
                   OR EXISTS (SELECT 1 FROM audit_log WHERE target = $1 AND action = $2 AND at > coalesce(checked_at, '-infinity')) AS is_restored
               FROM (SELECT) one LEFT JOIN recording_expiry last ON true";
    let (kind, name) = EXPIRY_TARGET;
    let rows = db.run(sql, &[&format!("{kind}/{name}"), &RESTORE_ACTION]).await?;
    rows.one(|row| {
        let since = column(row, "since")?;
        let pause = column::<Option<_>>(row, "reason")?.map(|reason| ExpiryPause { reason, since });
        let check = read!(row, Check { pause: pause, checked_at, is_restored })?;
        Ok((check, Clocks { database: column(row, "database")?, cluster: crate::clock::now() }))
    })
}

/// Stores a check at PostgreSQL's time. A job passes the check that it read, so that it cannot undo a concurrent resume.
pub async fn save_check(db: &impl Db, pause: Option<ExpiryPause>, replaces: Option<&Check>) -> StoreResult<()> {
    let sql = "INSERT INTO recording_expiry AS last (checked_at, written_by, reason, since) VALUES (now(), pg_current_xact_id()::xid::text, $1, $2)
               ON CONFLICT (singleton) DO UPDATE SET checked_at = now(), written_by = excluded.written_by, reason = $1, since = $2
               WHERE NOT $3 OR last.checked_at = $4";
    let reason = pause.map(|pause| pause.reason.as_str());
    let since = pause.and_then(|pause| pause.since);
    let checked_at = replaces.and_then(|check| check.checked_at);
    db.run(sql, &[&reason, &since, &replaces.is_some(), &checked_at]).await.map(drop)
}
