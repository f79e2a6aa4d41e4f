//! Streams, with who publishes them now.

use super::{Db, Row, StoreResult, column};
use crate::domain::stream::Facts;
use proto::{
    StreamId, UserId,
    api::{Live, Rendition, Stream},
    stream::{Latency, Visibility},
};
use std::collections::BTreeMap;
use time::OffsetDateTime;

/// The columns of [`Facts`].
const FACTS: &str = "id, owner_id AS owner, visibility, allowed_sites, (extract(epoch FROM private_media_at) * 1000)::int8 AS private_media_ms";

/// A stream as stored, and its [`Facts::private_media_ms`]. Viewers are not stored, so `live` has 0 of them.
#[derive(Debug, Clone)]
pub struct StreamRow(pub Stream, Option<u64>);

impl StreamRow {
    pub fn facts(&self) -> Facts {
        Facts {
            id: self.0.id.clone(),
            owner: self.0.owner,
            visibility: self.0.visibility,
            private_media_ms: self.1,
            allowed_sites: self.0.allowed_sites.clone(),
        }
    }

    /// Without what only its owner and admins may know.
    pub fn for_strangers(mut self) -> Self {
        (self.0.description, self.0.metadata, self.0.allowed_sites) = (None, None, None);
        if let Some(live) = &mut self.0.live {
            (live.node, live.session, live.health) = (None, None, None);
        }
        self
    }
}

pub(super) const SELECT: &str =
    "SELECT s.id, s.title, s.visibility, s.owner_id AS owner, s.created_at, s.updated_at, s.starts_at, s.record, s.ladder, s.latency, u.display_name AS owner_name,
        s.slate, s.real_time, EXISTS (SELECT 1 FROM sources WHERE stream_id = s.id AND mode = 'on_demand') AS on_demand,
        s.allowed_sites, s.description, nullif(s.metadata, '{}') AS metadata,
        u.handle AS owner_handle, (SELECT p.id FROM pictures p WHERE p.stream_id = s.id) AS picture, c.node, c.epoch, c.protocol, c.session_id AS session,
        coalesce((SELECT started_at FROM broadcasts WHERE id = c.broadcast_id), c.since) AS since,
        (c.silent_session = c.session_id AND c.silent_since IS NOT NULL) IS TRUE AS stalled,
        (SELECT jsonb_build_object('since', time_text(ended_at), 'until', time_text(reconnect_until))
         FROM broadcasts WHERE stream_id = s.id AND interrupted LIMIT 1) AS reconnecting,
        (extract(epoch FROM s.private_media_at) * 1000)::int8 AS private_media_ms,
        h.media, h.health -> 'status' AS health, u.disabled_at IS NOT NULL AS owner_disabled,
        (SELECT jsonb_build_object('at', time_text(b.ended_at), 'reason', b.reason)
         FROM (SELECT ended_at, reason, interrupted FROM broadcasts WHERE stream_id = s.id ORDER BY started_at DESC, id DESC LIMIT 1) b
         WHERE c.epoch IS NULL AND NOT b.interrupted AND b.reason IS NOT NULL AND b.ended_at > now() - interval '5 minutes') AS ended
    FROM streams s JOIN users u ON u.id = s.owner_id
    LEFT JOIN claims c ON c.stream_id = s.id AND c.state = 'live'
    LEFT JOIN stream_health h ON h.stream_id = s.id AND h.session_id = c.session_id";

pub(super) fn stream(row: &Row) -> StoreResult<StreamRow> {
    let live = match column::<Option<u64>>(row, "epoch")? {
        Some(epoch) => Some(read!(
            row,
            Live { epoch: epoch, viewers: 0, audience: 0, stalled, node, protocol, session, since, media, health }
        )?),
        None => None,
    };
    let stream = read!(
        row,
        Stream {
            live: live,
            recordings_version: None,
            reconnecting,
            ended,
            id,
            title,
            description,
            metadata,
            allowed_sites,
            visibility,
            owner,
            owner_name,
            owner_handle,
            owner_disabled,
            created_at,
            updated_at,
            starts_at,
            picture,
            record,
            ladder,
            latency,
            slate,
            real_time,
            on_demand
        }
    );
    Ok(StreamRow(stream?, column(row, "private_media_ms")?))
}

fn facts(row: &Row) -> StoreResult<Facts> {
    read!(row, Facts { id, owner, visibility, private_media_ms, allowed_sites })
}

/// A stream that was not deleted.
pub async fn get(db: &impl Db, id: &StreamId) -> StoreResult<Option<StreamRow>> {
    db.run(&format!("{SELECT} WHERE s.id = $1 AND s.deleted_at IS NULL"), &[id]).await?.first(stream)
}

/// Those of `ids` that are private.
pub async fn private_of(db: &impl Db, ids: &[StreamId]) -> StoreResult<Vec<Facts>> {
    let sql = format!("SELECT {FACTS} FROM streams WHERE id = ANY ($1) AND visibility = 'private'");
    db.run(&sql, &[&ids]).await?.all(facts)
}

/// Streams that changed in the last 2 minutes, twice as long as a cache of them is believed, and whether each is deleted or hidden.
pub async fn changed_lately(db: &impl Db) -> StoreResult<Vec<(Facts, bool)>> {
    let sql = format!("SELECT {FACTS}, deleted_at IS NOT NULL
                   OR EXISTS (SELECT 1 FROM users u WHERE u.id = owner_id AND u.disabled_at IS NOT NULL) AS deleted FROM streams
               WHERE updated_at > now() - interval '2 minutes'");
    db.run(&sql, &[]).await?.all(|row| Ok((facts(row)?, column(row, "deleted")?)))
}

/// Streams of one owner that were not deleted.
pub async fn of_owner(db: &impl Db, owner: UserId) -> StoreResult<Vec<Facts>> {
    let sql = format!("SELECT {FACTS} FROM streams WHERE owner_id = $1 AND deleted_at IS NULL");
    db.run(&sql, &[&owner]).await?.all(facts)
}

/// Marks an owner's streams as changed, so that a refill of Redis includes them.
pub async fn touch_all(db: &impl Db, owner: UserId) -> StoreResult<Vec<Facts>> {
    let sql =
        format!("UPDATE streams SET updated_at = now() WHERE owner_id = $1 AND deleted_at IS NULL RETURNING {FACTS}");
    db.run(&sql, &[&owner]).await?.all(facts)
}

/// Locks the owner's account until the transaction ends and counts their streams, so that two requests at once cannot pass the limit.
/// `None`: the account was deleted.
pub async fn count_of(db: &impl Db, owner: UserId) -> StoreResult<Option<i64>> {
    if db.run("SELECT 1 FROM users WHERE id = $1 FOR UPDATE", &[&owner]).await?.changed == 0 {
        return Ok(None);
    }
    let sql = "SELECT count(*) AS n FROM streams WHERE owner_id = $1 AND deleted_at IS NULL";
    db.run(sql, &[&owner]).await?.first(|row| column(row, "n"))
}

/// Makes a stream; false when its id is taken.
pub async fn insert(
    db: &impl Db,
    id: &StreamId,
    owner: UserId,
    title: &str,
    visibility: Visibility,
) -> StoreResult<bool> {
    let sql = "INSERT INTO streams (id, owner_id, title, visibility) VALUES ($1, $2, $3, $4) ON CONFLICT DO NOTHING";
    Ok(db.run(sql, &[id, &owner, &title, &visibility]).await?.changed == 1)
}

/// Changes what is given; false when there is no such stream.
pub async fn update(
    db: &impl Db,
    id: &StreamId,
    title: Option<&str>,
    visibility: Option<Visibility>,
) -> StoreResult<bool> {
    let sql =
        "UPDATE streams SET title = coalesce($2, title), visibility = coalesce($3, visibility), updated_at = now()
               WHERE id = $1 AND deleted_at IS NULL";
    Ok(db.run(sql, &[id, &title, &visibility]).await?.changed == 1)
}

/// Changes what is given. An empty description removes it.
pub async fn annotate(
    db: &impl Db,
    id: &StreamId,
    description: Option<&str>,
    metadata: Option<&BTreeMap<String, String>>,
) -> StoreResult<()> {
    let sql = "UPDATE streams SET description = nullif(coalesce($2, description), ''), metadata = coalesce($3, metadata) WHERE id = $1";
    db.run(sql, &[id, &description, &metadata]).await.map(drop)
}

/// An empty list allows any site.
pub async fn set_sites(db: &impl Db, id: &StreamId, sites: Vec<String>) -> StoreResult<()> {
    db.run("UPDATE streams SET allowed_sites = nullif($2, '{}') WHERE id = $1", &[id, &sites]).await.map(drop)
}

pub async fn schedule(db: &impl Db, id: &StreamId, starts_at: Option<OffsetDateTime>) -> StoreResult<()> {
    db.run("UPDATE streams SET starts_at = $2 WHERE id = $1", &[id, &starts_at]).await.map(drop)
}

/// Sets whether its broadcasts are recorded.
pub async fn record(db: &impl Db, id: &StreamId, record: bool) -> StoreResult<()> {
    db.run("UPDATE streams SET record = $2 WHERE id = $1", &[id, &record]).await.map(drop)
}

/// `None` selects the installation's default.
pub async fn set_ladder(db: &impl Db, id: &StreamId, ladder: Option<&[Rendition]>) -> StoreResult<()> {
    db.run("UPDATE streams SET ladder = $2 WHERE id = $1", &[id, &ladder]).await.map(drop)
}

pub async fn set_slate(db: &impl Db, id: &StreamId, slate: bool) -> StoreResult<()> {
    db.run("UPDATE streams SET slate = $2 WHERE id = $1", &[id, &slate]).await.map(drop)
}

pub async fn set_real_time(db: &impl Db, id: &StreamId, real_time: bool) -> StoreResult<()> {
    db.run("UPDATE streams SET real_time = $2 WHERE id = $1", &[id, &real_time]).await.map(drop)
}

/// `None` selects the installation's default.
pub async fn set_latency(db: &impl Db, id: &StreamId, latency: Option<Latency>) -> StoreResult<()> {
    db.run("UPDATE streams SET latency = $2 WHERE id = $1", &[id, &latency]).await.map(drop)
}

/// Deletes a stream; false when it is gone already. Its row stays, for history.
pub async fn delete(db: &impl Db, id: &StreamId) -> StoreResult<bool> {
    let sql = "UPDATE streams SET deleted_at = now(), updated_at = now() WHERE id = $1 AND deleted_at IS NULL";
    Ok(db.run(sql, &[id]).await?.changed == 1)
}

/// Streams of one owner, or of all, newest first.
pub async fn list(
    db: &impl Db,
    owner: Option<UserId>,
    metadata: Option<&BTreeMap<String, String>>,
    after: Option<(OffsetDateTime, StreamId)>,
    rows_max: i64,
) -> StoreResult<Vec<StreamRow>> {
    let sql = format!(
        "{SELECT} WHERE s.deleted_at IS NULL AND ($1::uuid IS NULL OR s.owner_id = $1) AND ($5::jsonb IS NULL OR s.metadata @> $5)
           AND ($2::timestamptz IS NULL OR (s.created_at, s.id) < ($2, $3))
         ORDER BY s.created_at DESC, s.id DESC LIMIT $4"
    );
    let (at, id) = after.unzip();
    db.run(&sql, &[&owner, &at, &id, &rows_max, &metadata]).await?.all(stream)
}

/// Live public streams, latest start first.
pub async fn directory(db: &impl Db, rows_max: i64) -> StoreResult<Vec<StreamRow>> {
    let sql = format!(
        "{SELECT} WHERE c.stream_id IS NOT NULL AND s.deleted_at IS NULL AND s.visibility = 'public'
         ORDER BY c.since DESC, c.stream_id DESC LIMIT $1"
    );
    db.run(&sql, &[&rows_max]).await?.all(stream)
}
