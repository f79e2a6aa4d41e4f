//! Simulates the edge beside a node. It forwards the node's hooks to each control-api in turn, and handles them itself
//! if none responds.

use crate::{control, exec::Sim, net::Proc, world::EPOCH_MS};
use cluster::hooks::{HookOutcome, Refusal};
use proto::{journal::JournalEntry, srs::hook::Hook};

/// How long one control-api may take before the next is asked.
const EACH_MS: u64 = 3_000;
/// How long a refused connection is tried: control-api is tried in turn, this long each.
const TURN_MS: u64 = 300;

/// The control-apis, in the order in which a process tries them.
pub(crate) fn order(sim: &Sim) -> Vec<usize> {
    let mut w = sim.w();
    let mut all: Vec<usize> = (0..w.controls.len()).collect();
    w.dice.shuffle(&mut all);
    all
}

/// A hook that SRS waits for.
pub(crate) async fn ask(sim: &Sim, n: usize, hook: Hook) -> bool {
    let mut answered = false;
    for c in order(sim) {
        let within = if sim.w().linked(Proc::N(n), Proc::C(c)) { EACH_MS } else { TURN_MS };
        match sim.call(Proc::N(n), Proc::C(c), within, control::hooks::decide(sim.clone(), c, hook.clone())).await {
            Ok(HookOutcome::Accepted | HookOutcome::Nothing) => return true,
            Ok(HookOutcome::Refused(Refusal::Unavailable)) => answered = true,
            Ok(HookOutcome::Refused(_)) => return false,
            Err(_) => {}
        }
    }
    if answered {
        return false;
    }
    // No control-api responds, so a client that an edge has just admitted is accepted now and recorded later.
    let good = sim.w().ticket(&hook).is_some_and(|ticket| !ticket.expired((EPOCH_MS + sim.now()) / 1_000));
    if good {
        sim.w().seen("accepted by the journal");
        journal(sim, n, &hook);
    }
    good
}

fn journal(sim: &Sim, n: usize, hook: &Hook) {
    let mut w = sim.w();
    let node = w.nodes[n].id.clone();
    let body = serde_json::to_string(hook).expect("a hook is plain data");
    let entry = JournalEntry { node, body, at_ms: EPOCH_MS + w.now };
    w.journals.entry(n).or_default().push_back((hook.client_id.clone(), entry));
}

/// A hook whose response SRS ignores.
pub(crate) async fn tell(sim: &Sim, n: usize, hook: Hook) {
    // Earlier hooks of this client are not delivered yet, and must come first.
    if sim.w().journals.entry(n).or_default().iter().any(|(client, _)| *client == hook.client_id) {
        journal(sim, n, &hook);
        return;
    }
    for c in order(sim) {
        if sim.call(Proc::N(n), Proc::C(c), TURN_MS, control::hooks::decide(sim.clone(), c, hook.clone())).await.is_ok()
        {
            return;
        }
    }
    sim.w().seen("hook lost");
    journal(sim, n, &hook);
}

pub(crate) async fn beat(sim: &Sim, n: usize) {
    for c in order(sim) {
        let (id, service) = {
            let w = sim.w();
            (w.nodes[n].id.clone(), w.nodes[n].service.clone())
        };
        if sim.call(Proc::N(n), Proc::C(c), TURN_MS, control::hooks::beat(sim.clone(), c, id, service)).await.is_ok() {
            return;
        }
    }
}

/// Delivers a node's journal in order. Each node has its own, so one that is cut off delays no other.
pub(crate) fn start(sim: &Sim, n: usize) {
    let task = sim.clone();
    sim.spawn(Proc::Out, async move {
        loop {
            task.sleep(1_000).await;
            while deliver_oldest(&task, n).await {
                task.w().journals.entry(n).or_default().pop_front();
            }
        }
    });
}

async fn deliver_oldest(sim: &Sim, n: usize) -> bool {
    let Some((_, entry)) = sim.w().journals.entry(n).or_default().front().cloned() else { return false };
    for c in order(sim) {
        let replay = control::hooks::replay(sim.clone(), c, entry.clone());
        if sim.call(Proc::N(n), Proc::C(c), EACH_MS, replay).await == Ok(true) {
            return true;
        }
    }
    false
}
