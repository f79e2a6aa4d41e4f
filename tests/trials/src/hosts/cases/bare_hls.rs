//! hls.js without any error handling around it, with its defaults and with the watch page's settings. First the stream's node is killed, and
//! then the edge that packages it.

use super::{Check, check, timed};
use crate::{
    hls::Follower,
    hosts::{
        clients::{FRAME_RATE, HEALTHY_TIMEOUT, Lab, VIDEO, ingest_url},
        deployment::{Failure, SITE, edge_url},
        network::Host,
        page::{longest_gap, wait},
    },
    matrix::{PlayerSettings, Programme, Screen, poll},
};
use anyhow::Context as _;
use std::{
    collections::HashSet,
    convert::Infallible,
    time::{Duration, SystemTime},
};
use tokio::time::Instant;

const SETTINGS: [PlayerSettings; 2] = [PlayerSettings::WatchPage, PlayerSettings::Defaults];
const NODE_DOWNTIME: Duration = Duration::from_secs(10);
const FREEZE_MAX: Duration = Duration::from_secs(1);
const RECONNECT_INTERVAL: Duration = Duration::from_secs(1);
/// A player plays when it has shown this many new frames.
const FRAMES_MIN: usize = 5 * FRAME_RATE as usize;

pub(super) async fn play(lab: &mut Lab) -> anyhow::Result<Vec<Check>> {
    let programme = Programme::start(&lab.root, VIDEO).await?;
    let created = lab.stream().await?;
    let _encoder = programme.publish(&ingest_url(&created, Host::EdgeA))?;
    let node = poll(HEALTHY_TIMEOUT, async || lab.live(&created).await?.node).await.context("it does not go live")?;
    let playlist = format!("{}.m3u8", created.stream.id);
    let browser = lab.viewers_browser("video").await?;
    let mut screens = Vec::new();
    for settings in SETTINGS {
        screens.push(Screen::open(&browser, &programme, &format!("https://{SITE}/live/{playlist}"), settings).await?);
    }
    anyhow::ensure!(all_play(&mut screens, unix_ms()?).await, "hls.js does not play, even without the fault");
    let follower = Follower::open(Host::EDGES.map(edge_url).into(), &playlist).await?;

    let node_killed_ms = unix_ms()?;
    lab.deployment.fail(node.as_str(), Failure::Killed).await?;
    let faults = compare_files(follower, NODE_DOWNTIME).await?;
    let end_ms = unix_ms()?;
    let mut checks = vec![check("a node is killed: edges serve the same files", faults.is_empty(), &faults.join("; "))];
    for (settings, screen) in SETTINGS.iter().zip(&mut screens) {
        screen.refresh().await?;
        let name = |claim| format!("a node is killed: hls.js ({settings:?}) {claim}");
        let freeze = longest_gap(node_killed_ms, screen.frames.iter().map(|frame| frame.unix_ms), end_ms)?;
        checks.push(timed(&name("plays on"), freeze, FREEZE_MAX, &format!("it freezes for {freeze:.2?}")));
        checks.push(check(&name("gets no error"), screen.errors.is_empty(), &screen.errors.join("; ")));
    }

    lab.deployment.fail(Host::EdgeA.name(), Failure::Killed).await?;
    let edge_killed_ms = unix_ms()?;
    let other_edge = ingest_url(&created, Host::EdgeB);
    let resumes = tokio::select! {
        resumes = all_play(&mut screens, edge_killed_ms) => resumes,
        Err(error) = keep_publishing(&programme, &other_edge) => return Err(error),
    };
    checks.push(check("the packaging edge is killed: hls.js resumes", resumes, "a player shows no new video"));
    Ok(checks)
}

/// Whether each player comes to show video that was sent after this time.
async fn all_play(screens: &mut [Screen<'_>], sent_after_ms: f64) -> bool {
    let have_played = poll(HEALTHY_TIMEOUT, async || {
        for screen in screens.iter_mut() {
            screen.refresh().await.ok()?;
            screen.frames.iter().filter(|frame| frame.unix_ms - frame.latency_ms > sent_after_ms).nth(FRAMES_MIN)?;
        }
        Some(())
    });
    have_played.await.is_some()
}

/// Starts the encoder again whenever it is disconnected or refused.
async fn keep_publishing(programme: &Programme, url: &str) -> anyhow::Result<Infallible> {
    loop {
        wait(RECONNECT_INTERVAL).await?;
        programme.publish(url)?.wait().await?;
    }
}

/// Requests every part, segment and initialization section from all edges as soon as one lists it. Returns what was wrong.
async fn compare_files(mut follower: Follower, duration: Duration) -> anyhow::Result<Vec<String>> {
    let start = Instant::now();
    let mut requested = HashSet::new();
    let mut faults = Vec::new();
    while start.elapsed() < duration {
        let parts = follower.reload().await?;
        let listed = parts.iter().chain(follower.playlist().segments());
        let uris = listed.flat_map(|media| media.init.iter().chain([&media.uri]));
        for uri in uris.filter(|uri| requested.insert((*uri).clone())) {
            match follower.is_identical(uri).await {
                Ok(true) => {}
                Ok(false) => faults.push(format!("{uri} differs")),
                Err(error) => faults.push(format!("{error:#}")),
            }
        }
    }
    anyhow::ensure!(!requested.is_empty(), "the playlist is empty");
    Ok(faults)
}

fn unix_ms() -> anyhow::Result<f64> {
    Ok(SystemTime::UNIX_EPOCH.elapsed()?.as_secs_f64() * 1_000.0)
}
