//! Weighs the witnesses' reports about a node, to tell whether it is suspect or down. Nothing here changes its state.

use super::{ALONE_MS, Cause, FRESH_MS, Health, VETO_MS, Witness};
use proto::node::ProbeOutcome;

/// The latest result of one witness.
#[derive(Debug, Clone, Copy)]
pub(super) struct Report {
    pub(super) outcome: ProbeOutcome,
    pub(super) at_ms: u64,
}

impl Report {
    pub(super) const fn is_failure(self) -> bool {
        matches!(self.outcome, ProbeOutcome::Refused | ProbeOutcome::Silent)
    }
}

impl Health {
    pub(super) fn own(&self) -> Option<Report> {
        self.reports.get(&Witness::Prober).copied()
    }

    fn others(&self) -> impl Iterator<Item = Report> {
        self.reports.iter().filter(|(who, _)| **who != Witness::Prober).map(|(_, report)| *report)
    }

    /// Whether a witness cannot reach the node, and no recent probe contradicts that.
    pub(super) fn missed(&self, now_ms: u64) -> bool {
        let recently_responded = match self.own() {
            Some(own) if own.is_failure() => return true,
            Some(own) => now_ms.saturating_sub(own.at_ms) < FRESH_MS,
            None => false,
        };
        !recently_responded && self.others().any(Report::is_failure)
    }

    /// Why the node is down, if it is. This requires a failed probe of our own, and a second report if another witness
    /// is active.
    pub(super) fn down_cause(&self, now_ms: u64) -> Option<Cause> {
        self.service.as_ref()?;
        let own = self.own()?;
        if !own.is_failure() {
            return None;
        }
        if own.outcome == ProbeOutcome::Refused && self.others().any(|other| other.outcome == ProbeOutcome::Refused) {
            return Some(Cause::TwoRefused);
        }
        let since = |at: u64| now_ms.saturating_sub(at);
        if since(self.last_seen_ms) < VETO_MS {
            return None;
        }
        let long = self.missing_since.is_some_and(|at| since(at) >= ALONE_MS);
        if (self.others_are_up || long) && self.others().any(Report::is_failure) {
            return Some(Cause::TwoMissed);
        }
        (long && since(self.last_seen_ms) >= ALONE_MS && since(self.others_ms) >= ALONE_MS).then_some(Cause::Silence)
    }
}
