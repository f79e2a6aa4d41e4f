//! HEVC cameras, and how long one takes to appear in a browser without HEVC.

use crate::{
    cluster::{first_edge, public_stream, root, until, until_live, with_settings},
    ffmpeg::{cached, random_phase},
    metrics::Metrics,
    report::{Report, median, worst},
    sources::source,
};
use anyhow::{Context as _, ensure};
use camera::{Camera, Clip};
use serde_json::json;
use std::{net::Ipv4Addr, path::PathBuf, sync::Arc, time::Duration};
use supervisor::{cluster::Cluster, ports::Shape};
use tokio::time::sleep;
use trials::{matrix::Browser, trial::Scratch};

pub(crate) const COUNT: usize = 10;
pub(crate) const FRAME_RATE: f64 = 25.0;
pub(crate) const CLIP_SECONDS: u32 = 4;
const SHAPE: Shape = Shape { controls: 1, edges: 1, nodes: 1 };
const RUNS: usize = 3;
const WARM_UP: Duration = Duration::from_secs(10);
const PLAY_TIMEOUT: Duration = Duration::from_secs(20);
const START_MAX_SECONDS: f64 = 3.0;

/// Like a camera's: 4 Mbit/s, an IDR frame every 2 s, and neither B-frames nor audio.
pub(crate) async fn hevc_file() -> anyhow::Result<PathBuf> {
    cached(&format!(
        "-f lavfi -i testsrc2=s=1920x1080:r={FRAME_RATE} -t {CLIP_SECONDS} -c:v libx265 -preset ultrafast -tune zerolatency \
         -g 50 -b:v 4M -x265-params log-level=error:open-gop=0:repeat-headers=1:info=0 -f mp4"
    ))
    .await
}

/// A camera whose first keyframe is now.
pub(crate) async fn start(clip: &Arc<Clip>) -> anyhow::Result<Camera> {
    let camera = Camera::start((Ipv4Addr::LOCALHOST, 0).into(), Arc::clone(clip), &[]).await?;
    camera.start_clock();
    Ok(camera)
}

pub(crate) fn url(camera: &Camera) -> String {
    format!("rtsp://{}/stream", camera.address())
}

pub async fn run() -> anyhow::Result<Report> {
    let dir = Scratch::new("cameras");
    let camera = start(&Clip::of_file(&hevc_file().await?, CLIP_SECONDS).await?).await?;
    let mut seconds = Vec::new();
    with_settings(SHAPE, &[("SOURCE_NETWORKS", "127.0.0.1/32")], async |cluster, api| {
        let mut ids = Vec::new();
        for _ in 0..COUNT {
            let id = public_stream(api).await?.stream.id;
            source(api, "PUT", &id, Some(&json!({ "url": url(&camera) }))).await?;
            ids.push(id);
        }
        for id in &ids {
            until_live(api, id).await?;
        }
        let browser = Browser::start(&root()?, &dir.path().join("browser.log"), 1).await?;
        sleep(WARM_UP).await;
        for id in &ids[..RUNS] {
            until("no transcoder runs", async || Ok(transcoders(cluster).await? < 1.0)).await?;
            random_phase().await;
            let page = format!("{}/watch/{id}", cluster.origin());
            seconds.push(browser.time_to_video(&page, PLAY_TIMEOUT).await?.as_secs_f64());
            ensure!(transcoders(cluster).await? > 0.0, "the page played without a copy: use a browser without HEVC");
        }
        browser.stop().await
    })
    .await?;
    let mut report = Report::new("One of ten 1080p HEVC cameras, in a browser without HEVC");
    report.add("link to moving video: median", median(&seconds), "s");
    report.add_wanted("link to moving video: longest", worst(seconds), "s", START_MAX_SECONDS);
    Ok(report)
}

async fn transcoders(cluster: &Cluster) -> anyhow::Result<f64> {
    let jobs = Metrics::scrape(first_edge(cluster)).await?.sum("keystone_edge_transcode_jobs", "")?;
    jobs.context("the edge does not count its transcoders")
}
