//! Detects and requests missing changes, and responds to such requests.
//!
//! Any node can serve a range of any origin from its table. It omits superseded changes; the requester has or will request their
//! replacements, which are in the version vector too. A snapshot is a request from sequence number 0.

use crate::{
    codec::{self, Beacon, Body, Message, PartsWriter, ResponsePart, Section, Want},
    core::{ChangeSource, Channel, Core, Event, Now, Output, ReconcileReason},
    error::Error,
    limits::{
        AVOID_MS, BEACON_MS, GAP_WAIT_MS, ORIGINS_MAX, RESPONSE_MESSAGES_MAX, RESPONSE_TIMEOUT_MS, WANTS_MAX,
        WANTS_PER_SECOND_MAX,
    },
    origin::{Have, Origin},
};
use proto::ControlId;
use std::collections::BTreeMap;

/// Consecutive beacons with a different digest before divergence is reported. Changes in flight cause brief differences too.
const DIFFERENT_MAX: u32 = 3;

#[derive(Debug, Default)]
pub(crate) struct Peer {
    pub(crate) beacon_ms: Option<u64>,
    pub(crate) received_ms: u64,
    /// Its version vector, keyed by our origin indexes.
    vector: BTreeMap<u16, Have>,
    avoid_until_ms: u64,
    /// The second of its latest repair request, and how many it has made in that second.
    request_second: u64,
    requests: u32,
    different: u32,
}

/// A repair request in flight.
#[derive(Debug)]
pub(crate) struct Pull {
    id: u64,
    peer: ControlId,
    deadline_ms: u64,
    /// The number of changes received before the request.
    held: u64,
}

impl Peer {
    /// Removes an origin, whose index may be reused.
    pub(crate) fn forget(&mut self, origin: u16) {
        self.vector.remove(&origin);
    }
}

impl Core {
    /// Validates a message against local state before anything is changed.
    pub(crate) fn check(&self, message: &Message) -> Result<(), Error> {
        let mine = |origin: &Origin, upto: u64| *origin == self.me && upto > self.issued;
        let room = ORIGINS_MAX.saturating_sub(self.table.origins.iter().count());
        match &message.body {
            Body::Beacon(beacon) => {
                if beacon.vector.iter().any(|(origin, have)| mine(origin, have.top)) {
                    return Err(Error::Future);
                }
                let new = beacon.vector.iter().filter(|(origin, _)| self.table.origins.find(origin).is_none()).count();
                if new > room { Err(Error::NotTheirs) } else { Ok(()) }
            }
            Body::Parts { answers, sections, .. } => {
                for section in sections {
                    if mine(&section.origin, section.upto) {
                        return Err(Error::Future);
                    }
                    if (*answers == 0 && section.origin != message.from)
                        || (room == 0 && self.table.origins.find(&section.origin).is_none())
                    {
                        return Err(Error::NotTheirs);
                    }
                }
                Ok(())
            }
            Body::Want { .. } => Ok(()),
        }
    }

    fn record_peer(&mut self, now: Now, from: &Origin) -> Option<u16> {
        self.peers.entry(from.control.clone()).or_default().received_ms = now.mono_ms;
        let origin = self.table.origins.take(from)?;
        if let Some(state) = self.table.origins.get_mut(origin) {
            state.received_ms = Some(now.mono_ms);
            state.left = false;
        }
        Some(origin)
    }

    pub(crate) fn handle_beacon(&mut self, now: Now, from: &Origin, beacon: Beacon) {
        let Some(sender) = self.record_peer(now, from) else { return };
        let mut vector = BTreeMap::new();
        for (origin, have) in beacon.vector {
            if let Some(at) = self.table.origins.take(&origin) {
                if let Some(state) = self.table.origins.get_mut(at) {
                    state.mentioned_ms = now.mono_ms;
                }
                vector.insert(at, have);
            }
        }
        if let Some(state) = self.table.origins.get_mut(sender) {
            state.left = beacon.leaves;
        }
        let same = vector.iter().all(|(at, have)| self.have(*at) == *have)
            && self.table.origins.iter().all(|(at, state)| vector.contains_key(&at) || state.index.is_empty());
        let differs = same && beacon.digest != self.table.digest();
        let Some(peer) = self.peers.get_mut(&from.control) else { return };
        if beacon.leaves {
            self.peers.remove(&from.control);
            return;
        }
        peer.beacon_ms = Some(now.mono_ms);
        peer.vector = vector;
        peer.different = if differs { peer.different.saturating_add(1) } else { 0 };
        if peer.different >= DIFFERENT_MAX {
            peer.different = 0;
            self.out.push(Output::Event(Event::Diverged { peer: from.control.clone() }));
            // Only the media nodes can tell which of the two is right.
            let nodes = self.table.nodes_with_open();
            self.out.push(Output::Reconcile { nodes: nodes.into_iter().collect(), why: ReconcileReason::Diverged });
        }
    }

    fn have(&self, origin: u16) -> Have {
        self.table.origins.get(origin).map_or(Have::default(), |state| state.seen.have())
    }

    pub(crate) fn handle_parts(
        &mut self,
        now: Now,
        from: &Origin,
        part: ResponsePart,
        sections: Vec<Section>,
        lag_ms: u64,
    ) {
        self.record_peer(now, from);
        let mut changes = 0_usize;
        let mut effects = Vec::new();
        for section in sections {
            // This node is authoritative for its own changes.
            if section.origin == self.me {
                continue;
            }
            let Some(origin) = self.table.origins.take(&section.origin) else { continue };
            for (seq, value) in &section.entries {
                // Skip changes that were already received, because their tombstones may have expired.
                if self.table.origins.get(origin).is_some_and(|state| state.seen.contains(*seq)) {
                    continue;
                }
                changes = changes.saturating_add(1);
                self.table.apply(value, origin, *seq, now.mono_ms, &mut effects);
            }
            if let Some(state) = self.table.origins.get_mut(origin) {
                state.seen.add(section.after, section.upto);
            }
            if part.answers == 0
                && let Some(peer) = self.peers.get_mut(&from.control)
            {
                let known = peer.vector.entry(origin).or_default();
                *known = Have::all(known.upto.max(section.upto));
            }
        }
        self.emit(effects, ChangeSource::Peer);
        if changes > 0 && part.answers == 0 {
            self.out.push(Output::Event(Event::Applied { changes, lag_ms }));
        }
        self.pulled(now, part);
    }

    /// Handles a repair response, and immediately requests more if needed.
    fn pulled(&mut self, now: Now, part: ResponsePart) {
        let ResponsePart { answers, last } = part;
        let Some(pull) = self.pull.as_mut().filter(|pull| pull.id == answers && answers != 0) else { return };
        pull.deadline_ms = now.mono_ms.saturating_add(RESPONSE_TIMEOUT_MS);
        if !last {
            return;
        }
        // A response's messages can be reordered, so the missing changes may have arrived in an earlier one.
        let peer = pull.peer.clone();
        let held = pull.held;
        self.pull = None;
        if self.held() == held && !self.wants(&peer).is_empty() {
            self.avoid(now, &peer);
        } else if !self.wants(&peer).is_empty() {
            self.ask(now, peer);
        }
    }

    /// The total number of changes received from other origins.
    fn held(&self) -> u64 {
        let others = self.table.origins.iter().filter(|(at, _)| *at != self.my);
        others.map(|(_, state)| state.seen.have().held).fold(0, u64::saturating_add)
    }

    fn avoid(&mut self, now: Now, peer: &ControlId) {
        if let Some(peer) = self.peers.get_mut(peer) {
            peer.avoid_until_ms = now.mono_ms.saturating_add(AVOID_MS);
        }
    }

    /// What a peer has and we lack.
    fn wants(&self, peer: &ControlId) -> Vec<Want> {
        let Some(peer) = self.peers.get(peer) else { return Vec::new() };
        let lacking = peer.vector.iter().filter_map(|(at, theirs)| {
            let state = self.table.origins.get(*at)?;
            let (after, to) = state.seen.hole();
            // Request the first gap or, if the peer has that gap too, what it has beyond.
            let to = if theirs.upto > after { to.min(theirs.upto) } else { theirs.top };
            let more = theirs.exceeds(state.seen.have()) && *at != self.my;
            more.then(|| Want { origin: state.name.clone(), after, to })
        });
        lacking.take(WANTS_MAX).collect()
    }

    /// A peer that has changes that we lack. Recently unresponsive peers are chosen last.
    pub(crate) fn ahead_of_us(&self) -> Option<ControlId> {
        let ahead = self.peers.iter().filter(|(_, peer)| {
            peer.vector.iter().any(|(at, theirs)| *at != self.my && theirs.exceeds(self.have(*at)))
        });
        ahead.min_by_key(|(_, peer)| peer.avoid_until_ms).map(|(id, _)| id.clone())
    }

    /// Requests changes that have been missing for longer than normal message latency.
    pub(crate) fn repair(&mut self, now: Now) {
        if self.channel == Channel::Down {
            return;
        }
        if let Some(pull) = &self.pull {
            if now.mono_ms < pull.deadline_ms {
                return;
            }
            let peer = pull.peer.clone();
            self.pull = None;
            self.avoid(now, &peer);
            self.out.push(Output::Event(Event::Unanswered));
        }
        let Some(peer) = self.ahead_of_us() else {
            self.behind_ms = None;
            return;
        };
        let since = *self.behind_ms.get_or_insert(now.mono_ms);
        let avoided = self.peers.get(&peer).is_some_and(|peer| peer.avoid_until_ms > now.mono_ms);
        if !avoided && (now.mono_ms.saturating_sub(since) >= GAP_WAIT_MS || !self.ready) {
            self.ask(now, peer);
        }
    }

    fn ask(&mut self, now: Now, peer: ControlId) {
        let wants = self.wants(&peer);
        if wants.is_empty() {
            return;
        }
        self.pulls = self.pulls.saturating_add(1);
        let id = self.pulls;
        let snapshot = wants.iter().any(|want| want.after == 0);
        self.out.push(Output::Event(Event::Asked { ranges: wants.len(), snapshot }));
        let bytes = codec::want(&self.keys, &self.me, &peer, now.unix_ms, id, &wants);
        self.out.push(Output::Send { to: peer.clone(), bytes });
        let deadline_ms = now.mono_ms.saturating_add(RESPONSE_TIMEOUT_MS);
        self.pull = Some(Pull { id, peer, deadline_ms, held: self.held() });
    }

    /// Responds to a repair request, up to a size limit. The peer requests the rest.
    pub(crate) fn answer(&mut self, now: Now, to: &ControlId, id: u64, wants: &[Want]) -> Result<(), Error> {
        let peer = self.peers.entry(to.clone()).or_default();
        peer.received_ms = now.mono_ms;
        let second = now.mono_ms.checked_div(1_000).unwrap_or(0);
        if peer.request_second != second {
            peer.request_second = second;
            peer.requests = 0;
        }
        peer.requests = peer.requests.saturating_add(1);
        if peer.requests > WANTS_PER_SECOND_MAX {
            return Err(Error::TooOften);
        }
        let mut messages: Vec<PartsWriter> = Vec::new();
        let mut writer = PartsWriter::new(now.unix_ms);
        'wants: for want in wants {
            let Some(origin) = self.table.origins.find(&want.origin) else { continue };
            let Some(state) = self.table.origins.get(origin) else { continue };
            for (mut after, upto) in state.seen.within(want.after, want.to) {
                while after < upto {
                    if !writer.has_room() {
                        messages.push(std::mem::replace(&mut writer, PartsWriter::new(now.unix_ms)));
                        if messages.len() >= RESPONSE_MESSAGES_MAX {
                            break 'wants;
                        }
                    }
                    after = self.write_section(&mut writer, origin, after, upto, now);
                }
            }
        }
        if messages.len() < RESPONSE_MESSAGES_MAX && (messages.is_empty() || !writer.is_empty()) {
            messages.push(writer);
        }
        let count = messages.len();
        for (number, writer) in messages.iter().enumerate() {
            let last = number.saturating_add(1) == count;
            let bytes = writer.seal(&self.keys, &self.me, Some(to), ResponsePart { answers: id, last });
            self.out.push(Output::Send { to: to.clone(), bytes });
        }
        self.out.push(Output::Event(Event::Answered { messages: count }));
        Ok(())
    }

    /// This node, and the peers that sent a beacon within the last 2.5 intervals.
    pub(crate) fn alive(&self, now: Now) -> impl Iterator<Item = &ControlId> {
        let fresh = BEACON_MS.saturating_mul(5).saturating_div(2);
        let others = self
            .peers
            .iter()
            .filter(move |(_, peer)| peer.beacon_ms.is_some_and(|at| now.mono_ms.saturating_sub(at) <= fresh));
        others.map(|(id, _)| id).chain(std::iter::once(&self.me.control))
    }
}
