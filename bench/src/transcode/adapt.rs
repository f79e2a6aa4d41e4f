//! Viewers of one ladder, each on a link of its own. Some links slow down once a minute; the others never change.

use super::{Broadcast, FAST_KBPS, SLOW_KBPS, SOURCE_HEIGHT, SYNC_MAX_MS, noisy_programme, with_edge};
use crate::{
    browser::{Viewer, now_ms, recording::Recording, with_browser},
    report::worst,
};
use crate::{
    ffmpeg::random_phase,
    hls::PLAYERS,
    report::{Report, median},
};
use std::{ops::Range, time::Duration};
use supervisor::cluster::Cluster;
use tokio::time::sleep;
use trials::{link::Link, matrix::Browser};

/// How long viewers get to find their rendition after they join.
const SETTLE: Duration = Duration::from_secs(20);
const SLOW_PERIOD: Duration = Duration::from_secs(20);
const FAST_PERIOD: Duration = Duration::from_secs(40);
/// The second link invites a step up that cannot last.
const STEADY: [SteadyLink; 3] = [
    SteadyLink { name: "steady 0.6 Mbit/s", kbps: SLOW_KBPS, loss_percent: 0, source_fits: false },
    SteadyLink { name: "steady 1.8 Mbit/s", kbps: 1_800, loss_percent: 0, source_fits: false },
    SteadyLink { name: "5 Mbit/s with 2% loss", kbps: FAST_KBPS, loss_percent: 2, source_fits: true },
];
const STEP_DOWN_MAX_MS: f64 = 3_000.0;
const FREEZE_MAX_MS: f64 = 2_000.0;
const RECOVERY_MAX_MS: f64 = 15_000.0;

struct SteadyLink {
    name: &'static str,
    kbps: u32,
    loss_percent: u8,
    source_fits: bool,
}

struct Round {
    slow: Range<f64>,
    fast: Range<f64>,
}

pub(super) async fn run(minutes: u32) -> anyhow::Result<Report> {
    let programme = noisy_programme().await?;
    with_edge(1, async |cluster, api| {
        let broadcast = Broadcast::start(cluster, api, &programme).await?;
        broadcast.add_ladder(cluster, api).await?;
        with_browser(0, async |browser| measure(browser, cluster, &broadcast, minutes).await).await
    })
    .await
}

async fn measure(browser: &Browser, cluster: &Cluster, broadcast: &Broadcast, minutes: u32) -> anyhow::Result<Report> {
    let mut links = vec![Link::remote(FAST_KBPS, 0)];
    let whep = Viewer::whep(browser, cluster, &broadcast.whep, links.first(), true).await?;
    let mut players = Vec::new();
    let mut steady = Vec::new();
    for (name, settings) in PLAYERS {
        let link = Link::remote(FAST_KBPS, 0);
        players.push((
            format!("HLS, {name}"),
            Viewer::hls(browser, cluster, &broadcast.playlist(), &link, settings).await?,
        ));
        links.push(link);
    }
    for SteadyLink { kbps, loss_percent, .. } in STEADY {
        let link = Link::remote(kbps, loss_percent);
        steady.push(Viewer::whep(browser, cluster, &broadcast.whep, Some(&link), false).await?);
    }
    sleep(SETTLE).await;
    let start = now_ms();
    let mut rounds = Vec::new();
    for _ in 0..minutes {
        random_phase().await;
        rounds.push(Round {
            slow: hold(&links, SLOW_KBPS, SLOW_PERIOD).await,
            fast: hold(&links, FAST_KBPS, FAST_PERIOD).await,
        });
    }
    let span = start..now_ms();
    let mut report = Report::new("Adaptive bitrate in Chromium");
    report.add("drops from 5 to 0.6 Mbit/s", minutes.into(), "");
    add_whep(&mut report, &whep.close().await?, &rounds, &span);
    for (name, player) in players {
        add_hls(&mut report, &name, &player.close().await?, &rounds, &span);
    }
    for (SteadyLink { name, source_fits, .. }, viewer) in STEADY.into_iter().zip(steady) {
        let recording = viewer.close().await?;
        report.add_wanted(format!("{name}: switches"), recording.switches(&span).count() as f64, "", 0.0);
        let height = recording.height_at(span.end).unwrap_or_default();
        if source_fits {
            report.add_wanted(format!("{name}: ends below the top"), (height < SOURCE_HEIGHT).into(), "", 0.0);
        } else {
            report.add(format!("{name}: height at the end"), height.into(), "px");
        }
        report.add(format!("{name}: longest freeze"), recording.longest_freeze(&span), "ms");
        report.add(
            format!("{name}: audio concealed"),
            100.0 * recording.audio_damage(&span).concealed_ms / (span.end - start),
            "%",
        );
    }
    Ok(report)
}

async fn hold(links: &[Link], kbps: u32, period: Duration) -> Range<f64> {
    links.iter().for_each(|link| link.set_rate(kbps));
    let start = now_ms();
    sleep(period).await;
    start..now_ms()
}

/// The time to step down, for each drop that found the viewer at the top.
fn steps_down(recording: &Recording, rounds: &[Round]) -> Vec<f64> {
    let from_top = rounds.iter().filter(|round| recording.height_at(round.slow.start) == Some(SOURCE_HEIGHT));
    from_top
        .map(|round| recording.time_until(&(round.slow.start..round.fast.end), |height| height < SOURCE_HEIGHT))
        .collect()
}

fn recoveries(recording: &Recording, rounds: &[Round]) -> Vec<f64> {
    rounds.iter().map(|round| recording.time_until(&round.fast, |height| height == SOURCE_HEIGHT)).collect()
}

fn add_whep(report: &mut Report, recording: &Recording, rounds: &[Round], span: &Range<f64>) {
    let concealed: Vec<_> = rounds.iter().map(|round| recording.audio_damage(&round.slow).concealed_ms).collect();
    let lost: Vec<_> = rounds.iter().map(|round| recording.audio_damage(&round.slow).lost_packets).collect();
    let freezes = rounds.iter().map(|round| recording.longest_freeze(&(round.slow.start..round.fast.end))).collect();
    let offsets: Vec<_> = recording.switches(span).filter_map(|at| recording.sync_after(at)).collect();
    for (what, values, unit, most) in [
        ("step down", steps_down(recording, rounds), "ms", Some(STEP_DOWN_MAX_MS)),
        ("longest freeze", freezes, "ms", Some(FREEZE_MAX_MS)),
        ("audio packets lost in a drop", lost, "", Some(0.0)),
        ("audio concealed in a drop", concealed, "ms", None),
        ("back to the top", recoveries(recording, rounds), "ms", Some(RECOVERY_MAX_MS)),
        (
            "A/V offset after a switch, as sent",
            offsets.iter().map(|one| one.sent.abs()).collect(),
            "ms",
            Some(SYNC_MAX_MS),
        ),
        ("A/V offset after a switch, as played", offsets.iter().map(|one| one.played.abs()).collect(), "ms", None),
    ] {
        report.add(format!("WHEP: {what}, median"), median(&values), unit);
        match most {
            Some(most) => report.add_wanted(format!("WHEP: {what}, worst"), worst(values), unit, most),
            None => report.add(format!("WHEP: {what}, worst"), worst(values), unit),
        }
    }
    report.add("WHEP: switches", recording.switches(span).count() as f64, "");
    report.add_wanted("WHEP: session lost", recording.is_lost(span.end).into(), "", 0.0);
}

fn add_hls(report: &mut Report, name: &str, recording: &Recording, rounds: &[Round], span: &Range<f64>) {
    let steps = steps_down(recording, rounds);
    report.add(format!("{name}: drops that began at the top"), steps.len() as f64, "");
    report.add_wanted(format!("{name}: step down, worst"), worst(steps), "ms", SLOW_PERIOD.as_secs_f64() * 1_000.0);
    report.add(format!("{name}: longest freeze"), recording.longest_freeze(span), "ms");
    report.add(format!("{name}: back to the top, worst"), worst(recoveries(recording, rounds)), "ms");
    report.add_wanted(format!("{name}: session lost"), recording.is_lost(span.end).into(), "", 0.0);
}
