//! A recording while its edge and its media node are killed.
use crate::{
    rtmp::{play_frames, publish},
    support::{Up, eventually},
};
use proto::{
    api::{CreateStream, NewStream, Page, Recording, RecordingState},
    stream::Visibility,
};
use reqwest::Method;
use serde_json::Value;
use std::time::{Duration, Instant};

/// The frames in flight when the encoder is killed, and its lag on a busy machine.
const LOST_MAX: Duration = Duration::from_secs(3);
const FRAME_MS: u64 = 40;

/// The checksums of all video frames, none of which may be damaged.
async fn decode(url: &str) -> Vec<String> {
    let output = play_frames(url, 100_000).await;
    assert_eq!(String::from_utf8_lossy(&output.stderr), "");
    let text = String::from_utf8(output.stdout).unwrap();
    text.lines().filter_map(|line| line.split(',').nth(5)).map(str::to_owned).collect()
}

impl Up {
    async fn playlist(&self, recording: &Recording) -> String {
        let answer = reqwest::get(&recording.hls).await.unwrap();
        if answer.status() == 200 { answer.text().await.unwrap() } else { String::new() }
    }

    /// Waits until a recording has so many more segments.
    async fn grows(&self, recording: &Recording, segments: usize) {
        let count = async || self.playlist(recording).await.matches("#EXTINF").count();
        let wanted = count().await + segments;
        eventually("the recording grows", async || (count().await >= wanted).then_some(())).await;
    }
}

#[tokio::test]
async fn a_recording_outlives_its_edge_and_its_media_node() {
    let mut up = Up::start_default(&[]).await;
    let (title, visibility) = ("Recorded".to_owned(), Visibility::Public);
    let body = CreateStream { title, visibility, record: true, ..CreateStream::default() };
    let NewStream { stream, stream_key, .. } = up.user.create_stream(&body).await.unwrap();
    let at = up.cluster.plan().ports.edge_rtmp(0);
    let mut publisher = publish(&format!("rtmp://127.0.0.1:{at}/live/{}?token={stream_key}", stream.id));
    let path = format!("/v1/streams/{}/recordings", stream.id);
    let recordings = async || {
        let all: Value = up.user.value(Method::GET, &path, None).await.ok()?;
        serde_json::from_value::<Page<Recording>>(all).unwrap().items.pop()
    };
    let recording = eventually("it is recorded", recordings).await;
    let began = Instant::now();
    up.grows(&recording, 3).await;

    // The other edge records, as long as it is there.
    up.cluster.children().kill("edge-1").await.unwrap();
    up.grows(&recording, 3).await;
    let node = up.user.stream(&stream.id).await.unwrap().live.unwrap().node.unwrap();
    up.cluster.children().kill(node.as_str()).await.unwrap();
    up.grows(&recording, 3).await;
    assert!(publisher.try_wait().unwrap().is_none(), "the encoder is still connected");
    publisher.kill().await.unwrap();
    let published = began.elapsed();

    let ready = async || {
        let all: Value = up.user.value(Method::GET, &path, None).await.ok()?;
        let last = serde_json::from_value::<Page<Recording>>(all).unwrap().items.pop()?;
        (last.state == RecordingState::Ready).then_some(last)
    };
    let gone = async || up.user.stream(&stream.id).await.ok()?.live.is_none().then_some(());
    eventually("its publisher is gone", gone).await;
    // Without this, the encoder would have a while to come back.
    let stop = format!("{path}/{}:stop", recording.id);
    up.user.value(Method::POST, &stop, None).await.unwrap();
    let ready = eventually("it is complete", ready).await;
    let list = up.playlist(&recording).await;
    println!(
        "published for {published:?}, recorded {} ms in {} segments",
        ready.duration_ms,
        list.matches("#EXTINF").count()
    );
    assert_eq!(ready.gaps, 0, "{list}");
    assert_eq!(list.matches("#EXT-X-DISCONTINUITY\n").count(), 0, "{list}");
    assert!(Duration::from_millis(ready.duration_ms) + LOST_MAX > published, "{published:?}, {} ms", ready.duration_ms);
    let complete = async || up.playlist(&recording).await.ends_with("#EXT-X-ENDLIST\n").then_some(());
    eventually("the playlist is complete", complete).await;
    let frames = decode(&recording.mp4).await;
    assert_eq!(frames, decode(&recording.hls).await);
    assert!((frames.len() as u64 * FRAME_MS).abs_diff(ready.duration_ms) < 500, "{} frames", frames.len());
    up.cluster.children().start_again("edge-1").await.unwrap();
    up.stop().await;
}
