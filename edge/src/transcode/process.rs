//! One confined ffmpeg. It decodes untrusted input, so it gets no environment, no sockets and limited memory.

use super::transcoder::{InputReceiver, Item, Reservation, Transcoder};
use anyhow::Context as _;
use bytes::BytesMut;
use command_fds::{CommandFdExt as _, FdMapping};
use futures_util::{StreamExt as _, stream};
use media::{
    codec::h264::DecoderConfig,
    format::flv::{Tag, file_header},
    transcode::Job,
};
use proto::api::TranscodingProblem as Problem;
use rustix::process::{Pid, Resource, Rlimit, getpriority_process, prlimit, setpriority_process};
use seccompiler::{BpfProgram, SeccompAction, SeccompFilter};
use std::{pin::pin, process::Stdio, sync::Arc};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::unix::pipe,
    process::{Child, ChildStderr, ChildStdin, Command},
    sync::mpsc,
};

const FIRST_OUTPUT_FD: u8 = 3;
/// Enough for 4K HEVC with a ladder.
const MEMORY_MAX: u64 = 2 * 1024 * 1024 * 1024;
/// Forwarding media comes first on a busy edge. With a much lower priority, ffmpeg would fall behind real time.
const NICENESS: i32 = 2;
const READ_LEN: usize = 64 * 1024;
/// How much of ffmpeg's last errors is logged.
const ERRORS_LEN_MAX: usize = 400;
/// `io_uring` can open sockets too.
const DENIED_SYSCALLS: [i64; 5] = [
    libc::SYS_socket,
    libc::SYS_io_uring_setup,
    libc::SYS_ptrace,
    libc::SYS_process_vm_readv,
    libc::SYS_process_vm_writev,
];

pub(super) async fn run(
    transcoder: Arc<Transcoder>,
    job: Job,
    mut reservation: Reservation,
    input: InputReceiver,
    output: mpsc::Sender<Item>,
) -> Result<(), Problem> {
    let (mut child, pipes) = spawn(&transcoder, &job).map_err(|error| {
        tracing::error!(error = format!("{error:#}"), "cannot start ffmpeg");
        Problem::Failed
    })?;
    let (stdin, stderr) = child.stdin.take().zip(child.stderr.take()).ok_or(Problem::Failed)?;
    let forward = async {
        let mut tags =
            stream::select_all((0..).zip(pipes).map(|(index, pipe)| Box::pin(tags(pipe).map(move |tag| (index, tag)))));
        while let Some((index, tag)) = tags.next().await {
            let record = tag.packet().filter(|_| tag.is_header() && matches!(job, Job::Video { .. }));
            let size = record.and_then(|record| DecoderConfig::parse(record.data)?.dimensions());
            // The owner gets the header even if the job does not fit, and learns its cost from it.
            output.send(Ok((index, tag))).await.map_err(|_| Problem::Failed)?;
            size.map_or(Ok(()), |size| reservation.resize(Job::video_cost(size)))?;
        }
        Ok(())
    };
    let mut work = pin!(async { tokio::try_join!(forward, async { Ok(last_errors(stderr).await) }) });
    let ((), errors) = tokio::select! {
        result = &mut work => result,
        () = write(stdin, input) => work.await,
    }?;
    match child.wait().await {
        Ok(status) if status.success() => Ok(()),
        status => {
            tracing::warn!(
                status = status.map_or_else(|error| error.to_string(), |status| status.to_string()),
                ?errors,
                "ffmpeg failed"
            );
            Err(Problem::Failed)
        }
    }
}

/// Returns when the input is complete or ffmpeg has exited.
async fn write(mut stdin: ChildStdin, mut input: InputReceiver) {
    while let Some((bytes, _permit)) = input.recv().await
        && stdin.write_all(&bytes).await.is_ok()
    {}
}

fn tags(pipe: pipe::Receiver) -> impl futures_util::Stream<Item = Tag> {
    stream::unfold((pipe, None::<BytesMut>), async |(mut pipe, input)| {
        if input.is_none() {
            pipe.read_exact(&mut file_header(false, false)).await.ok()?;
        }
        let mut input = input.unwrap_or_default();
        loop {
            if let Some(tag) = Tag::split_from(&mut input) {
                return Some((tag, (pipe, Some(input))));
            }
            input.reserve(READ_LEN);
            pipe.read_buf(&mut input).await.ok().filter(|len| *len > 0)?;
        }
    })
}

async fn last_errors(mut stderr: ChildStderr) -> String {
    let mut text = Vec::with_capacity(2 * ERRORS_LEN_MAX);
    while stderr.read_buf(&mut text).await.is_ok_and(|len| len > 0) {
        text.drain(..text.len().saturating_sub(ERRORS_LEN_MAX));
    }
    String::from_utf8_lossy(&text).into_owned()
}

fn spawn(transcoder: &Transcoder, job: &Job) -> anyhow::Result<(Child, Vec<pipe::Receiver>)> {
    let options = Job::input_arguments();
    let options: Vec<_> = ["-loglevel", "error"].into_iter().chain(options.iter().map(String::as_str)).collect();
    let mut command = transcoder.ffmpeg.command_with(job.container().demuxer(), &options)?;
    command
        .args(job.output_arguments(&transcoder.encoder, FIRST_OUTPUT_FD.into()))
        .stdout(Stdio::null())
        .stderr(Stdio::piped());
    let (mut mappings, mut pipes) = (Vec::new(), Vec::new());
    for child_fd in (FIRST_OUTPUT_FD.into()..).take(job.outputs()) {
        let (reader, writer) = std::io::pipe()?;
        mappings.push(FdMapping { parent_fd: writer.into(), child_fd });
        pipes.push(pipe::Receiver::from_owned_fd(reader.into())?);
    }
    command.fd_mappings(mappings)?;
    Ok((spawn_confined(command)?, pipes))
}

/// A child inherits the system call filter and priority of the thread that starts it, so each gets a thread of its own.
fn spawn_confined(mut command: Command) -> anyhow::Result<Child> {
    let (rules, denied) =
        (DENIED_SYSCALLS.map(|call| (call, Vec::new())), SeccompAction::Errno(libc::EPERM.cast_unsigned()));
    let filter = SeccompFilter::new(rules.into(), SeccompAction::Allow, denied, std::env::consts::ARCH.try_into()?)?;
    let (filter, runtime) = (BpfProgram::try_from(filter)?, tokio::runtime::Handle::current());
    let thread = std::thread::Builder::new().name("spawn-ffmpeg".into()).spawn(move || {
        let _runtime = runtime.enter();
        seccompiler::apply_filter(&filter).context("cannot install a seccomp filter")?;
        setpriority_process(None, getpriority_process(None)? + NICENESS)?;
        anyhow::Ok(command.spawn()?)
    })?;
    let child = thread.join().ok().context("the spawning thread panicked")??;
    // It has had no input yet.
    let pid = child.id().and_then(|id| Pid::from_raw(id.cast_signed())).context("ffmpeg has no process ID")?;
    for (resource, limit) in [(Resource::Data, MEMORY_MAX), (Resource::Core, 0)] {
        let limit = Some(rustix::process::getrlimit(resource).current.map_or(limit, |own| own.min(limit)));
        prlimit(Some(pid), resource, Rlimit { current: limit, maximum: limit })?;
    }
    Ok(child)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn child_has_no_network_and_limited_memory() {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let script = format!("read; ulimit -d; echo >/dev/tcp/127.0.0.1/{}", listener.local_addr().unwrap().port());
        let mut command = Command::new("bash");
        command
            .args(["-c", &script])
            .env("LC_ALL", "C")
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped());
        let output = spawn_confined(command).unwrap().wait_with_output().await.unwrap();
        assert_eq!(String::from_utf8_lossy(&output.stdout).trim(), (MEMORY_MAX / 1024).to_string());
        assert!(String::from_utf8_lossy(&output.stderr).contains("socket: Operation not permitted"), "{output:?}");
        assert!(
            std::net::TcpStream::connect(listener.local_addr().unwrap()).is_ok(),
            "the edge itself keeps its network"
        );
    }
}
