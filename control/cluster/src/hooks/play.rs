//! `on_play`: accepted only at the stream's home. A private stream needs a ticket or token. Decided from Redis, or from
//! the database on a miss.

use super::{
    Hooks, Refusal,
    credentials::{Expiry, Presented, bound_to, presented, validate_ticket},
    ports::{HookPorts, Playing},
    stream,
};
use crate::{claims::homes::Hold, connection::ConnectionId, sessions::viewer};
use proto::{
    StreamId, UserId,
    access::{Deny, Periods, Relation, StreamAccess, Who},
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
    owner: Option<UserId>,
    /// `None` if no store can tell.
    periods: Option<Periods>,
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
            return validate_ticket(&ticket, Role::Play, hook.param(), self.unix(), Expiry::Enforced);
        }
        let facts = self.facts(from, stream, Some(&ticket)).await?;
        let client = facts.session.as_ref().map(|known| &known.session.client_id);
        bound_to(client, &from.client)?;
        let expiry = if client.is_some() { Expiry::Ignored } else { Expiry::Enforced };
        validate_ticket(&ticket, Role::Play, hook.param(), self.unix(), expiry)?;
        at_home(&facts.placement, from)?;
        // The stream may have changed since the edge's check, which stands if nobody can tell.
        let periods = facts.periods.unwrap_or(Periods::always(Visibility::Public));
        // A ticket without a credential was admitted by a token that it does not name.
        let who = ticket.credential.as_ref().map_or(Who::with(Relation::Token), |it| Who::holding(it.token()));
        self.check_access(&periods, &facts.placement, who)?;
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
        // It would be missing from the node's client list, so its session would end while it keeps playing.
        if hook.has_pull_mark() {
            return Err(Refusal::GatewayOnly);
        }
        let facts = self.facts(from, stream, None).await?;
        at_home(&facts.placement, from)?;
        let periods = facts.periods.ok_or(Refusal::Unavailable)?;
        let session = self.session(hook, from, stream, None, facts.placement.epoch);
        let credential = match token {
            Some(text) => self.check_token(text, stream, Role::Play, hook.address(), session.id).await,
            None => Err(Refusal::Private),
        };
        let credential = match credential {
            Err(refusal) if periods.live_from_ms(Who::PUBLIC, self.ports.unix_ms()) == Err(Deny::Private) => {
                return Err(refusal);
            }
            credential => credential.unwrap_or(Credential::Open),
        };
        if let Err(refusal) = self.check_access(&periods, &facts.placement, Who::holding(credential.token())) {
            if let Some(token) = credential.token() {
                self.ports.return_token(&token, session.id).await;
            }
            return Err(refusal);
        }
        self.open(Known { session, owner: facts.owner, credential: Some(credential) }).await
    }

    /// A node cannot withhold older media, so its own viewers wait until it has none left that is closed to them.
    fn check_access(&self, periods: &Periods, placement: &Placement, who: Who) -> Result<(), Refusal> {
        let now_ms = self.ports.unix_ms();
        let from_ms = match periods.live_from_ms(who, now_ms) {
            Ok(from_ms) => from_ms,
            Err(Deny::NotLive) => return Err(Refusal::NotLive),
            Err(_) => return Err(Refusal::Private),
        };
        let oldest_ms = now_ms.saturating_sub(GOP_CACHE_MS).max(placement.since_ms);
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
        if let (Some(placement), Some(known)) = (placement.clone(), &known) {
            return Ok(Facts { owner: Some(known.stream.owner), periods: Some(known.periods()), placement, session });
        }
        let Some(present) = self.claims.of_stream(stream).await? else {
            let known = match known {
                Some(known) => Some(known),
                None => self.ports.copy(stream).await.map(|copy| copy.access),
            };
            let periods = known.as_ref().map(StreamAccess::periods);
            return match placement {
                Some(placement) if known.is_some() => {
                    Ok(Facts { owner: known.map(|known| known.stream.owner), periods, placement, session })
                }
                Some(_) | None => Ok(Facts { periods, ..self.facts_from_memory(from, stream, ticket, session)? }),
            };
        };
        let present = present.ok_or(Refusal::NoStream)?;
        self.ports.cache_stream(stream, &present).await;
        let placement = present.live.ok_or(Refusal::NotLive)?.placement();
        Ok(Facts { owner: Some(present.owner), periods: Some(present.periods), placement, session })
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
        Ok(Facts { owner: home.and_then(|home| home.owner), periods: None, placement, session: known })
    }
}
