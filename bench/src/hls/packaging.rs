//! CPU and memory for each unwatched stream, from RTMP ingest to finished parts.

use super::{Broadcast, VIDEO, pid, root};
use crate::{
    cluster::with_cluster,
    mediamtx::MediaMtx,
    process::{resident, thread_times},
    report::Report,
    wire::{Conn, get},
};
use anyhow::ensure;
use futures_util::future::try_join_all;
use local::ports::Shape;
use std::time::{Duration, Instant};
use tokio::time::sleep;
use trials::matrix::Programme;

const SHAPE: Shape = Shape { controls: 1, edges: 1, nodes: 1 };
const STREAMS: usize = 8;
const IDLE: Duration = Duration::from_secs(4);
/// Together longer than either server keeps a segment.
const FILL: Duration = Duration::from_secs(22);
const MEASURED: Duration = Duration::from_secs(20);
/// More than packaging that began with the first request could list.
const SEGMENTS_MIN: usize = 4;
const MEMORY_MAX_MIB: f64 = 16.0;

#[derive(Clone, Copy)]
struct Usage {
    cpu_percent: f64,
    memory_mib: f64,
}

pub(super) async fn run() -> anyhow::Result<Report> {
    let peer = MediaMtx::start(&root()?).await?;
    let programme = Programme::start(&root()?, VIDEO).await?;
    with_cluster(SHAPE, async |cluster, api| {
        let pids = [pid(cluster, "edge-0")?, peer.process.id(), pid(cluster, "node-0")?];
        let idle = try_join_all(pids.map(|pid| usage(pid, IDLE))).await?;
        let _encoders: Vec<_> =
            (0..STREAMS).map(|n| programme.publish(&peer.ingest_url(n))).collect::<Result<_, _>>()?;
        let broadcasts = try_join_all((0..STREAMS).map(|_| Broadcast::start(cluster, api, &programme))).await?;
        sleep(FILL).await;
        let busy = try_join_all(pids.map(|pid| usage(pid, MEASURED))).await?;
        for (n, broadcast) in broadcasts.iter().enumerate() {
            let mut viewer = broadcast.follow(cluster).await?;
            viewer.reload().await?;
            ensure!(viewer.playlist().segments().count() >= SEGMENTS_MIN, "the edge was not packaging");
            let status = Conn::new(peer.hls).ask(&get(&MediaMtx::playlist_path(n))).await?.status;
            ensure!(status == 200, "MediaMTX was not packaging: {status}");
        }
        let [edge, peer, node] = [0, 1, 2].map(|index| Usage {
            cpu_percent: (busy[index].cpu_percent - idle[index].cpu_percent) / STREAMS as f64,
            memory_mib: (busy[index].memory_mib - idle[index].memory_mib) / STREAMS as f64,
        });
        let mut report = Report::new("ingest and HLS packaging of an unwatched 2 Mbit/s stream");
        report.add("edge, CPU", edge.cpu_percent, "% of a core");
        report.add("MediaMTX, CPU", peer.cpu_percent, "% of a core");
        report.add_wanted("edge / MediaMTX", edge.cpu_percent / peer.cpu_percent, "×", 1.0);
        report.add("SRS behind the edge, CPU", node.cpu_percent, "% of a core");
        report.add_wanted("edge, memory", edge.memory_mib, "MiB", MEMORY_MAX_MIB);
        report.add("MediaMTX, memory", peer.memory_mib, "MiB");
        Ok(report)
    })
    .await
}

/// The mean CPU use during `period`, and the resident memory at its end.
async fn usage(pid: u32, period: Duration) -> anyhow::Result<Usage> {
    let (before, started) = (thread_times(pid)?, Instant::now());
    sleep(period).await;
    Ok(Usage {
        cpu_percent: thread_times(pid)?.since(&before).div_duration_f64(started.elapsed()) * 100.0,
        memory_mib: resident(pid)? as f64 / f64::from(1 << 20),
    })
}
