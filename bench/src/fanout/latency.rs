//! Encoder to screen by WHEP in Chromium, of a stream that is published by RTMP.

use crate::{
    browser::{
        latency::{BASELINE, Source, Tally},
        with_browser,
    },
    cluster::{first_edge, public_stream, root, until_live, with_cluster},
    mediamtx::MediaMtx,
    report::{Report, median, worst},
    viewers::{crowd, leave},
    wire::until_ok,
};
use anyhow::ensure;
use supervisor::{cluster::Cluster, ports::Shape};
use tokio::try_join;
use trials::matrix::{Browser, Programme, edge_address};

const SHAPE: Shape = Shape { controls: 1, edges: 1, nodes: 1 };
const SESSIONS: usize = 3;
/// Enough for the edge to send audio together with video.
const CROWD: usize = 100;
const ADDED_MAX_MS: f64 = 20.0;
const ARRIVAL_ADDED_MAX_MS: f64 = 5.0;

/// Both servers get the same video and audio at the same time, because a browser delays video to match its audio.
pub(super) async fn opus() -> anyhow::Result<Report> {
    let Source { programme, origin } = Source::start(BASELINE).await?;
    let programme = programme.with_opus(&root()?).await?;
    let mediamtx = MediaMtx::for_whep(&root()?).await?;
    let _encoder = programme.publish(&mediamtx.ingest_url(0))?;
    let peer_url = mediamtx.whep_url(0);
    let mut ours = Tally::default();
    let mut theirs = Tally::default();
    with_stream(&programme, async |browser, cluster, url| {
        until_ok(mediamtx.hls, &MediaMtx::playlist_path(0), &mediamtx.log).await?;
        for _ in 0..SESSIONS {
            try_join!(ours.watch(browser, cluster, url, origin), theirs.watch(browser, cluster, &peer_url, origin))?;
        }
        Ok(())
    })
    .await?;
    let mut report = Report::new("Opus by RTMP, and WHEP in Chromium");
    add_figures("Keystone", &ours, &mut report)?;
    add_figures("MediaMTX", &theirs, &mut report)?;
    let later = median(&ours.arrivals) - median(&theirs.arrivals);
    report.add_wanted("difference until the browser has the frame", later, "ms", ARRIVAL_ADDED_MAX_MS);
    report.add_wanted(
        "difference on the screen",
        median(&ours.latencies) - median(&theirs.latencies),
        "ms",
        ADDED_MAX_MS,
    );
    Ok(report)
}

pub(super) async fn aac() -> anyhow::Result<Report> {
    let Source { programme, origin } = Source::start(BASELINE).await?;
    let mut alone = Tally::default();
    let mut crowded = Tally::default();
    with_stream(&programme, async |browser, cluster, url| {
        for _ in 0..SESSIONS {
            alone.watch(browser, cluster, url, origin).await?;
        }
        let others = crowd(&[url.to_owned()], CROWD).await?;
        for _ in 0..SESSIONS {
            crowded.watch(browser, cluster, url, origin).await?;
        }
        leave(others).await
    })
    .await?;
    let mut report = Report::new("AAC by RTMP, and WHEP in Chromium");
    add_figures("alone", &alone, &mut report)?;
    add_figures(&format!("beside {CROWD} other viewers"), &crowded, &mut report)?;
    Ok(report)
}

/// Publishes to a new cluster, and gives `watch` the stream's WHEP URL.
async fn with_stream(
    programme: &Programme,
    watch: impl AsyncFnOnce(&Browser, &Cluster, &str) -> anyhow::Result<()>,
) -> anyhow::Result<()> {
    with_cluster(SHAPE, async |cluster, api| {
        let created = public_stream(api).await?;
        let _encoder =
            programme.publish(&format!("rtmp://{}/live/{}", edge_address(cluster, 0).rtmp, created.stream_key))?;
        let url = format!("http://{}/rtc/v1/whep/{}", first_edge(cluster), created.stream.id);
        until_live(api, &created.stream.id).await?;
        with_browser(0, async |browser| watch(browser, cluster, &url).await).await
    })
    .await
}

fn add_figures(name: &str, tally: &Tally, report: &mut Report) -> anyhow::Result<()> {
    ensure!(tally.silent_sessions == 0, "{name}: the browser played no audio");
    ensure!(!tally.arrivals.is_empty(), "{name}: the browser does not tell when frames arrive");
    report.add(format!("{name}: until the browser has the frame, median"), median(&tally.arrivals), "ms");
    report.add(format!("{name}: encoder to screen, median"), median(&tally.latencies), "ms");
    report.add(format!("{name}: first frame, median"), median(&tally.waits), "ms");
    report.add(format!("{name}: longest freeze"), worst(tally.freezes.iter().copied()), "ms");
    Ok(())
}
