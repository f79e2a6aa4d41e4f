//! What an installation delays or loses, beside another release: the delay of a restream, and the frames of lossy SRT and RTSP inputs.
//!
//! Lost frames are counted in a recording. A viewer would make the edge read at full pace, and so hide what it loses between batches.

use super::{
    Options,
    keystone::{Created, Keystone, get},
};
use crate::{
    cameras,
    cluster::{root, until},
    ffmpeg::{CLIP_SECONDS, Clip, Fingerprint, RtmpViewer},
    hls,
    mediamtx::MediaMtx,
    report::{Report, median, median_of, median_of_pairs},
    sources::source,
    wire::until_ok,
};
use anyhow::{Context as _, ensure};
use camera::{Camera, Quirk};
use proto::StreamId;
use reqwest::Method;
use serde_json::json;
use std::{collections::HashMap, net::Ipv4Addr, path::Path, time::Duration};
use tokio::{
    time::{Instant, sleep, timeout_at},
    try_join,
};
use trials::{
    link::{Conditions, Link, Relay},
    matrix::Programme,
    trial::Scratch,
};

/// The buffers are those that Debian 12 and Ubuntu 24.04 grant.
const SETTINGS: [(&str, &str); 2] = [("EDGE_SOCKET_BUFFER", "212992"), ("OUTPUT_NETWORKS", "127.0.0.1/32")];
const LOSSY: Conditions = Conditions { loss_percent: 1, ..Conditions::REMOTE };
/// With so small a buffer, x264 stays a tenth below its rate. The noise makes every frame unique.
const X264_RATE: &str = "8900k";
const X264: &str = "-vf noise=alls=30:allf=t -bufsize 1M";
/// Allows for a whole loop of the clip, its start, and open segments that a lost keyframe has made longer.
const RECORDED: Duration = Duration::from_secs(30);
const RESTREAM_SETTLE: Duration = Duration::from_secs(2);
const RESTREAM_MEASURED: Duration = Duration::from_secs(6);
/// Half of those that are sent meanwhile.
const RESTREAM_FRAMES_MIN: usize = 90;

#[derive(Debug)]
struct Delivery {
    restream_delay_ms: f64,
    srt_lost_percent: f64,
    rtsp_lost_percent: f64,
}

pub async fn run(options: Options<'_>) -> anyhow::Result<Report> {
    let clip = Clip::cached("640x360", X264_RATE, X264).await?;
    let mut ours = Vec::new();
    let mut other = Vec::new();
    for seed in 0..options.runs {
        ours.push(Box::pin(measure(options.programs, &clip, seed)).await?);
        if options.beside.is_some() {
            other.push(Box::pin(measure(options.beside, &clip, seed)).await?);
        }
    }
    let mut report = Report::new("Restream delay, and frames lost at 1% loss with default buffers");
    report.add("each lossy input", clip.bytes_per_second()? * 8e-6, "Mbit/s");
    let mut add = |what: &str, unit, figure: fn(&Delivery) -> f64| {
        report.add(format!("Keystone: {what}"), median_of(&ours, figure), unit);
        if !other.is_empty() {
            report.add(format!("the other release: {what}"), median_of(&other, figure), unit);
            let added = median_of_pairs(&ours, &other, |ours, theirs| figure(ours) - figure(theirs));
            report.add_wanted(format!("{what}, Keystone less the other release"), added, unit, 0.0);
        }
    };
    add("restream delay", "ms", |run| run.restream_delay_ms);
    add("frames lost by SRT", "%", |run| run.srt_lost_percent);
    add("frames lost by RTSP over UDP", "%", |run| run.rtsp_lost_percent);
    Ok(report)
}

async fn measure(programs: Option<&Path>, clip: &Clip, seed: u16) -> anyhow::Result<Delivery> {
    Keystone::with(programs, &SETTINGS, async |keystone| {
        let restream_delay_ms = Box::pin(restream_delay_ms(keystone)).await.context("the restream")?;
        let by_srt = async { Box::pin(lost_by_srt(keystone, clip, seed)).await.context("SRT") };
        let by_rtsp = async { Box::pin(lost_by_rtsp(keystone, clip)).await.context("RTSP") };
        let (srt_lost_percent, rtsp_lost_percent) = try_join!(by_srt, by_rtsp)?;
        let delivery = Delivery { restream_delay_ms, srt_lost_percent, rtsp_lost_percent };
        supervisor::say::note(&format!("{delivery:.1?}"));
        Ok(delivery)
    })
    .await
}

/// MediaMTX stands for the other platform. It gets each frame twice: directly, and through Keystone.
async fn restream_delay_ms(keystone: &Keystone) -> anyhow::Result<f64> {
    const DIRECT: usize = 0;
    const RESTREAMED: usize = 1;
    let platform = MediaMtx::start(&root()?).await?;
    let target = platform.ingest_url(RESTREAMED);
    let (url, stream_key) = target.rsplit_once('/').context("the URL names no stream")?;
    let Created { id, key } = keystone.create_stream(json!({})).await?;
    let output = json!({ "name": "Platform", "url": url, "stream_key": stream_key });
    keystone.api.value(Method::POST, &format!("/v1/streams/{id}/outputs"), Some(&output)).await?;
    let programme = Programme::start(&root()?, hls::VIDEO).await?;
    let _encoder = programme.publish(&format!("{}/live/{key}", keystone.address("rtmp")?))?;
    let _direct_encoder = programme.publish(&platform.ingest_url(DIRECT))?;
    for stream in [DIRECT, RESTREAMED] {
        until_ok(platform.hls, &MediaMtx::playlist_path(stream), &platform.log).await?;
    }
    let start = Instant::now();
    let (direct, restreamed) = try_join!(arrivals_ms(platform.ingest_url(DIRECT), start), arrivals_ms(target, start))?;
    let delays: Vec<_> = restreamed.iter().filter_map(|(frame, at)| Some(at - direct.get(frame)?)).collect();
    ensure!(delays.len() >= RESTREAM_FRAMES_MIN, "only {} frames have arrived both ways", delays.len());
    Ok(median(&delays))
}

async fn arrivals_ms(url: String, start: Instant) -> anyhow::Result<HashMap<Fingerprint, f64>> {
    let end = start + RESTREAM_SETTLE + RESTREAM_MEASURED;
    let mut viewer = timeout_at(end, RtmpViewer::open(&url)).await??;
    let mut arrivals = HashMap::new();
    while let Ok(frame) = timeout_at(end, viewer.next_frame()).await {
        let frame = frame?;
        if start.elapsed() > RESTREAM_SETTLE {
            arrivals.insert(frame, 1_000.0 * start.elapsed().as_secs_f64());
        }
    }
    Ok(arrivals)
}

async fn lost_by_srt(keystone: &Keystone, clip: &Clip, seed: u16) -> anyhow::Result<f64> {
    let Created { id, key } = keystone.create_stream(json!({ "record": true })).await?;
    let port = reqwest::Url::parse(keystone.address("srt")?)?.port().context("the SRT address has no port")?;
    let relay = Relay::udp((Ipv4Addr::LOCALHOST, port).into(), Link::new(LOSSY, seed)).await?;
    let _encoder = clip.publish(&format!("srt://{}?streamid={key}", relay.address))?;
    lost_in_recording(keystone, &id, clip).await
}

async fn lost_by_rtsp(keystone: &Keystone, clip: &Clip) -> anyhow::Result<f64> {
    let Created { id, .. } = keystone.create_stream(json!({ "record": true })).await?;
    let packets = camera::Clip::of_file(clip.path(), CLIP_SECONDS).await?;
    let camera = Camera::start((Ipv4Addr::LOCALHOST, 0).into(), packets, &[Quirk::UdpOnly, Quirk::Lossy]).await?;
    source(&keystone.api, "PUT", &id, Some(&json!({ "url": cameras::url(&camera) }))).await?;
    lost_in_recording(keystone, &id, clip).await
}

async fn lost_in_recording(keystone: &Keystone, id: &StreamId, clip: &Clip) -> anyhow::Result<f64> {
    until("the stream is live", async || keystone.is_live(id).await).await?;
    sleep(RECORDED).await;
    let list = get(&keystone.api, &format!("/v1/streams/{id}/recordings")).await?;
    let url = list["items"][0]["mp4"].as_str().with_context(|| format!("nothing was recorded: {list}"))?;
    let url = reqwest::Url::parse(keystone.address("api")?)?.join(url)?;
    let dir = Scratch::new("recording");
    let recorded = Clip::download(url.as_str(), &dir).await?.frames().await?;
    lost_percent(&clip.frames().await?, &recorded).context("the recording is shorter than a loop of the clip")
}

/// The share of the frames that are absent or damaged in the last whole loop of `clip`. `None` if there is no whole loop.
fn lost_percent(clip: &[Fingerprint], recorded: &[Fingerprint]) -> Option<f64> {
    let mut places = recorded.iter().rev().filter_map(|frame| clip.iter().position(|sent| sent == frame));
    let mut later = places.next()?;
    let mut covered = 0;
    let mut intact = 1;
    for place in places {
        covered += (later + clip.len() - place) % clip.len();
        if covered >= clip.len() {
            return Some(100.0 * (clip.len() - intact) as f64 / clip.len() as f64);
        }
        intact += usize::from(place != later);
        later = place;
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn absent_and_damaged_frames_of_one_loop_are_lost() {
        let clip = [1, 2, 3, 4];
        assert_eq!(lost_percent(&clip, &[2, 3, 4, 1, 2]), Some(0.0));
        assert_eq!(lost_percent(&clip, &[2, 3, 3, 1, 2]), Some(25.0));
        assert_eq!(lost_percent(&clip, &[1, 99, 98, 4, 2]), Some(50.0));
        assert_eq!(lost_percent(&clip, &[3, 4, 1]), None);
    }
}
