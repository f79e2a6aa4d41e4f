//! Runs the ffmpeg of one job.

use super::{
    ledger::{Reservation, Shortage},
    transcoder::{InputReceiver, Item, Transcoder},
};
use crate::pipeline::ffmpeg::{Command, FIRST_OUTPUT_FD};
use bytes::BytesMut;
use futures_util::{
    StreamExt as _,
    stream::{
        BoxStream, {self},
    },
};
use media::{
    PerTrack,
    format::flv::{Content, Tag, file_header},
    transcode::{Container, Job, Revision},
};
use proto::api::TranscodingProblem as Problem;
use std::{io, pin::pin, sync::Arc, time::Duration};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::unix::pipe,
    process::{Child, ChildStderr, ChildStdin},
    sync::mpsc,
};

const READ_LEN: usize = 64 * 1024;
/// How much of ffmpeg's last errors is logged.
const ERRORS_LEN_MAX: usize = 400;
/// One grey H.264 frame of 256 × 144 pixels, which is above the minimum size of hardware encoders.
const SAMPLE: &[u8] = include_bytes!("sample.flv");
const TEST_TIMEOUT: Duration = Duration::from_secs(30);

pub(super) async fn run(
    transcoder: Arc<Transcoder>,
    job: Job,
    reservation: Reservation,
    input: InputReceiver,
    output: mpsc::Sender<Item>,
) -> Result<(), Problem> {
    let Process { mut child, mut tags, stdin, stderr } = spawn(&transcoder, &job).map_err(|error| {
        tracing::error!(%error, "cannot start ffmpeg");
        Problem::Failed
    })?;
    let forward = async {
        let mut meter = job.cost_meter();
        while let Some((index, tag)) = tags.next().await {
            let revision = meter.as_mut().and_then(|meter| meter.push(&tag));
            // The owner gets the header even if the job does not fit, and learns its cost from it.
            output.send(Ok((index, tag))).await.map_err(|_| Problem::Failed)?;
            match revision {
                Some(Revision::Size(cost)) => reservation.resize(cost, transcoder.shortage(cost))?,
                // Viewers already watch the result.
                Some(Revision::FrameRate(cost)) => {
                    reservation.resize(cost, Shortage::Overdraw(transcoder.jobs_of_peers(None)))?
                }
                None => {}
            }
        }
        Ok(())
    };
    let forward = async { reservation.displaced.run_until_cancelled(forward).await.ok_or(Problem::NoCapacity)? };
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

/// Converts one frame, with the arguments and limits of a real job. The error is what ffmpeg printed last.
pub(super) async fn test_encoder(transcoder: &Transcoder) -> Result<(), String> {
    let job = Job::Video { container: Container::Flv, deinterlace: false, size: None, frame_rate: None };
    let Process { child: _child, mut tags, mut stdin, stderr } =
        spawn(transcoder, &job).map_err(|error| format!("cannot start ffmpeg: {error}"))?;
    let write = async move {
        // An ffmpeg that has already exited says why.
        stdin.write_all(SAMPLE).await.ok();
    };
    let read = async {
        let mut has_frame = false;
        while let Some((_, tag)) = tags.next().await {
            has_frame |= tag.packet().is_some_and(|packet| matches!(packet.content, Content::Frame { .. }));
        }
        has_frame
    };
    match tokio::time::timeout(TEST_TIMEOUT, async { tokio::join!(write, read, last_errors(stderr)) }).await {
        Ok(((), true, _)) => Ok(()),
        Ok(((), false, errors)) if errors.trim().is_empty() => Err("ffmpeg produced no frame".into()),
        Ok(((), false, errors)) => Err(errors.trim().replace('\n', "; ")),
        Err(_) => Err(format!("ffmpeg produced no frame within {} s", TEST_TIMEOUT.as_secs())),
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
            pipe.read_exact(&mut file_header(PerTrack::default())).await.ok()?;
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

struct Process {
    child: Child,
    /// The tags of all outputs, each with the index of its output.
    tags: BoxStream<'static, (u8, Tag)>,
    stdin: ChildStdin,
    stderr: ChildStderr,
}

fn spawn(transcoder: &Transcoder, job: &Job) -> io::Result<Process> {
    let options = Job::input_arguments();
    let options: Vec<_> = options.iter().map(String::as_str).collect();
    let mut command = Command::new(&transcoder.ffmpeg, job.container().demuxer(), &options)?;
    let pipes = command.output_pipes(job.outputs())?;
    // ffmpeg names its software encoders after their libraries.
    command.use_hardware(job.encodes_video() && !transcoder.encoder.starts_with("lib"));
    let mut child =
        command.args(job.output_arguments(&transcoder.encoder, FIRST_OUTPUT_FD.into())).capture_errors().spawn()?;
    let (stdin, stderr) = child.stdin.take().zip(child.stderr.take()).ok_or(io::ErrorKind::BrokenPipe)?;
    let outputs = (0..).zip(pipes).map(|(index, pipe)| Box::pin(tags(pipe).map(move |tag| (index, tag))));
    Ok(Process { child, tags: stream::select_all(outputs).boxed(), stdin, stderr })
}
