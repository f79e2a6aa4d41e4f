//! Silent publishers, standby encoders, and who ends a publisher at its node.

use super::helpers::{
    Opened, World,
    live::clip,
    rtmp::Caller,
    sdp::fixture,
    standby::{GOP_FRAMES, backup, standby_is, while_sending},
    until,
};
use proto::{
    internal::{StandbyAnswer, StandbyState},
    keys,
    session::Role,
};
use reqwest::Method;
use std::time::Duration;

#[actix_web::test]
async fn silence_and_its_end_are_reported() {
    let (world, nodes) = World::with_rtmp(1, &[]).await;
    let mut publisher = world.publish_rtmp().await;
    let reports =
        || world.truth.publishers(|all| all.silences.iter().map(|report| report.silent_ms).collect::<Vec<_>>());
    while_sending(&mut publisher, until("media flows", || async { !nodes[0].media().is_empty() })).await;
    until("silence is reported", || async { !reports().is_empty() }).await;
    assert_eq!(reports()[0], Some(1_100));
    while_sending(&mut publisher, until("it has resumed", || async { reports().last() == Some(&None) })).await;
}

#[actix_web::test]
async fn backup_reaches_the_node_only_after_the_takeover_and_from_a_recent_keyframe() {
    let (world, nodes) = World::with_rtmp(1, &[]).await;
    let _primary = world.publish_rtmp().await;
    let replaces = world.lease_ids(0).pop();
    while_sending(&mut backup(&world).await, async {
        standby_is(&world, StandbyState::Ready).await;
        assert!(nodes[0].media().is_empty());
        world.truth.publishers(|all| all.decision = Some(StandbyAnswer::TakeOver { replaces }));
        until("the backup is on air", || async { nodes[0].media().len() > 15 }).await;
    })
    .await;
    let numbers: Vec<_> =
        nodes[0].media().iter().map(|frame| u32::from_be_bytes(frame.payload[5..].try_into().unwrap())).collect();
    assert!(numbers[0] > 0 && numbers[0] % GOP_FRAMES == 0, "{numbers:?}");
    assert!(numbers.windows(2).all(|pair| pair[1] == pair[0] + 1), "{numbers:?}");
}

#[actix_web::test]
async fn a_standby_with_the_same_frames_is_a_twin() {
    let (world, _nodes) = World::with_rtmp(1, &[]).await;
    let tags = clip(40, "-an");
    let mut tags = tags.chunks(1);
    let mut feeds = [world.publish_rtmp().await, backup(&world).await];
    let mut pace = tokio::time::interval(Duration::from_millis(50));
    while !world.truth.publishers(|all| all.is_twin) {
        pace.tick().await;
        let tag = tags.next().expect("it is recognized before the clip ends");
        for feed in &mut feeds {
            feed.send_tags(tag).await;
        }
    }
}

#[actix_web::test]
async fn standby_releases_its_lease_and_can_be_ended_without_affecting_the_primary() {
    let (world, nodes) = World::with_rtmp(1, &[]).await;
    let _primary = world.publish_rtmp().await;
    let primary = world.lease_ids(0);
    let first = backup(&world).await;
    standby_is(&world, StandbyState::Silent).await;
    drop(first);
    standby_is(&world, StandbyState::Closed).await;
    world.truth.publishers(|all| all.decision = Some(StandbyAnswer::End));
    while_sending(&mut backup(&world).await, until("it is disconnected", || async { world.lease_ids(0) == primary }))
        .await;
    assert_eq!(nodes[0].closed(), 0);
    assert_eq!(world.whep("play.sdp").await.status(), 201);
}

#[actix_web::test]
async fn standby_ends_with_its_token_and_the_active_encoder_does_not() {
    let (world, _nodes) = World::with_rtmp(1, &[]).await;
    let token = world.token_with("cam", Role::Publish, |claims| claims.exp = claims.iat + 2);
    let connect = async |query: &str| {
        let name = format!("cam?token={token}{query}");
        Caller::connect(world.rtmp(), Role::Publish, "rtmp://edge.example/live", &name).await.accepted()
    };
    let mut primary = connect("").await;
    let active = world.lease_ids(0);
    let mut standby = connect("&backup=1").await;
    while_sending(&mut primary, while_sending(&mut standby, standby_is(&world, StandbyState::Closed))).await;
    until("only the standby is disconnected", || async { world.lease_ids(0) == active }).await;
}

#[actix_web::test]
async fn whip_standby_opens_and_deletes_nothing_at_the_node() {
    let world = World::start().await;
    world.publish().await;
    let token = world.token("cam", Role::Publish);
    let standby = Opened::of(world.post("/rtc/v1/whip/cam?backup=1", &token, fixture("pub.sdp")).await).await;
    assert_eq!(world.request(Method::DELETE, &standby.url).send().await.unwrap().status(), 200);
    assert_eq!((world.node().posts().len(), world.node().held().len(), world.lease_ids(0).len()), (1, 1, 1));
}

#[actix_web::test]
async fn replacing_publisher_is_proposed_for_the_same_node() {
    // Among three nodes, one stream puts its node at the bound.
    let world = World::with(3, &[]).await;
    world.publish().await;
    world.post("/rtc/v1/whip/cam?takeover=1", &world.token("cam", Role::Publish), fixture("pub.sdp")).await;
    assert_eq!(world.nodes.iter().map(|node| node.posts().len()).max(), Some(2));
}

#[actix_web::test]
async fn delete_leaves_the_node_alone_while_control_api_kicks_the_publisher() {
    let world = World::start().await;
    let publisher = world.publish().await;
    world.truth.publishers(|all| all.kicking = true);
    assert_eq!(world.request(Method::DELETE, &publisher.url).send().await.unwrap().status(), 200);
    assert!(world.lease_ids(0).is_empty());
    assert!(world.node().seen().iter().all(|request| request.method != "DELETE"));
}

#[actix_web::test]
async fn publisher_whose_end_was_missed_is_disconnected_when_events_resume() {
    let (world, _nodes) = World::with_rtmp(1, &[]).await;
    let _publisher = world.publish_rtmp().await;
    let key = keys::session(&world.lease_ids(0)[0]);
    let stored = world.truth.redis(&["GET", &key]);
    let mut session: serde_json::Value = serde_json::from_str(&stored[stored.find('{').unwrap()..]).unwrap();
    session["closed_at"] = "2026-11-24T00:00:01Z".into();
    world.truth.redis(&["SET", &key, &session.to_string()]);
    world.redis.administer("CLIENT KILL TYPE pubsub");
    until("it is disconnected", || async { world.lease_ids(0).is_empty() }).await;
}
