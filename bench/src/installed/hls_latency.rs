//! The watch page beside hls.js at MediaMTX, for a viewer who is 70 ms away. Both play the same frames at the same time over the same link.

use super::{Broadcast, CERTIFICATE_DIR, HLS_VIDEO, Options};
use crate::{
    browser::{now_ms, recording::FRAME_MS},
    certificate::Certificate,
    cluster::root,
    mediamtx::MediaMtx,
    report::{Report, median_of, median_of_pairs},
};
use anyhow::{Context as _, ensure};
use std::{path::Path, time::Duration};
use supervisor::say;
use tokio::{
    time::{Instant, sleep, sleep_until},
    try_join,
};
use trials::{
    cli::Build,
    link::Conditions,
    matrix::{PlayerSettings, Presented, Screen},
    scenarios::{Distance, Installation, connect, video_browser},
};

const LINK: Conditions =
    Conditions { round_trip: Duration::from_millis(70), jitter: Duration::from_millis(15), ..Conditions::PERFECT };
const HTTPS_PORT: u16 = 443;
/// Sessions start at fixed times, which fall on different points of the GOP, so that two releases are joined at the same ones.
const FIRST_SESSION: Duration = Duration::from_secs(20);
const SESSION_INTERVAL: Duration = Duration::from_secs(45);
/// A player starts at a keyframe, and takes this long to reach its usual latency.
const CATCH_UP: Duration = Duration::from_secs(18);
const MEASURED: Duration = Duration::from_secs(24);
/// A longer time between two frames is a stall.
const STALL_MS: f64 = 200.0;
const LEAD_MIN_MS: f64 = 100.0;

#[derive(Debug)]
struct Session {
    first_frame_ms: f64,
    latency_ms: f64,
    stalls: usize,
}

#[derive(Default)]
struct Sessions {
    page: Vec<Session>,
    peer: Vec<Session>,
}

pub(super) async fn run(logs: &Path, options: &Options) -> anyhow::Result<Report> {
    let has_player = options.beside.as_ref().is_none_or(|build| build.web.is_some());
    ensure!(has_player, "the other release needs its own player: name its web UI with --beside-web");
    connect().await?;
    let certificate = Certificate::create(Path::new(CERTIFICATE_DIR)).await?;
    let peer = MediaMtx::on_server(&root()?, &certificate).await?;
    let _distance = Distance::to_ports(&[HTTPS_PORT, peer.hls.port()], LINK).await?;
    let ours = Box::pin(watch(&options.build, &logs.join("run"), &peer, options.runs)).await?;
    let mut report = Report::new("HLS in Chromium at a round trip of 70 ms with jitter");
    add_figures("watch page", &ours.page, &mut report);
    compare(&ours.page, "MediaMTX", &ours.peer, -LEAD_MIN_MS, &mut report);
    if let Some(build) = &options.beside {
        let other =
            Box::pin(watch(build, &logs.join("other"), &peer, options.runs)).await.context("the other release")?;
        compare(&ours.page, "the other release", &other.page, 0.0, &mut report);
        let later =
            median_of_pairs(&ours.page, &other.page, |ours, theirs| ours.first_frame_ms - theirs.first_frame_ms);
        report.add_wanted("first frame, watch page less the other release", later, "ms", 0.0);
    }
    Ok(report)
}

async fn watch(build: &Build, logs: &Path, peer: &MediaMtx, runs: u16) -> anyhow::Result<Sessions> {
    let mut installation = Installation::start_with(build, logs, "").await?;
    let broadcast = Broadcast::beside(&installation, HLS_VIDEO, peer).await?;
    let started = Instant::now();
    let programme = &broadcast.programme;
    let browser = video_browser(&installation, 2).await?;
    let link = broadcast.invitation.without_webrtc().link();
    let playlist = peer.tls_url(0);
    let mut sessions = Sessions::default();
    for run in 0..u32::from(runs) {
        sleep_until(started + FIRST_SESSION + SESSION_INTERVAL * run).await;
        let (page, player) = try_join!(
            Screen::open_page(&browser, programme, &link),
            Screen::open(&browser, programme, &playlist, PlayerSettings::WatchPage)
        )?;
        sleep(CATCH_UP).await;
        let from_ms = now_ms();
        sleep(MEASURED).await;
        let until_ms = now_ms();
        let page = Session::of(page, from_ms, until_ms).await.context("the watch page")?;
        let player = Session::of(player, from_ms, until_ms).await.context("MediaMTX")?;
        say::note(&format!("watch page: {page:.0?}; MediaMTX: {player:.0?}"));
        sessions.page.push(page);
        sessions.peer.push(player);
    }
    browser.stop().await?;
    installation.edge_metrics().await?;
    drop(broadcast);
    installation.stop().await?;
    Ok(sessions)
}

impl Session {
    /// Closes the screen. Latency and stalls count between the two Unix times.
    async fn of(mut screen: Screen<'_>, from_ms: f64, until_ms: f64) -> anyhow::Result<Self> {
        screen.refresh().await?;
        let mut frames = screen.frames.clone();
        frames.retain(|frame| (from_ms..until_ms).contains(&frame.unix_ms));
        ensure!(frames.len() > 1, "it does not play: {:?}", screen.errors);
        let session = Self {
            // The first frame alone may be a still.
            first_frame_ms: screen.frames[1].unix_ms - screen.opened_ms,
            latency_ms: median_of(&frames, |frame| frame.latency_ms),
            stalls: stalls(&frames, from_ms, until_ms),
        };
        screen.close().await?;
        Ok(session)
    }
}

fn stalls(frames: &[Presented], from_ms: f64, until_ms: f64) -> usize {
    let mut stalls = 0;
    let mut previous_ms = from_ms;
    for frame in frames {
        let gap_ms = frame.unix_ms - previous_ms - f64::from(frame.uninspected) * FRAME_MS;
        stalls += usize::from(gap_ms > STALL_MS);
        previous_ms = frame.unix_ms;
    }
    stalls + usize::from(until_ms - previous_ms > STALL_MS)
}

/// A median would hide rare stalls.
fn all_stalls(sessions: &[Session]) -> f64 {
    sessions.iter().map(|session| session.stalls as f64).sum()
}

fn add_figures(name: &str, sessions: &[Session], report: &mut Report) {
    report.add(format!("{name}: first frame"), median_of(sessions, |session| session.first_frame_ms), "ms");
    report.add(format!("{name}: encoder to screen"), median_of(sessions, |session| session.latency_ms), "ms");
    report.add(format!("{name}: stalls in all runs"), all_stalls(sessions), "");
}

fn compare(ours: &[Session], name: &str, theirs: &[Session], later_max_ms: f64, report: &mut Report) {
    add_figures(name, theirs, report);
    let later = median_of_pairs(ours, theirs, |ours, theirs| ours.latency_ms - theirs.latency_ms);
    report.add_wanted(format!("encoder to screen, watch page less {name}"), later, "ms", later_max_ms);
    report.add_wanted(format!("stalls, watch page less {name}"), all_stalls(ours) - all_stalls(theirs), "", 0.0);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_gap_is_a_stall_unless_only_the_probe_has_missed_its_frames() {
        let frame = |unix_ms, uninspected| Presented { unix_ms, latency_ms: 0.0, uninspected };
        assert_eq!(stalls(&[frame(30.0, 0), frame(330.0, 8)], 0.0, 350.0), 0);
        assert_eq!(stalls(&[frame(30.0, 0), frame(330.0, 0)], 0.0, 350.0), 1);
        assert_eq!(stalls(&[frame(300.0, 0)], 0.0, 600.0), 2);
    }
}
