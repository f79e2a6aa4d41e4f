//! An encoder that publishes through an edge. It stalls, freezes, loses its connection, or stops.

use super::{NOTICE_MS, Publisher};
use crate::{
    control::ports::claims,
    edge::publisher::{Ingest, accept},
    exec::Sim,
    net::Proc,
};
use cluster::claims::SessionSelector;
use proto::{
    EdgeId, StreamId,
    internal::ReserveRequest,
    session::{EndReason, Protocol},
};

/// One connection. `None`: the edge rejected or closed it.
pub(super) async fn publish(sim: &Sim, like: &Publisher, takeover: bool) -> Option<()> {
    let (e, session) = {
        let mut w = sim.w();
        (w.any_edge(), w.session_id())
    };
    sim.w().life(Proc::E(e))?;
    let request = ReserveRequest {
        region: None,
        stream: like.stream.clone(),
        session,
        edge: EdgeId::parse(&format!("e{e}")).ok()?,
        nodes: Vec::new(),
        protocol: Protocol::Webrtc,
        credential: like.credential.clone(),
        client: None,
        takeover,
        backup: like.backup,
        replaces: None,
    };
    accept(sim, e, request);
    let update = |change: fn(&mut Ingest, u64)| {
        sim.w().edges[e].ingests.get_mut(&session).map(|ingest| change(ingest, sim.now()))
    };
    let mut brief = sim.w().dice.percent(15);
    loop {
        let (least, most) = if std::mem::take(&mut brief) { (1, 60) } else { (1_500, like.stay_ms) };
        let until = sim.now() + sim.w().dice.between(least, most);
        while sim.now() < until || !sim.w().busy {
            sim.sleep(NOTICE_MS.min(most)).await;
            sim.w().edges[e].ingests.get(&session)?;
        }
        let event = sim.w().dice.below(10);
        match event {
            0..=1 => {
                update(|ingest, now| ingest.paused_since = Some(now))?;
                let stall_ms = sim.w().dice.between(200, 4_000);
                sim.sleep(stall_ms).await;
                update(|ingest, _| ingest.paused_since = None)?;
            }
            // The encoder reconnects while its old connection is still open.
            2..=3 => return update(|ingest, now| ingest.paused_since = Some(now)),
            4..=5 => return update(|ingest, _| ingest.disconnected = Some(EndReason::ConnectionLost)),
            _ => {
                if event == 6 {
                    end_broadcast(sim, like.stream.clone());
                }
                return update(|ingest, _| ingest.disconnected = Some(EndReason::ClientLeft));
            }
        }
    }
}

/// The owner ends the broadcast at about the moment that the encoder stops.
fn end_broadcast(sim: &Sim, stream: StreamId) {
    let c = crate::forward::order(sim)[0];
    let task = sim.clone();
    sim.spawn(Proc::C(c), async move {
        let delay = task.w().dice.below(100);
        task.sleep(delay).await;
        if claims(&task, c).end_sessions(&SessionSelector::Encoders(stream), EndReason::Kicked).await.is_ok() {
            task.w().seen("broadcast ended by its owner");
        }
    });
}
