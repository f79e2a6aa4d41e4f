//! Results: a verdict and the known limits make a cell, and the cells of a case make a row. Pure.

use super::{
    case::{Case, Check, Limit, Output, Publisher, Subject},
    judge::{Fault, Verdict},
};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Status {
    Passed,
    Failed,
    KnownLimit(Limit),
    /// Played well although a limit is listed. That is reported, and does not count as a pass.
    LimitNotSeen(Limit),
}

impl Status {
    pub(crate) fn is_failure(self) -> bool {
        self == Self::Failed
    }

    pub(crate) fn is_limit(self) -> bool {
        matches!(self, Self::KnownLimit(_) | Self::LimitNotSeen(_))
    }
}

#[derive(Debug, Clone)]
pub(crate) struct Cell {
    pub(crate) subject: Subject,
    pub(crate) verdict: Verdict,
    pub(crate) status: Status,
}

impl Cell {
    pub(crate) fn new(case: &Case, subject: Subject, verdict: Verdict) -> Self {
        let mut limits = case.limits.iter().filter(|(limited, _)| *limited == subject).map(|(_, limit)| *limit);
        let status = if verdict.faults.is_empty() {
            limits.next().map_or(Status::Passed, Status::LimitNotSeen)
        } else {
            let explains_all = |limit: &Limit| verdict.faults.iter().all(|fault| limit.explains(fault));
            limits.find(explains_all).map_or(Status::Failed, Status::KnownLimit)
        };
        Self { subject, verdict, status }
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
        let cells = verdicts.into_iter().map(|(subject, verdict)| Cell::new(case, subject, verdict)).collect();
        Self { case: case.clone(), cells, page_used_hls: false, first_attempt: Vec::new() }
    }

    /// A case that had no stream to play.
    pub(crate) fn aborted(case: &Case, fault: &Fault) -> Self {
        Self::new(case, case.subjects.iter().map(|subject| (*subject, fault.clone().into())))
    }

    /// The subjects and faults of the cells with a wanted status. Neighbours with the same faults share a line.
    pub(crate) fn describe(&self, wanted: fn(Status) -> bool) -> Vec<String> {
        let cells: Vec<_> = self.cells.iter().filter(|cell| wanted(cell.status)).collect();
        let line = |group: &[&Cell]| {
            let subjects: Vec<_> = group.iter().map(|cell| cell.subject.title()).collect();
            let faults: Vec<_> = group[0].verdict.faults.iter().map(ToString::to_string).collect();
            format!(
                "{}: {}",
                subjects.join(", "),
                if faults.is_empty() { "no fault".to_owned() } else { faults.join(", ") }
            )
        };
        cells.chunk_by(|a, b| a.verdict.faults == b.verdict.faults).map(line).collect()
    }

    fn failures(&self) -> impl Iterator<Item = &Cell> {
        self.cells.iter().filter(|cell| cell.status == Status::Failed)
    }

    pub(crate) fn failed(&self) -> bool {
        self.failures().next().is_some()
    }

    /// Whether the row failed only in ways that a busy machine causes: late data, and players that fall behind in real time.
    pub(crate) fn may_be_overload(&self) -> bool {
        let is_timing = |cell: &Cell, fault: &Fault| {
            let real_time = self.case.publisher == Publisher::Chromium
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
            let known =
                self.case.limits.iter().any(|(subject, limit)| *subject == cell.subject && limit.explains(fault));
            known || matches!(fault, Fault::Stall(_)) || real_time && late
        };
        self.failed() && self.failures().all(|cell| cell.verdict.faults.iter().all(|fault| is_timing(cell, fault)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::matrix::{case::Scope, cases::control};

    const VIDEO: Limit = Limit { scope: Scope::Video, reason: "video" };

    fn row(output: Output, faults: &[Fault]) -> Row {
        let case =
            control().limit(&[Output::Whep], VIDEO).limit(&[Output::Mp4], Limit { scope: Scope::Everything, ..VIDEO });
        Row::new(&case, [(Subject::Output(output), Verdict { faults: faults.to_vec(), ..Verdict::default() })])
    }

    #[test]
    fn a_known_limit_is_never_a_pass() {
        assert_eq!(row(Output::Hls, &[]).cells[0].status, Status::Passed);
        assert_eq!(row(Output::Whep, &[Fault::NoVideo]).cells[0].status, Status::KnownLimit(VIDEO));
        assert_eq!(row(Output::Whep, &[]).cells[0].status, Status::LimitNotSeen(VIDEO));
    }

    #[test]
    fn a_known_limit_excuses_nothing_else() {
        assert!(row(Output::Whep, &[Fault::NoVideo, Fault::NoAudio]).failed());
        assert!(row(Output::Hls, &[Fault::NoVideo]).failed());
        assert!(row(Output::Mp4, &[Fault::Untested("no FFmpeg".into())]).failed());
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
