//! Refresh tokens and the sign-ins (families) they belong to.

use super::{Db, Row, StoreResult, column};
use crate::domain::{
    account::{REFRESH_TTL, RefreshRecord, RefreshToken, RefreshUse},
    user_agent::Device,
};
use proto::{
    UserId,
    api::{SignIn, UserRole},
};
use std::net::IpAddr;
use time::OffsetDateTime;
use uuid::Uuid;

proto::labels! {
    /// Why a family was revoked, as stored in the database.
    #[derive(Debug, Clone, Copy, PartialEq, Eq)]
    pub enum Ended {
        Logout = "logout",
        LogoutEverywhere = "logout_everywhere",
        /// A token was reused.
        Reuse = "reuse",
        Password = "password",
        Disabled = "disabled",
        Email = "email",
    }
}

#[derive(Debug)]
pub struct Found {
    pub record: RefreshRecord,
    pub family: Uuid,
    pub user: UserId,
}

/// Starts a sign-in. False if the password hash has changed, or the account is disabled.
///
/// The account's row is locked until the transaction ends, so that a concurrent change revokes this sign-in too.
pub async fn insert_family(db: &impl Db, family: Uuid, user: UserId, password_hash: &str) -> StoreResult<bool> {
    let sql = "INSERT INTO refresh_families (id, user_id)
               SELECT $1, id FROM users WHERE id = $2 AND password_hash = $3 AND disabled_at IS NULL FOR SHARE";
    Ok(db.run(sql, &[&family, &user, &password_hash]).await?.changed == 1)
}

/// The role of a sign-in's account. `None` if the sign-in has ended, or the account is disabled.
pub async fn role_of(db: &impl Db, family: Uuid) -> StoreResult<Option<UserRole>> {
    let sql = "SELECT u.role FROM refresh_families f JOIN users u ON u.id = f.user_id
               WHERE f.id = $1 AND f.revoked_at IS NULL AND u.disabled_at IS NULL";
    db.run(sql, &[&family]).await?.first(|row| column(row, "role"))
}

/// Whether a sign-in began after `since`.
pub async fn began_after(db: &impl Db, family: Uuid, since: OffsetDateTime) -> StoreResult<bool> {
    let sql = "SELECT 1 FROM refresh_families WHERE id = $1 AND created_at > $2";
    Ok(db.run(sql, &[&family, &since]).await?.changed == 1)
}

/// Stores a family's token. A duplicate is ignored, because the same successor can be derived twice.
pub async fn insert(db: &impl Db, token: &RefreshToken, family: Uuid, expires_at: OffsetDateTime) -> StoreResult<()> {
    let sql = "INSERT INTO refresh_tokens (hash, family_id, expires_at) VALUES ($1, $2, $3) ON CONFLICT DO NOTHING";
    db.run(sql, &[&token.hash(), &family, &expires_at]).await.map(drop)
}

/// Finds a token and locks it until the transaction ends, which serializes concurrent refreshes.
pub async fn lock(db: &impl Db, token: &RefreshToken) -> StoreResult<Option<Found>> {
    let sql = "SELECT t.family_id AS family, t.expires_at, t.used_at AS at, t.used_client, t.successor_salt AS salt, f.user_id AS user,
                      f.revoked_at IS NOT NULL AS revoked
               FROM refresh_tokens t JOIN refresh_families f ON f.id = t.family_id
               WHERE t.hash = $1 FOR UPDATE OF t, f";
    db.run(sql, &[&token.hash()]).await?.first(found)
}

fn found(row: &Row) -> StoreResult<Found> {
    let used = match column::<Option<OffsetDateTime>>(row, "at")? {
        Some(_) => Some(read!(row, RefreshUse { at, client: column(row, "used_client")?, salt })?),
        None => None,
    };
    read!(row, Found { record: read!(row, RefreshRecord { expires_at, revoked, used: used })?, family, user })
}

pub async fn mark_used(db: &impl Db, token: &RefreshToken, by: &RefreshUse) -> StoreResult<()> {
    let sql = "UPDATE refresh_tokens SET used_at = $2, used_client = $3, successor_salt = $4 WHERE hash = $1";
    db.run(sql, &[&token.hash(), &by.at, &by.client, &by.salt]).await.map(drop)
}

/// Records the time, device and address of a sign-in's use.
pub async fn set_used(db: &impl Db, family: Uuid, device: Device, ip: IpAddr) -> StoreResult<()> {
    let sql = "UPDATE refresh_families SET used_at = now(), browser = $2, system = $3, ip = $4 WHERE id = $1";
    db.run(sql, &[&family, &device.browser, &device.system, &ip]).await.map(drop)
}

/// A user's sign-ins, newest first. `current` is the caller's.
pub async fn list(
    db: &impl Db,
    user: UserId,
    current: Uuid,
    after: Option<(OffsetDateTime, Uuid)>,
    rows_max: i64,
) -> StoreResult<Vec<SignIn>> {
    let sql =
        "SELECT id, id = $6 AS current, browser, system, ip, created_at, used_at AS last_used_at FROM refresh_families
               WHERE user_id = $1 AND revoked_at IS NULL AND used_at > $2
                 AND ($3::timestamptz IS NULL OR (created_at, id) < ($3, $4))
               ORDER BY created_at DESC, id DESC LIMIT $5";
    let (at, id) = after.unzip();
    let oldest = crate::clock::now() - REFRESH_TTL;
    let answer = db.run(sql, &[&user, &oldest, &at, &id, &rows_max, &current]).await?;
    answer.all(|row| read!(row, SignIn { id, current, browser, system, ip, created_at, last_used_at }))
}

/// Ends a sign-in, and erases its device and address. False if the user has no such sign-in.
pub async fn end_family(db: &impl Db, user: UserId, family: Uuid, why: Ended) -> StoreResult<bool> {
    let sql =
        "UPDATE refresh_families SET revoked_at = now(), revoked_reason = $3, browser = NULL, system = NULL, ip = NULL
               WHERE id = $1 AND user_id = $2 AND revoked_at IS NULL";
    Ok(db.run(sql, &[&family, &user, &why.as_str()]).await?.changed == 1)
}

/// Ends all of a user's sign-ins except `spare`.
pub async fn end_all(db: &impl Db, user: UserId, spare: Option<Uuid>, why: Ended) -> StoreResult<()> {
    let sql =
        "UPDATE refresh_families SET revoked_at = now(), revoked_reason = $2, browser = NULL, system = NULL, ip = NULL
               WHERE user_id = $1 AND revoked_at IS NULL AND id IS DISTINCT FROM $3";
    db.run(sql, &[&user, &why.as_str(), &spare]).await.map(drop)
}

/// Deletes tokens that expired more than a week ago, and families that have none left.
pub async fn forget_old(db: &impl Db) -> StoreResult<()> {
    db.run("DELETE FROM refresh_tokens WHERE expires_at < now() - interval '7 days'", &[]).await?;
    let sql = "DELETE FROM refresh_families f WHERE created_at < now() - interval '37 days'
               AND NOT EXISTS (SELECT 1 FROM refresh_tokens t WHERE t.family_id = f.id)";
    db.run(sql, &[]).await.map(drop)
}
