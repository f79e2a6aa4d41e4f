//! One control-api's state machine. Its inputs are changes, messages and time; its outputs are messages and notifications.

use crate::{
    codec::{self, Beacon, Body, Keys, PartsWriter, ResponsePart},
    error::Error,
    limits::{
        ALONE_MS, BEACON_ASKED_MS, BEACON_MS, CLOCK_SKEW_MAX_MS, CUT_OFF_MS, FLUSH_ENTRIES, FLUSH_MS, JOIN_MAX_MS,
        PRUNE_BATCH, SILENT_MS, VECTOR_LINES_MAX,
    },
    merge::Effect,
    origin::{Have, Origin},
    repair::{Peer, Pull},
    slot::Stamp,
    table::Table,
};
use proto::{ControlId, NodeId, SessionId, session::EndReason};
use std::collections::BTreeMap;

/// The current monotonic and wall-clock time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Now {
    /// Monotonic milliseconds, used for all durations.
    pub mono_ms: u64,
    /// Unix milliseconds of the wall clock. Only message timestamps are compared with it.
    pub unix_ms: u64,
}

/// Actions for the caller to execute in order.
#[derive(Debug, Clone, PartialEq)]
pub enum Output {
    /// Publish to all control nodes (`keys::GOSSIP`), this one included.
    Publish(Vec<u8>),
    /// Send to one control node (`keys::control_channel`).
    Send { to: ControlId, bytes: Vec<u8> },
    Opened {
        session: SessionId,
        /// The change is local, not replicated.
        here: bool,
    },
    Closed {
        session: SessionId,
        reason: EndReason,
        /// The change is local, not replicated.
        here: bool,
        /// This node closed the session itself or was its origin, so it has the full record, and may have to announce
        /// the end.
        ours: bool,
    },
    /// Reconcile the table with these media nodes soon, because it may have stale or missing sessions.
    Reconcile { nodes: Vec<NodeId>, why: ReconcileReason },
    /// An event for metrics and logs.
    Event(Event),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ReconcileReason {
    /// A dead peer's entries were adopted, and it may have had unsent changes.
    Adopted,
    /// This node was partitioned for so long that the others' tombstones may have expired.
    CutOff,
    /// A peer with the same version vector has a different table. Both reconcile, which recreates the missing changes.
    Diverged,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Event {
    /// Changes of a peer were applied.
    Applied {
        changes: usize,
        /// How old the message was, in milliseconds, by the two wall clocks.
        lag_ms: u64,
    },
    /// Missing changes were requested.
    Asked {
        ranges: usize,
        /// Nothing had been received yet, so the response is a snapshot.
        snapshot: bool,
    },
    Answered {
        messages: usize,
    },
    Unanswered,
    /// This node adopted a dead peer's entries.
    Adopted {
        from: ControlId,
        entries: usize,
    },
    /// The replica was dropped after a long partition.
    Dropped {
        entries: usize,
    },
    /// A peer with the same version vector has a different table. A change superseded another, and was then lost with all nodes that had
    /// it.
    Diverged {
        peer: ControlId,
    },
    /// The initial synchronization has finished.
    Ready,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Channel {
    Down,
    Up { since_ms: u64 },
}

/// Where a change was made.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ChangeSource {
    Local,
    Peer,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum BeaconKind {
    Periodic,
    /// Requests an immediate beacon from every peer.
    Asking,
    /// Announces that this node shuts down.
    Leaving,
}

/// The live session table of one control node.
#[derive(Debug)]
pub struct Core {
    pub(crate) me: Origin,
    pub(crate) my: u16,
    pub(crate) keys: Keys,
    pub(crate) table: Table,
    /// The sequence numbers of our latest change, and of the latest one sent.
    pub(crate) issued: u64,
    flushed: u64,
    pending_ms: Option<u64>,
    pub(crate) channel: Channel,
    pub(crate) received_ms: u64,
    beacon_ms: Option<u64>,
    beacon_asked: bool,
    pub(crate) peers: BTreeMap<ControlId, Peer>,
    pub(crate) pull: Option<Pull>,
    pub(crate) pulls: u64,
    pub(crate) behind_ms: Option<u64>,
    started_ms: u64,
    joined_ms: Option<u64>,
    pub(crate) ready: bool,
    alone: bool,
    pub(crate) out: Vec<Output>,
    pub(crate) adopted: Vec<NodeId>,
    pub(crate) tidied_ms: u64,
}

impl Core {
    /// An empty table. `seed` randomizes this process's hashes; tests can use any value.
    pub fn new(me: Origin, keys: Keys, seed: u64, now: Now) -> Self {
        let mut table = Table::new(seed);
        let my = table.origins.take(&me).unwrap_or_default();
        Self {
            me,
            my,
            keys,
            table,
            issued: 0,
            flushed: 0,
            pending_ms: None,
            channel: Channel::Down,
            received_ms: now.mono_ms,
            beacon_ms: None,
            beacon_asked: false,
            peers: BTreeMap::new(),
            pull: None,
            pulls: 0,
            behind_ms: None,
            started_ms: now.mono_ms,
            joined_ms: None,
            ready: false,
            alone: false,
            out: Vec::new(),
            adopted: Vec::new(),
            tidied_ms: now.mono_ms,
        }
    }

    /// Replaces the keys that authenticate messages.
    pub fn rekey(&mut self, keys: Keys) {
        self.keys = keys;
    }

    /// Takes the outputs produced since the last call.
    pub fn outputs(&mut self) -> Vec<Output> {
        std::mem::take(&mut self.out)
    }

    /// Whether the initial synchronization has finished: a peer's table was copied, no peer responds, or
    /// [`JOIN_MAX_MS`] has passed.
    pub const fn ready(&self) -> bool {
        self.ready
    }

    pub(crate) fn next(&mut self, now: Now, term: u16) -> Stamp {
        self.issued = self.issued.saturating_add(1);
        let issued = self.issued;
        if let Some(mine) = self.table.origins.get_mut(self.my) {
            mine.seen.add(issued.saturating_sub(1), issued);
        }
        self.pending_ms.get_or_insert(now.mono_ms);
        Stamp { seq: issued, origin: self.my, term }
    }

    pub(crate) fn emit(&mut self, effects: Vec<Effect>, source: ChangeSource) {
        let here = source == ChangeSource::Local;
        let my = self.my;
        self.out.extend(effects.into_iter().map(|effect| match effect {
            Effect::Opened(session) => Output::Opened { session, here },
            Effect::Closed { session, reason, previous_origin } => {
                Output::Closed { session, reason, here, ours: previous_origin == my }
            }
        }));
    }

    /// The channel is subscribed, and ready for publishing.
    pub fn channel_up(&mut self, now: Now) {
        self.channel = Channel::Up { since_ms: now.mono_ms };
        self.joined_ms.get_or_insert(now.mono_ms);
        self.send_beacon(now, BeaconKind::Asking);
    }

    /// The caller knows of no other control-api, so there is no need to wait for peers.
    pub const fn alone(&mut self) {
        self.alone = true;
    }

    pub fn channel_down(&mut self, _now: Now) {
        self.channel = Channel::Down;
        self.pull = None;
    }

    /// On shutdown, flushes pending changes and notifies the peers, so that they adopt its entries without waiting.
    pub fn leave(&mut self, now: Now) {
        self.send_beacon(now, BeaconKind::Leaving);
    }

    /// Advances time. Call it no later than [`Core::due`].
    pub fn tick(&mut self, now: Now) {
        let waited = self.pending_ms.map_or(0, |since| now.mono_ms.saturating_sub(since));
        if self.pending_ms.is_some()
            && (waited >= FLUSH_MS || self.issued.saturating_sub(self.flushed) >= FLUSH_ENTRIES)
        {
            self.flush(now);
        }
        let since_beacon = self.beacon_ms.map_or(u64::MAX, |at| now.mono_ms.saturating_sub(at));
        if since_beacon >= BEACON_MS || (self.beacon_asked && since_beacon >= BEACON_ASKED_MS) {
            let kind = if self.ready { BeaconKind::Periodic } else { BeaconKind::Asking };
            self.send_beacon(now, kind);
        }
        self.table.prune(now.mono_ms, PRUNE_BATCH);
        self.repair(now);
        self.adopt(now);
        self.forget(now);
        self.join(now);
    }

    /// The next deadline for [`Core::tick`], in [`Now::mono_ms`].
    pub fn due(&self, now: Now) -> u64 {
        let flush = self.pending_ms.map(|since| since.saturating_add(FLUSH_MS));
        let asked = self.beacon_asked.then(|| now.mono_ms.saturating_add(BEACON_ASKED_MS / 2));
        let repair = (self.behind_ms.is_some() || !self.adopted.is_empty()).then(|| now.mono_ms.saturating_add(10));
        let idle = now.mono_ms.saturating_add(100);
        [flush, asked, repair].into_iter().flatten().fold(idle, u64::min)
    }

    /// Sends the pending local changes.
    fn flush(&mut self, now: Now) {
        self.pending_ms = None;
        if self.channel == Channel::Down {
            // Peers detect the gap from the version vector, and request these changes.
            self.flushed = self.issued;
            return;
        }
        while self.flushed < self.issued {
            let mut writer = PartsWriter::new(now.unix_ms);
            let after = self.flushed;
            self.flushed = self.write_section(&mut writer, self.my, after, self.issued, now);
            self.out.push(Output::Publish(writer.seal(&self.keys, &self.me, None, ResponsePart::UNSOLICITED)));
        }
    }

    /// Writes a range's current changes until the message is full. Returns the last sequence number covered.
    pub(crate) fn write_section(&self, writer: &mut PartsWriter, origin: u16, after: u64, to: u64, now: Now) -> u64 {
        let Some(state) = self.table.origins.get(origin) else { return to };
        let mut upto = to;
        writer.begin(after);
        for (seq, what) in state.index.range(after.saturating_add(1)..=to) {
            if !writer.has_room() {
                upto = seq.saturating_sub(1);
                break;
            }
            if let Some(value) = self.table.value(*what, now.mono_ms) {
                writer.entry(*seq, &value);
            }
        }
        writer.end(&state.name, after, upto);
        upto
    }

    fn send_beacon(&mut self, now: Now, kind: BeaconKind) {
        if self.channel == Channel::Down {
            return;
        }
        // Flush first, so that the vector and the digest describe the same state.
        self.flush(now);
        self.beacon_ms = Some(now.mono_ms);
        self.beacon_asked = false;
        let mut vector: Vec<(Origin, Have)> = vec![(self.me.clone(), Have::all(self.flushed))];
        let others = self.table.origins.iter().filter(|(at, state)| *at != self.my && state.is_reported(now.mono_ms));
        vector.extend(others.map(|(_, state)| (state.name.clone(), state.seen.have())).take(VECTOR_LINES_MAX - 1));
        let beacon = Beacon {
            asks: kind == BeaconKind::Asking,
            leaves: kind == BeaconKind::Leaving,
            digest: self.table.digest(),
            open: u64::try_from(self.table.open_count).unwrap_or(u64::MAX),
            vector,
        };
        self.out.push(Output::Publish(codec::beacon(&self.keys, &self.me, now.unix_ms, &beacon)));
    }

    /// Handles a message from either channel.
    pub fn message(&mut self, now: Now, bytes: &[u8]) -> Result<(), Error> {
        let message = codec::open(&self.keys, bytes)?;
        if message.to.as_ref().is_some_and(|to| *to != self.me.control) {
            return Err(Error::NotForUs);
        }
        let off_ms = now.unix_ms.abs_diff(message.sent_ms);
        if off_ms > CLOCK_SKEW_MAX_MS {
            return Err(Error::Clock { off_ms });
        }
        self.check(&message)?;
        if now.mono_ms.saturating_sub(self.received_ms) >= CUT_OFF_MS {
            self.drop_replica();
        }
        if let Channel::Up { since_ms } = &mut self.channel
            && now.mono_ms.saturating_sub(self.received_ms) >= SILENT_MS
        {
            // The channel was effectively down, so that silence must not count against any peer.
            *since_ms = now.mono_ms;
        }
        self.received_ms = now.mono_ms;
        if message.from == self.me {
            return Ok(());
        }
        let lag_ms = now.unix_ms.saturating_sub(message.sent_ms);
        match message.body {
            Body::Beacon(beacon) => {
                self.beacon_asked |= beacon.asks;
                self.handle_beacon(now, &message.from, beacon);
            }
            Body::Want { id, wants } => return self.answer(now, &message.from.control, id, &wants),
            Body::Parts { answers, last, sections } => {
                self.handle_parts(now, &message.from, ResponsePart { answers, last }, sections, lag_ms);
            }
        }
        Ok(())
    }

    /// Marks a new node as ready once it has caught up with the cluster.
    fn join(&mut self, now: Now) {
        if self.ready {
            return;
        }
        let has_peers = self.peers.values().any(|peer| peer.beacon_ms.is_some());
        let since = self.joined_ms.unwrap_or(self.started_ms);
        let alone = !has_peers && (self.alone || now.mono_ms.saturating_sub(since) >= ALONE_MS);
        let whole = has_peers && self.pull.is_none() && self.ahead_of_us().is_none();
        if alone || whole || now.mono_ms.saturating_sub(self.started_ms) >= JOIN_MAX_MS {
            self.ready = true;
            self.out.push(Output::Event(Event::Ready));
        }
    }
}
