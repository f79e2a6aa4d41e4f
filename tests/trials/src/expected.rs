//! Checks, and expected failures: known defects that are reported without failing a run, until they are fixed. Pure.

use serde::{Deserialize, Serialize};

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Check {
    pub(crate) name: String,
    pub(crate) failure: Option<String>,
    pub(crate) figure: Option<String>,
}

/// A check of a figure, which is also printed when it holds.
pub(crate) fn measure(name: &str, holds: bool, figure: &str) -> Check {
    Check { figure: Some(figure.to_owned()), ..check(name, holds, figure) }
}

pub(crate) fn check(name: &str, holds: bool, otherwise: &str) -> Check {
    Check { name: name.to_owned(), failure: (!holds).then(|| otherwise.to_owned()), figure: None }
}

/// A check that fails today.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ExpectedFailure {
    pub(crate) check: &'static str,
    /// Part of the failure's message. Any other failure of the check fails the run.
    pub(crate) reason: &'static str,
}

/// The checks of a run.
#[derive(Debug, Default)]
pub(crate) struct Results {
    passed: usize,
    pub(crate) failed: Vec<String>,
    pub(crate) expected: Vec<String>,
}

impl Results {
    /// Adds a check that was carried out, with its failures.
    pub(crate) fn add(&mut self, check: &str, failures: &[String], known: &[ExpectedFailure]) {
        let reasons: Vec<_> = known.iter().filter(|known| known.check == check).map(|known| known.reason).collect();
        let failed_before = self.failed.len();
        for failure in failures {
            let is_expected = reasons.iter().any(|reason| failure.contains(reason));
            if is_expected { &mut self.expected } else { &mut self.failed }.push(format!("{check}: {failure}"));
        }
        // Another failure may have hidden the expected one.
        if self.failed.len() == failed_before {
            let gone = reasons.iter().filter(|reason| !failures.iter().any(|failure| failure.contains(*reason)));
            self.failed.extend(gone.map(|reason| format!("{check}: passes; remove its expected failure \"{reason}\"")));
        }
        self.passed += usize::from(failures.is_empty() && reasons.is_empty());
    }

    /// The end of a run's output, as `tests/report.py` reads it.
    pub(crate) fn lines(&self) -> Vec<String> {
        let failed = self.failed.iter().map(|failure| format!("FAILED {failure}"));
        let expected = self.expected.iter().map(|failure| format!("expected failure {failure}"));
        failed
            .chain(expected)
            .chain([format!("# pass {}", self.passed), format!("# fail {}", self.failed.len())])
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lines(check: &str, failures: &[&str]) -> Vec<String> {
        let mut results = Results::default();
        let failures: Vec<_> = failures.iter().map(ToString::to_string).collect();
        results.add(check, &failures, &[ExpectedFailure { check: "plays", reason: "freezes" }]);
        results.lines()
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
    fn another_reason_or_another_check_is_not_excused() {
        assert_eq!(lines("plays", &["no audio"]), ["FAILED plays: no audio", "# pass 0", "# fail 1"]);
        assert_eq!(lines("plays", &["it freezes", "no audio"]).last().unwrap(), "# fail 1");
        assert_eq!(lines("records", &["it freezes"]), ["FAILED records: it freezes", "# pass 0", "# fail 1"]);
        assert_eq!(lines("records", &[]), ["# pass 1", "# fail 0"]);
    }
}
