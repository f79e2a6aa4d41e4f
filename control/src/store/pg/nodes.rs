//! The SQL for enrolled media nodes and their cordons.
//!
//! `monitor::enrolment` and `monitor::drain` call it when an administrator adds, changes, drains or removes a node.

use super::{Db, Param, Row, StoreResult, column};
use cluster::nodes::enrolment::{Enrolment, NodeSecrets};
use proto::{
    NodeId,
    node::{NodeAddresses, NodeLimits},
};
use std::collections::BTreeSet;
use time::{Duration, OffsetDateTime};

const COLUMNS: &str =
    "id, api, http, rtmp, srt, rtc, public, weight, zone, region, streams_max AS streams, clients_max AS clients,
    bandwidth_kbps_max AS bandwidth_kbps, secret_hash, secret_previous_hash, secret_previous_until, cordoned_at, drain_deadline, created_at";

fn enrolment(row: &Row) -> StoreResult<Enrolment> {
    let at = match column::<Option<String>>(row, "api")? {
        None => None,
        Some(_) => Some(read!(row, NodeAddresses { api, http, rtmp, srt, rtc })?),
    };
    let previous: Option<String> = column(row, "secret_previous_hash")?;
    let secrets = NodeSecrets {
        current: column(row, "secret_hash")?,
        previous: previous.zip(column::<Option<OffsetDateTime>>(row, "secret_previous_until")?),
    };
    let limits = read!(row, NodeLimits { streams, clients, bandwidth_kbps })?;
    read!(
        row,
        Enrolment {
            at: at,
            limits: limits,
            secrets: secrets,
            id,
            public,
            weight,
            zone,
            region,
            cordoned_at,
            drain_deadline,
            created_at
        }
    )
}

/// All nodes, ordered by id.
pub async fn all(db: &impl Db) -> StoreResult<Vec<Enrolment>> {
    db.run(&format!("SELECT {COLUMNS} FROM nodes ORDER BY id"), &[]).await?.all(enrolment)
}

/// Reads a node, and locks it until the transaction ends.
pub async fn lock(db: &impl Db, id: &NodeId) -> StoreResult<Option<Enrolment>> {
    db.run(&format!("SELECT {COLUMNS} FROM nodes WHERE id = $1 FOR UPDATE"), &[id]).await?.first(enrolment)
}

pub async fn count(db: &impl Db) -> StoreResult<i64> {
    db.run("SELECT count(*) AS n FROM nodes", &[]).await?.one(|row| column(row, "n"))
}

/// Enrols a node, or rotates its secret with an overlap if that differs. Other columns are unchanged.
///
/// Returns true if it was enrolled, false if its secret was rotated, and `None` if nothing changed.
pub async fn bootstrap(db: &impl Db, id: &NodeId, hash: &str, overlap: Duration) -> StoreResult<Option<bool>> {
    let sql = "INSERT INTO nodes (id, secret_hash) VALUES ($1, $2)
               ON CONFLICT (id) DO UPDATE SET secret_hash = excluded.secret_hash, secret_previous_hash = nodes.secret_hash,
                   secret_previous_until = now() + $3 * interval '1 second'
               WHERE nodes.secret_hash <> excluded.secret_hash
               RETURNING xmax = 0 AS enrolled";
    let answer = db.run(sql, &[id, &hash, &overlap.whole_seconds()]).await?;
    answer.first(|row| column(row, "enrolled"))
}

/// Adds a node; false if the id is taken. The previous secret, cordon and enrolment time get their column defaults.
pub async fn insert(db: &impl Db, node: &Enrolment) -> StoreResult<bool> {
    let sql = "INSERT INTO nodes (id, api, http, rtmp, srt, rtc, public, weight, zone, streams_max, clients_max, bandwidth_kbps_max,
                   region, secret_hash)
               VALUES ($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $12, $13, $14) ON CONFLICT (id) DO NOTHING";
    write(db, sql, node, Some(&node.secrets.current)).await
}

/// Updates a node's addresses, weight, zone, region and limits. False if it does not exist.
pub async fn update(db: &impl Db, node: &Enrolment) -> StoreResult<bool> {
    let sql =
        "UPDATE nodes SET api = $2, http = $3, rtmp = $4, srt = $5, rtc = $6, public = $7, weight = $8, zone = $9,
                   streams_max = $10, clients_max = $11, bandwidth_kbps_max = $12, region = $13 WHERE id = $1";
    write(db, sql, node, None).await
}

async fn write(db: &impl Db, sql: &str, node: &Enrolment, secret: Option<&String>) -> StoreResult<bool> {
    let Enrolment { id, at, public, weight, zone, region, limits, .. } = node;
    let api = at.as_ref().map(|at| &at.api);
    let NodeAddresses { http, rtmp, srt, rtc, .. } = &at.clone().unwrap_or_default();
    let NodeLimits { streams, clients, bandwidth_kbps } = limits;
    let mut params: Vec<&dyn Param> =
        vec![id, &api, http, rtmp, srt, rtc, public, weight, zone, streams, clients, bandwidth_kbps, region];
    params.extend(secret.map(|secret| secret as &dyn Param));
    Ok(db.run(sql, &params).await?.changed == 1)
}

/// Replaces a node's secret. The old one stays valid for the overlap, which may be zero. Returns its expiry, or `None` if the node does not
/// exist.
pub async fn rotate(db: &impl Db, id: &NodeId, hash: &str, overlap: Duration) -> StoreResult<Option<OffsetDateTime>> {
    let sql = "UPDATE nodes SET secret_hash = $2, secret_previous_hash = secret_hash,
                   secret_previous_until = now() + $3 * interval '1 second' WHERE id = $1
               RETURNING secret_previous_until";
    let answer = db.run(sql, &[id, &hash, &overlap.whole_seconds()]).await?;
    answer.first(|row| column(row, "secret_previous_until"))
}

/// Serializes cordons until the transaction ends, and returns the cordoned nodes.
///
/// The membership lags behind, so two concurrent requests would each assume that the other's node stays available.
pub async fn lock_cordons(db: &impl Db) -> StoreResult<BTreeSet<NodeId>> {
    db.run("SELECT pg_advisory_xact_lock(1801748582)", &[]).await?;
    let cordoned = db.run("SELECT id FROM nodes WHERE cordoned_at IS NOT NULL", &[]).await?;
    Ok(cordoned.all(|row| column(row, "id"))?.into_iter().collect())
}

/// Cordons a node. With a deadline, the sessions that remain then are kicked. False if it does not exist.
pub async fn cordon(db: &impl Db, id: &NodeId, deadline: Option<OffsetDateTime>) -> StoreResult<bool> {
    let sql = "UPDATE nodes SET cordoned_at = coalesce(cordoned_at, now()), drain_deadline = $2 WHERE id = $1";
    Ok(db.run(sql, &[id, &deadline]).await?.changed == 1)
}

/// Removes a cordon. False if the node does not exist.
pub async fn uncordon(db: &impl Db, id: &NodeId) -> StoreResult<bool> {
    let sql = "UPDATE nodes SET cordoned_at = NULL, drain_deadline = NULL WHERE id = $1";
    Ok(db.run(sql, &[id]).await?.changed == 1)
}

/// Removes a node. False if it does not exist.
pub async fn delete(db: &impl Db, id: &NodeId) -> StoreResult<bool> {
    Ok(db.run("DELETE FROM nodes WHERE id = $1", &[id]).await?.changed == 1)
}
