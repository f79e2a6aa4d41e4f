//! The health state machine of one media node. It takes witnesses' reports, and returns state changes and actions.
//! Times are Unix milliseconds, passed in.
//!
//! Only the node's prober decides. The other control-apis also feed their state machines and follow the prober, so that
//! they can take over. docs/cluster.md has the table of states.

mod evidence;
mod hooks;
mod signals;

pub use signals::{Cause, Input, Output, Witness};

use evidence::Report;
use hooks::Hooks;
use proto::{
    ServiceId,
    node::{NodeState, ProbeOutcome},
};
use std::collections::{BTreeMap, VecDeque};

/// How long a witness's report counts.
pub const REPORT_MS: u64 = 5_000;
/// A hook, heartbeat or successful report this recent prevents marking the node as down for silence.
pub const VETO_MS: u64 = 3_000;
/// After this long without a sign of life or another witness's report, our own failed probes mark the node as down.
pub const ALONE_MS: u64 = 15_000;
/// For this long after a successful probe, a failure report only triggers another probe. So a partitioned edge cannot
/// make a node suspect.
pub const FRESH_MS: u64 = 1_500;
/// Consecutive successful probes that a suspect or recovered node needs.
pub const SUCCESSES_MIN: u8 = 2;
/// Interval between requests that another control-api probe a suspect node.
pub const ASK_INTERVAL_MS: u64 = 1_000;
/// Interval between checks for orphans on a recovered node.
pub const ORPHAN_CHECK_INTERVAL_MS: u64 = 250;
/// Maximum witnesses per node. The oldest report is evicted.
pub const WITNESSES_MAX: usize = 16;
const RETIRED_MAX: usize = 4;

#[derive(Debug, Clone)]
pub struct Health {
    state: NodeState,
    is_prober: bool,
    service: Option<ServiceId>,
    retired: VecDeque<ServiceId>,
    has_heartbeat: bool,
    last_seen_ms: u64,
    pub(super) hooks: Hooks,
    /// The membership has named `service`.
    confirmed: bool,
    reports: BTreeMap<Witness, Report>,
    successes: u8,
    missing_since: Option<u64>,
    others_ms: u64,
    checked: bool,
    stale: bool,
    returned: bool,
    asked_ms: u64,
    cleared_ms: u64,
    others_are_up: bool,
}

impl Default for Health {
    fn default() -> Self {
        Self {
            state: NodeState::Joining,
            is_prober: true,
            service: None,
            retired: VecDeque::new(),
            has_heartbeat: false,
            last_seen_ms: 0,
            hooks: Hooks::default(),
            confirmed: false,
            reports: BTreeMap::new(),
            successes: 0,
            missing_since: None,
            others_ms: 0,
            checked: false,
            stale: false,
            returned: false,
            asked_ms: 0,
            cleared_ms: 0,
            others_are_up: true,
        }
    }
}

impl Health {
    pub const fn state(&self) -> NodeState {
        self.state
    }

    pub const fn service(&self) -> Option<&ServiceId> {
        self.service.as_ref()
    }

    /// The last sign of life of any kind, 0 for none.
    pub const fn last_seen_ms(&self) -> u64 {
        self.last_seen_ms
    }

    /// Whether the current instance's sessions may be ended, possibly again: it is down, our own probe failed, and it
    /// has no recent sign of life. Another control-api's verdict is not enough, as it may predate a recovery.
    pub fn is_gone(&self, now_ms: u64) -> bool {
        let missed = self.own().is_some_and(Report::is_failure);
        self.state == NodeState::Down && missed && now_ms.saturating_sub(self.last_seen_ms) >= VETO_MS
    }

    /// Whether it should be probed more often than a healthy node.
    pub const fn needs_fast_probes(&self) -> bool {
        match self.state {
            NodeState::Suspect => true,
            NodeState::Joining => self.has_heartbeat,
            NodeState::Up => self.missing_since.is_some(),
            NodeState::Down => self.successes > 0,
        }
    }

    /// Sets whether most other nodes are up. If not, silence is inconclusive for [`ALONE_MS`]: the host or network is
    /// more likely overloaded, and moving all streams would make that worse.
    pub const fn compare(&mut self, others_are_up: bool) {
        self.others_are_up = others_are_up;
    }

    /// The node's silence so far proves nothing, because this control-api was cut off itself.
    pub fn forget_silence(&mut self, now_ms: u64) {
        self.missing_since = self.missing_since.map(|_| now_ms);
        self.hooks.forget_silence();
    }

    /// Sets whether this process is the node's prober. A new prober starts from the previous one's state.
    pub fn set_prober(&mut self, is_prober: bool) {
        if is_prober && !self.is_prober {
            self.reports.remove(&Witness::Prober);
            self.successes = 0;
            self.missing_since = None;
        }
        self.is_prober = is_prober;
    }

    /// Handles one input. A hook or another prober's verdict triggers no transition, so their callers may ignore every
    /// output but [`Output::Probe`].
    pub fn step(&mut self, input: Input, now_ms: u64) -> Vec<Output> {
        let mut out = Vec::new();
        let settles = !matches!(input, Input::Hook(_) | Input::ProberVerdict(..));
        match input {
            Input::Heartbeat(service) => self.beat(service, now_ms, &mut out),
            Input::RelayedHeartbeat(service) => self.relayed_heartbeat(service, now_ms, &mut out),
            Input::Hook(service) => {
                if self.service.as_ref() == Some(&service) {
                    self.last_seen_ms = now_ms;
                    self.hooks.heard_ms = now_ms;
                    if self.state == NodeState::Down {
                        out.push(Output::Probe);
                    }
                }
            }
            Input::Report(Witness::Prober, service, outcome) => self.probed(service, outcome, now_ms, &mut out),
            Input::Report(by, service, outcome) => self.report(by, &service, outcome, now_ms, &mut out),
            Input::Checked(passed) => self.checked = passed,
            Input::Stale(left) => self.stale = left,
            Input::ProberVerdict(state, service) => self.follow_prober(state, service),
            Input::Disconnected => self.forget_silence(now_ms),
            Input::Tick => {}
        }
        if settles && self.is_prober {
            self.settle(now_ms, &mut out);
        }
        out
    }

    fn beat(&mut self, service: ServiceId, now_ms: u64, out: &mut Vec<Output>) {
        if self.retired.contains(&service) {
            return;
        }
        self.has_heartbeat = true;
        self.last_seen_ms = now_ms;
        self.hooks.heard_ms = now_ms;
        if self.service.as_ref() != Some(&service) {
            self.new_instance(service, out);
        } else if matches!(self.state, NodeState::Down | NodeState::Suspect) {
            out.push(Output::Probe);
        }
    }

    /// Sets the instance only if none is known, because a relayed heartbeat may be older than our own observations.
    fn relayed_heartbeat(&mut self, service: ServiceId, now_ms: u64, out: &mut Vec<Output>) {
        match &self.service {
            None => {
                self.set_instance(service);
                self.has_heartbeat = true;
                self.last_seen_ms = now_ms;
                self.hooks.heard_ms = now_ms;
                out.push(Output::Probe);
            }
            Some(known) if *known == service => self.beat(service, now_ms, out),
            Some(_) if self.retired.contains(&service) => {}
            Some(_) => out.push(Output::Probe),
        }
    }

    fn probed(&mut self, service: ServiceId, outcome: ProbeOutcome, now_ms: u64, out: &mut Vec<Output>) {
        match outcome {
            ProbeOutcome::Answered => {
                if self.retired.contains(&service) {
                    return;
                }
                if self.service.as_ref() != Some(&service) {
                    self.new_instance(service, out);
                }
                self.successes = self.successes.saturating_add(1);
                self.missing_since = None;
            }
            ProbeOutcome::Refused | ProbeOutcome::Silent => {
                self.successes = 0;
                self.missing_since.get_or_insert(now_ms);
            }
            ProbeOutcome::OtherRun => return,
        }
        self.reports.insert(Witness::Prober, Report { outcome, at_ms: now_ms });
    }

    /// Only reports on the current instance count. Others are stale.
    fn report(&mut self, by: Witness, service: &ServiceId, outcome: ProbeOutcome, now_ms: u64, out: &mut Vec<Output>) {
        if outcome == ProbeOutcome::OtherRun {
            out.push(Output::Probe);
            return;
        }
        if self.service.as_ref() != Some(service) {
            return;
        }
        match outcome {
            ProbeOutcome::Answered => self.last_seen_ms = now_ms,
            ProbeOutcome::Refused | ProbeOutcome::Silent | ProbeOutcome::OtherRun => out.push(Output::Probe),
        }
        self.others_ms = now_ms;
        if self.reports.len() >= WITNESSES_MAX && !self.reports.contains_key(&by) {
            let of_others = self.reports.iter().filter(|(who, _)| **who != Witness::Prober);
            if let Some(oldest) = of_others.min_by_key(|(_, report)| report.at_ms).map(|(who, _)| who.clone()) {
                self.reports.remove(&oldest);
            }
        }
        self.reports.insert(by, Report { outcome, at_ms: now_ms });
    }

    fn follow_prober(&mut self, state: NodeState, service: Option<ServiceId>) {
        if self.is_prober || service.as_ref().is_some_and(|service| self.retired.contains(service)) {
            return;
        }
        if let Some(service) = service {
            if self.service.as_ref() != Some(&service) {
                // An instance that the membership has never named may be the newer one, so it is not recorded as over.
                if !self.confirmed {
                    self.service = None;
                }
                self.set_instance(service);
            }
            self.confirmed = true;
        }
        if state != self.state {
            self.returned = state == NodeState::Joining && self.state == NodeState::Down;
            self.stale = self.returned;
            self.state = state;
        }
        if matches!(state, NodeState::Up | NodeState::Suspect) {
            self.has_heartbeat = true;
            self.checked = true;
        }
    }

    fn set_instance(&mut self, service: ServiceId) {
        if let Some(before) = self.service.replace(service) {
            if self.retired.len() >= RETIRED_MAX {
                self.retired.pop_front();
            }
            self.retired.push_back(before);
        }
        self.reports.clear();
        self.successes = 0;
        self.missing_since = None;
        self.checked = false;
        self.stale = false;
        self.returned = false;
        self.confirmed = false;
    }

    /// Handles the first instance, or a new one after a restart. It has no leftover clients.
    fn new_instance(&mut self, service: ServiceId, out: &mut Vec<Output>) {
        self.set_instance(service.clone());
        out.push(Output::NewInstance(service));
        out.push(Output::Probe);
        if self.is_prober && self.state != NodeState::Joining {
            self.change(NodeState::Joining, Cause::Restarted, out);
        } else if self.state == NodeState::Down {
            // Another prober's verdict was about the previous instance.
            self.state = NodeState::Joining;
        }
    }

    fn change(&mut self, to: NodeState, cause: Cause, out: &mut Vec<Output>) {
        out.push(Output::Changed { from: self.state, to, cause });
        self.state = to;
    }

    fn settle(&mut self, now_ms: u64, out: &mut Vec<Output>) {
        self.reports.retain(|_, report| now_ms.saturating_sub(report.at_ms) < REPORT_MS);
        match self.state {
            NodeState::Joining => {
                if let Some(cause) = self.down_cause(now_ms) {
                    self.change(NodeState::Down, cause, out);
                } else {
                    self.join(now_ms, out);
                }
            }
            NodeState::Up | NodeState::Suspect => {
                if let Some(cause) = self.down_cause(now_ms) {
                    self.change(NodeState::Down, cause, out);
                } else if self.missed(now_ms) {
                    if self.state == NodeState::Up {
                        self.change(NodeState::Suspect, Cause::Missed, out);
                        out.push(Output::Probe);
                    }
                    self.ask(now_ms, out);
                } else if self.hooks.are_missing(now_ms) {
                    self.has_heartbeat = false;
                    self.change(NodeState::Down, Cause::NoHooks, out);
                } else if self.state == NodeState::Suspect && self.successes >= SUCCESSES_MIN {
                    self.change(NodeState::Up, Cause::Answers, out);
                }
            }
            NodeState::Down => {
                if self.successes > 0 && (self.has_heartbeat || !self.hooks.are_missing(now_ms)) {
                    self.successes = 0;
                    self.returned = true;
                    self.stale = true;
                    self.change(NodeState::Joining, Cause::Back, out);
                    self.clear(now_ms, out);
                }
            }
        }
    }

    fn join(&mut self, now_ms: u64, out: &mut Vec<Output>) {
        let needed = if self.returned { SUCCESSES_MIN } else { 1 };
        if self.missing_since.is_some() {
            if self.service.is_some() {
                self.ask(now_ms, out);
            }
        } else if self.successes >= needed && self.stale {
            self.clear(now_ms, out);
        } else if self.successes >= needed && self.has_heartbeat && self.checked {
            self.change(NodeState::Up, Cause::Answers, out);
        }
    }

    fn ask(&mut self, now_ms: u64, out: &mut Vec<Output>) {
        if now_ms.saturating_sub(self.asked_ms) >= ASK_INTERVAL_MS {
            self.asked_ms = now_ms;
            out.push(Output::AskAnother);
        }
    }

    fn clear(&mut self, now_ms: u64, out: &mut Vec<Output>) {
        if now_ms.saturating_sub(self.cleared_ms) >= ORPHAN_CHECK_INTERVAL_MS {
            self.cleared_ms = now_ms;
            out.push(Output::EndOrphans);
        }
    }
}

#[cfg(test)]
#[path = "health_tests.rs"]
mod tests;
