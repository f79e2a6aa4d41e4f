//! The model of broadcasts, reconnect windows and standby leases.

use super::{OWNER, Pg};
use cluster::claims::{
    reconnect::{PublisherStatus, Waits, waits},
    records::{ClosedWindow, Target},
    rules::ClaimState,
    standby::{Encoders, StandbyLease},
};
use proto::{
    BroadcastId, SessionId, StreamId, UserId,
    internal::{STANDBY_LEASE, SilenceReport, StandbyRequest, StandbyState},
    session::{EndReason, Protocol},
};

pub(crate) const WINDOW_MS: u32 = 20_000;

/// One publisher's part of a broadcast.
#[derive(Debug, Clone)]
pub(crate) struct Part {
    pub(crate) stream: StreamId,
    pub(crate) session: SessionId,
    pub(crate) began_ms: u64,
    pub(crate) ended_ms: Option<u64>,
    pub(crate) reason: Option<EndReason>,
    pub(crate) interrupted: bool,
    ended_epoch: u64,
}

/// A publisher went live through an edge after an earlier one.
#[derive(Debug)]
pub(crate) struct Succession {
    pub(crate) previous: Part,
    pub(crate) began_ms: u64,
    pub(crate) resumed: bool,
}

/// What edges have reported about a session.
#[derive(Debug, Default)]
pub(crate) struct Report {
    pub(super) backup: bool,
    ending_epoch: Option<u64>,
}

#[derive(Debug)]
pub(crate) struct Standby {
    pub(crate) request: StandbyRequest,
    silent_since: Option<u64>,
    lease_until: u64,
}

impl Part {
    pub(crate) fn window_end(&self) -> u64 {
        self.ended_ms.unwrap_or_default() + u64::from(WINDOW_MS)
    }

    fn close(&mut self) -> Option<ClosedWindow> {
        self.interrupted = false;
        let stream = self.stream.clone();
        let epoch = self.ended_epoch;
        Some(ClosedWindow { stream, epoch, owner: OWNER, reason: self.reason?, reconnect_ms: 0 })
    }
}

fn selects(target: Target<'_>, stream: &StreamId, session: SessionId) -> bool {
    match target {
        Target::Stream(id) => id == stream,
        Target::Session(id) => id == session,
        Target::Credential(..) => unreachable!("revocation is not simulated"),
    }
}

impl Pg {
    fn latest_part(&mut self, stream: &StreamId) -> Option<&mut Part> {
        self.parts.get_mut(self.latest.get(stream)?)
    }

    fn has_ready_standby(&self, stream: &StreamId, now: u64) -> bool {
        self.standbys.get(stream).is_some_and(|standby| standby.silent_since.is_none() && standby.lease_until > now)
    }

    /// Starts or resumes a broadcast.
    pub(super) fn begin(&mut self, id: Option<BroadcastId>, stream: &StreamId, session: SessionId, began_ms: u64) {
        let Some(id) = id.filter(|id| !self.parts.contains_key(id)) else { return };
        self.remove_standby(Target::Session(session));
        let through_edge = self.rows.get(stream).is_some_and(|row| row.edge.is_some());
        if let Some(previous) = self.latest_part(stream) {
            let in_time = (previous.began_ms..=previous.window_end()).contains(&began_ms);
            let resumed = std::mem::take(&mut previous.interrupted) && in_time;
            let succession = Succession { previous: previous.clone(), began_ms, resumed };
            self.successions.extend(through_edge.then_some(succession));
        }
        self.latest.insert(stream.clone(), id);
        let stream = stream.clone();
        self.parts.insert(
            id,
            Part { stream, session, began_ms, ended_ms: None, reason: None, interrupted: false, ended_epoch: 0 },
        );
    }

    /// Ends the live publisher's part, and returns how long the outputs wait.
    pub(super) fn finish(&mut self, stream: &StreamId, epoch: u64, reason: EndReason, at_ms: u64) -> u32 {
        let has_successor = self.has_ready_standby(stream, at_ms);
        let Some(row) = self.rows.get_mut(stream) else { return 0 };
        let Some(part) = row.broadcast.take().and_then(|id| self.parts.get_mut(&id)) else { return 0 };
        let is_guess = matches!(reason, EndReason::ClientLeft | EndReason::Reconciled | EndReason::ConnectionLost);
        let guess = if reason == EndReason::ClientLeft && row.edge.is_some() { EndReason::Reconciled } else { reason };
        let reason = part.reason.filter(|_| is_guess).unwrap_or(guess);
        let waits = if self.no_window { Waits::Nothing } else { waits(reason, row.protocol(), has_successor) };
        part.ended_ms = Some(at_ms);
        part.ended_epoch = epoch;
        part.reason = Some(reason);
        part.interrupted = waits == Waits::Broadcast;
        if waits == Waits::Nothing { 0 } else { WINDOW_MS }
    }

    pub(super) fn status(&self, stream: &StreamId, now: u64) -> Option<PublisherStatus> {
        let claim = self.claims.get(stream)?;
        let session = super::session_of(claim)?;
        let report = self.reports.get(&session)?;
        let silence = self.silences.get(stream).filter(|(reported, _)| *reported == session);
        let silent_ms = silence.and_then(|(_, since)| *since).map(|since| now - since);
        Some(PublisherStatus { backup: report.backup, silent_ms, ending: report.ending_epoch == Some(claim.epoch) })
    }

    pub(crate) fn set_end_reason(&mut self, session: SessionId, reason: EndReason) -> bool {
        let Some(part) = self.parts.values_mut().rfind(|part| part.session == session) else { return false };
        let overrides = reason == EndReason::ClientLeft && (part.ended_ms.is_none() || part.interrupted);
        let changes = overrides || matches!(part.reason, None | Some(EndReason::Reconciled));
        if changes {
            part.reason = Some(reason);
        }
        changes && part.interrupted
    }

    pub(crate) fn mark_ending(&mut self, session: SessionId, due_ms: u64) -> Option<bool> {
        let held = self.live().into_iter().find(|held| held.session == session)?;
        self.reports.entry(session).or_default().ending_epoch = Some(held.epoch);
        Some(self.owe(&held.from, due_ms))
    }

    pub(crate) fn set_silence(&mut self, report: &SilenceReport, now: u64) -> Option<UserId> {
        let claim = self.claims.get(&report.stream)?;
        let holder = match claim.state {
            ClaimState::Free { last: Some((session, _)) } => Some(session),
            ClaimState::Free { last: None } | ClaimState::Reserved { .. } | ClaimState::Live { .. } => {
                super::session_of(claim)
            }
        };
        let reported = self.silences.get(&report.stream).map(|(session, _)| *session);
        [holder, reported].contains(&Some(report.session)).then(|| {
            let since = report.silent_ms.map(|ms| now - u64::from(ms));
            self.silences.insert(report.stream.clone(), (report.session, since));
            OWNER
        })
    }

    pub(crate) fn expire_windows(&mut self, now: u64) -> Vec<ClosedWindow> {
        let is_over = |part: &&Part| {
            let reserved =
                self.claims.get(&part.stream).is_some_and(|claim| matches!(claim.state, ClaimState::Reserved { .. }));
            let has_successor = reserved || self.has_ready_standby(&part.stream, now);
            let waits = part.reason.map(|reason| waits(reason, Protocol::Webrtc, has_successor));
            part.window_end() <= now || waits != Some(Waits::Broadcast)
        };
        let over = self.parts.values().filter(|part| part.interrupted).filter(is_over);
        let streams: Vec<StreamId> = over.map(|part| part.stream.clone()).collect();
        streams.iter().filter_map(|stream| self.latest_part(stream)?.close()).collect()
    }

    pub(crate) fn cancel_window(&mut self, target: Target<'_>, reason: EndReason) -> Option<ClosedWindow> {
        let part =
            self.parts.values_mut().find(|part| part.interrupted && selects(target, &part.stream, part.session))?;
        part.reason = Some(reason);
        part.close()
    }

    pub(crate) fn encoders(&self, stream: &StreamId, now: u64) -> Encoders {
        let standby = self.standbys.get(stream).map(|standby| StandbyLease {
            session: standby.request.session,
            credential: standby.request.credential.clone(),
            silent_ms: standby.silent_since.map(|since| now - since),
            expired: standby.lease_until <= now,
        });
        let claim = self.claims.get(stream).map_or(ClaimState::Free { last: None }, |claim| claim.state.clone());
        Encoders {
            owner: OWNER,
            claim,
            live: self.held(stream),
            status: self.status(stream, now).unwrap_or_default(),
            standby,
        }
    }

    pub(crate) fn lease_standby(&mut self, request: &StandbyRequest, expected: Option<SessionId>, now: u64) -> bool {
        let silent_since = match self.standbys.get(&request.stream) {
            Some(own) if own.request.session == request.session => own.silent_since.unwrap_or(now),
            Some(other) if Some(other.request.session) == expected => now,
            None if expected != Some(request.session) => now,
            Some(_) | None => return false,
        };
        let silent_since = (request.state != StandbyState::Ready).then_some(silent_since);
        let lease_until = now + STANDBY_LEASE.as_secs() * 1_000;
        self.standbys.insert(request.stream.clone(), Standby { request: request.clone(), silent_since, lease_until });
        true
    }

    pub(crate) fn remove_standby(&mut self, target: Target<'_>) -> Option<(StreamId, UserId)> {
        let found = self.standbys.iter().find(|(stream, standby)| selects(target, stream, standby.request.session));
        let stream = found?.0.clone();
        self.standbys.remove(&stream).map(|_| (stream, OWNER))
    }
}
