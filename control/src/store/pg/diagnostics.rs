//! Counts of pending and failing background work.

use super::{Pg, StoreResult};
use proto::api::{RestreamCounts, WebhookCounts};

/// The webhooks of accounts are left out: the operator cannot repair their receivers.
pub async fn webhooks(pg: &Pg) -> StoreResult<WebhookCounts> {
    let sql = "WITH own AS (SELECT id, enabled FROM webhooks WHERE owner_id IS NULL)
               SELECT (SELECT count(*) FROM own) AS total, (SELECT count(*) FROM own WHERE NOT enabled) AS disabled,
                      count(DISTINCT w.id) FILTER (WHERE d.error IS NOT NULL) AS failing, count(*) AS pending,
                      greatest(0, extract(epoch FROM now() - min(d.since)))::int8 AS oldest_pending_seconds
               FROM deliveries d JOIN own w ON w.id = d.webhook_id WHERE w.enabled AND d.state = 'pending'";
    pg.report(sql, &[])
        .await?
        .one(|row| read!(row, WebhookCounts { total, disabled, failing, pending, oldest_pending_seconds }))
}

pub async fn restreams(pg: &Pg) -> StoreResult<RestreamCounts> {
    let sql = "SELECT count(*) AS total, count(*) FILTER (WHERE state = 'failed' AND lease_until > now()) AS failing
               FROM outputs WHERE enabled";
    pg.report(sql, &[]).await?.one(|row| read!(row, RestreamCounts { total, failing }))
}
