//! Benchmarks of the whole installation, under the conditions of `make scenarios`.

mod link;
mod obs;
mod pages;

use crate::{
    cluster::until_live,
    report::{Report, median},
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

const RUNS: usize = 3;
const PART_TIMEOUT: Duration = Duration::from_secs(10 * 60);
const PLAY_TIMEOUT: Duration = Duration::from_secs(30);
/// Until new viewers have caught up.
const SETTLE: Duration = Duration::from_secs(5);
const JOIN_INTERVAL: Duration = Duration::from_millis(25);
/// 2 Mbit/s with the audio, no B-frames, and a large keyframe every 2 s. The noise makes the encoder use that rate.
const VIDEO: &str = "-s 640x360 -vf scale=640:360:flags=neighbor,noise=c0s=12:c0f=t -c:v libx264 -preset ultrafast -g 60 \
                     -b:v 1870k -maxrate 1870k -bufsize 1870k";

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
}

/// Runs this program again in new namespaces, where it calls [`measure`] and prints the report.
pub async fn run(part: Part) -> anyhow::Result<()> {
    let dir = Scratch::new("bench");
    let name = part.to_possible_value().context("the part has no name")?;
    let status = timeout(PART_TIMEOUT, in_namespaces(&dir.path().join(name.get_name()))?.status()).await;
    ensure!(status.context("it timed out")??.success(), "logs are in {}", dir.keep().display());
    Ok(())
}

/// Measures the part after which the folder `logs` is named.
pub async fn measure(logs: &Path, build: &Build, viewers: Option<u32>) -> anyhow::Result<Report> {
    let name = logs.file_name().unwrap_or_default().to_string_lossy();
    let part = Part::from_str(&name, false).map_err(anyhow::Error::msg)?;
    kit::tls::install_provider();
    let installation = Installation::start(build, logs).await?;
    match part {
        Part::Link => Box::pin(link::gigabit(&installation, viewers)).await,
        Part::FullLink => Box::pin(link::full(&installation)).await,
        Part::Pages => Box::pin(pages::run(&installation, viewers)).await,
        Part::Obs => Box::pin(obs::run(&installation)).await,
    }
}

struct Broadcast {
    invitation: Invitation,
    programme: Programme,
    _encoder: Child,
}

impl Broadcast {
    async fn start(installation: &Installation, video: &'static str, record: bool) -> anyhow::Result<Self> {
        let invitation = installation.invite(record).await?;
        let programme = Programme::start(&installation.root, video).await?;
        let encoder = programme.publish(&invitation.stream.ingest.rtmp)?;
        until_live(&installation.api, &invitation.stream.stream.id).await?;
        Ok(Self { invitation, programme, _encoder: encoder })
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

fn median_of<T>(runs: &[T], figure: impl Fn(&T) -> f64) -> f64 {
    median(&runs.iter().map(figure).collect::<Vec<_>>())
}
