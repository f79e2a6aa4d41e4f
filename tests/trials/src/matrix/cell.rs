//! Results: a verdict makes a cell, and the cells of a case make a row. Pure.

use super::{
    case::{Case, Check, Output, Publisher, Subject},
    judge::{Fault, Verdict},
    tracks,
};
use crate::expected::{LIVE_PERCENT_MIN, SLACK, Violation};

/// A browser on a busy machine shifts audio against video, but not by this much.
const LIVE_SYNC_MAX_MS: f64 = 250.0;
/// Nor does it play this much faster or slower than real time.
const LIVE_SPEED_ERROR_MAX: f64 = 0.4;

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
}

impl Row {
    pub(crate) fn new(case: &Case, verdicts: impl IntoIterator<Item = (Subject, Verdict)>) -> Self {
        let cells = verdicts.into_iter().map(|(subject, verdict)| Cell { subject, verdict }).collect();
        Self { case: case.clone(), cells, page_used_hls: false }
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

    pub(crate) fn violations(&self, cell: &Cell) -> Vec<Violation> {
        let is_real_time = matches!(self.case.publisher, Publisher::Chromium(_))
            || self.case.dropout().is_some()
            || matches!(
                cell.subject,
                Subject::Output(Output::Page | Output::Whep)
                    | Subject::Check(
                        Check::Aiortc
                            | Check::Str0m
                            | Check::HlsJs
                            | Check::Tracks(tracks::Check::Ladder | tracks::Check::Languages)
                    )
            );
        let may_drop = is_real_time && !matches!(cell.subject, Subject::Output(Output::Recording | Output::Mp4));
        let classify = |fault: &Fault| {
            if may_drop || matches!(fault, Fault::Stall(_)) {
                in_real_time(fault)
            } else {
                Violation::Wrong(fault.to_string())
            }
        };
        cell.verdict.faults.iter().map(classify).collect()
    }
}

/// Classifies the fault of a client that drops what comes late. A small loss or delay only misses a target.
pub(super) fn in_real_time(fault: &Fault) -> Violation {
    let is_small = match *fault {
        Fault::MissingFrames { shown, expected } => 100.0 * f64::from(shown) >= LIVE_PERCENT_MIN * f64::from(expected),
        Fault::WrongTones(right_percent) => right_percent >= LIVE_PERCENT_MIN,
        Fault::Stall(ms) | Fault::Freeze(ms) | Fault::Skip(ms) | Fault::Latency(ms) | Fault::Dropout(ms) => {
            ms <= SLACK.as_secs_f64() * 1_000.0
        }
        Fault::Speed(speed) => (speed - 1.0).abs() <= LIVE_SPEED_ERROR_MAX,
        Fault::OutOfSync(ms) => ms.abs() <= LIVE_SYNC_MAX_MS,
        Fault::Slow(_) => true,
        Fault::NoVideo
        | Fault::NoAudio
        | Fault::Damaged(_)
        | Fault::Reordered(_)
        | Fault::Other(_)
        | Fault::Untested(_) => false,
    };
    if is_small { Violation::Slow(fault.to_string()) } else { Violation::Wrong(fault.to_string()) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::matrix::cases::control;

    fn fails(output: Output, fault: Fault) -> bool {
        let row = Row::new(&control(), [(Subject::Output(output), fault.into())]);
        matches!(row.violations(&row.cells[0])[..], [Violation::Wrong(_)])
    }

    #[test]
    fn only_a_live_clients_small_losses_and_delays_pass() {
        assert!(!fails(Output::Page, Fault::Freeze(600.0)));
        assert!(!fails(Output::Flv, Fault::Stall(600.0)));
        assert!(!fails(Output::Whep, Fault::WrongTones(90.0)));
        assert!(fails(Output::Flv, Fault::Stall(5_100.0)));
        assert!(fails(Output::Flv, Fault::WrongTones(90.0)));
        assert!(fails(Output::Whep, Fault::WrongTones(0.0)));
        assert!(fails(Output::Whep, Fault::OutOfSync(-300.0)));
        assert!(fails(Output::Whep, Fault::Speed(0.5)));
        assert!(fails(Output::Page, Fault::MissingFrames { shown: 89, expected: 180 }));
        assert!(fails(Output::Page, Fault::Damaged(1)));
        assert!(fails(Output::Recording, Fault::Freeze(600.0)));
    }
}
