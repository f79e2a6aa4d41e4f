//! Recordings while edges and media nodes stop, and what they report as missing.

mod all_only;

use crate::{
    operator::keystone,
    rtmp::{play_frames, publish},
    support::{Scratch, Up, eventually},
};
use proto::{
    api::{CreateStream, NewStream, Page, Recording, RecordingProblem, RecordingState, Stream},
    stream::Visibility,
};
use reqwest::Method;
use std::time::{Duration, Instant};
use tokio::process::Command;

/// The frames in flight when the encoder is killed, and its lag on a busy machine.
const LOST_MAX: Duration = Duration::from_secs(3);
const FRAME_MS: u64 = 40;

/// The checksums of all video frames, none of which may be damaged.
pub(crate) async fn decode(url: &str) -> Vec<String> {
    let output = play_frames(url, 100_000).await;
    assert_eq!(String::from_utf8_lossy(&output.stderr), "");
    let text = String::from_utf8(output.stdout).unwrap();
    text.lines().filter_map(|line| line.split(',').nth(5)).map(str::to_owned).collect()
}

pub(crate) fn ffmpeg(arguments: &str) -> Command {
    let mut command = Command::new("ffmpeg");
    command.args(["-v", "error", "-nostdin"]).args(arguments.split_whitespace()).kill_on_drop(true);
    command
}

impl Up {
    async fn playlist(&self, recording: &Recording) -> String {
        let answer = reqwest::get(&recording.hls).await.unwrap();
        if answer.status() == 200 { crate::hls::checked(answer.text().await.unwrap()) } else { String::new() }
    }

    /// A stream whose broadcasts are recorded, and its RTMP URL at the first edge.
    pub(crate) async fn recorded_stream(&self) -> (Stream, String) {
        let title = "Recorded".to_owned();
        let visibility = Visibility::Public;
        let body = CreateStream { title, visibility, record: true, ..CreateStream::default() };
        let NewStream { stream, stream_key, .. } = self.user.create_stream(&body).await.unwrap();
        let url = format!("{}?token={stream_key}", self.rtmp(0, &stream.id));
        (stream, url)
    }

    pub(crate) async fn recording(&self, stream: &Stream) -> Option<Recording> {
        let all = self.user.value(Method::GET, &format!("/v1/streams/{}/recordings", stream.id), None).await.ok()?;
        serde_json::from_value::<Page<Recording>>(all).unwrap().items.pop()
    }

    /// Stops the stream's recording, and waits until it is ready.
    pub(crate) async fn complete(&self, stream: &Stream) -> Recording {
        let id = eventually("it is recorded", async || self.recording(stream).await).await.id;
        self.user.value(Method::POST, &format!("/v1/streams/{}/recordings/{id}:stop", stream.id), None).await.unwrap();
        let ready = async || self.recording(stream).await.filter(|found| found.state == RecordingState::Ready);
        eventually("it is complete", ready).await
    }

    /// Waits until a recording has so many more segments.
    pub(crate) async fn grows(&self, recording: &Recording, segments: usize) {
        let count = async || self.playlist(recording).await.matches("#EXTINF").count();
        let wanted = count().await + segments;
        eventually("the recording grows", async || (count().await >= wanted).then_some(())).await;
    }
}

#[tokio::test]
async fn a_recording_outlives_its_edge_and_its_media_node() {
    let folder = Scratch::new("recording");
    let source = folder.path().join("source.flv").display().to_string();
    let encode = "-f lavfi -i testsrc2=s=160x90:r=25 -f lavfi -i sine -t 120 -c:v libx264 -preset ultrafast -g 25 -c:a aac -aac_coder fast";
    assert!(ffmpeg(encode).arg(&source).status().await.unwrap().success());
    let mut up = Up::start_default(&[]).await;
    let (stream, url) = up.recorded_stream().await;
    let mut publisher = ffmpeg("-re -i").arg(&source).args(["-c", "copy", "-f", "flv", &url]).spawn().unwrap();
    let recording = eventually("it is recorded", async || up.recording(&stream).await).await;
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

    let gone = async || up.user.stream(&stream.id).await.ok()?.live.is_none().then_some(());
    eventually("its publisher is gone", gone).await;
    let ready = up.complete(&stream).await;
    let list = up.playlist(&recording).await;
    println!(
        "published for {published:?}, recorded {} ms in {} segments",
        ready.duration_ms,
        list.matches("#EXTINF").count()
    );
    assert_eq!(list.matches("#EXT-X-DISCONTINUITY\n").count(), 0, "{list}");
    assert!(Duration::from_millis(ready.duration_ms) + LOST_MAX > published, "{published:?}, {} ms", ready.duration_ms);
    let complete = async || up.playlist(&recording).await.ends_with("#EXT-X-ENDLIST\n").then_some(());
    eventually("the playlist is complete", complete).await;
    let frames = decode(&recording.mp4).await;
    assert_eq!(frames, decode(&recording.hls).await);
    assert!(decode(&source).await.starts_with(&frames), "the recording has every frame from the first: {list}");
    assert_eq!(ready.gaps, 0, "{list}");
    assert!((frames.len() as u64 * FRAME_MS).abs_diff(ready.duration_ms) < 500, "{} frames", frames.len());
    up.cluster.children().start_again("edge-1").await.unwrap();
    up.stop().await;
}

#[tokio::test]
async fn a_file_that_is_sent_at_once_is_recorded_whole() {
    let folder = Scratch::new("recording");
    let source = folder.path().join("source.flv").display().to_string();
    let encode = "-f lavfi -i testsrc2=s=320x180:r=25 -f lavfi -i sine -t 30 -c:v libx264 -preset ultrafast -g 25 -c:a aac -aac_coder fast";
    assert!(ffmpeg(encode).arg(&source).status().await.unwrap().success());
    let up = Up::start_default(&[]).await;
    let (stream, url) = up.recorded_stream().await;
    assert!(ffmpeg("-i").arg(&source).args(["-c", "copy", "-f", "flv", &url]).status().await.unwrap().success());
    let gone = async || up.user.stream(&stream.id).await.ok()?.live.is_none().then_some(());
    eventually("it is recorded", async || up.recording(&stream).await).await;
    eventually("its publisher is gone", gone).await;
    let ready = up.complete(&stream).await;
    assert_eq!((ready.gaps, ready.problem), (0, None));
    assert_eq!(decode(&ready.mp4).await, decode(&source).await);
    up.stop().await;
}

#[tokio::test]
async fn a_download_right_after_the_stop_has_the_whole_recording() {
    let folder = Scratch::new("recording");
    let file = folder.path().join("show.mp4").display().to_string();
    let up = Up::start_default(&[]).await;
    let (stream, url) = up.recorded_stream().await;
    let _publisher = publish(&url);
    let recording = eventually("it is recorded", async || up.recording(&stream).await).await;
    up.grows(&recording, 1).await;
    let download = ["recordings", "download", stream.id.as_str(), &recording.id.to_string(), &file];
    let (code, _, notes) = keystone(&up, &download).await;
    assert!(code == 0 && notes.contains("not complete yet"), "{notes}");

    assert_eq!(keystone(&up, &["recordings", "stop", stream.id.as_str()]).await.0, 0);
    let (code, _, notes) = keystone(&up, &download).await;
    assert!(code == 1 && notes.contains("already exists"), "{notes}");
    let (code, _, notes) = keystone(&up, &[&download[..], &["--force"]].concat()).await;
    assert!(code == 0 && !notes.contains("not complete yet"), "{notes}");
    assert_eq!(up.recording(&stream).await.unwrap().state, RecordingState::Ready);
    assert_eq!(decode(&file).await, decode(&recording.hls).await);
    up.stop().await;
}

/// Checks that the recording has the last frame that a viewer got before `restart`.
async fn loses_no_frame(restart: impl AsyncFnOnce(Up, &Recording) -> Up) {
    let up = Up::start_default(&[]).await;
    let (stream, url) = up.recorded_stream().await;
    let _publisher = publish(&url);
    let recording = eventually("it is recorded", async || up.recording(&stream).await).await;
    let live = up.rtmp(0, &stream.id);
    let watched = tokio::spawn(async move { play_frames(&live, 100_000).await });
    eventually("the viewer plays", async || (up.live(&stream.id).await.viewers > 0).then_some(())).await;
    up.grows(&recording, 2).await;
    let up = restart(up, &recording).await;
    let watched = String::from_utf8(watched.await.unwrap().stdout).unwrap();
    let last_watched = watched.lines().last().unwrap().split(',').nth(5).unwrap().to_owned();
    let ready = up.complete(&stream).await;
    assert!(decode(&ready.mp4).await.contains(&last_watched), "{ready:?}\n{}", up.playlist(&ready).await);
    assert_eq!((ready.gaps, ready.problem), (0, None));
    up.stop().await;
}

#[tokio::test]
async fn a_rolling_restart_loses_no_frame_that_a_viewer_got() {
    loses_no_frame(async |mut up, recording| {
        up.cluster.children().stop_one("edge-1").await.unwrap();
        up.grows(recording, 4).await;
        up.cluster.children().stop_one("edge-0").await.unwrap();
        for edge in ["edge-0", "edge-1"] {
            up.cluster.children().start_again(edge).await.unwrap();
        }
        up
    })
    .await;
}

#[tokio::test]
async fn stopping_the_whole_cluster_loses_no_frame_that_a_viewer_got() {
    loses_no_frame(async |up, _| up.restart().await).await;
}

#[tokio::test]
async fn a_recording_admits_a_missing_track_but_not_one_that_was_never_sent() {
    let up = Up::start_default(&[("EDGE_TRANSCODE_CORES", "off")]).await;
    let record = async |options: &str| {
        let (stream, url) = up.recorded_stream().await;
        let input = "-re -f lavfi -i testsrc2=s=160x90 -re -f lavfi -i sine -t 6 -c:a aac -aac_coder fast";
        assert!(ffmpeg(&format!("{input} {options} -f flv {url}")).status().await.unwrap().success());
        up.complete(&stream).await
    };
    let (unusable, audio, slow) =
        tokio::join!(record("-c:v flv1"), record("-vn"), record("-c:v libx264 -tune zerolatency -r 1 -an"));
    assert_eq!((unusable.gaps, unusable.problem), (1, Some(RecordingProblem::VideoMissing)));
    for ready in [audio, slow] {
        assert_eq!((ready.gaps, ready.problem), (0, None), "{ready:?}");
    }
    up.stop().await;
}

#[tokio::test]
async fn a_recording_has_what_was_sent_after_the_last_node_died() {
    let mut up = Up::start_default(&[]).await;
    let (stream, url) = up.recorded_stream().await;
    let mut publisher = publish(&url);
    let recording = eventually("it is recorded", async || up.recording(&stream).await).await;
    let began = Instant::now();
    up.grows(&recording, 2).await;
    for node in ["node-0", "node-1"] {
        up.cluster.children().kill(node).await.unwrap();
    }
    let killed = Instant::now();
    eventually("the encoder is disconnected", async || publisher.try_wait().unwrap()).await;
    let published = began.elapsed();
    assert!(killed.elapsed() > LOST_MAX * 3 / 2, "the encoder sent too little without a node");
    let ready = up.complete(&stream).await;
    let frames = decode(&ready.mp4).await.len() as u64;
    assert!(Duration::from_millis(frames * FRAME_MS) + LOST_MAX > published, "{frames} frames in {published:?}");
    assert_eq!(ready.gaps, 0);
    for node in ["node-0", "node-1"] {
        up.cluster.children().start_again(node).await.unwrap();
    }
    up.stop().await;
}

#[tokio::test]
async fn doctor_uses_the_store_and_fails_with_status_while_it_is_unmounted() {
    let up = Up::start_default(&[]).await;
    let says = async |verdict: &str, words: &str| {
        let report: serde_json::Value = serde_json::from_str(&keystone(&up, &["doctor", "--json"]).await.1).unwrap();
        let mut findings = report["checks"].as_array().unwrap().iter().filter(|found| found["check"] == "recordings");
        findings
            .any(|found| found["verdict"] == verdict && found["reason"].as_str().unwrap().contains(words))
            .then_some(())
    };
    eventually("it works", async || says("ok", "written and read on 2 of 2 edges").await).await;
    let store = up.cluster.plan().data.root().join("recordings");
    let away = store.with_extension("away");
    std::fs::rename(&store, &away).unwrap();
    std::fs::create_dir(&store).unwrap();
    eventually("doctor fails", async || says("FAIL", "does not see the cluster's store").await).await;
    assert!(keystone(&up, &["status"]).await.1.starts_with("PROBLEM"));
    std::fs::rename(&away, &store).expect("nothing was written to the mount point");
    eventually("it works again", async || says("ok", "written and read").await).await;
    up.stop().await;
}
