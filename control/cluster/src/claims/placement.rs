//! Chooses a new publisher's node, from the pure decision of [`placement`] and the edge's proposal, which takes
//! precedence where it is eligible.

use crate::nodes::heartbeat::SILENT_MS;
use placement::{Decision, Load, Member, MemberState, Policy, Ring, RingError, Weight, Zone, decide};
use proto::{
    NodeId, ServiceId, StreamId,
    fleet::NodeInfo,
    internal::ProposedNode,
    node::{self, Membership},
};
use std::collections::BTreeMap;

/// The input for placement: the ring and each node's instance. Built once per membership version.
#[derive(Debug, Clone)]
pub struct Nodes {
    /// The membership's version; 0 if built from this process's own heartbeat data.
    pub version: u64,
    pub ring: Ring,
    /// Each node's instance, if known.
    pub runs: BTreeMap<NodeId, ServiceId>,
}

impl Nodes {
    pub fn of(membership: &Membership) -> Result<Self, RingError> {
        let members: Vec<Member> = membership.members.iter().map(member).collect();
        let run = |member: &node::Member| Some((member.id.clone(), member.service.clone()?));
        Ok(Self {
            version: membership.version,
            ring: Ring::build(&members)?,
            runs: membership.members.iter().filter_map(run).collect(),
        })
    }

    /// Builds an equally weighted ring from heartbeats, until the first membership arrives. This process may have just
    /// started, so a node without any heartbeat can get a stream, but only if no node has a recent one.
    pub fn of_heartbeats(all: &[(NodeId, Option<NodeInfo>)], now_ms: u64) -> Result<Self, RingError> {
        let member = |(id, info): &(NodeId, Option<NodeInfo>)| {
            let state = match info {
                None => MemberState::Suspect,
                Some(info) if now_ms.saturating_sub(info.seen_at_ms) >= SILENT_MS => MemberState::Down,
                Some(_) => MemberState::Up,
            };
            Member { state, ..Member::new(id.clone()) }
        };
        let members: Vec<Member> = all.iter().map(member).collect();
        let runs = all.iter().filter_map(|(id, info)| Some((id.clone(), info.as_ref()?.service.clone()))).collect();
        Ok(Self { version: 0, ring: Ring::build(&members)?, runs })
    }

    /// Whether this is the node's current instance, as far as is known.
    pub fn agrees(&self, node: &NodeId, service: &ServiceId) -> bool {
        self.ring.member(node).is_some() && self.runs.get(node).is_none_or(|run| run == service)
    }
}

/// Converts a member for the ring. Its weight is clamped to 1 to 100.
pub fn member(member: &node::Member) -> Member {
    let weight = u64::from(member.weight.clamp(1, placement::WEIGHT_MAX));
    Member {
        id: member.id.clone(),
        weight: Weight::new(weight).unwrap_or_default(),
        zone: member.zone.as_deref().map(|zone| Zone(zone.into())),
        region: member.region.clone(),
        state: MemberState::of(member),
        limits: member.limits,
    }
}

/// A decision with its inputs, so that it can be explained.
#[derive(Debug, Clone)]
pub struct PlacementDecision {
    pub nodes: std::sync::Arc<Nodes>,
    /// Each node's load. A missing node has none.
    pub loads: BTreeMap<NodeId, Load>,
    pub decision: Decision,
}

pub fn decided(
    nodes: std::sync::Arc<Nodes>,
    loads: BTreeMap<NodeId, Load>,
    stream: &StreamId,
    policy: &Policy<'_>,
) -> PlacementDecision {
    let decision = decide(&nodes.ring, &loads, stream.as_str().as_bytes(), policy);
    PlacementDecision { nodes, loads, decision }
}

/// The bound that a claim checks atomically against a node's stream count: ⌈[`placement::BOUND_PERCENT`] % of its
/// weighted mean⌉ over `among`, and its own limit.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LoadBound {
    pub among: Vec<NodeId>,
    pub weight: u32,
    /// The total weight of `among`.
    pub weights: u32,
    /// The node's absolute stream limit.
    pub limit: Option<u32>,
}

impl PlacementDecision {
    /// The nodes to try, in order: the eligible ones that the edge proposes, or else our own candidates.
    pub fn order(&self, proposed: &[ProposedNode]) -> Vec<ProposedNode> {
        let fit = |entry: &&ProposedNode| {
            self.decision.candidates.contains(&entry.node) && self.nodes.agrees(&entry.node, &entry.service)
        };
        let order: Vec<ProposedNode> = proposed.iter().filter(fit).cloned().collect();
        if !order.is_empty() {
            return order;
        }
        let own = self.decision.candidates.iter();
        own.filter_map(|node| Some(ProposedNode { node: node.clone(), service: self.nodes.runs.get(node)?.clone() }))
            .collect()
    }

    /// [`Self::order`], preceded by the edge's first choice even if that node is at its bound. A publisher that replaces another there adds no
    /// load, and the claim's [`LoadBound`] rejects any other.
    pub fn order_for_claim(&self, proposed: &[ProposedNode]) -> Vec<ProposedNode> {
        let order = self.order(proposed);
        let is_at_bound = |first: &&ProposedNode| {
            !order.contains(first)
                && self.decision.among.contains(&first.node)
                && self.nodes.agrees(&first.node, &first.service)
        };
        proposed.first().filter(is_at_bound).cloned().into_iter().chain(order).collect()
    }

    /// The bound for a claim on `node`; `None` if that node cannot take a stream.
    pub fn room(&self, node: &NodeId) -> Option<LoadBound> {
        let among = &self.decision.among;
        let weight = |node: &NodeId| self.nodes.ring.member(node).map_or(0, |member| u32::from(member.weight.get()));
        among.contains(node).then(|| LoadBound {
            weight: weight(node),
            weights: among.iter().map(weight).fold(0, u32::saturating_add).max(1),
            limit: self.nodes.ring.member(node).and_then(|member| member.limits.streams),
            among: among.clone(),
        })
    }

    /// Explains why no node is available: lists each that was skipped, or proposed with an outdated instance.
    pub fn no_node_reason(&self, proposed: &[ProposedNode]) -> String {
        let mut reasons: Vec<String> =
            self.decision.passed_over.iter().map(|passed| format!("{} {}", passed.node, passed.reason)).collect();
        for entry in proposed {
            match self.nodes.runs.get(&entry.node) {
                _ if self.nodes.ring.member(&entry.node).is_none() => {
                    reasons.push(format!("{} is not enrolled", entry.node));
                }
                Some(run) if *run != entry.service => reasons.push(format!("{} was restarted", entry.node)),
                Some(_) | None => {}
            }
        }
        if let (true, Some(refusal)) = (reasons.is_empty(), self.decision.refusal) {
            reasons.push(refusal.to_string());
        }
        reasons.join(", ")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto::node::{NodeAddresses, NodeLimits, NodeState};
    use std::sync::Arc;

    fn id(text: &str) -> NodeId {
        NodeId::parse(text).unwrap()
    }

    fn run(text: &str) -> ServiceId {
        ServiceId::parse(text).unwrap()
    }

    fn of(name: &str, state: NodeState, draining: bool, weight: u8) -> node::Member {
        node::Member {
            id: id(name),
            service: Some(run("run1")),
            state,
            draining,
            evicts: false,
            weight,
            zone: None,
            region: None,
            at: NodeAddresses::default(),
            public: Vec::new(),
            limits: NodeLimits { streams: Some(10), ..NodeLimits::default() },
        }
    }

    fn asked(entries: &[(&str, &str)]) -> Vec<ProposedNode> {
        entries.iter().map(|(node, service)| ProposedNode { node: id(node), service: run(service) }).collect()
    }

    fn with(members: Vec<node::Member>, loads: &[(&str, u32)]) -> PlacementDecision {
        let nodes = Nodes::of(&Membership { version: 3, members }).unwrap();
        let loads = loads.iter().map(|(node, streams)| (id(node), Load { streams: *streams, ..Load::default() }));
        let stream = StreamId::parse("cam").unwrap();
        decided(Arc::new(nodes), loads.collect(), &stream, &Policy::default())
    }

    #[test]
    fn a_node_is_down_after_three_missed_heartbeats() {
        let last = |seen_at_ms: u64| {
            let info = serde_json::json!({ "id": "n1", "service": "run1", "seen_at_ms": seen_at_ms });
            Some(serde_json::from_value(info).unwrap())
        };
        let state = |info, now_ms| Nodes::of_heartbeats(&[(id("n1"), info)], now_ms).unwrap().ring.members()[0].state;
        assert_eq!(state(None, 0), MemberState::Suspect, "never heard");
        assert_eq!(state(last(100_000), 114_999), MemberState::Up);
        assert_eq!(state(last(100_000), 115_000), MemberState::Down);
        assert_eq!(state(last(100_000), 1), MemberState::Up, "a clock that is behind");
    }

    #[test]
    fn a_suspect_node_accepts_streams_unless_it_drains() {
        let states = [NodeState::Joining, NodeState::Up, NodeState::Suspect, NodeState::Down];
        let accepts = |state, draining| MemberState::of(&of("n1", state, draining, 1)).accepts_streams();
        assert_eq!(states.map(|state| accepts(state, false)), [false, true, true, false]);
        assert_eq!(states.map(|state| accepts(state, true)), [false; 4]);
    }

    #[test]
    fn draining_overrides_up_and_suspect_but_not_down() {
        let state = |state, draining| member(&of("n1", state, draining, 0)).state;
        assert_eq!(state(NodeState::Up, true), MemberState::Draining);
        assert_eq!(state(NodeState::Suspect, true), MemberState::Draining);
        assert_eq!(state(NodeState::Down, true), MemberState::Down);
        assert_eq!(state(NodeState::Joining, true), MemberState::Joining);
        assert_eq!(state(NodeState::Suspect, false), MemberState::Suspect);
        assert_eq!(member(&of("n1", NodeState::Up, false, 0)).weight.get(), 1);
    }

    #[test]
    fn claim_tries_a_first_choice_at_its_bound_but_not_a_draining_one() {
        let members = ["n1", "n2", "n3", "n4"].map(|name| of(name, NodeState::Up, name == "n4", 1));
        let decided = with(members.into(), &[("n1", 1)]);
        let proposed = asked(&[("n4", "run1"), ("n1", "run1"), ("n2", "run1")]);
        assert_eq!(decided.order_for_claim(&proposed), proposed[2..]);
        assert_eq!(decided.order_for_claim(&proposed[1..]), proposed[1..]);
    }

    #[test]
    fn the_first_eligible_proposal_overrides_our_own_choice() {
        let up = |name| of(name, NodeState::Up, false, 1);
        let members = vec![up("n1"), up("n2"), up("n3"), of("n4", NodeState::Down, false, 1)];
        let all = with(members.clone(), &[]);
        assert_eq!(all.order(&asked(&[("n3", "run1"), ("n1", "run1")])), asked(&[("n3", "run1"), ("n1", "run1")]));
        assert_eq!(all.order(&asked(&[("n4", "run1"), ("n2", "old"), ("n1", "run1")])), asked(&[("n1", "run1")]));
        let own = all.order(&asked(&[("n4", "run1"), ("n2", "old"), ("n9", "run1")]));
        assert_eq!(own.len(), 3, "none of the proposed is fit, so the own order: {own:?}");
        let why = all.no_node_reason(&asked(&[("n2", "old"), ("n9", "run1")]));
        assert!(why.contains("n2 was restarted") && why.contains("n9 is not enrolled"), "{why}");
        let bound = with(members, &[("n1", 4), ("n2", 0), ("n3", 1)]);
        assert_eq!(bound.order(&asked(&[("n1", "run1"), ("n2", "run1")])), asked(&[("n2", "run1")]), "over its bound");
    }

    #[test]
    fn room_counts_the_nodes_that_can_take_a_stream() {
        let members = vec![
            of("n1", NodeState::Up, false, 3),
            of("n2", NodeState::Up, false, 1),
            of("n3", NodeState::Up, true, 9),
            of("n4", NodeState::Up, false, 1),
        ];
        let decided = with(members, &[("n4", 10)]);
        let room = decided.room(&id("n1")).unwrap();
        let mut among = room.among;
        let wanted = vec![id("n1"), id("n2")];
        among.sort();
        assert_eq!((among, room.weight, room.weights, room.limit), (wanted, 3, 4, Some(10)));
        assert_eq!(decided.room(&id("n3")), None, "draining");
        assert_eq!(decided.room(&id("n4")), None, "full");
    }
}
