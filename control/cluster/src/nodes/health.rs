//! The health state machine of one media node. It takes witnesses' reports, and returns state changes and actions.
//! Times are Unix milliseconds, passed in.
//!
//! Only the node's prober decides. The other control-apis also feed their state machines and follow the prober, so that
//! they can take over. docs/cluster.md has the table of states.

mod hooks;
mod signals;

pub use signals::{Cause, Input, Output, Witness};

use hooks::Hooks;
use proto::{
    ServiceId,
    node::{NodeState, ProbeOutcome},
};
use std::collections::{BTreeMap, VecDeque};

pub const REPORT_MS: u64 = 5_000;
/// A hook, heartbeat or successful report this recent prevents marking the node as down for silence.
pub const VETO_MS: u64 = 3_000;
/// After this long without any report, only the probes decide.
pub const ALONE_MS: u64 = 15_000;
/// For this long after a successful probe, a failure report only triggers another probe. So a partitioned edge cannot
/// make a node suspect.
pub const FRESH_MS: u64 = 1_500;
/// Consecutive successful probes that a suspect or recovered node needs.
pub const GOOD: u8 = 2;
/// Interval between requests that another control-api probe a suspect node.
pub const ASK_MS: u64 = 1_000;
/// Interval between checks for orphans on a recovered node.
pub const CLEAR_MS: u64 = 250;
/// Maximum witnesses per node. The oldest report is evicted.
pub const WITNESSES_MAX: usize = 16;
const OVER_MAX: usize = 4;

#[derive(Debug, Clone)]
pub struct Health {
    state: NodeState,
    judges: bool,
    service: Option<ServiceId>,
    over: VecDeque<ServiceId>,
    beaten: bool,
    sign_ms: u64,
    pub(super) hooks: Hooks,
    /// The membership has named `service`.
    confirmed: bool,
    reports: BTreeMap<Witness, (ProbeOutcome, u64)>,
    good: u8,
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
            judges: true,
            service: None,
            over: VecDeque::new(),
            beaten: false,
            sign_ms: 0,
            hooks: Hooks::default(),
            confirmed: false,
            reports: BTreeMap::new(),
            good: 0,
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
    pub const fn sign_ms(&self) -> u64 {
        self.sign_ms
    }

    /// Whether the current instance's sessions may be ended, possibly again: it is down, our own probe failed, and it
    /// has no recent sign of life. Another control-api's verdict is not enough, as it may predate a recovery.
    pub fn is_gone(&self, now_ms: u64) -> bool {
        let missed = matches!(self.own(), Some((ProbeOutcome::Refused | ProbeOutcome::Silent, _)));
        self.state == NodeState::Down && missed && now_ms.saturating_sub(self.sign_ms) >= VETO_MS
    }

    /// Whether it should be probed more often than a healthy node.
    pub const fn is_uneasy(&self) -> bool {
        match self.state {
            NodeState::Suspect => true,
            NodeState::Joining => self.beaten,
            NodeState::Up => self.missing_since.is_some(),
            NodeState::Down => self.good > 0,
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
        self.hooks.compare(false, now_ms);
    }

    /// Sets whether this process is the node's prober. A new prober starts from the previous one's state.
    pub fn judge(&mut self, judges: bool) {
        if judges && !self.judges {
            self.reports.remove(&Witness::Prober);
            (self.good, self.missing_since) = (0, None);
        }
        self.judges = judges;
    }

    /// Handles one input. A hook or another prober's verdict triggers no transition, so their callers may ignore every
    /// output but [`Output::Probe`].
    pub fn step(&mut self, input: Input, now_ms: u64) -> Vec<Output> {
        let mut out = Vec::new();
        let settles = !matches!(input, Input::Hook(_) | Input::JudgedElsewhere(..));
        match input {
            Input::Heartbeat(service) => self.beat(service, now_ms, &mut out),
            Input::RelayedHeartbeat(service) => self.relayed_heartbeat(service, now_ms, &mut out),
            Input::Hook(service) => {
                if self.service.as_ref() == Some(&service) {
                    (self.sign_ms, self.hooks.heard_ms) = (now_ms, now_ms);
                    if self.state == NodeState::Down {
                        out.push(Output::Probe);
                    }
                }
            }
            Input::Report(Witness::Prober, service, met) => self.probed(service, met, now_ms, &mut out),
            Input::Report(by, service, met) => self.witnessed(by, &service, met, now_ms, &mut out),
            Input::Checked(good) => self.checked = good,
            Input::Stale(left) => self.stale = left,
            Input::JudgedElsewhere(state, service) => self.judged_elsewhere(state, service),
            Input::Disconnected => self.forget_silence(now_ms),
            Input::Tick => {}
        }
        if settles && self.judges {
            self.settle(now_ms, &mut out);
        }
        out
    }

    fn beat(&mut self, service: ServiceId, now_ms: u64, out: &mut Vec<Output>) {
        if self.over.contains(&service) {
            return;
        }
        (self.beaten, self.sign_ms, self.hooks.heard_ms) = (true, now_ms, now_ms);
        if self.service.as_ref() != Some(&service) {
            self.run(service, out);
        } else if matches!(self.state, NodeState::Down | NodeState::Suspect) {
            out.push(Output::Probe);
        }
    }

    /// Sets the instance only if none is known, because a relayed heartbeat may be older than our own observations.
    fn relayed_heartbeat(&mut self, service: ServiceId, now_ms: u64, out: &mut Vec<Output>) {
        match &self.service {
            None => {
                self.next_run(service);
                (self.beaten, self.sign_ms, self.hooks.heard_ms) = (true, now_ms, now_ms);
                out.push(Output::Probe);
            }
            Some(known) if *known == service => self.beat(service, now_ms, out),
            Some(_) if self.over.contains(&service) => {}
            Some(_) => out.push(Output::Probe),
        }
    }

    fn probed(&mut self, service: ServiceId, met: ProbeOutcome, now_ms: u64, out: &mut Vec<Output>) {
        match met {
            ProbeOutcome::Answered => {
                if self.over.contains(&service) {
                    return;
                }
                if self.service.as_ref() != Some(&service) {
                    self.run(service, out);
                }
                self.good = self.good.saturating_add(1);
                self.missing_since = None;
            }
            ProbeOutcome::Refused | ProbeOutcome::Silent => {
                self.good = 0;
                self.missing_since.get_or_insert(now_ms);
            }
            ProbeOutcome::OtherRun => return,
        }
        self.reports.insert(Witness::Prober, (met, now_ms));
    }

    /// Only reports on the current instance count. Others are stale.
    fn witnessed(&mut self, by: Witness, service: &ServiceId, met: ProbeOutcome, now_ms: u64, out: &mut Vec<Output>) {
        if met == ProbeOutcome::OtherRun {
            out.push(Output::Probe);
            return;
        }
        if self.service.as_ref() != Some(service) {
            return;
        }
        match met {
            ProbeOutcome::Answered => self.sign_ms = now_ms,
            ProbeOutcome::Refused | ProbeOutcome::Silent | ProbeOutcome::OtherRun => out.push(Output::Probe),
        }
        self.others_ms = now_ms;
        if self.reports.len() >= WITNESSES_MAX && !self.reports.contains_key(&by) {
            let of_others = self.reports.iter().filter(|(who, _)| **who != Witness::Prober);
            if let Some(oldest) = of_others.min_by_key(|(_, (_, at))| *at).map(|(who, _)| who.clone()) {
                self.reports.remove(&oldest);
            }
        }
        self.reports.insert(by, (met, now_ms));
    }

    fn judged_elsewhere(&mut self, state: NodeState, service: Option<ServiceId>) {
        if self.judges || service.as_ref().is_some_and(|service| self.over.contains(service)) {
            return;
        }
        if let Some(service) = service {
            if self.service.as_ref() != Some(&service) {
                // An instance that the membership has never named may be the newer one, so it is not recorded as over.
                self.service.take_if(|_| !self.confirmed);
                self.next_run(service);
            }
            self.confirmed = true;
        }
        if state != self.state {
            self.returned = state == NodeState::Joining && self.state == NodeState::Down;
            self.stale = self.returned;
            self.state = state;
        }
        if matches!(state, NodeState::Up | NodeState::Suspect) {
            (self.beaten, self.checked) = (true, true);
        }
    }

    fn next_run(&mut self, service: ServiceId) {
        if let Some(before) = self.service.replace(service) {
            if self.over.len() >= OVER_MAX {
                self.over.pop_front();
            }
            self.over.push_back(before);
        }
        self.reports.clear();
        (self.good, self.missing_since) = (0, None);
        (self.checked, self.stale, self.returned, self.confirmed) = (false, false, false, false);
    }

    /// Handles the first instance, or a new one after a restart. It has no leftover clients.
    fn run(&mut self, service: ServiceId, out: &mut Vec<Output>) {
        self.next_run(service.clone());
        out.push(Output::NewRun(service));
        out.push(Output::Probe);
        if self.judges && self.state != NodeState::Joining {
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
        self.reports.retain(|_, (_, at)| now_ms.saturating_sub(*at) < REPORT_MS);
        match self.state {
            NodeState::Joining => {
                if let Some(cause) = self.doomed(now_ms) {
                    self.change(NodeState::Down, cause, out);
                } else {
                    self.join(now_ms, out);
                }
            }
            NodeState::Up | NodeState::Suspect => {
                if let Some(cause) = self.doomed(now_ms) {
                    self.change(NodeState::Down, cause, out);
                } else if self.missed(now_ms) {
                    if self.state == NodeState::Up {
                        self.change(NodeState::Suspect, Cause::Missed, out);
                        out.push(Output::Probe);
                    }
                    self.ask(now_ms, out);
                } else if self.hooks.are_missing(now_ms) {
                    self.beaten = false;
                    self.change(NodeState::Down, Cause::NoHooks, out);
                } else if self.state == NodeState::Suspect && self.good >= GOOD {
                    self.change(NodeState::Up, Cause::Answers, out);
                }
            }
            NodeState::Down => {
                if self.good > 0 && (self.beaten || !self.hooks.are_missing(now_ms)) {
                    (self.good, self.returned, self.stale) = (0, true, true);
                    self.change(NodeState::Joining, Cause::Back, out);
                    self.clear(now_ms, out);
                }
            }
        }
    }

    fn join(&mut self, now_ms: u64, out: &mut Vec<Output>) {
        let needed = if self.returned { GOOD } else { 1 };
        if self.missing_since.is_some() {
            if self.service.is_some() {
                self.ask(now_ms, out);
            }
        } else if self.good >= needed && self.stale {
            self.clear(now_ms, out);
        } else if self.good >= needed && self.beaten && self.checked {
            self.change(NodeState::Up, Cause::Answers, out);
        }
    }

    fn ask(&mut self, now_ms: u64, out: &mut Vec<Output>) {
        if now_ms.saturating_sub(self.asked_ms) >= ASK_MS {
            self.asked_ms = now_ms;
            out.push(Output::AskAnother);
        }
    }

    fn clear(&mut self, now_ms: u64, out: &mut Vec<Output>) {
        if now_ms.saturating_sub(self.cleared_ms) >= CLEAR_MS {
            self.cleared_ms = now_ms;
            out.push(Output::EndOrphans);
        }
    }

    fn own(&self) -> Option<(ProbeOutcome, u64)> {
        self.reports.get(&Witness::Prober).copied()
    }

    fn others(&self) -> impl Iterator<Item = ProbeOutcome> {
        self.reports.iter().filter(|(who, _)| **who != Witness::Prober).map(|(_, (met, _))| *met)
    }

    /// Whether a witness cannot reach the node, and no recent probe contradicts that.
    fn missed(&self, now_ms: u64) -> bool {
        let known_well = match self.own() {
            Some((ProbeOutcome::Refused | ProbeOutcome::Silent, _)) => return true,
            Some((ProbeOutcome::Answered | ProbeOutcome::OtherRun, at)) => now_ms.saturating_sub(at) < FRESH_MS,
            None => false,
        };
        !known_well && self.others().any(|met| matches!(met, ProbeOutcome::Refused | ProbeOutcome::Silent))
    }

    /// Why the node is down, if it is. This requires a failed probe of our own, and a second report if another witness
    /// is active.
    fn doomed(&self, now_ms: u64) -> Option<Cause> {
        self.service.as_ref()?;
        let own = match self.own()? {
            (met @ (ProbeOutcome::Refused | ProbeOutcome::Silent), _) => met,
            (ProbeOutcome::Answered | ProbeOutcome::OtherRun, _) => return None,
        };
        if own == ProbeOutcome::Refused && self.others().any(|met| met == ProbeOutcome::Refused) {
            return Some(Cause::TwoRefused);
        }
        let since = |at: u64| now_ms.saturating_sub(at);
        if since(self.sign_ms) < VETO_MS {
            return None;
        }
        let long = self.missing_since.is_some_and(|at| since(at) >= ALONE_MS);
        if (self.others_are_up || long)
            && self.others().any(|met| matches!(met, ProbeOutcome::Refused | ProbeOutcome::Silent))
        {
            return Some(Cause::TwoMissed);
        }
        (long && since(self.sign_ms) >= ALONE_MS && since(self.others_ms) >= ALONE_MS).then_some(Cause::Silence)
    }
}

#[cfg(test)]
#[path = "health_tests.rs"]
mod tests;
