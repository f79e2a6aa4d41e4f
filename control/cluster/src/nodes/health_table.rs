//! This process's view of every media node's health, and the work in progress for each. The rules are in
//! [`super::health`]; [`crate::monitor`] probes and executes the outputs.

use super::{
    controls::Controls,
    health::{Health, Input, Output, Witness},
};
use parking_lot::Mutex;
use proto::{
    NodeId, ServiceId,
    node::{NodeState, ProbeOutcome},
};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::atomic::{AtomicBool, AtomicU64, Ordering},
};
use tokio::sync::Notify;

/// Probe interval for a healthy node: at most one probe per second across the cluster.
const PROBE_INTERVAL_MS: u64 = 1_000;
/// Probe interval for a node whose state may be about to change: see [`Health::needs_fast_probes`].
const FAST_PROBE_INTERVAL_MS: u64 = 250;
/// How long edges have to begin moving their publishers off a failed node. Their progress is checked at this interval. Remaining
/// sessions are ended once there is none, and again to catch late ones.
pub const END_AFTER_MS: u64 = 5_000;
/// Two heartbeat intervals, which is shorter than any verdict based on silence alone.
const CONTACT_TIMEOUT_MS: u64 = 10_000;

/// A control-api's latest hook or heartbeat from a node's instance.
#[derive(Debug, Clone)]
pub struct LastSeen {
    pub node: NodeId,
    pub service: ServiceId,
    /// In Unix milliseconds, on the clock of the control-api that received it.
    pub at_ms: u64,
}

/// The state and instance of a node that this process probes.
#[derive(Debug, Clone)]
pub struct ProbedNode {
    pub node: NodeId,
    pub state: NodeState,
    pub service: Option<ServiceId>,
}

/// Work on a node; one of each kind at a time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Work {
    Probe,
    /// Another control-api is asked to probe it.
    AskAnother,
    /// Checking a recovered node for orphans.
    EndOrphans,
    /// Ending the sessions of a node that is down.
    End,
}

#[derive(Debug, Default)]
struct Entry {
    health: Health,
    ours: bool,
    /// When it is probed next, unix milliseconds.
    due_ms: u64,
    busy: BTreeSet<Work>,
    /// The last response of any kind, for measuring detection time.
    alive_ms: u64,
    /// When this process last received a hook from it, and when that was last shared with other control-apis.
    hooked_ms: u64,
    shared_ms: u64,
    /// The last hook timestamp read from Redis, on the clock of the control-api that wrote it.
    relayed_ms: Option<u64>,
    /// When its sessions were last ended, or the delay before that last started.
    ended_ms: u64,
}

#[derive(Debug)]
pub struct HealthTable {
    nodes: Mutex<BTreeMap<NodeId, Entry>>,
    pub controls: Controls,
    /// Signals that the membership must be written, or a node probed.
    pub wake: Notify,
    dirty: AtomicBool,
    /// When a packet last arrived from any node or edge.
    contact_ms: AtomicU64,
    writing: tokio::sync::Mutex<()>,
}

impl HealthTable {
    pub fn new(controls: Controls) -> Self {
        Self {
            nodes: Mutex::default(),
            controls,
            wake: Notify::new(),
            dirty: AtomicBool::new(true),
            contact_ms: AtomicU64::new(0),
            writing: tokio::sync::Mutex::default(),
        }
    }

    /// A node's state, as decided here or by its prober; `None` if it is not enrolled.
    pub fn state(&self, node: &NodeId) -> Option<NodeState> {
        self.nodes.lock().get(node).map(|entry| entry.health.state())
    }

    /// A node's current instance, from its last heartbeat or probe.
    pub fn instance_of(&self, node: &NodeId) -> Option<ServiceId> {
        self.nodes.lock().get(node).and_then(|entry| entry.health.service().cloned())
    }

    /// Whether nothing has been heard of any node or edge lately. Their silence is then more likely a fault of this host's network.
    pub fn is_isolated(&self, now_ms: u64) -> bool {
        let contact_ms = self.contact_ms.load(Ordering::Relaxed);
        contact_ms > 0 && now_ms.saturating_sub(contact_ms) >= CONTACT_TIMEOUT_MS && !self.nodes.lock().is_empty()
    }

    /// Records contact with a node or an edge.
    fn record_contact(&self, now_ms: u64) {
        self.contact_ms.fetch_max(now_ms, Ordering::Relaxed);
    }

    /// Records a hook as a sign of life, without a round trip. Other control-apis learn of it within a second.
    pub fn hook(&self, node: &NodeId, service: &ServiceId, now_ms: u64) {
        let mut nodes = self.nodes.lock();
        let Some(entry) = nodes.get_mut(node) else { return };
        if entry.health.service() != Some(service) {
            return;
        }
        entry.hooked_ms = now_ms;
        entry.alive_ms = now_ms;
        self.record_contact(now_ms);
        let outputs = entry.health.step(Input::Hook(service.clone()), now_ms);
        if outputs.contains(&Output::Probe) {
            entry.due_ms = now_ms;
            self.wake.notify_one();
        }
    }

    /// Blocks this process's membership updates while the guard lives.
    pub async fn hold(&self) -> tokio::sync::MutexGuard<'_, ()> {
        self.writing.lock().await
    }

    /// Schedules a membership update.
    pub fn mark_dirty(&self) {
        self.dirty.store(true, Ordering::Relaxed);
        self.wake.notify_one();
    }

    /// Returns and clears the dirty flag.
    pub fn take_dirty(&self) -> bool {
        self.dirty.swap(false, Ordering::Relaxed)
    }

    /// Steps one node's state machine. Returns its outputs, and the milliseconds since its last sign of life.
    pub fn step(&self, node: &NodeId, input: Input, now_ms: u64) -> (Vec<Output>, Option<u64>) {
        let is_isolated = self.is_isolated(now_ms);
        let is_informed = self.controls.is_informed(now_ms);
        let all_relay = self.controls.all_relay(now_ms);
        let mut nodes = self.nodes.lock();
        let is_up = |(other, entry): &(&NodeId, &Entry)| *other != node && entry.health.state() == NodeState::Up;
        let up = nodes.iter().filter(is_up).count();
        let all = nodes.len();
        let others_arrive = nodes.iter().filter(is_up).any(|(_, entry)| entry.health.hooks.are_arriving(now_ms));
        let Some(entry) = nodes.get_mut(node) else { return (Vec::new(), None) };
        entry.health.compare(2 * up >= all);
        entry.health.hooks.compare(others_arrive && all_relay, now_ms);
        if is_isolated {
            entry.health.forget_silence(now_ms);
        }
        // A node that was down may have recovered unnoticed, so the delay before its sessions are ended starts again.
        if is_isolated && !is_informed {
            entry.ended_ms = now_ms;
        }
        let before = entry.alive_ms;
        let alive = match &input {
            Input::Heartbeat(_) | Input::RelayedHeartbeat(_) | Input::Report(_, _, ProbeOutcome::Answered) => true,
            Input::Hook(_)
            | Input::Report(..)
            | Input::Checked(_)
            | Input::Stale(_)
            | Input::ProberVerdict(..)
            | Input::Disconnected
            | Input::Tick => false,
        };
        if alive {
            entry.alive_ms = now_ms;
        }
        if alive || matches!(input, Input::Report(Witness::Edge(_), ..) | Input::Report(_, _, ProbeOutcome::Refused)) {
            self.record_contact(now_ms);
        }
        let outputs = entry.health.step(input, now_ms);
        for output in &outputs {
            match output {
                // Starts the delay before its sessions are ended.
                Output::Changed { to: NodeState::Down, .. } => entry.ended_ms = now_ms,
                Output::Probe => {
                    entry.due_ms = now_ms;
                    self.wake.notify_one();
                }
                Output::Changed { .. } | Output::NewInstance(_) | Output::AskAnother | Output::EndOrphans => {}
            }
        }
        (outputs, (before > 0).then(|| now_ms.saturating_sub(before)))
    }

    /// Hooks that the other control-apis do not know of yet.
    pub fn unshared(&self, now_ms: u64) -> Vec<LastSeen> {
        let mut nodes = self.nodes.lock();
        let mut out = Vec::new();
        for (node, entry) in nodes.iter_mut().filter(|(_, entry)| !entry.ours && entry.hooked_ms > entry.shared_ms) {
            if let Some(service) = entry.health.service() {
                out.push(LastSeen { node: node.clone(), service: service.clone(), at_ms: entry.hooked_ms });
            }
            entry.shared_ms = now_ms.max(entry.hooked_ms);
        }
        out
    }

    /// Records a hook that another control-api received at `at_ms` on its own clock.
    pub fn relayed_hook(&self, node: &NodeId, service: &ServiceId, at_ms: u64, now_ms: u64) {
        let mut nodes = self.nodes.lock();
        let Some(entry) = nodes.get_mut(node) else { return };
        let previous = entry.relayed_ms.replace(at_ms);
        // The writers' clocks differ, so a newer hook can have a lower timestamp: any change is a new hook.
        if previous == Some(at_ms) {
            return;
        }
        // The first value read can be of any age.
        let received_ms = if previous.is_none() { at_ms.min(now_ms).max(entry.health.last_seen_ms()) } else { now_ms };
        entry.health.step(Input::Hook(service.clone()), received_ms);
    }

    /// Creates the entry of an enrolled node, if it is missing.
    pub fn ensure(&self, node: &NodeId) {
        self.nodes.lock().entry(node.clone()).or_insert_with(|| {
            let mut entry = Entry::default();
            entry.health.set_prober(false);
            entry
        });
    }

    /// Forgets nodes that are not enrolled any more; true if there were some.
    pub fn retain(&self, enrolled: &[NodeId]) -> bool {
        let mut nodes = self.nodes.lock();
        let before = nodes.len();
        nodes.retain(|node, _| enrolled.contains(node));
        nodes.len() != before
    }

    /// Whether this process is becoming the node's prober. Creates the entry if it is missing.
    pub fn is_new_to(&self, node: &NodeId, ours: bool) -> bool {
        self.ensure(node);
        ours && self.nodes.lock().get(node).is_some_and(|entry| !entry.ours)
    }

    /// Sets whether this process is the node's prober, and returns whether that changed.
    pub fn set_prober(&self, node: &NodeId, ours: bool, now_ms: u64) -> bool {
        let mut nodes = self.nodes.lock();
        let Some(entry) = nodes.get_mut(node) else { return false };
        let changed = entry.ours != ours;
        if changed {
            entry.ours = ours;
            entry.due_ms = now_ms;
            entry.health.set_prober(ours);
        }
        changed
    }

    /// Whether this process is the node's prober.
    pub fn is_prober_of(&self, node: &NodeId) -> bool {
        self.nodes.lock().get(node).is_some_and(|entry| entry.ours)
    }

    /// The nodes that this process probes, each with its state and instance.
    pub fn own_states(&self) -> Vec<ProbedNode> {
        let nodes = self.nodes.lock();
        let ours = nodes.iter().filter(|(_, entry)| entry.ours);
        ours.map(|(node, entry)| ProbedNode {
            node: node.clone(),
            state: entry.health.state(),
            service: entry.health.service().cloned(),
        })
        .collect()
    }

    /// Starts work on a node and returns its instance, unless that work is in progress. [`Self::finish`] ends it.
    pub fn begin(&self, node: &NodeId, work: Work) -> Option<ServiceId> {
        let mut nodes = self.nodes.lock();
        let entry = nodes.get_mut(node)?;
        let service = entry.health.service().cloned()?;
        entry.busy.insert(work).then_some(service)
    }

    /// The same for ending a failed node's sessions. That is due once edges had time to move them, and then repeats.
    pub fn begin_end(&self, node: &NodeId, now_ms: u64) -> Option<ServiceId> {
        let mut nodes = self.nodes.lock();
        let entry = nodes.get_mut(node)?;
        let service = entry.health.service().cloned()?;
        let due = entry.health.is_gone(now_ms) && now_ms.saturating_sub(entry.ended_ms) >= END_AFTER_MS;
        if !due || !entry.busy.insert(Work::End) {
            return None;
        }
        entry.ended_ms = now_ms;
        Some(service)
    }

    /// Work on a node has ended.
    pub fn finish(&self, node: &NodeId, work: Work) {
        if let Some(entry) = self.nodes.lock().get_mut(node) {
            entry.busy.remove(&work);
        }
    }

    /// Starts a probe if one is due. [`Self::end_probe`] ends it.
    pub fn begin_probe(&self, node: &NodeId, now_ms: u64) -> bool {
        let mut nodes = self.nodes.lock();
        let Some(entry) = nodes.get_mut(node) else { return false };
        if entry.due_ms > now_ms || !entry.busy.insert(Work::Probe) {
            return false;
        }
        entry.due_ms = u64::MAX;
        true
    }

    /// Ends a probe, and schedules the next after `stretch` times the usual interval.
    pub fn end_probe(&self, node: &NodeId, now_ms: u64, stretch: u64) {
        let mut nodes = self.nodes.lock();
        let Some(entry) = nodes.get_mut(node) else { return };
        entry.busy.remove(&Work::Probe);
        let every = if entry.health.needs_fast_probes() { FAST_PROBE_INTERVAL_MS } else { PROBE_INTERVAL_MS };
        // A probe that was requested meanwhile can wait for the short interval.
        let asked = if entry.due_ms == u64::MAX { every } else { every.min(FAST_PROBE_INTERVAL_MS) };
        entry.due_ms = now_ms.saturating_add(asked.saturating_mul(stretch));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto::ControlId;

    #[test]
    fn an_outdated_membership_does_not_retire_the_running_instance() {
        let table = HealthTable::new(Controls::new(ControlId::parse("control-0").unwrap()));
        let node = NodeId::parse("n1").unwrap();
        let [old, new] = ["run1", "run2"].map(|id| ServiceId::parse(id).unwrap());
        table.ensure(&node);
        table.step(&node, Input::Heartbeat(new.clone()), 1_000);
        for service in [&old, &new, &old] {
            table.step(&node, Input::ProberVerdict(NodeState::Up, Some(service.clone())), 2_000);
        }
        assert_eq!(table.instance_of(&node), Some(new));
    }

    /// Two nodes that were up at 1 s. Until 30 s, the first is silent and the second does what `second` says.
    fn state_of_silent_node(second: impl Fn(u64) -> ProbeOutcome) -> NodeState {
        let table = HealthTable::new(Controls::new(ControlId::parse("control-0").unwrap()));
        let nodes = ["n1", "n2"].map(|id| NodeId::parse(id).unwrap());
        let service = ServiceId::parse("run1").unwrap();
        let probed = |outcome| Input::Report(Witness::Prober, service.clone(), outcome);
        for node in &nodes {
            table.ensure(node);
            table.set_prober(node, true, 0);
            for input in [Input::Heartbeat(service.clone()), Input::Checked(true), probed(ProbeOutcome::Answered)] {
                table.step(node, input, 1_000);
            }
            assert_eq!(table.state(node), Some(NodeState::Up));
        }
        for now_ms in (2_000..=30_000).step_by(1_000) {
            for (node, outcome) in nodes.iter().zip([ProbeOutcome::Silent, second(now_ms)]) {
                table.step(node, probed(outcome), now_ms);
            }
        }
        table.state(&nodes[0]).unwrap()
    }

    #[test]
    fn silence_is_inconclusive_while_all_nodes_are_silent() {
        assert_eq!(state_of_silent_node(|_| ProbeOutcome::Answered), NodeState::Down);
        assert_eq!(state_of_silent_node(|_| ProbeOutcome::Silent), NodeState::Suspect);
        let returns = |now_ms| if now_ms < 25_000 { ProbeOutcome::Silent } else { ProbeOutcome::Answered };
        assert_eq!(state_of_silent_node(returns), NodeState::Suspect, "the silence counts from the return");
    }

    #[test]
    fn an_isolated_control_postpones_the_end_of_a_node_that_was_down() {
        let table = HealthTable::new(Controls::new(ControlId::parse("control-0").unwrap()));
        let node = NodeId::parse("n1").unwrap();
        let service = ServiceId::parse("run1").unwrap();
        table.ensure(&node);
        table.step(&node, Input::Heartbeat(service.clone()), 1_000);
        table.step(&node, Input::ProberVerdict(NodeState::Down, Some(service.clone())), 2_000);
        table.set_prober(&node, true, 2_000);
        let is_ended = |now_ms| {
            table.step(&node, Input::Report(Witness::Prober, service.clone(), ProbeOutcome::Silent), now_ms);
            table.begin_end(&node, now_ms).is_some()
        };
        assert!(!is_ended(20_000));
        table.controls.learn(Vec::new(), 24_000);
        assert!(!is_ended(24_000), "the node may have recovered, and not have been probed since");
        assert!(is_ended(20_000 + END_AFTER_MS));
    }

    /// The changes of the first of two nodes that always answer probes. `heard` says whose heartbeat arrives in which second.
    fn changes_with_heartbeats(heard: impl Fn(usize, u64) -> bool) -> Vec<(u64, NodeState)> {
        let table = HealthTable::new(Controls::new(ControlId::parse("control-0").unwrap()));
        let nodes = ["n1", "n2"].map(|id| NodeId::parse(id).unwrap());
        let service = ServiceId::parse("run1").unwrap();
        let mut states = Vec::new();
        for second in 1..90 {
            for (index, node) in nodes.iter().enumerate() {
                table.ensure(node);
                table.set_prober(node, true, 0);
                let heartbeat = heard(index, second).then(|| Input::Heartbeat(service.clone()));
                let probed = Input::Report(Witness::Prober, service.clone(), ProbeOutcome::Answered);
                for input in heartbeat.into_iter().chain([Input::Checked(true), Input::Stale(false), probed]) {
                    table.step(node, input, second * 1_000);
                }
            }
            states.push((second, table.state(&nodes[0]).unwrap()));
        }
        states.dedup_by_key(|(_, state)| *state);
        states
    }

    #[test]
    fn a_node_whose_hooks_fail_is_down_until_they_arrive_again() {
        use NodeState::{Down, Joining, Up};
        let fails = |second| (11..60).contains(&second);
        let alone = changes_with_heartbeats(|node, second| node == 1 || !fails(second));
        assert_eq!(alone, [(1, Up), (22, Down), (60, Joining), (61, Up)]);
        assert_eq!(changes_with_heartbeats(|_, second| !fails(second)), [(1, Up)], "the cause is shared");
        let returns_later = |node, second| !fails(second) && (node == 1 || !(60..65).contains(&second));
        assert_eq!(changes_with_heartbeats(returns_later), [(1, Up)]);
    }

    #[test]
    fn a_hook_relayed_by_a_slower_clock_is_a_sign_of_life() {
        let table = HealthTable::new(Controls::new(ControlId::parse("control-0").unwrap()));
        let node = NodeId::parse("n1").unwrap();
        let service = ServiceId::parse("run1").unwrap();
        table.ensure(&node);
        table.set_prober(&node, true, 0);
        table.step(&node, Input::Heartbeat(service.clone()), 1_000);
        let signs = [(5_000, 5_100), (4_000, 6_000), (4_000, 7_000)].map(|(at_ms, now_ms)| {
            table.relayed_hook(&node, &service, at_ms, now_ms);
            table.nodes.lock()[&node].health.last_seen_ms()
        });
        assert_eq!(signs, [5_000, 6_000, 6_000]);
    }
}
