//! Models the claims and pending kicks in PostgreSQL, one statement at a time.
//!
//! Each statement applies a rule of `cluster::claims::rules`. `control/tests/api/claims_rules.rs` checks
//! the real statements against the same rules.

pub(crate) mod encoders;
mod kicks;

use cluster::{
    claims::{
        placement::LoadBound,
        records::{
            ClaimResult, Confirmed, Ended, Evicted, Fence, GrantedClaim, Left, LiveClaim, Publish, Publisher, Which,
        },
        rules::{self, Claim, ClaimAttempt, ClaimState, Confirm, Holder, Verdict},
    },
    connection::ConnectionId,
};
use encoders::{Part, Report, Standby, Succession};
use kicks::Kick;
use proto::{
    BroadcastId, ClientId, EdgeId, NodeId, ServiceId, SessionId, StreamId, UserId,
    session::{EndReason, Protocol},
};
use std::collections::{BTreeMap, BTreeSet};

/// How long a reservation lasts.
const RESERVED_MS: u64 = proto::internal::RESERVATION_SECONDS * 1_000;
/// When the kick of an evicted publisher is due, unless it was carried out before.
const EVICTED_DUE_MS: u64 = 5_000;
/// The owner of all streams.
pub(crate) const OWNER: UserId = UserId::from_bytes([1; 16]);

/// What a claim's row holds beside the claim.
#[derive(Debug, Clone)]
pub(crate) struct Row {
    edge: Option<EdgeId>,
    broadcast: Option<BroadcastId>,
    since_ms: u64,
}

impl Row {
    const fn protocol(&self) -> Protocol {
        if self.edge.is_some() { Protocol::Webrtc } else { Protocol::Srt }
    }
}

/// Records that a stream was given to a node, for the check of the load bound.
#[derive(Debug, Clone)]
pub(crate) struct Grant {
    pub(crate) stream: StreamId,
    pub(crate) node: NodeId,
    /// The previous live publisher.
    pub(crate) from: Option<ConnectionId>,
    /// That publisher was evicted on purpose.
    pub(crate) takeover: bool,
    /// Streams of the node and of all of `among` together, this one included; the node's weight and all of theirs.
    pub(crate) counts: Option<(u64, u64, u64, u64)>,
}

#[derive(Debug, Default)]
pub(crate) struct Pg {
    pub(crate) claims: BTreeMap<StreamId, Claim>,
    pub(crate) rows: BTreeMap<StreamId, Row>,
    pub(crate) parts: BTreeMap<BroadcastId, Part>,
    /// Each stream's latest part.
    pub(crate) latest: BTreeMap<StreamId, BroadcastId>,
    pub(crate) reports: BTreeMap<SessionId, Report>,
    /// Each stream's latest silence report: its session, and since when that is silent.
    pub(crate) silences: BTreeMap<StreamId, (SessionId, Option<u64>)>,
    pub(crate) standbys: BTreeMap<StreamId, Standby>,
    /// Those that the checks have not seen yet.
    pub(crate) successions: Vec<Succession>,
    /// Sessions that requested a takeover.
    pub(crate) takeovers: BTreeSet<SessionId>,
    /// The same for clients that came straight to their node.
    pub(crate) takeover_clients: BTreeSet<ClientId>,
    pub(crate) kicks: Vec<Kick>,
    pub(crate) kicks_numbered: i64,
    /// The claims granted since the last check.
    pub(crate) grants: Vec<Grant>,
    /// The live claims of the nodes that were lost since the last check.
    pub(crate) lost: Vec<ConnectionId>,
    /// Broken on purpose: a stream that is free has no epoch.
    pub(crate) forgets_epochs: bool,
    /// Broken on purpose: the load bound is ignored.
    pub(crate) no_bound: bool,
    /// Broken on purpose: any connection's end frees the stream.
    pub(crate) anybody_ends: bool,
    /// Broken on purpose: no broadcast waits for its encoder.
    pub(crate) no_window: bool,
}

/// The node of a claim that is not free.
pub(crate) fn node_of(claim: &Claim) -> Option<&NodeId> {
    match &claim.state {
        ClaimState::Free { .. } => None,
        ClaimState::Reserved { node, .. } => Some(node),
        ClaimState::Live { owner, .. } => Some(&owner.node),
    }
}

const fn session_of(claim: &Claim) -> Option<SessionId> {
    match &claim.state {
        ClaimState::Free { .. } => None,
        ClaimState::Reserved { session, .. } | ClaimState::Live { session, .. } => Some(*session),
    }
}

impl Pg {
    /// Streams a node was given.
    pub(crate) fn streams(&self, node: &NodeId) -> u64 {
        self.claims.values().filter(|claim| node_of(claim) == Some(node)).map(|_| 1).sum()
    }

    pub(crate) fn held(&self, stream: &StreamId) -> Option<LiveClaim> {
        let claim = self.claims.get(stream)?;
        let row = self.rows.get(stream)?;
        let ClaimState::Live { session, owner } = &claim.state else { return None };
        Some(LiveClaim {
            stream: stream.clone(),
            epoch: claim.epoch,
            session: *session,
            from: owner.clone(),
            protocol: row.protocol(),
            ip: None,
            edge: row.edge.clone(),
            credential: claim.credential.clone(),
            broadcast: row.broadcast,
            since_ms: row.since_ms,
            owner: Some(OWNER),
        })
    }

    fn asked(&self, stream: &StreamId, now_ms: u64) -> ClaimResult {
        let before = self.held(stream);
        let claim = self.claims.get(stream).cloned();
        let last = claim.as_ref().and_then(|claim| match &claim.state {
            ClaimState::Free { last: Some((_, from)) } => Some(from.clone()),
            ClaimState::Free { last: None } | ClaimState::Reserved { .. } | ClaimState::Live { .. } => None,
        });
        let left = last.zip(self.rows.get(stream)).map(|(from, row)| Left { from, at_ms: row.since_ms });
        let status = self.status(stream, now_ms).unwrap_or_default();
        ClaimResult {
            owner: Some(OWNER),
            taken: None,
            before,
            claim,
            left,
            evicted: None,
            status,
            broadcast: None,
            seen: false,
            now_ms,
        }
    }

    /// Reserves a stream, or gives it to a `live` client at once; `None`: its node has no room.
    pub(crate) fn take(
        &mut self,
        by: &Publisher<'_>,
        live: Option<(&ClientId, BroadcastId)>,
        fence: Option<Fence>,
        room: Option<&LoadBound>,
        now: u64,
    ) -> Option<ClaimResult> {
        let mut asked = self.asked(by.stream, now);
        let before = asked.claim.clone();
        let ask =
            ClaimAttempt { session: by.session, credential: by.credential.clone(), takeover: false, replaces: None };
        let fenced = before.as_ref().zip(fence).is_some_and(|(claim, fence)| {
            claim.epoch == fence.epoch && matches!(claim.state, ClaimState::Live { .. }) == fence.live
        });
        let granted = match rules::ask(before.as_ref(), now, &ask, Holder::Unseen) {
            Verdict::Granted { epoch } if asked.before.is_none() => Some(epoch),
            Verdict::Granted { .. } | Verdict::TakeOver { .. } | Verdict::Look | Verdict::Busy { .. } => None,
        };
        let next = before.as_ref().map_or(1, |claim| claim.epoch + 1);
        let Some(epoch) = granted.or_else(|| fenced.then_some(next)) else { return Some(asked) };
        let session = by.session;
        let node = by.node.clone();
        let service = by.service.clone();
        let state = match live {
            None => ClaimState::Reserved { session, node, service, until_ms: now + RESERVED_MS },
            Some((client, _)) => {
                ClaimState::Live { session, owner: ConnectionId { node, service, client: client.clone() } }
            }
        };
        let from_node = before.as_ref().and_then(node_of).cloned();
        let mut counts = None;
        if let Some(room) = room.filter(|_| from_node.as_ref() != Some(by.node)) {
            let given_up = |node: &NodeId| u64::from(from_node.as_ref() == Some(node));
            let own = self.streams(by.node);
            let total: u64 = room.among.iter().map(|node| self.streams(node) - given_up(node)).sum();
            let weight = u64::from(room.weight);
            let weights = u64::from(room.weights);
            let bound = (125 * (total + 1) * weight).div_ceil(100 * weights);
            if (room.limit.is_some_and(|limit| own >= u64::from(limit)) || own >= bound) && !self.no_bound {
                return None;
            }
            counts = Some((own + 1, total + 1, weight, weights));
        }
        let asked_for = live.is_some_and(|(client, _)| self.takeover_clients.contains(client));
        let takeover = asked_for || self.takeovers.contains(&by.session);
        let from = asked.before.as_ref().map(|old| old.from.clone());
        self.grants.push(Grant { stream: by.stream.clone(), node: by.node.clone(), from, takeover, counts });
        asked.evicted = asked.before.as_ref().zip(fence).map(|(old, fence)| self.evict(old, fence, now));
        self.reports.entry(by.session).or_default().backup = by.backup;
        asked.taken = Some(GrantedClaim { epoch, node: by.node.clone(), service: by.service.clone() });
        self.claims.insert(by.stream.clone(), Claim { epoch, state, credential: by.credential.clone() });
        let broadcast = live.map(|(_, broadcast)| broadcast);
        self.rows.insert(by.stream.clone(), Row { edge: by.edge.cloned(), broadcast, since_ms: now });
        self.begin(broadcast, by.stream, by.session, now);
        Some(asked)
    }

    fn evict(&mut self, old: &LiveClaim, fence: Fence, now: u64) -> Evicted {
        let reason = if fence.reason == EndReason::ClientLeft { EndReason::ConnectionLost } else { fence.reason };
        let owns_kick = self.owe(&old.from, now + EVICTED_DUE_MS);
        Evicted { owns_kick, reconnect_ms: self.finish(&old.stream, old.epoch, reason, now) }
    }

    /// Confirms a reservation, or a publish again on the same connection, or a move.
    #[expect(clippy::too_many_arguments, reason = "those of the statement")]
    pub(crate) fn confirm(
        &mut self,
        stream: &StreamId,
        session: SessionId,
        epoch: u64,
        from: &ConnectionId,
        broadcast: BroadcastId,
        late: bool,
        now_ms: u64,
    ) -> Confirmed {
        let claim = self.claims.get(stream).cloned();
        let old = self.held(stream);
        let epoch = match rules::confirm(claim.as_ref(), session, epoch, from) {
            Confirm::Live { epoch } => {
                let again = claim.as_ref().is_some_and(|claim| matches!(claim.state, ClaimState::Free { .. }));
                (!late || again).then_some(epoch)
            }
            Confirm::Again | Confirm::Refused(_) => None,
        };
        let mut kept = None;
        if let (Some(epoch), Some(claim), Some(row)) = (epoch, self.claims.get_mut(stream), self.rows.get_mut(stream)) {
            claim.epoch = epoch;
            claim.state = ClaimState::Live { session, owner: from.clone() };
            row.since_ms = now_ms;
            kept = old.as_ref().and_then(|old| old.broadcast).or(Some(broadcast));
            row.broadcast = kept;
            self.begin(kept, stream, session, now_ms);
            if let Some(old) = old {
                self.owe(&old.from, now_ms);
            }
        }
        Confirmed { owner: Some(OWNER), epoch, broadcast: kept, claim, now_ms }
    }

    /// Writes down a publisher that was accepted in degraded mode, as the statement `REPLAY` does.
    pub(crate) fn replay(&mut self, it: &Publish<'_>, fence: Option<Fence>, now: u64) -> ClaimResult {
        let mut asked = self.asked(it.stream, now);
        let moves = asked.before.as_ref().is_some_and(|old| old.session == it.session && old.epoch < it.epoch);
        let ran = |one: &Part| {
            let then = one.began_ms <= it.at_ms + 5_000 && one.ended_ms.is_none_or(|end| end > it.at_ms);
            one.session == it.session && one.stream == *it.stream && then && !moves
        };
        asked.seen = self.parts.contains_key(&it.broadcast) || self.parts.values().any(ran);
        let evicts = asked.before.as_ref().is_some_and(|old| fence.is_some_and(|fence| fence.epoch == old.epoch));
        let known = match asked.claim.as_ref().map(|claim| &claim.state) {
            Some(ClaimState::Free { last: Some((session, from)) } | ClaimState::Live { session, owner: from }) => {
                *session == it.session && from.client == it.from.client
            }
            Some(ClaimState::Free { last: None } | ClaimState::Reserved { .. }) | None => false,
        };
        if asked.seen || (it.late && !known) || !(asked.before.is_none() || evicts || moves) {
            return asked;
        }
        let epoch = asked.claim.as_ref().map_or(1, |claim| claim.epoch + 1).max(it.epoch);
        let broadcast = asked.before.as_ref().filter(|_| moves).and_then(|old| old.broadcast).or(Some(it.broadcast));
        if evicts {
            asked.evicted = asked.before.as_ref().zip(fence).map(|(old, fence)| self.evict(old, fence, now));
        } else if let Some(old) = &asked.before {
            self.owe(&old.from, now);
        }
        asked.broadcast = broadcast;
        asked.taken = Some(GrantedClaim { epoch, node: it.from.node.clone(), service: it.from.service.clone() });
        let state = ClaimState::Live { session: it.session, owner: it.from.clone() };
        self.claims.insert(it.stream.clone(), Claim { epoch, state, credential: it.credential.clone() });
        self.rows.insert(it.stream.clone(), Row { edge: it.edge.cloned(), broadcast, since_ms: it.at_ms });
        self.begin(broadcast, it.stream, it.session, it.at_ms);
        asked
    }

    /// Frees the stream of a connection that ended by `at_ms`.
    pub(crate) fn end(&mut self, from: &ConnectionId, stream: &StreamId, at_ms: u64) -> Vec<Ended> {
        let broken = self.anybody_ends;
        let forgets = self.forgets_epochs;
        let later = self.rows.get(stream).is_some_and(|row| row.since_ms > at_ms);
        let Some(claim) = self.claims.get_mut(stream).filter(|claim| !later && (rules::ends(claim, from) || broken))
        else {
            return Vec::new();
        };
        let Some(over) = ended(stream, claim).filter(|over| over.live) else { return Vec::new() };
        claim.state = ClaimState::Free { last: over.connection().map(|from| (over.session, from)) };
        if forgets {
            claim.epoch = 0;
        }
        vec![Ended { reconnect_ms: self.finish(stream, over.epoch, EndReason::ClientLeft, at_ms), ..over }]
    }

    /// Permanently frees the live or reserved claims that match a condition.
    fn end_where(&mut self, which: impl Fn(&StreamId, &Claim) -> bool) -> Vec<Ended> {
        let mut all = Vec::new();
        for (stream, claim) in &mut self.claims {
            if which(stream, claim) && !matches!(claim.state, ClaimState::Free { .. }) {
                all.extend(ended(stream, claim));
                claim.state = ClaimState::Free { last: None };
            }
        }
        all
    }

    /// Frees claims, as the statements `END…` do.
    pub(crate) fn end_which(&mut self, which: Which<'_>, reason: EndReason, now: u64) -> Vec<Ended> {
        let mut all = match which {
            Which::Connection(from, Some(stream)) => return self.end(from, stream, now),
            Which::Connection(from, None) | Which::Client(from) => {
                self.end_where(|_, claim| matches!(&claim.state, ClaimState::Live { owner, .. } if owner == from))
            }
            Which::Session(id) => self.end_where(|_, claim| session_of(claim) == Some(id)),
            Which::Stream(id) => self.end_where(|stream, _| stream == id),
            Which::Credential(credential) => self.end_where(|_, claim| claim.credential == *credential),
            Which::Node(node, None) => self.end_where(|_, claim| node_of(claim) == Some(node)),
            Which::Node(node, Some(service)) => self.end_where(|_, claim| rules::lost(claim, node, service)),
            Which::Run(node, service) => self.end_instance(node, service),
        };
        for over in &mut all {
            over.reconnect_ms = self.finish(&over.stream, over.epoch, reason, now);
            if let Some(client) = over.connection().filter(|_| reason == EndReason::Kicked) {
                self.owe(&client, now);
            }
        }
        all
    }

    /// Frees what one run of a node held.
    fn end_instance(&mut self, node: &NodeId, service: &ServiceId) -> Vec<Ended> {
        let all = self.end_where(|_, claim| match &claim.state {
            ClaimState::Free { .. } => false,
            ClaimState::Reserved { node: n, service: s, .. } => n == node && s == service,
            ClaimState::Live { owner, .. } => owner.node == *node && owner.service == *service,
        });
        self.lost.extend(all.iter().filter_map(Ended::connection));
        all
    }

    pub(crate) fn give_up(&mut self, stream: &StreamId, session: SessionId, epoch: u64) {
        if let Some(claim) = self.claims.get_mut(stream)
            && rules::gives_up(claim, session, epoch)
        {
            claim.state = ClaimState::Free { last: None };
        }
    }

    pub(crate) fn expire(&mut self, now: u64) {
        for claim in self.claims.values_mut().filter(|claim| rules::expired(claim, now)) {
            claim.state = ClaimState::Free { last: None };
        }
    }

    pub(crate) fn streams_by_node(&self) -> BTreeMap<NodeId, u32> {
        let mut counts = BTreeMap::new();
        for node in self.claims.values().filter_map(node_of) {
            *counts.entry(node.clone()).or_default() += 1;
        }
        counts
    }

    pub(crate) fn live(&self) -> Vec<LiveClaim> {
        self.claims.keys().filter_map(|stream| self.held(stream)).collect()
    }
}

fn ended(stream: &StreamId, claim: &Claim) -> Option<Ended> {
    let (session, live, node, service, client) = match &claim.state {
        ClaimState::Free { .. } => return None,
        ClaimState::Reserved { session, node, service, .. } => (*session, false, node, service, None),
        ClaimState::Live { session, owner } => {
            (*session, true, &owner.node, &owner.service, Some(owner.client.clone()))
        }
    };
    let stream = stream.clone();
    let node = node.clone();
    let service = service.clone();
    Some(Ended { stream, epoch: claim.epoch, session, live, node, service, client, owner: OWNER, reconnect_ms: 0 })
}
