//! Conversion from WebRTC to RTMP.

use crate::{
    play::{enough, probe},
    support::PATIENCE,
};
use devnode::{DevNode, DevNodeConfig};
use tokio::{
    process::{Child, Command},
    time::timeout,
};
use trials::media::{self, PublishOptions};

fn rtmp_url(node: &DevNode) -> String {
    format!("rtmp://{}/live/cam", node.endpoints().rtmp)
}

fn publish(node: &DevNode, source: &str) -> Child {
    let args = format!("-v error -nostdin -re -f lavfi -i {source} -f flv {}", rtmp_url(node));
    Command::new("ffmpeg").args(args.split(' ')).kill_on_drop(true).spawn().unwrap()
}

#[tokio::test]
async fn whip_plays_by_rtmp_with_the_same_tone() {
    let node = devnode::start(DevNodeConfig::local("node-a")).await.unwrap();
    let url = format!("{}/rtc/v1/whip/?app=live&stream=cam", node.api_url());
    let publisher = media::publish(PublishOptions { url, ..Default::default() }).await.unwrap();
    let found = timeout(PATIENCE, probe(&rtmp_url(&node))).await.unwrap();
    enough(&found, "h264", 30);
    enough(&found, "aac", 1);

    let args = format!("-v error -nostdin -i {} -map 0:a -frames:a 141 -ac 1 -f s8 -", rtmp_url(&node));
    let decoded = timeout(PATIENCE, Command::new("ffmpeg").args(args.split(' ')).kill_on_drop(true).output()).await;
    let samples = decoded.unwrap().unwrap().stdout;
    let last_second = samples.last_chunk::<48_000>().expect("three seconds of audio");
    let hz = last_second.windows(2).filter(|pair| pair[0].cast_signed() < 0 && pair[1].cast_signed() >= 0).count();
    assert!(hz.abs_diff(440) < 20, "{hz} Hz");
    publisher.stop().await.unwrap();
}

#[tokio::test]
async fn late_first_viewer_gets_both_tracks_of_a_whip_stream_from_the_start() {
    let node = devnode::start(DevNodeConfig::local("node-a")).await.unwrap();
    let url = format!("{}/rtc/v1/whip/?app=live&stream=cam", node.api_url());
    let publisher = media::publish(PublishOptions { url, ..Default::default() }).await.unwrap();
    publisher.until(PATIENCE, |stats| stats.frames_audio >= 40).await.unwrap();
    let args = format!("-v error -show_entries stream=start_time -of csv=p=0 {}", rtmp_url(&node));
    let probed = timeout(PATIENCE, Command::new("ffprobe").args(args.split(' ')).kill_on_drop(true).output()).await;
    let text = String::from_utf8(probed.unwrap().unwrap().stdout).unwrap();
    let starts: Vec<f64> = text.lines().map(|line| line.parse().unwrap()).collect();
    assert!(starts.len() == 2 && (starts[0] - starts[1]).abs() < 0.5, "{starts:?}");
    publisher.stop().await.unwrap();
}

#[tokio::test]
async fn video_only_rtmp_with_b_frames_plays_by_rtmp() {
    let node = devnode::start(DevNodeConfig::local("node-a")).await.unwrap();
    let _encoder = publish(&node, "testsrc2=size=160x90:rate=30 -c:v libx264 -preset superfast -g 30");
    enough(&timeout(PATIENCE, probe(&rtmp_url(&node))).await.unwrap(), "h264", 30);
}
