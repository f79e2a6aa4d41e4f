//! The CPU of a ladder beside the same FFmpeg job alone, and of adapting viewers beside viewers of a single rendition.

use super::{Broadcast, noisy_programme, transcoder, with_edge};
use crate::{
    cluster::pid,
    ffmpeg::ffmpeg,
    process::thread_times,
    report::{Report, median},
    viewers::{MEDIA_TIMEOUT, count_packets, leave},
};
use anyhow::{Context as _, ensure};
use futures_util::future::try_join_all;
use std::{net::Ipv4Addr, os::fd::OwnedFd, process::Stdio, time::Duration};
use tokio::{
    net::TcpListener,
    process::Child,
    time::{Instant, sleep, timeout},
};
use trials::{
    matrix::Programme,
    media::{self, PlayOptions, SessionHandle},
};

/// Periods are whole GOPs.
const WARM_UP: Duration = Duration::from_secs(4);
const LADDER_PERIOD: Duration = Duration::from_secs(16);
const PACKET_PERIOD: Duration = Duration::from_secs(4);
const VIEWERS: usize = 20;
const PAIRS: usize = 4;
/// A viewer with this many frames has caught up with the cached GOP.
const WARM_UP_FRAMES: u64 = 90;
const RATIO_MAX: f64 = 1.15;

pub(super) async fn run() -> anyhow::Result<Report> {
    let programme = noisy_programme().await?;
    with_edge(1, async |cluster, api| {
        let edge = pid(cluster, "edge-0")?;
        let mut report = Report::new("CPU of transcoding and adaptation");
        let ladder = Broadcast::start(cluster, api, &programme).await?;
        sleep(WARM_UP).await;
        let [before] = cores([edge], LADDER_PERIOD).await?;
        ladder.add_ladder(cluster, api).await?;
        let (child, arguments) = transcoder(cluster)?;
        let (alone, feeder) = job_alone(&programme, &arguments).await?;
        sleep(WARM_UP).await;
        let [after, child, peer] = cores([edge, child, alone.id().context("FFmpeg exited")?], LADDER_PERIOD).await?;
        drop((alone, feeder));
        report.add("ladder: the edge's FFmpeg", 100.0 * child, "% of a core");
        report.add("ladder: the edge's own increase", 100.0 * (after - before), "% of a core");
        report.add("ladder: the same job alone", 100.0 * peer, "% of a core");
        report.add_wanted("ladder / job alone", (child + after - before) / peer, "×", RATIO_MAX);

        let single = Broadcast::start(cluster, api, &programme).await?;
        add_packet_costs(&mut report, edge, [&ladder.whep, &single.whep]).await?;
        Ok(report)
    })
    .await
}

/// The share of a core that each process uses during the same period.
async fn cores<const N: usize>(pids: [u32; N], period: Duration) -> anyhow::Result<[f64; N]> {
    let start = Instant::now();
    let before = pids.map(thread_times);
    sleep(period).await;
    let mut shares = [0.0; N];
    for ((share, pid), before) in shares.iter_mut().zip(pids).zip(before) {
        *share = thread_times(pid)?.since(&before?).div_duration_f64(start.elapsed());
    }
    Ok(shares)
}

/// Runs the edge's command on the same frames in real time, and discards the output. Returns it and the process that feeds it.
async fn job_alone(programme: &Programme, arguments: &[String]) -> anyhow::Result<(Child, Child)> {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
    let feeder = programme.publish(&format!("tcp://{}", listener.local_addr()?))?;
    let input = timeout(MEDIA_TIMEOUT, listener.accept()).await??.0.into_std()?;
    input.set_nonblocking(false)?;
    let arguments = arguments.iter().map(|argument| match argument.as_str() {
        "matroska" => "flv".to_owned(),
        output if output.starts_with("pipe:") && output != "pipe:0" => "pipe:1".to_owned(),
        // The timestamps of this input start at zero.
        graph => match graph.split_once("trim=start=").and_then(|(head, rest)| Some((head, rest.split_once(',')?.1))) {
            Some((head, tail)) => format!("{head}trim=start=0,{tail}"),
            None => graph.to_owned(),
        },
    });
    Ok((ffmpeg("").args(arguments).stdin(OwnedFd::from(input)).stdout(Stdio::null()).spawn()?, feeder))
}

/// `urls` are those of the stream with a ladder and the stream without.
async fn add_packet_costs(report: &mut Report, edge: u32, urls: [&str; 2]) -> anyhow::Result<()> {
    // With one viewer of each stream, the baseline includes what all viewers share.
    let first = try_join_all(urls.map(watch)).await?;
    let [shared] = cores([edge], 2 * PACKET_PERIOD).await?;
    let mut costs = [Vec::new(), Vec::new()];
    let mut rates = [Vec::new(), Vec::new()];
    // The order is AB, BA, AB and so on, which cancels a drift in the machine's speed.
    for index in (0..PAIRS).flat_map(|pair| [pair % 2, 1 - pair % 2]) {
        let viewers = try_join_all([urls[index]; VIEWERS].map(watch)).await?;
        let start = Instant::now();
        let before = count_packets(&viewers).received;
        let [total] = cores([edge], PACKET_PERIOD).await?;
        let rate = (count_packets(&viewers).received - before) as f64 / start.elapsed().as_secs_f64();
        costs[index].push((total - shared) * 1e6 / rate);
        rates[index].push(rate / VIEWERS as f64);
        leave(viewers).await?;
    }
    leave(first).await?;
    let [adapting, plain] = rates.map(|rates| median(&rates));
    ensure!(
        adapting > 0.9 * plain,
        "viewers stepped down, so the machine is too slow: {adapting:.0} and {plain:.0} packets/s"
    );
    report.add("packets to each adapting viewer", adapting, "1/s");
    report.add("packets to each viewer without a ladder", plain, "1/s");
    report.add("CPU per packet, adapting", median(&costs[0]), "µs");
    report.add("CPU per packet, without a ladder", median(&costs[1]), "µs");
    let ratios: Vec<_> = costs[0].iter().zip(&costs[1]).map(|(adapting, plain)| adapting / plain).collect();
    report.add_wanted("adapting / without a ladder, median of pairs", median(&ratios), "×", RATIO_MAX);
    Ok(())
}

/// A viewer that decrypts, and so sends transport-wide feedback.
async fn watch(url: &str) -> anyhow::Result<SessionHandle> {
    let viewer = media::play(PlayOptions { url: url.to_owned(), ..PlayOptions::default() }).await?;
    viewer.until(MEDIA_TIMEOUT, |stats| stats.frames_video > WARM_UP_FRAMES).await?;
    Ok(viewer)
}
