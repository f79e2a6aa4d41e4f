//! What streams cost a whole installation, beside MediaMTX. `bench/README.md` describes the method.

#[cfg(test)]
mod counts;
pub mod delivery;
mod figures;
mod keystone;
mod load;
mod peer;
mod publisher;
mod viewer;

use crate::report::Report;
use anyhow::{Context as _, ensure};
use figures::{Runs, Sample};
use keystone::Keystone;
use load::{Load, Server};
use peer::Peer;
use std::{
    path::Path,
    time::{Duration, Instant},
};
use supervisor::say;
use tokio::time::sleep;

/// Until a server has finished starting.
const SETTLE: Duration = Duration::from_secs(3);
/// The idle use that is subtracted from a load's.
const BASE_WINDOW: Duration = Duration::from_secs(6);
/// Memory has levelled off after both. The window is as long as a clip.
const WARM_UP: Duration = Duration::from_secs(20);
const WINDOW: Duration = Duration::from_secs(16);
const IDLE_WINDOW: Duration = Duration::from_secs(30);
/// How far "Record now" reaches back.
const PRE_ROLL: Duration = Duration::from_secs(24);
const RTMP_CPU_RATIO_MAX: f64 = 0.8;
const CPU_RATIO_MAX: f64 = 1.0;
const IDLE_CPU_RATIO_MAX: f64 = 0.4;
const MEMORY_RATIO_MAX: f64 = 4.0;
const HEVC_MEMORY_RATIO_MAX: f64 = 1.2;
const MIB: f64 = 1_048_576.0;

#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum Part {
    Rtmp,
    Recorded,
    Hevc,
    HevcHls,
    Srt,
    Idle,
}

impl Part {
    const fn title(self) -> &'static str {
        match self {
            Self::Rtmp => "100 unwatched RTMP streams, above idle",
            Self::Recorded => "100 recorded RTMP streams, above idle",
            Self::Hevc => "Ten unwatched 1080p HEVC cameras, above idle",
            Self::HevcHls => "Ten 1080p HEVC cameras with an LL-HLS viewer each, above idle",
            Self::Srt => "Twenty unwatched SRT streams, above idle",
            Self::Idle => "Idle, one of each service",
        }
    }
}

#[derive(Debug, Clone, Copy)]
pub struct Options<'a> {
    pub runs: u16,
    /// The folder of the programs to measure, instead of those beside this one.
    pub programs: Option<&'a Path>,
    /// The folder of another release's programs.
    pub beside: Option<&'a Path>,
    pub with_peer: bool,
}

/// The servers take turns, and each run starts them anew, because they keep memory that they have freed.
pub async fn run(part: Part, options: Options<'_>) -> anyhow::Result<Report> {
    let load = Load::of(part).await?;
    let load = load.as_ref();
    let mut ours = Runs::new("Keystone");
    let mut other = Runs::new("the other release");
    let mut peer = Runs::new("MediaMTX");
    for _ in 0..options.runs {
        ours.add(measure_keystone(options.programs, load).await?);
        if options.beside.is_some() {
            other.add(measure_keystone(options.beside, load).await?);
        }
        if options.with_peer && load.is_some() {
            peer.add(Box::pin(measure(&mut Peer::start(part).await?, load)).await.context("MediaMTX")?);
        }
    }
    let mut report = Report::new(part.title());
    for runs in [&ours, &other, &peer] {
        runs.report(&mut report);
    }
    let idle_max = (part == Part::Idle).then_some(IDLE_CPU_RATIO_MAX);
    ours.compare(&other, "CPU", |ours, theirs| ours.cpu() / theirs.cpu(), idle_max, &mut report);
    ours.compare(&other, "memory", |ours, theirs| ours.mib() / theirs.mib(), None, &mut report);
    if let Some(load) = load {
        let pre_roll = load.count as f64 * load.bytes_in(PRE_ROLL) / MIB;
        report.add("each stream", load.bytes_in(Duration::from_secs(1)) * 8e-6, "Mbit/s");
        report.add("Keystone: memory besides the pre-roll", ours.median(Sample::mib) - pre_roll, "MiB");
        let cpu_max = if matches!(part, Part::Rtmp | Part::Recorded) { RTMP_CPU_RATIO_MAX } else { CPU_RATIO_MAX };
        ours.compare(&peer, "CPU", |ours, theirs| ours.cpu() / theirs.cpu(), Some(cpu_max), &mut report);
        let hevc_max = matches!(part, Part::Hevc | Part::HevcHls).then_some(HEVC_MEMORY_RATIO_MAX);
        ours.compare(&peer, "memory", |ours, theirs| ours.mib() / theirs.mib(), hevc_max, &mut report);
        let besides = |ours: &Sample, theirs: &Sample| (ours.mib() - pre_roll) / theirs.mib();
        let memory_max = (part == Part::Rtmp).then_some(MEMORY_RATIO_MAX);
        ours.compare(&peer, "memory besides the pre-roll", besides, memory_max, &mut report);
    }
    Ok(report)
}

async fn measure_keystone(programs: Option<&Path>, load: Option<&Load>) -> anyhow::Result<Sample> {
    let sample = Keystone::with(programs, &[], async |keystone| Box::pin(measure(keystone, load)).await).await?;
    // The services let only root read their memory maps.
    ensure!(sample.includes_edge(), "the edge's memory cannot be read: run this benchmark as root");
    Ok(sample)
}

async fn measure(server: &mut impl Server, load: Option<&Load>) -> anyhow::Result<Sample> {
    let processes = server.processes();
    let announce = |window: Duration| say::note(&format!("measuring for {} s: {processes}", window.as_secs()));
    let Some(load) = load else {
        sleep(WARM_UP).await;
        announce(IDLE_WINDOW);
        return Sample::measure(processes, IDLE_WINDOW).await;
    };
    sleep(SETTLE).await;
    let idle = Sample::measure(processes, BASE_WINDOW).await?;
    let mut clients = load.start(server).await?;
    let live_since = Instant::now();
    sleep(WARM_UP).await;
    clients.verify()?;
    announce(WINDOW);
    let sample = Sample::measure(processes, WINDOW).await?.above(&idle);
    let verified = async {
        clients.verify()?;
        server.verify(load, live_since.elapsed()).await
    };
    verified.await.with_context(|| format!("the load was not carried, at {sample}"))?;
    Ok(sample)
}
