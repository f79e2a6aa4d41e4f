//! An in-memory record of each stream's last node, used for placement while PostgreSQL is unavailable.
//!
//! [`Homes`] tracks claims ([`Homes::learn`], [`Homes::ended`], [`Homes::reconciled`]). During an outage it grants them
//! itself ([`Homes::reserve`], [`Homes::confirm`], [`Homes::direct`], [`Homes::end`]): a stream goes to its last known
//! home, or else to the first eligible node of the ring. All control-apis follow this rule, so they agree if they have
//! the same information. Otherwise [`stays`] resolves the conflict afterwards.

use super::rules::{ClaimAttempt, RETRY_AFTER_SECONDS, Refusal};
use crate::{connection::ConnectionId, sessions::session_id};
use placement::MemberState;
use proto::{
    BroadcastId, NodeId, ServiceId, SessionId, StreamId, UserId,
    internal::{Credential, ProposedNode, RESERVATION_SECONDS},
    secret::sha256,
};
use std::collections::{BTreeSet, HashMap};

/// Maximum number of streams per process, at about 300 bytes each. The least recently updated are evicted first.
pub const HOMES_MAX: usize = 100_000;

/// The last known holder of a stream.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Hold {
    /// Unclaimed. The last publisher may republish on the same connection.
    Free {
        /// Its session and connection, if it ended normally.
        last: Option<(SessionId, ConnectionId)>,
    },
    Reserved {
        session: SessionId,
        /// When the reservation expires, in Unix milliseconds.
        until_ms: u64,
    },
    Live {
        session: SessionId,
        from: ConnectionId,
    },
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Home {
    pub node: NodeId,
    pub service: ServiceId,
    /// The highest epoch known.
    pub epoch: u64,
    pub hold: Hold,
    /// The last publisher's credential.
    pub credential: Option<Credential>,
    pub owner: Option<UserId>,
}

/// The outcome of a reservation while PostgreSQL is unavailable.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Provisional {
    /// The publisher is accepted on that node, with this epoch.
    Granted {
        at: ProposedNode,
        /// The last known epoch plus one, or unchanged if the session already holds the stream.
        epoch: u64,
    },
    Busy {
        /// Seconds to wait before retrying.
        retry_after: u64,
    },
    Nowhere,
}

#[derive(Debug)]
pub struct Homes {
    homes: HashMap<StreamId, (Home, u64)>,
    /// Ordered by the sequence number of their last update.
    order: BTreeSet<(u64, StreamId)>,
    next: u64,
    max: usize,
}

impl Default for Homes {
    fn default() -> Self {
        Self::new(HOMES_MAX)
    }
}

impl Homes {
    pub fn new(max: usize) -> Self {
        Self { homes: HashMap::new(), order: BTreeSet::new(), next: 0, max }
    }

    pub fn get(&self, stream: &StreamId) -> Option<&Home> {
        self.homes.get(stream).map(|(home, _)| home)
    }

    pub fn len(&self) -> usize {
        self.homes.len()
    }

    pub fn is_empty(&self) -> bool {
        self.homes.is_empty()
    }

    fn put(&mut self, stream: &StreamId, home: Home) {
        let number = self.next;
        self.next = self.next.saturating_add(1);
        if let Some((_, was)) = self.homes.insert(stream.clone(), (home, number)) {
            self.order.remove(&(was, stream.clone()));
        }
        self.order.insert((number, stream.clone()));
        while self.homes.len() > self.max {
            let Some((_, oldest)) = self.order.pop_first() else { return };
            self.homes.remove(&oldest);
        }
    }

    /// Records a claim, unless a newer epoch is known.
    pub fn learn(&mut self, stream: &StreamId, mut home: Home) {
        if let Some(known) = self.get(stream) {
            if known.epoch > home.epoch {
                return;
            }
            home.credential = home.credential.or_else(|| known.credential.clone());
            home.owner = home.owner.or(known.owner);
        }
        self.put(stream, home);
    }

    /// Records the end of the publisher with this epoch or an older one.
    pub fn ended(&mut self, stream: &StreamId, epoch: u64) {
        if let Some((home, _)) = self.homes.get_mut(stream)
            && home.epoch <= epoch
        {
            home.epoch = epoch;
            home.hold = Hold::Free { last: None };
        }
    }

    /// Applies PostgreSQL's list of all live claims. `known_before` is the result of [`Homes::live`] before that query.
    /// Those of its streams that are not in the list have ended.
    pub fn reconciled(&mut self, live: Vec<(StreamId, Home)>, known_before: &[(StreamId, u64)]) {
        let listed: HashMap<&StreamId, ()> = live.iter().map(|(stream, _)| (stream, ())).collect();
        let gone: Vec<_> = known_before.iter().filter(|(stream, _)| !listed.contains_key(stream)).cloned().collect();
        for (stream, epoch) in gone {
            self.ended(&stream, epoch);
        }
        for (stream, home) in live {
            self.learn(&stream, home);
        }
    }

    /// The streams known as live, each with its epoch.
    pub fn live(&self) -> Vec<(StreamId, u64)> {
        let live = self.homes.iter().filter(|(_, (home, _))| matches!(home.hold, Hold::Live { .. }));
        live.map(|(stream, (home, _))| (stream.clone(), home.epoch)).collect()
    }

    /// The node for a publisher: its last home if that instance accepts streams, or else the ring's choice.
    fn at(
        &self,
        stream: &StreamId,
        ring: Option<&ProposedNode>,
        state_of: &impl Fn(&ProposedNode) -> MemberState,
    ) -> Option<ProposedNode> {
        let last = self.get(stream).map(|home| ProposedNode { node: home.node.clone(), service: home.service.clone() });
        last.filter(|at| state_of(at).accepts_streams()).or_else(|| ring.cloned())
    }

    fn epoch(&self, stream: &StreamId) -> u64 {
        self.get(stream).map_or(0, |home| home.epoch)
    }

    /// Reserves a stream for a session. `ring` is the first eligible node in ring order.
    pub fn reserve(
        &mut self,
        stream: &StreamId,
        ask: &ClaimAttempt,
        ring: Option<&ProposedNode>,
        state_of: impl Fn(&ProposedNode) -> MemberState,
        now_ms: u64,
    ) -> Provisional {
        if let Some(home) = self.get(stream) {
            let instance = ProposedNode { node: home.node.clone(), service: home.service.clone() };
            match &home.hold {
                Hold::Free { .. } => {}
                Hold::Reserved { session, .. } | Hold::Live { session, .. } if *session == ask.session => {
                    return Provisional::Granted { at: instance, epoch: home.epoch };
                }
                Hold::Reserved { until_ms, .. } if *until_ms <= now_ms => {}
                Hold::Reserved { until_ms, .. } => {
                    let retry_after = until_ms.saturating_sub(now_ms).div_ceil(1000).max(1);
                    return Provisional::Busy { retry_after };
                }
                // A dead instance has no live publisher. Others are not replaced, because a kick cannot be persisted.
                Hold::Live { .. } if matches!(state_of(&instance), MemberState::Down | MemberState::Joining) => {}
                Hold::Live { .. } => return Provisional::Busy { retry_after: RETRY_AFTER_SECONDS },
            }
        }
        let Some(at) = self.at(stream, ring, &state_of) else { return Provisional::Nowhere };
        let epoch = self.epoch(stream).saturating_add(1);
        let until_ms = now_ms.saturating_add(RESERVATION_SECONDS.saturating_mul(1000));
        let home = Home {
            node: at.node.clone(),
            service: at.service.clone(),
            epoch,
            hold: Hold::Reserved { session: ask.session, until_ms },
            credential: Some(ask.credential.clone()),
            owner: self.get(stream).and_then(|home| home.owner),
        };
        self.put(stream, home);
        Provisional::Granted { at, epoch }
    }

    /// Accepts a publisher whose verified ticket has `session` and `epoch`. Another control-api may have made the
    /// reservation, so an unknown session is accepted if its epoch is newer. `late` means that the ticket has expired.
    /// Returns the claim's epoch, and whether a live publisher has moved.
    pub fn confirm(
        &mut self,
        stream: &StreamId,
        session: SessionId,
        epoch: u64,
        from: &ConnectionId,
        late: bool,
    ) -> Result<(u64, bool), Refusal> {
        let known = self.epoch(stream);
        let epoch = match self.get(stream).map(|home| &home.hold) {
            Some(Hold::Live { session: s, from: f }) if *s == session && f == from => return Ok((known, false)),
            Some(Hold::Live { session: s, .. }) if *s == session && epoch <= known => return Err(Refusal::OtherClient),
            // The same connection again.
            Some(Hold::Free { last: Some((s, f)) }) if *s == session => {
                if f != from {
                    return Err(Refusal::OtherClient);
                }
                known.saturating_add(1)
            }
            _ if late => return Err(Refusal::NotReserved),
            // Another control-api may have confirmed the reservation, and the publisher may have failed over since.
            Some(Hold::Reserved { session: s, .. }) if *s == session => known.max(epoch),
            Some(_) if epoch <= known => return Err(Refusal::NotReserved),
            Some(Hold::Live { .. } | Hold::Reserved { .. } | Hold::Free { .. }) | None => epoch,
        };
        let moved =
            matches!(self.get(stream).map(|home| &home.hold), Some(Hold::Live { session: s, .. }) if *s == session);
        self.take(stream, session, from, epoch, None);
        Ok((epoch, moved))
    }

    /// Accepts a direct publisher, but only at the stream's home. Returns its session and epoch.
    pub fn direct(
        &mut self,
        stream: &StreamId,
        ask: &ClaimAttempt,
        from: &ConnectionId,
        ring: Option<&ProposedNode>,
        state_of: impl Fn(&ProposedNode) -> MemberState,
        now_ms: u64,
    ) -> Result<(SessionId, u64), Refusal> {
        if let Some(Home { hold: Hold::Live { session, from: holder }, epoch, .. }) = self.get(stream)
            && holder == from
        {
            return Ok((*session, *epoch));
        }
        if self.at(stream, ring, &state_of).is_none_or(|at| at.node != from.node || at.service != from.service) {
            return Err(Refusal::Elsewhere);
        }
        match self.reserve(stream, ask, ring, state_of, now_ms) {
            Provisional::Granted { epoch, .. } => {
                self.take(stream, ask.session, from, epoch, Some(ask.credential.clone()));
                Ok((ask.session, epoch))
            }
            Provisional::Busy { .. } | Provisional::Nowhere => Err(Refusal::NotReserved),
        }
    }

    fn take(
        &mut self,
        stream: &StreamId,
        session: SessionId,
        from: &ConnectionId,
        epoch: u64,
        credential: Option<Credential>,
    ) {
        let hold = Hold::Live { session, from: from.clone() };
        let node = from.node.clone();
        let service = from.service.clone();
        self.learn(stream, Home { node, service, epoch, hold, credential, owner: None });
    }

    /// Ends a connection's publisher. Returns its streams, with their sessions and epochs.
    pub fn end(&mut self, from: &ConnectionId, stream: Option<&StreamId>) -> Vec<(StreamId, SessionId, u64)> {
        let held = |home: &Home| match &home.hold {
            Hold::Live { session, from: holder } if holder == from => Some(*session),
            Hold::Live { .. } | Hold::Reserved { .. } | Hold::Free { .. } => None,
        };
        let found: Vec<(StreamId, SessionId, u64)> = match stream {
            Some(stream) => {
                let one = self.get(stream).and_then(|home| Some((stream.clone(), held(home)?, home.epoch)));
                one.into_iter().collect()
            }
            None => {
                let all = self.homes.iter();
                all.filter_map(|(stream, (home, _))| Some((stream.clone(), held(home)?, home.epoch))).collect()
            }
        };
        for (ended, session, _) in &found {
            if let Some((home, _)) = self.homes.get_mut(ended) {
                // A hook without a stream closes the connection, so the client cannot republish on it.
                home.hold = Hold::Free { last: stream.map(|_| (*session, from.clone())) };
            }
        }
        found
    }
}

/// Of two publishers of one stream, the older wins. Times are those of their publish hooks, in Unix milliseconds. On a
/// tie the claim in PostgreSQL wins, because it was already announced.
pub const fn stays(claimed_ms: u64, journaled_ms: u64) -> bool {
    claimed_ms <= journaled_ms
}

/// The session id of a direct publisher in degraded mode. Every replay of its hook derives the same one.
pub fn session_of(from: &ConnectionId, at_ms: u64) -> SessionId {
    derive_id("session", from, "", at_ms)
}

/// The broadcast id for a journaled publish hook. Every replay derives the same one, which reveals duplicates.
pub fn broadcast_of(from: &ConnectionId, stream: &StreamId, at_ms: u64) -> BroadcastId {
    BroadcastId::from_uuid(derive_id("broadcast", from, stream.as_str(), at_ms).uuid())
}

fn derive_id(what: &str, from: &ConnectionId, stream: &str, at_ms: u64) -> SessionId {
    // Ids cannot contain a newline.
    let text = format!("{what}\n{}\n{}\n{}\n{stream}\n{at_ms}", from.node, from.service, from.client);
    let [a, b, c, d, e, f, g, h, i, j, ..] = sha256(text.as_bytes());
    session_id(at_ms, [a, b, c, d, e, f, g, h, i, j])
}

#[cfg(test)]
#[path = "homes_tests.rs"]
mod tests;
