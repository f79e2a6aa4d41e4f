//! Starts every ffmpeg of the edge. That program decodes untrusted input, so it gets no secrets, no network and limited memory.

mod files;
mod seccomp;

use crate::{config::Ffmpeg, metrics::Metrics};
use bytes::Bytes;
use caps::{CapSet, Capability, errors::CapsError};
use command_fds::{CommandFdExt as _, FdMapping};
use files::Files;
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

/// Root needs the first to find an ffmpeg in a user's home. systemd may grant the second, and kills a service that changes its capabilities.
const HARMLESS_CAPABILITIES: [Capability; 2] = [Capability::CAP_DAC_READ_SEARCH, Capability::CAP_NET_BIND_SERVICE];

/// Tells the metrics, and through them `keystone doctor`, whether ffmpeg can run.
pub(crate) fn report(ffmpeg: &Ffmpeg, metrics: &Metrics) {
    let has_landlock = files::has_landlock();
    metrics.edge.ffmpeg.set(ffmpeg.is_installed().into());
    metrics.edge.landlock.set(has_landlock.into());
    if ffmpeg.is_installed() && !has_landlock {
        tracing::error!(
            "Landlock is unavailable: ffmpeg runs only with EDGE_FFMPEG_PATHS=/, and can then read every secret"
        );
    }
}

/// An ffmpeg that reads one format from its standard input, and is killed when it is dropped.
#[derive(Debug)]
pub(crate) struct Command {
    inner: tokio::process::Command,
    files: Files,
    uses_hardware: bool,
}

impl Command {
    /// `input_options` go before `-i`, and override the defaults.
    pub(crate) fn new(ffmpeg: &Ffmpeg, demuxer: &str, input_options: &[&str]) -> io::Result<Self> {
        let mut command = Self::without_arguments(ffmpeg)?;
        let inner = &mut command.inner;
        inner.args(["-hide_banner", "-nostdin", "-loglevel", "error", "-threads", "1"]);
        inner.args(["-max_alloc", &ALLOCATION_MAX.to_string(), "-max_pixels", &PIXELS_MAX.to_string()]);
        inner.args(input_options).args(["-protocol_whitelist", "pipe", "-f", demuxer, "-i", "pipe:0"]);
        Ok(command)
    }

    fn without_arguments(ffmpeg: &Ffmpeg) -> io::Result<Self> {
        let Ffmpeg::Program { environment, paths, .. } = ffmpeg else { return Err(io::ErrorKind::NotFound.into()) };
        let program = ffmpeg.locate().ok_or(io::ErrorKind::NotFound)?;
        let files = Files::new(&program, environment.get("LD_LIBRARY_PATH").map_or("", String::as_str), paths)?;
        let mut inner = tokio::process::Command::new(program);
        inner.env_clear().envs(environment);
        inner.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null()).kill_on_drop(true);
        Ok(Self { inner, files, uses_hardware: false })
    }

    /// Adds output options.
    pub(crate) fn args(&mut self, args: impl IntoIterator<Item = impl AsRef<OsStr>>) -> &mut Self {
        self.inner.args(args);
        self
    }

    /// Allows the devices and Unix sockets that GPU drivers open.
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

    /// A child inherits the restrictions and priority of the thread that starts it, so each gets a thread of its own.
    pub(crate) fn spawn(&mut self) -> io::Result<Child> {
        let runtime = Handle::current();
        let child = std::thread::scope(|scope| {
            let thread = std::thread::Builder::new().name("spawn-ffmpeg".into()).spawn_scoped(scope, || {
                let _runtime = runtime.enter();
                self.restrict_thread()?;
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

    fn restrict_thread(&self) -> io::Result<()> {
        self.files.restrict_thread(self.uses_hardware)?;
        drop_capabilities().map_err(io::Error::other)?;
        for filter in seccomp::filters(self.uses_hardware).map_err(io::Error::other)? {
            seccompiler::apply_filter(&filter)
                .map_err(|error| io::Error::other(format!("cannot install a seccomp filter: {error}")))?;
        }
        Ok(())
    }
}

/// Root could otherwise load a kernel module. A seccomp filter forbids new privileges, so the program does not regain them when it starts.
fn drop_capabilities() -> Result<(), CapsError> {
    for set in [CapSet::Inheritable, CapSet::Effective, CapSet::Permitted] {
        let mut held = caps::read(None, set)?;
        if held.extract_if(|capability| !HARMLESS_CAPABILITIES.contains(capability)).count() > 0 {
            caps::set(None, set, &held)?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::{
        fs,
        os::unix::net::UnixListener,
        path::{Path, PathBuf},
    };

    const PYTHON: &str = "/usr/bin/python3";

    /// It is removed when this is dropped.
    struct Folder(PathBuf);

    impl Folder {
        fn with_secret() -> Self {
            let folder = std::env::temp_dir().join(format!("keystone-confined-{}", kit::random::letters(12)));
            fs::create_dir(&folder).unwrap();
            fs::write(folder.join("secret"), "ffconcat version 1.0").unwrap();
            Self(folder)
        }
    }

    impl Drop for Folder {
        fn drop(&mut self) {
            fs::remove_dir_all(&self.0).ok();
        }
    }

    fn program(name: impl AsRef<Path>, paths: &[&Path]) -> Command {
        let name = name.as_ref().to_str().unwrap().to_owned();
        let paths = paths.iter().map(PathBuf::from).collect();
        Command::without_arguments(&Ffmpeg::Program { name, environment: [].into(), paths }).unwrap()
    }

    /// What a Python statement prints when it runs in place of ffmpeg, or the name of its exception.
    async fn confined(statement: &str, uses_hardware: bool) -> String {
        let script = format!(
            "import fcntl, os, resource, socket, sys\nsys.stdin.read()\ntry: {statement}\nexcept OSError as error: print(type(error).__name__)"
        );
        printed(program(PYTHON, &[]).args(["-S", "-c", &script]).use_hardware(uses_hardware)).await
    }

    async fn printed(command: &mut Command) -> String {
        let output = command.capture_errors().spawn().unwrap().wait_with_output().await.unwrap();
        assert!(output.status.success(), "{command:?}: {output:?}");
        String::from_utf8(output.stdout).unwrap().trim().to_owned()
    }

    #[tokio::test]
    async fn child_can_neither_read_nor_change_the_data_of_the_edge() {
        let folder = Folder::with_secret();
        let at = folder.0.display();
        let _store = UnixListener::bind(folder.0.join("store")).unwrap();
        for uses_hardware in [false, true] {
            for statement in [
                format!("open('{at}/secret')"),
                format!("open('{at}/secret', 'a')"),
                format!("open('{at}/new', 'w')"),
                format!("os.listdir('{at}')"),
                format!("os.remove('{at}/secret')"),
                format!("os.truncate('{at}/secret', 0)"),
                format!("os.chmod('{at}/secret', 0o666)"),
                format!("open(f'/proc/{{os.getppid()}}/root{at}/secret')"),
                "open(f'/proc/{os.getppid()}/environ')".to_owned(),
            ] {
                assert_eq!(confined(&statement, uses_hardware).await, "PermissionError", "{statement}");
            }
        }
        let connect = format!("socket.socket(socket.AF_UNIX).connect('{at}/store')");
        assert_eq!(confined(&connect, true).await, "FileNotFoundError");
        assert!(fs::read(folder.0.join("secret")).is_ok(), "the edge itself keeps its files");
    }

    #[tokio::test]
    async fn ffmpeg_reads_a_file_only_if_the_operator_has_granted_it() {
        let folder = Folder::with_secret();
        let secret = folder.0.join("secret");
        let copy = ["-loglevel", "error", "-f", "data", "-i", secret.to_str().unwrap(), "-map", "0", "-f", "data", "-"];
        let child = program("ffmpeg", &[]).args(copy).capture_errors().spawn().unwrap();
        let errors = String::from_utf8(child.wait_with_output().await.unwrap().stderr).unwrap();
        assert!(errors.contains("Permission denied"), "{errors}");
        assert_eq!(printed(program("ffmpeg", &[&folder.0]).args(copy)).await, "ffconcat version 1.0");
    }

    #[tokio::test]
    async fn a_build_outside_the_system_gets_its_libraries_but_not_their_neighbours() {
        let folder = Folder::with_secret();
        let at = |name: &str| folder.0.join(name);
        fs::create_dir(at("bin")).unwrap();
        fs::create_dir(at("lib")).unwrap();
        fs::write(at("lib/codec"), "library").unwrap();
        let script = "#!/bin/sh\ncat \"$1/lib/codec\"\n! cat \"$1/secret\"\n";
        fs::write(at("bin/ffmpeg"), script).unwrap();
        fs::set_permissions(at("bin/ffmpeg"), std::os::unix::fs::PermissionsExt::from_mode(0o700)).unwrap();
        assert_eq!(printed(program(at("bin/ffmpeg"), &[]).args([&folder.0])).await, "library");
    }

    #[tokio::test]
    async fn a_hardware_encoder_has_none_of_the_powers_of_root() {
        let permitted = confined("print(open('/proc/self/status').read().split('CapPrm:')[1].split()[0])", true).await;
        let harmless: u64 = HARMLESS_CAPABILITIES.iter().map(Capability::bitmask).sum();
        assert_eq!(u64::from_str_radix(&permitted, 16).unwrap() & !harmless, 0);
        let expected = if rustix::process::geteuid().is_root() { "PermissionError" } else { "4" };
        assert_eq!(confined("print(open('/proc/self/comm', 'w').write('cuda'))", true).await, expected);
    }

    #[tokio::test]
    async fn without_landlock_it_starts_only_if_the_operator_has_granted_every_file() {
        // To this test's thread and its children, the kernel has no Landlock.
        let absent = seccomp::deny([(libc::SYS_landlock_create_ruleset, Vec::new())].into(), libc::ENOSYS).unwrap();
        seccompiler::apply_filter(&absent).unwrap();
        let refusal = program("echo", &[]).spawn().unwrap_err().to_string();
        assert!(refusal.starts_with("Landlock is unavailable"), "{refusal}");
        assert_eq!(printed(program("echo", &[Path::new("/")]).args(["runs"])).await, "runs");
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
