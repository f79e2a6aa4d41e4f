//! Explains a stream's placement to its owner, in `GET /v1/streams/{stream}/route?explain=1`.
//!
//! The handler collects what is [`Known`]. [`explained`] then repeats the placement decision without reserving anything.

use super::placement::Nodes;
use placement::{Judged, Load, MemberState, Policy, Verdict, Zone, explain};
use proto::{
    NodeId, StreamId,
    api::{Route, RouteNode, RoutePlacement, RouteVerdict},
    fleet::{EdgeInfo, Placement},
    node::{Membership, NodeLimits, NodeState},
};
use std::collections::BTreeMap;

#[derive(Debug)]
pub struct Known<'a> {
    pub nodes: &'a Nodes,
    /// The membership, for what the ring leaves out: whether a node that is down also drains.
    pub membership: &'a Membership,
    /// Each node's load. Its count of streams excludes this one; its clients and bandwidth do not.
    pub loads: &'a BTreeMap<NodeId, Load>,
    /// Unix milliseconds of each node's last heartbeat.
    pub received_ms: &'a BTreeMap<NodeId, u64>,
    /// The edge of the stream's publisher. Nodes in its region and zone are preferred.
    pub edge: Option<&'a EdgeInfo>,
    pub now_ms: u64,
}

/// A stream's placement, without an explanation.
pub fn placed(stream: StreamId, placement: Option<Placement>, now_ms: u64) -> Route {
    let placement = placement.map(|at| RoutePlacement {
        node: at.node,
        service: at.service,
        epoch: at.epoch,
        session: at.session,
        protocol: at.protocol,
        since_ms: at.since_ms,
        age_ms: now_ms.saturating_sub(at.since_ms),
    });
    Route {
        stream,
        placement,
        relays: Vec::new(),
        choice: None,
        refusal: None,
        why: None,
        membership: None,
        bound_percent: None,
        nodes: Vec::new(),
    }
}

/// Subtracts a live stream from its home's count of streams, so that a decision does not count it twice.
pub fn without(loads: &mut BTreeMap<NodeId, Load>, home: &NodeId) {
    if let Some(load) = loads.get_mut(home) {
        load.streams = load.streams.saturating_sub(1);
    }
}

/// Adds the decision that would be made now, with a verdict per node.
pub fn explained(route: &mut Route, known: &Known<'_>) {
    let region = known.edge.and_then(|edge| edge.region.as_deref());
    let zone = known.edge.and_then(|edge| edge.zone.as_deref()).map(|name| Zone(name.into()));
    let policy = Policy { zone: zone.as_ref(), region, ..Policy::default() };
    let judged = explain(&known.nodes.ring, known.loads, route.stream.as_str().as_bytes(), &policy);
    let home = route.placement.as_ref().map(|placement| placement.node.clone());
    route.nodes = judged.iter().enumerate().filter_map(|(at, one)| node(at, one, home.as_ref(), known)).collect();
    route.choice = judged.iter().find(|one| one.verdict == Verdict::Chosen).map(|one| one.node.clone());
    let decision = placement::decide(&known.nodes.ring, known.loads, route.stream.as_str().as_bytes(), &policy);
    route.refusal = decision.refusal.map(|refusal| refusal.to_string());
    route.membership = Some(known.nodes.version);
    route.bound_percent = Some(policy.bound_percent);
    route.why = Some(summary(route));
}

/// The relays of a stream in each region but that of its node.
pub fn relays(stream: &StreamId, home: &str, edges: &[EdgeInfo]) -> Vec<proto::api::RouteRelay> {
    let mut regions = BTreeMap::<_, Vec<_>>::new();
    for edge in edges.iter().filter(|edge| edge.state == proto::fleet::EdgeState::Ready) {
        edge.region
            .iter()
            .filter(|region| *region != home)
            .for_each(|region| regions.entry(region).or_default().push(&edge.id));
    }
    let relay = |(region, edges): (&String, Vec<_>)| {
        let mut relays = placement::relays(stream, edges).into_iter().cloned();
        Some(proto::api::RouteRelay { region: region.clone(), edge: relays.next()?, deputy: relays.next() })
    };
    regions.into_iter().filter_map(relay).collect()
}

fn node(at: usize, judged: &Judged, home: Option<&NodeId>, known: &Known<'_>) -> Option<RouteNode> {
    let member = known.nodes.ring.member(&judged.node)?;
    let load = known.loads.get(&judged.node).copied().unwrap_or_default();
    let listed = known.membership.members.iter().find(|listed| listed.id == judged.node);
    let (verdict, why) = match judged.verdict {
        Verdict::Chosen => (RouteVerdict::Chosen, None),
        Verdict::Candidate => (RouteVerdict::Candidate, None),
        Verdict::PassedOver(reason) => (RouteVerdict::PassedOver, Some(reason.to_string())),
    };
    let heartbeat_ms_ago = known.received_ms.get(&judged.node).map(|received| known.now_ms.saturating_sub(*received));
    Some(RouteNode {
        node: judged.node.clone(),
        order: u32::try_from(at.saturating_add(1)).unwrap_or(u32::MAX),
        state: listed.map_or(member.state.as_str(), |listed| NodeState::as_str(listed.state)).to_owned(),
        draining: listed.map_or(member.state == MemberState::Draining, |listed| listed.draining),
        heartbeat_ms_ago,
        weight: member.weight.get(),
        zone: member.zone.as_ref().map(ToString::to_string),
        region: member.region.clone(),
        streams: load.streams,
        clients: load.clients,
        kbps: load.bandwidth_kbps,
        bound: judged.bound,
        limits: NodeLimits {
            streams: member.limits.streams,
            clients: member.limits.clients,
            bandwidth_kbps: member.limits.bandwidth_kbps,
        },
        verdict,
        chosen: verdict == RouteVerdict::Chosen,
        home: home == Some(&judged.node),
        why,
    })
}

/// A human-readable summary.
fn summary(route: &Route) -> String {
    let Some(choice) = &route.choice else {
        let why = route.refusal.as_deref().unwrap_or("no node is available");
        return match &route.placement {
            Some(at) => format!("is on {} and stays there; a new broadcast would be refused: {why}", at.node),
            None => format!("would be refused: {why}"),
        };
    };
    let place = route.nodes.iter().find(|node| node.chosen).map_or(1, |node| node.order);
    let passed = match place {
        1 => "the preferred node".to_owned(),
        2 => "the second choice (1 node skipped)".to_owned(),
        more => format!("choice {more} ({} nodes skipped)", more.saturating_sub(1)),
    };
    match &route.placement {
        None => format!("would go to {choice}, {passed}"),
        Some(at) if at.node == *choice => format!("is on {choice}, {passed}"),
        Some(at) => format!(
            "is on {} and stays there: live streams are not rebalanced; a new broadcast would go to {choice}, {passed}",
            at.node
        ),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto::{ServiceId, SessionId, node::Member, session::Protocol};

    fn id(text: &str) -> NodeId {
        NodeId::parse(text).unwrap()
    }

    fn membership(states: &[(&str, NodeState, bool)]) -> Membership {
        let member = |(name, state, draining): &(&str, NodeState, bool)| Member {
            id: id(name),
            service: ServiceId::parse("run").ok(),
            state: *state,
            draining: *draining,
            evicts: false,
            weight: 2,
            zone: Some("east".to_owned()),
            region: None,
            at: Default::default(),
            public: Vec::new(),
            limits: NodeLimits { clients: Some(100), ..NodeLimits::default() },
        };
        Membership { version: 7, members: states.iter().map(member).collect() }
    }

    fn route(membership: &Membership, loads: &BTreeMap<NodeId, Load>, live_on: Option<&str>) -> Route {
        let nodes = Nodes::of(membership).unwrap();
        let received_ms = BTreeMap::from([(id("a"), 400)]);
        let known = Known { nodes: &nodes, membership, loads, received_ms: &received_ms, edge: None, now_ms: 1_000 };
        let stream = StreamId::parse("cam").unwrap();
        let placement = live_on.map(|node| Placement {
            stream: stream.clone(),
            node: id(node),
            service: ServiceId::parse("run").unwrap(),
            epoch: 3,
            session: SessionId::from_bytes([1; 16]),
            protocol: Protocol::Webrtc,
            since_ms: 900,
            edge: None,
        });
        let mut route = placed(stream, placement, 1_000);
        explained(&mut route, &known);
        route
    }

    #[test]
    fn every_node_is_listed_with_its_reason() {
        let states = [("a", NodeState::Up, false), ("b", NodeState::Down, true), ("c", NodeState::Up, true)];
        let listed = route(&membership(&states), &BTreeMap::new(), None);
        assert_eq!((listed.nodes.len(), listed.membership, listed.choice.as_ref()), (3, Some(7), Some(&id("a"))));
        let of = |name: &str| listed.nodes.iter().find(|node| node.node == id(name)).unwrap();
        assert_eq!(
            (of("a").verdict, of("a").heartbeat_ms_ago, of("a").why.as_deref()),
            (RouteVerdict::Chosen, Some(600), None)
        );
        assert_eq!((of("b").state.as_str(), of("b").draining, of("b").why.as_deref()), ("down", true, Some("is down")));
        assert_eq!(
            (of("c").state.as_str(), of("c").draining, of("c").why.as_deref()),
            ("up", true, Some("is draining"))
        );
        assert_eq!(of("a").bound, Some(2));
        assert_eq!((of("c").bound, of("c").weight, of("c").zone.as_deref()), (None, 2, Some("east")));
        assert_eq!(listed.nodes.iter().map(|node| node.order).collect::<Vec<_>>(), [1, 2, 3]);
        assert!(listed.why.unwrap().starts_with("would go to a, "));
    }

    #[test]
    fn a_live_stream_stays_on_its_node() {
        let up = membership(&[("a", NodeState::Up, false), ("b", NodeState::Down, false)]);
        let listed = route(&up, &BTreeMap::new(), Some("b"));
        assert_eq!((listed.choice, listed.placement.map(|at| at.age_ms)), (Some(id("a")), Some(100)));
        assert!(listed.nodes.iter().any(|node| node.home && node.node == id("b")));
        assert!(listed.why.unwrap().starts_with("is on b and stays there"));
    }

    #[test]
    fn the_refusal_is_shown_when_no_node_is_available() {
        let down = membership(&[("a", NodeState::Down, false)]);
        let listed = route(&down, &BTreeMap::new(), None);
        assert_eq!((listed.choice, listed.refusal.as_deref()), (None, Some("no media node is up")));
        assert_eq!(listed.why.as_deref(), Some("would be refused: no media node is up"));
        let listed = route(&membership(&[]), &BTreeMap::new(), None);
        assert_eq!(listed.refusal.as_deref(), Some("there are no media nodes"));
    }

    #[test]
    fn the_stream_itself_is_not_in_its_homes_load() {
        let load = |streams| Load { streams, ..Load::default() };
        let mut loads = BTreeMap::from([(id("a"), load(1)), (id("b"), load(0))]);
        without(&mut loads, &id("a"));
        without(&mut loads, &id("b"));
        without(&mut loads, &id("c"));
        assert_eq!(loads, BTreeMap::from([(id("a"), load(0)), (id("b"), load(0))]));
    }
}
