//! The accounts of a stream: its owner, managers, audience and blocked viewers.

use super::{Db, Row, StoreResult, column};
use proto::{RecordingId, StreamId, UserId, api::Person};
use time::OffsetDateTime;
use uuid::Uuid;

/// A table of streams and accounts.
#[derive(Debug, Clone, Copy)]
pub struct List(&'static str);

pub const MANAGERS: List = List("stream_managers");
pub const BLOCKED: List = List("blocked_viewers");

fn person(row: &Row) -> StoreResult<Person> {
    read!(row, Person { id, email, display_name, added_at })
}

impl List {
    /// Newest first.
    pub async fn page(
        self,
        db: &impl Db,
        stream: &StreamId,
        after: Option<(OffsetDateTime, UserId)>,
        rows_max: i64,
    ) -> StoreResult<Vec<Person>> {
        let sql = format!(
            "SELECT id, email, display_name, added_at FROM {} JOIN users ON id = user_id
             WHERE stream_id = $1 AND ($2::timestamptz IS NULL OR (added_at, id) < ($2, $3)) ORDER BY added_at DESC, id DESC LIMIT $4",
            self.0
        );
        let (at, id) = after.unzip();
        db.run(&sql, &[stream, &at, &id, &rows_max]).await?.all(person)
    }

    /// Idempotent. `None` if there is no such account.
    pub async fn add(self, db: &impl Db, stream: &StreamId, user: UserId) -> StoreResult<Option<Person>> {
        let sql = format!(
            "WITH added AS (INSERT INTO {} (stream_id, user_id) SELECT $1, id FROM users WHERE id = $2
                            ON CONFLICT (stream_id, user_id) DO UPDATE SET user_id = $2 RETURNING *)
             SELECT id, email, display_name, added_at FROM added JOIN users ON id = user_id",
            self.0
        );
        db.run(&sql, &[stream, &user]).await?.first(person)
    }

    /// False if the account was not listed.
    pub async fn remove(self, db: &impl Db, stream: &StreamId, user: UserId) -> StoreResult<bool> {
        let sql = format!("DELETE FROM {} WHERE stream_id = $1 AND user_id = $2", self.0);
        Ok(db.run(&sql, &[stream, &user]).await?.changed == 1)
    }

    pub async fn count(self, db: &impl Db, stream: &StreamId) -> StoreResult<i64> {
        let sql = format!("SELECT count(*) AS n FROM {} WHERE stream_id = $1", self.0);
        db.run(&sql, &[stream]).await?.one(|row| column(row, "n"))
    }
}

/// Whether an account is the stream's owner or one of its managers.
pub async fn manages(db: &impl Db, stream: &StreamId, user: UserId) -> StoreResult<bool> {
    db.run("SELECT manages($1, $2)", &[stream, &user]).await?.one(|row| column(row, "manages"))
}

/// Whether none of these recordings is of a stream that the account does not manage.
pub async fn manages_recordings(db: &impl Db, ids: &[RecordingId], user: UserId) -> StoreResult<bool> {
    let sql = "SELECT 1 FROM recordings WHERE id = ANY ($1) AND NOT manages(stream_id, $2) LIMIT 1";
    Ok(db.run(sql, &[&ids, &user]).await?.changed == 0)
}

/// The streams that an account owns or manages.
pub async fn streams_of(db: &impl Db, user: UserId) -> StoreResult<Vec<StreamId>> {
    let sql = "SELECT id FROM streams WHERE owner_id = $1 AND deleted_at IS NULL UNION SELECT stream_id FROM stream_managers WHERE user_id = $1";
    db.run(sql, &[&user]).await?.all(|row| column(row, "id"))
}

/// Locks the streams that an account manages for others until the transaction ends.
pub async fn lock_managed(db: &impl Db, user: UserId) -> StoreResult<Vec<StreamId>> {
    let sql = "SELECT id FROM streams s JOIN stream_managers ON stream_id = id
               WHERE user_id = $1 AND deleted_at IS NULL ORDER BY id FOR NO KEY UPDATE OF s";
    db.run(sql, &[&user]).await?.all(|row| column(row, "id"))
}

pub async fn may_watch(db: &impl Db, stream: &StreamId, user: UserId) -> StoreResult<bool> {
    db.run("SELECT may_watch($1, $2)", &[stream, &user]).await?.one(|row| column(row, "may_watch"))
}

/// Changes the owner. The previous one becomes a manager, and remains the maker of their keys and restreams.
pub async fn transfer(db: &impl Db, stream: &StreamId, from: UserId, to: UserId) -> StoreResult<()> {
    db.run("UPDATE streams SET owner_id = $2, updated_at = now() WHERE id = $1", &[stream, &to]).await?;
    for table in ["stream_keys", "outputs"] {
        db.run(&format!("UPDATE {table} SET made_by = $2 WHERE stream_id = $1 AND made_by IS NULL"), &[stream, &from])
            .await?;
    }
    MANAGERS.remove(db, stream, to).await?;
    MANAGERS.add(db, stream, from).await.map(drop)
}

/// Records who chose a restream's destination.
pub async fn set_output_maker(db: &impl Db, output: Uuid, user: UserId) -> StoreResult<()> {
    db.run("UPDATE outputs SET made_by = $2 WHERE id = $1", &[&output, &user]).await.map(drop)
}

/// Disables the restreams whose destination an account chose.
pub async fn disable_outputs(db: &impl Db, stream: &StreamId, user: UserId) -> StoreResult<()> {
    db.run("UPDATE outputs SET enabled = false WHERE stream_id = $1 AND made_by = $2", &[stream, &user]).await.map(drop)
}
