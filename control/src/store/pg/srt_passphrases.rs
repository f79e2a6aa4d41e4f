//! The sealed SRT passphrases of streams.

use super::{Db, StoreResult, column};
use proto::StreamId;
use uuid::Uuid;

/// The row's id and the sealed passphrase.
pub async fn get(db: &impl Db, stream: &StreamId) -> StoreResult<Option<(Uuid, Vec<u8>)>> {
    let rows = db.run("SELECT id, passphrase FROM srt_passphrases WHERE stream_id = $1", &[stream]).await?;
    rows.first(|row| Ok((column(row, "id")?, column(row, "passphrase")?)))
}

pub async fn set(db: &impl Db, stream: &StreamId, id: Uuid, sealed: &[u8]) -> StoreResult<()> {
    let sql = "INSERT INTO srt_passphrases (id, stream_id, passphrase) VALUES ($1, $2, $3)
               ON CONFLICT (stream_id) DO UPDATE SET id = $1, passphrase = $3";
    db.run(sql, &[&id, stream, &sealed]).await.map(drop)
}

pub async fn delete(db: &impl Db, stream: &StreamId) -> StoreResult<()> {
    db.run("DELETE FROM srt_passphrases WHERE stream_id = $1", &[stream]).await.map(drop)
}
