//! Password reset codes, stored as hashes, one per account.

use super::{Db, StoreResult};
use crate::domain::account::ResetCode;
use proto::UserId;
use time::OffsetDateTime;

/// Replaces the account's code. False if the account does not exist.
pub async fn put(db: &impl Db, of: UserId, code: &ResetCode, expires_at: OffsetDateTime) -> StoreResult<bool> {
    let sql = "INSERT INTO password_resets (user_id, hash, expires_at) SELECT id, $2, $3 FROM users WHERE id = $1
               ON CONFLICT (user_id) DO UPDATE SET hash = excluded.hash, expires_at = excluded.expires_at, self_service = false";
    Ok(db.run(sql, &[&of, &code.hash(), &expires_at]).await?.changed == 1)
}

pub async fn mark_self_service(db: &impl Db, of: UserId) -> StoreResult<()> {
    db.run("UPDATE password_resets SET self_service = true WHERE user_id = $1", &[&of]).await.map(drop)
}

#[derive(Debug)]
pub struct Found {
    pub user_id: UserId,
    /// It was requested on the sign-in page, not made by an administrator.
    pub self_service: bool,
}

/// `None` if the code is unknown or has expired.
pub async fn find(db: &impl Db, code: &ResetCode) -> StoreResult<Option<Found>> {
    let sql = "SELECT user_id, self_service FROM password_resets WHERE hash = $1 AND expires_at > now()";
    db.run(sql, &[&code.hash()]).await?.first(|row| read!(row, Found { user_id, self_service }))
}

/// Consumes a code. False if it is invalid.
pub async fn take(db: &impl Db, code: &ResetCode) -> StoreResult<bool> {
    let sql = "DELETE FROM password_resets WHERE hash = $1 AND expires_at > now()";
    Ok(db.run(sql, &[&code.hash()]).await?.changed == 1)
}

pub async fn forget(db: &impl Db, of: UserId) -> StoreResult<()> {
    db.run("DELETE FROM password_resets WHERE user_id = $1", &[&of]).await.map(drop)
}

pub async fn forget_old(db: &impl Db) -> StoreResult<()> {
    db.run("DELETE FROM password_resets WHERE expires_at < now()", &[]).await.map(drop)
}
