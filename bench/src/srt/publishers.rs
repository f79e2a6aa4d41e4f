//! CPU and memory for many unwatched SRT publishers, from ingest to finished HLS parts, at the edge and then at MediaMTX.

use super::edge;
use crate::{
    cluster::{first_edge, pid, public_stream},
    ffmpeg::Clip,
    mediamtx::MediaMtx,
    metrics::Metrics,
    process::{resident, thread_times},
    report::Report,
    wire::{Conn, get},
};
use anyhow::{Context as _, ensure};
use local::{api::Api, cluster::Cluster};
use std::{
    net::SocketAddr,
    time::{Duration, Instant},
};
use tokio::{process::Child, time::sleep};

/// Starting FFmpeg takes a burst of CPU.
const START_INTERVAL: Duration = Duration::from_millis(100);
/// Together longer than either server keeps a segment.
const FILL: Duration = Duration::from_secs(20);
const MEASURED: Duration = Duration::from_secs(12);
const MEMORY_MAX_MIB: f64 = 16.0;
const MIB: f64 = 1_048_576.0;
const MEDIA_METRICS: [&str; 2] = ["keystone_edge_buffer_bytes", "keystone_edge_hls_cache_bytes"];

/// In percent of a core.
struct Cpu {
    total: f64,
    /// The threads that relay datagrams to libsrt, and demux.
    relay: f64,
    libsrt: f64,
}

pub(super) async fn run(
    cluster: &mut Cluster,
    api: &Api,
    clip: &Clip,
    peer: &MediaMtx,
    count: u16,
) -> anyhow::Result<Report> {
    let per_publisher = |bytes: f64| bytes / MIB / f64::from(count);
    // MediaMTX goes first, because the edge and SRS keep working on streams whose publishers have left.
    let peer_idle = resident(peer.process.id())? as f64;
    let mut encoders = publish(clip, (0..count.into()).map(|stream| peer.srt_url(stream))).await?;
    let peer_cpu = cpu(peer.process.id()).await?;
    let peer_memory = resident(peer.process.id())? as f64 - peer_idle;
    verify(&mut encoders, peer.hls, (0..count.into()).map(MediaMtx::playlist_path)).await.context("MediaMTX")?;
    drop(encoders);

    let mut streams = Vec::new();
    for _ in 0..count {
        streams.push(public_stream(api).await?);
    }
    let (edge_pid, node_pid, http) = (pid(cluster, "edge-0")?, pid(cluster, "node-0")?, first_edge(cluster));
    let idle = resident(edge_pid)? as f64 - media_bytes(http).await?;
    let urls = streams.iter().map(|created| format!("srt://{}?streamid={}", edge(cluster), created.stream_key));
    let mut encoders = publish(clip, urls).await?;
    let (edge_cpu, node_cpu) = tokio::try_join!(cpu(edge_pid), cpu(node_pid))?;
    let (memory, media) = (resident(edge_pid)? as f64 - idle, media_bytes(http).await?);
    let playlists = streams.iter().map(|created| format!("/live/{}.m3u8", created.stream.id));
    verify(&mut encoders, http, playlists).await.context("the edge")?;
    let mut dropped = 0.0;
    for created in &streams {
        let health = api.value("GET".parse()?, &format!("/v1/streams/{}/health", created.stream.id), None).await?;
        dropped += health["srt"]["packets_dropped"].as_f64().context("health has no SRT statistics")?;
    }

    let mut report = Report::new("SRT ingest and HLS packaging of unwatched 1 Mbit/s video streams");
    report.add("publishers", count.into(), "");
    report.add("edge, CPU", edge_cpu.total, "% of a core");
    report.add("edge, CPU of the relay hop and demuxing", edge_cpu.relay, "% of a core");
    report.add("edge, CPU of libsrt", edge_cpu.libsrt, "% of a core");
    report.add("MediaMTX, CPU", peer_cpu.total, "% of a core");
    report.add_wanted("edge / MediaMTX", edge_cpu.total / peer_cpu.total, "×", 1.0);
    report.add("SRS behind the edge, CPU", node_cpu.total, "% of a core");
    report.add_wanted("edge, dropped", dropped, "packets", 0.0);
    report.add("edge, buffer and HLS window per publisher", per_publisher(media), "MiB");
    report.add_wanted("edge, other memory per publisher", per_publisher(memory - media), "MiB", MEMORY_MAX_MIB);
    report.add("MediaMTX, all memory per publisher", per_publisher(peer_memory), "MiB");
    Ok(report)
}

/// Starts an encoder for each URL, and waits for a steady state.
async fn publish(clip: &Clip, urls: impl Iterator<Item = String>) -> anyhow::Result<Vec<Child>> {
    let mut encoders = Vec::new();
    for url in urls {
        // SRS converts every AAC track to Opus, and 50 of them exceed its one thread.
        encoders.push(clip.publish_with(&["-an"], &url)?);
        sleep(START_INTERVAL).await;
    }
    sleep(FILL).await;
    Ok(encoders)
}

/// Fails unless every encoder is still connected and every stream has a playlist.
async fn verify(
    encoders: &mut [Child],
    hls: SocketAddr,
    playlists: impl Iterator<Item = String>,
) -> anyhow::Result<()> {
    for (encoder, playlist) in encoders.iter_mut().zip(playlists) {
        ensure!(encoder.try_wait()?.is_none(), "the encoder of {playlist} has exited");
        let status = Conn::new(hls).ask(&get(&playlist)).await?.status;
        ensure!(status == 200, "{playlist} answers {status}");
    }
    Ok(())
}

async fn cpu(pid: u32) -> anyhow::Result<Cpu> {
    let (before, started) = (thread_times(pid)?, Instant::now());
    sleep(MEASURED).await;
    let (after, elapsed) = (thread_times(pid)?, started.elapsed());
    let [total, relay, libsrt] =
        ["", "srt", "SRT:"].map(|prefix| after.named_since(prefix, &before).div_duration_f64(elapsed) * 100.0);
    Ok(Cpu { total, relay, libsrt })
}

async fn media_bytes(edge: SocketAddr) -> anyhow::Result<f64> {
    let metrics = Metrics::scrape(edge).await?;
    let gauge = |name: &&str| metrics.sum(name, "")?.with_context(|| format!("the edge has no {name}"));
    MEDIA_METRICS.iter().map(gauge).sum()
}
