//! What one viewer of a stream with OBS's defaults costs. Keystone and MediaMTX get the same frames at the same time.

use super::{Broadcast, PLAY_TIMEOUT, RUNS, SETTLE, median_of};
use crate::{
    ffmpeg::random_phase,
    mediamtx::MediaMtx,
    metrics::Metrics,
    report::{Report, worst},
};
use anyhow::{Context as _, ensure};
use std::time::Duration;
use supervisor::say;
use tokio::time::sleep;
use trials::{
    matrix::{Browser, PlayerSettings, Screen},
    scenarios::{Cost, Installation, Shown, Usage, WatchPage, browser},
};

/// x264's `veryfast` at a constant 2.5 Mbit/s: High profile, B-frames, and a keyframe every 250 frames.
const VIDEO: &str = "-s 1280x720 -vf scale=1280:720:flags=neighbor,noise=c0s=12:c0f=t -c:v libx264 -preset veryfast \
                     -b:v 2500k -maxrate 2500k -bufsize 2500k";
const IDLE: Duration = Duration::from_secs(10);
/// MediaMTX has a playlist once it has received a whole GOP.
const WARM_UP: Duration = Duration::from_secs(20);
const MEASURED: Duration = Duration::from_secs(20);
const CPU_RATIO_MAX: f64 = 3.0;
const FIRST_FRAME_MAX_MS: f64 = 1_500.0;

struct Run {
    /// Keystone's and MediaMTX's.
    costs: [Cost; 2],
    first_frame: Duration,
    shown: Shown,
    peer_latency_ms: f64,
    transcoders: f64,
}

pub(super) async fn run(installation: &Installation) -> anyhow::Result<Report> {
    let peer = MediaMtx::start(&installation.root).await?;
    let browser = browser(installation, 2).await?;
    let mut idle = Vec::new();
    let mut runs = Vec::new();
    for _ in 0..RUNS {
        idle.push(costs(installation, &peer, IDLE).await?);
    }
    let broadcast = Broadcast::beside(installation, VIDEO, &peer).await?;
    sleep(WARM_UP).await;
    for _ in 0..RUNS {
        runs.push(watch(installation, &peer, &browser, &broadcast).await?);
    }
    let idle = [0, 1].map(|server| median_of(&idle, |costs| costs[server].cores()));
    let above_idle = |run: &Run, server: usize| 100.0 * (run.costs[server].cores() - idle[server]);
    let mut report = Report::new("OBS's defaults at 720p30, and one watch page");
    for (server, name) in ["Keystone", "MediaMTX"].into_iter().enumerate() {
        report.add(format!("{name}: idle"), 100.0 * idle[server], "% of a core");
        report.add(format!("{name}: above idle"), median_of(&runs, |run| above_idle(run, server)), "% of a core");
        report.add(format!("{name}: memory"), median_of(&runs, |run| run.costs[server].mib()), "MiB");
    }
    let ratio = median_of(&runs, |run| above_idle(run, 0) / above_idle(run, 1));
    report.add_wanted("above idle, Keystone / MediaMTX", ratio, "×", CPU_RATIO_MAX);
    report.add_wanted("transcoders", worst(runs.iter().map(|run| run.transcoders)), "jobs", 0.0);
    let first_frame = median_of(&runs, |run| run.first_frame.as_secs_f64() * 1_000.0);
    report.add_wanted("link to first frame", first_frame, "ms", FIRST_FRAME_MAX_MS);
    report.add("video missing", median_of(&runs, |run| run.shown.video_missing_percent), "%");
    report.add("encoder to screen", median_of(&runs, |run| run.shown.latency_ms), "ms");
    report.add("encoder to screen, MediaMTX", median_of(&runs, |run| run.peer_latency_ms), "ms");
    Ok(report)
}

async fn watch(
    installation: &Installation,
    peer: &MediaMtx,
    browser: &Browser,
    Broadcast { invitation, programme, .. }: &Broadcast,
) -> anyhow::Result<Run> {
    random_phase().await;
    let mut page = WatchPage::open(browser, invitation).await?;
    let first_frame = page.until_playing(PLAY_TIMEOUT).await?;
    say::note(&format!("first frame after {} ms", first_frame.as_millis()));
    let url = format!("http://{}{}", peer.hls, MediaMtx::playlist_path(0));
    let mut screen = Screen::open(browser, programme, &url, PlayerSettings::WatchPage).await?;
    sleep(SETTLE).await;
    page.shown(programme).await?;
    screen.refresh().await?;
    screen.frames.clear();
    let costs = costs(installation, peer, MEASURED).await?;
    let shown = page.shown(programme).await?;
    screen.refresh().await?;
    ensure!(shown.latency_ms.is_finite(), "the watch page stopped playing");
    ensure!(!screen.frames.is_empty(), "MediaMTX does not play: {:?}", screen.errors);
    let peer_latency_ms = median_of(&screen.frames, |frame| frame.latency_ms);
    let transcoders = Metrics(installation.edge_metrics().await?).sum("keystone_edge_transcode_jobs", "")?;
    let transcoders = transcoders.context("the edge does not count its transcoders")?;
    screen.close().await?;
    page.close().await?;
    Ok(Run { costs, first_frame, shown, peer_latency_ms, transcoders })
}

async fn costs(installation: &Installation, peer: &MediaMtx, period: Duration) -> anyhow::Result<[Cost; 2]> {
    let ours = installation.usage()?;
    let theirs = Usage::of(peer.process.id())?;
    sleep(period).await;
    let costs = [installation.usage()?.since(&ours), Usage::of(peer.process.id())?.since(&theirs)];
    say::note(&format!("{}; {}", costs[0], costs[1]));
    Ok(costs)
}
