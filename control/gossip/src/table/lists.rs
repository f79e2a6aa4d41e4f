//! Keeps the open sessions of each stream and of each run in doubly linked lists.
//!
//! The links are slot indexes inside the slots, so a list allocates nothing. Linking and unlinking also update whatever else
//! covers only open sessions: the index by session id, the counts and the digest.

use super::Table;
use crate::{
    intern::NONE,
    origin::NO_ORIGIN,
    slot::{Heads, Life, Links, Slot},
};
use proto::session::Role;

impl Table {
    pub(super) fn is_linked(&self, at: u32) -> bool {
        self.slots.get(at).is_some_and(|slot| {
            let head = self.shared.streams.data(slot.stream).map_or(NONE, |heads| heads.first);
            slot.life == Life::Open && (head == at || slot.of_stream.previous != NONE)
        })
    }

    pub(super) fn link(&mut self, at: u32) {
        let Some(slot) = self.slots.get(at) else { return };
        let run = slot.run;
        let stream = slot.stream;
        let id = slot.session;
        let role = slot.role;
        let confirmed = slot.stamp.origin != NO_ORIGIN;
        let before = self.open.get(&id).copied().filter(|before| *before != at);
        self.open.entry(id).or_insert(at);
        self.open_count = self.open_count.saturating_add(1);
        self.census.increment(slot.role, slot.protocol);
        if confirmed {
            self.digest = self.digest.wrapping_add(self.fingerprint(at));
        }
        let before_stream = self.shared.streams.data_mut(stream).map_or(NONE, |heads| push_front(heads, at, role));
        let before_run = self.shared.runs.data_mut(run).map_or(NONE, |run| push_front(&mut run.heads, at, role));
        if let Some(slot) = self.slots.get_mut(at) {
            slot.of_stream = Links { previous: NONE, next: before_stream };
            slot.of_run = Links { previous: NONE, next: before_run };
        }
        if let Some(slot) = self.slots.get_mut(before_stream) {
            slot.of_stream.previous = at;
        }
        if let Some(slot) = self.slots.get_mut(before_run) {
            slot.of_run.previous = at;
        }
        if let Some(before) = before
            && role != Role::Play
        {
            self.settle(id, before, at);
        }
    }

    pub(super) fn unlink(&mut self, at: u32) {
        let Some(slot) = self.slots.get(at) else { return };
        let run = slot.run;
        let stream = slot.stream;
        let id = slot.session;
        let role = slot.role;
        let of_stream = slot.of_stream;
        let of_run = slot.of_run;
        self.census.decrement(slot.role, slot.protocol);
        if slot.stamp.origin != NO_ORIGIN {
            self.digest = self.digest.wrapping_sub(self.fingerprint(at));
        }
        if self.open.get(&id) == Some(&at) {
            self.open.remove(&id);
        }
        self.open_count = self.open_count.saturating_sub(1);
        if let Some(heads) = self.shared.streams.data_mut(stream) {
            remove(heads, at, of_stream.next, role);
        }
        if let Some(run) = self.shared.runs.data_mut(run) {
            remove(&mut run.heads, at, of_run.next, role);
        }
        if let Some(slot) = self.slots.get_mut(of_stream.previous) {
            slot.of_stream.next = of_stream.next;
        }
        if let Some(slot) = self.slots.get_mut(of_stream.next) {
            slot.of_stream.previous = of_stream.previous;
        }
        if let Some(slot) = self.slots.get_mut(of_run.previous) {
            slot.of_run.next = of_run.next;
        }
        if let Some(slot) = self.slots.get_mut(of_run.next) {
            slot.of_run.previous = of_run.previous;
        }
        if let Some(slot) = self.slots.get_mut(at) {
            slot.of_stream = Links::UNLINKED;
            slot.of_run = Links::UNLINKED;
        }
    }

    pub(crate) fn of_run(&self, run: u32) -> impl Iterator<Item = u32> {
        let first = self.shared.runs.data(run).map_or(NONE, |run| run.heads.first);
        self.chain(first, |slot| slot.of_run.next)
    }

    pub(crate) fn of_stream(&self, stream: u32) -> impl Iterator<Item = u32> {
        let first = self.shared.streams.data(stream).map_or(NONE, |heads| heads.first);
        self.chain(first, |slot| slot.of_stream.next)
    }

    fn chain(&self, first: u32, next: impl Fn(&Slot) -> u32) -> impl Iterator<Item = u32> {
        let mut at = first;
        std::iter::from_fn(move || {
            let slot = self.slots.get(at)?;
            Some(std::mem::replace(&mut at, next(slot)))
        })
    }
}

/// Makes a slot the head of a list, and returns the previous head.
fn push_front(heads: &mut Heads, at: u32, role: Role) -> u32 {
    heads.open = heads.open.saturating_add(1);
    heads.viewers = heads.viewers.saturating_add(u32::from(role == Role::Play));
    std::mem::replace(&mut heads.first, at)
}

fn remove(heads: &mut Heads, at: u32, next: u32, role: Role) {
    heads.open = heads.open.saturating_sub(1);
    heads.viewers = heads.viewers.saturating_sub(u32::from(role == Role::Play));
    if heads.first == at {
        heads.first = next;
    }
}
