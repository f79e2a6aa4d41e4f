//! Pictures of accounts and streams.

use super::{Db, StoreResult, column};
use proto::{StreamId, UserId, internal::Cover};
use uuid::Uuid;

/// The owner of a picture.
#[derive(Debug, Clone, Copy)]
pub enum Of<'a> {
    User(UserId),
    Stream(&'a StreamId),
}

impl<'a> Of<'a> {
    const fn columns(self) -> (Option<UserId>, Option<&'a StreamId>) {
        match self {
            Self::User(id) => (Some(id), None),
            Self::Stream(id) => (None, Some(id)),
        }
    }
}

/// Replaces the picture, and returns the new id.
pub async fn put(db: &impl Db, of: Of<'_>, kind: &str, bytes: &[u8]) -> StoreResult<Uuid> {
    remove(db, of).await?;
    let (user, stream) = of.columns();
    let sql = "INSERT INTO pictures (user_id, stream_id, type, bytes) VALUES ($1, $2, $3, $4) RETURNING id";
    db.run(sql, &[&user, &stream, &kind, &bytes]).await?.one(|row| column(row, "id"))
}

/// The picture's size in bytes; 0 if there is none.
pub async fn size(db: &impl Db, of: Of<'_>) -> StoreResult<u64> {
    let (user, stream) = of.columns();
    let sql =
        "SELECT coalesce(sum(length(bytes)), 0)::int8 AS bytes FROM pictures WHERE user_id = $1 OR stream_id = $2";
    db.run(sql, &[&user, &stream]).await?.one(|row| column(row, "bytes"))
}

pub async fn remove(db: &impl Db, of: Of<'_>) -> StoreResult<()> {
    let (user, stream) = of.columns();
    db.run("DELETE FROM pictures WHERE user_id = $1 OR stream_id = $2", &[&user, &stream]).await.map(drop)
}

/// A picture's type and bytes, unless its owner is disabled.
pub async fn get(db: &impl Db, id: Uuid) -> StoreResult<Option<(String, Vec<u8>)>> {
    let sql = "SELECT p.type, p.bytes FROM pictures p LEFT JOIN streams s ON s.id = p.stream_id
               JOIN users u ON u.id = coalesce(p.user_id, s.owner_id) WHERE p.id = $1 AND u.disabled_at IS NULL";
    let answer = db.run(sql, &[&id]).await?;
    answer.first(|row| Ok((column(row, "type")?, column(row, "bytes")?)))
}

/// `None` unless the stream has a slate and its broadcast waits for an encoder.
pub async fn slate(db: &impl Db, stream: &StreamId) -> StoreResult<Option<Cover>> {
    let sql = "SELECT p.type, coalesce(p.bytes, '') AS bytes FROM streams s LEFT JOIN pictures p ON p.stream_id = s.id
               WHERE s.id = $1 AND s.slate AND EXISTS (SELECT 1 FROM broadcasts WHERE stream_id = s.id AND interrupted)";
    let answer = db.run(sql, &[stream]).await?;
    answer.first(|row| Ok(Cover { content_type: column(row, "type")?, image: column(row, "bytes")? }))
}
