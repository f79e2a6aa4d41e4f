//! Connections that SRS still has to be told to drop. A row is written before the refusal that it follows from is answered.

use super::{Pg, Row, StoreResult};
use cluster::{
    claims::ports::{DueKick, KickQueue},
    connection::ConnectionId,
};
use proto::{NodeId, ServiceId};
use std::time::Duration;

/// Tries of one control node before another may take a kick over, in seconds: longer than a try takes.
const LEASE_SECONDS: i64 = 5;
/// After this long a kick is given up, in seconds: SRS forgets a WebRTC session without media after 35 s by itself.
const GIVE_UP_SECONDS: i64 = 600;

impl KickQueue for Pg {
    async fn enqueue_kicks(&self, clients: &[ConnectionId], reason: &str, delay: Duration) -> StoreResult<()> {
        let column = |text: fn(&ConnectionId) -> &str| clients.iter().map(text).collect::<Vec<_>>();
        let (nodes, services) = (column(|of| of.node.as_str()), column(|of| of.service.as_str()));
        let (ids, delay_ms) = (column(|of| of.client.as_str()), i64::try_from(delay.as_millis()).unwrap_or(i64::MAX));
        let sql = "INSERT INTO owed_kicks (node, service, client_id, reason, next_at)
                   SELECT n, s, c, $4, now() + make_interval(secs => $5 / 1000.0) FROM unnest($1, $2, $3) AS u (n, s, c)
                   ON CONFLICT (node, service, client_id) DO NOTHING";
        self.urgent(sql, &[&nodes, &services, &ids, &reason, &delay_ms]).await.map(drop)
    }

    /// Takes them for [`LEASE_SECONDS`], so that no two control nodes try one at once.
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

    async fn remove_kicks_of_other_runs(&self, node: &NodeId, service: &ServiceId) -> StoreResult<()> {
        self.urgent("DELETE FROM owed_kicks WHERE node = $1 AND service <> $2", &[node, service]).await.map(drop)
    }
}

fn connection(row: &Row) -> StoreResult<ConnectionId> {
    read!(row, ConnectionId { node, service, client })
}

/// Gives up what is too old; whom.
pub async fn give_up(pg: &Pg) -> StoreResult<Vec<ConnectionId>> {
    let sql = "DELETE FROM owed_kicks WHERE created_at < now() - make_interval(secs => $1)
               RETURNING node, service, client_id AS client";
    pg.urgent(sql, &[&GIVE_UP_SECONDS]).await?.all(connection)
}
