//! Testing, importing, moving and deleting RTSP cameras.

use crate::{
    operator::keystone,
    recordings::{decode, ffmpeg},
    support::{PATIENCE, Scratch, Up, eventually, within},
};
use camera::{AAC, Camera, Clip, H264, HEVC, Quirk};
use proto::api::{SourceState, SourceStep, SourceTest};
use reqwest::Method;
use serde_json::{Value, json};
use std::sync::Arc;

const SETTINGS: [(&str, &str); 1] = [("SOURCE_NETWORKS", "127.0.0.1/32")];

async fn camera(clip: Arc<Clip>) -> Camera {
    Camera::start(([127, 0, 0, 1], 0).into(), clip, &[Quirk::Digest]).await.unwrap()
}

#[tokio::test]
async fn cameras_are_tested_imported_reported_and_deleted() {
    let up = Up::start_default(&SETTINGS).await;
    let test = async |url: &str| -> SourceTest {
        serde_json::from_value(
            up.admin.value(Method::POST, "/v1/sources:test", Some(&json!({ "url": url }))).await.unwrap(),
        )
        .unwrap()
    };
    let clip = Clip::encode(H264, Some(AAC)).await.unwrap();
    let door = camera(clip.clone()).await;
    let gate = camera(Clip::encode(HEVC, None).await.unwrap()).await;
    for url in [door.url(), gate.url()] {
        let result = test(&url).await;
        assert!(result.jpeg.as_ref().is_some_and(|base64| base64.starts_with("/9j/")), "{result:?}");
    }
    let wrong = format!("rtsp://admin:wrong@{}/gate", gate.address());
    assert_eq!(test(&wrong).await.failure.unwrap().step, SourceStep::Login);
    let outside = Camera::start(([127, 0, 0, 2], 0).into(), clip, &[]).await.unwrap();
    assert!(test(&outside.url()).await.failure.unwrap().detail.contains("SOURCE_NETWORKS"));
    let direct = format!("http://127.0.0.1:{}/internal/v1/sources:test", up.cluster.plan().ports.edge_http(0));
    let response = reqwest::Client::new().post(direct).json(&json!({ "url": door.url(), "logins": [] })).send().await;
    assert_eq!((response.unwrap().status().as_u16(), door.sessions(), outside.requests().len()), (404, 1, 0));

    let folder = Scratch::new("import");
    let import = async |more: &str| {
        let file = folder.path().join("cameras.csv");
        std::fs::write(&file, format!("Name;URL\r\nDoor;{}\r\nGate;{wrong}\r\n{more}", door.url())).unwrap();
        keystone(&up, &["streams", "import", file.to_str().unwrap(), "--json"]).await
    };
    let (code, _, errors) = import("Roof;\r\n;x").await;
    assert!(code != 0 && errors.contains("line 4: url") && errors.contains("line 5: name"), "{errors}");
    let mut row = Value::Null;
    for outcome in ["new", "exists"] {
        row = serde_json::from_str::<Value>(&import("").await.1).unwrap()["rows"][1].take();
        assert_eq!(row["outcome"], outcome);
    }
    let is_named = async || {
        keystone(&up, &["status"]).await.1.lines().any(|line| line.contains("Gate") && line.contains("password"))
    };
    eventually("status names the camera", async || is_named().await.then_some(())).await;
    assert_eq!(keystone(&up, &["streams", "delete", row["stream"].as_str().unwrap()]).await.0, 0);
    assert!(!is_named().await);
    up.stop().await;
}

const GOP: usize = 200;

#[tokio::test]
async fn moving_a_camera_with_a_keyframe_every_20_seconds_neither_loses_nor_repeats_a_frame() {
    assert_continuous(&move_camera().await);
}

#[track_caller]
fn assert_continuous(numbers: &[usize]) {
    let jumps: Vec<_> = numbers.array_windows().filter(|[last, next]| (last + 1) % GOP != *next).collect();
    assert!(numbers.len() > 2 * GOP && jumps.is_empty(), "{} frames with the jumps {jumps:?}", numbers.len());
}

/// Drains a camera's edge, and checks the recording. Returns the numbers of a live viewer's frames.
async fn move_camera() -> Vec<usize> {
    let clip = Clip::encode_for(20, &format!("{H264} -g {GOP}"), Some(AAC)).await.unwrap();
    let mut up = Up::start_default(&SETTINGS).await;
    let (stream, _) = up.recorded_stream().await;
    let camera = camera(clip).await;
    let id = &stream.id;
    up.admin
        .value(Method::PUT, &format!("/v1/streams/{id}/source"), Some(&json!({ "url": camera.url() })))
        .await
        .unwrap();
    let recording =
        within(2 * PATIENCE, "it is recorded", async || up.recording(&stream).await.filter(|it| it.bytes > 0)).await;
    let old = up.source(id).await.edge.unwrap();
    let index = u16::from(up.edges().await.contains(&(old.to_string(), up.cluster.plan().ports.edge_http(1))));
    let mut viewer = ffmpeg(&format!(
        "-i {} -an -fps_mode passthrough -frames:v {} -f framecrc -",
        up.rtmp(1 - index, id),
        2 * GOP + 30
    ));
    let moved = async {
        let has_video =
            async || reqwest::get(format!("{}/live/{id}.jpg", up.cluster.origin())).await.ok()?.error_for_status().ok();
        within(2 * PATIENCE, "the first keyframe is on air", has_video).await;
        up.admin.value(Method::POST, &format!("/v1/edges/{old}:drain"), None).await.unwrap();
    };
    let (output, ()) = tokio::join!(tokio::time::timeout(4 * PATIENCE, viewer.output()), moved);
    let source = up.source(id).await;
    assert!(source.state == SourceState::Live && source.edge != Some(old) && camera.sessions() == 2, "{source:?}");

    // The clip is one GOP, so a frame's place in the first round is its number.
    let text = String::from_utf8(output.unwrap().unwrap().stdout).unwrap();
    let live: Vec<_> = text.lines().filter_map(|line| line.split(',').nth(5)).map(str::to_owned).collect();
    let numbers = |frames: &[String]| -> Vec<_> {
        frames.iter().map(|frame| live.iter().position(|it| it == frame).unwrap()).collect()
    };
    assert_eq!(up.complete(&stream).await.gaps, 0);
    assert_continuous(&numbers(&decode(&recording.mp4).await));
    up.cluster.children().start_again(&format!("edge-{index}")).await.unwrap();
    up.stop().await;
    numbers(&live)
}
