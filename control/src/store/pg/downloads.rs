//! The tokens of download URLs.

use super::{Db, StoreResult, column};
use proto::{TokenId, UserId};
use uuid::Uuid;

/// Longer than any download URL is valid.
pub const RETENTION_DAYS: u32 = 2;

/// The token for a sign-in or API key. `None` if that may no longer download the recordings of `owner`.
pub async fn token(db: &impl Db, credential: Uuid, owner: UserId) -> StoreResult<Option<TokenId>> {
    let sql = "INSERT INTO downloads (credential) SELECT $1 WHERE may_download($1, $2)
               ON CONFLICT (credential) DO UPDATE SET requested_at = now() RETURNING token";
    db.run(sql, &[&credential, &owner]).await?.first(|row| column(row, "token"))
}
