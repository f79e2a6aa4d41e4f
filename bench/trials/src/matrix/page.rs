//! The results, for a terminal and as `docs/matrix.md`. Pure.

use super::{
    case::{Output, Subject},
    cell::{Cell, Row, Status},
};
use crate::trial;
use std::time::Duration;

const TOP: &str = "# What plays where

`make matrix` writes this page. It publishes each input below, plays it on every output, and judges the result as a viewer would.
A passing cell shows the share of frames played and the offset of audio from video in milliseconds. `L1` is a [known limit](#known-limits),
and – was not played.

";
const HOW: &str = include_str!("how.txt");

/// The results of a run.
#[derive(Debug, Default)]
pub(crate) struct Outcome {
    /// The control comes first.
    pub(crate) rows: Vec<Row>,
    /// Cases that this machine cannot run, and why.
    pub(crate) skipped: Vec<String>,
    /// `SRS 5.0.213`.
    pub(crate) media: String,
    pub(crate) cores: usize,
    pub(crate) took: Duration,
    /// The control failed, so other failures are inconclusive.
    pub(crate) overloaded: bool,
}

impl Outcome {
    pub(crate) fn count(&self, wanted: fn(Status) -> bool) -> usize {
        self.rows.iter().flat_map(|row| &row.cells).filter(|cell| wanted(cell.status)).count()
    }

    /// The lines of every row, each after the name of its case.
    fn list(&self, lines: fn(&Row) -> Vec<String>) -> Vec<String> {
        self.rows
            .iter()
            .flat_map(|row| lines(row).into_iter().map(|line| format!("`{}`, {line}", row.case.name)))
            .collect()
    }

    pub(crate) fn summary(&self) -> String {
        let (passed, limits) = (self.count(|status| status == Status::Passed), self.count(Status::is_limit));
        let overload = " The clean control failed: the machine is overloaded or nothing plays, so the other failures are inconclusive.";
        format!(
            "{}, {} cores, {} s. {} cases: {passed} cells passed, {limits} are known limits, {} failed.{}",
            self.media,
            self.cores,
            self.took.as_secs(),
            self.rows.len(),
            self.count(Status::is_failure),
            if self.overloaded { overload } else { "" }
        )
    }

    /// Everything that needs a reader's attention, as Markdown sections.
    pub(crate) fn remarks(&self) -> String {
        let not_seen = self.list(|row| row.describe(|status| matches!(status, Status::LimitNotSeen(_))));
        let sections = [
            ("Known limits that did not occur in this run", not_seen),
            ("First attempts of repeated cases", self.list(|row| row.first_attempt.clone())),
            ("Skipped", self.skipped.clone()),
            ("Failures", self.list(|row| row.describe(Status::is_failure))),
        ];
        let present = sections.iter().filter(|(_, lines)| !lines.is_empty());
        present.map(|(title, lines)| format!("\n## {title}\n\n{}", trial::list(lines, ""))).collect()
    }

    pub(crate) fn markdown(&self) -> String {
        let mut reasons = Vec::new();
        let rows: Vec<_> = self.rows.iter().map(|row| table_row(row, &mut reasons)).collect();
        let head = [&["Case", "Input"][..], &Output::ALL.map(Output::title), &["Health warnings", "Checks"]].concat();
        let limits = reasons.iter().zip(1..).map(|(reason, number)| vec![format!("L{number}"), (*reason).to_owned()]);
        let (table, limits) = (trial::table(&head, rows), trial::table(&["Limit", "Reason"], limits));
        format!("{TOP}{}\n\n{table}\n## Known limits\n\n{limits}{}{HOW}", self.summary(), self.remarks())
    }
}

/// Limits are numbered by their position in `reasons`, to which new ones are added.
fn table_row(row: &Row, reasons: &mut Vec<&'static str>) -> Vec<String> {
    let mut text = |cell: &Cell| match cell.status {
        Status::Passed => measurements(row, cell),
        Status::Failed => "**failed**".to_owned(),
        Status::KnownLimit(limit) | Status::LimitNotSeen(limit) => {
            if !reasons.contains(&limit.reason) {
                reasons.push(limit.reason);
            }
            format!("L{}", reasons.iter().take_while(|reason| **reason != limit.reason).count() + 1)
        }
    };
    let mut columns = vec![format!("`{}`", row.case.name), row.case.title.clone()];
    for output in Output::ALL {
        let cell = row.cells.iter().find(|cell| cell.subject == Subject::Output(output));
        columns.push(cell.map_or("–".to_owned(), &mut text));
    }
    let checks = row.cells.iter().filter(|cell| matches!(cell.subject, Subject::Check(_))).map(|cell| {
        let title = cell.subject.title();
        if cell.status == Status::Passed { title.to_owned() } else { format!("{title} {}", text(cell)) }
    });
    let warnings = row.case.warnings.iter().map(|code| format!("`{}`", code.replace('|', "` or `")));
    columns.extend([warnings.collect::<Vec<_>>().join(", "), checks.collect::<Vec<_>>().join(", ")]);
    columns
}

fn measurements(row: &Row, cell: &Cell) -> String {
    let frames = cell.verdict.frames_percent.map_or("ok".to_owned(), |percent| format!("{percent}%"));
    // Adding zero turns a negative zero into a positive one.
    let sync = cell.verdict.sync_ms.map(|offset| format!(" {:+}", offset.round() + 0.0)).unwrap_or_default();
    let by_hls = row.page_used_hls && cell.subject == Subject::Output(Output::Page);
    format!("{frames}{sync}{}", if by_hls { " (HLS)" } else { "" })
}

/// One case for a terminal.
pub(crate) fn lines(row: &Row) -> Vec<String> {
    let passed = row.cells.iter().filter(|cell| cell.status == Status::Passed);
    let passed: Vec<_> = passed.map(|cell| format!("{} {}", cell.subject.title(), measurements(row, cell))).collect();
    let limits = row.describe(Status::is_limit).into_iter().map(|line| format!("  known limit, {line}"));
    let failures = row.describe(Status::is_failure).into_iter().map(|line| format!("  FAILED {line}"));
    [format!("{}: {}", row.case.name, passed.join(", "))].into_iter().chain(limits).chain(failures).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::matrix::{
        case::{Limit, Scope},
        cases::control,
        judge::{Fault, Verdict},
    };

    #[test]
    fn the_page_keeps_passes_limits_and_failures_apart() {
        let case = control()
            .limit(&[Output::Whep], Limit { scope: Scope::Video, reason: "No B-frames." })
            .limit(&[Output::Srt], Limit { scope: Scope::Video, reason: "Not converted." });
        let good = Verdict { faults: vec![], frames_percent: Some(99), sync_ms: Some(-12.3) };
        let verdicts = [
            (Output::Page, good.clone()),
            (Output::Whep, good),
            (Output::Rtmp, Fault::NoAudio.into()),
            (Output::Srt, Fault::NoVideo.into()),
        ];
        let row = Row::new(&case, verdicts.map(|(output, verdict)| (Subject::Output(output), verdict)));
        let page = Outcome { rows: vec![Row { page_used_hls: true, ..row }], overloaded: true, ..Outcome::default() }
            .markdown();
        for expected in [
            "| 99% -12 (HLS) | L1 | – | – | – | **failed** | L2 |",
            "| L1 | No B-frames. |",
            "1 cells passed, 2 are known limits, 1 failed. The clean control",
            "did not occur in this run\n\n- `control`, WHEP: no fault\n",
            "## Failures\n\n- `control`, RTMP: no audio\n",
        ] {
            assert!(page.contains(expected), "{expected:?} is not in {page}");
        }
    }
}
