//! `keystone-trials list`: the arguments of every trial. `test_trials.py` makes a test of each line.

use crate::{
    chaos::Kind,
    cli::{HlsInput, HlsPlayer, HostsCase, MATRIX_PARTS, Scenario},
    hostile::Attack,
    hosts,
};
use clap::ValueEnum;
use std::process::ExitCode;
use supervisor::say;

/// Runs the command.
pub fn command() -> ExitCode {
    lines().iter().for_each(|line| say::out(line));
    ExitCode::SUCCESS
}

fn lines() -> Vec<String> {
    let mut lines = vec!["drill".to_owned()];
    lines.extend((1..=MATRIX_PARTS).map(|part| format!("matrix --part {part}")));
    lines.extend(each::<Kind>("chaos --only"));
    lines.extend(each::<HostsCase>("hosts --only"));
    lines.extend(hosts::table().map(|fault| format!("hosts --faults {fault}")));
    lines.extend(each::<Attack>("hostile --only"));
    for player in each::<HlsPlayer>("players --only") {
        lines.extend(each::<HlsInput>(&format!("{player} --input")));
    }
    lines.extend(each::<Scenario>("scenarios --only"));
    lines
}

fn each<T: ValueEnum>(flag: &str) -> Vec<String> {
    let values = T::value_variants().iter().filter_map(T::to_possible_value);
    values.map(|value| format!("{flag} {}", value.get_name())).collect()
}

#[cfg(test)]
mod tests {
    use clap::Parser as _;

    #[test]
    fn every_line_is_a_command() {
        for line in super::lines() {
            crate::cli::Cli::try_parse_from(format!("keystone-trials {line}").split(' ')).unwrap();
        }
    }
}
