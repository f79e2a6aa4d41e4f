//! What HLS viewers notice when media nodes or the packaging edge are killed.

use super::{Broadcast, PLAYERS, VIDEO, WARM_UP, ingest_url, root, until_frame, with_browser};
use crate::{cluster::with_cluster, ffmpeg::random_phase, report::Report};
use anyhow::Context as _;
use futures_util::future::try_join_all;
use local::{api::Api, cluster::Cluster, ports::Shape, say};
use std::{collections::HashSet, time::Duration};
use tokio::time::{Instant, sleep, sleep_until};
use trials::{
    hls::Follower,
    matrix::{Presented, Programme, Screen},
};

const SHAPE: Shape = Shape { controls: 1, edges: 3, nodes: 2 };
const KILL_INTERVAL: Duration = Duration::from_secs(60);
const NODE_DOWNTIME: Duration = Duration::from_secs(10);
const RECONNECT_INTERVAL: Duration = Duration::from_secs(1);
const COLLECT_INTERVAL: Duration = Duration::from_secs(2);
/// A player has resumed when it has shown this many frames that were sent after the failure.
const RESUMED_FRAMES: usize = 150;
const STALL_MAX_MS: f64 = 1_000.0;

struct Stage<'a> {
    cluster: &'a mut Cluster,
    programme: &'a Programme,
    broadcast: Broadcast,
    /// One for each of [`PLAYERS`], playing.
    screens: Vec<(&'static str, Screen<'a>)>,
}

async fn with_stage(measure: impl AsyncFnOnce(Stage<'_>) -> anyhow::Result<Report>) -> anyhow::Result<Report> {
    let programme = &Programme::start(&root()?, VIDEO).await?;
    with_cluster(SHAPE, async |cluster, api| {
        let broadcast = Broadcast::start(cluster, api, programme).await?;
        let warm = sleep(WARM_UP);
        with_browser(2, async |browser| {
            warm.await;
            let mut screens = Vec::new();
            for (name, settings) in PLAYERS {
                let mut screen = Screen::open(browser, programme, &broadcast.url(cluster), settings).await?;
                until_frame(&mut screen, |frames| frames.get(1)).await?;
                screen.frames.remove(0);
                screens.push((name, screen));
            }
            measure(Stage { cluster, programme, broadcast, screens }).await
        })
        .await
    })
    .await
}

/// Kills the edge that has the publisher. A player that does not resume is an error.
pub(super) async fn edge_loss() -> anyhow::Result<Report> {
    with_stage(async |Stage { cluster, programme, mut broadcast, mut screens }| {
        random_phase().await;
        cluster.children().kill("edge-0").await?;
        let (killed_ms, url) = (now_ms(), ingest_url(cluster, 1, &broadcast.created));
        let is_new = |frame: &&Presented| frame.unix_ms - frame.latency_ms > killed_ms;
        let resumed = try_join_all(screens.iter_mut().map(async |(name, screen)| {
            let frame = until_frame(screen, |frames| frames.iter().filter(is_new).nth(RESUMED_FRAMES)).await;
            frame.with_context(|| format!("the player with the {name} did not resume"))
        }));
        let last_frames = tokio::select! {
            frames = resumed => frames?,
            Err(error) = reconnect(&mut broadcast, programme, &url) => return Err(error),
        };
        let mut report = Report::new("HLS players resume after the packaging edge is killed");
        for ((name, screen), last) in screens.iter().zip(last_frames) {
            let first = screen.frames.iter().find(is_new).unwrap_or(&last);
            report.add(
                format!("{name}: kill until the next shown frame is sent"),
                first.unix_ms - first.latency_ms - killed_ms,
                "ms",
            );
            report.add(format!("{name}: longest stall"), longest_stall(&screen.frames, last.unix_ms), "ms");
            report.add(format!("{name}: latency afterwards"), last.latency_ms, "ms");
            report.add(format!("{name}: failed requests"), count(&screen.errors), "");
        }
        Ok(report)
    })
    .await
}

/// Restarts the encoder whenever it is disconnected or refused.
async fn reconnect(broadcast: &mut Broadcast, programme: &Programme, url: &str) -> anyhow::Result<()> {
    loop {
        broadcast.encoder.wait().await?;
        sleep(RECONNECT_INTERVAL).await;
        broadcast.encoder = programme.publish(url)?;
    }
}

/// Kills the stream's media node once a minute.
pub async fn soak(minutes: u32) -> anyhow::Result<Report> {
    with_stage(async |Stage { cluster, broadcast, mut screens, .. }| {
        let (follower, mut audit) = (broadcast.follow(cluster).await?, Audit::default());
        let end = Instant::now() + KILL_INTERVAL * minutes;
        let collect = async {
            while Instant::now() < end {
                sleep(COLLECT_INTERVAL).await;
                try_join_all(screens.iter_mut().map(|(_, screen)| screen.refresh())).await?;
            }
            Ok(now_ms())
        };
        let (end_ms, (), ()) =
            tokio::try_join!(collect, audit.run(follower, end), kill_nodes(cluster, &broadcast, minutes))?;
        let mut report = Report::new("HLS with a media node killed every minute");
        report.add("nodes killed", minutes.into(), "");
        report.add(format!("files requested from all {} edges", SHAPE.edges), audit.requested.len() as f64, "");
        report.add_wanted("files with an error status", count(&audit.failed), "", 0.0);
        report.add_wanted("files that differ between edges", count(&audit.different), "", 0.0);
        for (name, screen) in &screens {
            report.add_wanted(format!("{name}: failed requests"), count(&screen.errors), "", 0.0);
            report.add_wanted(
                format!("{name}: longest stall"),
                longest_stall(&screen.frames, end_ms),
                "ms",
                STALL_MAX_MS,
            );
            report.add(
                format!("{name}: latency at the end"),
                screen.frames.last().context("no frame")?.latency_ms,
                "ms",
            );
        }
        Ok(report)
    })
    .await
}

async fn kill_nodes(cluster: &mut Cluster, broadcast: &Broadcast, kills: u32) -> anyhow::Result<()> {
    let (first, admin) = (Instant::now() + KILL_INTERVAL / 3, cluster.admin());
    for kill in 0..kills {
        sleep_until(first + KILL_INTERVAL * kill).await;
        // A run can outlast an access token.
        let api = Api::new(&admin.api).sign_in(&admin.email, &admin.password).await?;
        let live = api.stream(&broadcast.created.stream.id).await?.live;
        let node = live.and_then(|live| live.node).context("the stream is not live")?.to_string();
        random_phase().await;
        cluster.children().kill(&node).await?;
        sleep(NODE_DOWNTIME).await;
        cluster.children().start_again(&node).await?;
    }
    Ok(())
}

/// Requests every part, segment and initialization section from all edges as soon as one lists it.
#[derive(Default)]
struct Audit {
    requested: HashSet<String>,
    failed: Vec<String>,
    different: Vec<String>,
}

impl Audit {
    async fn run(&mut self, mut follower: Follower, end: Instant) -> anyhow::Result<()> {
        while Instant::now() < end {
            let parts = follower.reload().await?;
            let listed = parts.iter().chain(follower.playlist().segments());
            let uris = listed.flat_map(|media| media.init.iter().chain([&media.uri]));
            for uri in uris.filter(|uri| self.requested.insert((*uri).clone())) {
                match follower.is_identical(uri).await {
                    Ok(true) => {}
                    Ok(false) => self.different.push(uri.clone()),
                    Err(error) => self.failed.push(format!("{error:#}")),
                }
            }
        }
        Ok(())
    }
}

/// Prints the faults, because a report has only numbers.
fn count(faults: &[String]) -> f64 {
    faults.iter().for_each(|fault| say::note(fault));
    faults.len() as f64
}

fn now_ms() -> f64 {
    kit::clock::unix_ms() as f64
}

fn longest_stall(frames: &[Presented], end_ms: f64) -> f64 {
    let times = frames.iter().map(|frame| frame.unix_ms);
    times.clone().zip(times.skip(1).chain([end_ms])).map(|(from, to)| to - from).fold(0.0, f64::max)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_player_that_never_resumes_has_stalled_until_the_end() {
        let frames = [0.0, 30.0, 500.0].map(|unix_ms| Presented { unix_ms, latency_ms: 0.0 });
        assert_eq!([530.0, 9_000.0].map(|end| longest_stall(&frames, end)), [470.0, 8_500.0]);
    }
}
