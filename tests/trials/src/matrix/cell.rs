//! Results: a verdict makes a cell, and the cells of a case make a row. Pure.

use super::{
    case::{Case, Check, Output, Publisher, Subject},
    judge::{Fault, Verdict},
};

#[derive(Debug, Clone)]
pub(crate) struct Cell {
    pub(crate) subject: Subject,
    pub(crate) verdict: Verdict,
}

impl Cell {
    pub(crate) const fn passed(&self) -> bool {
        self.verdict.faults.is_empty()
    }
}

#[derive(Debug, Clone)]
pub(crate) struct Row {
    pub(crate) case: Case,
    pub(crate) cells: Vec<Cell>,
    /// Whether the watch page played by HLS rather than WebRTC.
    pub(crate) page_used_hls: bool,
    /// The failures of a first attempt, if the case was repeated.
    pub(crate) first_attempt: Vec<String>,
}

impl Row {
    pub(crate) fn new(case: &Case, verdicts: impl IntoIterator<Item = (Subject, Verdict)>) -> Self {
        let cells = verdicts.into_iter().map(|(subject, verdict)| Cell { subject, verdict }).collect();
        Self { case: case.clone(), cells, page_used_hls: false, first_attempt: Vec::new() }
    }

    /// A case that had no stream to play.
    pub(crate) fn aborted(case: &Case, fault: &Fault) -> Self {
        Self::new(case, case.subjects.iter().map(|subject| (*subject, fault.clone().into())))
    }

    /// The subjects and faults of the failed cells. Neighbours with the same faults share a line.
    pub(crate) fn describe_failures(&self) -> Vec<String> {
        let cells: Vec<_> = self.failures().collect();
        let line = |group: &[&Cell]| {
            let subjects: Vec<_> = group.iter().map(|cell| cell.subject.title()).collect();
            let faults: Vec<_> = group[0].verdict.faults.iter().map(ToString::to_string).collect();
            format!("{}: {}", subjects.join(", "), faults.join(", "))
        };
        cells.chunk_by(|a, b| a.verdict.faults == b.verdict.faults).map(line).collect()
    }

    fn failures(&self) -> impl Iterator<Item = &Cell> {
        self.cells.iter().filter(|cell| !cell.passed())
    }

    pub(crate) fn failed(&self) -> bool {
        self.failures().next().is_some()
    }

    /// Whether the row failed only in ways that a busy machine causes: late data, and players that fall behind in real time.
    pub(crate) fn may_be_overload(&self) -> bool {
        let is_timing = |cell: &Cell, fault: &Fault| {
            let real_time = matches!(self.case.publisher, Publisher::Chromium(_))
                || self.case.dropout().is_some()
                || matches!(
                    cell.subject,
                    Subject::Output(Output::Page | Output::Whep)
                        | Subject::Check(Check::Aiortc | Check::Str0m | Check::HlsJs)
                );
            let late = matches!(
                fault,
                Fault::MissingFrames { .. }
                    | Fault::Freeze(_)
                    | Fault::Skip(_)
                    | Fault::Latency(_)
                    | Fault::Speed(_)
                    | Fault::WrongTones(_)
                    | Fault::Dropout(_)
                    | Fault::OutOfSync(_)
            );
            matches!(fault, Fault::Stall(_)) || real_time && late
        };
        self.failed() && self.failures().all(|cell| cell.verdict.faults.iter().all(|fault| is_timing(cell, fault)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::matrix::cases::control;

    fn row(output: Output, faults: &[Fault]) -> Row {
        Row::new(&control(), [(Subject::Output(output), Verdict { faults: faults.to_vec(), ..Verdict::default() })])
    }

    #[test]
    fn only_timing_faults_are_attributed_to_load() {
        assert!(row(Output::Page, &[Fault::Freeze(600.0)]).may_be_overload());
        assert!(row(Output::Flv, &[Fault::Stall(600.0)]).may_be_overload());
        assert!(!row(Output::Page, &[Fault::Freeze(600.0), Fault::Damaged(1)]).may_be_overload());
        assert!(!row(Output::Recording, &[Fault::Freeze(600.0)]).may_be_overload());
        assert!(!row(Output::Page, &[]).may_be_overload());
    }
}
