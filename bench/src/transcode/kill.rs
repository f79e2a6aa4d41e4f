//! What the viewers of a ladder notice when its FFmpeg is killed, and then its media node.

use super::{Broadcast, FAST_KBPS, LADDER, SLOW_KBPS, SYNC_MAX_MS, noisy_programme, transcoder, with_edge};
use crate::{
    browser::{Viewer, now_ms, with_browser},
    ffmpeg::random_phase,
    hls::PLAYERS,
    report::{Report, worst},
};
use anyhow::Context as _;
use rustix::process::{Pid, Signal, kill_process};
use std::time::Duration;
use supervisor::{api::Api, cluster::Cluster};
use tokio::time::sleep;
use trials::{link::Link, matrix::Browser};

/// How long viewers are watched before the first kill and after each.
const PERIOD: Duration = Duration::from_secs(20);

pub(super) async fn run() -> anyhow::Result<Report> {
    let programme = noisy_programme().await?;
    with_edge(2, async |cluster, api| {
        let broadcast = Broadcast::start(cluster, api, &programme).await?;
        broadcast.add_ladder(cluster, api).await?;
        with_browser(0, async |browser| measure(browser, cluster, api, &broadcast).await).await
    })
    .await
}

async fn measure(browser: &Browser, cluster: &mut Cluster, api: &Api, broadcast: &Broadcast) -> anyhow::Result<Report> {
    let url = &broadcast.whep;
    let pinned = format!("{}?rendition={}", broadcast.whep, LADDER[0]);
    let mut viewers = Vec::new();
    for (name, url, kbps) in [
        ("WHEP at 5 Mbit/s", url, FAST_KBPS),
        ("WHEP pinned", &pinned, FAST_KBPS),
        ("WHEP at 0.6 Mbit/s", url, SLOW_KBPS),
    ] {
        viewers.push((name, true, Viewer::whep(browser, cluster, url, Some(&Link::remote(kbps, 0)), true).await?));
    }
    for (name, kbps) in [("HLS at 5 Mbit/s", FAST_KBPS), ("HLS at 0.6 Mbit/s", SLOW_KBPS)] {
        viewers.push((
            name,
            false,
            Viewer::hls(browser, cluster, &broadcast.playlist(), &Link::remote(kbps, 0), PLAYERS[0].1).await?,
        ));
    }
    sleep(PERIOD).await;

    random_phase().await;
    let ffmpeg = Pid::from_raw(transcoder(cluster)?.0.cast_signed()).context("no process ID")?;
    kill_process(ffmpeg, Signal::KILL)?;
    let ffmpeg_killed = now_ms();
    sleep(PERIOD).await;
    transcoder(cluster).context("after FFmpeg was killed")?;

    let node = api.stream(&broadcast.id).await?.live.and_then(|live| live.node).context("the stream is not live")?;
    random_phase().await;
    let node_killed = now_ms();
    cluster.children().kill(&node.to_string()).await?;
    sleep(PERIOD).await;
    transcoder(cluster).context("after the node was killed")?;

    let end = now_ms();
    let mut report = Report::new("A ladder whose FFmpeg and media node are killed");
    for (name, inspected, viewer) in viewers {
        let recording = viewer.close().await?;
        report.add(
            format!("{name}: height before"),
            recording.height_at(ffmpeg_killed).unwrap_or_default().into(),
            "px",
        );
        for (victim, span) in [("FFmpeg", ffmpeg_killed..node_killed), ("node", node_killed..end)] {
            let name = format!("{name}, {victim} killed");
            report.add(format!("{name}: longest freeze"), recording.longest_freeze(&span), "ms");
            report.add(
                format!("{name}: height afterwards"),
                recording.height_at(span.end).unwrap_or_default().into(),
                "px",
            );
            if inspected {
                let times = recording.switches(&span).chain([span.start, span.start.midpoint(span.end)]);
                let offsets: Vec<_> = times.filter_map(|at| recording.sync_after(at)).collect();
                let sent = offsets.iter().map(|one| one.sent.abs());
                let played = offsets.iter().map(|one| one.played.abs());
                report.add_wanted(format!("{name}: A/V offset as sent"), worst(sent), "ms", SYNC_MAX_MS);
                report.add(format!("{name}: A/V offset as played"), worst(played), "ms");
            }
        }
        report.add_wanted(format!("{name}: session lost"), recording.is_lost(end).into(), "", 0.0);
    }
    Ok(report)
}
