//! The tokens of download URLs.

use super::{
    Db, StoreResult,
    access::{self, account_columns},
    column,
};
use proto::{
    StreamId, TokenId, UserId,
    access::{CredentialKind, Who},
};
use uuid::Uuid;

/// Longer than any download URL is valid.
pub const RETENTION_DAYS: u32 = 2;

/// The token for a sign-in or API key. `None` if that may no longer download the recordings of `stream`.
pub async fn token(db: &impl Db, user: UserId, credential: Uuid, stream: &StreamId) -> StoreResult<Option<TokenId>> {
    let sql = concat!(
        "SELECT ",
        account_columns!(),
        " FROM streams s, users a WHERE s.id = $2 AND a.id IN (
             SELECT user_id FROM refresh_families WHERE id = $1 AND revoked_at IS NULL UNION ALL SELECT user_id FROM api_keys WHERE id = $1)"
    );
    let account = db.run(sql, &[&credential, stream]).await?.first(access::account)?;
    if account
        .is_none_or(|account| Who { credential: CredentialKind::Download, issuer: account.issuer() }.is_withdrawn())
    {
        return Ok(None);
    }
    let sql = "INSERT INTO downloads (credential, requested_with, made_by, streams) VALUES ($1, $1, $2, ARRAY[$3])
               ON CONFLICT (credential) DO UPDATE
               SET requested_at = now(), requested_with = $1, made_by = $2, streams = array_append(array_remove(downloads.streams, $3), $3)
               RETURNING token";
    db.run(sql, &[&credential, &user, stream]).await?.first(|row| column(row, "token"))
}

/// Ends every download URL, and returns their streams.
pub async fn revoke_everywhere(db: &impl Db) -> StoreResult<Vec<StreamId>> {
    let sql =
        "WITH ended AS (DELETE FROM downloads RETURNING streams) SELECT DISTINCT unnest(streams) AS id FROM ended";
    db.run(sql, &[]).await?.all(|row| column(row, "id"))
}

/// Ends the account's download URLs for this stream. Its others keep working, and later requests get a new token.
pub async fn revoke(db: &impl Db, stream: &StreamId, user: UserId) -> StoreResult<()> {
    let sql = "UPDATE downloads SET credential = gen_random_uuid(), streams = array_remove(streams, $1)
               WHERE made_by = $2 AND $1 = ANY (streams)";
    db.run(sql, &[stream, &user]).await.map(drop)
}
