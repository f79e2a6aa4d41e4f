//! Handles the requests that edges send to a control-api.

use super::ports::{claims, monitor};
use crate::{
    exec::Sim,
    net::{Fail, Proc},
};
use cluster::claims::{records::GrantedClaim, service::ReserveError};
use proto::{
    EdgeId, NodeId, ServiceId, StreamId,
    internal::{ReleaseRequest, ReserveRequest},
    node::NodeReport,
};

pub(crate) async fn reserve(sim: Sim, c: usize, request: ReserveRequest) -> Result<GrantedClaim, ReserveError> {
    if request.takeover {
        sim.w().pg.takeovers.insert(request.session);
    }
    claims(&sim, c).reserve(&request).await
}

/// An edge could not open the session after all.
pub(crate) async fn release(sim: Sim, c: usize, request: ReleaseRequest) -> Option<()> {
    let ReleaseRequest { stream, session, epoch, refused_by } = request;
    let leftover = match &refused_by {
        Some((node, service)) => claims(&sim, c).kicks.find_leftover(&stream, node, service).await,
        None => None,
    };
    sim.pg(Proc::C(c), |pg, _| pg.give_up(&stream, session, epoch)).await.ok()?;
    if let Some(client) = leftover {
        sim.w().seen("leftover kicked");
        claims(&sim, c).kicks.kick_leftover(&client).await.ok()?;
    }
    Some(())
}

/// Returns a stream's placement, or an error if PostgreSQL is unavailable.
pub(crate) async fn route(sim: Sim, c: usize, stream: StreamId) -> Result<Option<(NodeId, ServiceId)>, Fail> {
    let live = sim.pg(Proc::C(c), |pg, _| pg.live().into_iter().find(|held| held.stream == stream)).await?;
    Ok(live.map(|held| (held.from.node, held.from.service)))
}

pub(crate) fn report(sim: &Sim, c: usize, edge: &EdgeId, node: &NodeId, report: NodeReport) {
    monitor(sim, c).reported(node, edge, report, false);
}
