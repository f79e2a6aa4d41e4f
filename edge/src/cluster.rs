//! This edge as a member of the cluster: its identity, its clients for Redis and control-api, and what it knows of the other members.

pub(crate) mod clock;
pub mod control;
pub(crate) mod drain;
pub(crate) mod load;
pub mod nodes;
pub(crate) mod peers;
pub mod replica;
pub mod srs;

use crate::{error::ApiError, metrics::Metrics};
use control::{Control, ControlError};
use kit::{kv::Kv, loss::Target, shutdown::Supervisor};
use load::Load;
use nodes::Nodes;
use parking_lot::Mutex;
use peers::Peers;
use proto::{EdgeId, NodeId, SessionId, internal::EndedSession, session::EndReason};
use replica::{Replica, Secrets};
use std::{
    sync::{Arc, atomic::AtomicU64},
    time::Duration,
};
use tokio_util::{sync::CancellationToken, task::TaskTracker};

/// How long the node connection of a publisher that another party ends is left open for that party's kick.
/// SRS crashes when a kick interrupts an unpublish that is waiting for its last `on_hls` hook.
pub(crate) const KICK_TIMEOUT: Duration = Duration::from_secs(2);

#[derive(Debug)]
pub struct Cluster {
    pub(crate) edge: EdgeId,
    pub kv: Kv,
    pub(crate) control: Control,
    pub replica: Replica,
    pub nodes: Nodes,
    pub(crate) peers: Arc<Peers>,
    pub(crate) metrics: Metrics,
    pub(crate) drain: Drain,
    pub(crate) load: Load,
    /// Tasks that hold or release something in the cluster. Shutdown waits for them.
    pub(crate) tasks: TaskTracker,
    pub supervisor: Supervisor,
}

/// A node's name in [`kit::loss::LossyLinks`].
fn node_link_name(node: &NodeId) -> String {
    format!("node {node}")
}

impl Cluster {
    pub(crate) fn secrets(&self) -> Result<Arc<Secrets>, ApiError> {
        self.replica.secrets().ok_or(ApiError::Unavailable { dependency: "the cluster secret" })
    }

    /// Whether a stream's node is in another region, and its frames can be fetched from another edge instead.
    pub(crate) fn is_relayed(&self, at: &proto::fleet::Placement) -> bool {
        self.nodes.far_region(&at.node).is_some_and(|region| {
            self.peers.reaches_publisher(at)
                || !self.peers.filter(|peer| peer.region.as_ref() == Some(&region)).is_empty()
        })
    }

    /// Whether the link to a stream's node loses many packets, and the link to its publisher's edge does not.
    pub(crate) fn is_only_node_lossy(&self, at: &proto::fleet::Placement) -> bool {
        if !self.peers.lossy.contains(&node_link_name(&at.node)) {
            return false;
        }
        let edge = at.edge.as_ref().and_then(|edge| self.peers.by_id(edge));
        edge.is_some_and(|edge| !self.peers.is_lossy(&edge))
    }

    /// Watches the links to the other edges, the nodes, the control-apis and `redis` for packet loss.
    pub(crate) async fn monitor_loss(self: Arc<Self>, redis: Vec<Target>, stop: CancellationToken) {
        let targets = || {
            let edges = self.peers.probed().into_iter().map(|peer| (peer.link_name(), peer.url));
            let nodes = self.nodes.look(nodes::NodeTable::in_use).into_iter();
            let nodes = nodes.map(|node| (node_link_name(&node.id), node.api.into()));
            let controls = self.control.origins().into_iter().map(|url| url.origin().ascii_serialization());
            let controls = controls.map(|url| (format!("the control-api at {url}"), url));
            let servers = edges.chain(nodes).chain(controls).filter_map(|(name, url)| Target::at_url(name, &url));
            servers.chain(redis.iter().cloned()).collect()
        };
        stop.run_until_cancelled(self.peers.lossy.monitor(targets)).await;
    }

    /// Releases something in the background. Without a runtime the process is exiting, and it expires instead.
    pub(crate) fn clean_up(&self, task: impl Future<Output = ()> + Send + 'static) {
        if let Ok(runtime) = tokio::runtime::Handle::try_current() {
            self.tasks.spawn_on(task, &runtime);
        }
    }

    /// Tells control-api why a publisher is about to end, which the node's hook cannot.
    ///
    /// Returns false if another party is ending it at the node. SRS crashes when two parties end one session.
    pub(crate) async fn announce_end(&self, id: SessionId, reason: EndReason) -> bool {
        match self.control.ending(&EndedSession { id, reason, traffic: None }).await {
            Ok(()) => true,
            Err(ControlError::Busy { .. }) => false,
            Err(error) => {
                tracing::warn!(session.id = %id, ?reason, %error, "cannot report why a broadcast ends");
                true
            }
        }
    }
}

/// How far a drain has come.
#[derive(Debug, Default)]
pub(crate) struct Drain {
    /// Cancelled when the edge stops accepting sessions.
    pub(crate) started: CancellationToken,
    /// Cancelled when load balancers have had time to notice the drain.
    pub(crate) noticed: CancellationToken,
    /// Cancelled when other edges should take over recordings and restreams.
    pub(crate) handover: CancellationToken,
    /// Cancelled when the remaining sessions are about to be cut.
    pub(crate) over: CancellationToken,
    pub(crate) deadlines: Mutex<Deadlines>,
    /// Recorded segments that are overdue in the spool, which may not outlive this edge.
    pub(crate) segments_waiting: AtomicU64,
}

/// In Unix milliseconds.
#[derive(Debug, Default)]
pub(crate) struct Deadlines {
    /// Set through the API, which may change it.
    pub(crate) requested: Option<u64>,
    /// A later request cannot extend this, because the supervisor that sent the signal will kill the process.
    pub(crate) signalled: Option<u64>,
}

impl Drain {
    pub(crate) fn deadline_ms(&self) -> Option<u64> {
        let Deadlines { requested, signalled } = *self.deadlines.lock();
        requested.into_iter().chain(signalled).min()
    }

    pub(crate) fn is_signalled(&self) -> bool {
        self.deadlines.lock().signalled.is_some()
    }

    pub(crate) fn is_overdue(&self) -> bool {
        self.deadline_ms().is_none_or(|at| at <= kit::clock::unix_ms())
    }
}
