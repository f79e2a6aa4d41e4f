//! A media node fails under RTMP, SRT and WebRTC streams. Publishers and viewers stay connected.
use crate::{
    rtmp::{play_frames, publish},
    srt,
    support::{PATIENCE, Scratch, Up, eventually, has_srs, keeps_playing},
};
use proto::{NodeId, StreamId, session::Role, stream::Visibility};
use reqwest::Method;
use rustix::process::Signal;
use std::{collections::HashSet, os::unix::fs::symlink, process::Output};
use supervisor::{config::Media, plan::Options, ports::Shape, tools::MediaChoice};
use trials::trial::Place;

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

#[tokio::test]
async fn srt_sessions_survive_both_nodes_and_the_stream_is_named() {
    let mut up = Up::start_default(&[]).await;
    let webhook = serde_json::json!({ "url": "https://webhooks.invalid/", "events": ["stream.crash_suspected"] });
    let webhook = up.admin.value(Method::POST, "/v1/webhooks", Some(&webhook)).await.unwrap();
    let stream = up.stream(Visibility::Public).await.id;
    let token = up.token(&stream, Role::Publish).await.token;
    let mut encoder =
        srt::publish(&srt::url(srt::edge(&up, 0), "", &format!("#!::r=live/{stream},m=publish,token={token}")));
    let first = up.live(&stream).await;
    let players = [up.rtmp(1, &stream), srt::url(srt::edge(&up, 1), "", stream.as_str())]
        .map(|url| tokio::spawn(async move { play_frames(&url, FRAMES).await }));
    eventually("both viewers are connected", async || (up.live(&stream).await.viewers == 2).then_some(())).await;

    let mut failed = Vec::new();
    for _ in 0..2 {
        let node = up.live(&stream).await.node.unwrap();
        up.cluster.children().kill(node.as_str()).await.unwrap();
        let moved = async || up.user.stream(&stream).await.ok()?.live.filter(|live| live.node.as_ref() != Some(&node));
        assert_eq!(eventually("the stream is on the other node", moved).await.session, first.session);
        up.cluster.children().start_again(node.as_str()).await.unwrap();
        let is_back = async || {
            let state = up.admin.value(Method::GET, &format!("/v1/nodes/{node}"), None).await.ok()?["state"].take();
            let readiness = format!("http://127.0.0.1:{}/readyz", up.cluster.plan().ports.edge_http(0));
            let at_edge = reqwest::get(readiness).await.ok()?.text().await.ok()?;
            (state == "up" && at_edge.contains("2 of 2 answer")).then_some(())
        };
        eventually("the node is back", is_back).await;
        failed.push(node);
    }

    for player in players {
        assert_continuous(&tokio::time::timeout(PATIENCE, player).await.expect("the player finishes").unwrap());
    }
    assert!(encoder.try_wait().unwrap().is_none(), "the SRT publisher was disconnected");
    let path = format!("/v1/webhooks/{}/deliveries", webhook["webhook"]["id"].as_str().unwrap());
    let delivery = async || up.admin.value(Method::GET, &path, None).await.unwrap()["items"].get(0).cloned();
    let event = eventually("the stream is named", delivery).await["data"].clone();
    assert_eq!((&event["stream"], &event["nodes"]), (&serde_json::json!(stream), &serde_json::json!(failed)));
    up.stop().await;
}

#[tokio::test]
async fn sessions_survive_a_node_that_restarts_twice_in_a_row() {
    let media = if has_srs() { Media::Srs } else { Media::Builtin };
    let shape = Shape { controls: 2, edges: 1, nodes: 1 };
    let mut up = Up::start_with(media, |options| Options { shape, ..options }).await;
    let stream = up.stream(Visibility::Public).await.id;
    let url = up.rtmp(0, &stream);
    let mut encoder = publish(&format!("{url}?token={}", up.token(&stream, Role::Publish).await.token));
    let first = up.live(&stream).await;
    let player = tokio::spawn(async move { play_frames(&url, FRAMES).await });
    eventually("the viewer is connected", async || (up.live(&stream).await.viewers == 1).then_some(())).await;

    for _ in 0..2 {
        let epoch = up.live(&stream).await.epoch;
        up.cluster.children().kill("node-0").await.unwrap();
        up.cluster.children().start_again("node-0").await.unwrap();
        let back = async || up.user.stream(&stream).await.ok()?.live.filter(|live| live.epoch > epoch);
        eventually("the stream is back on the node", back).await;
    }

    let output = tokio::time::timeout(PATIENCE, player).await.expect("the player finishes").unwrap();
    assert!(output.status.success() && encoder.try_wait().unwrap().is_none(), "a client was disconnected");
    assert_eq!(up.live(&stream).await.session, first.session);
    up.stop().await;
}

#[tokio::test]
async fn a_restarted_cluster_takes_a_publisher_as_soon_as_it_is_ready() {
    let media = if has_srs() { Media::Srs } else { Media::Builtin };
    let shape = Shape { controls: 1, edges: 1, nodes: 1 };
    let instance = async |up: &Up| up.admin.nodes().await.unwrap().items.remove(0).info.unwrap().service;
    let up = Up::start_with(media, |options| Options { shape, ..options }).await;
    let stream = up.stream(Visibility::Public).await.id;
    let previous = instance(&up).await;

    let up = up.restart().await;
    assert_ne!(instance(&up).await, previous);
    let _publisher = up.publish_whip(0, &stream).await;
    keeps_playing(&up.play_whep(0, &stream).await).await;
    up.stop().await;
}

/// `srs5` on the PATH is an SRS 5.
#[tokio::test]
async fn a_cluster_drains_from_real_srs_5_to_the_installed_srs_without_losing_a_frame() {
    let dir = Scratch::new("cluster");
    let mut place = Place::new(&dir, &[]).unwrap();
    let installed = supervisor::tools::media(&place.config, Media::Srs);
    let Ok(MediaChoice::Srs { program: new, version }) = installed else { panic!("there is no SRS: {installed:?}") };
    let old = place.config.on_path("srs5").expect("srs5 is on the PATH");
    let link = dir.path().join("srs");
    symlink(old, &link).unwrap();
    place.config.srs_bin = Some(link.clone());
    let mut up = Up::launch_at(dir, place, Media::Srs, |options| options).await;
    let rtmp = up.stream(Visibility::Public).await.id;
    let token = up.token(&rtmp, Role::Publish).await.token;
    let mut encoder = publish(&format!("{}?token={token}", up.rtmp(0, &rtmp)));
    let home = up.live(&rtmp).await.node.unwrap();
    let whip = stream_placed_on(&up, &home).await;
    let publisher = up.publish_whip(0, &whip).await;
    let viewers = [up.play_whep(1, &whip).await, up.play_whep(1, &rtmp).await];
    let node_page =
        async |up: &Up, node: &str| up.admin.value(Method::GET, &format!("/v1/nodes/{node}"), None).await.unwrap();
    let warnings = node_page(&up, home.as_str()).await["warnings"].to_string();
    assert!(warnings.contains("end of life"), "{warnings}");

    std::fs::remove_file(&link).unwrap();
    symlink(new, &link).unwrap();
    let other =
        up.cluster.plan().nodes.iter().map(supervisor::node::Node::id).find(|node| node != home.as_str()).unwrap();
    let previous = node_page(&up, &other).await["info"]["service"].take();
    up.cluster.children().start_again(&other).await.unwrap();
    eventually("the other node has been upgraded", async || {
        let page = node_page(&up, &other).await;
        let is_new = page["info"]["service"] != previous && page["info"]["version"] == version;
        (is_new && page["state"] == "up").then_some(())
    })
    .await;
    let players = [up.rtmp(1, &rtmp), format!("{}/live/{rtmp}.flv", up.cluster.origin())]
        .map(|url| tokio::spawn(async move { play_frames(&url, FRAMES).await }));
    eventually("all viewers are connected", async || (up.live(&rtmp).await.viewers == 3).then_some(())).await;

    // The other control-api may still see the restarted node as `joining`, and reject the drain with `last-node`.
    let drain = format!("/v1/nodes/{home}:drain");
    eventually("the upgraded node can take the streams", async || {
        match up.admin.value(Method::POST, &drain, Some(&serde_json::json!({}))).await {
            Err(error) if error.is("last-node") => None,
            response => Some(response.unwrap()),
        }
    })
    .await;

    for stream in [&rtmp, &whip] {
        eventually("the stream has moved", async || up.live(stream).await.node.filter(|node| *node != home)).await;
    }
    assert!(players.iter().all(|player| !player.is_finished()), "the players did not span the drain");
    up.cluster.children().stop_one(home.as_str()).await.unwrap();
    for viewer in &viewers {
        keeps_playing(viewer).await;
        assert_eq!(viewer.stats().frames_bad, 0);
    }
    for player in players {
        assert_continuous(&tokio::time::timeout(PATIENCE, player).await.expect("the player finishes").unwrap());
    }
    assert!(encoder.try_wait().unwrap().is_none(), "the RTMP publisher was disconnected");
    assert!(!publisher.stats().state.ended(), "the WHIP publisher was disconnected");
    up.stop().await;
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
    let output = String::from_utf8_lossy(&player.stdout);
    let ticks_per_ms = if output.contains("#tb 0: 1/90000") { 90 } else { 1 };
    let pts_ms =
        |line: &str| Some(line.strip_prefix("0,")?.split(',').nth(1)?.trim().parse::<i64>().ok()? / ticks_per_ms);
    let timestamps: Vec<i64> = output.lines().filter_map(pts_ms).collect();
    assert_eq!(timestamps.len(), FRAMES, "{}", String::from_utf8_lossy(&player.stderr));
    let checksums: HashSet<_> = output.lines().filter_map(|line| line.strip_prefix("0,")?.rsplit(',').next()).collect();
    assert_eq!(checksums.len(), FRAMES, "distinct frames");
    for [previous, next] in timestamps.array_windows() {
        assert!((20..=60).contains(&(next - previous)), "a frame at {next} ms follows one at {previous} ms");
    }
}
