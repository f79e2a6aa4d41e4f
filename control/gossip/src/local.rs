//! Local changes, from hooks, kicks and reconciliation with media nodes.

use crate::{
    core::{ChangeSource, Core, Now},
    key::{Key, Run},
    merge::Effect,
    origin::NO_ORIGIN,
    slot::{Age, Life, Slot},
    table::EndTime,
};
use proto::{
    EdgeId, NodeId, ServiceId, SessionId,
    session::{EndReason, Known, Role},
};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Opened {
    /// It is new, or was closed and is open again for the same connection.
    Open,
    /// It was open for the same connection already.
    Again,
    /// It belongs to another connection: a replayed ticket. Nothing was changed.
    OtherClient,
}

const fn end_time(now: Now) -> EndTime {
    EndTime { unix_ms: now.unix_ms, received_ms: now.mono_ms }
}

impl Core {
    /// Opens a session, and closes any other session on the same connection.
    pub fn open(&mut self, now: Now, known: &Known) -> Opened {
        let key = Key::of(&known.session);
        let id = known.session.id;
        if let Some(at) = self.table.find_session(id)
            && let Some(other) = self.table.key(at).filter(|other| *other != key)
        {
            let slot = self.table.slots.get(at);
            let over = slot.is_some_and(|slot| slot.life != Life::Open);
            // An edge-only session that has ended may resume at another edge, and a publisher may move to another node.
            let taken_up = over && matches!((&other.run, &key.run), (Run::Edge(_), Run::Edge(_)));
            // The claim decides who publishes, so a higher epoch also counts after the previous connection has ended.
            let moves =
                known.session.role == Role::Publish && slot.is_some_and(|slot| slot.epoch < known.session.epoch);
            if !taken_up && !moves {
                return Opened::OtherClient;
            }
        }
        let run = self.table.shared.runs.take(&key.run);
        let era = self.table.era(run);
        let Some(at) = self.table.find_in(run, &key.client) else {
            let stamp = self.next(now, 0);
            // The slot takes over the reference to the run.
            self.table.insert(known, run, Age { era, turn: 0 }, stamp);
            self.emit(vec![Effect::Opened(id)], ChangeSource::Local);
            return Opened::Open;
        };
        self.table.shared.runs.release(run);
        let Some(slot) = self.table.slots.get(at) else { return Opened::Again };
        let age = slot.age;
        let before = slot.session;
        let unsure = slot.stamp.origin == NO_ORIGIN;
        // Peers may learn of the run's loss before we do.
        let era = era.max(age.era);
        let is_open = slot.life == Life::Open && age.era == era;
        if is_open && before == id {
            if unsure {
                let stamp = self.next(now, 0);
                self.table.stamp(at, stamp);
            }
            return Opened::Again;
        }
        let turn = if age.era < era { 0 } else { age.turn.saturating_add(1) };
        let stamp = self.next(now, 0);
        let mut effects = Vec::new();
        self.table.apply_open(known, Age { era, turn }, stamp, &mut effects);
        self.emit(effects, ChangeSource::Local);
        Opened::Open
    }

    /// Closes a session and returns it. `None` if it is not open.
    pub fn close(&mut self, now: Now, id: SessionId, reason: EndReason) -> Option<Known> {
        let at = self.table.find_session(id)?;
        self.close_at(now, at, reason)
    }

    /// Closes a connection and returns its session. An unknown connection gets a tombstone, because its open may still arrive from a peer.
    pub fn close_client(&mut self, now: Now, key: &Key, reason: EndReason) -> Option<Known> {
        if let Some(at) = self.table.find(&key.run, &key.client) {
            return self.close_at(now, at, reason);
        }
        let era = self.table.shared.runs.find(&key.run).map_or(0, |run| self.table.era(run));
        let stamp = self.next(now, 0);
        self.table.apply_close(key, Age { era, turn: 0 }, stamp, reason, end_time(now), &mut Vec::new());
        None
    }

    fn close_at(&mut self, now: Now, at: u32, reason: EndReason) -> Option<Known> {
        let slot = self.table.slots.get(at).filter(|slot| slot.life == Life::Open)?;
        let age = slot.age;
        let id = slot.session;
        let stamp = self.next(now, 0);
        self.table.close(at, age, stamp, reason, end_time(now));
        self.emit(vec![Effect::Closed { session: id, reason, previous_origin: self.my }], ChangeSource::Local);
        self.table.known(at)
    }

    /// The media node has confirmed this session. Adopts it if a long partition has left it without an origin.
    pub fn confirm(&mut self, now: Now, id: SessionId) {
        let Some(at) = self.table.find_session(id) else { return };
        let unsure = |slot: &Slot| slot.life == Life::Open && slot.stamp.origin == NO_ORIGIN;
        if self.table.slots.get(at).is_some_and(unsure) {
            let stamp = self.next(now, 0);
            self.table.stamp(at, stamp);
        }
    }

    /// Closes all sessions of a lost run with a single change. Returns how many were known here.
    ///
    /// If the run was only unreachable and returns, the sessions that start afterwards are unaffected.
    pub fn lost(&mut self, now: Now, run: &Run) -> usize {
        let found = self.table.shared.runs.find(run);
        let known = found.map_or(0, |run| self.table.era(run));
        let count = found.and_then(|run| self.table.shared.runs.data(run)).map_or(0, |run| run.heads.open);
        if known > 0 && count == 0 {
            // The loss is already recorded, and no session has started since.
            return 0;
        }
        let open = found.into_iter().flat_map(|run| self.table.of_run(run));
        let eras = open.filter_map(|at| self.table.slots.get(at)).map(|slot| slot.age.era);
        let era = eras.fold(known, u16::max).saturating_add(1);
        let stamp = self.next(now, 0);
        let mut effects = Vec::new();
        self.table.apply_lost(run, era, stamp, end_time(now), &mut effects);
        let count = effects.len();
        self.emit(effects, ChangeSource::Local);
        count
    }

    pub fn edges(&self) -> Vec<EdgeId> {
        let open = self.table.shared.runs.iter().filter(|(_, _, state)| state.heads.open > 0);
        let edge = |run: &Run| match run {
            Run::Edge(edge) => Some(edge.clone()),
            Run::Node { .. } => None,
        };
        open.filter_map(|(_, run, _)| edge(run)).collect()
    }

    /// Closes the sessions of all of a node's instances but `service`. Returns how many were known here.
    pub fn lost_other_instances(&mut self, now: Now, node: &NodeId, service: Option<&ServiceId>) -> usize {
        let over: Vec<Run> = self
            .table
            .shared
            .runs
            .iter()
            .filter(|(_, run, state)| match run {
                Run::Node { node: of, service: run } => of == node && Some(run) != service && state.heads.open > 0,
                Run::Edge(_) => false,
            })
            .map(|(_, run, _)| run.clone())
            .collect();
        over.iter().map(|run| self.lost(now, run)).sum()
    }
}
