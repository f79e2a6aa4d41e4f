//! Reserves a stream for a publisher. That precedes the push, because SRS occupies the stream's name before it asks its hook.

use super::Upstream;
use crate::{
    cluster::{Cluster, control::ControlError, srs::SrsError},
    error::ApiError,
    metrics::Degraded,
};
use media::source::Instance;
use proto::{
    NodeId, SessionId, StreamId,
    event::Event,
    fleet::Placement,
    internal::{PROPOSED_NODES_MAX, ReleaseRequest, Reservation, ReserveRequest, UNKNOWN_EPOCH},
    session::Protocol,
};
use std::sync::Arc;

/// What control-api is to do about a reservation that is given up.
#[derive(Clone, Copy)]
enum Cleanup {
    Release,
    /// It also ends the session that the node may have kept.
    ReleaseAndKick,
}

/// A reservation that no node has confirmed yet. Dropping it releases it.
pub(crate) struct Claim {
    cluster: Arc<Cluster>,
    pub(crate) placement: Placement,
    /// control-api has the reservation, and it is still to be confirmed or released.
    pending: bool,
}

impl Claim {
    /// Reserves the stream. This fills in `request.nodes`, without the nodes that have `failed` as long as there are others.
    pub(crate) async fn reserve(
        cluster: &Arc<Cluster>,
        mut request: ReserveRequest,
        failed: &[NodeId],
    ) -> Result<Self, ApiError> {
        let stream = request.stream.clone();
        request.region.clone_from(&cluster.nodes.region);
        request.nodes = cluster.nodes.proposed(&stream, &cluster.replica).map_err(|refusal| {
            tracing::warn!(stream.id = %stream, %refusal, "no media node for a new publisher: {refusal}");
            ApiError::NodeUnavailable
        })?;
        if let Some(current) = current_node(cluster, &stream) {
            request.nodes.retain(|node| *node != current);
            request.nodes.insert(0, current);
            request.nodes.truncate(PROPOSED_NODES_MAX);
        }
        if request.nodes.iter().any(|node| !failed.contains(&node.node)) {
            request.nodes.retain(|node| !failed.contains(&node.node));
        }
        if request.nodes.is_empty() {
            return Err(ApiError::NodeUnavailable);
        }
        let (Reservation { node, service, epoch }, pending) = match cluster.control.reserve(&request).await {
            // While every control-api is down, all edges choose the same node, which rejects a second publisher.
            Err(ControlError::Unavailable) if !cluster.control.answers().await => {
                let reservation = cluster.nodes.provisional(&stream, &cluster.replica)?;
                cluster.metrics.degraded(Degraded::Provisional);
                tracing::warn!(stream.id = %stream, node = %reservation.node, "control-api is down; admitting a publisher without a claim");
                (reservation, false)
            }
            result => (result?, true),
        };
        let ReserveRequest { session, protocol, .. } = request;
        let since_ms = kit::clock::unix_ms();
        let edge = Some(cluster.edge.clone());
        let placement = Placement { stream, node, service, epoch, session, protocol, since_ms, edge };
        Ok(Self { cluster: cluster.clone(), placement, pending })
    }

    /// Releases what control-api may have reserved without responding in time. The session must not reserve again.
    pub(crate) fn abandon(cluster: &Arc<Cluster>, stream: StreamId, session: SessionId) {
        let request = ReleaseRequest { stream, session, epoch: UNKNOWN_EPOCH, refused_by: None };
        cluster.clean_up(send_release(cluster.clone(), request));
    }

    /// control-api was down, and knows nothing of it.
    pub(super) const fn is_provisional(&self) -> bool {
        !self.pending
    }

    pub(super) fn instance(&self) -> Instance {
        Instance { node: self.placement.node.clone(), service: self.placement.service.clone() }
    }

    /// The node has accepted. This edge uses the placement without waiting for control-api's event.
    pub(crate) fn go_live(&self, upstream: &Upstream) {
        upstream.keeper.apply(&Event::StreamLive { placement: self.placement.clone(), owner: None, moved: false });
    }

    /// From now on, the publisher's session reports why its broadcast ends. Until then, the release tells control-api that it was lost.
    pub(crate) fn confirm(mut self) {
        self.pending = false;
    }

    /// The node has not accepted.
    pub(crate) async fn release(mut self, error: SrsError) {
        // SRS keeps a WHIP session whose hook was lost. Other protocols end with their connection.
        let has_hung_up = matches!(error, SrsError::HungUp | SrsError::NoHook);
        let needs_kick = has_hung_up && self.placement.protocol == Protocol::Webrtc;
        let cleanup = if needs_kick { Cleanup::ReleaseAndKick } else { Cleanup::Release };
        if let Some(release) = self.take_release(cleanup) {
            release.await;
        }
    }

    /// No node was asked.
    pub(crate) async fn cancel(mut self) {
        if let Some(release) = self.take_release(Cleanup::Release) {
            release.await;
        }
    }

    /// The request that releases the reservation, unless that is settled already.
    fn take_release(&mut self, cleanup: Cleanup) -> Option<impl Future<Output = ()> + use<>> {
        if !self.pending {
            return None;
        }
        self.pending = false;
        let Placement { stream, session, epoch, node, service, .. } = self.placement.clone();
        let refused_by = match cleanup {
            Cleanup::Release => None,
            Cleanup::ReleaseAndKick => Some((node, service)),
        };
        Some(send_release(self.cluster.clone(), ReleaseRequest { stream, session, epoch, refused_by }))
    }
}

async fn send_release(cluster: Arc<Cluster>, request: ReleaseRequest) {
    if let Err(error) = cluster.control.release(&request).await {
        tracing::warn!(stream.id = %request.stream, %error, "cannot release a reservation; it will expire");
    }
}

/// The node at which viewers' pulls are waiting for a returning or replacing encoder. A new pull elsewhere would miss its first keyframe.
fn current_node(cluster: &Cluster, stream: &StreamId) -> Option<Instance> {
    let now_ms = kit::clock::unix_ms();
    let Placement { node, service, .. } = cluster
        .replica
        .placements(|all| all.get(stream).or_else(|| all.awaiting_publisher(stream, now_ms)).cloned())?;
    let is_near = cluster.nodes.far_region(&node).is_none();
    (is_near && cluster.nodes.look(|table| table.keeps(&node, &service))).then_some(Instance { node, service })
}

impl Drop for Claim {
    fn drop(&mut self) {
        if let Some(release) = self.take_release(Cleanup::Release) {
            self.cluster.clean_up(release);
        }
    }
}
