//! The tokens of download URLs.

use super::{
    Db, StoreResult,
    access::{self, account_columns},
    column,
};
use proto::{
    StreamId, TokenId,
    access::{CredentialKind, Who},
};
use uuid::Uuid;

/// Longer than any download URL is valid.
pub const RETENTION_DAYS: u32 = 2;

/// The token for a sign-in or API key. `None` if that may no longer download the recordings of `stream`.
pub async fn token(db: &impl Db, credential: Uuid, stream: &StreamId) -> StoreResult<Option<TokenId>> {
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
    let sql = "INSERT INTO downloads (credential) VALUES ($1) ON CONFLICT (credential) DO UPDATE SET requested_at = now() RETURNING token";
    db.run(sql, &[&credential]).await?.first(|row| column(row, "token"))
}
