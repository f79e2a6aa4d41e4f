//! How long the watch page stops when an edge or an encoder fails, at a round trip of 20 ms.

use super::{Check, SLACK, check, measure, timed, with_target};
use crate::hosts::{
    clients::{DEFAULT_VIDEO, Lab, Player, VIDEO},
    deployment::{Failure, SITE},
    network::Host,
    page::{NEARBY, PROTOCOLS, Pages, play_on, settle_if_open, shown_if_open, wait},
    redundancy::{Redundant, Standby},
};
use anyhow::{Context as _, ensure};
use rustix::process::{Pid, Signal, kill_process};
use std::time::Duration;

/// Longer than an edge stays listed.
const FAULT_DURATION: Duration = Duration::from_secs(12);
/// The balancer uses the edge again within this time.
const AFTERMATH: Duration = Duration::from_secs(6);
/// By WebRTC, and by HLS.
pub(super) const FREEZES_MAX: [Duration; 2] = [Duration::from_millis(700), Duration::from_millis(500)];

async fn fail_and_recover(lab: &mut Lab, edge: Host, failure: Failure) -> anyhow::Result<()> {
    lab.deployment.fail(edge.name(), failure).await?;
    wait(FAULT_DURATION).await?;
    lab.deployment.recover(edge.name(), failure).await?;
    wait(AFTERMATH).await
}

pub(super) async fn viewers_edge(lab: &mut Lab, failure: Failure) -> anyhow::Result<Vec<Check>> {
    lab.network.set_access(NEARBY).await?;
    let (broadcast, browser) = tokio::try_join!(lab.broadcast(Host::EdgeA, VIDEO), lab.viewers_browser("video"))?;
    let pages = Pages::open(&browser, &broadcast.id, Some(Host::EdgeB), false).await?;
    let mut checks = vec![pages.settle("before the fault").await];
    pages.await_same_edge().await?;
    let [before, _] = pages.during(wait(Duration::ZERO)).await?;
    ensure!(before.edge == Some(Host::EdgeB), "the watch page has left its edge, even without the fault");
    let shown = pages.during(fail_and_recover(lab, Host::EdgeB, failure)).await?;
    let fault = format!("the viewers' edge is {}", failure.name());
    checks.extend(play_on(&fault, &shown, FREEZES_MAX));
    let [webrtc, hls] = &shown;
    checks.extend([
        check(&format!("{fault}: WebRTC moves to the other"), webrtc.edge == Some(Host::EdgeA), "it plays elsewhere"),
        check(&format!("{fault}: the old session is deleted"), webrtc.deletions > 0, "the page deletes none"),
        measure(
            &format!("{fault}: no player starts over"),
            webrtc.restarts + hls.restarts == 0,
            &format!("{} restarts by WebRTC, {} by HLS", webrtc.restarts, hls.restarts),
        ),
    ]);
    Ok(checks)
}

pub(super) async fn primary_encoder(lab: &mut Lab, failure: Failure) -> anyhow::Result<Vec<Check>> {
    const TAKEOVER_MAX: Duration = Duration::from_secs(2);
    let fault = format!("the primary encoder is {}", failure.name());
    lab.network.set_access(NEARBY).await?;
    let (stream, browser) =
        tokio::try_join!(Redundant::start(lab, Standby::Backup, VIDEO), lab.viewers_browser("video"))?;
    let [active, standby] = stream.edges(lab).await?;
    let url = format!("rtmp://{}/live/{}?token={}", active.public(), stream.created.stream.id, stream.token);
    let rtmp = lab.player(None, &url)?.playing("RTMP").await?;
    let pages = Pages::open(&browser, &stream.link, Some(active), false).await?;
    let mut checks = vec![pages.settle("before the fault").await];
    ensure!(stream.edges(lab).await? == [active, standby], "the standby has taken over, even without the fault");
    // The backup is on air if it has connected first.
    let on_air = stream.encoders[usize::from(active == Host::EdgeB)].id().context("the encoder has exited")?;
    let events = async {
        failure.inflict(&[on_air]);
        wait(FAULT_DURATION).await
    };
    let (shown, gap) = tokio::join!(pages.during(events), rtmp.longest_gap(FAULT_DURATION));
    checks.extend(play_on(&fault, &shown?, [TAKEOVER_MAX; 2]));
    checks.push(timed(&format!("{fault}: RTMP plays on"), gap, TAKEOVER_MAX, &format!("it waits {gap:.1?}")));
    Ok(checks)
}

pub(super) async fn publishers_edge(lab: &mut Lab, standby: Standby, failure: Failure) -> anyhow::Result<Vec<Check>> {
    const GOP: Duration = Duration::from_secs(2);
    let (name, freeze_max) = match standby {
        Standby::Backup => ("backup", Duration::from_millis(1_500) + GOP),
        Standby::Twin => ("twin", Duration::from_millis(700)),
    };
    let fault = format!("the edge of a publisher with a {name} is {}", failure.name());
    lab.network.set_access(NEARBY).await?;
    let (stream, browser) = tokio::try_join!(Redundant::start(lab, standby, VIDEO), lab.viewers_browser("video"))?;
    let [active, other] = stream.edges(lab).await?;
    let pages = Pages::open(&browser, &stream.link, Some(other), false).await;
    let mut checks = vec![settle_if_open(&pages, "before the fault").await];
    let [on_air, _] = stream.edges(lab).await?;
    if on_air != active {
        checks.push(check(&fault, false, "the standby has taken over, even without the fault"));
    }
    let shown = shown_if_open(&pages, Box::pin(fail_and_recover(lab, on_air, failure))).await?;
    checks.extend(shown.iter().flat_map(|shown| play_on(&fault, shown, [freeze_max; 2])));
    if standby == Standby::Twin {
        checks.push(check(&format!("{fault}: it becomes the twin"), stream.edges(lab).await.is_ok(), "there is none"));
        let name = format!("{fault}: the recording has every frame");
        checks.push(
            stream.check_recording(lab, &name).await.unwrap_or_else(|error| check(&name, false, &format!("{error:#}"))),
        );
    }
    Ok(checks)
}

pub(super) async fn edges_cut(lab: &mut Lab) -> anyhow::Result<Vec<Check>> {
    const FAULT: &str = "the edges are cut from each other";
    /// Long enough for each to give the other up.
    const CUT: Duration = Duration::from_secs(25);
    const FREEZE_MAX: Duration = Duration::from_secs(3);
    /// These viewers also wait up to 2 s for a segment or a keyframe.
    const GAP_MAX: Duration = Duration::from_secs(5);
    lab.network.set_access(NEARBY).await?;
    let (broadcast, transcoded, browser) = tokio::try_join!(
        lab.broadcast(Host::EdgeA, VIDEO),
        lab.broadcast(Host::EdgeA, DEFAULT_VIDEO),
        lab.viewers_browser("video")
    )?;
    let ffmpeg = lab.player(Some(Host::Client), &format!("https://{SITE}/live/{}.m3u8", broadcast.id))?;
    let copy = Player::whep(Host::EdgeB, &transcoded.id).await?;
    let pages = Pages::open(&browser, &broadcast.id, Some(Host::EdgeB), false).await?;
    let mut checks = vec![pages.settle("before the fault").await];
    let (ffmpeg, copy) = tokio::try_join!(ffmpeg.playing("FFmpeg"), copy.playing("the H.264 copy"))?;
    let cut = pages.during(async {
        lab.network.cut(Host::EdgeA, Host::EdgeB).await?;
        wait(CUT).await?;
        lab.network.remove_cuts().await?;
        wait(AFTERMATH).await
    });
    let (shown, ffmpeg_gap, copy_gap) =
        tokio::join!(cut, ffmpeg.longest_gap(CUT + AFTERMATH), copy.longest_gap(CUT + AFTERMATH));
    checks.extend(play_on(FAULT, &shown?, [FREEZE_MAX; 2]));
    let missed = ffmpeg.progress().missed;
    checks.extend([
        with_target(
            &format!("{FAULT}: FFmpeg plays HLS"),
            ffmpeg_gap <= GAP_MAX + SLACK && missed == 0,
            ffmpeg_gap <= GAP_MAX,
            &format!("it waits {ffmpeg_gap:.1?}, and misses {missed} frames"),
        ),
        timed(&format!("{FAULT}: WHEP plays the H.264 copy"), copy_gap, GAP_MAX, &format!("it waits {copy_gap:.1?}")),
    ]);
    Ok(checks)
}

pub(super) async fn encoder_pause(lab: &mut Lab) -> anyhow::Result<Vec<Check>> {
    const PAUSE: Duration = Duration::from_secs(5);
    /// In three times the pause, at a reload and a part every 200 ms. The page falls back to these when nothing is pushed.
    const ORDINARY_HLS_REQUESTS: usize = 150;
    lab.network.set_access(NEARBY).await?;
    let (broadcast, browser) = tokio::try_join!(lab.broadcast(Host::EdgeA, VIDEO), lab.viewers_browser("video"))?;
    let encoder =
        broadcast.encoder.id().and_then(|id| Pid::from_raw(id.cast_signed())).context("the encoder has exited")?;
    let pages = Pages::open(&browser, &broadcast.id, None, true).await?;
    let mut checks = vec![pages.settle("before the fault").await];
    let [by_webrtc, by_hls] = pages.requests(3 * PAUSE).await?;
    let figure = format!("{by_hls} requests in {:?}", 3 * PAUSE);
    checks.push(with_target(
        "HLS is pushed through the balancer",
        by_hls <= ORDINARY_HLS_REQUESTS / 2,
        by_hls <= ORDINARY_HLS_REQUESTS / 5,
        &figure,
    ));
    let usual = [by_webrtc, ORDINARY_HLS_REQUESTS];
    kill_process(encoder, Signal::STOP)?;
    let paused = pages.requests(PAUSE).await?;
    kill_process(encoder, Signal::CONT)?;
    checks.push(pages.settle("after an encoder's pause").await);
    for ((protocol, usual), paused) in PROTOCOLS.iter().zip(usual).zip(paused) {
        let name = format!("an encoder's pause adds at most half to the requests by {protocol}");
        let figure = format!("{paused} in {PAUSE:?}, where {usual} in {:?} are usual", 3 * PAUSE);
        checks.push(measure(&name, paused <= usual.div_ceil(2), &figure));
    }
    Ok(checks)
}
