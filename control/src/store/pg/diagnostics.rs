//! Counts of pending and failing background work.

use super::{Pg, StoreResult, column};
use proto::api::{RestreamCounts, WebhookCounts};
use std::net::IpAddr;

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

/// The only address of the last day's sign-ins, if at least `accounts_min` accounts used it.
pub async fn shared_address(pg: &Pg, accounts_min: i64) -> StoreResult<Option<IpAddr>> {
    let sql = "SELECT min(ip) AS ip FROM refresh_families WHERE ip IS NOT NULL AND used_at > now() - interval '1 day'
               HAVING count(DISTINCT ip) = 1 AND count(DISTINCT user_id) >= $1";
    pg.report(sql, &[&accounts_min]).await?.first(|row| column(row, "ip"))
}
