//! Publisher claims. Each change is one statement that applies a rule of [`cluster::claims::rules`] under the row's lock.
//!
//! A statement returns its effect *and* the previous row, so that the rule can explain why nothing changed. Epochs never decrease.

/// The start of a statement that gives stream $1 to a publisher. It excludes deleted streams and those of disabled owners.
macro_rules! wanted {
    () => {
        "
WITH wanted AS (
    SELECT s.id, s.owner_id FROM streams s JOIN users u ON u.id = s.owner_id
    WHERE s.id = $1 AND s.deleted_at IS NULL AND u.disabled_at IS NULL
)"
    };
}

/// A claim `b` as [`claim`] and [`held`] read it.
macro_rules! columns {
    () => {
        " b.epoch, b.state, b.session_id AS session, b.node, b.service, b.client_id AS client, b.edge, b.protocol, b.client_ip AS ip,
       b.credential_kind, b.credential, b.broadcast_id AS broadcast, (extract(epoch FROM b.reserved_until) * 1000)::int8 AS until_ms,
       (extract(epoch FROM b.since) * 1000)::int8 AS since_ms,
       (b.backup_session = b.session_id) IS TRUE AS backup, (b.ending_epoch = b.epoch) IS TRUE AS ending,
       CASE WHEN b.silent_session = b.session_id THEN abs(extract(epoch FROM now() - b.silent_since) * 1000)::int8 END AS silent_ms"
    };
}

/// What is left of a broadcast's reconnect window.
macro_rules! reconnect_ms {
    () => {
        " greatest(extract(epoch FROM reconnect_until - now()) * 1000, 0)::int4 AS reconnect_ms"
    };
}

/// The result of a statement that may evict a publisher. A hook may have ended that publisher's broadcast concurrently.
macro_rules! eviction {
    ($window:literal) => {
        concat!(
            " EXISTS (SELECT 1 FROM put_out) AS evicted, EXISTS (SELECT 1 FROM owed) AS owns_kick, coalesce((SELECT",
            reconnect_ms!(),
            " FROM ended), ",
            $window,
            ") AS reconnect_ms,"
        )
    };
}

/// The end of a statement that starts with `wanted!`. It returns the claim as it was before, and always exactly one
/// row.
macro_rules! before {
    () => {
        concat!(
            columns!(),
            ", $1 AS stream FROM (SELECT 1) AS always
LEFT JOIN wanted w ON true LEFT JOIN taken t ON true LEFT JOIN before b ON true"
        )
    };
}

mod encoders;
mod rows;
mod sql;

pub use encoders::standby_stream;

use super::{Db as _, Param, Pg, StoreResult, column, refusal};
use cluster::{
    claims::{
        placement::LoadBound,
        ports::ClaimStore,
        records::{ClaimResult, Confirmed, Ended, Fence, LiveClaim, Publish, Publisher, StreamWithClaim, Which},
    },
    connection::ConnectionId,
};
use proto::{
    BroadcastId, ClientId, NodeId, SessionId, StreamId, UserId,
    internal::{RESERVATION_SECONDS, UNKNOWN_EPOCH},
    session::EndReason,
};
use rows::{asked, claim, credential_columns, ended, held};
use std::collections::BTreeMap;

/// The SQLSTATE that `claims_room` raises (migration 5).
const OVER_BOUND: &str = "KS001";

impl ClaimStore for Pg {
    /// Capacity is checked under the node's load lock, so the bound holds across all control-apis.
    async fn reserve(
        &self,
        by: &Publisher<'_>,
        fence: Option<Fence>,
        room: Option<&LoadBound>,
    ) -> StoreResult<Option<ClaimResult>> {
        let asked = take(self, by, None, fence, room).await;
        if asked.as_ref().err().and_then(refusal).is_some_and(|refusal| refusal.code().code() == OVER_BOUND) {
            return Ok(None);
        }
        asked.map(Some)
    }

    async fn take_live(
        &self,
        by: &Publisher<'_>,
        client: &ClientId,
        broadcast: BroadcastId,
        fence: Option<Fence>,
    ) -> StoreResult<ClaimResult> {
        take(self, by, Some((client, broadcast)), fence, None).await
    }

    async fn confirm(
        &self,
        stream: &StreamId,
        session: SessionId,
        epoch: u64,
        from: &ConnectionId,
        broadcast: BroadcastId,
        late: bool,
    ) -> StoreResult<Confirmed> {
        let ConnectionId { node, service, client } = from;
        let params: [&dyn Param; 8] = [stream, &session, node, service, client, &epoch, &broadcast, &late];
        self.urgent(sql::CONFIRM, &params).await?.one(|row| {
            let epoch = column(row, "taken_epoch")?;
            let broadcast = column(row, "taken_broadcast")?;
            read!(row, Confirmed { epoch: epoch, broadcast: broadcast, claim: claim(row)?, owner, now_ms })
        })
    }

    async fn replay(&self, it: &Publish<'_>, fence: Option<Fence>) -> StoreResult<ClaimResult> {
        let (kind, credential) = credential_columns(it.credential);
        let ConnectionId { node, service, client } = it.from;
        let fenced = fence.map(|fence| fence.epoch);
        let params: [&dyn Param; 16] = [
            it.stream,
            &it.session,
            node,
            service,
            client,
            &it.edge,
            &it.protocol,
            &it.ip,
            &kind,
            &credential,
            &it.broadcast,
            &it.epoch,
            &it.at_ms,
            &fenced,
            &it.late,
            &self.reconnect_ms,
        ];
        // No edge may see the recording before it has its bounds.
        let replay = async {
            let transaction = self.begin().await?;
            let result = transaction.run(sql::REPLAY, &params).await?.one(asked)?;
            super::recordings::backdate(&transaction, it.stream, it.at_ms).await?;
            transaction.commit().await?;
            Ok(result)
        };
        // The journal keeps a hook only if the store is unavailable.
        match tokio::time::timeout(super::URGENT_TIMEOUT, replay).await {
            Ok(Err(error)) if super::is_conflict(&error) => Err(super::StoreError::Unavailable(error.into())),
            Ok(result) => result,
            Err(elapsed) => Err(super::StoreError::Unavailable(elapsed.into())),
        }
    }

    /// If SRS does not know of the end yet (it was requested, or is a kick, revocation or move), the same statement queues a kick.
    async fn end(&self, which: Which<'_>, reason: EndReason) -> StoreResult<Vec<Ended>> {
        let owe = matches!(reason, EndReason::Kicked | EndReason::Revoked | EndReason::StreamMoved)
            || matches!(which, Which::Session(_));
        let forget = !matches!(which, Which::Connection(..));
        let mut stream = None;
        let mut session = None;
        let mut node = None;
        let mut service = None;
        let mut client = None;
        let mut credential = None;
        let mut other_run = None;
        match which {
            Which::Connection(from, _) | Which::Client(from) => {
                node = Some(&from.node);
                service = Some(&from.service);
                client = Some(&from.client);
                if let Which::Connection(_, of) = which {
                    stream = of;
                }
            }
            Which::Session(id) => session = Some(id),
            Which::Stream(id) => stream = Some(id),
            Which::Credential(by) => credential = Some(credential_columns(by)),
            Which::Node(id, run) => {
                node = Some(id);
                other_run = run;
            }
            Which::Run(id, run) => {
                node = Some(id);
                service = Some(run);
            }
        }
        let (kind, credential) = credential.unzip();
        let params: [&dyn Param; 12] = [
            &reason,
            &forget,
            &stream,
            &session,
            &node,
            &service,
            &client,
            &kind,
            &credential,
            &other_run,
            &owe,
            &self.reconnect_ms,
        ];
        self.urgent(sql::END, &params).await?.all(ended)
    }

    async fn end_late(&self, from: &ConnectionId, stream: Option<&StreamId>, at_ms: u64) -> StoreResult<Vec<Ended>> {
        let params: [&dyn Param; 6] = [&stream, &from.node, &from.service, &from.client, &at_ms, &self.reconnect_ms];
        self.urgent(sql::REPLAY_END, &params).await?.all(ended)
    }

    async fn live(&self, node: Option<&NodeId>) -> StoreResult<Vec<LiveClaim>> {
        let sql = concat!(
            "SELECT s.owner_id AS owner, b.stream_id AS stream,",
            columns!(),
            " FROM claims b JOIN streams s ON s.id = b.stream_id WHERE b.state = 'live' AND ($1::text IS NULL OR b.node = $1)"
        );
        Ok(self.urgent(sql, &[&node]).await?.all(held)?.into_iter().flatten().collect())
    }

    async fn of_stream(&self, stream: &StreamId) -> StoreResult<Option<StreamWithClaim>> {
        let sql = concat!(
            "SELECT s.owner_id AS owner, s.id AS stream, s.allowed_sites, ",
            super::account_limits::limit_columns!(),
            super::access::period_columns!(),
            ",",
            columns!(),
            " FROM streams s JOIN users u ON u.id = s.owner_id LEFT JOIN claims b ON b.stream_id = s.id
              WHERE s.id = $1 AND s.deleted_at IS NULL AND u.disabled_at IS NULL"
        );
        self.urgent(sql, &[stream]).await?.first(|row| {
            read!(
                row,
                StreamWithClaim {
                    owner,
                    allowed_sites,
                    limits: super::account_limits::limits(row)?,
                    periods: super::access::periods(row)?,
                    live: held(row)?
                }
            )
        })
    }

    async fn streams_by_node(&self) -> StoreResult<BTreeMap<NodeId, u32>> {
        let sql = "SELECT node, streams::int4 AS streams FROM node_loads WHERE streams > 0";
        let counts = self.urgent(sql, &[]).await?.all(|row| Ok((column(row, "node")?, column(row, "streams")?)))?;
        Ok(counts.into_iter().collect())
    }
}

/// With a `fence`, evicts exactly that holder: the same statement queues its kick and ends its broadcast.
async fn take(
    pg: &Pg,
    by: &Publisher<'_>,
    live: Option<(&ClientId, BroadcastId)>,
    fence: Option<Fence>,
    room: Option<&LoadBound>,
) -> StoreResult<ClaimResult> {
    let (kind, credential) = credential_columns(by.credential);
    let (client, broadcast) = live.unzip();
    let epoch = fence.map(|fence| fence.epoch);
    // The holder was not taken over, and did not end the stream itself.
    let lost = |reason| if reason == EndReason::ClientLeft { EndReason::ConnectionLost } else { reason };
    let reason = fence.map(|fence| lost(fence.reason));
    let state = fence.map(|fence| if fence.live { "live" } else { "reserved" });
    let among = room.map(|room| &*room.among);
    let percent = u64::from(placement::BOUND_PERCENT);
    let (weight, weights) = room.map(|room| (u64::from(room.weight), u64::from(room.weights))).unzip();
    let most = room.and_then(|room| room.limit).map(u64::from);
    let params: [&dyn Param; 22] = [
        by.stream,
        &by.session,
        by.node,
        by.service,
        &client,
        &by.edge,
        &by.protocol,
        &by.ip,
        &kind,
        &credential,
        &broadcast,
        &RESERVATION_SECONDS,
        &epoch,
        &state,
        &among,
        &percent,
        &weight,
        &weights,
        &most,
        &reason,
        &pg.reconnect_ms,
        &by.backup,
    ];
    pg.urgent(sql::TAKE, &params).await?.one(asked)
}

/// Releases an edge's reservation, unless the epoch differs or the claim is confirmed. Returns whether it was released.
pub async fn give_up(pg: &Pg, stream: &StreamId, session: SessionId, epoch: u64) -> StoreResult<bool> {
    let sql =
        "UPDATE claims SET state = 'free', session_id = NULL, client_id = NULL, reserved_until = NULL, since = now()
               WHERE stream_id = $1 AND state = 'reserved' AND session_id = $2 AND (epoch = $3 OR $4)";
    Ok(pg.urgent(sql, &[stream, &session, &epoch, &(epoch == UNKNOWN_EPOCH)]).await?.changed > 0)
}

/// Sets a broadcast's end reason to `connection_lost`, for a node that confirmed the reservation after its edge had
/// given up. That edge has no session whose end it could report.
pub async fn mark_lost(pg: &Pg, stream: &StreamId, session: SessionId, epoch: u64) -> StoreResult<()> {
    let sql = "UPDATE broadcasts SET reason = 'connection_lost' WHERE session_id = $2 AND (reason IS NULL OR reason = 'reconciled')
               AND EXISTS (SELECT 1 FROM claims WHERE stream_id = $1 AND epoch = $3)";
    pg.urgent(sql, &[stream, &session, &epoch]).await.map(drop)
}

/// Frees expired reservations, and returns their number. Skips rows that another control-api has locked.
pub async fn expire(pg: &Pg) -> StoreResult<u64> {
    let sql = "WITH old AS (SELECT stream_id FROM claims WHERE state = 'reserved' AND reserved_until <= now() FOR UPDATE SKIP LOCKED)
               UPDATE claims SET state = 'free', session_id = NULL, client_id = NULL, reserved_until = NULL, since = now()
               FROM old WHERE claims.stream_id = old.stream_id";
    Ok(pg.urgent(sql, &[]).await?.changed)
}

/// Streams of one owner that are live, reserved or waiting for an encoder.
pub async fn held_by(pg: &Pg, owner: UserId) -> StoreResult<Vec<StreamId>> {
    let sql = "SELECT c.stream_id FROM claims c JOIN streams s ON s.id = c.stream_id WHERE s.owner_id = $1
               AND (c.state <> 'free' OR EXISTS (SELECT 1 FROM broadcasts WHERE stream_id = s.id AND reconnect_until > now()))";
    pg.run(sql, &[&owner]).await?.all(|row| column(row, "stream_id"))
}
