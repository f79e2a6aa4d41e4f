//! Notices a hypervisor that gives this machine's cores to others, which makes real-time trials fail.

use super::{Notes, locked};
use std::time::Duration;

const SAMPLE_INTERVAL: Duration = Duration::from_secs(10);
const REPORTED_PERCENT_MIN: u64 = 10;
/// The position in a `cpu` line of `/proc/stat`. The columns after it repeat time that earlier ones include.
const STEAL_COLUMN: usize = 7;

/// Samples `/proc/stat` until it is dropped.
pub(crate) struct Steal(Notes<Vec<String>>);

impl Steal {
    pub(crate) fn watch() -> Self {
        Self(Notes::start(async |samples| {
            // Only Linux has the file.
            while let Ok(stat) = tokio::fs::read_to_string("/proc/stat").await {
                locked::<Vec<String>>(&samples).extend(stat.lines().next().map(str::to_owned));
                tokio::time::sleep(SAMPLE_INTERVAL).await;
            }
        }))
    }

    pub(crate) fn warning(&self) -> Option<String> {
        warning(&self.0.read())
    }
}

/// Stolen and total ticks.
fn ticks(line: &str) -> Option<(u64, u64)> {
    let columns: Vec<u64> = line.split_whitespace().filter_map(|word| word.parse().ok()).collect();
    Some((*columns.get(STEAL_COLUMN)?, columns.get(..=STEAL_COLUMN)?.iter().sum()))
}

fn warning(samples: &[String]) -> Option<String> {
    let samples: Vec<_> = samples.iter().filter_map(|line| ticks(line)).collect();
    let percent = |[a, b]: &[(u64, u64); 2]| (100 * b.0.saturating_sub(a.0)).checked_div(b.1.saturating_sub(a.1));
    let high: Vec<_> =
        samples.array_windows().filter_map(percent).filter(|percent| *percent >= REPORTED_PERCENT_MIN).collect();
    let (worst, seconds) = (high.iter().max()?, SAMPLE_INTERVAL.as_secs() * high.len() as u64);
    Some(format!("the hypervisor took {REPORTED_PERCENT_MIN}% or more of the CPU for {seconds} s, at worst {worst}%"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_intervals_with_much_steal_are_reported() {
        let samples = [(0, 0), (95, 5), (150, 50), (230, 70)]
            .map(|(user, steal)| format!("cpu  {user} 0 0 0 0 0 0 {steal} {user} 0"));
        assert_eq!(warning(&samples[..2]), None);
        assert_eq!(warning(&samples).unwrap(), "the hypervisor took 10% or more of the CPU for 20 s, at worst 45%");
    }
}
