//! A child process: its specification, its start, and the task that owns it until it is reaped.

use crate::{ready::Ready, redact, users::RunAs};
use rustix::{
    io::Errno,
    process::{Pid, Signal, getpriority_process, kill_process, setpriority_pgrp},
};
use std::{
    ffi::OsString,
    fmt,
    fs::File,
    io::Write as _,
    os::fd::{AsFd, OwnedFd},
    path::{Path, PathBuf},
    process::{ExitStatus, Stdio},
    time::{Duration, Instant},
};
use tokio::{
    process::{Child, Command},
    sync::{mpsc, watch},
};

/// The log of a child that writes to our own standard output.
pub(crate) const STDOUT: &str = "/dev/stdout";
pub(crate) const PRIORITY_REFUSED: &str = "runs at normal CPU priority: a higher one needs CAP_SYS_NICE or RLIMIT_NICE";
/// A larger log is rotated.
const LOG_BYTES_MAX: u64 = 32 * 1024 * 1024;
const ROTATE_INTERVAL: Duration = Duration::from_secs(10);
/// Lines of a log shown with an error.
const TAIL_LINES: usize = 12;
/// Bytes of a log read for its last lines.
const TAIL_BYTES: u64 = 8 * 1024;

/// Environment variables.
pub type Env = Vec<(OsString, OsString)>;

/// The specification of a child. It is cloned for a restart.
#[derive(Clone)]
pub struct Spec {
    /// Unique; also the name of its log.
    pub name: String,
    pub program: PathBuf,
    pub args: Vec<OsString>,
    pub env: Env,
    pub dir: PathBuf,
    pub user: RunAs,
    /// Added to this process's nice value. A negative one applies only with `CAP_SYS_NICE` or within `RLIMIT_NICE`.
    pub niceness: i32,
    /// Standard output and error, rotated to `.old` when the cluster starts and by size.
    pub log: PathBuf,
    /// Removed from its output if that goes to [`STDOUT`]. Log files are as private as the secrets beside them.
    pub secret: Option<String>,
    /// The readiness check.
    pub ready: Ready,
    /// The startup timeout.
    pub ready_within: Duration,
    /// The signal for a graceful stop.
    pub stop: Signal,
    /// The grace period before it is killed.
    pub stop_within: Duration,
}

// The environment and the arguments may hold secrets.
proto::debug_fields!(Spec { name, program });

impl Default for Spec {
    fn default() -> Self {
        Self {
            name: String::new(),
            program: PathBuf::new(),
            args: Vec::new(),
            env: Vec::new(),
            dir: PathBuf::new(),
            user: RunAs::Us,
            niceness: 0,
            log: PathBuf::new(),
            secret: None,
            ready: Ready::Running,
            ready_within: Duration::from_secs(30),
            stop: Signal::TERM,
            // The services drain for at most 10 s by themselves.
            stop_within: Duration::from_secs(12),
        }
    }
}

/// Why a child failed.
#[derive(Debug, thiserror::Error)]
pub enum ChildError {
    /// The process could not be spawned.
    #[error("{name}: cannot run {}: {source}", program.display())]
    Spawn { name: String, program: PathBuf, source: std::io::Error },
    /// The process exited before it was ready, or a one-off command failed.
    #[error("{name} ended with {status}; {log}")]
    Ended {
        name: String,
        status: ExitStatus,
        /// The tail and path of its log.
        log: String,
    },
    /// It is running, but did not become ready in time.
    #[error("{name} was not ready within {within:?} (waiting for {want}: {last}); {log}")]
    NotReady {
        name: String,
        within: Duration,
        want: String,
        /// The result of the last readiness check.
        last: String,
        /// The tail and path of its log.
        log: String,
    },
    /// There is no child of that name.
    #[error("there is no child called {0}")]
    Unknown(String),
}

/// A command for a running child.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Order {
    /// Stop it gracefully as its `Spec` defines, and kill it after the grace period.
    Stop,
    Kill,
    /// Send it a signal and keep supervising it.
    Signal(Signal),
}

/// What a start does with the log of the previous run.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Log {
    Fresh,
    /// Restarts in quick succession must not replace the lines that explain the first crash.
    Continued,
}

/// A running child as its supervisor sees it.
#[derive(Debug, Clone)]
pub(crate) struct Running {
    pub(crate) spec: Spec,
    pub(crate) pid: u32,
    pub(crate) orders: mpsc::Sender<Order>,
    pub(crate) gone: watch::Receiver<Option<ExitStatus>>,
}

/// A child that exited without being stopped.
#[derive(Debug, Clone)]
pub struct UnexpectedExit {
    pub name: String,
    pub status: ExitStatus,
    pub uptime: Duration,
    pub log: PathBuf,
}

impl fmt::Display for UnexpectedExit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // A drained edge exits with status 0.
        let verb = if self.status.success() { "has exited" } else { "stopped unexpectedly" };
        write!(f, "{} {verb} ({}). Its log: {}", self.name, self.status, self.log.display())
    }
}

impl Spec {
    pub(crate) fn failed(&self, source: std::io::Error) -> ChildError {
        ChildError::Spawn { name: self.name.clone(), program: self.program.clone(), source }
    }

    /// Starts the process. It exits even if this one is killed: the kernel signals it when its parent thread exits.
    ///
    /// `setpriv` sets the parent death signal after changing the user, which would clear it. The child has its own
    /// process group, so that Ctrl-C reaches only this process, which controls the shutdown order.
    pub(crate) fn spawn(&self, stdin: Stdio, log: Log) -> std::io::Result<Child> {
        // Try the standard locations first, because an incomplete PATH would look like the child's failure.
        let setpriv =
            ["/usr/bin/setpriv", "/bin/setpriv"].into_iter().find(|path| Path::new(path).exists()).unwrap_or("setpriv");
        let log: OwnedFd = match (&self.secret, open_log(&self.log, log)?) {
            (Some(secret), log) if self.log == Path::new(STDOUT) => redact::pipe(secret.clone(), log)?.into(),
            (_, log) => log.into(),
        };
        let mut command = Command::new(setpriv);
        command.args(["--pdeathsig", "KILL"]).env_clear();
        if let RunAs::Other { uid, gid, .. } = &self.user {
            command.args(["--reuid", &uid.to_string(), "--regid", &gid.to_string(), "--init-groups"]);
        }
        command.arg("--").arg(&self.program).args(&self.args).envs(self.env.iter().cloned()).current_dir(&self.dir);
        let mut notes = File::from(log.try_clone()?);
        let child =
            command.process_group(0).stdin(stdin).stderr(log.try_clone()?).stdout(log).kill_on_drop(true).spawn()?;
        if self.niceness != 0
            && let Some(group) = child.id().and_then(|id| Pid::from_raw(id.cast_signed()))
        {
            match setpriority_pgrp(Some(group), getpriority_process(None)? + self.niceness) {
                Ok(()) | Err(Errno::SRCH) => {}
                Err(Errno::ACCESS | Errno::PERM) => {
                    // A full disk must not prevent the start.
                    drop(writeln!(notes, "{} {PRIORITY_REFUSED}", self.name));
                }
                Err(error) => return Err(error.into()),
            }
        }
        Ok(child)
    }
}

/// Starts the child and the task that owns it. The task reports unrequested exits on `deaths`.
pub(crate) fn start(spec: Spec, log: Log, deaths: mpsc::Sender<UnexpectedExit>) -> Result<Running, ChildError> {
    let child = spec.spawn(Stdio::null(), log).map_err(|source| spec.failed(source))?;
    let pid = child.id().expect("a child that was not waited for has a pid");
    let (orders, inbox) = mpsc::channel(4);
    let (exit_sender, gone) = watch::channel(None);
    tokio::spawn(supervise(child, spec.clone(), inbox, exit_sender, deaths));
    Ok(Running { spec, pid, orders, gone })
}

/// Owns the process. No other code signals or reaps it, so a recycled pid is never used.
async fn supervise(
    mut child: Child,
    spec: Spec,
    mut inbox: mpsc::Receiver<Order>,
    exit_sender: watch::Sender<Option<ExitStatus>>,
    deaths: mpsc::Sender<UnexpectedExit>,
) {
    let started = Instant::now();
    let deadline = loop {
        tokio::select! {
            biased;
            status = child.wait() => {
                let status = status.unwrap_or_default();
                exit_sender.send_replace(Some(status));
                // If the channel is full or closed, it is no longer being read.
                drop(deaths.try_send(UnexpectedExit { name: spec.name, status, uptime: started.elapsed(), log: spec.log }));
                return;
            }
            () = tokio::time::sleep(ROTATE_INTERVAL), if spec.log != Path::new(STDOUT) => {
                let log = spec.log.clone();
                if let Ok(Err(error)) = tokio::task::spawn_blocking(move || rotate(&log, LOG_BYTES_MAX)).await {
                    crate::say::note(&format!("Cannot rotate {}: {error}", spec.log.display()));
                }
            }
            // Dropping the supervisor stops its children.
            order = inbox.recv() => match order.unwrap_or(Order::Stop) {
                Order::Signal(number) => signal(&child, number),
                Order::Kill => break Duration::ZERO,
                Order::Stop => {
                    signal(&child, spec.stop);
                    break spec.stop_within;
                }
            },
        }
    };
    let mut deadline = deadline;
    let status = loop {
        tokio::select! {
            biased;
            status = child.wait() => break status.unwrap_or_default(),
            () = tokio::time::sleep(deadline) => {
                signal(&child, Signal::KILL);
                break child.wait().await.unwrap_or_default();
            }
            Some(Order::Kill) = inbox.recv() => deadline = Duration::ZERO,
        }
    };
    exit_sender.send_replace(Some(status));
}

fn signal(child: &Child, signal: Signal) {
    let pid = child.id().and_then(|pid| Pid::from_raw(i32::try_from(pid).ok()?));
    if let Some(pid) = pid {
        // Not reaped yet, so the pid is still its own; the only failure left is a child that just ended.
        kill_process(pid, signal).ok();
    }
}

fn open_log(path: &Path, log: Log) -> std::io::Result<File> {
    if path == Path::new(STDOUT) {
        return Ok(std::io::stdout().as_fd().try_clone_to_owned()?.into());
    }
    let is_rotated = match log {
        Log::Fresh => path.exists(),
        Log::Continued => path.metadata().is_ok_and(|metadata| metadata.len() > LOG_BYTES_MAX),
    };
    if is_rotated {
        std::fs::rename(path, path.with_extension("log.old"))?;
    }
    File::options().create(true).append(true).open(path)
}

/// Copies and truncates, because the child keeps the file open. It is truncated even if the disk has no room for the copy.
fn rotate(log: &Path, bytes_max: u64) -> std::io::Result<()> {
    if !log.metadata().is_ok_and(|metadata| metadata.len() > bytes_max) {
        return Ok(());
    }
    let copied = std::fs::copy(log, log.with_extension("log.old"));
    File::options().write(true).open(log)?.set_len(0)?;
    copied.map(drop)
}

/// A log's path and its last lines, indented. Invalid UTF-8 is replaced.
pub(crate) fn tail(log: &Path) -> String {
    if log == Path::new(STDOUT) {
        return "its output is above".to_owned();
    }
    use std::io::{Read, Seek, SeekFrom};
    let read = || -> std::io::Result<Vec<u8>> {
        let mut file = File::open(log)?;
        let length = file.metadata()?.len();
        file.seek(SeekFrom::Start(length.saturating_sub(TAIL_BYTES)))?;
        let mut bytes = Vec::new();
        file.take(TAIL_BYTES).read_to_end(&mut bytes)?;
        Ok(bytes)
    };
    let text =
        read().map_or_else(|error| format!("({error})"), |bytes| without_colour(&String::from_utf8_lossy(&bytes)));
    let lines: Vec<_> = text.lines().collect();
    let last = lines.get(lines.len().saturating_sub(TAIL_LINES)..).unwrap_or_default();
    let shown = if last.is_empty() {
        "\n  (empty)".to_owned()
    } else {
        last.iter().map(|line| format!("\n  {line}")).collect()
    };
    format!("last lines of {}:{shown}", log.display())
}

/// Strips ANSI colour codes.
pub fn without_colour(line: &str) -> String {
    let mut plain = String::with_capacity(line.len());
    let mut rest = line;
    while let Some((before, after)) = rest.split_once("\u{1b}[") {
        plain.push_str(before);
        rest = after.split_once('m').map_or("", |(_, behind)| behind);
    }
    plain.push_str(rest);
    plain
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_open_log_is_rotated_by_size() {
        let path = std::env::temp_dir().join(format!("keystone-rotate-{}.log", std::process::id()));
        let mut log = open_log(&path, Log::Fresh).unwrap();
        for line in ["one ", "two ", "three ", "four ", "five "] {
            log.write_all(line.as_bytes()).unwrap();
            rotate(&path, 6).unwrap();
        }
        for (path, expected) in [(path.with_extension("log.old"), "three four "), (path, "five ")] {
            assert_eq!(std::fs::read_to_string(&path).unwrap(), expected);
            std::fs::remove_file(path).unwrap();
        }
    }
}
