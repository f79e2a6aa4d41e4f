//! Password reset codes, stored as hashes. An account has at most one from an administrator, and one from the sign-in page.

use super::{Db, StoreResult};
use crate::domain::account::ResetCode;
use proto::UserId;
use time::OffsetDateTime;

const MATCHES: &str = "hash = $1 AND expires_at > now() OR requested_hash = $1 AND requested_expires_at > now()";

/// Replaces the account's codes. False if the account does not exist.
pub async fn put(db: &impl Db, of: UserId, code: &ResetCode, expires_at: OffsetDateTime) -> StoreResult<bool> {
    let sql = "INSERT INTO password_resets (user_id, hash, expires_at) SELECT id, $2, $3 FROM users WHERE id = $1
               ON CONFLICT (user_id) DO UPDATE SET hash = excluded.hash, expires_at = excluded.expires_at, self_service = false,
                   requested_hash = NULL, requested_expires_at = NULL";
    Ok(db.run(sql, &[&of, &code.hash(), &expires_at]).await?.changed == 1)
}

/// Stores a code from the sign-in page. Anyone can ask for one, so it does not replace an administrator's.
pub async fn put_requested(db: &impl Db, of: UserId, code: &ResetCode, expires_at: OffsetDateTime) -> StoreResult<()> {
    db.run("DELETE FROM password_resets WHERE user_id = $1 AND (self_service OR expires_at <= now())", &[&of]).await?;
    let sql = "INSERT INTO password_resets (user_id, hash, expires_at, self_service) VALUES ($1, $2, $3, true)
               ON CONFLICT (user_id) DO UPDATE SET requested_hash = $2, requested_expires_at = $3";
    db.run(sql, &[&of, &code.hash(), &expires_at]).await.map(drop)
}

#[derive(Debug)]
pub struct Found {
    pub user_id: UserId,
    /// It was requested on the sign-in page, not made by an administrator.
    pub self_service: bool,
}

/// `None` if the code is unknown or has expired.
pub async fn find(db: &impl Db, code: &ResetCode) -> StoreResult<Option<Found>> {
    let sql =
        format!("SELECT user_id, self_service OR hash <> $1 AS self_service FROM password_resets WHERE {MATCHES}");
    db.run(&sql, &[&code.hash()]).await?.first(|row| read!(row, Found { user_id, self_service }))
}

/// Consumes a code, and the account's other one. False if it is invalid.
pub async fn take(db: &impl Db, code: &ResetCode) -> StoreResult<bool> {
    let sql = format!("DELETE FROM password_resets WHERE {MATCHES}");
    Ok(db.run(&sql, &[&code.hash()]).await?.changed == 1)
}

pub async fn forget(db: &impl Db, of: UserId) -> StoreResult<()> {
    db.run("DELETE FROM password_resets WHERE user_id = $1", &[&of]).await.map(drop)
}

/// Returns how many accounts had a code.
pub async fn forget_all(db: &impl Db) -> StoreResult<u64> {
    Ok(db.run("DELETE FROM password_resets", &[]).await?.changed)
}

pub async fn forget_old(db: &impl Db) -> StoreResult<()> {
    db.run("DELETE FROM password_resets WHERE greatest(expires_at, requested_expires_at) < now()", &[]).await.map(drop)
}
