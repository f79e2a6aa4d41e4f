//! The tokens of download URLs.

use super::{Db, StoreResult, column};
use proto::{StreamId, TokenId};
use uuid::Uuid;

/// Longer than any download URL is valid.
pub const RETENTION_DAYS: u32 = 2;

/// The token for a sign-in or API key. `None` if that may no longer download the recordings of `stream`.
pub async fn token(db: &impl Db, credential: Uuid, stream: &StreamId) -> StoreResult<Option<TokenId>> {
    let sql = "INSERT INTO downloads (credential) SELECT $1 WHERE may_download_stream($1, $2)
               ON CONFLICT (credential) DO UPDATE SET requested_at = now() RETURNING token";
    db.run(sql, &[&credential, stream]).await?.first(|row| column(row, "token"))
}
