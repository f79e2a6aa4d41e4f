//! The table of this process, shared by hooks, readers and the task that gossips.
//!
//! One lock around the pure core, held for single changes and reads and never across an await; there is no queue in front of it that could grow.

use super::{
    Filter, Known, OnNode, Opened,
    batcher::Batcher,
    records::{self, Bound},
};
use crate::metrics::Metrics;
use ::gossip::{Core, Key, Keys, Now, Origin, Run, Size};
use cluster::connection::ConnectionId;
use kit::{clock, kv::Kv};
use parking_lot::{Mutex, MutexGuard};
use proto::{
    ControlId, EdgeId, NodeId, ServiceId, SessionId, StreamId, keys,
    secret::{ClusterSecret, Keyring},
    session::{EndReason, Protocol, Role},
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
    /// An empty table of a control node that begins now. It hears and says nothing until its task runs.
    pub fn new(id: &ControlId, kv: Kv, metrics: &Metrics) -> Self {
        // Nobody can seal for these; the task puts the cluster's in their place.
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

    /// Changes the table and wakes the task that tells others.
    fn change<R>(&self, act: impl FnOnce(&mut Core, Now) -> R) -> R {
        let done = act(&mut self.core(), self.now());
        self.wake.notify_one();
        done
    }

    pub(super) fn skipped(&self) {
        self.metrics.api.redis_skipped.with_label_values(&["session"]).inc();
    }

    /// Whether the table is as whole as it gets.
    pub fn ready(&self) -> bool {
        self.core().ready()
    }

    /// The next comparison with the media nodes is this node's too, whoever else makes one.
    pub(super) fn compare_all(&self) {
        self.compare.store(true, Ordering::Relaxed);
    }

    /// Whether that was asked for since the last call.
    pub fn take_compare_all(&self) -> bool {
        self.compare.swap(false, Ordering::Relaxed)
    }

    pub fn size(&self) -> Size {
        self.core().size()
    }

    pub fn size_at_scrape(&self) {
        self.metrics.gossip.size(&self.size());
    }

    pub fn open_by(&self) -> Vec<(Role, Protocol, usize)> {
        self.core().open_by().collect()
    }

    /// How many streams are live, and the viewers of the `most` that have the most.
    pub fn busiest(&self, most: usize) -> (usize, Vec<u32>) {
        self.core().busiest(most)
    }

    pub fn watched_openly(&self) -> Vec<StreamId> {
        self.core().watched_openly()
    }

    pub fn publishers_by_node(&self) -> BTreeMap<NodeId, u32> {
        self.core().publishers_by_node()
    }

    /// A sum over the open sessions; equal tables have equal ones.
    pub fn digest(&self) -> u64 {
        self.core().digest()
    }

    /// A session in the table, open or ended of late.
    pub fn find(&self, id: SessionId) -> Option<Known> {
        self.core().get(id)
    }

    /// Opens a session and tells it.
    pub async fn open(&self, known: Known) -> Opened {
        let kv = self.kv_for(&known);
        let bound = records::bind(kv, &known).await;
        if bound == Ok(Bound::Other) {
            return Opened::OtherClient;
        }
        let opened = self.change(|core, now| core.open(now, &known));
        if bound.is_err() {
            // The table alone binds then.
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

    /// One session, also one that ended in the last 10 minutes.
    pub async fn get(&self, id: SessionId) -> Option<Known> {
        if let Some(known) = self.find(id) {
            return Some(known);
        }
        // Opened a moment ago by another control node, or ended before this one began.
        self.kv.json::<Known>(&keys::session(&id)).await.ok().flatten()
    }

    /// Closes a session and tells it; `None` when it was closed before or never known. `carried`: by its edge, if that says so.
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

    /// The same for the session of a connection; true if there was one. An unknown one is remembered: its beginning may be on its way from another control
    /// node.
    pub async fn close_client(&self, from: &ConnectionId, reason: EndReason) -> bool {
        let key = Key::new(from.node.clone(), from.service.clone(), from.client.clone());
        let known = self.change(|core, now| core.close_client(now, &key, reason));
        self.ended(known, None).await.is_some()
    }

    /// Open sessions that the filter takes, newest first, from after `after` on, at most `limit`.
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

    /// Its media node says that an open session is there: vouches for it, if nobody does since a long cut.
    pub fn confirm(&self, id: SessionId) {
        self.change(|core, now| core.confirm(now, id));
    }

    /// What any run of a node but `except` carried is over, told by one change a run.
    pub fn close_node(&self, node: &NodeId, except: Option<&ServiceId>) {
        log_end(node, self.change(|core, now| core.lost_other_runs(now, node, except)));
    }

    /// What one run of a node carried is over, told by one change; what begins on it later stands.
    pub fn close_run(&self, node: &NodeId, service: &ServiceId) {
        let run = Run::Node { node: node.clone(), service: service.clone() };
        log_end(node, self.change(|core, now| core.lost(now, &run)));
    }

    /// What an edge carried alone is over, told by one change. How many sessions that were.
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
