//! Measures the CPU time that other processes and the hypervisor take while a real-time check runs.
//!
//! This process, its descendants and kernel threads do not count, so overload that Keystone or its clients cause excuses nothing.

use super::{Collector, locked, usage::Stat};
use crate::expected::Machine;
use std::{
    collections::{HashMap, HashSet},
    fs, io,
    process::ExitCode,
    time::Duration,
};

const SAMPLE_INTERVAL: Duration = Duration::from_secs(1);
/// The load is averaged over three intervals, so that a program that starts and ends at once is no overload.
const WINDOW_SAMPLES: usize = 4;
/// The default loads leave half of the machine free. Others may take half of that.
const OTHERS_PERCENT_MAX: u64 = 25;
/// The position in a `cpu` line of `/proc/stat`. The columns after it repeat time that earlier ones include.
const STEAL_COLUMN: usize = 7;
const INIT_PID: u32 = 1;

/// Clock ticks of all cores since the machine started.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Sample {
    others: u64,
    total: u64,
}

/// What `/proc` says at one moment.
struct Reading {
    cpu_line: String,
    processes: HashMap<u32, Stat>,
}

/// Samples `/proc` until it is finished. Where that cannot be read, the machine counts as quiet, and lateness fails.
pub(crate) struct Interference(Collector<Vec<Sample>>);

impl Interference {
    pub(crate) fn watch() -> Self {
        Self::watch_beside(std::process::id())
    }

    fn watch_beside(own_pid: u32) -> Self {
        Self(Collector::start(async move |samples| {
            let mut own = HashSet::from([own_pid]);
            while let Ok(Some(reading)) = tokio::task::spawn_blocking(read_machine).await
                && let Some(sample) = sample(&reading, &mut own)
            {
                locked::<Vec<Sample>>(&samples).push(sample);
                tokio::time::sleep(SAMPLE_INTERVAL).await;
            }
        }))
    }

    pub(crate) fn finish(self) -> Machine {
        judge(&self.0.read())
    }
}

/// `keystone-trials interference`, for tests in other languages.
pub async fn command() -> anyhow::Result<ExitCode> {
    let interference = Interference::watch_beside(std::os::unix::process::parent_id());
    tokio::task::spawn_blocking(|| io::copy(&mut io::stdin(), &mut io::sink())).await??;
    match interference.finish() {
        Machine::Overloaded { others_percent } => supervisor::say::out(&others_percent.to_string()),
        Machine::Quiet | Machine::Saturated => supervisor::say::out("null"),
    }
    Ok(ExitCode::SUCCESS)
}

fn read_machine() -> Option<Reading> {
    let read_process = |entry: fs::DirEntry| {
        let pid = entry.file_name().to_str()?.parse().ok()?;
        let stat = Stat::parse(&fs::read_to_string(entry.path().join("stat")).ok()?)?;
        Some((pid, stat))
    };
    let processes = fs::read_dir("/proc").ok()?.flatten().filter_map(read_process).collect();
    let cpu_line = fs::read_to_string("/proc/stat").ok()?.lines().next()?.to_owned();
    Some(Reading { cpu_line, processes })
}

/// `own` remembers descendants, because a process that loses its parent would otherwise add its whole life to the others' time.
fn sample(Reading { cpu_line, processes }: &Reading, own: &mut HashSet<u32>) -> Option<Sample> {
    own.retain(|pid| processes.contains_key(pid));
    let columns: Vec<u64> = cpu_line.split_whitespace().filter_map(|word| word.parse().ok()).collect();
    let mut others = *columns.get(STEAL_COLUMN)?;
    for (pid, stat) in processes {
        let lineage = std::iter::successors(Some(*pid), |pid| Some(processes.get(pid)?.parent));
        if lineage.take(processes.len()).any(|pid| own.contains(&pid)) {
            own.insert(*pid);
            continue;
        }
        if stat.is_kernel_thread {
            continue;
        }
        others += stat.ticks;
        // Init also reaps the children of the services that a trial kills.
        if *pid != INIT_PID {
            others += stat.reaped_ticks;
        }
    }
    Some(Sample { others, total: columns.get(..=STEAL_COLUMN)?.iter().sum() })
}

fn judge(samples: &[Sample]) -> Machine {
    let percent = |[first, .., last]: &[Sample; WINDOW_SAMPLES]| {
        (100 * last.others.saturating_sub(first.others)).checked_div(last.total.saturating_sub(first.total))
    };
    match samples.array_windows().filter_map(percent).max() {
        Some(others_percent) if others_percent > OTHERS_PERCENT_MAX => Machine::Overloaded { others_percent },
        Some(_) | None => Machine::Quiet,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_other_processes_and_the_hypervisor_count() {
        let stats = [
            (1, "1 (init) S 0 0 0 0 0 0 0 0 0 0 1 0 9000 0"),
            (2, "2 (ksoftirqd/0) S 0 0 0 0 0 2129984 0 0 0 0 0 9000 0 0"),
            (3, "3 (make) S 1 0 0 0 0 0 0 0 0 0 10 10 200 100"),
            (4, "4 (keystone-trials) S 3 0 0 0 0 0 0 0 0 0 9000 0 9000 0"),
            (5, "5 (edge-gateway) R 4 0 0 0 0 0 0 0 0 0 9000 0 0 0"),
            (6, "6 (ffmpeg) R 5 0 0 0 0 0 0 0 0 0 9000 0 0 0"),
        ];
        let processes = stats.map(|(pid, stat)| (pid, Stat::parse(stat).unwrap())).into();
        let mut reading = Reading { cpu_line: "cpu  50000 0 9000 7000 0 0 0 4000 123 0".to_owned(), processes };
        let mut own = HashSet::from([4]);
        let expected = Some(Sample { others: 4_321, total: 70_000 });
        assert_eq!(sample(&reading, &mut own), expected);

        reading.processes.remove(&5);
        reading.processes.get_mut(&6).unwrap().parent = INIT_PID;
        assert_eq!(sample(&reading, &mut own), expected, "an orphan is still ours");
    }

    #[test]
    fn the_busiest_window_decides() {
        let of = |ticks: &[u64]| {
            let samples = ticks.iter().zip(0..).map(|(others, second)| Sample { others: *others, total: 100 * second });
            judge(&samples.collect::<Vec<_>>())
        };
        assert_eq!(of(&[]), Machine::Quiet);
        assert_eq!(of(&[0, 25, 50, 75, 100]), Machine::Quiet);
        assert_eq!(of(&[0, 0, 70, 70, 70]), Machine::Quiet);
        assert_eq!(of(&[900, 0, 0, 0]), Machine::Quiet);
        assert_eq!(of(&[0, 0, 0, 60, 120, 120, 120, 120]), Machine::Overloaded { others_percent: 40 });
    }

    #[test]
    fn this_machine_can_be_sampled() {
        assert!(sample(&read_machine().unwrap(), &mut HashSet::new()).unwrap().total > 0);
    }
}
