//! Decides a media node's hooks locally while no control-api responds.
//!
//! An edge does not know the nodes' secrets, so it relies on the ticket's MAC. An edge of this cluster issued the
//! ticket for one node, instance and stream, and only an admitted client has it. An admission hook without a ticket is
//! rejected. An end hook is trusted if its ticket is valid, if its client was admitted here, or if a control-api has
//! accepted the same secret from this node. Any other is acknowledged, since SRS ignores the response, and discarded.

use proto::{
    ClientId, NodeId, ServiceId, SessionId, StreamId,
    fleet::Placement,
    secret::Keyring,
    session::{Protocol, Role},
    srs::hook::{Action, Hook},
    ticket::{
        Misfit, Scope, Ticket, {self},
    },
};
use std::collections::{HashMap, HashSet, VecDeque};

/// Maximum size of a hook that the edge decides and journals, in bytes. SRS sends less than 4 KiB.
pub const BODY_BYTES_MAX: usize = 16 * 1024;

proto::labels! {
    /// Why a hook is rejected.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
    pub enum No {
        /// Not a hook, or its node, instance, client or stream id is invalid.
        Malformed = "malformed",
        /// It carries no ticket: only control-api can decide about it.
        NoTicket = "no_ticket",
        /// The cluster's secret is not known yet.
        NoSecret = "no_secret",
        /// Not a ticket of this cluster for this node, instance and stream.
        Ticket = "ticket",
        /// The ticket is for the other role, or for another ICE session.
        Misfit = "misfit",
        /// The ticket expired before its first hook.
        Expired = "expired",
        /// Another client has used the ticket, or its session has ended.
        Replayed = "replayed",
        /// The stream has another publisher.
        Busy = "busy",
        /// The stream is on another node.
        NotHome = "not_home",
    }
}

impl No {
    /// The `code` returned to SRS. Any integer but 0 is a rejection; these match control-api's.
    pub const fn code(self) -> u16 {
        match self {
            Self::Malformed => 400,
            Self::Ticket | Self::Misfit | Self::Expired | Self::Replayed => 403,
            Self::Busy | Self::NotHome => 409,
            Self::NoTicket | Self::NoSecret => 503,
        }
    }
}

/// The edge's local decision on a hook.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Own {
    Yes,
    /// Admit the client, and journal that.
    Opens(Client, Held),
    /// End the client's session, and journal that. With a placement, the stream ends too.
    Ends(Client, Option<Placement>),
    /// Reject the hook.
    No(No),
}

/// The state on which a decision is based.
#[derive(Debug)]
pub struct Facts<'a> {
    /// Verifies tickets; `None` until a secret is known.
    pub keyring: Option<&'a Keyring>,
    /// The last known placement of the hook's stream.
    pub placement: Option<&'a Placement>,
    pub bound: &'a Bound,
    /// A control-api has accepted this secret from this node, or the client has an entry in this edge's journal.
    pub trusted: bool,
    /// Unix milliseconds.
    pub now_ms: u64,
}

/// The connection a hook is about.
pub fn client(hook: &Hook) -> Option<Client> {
    hook.origin().ok().map(|(node, service, id)| Client { node, service, id })
}

/// The role that a hook requests, if any.
pub const fn asks(action: Action) -> Option<Role> {
    match action {
        Action::OnPublish => Some(Role::Publish),
        Action::OnPlay => Some(Role::Play),
        Action::OnConnect
        | Action::OnClose
        | Action::OnUnpublish
        | Action::OnStop
        | Action::OnDvr
        | Action::OnHls
        | Action::OnForward => None,
    }
}

/// Whether a hook reports the end of a session.
pub const fn ends(action: Action) -> bool {
    matches!(action, Action::OnUnpublish | Action::OnStop | Action::OnClose)
}

/// The stream and the verified ticket of a hook. It may have expired.
pub fn ticket(hook: &Hook, from: &Client, keyring: Option<&Keyring>) -> Result<(StreamId, Ticket), No> {
    let stream = hook.stream().map_err(|_| No::Malformed)?;
    let text = hook.param().get(ticket::PARAM).ok_or(No::NoTicket)?;
    let scope = Scope { node: &from.node, service: &from.service, stream: &stream };
    let ticket = Ticket::open(text, keyring.ok_or(No::NoSecret)?, scope).map_err(|_| No::Ticket)?;
    Ok((stream, ticket))
}

/// Decides a hook. `session_closed` returns whether a session is known to have ended.
pub fn decide(hook: &Hook, facts: &Facts<'_>, session_closed: impl Fn(&SessionId) -> bool) -> Own {
    let Some(from) = client(hook) else {
        return if asks(hook.action).is_some() { Own::No(No::Malformed) } else { Own::Yes };
    };
    if let Some(role) = asks(hook.action) {
        return match opens(hook, &from, role, facts, session_closed) {
            Ok(Some(held)) => Own::Opens(from, held),
            Ok(None) => Own::Yes,
            Err(no) => Own::No(no),
        };
    }
    if ends(hook.action) { ended(hook, from, facts) } else { Own::Yes }
}

fn opens(
    hook: &Hook,
    from: &Client,
    role: Role,
    facts: &Facts<'_>,
    session_closed: impl Fn(&SessionId) -> bool,
) -> Result<Option<Held>, No> {
    let (stream, ticket) = ticket(hook, from, facts.keyring)?;
    ticket.fits(role, hook.param().get(ticket::UFRAG_PARAM)).map_err(|misfit| match misfit {
        Misfit::Role | Misfit::Ufrag => No::Misfit,
    })?;
    if ticket.pull {
        // An edge is pulling the stream for its viewers, which is not a session.
        return if ticket.expired(facts.now_ms / 1000) { Err(No::Expired) } else { Ok(None) };
    }
    match facts.bound.client(&ticket.session) {
        Some(known) if known == from => {}
        // Its edge has moved the publisher to another node, under the next epoch.
        Some(known) if role == Role::Publish && facts.bound.of(known).is_some_and(|held| held.epoch < ticket.epoch) => {
        }
        Some(_) => return Err(No::Replayed),
        None if ticket.expired(facts.now_ms / 1000) => return Err(No::Expired),
        None if session_closed(&ticket.session) => return Err(No::Replayed),
        None => {}
    }
    if let Some(at) = facts.placement {
        let here = at.node == from.node && at.service == from.service;
        let overtaken = at.epoch > ticket.epoch || (at.epoch == ticket.epoch && at.session != ticket.session);
        match role {
            Role::Publish if overtaken => return Err(No::Busy),
            Role::Play if !here => return Err(No::NotHome),
            Role::Publish | Role::Play => {}
        }
    }
    let Ticket { session, protocol, epoch, .. } = ticket;
    Ok(Some(Held { stream, session, role, protocol, epoch, since_ms: facts.now_ms }))
}

fn ended(hook: &Hook, from: Client, facts: &Facts<'_>) -> Own {
    let session = match (facts.bound.of(&from), ticket(hook, &from, facts.keyring)) {
        (Some(held), _) => Some(held.session),
        // SRS also reports the end of a second client that was rejected for reusing the ticket. It has no session.
        (None, Ok((_, ticket))) if facts.bound.client(&ticket.session).is_some_and(|known| *known != from) => {
            return Own::Yes;
        }
        (None, Ok((_, ticket))) => Some(ticket.session),
        (None, Err(_)) if facts.trusted => None,
        (None, Err(_)) => return Own::Yes,
    };
    let publishes = hook.action != Action::OnStop;
    let over = facts.placement.filter(|at| publishes && session == Some(at.session));
    Own::Ends(from, over.cloned())
}

/// Maximum number of tracked clients, about 400 bytes each. The oldest are evicted first.
pub const BOUND_MAX: usize = 65_536;

/// A connection at a media node, identified by node, instance and client id.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Client {
    pub node: NodeId,
    pub service: ServiceId,
    /// The instance's id for the connection.
    pub id: ClientId,
}

/// The session for which a client was admitted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Held {
    pub stream: StreamId,
    /// The session of its ticket.
    pub session: SessionId,
    pub role: Role,
    pub protocol: Protocol,
    /// The epoch of its ticket.
    pub epoch: u64,
    /// Unix milliseconds of its hook.
    pub since_ms: u64,
}

impl Held {
    /// The stream's placement with this publisher.
    pub fn placement(&self, client: &Client) -> Placement {
        Placement {
            stream: self.stream.clone(),
            node: client.node.clone(),
            service: client.service.clone(),
            epoch: self.epoch,
            session: self.session,
            protocol: self.protocol,
            since_ms: self.since_ms,
            edge: None,
        }
    }
}

/// Which client of a node uses which session, so that end hooks find their session and tickets cannot be replayed.
#[derive(Debug, Default)]
pub struct Bound {
    by_client: HashMap<Client, Held>,
    by_session: HashMap<SessionId, Client>,
    /// In insertion order. Ended sessions stay until they reach the front.
    order: VecDeque<SessionId>,
}

impl Bound {
    /// A client's session.
    pub fn of(&self, client: &Client) -> Option<&Held> {
        self.by_client.get(client)
    }

    /// A session's client.
    pub fn client(&self, session: &SessionId) -> Option<&Client> {
        self.by_session.get(session)
    }

    /// Binds a session to its client, replacing the client's previous session.
    pub fn bind(&mut self, client: Client, held: Held) {
        if self.by_client.get(&client).is_some_and(|known| known.session == held.session) {
            return;
        }
        if !self.by_session.contains_key(&held.session) {
            self.make_room();
            self.order.push_back(held.session);
        }
        if let Some(other) = self.by_session.insert(held.session, client.clone())
            && other != client
        {
            self.by_client.remove(&other);
        }
        self.by_client.insert(client, held);
    }

    fn make_room(&mut self) {
        while self.order.len() >= BOUND_MAX {
            let Some(first) = self.order.pop_front() else { return };
            let Some(gone) = self.by_session.remove(&first) else { continue };
            if self.by_client.get(&gone).is_some_and(|held| held.session == first) {
                self.by_client.remove(&gone);
            }
        }
    }

    /// Removes a client. Its session stays bound to it, so that no other client can replay its ticket.
    pub fn release(&mut self, client: &Client) -> Option<Held> {
        self.by_client.remove(client)
    }

    /// The connected publishers, with their placements.
    pub fn publishers(&self) -> impl Iterator<Item = (&Client, Placement)> {
        let here = self.by_client.iter().filter(|(_, held)| held.role == Role::Publish);
        here.map(|(client, held)| (client, held.placement(client)))
    }
}

/// Maximum number of secret hashes. The set is cleared when it overflows.
pub(super) const TRUSTED_MAX: usize = 4_096;

/// Hashes of the node ids and secrets that control-api has accepted.
#[derive(Debug, Default)]
pub(super) struct TrustedSecrets(HashSet<[u8; 32]>);

impl TrustedSecrets {
    /// Whether a control-api has accepted this secret.
    pub(super) fn has(&self, digest: &[u8; 32]) -> bool {
        self.0.contains(digest)
    }

    /// Trusts a secret after a 200 from control-api, and removes it after a rejection. Other statuses change nothing.
    pub(super) fn record(&mut self, digest: [u8; 32], status: u16) {
        match status {
            200 => {
                if self.0.len() >= TRUSTED_MAX && !self.has(&digest) {
                    self.0.clear();
                }
                self.0.insert(digest);
            }
            401 | 403 | 404 => {
                self.0.remove(&digest);
            }
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests;

#[cfg(test)]
pub(super) mod bound_tests {
    use super::*;

    pub(in crate::coordination::hooks) fn client(id: &str) -> Client {
        Client {
            node: NodeId::parse("n1").unwrap(),
            service: ServiceId::parse("run1").unwrap(),
            id: ClientId::parse(id).unwrap(),
        }
    }

    pub(in crate::coordination::hooks) fn held(number: u32) -> Held {
        let mut bytes = [0; 16];
        bytes[..4].copy_from_slice(&number.to_be_bytes());
        Held {
            stream: StreamId::parse("cam").unwrap(),
            session: SessionId::from_bytes(bytes),
            role: Role::Publish,
            protocol: Protocol::Rtmp,
            epoch: 3,
            since_ms: 5,
        }
    }

    #[test]
    fn a_session_stays_with_its_client_after_the_end() {
        let mut bound = Bound::default();
        bound.bind(client("a"), held(1));
        bound.bind(client("a"), held(1));
        assert_eq!(bound.publishers().count(), 1);
        assert_eq!(bound.release(&client("a")), Some(held(1)));
        assert_eq!((bound.of(&client("a")), bound.publishers().count()), (None, 0));
        assert_eq!(bound.client(&held(1).session), Some(&client("a")));
        bound.bind(client("a"), held(1));
        assert_eq!(
            (bound.publishers().count(), bound.order.len()),
            (1, 1),
            "an encoder may publish again on its connection"
        );
    }

    #[test]
    fn memory_is_bounded_and_the_oldest_go_first() {
        let mut bound = Bound::default();
        let more = 10;
        let all = u32::try_from(BOUND_MAX).unwrap() + more;
        (0..all).for_each(|n| bound.bind(client(&format!("c{n}")), held(n)));
        assert_eq!(
            (bound.by_client.len(), bound.by_session.len(), bound.order.len()),
            (BOUND_MAX, BOUND_MAX, BOUND_MAX)
        );
        assert_eq!(bound.client(&held(more - 1).session), None);
        assert!(bound.client(&held(more).session).is_some());
    }
}

#[cfg(test)]
mod trusted_secrets_tests {
    use super::*;

    #[test]
    fn a_secret_is_trusted_until_it_is_rejected_and_memory_is_bounded() {
        let mut trusted_secrets = TrustedSecrets::default();
        trusted_secrets.record([1; 32], 200);
        trusted_secrets.record([1; 32], 503);
        assert!(trusted_secrets.has(&[1; 32]), "an answer that is none says nothing");
        trusted_secrets.record([1; 32], 404);
        assert!(!trusted_secrets.has(&[1; 32]));
        for n in 0..=u32::try_from(TRUSTED_MAX).unwrap() {
            let mut digest = [0; 32];
            digest[..4].copy_from_slice(&n.to_be_bytes());
            trusted_secrets.record(digest, 200);
        }
        assert_eq!(trusted_secrets.0.len(), 1);
    }
}
