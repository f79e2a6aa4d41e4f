//! Pending kicks: connections that SRS must still be told to close. A kick is stored before the rejection that causes it is sent.

use super::{Pg, Row, StoreResult};
use cluster::{
    claims::ports::{DueKick, KickQueue},
    connection::ConnectionId,
};
use proto::{NodeId, ServiceId};
use std::time::Duration;

/// Seconds before another control-api may take over a kick. This is longer than an attempt can take.
const LEASE_SECONDS: i64 = 5;
/// Seconds after which a kick expires. SRS itself drops a WebRTC session after 35 s without media.
const GIVE_UP_SECONDS: i64 = 600;

impl KickQueue for Pg {
    async fn enqueue_kicks(&self, clients: &[ConnectionId], reason: &str, delay: Duration) -> StoreResult<()> {
        let column = |text: fn(&ConnectionId) -> &str| clients.iter().map(text).collect::<Vec<_>>();
        let nodes = column(|of| of.node.as_str());
        let services = column(|of| of.service.as_str());
        let ids = column(|of| of.client.as_str());
        let delay_ms = i64::try_from(delay.as_millis()).unwrap_or(i64::MAX);
        let sql = "INSERT INTO owed_kicks (node, service, client_id, reason, next_at)
                   SELECT n, s, c, $4, now() + make_interval(secs => $5 / 1000.0) FROM unnest($1, $2, $3) AS u (n, s, c)
                   ON CONFLICT (node, service, client_id) DO NOTHING";
        self.urgent(sql, &[&nodes, &services, &ids, &reason, &delay_ms]).await.map(drop)
    }

    /// Leases them for [`LEASE_SECONDS`], so that only one control-api attempts each.
    async fn due_kicks(&self, max: u8, unreachable: &[NodeId]) -> StoreResult<Vec<DueKick>> {
        let sql = "UPDATE owed_kicks SET next_at = now() + make_interval(secs => $2), tries = tries + 1
                   WHERE id IN (SELECT id FROM owed_kicks WHERE next_at <= now() AND node <> ALL ($3) ORDER BY next_at LIMIT $1 FOR UPDATE SKIP LOCKED)
                   RETURNING id, node, service, client_id AS client";
        let due = self.urgent(sql, &[&i64::from(max), &LEASE_SECONDS, &unreachable]).await?;
        due.all(|row| read!(row, DueKick { id, client: connection(row)? }))
    }

    async fn remove_kicks(&self, ids: &[i64]) -> StoreResult<()> {
        self.urgent("DELETE FROM owed_kicks WHERE id = ANY ($1)", &[&ids]).await.map(drop)
    }

    async fn remove_kick(&self, client: &ConnectionId) -> StoreResult<()> {
        let sql = "DELETE FROM owed_kicks WHERE node = $1 AND service = $2 AND client_id = $3";
        self.urgent(sql, &[&client.node, &client.service, &client.client]).await.map(drop)
    }

    async fn remove_kicks_of_other_instances(&self, node: &NodeId, service: &ServiceId) -> StoreResult<()> {
        self.urgent("DELETE FROM owed_kicks WHERE node = $1 AND service <> $2", &[node, service]).await.map(drop)
    }
}

fn connection(row: &Row) -> StoreResult<ConnectionId> {
    read!(row, ConnectionId { node, service, client })
}

/// Deletes expired kicks, and returns their connections.
pub async fn give_up(pg: &Pg) -> StoreResult<Vec<ConnectionId>> {
    let sql = "DELETE FROM owed_kicks WHERE created_at < now() - make_interval(secs => $1)
               RETURNING node, service, client_id AS client";
    pg.urgent(sql, &[&GIVE_UP_SECONDS]).await?.all(connection)
}
