//! A standby's view of the publisher on air. The real [`Monitor`] decides; every second standby is a twin.

use crate::{
    exec::{Sim, millis},
    net::Proc,
    world::World,
};
use media::{
    MediaTime,
    source::{Heartbeat, Mark, Monitor},
};
use proto::SessionId;

/// Feeds the monitor of a standby at edge `e`. Never returns.
pub(super) async fn watch(sim: &Sim, e: usize, standby: SessionId) {
    loop {
        sim.timer(Proc::E(e), millis(Monitor::INTERVAL)).await;
        tick(&mut sim.w(), e, standby);
    }
}

fn tick(w: &mut World, e: usize, standby: SessionId) -> Option<()> {
    let now = w.now;
    let own = w.edges[e].ingests.get(&standby)?;
    let live = w.edges[e].placements.get(&own.stream).map(|at| at.session).filter(|session| *session != standby);
    let publisher = live.or(own.monitor.as_ref().map(|(publisher, _)| *publisher))?;
    let mark = Mark { dts: MediaTime::from_millis(now.cast_signed()), fingerprint: now };
    let active = w.edges.iter().enumerate().find_map(|(at, edge)| Some((at, edge.ingests.get(&publisher)?)));
    let is_cut_off = active.is_some_and(|(at, _)| !w.linked(Proc::E(e), Proc::E(at)));
    let active = active.filter(|(at, _)| !is_cut_off && w.life(Proc::E(*at)).is_some());
    let heartbeat = active.map(|(_, it)| if it.is_sending() { Heartbeat::Frame(mark) } else { Heartbeat::Reading });
    // For the checks: a twin can notice a stall before an overloaded edge's model has passed it on to the node.
    if let Some((node, _, client)) = active.filter(|(_, it)| !it.is_sending()).and_then(|(_, it)| it.push.clone())
        && let Some(client) = w.nodes[node].clients.get_mut(&client)
    {
        client.stalled_at = Some(now);
    }

    let own = w.edges[e].ingests.get_mut(&standby)?;
    own.monitor.take_if(|(watched, _)| *watched != publisher);
    let is_sending = own.is_sending();
    let (_, monitor) = own.monitor.get_or_insert_with(|| (publisher, Monitor::default()));
    if is_sending {
        let is_twin = standby.uuid().as_u128().is_multiple_of(2);
        monitor.push(Mark { fingerprint: if is_twin { now } else { !now }, ..mark });
    }
    heartbeat.into_iter().for_each(|heartbeat| monitor.receive(heartbeat));
    monitor.tick(std::time::Duration::from_millis(now));
    // A cut link looks like a frozen edge. Only then may a standby replace a publisher that sends.
    if is_cut_off && monitor.failure().is_some() {
        w.pg.takeovers.insert(standby);
    }
    Some(())
}
