//! API keys, stored as hashes.

use super::{Db, Row, StoreResult, column};
use proto::{
    UserId,
    api::{ApiKey, Scope, UserRole},
};
use uuid::Uuid;

const COLUMNS: &str = "id, name, scopes, created_at, last_used_at";

fn scopes(row: &Row) -> StoreResult<Vec<Scope>> {
    let texts: Vec<String> = column(row, "scopes")?;
    Ok(Scope::ALL.into_iter().filter(|scope| texts.iter().any(|text| text == scope.as_str())).collect())
}

fn info(row: &Row) -> StoreResult<ApiKey> {
    read!(row, ApiKey { scopes: scopes(row)?, id, name, created_at, last_used_at })
}

/// An account's keys, newest first.
pub async fn list(db: &impl Db, of: UserId) -> StoreResult<Vec<ApiKey>> {
    let sql = format!("SELECT {COLUMNS} FROM api_keys WHERE user_id = $1 ORDER BY created_at DESC, id");
    db.run(&sql, &[&of]).await?.all(info)
}

/// Adds a key. `None` if the account already has `max`. `db` must be a transaction, which holds the lock.
pub async fn insert(
    db: &impl Db,
    of: UserId,
    hash: &str,
    (name, scopes): (&str, &[Scope]),
    max: i64,
) -> StoreResult<Option<ApiKey>> {
    // Serializes concurrent requests.
    db.run("SELECT 1 FROM users WHERE id = $1 FOR UPDATE", &[&of]).await?;
    let texts: Vec<&str> = scopes.iter().map(|scope| scope.as_str()).collect();
    let sql = format!(
        "INSERT INTO api_keys (user_id, hash, name, scopes) SELECT $1, $2, $3, $4
         WHERE (SELECT count(*) FROM api_keys WHERE user_id = $1) < $5 RETURNING {COLUMNS}"
    );
    db.run(&sql, &[&of, &hash, &name, &texts, &max]).await?.first(info)
}

/// Deletes all of an account's keys.
pub async fn delete_all(db: &impl Db, of: UserId) -> StoreResult<()> {
    db.run("DELETE FROM api_keys WHERE user_id = $1", &[&of]).await.map(drop)
}

pub async fn delete(db: &impl Db, of: UserId, id: Uuid) -> StoreResult<bool> {
    Ok(db.run("DELETE FROM api_keys WHERE user_id = $1 AND id = $2", &[&of, &id]).await?.changed == 1)
}

/// A key's account and scopes.
#[derive(Debug)]
pub struct Holder {
    pub id: Uuid,
    pub user: UserId,
    pub role: UserRole,
    pub scopes: Vec<Scope>,
}

/// Finds a key of an enabled account, and records its use at most once a minute.
pub async fn find(db: &impl Db, hash: &str) -> StoreResult<Option<Holder>> {
    let sql = "WITH noted AS (
                   UPDATE api_keys SET last_used_at = now()
                   WHERE hash = $1 AND (last_used_at IS NULL OR last_used_at < now() - interval '1 minute')
               )
               SELECT k.id, k.user_id AS user, u.role, k.scopes FROM api_keys k JOIN users u ON u.id = k.user_id
               WHERE k.hash = $1 AND u.disabled_at IS NULL";
    db.run(sql, &[&hash]).await?.first(|row| read!(row, Holder { scopes: scopes(row)?, id, user, role }))
}
