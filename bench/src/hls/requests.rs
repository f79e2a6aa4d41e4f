//! Requests per CPU second: the edge, and nginx serving the edge's responses from `proxy_cache`.

use super::{Broadcast, WARM_UP, first_edge, pid, root};
use crate::{
    cluster::with_cluster,
    load::{Source, Target, Until, closed},
    nginx, process,
    report::{Report, median},
    wire::{get_with, ready},
};
use anyhow::Context as _;
use kit::testing::free_port;
use std::{net::SocketAddr, sync::Arc, time::Duration};
use supervisor::ports::Shape;
use trials::{hls::Follower, matrix::Programme, trial::Scratch};

const SHAPE: Shape = Shape { controls: 1, edges: 1, nodes: 1 };
/// 1 Mbit/s with the audio.
pub(super) const VIDEO: &str = "-vf scale=320:180:flags=neighbor,noise=c0s=12:c0f=t -c:v libx264 -preset ultrafast -g 60 \
                     -b:v 870k -maxrate 870k -bufsize 870k";
const TURN: Duration = Duration::from_secs(2);
pub(super) const ROUNDS: usize = 3;
const CONNECTIONS: usize = 64;
const PARTS_RATIO_MAX: f64 = 1.4;
/// With playlists, the edge should serve at least 0.9 times as many requests.
const RATIO_MAX: f64 = 1.11;

/// Requests for one file, which alternate with those for the media playlist if `playlists`.
struct Workload {
    name: &'static str,
    parts: bool,
    playlists: bool,
    headers: &'static str,
}

const WORKLOADS: [Workload; 3] = [
    Workload { name: "parts", parts: true, playlists: false, headers: "" },
    Workload { name: "segments and playlists", parts: false, playlists: true, headers: "" },
    Workload {
        name: "parts and gzipped playlists",
        parts: true,
        playlists: true,
        headers: "Accept-Encoding: gzip\r\n",
    },
];

pub(super) async fn run() -> anyhow::Result<Report> {
    let programme = Programme::start(&root()?, VIDEO).await?;
    let dir = Scratch::new("nginx");
    with_cluster(SHAPE, async |cluster, api| {
        let edge = first_edge(cluster);
        let edge_pid = pid(cluster, "edge-0")?;
        let cache = SocketAddr::new(edge.ip(), free_port());
        let nginx = nginx::start_cache(cache.port(), edge, std::thread::available_parallelism()?.get(), dir.path())?;
        ready(cache, &dir.path().join("nginx.log")).await?;
        let broadcast = Broadcast::start(cluster, api, &programme).await?;
        tokio::time::sleep(WARM_UP).await;
        let mut report = Report::new("HLS requests per CPU second");
        for workload @ Workload { name, .. } in &WORKLOADS {
            let mut ours = Vec::new();
            let mut theirs = Vec::new();
            let mut sizes = Vec::new();
            for _ in 0..ROUNDS {
                let (source, bytes) = workload.requests(broadcast.follow(cluster).await?).await?;
                sizes.push(bytes as f64 / 1_024.0);
                theirs.push(rate(cache, None, &source, || nginx.cpu_seconds()).await.context("nginx")?);
                ours.push(rate(edge, None, &source, || process::cpu_seconds(edge_pid)).await.context("the edge")?);
            }
            report.add(format!("{name}: size of the media"), median(&sizes), "KiB");
            report.add(format!("{name}: edge"), median(&ours), "");
            report.add(format!("{name}: nginx"), median(&theirs), "");
            let most = if workload.playlists { RATIO_MAX } else { PARTS_RATIO_MAX };
            report.add_wanted(format!("{name}: nginx / edge"), median(&theirs) / median(&ours), "×", most);
        }
        Ok(report)
    })
    .await
}

impl Workload {
    /// Uses the newest file, and returns its size too.
    async fn requests(&self, mut viewer: Follower) -> anyhow::Result<(Source, usize)> {
        let parts = viewer.reload().await?;
        let newest = if self.parts { parts.last() } else { viewer.playlist().segments().next_back() };
        let uri = &newest.context("no media is listed")?.uri;
        let requests = [if self.playlists { viewer.uri() } else { uri }, uri]
            .map(|uri| get_with(&format!("/live/{uri}"), self.headers));
        Ok((Arc::new(move |number| requests[usize::from(number % 2 == 1)].clone()), viewer.get(0, uri).await?.len()))
    }
}

/// Requests per CPU second.
pub(super) async fn rate(
    to: SocketAddr,
    tls: Option<&tokio_rustls::TlsConnector>,
    source: &Source,
    cpu_seconds: impl Fn() -> anyhow::Result<f64>,
) -> anyhow::Result<f64> {
    let target = Target { to, tls, connections: CONNECTIONS, wanted: |status, body| status == 200 && !body.is_empty() };
    // Fills the cache, so that no measured request waits for its lock.
    closed(Target { connections: 1, ..target }, Until::Count(2), 0, source).await.all_good("warm-up")?;
    let before = cpu_seconds()?;
    let run = closed(target, Until::Time(TURN), 0, source).await;
    run.all_good("load")?;
    Ok(run.done as f64 / (cpu_seconds()? - before))
}
