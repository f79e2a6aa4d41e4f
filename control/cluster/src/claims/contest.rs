//! Acquires a stream's claim for a publisher, probing and evicting the current holder as the rules require.

use super::{
    homes::stays,
    placement::LoadBound,
    ports::{NodeError, Ports, StoreError, StoreResult},
    records::{ClaimResult, Ended, Evicted, Fence, GrantedClaim, Left, LiveClaim, Publish, Publisher, Which},
    rules::{ClaimAttempt, ClaimState, Holder, RETRY_AFTER_SECONDS, Verdict, ask, classify_holder},
    service::{Accepted, Claims, Eviction},
};
use crate::claims::ports::ClaimStore as _;
use proto::{
    BroadcastId, ClientId, SessionId, UserId,
    node::NodeState,
    session::{EndReason, Protocol},
};
use std::time::Duration;
use tokio::time::timeout;

/// Maximum statements per publisher. Each retry uses the result of the previous one.
const ATTEMPTS_MAX: usize = 5;
/// After this long, a publisher that left is assumed to be gone from its node.
const RECENTLY_LEFT_MS: u64 = 5_000;
/// How long the next publisher waits for that.
const PREDECESSOR_TIMEOUT: Duration = Duration::from_secs(1);

/// The outcome of a claim request.
#[derive(Debug)]
pub(super) enum Claimed {
    Granted {
        /// The node and epoch.
        taken: GrantedClaim,
        owner: UserId,
        /// The store's clock, unix milliseconds.
        now_ms: u64,
        evicted: Option<Eviction>,
    },
    Busy {
        /// Seconds to wait before retrying.
        retry_after: u64,
    },
    NoStream,
    /// The node is full, but another may have capacity.
    NoRoom,
}

/// What a publisher asks for.
#[derive(Debug, Clone, Copy)]
pub(super) enum ClaimRequest<'a> {
    /// Reserve the stream if the node has capacity, replacing this session if it is the holder.
    Reserve(Option<&'a LoadBound>, Option<SessionId>),
    /// Go live at once on this connection. SRS already has the publisher, so the load bound does not apply.
    Live(&'a ClientId, BroadcastId),
}

impl<P: Ports> Claims<P> {
    pub(super) async fn claim(
        &self,
        publisher: &Publisher<'_>,
        request: ClaimRequest<'_>,
        takeover: bool,
    ) -> Result<Claimed, StoreError> {
        let replaces = if let ClaimRequest::Reserve(_, replaces) = request { replaces } else { None };
        let wanted =
            ClaimAttempt { session: publisher.session, credential: publisher.credential.clone(), takeover, replaces };
        let mut fence: Option<Fence> = None;
        let mut seen: Option<(u64, Holder)> = None;
        for _ in 0..ATTEMPTS_MAX {
            let asked = match request {
                ClaimRequest::Reserve(room, _) => match self.ports.store().reserve(publisher, fence, room).await? {
                    Some(asked) => asked,
                    None => {
                        self.ports.count_claims("over_bound", 1);
                        return Ok(Claimed::NoRoom);
                    }
                },
                ClaimRequest::Live(client, broadcast) => {
                    self.ports.store().take_live(publisher, client, broadcast, fence).await?
                }
            };
            let Some(owner) = asked.owner else { return Ok(Claimed::NoStream) };
            let now_ms = asked.now_ms;
            if let Some(taken) = asked.taken.clone() {
                if let ClaimRequest::Reserve(..) = request {
                    self.wait_for_predecessor(&asked, &taken).await;
                }
                let evicted = match (asked.evicted, &asked.before, fence) {
                    (Some(evicted), Some(old), Some(fence)) => {
                        Some(self.evict(old, evicted, owner, fence.reason).await)
                    }
                    _ => None,
                };
                return Ok(Claimed::Granted { taken, owner, now_ms, evicted });
            }
            if let Some(taken) = held_already(&asked, publisher, request) {
                return Ok(Claimed::Granted { taken, owner, now_ms, evicted: None });
            }
            let epoch = asked.claim.as_ref().map_or(0, |claim| claim.epoch);
            // A probe result applies only to the holder that was probed.
            let holder = seen.filter(|(of, _)| *of == epoch).map_or(Holder::Unseen, |(_, holder)| holder);
            match ask(asked.claim.as_ref(), now_ms, &wanted, asked.status.holder().unwrap_or(holder)) {
                // The row changed concurrently. The next statement sees its new value.
                Verdict::Granted { .. } => {}
                Verdict::TakeOver { from } => {
                    let own = asked.before.as_ref().is_some_and(|held| wanted.replaces(&held.session));
                    // A reconnect counts as having left, because a page that sees "taken over" turns its camera off.
                    let reason = if own || !takeover { EndReason::ClientLeft } else { EndReason::TakenOver };
                    fence = Some(Fence { epoch: from, live: asked.before.is_some(), reason });
                }
                Verdict::Look => {
                    let holder = match &asked.before {
                        Some(held) => self.probe_holder(held).await,
                        None => Holder::Active,
                    };
                    seen = Some((epoch, holder));
                }
                Verdict::Busy { retry_after } => return Ok(self.busy(retry_after)),
            }
        }
        Ok(self.busy(RETRY_AFTER_SECONDS))
    }

    /// Waits until the node has released a publisher that just left. SRS crashes if a WHIP request arrives while it is
    /// still closing the previous one.
    async fn wait_for_predecessor(&self, asked: &ClaimResult, taken: &GrantedClaim) {
        let Some(Left { from, at_ms }) = &asked.left else { return };
        let is_there = from.node == taken.node && from.service == taken.service;
        if is_there && asked.now_ms.saturating_sub(*at_ms) < RECENTLY_LEFT_MS {
            drop(timeout(PREDECESSOR_TIMEOUT, self.kicks.wait_gone(from)).await);
        }
    }

    fn busy(&self, retry_after: u64) -> Claimed {
        self.ports.count_claims("busy", 1);
        Claimed::Busy { retry_after }
    }

    pub(super) async fn evict(&self, old: &LiveClaim, evicted: Evicted, owner: UserId, reason: EndReason) -> Eviction {
        // The kick causes a hook, which would close the session as `client_left`.
        if reason != EndReason::ClientLeft {
            self.ports.close_session(old.session, reason).await;
        }
        // SRS accepts a new publisher for a stream only after the old one has disconnected.
        if evicted.owns_kick {
            self.kicks.kick_now(&old.from).await;
        } else if self.ports.state(&old.from.node) != Some(NodeState::Down) {
            self.kicks.wait_gone(&old.from).await;
        }
        self.ports.count_claims("taken_over", 1);
        let claim = Ended {
            stream: old.stream.clone(),
            epoch: old.epoch,
            session: old.session,
            live: true,
            node: old.from.node.clone(),
            service: old.from.service.clone(),
            client: Some(old.from.client.clone()),
            owner,
            reconnect_ms: evicted.reconnect_ms,
        };
        Eviction { claim, reason }
    }

    pub(super) async fn probe_holder(&self, held: &LiveClaim) -> Holder {
        let down = matches!(self.ports.state(&held.from.node), None | Some(NodeState::Down));
        match self.ports.client(&held.from).await {
            Ok(None) | Err(NodeError::Gone | NodeError::Restarted) => Holder::Gone,
            Ok(Some(client)) => self.watch(held, client.recv_bytes).await,
            Err(NodeError::Unavailable(_)) if down => Holder::Gone,
            Err(NodeError::Unavailable(_)) => Holder::Active,
        }
    }

    /// Compares a holder's byte count with the previous sample, which any control-api may have taken. Without that
    /// sample, the holder counts as active.
    async fn watch(&self, held: &LiveClaim, bytes: u64) -> Holder {
        let before = self.ports.watch(&held.from).await;
        let (holder, watch) = classify_holder(before, bytes, self.ports.unix_ms());
        if before != Some(watch) {
            self.ports.write_watch(&held.from, watch).await;
        }
        // SRS stops counting bytes while its heartbeat waits for a response. A WHIP publisher may be at another edge than its claim names.
        if holder == Holder::Silent
            && held.protocol != Protocol::Webrtc
            && let Some(edge) = &held.edge
            && self.ports.reports_silence(edge).await
        {
            Holder::Active
        } else {
            holder
        }
    }
}

/// Detects a duplicate request: an edge lost our response, or SRS repeated a hook.
fn held_already(asked: &ClaimResult, publisher: &Publisher<'_>, request: ClaimRequest<'_>) -> Option<GrantedClaim> {
    let held = asked.before.as_ref()?;
    let same_client = match request {
        ClaimRequest::Reserve(..) => false,
        ClaimRequest::Live(client, _) => {
            held.from.client == *client && held.from.node == *publisher.node && held.from.service == *publisher.service
        }
    };
    (held.session == publisher.session || same_client).then(|| GrantedClaim {
        epoch: held.epoch,
        node: held.from.node.clone(),
        service: held.from.service.clone(),
    })
}

/// Whether the claim names this publisher as its holder, or as its last one.
fn is_known(asked: &ClaimResult, it: &Publish<'_>) -> bool {
    asked.claim.as_ref().is_some_and(|claim| match &claim.state {
        ClaimState::Live { session, .. } | ClaimState::Reserved { session, .. } => *session == it.session,
        ClaimState::Free { last } => last.as_ref().is_some_and(|(_, from)| from == it.from),
    })
}

/// Whether this is a later connection of the holder's session, although its epoch is not higher. That happens when the
/// replay of the holder has raised the claim's epoch above those of the session's tickets.
fn is_outnumbered_failover(holder: &LiveClaim, it: &Publish<'_>) -> bool {
    let is_later = holder.session == it.session && holder.from != *it.from && holder.since_ms < it.at_ms;
    is_later && it.epoch <= holder.epoch
}

/// Maximum attempts before a publisher is left to reconciliation. After an outage, several departed publishers may have
/// been replayed before it.
const REPLAY_ATTEMPTS_MAX: usize = 8;

impl<P: Ports> Claims<P> {
    /// Persists and announces a journaled publisher. Returns false if it was already persisted, has ended, or is
    /// rejected and kicked.
    pub async fn replay(&self, it: &Publish<'_>) -> StoreResult<bool> {
        let it = &mut it.clone();
        let mut fence = None;
        for _ in 0..REPLAY_ATTEMPTS_MAX {
            let asked = self.ports.store().replay(it, fence).await?;
            if asked.owner.is_none() {
                self.refuse(it, EndReason::Revoked).await?;
                return Ok(false);
            }
            if asked.taken.is_some() {
                return Ok(self.replayed(it, asked).await);
            }
            if let Some(holder) = &asked.before
                && is_outnumbered_failover(holder, it)
                && matches!(self.ports.client(it.from).await, Ok(Some(_)))
            {
                it.epoch = holder.epoch.saturating_add(1);
                continue;
            }
            if asked.seen {
                // If its session ended before the store knew of this connection, the connection is still open.
                if !is_known(&asked, it) && matches!(self.ports.client(it.from).await, Ok(Some(_))) {
                    self.refuse(it, EndReason::Reconciled).await?;
                }
                break;
            }
            // Another publisher got the claim while the statement was waiting. The next statement sees which.
            let Some(holder) = asked.before else { continue };
            if holder.session == it.session {
                break;
            }
            if self.probe_holder(&holder).await == Holder::Gone {
                // A node that is down may only be partitioned, and then returns with this publisher.
                self.kicks.enqueue(std::slice::from_ref(&holder.from), EndReason::Reconciled.as_str()).await?;
                self.end_all(Which::Client(&holder.from), EndReason::Reconciled).await?;
            } else if stays(holder.since_ms, it.at_ms) {
                self.ports.count_claims("conflict", 1);
                self.refuse(it, EndReason::TakenOver).await?;
                self.ports.close_client(it.from, EndReason::TakenOver).await;
                return Ok(false);
            } else if matches!(self.ports.client(it.from).await, Ok(None) | Err(NodeError::Gone | NodeError::Restarted))
            {
                // The older publisher has left, so it must not evict its successor.
                break;
            } else {
                fence = Some(Fence { epoch: holder.epoch, live: true, reason: EndReason::TakenOver });
            }
        }
        Ok(false)
    }

    /// Announces a publisher that won the claim, and kicks any newer one.
    async fn replayed(&self, it: &Publish<'_>, asked: ClaimResult) -> bool {
        let Some(owner) = asked.owner else { return false };
        let Some(taken) = asked.taken else { return false };
        let mut evicted: Option<Eviction> = None;
        if let Some((old, result)) = asked.before.as_ref().zip(asked.evicted) {
            self.ports.count_claims("conflict", 1);
            evicted = Some(self.evict(old, result, owner, EndReason::TakenOver).await);
        }
        let moved = asked.before.is_some_and(|old| asked.evicted.is_none() && old.session == it.session);
        let claim = LiveClaim {
            stream: it.stream.clone(),
            epoch: taken.epoch,
            session: it.session,
            from: it.from.clone(),
            protocol: it.protocol,
            ip: it.ip,
            edge: it.edge.cloned(),
            credential: it.credential.clone(),
            broadcast: asked.broadcast,
            since_ms: it.at_ms,
            owner: Some(owner),
        };
        self.announce(Accepted { claim, moved, evicted, provisional: false }).await;
        true
    }

    async fn refuse(&self, it: &Publish<'_>, why: EndReason) -> StoreResult<()> {
        self.kicks.enqueue(std::slice::from_ref(it.from), why.as_str()).await
    }
}
