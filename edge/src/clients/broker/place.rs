//! Finds an admitted client's place in the cluster.

use super::{Broker, SessionRequest};
use crate::{
    clients::admit::{Arrival, Occupant},
    cluster::nodes::NodeTable,
    error::ApiError,
    metrics::Degraded,
    pipeline::{
        stream::Stream,
        upstream::{Claim, Standby},
    },
};
use proto::{
    NodeId, SessionId,
    fleet::Placement,
    internal::{Credential, EdgeSession, Reservation, ReserveRequest, StandbyAnswer, StandbyState},
    limits::SeatClaim,
    session::Protocol,
};
use std::time::Duration;
use tokio::sync::OwnedSemaphorePermit;

/// A viewer who has left a failed edge may come before the standby of that edge's publisher has taken over.
const TAKEOVER_TIMEOUT: Duration = Duration::from_secs(1);

pub(super) enum Place {
    Viewer,
    Reserved(Claim, OwnedSemaphorePermit),
    Standby(Standby),
}

/// A client whose credential is valid.
pub(super) struct Client<'a> {
    pub(super) broker: &'a Broker,
    pub(super) request: &'a SessionRequest,
    pub(super) session: SessionId,
    pub(super) credential: &'a Credential,
    /// The time of its request, in Unix milliseconds.
    pub(super) opened_ms: u64,
}

type Placed = Result<(EdgeSession, Place), ApiError>;

impl Client<'_> {
    /// `known` is a placement that admission has read along with the credential.
    pub(super) async fn place_viewer(&self, actor: &Stream, known: Option<Placement>, claim: SeatClaim) -> Placed {
        let cluster = &self.broker.cluster;
        let stream = &self.request.stream;
        let placement = match actor.locate(known).await {
            Err(offline @ ApiError::StreamNotLive) => {
                if self.request.replaces.is_some()
                    && let Some(placement) = actor.successor(TAKEOVER_TIMEOUT).await
                {
                    Some(placement)
                } else {
                    Some(self.broker.upstream.demands.start_source(&cluster.control, actor).await.ok_or(offline)?)
                }
            }
            located => located?,
        };
        if let Some(placement) = placement {
            // The publisher's edge can stand in for the node, except for a WebRTC pull.
            let needs_node = (placement.protocol, self.request.protocol) == (Protocol::Webrtc, Protocol::Webrtc);
            match cluster.nodes.home_of(&placement) {
                Err(ApiError::NodeUnavailable) if !needs_node && cluster.peers.reaches_publisher(&placement) => {}
                Err(ApiError::NodeUnavailable) if cluster.is_relayed(&placement) => {}
                home => drop(home?),
            }
            self.make_room(claim).await?;
            return Ok((self.record(location(&placement)), Place::Viewer));
        }
        // A publisher that arrived during the outage is at the node that every edge chooses then.
        let home = cluster.nodes.provisional(stream, &cluster.replica);
        let home = home.map_err(|_| ApiError::Unavailable { dependency: "control-api" })?;
        self.make_room(claim).await?;
        cluster.metrics.degraded(Degraded::Ring);
        Ok((self.record(home), Place::Viewer))
    }

    /// The seat comes first, so that those who wait for one do not count as load.
    async fn make_room(&self, claim: SeatClaim) -> Result<(), ApiError> {
        let Broker { admission, cluster, .. } = self.broker;
        let SessionRequest { stream, client, .. } = self.request;
        let occupant =
            Occupant { session: self.session, stream, token: self.credential.token(), client: *client, claim };
        let seat =
            admission.take_seat(occupant, self.request.replaces.map_or(Arrival::New, Arrival::Replacing)).await?;
        let room = cluster.load.admit_viewer();
        if room.is_err() {
            Box::pin(admission.vacate(seat)).await;
        }
        room
    }

    pub(super) async fn place_publisher(&self, stream: &Stream) -> Placed {
        let reserve = async { self.reserve(stream.publish_turn()?, &[]).await };
        match reserve.await {
            Err(busy @ ApiError::StreamBusy { .. }) => self.stand_by().await.ok_or(busy),
            Ok((_, Place::Reserved(claim, turn))) if self.is_deferred() => {
                // The reservation has checked the quotas. A standby takes a free stream with its first media.
                claim.cancel().await;
                match self.stand_by().await {
                    Some(placed) => Ok(placed),
                    None => self.reserve(turn, &[]).await,
                }
            }
            result => result,
        }
    }

    /// A publisher that replaces another one has evicted it by its reservation, so it cannot wait.
    const fn is_deferred(&self) -> bool {
        self.request.defer && !self.request.takeover && self.request.replaces.is_none()
    }

    pub(super) async fn reserve(&self, turn: OwnedSemaphorePermit, failed: &[NodeId]) -> Placed {
        let SessionRequest { protocol, client, takeover, backup, replaces, .. } = *self.request;
        let request = ReserveRequest {
            region: None,
            stream: self.request.stream.clone(),
            session: self.session,
            edge: self.broker.cluster.edge.clone(),
            nodes: Vec::new(),
            protocol,
            credential: self.credential.clone(),
            client: Some(client),
            takeover,
            backup,
            replaces,
        };
        let reserved = Claim::reserve(&self.broker.cluster, request, failed).await;
        if matches!(reserved, Err(ApiError::Unavailable { .. })) {
            Claim::abandon(&self.broker.cluster, self.request.stream.clone(), self.session);
        }
        let claim = reserved?;
        Ok((self.record(location(&claim.placement)), Place::Reserved(claim, turn)))
    }

    /// Asks control-api for the stream's standby lease.
    async fn stand_by(&self) -> Option<(EdgeSession, Place)> {
        let cluster = &self.broker.cluster;
        let standby = Standby { backup: self.request.backup };
        // A session URL must name a node. Epoch 0 precedes every claim, so the takeover looks like a failover from there.
        let mut nodes = cluster.nodes.look(NodeTable::in_use).into_iter();
        let record =
            self.record(nodes.find_map(|at| Some(Reservation { service: at.service?, node: at.id, epoch: 0 }))?);
        let response = cluster.control.standby(&standby.request(cluster, &record, StandbyState::Connecting)).await;
        response.is_ok_and(|response| response != StandbyAnswer::End).then_some((record, Place::Standby(standby)))
    }

    fn record(&self, Reservation { node, service, epoch }: Reservation) -> EdgeSession {
        let SessionRequest { protocol, client, .. } = *self.request;
        let stream = self.request.stream.clone();
        let credential = self.credential.clone();
        EdgeSession {
            id: self.session,
            stream,
            protocol,
            node,
            service,
            epoch,
            client,
            credential,
            opened_ms: self.opened_ms,
        }
    }
}

fn location(placement: &Placement) -> Reservation {
    Reservation { node: placement.node.clone(), service: placement.service.clone(), epoch: placement.epoch }
}
