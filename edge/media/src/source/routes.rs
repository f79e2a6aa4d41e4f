//! Says where an edge can get a stream from, and in which order the failover state machine tries those places.

use super::{Instance, Route};
use proto::SessionId;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Candidate {
    Node(Instance),
    /// The publisher's edge, in place of this node.
    Edge(Instance),
    /// The way into this edge's region, which does not depend on the node.
    Relay,
}

/// A pull's candidates in order: the stream's node, then the publisher's edge. In another region there is only the relay.
#[derive(Debug, Clone, Default)]
pub struct PullRoute {
    /// `None` without a publisher. The connection then stays, because an encoder usually returns to the same node.
    pub node: Option<Instance>,
    /// The node does not respond to this edge, or their link loses many packets. The pull returns to it when that ends.
    pub is_down: bool,
    /// The node responds, but has refused this pull.
    pub has_refused: bool,
    /// The publisher is at another edge, which can serve this pull.
    pub has_edge: bool,
    /// The node is in another region, and an edge can serve this pull.
    pub is_relayed: bool,
    /// A standby is taking over. Its edge has the frames before the node does.
    pub has_stand_in: bool,
}

impl Route<Candidate> for PullRoute {
    fn keeps(&self, candidate: &Candidate) -> bool {
        self.node.is_none() || self.candidates().contains(candidate)
    }

    fn candidates(&self) -> Vec<Candidate> {
        if self.is_relayed {
            return vec![Candidate::Relay];
        }
        if self.has_stand_in {
            return self.node.clone().map(Candidate::Edge).into_iter().collect();
        }
        let node = if self.is_down && self.has_edge { None } else { self.node.clone() };
        let edge = if self.has_edge && (self.is_down || self.has_refused) { self.node.clone() } else { None };
        node.map(Candidate::Node).into_iter().chain(edge.map(Candidate::Edge)).collect()
    }
}

/// The route of a track that only the edge of the current publisher has.
#[derive(Debug, Clone, Copy)]
pub struct PublisherRoute(pub Option<SessionId>);

impl Route<SessionId> for PublisherRoute {
    fn keeps(&self, publisher: &SessionId) -> bool {
        self.0.is_none_or(|current| current == *publisher)
    }

    fn candidates(&self) -> Vec<SessionId> {
        self.0.into_iter().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::source::{Action, Source};
    use std::time::Duration;

    fn instance(node: &str) -> Instance {
        Instance { node: node.parse().unwrap(), service: "s".parse().unwrap() }
    }

    fn connect(source: &mut Source<Candidate>, route: &PullRoute) -> Option<Candidate> {
        let Action::Connect(candidate) = source.poll(Duration::ZERO, route) else { return None };
        source.connected(Duration::ZERO, candidate.clone());
        Some(candidate)
    }

    #[test]
    fn a_pull_uses_the_publishers_edge_only_while_its_node_is_down() {
        let mut source = Source::pull();
        let up = PullRoute { node: Some(instance("a")), has_edge: true, ..PullRoute::default() };
        let down = PullRoute { is_down: true, ..up.clone() };
        assert_eq!(connect(&mut source, &up), Some(Candidate::Node(instance("a"))));
        assert_eq!(connect(&mut source, &PullRoute { has_edge: false, ..down.clone() }), None);
        assert_eq!(connect(&mut source, &down), Some(Candidate::Edge(instance("a"))));
        assert_eq!(connect(&mut source, &down), None);
        assert_eq!(connect(&mut source, &PullRoute::default()), None);
        assert_eq!(connect(&mut source, &up), Some(Candidate::Node(instance("a"))));
    }

    #[test]
    fn a_relayed_pull_outlasts_a_change_of_node_within_the_other_region() {
        let mut source = Source::pull();
        let far = |node| PullRoute { node: Some(instance(node)), is_relayed: true, ..PullRoute::default() };
        assert_eq!(connect(&mut source, &far("a")), Some(Candidate::Relay));
        assert_eq!(connect(&mut source, &far("b")), None);
        assert_eq!(
            connect(&mut source, &PullRoute { is_relayed: false, ..far("c") }),
            Some(Candidate::Node(instance("c")))
        );
    }

    #[test]
    fn a_refused_pull_stays_at_the_publishers_edge_until_the_stream_moves() {
        let mut source = Source::pull();
        let route = PullRoute { node: Some(instance("a")), has_edge: true, ..PullRoute::default() };
        assert_eq!(source.poll(Duration::ZERO, &route), Action::Connect(Candidate::Node(instance("a"))));
        let refused = PullRoute { has_refused: true, ..route.clone() };
        assert_eq!(connect(&mut source, &refused), Some(Candidate::Edge(instance("a"))));
        assert_eq!(connect(&mut source, &refused), None);
        let moved = PullRoute { node: Some(instance("b")), ..route };
        assert_eq!(connect(&mut source, &moved), Some(Candidate::Node(instance("b"))));
    }
}
