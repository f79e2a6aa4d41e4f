//! Every edge pulls every stream, driven by the real [`Source`].

use super::liveness::identify;
use crate::{exec::Sim, net::Proc};
use media::source::{Action, Instance, Route, Source};
use proto::StreamId;
use std::collections::BTreeMap;

const POLL_INTERVAL_MS: u64 = 250;

/// The stream's node by the edge's placements.
struct Origin(Option<Instance>);

impl Route for Origin {
    fn keeps(&self, node: &Instance) -> bool {
        self.0.as_ref().is_none_or(|origin| origin == node)
    }

    fn candidates(&self) -> Vec<Instance> {
        self.0.iter().cloned().collect()
    }
}

pub(super) async fn run(sim: Sim, e: usize) {
    let mut sources: BTreeMap<_, _> = sim.w().streams.iter().map(|stream| (stream.clone(), Source::pull())).collect();
    loop {
        sim.timer(Proc::E(e), POLL_INTERVAL_MS).await;
        for (stream, source) in &mut sources {
            let Action::Connect(instance) = poll(&sim, e, stream, source) else { continue };
            let Some(n) = sim.w().node_index(&instance.node) else { continue };
            if identify(&sim, e, n).await.is_ok_and(|service| service == instance.service) {
                sim.w().edges[e].pulls.insert(stream.clone(), (n, instance.service.clone()));
                source.connected(sim.elapsed(), instance);
            }
        }
    }
}

fn poll(sim: &Sim, e: usize, stream: &StreamId, source: &mut Source) -> Action {
    let mut w = sim.w();
    let pull = w.edges[e].pulls.get(stream);
    if pull.is_some_and(|(n, service)| !w.is_running(*n, service) || !w.linked(Proc::E(e), Proc::N(*n))) {
        w.edges[e].pulls.remove(stream);
        source.disconnected(sim.elapsed());
    }
    let origin =
        w.edges[e].placements.get(stream).map(|at| Instance { node: at.node.clone(), service: at.service.clone() });
    source.poll(sim.elapsed(), &Origin(origin))
}
