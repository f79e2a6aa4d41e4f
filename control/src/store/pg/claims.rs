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

/// The end of such a statement.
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

/// $1 stream, $2 session, $3 node, $4 service, $5 client (NULL: reserve), $6 edge, $7 protocol, $8 address, $9 credential kind, $10
/// credential, $11 broadcast (with $5), $12 seconds reserved, $13 and $14 epoch and state of a holder to evict; $15 to $19 the nodes in the
/// mean (NULL: no bound), the bound in percent, the node's weight, the total weight, the node's stream limit; $20 why the holder's
/// broadcast ends, unless its edge has given a reason; $21 the reconnect window in milliseconds; $22 it is a backup encoder.
///
/// `claims_room` is called with the node of the row just taken, so it runs after the claim is locked. Its error aborts the whole statement.
const TAKE: &str = concat!(
    wanted!(),
    ", before AS (
    SELECT * FROM claims WHERE stream_id = $1
), taken AS (
    INSERT INTO claims AS c (stream_id, epoch, state, session_id, node, service, client_id, edge, protocol, client_ip,
                             credential_kind, credential, broadcast_id, reserved_until, since, backup_session)
    SELECT id, 1, CASE WHEN $5 IS NULL THEN 'reserved' ELSE 'live' END, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11,
           CASE WHEN $5 IS NULL THEN now() + make_interval(secs => $12) END, now(), CASE WHEN $22 THEN $2 END
    FROM wanted
    ON CONFLICT (stream_id) DO UPDATE SET
        epoch = CASE WHEN c.state = 'reserved' AND c.session_id = excluded.session_id THEN c.epoch ELSE c.epoch + 1 END,
        state = excluded.state, session_id = excluded.session_id, node = excluded.node, service = excluded.service,
        client_id = excluded.client_id, edge = excluded.edge, protocol = excluded.protocol, client_ip = excluded.client_ip,
        credential_kind = excluded.credential_kind, credential = excluded.credential, broadcast_id = excluded.broadcast_id,
        reserved_until = excluded.reserved_until, since = excluded.since, backup_session = excluded.backup_session
    WHERE c.state = 'free'
       OR (c.state = 'reserved' AND (c.reserved_until <= now() OR c.session_id = excluded.session_id))
       OR (c.epoch = $13 AND c.state = $14)
    RETURNING *
), put_out AS (
    SELECT b.* FROM before b, taken WHERE b.state = 'live' AND b.epoch = $13
), owed AS (
    -- Due after the kick that follows at once.
    INSERT INTO owed_kicks (node, service, client_id, reason, next_at)
    SELECT node, service, client_id, 'taken_over', now() + interval '5 s' FROM put_out
    ON CONFLICT (node, service, client_id) DO NOTHING RETURNING id
), ended AS (
    UPDATE broadcasts SET ended_at = now(), reason = coalesce(reason, $20), ended_epoch = put_out.epoch,
        reconnect_until = now() + $21 * interval '1 millisecond'
    FROM put_out WHERE broadcasts.id = put_out.broadcast_id AND broadcasts.ended_at IS NULL
    RETURNING reconnect_until
), begun AS (
    INSERT INTO broadcasts (id, stream_id, node, epoch, protocol, session_id, stream_key, rehearsal)
    SELECT broadcast_id, stream_id, node, epoch, protocol, session_id,
           CASE WHEN credential_kind = 'stream_key' THEN credential END, (SELECT rehearsal FROM streams WHERE id = taken.stream_id) FROM taken
    -- Reading it has the former broadcast end first, so that the events of both are in order.
    WHERE state = 'live' AND (SELECT count(*) FROM ended) >= 0
)
SELECT w.owner_id AS owner, t.epoch AS taken_epoch, t.node AS taken_node, t.service AS taken_service,
       CASE WHEN t.node IS NOT NULL AND $15 IS NOT NULL THEN
           claims_room(t.node, CASE WHEN b.state <> 'free' THEN b.node END, $15, $16, $17, $18, $19)
       END AS has_room,
       t.broadcast_id AS taken_broadcast, false AS seen, (extract(epoch FROM now()) * 1000)::int8 AS now_ms,
",
    eviction!("$21"),
    before!()
);

/// $1 stream, $2 session, $3 node, $4 service, $5 client, $6 epoch of the ticket, $7 broadcast, $8 the ticket has expired.
///
/// A live publisher whose ticket has a higher epoch has moved: its broadcast continues, and a kick is queued for its old connection.
const CONFIRM: &str = concat!(
    wanted!(),
    ", before AS (
    SELECT * FROM claims WHERE stream_id = $1
), taken AS (
    UPDATE claims c SET
        epoch = CASE c.state WHEN 'free' THEN c.epoch + 1 WHEN 'live' THEN $6 ELSE c.epoch END,
        state = 'live', node = $3, service = $4, client_id = $5, reserved_until = NULL, since = now(),
        broadcast_id = CASE c.state WHEN 'live' THEN c.broadcast_id ELSE $7 END
    FROM wanted
    WHERE c.stream_id = wanted.id AND c.session_id = $2
      AND ((c.state = 'live' AND c.epoch < $6 AND c.client_id <> $5 AND NOT $8)
        OR (c.node = $3 AND c.service = $4
            AND ((c.state = 'reserved' AND c.epoch = $6 AND NOT $8) OR (c.state = 'free' AND c.client_id = $5))))
    RETURNING c.*
), begun AS (
    INSERT INTO broadcasts (id, stream_id, node, epoch, protocol, session_id, stream_key, rehearsal)
    SELECT broadcast_id, stream_id, node, epoch, protocol, session_id,
           CASE WHEN credential_kind = 'stream_key' THEN credential END, (SELECT rehearsal FROM streams WHERE id = taken.stream_id) FROM taken WHERE broadcast_id = $7
), owed AS (
    INSERT INTO owed_kicks (node, service, client_id, reason)
    SELECT b.node, b.service, b.client_id, 'stream_moved' FROM before b, taken WHERE b.state = 'live'
    ON CONFLICT (node, service, client_id) DO NOTHING
)
SELECT w.owner_id AS owner, t.epoch AS taken_epoch, t.broadcast_id AS taken_broadcast,
       (extract(epoch FROM now()) * 1000)::int8 AS now_ms,
",
    before!()
);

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
        self.urgent(CONFIRM, &params).await?.one(|row| {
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
        self.urgent(sql::REPLAY, &params).await?.one(asked)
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
    pg.urgent(TAKE, &params).await?.one(asked)
}

/// Releases an edge's reservation, unless the epoch differs or the claim is confirmed. Returns whether it was released.
pub async fn give_up(pg: &Pg, stream: &StreamId, session: SessionId, epoch: u64) -> StoreResult<bool> {
    let sql =
        "UPDATE claims SET state = 'free', session_id = NULL, client_id = NULL, reserved_until = NULL, since = now()
               WHERE stream_id = $1 AND state = 'reserved' AND session_id = $2 AND (epoch = $3 OR $4)";
    Ok(pg.urgent(sql, &[stream, &session, &epoch, &(epoch == UNKNOWN_EPOCH)]).await?.changed > 0)
}

/// Records why a broadcast ends whose node confirmed the reservation after its edge had given up. That edge has no session to report.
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
