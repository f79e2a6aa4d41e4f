//! A media node fails under an RTMP and a WebRTC stream. Publishers and viewers stay connected.
use crate::{
    rtmp::{play_frames, publish},
    support::{PATIENCE, Up, eventually, keeps_playing},
};
use proto::{NodeId, StreamId, session::Role, stream::Visibility};
use reqwest::Method;
use rustix::process::Signal;
use std::{collections::HashSet, process::Output};

/// Ten seconds of video, which span the failover.
const FRAMES: usize = 250;

#[tokio::test]
async fn sessions_survive_a_killed_node() {
    Box::pin(fail_node(Signal::KILL)).await;
}

#[tokio::test]
async fn sessions_survive_a_frozen_node() {
    Box::pin(fail_node(Signal::STOP)).await;
}

async fn fail_node(signal: Signal) {
    let mut up = Up::start_default(&[]).await;
    let rtmp = up.stream(Visibility::Public).await.id;
    let token = up.token(&rtmp, Role::Publish).await.token;
    let mut encoder = publish(&format!("{}?token={token}", up.rtmp(0, &rtmp)));
    let node = up.live(&rtmp).await.node.unwrap();
    let whip = stream_placed_on(&up, &node).await;
    let publisher = up.publish_whip(0, &whip).await;
    let viewers = [up.play_whep(1, &whip).await, up.play_whep(1, &rtmp).await];
    let players = [up.rtmp(1, &rtmp), format!("{}/live/{rtmp}.flv", up.cluster.origin())]
        .map(|url| tokio::spawn(async move { play_frames(&url, FRAMES).await }));
    eventually("all viewers are connected", async || (up.live(&rtmp).await.viewers == 3).then_some(())).await;
    let before = [(&rtmp, up.live(&rtmp).await), (&whip, up.live(&whip).await)];

    up.cluster.children().signal(node.as_str(), signal).unwrap();

    for (stream, before) in before {
        assert_eq!(before.node.as_ref(), Some(&node));
        let moved = async || up.user.stream(stream).await.ok()?.live.filter(|live| live.node != before.node);
        assert_eq!(eventually("the stream is on the other node", moved).await.session, before.session);
    }
    for viewer in &viewers {
        keeps_playing(viewer).await;
    }
    for player in players {
        assert_continuous(&tokio::time::timeout(PATIENCE, player).await.expect("the player finishes").unwrap());
    }
    assert!(encoder.try_wait().unwrap().is_none(), "the RTMP publisher was disconnected");
    assert!(!publisher.stats().state.ended(), "the WHIP publisher was disconnected");
    up.cluster.children().kill(node.as_str()).await.unwrap();
    up.stop().await;
}

/// Creates streams until the ring places one on `node`.
async fn stream_placed_on(up: &Up, node: &NodeId) -> StreamId {
    eventually("a stream hashes to the node", async || {
        let stream = up.stream(Visibility::Public).await.id;
        let route = up.admin.value(Method::GET, &format!("/v1/streams/{stream}/route?explain=1"), None).await.unwrap();
        (route["choice"] == node.as_str()).then_some(stream)
    })
    .await
}

/// Checks in ffmpeg's framecrc output that the 25 fps video has no timestamp gap and no repeated frame.
///
/// If a keyframe falls into the failover, the edge continues there, 20 ms after the last audio or video frame.
fn assert_continuous(player: &Output) {
    let pts_ms = |line: &str| line.strip_prefix("0,")?.split(',').nth(1)?.trim().parse().ok();
    let output = String::from_utf8_lossy(&player.stdout);
    let timestamps: Vec<i64> = output.lines().filter_map(pts_ms).collect();
    assert_eq!(timestamps.len(), FRAMES, "{}", String::from_utf8_lossy(&player.stderr));
    let checksums: HashSet<_> = output.lines().filter_map(|line| line.strip_prefix("0,")?.rsplit(',').next()).collect();
    assert_eq!(checksums.len(), FRAMES, "distinct frames");
    for [previous, next] in timestamps.array_windows() {
        assert!((20..=60).contains(&(next - previous)), "a frame at {next} ms follows one at {previous} ms");
    }
}
