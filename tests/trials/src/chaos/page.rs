//! The table, for a terminal and as `docs/chaos.md`. Pure.

use super::{
    Outcome,
    row::{FEEDS_HEAD, HEAD, Kind, Row, seconds},
    tally::percentile,
};
use crate::{cli, trial};
use std::{collections::BTreeMap, time::Duration};

/// One row for a terminal, one line a column, and what was broken.
pub(crate) fn lines(row: &Row) -> Vec<String> {
    let losses = &row.losses;
    let more =
        [answers(&row.answers), answers(&losses.refused), losses.lost_again.to_string(), losses.empty.to_string()];
    let more_head = ["answers to probes", "refusals of the audience", "lost again", "201 without media"];
    let head = [&HEAD[..], &more_head, &FEEDS_HEAD[1..]].concat();
    let mut lines = trial::upright(&head, [row.cells(), more.to_vec(), row.feed_cells().split_off(1)].concat());
    lines.extend(row.broken().into_iter().map(|why| format!("BROKEN: {why}")));
    lines.push(String::new());
    lines
}

/// The last lines of a run.
pub(crate) fn sum(outcome: &Outcome) -> Vec<String> {
    let broken: usize = outcome.rows.iter().map(|row| row.broken().len()).sum();
    let mut lines = repeated(&outcome.rows);
    lines.push(format!(
        "{} faults with {} clients on {}, {} in all: {broken} promises broken",
        outcome.rows.len(),
        outcome.seated,
        outcome.media,
        seconds(outcome.took)
    ));
    lines.extend(outcome.results().lines());
    lines
}

/// Median and 99th percentile of what was done more than once.
fn repeated(rows: &[Row]) -> Vec<String> {
    let mut kinds: BTreeMap<Kind, Vec<&Row>> = BTreeMap::new();
    rows.iter().filter(|row| row.failed.is_none()).for_each(|row| kinds.entry(row.kind).or_default().push(row));
    let several = kinds.into_iter().filter(|(_, rows)| rows.len() > 1);
    several
        .map(|(kind, rows)| {
            let of = |what: fn(&Row) -> Option<Duration>| {
                let mut all: Vec<_> = rows.iter().filter_map(|row| what(row)).collect();
                all.sort_unstable();
                let show = |percent| percentile(&all, percent).map_or_else(|| "-".to_owned(), seconds);
                format!("{} / {}", show(50), show(99))
            };
            format!(
                "{} × {}, median / p99: detected {}, first lost client's next good POST {}, last {}",
                rows.len(),
                kind.title(),
                of(|row| row.detect),
                of(|row| row.losses.reopened.first().copied()),
                of(|row| row.losses.reopened.last().copied())
            )
        })
        .collect()
}

fn answers(by_status: &BTreeMap<u16, usize>) -> String {
    let label = |status: u16| if status == 0 { "none".to_owned() } else { status.to_string() };
    let all: Vec<_> = by_status.iter().map(|(status, count)| format!("{}: {count}", label(*status))).collect();
    if all.is_empty() { "-".to_owned() } else { all.join(", ") }
}

const TOP: &str = "# What a broken cluster costs

Made by `make chaos`: a whole cluster on one machine with an audience, broken in one way after the other. A broken promise fails the run.

";
const HOW: &str = include_str!("how.txt");

pub(crate) fn markdown(args: &cli::Chaos, outcome: &Outcome, hardware: &str) -> String {
    let results = outcome.results();
    format!(
        "{TOP}{} control-api, {} edges, {} media nodes ({}), {} publishers and {} viewers, of whom {} had media before the first fault; {} in all.\n\n\
         Hardware: {hardware}, shared by the cluster and its clients.\n\n{}\n## RTMP and SRT\n\n{}\n## Broken promises\n\n{}\n\
         ## Expected failures\n\n{}\n{HOW}",
        args.control,
        args.edge,
        args.nodes,
        outcome.media,
        args.publishers,
        args.viewers,
        outcome.seated,
        seconds(outcome.took),
        trial::table(&HEAD, outcome.rows.iter().map(Row::cells)),
        trial::table(&FEEDS_HEAD, outcome.rows.iter().map(Row::feed_cells)),
        trial::list(&results.failed, "None."),
        trial::list(&results.expected, "None."),
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::Parser;

    fn outcome() -> Outcome {
        let row = |detect| Row {
            detect: Some(Duration::from_millis(detect)),
            failed: None,
            ..Row::failed(Kind::Node, "node-1".into(), String::new())
        };
        Outcome {
            rows: vec![row(900), row(1_200)],
            media: "SRS 5.0.216".into(),
            seated: 3,
            took: Duration::from_secs(9),
        }
    }

    #[test]
    fn a_page_has_a_row_for_each_fault_and_names_what_broke() {
        let cli = cli::Cli::try_parse_from(["keystone-trials", "chaos"]).unwrap();
        let cli::Command::Chaos(args) = cli.command else { panic!("{cli:?}") };
        let page = markdown(&args, &outcome(), "2 cores");
        assert!(page.contains("Hardware: 2 cores,"), "{page}");
        assert_eq!(page.matches("| kill -9 a node | node-1 |").count(), 2, "{page}");
        assert!(
            page.contains("- kill -9 a node: longest time without a good POST of a new publisher: not seen"),
            "{page}"
        );
    }

    #[test]
    fn what_is_repeated_has_a_median() {
        let text = sum(&outcome()).join("\n");
        assert_eq!(lines(&outcome().rows[0]).iter().filter(|line| line.starts_with("BROKEN")).count(), 2);
        assert!(text.contains("2 × kill -9 a node, median / p99: detected 0.90 s / 1.20 s"), "{text}");
    }
}
