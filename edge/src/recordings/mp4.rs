//! A recording as one fragmented MP4, which ffmpeg writes while the client reads.
//!
//! The response starts once every segment is known to exist and ffmpeg has produced output. Only a complete file ends with an `mfra` box.

mod joiner;
mod slots;

use super::{playlist::Segments, store::Folder};
use crate::{config::Ffmpeg, error::ApiError};
use bytes::{Bytes, BytesMut};
use futures_util::{Stream, StreamExt as _, stream};
use joiner::{Joiner, Tracks};
use kit::metrics::IntCounterVec;
use media::format::mpegts::{self, Codec, Pes};
use slots::{Slot, Slots};
use std::{io, net::IpAddr, time::Duration};
use tokio::{
    io::{AsyncRead, AsyncReadExt as _, AsyncWriteExt as _},
    process::Child,
    sync::mpsc,
};
use tokio_stream::wrappers::ReceiverStream;

const QUEUED_CHUNKS_MAX: usize = 4;
const CHUNK_LEN: usize = 64 * 1024;
/// A download ends when the client reads nothing, or ffmpeg writes nothing, for this long.
const STALL_TIMEOUT: Duration = Duration::from_secs(60);
/// Segments inspected for tracks: so many until the first keyframe, and so many after discontinuities.
const INSPECTED_MAX: usize = 32;
const SEGMENT_MISSING: ApiError = ApiError::DownloadFailed { reason: "a segment is missing from the store" };

type Sender = mpsc::Sender<io::Result<Bytes>>;

#[derive(Debug)]
pub(super) struct Downloads {
    ffmpeg: Ffmpeg,
    slots: Slots,
    outcomes: IntCounterVec,
}

impl Downloads {
    pub(super) fn new(ffmpeg: Ffmpeg, outcomes: IntCounterVec) -> Self {
        Self { ffmpeg, slots: Slots::default(), outcomes }
    }

    /// Starts a download. The body ends with an error if the file is incomplete.
    pub(super) async fn start(
        &self,
        folder: Folder,
        client: IpAddr,
    ) -> Result<impl Stream<Item = io::Result<Bytes>> + use<>, ApiError> {
        if self.ffmpeg == Ffmpeg::Off {
            return Err(ApiError::DownloadsOff);
        }
        let slot = self.slots.acquire(client)?;
        let (segments, _) = folder.segments().await?;
        if segments.duration_ms() == 0 {
            return Err(ApiError::RecordingNotFound);
        }
        let tracks = inspect(&folder, &segments).await.inspect_err(|error| {
            tracing::warn!(%folder, %error, "a recording cannot be downloaded");
            self.outcomes.with_label_values(&["failed"]).inc();
        })?;
        let child = spawn(&self.ffmpeg, &tracks).map_err(|error| {
            tracing::warn!(%error, "ffmpeg does not start: {error}");
            ApiError::DownloadsOff
        })?;
        let (sender, mut receiver) = mpsc::channel(QUEUED_CHUNKS_MAX);
        let remux = remux(child, folder, segments, Joiner::new(tracks), sender.clone());
        tokio::spawn(supervise(remux, slot, sender, self.outcomes.clone()));
        match receiver.recv().await {
            Some(Ok(first)) => Ok(stream::iter([Ok(first)]).chain(ReceiverStream::new(receiver))),
            Some(Err(_)) | None => {
                Err(ApiError::DownloadFailed { reason: "its segments could not be read or remuxed" })
            }
        }
    }
}

async fn read_frames(folder: &Folder, sequence: u64) -> Result<Vec<Pes>, ApiError> {
    let segment = folder.segment(sequence).await?.ok_or(SEGMENT_MISSING)?;
    if !segment.len().is_multiple_of(mpegts::PACKET_LEN) || segment.is_empty() {
        return Err(ApiError::DownloadFailed { reason: "a segment in the store is damaged" });
    }
    Ok(mpegts::frames(&segment))
}

/// Checks that the store has every segment, and finds the tracks.
async fn inspect(folder: &Folder, segments: &Segments) -> Result<Tracks, ApiError> {
    if folder.count_missing(segments).await? > 0 {
        return Err(SEGMENT_MISSING);
    }
    let mut tracks = Tracks::default();
    for entry in segments.all().take(INSPECTED_MAX) {
        if tracks.needs_keyframe() {
            tracks.inspect(read_frames(folder, entry.sequence).await?);
        }
    }
    let mut sample = segments.after_discontinuities();
    sample.truncate(INSPECTED_MAX);
    sample.extend(segments.all().last().map(|entry| entry.sequence));
    for sequence in sample {
        tracks.inspect(read_frames(folder, sequence).await?);
    }
    if tracks.codecs().is_empty() {
        return Err(ApiError::DownloadFailed { reason: "it has no playable video or audio" });
    }
    Ok(tracks)
}

fn spawn(ffmpeg: &Ffmpeg, tracks: &Tracks) -> io::Result<Child> {
    let codecs = tracks.codecs();
    // The input has no timestamp jumps, so ffmpeg must not take the pause of one track for one.
    let mut command = ffmpeg.command_with("mpegts", &["-dts_delta_threshold", "86400", "-probesize", "32M"])?;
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

/// Runs a download. ffmpeg and the slot are released before the error is queued, because a stalled client may never take it.
async fn supervise(remux: impl Future<Output = io::Result<()>>, slot: Slot, sender: Sender, outcomes: IntCounterVec) {
    let result = remux.await;
    drop(slot);
    let Err(error) = result else { return outcomes.with_label_values(&["complete"]).inc() };
    if error.kind() == io::ErrorKind::ConnectionAborted {
        outcomes.with_label_values(&["aborted"]).inc();
    } else {
        tracing::warn!(%error, "a download of a recording failed: {error}");
        outcomes.with_label_values(&["failed"]).inc();
    }
    drop(sender.send(Err(error)).await);
}

async fn remux(
    mut child: Child,
    folder: Folder,
    segments: Segments,
    mut joiner: Joiner,
    sender: Sender,
) -> io::Result<()> {
    let pipes = child.stdin.take().zip(child.stdout.take());
    let (mut stdin, stdout) = pipes.ok_or_else(|| io::Error::other("ffmpeg has no pipes"))?;
    let feed = async move {
        for entry in segments.all() {
            let frames = read_frames(&folder, entry.sequence).await;
            let frames = frames.map_err(|error| io::Error::other(format!("{folder}: {error}")))?;
            stdin.write_all(&joiner.push(entry.sequence, &frames).map_err(io::Error::other)?).await?;
        }
        stdin.shutdown().await
    };
    tokio::try_join!(feed, forward(stdout, sender, STALL_TIMEOUT))?;
    let status = child.wait().await?;
    if status.success() { Ok(()) } else { Err(io::Error::other(format!("ffmpeg ended with {status}"))) }
}

async fn forward(mut output: impl AsyncRead + Unpin, sender: Sender, timeout: Duration) -> io::Result<()> {
    loop {
        let mut chunk = BytesMut::with_capacity(CHUNK_LEN);
        if tokio::time::timeout(timeout, output.read_buf(&mut chunk)).await?? == 0 {
            return Ok(());
        }
        sender.send_timeout(Ok(chunk.freeze()), timeout).await.map_err(|_| io::ErrorKind::ConnectionAborted)?;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::recordings::StorageMetrics;
    use std::sync::Arc;

    #[tokio::test]
    async fn a_stalled_download_frees_its_slot_while_the_client_stays_connected() {
        let outcomes = StorageMetrics::new(&kit::metrics::Book::new()).downloads;
        let slot = Slots::default().acquire([192, 0, 2, 1].into()).unwrap();
        let held = Arc::downgrade(&slot);
        let (sender, receiver) = mpsc::channel(QUEUED_CHUNKS_MAX);
        let endless = forward(tokio::io::repeat(0), sender.clone(), Duration::from_millis(10));
        tokio::spawn(supervise(endless, slot, sender, outcomes.clone()));
        while outcomes.with_label_values(&["aborted"]).get() == 0 {
            tokio::task::yield_now().await;
        }
        assert_eq!(held.strong_count(), 0);
        let chunks: Vec<_> = ReceiverStream::new(receiver).collect().await;
        assert!(chunks.last().unwrap().is_err(), "a client that resumes must not see a clean end");
    }
}
