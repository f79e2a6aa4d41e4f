//! The claim store's request and result types.

use super::{reconnect::PublisherStatus, rules::Claim};
use crate::{connection::ConnectionId, sessions::time_of};
use proto::{
    BroadcastId, ClientId, EdgeId, NodeId, ServiceId, SessionId, StreamId, UserId,
    fleet::Placement,
    internal::Credential,
    session::{EndReason, Protocol, Role, Session},
};
use std::net::IpAddr;

/// A publisher that wants a stream.
#[derive(Debug, Clone)]
pub struct Publisher<'a> {
    pub stream: &'a StreamId,
    pub session: SessionId,
    /// Where it publishes or will publish.
    pub node: &'a NodeId,
    pub service: &'a ServiceId,
    pub protocol: Protocol,
    pub credential: &'a Credential,
    pub ip: Option<IpAddr>,
    pub edge: Option<&'a EdgeId>,
    pub backup: bool,
}

/// The holder that may be evicted. If the holder has changed, there is no eviction.
#[derive(Debug, Clone, Copy)]
pub struct Fence {
    pub epoch: u64,
    /// It was live rather than reserved.
    pub live: bool,
    pub reason: EndReason,
}

/// Selects the claims to end.
#[derive(Debug, Clone, Copy)]
pub enum Which<'a> {
    /// This connection's claim, on this stream if the hook named one. The connection may republish.
    Connection(&'a ConnectionId, Option<&'a StreamId>),
    /// This connection's claim, permanently.
    Client(&'a ConnectionId),
    /// This session's claim, permanently.
    Session(SessionId),
    /// This stream's claim, permanently.
    Stream(&'a StreamId),
    /// The claims that this credential admitted, matched by its kind and its hash or id.
    Credential(&'a Credential),
    /// All claims on a node, except those of the given instance.
    Node(&'a NodeId, Option<&'a ServiceId>),
    /// All claims on one instance of a node.
    Run(&'a NodeId, &'a ServiceId),
}

/// Selects the encoders of one stream.
#[derive(Debug, Clone, Copy)]
pub enum Target<'a> {
    Stream(&'a StreamId),
    Session(SessionId),
    Credential(&'a StreamId, &'a Credential),
}

impl<'a> From<Target<'a>> for Which<'a> {
    fn from(target: Target<'a>) -> Self {
        match target {
            Target::Stream(stream) => Self::Stream(stream),
            Target::Session(session) => Self::Session(session),
            Target::Credential(_, credential) => Self::Credential(credential),
        }
    }
}

/// A broadcast that has stopped waiting for an encoder.
#[derive(Debug, Clone)]
pub struct ClosedWindow {
    pub stream: StreamId,
    /// The epoch of its last publisher.
    pub epoch: u64,
    pub owner: UserId,
    pub reason: EndReason,
    /// How long its outputs still wait.
    pub reconnect_ms: u32,
}

/// The result of evicting a live publisher.
#[derive(Debug, Clone, Copy)]
pub struct Evicted {
    /// The statement queued the kick. Otherwise another party is already ending the connection.
    pub owns_kick: bool,
    pub reconnect_ms: u32,
}

/// A publisher that was accepted in degraded mode.
#[derive(Debug, Clone)]
pub struct Publish<'a> {
    pub stream: &'a StreamId,
    pub session: SessionId,
    pub from: &'a ConnectionId,
    pub protocol: Protocol,
    pub credential: &'a Credential,
    pub ip: Option<IpAddr>,
    pub edge: Option<&'a EdgeId>,
    /// Derived from the hook. If this broadcast exists, the hook was already replayed.
    pub broadcast: BroadcastId,
    /// Its provisional epoch. The persisted one is never lower.
    pub epoch: u64,
    /// When it was accepted, in Unix milliseconds.
    pub at_ms: u64,
    /// Its ticket had expired, so only the same connection may republish.
    pub late: bool,
}

/// The result of a statement that requests a claim.
#[derive(Debug)]
pub struct ClaimResult {
    /// The stream's owner; `None` when there is no such stream.
    pub owner: Option<UserId>,
    pub taken: Option<GrantedClaim>,
    /// The live holder before the statement.
    pub before: Option<LiveClaim>,
    /// The claim before the statement, as input for the rules.
    pub claim: Option<Claim>,
    /// The last publisher of a stream that was free.
    pub left: Option<Left>,
    /// A live holder was evicted, and its kick is queued.
    pub evicted: Option<Evicted>,
    /// What edges had reported about the holder.
    pub status: PublisherStatus,
    /// The new or resumed broadcast of a publisher that went live.
    pub broadcast: Option<BroadcastId>,
    /// The broadcast already exists, so the hook is a duplicate.
    pub seen: bool,
    /// Postgres's clock, unix milliseconds.
    pub now_ms: u64,
}

/// A publisher whose claim has ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Left {
    pub from: ConnectionId,
    /// Unix milliseconds.
    pub at_ms: u64,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GrantedClaim {
    pub epoch: u64,
    pub node: NodeId,
    pub service: ServiceId,
}

/// The result of a statement that confirms a claim.
#[derive(Debug)]
pub struct Confirmed {
    /// The stream's owner; `None` when there is no such stream.
    pub owner: Option<UserId>,
    /// The epoch, if it was confirmed now.
    pub epoch: Option<u64>,
    /// Its broadcast, which a move preserves.
    pub broadcast: Option<BroadcastId>,
    /// The claim before the statement, as input for the rules.
    pub claim: Option<Claim>,
    /// Postgres's clock, unix milliseconds.
    pub now_ms: u64,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Ended {
    pub stream: StreamId,
    pub epoch: u64,
    pub session: SessionId,
    /// It was live, not just reserved.
    pub live: bool,
    pub node: NodeId,
    pub service: ServiceId,
    /// Its connection, if it was live.
    pub client: Option<ClientId>,
    pub owner: UserId,
    /// How long the outputs wait for the next encoder.
    pub reconnect_ms: u32,
}

impl Ended {
    /// Its connection, if it was live.
    pub fn connection(&self) -> Option<ConnectionId> {
        Some(ConnectionId { node: self.node.clone(), service: self.service.clone(), client: self.client.clone()? })
    }
}

/// A live claim with its publisher's details.
#[derive(Debug, Clone)]
pub struct LiveClaim {
    pub stream: StreamId,
    pub epoch: u64,
    pub session: SessionId,
    pub from: ConnectionId,
    pub protocol: Protocol,
    pub ip: Option<IpAddr>,
    pub edge: Option<EdgeId>,
    pub credential: Credential,
    pub broadcast: Option<BroadcastId>,
    /// Unix milliseconds of its publish hook.
    pub since_ms: u64,
    pub owner: Option<UserId>,
}

impl LiveClaim {
    /// The claim as readers of Redis see it.
    pub fn placement(&self) -> Placement {
        Placement {
            stream: self.stream.clone(),
            node: self.from.node.clone(),
            service: self.from.service.clone(),
            epoch: self.epoch,
            session: self.session,
            protocol: self.protocol,
            since_ms: self.since_ms,
            edge: self.edge.clone(),
        }
    }

    pub fn session(&self) -> Session {
        Session {
            id: self.session,
            stream: self.stream.clone(),
            role: Role::Publish,
            protocol: self.protocol,
            node: self.from.node.clone(),
            service: self.from.service.clone(),
            client_id: self.from.client.clone(),
            edge: self.edge.clone(),
            ip: self.ip,
            epoch: self.epoch,
            broadcast: self.broadcast,
            opened_at: time_of(self.since_ms),
            closed_at: None,
            reason: None,
        }
    }
}

#[derive(Debug)]
pub struct StreamWithClaim {
    pub owner: UserId,
    pub periods: proto::access::Periods,
    pub allowed_sites: Option<Vec<String>>,
    pub live: Option<LiveClaim>,
    pub limits: proto::limits::ViewerLimits,
}
