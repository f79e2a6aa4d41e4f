//! Starts the processes that a benchmark measures, and reads their usage from `/proc`. They inherit no environment, and end with the benchmark.

use anyhow::{Context as _, bail};
use std::{
    collections::{BTreeMap, HashMap},
    fs,
    net::{Ipv4Addr, SocketAddr, UdpSocket},
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    time::{Duration, Instant},
};
use supervisor::{config::Config, tools};

/// Clock ticks in a second of CPU time as `/proc` counts it: `USER_HZ`, 100 on every Linux there is.
const TICKS: f64 = 100.0;

/// How long a child may take to end when asked to, before it is killed.
const STOP_TIMEOUT: Duration = Duration::from_secs(3);
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// A child process, which is stopped when this is dropped.
#[derive(Debug)]
pub(crate) struct Process {
    child: Child,
}

impl Process {
    /// Starts a program with these arguments and only this environment. Its output goes to `log`.
    pub(crate) fn start(program: &Path, args: &[&str], env: &[(&str, String)], log: &Path) -> anyhow::Result<Self> {
        let out = fs::File::create(log).with_context(|| log.display().to_string())?;
        let child = Command::new("setpriv")
            .args(["--pdeathsig", "KILL", "--"])
            .arg(program)
            .args(args)
            .env_clear()
            .envs(env.iter().map(|(name, value)| (*name, value.as_str())))
            .env("PATH", "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin")
            .stdin(Stdio::null())
            .stderr(out.try_clone()?)
            .stdout(out)
            .spawn()
            .with_context(|| format!("{}: is it built, and setpriv installed?", program.display()))?;
        Ok(Self { child })
    }

    /// CPU seconds, user and system, of it and its running children.
    pub(crate) fn cpu_seconds(&self) -> anyhow::Result<f64> {
        let pids = std::iter::once(self.child.id()).chain(children(self.child.id()));
        pids.map(cpu_seconds).sum()
    }

    /// CPU time in nanoseconds, for intervals in which the 10 ms ticks of [`Self::cpu_seconds`] are too coarse.
    pub(crate) fn thread_times(&self) -> anyhow::Result<ThreadTimes> {
        thread_times(self.id())
    }

    /// Resident memory in bytes.
    pub(crate) fn resident(&self) -> anyhow::Result<u64> {
        resident(self.id())
    }

    pub(crate) fn id(&self) -> u32 {
        self.child.id()
    }
}

impl Drop for Process {
    /// Sends `SIGTERM` first, because a master that is killed leaves its workers behind.
    fn drop(&mut self) {
        let pid = rustix::process::Pid::from_child(&self.child);
        let term = rustix::process::Signal::TERM;
        // This fails if the process has already exited, which the loop below detects.
        rustix::process::kill_process(pid, term).ok();
        let asked = Instant::now();
        while asked.elapsed() < STOP_TIMEOUT {
            match self.child.try_wait() {
                Ok(None) => std::thread::sleep(POLL_INTERVAL),
                Ok(Some(_)) | Err(_) => return,
            }
        }
        drop(self.child.kill());
        drop(self.child.wait());
    }
}

/// The CPU time of each thread of a process.
#[derive(Debug)]
pub(crate) struct ThreadTimes(HashMap<PathBuf, Duration>);

impl ThreadTimes {
    /// Threads that have exited meanwhile are not counted.
    pub(crate) fn since(&self, earlier: &Self) -> Duration {
        self.0.keys().map(|thread| self.of_since(thread, earlier)).sum()
    }

    /// The same by the threads' names, without their numbers. Call it while they are running.
    pub(crate) fn by_name_since(&self, earlier: &Self) -> BTreeMap<String, Duration> {
        let mut times = BTreeMap::new();
        for thread in self.0.keys() {
            let Ok(name) = fs::read_to_string(thread.join("comm")) else { continue };
            let name = name.trim_end_matches(|letter: char| !letter.is_alphabetic());
            *times.entry(name.to_owned()).or_default() += self.of_since(thread, earlier);
        }
        times
    }

    fn of_since(&self, thread: &Path, earlier: &Self) -> Duration {
        self.0[thread].saturating_sub(earlier.0.get(thread).copied().unwrap_or_default())
    }
}

pub(crate) fn thread_times(pid: u32) -> anyhow::Result<ThreadTimes> {
    let read = |thread: fs::DirEntry| {
        let nanoseconds = fs::read_to_string(thread.path().join("schedstat")).ok()?.split(' ').next()?.parse().ok()?;
        Some((thread.path(), Duration::from_nanos(nanoseconds)))
    };
    let times: HashMap<_, _> = fs::read_dir(format!("/proc/{pid}/task"))?.flatten().filter_map(read).collect();
    if times.values().all(Duration::is_zero) {
        bail!("this kernel has no scheduler statistics (CONFIG_SCHED_INFO)");
    }
    Ok(ThreadTimes(times))
}

pub(crate) fn resident(pid: u32) -> anyhow::Result<u64> {
    let status = fs::read_to_string(format!("/proc/{pid}/status")).context("it is gone")?;
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:")).context("no VmRSS")?;
    let kib: u64 = line.trim().trim_end_matches(" kB").parse()?;
    Ok(kib * 1024)
}

pub(crate) fn cpu_seconds(pid: u32) -> anyhow::Result<f64> {
    let stat = fs::read_to_string(format!("/proc/{pid}/stat")).context("it is gone")?;
    // The name in parentheses may hold anything; fields are counted behind it, from the third.
    let (_, fields) = stat.rsplit_once(") ").context("no stat")?;
    let ticks: u32 = fields.split(' ').skip(11).take(2).map(|field| field.parse().unwrap_or(0)).sum();
    Ok(f64::from(ticks) / TICKS)
}

pub(crate) fn children(pid: u32) -> Vec<u32> {
    let threads = fs::read_dir(format!("/proc/{pid}/task")).into_iter().flatten().flatten();
    let listed: String = threads.filter_map(|thread| fs::read_to_string(thread.path().join("children")).ok()).collect();
    listed.split_whitespace().filter_map(|child| child.parse().ok()).collect()
}

/// A loopback address on which a child can listen for UDP.
pub(crate) fn free_udp_address() -> std::io::Result<SocketAddr> {
    UdpSocket::bind((Ipv4Addr::LOCALHOST, 0))?.local_addr()
}

/// A program in `KEYSTONE_BIN_DIR`, or else beside this one.
pub(crate) fn beside(name: &'static str) -> anyhow::Result<PathBuf> {
    Ok(tools::ours(&Config::from_process()?, name)?)
}
