//! Simulates a control-api. The real `cluster` and `gossip` crates decide, and this module supplies their I/O.

pub(crate) mod hooks;
mod jobs;
pub(crate) mod ports;
pub(crate) mod routes;
pub(crate) mod table;

use crate::{
    exec::Sim,
    net::Proc,
    world::{EPOCH_MS, World},
};
use cluster::{
    claims::{Claims, kicks::Kicks},
    hooks::{Hooks, journal::Journal},
    monitor::{Monitor, fleet::Fleet},
    nodes::{controls::Controls, health_table::HealthTable},
    recovery::Reconciler,
};
use proto::{
    ControlId, NodeId,
    event::{Event, EventEnvelope},
};
use std::{collections::BTreeMap, sync::Arc};

/// What one control-api keeps in memory.
pub(crate) struct Control {
    pub(crate) id: ControlId,
    /// The offset of its clock from the true time, in milliseconds.
    pub(crate) skew_ms: i64,
    pub(crate) began: u64,
    pub(crate) health: Arc<HealthTable>,
    pub(crate) fleet: Arc<Fleet>,
    pub(crate) monitor: Arc<Monitor<ports::Ports>>,
    pub(crate) table: gossip::Core,
    pub(crate) watched: table::Watched,
    pub(crate) reached: bool,
    pub(crate) reconciler: Arc<Reconciler<ports::Ports>>,
    /// The newest heartbeat of each node that was read from Redis.
    pub(crate) beats: BTreeMap<NodeId, u64>,
    pub(crate) claims: Arc<Claims<ports::Ports>>,
    pub(crate) kicks: Arc<Kicks<ports::Ports>>,
    pub(crate) hooks: Arc<Hooks<ports::Ports>>,
    /// Hooks accepted in degraded mode that Redis did not take.
    pub(crate) journal: Arc<Journal>,
    /// All nodes are to be compared with the table.
    pub(crate) compare_all: bool,
}

/// A control-api's wall clock, unix milliseconds.
pub(crate) fn unix_ms(w: &World, c: usize) -> u64 {
    (EPOCH_MS + w.now).saturating_add_signed(w.controls[c].skew_ms)
}

/// Starts the next incarnation of a control-api.
pub(crate) fn start(sim: &Sim, c: usize) {
    let outside = ports::Ports { sim: sim.clone(), c };
    let kicks = Arc::new(Kicks::new(outside.clone()));
    let fresh = {
        let mut w = sim.w();
        let life = w.begin(Proc::C(c));
        let Ok(id) = ControlId::parse(&format!("ctl{c}-{life}")) else { return };
        let skew_ms = w.controls.get(c).map_or(0, |control| control.skew_ms);
        let now = w.now;
        let table = table::fresh(&id, life, c, (EPOCH_MS + now).saturating_add_signed(skew_ms), now);
        let health = Arc::new(HealthTable::new(Controls::new(id.clone())));
        let fleet = Arc::new(Fleet::default());
        let claims = Arc::new(Claims::new(outside.clone(), Arc::clone(&kicks)));
        let journal = Arc::new(Journal::default());
        let hooks = Hooks::new(outside.clone(), Arc::clone(&claims), Arc::clone(&health), Arc::clone(&journal));
        let reconciler = Reconciler::new(outside.clone(), Arc::clone(&claims), Arc::clone(&journal));
        let monitor =
            Monitor::new(outside, Arc::clone(&claims), Arc::clone(&health), Arc::clone(&fleet), Arc::clone(&journal));
        Control {
            id,
            skew_ms,
            began: now,
            health,
            fleet,
            monitor: Arc::new(monitor),
            table,
            watched: table::Watched::default(),
            reached: false,
            reconciler: Arc::new(reconciler),
            beats: BTreeMap::new(),
            claims,
            kicks,
            hooks: Arc::new(hooks),
            journal,
            compare_all: false,
        }
    };
    {
        let mut w = sim.w();
        if c < w.controls.len() {
            w.controls[c] = fresh;
        } else {
            w.controls.push(fresh);
        }
    }
    let monitor = ports::monitor(sim, c);
    sim.spawn(Proc::C(c), async move { monitor.run().await });
    jobs::start(sim, c);
    table::start(sim, c);
}

/// An event of another process.
pub(crate) fn receive_event(sim: &Sim, c: usize, envelope: &EventEnvelope) {
    sim.w().controls[c].reconciler.event_number.observe(envelope.n);
    match &envelope.event {
        Event::MembersChanged { .. } => {
            sim.w().controls[c].health.mark_dirty();
        }
        Event::StreamEnded { stream, epoch, .. } => ports::claims(sim, c).degraded.homes().ended(stream, *epoch),
        Event::StreamLive { .. }
        | Event::SessionOpened { .. }
        | Event::SessionClosed { .. }
        | Event::TokenRevoked { .. }
        | Event::StreamChanged { .. }
        | Event::KeyRevoked { .. }
        | Event::SecretsChanged
        | Event::NodeUp { .. }
        | Event::NodeDown { .. } => {}
    }
}
