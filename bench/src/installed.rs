//! Benchmarks the whole installation of docs/server.md, as `keystone-trials scenarios` runs it: in a network namespace, behind a link of 1 Gbit/s.

mod hls_cost;
mod hls_latency;
mod link;
mod obs;
mod pages;

use crate::{
    cluster::until_live,
    mediamtx::MediaMtx,
    report::{Report, median_of},
};
use anyhow::{Context as _, ensure};
use clap::ValueEnum;
use futures_util::future::join_all;
use std::{path::Path, time::Duration};
use tokio::{
    process::Child,
    time::{sleep, timeout},
};
use trials::{
    cli::Build,
    matrix::Programme,
    scenarios::{Installation, Invitation, Viewer, in_namespaces},
    trial::Scratch,
};

/// The repetitions of the parts that do not take `--runs`.
const RUNS: usize = 3;
const PART_TIMEOUT: Duration = Duration::from_secs(10 * 60);
/// It is added for each run of a part that takes `--runs`.
const RUN_TIMEOUT: Duration = Duration::from_secs(4 * 60);
const PLAY_TIMEOUT: Duration = Duration::from_secs(30);
/// Until new viewers have caught up.
const SETTLE: Duration = Duration::from_secs(5);
const JOIN_INTERVAL: Duration = Duration::from_millis(25);
/// 2 Mbit/s with the audio, no B-frames, and a large keyframe every 2 s. The noise makes the encoder use that rate.
const VIDEO: &str = "-s 640x360 -vf scale=640:360:flags=neighbor,noise=c0s=12:c0f=t -c:v libx264 -preset ultrafast -g 60 \
                     -b:v 1870k -maxrate 1870k -bufsize 1870k";
/// 2.7 Mbit/s with the audio, and OBS's defaults: B-frames, and a keyframe every 250 frames. The picture is small, to leave the CPU to the servers.
const HLS_VIDEO: &str = "-s 640x360 -vf scale=640:360:flags=neighbor,noise=c0s=12:c0f=t -c:v libx264 -preset veryfast \
                         -sc_threshold 0 -b:v 2570k -maxrate 2570k -bufsize 2570k";
/// Holds the TLS certificate of the HLS parts. It exists only inside the namespaces, and every user can read it.
const CERTIFICATE_DIR: &str = "/run";

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Part {
    /// WHEP viewers on a link of 1 Gbit/s.
    Link,
    /// More WHEP viewers than the link can carry.
    FullLink,
    /// Open watch pages without their video, beside WHEP viewers.
    Pages,
    /// OBS's defaults and one watch page, beside MediaMTX.
    Obs,
    /// The CPU time and memory of an HLS viewer with TLS, beside MediaMTX.
    HlsCost,
    /// First frame, latency and stalls by HLS on a distant link, beside MediaMTX.
    HlsLatency,
}

#[derive(Debug)]
pub struct Options {
    pub build: Build,
    /// Another release, which the parts for HLS measure too.
    pub beside: Option<Build>,
    pub viewers: Option<u32>,
    /// The runs of the parts for HLS.
    pub runs: u16,
}

/// Runs this program again in new namespaces, where it calls [`measure`] and prints the report.
pub async fn run(part: Part, runs: u16) -> anyhow::Result<()> {
    let limit = PART_TIMEOUT + RUN_TIMEOUT * u32::from(runs);
    let dir = Scratch::new("bench");
    let name = part.to_possible_value().context("the part has no name")?;
    let status = timeout(limit, in_namespaces(&dir.path().join(name.get_name()))?.status()).await;
    ensure!(status.context("it timed out")??.success(), "logs are in {}", dir.keep().display());
    Ok(())
}

/// Measures the part after which the folder `logs` is named.
pub async fn measure(logs: &Path, options: &Options) -> anyhow::Result<Report> {
    let name = logs.file_name().unwrap_or_default().to_string_lossy();
    let part = Part::from_str(&name, false).map_err(anyhow::Error::msg)?;
    kit::tls::install_provider();
    let start = || Installation::start(&options.build, logs);
    match part {
        Part::Link => Box::pin(link::gigabit(&start().await?, options.viewers)).await,
        Part::FullLink => Box::pin(link::full(&start().await?)).await,
        Part::Pages => Box::pin(pages::run(&start().await?, options.viewers)).await,
        Part::Obs => Box::pin(obs::run(&start().await?)).await,
        Part::HlsCost => Box::pin(hls_cost::run(logs, options)).await,
        Part::HlsLatency => Box::pin(hls_latency::run(logs, options)).await,
    }
}

struct Broadcast {
    invitation: Invitation,
    programme: Programme,
    _encoders: Vec<Child>,
}

impl Broadcast {
    async fn start(installation: &Installation, video: &'static str, record: bool) -> anyhow::Result<Self> {
        let invitation = installation.invite(record).await?;
        Self::publish(installation, invitation, video, None).await
    }

    /// Publishes to Keystone and MediaMTX together, so that both get the first keyframe.
    /// MediaMTX can time out on an encoder that waits most of a long GOP for the next.
    async fn beside(installation: &Installation, video: &'static str, peer: &MediaMtx) -> anyhow::Result<Self> {
        let invitation = installation.invite(false).await?;
        Self::publish(installation, invitation, video, Some(peer)).await
    }

    async fn publish(
        installation: &Installation,
        invitation: Invitation,
        video: &'static str,
        peer: Option<&MediaMtx>,
    ) -> anyhow::Result<Self> {
        let programme = Programme::start(&installation.root, video).await?;
        let mut encoders = vec![programme.publish(&invitation.stream.ingest.rtmp)?];
        if let Some(peer) = peer {
            encoders.push(programme.publish(&peer.ingest_url(0))?);
        }
        until_live(&installation.api, &invitation.stream.stream.id).await?;
        Ok(Self { invitation, programme, _encoders: encoders })
    }

    /// A refused viewer retries for up to `patience`.
    async fn join(&self, count: u32, interval: Duration, patience: Duration) -> Vec<anyhow::Result<Viewer>> {
        let join = async |index| {
            sleep(interval * index).await;
            Viewer::join(&self.invitation, patience).await
        };
        join_all((0..count).map(join)).await
    }
}
