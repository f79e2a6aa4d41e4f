//! Time from a WHEP POST to the first complete keyframe of an RTMP stream: for an edge's first viewer, for a later one, and at SRS.
//!
//! Every first viewer has a new stream, published through another edge, so that nothing of it is cached.

use crate::{
    cluster::{public_stream, until_live, with_cluster},
    ffmpeg::{Clip, KEYFRAME_INTERVAL, random_phase},
    report::{Latencies, Report},
    srs::Srs,
};
use futures_util::future::try_join_all;
use std::time::{Duration, Instant};
use supervisor::{api::Api, cluster::Cluster, ports::Shape};
use trials::{
    matrix::edge_address,
    media::{self, PlayOptions, SessionHandle},
    trial::Scratch,
};

const SHAPE: Shape = Shape { controls: 1, edges: 2, nodes: 1 };
const ROUNDS: usize = 8;
const STREAMS_PER_ROUND: usize = 5;
const FRAME_TIMEOUT: Duration = Duration::from_secs(20);
const FIRST_KEYFRAME_MAX_MS: f64 = 300.0;
const SRS_STREAM: &str = "baseline";

struct Sample {
    first: Duration,
    /// Shows a start that is quick only because it freezes after the keyframe.
    first_gap: Duration,
    later: Duration,
    srs: Duration,
}

pub async fn run() -> anyhow::Result<Report> {
    let dir = Scratch::new("startup");
    let clip = Clip::encode(&dir, 1).await?;
    let srs = Srs::start(dir.path()).await?;
    let _encoder = clip.publish(&srs.rtmp_url(SRS_STREAM))?;
    let samples = with_cluster(SHAPE, async |cluster, api| {
        let mut samples = Vec::new();
        for _ in 0..ROUNDS {
            samples.extend(try_join_all((0..STREAMS_PER_ROUND).map(|_| sample(cluster, api, &clip, &srs))).await?);
        }
        Ok(samples)
    });
    Ok(report(&samples.await?))
}

fn report(samples: &[Sample]) -> Report {
    let percentile = |figure: fn(&Sample) -> Duration, percent| {
        samples.iter().map(figure).collect::<Latencies>().percentile(percent)
    };
    let mut report = Report::new("WHEP POST to first keyframe of an RTMP stream");
    report.add("viewers of each kind", samples.len() as f64, "");
    report.add("first viewer at an edge, p50", percentile(|sample| sample.first, 50), "ms");
    report.add_wanted(
        "first viewer at an edge, p95",
        percentile(|sample| sample.first, 95),
        "ms",
        FIRST_KEYFRAME_MAX_MS,
    );
    report.add("… longest gap until its next keyframe, p95", percentile(|sample| sample.first_gap, 95), "ms");
    report.add("later viewer, p50", percentile(|sample| sample.later, 50), "ms");
    report.add_wanted("later viewer, p95", percentile(|sample| sample.later, 95), "ms", FIRST_KEYFRAME_MAX_MS);
    report.add("SRS, p50", percentile(|sample| sample.srs, 50), "ms");
    report.add("SRS, p95", percentile(|sample| sample.srs, 95), "ms");
    report
}

async fn sample(cluster: &Cluster, api: &Api, clip: &Clip, srs: &Srs) -> anyhow::Result<Sample> {
    let created = public_stream(api).await?;
    let _encoder = clip.publish(&format!("rtmp://{}/live/{}", edge_address(cluster, 0).rtmp, created.stream_key))?;
    until_live(api, &created.stream.id).await?;
    tokio::time::sleep(KEYFRAME_INTERVAL).await;
    let at_edge = async {
        let url = format!("{}/rtc/v1/whep/{}", edge_address(cluster, 1).http, created.stream.id);
        let (first_viewer, first) = join(&url).await?;
        let (first_gap, later) = tokio::try_join!(longest_gap(&first_viewer), visit(&url))?;
        first_viewer.stop().await?;
        anyhow::Ok((first, first_gap, later))
    };
    let at_srs = srs.url("whep", SRS_STREAM);
    let ((first, first_gap, later), srs) = tokio::try_join!(at_edge, visit(&at_srs))?;
    Ok(Sample { first, first_gap, later, srs })
}

/// Joins at a random point of the GOP, and times the first keyframe.
async fn join(url: &str) -> anyhow::Result<(SessionHandle, Duration)> {
    random_phase().await;
    let started = Instant::now();
    let viewer = Box::pin(media::play(PlayOptions { url: url.to_owned(), ..PlayOptions::default() })).await?;
    viewer.until(FRAME_TIMEOUT, |stats| stats.keyframes > 0).await?;
    Ok((viewer, started.elapsed()))
}

async fn visit(url: &str) -> anyhow::Result<Duration> {
    let (viewer, elapsed) = join(url).await?;
    viewer.stop().await?;
    Ok(elapsed)
}

/// The longest wait for a video frame up to the viewer's second keyframe.
async fn longest_gap(viewer: &SessionHandle) -> anyhow::Result<Duration> {
    let mut stats = viewer.stats();
    let mut longest = Duration::ZERO;
    let deadline = Instant::now() + FRAME_TIMEOUT;
    while stats.keyframes < 2 {
        let since = Instant::now();
        let frames = stats.frames_video;
        stats = viewer.until(deadline.saturating_duration_since(since), |stats| stats.frames_video > frames).await?;
        longest = longest.max(since.elapsed());
    }
    Ok(longest)
}
