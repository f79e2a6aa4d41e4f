//! What five captions a second add to the cost of a WHEP viewer.

use super::{SAMPLE_DURATION, clip_720p};
use crate::{
    cluster::{first_edge, pid, public_stream, until_live, with_settings},
    ffmpeg::KEYFRAME_INTERVAL,
    process::thread_times,
    report::{Report, median},
    viewers::{crowd, leave},
};
use serde_json::json;
use std::time::Duration;
use supervisor::{api::Api, cluster::Cluster, ports::Shape};
use tokio::time::{interval, sleep};
use trials::trial::Scratch;

const VIEWERS: usize = 300;
const TURNS: usize = 5;
const CUE_INTERVAL: Duration = Duration::from_millis(200);
const CAPTION: &str = "A caption of the usual length has two lines,\nwith about forty characters in each.";
const RATIO_MAX: f64 = 1.05;

pub(super) async fn run() -> anyhow::Result<Report> {
    // As in the other parts that measure cost: at 200 handshakes a second, the edge would ask some viewers to retry.
    with_settings(Shape { controls: 1, edges: 1, nodes: 1 }, &[("EDGE_CPU_LIMIT", "off")], measure).await
}

async fn measure(cluster: &mut Cluster, api: &Api) -> anyhow::Result<Report> {
    let dir = Scratch::new("cues");
    let clip = clip_720p(&dir).await?;
    let edge = first_edge(cluster);
    let process = pid(cluster, "edge-0")?;
    let plain = public_stream(api).await?;
    let captioned = public_stream(api).await?;
    let mut encoders = Vec::new();
    for new in [&plain, &captioned] {
        let port = cluster.plan().ports.edge_rtmp(0);
        encoders
            .push(clip.publish(&format!("rtmp://127.0.0.1:{port}/live/{}?token={}", new.stream.id, new.stream_key))?);
        until_live(api, &new.stream.id).await?;
    }
    let urls = [&plain, &captioned].map(|new| format!("http://{edge}/rtc/v1/whep/{}", new.stream.id));
    tokio::select! {
        report = compare(process, &urls) => report,
        error = post(format!("http://{edge}/rtc/v1/cues/{}", captioned.stream.id), &captioned.stream_key) => Err(error.into()),
    }
}

async fn post(url: String, key: &str) -> reqwest::Error {
    let http = reqwest::Client::new();
    let mut ticks = interval(CUE_INTERVAL);
    loop {
        ticks.tick().await;
        let request =
            http.post(&url).bearer_auth(key).json(&json!({ "kind": "caption", "data": CAPTION, "language": "en" }));
        if let Err(error) = request.send().await.and_then(reqwest::Response::error_for_status) {
            return error;
        }
    }
}

/// `urls` are those of the stream without cues, and of the one with them.
async fn compare(edge: u32, urls: &[String; 2]) -> anyhow::Result<Report> {
    let cores = async || {
        sleep(KEYFRAME_INTERVAL).await;
        let before = thread_times(edge)?;
        sleep(SAMPLE_DURATION).await;
        anyhow::Ok(thread_times(edge)?.since(&before).div_duration_f64(SAMPLE_DURATION))
    };
    let _first_viewers = crowd(urls, urls.len()).await?;
    let mut costs = [Vec::new(), Vec::new()];
    for _ in 0..TURNS {
        for (url, costs) in urls.chunks(1).zip(&mut costs) {
            let base = cores().await?;
            let viewers = crowd(url, VIEWERS).await?;
            costs.push((cores().await? - base) * 1e6 / VIEWERS as f64);
            leave(viewers).await?;
        }
    }
    let [without, with] = costs;
    let mut report = Report::new("cues");
    let ratios: Vec<_> = with.iter().zip(&without).map(|(with, without)| with / without).collect();
    report.add("CPU per viewer without cues", median(&without), "µs/s");
    report.add("CPU per viewer with 5 cues a second", median(&with), "µs/s");
    report.add_wanted("with cues, relative to without", median(&ratios), "×", RATIO_MAX);
    Ok(report)
}
