//! Keeps track of the media nodes: their ids, instances and health, and their order of preference for a stream.
//!
//! They come from the membership that control-api publishes, and from `SRS_UPSTREAM`. [`NodeTable`] holds their state,
//! and [`witness::Witness`] decides when to probe and report a failing node; both are pure. [`watch`] does the I/O.

mod activity;
mod table;
pub mod watch;
pub mod witness;

pub(crate) use activity::NodeActivity;
pub use table::{NodeAddress, NodeTable};

use crate::{
    cluster::{
        replica::{Replica, feed::Listener},
        srs::SrsError,
    },
    config::Upstream,
    error::{ApiError, BUSY_RETRY_SECONDS},
    metrics::Metrics,
};
use placement::{Load, Policy, Refusal, Zone, decide};
use proto::{
    NodeId, ServiceId, StreamId,
    event::Event,
    fleet::Placement,
    internal::{PROPOSED_NODES_MAX, ProposedNode, Reservation},
    node::{Membership, ProbeOutcome},
};
use std::{
    collections::BTreeMap,
    io::{
        ErrorKind, {self},
    },
    net::{Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket},
    sync::{Arc, PoisonError, RwLock},
    time::Duration,
};
use table::{Change, NodeAnswer};
use tokio::sync::{mpsc, watch::Sender};
use witness::Input;

/// Maximum number of observations queued for the watch. Further ones are dropped: a lasting failure is observed again.
const OBSERVATIONS_MAX: usize = 1_024;

/// A node whose request has timed out is only busy if it has sent a packet this recently.
const BUSY_SILENCE_MAX: Duration = Duration::from_millis(500);

/// A shared handle to the node table.
#[derive(Debug, Clone)]
pub struct Nodes {
    table: Arc<RwLock<NodeTable>>,
    watch_inbox: mpsc::Sender<Input>,
    zone: Option<Zone>,
    pub(crate) region: Option<String>,
    /// Signals a new membership, and a node that has failed or recovered.
    pub(crate) changed: Sender<()>,
    pub(crate) activity: NodeActivity,
}

impl Nodes {
    /// Nodes in `zone` are preferred. The receiver yields observations of nodes, for the watch.
    pub fn new(upstreams: &[Upstream], zone: Option<&str>, region: Option<String>) -> (Self, mpsc::Receiver<Input>) {
        let (watch_inbox, inbox) = mpsc::channel(OBSERVATIONS_MAX);
        let table = Arc::new(RwLock::new(NodeTable::new(upstreams)));
        let zone = zone.map(|name| Zone(name.into()));
        let activity = NodeActivity::default();
        (Self { table, watch_inbox, zone, region, changed: Sender::new(()), activity }, inbox)
    }

    /// Reads the table.
    pub fn look<T>(&self, look: impl FnOnce(&NodeTable) -> T) -> T {
        look(&self.table.read().unwrap_or_else(PoisonError::into_inner))
    }

    fn change<T>(&self, change: impl FnOnce(&mut NodeTable) -> T) -> T {
        change(&mut self.table.write().unwrap_or_else(PoisonError::into_inner))
    }

    /// A node by its id.
    pub fn get(&self, node: &NodeId) -> Option<NodeAddress> {
        self.look(|table| table.get(node))
    }

    /// The node's region, if this edge is in another one.
    pub(crate) fn far_region(&self, node: &NodeId) -> Option<String> {
        let own = self.region.as_deref()?;
        self.look(|table| table.region_of(node).filter(|region| *region != own).map(str::to_owned))
    }

    pub(crate) fn set_needs_priming(&self, node: &NodeId, needed: bool) {
        self.change(|table| table.set_needs_priming(node, needed));
    }

    /// The node of a placement, if the stream can still be there.
    pub(crate) fn home_of(&self, at: &Placement) -> Result<NodeAddress, ApiError> {
        let Some(node) = self.get(&at.node) else {
            tracing::error!(node = %at.node, "a stream is on a node that neither the membership nor SRS_UPSTREAM names");
            return Err(ApiError::NodeUnavailable);
        };
        // The node is down or has restarted, so its publisher is gone too.
        if node.lost || node.service.as_ref().is_some_and(|run| *run != at.service) {
            return Err(ApiError::StreamNotLive);
        }
        if node.up { Ok(node) } else { Err(ApiError::NodeUnavailable) }
    }

    /// Records a successful request to a node. Takes only a read lock unless the node had been failing.
    pub fn fine(&self, node: &NodeId, service: &ServiceId) {
        if self.look(|table| table.in_trouble(node)) && self.service(node).as_ref() == Some(service) {
            drop(self.change(|table| table.answers(node, service)));
            self.changed.send_replace(());
            self.tell_watch(Input::Observation {
                node: node.clone(),
                service: service.clone(),
                outcome: ProbeOutcome::Answered,
            });
        }
    }

    /// Reachable nodes with capacity, in order of preference for a new publisher of `stream`.
    /// A node's load is its number of known live streams.
    pub fn proposed(&self, stream: &StreamId, replica: &Replica) -> Result<Vec<ProposedNode>, Refusal> {
        self.look(|table| {
            let ring = &table.ring;
            let loads: BTreeMap<_, _> = replica.placements(|all| {
                let load = |streams| Load { streams, ..Load::default() };
                let count = |id| load(u32::try_from(all.on_node(id)).unwrap_or(u32::MAX));
                ring.members().iter().map(|member| (member.id.clone(), count(&member.id))).collect()
            });
            let zone = self.zone.as_ref();
            let region = self.region.as_deref();
            let policy = Policy { zone, region, ..Policy::default() };
            let decision = decide(ring, &loads, stream.as_str().as_bytes(), &policy);
            if let Some(refusal) = decision.refusal {
                return Err(refusal);
            }
            let known = decision.candidates.into_iter().filter_map(|node| table.get(&node));
            let proposed = known.filter_map(|at| Some(ProposedNode { service: at.service?, node: at.id }));
            Ok(proposed.take(PROPOSED_NODES_MAX).collect())
        })
    }

    /// A reservation for use while every control-api is unavailable: on the stream's last known home, or else its home
    /// on the last known ring. The node itself rejects a second publisher, and the edge that journals the hook makes
    /// the final decision. Fails if the stream is known to be live, or if this edge cannot use the node that all edges
    /// would choose.
    pub(crate) fn provisional(&self, stream: &StreamId, replica: &Replica) -> Result<Reservation, ApiError> {
        let (live, last) = replica.placements(|all| (all.get(stream).cloned(), all.last_home(stream).cloned()));
        self.look(|table| {
            if let Some(live) = &live
                && table.get(&live.node).is_none_or(|at| !at.lost && at.service.is_none_or(|run| run == live.service))
            {
                return Err(ApiError::StreamBusy { retry_after: BUSY_RETRY_SECONDS });
            }
            let home = live.as_ref().map(|live| &live.node).or_else(|| last.as_ref().map(|last| &last.node));
            let known = live.as_ref().map(|live| live.epoch).max(last.as_ref().map(|last| last.epoch)).unwrap_or(0);
            let home = table.home(stream.as_str().as_bytes(), home);
            let (node, service) = home.ok_or(ApiError::Unavailable { dependency: "control-api" })?;
            Ok(Reservation { node, service, epoch: known.saturating_add(1) })
        })
    }

    /// Whether a request failed only because the node is busy. Moving its streams would then spread the overload.
    fn is_busy(&self, node: &NodeId, error: SrsError) -> bool {
        error == SrsError::TimedOut && self.activity.silence(node) < BUSY_SILENCE_MAX
    }

    fn tell_watch(&self, input: Input) {
        if self.watch_inbox.try_send(input).is_err() {
            tracing::debug!("a report about a media node was dropped: the queue is full");
        }
    }

    /// The node's last known instance.
    pub fn service(&self, node: &NodeId) -> Option<ServiceId> {
        self.get(node).and_then(|at| at.service)
    }
}

/// The stream actors, as the receivers of changes in the cluster.
pub trait StreamEvents: std::fmt::Debug + Send + Sync {
    fn event(&self, event: &Event);
    /// Events have stopped arriving, or arrive again.
    fn healthy(&self, healthy: bool);
    /// A node has restarted as another instance, or is down.
    fn node_changed(&self, node: &NodeId, service: Option<&ServiceId>);
    /// A node does not respond to this edge.
    fn node_doubted(&self, node: &NodeId);
}

/// Propagates node changes to the streams and their sessions, the replica and the watch.
#[derive(Debug, Clone)]
pub struct Keeper {
    pub nodes: Nodes,
    pub streams: Arc<dyn StreamEvents>,
    pub replica: Replica,
    pub metrics: Metrics,
}

impl Keeper {
    /// Applies a stream event that originates at this edge.
    pub(crate) fn apply(&self, event: &Event) {
        self.replica.change_placements(|all| all.event(event, kit::clock::unix_ms()));
        self.streams.event(event);
    }

    /// Handles a node's response. A new instance ends everything on the previous one.
    pub fn record_answer(&self, answer: &NodeAnswer) {
        if answer.came_up || answer.before.is_some() {
            let restarted = answer.before.is_some();
            tracing::info!(node = %answer.id, service = %answer.service, restarted, "media node is responding");
            self.nodes.changed.send_replace(());
        }
        if answer.before.is_some() {
            self.ended(&answer.id, Some(&answer.service));
        }
        self.count();
    }

    /// Records a refused connection or a timeout. Returns true if that takes the node out of use until it responds
    /// again. Its streams then look up their placement again.
    pub(crate) fn failed(&self, node: &NodeId, service: &ServiceId, outcome: ProbeOutcome) -> bool {
        let went_down = self.take_out_of_use(node, outcome);
        self.nodes.tell_watch(Input::Observation { node: node.clone(), service: service.clone(), outcome });
        went_down
    }

    /// Returns whether the node was in use. Only the first failure wakes its pushes and pulls, so every failure must come through here.
    fn take_out_of_use(&self, node: &NodeId, outcome: ProbeOutcome) -> bool {
        let went_down = self.nodes.change(|table| table.fails(node, outcome));
        if went_down {
            self.nodes.changed.send_replace(());
            self.streams.node_doubted(node);
            self.count();
        }
        went_down
    }

    /// Records a failed request. A missing response may also be the hook's fault, so it only triggers a probe.
    pub(crate) fn erred(&self, node: &NodeId, service: &ServiceId, error: SrsError) {
        match error {
            SrsError::NotListening => drop(self.failed(node, service, ProbeOutcome::Refused)),
            SrsError::Unreachable => drop(self.failed(node, service, ProbeOutcome::Silent)),
            SrsError::TimedOut | SrsError::HungUp | SrsError::NoHook => {
                self.nodes.tell_watch(Input::Look { node: node.clone(), service: service.clone(), tell: false });
            }
            SrsError::Busy | SrsError::Refused | SrsError::Offer | SrsError::NameTaken | SrsError::BadAnswer(_) => {}
        }
    }

    /// Updates the node count metrics.
    pub fn count(&self) {
        let ((up, all), version) = self.nodes.look(|table| (table.counts(), table.version));
        self.metrics.nodes.known(up, all, version);
    }

    /// Ends everything on a node, except on its current instance, if it has one.
    fn ended(&self, node: &NodeId, service: Option<&ServiceId>) {
        let streams = self.replica.change_placements(|all| all.node_changed(node, service));
        self.streams.node_changed(node, service);
        self.nodes.changed.send_replace(());
        self.metrics.nodes.lost.inc();
        tracing::warn!(node = %node, streams, "media node lost its sessions");
    }

    fn change(&self, change: Change) {
        match change {
            Change::Lost(node) => {
                self.ended(&node, None);
                self.nodes.tell_watch(Input::Over(node));
            }
            Change::Restarted(node, service) => {
                self.ended(&node, Some(&service));
                self.nodes.tell_watch(Input::Over(node));
            }
            Change::Suspect(node) => {
                if let Some(service) = self.nodes.service(&node) {
                    self.nodes.tell_watch(Input::Look { node, service, tell: true });
                }
            }
        }
    }
}

impl Listener for Keeper {
    fn event(&self, event: &Event) {
        self.streams.event(event);
    }

    fn healthy(&self, healthy: bool) {
        self.streams.healthy(healthy);
    }

    fn members(&self, membership: &Membership) {
        match self.nodes.change(|table| table.learn(membership)) {
            Ok(changes) => {
                self.nodes.changed.send_replace(());
                changes.into_iter().for_each(|change| self.change(change));
            }
            Err(error) => {
                tracing::error!(%error, version = membership.version, "invalid membership; keeping the previous one");
            }
        }
        self.count();
    }
}

/// Resolves an endpoint, with `within` as the DNS timeout.
pub(crate) async fn resolve(endpoint: &str, within: Duration) -> io::Result<SocketAddr> {
    if let Ok(address) = endpoint.parse() {
        return Ok(address);
    }
    let mut found = tokio::time::timeout(within, tokio::net::lookup_host(endpoint)).await??;
    found.next().ok_or_else(|| ErrorKind::NotFound.into())
}

/// A UDP socket for one session, because SRS identifies sessions by their source address.
pub(crate) fn connect(node: SocketAddr) -> io::Result<UdpSocket> {
    let any: SocketAddr =
        if node.is_ipv4() { (Ipv4Addr::UNSPECIFIED, 0).into() } else { (Ipv6Addr::UNSPECIFIED, 0).into() };
    let socket = UdpSocket::bind(any)?;
    socket.connect(node)?;
    Ok(socket)
}
