//! Starts every ffmpeg of the edge. That program decodes untrusted input, so it gets no secrets, no network and limited memory.

mod seccomp;

use crate::config::Ffmpeg;
use bytes::Bytes;
use command_fds::{CommandFdExt as _, FdMapping};
use rustix::process::{Pid, Resource, Rlimit, getpriority_process, getrlimit, prlimit, setpriority_process};
use std::{ffi::OsStr, io, process::Stdio};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::unix::pipe,
    process::Child,
    runtime::Handle,
};

/// The file descriptor of the first of [`Command::output_pipes`].
pub(crate) const FIRST_OUTPUT_FD: u8 = 3;
/// Enough for 4K HEVC with a ladder.
const MEMORY_MAX: u64 = 2 * 1024 * 1024 * 1024;
const ALLOCATION_MAX: u32 = 128 * 1024 * 1024;
/// The largest frame that any level of H.264 or HEVC allows.
const PIXELS_MAX: u32 = 8_192 * 4_352;
/// Forwarding media comes first on a busy edge. With a much lower priority, ffmpeg would fall behind real time.
const NICENESS: i32 = 2;

/// An ffmpeg that reads one format from its standard input, and is killed when it is dropped.
#[derive(Debug)]
pub(crate) struct Command {
    inner: tokio::process::Command,
    uses_hardware: bool,
}

impl Command {
    /// `input_options` go before `-i`, and override the defaults.
    pub(crate) fn new(ffmpeg: &Ffmpeg, demuxer: &str, input_options: &[&str]) -> io::Result<Self> {
        let Ffmpeg::Program { name, environment } = ffmpeg else { return Err(io::ErrorKind::NotFound.into()) };
        let mut inner = tokio::process::Command::new(name);
        inner.args(["-hide_banner", "-nostdin", "-loglevel", "error", "-threads", "1"]);
        inner.args(["-max_alloc", &ALLOCATION_MAX.to_string(), "-max_pixels", &PIXELS_MAX.to_string()]);
        inner.args(input_options).args(["-protocol_whitelist", "pipe", "-f", demuxer, "-i", "pipe:0"]);
        inner.env_clear().envs(environment);
        inner.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null()).kill_on_drop(true);
        Ok(Self { inner, uses_hardware: false })
    }

    /// Adds output options.
    pub(crate) fn args(&mut self, args: impl IntoIterator<Item = impl AsRef<OsStr>>) -> &mut Self {
        self.inner.args(args);
        self
    }

    /// Allows the Unix sockets that GPU drivers open.
    pub(crate) const fn use_hardware(&mut self, wanted: bool) -> &mut Self {
        self.uses_hardware = wanted;
        self
    }

    /// Pipes the standard error, which the caller must then read.
    pub(crate) fn capture_errors(&mut self) -> &mut Self {
        self.inner.stderr(Stdio::piped());
        self
    }

    /// Replaces the standard output by `count` pipes, from [`FIRST_OUTPUT_FD`] on. They end only once this command is dropped.
    pub(crate) fn output_pipes(&mut self, count: usize) -> io::Result<Vec<pipe::Receiver>> {
        let mut mappings = Vec::new();
        let mut pipes = Vec::new();
        for child_fd in (FIRST_OUTPUT_FD.into()..).take(count) {
            let (reader, writer) = io::pipe()?;
            mappings.push(FdMapping { parent_fd: writer.into(), child_fd });
            pipes.push(pipe::Receiver::from_owned_fd(reader.into())?);
        }
        self.inner.stdout(Stdio::null()).fd_mappings(mappings).map_err(io::Error::other)?;
        Ok(pipes)
    }

    /// Runs it on `input`, and returns its standard output.
    pub(crate) async fn output(&mut self, input: &[u8], len_max: u64) -> io::Result<Bytes> {
        let mut child = self.spawn()?;
        let no_frame = || io::Error::other(format!("ffmpeg decoded no frame, or wrote more than {len_max} bytes"));
        let mut stdin = child.stdin.take().ok_or_else(no_frame)?;
        let stdout = child.stdout.take().ok_or_else(no_frame)?;
        // ffmpeg may close its input once it has a frame.
        let write = async move { stdin.write_all(input).await.ok() };
        let read = async {
            let mut out = Vec::new();
            stdout.take(len_max + 1).read_to_end(&mut out).await.map(|_| out)
        };
        let (out, _) = tokio::join!(read, write);
        let out = out?;
        let status = child.wait().await?;
        (status.success() && (1..=len_max).contains(&(out.len() as u64))).then(|| out.into()).ok_or_else(no_frame)
    }

    /// A child inherits the seccomp filter and priority of the thread that starts it, so each gets a thread of its own.
    pub(crate) fn spawn(&mut self) -> io::Result<Child> {
        let filter = seccomp::filter(self.uses_hardware).map_err(io::Error::other)?;
        let runtime = Handle::current();
        let child = std::thread::scope(|scope| {
            let thread = std::thread::Builder::new().name("spawn-ffmpeg".into()).spawn_scoped(scope, || {
                let _runtime = runtime.enter();
                seccompiler::apply_filter(&filter)
                    .map_err(|error| io::Error::other(format!("cannot install a seccomp filter: {error}")))?;
                setpriority_process(None, getpriority_process(None)? + NICENESS)?;
                self.inner.spawn()
            })?;
            thread.join().map_err(|_| io::Error::other("the spawning thread panicked"))?
        })?;
        // The limits take effect before it gets any input.
        let pid = child.id().and_then(|id| Pid::from_raw(id.cast_signed()));
        let pid = pid.ok_or_else(|| io::Error::other("ffmpeg has no process ID"))?;
        for (resource, limit) in [(Resource::Data, MEMORY_MAX), (Resource::Core, 0)] {
            let limit = Some(getrlimit(resource).current.map_or(limit, |own| own.min(limit)));
            prlimit(Some(pid), resource, Rlimit { current: limit, maximum: limit })?;
        }
        Ok(child)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// What a Python statement prints when it runs in place of ffmpeg, or the name of its exception.
    async fn confined(statement: &str, uses_hardware: bool) -> String {
        let script = format!(
            "import fcntl, os, resource, socket, sys\nsys.stdin.read()\ntry: {statement}\nexcept OSError as error: print(type(error).__name__)"
        );
        let mut inner = tokio::process::Command::new("python3");
        inner.args(["-c", &script]).stdin(Stdio::piped()).stdout(Stdio::piped());
        let output = Command { inner, uses_hardware }.spawn().unwrap().wait_with_output().await.unwrap();
        assert!(output.status.success(), "{statement}");
        String::from_utf8(output.stdout).unwrap().trim().to_owned()
    }

    #[tokio::test]
    async fn child_has_limited_memory_and_cannot_reach_the_network_or_the_edge() {
        assert_eq!(confined("print(resource.getrlimit(resource.RLIMIT_DATA)[1])", false).await, MEMORY_MAX.to_string());
        for uses_hardware in [false, true] {
            for statement in [
                "socket.socket(socket.AF_INET)",
                "socket.socket(socket.AF_INET6, socket.SOCK_DGRAM)",
                "os.kill(os.getppid(), 0)",
                "resource.prlimit(os.getppid(), resource.RLIMIT_NOFILE)",
                "fcntl.fcntl(0, fcntl.F_SETOWN, os.getppid())",
            ] {
                assert_eq!(confined(statement, uses_hardware).await, "PermissionError", "{statement}");
            }
        }
        assert!(std::net::TcpListener::bind("127.0.0.1:0").is_ok(), "the edge itself keeps its network");
    }

    #[tokio::test]
    async fn only_a_hardware_encoder_gets_unix_sockets() {
        let listen =
            "s = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET); s.bind(''); s.listen(); print('listens')";
        assert_eq!([confined(listen, false).await, confined(listen, true).await], ["PermissionError", "listens"]);
    }
}
