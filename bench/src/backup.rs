//! Time from the failure of the primary encoder until viewers have a complete keyframe of the backup.
//!
//! The primary, the backup and the viewers each use their own edge. Viewers recognise the backup's keyframes by their bytes.

use crate::{
    cluster::{public_stream, until, until_live, with_cluster},
    ffmpeg::{Clip, KEYFRAME_INTERVAL, KeyframeTail, RtmpViewer, random_phase},
    report::{Latencies, Report},
};
use anyhow::{Context as _, ensure};
use futures_util::future::try_join_all;
use local::{api::Api, cluster::Cluster, ports::Shape};
use rustix::process::{Pid, Signal, kill_process};
use std::time::{Duration, Instant};
use tokio::time::{sleep, timeout};
use trials::{
    matrix::edge_address,
    media::{self, PlayOptions},
    trial::Scratch,
};

const SHAPE: Shape = Shape { controls: 2, edges: 3, nodes: 2 };
/// A frozen encoder keeps its connection open, as one behind a broken link does.
const FAULTS: [(&str, Signal); 2] = [("killed", Signal::KILL), ("frozen", Signal::STOP)];
const ROUNDS: usize = 4;
const STREAMS_PER_ROUND: usize = 3;
const VIDEO_TIMEOUT: Duration = Duration::from_secs(20);
const TAKEOVER_MAX_MS: f64 = 2_000.0;

struct Encoder {
    clip: Clip,
    keyframes: Vec<KeyframeTail>,
}

impl Encoder {
    async fn new(dir: &Scratch, seed: u8) -> anyhow::Result<Self> {
        let clip = Clip::encode(dir, seed).await?;
        Ok(Self { keyframes: clip.keyframes().await?, clip })
    }
}

pub async fn run() -> anyhow::Result<Report> {
    let dir = Scratch::new("backup");
    let (primary, backup) = tokio::try_join!(Encoder::new(&dir, 1), Encoder::new(&dir, 2))?;
    ensure!(!primary.keyframes.iter().any(|tail| backup.keyframes.contains(tail)), "the clips are indistinguishable");
    with_cluster(SHAPE, async |cluster, api| {
        let mut report = Report::new("failure of the primary encoder to the backup's video");
        report.add("takeovers of each kind", (ROUNDS * STREAMS_PER_ROUND) as f64, "");
        for (fault, signal) in FAULTS {
            let mut samples = Vec::new();
            for _ in 0..ROUNDS {
                let round = (0..STREAMS_PER_ROUND).map(|_| takeover(cluster, api, [&primary, &backup], signal));
                samples.extend(try_join_all(round).await.with_context(|| format!("with the primary {fault}"))?);
            }
            for (index, protocol) in ["WHEP", "RTMP"].into_iter().enumerate() {
                let mut times: Latencies = samples.iter().map(|sample| sample[index]).collect();
                report.add(format!("{fault}: {protocol} viewer, p50"), times.percentile(50), "ms");
                report.add_wanted(
                    format!("{fault}: {protocol} viewer, max"),
                    times.percentile(100),
                    "ms",
                    TAKEOVER_MAX_MS,
                );
            }
        }
        Ok(report)
    })
    .await
}

/// Returns the times of the WHEP and the RTMP viewer. Neither reconnects.
async fn takeover(
    cluster: &Cluster,
    api: &Api,
    [primary, backup]: [&Encoder; 2],
    signal: Signal,
) -> anyhow::Result<[Duration; 2]> {
    let created = public_stream(api).await?;
    let (id, egress) = (&created.stream.id, edge_address(cluster, 2));
    let ingest = |edge| format!("rtmp://{}/live/{}", edge_address(cluster, edge).rtmp, created.stream_key);
    let victim = primary.clip.publish(&ingest(0))?;
    until_live(api, id).await?;
    let _standby = backup.clip.publish(&format!("{}?backup=1", ingest(1)))?;
    let health = format!("/v1/streams/{id}/health");
    until("the backup is ready", async || {
        Ok(api.value("GET".parse()?, &health, None).await?["standby"]["state"] == "ready")
    })
    .await?;

    let options = PlayOptions { url: format!("{}/rtc/v1/whep/{id}", egress.http), ..PlayOptions::default() };
    let whep = Box::pin(media::play(options)).await?;
    let mut rtmp = timeout(VIDEO_TIMEOUT, RtmpViewer::open(&format!("rtmp://{}/live/{id}", egress.rtmp))).await??;
    let mut arrivals = async |keyframes: &[KeyframeTail]| {
        let by_whep = async {
            let arrived = whep.until(VIDEO_TIMEOUT, |stats| keyframes.contains(&stats.keyframe_tail)).await;
            arrived.map(|_| Instant::now()).with_context(|| format!("no video of {id} by WHEP"))
        };
        let by_rtmp = async {
            let arrived = timeout(VIDEO_TIMEOUT, rtmp.until(keyframes)).await.unwrap_or_else(|late| Err(late.into()));
            arrived.map(|()| Instant::now()).with_context(|| format!("no video of {id} by RTMP"))
        };
        tokio::try_join!(by_whep, by_rtmp).map(<[Instant; 2]>::from)
    };
    arrivals(&primary.keyframes).await.context("before the failure")?;
    let fail = async {
        sleep(KEYFRAME_INTERVAL).await;
        random_phase().await;
        let pid = victim.id().and_then(|id| Pid::from_raw(id.cast_signed())).context("the primary has exited")?;
        let failed = Instant::now();
        kill_process(pid, signal)?;
        Ok(failed)
    };
    let (failed, arrived) = tokio::try_join!(fail, arrivals(&backup.keyframes))?;
    ensure!(arrived.iter().all(|at| *at > failed), "the backup of {id} replaced a healthy primary");
    whep.stop().await?;
    Ok(arrived.map(|at| at - failed))
}
