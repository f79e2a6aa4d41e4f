//! Implements the ports of `cluster` with models of PostgreSQL, Redis and SRS, over an unreliable network.

mod encoders;
mod hooks;
mod monitor;
mod node_api;
mod reconcile;

use super::table;
use crate::{
    Broken,
    exec::{Sim, millis},
    net::Proc,
    redis::Redis,
};
use cluster::{
    claims::{
        Claims,
        placement::{LoadBound, Nodes},
        ports::{
            Announcer, ClaimStore, DueKick, KickQueue, Leases, NodeView, Process, RedisUnavailable, Sessions,
            StoreError, StoreResult, WatchStore,
        },
        records::{ClaimResult, Confirmed, Ended, Fence, LiveClaim, Publish, Publisher, StreamWithClaim, Which},
        rules::Watch,
    },
    connection::ConnectionId,
    monitor::Monitor,
};
use gossip::Run;
use placement::{Member, RingError};
use proto::{
    BroadcastId, ClientId, EdgeId, NodeId, ServiceId, SessionId, StreamId, UserId,
    event::Event,
    node::{Membership, NodeState},
    session::{EndReason, Known},
    stream::Visibility,
};
use std::{collections::BTreeMap, sync::Arc, time::Duration};

/// The external dependencies of one control-api.
#[derive(Clone)]
pub(crate) struct Ports {
    pub(crate) sim: Sim,
    pub(crate) c: usize,
}

/// The claim service of a control-api.
pub(crate) fn claims(sim: &Sim, c: usize) -> Arc<Claims<Ports>> {
    Arc::clone(&sim.w().controls[c].claims)
}

/// The node monitor of a control-api.
pub(crate) fn monitor(sim: &Sim, c: usize) -> Arc<Monitor<Ports>> {
    Arc::clone(&sim.w().controls[c].monitor)
}

impl Ports {
    async fn pg<T>(&self, work: impl FnOnce(&mut crate::pg::Pg, u64) -> T) -> StoreResult<T> {
        let answer = self.sim.pg(Proc::C(self.c), work).await;
        answer.map_err(|_| StoreError::Unavailable("it is cut off".into()))
    }

    async fn redis<T>(&self, work: impl FnOnce(&mut Redis, u64) -> T) -> Result<T, RedisUnavailable> {
        self.sim.redis(Proc::C(self.c), work).await.map_err(|_| RedisUnavailable)
    }

    /// Applies an operation to the session table, and executes its outputs.
    fn table<T>(&self, work: impl FnOnce(&mut gossip::Core, gossip::Now) -> T) -> T {
        table::with(&self.sim, self.c, work)
    }

    async fn announce_closed(&self, Known { session, owner, .. }: Known, reason: EndReason) {
        let event = Event::SessionClosed { id: session.id, stream: session.stream, owner, reason };
        self.sim.tell(Proc::C(self.c), event).await;
    }
}

impl cluster::claims::ports::Ports for Ports {
    type Store = Self;
    fn store(&self) -> &Self {
        self
    }
}

impl ClaimStore for Ports {
    async fn reserve(
        &self,
        by: &Publisher<'_>,
        fence: Option<Fence>,
        room: Option<&LoadBound>,
    ) -> StoreResult<Option<ClaimResult>> {
        self.pg(|pg, now| pg.take(by, None, fence, room, now)).await
    }

    async fn take_live(
        &self,
        by: &Publisher<'_>,
        client: &ClientId,
        broadcast: BroadcastId,
        fence: Option<Fence>,
    ) -> StoreResult<ClaimResult> {
        let taken = self.pg(|pg, now| pg.take(by, Some((client, broadcast)), fence, None, now)).await?;
        taken.ok_or_else(|| StoreError::Refused("a bound was looked at where none was asked for".into()))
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
        self.pg(|pg, now| pg.confirm(stream, session, epoch, from, broadcast, late, now)).await
    }

    async fn replay(&self, it: &Publish<'_>, fence: Option<Fence>) -> StoreResult<ClaimResult> {
        self.pg(|pg, now| pg.replay(it, fence, now)).await
    }

    async fn end(&self, which: Which<'_>, reason: EndReason) -> StoreResult<Vec<Ended>> {
        self.pg(|pg, now| pg.end_which(which, reason, now)).await
    }

    async fn end_late(&self, from: &ConnectionId, stream: Option<&StreamId>, at_ms: u64) -> StoreResult<Vec<Ended>> {
        self.pg(|pg, now| match stream {
            Some(stream) => pg.end(from, stream, at_ms),
            None => pg.end_which(Which::Client(from), EndReason::ClientLeft, now),
        })
        .await
    }

    async fn live(&self, node: Option<&NodeId>) -> StoreResult<Vec<LiveClaim>> {
        let mut live = self.pg(|pg, _| pg.live()).await?;
        live.retain(|held| node.is_none_or(|node| held.from.node == *node));
        Ok(live)
    }

    async fn of_stream(&self, stream: &StreamId) -> StoreResult<Option<StreamWithClaim>> {
        let live = self.pg(|pg, _| pg.live().into_iter().find(|held| held.stream == *stream)).await?;
        let periods = proto::access::Periods::always(Visibility::Public);
        Ok(Some(StreamWithClaim {
            owner: crate::pg::OWNER,
            periods,
            allowed_sites: None,
            limits: proto::limits::ViewerLimits::default(),
            live,
        }))
    }

    async fn streams_by_node(&self) -> StoreResult<BTreeMap<NodeId, u32>> {
        self.pg(|pg, _| pg.streams_by_node()).await
    }
}

impl KickQueue for Ports {
    async fn enqueue_kicks(&self, clients: &[ConnectionId], _: &str, delay: Duration) -> StoreResult<()> {
        self.pg(|pg, now| {
            for client in clients {
                pg.owe(client, now + millis(delay));
            }
        })
        .await
    }

    async fn due_kicks(&self, max: u8, unreachable: &[NodeId]) -> StoreResult<Vec<DueKick>> {
        self.pg(|pg, now| pg.due(now, usize::from(max), unreachable)).await
    }

    async fn remove_kicks(&self, ids: &[i64]) -> StoreResult<()> {
        self.pg(|pg, _| pg.kicks.retain(|kick| !ids.contains(&kick.id))).await
    }

    async fn remove_kick(&self, client: &ConnectionId) -> StoreResult<()> {
        self.pg(|pg, _| pg.kicks.retain(|kick| kick.client != *client)).await
    }

    async fn remove_kicks_of_other_instances(&self, node: &NodeId, service: &ServiceId) -> StoreResult<()> {
        let stays = |client: &ConnectionId| client.node != *node || client.service == *service;
        self.pg(|pg, _| pg.kicks.retain(|kick| stays(&kick.client))).await
    }
}

impl Announcer for Ports {
    async fn stream_live(&self, claim: &LiveClaim, moved: bool) {
        let me = Proc::C(self.c);
        let placement = claim.placement();
        self.sim.w().note(|| format!("control {}: {} is live on {}", self.c, claim.stream, claim.from.node));
        if self.redis(|redis, _| redis.place(&placement)).await.is_ok() {
            self.sim.tell(me, Event::StreamLive { placement, owner: claim.owner, moved }).await;
        }
    }

    async fn stream_ended(
        &self,
        stream: &StreamId,
        epoch: u64,
        owner: Option<UserId>,
        reason: EndReason,
        reconnect_ms: u32,
    ) {
        let me = Proc::C(self.c);
        self.sim.w().note(|| format!("control {}: {stream} ended, epoch {epoch} ({reason:?})", self.c));
        if self.redis(|redis, _| redis.unplace(stream, epoch)).await.is_ok() {
            self.sim.tell(me, Event::StreamEnded { stream: stream.clone(), epoch, owner, reason, reconnect_ms }).await;
        }
    }

    async fn encoders_changed(&self, stream: &StreamId, owner: UserId) {
        let event = Event::StreamChanged { stream: stream.clone(), owner: Some(owner), deleted: false };
        self.sim.tell(Proc::C(self.c), event).await;
    }
}

impl Sessions for Ports {
    async fn open_session(&self, known: Known) -> bool {
        table::open_known(&self.sim, self.c, &known)
    }

    async fn close_session(&self, id: SessionId, reason: EndReason) {
        // Broken on purpose: nobody compares the table with the nodes.
        if self.sim.w().broken == Broken::ForgetEarlyClose && reason == EndReason::Reconciled {
            return;
        }
        if let Some(known) = self.table(|table, now| table.close(now, id, reason)) {
            self.announce_closed(known, reason).await;
        }
    }

    async fn close_client(&self, client: &ConnectionId, reason: EndReason) -> bool {
        let reconciled = reason == EndReason::Reconciled;
        if self.sim.w().broken == Broken::ForgetEarlyClose && reconciled {
            return false;
        }
        let Some(known) = table::close_client(&self.sim, self.c, client, reason) else { return false };
        if reconciled {
            self.announce_closed(known, reason).await;
        }
        true
    }

    fn close_instance(&self, node: &NodeId, service: &ServiceId) {
        let run = Run::Node { node: node.clone(), service: service.clone() };
        self.table(|table, now| table.lost(now, &run));
    }

    fn close_other_instances(&self, node: &NodeId, service: Option<&ServiceId>) {
        self.table(|table, now| table.lost_other_instances(now, node, service));
    }

    async fn session(&self, id: SessionId) -> Option<Known> {
        self.sim.w().controls[self.c].table.get(id)
    }

    fn viewers(&self, stream: &StreamId) -> Vec<Known> {
        table::viewers(&self.sim, self.c, stream)
    }
}

impl WatchStore for Ports {
    async fn watch(&self, client: &ConnectionId) -> Option<Watch> {
        self.redis(|redis, _| redis.watches.get(client).copied()).await.ok().flatten()
    }

    async fn write_watch(&self, client: &ConnectionId, watch: Watch) {
        if self.redis(|redis, _| redis.watches.insert(client.clone(), watch)).await.is_err() {
            self.sim.w().seen("watch not written");
        }
    }

    /// Simulated edges do not register in Redis, and simulated nodes never stop counting bytes.
    async fn reports_silence(&self, _: &EdgeId) -> bool {
        false
    }
}

impl NodeView for Ports {
    fn state(&self, node: &NodeId) -> Option<NodeState> {
        self.sim.w().controls[self.c].health.state(node)
    }

    fn unreachable(&self) -> Vec<NodeId> {
        let w = self.sim.w();
        let health = &w.controls[self.c].health;
        w.weights.keys().filter(|node| health.state(node) == Some(NodeState::Down)).cloned().collect()
    }

    fn ring(&self) -> Result<Arc<Nodes>, RingError> {
        match self.sim.w().controls[self.c].fleet.ring()? {
            Some(nodes) => Ok(nodes),
            None => Nodes::of(&Membership::default()).map(Arc::new),
        }
    }

    fn load(&self, _: &Member) -> (u32, u64) {
        (0, 0)
    }
}

impl Process for Ports {
    fn unix_ms(&self) -> u64 {
        super::unix_ms(&self.sim.w(), self.c)
    }

    fn random(&self) -> [u8; 10] {
        let [a, b, c, d, e, f, g, h, i, j, ..] = self.sim.w().dice.bytes16();
        [a, b, c, d, e, f, g, h, i, j]
    }

    fn spawn(&self, work: impl Future<Output = ()> + Send + 'static) {
        self.sim.spawn(Proc::C(self.c), work);
    }

    fn count_claims(&self, outcome: &'static str, count: usize) {
        if count > 0 {
            self.sim.w().seen(outcome);
        }
    }

    fn count_kick(&self, _: &'static str) {}

    fn count_journal(&self, outcome: &'static str, count: usize) {
        if count > 0 && outcome == "kept" {
            self.sim.w().seen("hook journaled");
        }
    }
}

impl Leases for Ports {
    async fn lease(&self, name: &str, ttl: Duration) -> bool {
        let ms = u64::try_from(ttl.as_millis()).unwrap_or(u64::MAX);
        self.redis(|redis, now| redis.lease(name, ms, now)).await.unwrap_or(true)
    }

    async fn release(&self, name: &str) {
        // A lease that cannot be released expires.
        self.redis(|redis, _| redis.leases.remove(name)).await.ok();
    }
}
