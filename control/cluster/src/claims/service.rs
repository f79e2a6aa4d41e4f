//! The claim service. It uses the claim store, or memory while that is unavailable, transparently to its callers.

use super::{
    contest::{ClaimRequest, Claimed},
    degraded::DegradedMode,
    failover::Progress,
    kicks::Kicks,
    placement::{Nodes, PlacementDecision, decided},
    ports::{Ports, StoreError, StoreResult},
    records::{Ended, GrantedClaim, LiveClaim, Publisher, StreamWithClaim, Which},
    rules::{self, Claim, Confirm},
};
use crate::{claims::ports::ClaimStore as _, connection::ConnectionId, sessions::session_id};
use parking_lot::Mutex;
use placement::{Load, Policy, RingError};
use proto::{
    BroadcastId, NodeId, SessionId, StreamId, UserId,
    internal::{Credential, ReserveRequest},
    session::{EndReason, Protocol},
    ticket::Ticket,
};
use std::{collections::HashMap, future::Future, net::IpAddr, sync::Arc};

/// Maximum placement attempts per reservation, each with fresh loads, before it fails for lack of capacity.
const DECISIONS_MAX: usize = 16;
const NODES_TRIED_MAX: usize = 4;
/// Maximum retries of a confirmation while the claim changes concurrently.
const CONFIRM_TRIES: usize = 3;

/// Gives each stream to at most one publisher: it reserves streams for edges, and confirms, takes and ends claims for
/// the media nodes' hooks.
#[derive(Debug)]
pub struct Claims<P> {
    pub(super) ports: P,
    pub kicks: Arc<Kicks<P>>,
    pub degraded: DegradedMode,
    pub(super) failovers: Mutex<HashMap<NodeId, Progress>>,
}

/// An evicted live publisher. Its kick is done or queued, but the end of its stream is not announced yet.
#[derive(Debug)]
pub struct Eviction {
    pub claim: Ended,
    pub reason: EndReason,
}

/// A publisher at its node, as a hook describes it.
#[derive(Debug, Clone, Copy)]
pub struct Arrival<'a> {
    pub from: &'a ConnectionId,
    pub stream: &'a StreamId,
    pub protocol: Protocol,
    pub ip: Option<IpAddr>,
}

/// An accepted publisher that is not announced yet.
#[derive(Debug)]
pub struct Accepted {
    pub claim: LiveClaim,
    pub moved: bool,
    pub evicted: Option<Eviction>,
    /// It is not in the claim store, so its hook must be journaled for [`Claims::replay`].
    pub provisional: bool,
}

/// The end of a live stream, whether the claim store knows of it or not.
#[derive(Debug)]
pub struct StreamEnd {
    pub stream: StreamId,
    pub session: SessionId,
    pub epoch: u64,
    pub owner: Option<UserId>,
}

#[derive(Debug, Clone, Copy)]
pub struct ConnectionEnd {
    pub streams: usize,
    /// It is not in the claim store, so the hook must be journaled.
    pub provisional: bool,
}

#[derive(Debug, thiserror::Error)]
pub enum ReserveError {
    #[error("the stream is busy")]
    Busy {
        /// Seconds to wait before retrying.
        retry_after: u64,
    },
    #[error("there is no such stream")]
    NoStream,
    #[error("no node can take the stream: {why}")]
    NoNode { why: String },
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error(transparent)]
    Ring(#[from] RingError),
}

#[derive(Debug, thiserror::Error)]
pub enum PublishError {
    #[error("there is no such stream")]
    NoStream,
    #[error("the stream is busy")]
    Busy,
    #[error("the ticket has expired")]
    Expired,
    #[error("the ticket does not open the stream: {0:?}")]
    Ticket(rules::Refusal),
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error(transparent)]
    Ring(#[from] RingError),
}

impl<P: Ports> Claims<P> {
    pub fn new(ports: P, kicks: Arc<Kicks<P>>) -> Self {
        Self { ports, kicks, degraded: DegradedMode::default(), failovers: Mutex::default() }
    }

    /// Runs a statement. In degraded mode, skips it and returns `None`.
    async fn unless_degraded<T>(
        &self,
        statement: impl Future<Output = StoreResult<T>> + Send,
    ) -> StoreResult<Option<T>> {
        if self.degraded.is_active(self.ports.unix_ms()) {
            return Ok(None);
        }
        match statement.await {
            Err(error) if self.degraded.observe_error(&error, self.ports.unix_ms()) => Ok(None),
            done => done.map(Some),
        }
    }

    /// A stream with its claim, `Some(None)` when there is no such stream; `None` in degraded mode.
    pub async fn of_stream(&self, stream: &StreamId) -> StoreResult<Option<Option<StreamWithClaim>>> {
        self.unless_degraded(self.ports.store().of_stream(stream)).await
    }

    pub fn nodes(&self) -> Result<Arc<Nodes>, RingError> {
        self.ports.ring()
    }

    /// Decides where `stream` would go now.
    ///
    /// This is read-only. [`Self::reserve`] decides again when it claims the stream.
    pub async fn decide(&self, stream: &StreamId, region: Option<&str>) -> Result<PlacementDecision, ReserveError> {
        let nodes = self.ports.ring()?;
        let streams = self.ports.store().streams_by_node().await?;
        let load = |member: &placement::Member| {
            let (clients, bandwidth_kbps) = self.ports.load(member);
            Load { streams: streams.get(&member.id).copied().unwrap_or_default(), clients, bandwidth_kbps }
        };
        let loads = nodes.ring.members().iter().map(|member| (member.id.clone(), load(member))).collect();
        Ok(decided(nodes, loads, stream, &Policy { region, ..Policy::default() }))
    }

    /// Reserves a stream on the first eligible node with capacity, from the edge's proposal or else our own candidates.
    pub async fn reserve(&self, request: &ReserveRequest) -> Result<GrantedClaim, ReserveError> {
        if !self.degraded.is_active(self.ports.unix_ms()) {
            match self.reserve_in_store(request).await {
                Err(ReserveError::Store(error)) if self.degraded.observe_error(&error, self.ports.unix_ms()) => {
                    tracing::warn!(%error, stream = %request.stream, "reserving a stream in degraded mode");
                }
                done => return done,
            }
        }
        self.reserve_provisionally(request)
    }

    async fn reserve_in_store(&self, request: &ReserveRequest) -> Result<GrantedClaim, ReserveError> {
        for _ in 0..DECISIONS_MAX {
            let decided = self.decide(&request.stream, request.region.as_deref()).await?;
            let order = decided.order_for_claim(&request.nodes);
            if order.is_empty() {
                return Err(ReserveError::NoNode { why: decided.no_node_reason(&request.nodes) });
            }
            for place in order.iter().take(NODES_TRIED_MAX) {
                let publisher = Publisher {
                    stream: &request.stream,
                    session: request.session,
                    node: &place.node,
                    service: &place.service,
                    protocol: request.protocol,
                    credential: &request.credential,
                    ip: request.client,
                    edge: Some(&request.edge),
                    backup: request.backup,
                };
                let room = decided.room(&place.node);
                let wanted = ClaimRequest::Reserve(room.as_ref(), request.replaces);
                match self.claim(&publisher, wanted, request.takeover).await? {
                    // Concurrent reservations have filled the node.
                    Claimed::NoRoom => {}
                    Claimed::Granted { taken, evicted, .. } => {
                        self.ports.count_claims("reserved", 1);
                        self.announce_eviction(evicted).await;
                        return Ok(taken);
                    }
                    Claimed::Busy { retry_after } => return Err(ReserveError::Busy { retry_after }),
                    Claimed::NoStream => return Err(ReserveError::NoStream),
                }
            }
        }
        Err(ReserveError::NoNode { why: "all nodes filled up during the request; try again".to_owned() })
    }

    fn new_broadcast(&self) -> BroadcastId {
        BroadcastId::from_uuid(session_id(self.ports.unix_ms(), self.ports.random()).uuid())
    }

    /// Confirms a ticket's reservation, or moves its live stream. Returns `None` if it was already confirmed.
    pub async fn confirm(&self, arrival: &Arrival<'_>, ticket: &Ticket) -> Result<Option<Accepted>, PublishError> {
        let Arrival { from, stream, .. } = *arrival;
        // Whether expiry matters depends on the claim, so the statement decides that.
        let late = ticket.expired(self.ports.unix_ms() / 1000);
        let mut tries = 0..CONFIRM_TRIES;
        let (found, owner, epoch) = loop {
            let asked =
                self.ports.store().confirm(stream, ticket.session, ticket.epoch, from, self.new_broadcast(), late);
            let Some(found) = self.unless_degraded(asked).await? else {
                return self.confirm_provisionally(arrival, ticket).map(Some);
            };
            let owner = found.owner.ok_or(PublishError::NoStream)?;
            if let Some(epoch) = found.epoch {
                break (found, owner, epoch);
            }
            match rules::confirm(found.claim.as_ref(), ticket.session, ticket.epoch, from) {
                Confirm::Again => return Ok(None),
                Confirm::Live { .. } if late => return Err(PublishError::Expired),
                Confirm::Refused(why @ rules::Refusal::OtherClient) => return Err(PublishError::Ticket(why)),
                // A concurrent change: an edge retries at a second control-api if the first is slow, and that one has
                // confirmed the claim.
                Confirm::Live { .. } if tries.next().is_some() => {}
                Confirm::Live { .. } | Confirm::Refused(_) => {
                    return Err(PublishError::Ticket(rules::Refusal::NotReserved));
                }
            }
        };
        let moved = matches!(&found.claim, Some(Claim { state: rules::ClaimState::Live { .. }, .. }));
        self.ports.count_claims(if moved { "moved" } else { "confirmed" }, 1);
        if moved {
            self.kicks.pending(1);
        }
        let claim = LiveClaim {
            stream: stream.clone(),
            epoch,
            session: ticket.session,
            from: from.clone(),
            protocol: ticket.protocol,
            ip: ticket.client,
            edge: Some(ticket.edge.clone()),
            credential: found.claim.map_or(Credential::Open, |claim| claim.credential),
            broadcast: found.broadcast,
            since_ms: found.now_ms,
            owner: Some(owner),
        };
        Ok(Some(Accepted { claim, moved, evicted: None, provisional: false }))
    }

    /// Claims a stream at once for a direct publisher with a valid credential, or rejects it.
    pub async fn take(
        &self,
        arrival: &Arrival<'_>,
        credential: &Credential,
        session: SessionId,
        takeover: bool,
    ) -> Result<Accepted, PublishError> {
        let Arrival { from, stream, protocol, ip } = *arrival;
        let publisher = Publisher {
            stream,
            session,
            node: &from.node,
            service: &from.service,
            protocol,
            credential,
            ip,
            edge: None,
            backup: false,
        };
        let broadcast = self.new_broadcast();
        let asked = self.claim(&publisher, ClaimRequest::Live(&from.client, broadcast), takeover);
        let Some(claimed) = self.unless_degraded(asked).await? else {
            return self.take_provisionally(arrival, credential);
        };
        let (taken, owner, now_ms, evicted) = match claimed {
            Claimed::Granted { taken, owner, now_ms, evicted } => (taken, owner, now_ms, evicted),
            Claimed::NoStream => return Err(PublishError::NoStream),
            Claimed::Busy { .. } | Claimed::NoRoom => return Err(PublishError::Busy),
        };
        self.ports.count_claims("direct", 1);
        let claim = LiveClaim {
            stream: stream.clone(),
            epoch: taken.epoch,
            session,
            from: from.clone(),
            protocol,
            ip,
            edge: None,
            credential: credential.clone(),
            broadcast: Some(broadcast),
            since_ms: now_ms,
            owner: Some(owner),
        };
        Ok(Accepted { claim, moved: false, evicted, provisional: false })
    }

    /// Ends and announces a connection's claim on this stream, or on all streams.
    pub async fn end(&self, from: &ConnectionId, stream: Option<&StreamId>) -> StoreResult<ConnectionEnd> {
        let which = stream.map_or(Which::Client(from), |stream| Which::Connection(from, Some(stream)));
        let reason = EndReason::ClientLeft;
        let Some(ended) = self.unless_degraded(self.ports.store().end(which, reason)).await? else {
            let ended = self.end_provisionally(from, stream);
            for end in &ended {
                self.announce_stream_end(end, reason).await;
            }
            return Ok(ConnectionEnd { streams: ended.len(), provisional: true });
        };
        self.ports.count_claims("ended", ended.len());
        self.announce_ends(&ended, reason).await;
        Ok(ConnectionEnd { streams: ended.len(), provisional: false })
    }
}
