//! Faults of the client's network.

use super::{Check, LIVE_PERCENT_MIN, check, measure, share, timed};
use crate::{
    hosts::{
        clients::{HEALTHY_TIMEOUT, Lab, Player, VIDEO},
        deployment::{SITE, readiness_url},
        network::Host,
        page::{Page, Shown},
    },
    link::{Conditions, Direction},
    matrix::{Browser, poll},
};
use anyhow::{Context as _, ensure};
use std::{
    net::{IpAddr, SocketAddr},
    time::Duration,
};
use tokio::time::sleep;

/// Lower than in the matrix, because these cases are about much larger losses.
const FRAMES_PERCENT_MIN: f64 = 85.0;
const SAMPLE_DURATION: Duration = Duration::from_secs(8);
/// FFmpeg has started and decoded a keyframe by then, with time to spare.
const PLAY_TIMEOUT: Duration = Duration::from_secs(15);
const OUTAGES: [Duration; 3] = [Duration::from_secs(2), Duration::from_secs(5), Duration::from_secs(15)];
const AFTERMATH: Duration = Duration::from_secs(10);
const RESUME_MAX: Duration = Duration::from_millis(1_500);

/// Opens the watch page, and sees it play by WebRTC.
async fn playing_page<'a>(browser: &'a Browser, stream: &str) -> anyhow::Result<Page<'a>> {
    let page = Page::open(browser, stream).await?;
    ensure!(!page.uses_hls, "the watch page does not use WebRTC, even without the fault");
    let percent = page.watch(SAMPLE_DURATION).await?.frames_percent;
    ensure!(percent >= LIVE_PERCENT_MIN, "the watch page shows {percent}% of the frames, even without the fault");
    Ok(page)
}

pub(super) async fn slow_link(lab: &mut Lab) -> anyhow::Result<Vec<Check>> {
    /// Keyframes are many times larger than other frames, as those of a camera are.
    const VIDEO: &str = "-vf scale=320:180:flags=neighbor,noise=c0s=12:c0f=t -c:v libx264 -preset ultrafast -g 60 \
                         -b:v 1500k -maxrate 1500k -bufsize 1500k -x264-params ipratio=10";
    const KBPS: u32 = 1_000;
    const SECONDS: u32 = 20;
    /// Keyframes alone would fit, and come every 2 s.
    const FREEZE_MAX: Duration = Duration::from_secs(5);
    let broadcast = lab.broadcast(Host::EdgeA, VIDEO).await?;
    let browser = lab.browser().await?;
    let links = lab.network.set_access(Conditions::REMOTE).await?;
    let page = playing_page(&browser, &broadcast.id).await?;
    // The queue holds 250 ms.
    lab.network.set_access(Conditions { kbps: Some(KBPS), queue_bytes: 31_250, ..Conditions::REMOTE }).await?;
    let sent = || links.iter().map(|link| link.offered_bytes(Direction::Down)).sum::<u64>();
    let before = sent();
    let shown = page.watch(Duration::from_secs(SECONDS.into())).await?;
    let freeze = shown.longest_freeze;
    let concealed = shown.concealed_percent;
    let banner = shown.limitation.unwrap_or_default();
    let load = (sent() - before) as f64 * 8.0 / f64::from(KBPS * 1_000 * SECONDS);
    Ok(vec![
        // The stream itself has 1.7 times that rate.
        measure(
            "an edge does not flood a slow link",
            load <= 1.2,
            &format!("it sends {load:.2} times the link's rate"),
        ),
        share("audio stays whole on a slow link", 100.0 - concealed, 98.0, &format!("{concealed:.1}% is concealed")),
        timed("video moves on a slow link", freeze, FREEZE_MAX, &format!("it freezes for {freeze:.1?}")),
        check(
            "the watch page says that the link is slow",
            banner == "slowConnection",
            &format!("its banner is `{banner}`"),
        ),
    ])
}

pub(super) async fn lossy_link(lab: &mut Lab) -> anyhow::Result<Vec<Check>> {
    const DISTANT: Conditions = Conditions { round_trip: Duration::from_millis(150), ..Conditions::PERFECT };
    const BURST: Duration = Duration::from_millis(200);
    const BURST_INTERVAL: Duration = Duration::from_secs(3);
    const BURSTS: u32 = 5;
    /// For the jitter buffer to grow.
    const ADAPTATION: Duration = Duration::from_secs(3);
    let broadcast = lab.broadcast(Host::EdgeA, VIDEO).await?;
    let browser = lab.browser().await?;
    lab.network.set_access(DISTANT).await?;
    let page = playing_page(&browser, &broadcast.id).await?;
    let mut checks = Vec::new();
    let smooth = |loss: &str, percent, percent_min| {
        let name = format!("the watch page is smooth at 150 ms with {loss}");
        share(&name, percent, percent_min, &format!("{percent}% of the frames are shown"))
    };
    for (loss_percent, percent_min) in [(1, 97.0), (5, 90.0)] {
        lab.network.set_access(Conditions { loss_percent, ..DISTANT }).await?;
        sleep(ADAPTATION).await;
        let Shown { frames_percent, concealed_percent, .. } = page.watch(2 * SAMPLE_DURATION).await?;
        checks.push(smooth(&format!("{loss_percent}% loss"), frames_percent, percent_min));
        let name = format!("audio stays whole at 150 ms with {loss_percent}% loss");
        checks.push(share(&name, 100.0 - concealed_percent, 99.0, &format!("{concealed_percent:.1}% is concealed")));
    }
    let bursts = async {
        for _ in 0..BURSTS {
            lab.network.set_access(Conditions::CUT).await?;
            sleep(BURST).await;
            lab.network.set_access(DISTANT).await?;
            sleep(BURST_INTERVAL.saturating_sub(BURST)).await;
        }
        Ok(())
    };
    checks.push(smooth("bursts", page.during(bursts).await?.frames_percent, 93.0));
    Ok(checks)
}

/// Cuts the client off, and then gives it time to recover.
async fn interrupt(lab: &mut Lab, outage: Duration) -> anyhow::Result<()> {
    lab.network.set_access(Conditions::CUT).await?;
    sleep(outage).await;
    // How long TCP's backoff delays HTTP after an outage is a matter of chance. A longer outage of the balancer stands in for it.
    for edge in Host::EDGES {
        lab.network.set(Host::Client, edge, Conditions::REMOTE).await?;
    }
    sleep(AFTERMATH / 2).await;
    lab.network.set_access(Conditions::REMOTE).await?;
    sleep(AFTERMATH / 2).await;
    Ok(())
}

fn resumes(client: &str, outage: Duration, freeze: Duration) -> anyhow::Result<Check> {
    ensure!(freeze > outage / 2, "the outage did not stop the video");
    let name = format!("{client} resumes soon after an outage of {outage:?}");
    let delay = freeze.saturating_sub(outage);
    Ok(timed(&name, delay, RESUME_MAX, &format!("video returns {delay:.1?} after the network")))
}

pub(super) async fn outage(lab: &mut Lab) -> anyhow::Result<Vec<Check>> {
    let broadcast = lab.broadcast(Host::EdgeA, VIDEO).await?;
    let browser = lab.browser().await?;
    lab.network.set_access(Conditions::REMOTE).await?;
    let page = playing_page(&browser, &broadcast.id).await?;
    let mut checks = Vec::new();
    for outage in OUTAGES {
        checks.push(resumes("the watch page", outage, page.during(interrupt(lab, outage)).await?.longest_freeze)?);
    }
    Ok(checks)
}

pub(super) async fn studio_outage(lab: &mut Lab) -> anyhow::Result<Vec<Check>> {
    let browser = lab.browser().await?;
    lab.network.set_access(Conditions::REMOTE).await?;
    let (_studio, stream) = lab.studio(&browser).await?;
    let mut checks = Vec::new();
    for outage in OUTAGES {
        let viewer = studio_viewer(stream.stream.id.as_str()).await?.playing("the studio's viewer").await?;
        let (gap, interrupted) = tokio::join!(viewer.longest_gap(outage + AFTERMATH), interrupt(lab, outage));
        interrupted?;
        checks.push(resumes("the studio", outage, gap)?);
    }
    Ok(checks)
}

async fn studio_viewer(stream: &str) -> anyhow::Result<Player> {
    let viewer = poll(HEALTHY_TIMEOUT, async || Player::whep(Host::EdgeA, stream).await.ok()).await;
    viewer.context("the studio does not publish")
}

pub(super) async fn one_address(lab: &mut Lab) -> anyhow::Result<Vec<Check>> {
    /// Longer than an edge waits for DTLS.
    const HOLD: Duration = Duration::from_secs(18);
    const GAP_MAX: Duration = Duration::from_secs(1);
    // The edge that answers the offer also gets TCP, which then has a head start.
    lab.network.cut(Host::Balancer, Host::EdgeB).await?;
    lab.network.split_webrtc(Host::EdgeB, Host::EdgeA).await?;
    let browser = lab.browser().await?;
    let mut checks = Vec::new();
    for (ms, hold) in [(6, HOLD), (20, SAMPLE_DURATION), (80, HOLD)] {
        lab.network.set_access(Conditions { round_trip: Duration::from_millis(ms), ..Conditions::PERFECT }).await?;
        let stream = lab.stream().await?;
        let url = format!("https://{SITE}/rtc/v1/whip/{}", stream.stream.id);
        let publisher =
            browser.open(&serde_json::json!({ "role": "camera", "url": url, "token": stream.stream_key })).await?;
        let viewer = studio_viewer(stream.stream.id.as_str()).await?;
        let gap = if viewer.advances(SAMPLE_DURATION).await { viewer.longest_gap(hold).await } else { SAMPLE_DURATION };
        let name = format!("a browser publishes behind one address at {ms} ms");
        checks.push(timed(&name, gap, GAP_MAX, &format!("its viewer's longest gap is {gap:.1?}")));
        publisher.close().await?;
    }
    let broadcast = lab.broadcast(Host::EdgeA, VIDEO).await?;
    let shown = Page::open(&browser, &broadcast.id).await?.watch(HOLD).await?;
    let figure = format!("it freezes for {:.1?}, at {:?}", shown.longest_freeze, shown.edge);
    checks.push(measure("the watch page plays by WebRTC behind one address", shown.edge.is_some(), &figure));
    checks.push(timed("the watch page is smooth behind one address", shown.longest_freeze, GAP_MAX, &figure));
    Ok(checks)
}

pub(super) async fn only_https(lab: &mut Lab) -> anyhow::Result<Vec<Check>> {
    const FALLBACK_MAX: Duration = Duration::from_secs(3);
    const REPORT_TIMEOUT: Duration = Duration::from_secs(10);
    let broadcast = lab.broadcast(Host::EdgeA, VIDEO).await?;
    let browser = lab.browser().await?;
    let open = Page::open(&browser, &broadcast.id).await?;
    let usual_startup = open.startup;
    ensure!(!open.uses_hls, "the watch page does not use WebRTC, even without the fault");
    open.close().await?;
    let (studio, _) = lab.studio(&browser).await?;
    let live =
        poll(HEALTHY_TIMEOUT, async || studio.take().await.ok()?.player.phase.filter(|phase| phase == "live")).await;
    live.context("the studio does not go live, even without the fault")?;
    studio.close().await?;

    lab.network.allow_only_https().await?;
    let blocked = Page::open(&browser, &broadcast.id).await?;
    let delay = blocked.startup.saturating_sub(usual_startup);
    ensure!(blocked.uses_hls, "the firewall lets WebRTC pass");
    blocked.close().await?;
    let (studio, stream) = lab.studio(&browser).await?;
    let is_starting = async || anyhow::Ok(studio.take().await?.player.phase.as_deref() == Some("starting"));
    let (listed, ()) = tokio::join!(poll(REPORT_TIMEOUT, async || lab.live(&stream).await), sleep(REPORT_TIMEOUT));
    Ok(vec![
        timed(
            "the watch page soon falls back to HLS",
            delay,
            FALLBACK_MAX,
            &format!("it starts {delay:.1?} later than by WebRTC"),
        ),
        check("the studio reports a blocked network", !is_starting().await?, "it is still going live"),
        check("a stream is not live before its publisher connects", listed.is_none(), "it is listed as live"),
    ])
}

pub(super) async fn tcp_443(lab: &mut Lab) -> anyhow::Result<Vec<Check>> {
    webrtc_with_only_https(lab, "WEBRTC_TCP_LISTEN=:443", "ICE-TCP").await
}

pub(super) async fn turn(lab: &mut Lab) -> anyhow::Result<Vec<Check>> {
    let settings = lab.deployment.start_turn().await?;
    let mut checks = webrtc_with_only_https(lab, &settings, "TURN").await?;
    for (name, settings, expected) in [
        ("the doctor accepts the shipped TURN server", settings.clone(), "ok"),
        ("the doctor finds a wrong TURN secret", settings + "x", "FAIL"),
    ] {
        let findings = lab.deployment.doctor(Host::EdgeA, &settings).await?;
        let finding = findings.iter().find(|finding| finding["check"] == "turn").context("the doctor ignores TURN")?;
        let is_right = finding["verdict"].as_str().is_some_and(|verdict| verdict.eq_ignore_ascii_case(expected));
        checks.push(check(name, is_right, &finding["reason"].to_string()));
    }
    Ok(checks)
}

async fn webrtc_with_only_https(lab: &mut Lab, settings: &str, by: &str) -> anyhow::Result<Vec<Check>> {
    const STARTUP_MAX: Duration = Duration::from_secs(3);
    for edge in Host::EDGES {
        lab.deployment.restart(edge, settings).await?;
    }
    let http = reqwest::Client::builder().no_proxy().build()?;
    for url in Host::EDGES.map(readiness_url).into_iter().chain([format!("https://{SITE}/rtc/v1/whep/any")]) {
        let is_ready = async || http.get(&url).send().await.ok()?.error_for_status().ok();
        poll(HEALTHY_TIMEOUT, is_ready).await.context("an edge does not start")?;
    }
    lab.network.allow_only_https().await?;
    let broadcast = lab.broadcast(Host::EdgeA, VIDEO).await?;
    let browser = lab.browser().await?;
    lab.network.set_access(Conditions::REMOTE).await?;
    let page = Page::open(&browser, &broadcast.id).await?;
    let percent = page.watch(SAMPLE_DURATION).await?.frames_percent;
    let uses_hls = page.uses_hls;
    let startup = page.startup;
    page.close().await?;
    let (_studio, stream) = lab.studio(&browser).await?;
    let viewer = studio_viewer(stream.stream.id.as_str()).await?;
    let publishes = viewer.plays(&format!("the studio publishes by {by} on port 443"), PLAY_TIMEOUT).await;
    Ok(vec![
        check(&format!("the watch page plays by {by} on port 443"), !uses_hls, "it uses HLS"),
        share(
            &format!("the watch page is smooth by {by}"),
            percent,
            FRAMES_PERCENT_MIN,
            &format!("{percent}% of the frames are shown"),
        ),
        timed(&format!("the watch page soon starts by {by}"), startup, STARTUP_MAX, &format!("it takes {startup:.1?}")),
        publishes,
    ])
}

fn rtmp_url(edge: IpAddr, stream: &str) -> String {
    format!("rtmp://{}/live/{stream}", SocketAddr::new(edge, 1935))
}

fn srt_url(edge: IpAddr, stream: &str) -> String {
    format!("srt://{}?streamid=%23!::r=live/{stream},m=request", SocketAddr::new(edge, 10080))
}

pub(super) async fn ipv6(lab: &Lab) -> anyhow::Result<Vec<Check>> {
    let broadcast = lab.broadcast(Host::EdgeA, VIDEO).await?;
    let ipv4 = IpAddr::from(Host::EdgeA.public());
    let ipv6 = IpAddr::from(Host::EdgeA.ipv6());
    let mut connect = Host::Client.command("socat", &format!("-u /dev/null TCP6:[{ipv6}]:8000,connect-timeout=10"));
    ensure!(connect.status().await?.success(), "the client does not reach the edge's WebRTC port by IPv6");
    let mut checks = Vec::new();
    for (protocol, url) in [("RTMP", rtmp_url as fn(IpAddr, &str) -> String), ("SRT", srt_url)] {
        lab.player(Some(Host::Client), &url(ipv4, &broadcast.id))?.playing(protocol).await?;
        let viewer = lab.player(Some(Host::Client), &url(ipv6, &broadcast.id))?;
        checks.push(viewer.plays(&format!("{protocol} plays by IPv6"), PLAY_TIMEOUT).await);
    }
    Ok(checks)
}

pub(super) async fn small_mtu(lab: &Lab) -> anyhow::Result<Vec<Check>> {
    let broadcast = lab.broadcast(Host::EdgeA, VIDEO).await?;
    let edge = Host::EdgeA.public().into();
    let id = &broadcast.id;
    lab.player(Some(Host::Client), &srt_url(edge, id))?.playing("SRT").await?;
    lab.network.set_client_mtu(1_280).await?;
    let mut checks = Vec::new();
    for (protocol, url) in [("HTTP-FLV", format!("https://{SITE}/live/{id}.flv")), ("SRT", srt_url(edge, id))] {
        let viewer = lab.player(Some(Host::Client), &url)?;
        checks.push(viewer.plays(&format!("{protocol} plays with an MTU of 1280"), PLAY_TIMEOUT).await);
    }
    Ok(checks)
}
