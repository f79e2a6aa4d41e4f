//! Restream outputs. Edges lease them while their streams are live, as with recordings.

use super::{Column, Db, Row, StoreResult, access, column};
use proto::{
    EdgeId, StreamId,
    access::{CredentialKind, Who},
    api::{Output, OutputState},
    internal::OutputReport,
};
use uuid::Uuid;

const COLUMNS: &str = "id, name, url, enabled, latency_ms, created_at, kbps, error,
    CASE WHEN enabled AND lease_until > now() THEN state ELSE 'off' END AS state";

fn output(row: &Row) -> StoreResult<Output> {
    let state = column(row, "state")?;
    let kbps = if state == OutputState::Off { 0 } else { column(row, "kbps")? };
    let error = if state == OutputState::Failed { column(row, "error")? } else { None };
    read!(
        row,
        Output {
            state: state,
            kbps: kbps,
            error: error,
            warnings: Vec::new(),
            id,
            name,
            url,
            enabled,
            latency_ms,
            created_at
        }
    )
}

/// A stream's outputs, oldest first.
pub async fn list(db: &impl Db, stream: &StreamId) -> StoreResult<Vec<Output>> {
    let sql = format!("SELECT {COLUMNS} FROM outputs WHERE stream_id = $1 ORDER BY created_at, id");
    db.run(&sql, &[stream]).await?.all(output)
}

/// Adds an output. `None` if the stream already has `max`. The caller's lock on the stream serializes concurrent
/// requests.
pub async fn insert(
    db: &impl Db,
    (id, stream): (Uuid, &StreamId),
    (name, url): (&str, &str),
    stream_key: &[u8],
    max: i64,
) -> StoreResult<Option<Output>> {
    let sql = format!(
        "INSERT INTO outputs (id, stream_id, name, url, stream_key) SELECT $1, $2, $3, $4, $5
         WHERE (SELECT count(*) FROM outputs WHERE stream_id = $2) < $6 RETURNING {COLUMNS}"
    );
    db.run(&sql, &[&id, stream, &name, &url, &stream_key, &max]).await?.first(output)
}

/// Reads an output's destination, and locks it until the transaction ends.
pub async fn lock(db: &impl Db, stream: &StreamId, id: Uuid) -> StoreResult<Option<Leased>> {
    let sql = "SELECT id, stream_id AS stream, url, stream_key, latency_ms FROM outputs WHERE stream_id = $1 AND id = $2 FOR UPDATE";
    db.run(sql, &[stream, &id]).await?.first(|row| read!(row, Leased { id, stream, url, stream_key, latency_ms }))
}

/// Sets the destination, and clears the state reported for the old one.
pub async fn redirect(db: &impl Db, id: Uuid, url: &str, stream_key: &[u8]) -> StoreResult<()> {
    let sql =
        "UPDATE outputs SET url = $2, stream_key = $3, state = 'connecting', error = NULL, kbps = 0 WHERE id = $1";
    db.run(sql, &[&id, &url, &stream_key]).await.map(drop)
}

pub async fn update(
    db: &impl Db,
    id: Uuid,
    name: Option<&str>,
    enabled: Option<bool>,
    latency_ms: Option<u32>,
) -> StoreResult<Output> {
    let sql = format!(
        "UPDATE outputs SET name = coalesce($2, name), enabled = coalesce($3, enabled), latency_ms = coalesce($4, latency_ms)
         WHERE id = $1 RETURNING {COLUMNS}"
    );
    db.run(&sql, &[&id, &name, &enabled, &latency_ms]).await?.one(output)
}

pub async fn disable_all(db: &impl Db, stream: &StreamId) -> StoreResult<()> {
    db.run("UPDATE outputs SET enabled = false WHERE stream_id = $1", &[stream]).await.map(drop)
}

/// Deletes an output, and returns its name if it existed.
pub async fn delete(db: &impl Db, stream: &StreamId, id: Uuid) -> StoreResult<Option<String>> {
    let sql = "DELETE FROM outputs WHERE stream_id = $1 AND id = $2 RETURNING name";
    db.run(sql, &[stream, &id]).await?.first(|row| column(row, "name"))
}

/// An error stays stored while the edge reconnects, so that a restream that keeps failing is one lasting problem.
pub async fn report(db: &impl Db, edge: &EdgeId, report: &OutputReport) -> StoreResult<()> {
    let state = match report.state {
        OutputState::Live => "live",
        OutputState::Failed => "failed",
        OutputState::Off | OutputState::Connecting => "connecting",
    };
    let sql = "UPDATE outputs SET state = $3, kbps = $4, error = CASE WHEN $3 = 'connecting' THEN error ELSE $5 END
               WHERE id = $1 AND edge = $2";
    db.run(sql, &[&report.id, edge, &state, &report.kbps, &report.error]).await.map(drop)
}

/// An output leased to an edge, with its key still sealed.
#[derive(Debug)]
pub struct Leased {
    pub id: Uuid,
    pub stream: StreamId,
    pub url: String,
    pub stream_key: Vec<u8>,
    pub latency_ms: Option<u32>,
}

/// The outputs that an edge holds and may restream now, each with its [`proto::internal::OutputWork::not_before_ms`].
pub async fn of_edge(db: &impl Db, edge: &EdgeId) -> StoreResult<Vec<(Leased, u64)>> {
    let sql = concat!(
        "SELECT o.*, o.stream_id AS stream, ",
        access::period_columns!(),
        " FROM outputs o JOIN streams s ON s.id = o.stream_id WHERE o.edge = $1 ORDER BY o.created_at"
    );
    let allowed = |row: &Row| {
        let who = Who::unrevoked(CredentialKind::Restream);
        let Ok(not_before_ms) = access::periods(row)?.live_from_ms(who, kit::clock::unix_ms()) else { return Ok(None) };
        Ok(Some((read!(row, Leased { id, stream, url, stream_key, latency_ms })?, not_before_ms)))
    };
    Ok(db.run(sql, &[edge]).await?.all(allowed)?.into_iter().flatten().collect())
}

/// Lets any other edge take an edge's outputs at once.
pub async fn release(db: &impl Db, edge: &EdgeId) -> StoreResult<()> {
    db.run("UPDATE outputs SET edge = NULL, lease_until = NULL WHERE edge = $1", &[edge]).await.map(drop)
}

/// The states that [`COLUMNS`] names.
impl Column for OutputState {
    type Raw<'a> = &'a str;
    fn read(raw: &str) -> Option<Self> {
        match raw {
            "off" => Some(Self::Off),
            "connecting" => Some(Self::Connecting),
            "live" => Some(Self::Live),
            "failed" => Some(Self::Failed),
            _ => None,
        }
    }
}
