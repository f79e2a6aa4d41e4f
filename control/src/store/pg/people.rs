//! The accounts of a stream: its owner, managers, audience and blocked viewers.

use super::{Db, Row, StoreResult, column};
use proto::{StreamId, UserId, api::Person};
use time::OffsetDateTime;
use uuid::Uuid;

/// One kind of per-stream list of accounts, such as managers or blocked viewers.
#[derive(Debug, Clone, Copy)]
pub struct List {
    table: &'static str,
    /// The expression for [`Person::pending`].
    pending: &'static str,
}

/// Includes those who have not accepted yet.
pub const MANAGERS: List = List { table: "stream_managers", pending: "pending" };
pub const BLOCKED: List = List { table: "blocked_viewers", pending: "false" };

fn person(row: &Row) -> StoreResult<Person> {
    read!(row, Person { id, email, display_name, added_at, pending })
}

impl List {
    fn select(self) -> String {
        let Self { table, pending } = self;
        format!(
            "SELECT id, email, display_name, added_at, {pending} AS pending FROM {table} JOIN users ON id = user_id WHERE stream_id = $1"
        )
    }

    /// Newest first.
    pub async fn page(
        self,
        db: &impl Db,
        stream: &StreamId,
        after: Option<(OffsetDateTime, UserId)>,
        rows_max: i64,
    ) -> StoreResult<Vec<Person>> {
        let sql = format!(
            "{} AND ($2::timestamptz IS NULL OR (added_at, id) < ($2, $3)) ORDER BY added_at DESC, id DESC LIMIT $4",
            self.select()
        );
        let (at, id) = after.unzip();
        db.run(&sql, &[stream, &at, &id, &rows_max]).await?.all(person)
    }

    pub async fn get(self, db: &impl Db, stream: &StreamId, user: UserId) -> StoreResult<Option<Person>> {
        db.run(&format!("{} AND id = $2", self.select()), &[stream, &user]).await?.first(person)
    }

    /// Idempotent. Does nothing if there is no such account.
    pub async fn add(self, db: &impl Db, stream: &StreamId, user: UserId) -> StoreResult<()> {
        let table = self.table;
        let sql = format!(
            "INSERT INTO {table} (stream_id, user_id) SELECT $1, id FROM users WHERE id = $2 ON CONFLICT DO NOTHING"
        );
        db.run(&sql, &[stream, &user]).await.map(drop)
    }

    /// False if the account was not listed.
    pub async fn remove(self, db: &impl Db, stream: &StreamId, user: UserId) -> StoreResult<bool> {
        let sql = format!("DELETE FROM {} WHERE stream_id = $1 AND user_id = $2", self.table);
        Ok(db.run(&sql, &[stream, &user]).await?.changed == 1)
    }

    pub async fn count(self, db: &impl Db, stream: &StreamId) -> StoreResult<i64> {
        let sql = format!("SELECT count(*) AS n FROM {} WHERE stream_id = $1", self.table);
        db.run(&sql, &[stream]).await?.one(|row| column(row, "n"))
    }
}

/// Adds a pending manager, unless the account is a manager already.
pub async fn offer(db: &impl Db, stream: &StreamId, user: UserId) -> StoreResult<()> {
    let sql = "INSERT INTO stream_managers (stream_id, user_id, pending) VALUES ($1, $2, true) ON CONFLICT DO NOTHING";
    db.run(sql, &[stream, &user]).await.map(drop)
}

/// Makes a pending manager an accepted one. False if the account is not pending.
pub async fn accept(db: &impl Db, stream: &StreamId, user: UserId) -> StoreResult<bool> {
    let sql = "UPDATE stream_managers SET pending = false WHERE stream_id = $1 AND user_id = $2 AND pending";
    Ok(db.run(sql, &[stream, &user]).await?.changed == 1)
}

/// The ids of the streams in the lists of the account `$1`: those that it owns, or has agreed to manage.
pub(super) const OWN_STREAMS: &str = "SELECT id FROM streams WHERE owner_id = $1 AND deleted_at IS NULL
    UNION SELECT stream_id FROM stream_managers WHERE user_id = $1 AND NOT pending";

pub async fn streams_of(db: &impl Db, user: UserId) -> StoreResult<Vec<StreamId>> {
    db.run(OWN_STREAMS, &[&user]).await?.all(|row| column(row, "id"))
}

/// Locks the streams that an account manages for others until the transaction ends.
pub async fn lock_managed(db: &impl Db, user: UserId) -> StoreResult<Vec<StreamId>> {
    let sql = "SELECT id FROM streams s JOIN stream_managers ON stream_id = id
               WHERE user_id = $1 AND deleted_at IS NULL ORDER BY id FOR NO KEY UPDATE OF s";
    db.run(sql, &[&user]).await?.all(|row| column(row, "id"))
}

/// Locks the streams of others for which an account has made a credential, until the transaction ends.
pub async fn lock_touched(db: &impl Db, user: UserId) -> StoreResult<Vec<StreamId>> {
    let sql = "SELECT id FROM streams WHERE owner_id <> $1 AND deleted_at IS NULL AND id IN (
                   SELECT stream_id FROM tokens WHERE made_by = $1 AND user_id IS NULL AND revoked_at IS NULL
                   UNION SELECT stream_id FROM stream_keys WHERE made_by = $1 UNION SELECT stream_id FROM outputs WHERE made_by = $1
                   UNION SELECT stream_id FROM clips WHERE made_by = $1 UNION SELECT stream_id FROM sources WHERE made_by = $1
                   UNION SELECT unnest(streams) FROM downloads WHERE made_by = $1
                   UNION SELECT stream_id FROM stream_managers WHERE user_id = $1
               ) ORDER BY id FOR NO KEY UPDATE";
    db.run(sql, &[&user]).await?.all(|row| column(row, "id"))
}

/// Changes the owner. The previous one becomes a manager, and remains the maker of their keys, restreams and programme.
pub async fn transfer(db: &impl Db, stream: &StreamId, from: UserId, to: UserId) -> StoreResult<()> {
    db.run("UPDATE streams SET owner_id = $2, updated_at = now() WHERE id = $1", &[stream, &to]).await?;
    for table in ["stream_keys", "outputs", "sources"] {
        db.run(&format!("UPDATE {table} SET made_by = $2 WHERE stream_id = $1 AND made_by IS NULL"), &[stream, &from])
            .await?;
    }
    MANAGERS.remove(db, stream, to).await?;
    MANAGERS.add(db, stream, from).await
}

/// Records who chose a restream's destination.
pub async fn set_output_maker(db: &impl Db, output: Uuid, user: UserId) -> StoreResult<()> {
    db.run("UPDATE outputs SET made_by = $2 WHERE id = $1", &[&output, &user]).await.map(drop)
}

/// Whoever turns a restream on again answers for it from then on.
pub async fn adopt_disabled_output(db: &impl Db, output: Uuid, user: UserId) -> StoreResult<()> {
    db.run("UPDATE outputs SET made_by = $2 WHERE id = $1 AND NOT enabled", &[&output, &user]).await.map(drop)
}

/// Disables the restreams whose destination an account chose.
pub async fn disable_outputs(db: &impl Db, stream: &StreamId, user: UserId) -> StoreResult<()> {
    db.run("UPDATE outputs SET enabled = false WHERE stream_id = $1 AND made_by = $2", &[stream, &user]).await.map(drop)
}
