//! The CPU time that this process may use and has used, also under a cgroup's quota.

use rustix::time::{ClockId, clock_gettime};
use std::{
    fs,
    path::{Path, PathBuf},
    time::Duration,
};

#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Cpu {
    /// The cores that it may run on, or its quota if that is less.
    pub(crate) cores: f64,
    /// Set under a quota, which ffmpeg and all other processes of the cgroup share.
    cgroup: Option<Cgroup>,
}

/// Where a cgroup counts its CPU time.
#[derive(Debug, Clone, PartialEq)]
enum Cgroup {
    V1(PathBuf),
    V2(PathBuf),
}

impl Cpu {
    pub(crate) fn detect() -> Self {
        Self::detect_in(Path::new("/"))
    }

    fn detect_in(root: &Path) -> Self {
        // `available_parallelism` rounds a quota down to whole cores.
        let whole_cores = || std::thread::available_parallelism().ok()?.get().try_into().ok();
        let cores = f64::from(allowed_cores(root).or_else(whole_cores).unwrap_or(1));
        let groups = read(&root.join("proc/self/cgroup")).unwrap_or_default();
        let quotas = groups.lines().flat_map(|line| quotas(&root.join("sys/fs/cgroup"), line));
        quotas.fold(Self { cores, cgroup: None }, |least, (cores, cgroup)| {
            if cores < least.cores { Self { cores, cgroup: Some(cgroup) } } else { least }
        })
    }

    /// Without a quota, child processes do not count: ffmpeg runs at a lower priority and has its own budget.
    pub(crate) fn used(&self) -> Option<Duration> {
        match &self.cgroup {
            Some(cgroup) => cgroup.used(),
            None => clock_gettime(ClockId::ProcessCPUTime).try_into().ok(),
        }
    }
}

impl Cgroup {
    fn used(&self) -> Option<Duration> {
        match self {
            Self::V1(dir) => read(&dir.join("cpuacct.usage"))?.trim().parse().ok().map(Duration::from_nanos),
            Self::V2(dir) => field(&dir.join("cpu.stat"), "usage_usec ")?.parse().ok().map(Duration::from_micros),
        }
    }
}

/// The quotas of the cgroup in a line of `/proc/self/cgroup`, and of its ancestors. A container may see only some of them.
fn quotas(mount: &Path, line: &str) -> Vec<(f64, Cgroup)> {
    let [_, controllers, path] = line.splitn(3, ':').collect::<Vec<_>>()[..] else { return Vec::new() };
    let quota = |group: &Path| {
        let (text, cgroup) = if controllers.is_empty() {
            (read(&mount.join(group).join("cpu.max"))?, Cgroup::V2(mount.join(group)))
        } else {
            controllers.split(',').find(|name| *name == "cpu")?;
            let [quota, period] =
                ["quota", "period"].map(|name| mount.join("cpu").join(group).join(format!("cpu.cfs_{name}_us")));
            (format!("{} {}", read(&quota)?, read(&period)?), Cgroup::V1(mount.join("cpuacct").join(group)))
        };
        // No limit is `max` or -1.
        let mut numbers = text.split_whitespace().map(|word| word.parse::<u32>().ok().filter(|number| *number > 0));
        let cores = f64::from(numbers.next()??) / f64::from(numbers.next()??);
        cgroup.used().map(|_| (cores, cgroup))
    };
    Path::new(path.trim_start_matches('/')).ancestors().filter_map(quota).collect()
}

fn allowed_cores(root: &Path) -> Option<u32> {
    let mask = field(&root.join("proc/self/status"), "Cpus_allowed:")?;
    let allowed: u32 = mask.chars().filter_map(|digit| digit.to_digit(16)).map(u32::count_ones).sum();
    // The mask can include cores that are offline.
    let is_core = |line: &&str| line.strip_prefix("cpu").is_some_and(|rest| rest.starts_with(char::is_numeric));
    let online = read(&root.join("proc/stat"))?.lines().filter(is_core).count().try_into().ok()?;
    Some(allowed.min(online)).filter(|cores| *cores > 0)
}

fn field(path: &Path, prefix: &str) -> Option<String> {
    read(path)?.lines().find_map(|line| Some(line.strip_prefix(prefix)?.trim().to_owned()))
}

fn read(path: &Path) -> Option<String> {
    fs::read_to_string(path).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The cores and the cgroup's CPU seconds on a machine with these files, of whose eight cores the process may use four.
    fn detect(cgroups: &str, files: &[(&str, &str)]) -> (f64, Option<u64>) {
        let root = std::env::temp_dir().join(format!("keystone-cpu-{}", kit::random::letters(12)));
        let stat = format!("cpu  1\n{}", (0..8).map(|core| format!("cpu{core} 1\n")).collect::<String>());
        let own = [("self/cgroup", cgroups), ("self/status", "Cpus_allowed:\t00,0000003c\n"), ("stat", &stat)];
        let files = files.iter().map(|(name, text)| (root.join("sys/fs/cgroup").join(name), *text));
        for (path, text) in files.chain(own.map(|(name, text)| (root.join("proc").join(name), text))) {
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
        }
        let cpu = Cpu::detect_in(&root);
        let used = cpu.cgroup.as_ref().map(|_| cpu.used().unwrap().as_secs());
        fs::remove_dir_all(root).unwrap();
        (cpu.cores, used)
    }

    #[test]
    fn quota_of_a_container_is_not_rounded() {
        let stat = ("cpu.stat", "usage_usec 7000000\nuser_usec 1\n");
        assert_eq!(detect("0::/\n", &[("cpu.max", "190000 100000\n"), stat]), (1.9, Some(7)));
        assert_eq!(detect("0::/\n", &[("cpu.max", "50000 100000\n"), stat]), (0.5, Some(7)));
        assert_eq!(detect("0::/\n", &[("cpu.max", "max 100000\n"), stat]), (4.0, None));
        assert_eq!(detect("0::/\n", &[("cpu.max", "600000 100000\n"), stat]), (4.0, None));
    }

    #[test]
    fn smallest_quota_of_the_ancestors_counts() {
        let files = [
            ("media.slice/cpu.max", "150000 100000"),
            ("media.slice/cpu.stat", "usage_usec 9000000"),
            ("media.slice/edge.service/cpu.max", "300000 100000"),
            ("media.slice/edge.service/cpu.stat", "usage_usec 2000000"),
        ];
        assert_eq!(detect("0::/media.slice/edge.service\n", &files), (1.5, Some(9)));
    }

    #[test]
    fn cgroup_v1_of_a_container_is_mounted_without_its_path() {
        let cgroups = "5:cpuset:/docker/1\n4:cpu,cpuacct:/docker/1\n0::/\n";
        let files = |quota| {
            [
                ("cpu/cpu.cfs_quota_us", quota),
                ("cpu/cpu.cfs_period_us", "100000\n"),
                ("cpuacct/cpuacct.usage", "3000000000\n"),
            ]
        };
        assert_eq!(detect(cgroups, &files("250000\n")), (2.5, Some(3)));
        assert_eq!(detect(cgroups, &files("-1\n")), (4.0, None));
    }

    #[test]
    fn this_machine_has_at_least_its_whole_cores() {
        let cpu = Cpu::detect();
        let whole = u32::try_from(std::thread::available_parallelism().unwrap().get()).unwrap();
        assert!((cpu.cores.floor().max(1.0) - f64::from(whole)).abs() < 0.5 && cpu.used().is_some(), "{cpu:?}");
    }
}
