//! Viewers of each protocol that come and go. HTTP requests pass through Caddy.

use super::{SHAPE, encoders::Encoder};
use crate::{ffmpeg::ffmpeg, random};
use anyhow::{Context as _, bail, ensure};
use futures_util::future::join_all;
use std::{cell::Cell, ops::Range, process::Stdio, time::Duration};
use supervisor::{cluster::Cluster, say};
use tokio::{
    io::{AsyncBufReadExt as _, BufReader},
    time::{Instant, sleep, timeout},
};
use trials::{
    hls::Follower,
    matrix::edge_address,
    media::{self, PlayOptions, SessionHandle},
};

const VISIT_SECONDS: Range<u64> = 5..25;
const PAUSE_SECONDS: Range<u64> = 1..3;
/// The longest wait for the first or the next video. FFmpeg probes for up to five seconds.
const VIDEO_TIMEOUT: Duration = Duration::from_secs(12);

#[derive(Debug, Clone, Copy)]
pub(super) enum Output {
    Whep,
    Hls,
    Flv,
    Rtmp,
    Srt,
}

#[derive(Default)]
pub(super) struct Visits {
    pub(super) played: Cell<u32>,
    /// Only those during which the encoder stayed connected.
    pub(super) failed: Cell<u32>,
}

/// A WebRTC session that vanishes when this is dropped, as if its client had lost power.
pub(super) struct Abandoned(pub(super) Option<SessionHandle>);

impl Abandoned {
    pub(super) async fn ended(&mut self) -> String {
        let Some(session) = &mut self.0 else { return String::new() };
        session.ended().await.unwrap_or_default()
    }
}

impl Drop for Abandoned {
    fn drop(&mut self) {
        self.0.take().into_iter().for_each(SessionHandle::abandon);
    }
}

impl Output {
    pub(super) const ALL: [Self; 5] = [Self::Whep, Self::Hls, Self::Flv, Self::Rtmp, Self::Srt];

    const fn concurrent_viewers(self) -> usize {
        match self {
            Self::Whep => 6,
            Self::Hls => 3,
            Self::Flv | Self::Rtmp | Self::Srt => 1,
        }
    }

    /// Never returns.
    pub(super) async fn churn(self, cluster: &Cluster, encoders: &[Encoder], visits: &Visits) {
        let viewer = async |first: usize| {
            for encoder in encoders.iter().cycle().skip(first) {
                sleep(random::seconds(PAUSE_SECONDS)).await;
                let Some(connection) = encoder.on_air() else { continue };
                match Box::pin(self.visit(cluster, encoder, Instant::now() + random::seconds(VISIT_SECONDS))).await {
                    Ok(()) => visits.played.update(|count| count + 1),
                    Err(_) if encoder.on_air() != Some(connection) => {}
                    Err(error) => {
                        say::note(&format!("a {self:?} viewer of {} failed: {error:#}", encoder.stream));
                        visits.failed.update(|count| count + 1);
                    }
                }
            }
        };
        join_all((0..self.concurrent_viewers()).map(viewer)).await;
    }

    async fn visit(self, cluster: &Cluster, Encoder { stream, .. }: &Encoder, until: Instant) -> anyhow::Result<()> {
        let [random] = kit::random::bytes();
        let origin = cluster.origin();
        let edge = edge_address(cluster, u16::from(random) % SHAPE.edges);
        match self {
            Self::Whep => whep(format!("{origin}/rtc/v1/whep/{stream}"), until, random.is_multiple_of(4)).await,
            Self::Hls => hls(origin, &format!("{stream}.m3u8"), until).await,
            Self::Flv => demux(&format!("{origin}/live/{stream}.flv"), until).await,
            Self::Rtmp => demux(&format!("rtmp://{}/live/{stream}", edge.rtmp), until).await,
            Self::Srt => demux(&format!("srt://{}?streamid=#!::r=live/{stream},m=request", edge.srt), until).await,
        }
    }
}

async fn whep(url: String, until: Instant, abandons: bool) -> anyhow::Result<()> {
    let mut guard = Abandoned(None);
    let session = guard.0.insert(media::play(PlayOptions { url, ..PlayOptions::default() }).await?);
    while Instant::now() < until {
        let frames = session.stats().frames_video;
        session.until(VIDEO_TIMEOUT, |stats| stats.frames_video > frames).await?;
    }
    if let Some(session) = guard.0.take_if(|_| !abandons) {
        session.stop().await?;
    }
    Ok(())
}

async fn hls(origin: String, playlist: &str, until: Instant) -> anyhow::Result<()> {
    let mut follower = Follower::open(vec![origin], playlist).await?;
    let mut loaded = Instant::now();
    while Instant::now() < until {
        if let Some(newest) = follower.reload().await?.pop() {
            follower.get(0, &newest.uri).await?;
            loaded = Instant::now();
        }
        ensure!(loaded.elapsed() < VIDEO_TIMEOUT, "the playlist does not advance");
    }
    Ok(())
}

async fn demux(url: &str, until: Instant) -> anyhow::Result<()> {
    let mut command = ffmpeg(&format!("-i {url} -map 0:v -c copy -flush_packets 1 -f framecrc pipe:1"));
    let mut child = command.stdout(Stdio::piped()).spawn()?;
    let mut lines = BufReader::new(child.stdout.take().context("no pipe from FFmpeg")?).lines();
    while let Some(line) = timeout(VIDEO_TIMEOUT, lines.next_line()).await.context("no video")?? {
        if !line.starts_with('#') && Instant::now() >= until {
            return Ok(());
        }
    }
    bail!("FFmpeg was disconnected")
}
