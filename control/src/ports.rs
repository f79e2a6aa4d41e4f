//! Implements the ports of [`cluster`] with PostgreSQL, Redis, the media nodes' API and this process's cached state.

mod hooks;
mod monitor;
mod reconcile;

use crate::{
    metrics::Metrics,
    nodes::Nodes,
    secrets::SharedSecrets,
    sessions::{Filter, Known, Opened, SessionTable},
    srs::Srs,
    store::{
        cache::{self, Cache, event},
        pg::Pg,
    },
};
use ::placement::{Member, RingError};
use cluster::{
    claims::{
        placement,
        ports::{Announcer, Leases, NodeApi, NodeError, NodeView, Process, RedisUnavailable, Sessions, WatchStore},
        records::LiveClaim,
        rules::Watch,
    },
    connection::ConnectionId,
    monitor::fleet::Fleet,
    nodes::health_table::HealthTable,
};
use kit::{
    clock,
    kv::{Cmd, Kv, KvError},
    loss::LossyLinks,
    random,
    shutdown::Supervisor,
};
use proto::{
    ClientId, ControlId, EdgeId, NodeId, ServiceId, SessionId, StreamId, UserId,
    event::Event,
    fleet::EdgeInfo,
    keys,
    node::NodeState,
    session::{EndReason, Role},
    srs::api::Client,
};
use std::{future::Future, sync::Arc, time::Duration};

/// How long a sample of a publisher's byte count is kept, unless it is renewed.
const WATCH_TTL: Duration = Duration::from_secs(60);
/// An edge registers every 3 s. This is below [`cluster::claims::rules::SILENT_MS`], so it does not delay the replacement of a failed one.
const EDGE_TIMEOUT_MS: u64 = 5_000;
const VIEWERS_MAX: usize = 100_000;

/// Clones share the same state.
#[derive(Debug, Clone)]
pub struct Ports {
    /// This process's id, which changes at each start.
    pub id: ControlId,
    pub pg: Pg,
    pub kv: Kv,
    /// Redis, for writes that may be skipped while it is unavailable.
    pub cache: Arc<Cache>,
    pub srs: Srs,
    pub nodes: Arc<Nodes>,
    pub health: Arc<HealthTable>,
    pub fleet: Arc<Fleet>,
    pub sessions: Arc<SessionTable>,
    pub secrets: Arc<SharedSecrets>,
    pub lossy: LossyLinks,
    pub refusals: Arc<parking_lot::Mutex<cluster::problems::ReportedRefusals>>,
    pub metrics: Metrics,
    pub supervisor: Supervisor,
}

impl cluster::claims::ports::Ports for Ports {
    type Store = Pg;
    fn store(&self) -> &Pg {
        &self.pg
    }
}

impl Announcer for Ports {
    async fn stream_live(&self, claim: &LiveClaim, moved: bool) {
        let placement = claim.placement();
        let [write, list] = cache::place(&placement);
        let live = Event::StreamLive { placement, owner: claim.owner, moved };
        self.cache.write("placement", vec![write, list, event(&live)]).await;
    }

    async fn stream_ended(
        &self,
        stream: &StreamId,
        epoch: u64,
        owner: Option<UserId>,
        reason: EndReason,
        reconnect_ms: u32,
    ) {
        let ended = Event::StreamEnded { stream: stream.clone(), epoch, owner, reason, reconnect_ms };
        self.cache.write("placement", vec![cache::unplace(stream, epoch), event(&ended)]).await;
    }

    async fn encoders_changed(&self, stream: &StreamId, owner: UserId) {
        let changed = Event::StreamChanged { stream: stream.clone(), owner: Some(owner), deleted: false };
        self.cache.write("stream", vec![event(&changed)]).await;
    }
}

impl Sessions for Ports {
    async fn open_session(&self, known: Known) -> bool {
        self.sessions.open(known).await != Opened::OtherClient
    }

    async fn close_session(&self, id: SessionId, reason: EndReason) {
        self.sessions.close(id, reason, None).await;
    }

    async fn close_client(&self, client: &ConnectionId, reason: EndReason) -> bool {
        self.sessions.close_client(client, reason).await
    }

    fn close_instance(&self, node: &NodeId, service: &ServiceId) {
        self.sessions.close_instance(node, service);
    }

    fn close_other_instances(&self, node: &NodeId, service: Option<&ServiceId>) {
        self.sessions.close_node(node, service);
    }

    async fn session(&self, id: SessionId) -> Option<Known> {
        self.sessions.get(id).await
    }

    fn viewers(&self, stream: &StreamId) -> Vec<Known> {
        let viewers = Filter { streams: Some(vec![stream.clone()]), role: Some(Role::Play), node: None };
        self.sessions.list(&viewers, None, VIEWERS_MAX)
    }
}

fn unavailable(error: KvError) -> RedisUnavailable {
    if error != KvError::Unavailable {
        tracing::error!(%error, "Redis refused a command");
    }
    RedisUnavailable
}

fn watch_field(service: &ServiceId, client: &ClientId) -> String {
    format!("{service}/{client}")
}

impl WatchStore for Ports {
    async fn watch(&self, client: &ConnectionId) -> Option<Watch> {
        let read = Cmd::on("HGET", &keys::node_watch(&client.node)).arg(watch_field(&client.service, &client.client));
        read_watch(self.kv.one(read).await.ok()?.text()?)
    }

    async fn write_watch(&self, client: &ConnectionId, watch: Watch) {
        let key = keys::node_watch(&client.node);
        let field = watch_field(&client.service, &client.client);
        let write = vec![Cmd::hset(&key, &field, watch_text(watch)), Cmd::expire(&key, WATCH_TTL)];
        self.cache.write("watch", write).await;
    }

    async fn reports_silence(&self, edge: &EdgeId) -> bool {
        let reply = self.kv.one(Cmd::on("HGET", keys::EDGES).arg(edge.as_str())).await;
        let info: Option<EdgeInfo> = reply.ok().and_then(|reply| reply.json().ok()?);
        info.is_some_and(|info| {
            !info.control_unreachable && clock::unix_ms().abs_diff(info.seen_at_ms) < EDGE_TIMEOUT_MS
        })
    }
}

fn read_watch(text: &str) -> Option<Watch> {
    let (bytes, since_ms) = text.split_once(' ')?;
    Some(Watch { bytes: bytes.parse().ok()?, since_ms: since_ms.parse().ok()? })
}

fn watch_text(watch: Watch) -> String {
    format!("{} {}", watch.bytes, watch.since_ms)
}

impl Ports {
    fn api(&self, node: &NodeId) -> Result<String, NodeError> {
        self.nodes.api(node).ok_or_else(|| NodeError::Unavailable("its address is not known".into()))
    }
}

impl NodeApi for Ports {
    async fn clients(&self, node: &NodeId, service: &ServiceId) -> Result<Vec<Client>, NodeError> {
        self.srs.clients(&self.api(node)?, service).await
    }

    async fn client(&self, client: &ConnectionId) -> Result<Option<Client>, NodeError> {
        self.srs.client(&self.api(&client.node)?, &client.service, &client.client).await
    }

    async fn kick(&self, client: &ConnectionId) -> Result<(), NodeError> {
        self.srs.kick(&self.api(&client.node)?, &client.service, &client.client).await
    }
}

impl NodeView for Ports {
    fn state(&self, node: &NodeId) -> Option<NodeState> {
        self.health.state(node)
    }

    fn unreachable(&self) -> Vec<NodeId> {
        let enrolled = self.nodes.enrolments();
        let unreachable = |node: &&NodeId| self.health.state(node) == Some(NodeState::Down);
        enrolled.keys().filter(unreachable).cloned().collect()
    }

    /// Until there is a membership, uses the heartbeats known to this process.
    fn ring(&self) -> Result<Arc<placement::Nodes>, RingError> {
        match self.fleet.ring()? {
            Some(nodes) => Ok(nodes),
            None => placement::Nodes::of_heartbeats(&self.nodes.all(), clock::unix_ms()).map(Arc::new),
        }
    }

    /// The client count is the greater of SRS's count and the open sessions. The latter are counted only if the node has a client limit.
    fn load(&self, node: &Member) -> (u32, u64) {
        let info = self.nodes.info(&node.id);
        let (counted, bandwidth_kbps) = info.map_or((0, 0), |info| (info.clients, info.bandwidth_kbps));
        let open = node.limits.clients.map_or(0, |_| self.sessions.on_node(&node.id));
        (counted.max(u32::try_from(open).unwrap_or(u32::MAX)), bandwidth_kbps)
    }
}

impl Process for Ports {
    fn unix_ms(&self) -> u64 {
        clock::unix_ms()
    }

    fn random(&self) -> [u8; 10] {
        random::bytes()
    }

    fn spawn(&self, work: impl Future<Output = ()> + Send + 'static) {
        // A panic would leave the work marked as running, so that its node is never probed again.
        tokio::spawn(self.supervisor.watch("work on a node", work));
    }

    fn count_claims(&self, outcome: &'static str, count: usize) {
        self.metrics.media.claims.with_label_values(&[outcome]).inc_by(count as u64);
    }

    fn count_kick(&self, outcome: &'static str) {
        self.metrics.media.kicks.with_label_values(&[outcome]).inc();
    }

    fn count_journal(&self, outcome: &'static str, count: usize) {
        self.metrics.media.journal.with_label_values(&[outcome]).inc_by(count as u64);
    }
}

impl Leases for Ports {
    async fn lease(&self, name: &str, ttl: Duration) -> bool {
        let taken = self.kv.one(Cmd::set_new(&keys::lease(name), self.id.as_str(), ttl)).await;
        taken.map_or(true, |reply| !reply.is_nil())
    }

    async fn release(&self, name: &str) {
        // If this fails, the lease expires.
        self.kv.one(Cmd::del(&keys::lease(name))).await.ok();
    }
}
