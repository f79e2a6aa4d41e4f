//! Encoder to screen, and time to the first frame. Keystone and MediaMTX get the same frames at the same time.

use super::{Broadcast, PLAYERS, VIDEO, WARM_UP, root, until_frame, with_browser};
use crate::{
    cluster::with_cluster,
    ffmpeg::random_phase,
    mediamtx::MediaMtx,
    report::{Latencies, Report, median},
};
use anyhow::{Context as _, ensure};
use std::time::Duration;
use supervisor::ports::Shape;
use tokio::{time::sleep, try_join};
use trials::matrix::{Browser, PlayerSettings, Programme, Screen};

const SHAPE: Shape = Shape { controls: 1, edges: 2, nodes: 1 };
const SESSIONS: usize = 3;
/// How long a player runs before its latency counts. Only the watch page's settings catch up.
const SETTLE: Duration = Duration::from_secs(2);
const CATCH_UP: Duration = Duration::from_secs(10);
const MEASURED: Duration = Duration::from_secs(3);
const JOINS: usize = 20;
const LATENCY_MAX_MS: f64 = 1_500.0;
const FIRST_FRAME_MAX_MS: f64 = 1_000.0;

pub(super) async fn run() -> anyhow::Result<Report> {
    let peer = MediaMtx::start(&root()?).await?;
    let programme = &Programme::start(&root()?, VIDEO).await?;
    with_cluster(SHAPE, async |cluster, api| {
        let _encoder = programme.publish(&peer.ingest_url(0))?;
        let broadcast = Broadcast::start(cluster, api, programme).await?;
        let urls = [broadcast.url(cluster), format!("http://{}{}", peer.hls, MediaMtx::playlist_path(0))];
        let warm = sleep(WARM_UP);
        with_browser(2, async |browser| {
            warm.await;
            measure(&urls.map(|url| Viewer { browser, programme, url })).await
        })
        .await
    })
    .await
}

async fn measure([keystone, peer]: &[Viewer<'_>; 2]) -> anyhow::Result<Report> {
    let mut report = Report::new("HLS latency in Chromium");
    let (mut ours, mut theirs) =
        try_join!(keystone.first_frames(PlayerSettings::WatchPage), peer.first_frames(PlayerSettings::WatchPage))?;
    report.add("first frame, p50", ours.percentile(50), "ms");
    report.add_wanted("first frame, p95", ours.percentile(95), "ms", FIRST_FRAME_MAX_MS);
    report.add("first frame from MediaMTX, p50", theirs.percentile(50), "ms");
    report.add("first frame from MediaMTX, p95", theirs.percentile(95), "ms");
    for (name, settings) in PLAYERS {
        let (ours, theirs) = try_join!(keystone.latency(settings), peer.latency(settings))?;
        report.add_wanted(format!("{name}: encoder to screen, median"), ours, "ms", LATENCY_MAX_MS);
        report.add(format!("{name}: MediaMTX, median"), theirs, "ms");
        report.add_wanted(format!("{name}: Keystone / MediaMTX"), ours / theirs, "×", 1.0);
    }
    Ok(report)
}

struct Viewer<'a> {
    browser: &'a Browser,
    programme: &'a Programme,
    url: String,
}

impl Viewer<'_> {
    /// Joins at a random point of the GOP. Returns the time until the video moves: a first frame alone may be a still.
    async fn join(&self, settings: PlayerSettings) -> anyhow::Result<(Screen<'_>, Duration)> {
        random_phase().await;
        let mut screen = Screen::open(self.browser, self.programme, &self.url, settings).await?;
        let frame = until_frame(&mut screen, |frames| frames.get(1)).await.with_context(|| self.url.clone())?;
        let wait = Duration::try_from_secs_f64((frame.unix_ms - screen.opened_ms) / 1_000.0)?;
        Ok((screen, wait))
    }

    async fn first_frames(&self, settings: PlayerSettings) -> anyhow::Result<Latencies> {
        let mut waits = Latencies::default();
        for _ in 0..JOINS {
            let (screen, wait) = self.join(settings).await?;
            waits.add(wait);
            screen.close().await?;
        }
        Ok(waits)
    }

    /// The median over the frames of all sessions, in milliseconds.
    async fn latency(&self, settings: PlayerSettings) -> anyhow::Result<f64> {
        let mut latencies = Vec::new();
        for _ in 0..SESSIONS {
            let (mut screen, _) = self.join(settings).await?;
            for period in [if settings == PlayerSettings::WatchPage { CATCH_UP } else { SETTLE }, MEASURED] {
                screen.frames.clear();
                sleep(period).await;
                screen.refresh().await?;
            }
            ensure!(!screen.frames.is_empty(), "{} stopped playing: {:?}", self.url, screen.errors);
            latencies.extend(screen.frames.iter().map(|frame| frame.latency_ms));
            screen.close().await?;
        }
        Ok(median(&latencies))
    }
}
