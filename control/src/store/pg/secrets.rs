//! The cluster's encrypted secrets.

use super::{Db, StoreResult, column};
use proto::version::MinorVersion;
use time::OffsetDateTime;
use uuid::Uuid;

proto::labels! {
    #[derive(Debug, Clone, Copy, PartialEq, Eq)]
    pub enum Kind {
        Cluster = "cluster",
        /// The secret for the check values of stream keys.
        StreamKey = "stream_key",
        /// An Ed25519 key that signs publish and play tokens.
        TokenKey = "token_key",
    }
}

/// A secret that is current, pending, or in its overlap.
#[derive(Debug)]
pub struct SecretRow {
    /// Also the `kid` of a token key.
    pub id: Uuid,
    /// [`Kind::as_str`].
    pub kind: String,
    /// The public half of a token key.
    pub public_key: Option<Vec<u8>>,
    /// See [`crate::secrets::seal`].
    pub sealed: Vec<u8>,
    /// Whether its activation time has passed. Until then, it only verifies.
    pub active: bool,
    /// When it expires, if it has been replaced.
    pub honoured_until: Option<OffsetDateTime>,
}

/// All unexpired secrets, newest first. The database's clock decides which are active, so that all processes agree.
pub async fn all(db: &impl Db) -> StoreResult<Vec<SecretRow>> {
    let sql = "SELECT id, kind, public_key, sealed, active_from <= now() AS active, honoured_until FROM cluster_secrets
               WHERE honoured_until IS NULL OR honoured_until > now() ORDER BY active_from DESC";
    let answer = db.run(sql, &[]).await?;
    answer.all(|row| read!(row, SecretRow { id, kind, public_key, sealed, active, honoured_until }))
}

/// The minor version that the database is migrated for. `None` before the first migration is complete.
pub async fn cluster_version(db: &impl Db) -> StoreResult<Option<MinorVersion>> {
    let name: Option<String> = db.run(kit::pg::VERSION_SQL, &[]).await?.one(|row| column(row, "version"))?;
    Ok(name.as_deref().map(MinorVersion::of))
}

/// Lets one transaction at a time change secrets.
pub async fn lock(db: &impl Db) -> StoreResult<()> {
    // The number is arbitrary, but must be unique in this database.
    db.run("SELECT pg_advisory_xact_lock(1801748581)", &[]).await.map(drop)
}

/// Adds a secret that becomes active after `active_in_seconds`.
pub async fn insert(
    db: &impl Db,
    id: Uuid,
    kind: Kind,
    public_key: Option<&[u8]>,
    sealed: &[u8],
    active_in_seconds: i64,
) -> StoreResult<()> {
    let sql = "INSERT INTO cluster_secrets (id, kind, public_key, sealed, active_from)
               VALUES ($1, $2, $3, $4, now() + $5 * interval '1 second')";
    db.run(sql, &[&id, &kind.as_str(), &public_key, &sealed, &active_in_seconds]).await.map(drop)
}

/// Retires the current secret of a kind. It stays valid for `seconds`.
pub async fn retire(db: &impl Db, kind: Kind, seconds: i64) -> StoreResult<()> {
    let sql = "UPDATE cluster_secrets SET honoured_until = now() + $2 * interval '1 second'
               WHERE kind = $1 AND honoured_until IS NULL";
    db.run(sql, &[&kind.as_str(), &seconds]).await.map(drop)
}

/// Expires previously retired secrets immediately.
pub async fn drop_retired(db: &impl Db, kind: Kind) -> StoreResult<()> {
    let sql = "UPDATE cluster_secrets SET honoured_until = now() WHERE kind = $1 AND honoured_until > now()";
    db.run(sql, &[&kind.as_str()]).await.map(drop)
}

/// Replaces a secret's ciphertext, unless another process did so first.
pub async fn reseal(db: &impl Db, id: Uuid, from: &[u8], to: &[u8]) -> StoreResult<()> {
    db.run("UPDATE cluster_secrets SET sealed = $3 WHERE id = $1 AND sealed = $2", &[&id, &from, &to]).await.map(drop)
}
