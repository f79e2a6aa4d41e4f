//! Degraded mode: decides from each stream's last node and the known revocations while the claim store is unavailable.
//! The decisions are persisted when it recovers.

use super::{
    homes::{Hold, Home, Homes, Provisional, broadcast_of, session_of},
    placement::Nodes,
    ports::{Ports, StoreError},
    records::{GrantedClaim, LiveClaim},
    rules::{ClaimAttempt, Refusal},
    service::{Accepted, Arrival, Claims, PublishError, ReserveError, StreamEnd},
};
use crate::connection::ConnectionId;
use parking_lot::{Mutex, MutexGuard};
use placement::MemberState;
use proto::{
    SessionId, StreamId, TokenId,
    internal::{Credential, ProposedNode, ReserveRequest},
    ticket::Ticket,
};
use std::{
    collections::BTreeMap,
    sync::atomic::{AtomicU64, Ordering},
};

/// How long degraded mode lasts after a statement finds the store unavailable, so that not every publisher has to wait
/// for a timeout.
const DEGRADED_MS: u64 = 1_000;
/// Maximum number of revoked tokens in memory. At the limit, expired ones are evicted.
const REVOKED_MAX: usize = 100_000;

/// What this process knows without the claim store. Times are unix milliseconds, passed in.
#[derive(Debug, Default)]
pub struct DegradedMode {
    homes: Mutex<Homes>,
    revoked: Mutex<BTreeMap<TokenId, u64>>,
    until_ms: AtomicU64,
}

impl DegradedMode {
    pub fn homes(&self) -> MutexGuard<'_, Homes> {
        self.homes.lock()
    }

    pub fn is_active(&self, now_ms: u64) -> bool {
        now_ms < self.until_ms.load(Ordering::Relaxed)
    }

    /// Enters degraded mode and returns true if the store is unavailable. An overloaded process does not count as that.
    pub fn observe_error(&self, error: &StoreError, now_ms: u64) -> bool {
        let unavailable = matches!(error, StoreError::Unavailable(_));
        if unavailable {
            self.until_ms.store(now_ms.saturating_add(DEGRADED_MS), Ordering::Relaxed);
        }
        unavailable
    }

    /// Records a revocation. Both times are Unix seconds.
    pub fn revoke(&self, jti: TokenId, expires_at: u64, now: u64) {
        let mut revoked = self.revoked.lock();
        if revoked.len() >= REVOKED_MAX {
            revoked.retain(|_, end| *end > now);
        }
        if revoked.len() < REVOKED_MAX {
            revoked.insert(jti, expires_at);
        }
    }

    pub fn is_revoked(&self, jti: &TokenId) -> bool {
        self.revoked.lock().contains_key(jti)
    }

    pub fn live(&self, held: &LiveClaim) {
        self.homes().learn(&held.stream, home(held));
    }
}

pub fn home(held: &LiveClaim) -> Home {
    Home {
        node: held.from.node.clone(),
        service: held.from.service.clone(),
        epoch: held.epoch,
        hold: Hold::Live { session: held.session, from: held.from.clone() },
        credential: Some(held.credential.clone()),
        owner: held.owner,
    }
}

/// The state of an instance in the last membership. One that was removed or has restarted is down.
fn state_of(nodes: &Nodes) -> impl Fn(&ProposedNode) -> MemberState + use<'_> {
    |at| match nodes.ring.member(&at.node) {
        Some(member) if nodes.agrees(&at.node, &at.service) => member.state,
        Some(_) | None => MemberState::Down,
    }
}

/// The first node in ring order that is up, or else suspect. Load is ignored, so that all control-apis agree.
fn ring_home(nodes: &Nodes, stream: &StreamId) -> Option<ProposedNode> {
    let first = |state| {
        let mut order = nodes.ring.owners(stream.as_str().as_bytes()).filter(move |member| member.state == state);
        order.find_map(|member| {
            Some(ProposedNode { node: member.id.clone(), service: nodes.runs.get(&member.id)?.clone() })
        })
    };
    first(MemberState::Up).or_else(|| first(MemberState::Suspect))
}

impl<P: Ports> Claims<P> {
    pub(super) fn reserve_provisionally(&self, request: &ReserveRequest) -> Result<GrantedClaim, ReserveError> {
        let ReserveRequest { stream, session, credential, takeover, .. } = request;
        let nodes = self.ports.ring()?;
        let ask =
            ClaimAttempt { session: *session, credential: credential.clone(), takeover: *takeover, replaces: None };
        let ring = ring_home(&nodes, stream);
        match self.degraded.homes().reserve(stream, &ask, ring.as_ref(), state_of(&nodes), self.ports.unix_ms()) {
            Provisional::Granted { at, epoch } => {
                self.ports.count_claims("provisional", 1);
                Ok(GrantedClaim { epoch, node: at.node, service: at.service })
            }
            Provisional::Busy { retry_after } => Err(ReserveError::Busy { retry_after }),
            Provisional::Nowhere => Err(ReserveError::NoNode { why: "none is up".to_owned() }),
        }
    }

    pub(super) fn confirm_provisionally(
        &self,
        arrival: &Arrival<'_>,
        ticket: &Ticket,
    ) -> Result<Accepted, PublishError> {
        let at_ms = self.ports.unix_ms();
        let late = ticket.expired(at_ms / 1000);
        let confirmed = self.degraded.homes().confirm(arrival.stream, ticket.session, ticket.epoch, arrival.from, late);
        let (epoch, moved) = confirmed.map_err(PublishError::Ticket)?;
        let mut accepted = self.accept(arrival, ticket.session, epoch, at_ms);
        accepted.moved = moved;
        accepted.claim.protocol = ticket.protocol;
        accepted.claim.ip = ticket.client;
        accepted.claim.edge = Some(ticket.edge.clone());
        if let Some(credential) = &ticket.credential {
            accepted.claim.credential = credential.clone();
        }
        Ok(accepted)
    }

    pub(super) fn take_provisionally(
        &self,
        arrival: &Arrival<'_>,
        credential: &Credential,
    ) -> Result<Accepted, PublishError> {
        let at_ms = self.ports.unix_ms();
        let nodes = self.ports.ring()?;
        let session = session_of(arrival.from, at_ms);
        let ask = ClaimAttempt { session, credential: credential.clone(), takeover: false, replaces: None };
        let ring = ring_home(&nodes, arrival.stream);
        let taken =
            self.degraded.homes().direct(arrival.stream, &ask, arrival.from, ring.as_ref(), state_of(&nodes), at_ms);
        let (session, epoch) = taken.map_err(|refusal| match refusal {
            Refusal::NotReserved => PublishError::Busy,
            Refusal::OtherClient | Refusal::Elsewhere => PublishError::Ticket(refusal),
        })?;
        Ok(self.accept(arrival, session, epoch, at_ms))
    }

    fn accept(&self, arrival: &Arrival<'_>, session: SessionId, epoch: u64, at_ms: u64) -> Accepted {
        self.ports.count_claims("provisional_live", 1);
        let known = self.degraded.homes().get(arrival.stream).map(|home| (home.credential.clone(), home.owner));
        let (credential, owner) = known.unwrap_or_default();
        let claim = LiveClaim {
            stream: arrival.stream.clone(),
            epoch,
            session,
            from: arrival.from.clone(),
            protocol: arrival.protocol,
            ip: arrival.ip,
            edge: None,
            credential: credential.unwrap_or(Credential::Open),
            broadcast: Some(broadcast_of(arrival.from, arrival.stream, at_ms)),
            since_ms: at_ms,
            owner,
        };
        Accepted { claim, moved: false, evicted: None, provisional: true }
    }

    pub(super) fn end_provisionally(&self, from: &ConnectionId, stream: Option<&StreamId>) -> Vec<StreamEnd> {
        let mut homes = self.degraded.homes();
        let found = homes.end(from, stream);
        let end = |(stream, session, epoch)| {
            let owner = homes.get(&stream).and_then(|home| home.owner);
            StreamEnd { stream, session, epoch, owner }
        };
        found.into_iter().map(end).collect()
    }
}
