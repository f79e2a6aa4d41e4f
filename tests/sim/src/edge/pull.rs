//! Every edge pulls every stream, driven by the real [`Source`] and [`PullRoute`].

use super::liveness::identify;
use crate::{exec::Sim, net::Proc, world::World};
use media::source::{Action, Candidate, Instance, PullRoute, Source};
use proto::{ServiceId, StreamId, fleet::Placement};
use std::collections::BTreeMap;

const POLL_INTERVAL_MS: u64 = 250;
const SUBSCRIBE_TIMEOUT_MS: u64 = 2_000;

/// Where an edge gets a stream.
#[derive(Debug, Clone)]
pub(crate) enum Input {
    Node(usize, ServiceId),
    /// A subscription at this edge, for this placement.
    Edge(usize, Placement),
}

impl Input {
    /// The instance of the node that it pulls from or stands in for.
    pub(crate) const fn service(&self) -> &ServiceId {
        match self {
            Self::Node(_, service) | Self::Edge(_, Placement { service, .. }) => service,
        }
    }

    fn is_open(&self, w: &World, e: usize) -> bool {
        match self {
            Self::Node(n, service) => w.is_running(*n, service) && w.linked(Proc::E(e), Proc::N(*n)),
            Self::Edge(other, at) => {
                w.life(Proc::E(*other)).is_some()
                    && w.linked(Proc::E(e), Proc::E(*other))
                    && w.edges[*other].ingests.contains_key(&at.session)
            }
        }
    }
}

struct Pull {
    source: Source<Candidate>,
    refused_by: Option<Instance>,
}

pub(super) async fn run(sim: Sim, e: usize) {
    let new = |stream: &StreamId| (stream.clone(), Pull { source: Source::pull(), refused_by: None });
    let mut pulls: BTreeMap<_, _> = sim.w().streams.iter().map(new).collect();
    loop {
        sim.timer(Proc::E(e), POLL_INTERVAL_MS).await;
        for (stream, pull) in &mut pulls {
            let Some((candidate, at)) = poll(&sim, e, stream, pull) else { continue };
            let input = match &candidate {
                Candidate::Node(instance) => {
                    let input = pull_from_node(&sim, e, instance).await;
                    pull.refused_by = input.is_none().then(|| instance.clone());
                    input
                }
                Candidate::Edge(_) | Candidate::Relay => subscribe(&sim, e, at).await,
            };
            if let Some(input) = input {
                sim.w().edges[e].pulls.insert(stream.clone(), input);
                pull.source.connected(sim.elapsed(), candidate);
            }
        }
    }
}

async fn pull_from_node(sim: &Sim, e: usize, instance: &Instance) -> Option<Input> {
    let n = sim.w().node_index(&instance.node)?;
    identify(sim, e, n).await.ok().filter(|service| *service == instance.service).map(|service| Input::Node(n, service))
}

async fn subscribe(sim: &Sim, e: usize, at: Placement) -> Option<Input> {
    let other = publishers_edge(&sim.w(), &at)?;
    let task = sim.clone();
    let publisher = at.session;
    let serves = async move { task.w().edges[other].ingests.contains_key(&publisher) };
    sim.call(Proc::E(e), Proc::E(other), SUBSCRIBE_TIMEOUT_MS, serves).await.ok().filter(|serves| *serves)?;
    sim.w().seen("pull from the publisher's edge");
    Some(Input::Edge(other, at))
}

fn publishers_edge(w: &World, at: &Placement) -> Option<usize> {
    (0..w.edges.len()).find(|e| at.edge == Some(super::id(*e)))
}

fn poll(sim: &Sim, e: usize, stream: &StreamId, pull: &mut Pull) -> Option<(Candidate, Placement)> {
    let mut w = sim.w();
    if w.edges[e].pulls.get(stream).is_some_and(|input| !input.is_open(&w, e)) {
        w.edges[e].pulls.remove(stream);
        pull.source.disconnected(sim.elapsed());
    }
    let at = w.edges[e].placements.get(stream);
    let node = at.map(|at| Instance { node: at.node.clone(), service: at.service.clone() });
    let route = PullRoute {
        has_stand_in: false,
        is_relayed: false,
        is_down: at.is_some_and(|at| w.edges[e].failed.contains(&at.service)),
        has_refused: node.is_some() && pull.refused_by == node,
        has_edge: at.and_then(|at| publishers_edge(&w, at)).is_some_and(|other| other != e),
        node,
    };
    let Action::Connect(candidate) = pull.source.poll(sim.elapsed(), &route) else { return None };
    Some((candidate, at?.clone()))
}
