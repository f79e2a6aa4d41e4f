//! The results, for a terminal and as Markdown. Pure.

use super::{
    case::{Output, Subject},
    cell::{Cell, Row},
};
use crate::{expected::Results, trial};
use std::time::Duration;

const TOP: &str = "# What plays where

`keystone-trials matrix` writes this page. It publishes each input below, plays it on every output, and judges the result as a viewer would.
A passing cell shows the share of frames played and the offset of audio from video in milliseconds. For WebRTC, `raw` is that offset as
played, before Chromium's own lag is subtracted. A cell with – was not played.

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
}

impl Outcome {
    /// The number of cells that passed, or that failed.
    pub(crate) fn count(&self, passed: bool) -> usize {
        self.rows.iter().flat_map(|row| &row.cells).filter(|cell| cell.passed() == passed).count()
    }

    /// The lines of every row, each after the name of its case.
    fn list(&self, lines: fn(&Row) -> Vec<String>) -> Vec<String> {
        self.rows
            .iter()
            .flat_map(|row| lines(row).into_iter().map(|line| format!("`{}`, {line}", row.case.name)))
            .collect()
    }

    pub(crate) fn summary(&self) -> String {
        let passed = self.count(true);
        format!(
            "{}, {} cores, {} s. {} cases: {passed} cells passed, {} failed.",
            self.media,
            self.cores,
            self.took.as_secs(),
            self.rows.len(),
            self.count(false),
        )
    }

    /// Each cell is a check.
    pub(crate) fn results(&self) -> Results {
        let mut results = Results::default();
        for row in &self.rows {
            for cell in &row.cells {
                let name = format!("{}, {}", row.case.name, cell.subject.title());
                results.add(&name, &row.violations(cell), &[]);
            }
        }
        results.skipped.clone_from(&self.skipped);
        results
    }

    /// Everything that needs a reader's attention, as Markdown sections.
    fn remarks(&self) -> String {
        let sections = [("Skipped", self.skipped.clone()), ("Failures", self.list(Row::describe_failures))];
        let present = sections.iter().filter(|(_, lines)| !lines.is_empty());
        present.map(|(title, lines)| format!("\n## {title}\n\n{}", trial::list(lines, ""))).collect()
    }

    pub(crate) fn markdown(&self) -> String {
        let rows: Vec<_> = self.rows.iter().map(table_row).collect();
        let head = [&["Case", "Input"][..], &Output::ALL.map(Output::title), &["Health warnings", "Checks"]].concat();
        format!("{TOP}{}\n\n{}{}{HOW}", self.summary(), trial::table(&head, rows), self.remarks())
    }
}

fn table_row(row: &Row) -> Vec<String> {
    let text = |cell: &Cell| if cell.passed() { measurements(row, cell) } else { "**failed**".to_owned() };
    let mut columns = vec![format!("`{}`", row.case.name), row.case.title.clone()];
    for output in Output::ALL {
        let cell = row.cells.iter().find(|cell| cell.subject == Subject::Output(output));
        columns.push(cell.map_or("–".to_owned(), text));
    }
    let checks = row.cells.iter().filter(|cell| matches!(cell.subject, Subject::Check(_))).map(|cell| {
        let title = cell.subject.title();
        if cell.passed() { title.to_owned() } else { format!("{title} {}", text(cell)) }
    });
    let warnings = row.case.warnings.iter().map(|code| format!("`{}`", code.replace('|', "` or `")));
    columns.extend([warnings.collect::<Vec<_>>().join(", "), checks.collect::<Vec<_>>().join(", ")]);
    columns
}

fn measurements(row: &Row, cell: &Cell) -> String {
    let frames = cell.verdict.frames_percent.map_or("ok".to_owned(), |percent| format!("{percent}%"));
    // Adding zero turns a negative zero into a positive one.
    let offset =
        |label: &str, ms: Option<f64>| ms.map(|ms| format!("{label} {:+}", ms.round() + 0.0)).unwrap_or_default();
    let sync = offset("", cell.verdict.sync_ms) + &offset(", raw", cell.verdict.raw_sync_ms);
    let by_hls = row.page_used_hls && cell.subject == Subject::Output(Output::Page);
    format!("{frames}{sync}{}", if by_hls { " (HLS)" } else { "" })
}

/// One case for a terminal.
pub(crate) fn lines(row: &Row) -> Vec<String> {
    let passed = row.cells.iter().filter(|cell| cell.passed());
    let passed: Vec<_> = passed.map(|cell| format!("{} {}", cell.subject.title(), measurements(row, cell))).collect();
    let failures = row.describe_failures().into_iter().map(|line| format!("  MISSED {line}"));
    [format!("{}: {}", row.case.name, passed.join(", "))].into_iter().chain(failures).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::matrix::{
        cases::control,
        judge::{Fault, Verdict},
    };

    #[test]
    fn the_page_keeps_passes_and_failures_apart() {
        let case = control();
        let good = Verdict { faults: vec![], frames_percent: Some(99), sync_ms: Some(-12.3), raw_sync_ms: None };
        let webrtc = Verdict { raw_sync_ms: Some(140.2), ..good.clone() };
        let verdicts = [(Output::Page, good), (Output::Whep, webrtc), (Output::Rtmp, Fault::NoAudio.into())];
        let row = Row::new(&case, verdicts.map(|(output, verdict)| (Subject::Output(output), verdict)));
        let page = Outcome { rows: vec![Row { page_used_hls: true, ..row }], ..Outcome::default() }.markdown();
        for expected in [
            "| 99% -12 (HLS) | 99% -12, raw +140 | – | – | – | **failed** | – |",
            "2 cells passed, 1 failed.",
            "## Failures\n\n- `control`, RTMP: no audio\n",
        ] {
            assert!(page.contains(expected), "{expected:?} is not in {page}");
        }
    }
}
