//! Handles SRS's hooks.

mod credentials;
pub mod journal;
mod play;
pub mod ports;
mod refusal;

pub use refusal::Refusal;

use crate::{
    claims::{
        Claims,
        service::{Accepted, Arrival, ConnectionEnd},
    },
    connection::ConnectionId,
    nodes::health_table::HealthTable,
    sessions::session_id,
};
use credentials::{Expiry, Presented, presented, validate_ticket};
use journal::Journal;
use ports::HookPorts;
use proto::{
    SessionId, StreamId,
    internal::Credential,
    session::{EndReason, Protocol, Role},
    srs::hook::{Action, Hook},
    ticket::Scope,
};
use std::sync::Arc;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum HookOutcome {
    Accepted,
    /// The hook ended an unknown client, so nothing changed.
    Nothing,
    Refused(Refusal),
}

impl HookOutcome {
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Accepted => "accepted",
            Self::Nothing => "nothing",
            Self::Refused(refusal) => refusal.as_str(),
        }
    }
}

#[derive(Debug)]
pub struct Hooks<P> {
    pub(super) ports: P,
    pub(super) claims: Arc<Claims<P>>,
    pub(super) health: Arc<HealthTable>,
    pub(super) journal: Arc<Journal>,
}

impl<P: HookPorts> Hooks<P> {
    pub const fn new(ports: P, claims: Arc<Claims<P>>, health: Arc<HealthTable>, journal: Arc<Journal>) -> Self {
        Self { ports, claims, health, journal }
    }

    /// Decides a hook. The node's secret and name were checked before.
    pub async fn handle(&self, hook: &Hook) -> HookOutcome {
        let Ok((node, service, client)) = hook.origin() else { return HookOutcome::Refused(Refusal::Malformed) };
        self.health.hook(&node, &service, self.ports.unix_ms());
        let from = ConnectionId { node, service, client };
        match hook.action {
            Action::OnPublish => self.answer(hook, &from, self.publish(hook, &from).await).await,
            Action::OnPlay => self.answer(hook, &from, self.play(hook, &from).await).await,
            Action::OnConnect => self.answer(hook, &from, stream(hook).map(drop)).await,
            // Only the holder's end frees the stream. That of a rejected WHIP or busy SRT publisher is ignored.
            Action::OnUnpublish => match stream(hook) {
                Ok(stream) => answered(self.end_publisher(hook, &from, Some(&stream)).await),
                Err(_) => HookOutcome::Nothing,
            },
            Action::OnStop => answered(self.ports.close_client(&from, EndReason::ClientLeft).await),
            // This hook names no stream, so it ends everything that the connection held.
            Action::OnClose => {
                let published = self.end_publisher(hook, &from, None).await;
                answered(self.ports.close_client(&from, EndReason::ClientLeft).await || published)
            }
            Action::OnForward | Action::OnDvr | Action::OnHls => HookOutcome::Accepted,
        }
    }

    pub(super) fn unix(&self) -> u64 {
        self.ports.unix_ms() / 1_000
    }

    pub(super) fn new_session(&self) -> SessionId {
        session_id(self.ports.unix_ms(), self.ports.random())
    }

    /// Logs a rejection, and queues any kick that it needs before SRS gets the response.
    async fn answer(&self, hook: &Hook, from: &ConnectionId, decided: Result<(), Refusal>) -> HookOutcome {
        let Err(refusal) = decided else { return HookOutcome::Accepted };
        if hook.refusal_needs_kick() {
            self.claims.kicks.enqueue_refused(from).await;
        }
        // The stream name is untrusted and `param` holds credentials, so neither is logged verbatim.
        let stream = hook.stream().ok();
        tracing::info!(action = hook.action.as_str(), node = %from.node, client = %from.client,
            stream = stream.as_ref().map_or("(no stream id)", StreamId::as_str), protocol = hook.protocol().as_str(),
            ip = %hook.ip.escape_debug(), reason = refusal.as_str(), "hook refused");
        HookOutcome::Refused(refusal)
    }

    /// Ends a connection's claim on this stream, or on all streams. Returns whether it had one.
    async fn end_publisher(&self, hook: &Hook, from: &ConnectionId, stream: Option<&StreamId>) -> bool {
        match self.claims.end(from, stream).await {
            Ok(ConnectionEnd { streams, provisional }) => {
                if provisional && (stream.is_some() || streams > 0) {
                    self.append_to_journal(hook, &from.node, self.ports.unix_ms()).await;
                }
                streams > 0
            }
            Err(error) => {
                tracing::warn!(%error, "cannot store a publisher's end; leaving it to reconciliation");
                false
            }
        }
    }

    /// A ticket confirms its reservation; a key or token of a client that reached SRS directly claims the stream here.
    async fn publish(&self, hook: &Hook, from: &ConnectionId) -> Result<(), Refusal> {
        let stream = &stream(hook)?;
        let arrival = Arrival { from, stream, protocol: hook.protocol(), ip: hook.address() };
        match presented(hook.param(), hook.protocol())? {
            Presented::Ticket(text) => self.publish_by_ticket(hook, &arrival, text).await,
            Presented::Key(text) => {
                let credential = self.check_key(text, stream).await?;
                self.publish_directly(hook, &arrival, &credential, self.new_session()).await
            }
            Presented::Token(text) => {
                let session = self.new_session();
                let credential = self.check_token(text, stream, Role::Publish, hook.address(), session).await?;
                let decided = self.publish_directly(hook, &arrival, &credential, session).await;
                if let (Err(_), Credential::Token { jti }) = (&decided, &credential) {
                    self.ports.return_token(jti, session).await;
                }
                decided
            }
            Presented::Nothing => Err(Refusal::NoCredential),
        }
    }

    /// Confirms the ticket's reservation, or moves its live stream.
    async fn publish_by_ticket(&self, hook: &Hook, arrival: &Arrival<'_>, text: &str) -> Result<(), Refusal> {
        let Arrival { from, stream, .. } = *arrival;
        let ticket = self.ports.open_ticket(text, Scope { node: &from.node, service: &from.service, stream })?;
        // Whether expiry matters depends on the claim.
        validate_ticket(&ticket, Role::Publish, hook.param(), self.unix(), Expiry::Ignored)?;
        if let Some(accepted) = self.claims.confirm(arrival, &ticket).await? {
            self.accept(hook, accepted).await;
        }
        Ok(())
    }

    /// Claims the stream at once for a direct publisher, or rejects it.
    async fn publish_directly(
        &self,
        hook: &Hook,
        arrival: &Arrival<'_>,
        credential: &Credential,
        session: SessionId,
    ) -> Result<(), Refusal> {
        if matches!(arrival.protocol, Protocol::Hls | Protocol::HttpFlv) {
            return Err(Refusal::Malformed);
        }
        let takeover = hook.param().get("takeover") == Some("1");
        let accepted = self.claims.take(arrival, credential, session, takeover).await?;
        self.accept(hook, accepted).await;
        Ok(())
    }

    /// Announces an accepted publisher, and journals its hook if the claim is provisional.
    async fn accept(&self, hook: &Hook, accepted: Accepted) {
        if accepted.provisional {
            self.append_to_journal(hook, &accepted.claim.from.node, accepted.claim.since_ms).await;
        }
        self.claims.announce(accepted).await;
    }
}

const fn answered(known: bool) -> HookOutcome {
    if known { HookOutcome::Accepted } else { HookOutcome::Nothing }
}

fn stream(hook: &Hook) -> Result<StreamId, Refusal> {
    hook.stream().map_err(|_| Refusal::Name)
}
