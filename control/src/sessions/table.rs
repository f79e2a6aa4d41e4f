//! This process's session table, shared by hooks, queries and the gossip task.
//!
//! One lock guards the pure core. It is held for a single operation and never across an await, so there is no queue that could grow.

use super::{
    Filter, Known, OnNode, Opened,
    batcher::Batcher,
    records::{self, Bound},
};
use crate::metrics::Metrics;
use ::gossip::{BusiestStreams, Core, Key, Keys, Now, Origin, Run, SessionCount, Size};
use cluster::connection::ConnectionId;
use kit::{clock, kv::Kv};
use parking_lot::{Mutex, MutexGuard};
use proto::{
    ControlId, EdgeId, NodeId, ServiceId, SessionId, StreamId, keys,
    secret::{ClusterSecret, Keyring},
    session::{EndReason, Role},
    traffic::Sample,
};
use std::{
    collections::BTreeMap,
    sync::atomic::{AtomicBool, Ordering},
    time::Instant,
};
use tokio::sync::Notify;

#[derive(Debug)]
pub struct SessionTable {
    core: Mutex<Core>,
    kv: Kv,
    /// For the joins and departures of viewers, which are many and not urgent.
    pub(crate) batched: Kv,
    start: Instant,
    pub(super) wake: Notify,
    pub(super) metrics: Metrics,
    compare: AtomicBool,
}

impl SessionTable {
    /// An empty table. It sends and receives nothing until the gossip task runs.
    pub fn new(id: &ControlId, kv: Kv, metrics: &Metrics) -> Self {
        // Random placeholder keys that no peer has. The task replaces them with the cluster's.
        let unknown = ClusterSecret::from_bytes(kit::random::bytes());
        let keys = Keys::new(&Keyring { current: unknown, previous: None });
        let me = Origin { control: id.clone(), incarnation: clock::unix_ms() };
        let now = Now { mono_ms: 0, unix_ms: clock::unix_ms() };
        let seed = u64::from_le_bytes(kit::random::bytes());
        Self {
            core: Mutex::new(Core::new(me, keys, seed, now)),
            batched: Batcher::wrap(kv.clone()),
            kv,
            start: Instant::now(),
            wake: Notify::new(),
            metrics: metrics.clone(),
            compare: AtomicBool::new(false),
        }
    }

    pub(super) fn now(&self) -> Now {
        let mono_ms = u64::try_from(self.start.elapsed().as_millis()).unwrap_or(u64::MAX);
        Now { mono_ms, unix_ms: clock::unix_ms() }
    }

    pub(super) fn core(&self) -> MutexGuard<'_, Core> {
        self.core.lock()
    }

    pub(super) const fn kv(&self) -> &Kv {
        &self.kv
    }

    fn kv_for(&self, Known { session, .. }: &Known) -> &Kv {
        let is_routine = session.role == Role::Play
            && session.edge.is_some()
            && matches!(session.reason, None | Some(EndReason::ClientLeft));
        if is_routine { &self.batched } else { &self.kv }
    }

    /// Changes the table, and wakes the gossip task.
    fn change<R>(&self, act: impl FnOnce(&mut Core, Now) -> R) -> R {
        let done = act(&mut self.core(), self.now());
        self.wake.notify_one();
        done
    }

    pub(super) fn skipped(&self) {
        self.metrics.api.redis_skipped.with_label_values(&["session"]).inc();
    }

    /// Whether the initial synchronization has finished.
    pub fn ready(&self) -> bool {
        self.core().ready()
    }

    /// Makes this control-api run the next reconciliation, even if another one does too.
    pub(super) fn compare_all(&self) {
        self.compare.store(true, Ordering::Relaxed);
    }

    /// Whether `compare_all` was called since the last call.
    pub fn take_compare_all(&self) -> bool {
        self.compare.swap(false, Ordering::Relaxed)
    }

    pub fn size(&self) -> Size {
        self.core().size()
    }

    pub fn size_at_scrape(&self) {
        self.metrics.gossip.size(&self.size());
    }

    pub fn open_by(&self) -> Vec<SessionCount> {
        self.core().open_by().collect()
    }

    /// The number of live streams, and the viewer counts of the `most` busiest.
    pub fn busiest(&self, most: usize) -> BusiestStreams {
        self.core().busiest(most)
    }

    pub fn streams_with_anonymous_viewers(&self) -> Vec<StreamId> {
        self.core().streams_with_anonymous_viewers()
    }

    pub fn publishers_by_node(&self) -> BTreeMap<NodeId, u32> {
        self.core().publishers_by_node()
    }

    /// A checksum of the open sessions, for comparing tables.
    pub fn digest(&self) -> u64 {
        self.core().digest()
    }

    /// An open or recently ended session in the table.
    pub fn find(&self, id: SessionId) -> Option<Known> {
        self.core().get(id)
    }

    /// Opens a session and announces it.
    pub async fn open(&self, known: Known) -> Opened {
        let kv = self.kv_for(&known);
        let bound = records::bind(kv, &known).await;
        if bound == Ok(Bound::Other) {
            return Opened::OtherClient;
        }
        let opened = self.change(|core, now| core.open(now, &known));
        if bound.is_err() {
            // Only the table enforces the binding then.
            self.skipped();
        }
        if opened == Opened::Open
            && bound != Ok(Bound::Again)
            && records::opened(kv, &known, bound == Ok(Bound::Reopened)).await.is_err()
        {
            self.skipped();
        }
        opened
    }

    async fn ended(&self, known: Option<Known>, carried: Option<Sample>) -> Option<Known> {
        let known = known?;
        // A delay would let another control-api record the end first, without the final traffic.
        let kv = if carried.is_some() { &self.kv } else { self.kv_for(&known) };
        if records::ended(kv, std::slice::from_ref(&known), carried).await.is_err() {
            self.skipped();
        }
        Some(known)
    }

    /// Looks up a session, including one that ended in the last 10 minutes.
    pub async fn get(&self, id: SessionId) -> Option<Known> {
        if let Some(known) = self.find(id) {
            return Some(known);
        }
        // Another control-api may have just opened it, or it ended before this one started.
        self.kv.json::<Known>(&keys::session(&id)).await.ok().flatten()
    }

    /// Closes a session and announces it. `None` if it is unknown or already closed. `carried` is the traffic that its edge reported.
    pub async fn close(&self, id: SessionId, reason: EndReason, carried: Option<Sample>) -> Option<Known> {
        if self.find(id).is_some() {
            let known = self.change(|core, now| core.close(now, id, reason));
            return self.ended(known, carried).await;
        }
        let mut known = self.get(id).await.filter(|known| known.session.closed_at.is_none())?;
        let key = Key::of(&known.session);
        let closed = self.change(|core, now| core.close_client(now, &key, reason));
        known.session.closed_at = Some(time::OffsetDateTime::UNIX_EPOCH + clock::since_epoch());
        known.session.reason = Some(reason);
        self.ended(closed.or(Some(known)), carried).await
    }

    /// Closes a connection's session, and returns whether it had one. An unknown connection is remembered, because its opening may still
    /// arrive from another control-api.
    pub async fn close_client(&self, from: &ConnectionId, reason: EndReason) -> bool {
        let key = Key::new(from.node.clone(), from.service.clone(), from.client.clone());
        let known = self.change(|core, now| core.close_client(now, &key, reason));
        self.ended(known, None).await.is_some()
    }

    /// Up to `limit` matching open sessions after `after`, newest first.
    pub fn list(&self, filter: &Filter, after: Option<SessionId>, limit: usize) -> Vec<Known> {
        self.core().list(filter, after, limit)
    }

    pub fn viewers(&self, streams: &[&StreamId]) -> Vec<u64> {
        let core = self.core();
        streams.iter().map(|stream| core.viewers(stream)).collect()
    }

    pub fn on_node(&self, node: &NodeId) -> u64 {
        self.core().on_node(node)
    }

    pub fn of_node(&self, node: &NodeId) -> Vec<OnNode> {
        self.core().of_node(node)
    }

    /// The media node has confirmed this session. Adopts it if a long partition has left it without an origin.
    pub fn confirm(&self, id: SessionId) {
        self.change(|core, now| core.confirm(now, id));
    }

    /// Ends the sessions of all of a node's instances but `except`, with one gossip change per instance.
    pub fn close_node(&self, node: &NodeId, except: Option<&ServiceId>) {
        log_end(node, self.change(|core, now| core.lost_other_instances(now, node, except)));
    }

    /// Ends the sessions of a node's instance with one gossip change. Sessions that start later are unaffected.
    pub fn close_instance(&self, node: &NodeId, service: &ServiceId) {
        let run = Run::Node { node: node.clone(), service: service.clone() };
        log_end(node, self.change(|core, now| core.lost(now, &run)));
    }

    /// Ends the sessions that exist only at this edge, with one gossip change. Returns their number.
    pub fn lose_edge(&self, edge: &EdgeId) -> usize {
        self.change(|core, now| core.lost(now, &Run::Edge(edge.clone())))
    }

    pub fn edges(&self) -> Vec<EdgeId> {
        self.core().edges()
    }
}

fn log_end(node: &NodeId, count: usize) {
    if count > 0 {
        tracing::info!(%node, count, "sessions ended with their node");
    }
}
