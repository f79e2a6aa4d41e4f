//! Handles the hooks and heartbeats of media nodes.

use super::ports::monitor;
use crate::{exec::Sim, net::Proc};
use cluster::{hooks::HookOutcome, nodes::health::Input};
use proto::{ClientId, NodeId, ServiceId, journal::JournalEntry, srs::hook::Hook};
use std::sync::Arc;

pub(crate) async fn decide(sim: Sim, c: usize, hook: Hook) -> HookOutcome {
    if hook.param().get("takeover").is_some()
        && let Ok(client) = ClientId::parse(&hook.client_id)
    {
        sim.w().pg.takeover_clients.insert(client);
    }
    let hooks = Arc::clone(&sim.w().controls[c].hooks);
    let answered = hooks.handle(&hook).await;
    sim.w().note(|| {
        let Hook { stream, server_id, client_id, .. } = &hook;
        format!("control {c}: {} of {stream} at {server_id} client {client_id}: {answered:?}", hook.action.as_str())
    });
    answered
}

/// Handles a hook that was accepted while no control-api responded. Returns false if it must be delivered again.
pub(crate) async fn replay(sim: Sim, c: usize, entry: JournalEntry) -> bool {
    let hooks = Arc::clone(&sim.w().controls[c].hooks);
    hooks.replay(&[entry]).await.is_ok()
}

pub(crate) async fn beat(sim: Sim, c: usize, node: NodeId, service: ServiceId) {
    let at = {
        let mut w = sim.w();
        let now_ms = super::unix_ms(&w, c);
        // What Redis still has of an earlier run is older than this.
        w.controls[c].beats.insert(node.clone(), now_ms);
        now_ms
    };
    monitor(&sim, c).feed(&node, Input::Heartbeat(service.clone()), at);
    // This process has received it, even if the write to Redis fails.
    let written = sim.redis(Proc::C(c), |redis, _| redis.nodes.insert(node, (service, at))).await;
    if written.is_err() {
        sim.w().seen("heartbeat only in memory");
    }
}
