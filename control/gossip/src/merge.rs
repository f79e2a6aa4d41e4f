//! Applies local and replicated changes to the table. Merging is commutative and idempotent.

use crate::{
    intern::NONE,
    key::{Key, Run},
    slot::{Age, Life, Stamp},
    table::{EndTime, RUN_BIT, Rank, Table},
};
use proto::{
    SessionId,
    session::{EndReason, Known},
};
use std::cmp::Ordering;

/// A change as it is sent to peers.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum Value {
    Open { age: Age, term: u16, known: Box<Known> },
    Closed { key: Key, age: Age, term: u16, reason: EndReason, closed_ms: u64, ago_ms: u64 },
    Lost { run: Run, era: u16, term: u16, at_ms: u64, ago_ms: u64 },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Effect {
    Opened(SessionId),
    Closed { session: SessionId, reason: EndReason, previous_origin: u16 },
}

impl Table {
    /// Applies a change if it outranks the current state.
    pub(crate) fn apply(&mut self, value: &Value, origin: u16, seq: u64, now_ms: u64, effects: &mut Vec<Effect>) {
        match value {
            Value::Open { age, term, known } => {
                self.apply_open(known, *age, Stamp { seq, origin, term: *term }, effects);
            }
            Value::Closed { key, age, term, reason, closed_ms, ago_ms } => {
                let time = EndTime { unix_ms: *closed_ms, received_ms: now_ms.saturating_sub(*ago_ms) };
                let stamp = Stamp { seq, origin, term: *term };
                self.apply_close(key, *age, stamp, *reason, time, effects);
            }
            Value::Lost { run, era, term, at_ms, ago_ms } => {
                let time = EndTime { unix_ms: *at_ms, received_ms: now_ms.saturating_sub(*ago_ms) };
                self.apply_lost(run, *era, Stamp { seq, origin, term: *term }, time, effects);
            }
        }
    }

    pub(crate) fn era(&self, run: u32) -> u16 {
        self.shared.runs.data(run).map_or(0, |run| run.era)
    }

    /// Whether a change outranks an entry.
    fn outranks(&self, at: u32, age: Age, life: Life, stamp: Stamp) -> bool {
        let Some(slot) = self.slots.get(at) else { return true };
        let present: Rank<'_> = self.rank(slot.age, slot.life, slot.stamp);
        self.rank(age, life, stamp) > present
    }

    pub(crate) fn apply_open(&mut self, known: &Known, age: Age, stamp: Stamp, effects: &mut Vec<Effect>) {
        let key = Key::of(&known.session);
        let run = self.shared.runs.take(&key.run);
        if self.era(run) > age.era {
            self.shared.runs.release(run);
            return;
        }
        let Some(at) = self.find_in(run, &key.client) else {
            // The slot takes over the reference to the run.
            self.insert(known, run, age, stamp);
            effects.push(Effect::Opened(known.session.id));
            return;
        };
        self.shared.runs.release(run);
        if !self.outranks(at, age, Life::Open, stamp) {
            return;
        }
        let before = self.open_session(at);
        self.replace(at, known, age, stamp);
        if before.is_none_or(|(id, _)| id != known.session.id) {
            if let Some((session, previous_origin)) = before {
                effects.push(Effect::Closed { session, reason: EndReason::ClientLeft, previous_origin });
            }
            effects.push(Effect::Opened(known.session.id));
        }
    }

    /// An entry's session and origin, if it is open.
    fn open_session(&self, at: u32) -> Option<(SessionId, u16)> {
        self.slots.get(at).filter(|slot| slot.life == Life::Open).map(|slot| (slot.session, slot.stamp.origin))
    }

    pub(crate) fn apply_close(
        &mut self,
        key: &Key,
        age: Age,
        stamp: Stamp,
        reason: EndReason,
        time: EndTime,
        effects: &mut Vec<Effect>,
    ) {
        let run = self.shared.runs.take(&key.run);
        let lost = self.era(run) > age.era;
        let found = self.find_in(run, &key.client);
        match found {
            None if !lost => {
                self.insert_bare(run, &key.client, age, stamp, reason, time);
                return;
            }
            Some(at) if !lost && self.outranks(at, age, Life::Closed(reason), stamp) => {
                let before = self.open_session(at);
                self.close(at, age, stamp, reason, time);
                if let Some((session, previous_origin)) = before {
                    effects.push(Effect::Closed { session, reason, previous_origin });
                }
            }
            None | Some(_) => {}
        }
        self.shared.runs.release(run);
    }

    /// A moving publisher is briefly open on two nodes. The higher epoch wins, whichever arrives first.
    pub(crate) fn settle(&mut self, id: SessionId, one: u32, other: u32) {
        let epoch = |at: u32| self.slots.get(at).map_or(0, |slot| slot.epoch);
        let (stays, goes) = match epoch(one).cmp(&epoch(other)) {
            Ordering::Less => (other, one),
            Ordering::Greater => (one, other),
            Ordering::Equal => return,
        };
        self.remove(goes);
        self.open.insert(id, stays);
    }

    /// Closes the sessions that a run had before its `era`-th loss.
    pub(crate) fn apply_lost(&mut self, run: &Run, era: u16, stamp: Stamp, time: EndTime, effects: &mut Vec<Effect>) {
        let run = self.shared.runs.take(run);
        let Some(state) = self.shared.runs.data(run) else { return };
        let old_era = state.era;
        let old = state.stamp;
        let rank = |era: u16, stamp: Stamp| (era, stamp.term, self.origins.name(stamp.origin), stamp.seq);
        let newer = rank(era, stamp) > rank(old_era, old);
        if !newer || era == 0 {
            self.shared.runs.release(run);
            return;
        }
        if old_era > 0 {
            self.shared.runs.release(run);
            self.origins.unindex(old.origin, old.seq);
        }
        if let Some(state) = self.shared.runs.data_mut(run) {
            state.era = era;
            state.stamp = stamp;
            state.at_ms = time.unix_ms;
            state.lost_ms = time.received_ms;
        }
        self.origins.index(stamp.origin, stamp.seq, run | RUN_BIT);
        let over: Vec<u32> = self.of_run(run).collect();
        for at in over {
            let Some(slot) = self.slots.get(at) else { continue };
            let age = slot.age;
            let session = slot.session;
            let previous_origin = slot.stamp.origin;
            if age.era < era {
                // The loss covers all these sessions, so they are not replicated individually.
                self.close(at, age, Stamp::NOBODY, EndReason::NodeLost, time);
                effects.push(Effect::Closed { session, reason: EndReason::NodeLost, previous_origin });
            }
        }
    }

    /// Drops other origins' stamps on runs, and the ranges received from them. The runs keep their eras.
    pub(crate) fn drop_others(&mut self, my: u16) {
        let runs: Vec<u32> =
            self.shared.runs.iter().filter(|(_, _, run)| run.stamp.origin != my).map(|(at, _, _)| at).collect();
        for run in runs {
            if let Some(state) = self.shared.runs.data_mut(run) {
                state.stamp = Stamp::NOBODY;
            }
        }
        self.origins.drop_others(my);
    }

    /// Removes losses that are older than any message that could still arrive.
    pub(crate) fn prune_runs(&mut self, before_ms: u64) {
        let old: Vec<u32> = self
            .shared
            .runs
            .iter()
            .filter(|(_, _, state)| state.era > 0 && state.lost_ms < before_ms && state.heads.first == NONE)
            .map(|(run, _, _)| run)
            .collect();
        for run in old {
            if let Some(state) = self.shared.runs.data_mut(run) {
                let stamp = std::mem::replace(&mut state.stamp, Stamp::NOBODY);
                state.era = 0;
                self.origins.unindex(stamp.origin, stamp.seq);
            }
            self.shared.runs.release(run);
        }
    }

    /// An entry's current state, as a change to send.
    pub(crate) fn value(&self, what: u32, now_ms: u64) -> Option<Value> {
        let ago = |received_ms: u64| now_ms.saturating_sub(received_ms);
        if what & RUN_BIT != 0 {
            let run = what & !RUN_BIT;
            let state = self.shared.runs.data(run)?;
            let run = self.shared.runs.name(run)?.clone();
            return Some(Value::Lost {
                run,
                era: state.era,
                term: state.stamp.term,
                at_ms: state.at_ms,
                ago_ms: ago(state.lost_ms),
            });
        }
        let slot = self.slots.get(what)?;
        let age = slot.age;
        let term = slot.stamp.term;
        match slot.life {
            Life::Open => Some(Value::Open { age, term, known: Box::new(self.known(what)?) }),
            Life::Closed(reason) | Life::Bare(reason) => Some(Value::Closed {
                key: self.key(what)?,
                age,
                term,
                reason,
                closed_ms: slot.opened_ms.saturating_add(slot.lasted_ms),
                ago_ms: ago(u64::from(slot.closed_s).saturating_mul(1_000)),
            }),
        }
    }
}
