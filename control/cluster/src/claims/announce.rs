//! Side effects of a publisher starting or ending: its placement, its session, an event, and cleanup on other nodes.
//! Also ends sessions permanently.
//!
//! The claim store decides before anything is announced. Reconciliation repairs a failed announcement, so that is not
//! an error for the caller.

use super::{
    ports::{Ports, StoreResult},
    records::{Ended, Target, Which},
    service::{Accepted, Claims, Eviction, StreamEnd},
};
use crate::{
    claims::ports::{ClaimStore as _, EncoderStore as _, KickQueue as _},
    connection::ConnectionId,
};
use futures_util::{StreamExt as _, future::join, stream};
use proto::{
    NodeId, ServiceId, SessionId, StreamId,
    internal::Credential,
    session::{EndReason, Known, Protocol, Role},
};
use std::time::Duration;

/// Maximum concurrent announcements or session closes. Each takes two round trips to Redis.
const CONCURRENCY: usize = 32;

impl<P: Ports> Claims<P> {
    /// Announces an accepted publisher, after the end of any that it evicted.
    pub async fn announce(&self, accepted: Accepted) {
        let Accepted { claim, moved, evicted, .. } = accepted;
        self.announce_eviction(evicted).await;
        self.degraded.live(&claim);
        let known = Known { session: claim.session(), owner: claim.owner, credential: Some(claim.credential.clone()) };
        join(self.ports.stream_live(&claim, moved), self.ports.open_session(known)).await;
        tracing::info!(stream = %claim.stream, node = %claim.from.node, epoch = claim.epoch, session = %claim.session,
            protocol = claim.protocol.as_str(), moved, "stream is live");
        self.end_stale_viewers(&claim.stream, &claim.from).await;
    }

    pub(super) async fn announce_eviction(&self, evicted: Option<Eviction>) {
        if let Some(Eviction { claim, reason }) = evicted {
            self.announce_end(&claim, reason).await;
        }
    }

    pub async fn announce_end(&self, ended: &Ended, reason: EndReason) {
        self.degraded.homes().ended(&ended.stream, ended.epoch);
        if ended.live {
            let Ended { stream, session, epoch, owner, .. } = ended;
            let end = StreamEnd { stream: stream.clone(), session: *session, epoch: *epoch, owner: Some(*owner) };
            self.announce_unpublished(&end, reason, ended.reconnect_ms).await;
        }
    }

    /// Announces several ends concurrently.
    pub(super) async fn announce_ends(&self, all: &[Ended], reason: EndReason) {
        stream::iter(all).for_each_concurrent(CONCURRENCY, |claim| self.announce_end(claim, reason)).await;
    }

    /// Announces the end of a publisher that the claim store may not know. Its encoder may have been lost, so the
    /// outputs wait.
    pub async fn announce_stream_end(&self, end: &StreamEnd, reason: EndReason) {
        self.announce_unpublished(end, reason, self.ports.store().reconnect_ms()).await;
    }

    async fn announce_unpublished(&self, end: &StreamEnd, reason: EndReason, reconnect_ms: u32) {
        let StreamEnd { stream, session, epoch, owner } = end;
        let ended = self.ports.stream_ended(stream, *epoch, *owner, reason, reconnect_ms);
        join(ended, self.ports.close_session(*session, reason)).await;
        tracing::info!(%stream, epoch, %session, ?reason, reconnect_ms, "stream has ended");
    }

    /// Releases claims, announces their ends, and returns their number.
    pub async fn end_all(&self, which: Which<'_>, reason: EndReason) -> StoreResult<usize> {
        let ended = self.ports.store().end(which, reason).await?;
        self.announce_ends(&ended, reason).await;
        Ok(ended.len())
    }

    /// Ends all claims and sessions of a node instance. One statement releases the claims, so a second caller gets
    /// none.
    pub async fn end_instance(&self, node: &NodeId, service: &ServiceId) -> StoreResult<()> {
        let reason = EndReason::NodeLost;
        let ended = self.ports.store().end(Which::Run(node, service), reason).await?;
        self.ports.count_claims("lost", ended.len());
        // A partitioned node still has its publishers, and their streams may be live elsewhere when it returns.
        let clients: Vec<ConnectionId> = ended.iter().filter_map(Ended::connection).collect();
        self.kicks.enqueue(&clients, reason.as_str()).await?;
        self.announce_ends(&ended, reason).await;
        self.ports.close_instance(node, service);
        Ok(())
    }

    /// Ends the claims and sessions of all other instances of a node.
    pub async fn end_other_instances(&self, node: &NodeId, service: &ServiceId) -> StoreResult<()> {
        let ended = self.end_all(Which::Node(node, Some(service)), EndReason::NodeLost).await?;
        self.ports.count_claims("lost", ended);
        self.ports.store().remove_kicks_of_other_instances(node, service).await?;
        self.ports.close_other_instances(node, Some(service));
        Ok(())
    }

    /// Disconnects a stream's viewers that are not on its publisher's node.
    async fn end_stale_viewers(&self, stream: &StreamId, publisher: &ConnectionId) {
        let mut stale = self.ports.viewers(stream);
        stale.retain(|known| {
            let session = &known.session;
            let is_here = session.node == publisher.node && session.service == publisher.service;
            // An edge follows the stream on behalf of its own viewers.
            !is_here && !session.is_edge_only()
        });
        if stale.is_empty() {
            return;
        }
        let clients: Vec<ConnectionId> = stale.iter().map(|known| ConnectionId::of(&known.session)).collect();
        let reason = EndReason::StreamMoved;
        if let Err(error) = self.ports.store().enqueue_kicks(&clients, reason.as_str(), Duration::ZERO).await {
            tracing::warn!(%error, %stream, "cannot queue kicks for a moved stream; keeping them in memory");
            clients.into_iter().for_each(|client| self.kicks.remember(client));
        }
        for known in &stale {
            self.ports.close_session(known.session.id, reason).await;
        }
        self.kicks.pending(stale.len());
        tracing::info!(%stream, node = %publisher.node, viewers = stale.len(), "stream moved; disconnecting its viewers on other nodes");
    }
}

/// Selects the sessions to end.
#[derive(Debug, Clone)]
pub enum SessionSelector {
    Session(SessionId),
    /// The publisher and viewers of a deleted stream.
    Stream(StreamId),
    /// A stream's active and standby encoders.
    Encoders(StreamId),
    /// The sessions that a revoked key or token admitted.
    Credential(StreamId, Credential),
    /// Viewers without a known token, after their stream became private. Edges reject HLS viewers at their next
    /// request.
    Visibility(StreamId),
    /// All viewers but previews: their stream is in rehearsal.
    Viewers(StreamId),
}

impl SessionSelector {
    const fn encoders(&self) -> Option<Target<'_>> {
        match self {
            Self::Session(id) => Some(Target::Session(*id)),
            Self::Stream(stream) | Self::Encoders(stream) => Some(Target::Stream(stream)),
            Self::Credential(stream, credential) => Some(Target::Credential(stream, credential)),
            Self::Visibility(_) | Self::Viewers(_) => None,
        }
    }
}

impl<P: Ports> Claims<P> {
    /// Releases claims, queues kicks, closes and announces the sessions, and returns their number. A kick or revocation
    /// also closes the reconnect window. It is safe to retry.
    pub async fn end_sessions(&self, which: &SessionSelector, reason: EndReason) -> StoreResult<usize> {
        let viewers = self.viewers_of(which).await;
        let mut publishers = Vec::new();
        if let Some(target) = which.encoders() {
            // The standby goes first, or it would take over.
            self.end_standby(target).await?;
            publishers = self.ports.store().end(target.into(), reason).await?;
        }
        // Edge-only sessions are ended by the event.
        let at_nodes = viewers.iter().map(|known| &known.session).filter(|session| !session.is_edge_only());
        let clients: Vec<ConnectionId> = at_nodes.map(ConnectionId::of).collect();
        if !clients.is_empty() {
            self.ports.store().enqueue_kicks(&clients, reason.as_str(), Duration::ZERO).await?;
        }
        self.announce_ends(&publishers, reason).await;
        let close = |known: &Known| self.ports.close_session(known.session.id, reason);
        stream::iter(&viewers).for_each_concurrent(CONCURRENCY, close).await;
        let count = publishers.iter().filter(|claim| claim.live).count().saturating_add(viewers.len());
        if count > 0 {
            self.kicks.pending(count);
        }
        if let Some(target) = which.encoders()
            && reason.is_final()
        {
            self.cancel_window(target, reason).await?;
        }
        Ok(count)
    }

    async fn viewers_of(&self, which: &SessionSelector) -> Vec<Known> {
        match which {
            SessionSelector::Session(id) => {
                let open = |known: &Known| known.session.role == Role::Play && known.session.closed_at.is_none();
                self.ports.session(*id).await.into_iter().filter(open).collect()
            }
            SessionSelector::Stream(stream) => self.ports.viewers(stream),
            SessionSelector::Encoders(_) => Vec::new(),
            SessionSelector::Viewers(stream) => {
                let mut found = self.ports.viewers(stream);
                found.retain(|known| {
                    known.credential.as_ref().and_then(Credential::token).is_none_or(|id| !id.is_preview())
                });
                found
            }
            SessionSelector::Credential(stream, credential) => {
                let mut found = self.ports.viewers(stream);
                found.retain(|known| known.credential.as_ref() == Some(credential));
                found
            }
            SessionSelector::Visibility(stream) => {
                let mut found = self.ports.viewers(stream);
                found.retain(|known| {
                    let by_token = matches!(known.credential, Some(Credential::Token { .. }));
                    !by_token && known.session.protocol != Protocol::Hls
                });
                found
            }
        }
    }
}
