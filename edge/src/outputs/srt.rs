//! Sending by SRT: ffmpeg makes MPEG-TS of the media as it is, and connects to the server.

use super::{END_WITHIN, OutputError, PROGRESS_INTERVAL, Shared, addresses};
use crate::{config::Ffmpeg, stream::Watched};
use proto::internal::OutputWork;
use std::{
    convert::Infallible,
    io::{self, Write as _},
    net::SocketAddr,
    pin::pin,
    sync::atomic::{AtomicU64, Ordering},
};
use tokio::{
    io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader},
    process::{Child, ChildStdin, ChildStdout},
    sync::watch,
};
use url::Url;

/// Sends a stream until its output changes; false when there is none any more.
pub(super) async fn send(
    shared: &Shared,
    item: &OutputWork,
    work: &mut watch::Receiver<OutputWork>,
) -> Result<bool, OutputError> {
    let mut watched = shared.streams.watch(&item.stream).await.map_err(|_| OutputError::Overloaded)?;
    let sent = AtomicU64::new(0);
    let mut stalled = pin!(shared.monitor(item, &sent));
    let mut child = tokio::select! {
        opened = open(shared, item, &watched) => opened?,
        error = &mut stalled => return Err(error),
        changed = work.changed() => return Ok(changed.is_ok()),
    };
    let (Some(stdin), Some(stdout)) = (child.stdin.take(), child.stdout.take()) else {
        return Err(OutputError::NoFfmpeg);
    };
    tokio::select! {
        never = feed(stdin, &mut watched) => match never {},
        error = stalled => Err(error),
        accepted = count(stdout, &sent, item) => {
            Err(if accepted { OutputError::Closed } else { OutputError::NotAccepted })
        }
        changed = work.changed() => {
            // Its input has ended: it sends what it has, and tells the server.
            drop(tokio::time::timeout(END_WITHIN, child.wait()).await);
            Ok(changed.is_ok())
        }
    }
}

async fn open(shared: &Shared, item: &OutputWork, watched: &Watched) -> Result<Child, OutputError> {
    let (config, url) = (&shared.config, Url::parse(&item.url).map_err(|_| OutputError::Address)?);
    let (Some(host), Some(port)) = (url.host_str(), url.port()) else { return Err(OutputError::Address) };
    let found = addresses(host.trim_matches(['[', ']']), port, &config.output_networks).await?;
    let at = *found.first().ok_or(OutputError::Address)?;
    // ffmpeg connects when it knows the media.
    watched.media.ready().await;
    spawn(&config.ffmpeg, at, item).map_err(|error| {
        tracing::warn!(%error, "ffmpeg does not start: {error}");
        OutputError::NoFfmpeg
    })
}

fn spawn(ffmpeg: &Ffmpeg, at: SocketAddr, item: &OutputWork) -> io::Result<Child> {
    // Every user of a machine can read a program's arguments. Secrets go through a pipe instead, in the place of stderr, which is not used.
    let (options, mut secrets) = io::pipe()?;
    if !item.stream_key.is_empty() {
        writeln!(secrets, "srt_streamid={}", item.stream_key)?;
    }
    if let Some(passphrase) = &item.passphrase {
        writeln!(secrets, "passphrase={passphrase}")?;
    }
    let mut command = ffmpeg.command("flv")?;
    command.args(["-map", "0:v?", "-map", "0:a?", "-c", "copy", "-fpre", "/dev/stderr", "-f", "mpegts"]);
    command.args([format!("srt://{at}"), "-progress".to_owned(), "pipe:1".to_owned()]);
    command.args(["-stats_period".to_owned(), PROGRESS_INTERVAL.as_secs().to_string()]);
    command.stderr(options).spawn()
}

/// Gives ffmpeg the media for as long as it takes any.
async fn feed(mut stdin: ChildStdin, watched: &mut Watched) -> Infallible {
    let mut next = Some(watched.media.flv_header().await);
    loop {
        match next.take().or_else(|| watched.media.flv()) {
            Some(piece) if stdin.write_all(&piece).await.is_err() => return std::future::pending().await,
            Some(_) => {}
            None => watched.media.ready().await,
        }
    }
}

/// Counts what ffmpeg sends until it ends. It counts from the moment the server has accepted; false if that never came.
async fn count(stdout: ChildStdout, sent: &AtomicU64, item: &OutputWork) -> bool {
    let (mut lines, mut before) = (BufReader::new(stdout).lines(), None);
    while let Ok(Some(line)) = lines.next_line().await {
        let Some(total) = line.strip_prefix("total_size=") else { continue };
        let total = total.parse().unwrap_or(0_u64);
        if before.is_none() {
            tracing::info!(stream.id = %item.stream, output = %item.id, "stream is sent to another platform");
        }
        sent.fetch_add(total.saturating_sub(before.replace(total).unwrap_or(0)), Ordering::Relaxed);
    }
    before.is_some()
}
