//! Keeps the state of each media node, combined from the membership, `SRS_UPSTREAM` and this edge's own observations.
//!
//! It does no I/O: events, responses and timeouts are passed in.

mod node;

use crate::config::Upstream;
use node::{Node, Own};
use placement::{MEMBERS_MAX, Member, MemberState, Ring, RingError};
use proto::{
    NodeId, ServiceId, StreamId,
    internal::ProposedNode,
    node::{Membership, NodeAddresses, ProbeOutcome},
    srs::api::Versions,
};
use std::collections::{BTreeMap, BTreeSet};
use url::Url;

/// Consecutive timeouts after which this edge considers a node down.
const SILENCES_MAX: u32 = 2;
/// The error for a node whose `code` is not 0, or whose id or instance is invalid.
const NAMELESS: &str = "reports no valid identity";

/// A node's addresses and health.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NodeAddress {
    pub id: NodeId,
    pub api: Url,
    /// The node's media addresses; `None` for an absent port.
    pub at: NodeAddresses,
    /// Its instance, once known.
    pub service: Option<ServiceId>,
    /// It is reachable, as far as this edge knows.
    pub up: bool,
    /// The cluster has declared it down, so its sessions are lost.
    pub lost: bool,
    /// One witness has reported it as unreachable.
    pub suspect: bool,
    /// Its version of SRS can delete a stream while a client is opening it.
    pub needs_priming: bool,
}

/// The effect of a node's response.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NodeAnswer {
    pub id: NodeId,
    pub service: ServiceId,
    /// The previous instance, whose sessions are lost.
    pub before: Option<ServiceId>,
    /// It was considered down, or had never responded.
    pub came_up: bool,
}

/// What a membership changed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Change {
    /// It is down or no longer enrolled, so its sessions are lost.
    Lost(NodeId),
    /// It has a new instance, so the previous one's sessions are lost.
    Restarted(NodeId, ServiceId),
    /// One witness cannot reach it, so it should be probed.
    Suspect(NodeId),
}

/// A node of `SRS_UPSTREAM`. Its id may be unknown until it responds.
#[derive(Debug, Clone)]
struct Fixed {
    upstream: Upstream,
    id: Option<NodeId>,
}

/// All nodes by id, and their ring. Down nodes stay on the ring, so that other streams keep their candidate order.
#[derive(Debug, Clone)]
pub struct NodeTable {
    fixed: Vec<Fixed>,
    nodes: BTreeMap<NodeId, Node>,
    /// Version of the last membership; 0 before the first.
    pub version: u64,
    /// The ring, with each node's present state.
    pub ring: Ring,
}

impl NodeTable {
    /// Starts with the nodes of `SRS_UPSTREAM`.
    ///
    /// # Panics
    ///
    /// Never: every valid value of the setting fits a ring.
    pub fn new(upstreams: &[Upstream]) -> Self {
        let fixed: Vec<Fixed> =
            upstreams.iter().map(|upstream| Fixed { id: upstream.id.clone(), upstream: upstream.clone() }).collect();
        let nodes: BTreeMap<_, _> =
            fixed.iter().filter_map(|one| Some((one.id.clone()?, Node::fixed(&one.upstream)))).collect();
        // At most 64 nodes of weight 100 make 1,024,000 points, and ids are distinct by the setting's grammar.
        let ring = build(&nodes).expect("SRS_UPSTREAM's limits fit a ring");
        Self { fixed, nodes, version: 0, ring }
    }

    /// The indexes and origins of the `SRS_UPSTREAM` nodes to poll. Omits failing ones, which are already being probed.
    pub fn to_poll(&self) -> Vec<(usize, Url)> {
        let mut polled = Vec::new();
        for (index, one) in self.fixed.iter().enumerate() {
            let node = one.id.as_ref().and_then(|id| self.nodes.get(id));
            let is_failing = node.is_some_and(|node| node.own == Own::Fails);
            if !is_failing {
                polled.push((index, one.upstream.api.clone()));
            }
        }
        polled
    }

    /// The id of a node of `SRS_UPSTREAM`, once it is known.
    pub fn fixed_id(&self, index: usize) -> Option<NodeId> {
        self.fixed.get(index)?.id.clone()
    }

    /// The number of nodes in use, and the total.
    pub fn counts(&self) -> (usize, usize) {
        let nameless = self.fixed.iter().filter(|one| one.id.is_none()).count();
        let up = self.nodes.values().filter(|node| node.is_usable()).count();
        (up, self.nodes.len().saturating_add(nameless))
    }

    /// A node by its id, if it has an address.
    pub fn get(&self, id: &NodeId) -> Option<NodeAddress> {
        let node = self.nodes.get(id)?;
        Some(NodeAddress {
            id: id.clone(),
            api: node.api.clone()?,
            at: node.at.clone(),
            service: node.service.clone(),
            up: !node.fails() && !node.lost(),
            lost: node.lost(),
            suspect: node.member_state() == Some(MemberState::Suspect),
            needs_priming: node.needs_priming,
        })
    }

    pub fn region_of(&self, id: &NodeId) -> Option<&str> {
        self.nodes.get(id)?.region.as_deref()
    }

    pub fn set_needs_priming(&mut self, id: &NodeId, needed: bool) {
        if let Some(node) = self.nodes.get_mut(id) {
            node.needs_priming = needed;
        }
    }

    /// Nodes that take or keep streams.
    pub fn in_use(&self) -> Vec<NodeAddress> {
        self.nodes.keys().filter_map(|id| self.get(id)).filter(|node| node.up).collect()
    }

    /// The nodes that do not respond to this edge, although the cluster uses them.
    pub fn unreachable(&self) -> Vec<NodeId> {
        let unreachable = self.nodes.iter().filter(|(_, node)| node.is_unreachable());
        unreachable.map(|(id, _)| id.clone()).collect()
    }

    /// Whether streams can stay on this instance: it is reachable, and is not evicting them.
    pub fn keeps(&self, id: &NodeId, service: &ServiceId) -> bool {
        let Some(node) = self.nodes.get(id) else { return false };
        let is_same_instance = node.service.as_ref().is_none_or(|known| known == service);
        let evicts = node.member.as_ref().is_some_and(|member| member.evicts);
        is_same_instance && !node.fails() && !node.lost() && !evicts
    }

    /// A stream's failover node: the next one on the ring that is up, in the same region if possible. It depends only
    /// on the membership, so all edges agree.
    pub fn successor(&self, stream: &StreamId, home: &NodeId) -> Option<ProposedNode> {
        let owners = self.ring.owners(stream.as_str().as_bytes());
        let others = owners.filter(|member| member.id != *home);
        let usable = others.filter_map(|member| self.propose(&member.id));
        usable.min_by_key(|next| self.region_of(&next.node) != self.region_of(home))
    }

    /// A node with its instance, if the cluster considers it up and the instance is known.
    fn propose(&self, id: &NodeId) -> Option<ProposedNode> {
        let node = self.nodes.get(id)?;
        if node.cluster_state() != MemberState::Up {
            return None;
        }
        Some(ProposedNode { node: id.clone(), service: node.service.clone()? })
    }

    /// Whether the node is in the membership. Only members are reported to control-api.
    pub fn is_member(&self, id: &NodeId) -> bool {
        self.nodes.get(id).is_some_and(|node| node.member.is_some())
    }

    /// Whether a request from this edge to the node has failed, and none has succeeded since.
    pub fn in_trouble(&self, id: &NodeId) -> bool {
        self.nodes.get(id).is_some_and(|node| node.own == Own::Fails || node.silences > 0)
    }

    /// A stream's node while control-api is unavailable: its last one, or else its home on the ring. This depends only
    /// on the membership, so edges with the same membership agree. `None` if there is none, or if this edge cannot
    /// reach it: another edge still might, so choosing the next one could admit two publishers.
    pub fn home(&self, stream: &[u8], last: Option<&NodeId>) -> Option<(NodeId, ServiceId)> {
        let id = match last {
            Some(id) if self.cluster_state(id).is_some_and(MemberState::accepts_streams) => id,
            _ => {
                let up = self.first_owner(stream, MemberState::Up);
                up.or_else(|| self.first_owner(stream, MemberState::Suspect))?
            }
        };
        let node = self.nodes.get(id)?;
        if node.fails() || node.api.is_none() {
            return None;
        }
        Some((id.clone(), node.service.clone()?))
    }

    /// The first of a stream's nodes on the ring to which the cluster gives this state.
    fn first_owner(&self, stream: &[u8], wanted: MemberState) -> Option<&NodeId> {
        let mut ids = self.ring.owners(stream).map(|member| &member.id);
        ids.find(|id| self.cluster_state(id) == Some(wanted))
    }

    fn cluster_state(&self, id: &NodeId) -> Option<MemberState> {
        self.nodes.get(id).map(Node::cluster_state)
    }

    /// Applies a membership if it is newer than the last. One that does not fit a ring changes nothing.
    pub fn learn(&mut self, membership: &Membership) -> Result<Vec<Change>, RingError> {
        if membership.version <= self.version {
            return Ok(Vec::new());
        }
        if membership.members.len() > MEMBERS_MAX {
            return Err(RingError::TooManyMembers { got: membership.members.len(), limit: MEMBERS_MAX });
        }
        let mut nodes = self.nodes.clone();
        let mut changes = Vec::new();
        let named: BTreeSet<&NodeId> = membership.members.iter().map(|member| &member.id).collect();
        for member in &membership.members {
            let node = nodes.entry(member.id.clone()).or_default();
            changes.extend(node.learn(member));
        }
        nodes.retain(|id, node| {
            if named.contains(id) {
                return true;
            }
            node.member = None;
            if !node.fixed {
                changes.push(Change::Lost(id.clone()));
            }
            node.fixed
        });
        self.ring = build(&nodes)?;
        self.nodes = nodes;
        self.version = membership.version;
        Ok(changes)
    }

    /// Records a failure, and returns true if it marks the node down at this edge. One refused connection is enough,
    /// but one timeout is not.
    ///
    /// Of the nodes that the cluster considers up, only one at a time is marked down for timeouts. If more time out,
    /// this edge or its host is overloaded, and moving every stream would make that worse. The cluster soon reports
    /// which are really down. Timeouts never remove the last usable node, because there is no alternative.
    pub fn fails(&mut self, id: &NodeId, outcome: ProbeOutcome) -> bool {
        let others = || self.nodes.iter().filter(|(other, _)| *other != id).map(|(_, node)| node);
        let is_another_silent = others().any(Node::is_silent_alone);
        let is_last_usable = !others().any(Node::is_usable);
        let Some(node) = self.nodes.get_mut(id) else { return false };
        if outcome != ProbeOutcome::Refused {
            node.silences = node.silences.saturating_add(1);
            let suggests_overload = is_another_silent && node.member_state() == Some(MemberState::Up);
            if node.silences < SILENCES_MAX || is_last_usable || suggests_overload {
                return false;
            }
        }
        let was = std::mem::replace(&mut node.own, Own::Fails);
        let answered = !node.fixed || node.service.is_some();
        let state = node.state();
        self.ring.set_state(id, state);
        was != Own::Fails && answered
    }

    /// Records a response from an instance of a node.
    pub fn answers(&mut self, id: &NodeId, service: &ServiceId) -> Option<NodeAnswer> {
        let node = self.nodes.get_mut(id)?;
        let known = node.service.replace(service.clone());
        let before = known.filter(|known| known != service);
        let came_up = node.fails();
        node.own = Own::Answers;
        node.silences = 0;
        let state = node.state();
        self.ring.set_state(id, state);
        Some(NodeAnswer { id: id.clone(), service: service.clone(), before, came_up })
    }

    /// Records the response of an `SRS_UPSTREAM` node. Fails with the reason why the node cannot be used.
    pub fn record_versions(&mut self, index: usize, versions: &Versions) -> Result<NodeAnswer, String> {
        let (id, service) = match self.check(index, versions) {
            Ok(names) => names,
            Err(why) => {
                if let Some(id) = self.fixed_id(index) {
                    self.fails(&id, ProbeOutcome::Refused);
                }
                return Err(why);
            }
        };
        let Some(one) = self.fixed.get_mut(index) else { return Err(NAMELESS.to_owned()) };
        let old = one.id.replace(id.clone());
        if old.as_ref() != Some(&id) {
            let mut node = Node::fixed(&one.upstream);
            node.member = self.nodes.remove(&id).and_then(|node| node.member);
            self.nodes.insert(id.clone(), node);
            if let Some(old) = old {
                self.nodes.remove(&old);
            }
            if let Ok(ring) = build(&self.nodes) {
                self.ring = ring;
            }
        }
        self.answers(&id, &service).ok_or_else(|| NAMELESS.to_owned())
    }

    fn check(&self, index: usize, versions: &Versions) -> Result<(NodeId, ServiceId), String> {
        let (actual, service) = names(versions).ok_or(NAMELESS)?;
        for (other, one) in self.fixed.iter().enumerate() {
            if other == index {
                if let Some(configured) = &one.upstream.id
                    && *configured != actual
                {
                    return Err(format!("calls itself {actual}, it was expected to be {configured}"));
                }
            } else if one.id.as_ref() == Some(&actual) {
                return Err(format!("has the id {actual} of another node: give each SRS its own server_id"));
            }
        }
        Ok((actual, service))
    }
}

/// The id and instance that a node reports.
pub(super) fn names(versions: &Versions) -> Option<(NodeId, ServiceId)> {
    if versions.head.code != 0 {
        return None;
    }
    let id = NodeId::parse(&versions.head.server).ok()?;
    let service = ServiceId::parse(&versions.head.service).ok()?;
    Some((id, service))
}

fn build(nodes: &BTreeMap<NodeId, Node>) -> Result<Ring, RingError> {
    let members: Vec<Member> = nodes.iter().map(|(id, node)| node.member(id)).collect();
    Ring::build(&members)
}

#[cfg(test)]
mod tests;
