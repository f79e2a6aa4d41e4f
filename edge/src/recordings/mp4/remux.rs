//! Has ffmpeg turn a recording from MPEG-TS into one fragmented MP4, while the client reads. Only a complete file ends with an `mfra` box.

use super::{
    joiner::{Joiner, Tracks},
    transfer::{CHUNK_LEN, STALL_TIMEOUT, Sink},
};
use crate::{
    config::Ffmpeg,
    error::ApiError,
    pipeline::ffmpeg::Command,
    recordings::{
        name::SegmentName,
        reader::{DAMAGED, RecordingReader},
        segments::Entry,
    },
};
use media::format::mpegts::{
    Codec, Pes, {self},
};
use std::io;
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    process::{Child, ChildStdout},
};

/// Segments inspected for tracks: so many until the first keyframe, and so many after discontinuities.
const INSPECTED_MAX: usize = 32;

pub(super) struct Remux {
    child: Child,
    reader: RecordingReader,
    entries: Vec<Entry>,
    joiner: Joiner,
}

impl Remux {
    pub(super) async fn start(ffmpeg: &Ffmpeg, reader: RecordingReader, entries: Vec<Entry>) -> Result<Self, ApiError> {
        if *ffmpeg == Ffmpeg::Off {
            return Err(ApiError::DownloadsOff);
        }
        let tracks = inspect(&reader, &entries).await?;
        let child = spawn(ffmpeg, &tracks).map_err(|error| {
            tracing::warn!(%error, "cannot start ffmpeg: {error}");
            ApiError::DownloadsOff
        })?;
        Ok(Self { child, reader, entries, joiner: Joiner::new(tracks) })
    }

    pub(super) async fn run(self, sink: Sink) -> io::Result<()> {
        let Self { mut child, reader, entries, mut joiner } = self;
        let pipes = child.stdin.take().zip(child.stdout.take());
        let (mut stdin, stdout) = pipes.ok_or_else(|| io::Error::other("ffmpeg has no pipes"))?;
        let feed = async move {
            for entry in entries {
                let frames = read_frames(&reader, entry.name).await;
                let frames = frames.map_err(|error| io::Error::other(format!("{}: {error}", reader.folder)))?;
                stdin.write_all(&joiner.push(entry.name, &frames).map_err(io::Error::other)?).await?;
            }
            stdin.shutdown().await
        };
        tokio::try_join!(feed, forward(stdout, sink))?;
        let status = child.wait().await?;
        if status.success() { Ok(()) } else { Err(io::Error::other(format!("ffmpeg ended with {status}"))) }
    }
}

async fn read_frames(reader: &RecordingReader, name: SegmentName) -> Result<Vec<Pes>, ApiError> {
    let segment = reader.mpegts(name).await?;
    if !segment.len().is_multiple_of(mpegts::PACKET_LEN) || segment.is_empty() {
        return Err(DAMAGED);
    }
    Ok(mpegts::frames(&segment))
}

async fn inspect(reader: &RecordingReader, entries: &[Entry]) -> Result<Tracks, ApiError> {
    let mut tracks = Tracks::default();
    for entry in entries.iter().take(INSPECTED_MAX) {
        if tracks.needs_keyframe() {
            tracks.inspect(read_frames(reader, entry.name).await?);
        }
    }
    let changes = entries.chunk_by(|previous, entry| !entry.is_discontinuous(previous)).skip(1);
    for entry in changes.filter_map(<[Entry]>::first).take(INSPECTED_MAX).chain(entries.last()) {
        tracks.inspect(read_frames(reader, entry.name).await?);
    }
    if tracks.codecs().is_empty() {
        return Err(ApiError::DownloadFailed { reason: "it has no playable video or audio" });
    }
    Ok(tracks)
}

fn spawn(ffmpeg: &Ffmpeg, tracks: &Tracks) -> io::Result<Child> {
    let codecs = tracks.codecs();
    // The input has no timestamp jumps, so ffmpeg must not take the pause of one track for one.
    let mut command = Command::new(ffmpeg, "mpegts", &["-dts_delta_threshold", "86400", "-probesize", "32M"])?;
    // MP3 below 16 kHz is unofficial in MP4.
    command.args(["-map", "0", "-c", "copy", "-strict", "unofficial"]);
    if tracks.aac_format_changes() {
        // An MP4 track has one sample rate and channel layout.
        command.args(["-c:a:0", "aac", "-b:a:0", "160k"]);
    } else if codecs.contains(&Codec::Aac) {
        command.args(["-bsf:a:0", "aac_adtstoasc"]);
    }
    // Without keyframes to cut at, ffmpeg would keep the whole file in memory.
    let fragment_us = if codecs.iter().any(|codec| codec.is_video()) { "20000000" } else { "2000000" };
    command.args(["-frag_duration", fragment_us, "-movflags", "frag_keyframe+delay_moov+default_base_moof"]);
    command.args(["-f", "mp4", "pipe:1"]).spawn()
}

async fn forward(mut output: ChildStdout, sink: Sink) -> io::Result<()> {
    let mut chunk = Vec::with_capacity(CHUNK_LEN);
    while tokio::time::timeout(STALL_TIMEOUT, output.read_buf(&mut chunk)).await?? > 0 {
        sink.send(&chunk).await?;
        chunk.clear();
    }
    Ok(())
}
