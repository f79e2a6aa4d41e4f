//! The table stores one entry per connection, and indexes it by connection, session, stream, run and origin.
//!
//! Entries are slots of a slab, and `at` is always a slot's index. A closed entry stays for a while as a tombstone, so that an
//! open that arrives late cannot revive it. `merge` decides which changes apply.

mod lists;

use crate::{
    census::Census,
    intern::hash_of,
    key::{Key, Run},
    limits::{TOMBSTONE_MS, TOMBSTONES_MAX},
    origin::{NO_ORIGIN, Origin, Origins},
    slab::Slab,
    slot::{Age, Life, Shared, Slot, Stamp},
};
use hashbrown::HashTable;
use proto::{
    ClientId, NodeId, SessionId,
    session::{EndReason, Known},
};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

/// Marks a value in [`crate::origin::OriginState::index`] as the index of a run instead of a slot.
pub(crate) const RUN_BIT: u32 = 1 << 31;

/// When a session or a run ended.
#[derive(Debug, Clone, Copy)]
pub(crate) struct EndTime {
    /// The time of the end, in Unix milliseconds.
    pub(crate) unix_ms: u64,
    /// When the end was received, in monotonic milliseconds. Its record expires by this time.
    pub(crate) received_ms: u64,
}

/// A closed entry that waits to be removed.
#[derive(Debug, Clone, Copy)]
struct Tombstone {
    at: u32,
    /// The slot's [`Slot::closed_s`] when it was queued. It may have been reused or closed again since.
    closed_s: u32,
}

#[derive(Debug)]
pub(crate) struct Table {
    pub(crate) slots: Slab<Slot>,
    pub(crate) shared: Shared,
    pub(crate) origins: Origins,
    keys: HashTable<u32>,
    pub(crate) open: BTreeMap<SessionId, u32>,
    closed: HashTable<u32>,
    tombstones: VecDeque<Tombstone>,
    seed: u64,
    digest: u64,
    pub(crate) open_count: usize,
    pub(crate) census: Census,
}

impl Table {
    pub(crate) fn new(seed: u64) -> Self {
        Self {
            slots: Slab::new(),
            shared: Shared::new(seed),
            origins: Origins::default(),
            keys: HashTable::new(),
            open: BTreeMap::new(),
            closed: HashTable::new(),
            tombstones: VecDeque::new(),
            seed,
            digest: 0,
            open_count: 0,
            census: Census::default(),
        }
    }

    fn key_hash(seed: u64, run: u32, client: &[u8]) -> u64 {
        xxh3_64_with_seed(client, seed ^ u64::from(run))
    }

    pub(crate) fn find(&self, run: &Run, client: &ClientId) -> Option<u32> {
        self.find_in(self.shared.runs.find(run)?, client)
    }

    pub(crate) fn find_in(&self, run: u32, client: &ClientId) -> Option<u32> {
        let bytes = client.as_str().as_bytes();
        let hash = Self::key_hash(self.seed, run, bytes);
        let same =
            |at: &u32| self.slots.get(*at).is_some_and(|slot| slot.run == run && slot.client.as_bytes() == bytes);
        self.keys.find(hash, same).copied()
    }

    pub(crate) fn find_session(&self, id: SessionId) -> Option<u32> {
        if let Some(at) = self.open.get(&id) {
            return Some(*at);
        }
        let hash = hash_of(id.as_bytes(), self.seed);
        // A publisher that failed over can have several ended connections.
        let ended = self.closed.iter_hash(hash).filter_map(|at| Some((*at, self.slots.get(*at)?)));
        ended.filter(|(_, slot)| slot.session == id).max_by_key(|(_, slot)| slot.epoch).map(|(at, _)| at)
    }

    /// Adds an open session of a new connection. The caller has already taken a reference to its run.
    pub(crate) fn insert(&mut self, known: &Known, run: u32, age: Age, stamp: Stamp) -> u32 {
        let slot = self.shared.pack(known, run, age);
        let at = self.place(slot);
        self.stamp(at, stamp);
        self.link(at);
        at
    }

    /// Adds a tombstone for a close that arrived before its open.
    pub(crate) fn insert_bare(
        &mut self,
        run: u32,
        client: &ClientId,
        age: Age,
        stamp: Stamp,
        reason: EndReason,
        time: EndTime,
    ) -> u32 {
        let at = self.place(Slot { opened_ms: time.unix_ms, ..Slot::new(client, run, age, Life::Bare(reason)) });
        self.stamp(at, stamp);
        self.add_tombstone(at, time.received_ms);
        at
    }

    fn place(&mut self, slot: Slot) -> u32 {
        let hash = Self::key_hash(self.seed, slot.run, slot.client.as_bytes());
        let at = self.slots.insert(slot);
        let slots = &self.slots;
        let seed = self.seed;
        self.keys.insert_unique(hash, at, |at| {
            slots.get(*at).map_or(0, |slot| Self::key_hash(seed, slot.run, slot.client.as_bytes()))
        });
        at
    }

    /// Replaces an entry's session.
    pub(crate) fn replace(&mut self, at: u32, known: &Known, age: Age, stamp: Stamp) {
        self.leave_indexes(at);
        let Some(run) = self.slots.get(at).map(|slot| slot.run) else { return };
        self.shared.runs.hold(run);
        let mut new = self.shared.pack(known, run, age);
        if let Some(slot) = self.slots.get_mut(at) {
            new.stamp = slot.stamp;
            std::mem::swap(slot, &mut new);
        }
        self.shared.release(&new);
        self.stamp(at, stamp);
        self.link(at);
    }

    /// Sets an entry's stamp, and updates the origin index and the digest.
    pub(crate) fn stamp(&mut self, at: u32, stamp: Stamp) {
        let Some(slot) = self.slots.get_mut(at) else { return };
        let old = std::mem::replace(&mut slot.stamp, stamp);
        if old.origin != NO_ORIGIN {
            self.origins.unindex(old.origin, old.seq);
        }
        if stamp.origin != NO_ORIGIN {
            self.origins.index(stamp.origin, stamp.seq, at);
        }
        // An entry without an origin is not replicated, so it is excluded from the digest.
        let was_replicated = old.origin != NO_ORIGIN;
        let is_replicated = stamp.origin != NO_ORIGIN;
        if was_replicated != is_replicated && self.is_linked(at) {
            let fingerprint = self.fingerprint(at);
            self.digest = if is_replicated {
                self.digest.wrapping_add(fingerprint)
            } else {
                self.digest.wrapping_sub(fingerprint)
            };
        }
    }

    /// A hash of an open entry that is the same in every process.
    fn fingerprint(&self, at: u32) -> u64 {
        let Some(slot) = self.slots.get(at) else { return 0 };
        let mut text = Vec::with_capacity(128);
        match self.shared.runs.name(slot.run) {
            Some(Run::Node { node, service }) => {
                text.extend_from_slice(node.as_str().as_bytes());
                text.push(b'/');
                text.extend_from_slice(service.as_str().as_bytes());
            }
            Some(Run::Edge(edge)) => text.extend_from_slice(edge.as_str().as_bytes()),
            None => {}
        }
        text.push(b'/');
        text.extend_from_slice(slot.client.as_bytes());
        text.extend_from_slice(slot.session.as_bytes());
        text.extend_from_slice(&slot.age.era.to_be_bytes());
        text.extend_from_slice(&slot.age.turn.to_be_bytes());
        xxh3_64(&text)
    }

    /// Closes an open entry, or restamps a closed one.
    pub(crate) fn close(&mut self, at: u32, age: Age, stamp: Stamp, reason: EndReason, time: EndTime) {
        self.leave_indexes(at);
        let Some(slot) = self.slots.get_mut(at) else { return };
        // If a later turn's close arrives without its open, the stored record belongs to an earlier session and does not apply.
        let same = slot.age == age && !matches!(slot.life, Life::Bare(_));
        slot.life = if same { Life::Closed(reason) } else { Life::Bare(reason) };
        slot.age = age;
        slot.lasted_ms = time.unix_ms.saturating_sub(slot.opened_ms);
        self.stamp(at, stamp);
        self.add_tombstone(at, time.received_ms);
    }

    fn add_tombstone(&mut self, at: u32, received_ms: u64) {
        let closed_s = u32::try_from(received_ms.checked_div(1_000).unwrap_or(0)).unwrap_or(u32::MAX);
        let Some(slot) = self.slots.get_mut(at) else { return };
        slot.closed_s = closed_s;
        if let Life::Closed(_) = slot.life {
            let hash = hash_of(slot.session.as_bytes(), self.seed);
            let slots = &self.slots;
            let seed = self.seed;
            self.closed
                .insert_unique(hash, at, |at| slots.get(*at).map_or(0, |slot| hash_of(slot.session.as_bytes(), seed)));
        }
        self.tombstones.push_back(Tombstone { at, closed_s });
    }

    /// Removes an entry from the indexes for its current state.
    fn leave_indexes(&mut self, at: u32) {
        let Some(slot) = self.slots.get(at) else { return };
        match slot.life {
            Life::Open => self.unlink(at),
            Life::Closed(_) => {
                let hash = hash_of(slot.session.as_bytes(), self.seed);
                if let Ok(found) = self.closed.find_entry(hash, |other| *other == at) {
                    found.remove();
                }
            }
            Life::Bare(_) => {}
        }
    }

    pub(crate) fn remove(&mut self, at: u32) {
        self.leave_indexes(at);
        self.stamp(at, Stamp::NOBODY);
        let Some(slot) = self.slots.get(at) else { return };
        let hash = Self::key_hash(self.seed, slot.run, slot.client.as_bytes());
        if let Ok(found) = self.keys.find_entry(hash, |other| *other == at) {
            found.remove();
        }
        if let Some(slot) = self.slots.remove(at) {
            self.shared.release(&slot);
        }
    }

    /// Removes expired tombstones, and returns their number.
    pub(crate) fn prune(&mut self, now_ms: u64, limit: usize) -> usize {
        let mut count = 0_usize;
        while count < limit {
            let Some(Tombstone { at, closed_s }) = self.tombstones.front().copied() else { break };
            let old = u64::from(closed_s).saturating_mul(1_000).saturating_add(TOMBSTONE_MS) <= now_ms;
            if !old && self.tombstones.len() <= TOMBSTONES_MAX {
                break;
            }
            self.tombstones.pop_front();
            count = count.saturating_add(1);
            if self.slots.get(at).is_some_and(|slot| slot.life != Life::Open && slot.closed_s == closed_s) {
                self.remove(at);
            }
        }
        count
    }

    /// A change's rank among the changes to its entry. The highest wins on every node.
    pub(crate) fn rank(&self, age: Age, life: Life, stamp: Stamp) -> Rank<'_> {
        let closed = life != Life::Open;
        Rank { age, closed, term: stamp.term, origin: self.origins.name(stamp.origin), seq: stamp.seq }
    }

    pub(crate) fn key(&self, at: u32) -> Option<Key> {
        self.shared.key(self.slots.get(at)?)
    }

    pub(crate) fn known(&self, at: u32) -> Option<Known> {
        self.shared.unpack(self.slots.get(at)?)
    }

    /// A checksum of the open entries that have an origin, for comparing tables.
    pub(crate) const fn digest(&self) -> u64 {
        self.digest
    }

    pub(crate) fn tombstones(&self) -> usize {
        self.tombstones.len()
    }

    pub(crate) fn nodes_with_open(&self) -> BTreeSet<NodeId> {
        let runs = self.shared.runs.iter().filter(|(_, _, state)| state.heads.open > 0);
        runs.filter_map(|(_, run, _)| run.node().cloned()).collect()
    }
}

/// The total order of changes to one entry.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Rank<'a> {
    age: Age,
    closed: bool,
    term: u16,
    origin: Option<&'a Origin>,
    seq: u64,
}
