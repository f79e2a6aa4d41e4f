//! `on_play`: accepted only at the stream's home. A private stream needs a ticket or token. Decided from Redis, or from
//! the database on a miss.

use super::{
    Hooks, Refusal,
    credentials::{Presented, bound_to, presented, validate_ticket},
    ports::{HookPorts, Playing},
    stream,
};
use crate::{claims::homes::Hold, connection::ConnectionId, sessions::viewer};
use proto::{
    StreamId, UserId,
    access::Rehearsal,
    fleet::Placement,
    internal::Credential,
    session::{Known, Protocol, Role, Session},
    srs::hook::Hook,
    stream::Visibility,
    ticket::{Scope, Ticket},
};

/// A node starts a client at its last keyframe, which is assumed to be at most this old.
const GOP_CACHE_MS: u64 = 30_000;

struct Facts {
    rehearsal: Rehearsal,
    owner: Option<UserId>,
    /// `None` while both stores are unavailable.
    visibility: Option<Visibility>,
    placement: Placement,
    /// The ticket's session, if it was opened before.
    session: Option<Known>,
}

fn at_home(placement: &Placement, from: &ConnectionId) -> Result<(), Refusal> {
    if placement.node == from.node && placement.service == from.service { Ok(()) } else { Err(Refusal::NotHome) }
}

impl<P: HookPorts> Hooks<P> {
    pub(super) async fn play(&self, hook: &Hook, from: &ConnectionId) -> Result<(), Refusal> {
        let stream = &stream(hook)?;
        match presented(hook.param(), hook.protocol())? {
            Presented::Ticket(text) => self.play_by_ticket(hook, from, stream, text).await,
            Presented::Token(text) => self.play_directly(hook, from, stream, Some(text)).await,
            // A stream key only permits publishing.
            Presented::Key(_) | Presented::Nothing => self.play_directly(hook, from, stream, None).await,
        }
    }

    async fn play_by_ticket(
        &self,
        hook: &Hook,
        from: &ConnectionId,
        stream: &StreamId,
        text: &str,
    ) -> Result<(), Refusal> {
        let ticket = self.ports.open_ticket(text, Scope { node: &from.node, service: &from.service, stream })?;
        if ticket.pull {
            // An edge's pull is not a viewer. It may start before the publisher, and outlast it.
            return validate_ticket(&ticket, Role::Play, hook.param(), self.unix(), false);
        }
        let facts = self.facts(from, stream, Some(&ticket)).await?;
        let client = facts.session.as_ref().map(|known| &known.session.client_id);
        bound_to(client, &from.client)?;
        validate_ticket(&ticket, Role::Play, hook.param(), self.unix(), client.is_some())?;
        at_home(&facts.placement, from)?;
        // The stream became private after the edge's check.
        if facts.visibility == Some(Visibility::Private) && ticket.credential == Some(Credential::Open) {
            return Err(Refusal::Private);
        }
        self.check_rehearsal(&facts, ticket.credential.as_ref())?;
        let session = self.session(hook, from, stream, Some(&ticket), facts.placement.epoch);
        self.open(Known { session, owner: facts.owner, credential: ticket.credential }).await
    }

    async fn play_directly(
        &self,
        hook: &Hook,
        from: &ConnectionId,
        stream: &StreamId,
        token: Option<&str>,
    ) -> Result<(), Refusal> {
        let facts = self.facts(from, stream, None).await?;
        at_home(&facts.placement, from)?;
        let session = self.session(hook, from, stream, None, facts.placement.epoch);
        let credential = match token {
            Some(text) => self.check_token(text, stream, Role::Play, hook.address(), session.id).await,
            None => Err(Refusal::Private),
        };
        let credential = match credential {
            Err(refusal) if facts.visibility.unwrap_or_default() == Visibility::Private => return Err(refusal),
            credential => credential.unwrap_or(Credential::Open),
        };
        if let Err(refusal) = self.check_rehearsal(&facts, Some(&credential)) {
            if let Some(token) = credential.token() {
                self.ports.return_token(&token, session.id).await;
            }
            return Err(refusal);
        }
        self.open(Known { session, owner: facts.owner, credential: Some(credential) }).await
    }

    /// A node cannot withhold older media, so its own viewers wait until it has none of the rehearsal left.
    fn check_rehearsal(&self, facts: &Facts, credential: Option<&Credential>) -> Result<(), Refusal> {
        let from_ms = facts.rehearsal.not_before_ms(credential.and_then(Credential::token)).ok_or(Refusal::NotLive)?;
        let oldest_ms = self.ports.unix_ms().saturating_sub(GOP_CACHE_MS).max(facts.placement.since_ms);
        if oldest_ms >= from_ms { Ok(()) } else { Err(Refusal::NotLive) }
    }

    /// Builds a viewer's session from its hook. The values in an edge's ticket take precedence.
    pub(super) fn session(
        &self,
        hook: &Hook,
        from: &ConnectionId,
        stream: &StreamId,
        ticket: Option<&Ticket>,
        epoch: u64,
    ) -> Session {
        let id = ticket.map_or_else(|| self.new_session(), |ticket| ticket.session);
        let protocol = ticket.map_or_else(|| hook.protocol(), |ticket| ticket.protocol);
        Session {
            edge: ticket.map(|ticket| ticket.edge.clone()),
            ip: ticket.map_or_else(|| hook.address(), |ticket| ticket.client),
            ..viewer(id, from.clone(), stream.clone(), protocol, epoch, self.ports.unix_ms())
        }
    }

    async fn open(&self, known: Known) -> Result<(), Refusal> {
        if self.ports.open_session(known).await { Ok(()) } else { Err(Refusal::TicketReplayed) }
    }

    /// Reads from Redis. On a miss, reads the database and caches the result.
    async fn facts(&self, from: &ConnectionId, stream: &StreamId, ticket: Option<&Ticket>) -> Result<Facts, Refusal> {
        let Playing { placement, stream: known, session } =
            self.ports.playing(stream, ticket.map(|ticket| ticket.session)).await;
        if let (Some(placement), Some(known)) = (placement, known) {
            return Ok(Facts {
                rehearsal: known.rehearsal,
                owner: Some(known.stream.owner),
                visibility: Some(known.stream.visibility),
                placement,
                session,
            });
        }
        let Some(present) = self.claims.of_stream(stream).await? else {
            return self.facts_from_memory(from, stream, ticket, session);
        };
        let present = present.ok_or(Refusal::NoStream)?;
        self.ports.cache_stream(stream, &present).await;
        let placement = present.live.ok_or(Refusal::NotLive)?.placement();
        Ok(Facts {
            rehearsal: present.rehearsal,
            owner: Some(present.owner),
            visibility: Some(present.visibility),
            placement,
            session,
        })
    }

    /// With both stores unavailable, the placement comes from the last known home, or else from the ticket, which is
    /// valid only for this node and instance.
    fn facts_from_memory(
        &self,
        from: &ConnectionId,
        stream: &StreamId,
        ticket: Option<&Ticket>,
        known: Option<Known>,
    ) -> Result<Facts, Refusal> {
        let home = self.claims.degraded.homes().get(stream).cloned();
        let live = home.as_ref().and_then(|home| match &home.hold {
            Hold::Live { session, from: holder } => Some((holder.clone(), *session, home.epoch)),
            Hold::Free { .. } | Hold::Reserved { .. } => None,
        });
        let by_ticket = ticket.map(|ticket| (from.clone(), ticket.session, ticket.epoch));
        let (at, session, epoch) = live.or(by_ticket).ok_or(Refusal::Unavailable)?;
        let placement = Placement {
            stream: stream.clone(),
            node: at.node,
            service: at.service,
            epoch,
            session,
            protocol: Protocol::Webrtc,
            since_ms: self.ports.unix_ms(),
            edge: None,
        };
        Ok(Facts {
            rehearsal: Rehearsal::default(),
            owner: home.and_then(|home| home.owner),
            visibility: None,
            placement,
            session: known,
        })
    }
}
