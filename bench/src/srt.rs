//! SRT ingest beside `srt-live-transmit`. `bench/README.md` describes the method.

mod loss;

use crate::{cluster::with_cluster, ffmpeg::Clip, report::Report};
use anyhow::ensure;
use std::net::SocketAddr;
use supervisor::{cluster::Cluster, config::Config, ports::Shape};
use trials::trial::Scratch;

const SHAPE: Shape = Shape { controls: 1, edges: 1, nodes: 1 };

/// Packets missed on a lossy link, in each of `runs` runs.
pub async fn loss(runs: u16) -> anyhow::Result<Report> {
    let installed = Config::from_process()?.on_path("srt-live-transmit").is_some();
    ensure!(installed, "srt-live-transmit is missing: install Debian's srt-tools");
    let dir = Scratch::new("srt");
    let clip = Clip::encode(&dir, 1).await?;
    with_cluster(SHAPE, async |cluster, api| loss::run(cluster, api, &clip, runs).await).await
}

fn edge(cluster: &Cluster) -> SocketAddr {
    SocketAddr::new(cluster.plan().options.host, cluster.plan().ports.edge_srt(0))
}
