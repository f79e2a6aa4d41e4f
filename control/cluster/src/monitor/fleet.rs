//! This process's copy of the cluster's [`Membership`], and its updates.
//!
//! It is built from enrolments and health states, and written by compare-and-swap on its version. Each prober updates
//! only its own nodes.

use super::{Monitor, ports::MonitorPorts};
use crate::{
    claims::{placement::Nodes, ports::RedisUnavailable},
    nodes::{
        health::Input,
        health_table::{LastSeen, ProbedNode},
    },
};
use parking_lot::RwLock;
use placement::RingError;
use proto::{
    NodeId,
    fleet::ControlInfo,
    node::{Member, Membership},
};
use std::sync::Arc;

/// The latest membership (initially empty) and its ring, cached to avoid a rebuild for each decision.
#[derive(Debug, Default)]
pub struct Fleet {
    last: RwLock<Arc<Membership>>,
    ring: RwLock<Option<Arc<Nodes>>>,
}

impl Fleet {
    pub fn membership(&self) -> Arc<Membership> {
        Arc::clone(&self.last.read())
    }

    pub fn member(&self, node: &NodeId) -> Option<Member> {
        self.membership().members.iter().find(|member| member.id == *node).cloned()
    }

    pub fn ring(&self) -> Result<Option<Arc<Nodes>>, RingError> {
        let membership = self.membership();
        if membership.members.is_empty() {
            return Ok(None);
        }
        let known = self.ring.read().clone();
        if known.as_ref().is_some_and(|ring| ring.version == membership.version) {
            return Ok(known);
        }
        let ring = Some(Arc::new(Nodes::of(&membership)?));
        self.ring.write().clone_from(&ring);
        Ok(ring)
    }

    /// Adopts a membership if it is newer, and returns whether it was.
    pub fn learn(&self, membership: Membership) -> bool {
        let mut last = self.last.write();
        let newer = membership.version > last.version;
        if newer {
            *last = Arc::new(membership);
        }
        newer
    }
}

/// Maximum attempts of one write that keeps conflicting. After that, the monitor's next turn starts another write.
const WRITE_ATTEMPTS_MAX: usize = 8;

impl<P: MonitorPorts> Monitor<P> {
    /// Applies the other control-apis' state from Redis: their entries, their nodes' states, and their last hooks.
    pub fn learn(&self, controls: Vec<ControlInfo>, membership: Membership, hooks: &[LastSeen]) {
        let now_ms = self.ports.unix_ms();
        // States come first, because a new prober starts from them.
        self.learn_membership(membership);
        self.health.controls.learn(controls, now_ms);
        for LastSeen { node, service, at_ms } in hooks {
            self.health.relayed_hook(node, service, *at_ms, now_ms);
        }
        // Rewrites our nodes' states where they differ, because Redis may have lost them.
        self.health.mark_dirty();
    }

    fn learn_membership(&self, membership: Membership) {
        let now_ms = self.ports.unix_ms();
        for member in &membership.members {
            self.health.step(&member.id, Input::ProberVerdict(member.state, member.service.clone()), now_ms);
        }
        self.fleet.learn(membership);
    }

    /// Writes our nodes' states to Redis where they differ. Without Redis, it updates only this process's copy.
    pub(super) async fn write_membership(&self) {
        let _one_at_a_time = self.health.hold().await;
        for _ in 0..WRITE_ATTEMPTS_MAX {
            let read = self.ports.membership().await;
            let last = read.clone().unwrap_or_else(|_| self.fleet.membership().as_ref().clone());
            let Some(next) = self.merge_own_states(&last) else {
                self.learn_membership(last);
                return;
            };
            let written = match read {
                Ok(_) => self.ports.replace_membership(last.version, &next).await,
                Err(error) => Err(error),
            };
            if let Ok(true) | Err(RedisUnavailable) = written {
                self.fleet.learn(next);
                return;
            }
        }
        self.health.mark_dirty();
    }

    /// `last`, updated with the states of the nodes that this process probes.
    fn merge_own_states(&self, last: &Membership) -> Option<Membership> {
        let now_ms = self.ports.unix_ms();
        let own_states = self.health.own_states();
        if own_states.is_empty() && last.members.is_empty() {
            return None;
        }
        let member = |own: &ProbedNode| self.ports.member(&own.node, own.state, own.service.as_ref());
        let members: Vec<Member> = own_states.iter().filter_map(member).collect();
        let enrolled = self.ports.enrolled();
        let is_ours = |node: &NodeId| {
            own_states.iter().any(|own| own.node == *node)
                || (!enrolled.contains(node) && !own_states.is_empty() && self.health.controls.is_ours(node, now_ms))
        };
        compose(last, members, is_ours, self.fleet.membership().version, now_ms)
    }
}

/// Merges this process's nodes into `last`. Returns `None` if nothing changes.
///
/// `ours` are the nodes that this process probes. `is_ours` also covers those that are no longer enrolled, which are
/// removed. `known` is the newest version that this process has seen.
pub fn compose(
    last: &Membership,
    ours: Vec<Member>,
    is_ours: impl Fn(&NodeId) -> bool,
    known: u64,
    now_ms: u64,
) -> Option<Membership> {
    let mut members: Vec<Member> = last.members.iter().filter(|member| !is_ours(&member.id)).cloned().collect();
    members.extend(ours);
    members.sort_by(|a, b| a.id.cmp(&b.id));
    if members == last.members && last.version >= known && last.version > 0 {
        return None;
    }
    Some(Membership { version: last.version.max(known).saturating_add(1).max(now_ms), members })
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto::node::{NodeAddresses, NodeState};

    #[test]
    fn an_older_membership_changes_nothing() {
        let fleet = Fleet::default();
        assert!(fleet.learn(Membership { version: 5, members: Vec::new() }));
        assert!(!fleet.learn(Membership { version: 5, members: Vec::new() }));
        assert!(!fleet.learn(Membership { version: 4, members: Vec::new() }));
        assert_eq!(fleet.membership().version, 5);
    }

    fn member(id: &str, state: NodeState) -> Member {
        Member {
            id: NodeId::parse(id).unwrap(),
            service: None,
            state,
            draining: false,
            evicts: false,
            weight: 1,
            zone: None,
            region: None,
            at: NodeAddresses::default(),
            public: Vec::new(),
            limits: proto::node::NodeLimits::default(),
        }
    }

    #[test]
    fn each_prober_updates_only_its_own_nodes() {
        let last = Membership {
            version: 7,
            members: vec![
                member("a", NodeState::Up),
                member("b", NodeState::Up),
                member("gone", NodeState::Up),
                member("z", NodeState::Up),
            ],
        };
        let ours = || vec![member("c", NodeState::Joining), member("b", NodeState::Down)];
        let is_ours = |id: &NodeId| ["b", "c", "gone"].contains(&id.as_str());
        let next = compose(&last, ours(), is_ours, 7, 5).unwrap();
        assert_eq!(next.version, 8);
        let ids: Vec<_> = next.members.iter().map(|m| (m.id.as_str(), m.state)).collect();
        assert_eq!(
            ids,
            [("a", NodeState::Up), ("b", NodeState::Down), ("c", NodeState::Joining), ("z", NodeState::Up)]
        );
        assert_eq!(compose(&next, ours(), is_ours, 8, 9), None, "nothing new");
        assert_eq!(compose(&next, ours(), is_ours, 20, 9).unwrap().version, 21, "Redis is behind what was decided");
        assert_eq!(compose(&Membership::default(), Vec::new(), is_ours, 0, 99).unwrap().version, 99);
    }
}
