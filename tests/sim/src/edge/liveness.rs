//! An edge's probes of media nodes. The verdict is that of the real [`Liveness`].

use crate::{
    Broken,
    exec::{Sim, millis},
    net::{Fail, Proc},
};
use media::source::{Instance, Liveness, Verdict};
use proto::{ServiceId, node::ProbeOutcome};
use std::{
    sync::{Arc, OnceLock},
    time::Duration,
};

/// How often an edge checks whether a failed node is back.
const RECOVERY_INTERVAL_MS: u64 = 1_000;

pub(super) fn record_delay(sim: &Sim, e: usize, since: u64) {
    let mut w = sim.w();
    if w.broken != Broken::OverloadIgnored {
        w.edges[e].liveness.record_delay(sim.elapsed(), Duration::from_millis(sim.now().saturating_sub(since)));
    }
}

/// Waits for one sample interval, and records how late the timer fired.
pub(crate) async fn sample_timer(sim: &Sim, e: usize) {
    let due = sim.now() + millis(Liveness::SAMPLE_INTERVAL);
    sim.timer(Proc::E(e), millis(Liveness::SAMPLE_INTERVAL)).await;
    record_delay(sim, e, due);
}

/// Asks a node's API which instance it is.
pub(super) async fn identify(sim: &Sim, e: usize, n: usize) -> Result<ServiceId, Fail> {
    let node = sim.clone();
    sim.call(Proc::E(e), Proc::N(n), millis(Liveness::PROBE_TIMEOUT), async move { node.w().nodes[n].service.clone() })
        .await
}

/// Probes a node, and marks it as failed at this edge until it responds again.
pub(super) async fn probe(sim: &Sim, e: usize, instance: &Instance) {
    let Some(n) = sim.w().node_index(&instance.node) else { return };
    let Some(outcome) = find_failure(sim, e, n, &instance.service).await else { return };
    if !sim.w().edges[e].failed.insert(instance.service.clone()) {
        return;
    }
    sim.w().edges[e].liveness.record_failover(sim.elapsed());
    sim.w().note(|| format!("edge {e}: {} has failed ({outcome:?})", instance.service));
    super::report(sim, e, &instance.node, &instance.service, outcome);
    let task = sim.clone();
    let service = instance.service.clone();
    sim.spawn(Proc::E(e), async move {
        loop {
            task.timer(Proc::E(e), RECOVERY_INTERVAL_MS).await;
            if let Ok(current) = identify(&task, e, n).await {
                task.w().edges[e].failed.retain(|failed| *failed != service || current != service);
                return;
            }
        }
    });
}

async fn find_failure(sim: &Sim, e: usize, n: usize, service: &ServiceId) -> Option<ProbeOutcome> {
    let sent = sim.now();
    let nodes = sim.w().nodes.len();
    let response = Arc::new(OnceLock::new());
    let witness = Arc::new(OnceLock::new());
    for asked in 0..nodes {
        let task = sim.clone();
        let slot = Arc::clone(if asked == n { &response } else { &witness });
        sim.spawn(Proc::E(e), async move {
            let result = identify(&task, e, asked).await;
            let responded = result.is_ok();
            let is_first = (responded || asked == n) && slot.set(result).is_ok();
            if is_first && responded {
                record_delay(&task, e, sent);
            }
        });
    }
    loop {
        sample_timer(sim, e).await;
        match response.get() {
            Some(Ok(current)) if current == service => return None,
            Some(Ok(_) | Err(Fail::Refused)) => return Some(ProbeOutcome::Refused),
            Some(Err(Fail::Silent)) | None => {}
        }
        match sim.w().edges[e].liveness.verdict(Duration::from_millis(sim.now() - sent), witness.get().is_some()) {
            Verdict::Pending => {}
            Verdict::Failed => return Some(ProbeOutcome::Silent),
            Verdict::Inconclusive => return None,
        }
    }
}
