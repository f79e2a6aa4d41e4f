//! What an LL-HLS viewer costs with TLS: the watch page through Caddy, and a plain player at the edge's own listener and at MediaMTX.
//!
//! The audiences take turns. A viewer's cost is what its audience adds to a server that already has one viewer. Each run has a new
//! installation, because the services keep memory that they have freed.

use super::{Broadcast, CERTIFICATE_DIR, HLS_VIDEO, JOIN_INTERVAL, Options, SETTLE};
use crate::{
    certificate::Certificate,
    cluster::root,
    mediamtx::MediaMtx,
    report::{Report, median_of, median_of_pairs, worst},
};
use anyhow::{Context as _, ensure};
use std::{fs, path::Path, time::Duration};
use supervisor::say;
use tokio::time::sleep;
use trials::{
    cli::Build,
    matrix::Programme,
    scenarios::{Cost, HlsViewer, Installation, LightPage, Usage, connect},
};

/// With ordinary requests through Caddy, these and their server still fit on two cores.
const VIEWERS: u32 = 60;
const EDGE_TLS_PORT: u16 = 9_443;
/// After this and the base period, the edge's window of segments has stopped growing.
const WARM_UP: Duration = Duration::from_secs(32);
/// MediaMTX has a playlist once it has received a whole GOP.
const PEER_WARM_UP: Duration = Duration::from_secs(10);
/// One GOP, so that each period has the same media.
const BASE_PERIOD: Duration = Duration::from_millis(8_333);
const PLAYER_PERIOD: Duration = BASE_PERIOD;
/// Each page renews its pushed response and polls the stream's status in this time.
const PAGE_PERIOD: Duration = Duration::from_secs(20);
const PAGE_RATIO_MAX: f64 = 0.45;
const PLAYER_RATIO_MAX: f64 = 0.5;
const MISSING_PERCENT_MAX: f64 = 1.0;

struct ViewerCost {
    cores: f64,
    mib: f64,
    requests_per_second: f64,
    /// That of the worst track of any viewer.
    missing_percent: f64,
}

/// Each list has an entry per run.
#[derive(Default)]
struct Costs {
    page: Vec<ViewerCost>,
    player: Vec<ViewerCost>,
    peer: Vec<ViewerCost>,
    other_release: Vec<ViewerCost>,
}

pub(super) async fn run(logs: &Path, options: &Options) -> anyhow::Result<Report> {
    connect().await?;
    let viewers = options.viewers.unwrap_or(VIEWERS);
    let certificate = Certificate::create(Path::new(CERTIFICATE_DIR)).await?;
    let pem = fs::read(&certificate.chain)?;
    let settings = format!(
        "EDGE_TLS_LISTEN=0.0.0.0:{EDGE_TLS_PORT} EDGE_TLS_CERT={} EDGE_TLS_KEY={}",
        certificate.chain.display(),
        certificate.key.display()
    );
    let mut costs = Costs::default();
    for run in 1..=options.runs {
        let mut installation =
            Installation::start_with(&options.build, &logs.join(format!("run-{run}")), &settings).await?;
        let broadcast = Broadcast::start(&installation, HLS_VIDEO, false).await?;
        let page = || LightPage::by_hls(&broadcast.invitation);
        let player = || HlsViewer::plain(broadcast.invitation.playlist(EDGE_TLS_PORT), &pem);
        let first = page()?;
        let warm = sleep(WARM_UP);
        costs.peer.push(Box::pin(measure_peer(&certificate, viewers)).await.context("MediaMTX")?);
        warm.await;
        let server = Server::with_first(first, || installation.usage()).await?;
        costs.page.push(server.serve("watch pages", viewers, PAGE_PERIOD, page).await?);
        costs.player.push(server.serve("players at the edge", viewers, PLAYER_PERIOD, player).await?);
        ensure!(server.base.by_program().contains_key("edge-gateway"), "the edge cannot be measured: run this as root");
        installation.edge_metrics().await?;
        drop(server);
        drop(broadcast);
        installation.stop().await?;
        if let Some(build) = &options.beside {
            let cost = Box::pin(measure_other(build, &logs.join(format!("other-{run}")), viewers)).await;
            costs.other_release.push(cost.context("the other release")?);
        }
    }
    Ok(costs.report())
}

async fn measure_peer(certificate: &Certificate, viewers: u32) -> anyhow::Result<ViewerCost> {
    let peer = MediaMtx::on_server(&root()?, certificate).await?;
    let _encoder = Programme::start(&root()?, HLS_VIDEO).await?.publish(&peer.ingest_url(0))?;
    let pem = fs::read(&certificate.chain)?;
    let player = || HlsViewer::plain(peer.tls_url(0), &pem);
    sleep(PEER_WARM_UP).await;
    let server = Server::with_first(player()?, || Usage::of(peer.process.id())).await?;
    server.serve("players at MediaMTX", viewers, PLAYER_PERIOD, player).await
}

async fn measure_other(build: &Build, logs: &Path, viewers: u32) -> anyhow::Result<ViewerCost> {
    let mut installation = Installation::start_with(build, logs, "").await?;
    let broadcast = Broadcast::start(&installation, HLS_VIDEO, false).await?;
    let page = || LightPage::by_hls(&broadcast.invitation);
    let first = page()?;
    sleep(WARM_UP).await;
    let server = Server::with_first(first, || installation.usage()).await?;
    let cost = server.serve("watch pages of the other release", viewers, PAGE_PERIOD, page).await?;
    drop(server);
    drop(broadcast);
    installation.stop().await?;
    Ok(cost)
}

struct Server<U> {
    usage: U,
    first: HlsViewer,
    /// Its cost with only the first viewer.
    base: Cost,
}

impl<U: Fn() -> anyhow::Result<Usage>> Server<U> {
    async fn with_first(first: HlsViewer, usage: U) -> anyhow::Result<Self> {
        let before = usage()?;
        sleep(BASE_PERIOD).await;
        let base = usage()?.since(&before);
        say::note(&format!("one viewer: {base}"));
        Ok(Self { usage, first, base })
    }

    async fn serve(
        &self,
        name: &'static str,
        count: u32,
        period: Duration,
        join: impl Fn() -> anyhow::Result<HlsViewer>,
    ) -> anyhow::Result<ViewerCost> {
        let mut viewers = Vec::new();
        for _ in 0..count {
            viewers.push(join()?);
            sleep(JOIN_INTERVAL).await;
        }
        sleep(SETTLE).await;
        say::note(&format!("measuring {count} {name} for {period:.0?}"));
        let received = || viewers.iter().map(HlsViewer::received).collect::<anyhow::Result<Vec<_>>>().context(name);
        let received_before = received()?;
        let usage_before = (self.usage)()?;
        sleep(period).await;
        let cost = (self.usage)()?.since(&usage_before);
        say::note(&format!("{count} {name}: {cost}"));
        self.first.received()?;
        let mut requests = 0;
        let mut missing = Vec::new();
        for (after, before) in received()?.into_iter().zip(received_before) {
            requests += after.requests - before.requests;
            missing.push(after.video.since(before.video).missing_percent());
            missing.push(after.audio.since(before.audio).missing_percent());
        }
        let count = f64::from(count);
        Ok(ViewerCost {
            cores: (cost.cores() - self.base.cores()) / count,
            mib: (cost.mib() - self.base.mib()) / count,
            requests_per_second: f64::from(requests) / period.as_secs_f64() / count,
            missing_percent: worst(missing),
        })
    }
}

impl Costs {
    fn report(&self) -> Report {
        let mut report = Report::new("An LL-HLS viewer of 2.7 Mbit/s with TLS, whole installation");
        let cpu_ratio = |ours: &[ViewerCost]| median_of_pairs(ours, &self.peer, |ours, peer| ours.cores / peer.cores);
        let kib = |runs: &[ViewerCost]| 1_024.0 * median_of(runs, |run| run.mib);
        add_figures("watch page through Caddy", &self.page, &mut report);
        add_figures("any player at the edge's TLS", &self.player, &mut report);
        add_figures("MediaMTX", &self.peer, &mut report);
        report.add_wanted("CPU, watch page / MediaMTX", cpu_ratio(&self.page), "×", PAGE_RATIO_MAX);
        report.add_wanted("CPU, any player / MediaMTX", cpu_ratio(&self.player), "×", PLAYER_RATIO_MAX);
        report.add("memory, watch page", kib(&self.page), "KiB");
        if !self.other_release.is_empty() {
            add_figures("the other release", &self.other_release, &mut report);
            report.add("CPU, the other release / MediaMTX", cpu_ratio(&self.other_release), "×");
            report.add("memory, the other release", kib(&self.other_release), "KiB");
            let added = kib(&self.page) - kib(&self.other_release);
            report.add_wanted("memory, watch page less the other release", added, "KiB", 0.0);
        }
        report
    }
}

fn add_figures(name: &str, runs: &[ViewerCost], report: &mut Report) {
    let cores = median_of(runs, |run| run.cores);
    report.add(format!("{name}: CPU"), 1_000.0 * cores, "ms/s");
    report.add(format!("{name}: viewers per core"), 1.0 / cores, "");
    report.add(format!("{name}: requests"), median_of(runs, |run| run.requests_per_second), "1/s");
    let missing = worst(runs.iter().map(|run| run.missing_percent));
    report.add_wanted(format!("{name}: media missing, worst viewer"), missing, "%", MISSING_PERCENT_MAX);
}
