//! `make sim SEEDS=n [FROM=seed]`: runs the simulation on all cores.

use clap::Parser;
use std::{io::Write as _, process::ExitCode, time::Instant};

/// Runs seeds of the simulated cluster; ends with 1 and a line to replay it when one of them breaks what must hold.
#[derive(Debug, Parser)]
struct Args {
    /// Seeds to run.
    #[arg(long, default_value_t = 1_000)]
    seeds: u64,
    /// The first one.
    #[arg(long, default_value_t = 0)]
    from: u64,
    /// Tells every seed that breaks something, instead of ending with the first and its trace.
    #[arg(long)]
    keep_going: bool,
    /// Breaks each rule in turn on purpose and tells the first seed that notices.
    #[arg(long)]
    broken: bool,
    /// Breaks only this rule.
    #[arg(long, requires = "broken")]
    rule: Option<sim::Broken>,
}

fn main() -> ExitCode {
    match tell(&Args::parse()) {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) | Err(_) => ExitCode::FAILURE,
    }
}

fn tell(args: &Args) -> std::io::Result<bool> {
    let mut out = std::io::stdout().lock();
    if args.broken {
        let mut all = true;
        for broken in sim::Broken::all().filter(|broken| args.rule.is_none_or(|rule| rule == *broken)) {
            let first = sim::run_many(args.from, args.seeds, broken, false).0.into_iter().next();
            all &= first.is_some();
            let found = first.map_or_else(|| "goes unnoticed".to_owned(), |(seed, why)| format!("seed {seed}: {why}"));
            writeln!(out, "{broken:?}: {found}")?;
        }
        return Ok(all);
    }
    let began = Instant::now();
    let (failed, seen) = sim::run_many(args.from, args.seeds, sim::Broken::Nothing, args.keep_going);
    let took = began.elapsed().as_secs_f64();
    for (what, count) in &seen {
        writeln!(out, "{count:>10}  {what}")?;
    }
    match failed.first() {
        None => {
            let rate = f64::from(u32::try_from(args.seeds).unwrap_or(u32::MAX)) / took.max(0.001);
            writeln!(out, "{} seeds from {} on hold: {took:.1} s, {rate:.1} seeds/s", args.seeds, args.from)?;
        }
        Some((seed, why)) if !args.keep_going => {
            for line in sim::run(*seed, sim::Broken::Nothing, true).trace {
                writeln!(out, "{line}")?;
            }
            writeln!(out, "seed {seed} is broken {why}\nreplay: make sim FROM={seed} SEEDS=1")?;
        }
        Some(_) => {
            for (seed, why) in &failed {
                writeln!(out, "seed {seed} is broken {why}")?;
            }
            writeln!(out, "{} of {} seeds from {} on are broken", failed.len(), args.seeds, args.from)?;
        }
    }
    Ok(failed.is_empty())
}
