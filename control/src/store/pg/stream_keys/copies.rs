//! Reads the streams' keys and rules, as their copies in Redis hold them.

use crate::{
    domain::stream::Facts,
    store::pg::{Db as _, Pg, Row, StoreError, StoreResult, access, account_limits, column},
};
use proto::{StreamId, internal::StreamCopy};
use std::collections::HashMap;

/// The limit on keys per copy. Only replaced keys that are still in their overlap can exceed it.
const KEYS_MAX: i64 = 200;

/// The streams that were not deleted.
pub async fn ids(pg: &Pg) -> StoreResult<Vec<StreamId>> {
    pg.run("SELECT id FROM streams WHERE deleted_at IS NULL", &[]).await?.all(|row| column(row, "id"))
}

/// Leaves out deleted streams, and those of disabled owners.
pub async fn of(pg: &Pg, streams: &[StreamId]) -> StoreResult<HashMap<StreamId, StreamCopy>> {
    let sql = concat!(
        "SELECT s.id, s.owner_id AS owner, s.allowed_sites, ",
        account_limits::limit_columns!(),
        access::period_columns!(),
        ", (SELECT id FROM srt_passphrases WHERE stream_id = s.id) AS srt_passphrase,
           (SELECT coalesce(json_object_agg(hash, floor(extract(epoch FROM expires_at))::int8), '{}')::text FROM (
               SELECT hash, expires_at FROM stream_keys WHERE stream_id = s.id AND (expires_at IS NULL OR expires_at > now())
               ORDER BY expires_at DESC, hash LIMIT $2) k) AS keys
         FROM streams s JOIN users u ON u.id = s.owner_id
         WHERE s.id = ANY ($1) AND s.deleted_at IS NULL AND u.disabled_at IS NULL"
    );
    Ok(pg.urgent(sql, &[&streams, &KEYS_MAX]).await?.all(copy)?.into_iter().collect())
}

fn copy(row: &Row) -> StoreResult<(StreamId, StreamCopy)> {
    let facts: StoreResult<Facts> = read!(
        row,
        Facts { periods: access::periods(row)?, limits: account_limits::limits(row)?, id, owner, allowed_sites }
    );
    let facts = facts?;
    let keys =
        serde_json::from_str(&column::<String>(row, "keys")?).map_err(|error| StoreError::Refused(error.into()))?;
    let copy = StreamCopy { access: facts.for_edges(), keys, srt_passphrase: column(row, "srt_passphrase")? };
    Ok((facts.id, copy))
}
