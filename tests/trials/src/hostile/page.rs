//! The table, for a terminal and as `docs/hostile.md`. Pure.

use super::{
    Outcome,
    row::{HEAD, Row},
};
use crate::{chaos::seconds, trial};

const TOP: &str = "# What an attacked edge costs the streams beside

Made by `make hostile`: two live streams through one edge, which is attacked in one way after the other. What a viewer would notice fails the run.

";

/// With the limits of [`super::row`], and what no run repeats.
const HOW: &str = include_str!("how.txt");

/// One row for a terminal.
pub(crate) fn lines(row: &Row) -> Vec<String> {
    let mut lines = trial::upright(&HEAD, row.cells());
    lines.extend(row.broken().into_iter().map(|why| format!("NOTICED: {why}")));
    lines.push(String::new());
    lines
}

pub(crate) fn markdown(outcome: &Outcome) -> String {
    let broken = |row: &Row| row.broken().into_iter().map(|why| format!("{}: {why}", row.title)).collect::<Vec<_>>();
    let broken: Vec<_> = outcome.rows.iter().flat_map(broken).collect();
    format!(
        "{TOP}One edge in front of {}; {} each, on one machine with the attacker.\n\n\
         {}\n## What a viewer or an operator would have noticed\n\n{}{HOW}",
        outcome.media,
        seconds(outcome.lasts),
        trial::table(&HEAD, outcome.rows.iter().map(Row::cells)),
        trial::list(&broken, "Nothing."),
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    #[test]
    fn a_page_has_a_row_for_each_attack_and_says_what_was_noticed() {
        let rows = vec![Row { title: "none".into(), ..Row::default() }, Row { title: "drip".into(), ..Row::default() }];
        let page = markdown(&Outcome { rows, media: "SRS 5.0.216".into(), lasts: Duration::from_secs(10) });
        assert!(page.contains("| none |") && page.contains("- drip: WebRTC ended"), "{page}");
    }
}
