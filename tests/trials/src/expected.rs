//! Checks and their outcomes. Pure.
//!
//! A check passes or fails. If it was only late while other processes overloaded the machine, it is inconclusive. An expected failure is a
//! known defect, which is reported without failing the run until it is fixed. Neither counts as a pass.

use serde::{Deserialize, Serialize};
use std::fmt;

/// `EX_TEMPFAIL` of sysexits.h.
pub(crate) const EXIT_INCONCLUSIVE: u8 = 75;

/// How a check did not hold.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Violation {
    /// Wrong order, identity, access or recorded content, and anything else that no load excuses.
    Wrong(String),
    /// Lateness, or the loss of live media.
    Late(String),
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (Self::Wrong(message) | Self::Late(message)) = self;
        f.write_str(message)
    }
}

/// The state of the machine during a check, which decides what lateness means.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Machine {
    /// Lateness fails.
    #[default]
    Quiet,
    /// Lateness is inconclusive.
    Overloaded { others_percent: u64 },
    /// The run was asked for a load that fills the machine, so lateness is only printed.
    Saturated,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Check {
    pub(crate) name: String,
    pub(crate) failure: Option<Violation>,
    pub(crate) figure: Option<String>,
}

/// A check of a figure, which is also printed when it holds.
pub(crate) fn measure(name: &str, holds: bool, figure: &str) -> Check {
    Check { figure: Some(figure.to_owned()), ..check(name, holds, figure) }
}

/// The same for a figure of lateness or live loss.
pub(crate) fn timed(name: &str, holds: bool, figure: &str) -> Check {
    Check { failure: (!holds).then(|| Violation::Late(figure.to_owned())), ..measure(name, holds, figure) }
}

pub(crate) fn check(name: &str, holds: bool, otherwise: &str) -> Check {
    Check { name: name.to_owned(), failure: (!holds).then(|| Violation::Wrong(otherwise.to_owned())), figure: None }
}

/// A check of lateness or live loss that has no figure.
pub(crate) fn in_time(name: &str, holds: bool, otherwise: &str) -> Check {
    Check { figure: None, ..timed(name, holds, otherwise) }
}

/// An error that means only that something was too slow for a case to go on.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(crate) struct TooSlow(String);

pub(crate) fn too_slow(message: impl Into<String>) -> TooSlow {
    TooSlow(message.into())
}

/// The check that stands for a case that could not be carried out.
pub(crate) fn incomplete(name: &str, error: &anyhow::Error) -> Check {
    let message = format!("{error:#}");
    let violation = if error.is::<TooSlow>() { Violation::Late(message) } else { Violation::Wrong(message) };
    Check { name: name.to_owned(), failure: Some(violation), figure: None }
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

/// The checks of a run.
#[derive(Debug, Default)]
pub(crate) struct Results {
    passed: usize,
    pub(crate) failed: Vec<String>,
    pub(crate) expected: Vec<String>,
    pub(crate) inconclusive: Vec<String>,
    not_judged: Vec<String>,
}

impl Results {
    /// Adds a check that was carried out.
    pub(crate) fn add(&mut self, check: &str, violations: &[Violation], known: &[ExpectedFailure], machine: Machine) {
        let known: Vec<_> = known.iter().filter(|known| known.check == check).collect();
        let required: Vec<_> = known.iter().filter(|known| !known.is_intermittent).map(|known| known.reason).collect();
        let has_reason = |violation: &Violation, reason: &str| violation.to_string().contains(reason);
        let is_expected = |violation: &Violation| known.iter().any(|known| has_reason(violation, known.reason));
        for violation in violations {
            let line = format!("{check}: {violation}");
            match (violation, machine) {
                _ if is_expected(violation) => self.expected.push(line),
                (Violation::Wrong(_), _) | (Violation::Late(_), Machine::Quiet) => self.failed.push(line),
                (Violation::Late(_), Machine::Overloaded { others_percent }) => {
                    self.inconclusive.push(format!("{line}, while other processes took {others_percent}% of the CPU"));
                }
                (Violation::Late(_), Machine::Saturated) => self.not_judged.push(line),
            }
        }
        // Another violation may have hidden the expected one.
        if violations.iter().all(is_expected) {
            let gone = required.iter().filter(|reason| !violations.iter().any(|it| has_reason(it, reason)));
            self.failed.extend(gone.map(|reason| format!("{check}: passes; remove its expected failure \"{reason}\"")));
        }
        self.passed += usize::from(violations.is_empty() && required.is_empty());
    }

    pub(crate) const fn exit_code(&self) -> u8 {
        if !self.failed.is_empty() {
            1
        } else if !self.inconclusive.is_empty() {
            EXIT_INCONCLUSIVE
        } else {
            0
        }
    }

    /// The end of a run's output, as `tests/report.py` reads it.
    pub(crate) fn lines(&self) -> Vec<String> {
        let lists = [
            ("FAILED", &self.failed),
            ("inconclusive", &self.inconclusive),
            ("expected failure", &self.expected),
            ("not judged", &self.not_judged),
        ];
        let mut lines = Vec::new();
        for (label, list) in lists {
            lines.extend(list.iter().map(|line| format!("{label} {line}")));
        }
        lines.push(format!("# pass {}", self.passed));
        lines.push(format!("# fail {}", self.failed.len()));
        lines
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lines(check: &str, failures: &[&str]) -> Vec<String> {
        let mut results = Results::default();
        let failures: Vec<_> = failures.iter().map(|failure| Violation::Wrong((*failure).to_owned())).collect();
        let known = [ExpectedFailure::always("plays", "freezes"), ExpectedFailure::sometimes("starts", "gives up")];
        results.add(check, &failures, &known, Machine::Quiet);
        results.lines()
    }

    #[test]
    fn only_lateness_beside_other_load_is_inconclusive() {
        let late = || Violation::Late("freezes".into());
        let wrong = || Violation::Wrong("lacks a frame".into());
        let busy = Machine::Overloaded { others_percent: 60 };
        for (violations, machine, exit_code, first_line) in [
            (vec![], busy, 0, "# pass 1"),
            (vec![late()], Machine::Quiet, 1, "FAILED it: freezes"),
            (vec![late()], busy, 75, "inconclusive it: freezes, while other processes took 60% of the CPU"),
            (vec![late(), wrong()], busy, 1, "FAILED it: lacks a frame"),
            (vec![late()], Machine::Saturated, 0, "not judged it: freezes"),
            (vec![wrong()], Machine::Saturated, 1, "FAILED it: lacks a frame"),
        ] {
            let mut results = Results::default();
            results.add("it", &violations, &[], machine);
            assert_eq!(results.exit_code(), exit_code);
            assert_eq!(results.lines()[0], first_line);
            assert_eq!(results.passed, usize::from(violations.is_empty()));
        }
    }

    #[test]
    fn a_case_that_cannot_go_on_is_late_only_if_something_was_too_slow() {
        let slow = anyhow::Context::context(None::<()>, too_slow("no video")).unwrap_err().context("first page");
        assert_eq!(incomplete("it", &slow).failure, Some(Violation::Late("first page: no video".into())));
        assert_eq!(incomplete("it", &anyhow::anyhow!("403")).failure, Some(Violation::Wrong("403".into())));
    }

    #[test]
    fn an_expected_failure_is_reported_and_is_no_pass() {
        assert_eq!(lines("plays", &["it freezes"]), ["expected failure plays: it freezes", "# pass 0", "# fail 0"]);
    }

    #[test]
    fn an_expected_failure_that_passes_fails_the_run() {
        let failure = "FAILED plays: passes; remove its expected failure \"freezes\"";
        assert_eq!(lines("plays", &[]), [failure, "# pass 0", "# fail 1"]);
    }

    #[test]
    fn an_intermittent_failure_may_pass_and_excuses_no_other_reason() {
        assert_eq!(lines("starts", &[]), ["# pass 1", "# fail 0"]);
        assert_eq!(lines("starts", &["it gives up"]), ["expected failure starts: it gives up", "# pass 0", "# fail 0"]);
        assert_eq!(lines("starts", &["it freezes"]), ["FAILED starts: it freezes", "# pass 0", "# fail 1"]);
    }

    #[test]
    fn another_reason_or_another_check_is_not_excused() {
        assert_eq!(lines("plays", &["no audio"]), ["FAILED plays: no audio", "# pass 0", "# fail 1"]);
        assert_eq!(lines("plays", &["it freezes", "no audio"]).last().unwrap(), "# fail 1");
        assert_eq!(lines("records", &["it freezes"]), ["FAILED records: it freezes", "# pass 0", "# fail 1"]);
        assert_eq!(lines("records", &[]), ["# pass 1", "# fail 0"]);
    }
}
