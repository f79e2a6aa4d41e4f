//! An edge dies under its publisher, who comes back by another one.
use crate::support::{PATIENCE, Up, eventually, metric, small_source};
use proto::{session::Role, stream::Visibility};
use std::time::Duration;
use tokio::time::Instant;
use trials::media::{self, MediaError, PlayOptions, PublishOptions, Stats};

/// From the POST to a new picture at a viewer. The media node needs 6 s to see that the old session is silent: much less is by its name.
const BACK_WITHIN: Duration = Duration::from_secs(3);

#[tokio::test]
async fn a_publisher_whose_edge_died_is_live_at_another_at_once() {
    let mut up = Up::start_default(&[]).await;
    let stream = up.stream(Visibility::Public).await.id;
    let ports = up.cluster.plan().ports;
    let local_ip = Some(up.cluster.plan().options.host);
    let url = |edge, what| format!("http://127.0.0.1:{}/rtc/v1/{what}/{stream}", ports.edge_http(edge));
    let token = async || Some(up.token(&stream, Role::Publish).await.token);
    let first = PublishOptions {
        url: url(0, "whip"),
        token: token().await,
        local_ip,
        source: small_source(),
        ..Default::default()
    };
    let again = PublishOptions { url: url(1, "whip"), token: token().await, ..first.clone() };
    let publisher = media::publish(first).await.unwrap();
    let viewer = eventually("the stream can be watched", async || {
        media::play(PlayOptions { url: url(1, "whep"), local_ip, ..Default::default() }).await.ok()
    })
    .await;
    viewer.until(PATIENCE, |seen: &Stats| seen.frames_video >= 30).await.unwrap();

    up.cluster.children().kill("edge-0").await.unwrap();
    let stranger = media::publish(again.clone()).await;
    assert!(matches!(&stranger, Err(MediaError::Refused { status: 409, .. })), "the old session has it: {stranger:?}");
    let replaces = Some(publisher.session_url().to_owned());
    let began = Instant::now();
    let mut back = media::publish(PublishOptions { replaces, ..again.clone() }).await.unwrap();
    let posted = began.elapsed();
    let before = viewer.stats().frames_video;
    viewer.until(PATIENCE, |seen: &Stats| seen.frames_video > before + 1).await.unwrap();
    println!("answered after {posted:?}, a new picture at the viewer after {:?}", began.elapsed());
    assert!(began.elapsed() < BACK_WITHIN, "{:?}", began.elapsed());

    // The old client still sends checks to where its edge was. The new process has not its keys, and must not take the session.
    up.cluster.children().start_again("edge-0").await.unwrap();
    let unknown = "keystone_edge_webrtc_dropped_total{reason=\"unknown\"}";
    let adopted = "keystone_edge_webrtc_adopted_total";
    eventually("the checks reach the new process", async || {
        (metric(ports.edge_http(0), unknown).await > 3).then_some(())
    })
    .await;
    assert_eq!(metric(ports.edge_http(0), adopted).await, 0);

    // An edge that is stopped tells its clients, and ends their sessions at the media node.
    up.cluster.children().stop_one("edge-1").await.unwrap();
    let began = Instant::now();
    assert!(tokio::time::timeout(PATIENCE, back.ended()).await.is_ok(), "the publisher is told");
    let elsewhere = PublishOptions { url: url(0, "whip"), ..again };
    let _publisher =
        eventually("the stream can be published again", async || media::publish(elsewhere.clone()).await.ok()).await;
    assert!(began.elapsed() < BACK_WITHIN, "{:?}", began.elapsed());
    up.cluster.children().start_again("edge-1").await.unwrap();
    up.stop().await;
}
