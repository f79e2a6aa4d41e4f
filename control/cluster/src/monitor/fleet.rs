//! The media nodes as every process of the cluster reads them: the last [`Membership`] this one knows, and how it is written.
//!
//! It is made of what is enrolled and judged, over the version it was made from. Each prober says its own nodes; everybody else's are left as they are.

use super::{Monitor, ports::MonitorPorts};
use crate::{
    claims::{placement::Nodes, ports::RedisUnavailable},
    nodes::health::Input,
};
use parking_lot::RwLock;
use placement::RingError;
use proto::{
    NodeId, ServiceId,
    fleet::ControlInfo,
    node::{Member, Membership},
};
use std::sync::Arc;

/// The last membership, empty until one was read or made, and its ring, so that it is not built for each decision.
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

    /// Takes a membership in unless it is older than the last; true if it is newer.
    pub fn learn(&self, membership: Membership) -> bool {
        let mut last = self.last.write();
        let newer = membership.version > last.version;
        if newer {
            *last = Arc::new(membership);
        }
        newer
    }
}

/// Tries to write over what others wrote meanwhile; the next second tries again.
const TRIES: usize = 8;

/// A node's run, and the time at which another control-api had a hook or heartbeat of it, by its own clock, in unix milliseconds.
pub type LastSeen = (NodeId, ServiceId, u64);

impl<P: MonitorPorts> Monitor<P> {
    /// Takes in what Redis has of the other control-apis: which there are, the nodes' states as they judged them, and the hooks they had.
    pub fn learn(&self, controls: Vec<ControlInfo>, membership: Membership, hooks: &[LastSeen]) {
        let now_ms = self.ports.unix_ms();
        // The states first: whoever judges from now on begins with them.
        self.learn_membership(membership);
        self.health.controls.learn(controls, now_ms);
        for (node, service, at_ms) in hooks {
            self.health.relayed_hook(node, service, *at_ms, now_ms);
        }
        // What is not as this process judges it is written again: Redis may have lost it.
        self.health.mark_dirty();
    }

    fn learn_membership(&self, membership: Membership) {
        let now_ms = self.ports.unix_ms();
        for member in &membership.members {
            self.health.step(&member.id, Input::JudgedElsewhere(member.state, member.service.clone()), now_ms);
        }
        self.fleet.learn(membership);
    }

    /// Writes what this process judges where Redis says otherwise. With Redis away the last membership goes on with what is judged here, in this
    /// process alone.
    pub(super) async fn write_membership(&self) {
        let _one_at_a_time = self.health.hold().await;
        for _ in 0..TRIES {
            let read = self.ports.membership().await;
            let last = read.clone().unwrap_or_else(|_| self.fleet.membership().as_ref().clone());
            let Some(next) = self.judged_over(&last) else {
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

    /// `last` with the nodes that this process judges as it judges them.
    fn judged_over(&self, last: &Membership) -> Option<Membership> {
        let now_ms = self.ports.unix_ms();
        let judged = self.health.judged();
        if judged.is_empty() && last.members.is_empty() {
            return None;
        }
        let member =
            |(node, state, service): &(NodeId, _, Option<ServiceId>)| self.ports.member(node, *state, service.as_ref());
        let members: Vec<Member> = judged.iter().filter_map(member).collect();
        let enrolled = self.ports.enrolled();
        let is_ours = |node: &NodeId| {
            judged.iter().any(|(id, ..)| id == node)
                || (!enrolled.contains(node) && !judged.is_empty() && self.health.controls.is_ours(node, now_ms))
        };
        compose(last, members, is_ours, self.fleet.membership().version, now_ms)
    }
}

/// The membership after this process said what it judges, or `None` when that is what `last` says already.
///
/// `ours` are the nodes this process judges; `is_ours` also knows those that are not enrolled any more, which are left out then. `known` is the
/// newest version this process has seen anywhere.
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
    fn each_prober_says_its_own() {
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
