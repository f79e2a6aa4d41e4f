//! How many requests reach an edge in CDN mode when viewers are behind nginx with the shipped configuration.

use super::{Broadcast, FRAME_TIMEOUT, WARM_UP, first_edge, root};
use crate::{
    cluster::with_settings,
    metrics::Metrics,
    nginx,
    report::Report,
    wire::{Conn, get, text, until_ok},
};
use anyhow::{Context as _, ensure};
use kit::testing::free_port;
use std::{collections::HashMap, net::SocketAddr, sync::Arc, time::Duration};
use supervisor::ports::Shape;
use tokio::{
    sync::Mutex,
    task::JoinSet,
    time::{Instant, sleep, sleep_until, timeout_at},
};
use trials::{
    hls::{Playlist, Position, variant},
    matrix::Programme,
    trial::Scratch,
};

const SHAPE: Shape = Shape { controls: 1, edges: 1, nodes: 1 };
/// A low bitrate, so that one machine can play all viewers.
const VIDEO: &str = "-c:v libx264 -preset veryfast -profile:v baseline -g 60 -sc_threshold 0";
const VIEWERS: u32 = 1_000;
/// Viewers join evenly during the first half.
const PERIOD: Duration = Duration::from_secs(12);
const RATIO_MAX: f64 = 2.0;
/// Beyond this, nginx or the load generator did not keep up, and the ratio says little.
const MISSED_MAX_PERCENT: f64 = 10.0;
const REQUESTS_METRIC: &str = "keystone_edge_http_requests_total";

/// Parsing each response once keeps the load generator from being the bottleneck.
type Parsed = Mutex<HashMap<String, (String, Arc<Playlist>)>>;

pub(super) async fn run() -> anyhow::Result<Report> {
    trials::hostile::raise_files()?;
    let programme = Programme::start(&root()?, VIDEO).await?;
    let dir = Scratch::new("nginx");
    with_settings(SHAPE, &[("EDGE_HLS_CDN", "true")], async |cluster, api| {
        let edge = first_edge(cluster);
        let cache = SocketAddr::new(edge.ip(), free_port());
        let _nginx = nginx::start_cdn(cache, &[edge], None, &root()?, dir.path())?;
        let broadcast = Broadcast::start(cluster, api, &programme).await?;
        until_ok(cache, &format!("/live/{}", broadcast.playlist()), &dir.path().join("nginx.log")).await?;
        sleep(WARM_UP).await;
        let mut report = Report::new("HLS behind nginx");
        let mut totals = Vec::new();
        for viewers in [1, VIEWERS] {
            let before = origin_requests(edge).await?;
            let parts_per_second = audience(cache, &broadcast.playlist(), viewers).await?;
            let requests = origin_requests(edge).await? - before;
            ensure!(requests > 0.0, "{REQUESTS_METRIC} counts no HLS requests");
            report.add(format!("audience of {viewers}: requests at the edge"), requests, "");
            report.add(
                format!("audience of {viewers}: parts loaded by the slowest viewer"),
                parts_per_second,
                "per second",
            );
            totals.push((requests, parts_per_second));
        }
        report.add_wanted(
            format!("requests at the edge, {VIEWERS} viewers / one"),
            totals[1].0 / totals[0].0,
            "×",
            RATIO_MAX,
        );
        let shortfall = (1.0 - totals[1].1 / totals[0].1).max(0.0) * 100.0;
        report.add_wanted("parts that the slowest viewer missed", shortfall, "%", MISSED_MAX_PERCENT);
        Ok(report)
    })
    .await
}

async fn origin_requests(edge: SocketAddr) -> anyhow::Result<f64> {
    Ok(Metrics::scrape(edge).await?.sum(REQUESTS_METRIC, "route=\"hls")?.unwrap_or_default())
}

/// Returns the lowest rate at which a viewer loaded parts.
async fn audience(cache: SocketAddr, playlist: &str, viewers: u32) -> anyhow::Result<f64> {
    let start = Instant::now();
    let parsed = Arc::<Parsed>::default();
    let mut tasks = JoinSet::new();
    for number in 0..viewers {
        let viewer = Viewer { conn: Conn::new(cache), parsed: Arc::clone(&parsed) };
        let playlist = playlist.to_owned();
        tasks.spawn(async move {
            sleep_until(start + PERIOD / 2 * number / viewers).await;
            viewer.watch(&playlist, start + PERIOD).await
        });
    }
    let rates = timeout_at(start + PERIOD + FRAME_TIMEOUT, tasks.join_all()).await.context("a viewer hangs")?;
    rates.into_iter().try_fold(f64::INFINITY, |lowest, rate| Ok(lowest.min(rate?)))
}

struct Viewer {
    conn: Conn,
    parsed: Arc<Parsed>,
}

impl Viewer {
    /// Starts with the newest complete segment, and then loads every part. Returns the parts per second.
    async fn watch(mut self, multivariant: &str, end: Instant) -> anyhow::Result<f64> {
        let uri = variant(text(fetch(&mut self.conn, multivariant).await?)?)?.to_owned();
        let first = self.playlist(&uri).await?;
        let segment = first.segments().next_back().context("no segment is listed")?;
        let open = first.since(Some(Position { part: 0, ..first.end() }))?;
        for uri in segment.init.iter().chain([&segment.uri]).chain(open.iter().map(|part| &part.uri)) {
            fetch(&mut self.conn, uri).await?;
        }
        let mut position = first.end();
        let mut parts = 0_u32;
        let joined = Instant::now();
        while Instant::now() < end {
            let playlist = self.playlist(&position.blocking(&uri)).await?;
            // A viewer whose next part is not listed any more skips to the live edge, which lowers its rate.
            for part in playlist.since(Some(position)).unwrap_or_default() {
                fetch(&mut self.conn, &part.uri).await?;
                parts += 1;
            }
            position = playlist.end();
        }
        Ok(f64::from(parts) / joined.elapsed().as_secs_f64())
    }

    async fn playlist(&mut self, uri: &str) -> anyhow::Result<Arc<Playlist>> {
        let body = text(fetch(&mut self.conn, uri).await?)?;
        let mut parsed = self.parsed.lock().await;
        if let Some((_, playlist)) = parsed.get(uri).filter(|(known, _)| known == body) {
            return Ok(Arc::clone(playlist));
        }
        let playlist = Arc::new(Playlist::parse(body)?);
        parsed.insert(uri.to_owned(), (body.to_owned(), Arc::clone(&playlist)));
        Ok(playlist)
    }
}

async fn fetch<'a>(conn: &'a mut Conn, uri: &str) -> anyhow::Result<&'a [u8]> {
    let response = conn.request(&get(&format!("/live/{uri}"))).await?;
    ensure!(response.status == 200, "{} for {uri}", response.status);
    Ok(response.body)
}
