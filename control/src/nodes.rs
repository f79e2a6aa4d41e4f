//! The enrolled media nodes and a copy of `ks:nodes`, held in memory so that decisions never wait for a store.

mod checks;

pub use checks::Checked;

use checks::Checks;
use cluster::nodes::{enrolment::Enrolment, heartbeat as nodes, heartbeat_validation};
use parking_lot::RwLock;
use proto::{NodeId, ServiceId, fleet::NodeInfo, node::NodeAddresses, secret::sha256_hex};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};
use tokio::sync::{Mutex, MutexGuard, Notify};

pub type Enrolments = BTreeMap<NodeId, Arc<Enrolment>>;

/// [`crate::monitor::enrolment`] syncs the enrolments from PostgreSQL. During an outage, the last loaded ones apply.
#[derive(Debug)]
pub struct Nodes {
    enrolled: RwLock<Arc<Enrolments>>,
    secrets: RwLock<BTreeSet<String>>,
    last: RwLock<BTreeMap<NodeId, NodeInfo>>,
    checks: Checks,
    /// Held while loading enrolments, so that an older result never overwrites a newer one. True once `NODES_BOOTSTRAP` is stored.
    reading: Mutex<bool>,
    changed: Notify,
}

/// A node that needs its dial-back checks.
#[derive(Debug)]
pub struct Due {
    pub info: NodeInfo,
    /// The node's addresses, if known.
    pub at: Option<NodeAddresses>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum HeartbeatOutcome {
    /// The first heartbeat that this process has seen from the node.
    First,
    Same,
    Restarted,
    /// From an instance that has ended, or a node that is no longer enrolled.
    Stale,
}

impl Nodes {
    /// Starts with these enrolments and no heartbeats.
    pub fn new(enrolled: impl IntoIterator<Item = Enrolment>) -> Self {
        let nodes = Self {
            enrolled: RwLock::default(),
            secrets: RwLock::default(),
            last: RwLock::default(),
            checks: Checks::default(),
            reading: Mutex::default(),
            changed: Notify::new(),
        };
        nodes.enrol(enrolled);
        nodes
    }

    pub fn enrolments(&self) -> Arc<Enrolments> {
        Arc::clone(&self.enrolled.read())
    }

    /// The node's enrolment, if it has one.
    pub fn enrolment(&self, node: &NodeId) -> Option<Arc<Enrolment>> {
        self.enrolments().get(node).cloned()
    }

    /// Replaces the enrolments, and discards the state of all other nodes.
    pub fn enrol(&self, enrolled: impl IntoIterator<Item = Enrolment>) {
        let enrolled: Enrolments = enrolled.into_iter().map(|node| (node.id.clone(), Arc::new(node))).collect();
        let enrolled = Arc::new(enrolled);
        let all = enrolled.values().map(|node| &node.secrets);
        let hashes = all.flat_map(|own| own.previous.iter().map(|(hash, _)| hash).chain([&own.current]));
        *self.secrets.write() = hashes.cloned().collect();
        // This comes first, so that a concurrent heartbeat cannot restore what is removed below.
        *self.enrolled.write() = Arc::clone(&enrolled);
        self.last.write().retain(|node, _| enrolled.contains_key(node));
        self.checks.keep(|node| enrolled.contains_key(node));
    }

    /// Whether this is any node's current or previous secret. The lookup uses its hash, so timing reveals nothing.
    pub fn is_secret(&self, secret: &str) -> bool {
        let hash = sha256_hex(secret.as_bytes());
        self.secrets.read().contains(&hash)
    }

    /// The lock for loading enrolments. Its value is true once `NODES_BOOTSTRAP` is stored.
    pub async fn reading(&self) -> MutexGuard<'_, bool> {
        self.reading.lock().await
    }

    /// Schedules a reload, because the enrolments may have changed elsewhere.
    pub fn request_reload(&self) {
        self.changed.notify_one();
    }

    pub async fn wait(&self) {
        self.changed.notified().await;
    }

    pub fn record_heartbeat(&self, mut info: NodeInfo) -> HeartbeatOutcome {
        let mut last = self.last.write();
        if self.enrolment(&info.id).is_none() {
            return HeartbeatOutcome::Stale;
        }
        if let Some(known) = last.get(&info.id) {
            info.bandwidth_kbps = nodes::bandwidth_kbps(known, &info);
        }
        let beat = match last.get(&info.id) {
            None => HeartbeatOutcome::First,
            Some(known) if known.service == info.service => HeartbeatOutcome::Same,
            Some(known) if nodes::is_newer_instance(known, &info) => HeartbeatOutcome::Restarted,
            Some(_) => return HeartbeatOutcome::Stale,
        };
        last.insert(info.id.clone(), info);
        if beat != HeartbeatOutcome::Same {
            self.checks.due.notify_one();
        }
        beat
    }

    /// Merges heartbeats that other control-apis received. Returns the nodes that have restarted.
    pub fn merge(&self, infos: Vec<NodeInfo>) -> Vec<NodeInfo> {
        let enrolled = self.enrolments();
        let mut last = self.last.write();
        let mut restarted = Vec::new();
        for info in infos.into_iter().filter(|info| enrolled.contains_key(&info.id)) {
            match last.get(&info.id) {
                Some(known) if known.seen_at_ms >= info.seen_at_ms => continue,
                Some(known) if known.service != info.service => restarted.push(info.clone()),
                Some(_) | None => {}
            }
            last.insert(info.id.clone(), info);
        }
        restarted
    }

    pub fn info(&self, node: &NodeId) -> Option<NodeInfo> {
        self.last.read().get(node).cloned()
    }

    /// Whether this instance of the node has passed its dial-back checks.
    pub fn is_checked(&self, node: &NodeId, run: &ServiceId) -> bool {
        self.checks(node).is_some_and(|checked| checked.ok && checked.service == *run)
    }

    /// A node's addresses, from its enrolment or else its heartbeat.
    pub fn addresses(&self, node: &NodeId) -> Option<NodeAddresses> {
        let enrolled = self.enrolment(node)?;
        enrolled.at.clone().or_else(|| self.last.read().get(node).and_then(heartbeat_validation::addresses))
    }

    pub fn api(&self, node: &NodeId) -> Option<String> {
        self.addresses(node).map(|at| format!("http://{}", at.api))
    }

    /// The node's latest dial-back result, if any.
    pub fn checks(&self, node: &NodeId) -> Option<Checked> {
        self.checks.of(node).0
    }

    pub fn rejection_reason(&self, node: &NodeId) -> Option<String> {
        self.checks.of(node).1
    }

    /// Stores a dial-back result. Returns whether it changed.
    pub fn checked(&self, node: &NodeId, checked: Checked) -> bool {
        self.enrolments().contains_key(node) && self.checks.learn(node, checked)
    }

    /// Records that a heartbeat was accepted (`None`) or rejected. Returns whether that changed.
    pub fn set_rejection(&self, node: &NodeId, why: Option<String>) -> bool {
        self.enrolments().contains_key(node) && self.checks.refuse(node, why)
    }

    /// Applies the heartbeat rate limit. The error is the time to wait, in milliseconds.
    pub fn check_heartbeat_rate(&self, node: &NodeId, now_ms: u64) -> Result<(), u64> {
        self.checks.beat(node, now_ms)
    }

    pub fn due(&self, now_ms: u64) -> Vec<Due> {
        let last = self.all().into_iter().filter_map(|(node, info)| Some((self.addresses(&node), info?)));
        let is_due = |due: &Due| {
            let last = self.checks(&due.info.id);
            Checked::is_due(last.as_ref(), &due.info, due.at.as_ref(), now_ms)
        };
        last.map(|(at, info)| Due { info, at }).filter(is_due).collect()
    }

    /// Waits until a new or restarted node needs its dial-back checks.
    pub async fn wait_due(&self) {
        self.checks.due.notified().await;
    }

    /// Every enrolled node with its latest heartbeat.
    pub fn all(&self) -> Vec<(NodeId, Option<NodeInfo>)> {
        let last = self.last.read();
        self.enrolments().keys().map(|node| (node.clone(), last.get(node).cloned())).collect()
    }
}
