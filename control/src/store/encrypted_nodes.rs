//! The nodes that 0.5 marked `srt_encrypted`.
//!
//! Migration 70 drops that mark. It made edges refuse unencrypted callers, which now takes a setting.

use tokio_postgres::{Client, Error, error::SqlState};

pub async fn list(client: &Client) -> Result<Vec<String>, Error> {
    match client.query_typed("SELECT id FROM nodes WHERE srt_encrypted ORDER BY id", &[]).await {
        // The database is empty, or already migrated.
        Err(error) if matches!(error.code(), Some(&SqlState::UNDEFINED_TABLE | &SqlState::UNDEFINED_COLUMN)) => {
            Ok(Vec::new())
        }
        rows => rows?.iter().map(|row| row.try_get(0)).collect(),
    }
}
