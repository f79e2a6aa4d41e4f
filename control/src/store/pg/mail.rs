//! The mail queue. A link is sent only while it is valid, so an account has at most two. A notice is tried for a day.

use super::{Db, Row, StoreResult, column};
use crate::domain::notice::Notice;
use proto::UserId;
use uuid::Uuid;

/// After this time another control-api may send a message. It is longer than an attempt can take.
const LEASE_SECONDS: i64 = 60;
/// The first and the longest wait after a failure. It doubles in between.
const RETRY_SECONDS: i64 = 10;
const RETRY_SECONDS_MAX: i64 = 900;

/// Whether the link of the message `m` still opens an enabled account, or its notice is still current.
pub(super) const IS_VALID: &str = "(EXISTS (SELECT 1 FROM password_resets r JOIN users u ON u.id = r.user_id
    WHERE r.user_id = m.user_id AND u.disabled_at IS NULL
      AND (r.hash = m.code_hash AND r.expires_at > now() OR r.requested_hash = m.code_hash AND r.requested_expires_at > now()))
    OR EXISTS (SELECT 1 FROM notices n LEFT JOIN streams s ON s.id = n.stream_id WHERE n.id = m.notice_id
      AND n.created_at > now() - interval '1 day' AND s.deleted_at IS NULL AND (n.kind IS DISTINCT FROM 'replay' OR s.replay_id IS NOT NULL)))";

#[derive(Debug)]
pub struct Queued {
    pub id: Uuid,
    /// `None` for a notice.
    pub user_id: Option<UserId>,
    pub email: String,
    pub invitation: bool,
    /// Sealed.
    pub code: Option<Vec<u8>>,
    /// Present instead of a code.
    pub notice: Option<Notice>,
}

fn queued(row: &Row) -> StoreResult<Queued> {
    let notice = match column::<Option<Uuid>>(row, "notice_id")? {
        Some(_) => Some(read!(row, Notice { subject, body, calendar })?),
        None => None,
    };
    read!(row, Queued { notice: notice, id, user_id, email, invitation, code })
}

/// With `is_leased`, the caller makes the first attempt.
pub async fn insert(db: &impl Db, message: &Queued, code_hash: &str, is_leased: bool) -> StoreResult<()> {
    let sql = format!(
        "WITH replaced AS (DELETE FROM mail_queue m WHERE user_id = $2 AND NOT {IS_VALID})
         INSERT INTO mail_queue (id, user_id, invitation, code, code_hash, due_at)
         VALUES ($1, $2, $3, $4, $5, now() + $6 * interval '1 second')"
    );
    let wait = if is_leased { LEASE_SECONDS } else { 0 };
    db.run(&sql, &[&message.id, &message.user_id, &message.invitation, &message.code, &code_hash, &wait])
        .await
        .map(drop)
}

/// Leases the next due message. Invitations and announcements go last, because someone may be waiting for a reset link.
pub async fn take(db: &impl Db) -> StoreResult<Option<Queued>> {
    let sql = format!(
        "WITH taken AS (UPDATE mail_queue SET due_at = now() + $1 * interval '1 second'
         WHERE id = (SELECT id FROM mail_queue m WHERE (code IS NOT NULL OR recipient IS NOT NULL) AND due_at <= now() AND {IS_VALID}
                     ORDER BY invitation, due_at LIMIT 1 FOR UPDATE SKIP LOCKED)
         RETURNING *)
         SELECT taken.*, subject, body, calendar, coalesce(recipient, (SELECT email FROM users WHERE users.id = user_id)) AS email
         FROM taken LEFT JOIN notices n ON n.id = notice_id"
    );
    db.run(&sql, &[&LEASE_SECONDS]).await?.first(queued)
}

/// Removes a message that the server has accepted.
pub async fn delete(db: &impl Db, id: Uuid) -> StoreResult<()> {
    let sql = "WITH done AS (DELETE FROM mail_queue WHERE id = $1 RETURNING notice_id)
               UPDATE notices SET sent = sent + 1 WHERE id = (TABLE done)";
    db.run(sql, &[&id]).await.map(drop)
}

/// Marks a message as failed for good: erases its code or recipient, and stores the reason.
pub async fn give_up(db: &impl Db, id: Uuid, error: &str) -> StoreResult<()> {
    db.run("UPDATE mail_queue SET code = NULL, recipient = NULL, error = $2 WHERE id = $1", &[&id, &error])
        .await
        .map(drop)
}

/// What a failure delays.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Delay {
    Message,
    /// All due messages, because the server is unavailable.
    All,
    /// All due messages, by the longest wait, because retrying a wrong SMTP password could lock that account.
    AllForLong,
}

pub async fn postpone(db: &impl Db, id: Uuid, error: &str, delay: Delay) -> StoreResult<()> {
    let sql = "UPDATE mail_queue SET tries = tries + 1, error = $2, due_at = now() + least($4 << least(tries, 16), $5) * interval '1 second'
               WHERE id IN (SELECT id FROM mail_queue WHERE id = $1 OR $3 AND (code IS NOT NULL OR recipient IS NOT NULL) AND due_at <= now() FOR UPDATE SKIP LOCKED)";
    let first = if delay == Delay::AllForLong { RETRY_SECONDS_MAX } else { RETRY_SECONDS };
    db.run(sql, &[&id, &error, &(delay != Delay::Message), &first, &RETRY_SECONDS_MAX]).await.map(drop)
}

pub async fn forget_old(db: &impl Db) -> StoreResult<()> {
    let sql = "DELETE FROM notices WHERE created_at < now() - CASE WHEN stream_id IS NULL THEN interval '1 day' ELSE interval '1 year' END";
    db.run(sql, &[]).await?;
    db.run(&format!("DELETE FROM mail_queue m WHERE NOT {IS_VALID}"), &[]).await.map(drop)
}

#[derive(Debug)]
pub struct Backlog {
    pub queued: u64,
    pub failed: u64,
    pub last_error: Option<String>,
}

pub async fn backlog(db: &impl Db) -> StoreResult<Backlog> {
    let sql = format!(
        "SELECT count(code) + count(recipient) AS queued, count(*) - count(code) - count(recipient) AS failed,
                (array_agg(error ORDER BY created_at DESC) FILTER (WHERE error IS NOT NULL))[1] AS last_error
         FROM mail_queue m WHERE {IS_VALID}"
    );
    db.run(&sql, &[]).await?.one(|row| read!(row, Backlog { queued, failed, last_error }))
}
