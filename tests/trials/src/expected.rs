//! Checks and their outcomes. Pure.
//!
//! A check passes or fails on content, and the bounds here are so generous that a busy machine changes no result. A check may also have a
//! target for speed, which only `bench/` judges. An expected failure is a known defect, which is reported, and is no pass.

use serde::{Deserialize, Serialize};
use std::{fmt, time::Duration};

/// What takes this much longer than its target has not happened. Every injected fault lasts longer still.
pub(crate) const SLACK: Duration = Duration::from_secs(5);
/// A live client drops what comes late, but below this share it does not play.
pub(crate) const LIVE_PERCENT_MIN: f64 = 50.0;

/// How a check did not hold.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Violation {
    /// It fails the run.
    Wrong(String),
    /// A missed target.
    Slow(String),
}

impl Violation {
    /// Judges a time against its target.
    pub(crate) fn of_time(took: Duration, target: Duration, message: &str) -> Option<Self> {
        Self::of(took <= target + SLACK, took <= target, message)
    }

    /// Judges the share of the media that a live client played against its target.
    pub(crate) fn of_share(percent: f64, target: f64, message: &str) -> Option<Self> {
        Self::of(percent >= LIVE_PERCENT_MIN, percent >= target, message)
    }

    pub(crate) fn of(is_right: bool, meets_target: bool, message: &str) -> Option<Self> {
        match (is_right, meets_target) {
            (false, _) => Some(Self::Wrong(message.to_owned())),
            (true, false) => Some(Self::Slow(message.to_owned())),
            (true, true) => None,
        }
    }
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (Self::Wrong(message) | Self::Slow(message)) = self;
        f.write_str(message)
    }
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Check {
    pub(crate) name: String,
    pub(crate) failure: Option<Violation>,
    pub(crate) figure: Option<String>,
}

pub(crate) fn check(name: &str, holds: bool, otherwise: &str) -> Check {
    Check { figure: None, ..measure(name, holds, otherwise) }
}

/// A check of a figure, which is also printed when it holds.
pub(crate) fn measure(name: &str, holds: bool, figure: &str) -> Check {
    with_target(name, holds, true, figure)
}

/// The same for a figure that has a target too.
pub(crate) fn with_target(name: &str, holds: bool, meets_target: bool, figure: &str) -> Check {
    judged(name, Violation::of(holds, meets_target, figure), figure)
}

/// A figure that measures only speed.
pub(crate) fn target(name: &str, is_met: bool, figure: &str) -> Check {
    with_target(name, true, is_met, figure)
}

pub(crate) fn timed(name: &str, took: Duration, target: Duration, figure: &str) -> Check {
    judged(name, Violation::of_time(took, target, figure), figure)
}

pub(crate) fn share(name: &str, percent: f64, target: f64, figure: &str) -> Check {
    judged(name, Violation::of_share(percent, target, figure), figure)
}

fn judged(name: &str, failure: Option<Violation>, figure: &str) -> Check {
    Check { name: name.to_owned(), failure, figure: Some(figure.to_owned()) }
}

/// The check that stands for a case that could not be carried out.
pub(crate) fn incomplete(name: &str, error: &anyhow::Error) -> Check {
    check(name, false, &format!("{error:#}"))
}

/// A check that fails today.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ExpectedFailure {
    check: &'static str,
    /// Part of the failure's message. Any other failure of the check fails the run.
    reason: &'static str,
    is_intermittent: bool,
}

impl ExpectedFailure {
    /// The run fails if the check passes.
    pub(crate) const fn always(check: &'static str, reason: &'static str) -> Self {
        Self { check, reason, is_intermittent: false }
    }

    /// The defect depends on timing that the test cannot control, so the check may also pass.
    pub(crate) const fn sometimes(check: &'static str, reason: &'static str) -> Self {
        Self { check, reason, is_intermittent: true }
    }
}

/// The checks of a run. The last line of its output has them as JSON, for `test_trials.py`.
#[derive(Debug, Default, PartialEq, Eq, Serialize)]
pub(crate) struct Results {
    passed: usize,
    pub(crate) failed: Vec<String>,
    pub(crate) expected: Vec<String>,
    slow: Vec<String>,
    /// Cases that this machine cannot run, and why.
    pub(crate) skipped: Vec<String>,
}

impl Results {
    /// Adds a check that was carried out.
    pub(crate) fn add(&mut self, check: &str, violations: &[Violation], known: &[ExpectedFailure]) {
        let known: Vec<_> = known.iter().filter(|known| known.check == check).collect();
        let required: Vec<_> = known.iter().filter(|known| !known.is_intermittent).map(|known| known.reason).collect();
        let has_reason = |violation: &Violation, reason: &str| violation.to_string().contains(reason);
        let is_expected = |violation: &Violation| known.iter().any(|known| has_reason(violation, known.reason));
        for violation in violations {
            let line = format!("{check}: {violation}");
            match violation {
                _ if is_expected(violation) => self.expected.push(line),
                Violation::Wrong(_) => self.failed.push(line),
                Violation::Slow(_) => self.slow.push(line),
            }
        }
        // Another violation may have hidden the expected one.
        if violations.iter().all(is_expected) {
            let gone = required.iter().filter(|reason| !violations.iter().any(|it| has_reason(it, reason)));
            self.failed.extend(gone.map(|reason| format!("{check}: passes; remove its expected failure \"{reason}\"")));
        }
        let is_right = |violation: &Violation| matches!(violation, Violation::Slow(_)) && !is_expected(violation);
        self.passed += usize::from(violations.iter().all(is_right) && required.is_empty());
    }

    /// What a person should read.
    pub(crate) fn lines(&self) -> Vec<String> {
        let lists = [
            ("missed target", &self.slow),
            ("skipped", &self.skipped),
            ("expected failure", &self.expected),
            ("FAILED", &self.failed),
        ];
        lists.iter().flat_map(|(label, list)| list.iter().map(move |line| format!("{label} {line}"))).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The lines, and the number of passes.
    fn outcome(check: &str, failures: &[&str]) -> (Vec<String>, usize) {
        let mut results = Results::default();
        let failures: Vec<_> = failures.iter().map(|failure| Violation::Wrong((*failure).to_owned())).collect();
        let known = [ExpectedFailure::always("plays", "freezes"), ExpectedFailure::sometimes("starts", "gives up")];
        results.add(check, &failures, &known);
        (results.lines(), results.passed)
    }

    fn only(line: &str) -> (Vec<String>, usize) {
        (vec![line.to_owned()], 0)
    }

    #[test]
    fn a_time_or_a_share_fails_only_far_from_its_target() {
        let slow = Some(Violation::Slow(String::new()));
        let wrong = Some(Violation::Wrong(String::new()));
        let time = |ms| Violation::of_time(Duration::from_millis(ms), Duration::from_millis(700), "");
        assert_eq!([700, 701, 5_700, 5_701].map(time), [None, slow.clone(), slow.clone(), wrong.clone()]);
        let share = |percent| Violation::of_share(percent, 97.0, "");
        assert_eq!([97.0, 50.0, 49.0, f64::NAN].map(share), [None, slow, wrong.clone(), wrong]);
    }

    #[test]
    fn a_missed_target_is_listed_and_passes() {
        let mut results = Results::default();
        results.add("it", &[Violation::Slow("freezes".into())], &[]);
        assert_eq!(results, Results { passed: 1, slow: vec!["it: freezes".into()], ..Results::default() });
    }

    #[test]
    fn an_expected_failure_is_reported_and_is_no_pass() {
        assert_eq!(outcome("plays", &["it freezes"]), only("expected failure plays: it freezes"));
    }

    #[test]
    fn an_expected_failure_that_passes_fails_the_run() {
        assert_eq!(outcome("plays", &[]), only("FAILED plays: passes; remove its expected failure \"freezes\""));
    }

    #[test]
    fn an_intermittent_failure_may_pass_and_excuses_no_other_reason() {
        assert_eq!(outcome("starts", &[]), (vec![], 1));
        assert_eq!(outcome("starts", &["it gives up"]), only("expected failure starts: it gives up"));
        assert_eq!(outcome("starts", &["it freezes"]), only("FAILED starts: it freezes"));
    }

    #[test]
    fn another_reason_or_another_check_is_not_excused() {
        assert_eq!(outcome("plays", &["no audio"]), only("FAILED plays: no audio"));
        assert_eq!(outcome("plays", &["it freezes", "no audio"]).0.last().unwrap(), "FAILED plays: no audio");
        assert_eq!(outcome("records", &["it freezes"]), only("FAILED records: it freezes"));
        assert_eq!(outcome("records", &[]), (vec![], 1));
    }
}
