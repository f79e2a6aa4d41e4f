//! A hundred rollovers, and outages of a minute.

use super::ffmpeg;
use crate::{
    operator::keystone,
    support::{Scratch, Up, eventually},
};
use proto::{
    api::{Page, Recording, RecordingState, Stream, Timeline},
    session::Role,
};
use reqwest::Method;
use serde_json::json;
use std::time::Duration;
use time::format_description::well_known::Rfc3339;

/// Each frame shows its number as 16 bars. The encoder uses B-frames.
const ENCODE: &str = "-f lavfi -i color=s=16x2:r=10,geq=lum='255*mod(floor(N/2^X),2)':cb=128:cr=128,scale=128:32:flags=neighbor \
    -f lavfi -i sine=r=8000 -t 400 -c:v libx264 -g 10 -sc_threshold 0 -c:a aac -aac_coder fast";

/// The numbers of all frames, none of which may be damaged.
async fn decode(input: &str) -> Vec<usize> {
    let options = "-vf scale=16:1:flags=area -fps_mode passthrough -enc_time_base -1 -pix_fmt gray -f rawvideo -";
    let output = ffmpeg("-i").arg(input).args(options.split(' ')).output().await.unwrap();
    assert_eq!(String::from_utf8_lossy(&output.stderr), "", "{input}");
    output
        .stdout
        .chunks(16)
        .map(|bars| bars.iter().rfold(0, |number, bar| 2 * number + usize::from(*bar > 127)))
        .collect()
}

/// Oldest first.
async fn recordings(up: &Up, stream: &Stream) -> Option<Vec<Recording>> {
    let page =
        up.user.value(Method::GET, &format!("/v1/streams/{}/recordings?limit=200", stream.id), None).await.ok()?;
    Some(serde_json::from_value::<Page<Recording>>(page).unwrap().items.into_iter().rev().collect())
}

/// Waits for so many rollovers in all, while a viewer reloads the growing playlist at `url`.
async fn follow(up: &Up, stream: &Stream, url: &str, rollovers: usize, playlist: &mut String) {
    let mut count = 0;
    while count <= rollovers {
        let more = async || Some(recordings(up, stream).await?.len()).filter(|now| *now > count);
        count = crate::support::within(Duration::from_secs(40), "the recording rolls over", more).await;
        let reloaded = reqwest::get(url).await.unwrap().text().await.unwrap();
        assert!(reloaded.starts_with(&*playlist) && !reloaded.contains("ENDLIST"), "{playlist}\n{reloaded}");
        *playlist = reloaded;
    }
}

#[tokio::test]
async fn numbered_frames_are_complete_across_100_rollovers() {
    let folder = Scratch::new("rollovers");
    let [source, export] = ["source.flv", "export.mp4"].map(|name| folder.path().join(name).display().to_string());
    assert!(ffmpeg(ENCODE).arg(&source).status().await.unwrap().success());
    let mut up = Up::start_default(&[("RECORDING_ROLLOVER_SECONDS", "1")]).await;
    let (stream, url) = up.recorded_stream().await;
    let _publisher = ffmpeg("-re -i").arg(&source).args(["-c", "copy", "-f", "flv", &url]).spawn().unwrap();
    let first =
        eventually("it is stored", async || up.recording(&stream).await.filter(|first| first.media_from.is_some()))
            .await;
    let [from, to] =
        [0, 3_600].map(|seconds| (first.media_from.unwrap() + Duration::from_secs(seconds)).format(&Rfc3339).unwrap());
    let [staying, leaving] = [0, 1].map(|edge| up.cluster.plan().ports.edge_http(edge));
    let url = format!("http://127.0.0.1:{staying}/live/{}/timeline.m3u8?from={from}", stream.id);
    let mut playlist = String::new();

    follow(&up, &stream, &url, 30, &mut playlist).await;
    assert!(
        crate::support::metric(leaving, "keystone_edge_recordings").await > 0,
        "the edge without the publisher records"
    );
    let edges = up.admin.value(Method::GET, "/v1/edges", None).await.unwrap();
    let edge =
        edges["items"].as_array().unwrap().iter().find(|edge| edge["url"] == format!("http://127.0.0.1:{leaving}"));
    let drain = format!("/v1/edges/{}:drain", edge.unwrap()["id"].as_str().unwrap());
    up.admin.value(Method::POST, &drain, Some(&json!({ "deadline_seconds": 60 }))).await.unwrap();
    follow(&up, &stream, &url, 60, &mut playlist).await;
    for control in ["control-0", "control-1"] {
        up.cluster.children().kill(control).await.unwrap();
    }
    for control in ["control-0", "control-1"] {
        up.cluster.children().start_again(control).await.unwrap();
    }
    follow(&up, &stream, &url, 100, &mut playlist).await;
    assert!(!playlist.contains("DISCONTINUITY"), "{playlist}");

    up.user
        .value(Method::POST, &format!("/v1/streams/{}/recordings/{}:stop", stream.id, first.id), None)
        .await
        .unwrap();
    let is_ready = |all: &Vec<Recording>| all.iter().all(|recording| recording.state == RecordingState::Ready);
    let all = eventually("all are complete", async || recordings(&up, &stream).await.filter(is_ready)).await;
    let mut frames = Vec::new();
    for recording in &all {
        assert_eq!((recording.gaps, recording.problem), (0, None), "{recording:?}");
        frames.extend(decode(&recording.mp4).await);
    }
    assert_eq!(frames, Vec::from_iter(0..frames.len()));
    assert!(frames.len() >= 10 * all.len(), "{}", frames.len());
    assert_eq!(decode(&url).await, frames);
    let (code, _, notes) =
        keystone(&up, &["recordings", "export", stream.id.as_str(), &export, "--from", &from, "--to", &to]).await;
    assert_eq!(code, 0, "{notes}");
    assert_eq!(decode(&export).await, frames);
    let listed = keystone(&up, &["recordings", "timeline", stream.id.as_str(), "--json"]).await.1;
    let Timeline { spans, .. } = serde_json::from_str(&listed).unwrap();
    assert_eq!(
        Vec::from_iter(spans.iter().map(|span| span.recording)),
        Vec::from_iter(all.iter().map(|recording| recording.id))
    );
    up.cluster.children().start_again("edge-1").await.unwrap();
    up.stop().await;
}

/// Two encoders start while `processes` are away. One of them also ends before they are back.
async fn records_from_the_start_without(processes: &[&str]) {
    let folder = Scratch::new("outage");
    let source = folder.path().join("source.flv").display().to_string();
    assert!(ffmpeg(&ENCODE.replace("-t 400", "-t 70")).arg(&source).status().await.unwrap().success());
    let mut up = Up::start_default(&[]).await;
    let mut encoders = Vec::new();
    for seconds in [58, 70] {
        let (stream, _) = up.recorded_stream().await;
        let url = format!("{}?token={}", up.rtmp(0, &stream.id), up.token(&stream.id, Role::Publish).await.token);
        encoders.push((stream, seconds, ffmpeg(&format!("-re -i {source} -t {seconds} -c copy -f flv {url}"))));
    }
    for name in processes {
        up.cluster.children().stop_one(name).await.unwrap();
    }
    let mut running = Vec::from_iter(encoders.iter_mut().map(|(.., encoder)| encoder.spawn().unwrap()));
    assert!(running[0].wait().await.unwrap().success());
    for name in processes {
        up.cluster.children().start_again(name).await.unwrap();
    }
    assert!(running[1].wait().await.unwrap().success());
    for (stream, seconds, _) in encoders {
        let ready = up.complete(&stream).await;
        let frames = decode(&ready.mp4).await;
        // `-t` cuts in the order of decoding, so the last frames may be from after it.
        assert!(frames.starts_with(&Vec::from_iter(0..seconds * 10)), "{seconds} s: {frames:?}");
        assert_eq!(ready.gaps, 0, "{seconds} s");
    }
    up.stop().await;
}

#[tokio::test]
async fn a_broadcast_that_starts_without_postgres_is_recorded_whole() {
    records_from_the_start_without(&["postgres"]).await;
}

#[tokio::test]
async fn a_broadcast_that_starts_without_control_api_is_recorded_whole() {
    records_from_the_start_without(&["control-0", "control-1"]).await;
}
