//! The CPU time and memory of a process and its descendants, from `/proc`.

use anyhow::Context as _;
use std::{collections::BTreeMap, fmt, fs, time::Instant};

/// `USER_HZ`.
const TICKS_PER_SECOND: f64 = 100.0;

/// One reading.
#[derive(Debug)]
pub struct Usage {
    at: Instant,
    /// The time of a process that has exited counts for its parent.
    programs: BTreeMap<String, ProgramUsage>,
}

#[derive(Debug, Clone, Copy, Default)]
struct ProgramUsage {
    cpu_seconds: f64,
    /// The proportional set size.
    mib: f64,
}

#[derive(Debug, Clone, Copy)]
struct ProgramCost {
    cores: f64,
    mib: f64,
}

/// The cores that each program used between two readings, and its MiB at the second.
#[derive(Debug)]
pub struct Cost(BTreeMap<String, ProgramCost>);

impl Usage {
    pub fn of(root: u32) -> anyhow::Result<Self> {
        Self::of_all([root])
    }

    pub fn of_all(roots: impl IntoIterator<Item = u32>) -> anyhow::Result<Self> {
        let mut usage = Self { at: Instant::now(), programs: BTreeMap::new() };
        for root in roots {
            usage.add(&root.to_string()).with_context(|| format!("process {root} has exited"))?;
        }
        Ok(usage)
    }

    /// `None` if the process has exited.
    fn add(&mut self, pid: &str) -> Option<()> {
        let read = |file: &str| fs::read_to_string(format!("/proc/{pid}/{file}")).ok();
        let stat = Stat::parse(&read("stat")?)?;
        let memory = read("smaps_rollup")?;
        let kib: f64 = memory.split_once("\nPss:")?.1.split_whitespace().next()?.parse().ok()?;
        let program = self.programs.entry(stat.name.clone()).or_default();
        program.cpu_seconds += stat.cpu_seconds();
        program.mib += kib / 1_024.0;
        for thread in fs::read_dir(format!("/proc/{pid}/task")).ok()?.flatten() {
            for child in fs::read_to_string(thread.path().join("children")).unwrap_or_default().split_whitespace() {
                self.add(child);
            }
        }
        Some(())
    }

    pub(crate) fn mib_of(&self, program: &str) -> Option<f64> {
        self.programs.get(program).map(|usage| usage.mib)
    }

    pub fn since(&self, earlier: &Self) -> Cost {
        let elapsed = (self.at - earlier.at).as_secs_f64();
        let mut programs = self.programs.clone();
        for (name, usage) in &earlier.programs {
            programs.entry(name.clone()).or_default().cpu_seconds -= usage.cpu_seconds;
        }
        let cost = |usage: ProgramUsage| ProgramCost { cores: usage.cpu_seconds / elapsed, mib: usage.mib };
        Cost(programs.into_iter().map(|(name, usage)| (name, cost(usage))).collect())
    }
}

/// The fields of `/proc/PID/stat` that are needed here.
#[derive(Debug)]
struct Stat {
    name: String,
    /// User and system time.
    ticks: u64,
    /// The same of the children that it has waited for.
    reaped_ticks: u64,
}

impl Stat {
    fn parse(text: &str) -> Option<Self> {
        let (name, rest) = text.split_once('(')?.1.rsplit_once(") ")?;
        // Numbered as in proc_pid_stat(5), where the name is the second.
        let field = |number: usize| rest.split(' ').nth(number - 3)?.parse::<u64>().ok();
        Some(Self { name: name.to_owned(), ticks: field(14)? + field(15)?, reaped_ticks: field(16)? + field(17)? })
    }

    /// The user and system time of the process and its reaped children.
    fn cpu_seconds(&self) -> f64 {
        (self.ticks + self.reaped_ticks) as f64 / TICKS_PER_SECOND
    }
}

impl Cost {
    pub fn by_program(&self) -> BTreeMap<String, Self> {
        self.0.iter().map(|(name, cost)| (name.clone(), Self([(name.clone(), *cost)].into()))).collect()
    }

    pub fn cores(&self) -> f64 {
        self.0.values().map(|cost| cost.cores).sum()
    }

    pub fn mib(&self) -> f64 {
        self.0.values().map(|cost| cost.mib).sum()
    }
}

impl fmt::Display for Cost {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let programs: Vec<_> =
            self.0.iter().map(|(name, ProgramCost { cores, mib })| format!("{name} {cores:.3}, {mib:.0}")).collect();
        write!(f, "{:.3} cores, {:.0} MiB ({})", self.cores(), self.mib(), programs.join("; "))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    #[test]
    fn a_child_that_exits_between_two_readings_counts_once() {
        let usage = |at, stats: &[&str]| {
            let stats = stats.iter().map(|stat| Stat::parse(stat).unwrap());
            let programs =
                stats.map(|stat| (stat.name.clone(), ProgramUsage { cpu_seconds: stat.cpu_seconds(), mib: 0.0 }));
            Usage { at, programs: programs.collect() }
        };
        let first = ["1 (a) b) S 0 0 0 0 0 0 0 0 0 0 50 50 0 0 20", "2 (ffmpeg) S 1 0 0 0 0 0 0 0 0 0 300 0 0 0 20"];
        let first = usage(Instant::now(), &first);
        let second = usage(first.at + Duration::from_secs(4), &["1 (a) b) S 0 0 0 0 0 0 0 0 0 0 100 100 350 50 20"]);
        assert_eq!(second.since(&first).cores(), 0.5);
    }
}
