//! What edges ask a control-api.

use super::ports::{claims, monitor};
use crate::{
    exec::Sim,
    net::{Fail, Proc},
};
use cluster::claims::{records::GrantedClaim, service::ReserveError};
use proto::{EdgeId, NodeId, ServiceId, SessionId, StreamId, internal::ReserveRequest, node::NodeReport};

pub(crate) async fn reserve(sim: Sim, c: usize, request: ReserveRequest) -> Result<GrantedClaim, ReserveError> {
    if request.takeover {
        sim.w().pg.takeovers.insert(request.session);
    }
    claims(&sim, c).reserve(&request).await
}

/// An edge could not open the session after all.
pub(crate) async fn give_up(sim: Sim, c: usize, stream: StreamId, session: SessionId, epoch: u64) -> bool {
    sim.pg(Proc::C(c), |pg, _| pg.give_up(&stream, session, epoch)).await.is_ok()
}

/// Where a stream is. `Err`: Postgres is away.
pub(crate) async fn route(sim: Sim, c: usize, stream: StreamId) -> Result<Option<(NodeId, ServiceId)>, Fail> {
    let live = sim.pg(Proc::C(c), |pg, _| pg.live().into_iter().find(|held| held.stream == stream)).await?;
    Ok(live.map(|held| (held.from.node, held.from.service)))
}

pub(crate) fn report(sim: &Sim, c: usize, edge: &EdgeId, node: &NodeId, report: NodeReport) {
    monitor(sim, c).reported(node, edge, report, false);
}
