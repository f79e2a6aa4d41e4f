//! Invariants of failover, reconnects and backup encoders.

use super::sends;
use crate::{
    net::Proc,
    pg::encoders::Succession,
    world::{EPOCH_MS, World},
};
use media::source::Instance;
use proto::{SessionId, StreamId, session::EndReason};

/// The silence timeout, the hold-off between two reports, and one standby request.
const TAKEOVER_TIMEOUT_MS: u64 = 5_000;
/// A fault can leave a session behind that blocks the stream's name until the node times it out.
const RECOVERY_MS: u64 = crate::srs::SILENT_MS + 10_000;

/// No stream leaves a healthy node, however overloaded its edge is.
pub(crate) fn leaves(w: &mut World, stream: &StreamId, instance: &Instance) {
    let Some(n) = w.node_index(&instance.node) else { return };
    if !w.disturbed.contains(&n) && !w.cut_ms.contains_key(&Proc::N(n)) {
        w.fail(format!("{stream} leaves {}, which is healthy", instance.node));
    }
}

/// An encoder that follows a lost one within the window resumes its broadcast. One that follows a kick does not.
pub(super) fn continuity(w: &mut World, Succession { previous, began_ms, resumed }: &Succession) {
    let Some(reason) = previous.reason else { return };
    let lost = matches!(reason, EndReason::ConnectionLost | EndReason::NodeLost | EndReason::Reconciled);
    let in_time = *began_ms >= previous.began_ms && (EPOCH_MS + w.now).max(*began_ms) < previous.window_end();
    if *resumed {
        w.seen("broadcast resumed");
    }
    if (lost && in_time && !resumed) || (reason.is_final() && *resumed) {
        let what = if *resumed { "resumed its broadcast" } else { "started a new broadcast" };
        w.fail(format!("{} {what} after {}", previous.stream, reason.as_str()));
    }
}

/// In a healthy cluster, a stream with a ready standby is not without media for long.
#[derive(Default)]
pub(crate) struct DeadAir {
    holder: Option<SessionId>,
    since: Option<u64>,
}

impl DeadAir {
    pub(crate) fn observe(&mut self, w: &mut World, stream: &StreamId, ready: bool) {
        let held = w.pg.held(stream);
        let holder = held.as_ref().map(|held| held.session);
        let changed = std::mem::replace(&mut self.holder, holder) != holder;
        let healthy = w.active_faults == 0 && w.fault_ended_ms.is_none_or(|at| w.now - at > RECOVERY_MS);
        if changed || !ready || !healthy || held.is_some_and(|held| sends(w, &held.from)) {
            self.since = None;
        } else if w.now - *self.since.get_or_insert(w.now) > TAKEOVER_TIMEOUT_MS {
            w.fail(format!("{stream} has no media, and its ready standby does not take over"));
        }
    }
}

/// At the end, every connected encoder is live or on standby, every pull follows its stream, every live stream has one packager,
/// and no broadcast waits past its window.
pub(super) fn unsettled(w: &World) -> Vec<String> {
    let mut problems = Vec::new();
    for (e, edge) in w.edges.iter().enumerate() {
        for (session, ingest) in &edge.ingests {
            let holder = w.pg.held(&ingest.stream).map(|held| held.session);
            let standby = w.pg.standbys.get(&ingest.stream).map(|standby| standby.request.session);
            if holder != Some(*session) && (standby != Some(*session) || holder.is_none()) {
                problems.push(format!(
                    "session {session} of {} is neither live nor the standby of a live one",
                    ingest.stream
                ));
            }
        }
        for held in w.pg.live() {
            if edge.pulls.get(&held.stream).is_none_or(|input| *input.service() != held.from.service) {
                problems.push(format!("edge {e} does not pull {} from {}", held.stream, held.from.node));
            }
        }
    }
    for held in w.pg.live() {
        let packagers: Vec<_> =
            (0..w.edges.len()).filter(|e| w.edges[*e].packaged.contains_key(&held.stream)).collect();
        let ingest = w.edges.iter().position(|edge| edge.ingests.contains_key(&held.session));
        if packagers.len() != 1 || ingest.is_some_and(|e| packagers != [e]) {
            problems.push(format!("{} is packaged by {packagers:?}, with its publisher at {ingest:?}", held.stream));
        }
    }
    let overdue = w.pg.parts.values().filter(|part| part.interrupted && part.window_end() + 2_000 < EPOCH_MS + w.now);
    problems.extend(overdue.map(|part| format!("the broadcast of {} waits past its window", part.stream)));
    problems
}
