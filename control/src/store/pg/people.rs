//! The accounts of a stream: its owner, managers, audience and blocked viewers.

use super::{Db, Row, StoreResult, column};
use proto::{StreamId, UserId, api::Person};
use time::OffsetDateTime;
use uuid::Uuid;

/// One kind of per-stream list of accounts, such as managers or blocked viewers.
#[derive(Debug, Clone, Copy)]
pub struct List {
    /// Where accounts are added and removed.
    table: &'static str,
    /// What is listed and counted.
    rows: &'static str,
}

/// Version 0.4 may add a manager who has an offer.
const ALL_MANAGERS: &str =
    "(SELECT *, false AS pending FROM stream_managers UNION ALL SELECT *, true FROM manager_offers o
    WHERE NOT EXISTS (SELECT 1 FROM stream_managers WHERE stream_id = o.stream_id AND user_id = o.user_id)) listed";

pub const MANAGERS: List = List { table: "stream_managers", rows: ALL_MANAGERS };
/// Managers who have not accepted yet. They are listed and counted with the others.
pub const OFFERS: List = List { table: "manager_offers", rows: ALL_MANAGERS };
pub const BLOCKED: List =
    List { table: "blocked_viewers", rows: "(SELECT *, false AS pending FROM blocked_viewers) listed" };

fn person(row: &Row) -> StoreResult<Person> {
    read!(row, Person { id, email, display_name, added_at, pending })
}

impl List {
    fn select(self) -> String {
        let rows = self.rows;
        format!(
            "SELECT id, email, display_name, added_at, pending FROM {rows} JOIN users ON id = user_id WHERE stream_id = $1"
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
        let sql = format!("SELECT count(*) AS n FROM {} WHERE stream_id = $1", self.rows);
        db.run(&sql, &[stream]).await?.one(|row| column(row, "n"))
    }
}

/// Makes a pending manager an accepted one. False if the account has no offer.
pub async fn accept(db: &impl Db, stream: &StreamId, user: UserId) -> StoreResult<bool> {
    let sql = "WITH offer AS (DELETE FROM manager_offers WHERE stream_id = $1 AND user_id = $2 RETURNING *),
               added AS (INSERT INTO stream_managers (stream_id, user_id, added_at) SELECT stream_id, user_id, added_at FROM offer ON CONFLICT DO NOTHING)
               SELECT 1 FROM offer";
    Ok(db.run(sql, &[stream, &user]).await?.changed == 1)
}

/// Removes a manager, accepted or not. False if the account was neither.
pub async fn remove_manager(db: &impl Db, stream: &StreamId, user: UserId) -> StoreResult<bool> {
    let was_offered = OFFERS.remove(db, stream, user).await?;
    Ok(MANAGERS.remove(db, stream, user).await? || was_offered)
}

/// The ids of the streams in the lists of the account `$1`: those that it owns, or has agreed to manage.
pub(super) const OWN_STREAMS: &str = "SELECT id FROM streams WHERE owner_id = $1 AND deleted_at IS NULL
    UNION SELECT stream_id FROM stream_managers WHERE user_id = $1";

pub async fn streams_of(db: &impl Db, user: UserId) -> StoreResult<Vec<StreamId>> {
    db.run(OWN_STREAMS, &[&user]).await?.all(|row| column(row, "id"))
}

/// Locks the streams that an account manages for others until the transaction ends.
pub async fn lock_managed(db: &impl Db, user: UserId) -> StoreResult<Vec<StreamId>> {
    let sql = format!(
        "SELECT id FROM streams s JOIN {ALL_MANAGERS} ON stream_id = id
         WHERE user_id = $1 AND deleted_at IS NULL ORDER BY id FOR NO KEY UPDATE OF s"
    );
    db.run(&sql, &[&user]).await?.all(|row| column(row, "id"))
}

/// Locks the streams of others for which an account has made a credential, until the transaction ends.
pub async fn lock_touched(db: &impl Db, user: UserId) -> StoreResult<Vec<StreamId>> {
    let sql = "SELECT id FROM streams WHERE owner_id <> $1 AND deleted_at IS NULL AND id IN (
                   SELECT stream_id FROM tokens WHERE made_by = $1 AND user_id IS NULL AND revoked_at IS NULL
                   UNION SELECT stream_id FROM stream_keys WHERE made_by = $1 UNION SELECT stream_id FROM outputs WHERE made_by = $1
                   UNION SELECT stream_id FROM clips WHERE made_by = $1 UNION SELECT stream_id FROM sources WHERE made_by = $1
                   UNION SELECT unnest(streams) FROM downloads WHERE made_by = $1
                   UNION SELECT stream_id FROM stream_managers WHERE user_id = $1 UNION SELECT stream_id FROM manager_offers WHERE user_id = $1
               ) ORDER BY id FOR NO KEY UPDATE";
    db.run(sql, &[&user]).await?.all(|row| column(row, "id"))
}

/// Streams with a valid credential whose issuer may have lost the right to it, each with that issuer.
///
/// Version 0.4 did not record who turned a restream on again, so one is left alone if somebody else has changed the stream's restreams.
pub async fn departed_issuers(db: &impl Db) -> StoreResult<Vec<(StreamId, UserId)>> {
    let sql = format!(
        "SELECT DISTINCT s.id, made_by FROM (
             SELECT stream_id, made_by, code_hash IS NOT NULL AS is_link FROM tokens WHERE user_id IS NULL AND revoked_at IS NULL AND expires_at > now()
             UNION SELECT stream_id, made_by, false FROM stream_keys WHERE coalesce(expires_at > now(), true)
             UNION SELECT stream_id, made_by, false FROM clips
             UNION SELECT stream_id, made_by, false FROM sources WHERE consented <> '{{}}'
             UNION SELECT stream_id, made_by, false FROM outputs o WHERE enabled AND NOT EXISTS (
                 SELECT 1 FROM audit_log WHERE target = 'stream/' || o.stream_id AND action = 'stream.update_output'
                   AND actor <> o.made_by AND detail -> 'enabled' = 'true')
         ) made JOIN streams s ON s.id = stream_id LEFT JOIN users a ON a.id = made_by
         WHERE s.deleted_at IS NULL AND made_by <> s.owner_id AND CASE WHEN a.id IS NULL OR a.disabled_at IS NOT NULL THEN NOT is_link
             ELSE a.role <> 'admin' AND NOT EXISTS (SELECT 1 FROM {ALL_MANAGERS} WHERE listed.stream_id = s.id AND user_id = a.id) END"
    );
    db.run(&sql, &[]).await?.all(|row| Ok((column(row, "id")?, column(row, "made_by")?)))
}

/// Changes the owner. The previous one becomes a manager, and remains the maker of their keys, restreams and programme.
pub async fn transfer(db: &impl Db, stream: &StreamId, from: UserId, to: UserId) -> StoreResult<()> {
    db.run("UPDATE streams SET owner_id = $2, updated_at = now() WHERE id = $1", &[stream, &to]).await?;
    for table in ["stream_keys", "outputs", "sources"] {
        db.run(&format!("UPDATE {table} SET made_by = $2 WHERE stream_id = $1 AND made_by IS NULL"), &[stream, &from])
            .await?;
    }
    remove_manager(db, stream, to).await?;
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
