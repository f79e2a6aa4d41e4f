//! Stops an upgrade that would let unencrypted SRT callers in.
//!
//! Migration 70 drops `nodes.srt_encrypted`. That mark made edges refuse unencrypted callers, which now takes a setting.

use crate::upgrade::Refusal;
use kit::pg;
use secrecy::SecretString;
use tokio_postgres::error::SqlState;

pub const STEP: &str = "On every edge, set EDGE_SRT_PASSPHRASE to the passphrase in srs.conf, and EDGE_SRT_REQUIRE_ENCRYPTION=true \
    (or false, to accept unencrypted SRT). Then confirm that by giving control-api the same EDGE_SRT_REQUIRE_ENCRYPTION";

/// Fails if a node has the mark. Call it before any migration, so that the previous version can still use the database.
pub async fn ensure_none(direct_url: &SecretString) -> anyhow::Result<()> {
    let client = pg::direct(direct_url).await.map_err(anyhow::Error::msg)?;
    let rows = match client.query_typed("SELECT id FROM nodes WHERE srt_encrypted ORDER BY id", &[]).await {
        // The database is empty, or already migrated.
        Err(error) if matches!(error.code(), Some(&SqlState::UNDEFINED_TABLE | &SqlState::UNDEFINED_COLUMN)) => {
            return Ok(());
        }
        rows => rows?,
    };
    let ids = rows.iter().map(|row| row.try_get(0)).collect::<Result<Vec<String>, _>>()?;
    if ids.is_empty() { Ok(()) } else { Err(Refusal::EncryptedNodes(ids).into()) }
}
