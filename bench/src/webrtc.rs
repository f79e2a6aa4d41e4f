//! WebRTC viewers: what they cost an edge, and SRS when it serves them itself.
//!
//! One SRS has two streams: a picture of 2 Mbit/s, and a still one whose viewers get next to nothing, so that only their arrival costs. The same crowds
//! watch them at SRS and then at an edge that takes them from that SRS. CPU is that of the serving process alone.

use crate::{
    line::Line,
    process::{Process, Scratch},
    report::{Latencies, Report},
    srs::Srs,
    world::World,
};
use anyhow::ensure;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use std::{
    net::SocketAddr,
    time::{Duration, Instant},
};
use trials::media::{self, Clip, PlayOptions, PublishOptions, SessionHandle, Source, TestPicture};

/// Viewers of one crowd.
const VIEWERS: usize = 60;
/// POSTs at the same time.
const AT_ONCE: usize = 8;
/// Viewers that come one by one, of whom each waits for its first picture.
const CURIOUS: usize = 20;
/// After its first picture a viewer is watched this much longer.
const CAUGHT_UP: Duration = Duration::from_secs(1);
/// How long CPU and packets are counted.
const COUNTED: Duration = Duration::from_secs(10);
/// Datagrams after which a viewer's stream flows evenly.
const FLOWING: u64 = 500;
/// Longest wait for a connection or a picture.
pub(crate) const PATIENCE: Duration = Duration::from_secs(20);
/// Wanted: how many times as much a packet costs SRS, at least; as a share, since bounds are upper ones.
const SHARE_MAX: f64 = 0.25;
/// Wanted: from a POST to the first keyframe.
const PICTURE_MS: f64 = 300.0;
/// Wanted: memory of a session.
const IDLE_KIB: f64 = 16.0;
const BUSY_KIB: f64 = 64.0;

/// What a crowd costs whoever serves it.
struct Cost {
    arrival_ms: f64,
    idle_kib: f64,
    busy_kib: f64,
    packet_us: f64,
    packets_a_second: f64,
    missing: f64,
    picture: Latencies,
    /// By the lines of those who waited for their first picture.
    dropped: u64,
}

/// Measures.
pub async fn run() -> anyhow::Result<Report> {
    let dir = Scratch::new("webrtc")?;
    let srs = Srs::start(dir.path()).await?;
    let (world, streams) = World::with_srs(2, &srs.upstream, &srs.service, false).await?;
    let [busy, still] = streams.as_slice() else { anyhow::bail!("two streams") };
    let picture =
        TestPicture { width: 640, height: 360, video_kbps: 2_000, keyframe_seconds: 2, ..TestPicture::default() };
    let sources =
        [(busy, Source::TestPicture(picture)), (still, Source::Clip(Clip::still(Duration::from_secs(1)).await?))];
    let mut publishers = Vec::new();
    for (one, source) in sources {
        let options = PublishOptions { url: srs.url("whip", &one.stream), source, ..PublishOptions::default() };
        let publisher = media::publish(options).await?;
        publisher.until(PATIENCE, |stats| stats.frames_video > 1).await?;
        publishers.push(publisher);
    }
    let alone = cost(&srs.process, srs.url("whep", &busy.stream), srs.url("whep", &still.stream), None).await?;
    let edge = cost(&world.process, world.whep(&busy.stream), world.whep(&still.stream), Some(world.media)).await?;
    for publisher in publishers {
        publisher.stop().await?;
    }
    Ok(report(alone, edge))
}

fn report(mut srs: Cost, mut edge: Cost) -> Report {
    let mut report = Report::new("WebRTC viewers, edge and SRS");
    report.add("viewers", u32::try_from(VIEWERS).map_or(0.0, f64::from), "");
    report.add("packets delivered by the edge", edge.packets_a_second, "1/s");
    report.add("CPU of a packet: SRS", srs.packet_us, "µs");
    report.add("CPU of a packet: edge", edge.packet_us, "µs");
    report.add_wanted("… edge to SRS", edge.packet_us / srs.packet_us, "×", SHARE_MAX);
    report.add("viewers a core: SRS", a_core(&srs), "");
    report.add("viewers a core: edge", a_core(&edge), "");
    report.add("packets missing: SRS", srs.missing, "");
    report.add_wanted("packets missing: edge", edge.missing, "", 0.0);
    report.add("CPU of an arrival: SRS", srs.arrival_ms, "ms");
    report.add("CPU of an arrival: edge", edge.arrival_ms, "ms");
    report.add_wanted("… edge to SRS", edge.arrival_ms / srs.arrival_ms, "×", 1.0);
    report.add("POST to first keyframe: SRS, p50", srs.picture.percentile(50), "ms");
    report.add("POST to first keyframe: SRS, p95", srs.picture.percentile(95), "ms");
    report.add("POST to first keyframe: edge, p50", edge.picture.percentile(50), "ms");
    report.add_wanted("POST to first keyframe: edge, p95", edge.picture.percentile(95), "ms", PICTURE_MS);
    report.add_wanted("… datagrams that a line of 20 Mbit/s dropped", edge.dropped as f64, "", 0.0);
    report.add_wanted("memory of a viewer who gets next to nothing", edge.idle_kib, "KiB", IDLE_KIB);
    report.add_wanted("memory of a viewer at 2 Mbit/s", edge.busy_kib, "KiB", BUSY_KIB);
    report
}

/// How many such viewers one core serves.
fn a_core(cost: &Cost) -> f64 {
    let each = cost.packets_a_second / u32::try_from(VIEWERS).map_or(1.0, f64::from);
    1_000_000.0 / (cost.packet_us * each)
}

#[expect(clippy::cast_precision_loss, reason = "counts are far below 2^52")]
async fn cost(process: &Process, busy: String, still: String, media: Option<SocketAddr>) -> anyhow::Result<Cost> {
    let each = VIEWERS as f64;
    // The first one pays for what all share.
    let first = crowd(std::slice::from_ref(&still), 1).await?;
    let (memory, cpu) = (process.resident()?, process.cpu_seconds()?);
    let idle = crowd(&[still], VIEWERS).await?;
    let arrival_ms = (process.cpu_seconds()? - cpu) * 1_000.0 / each;
    let idle_kib = process.resident()?.saturating_sub(memory) as f64 / 1_024.0 / each;
    leave(first.into_iter().chain(idle)).await?;

    let (mut picture, mut dropped) = (Latencies::default(), 0);
    for _ in 0..CURIOUS {
        let line = match media {
            Some(media) => Some(Line::open(media).await?),
            None => None,
        };
        let via = line.as_ref().map(|line| line.at);
        let posted = Instant::now();
        let viewer = media::play(PlayOptions { url: busy.clone(), via, ..PlayOptions::default() }).await?;
        viewer.until(PATIENCE, |stats| stats.keyframes > 0).await?;
        picture.add(posted.elapsed());
        // What follows the first picture from the ring has to fit as well.
        tokio::time::sleep(CAUGHT_UP).await;
        dropped += line.map_or(0, |line| line.dropped());
        viewer.stop().await?;
    }

    let memory = process.resident()?;
    let all = crowd(&[busy], VIEWERS).await?;
    for viewer in &all {
        viewer.until(PATIENCE, |stats| stats.datagrams > FLOWING).await?;
    }
    let (before, cpu) = (seen(&all), process.cpu_seconds()?);
    tokio::time::sleep(COUNTED).await;
    let (after, cpu) = (seen(&all), process.cpu_seconds()? - cpu);
    let packets = (after.0 - before.0) as f64;
    ensure!(packets > each, "nothing came");
    let busy_kib = process.resident()?.saturating_sub(memory) as f64 / 1_024.0 / each;
    leave(all).await?;
    Ok(Cost {
        arrival_ms,
        idle_kib,
        busy_kib,
        packet_us: cpu * 1_000_000.0 / packets,
        packets_a_second: packets / COUNTED.as_secs_f64(),
        missing: after.1.saturating_sub(before.1) as f64,
        picture,
        dropped,
    })
}

/// Packets that came to all, and those that did not.
pub(crate) fn seen(viewers: &[SessionHandle]) -> (u64, u64) {
    let stats = viewers.iter().map(SessionHandle::stats);
    stats.fold((0, 0), |(datagrams, gaps), one| (datagrams + one.datagrams, gaps + one.gaps))
}

/// What a server spent on its viewers, and what they got.
pub(crate) struct Sample {
    pub(crate) cores: f64,
    pub(crate) packets_per_second: f64,
    pub(crate) lost: u64,
}

impl Sample {
    pub(crate) async fn measure(
        process: &Process,
        viewers: &[SessionHandle],
        duration: Duration,
    ) -> anyhow::Result<Self> {
        let (before, threads, started) = (seen(viewers), process.thread_times()?, Instant::now());
        tokio::time::sleep(duration).await;
        let (after, cpu) = (seen(viewers), process.thread_times()?.since(&threads));
        let seconds = started.elapsed().as_secs_f64();
        ensure!(after.0 > before.0, "no packets arrived");
        Ok(Self {
            cores: cpu.as_secs_f64() / seconds,
            packets_per_second: (after.0 - before.0) as f64 / seconds,
            lost: after.1.saturating_sub(before.1),
        })
    }
}

/// Viewers who are connected, of these streams in turn.
pub(crate) async fn crowd(urls: &[String], count: usize) -> anyhow::Result<Vec<SessionHandle>> {
    let come = |url: &String| {
        let options = PlayOptions { url: url.clone(), light: true, ..PlayOptions::default() };
        async {
            let viewer = media::play(options).await?;
            viewer.connected(PATIENCE).await?;
            anyhow::Ok(viewer)
        }
    };
    stream::iter(urls.iter().cycle().take(count)).map(come).buffer_unordered(AT_ONCE).try_collect().await
}

pub(crate) async fn leave(all: impl IntoIterator<Item = SessionHandle>) -> anyhow::Result<()> {
    let mut left = stream::iter(all).map(SessionHandle::stop).buffer_unordered(AT_ONCE);
    while let Some(stats) = left.next().await {
        stats?;
    }
    Ok(())
}
