//! A recording has every frame between its start and its stop, once.

use super::{Folder, ID, decoded::Decoded};
use crate::helpers::{
    World,
    live::{clip, split},
    until,
};
use proto::internal::{EndedPublish, RecordingTask};

#[actix_web::test]
async fn a_failover_repeats_no_frame_and_is_no_discontinuity() {
    let folder = Folder::new();
    let tags = clip(8, "");
    let (world, nodes) = World::with_store(&folder, &[]).await;
    world.record_from(&nodes[0], split(&tags, 5_000).0).await;
    nodes[1].feed(&[&tags[..2], split(&tags, 4_000).1].concat());
    world.truth.live_on(&world.nodes[1], "cam", 2);
    let list = world.has_recorded(0, 8.0).await;
    assert!(!list.text.contains("DISCONTINUITY"), "{}", list.text);
    assert_eq!(world.finish().await.gaps, 0);
    assert_eq!(world.download(ID, "").await.video(), Decoded::from_tags(&tags).video());
}

#[actix_web::test]
async fn another_edge_continues_without_a_gap_or_a_repeat() {
    let folder = Folder::new();
    let tags = clip(8, "-g 70");
    let (mut world, nodes) = World::with_store(&folder, &[]).await;
    let (first, rest) = split(&tags, 4_000);
    world.record_from(&nodes[0], first).await;
    let other = world.add_edge().await;
    world.truth.recorder_gone();
    until("the first edge has stopped", || async {
        world.truth.recordings(|all| all.batches.values().any(|batch| batch.closed))
    })
    .await;
    nodes[0].feed(rest);
    world.has_recorded(other, 8.0).await;
    assert_eq!(world.finish().await.gaps, 0);
    assert_eq!(world.download(ID, "").await.video(), Decoded::from_tags(&tags).video());
}

#[actix_web::test]
async fn a_start_that_no_edge_captured_is_a_gap() {
    let folder = Folder::new();
    let (world, nodes) = World::with_store(&folder, &[]).await;
    world.truth.backdate_publishes(60_000);
    world.truth.live_on(world.node(), "cam", 1);
    nodes[0].feed(&clip(2, ""));
    world.truth.record(ID, "cam", RecordingTask::Record);
    world.truth.recordings(|all| all.details().started_ms -= 60_000);
    world.has_recorded(0, 2.0).await;
    assert_eq!(world.finish().await.gaps, 1);
}

#[actix_web::test]
async fn a_recording_that_is_stopped_before_an_edge_has_the_lease_has_media() {
    let folder = Folder::new();
    let (world, _nodes) = World::with_store(&folder, &[]).await;
    let mut publisher = world.publish_rtmp().await;
    publisher.send_tags(&clip(2, "")).await;
    assert_eq!(world.finish().await.gaps, 0);
    assert_eq!(world.download(ID, "").await.video().len(), 20);
}

#[actix_web::test]
async fn a_broadcast_that_ends_before_the_lease_is_recorded_whole_and_without_its_predecessor() {
    let folder = Folder::new();
    let (world, _nodes) = World::with_store(&folder, &[]).await;
    let current = || world.broker(0).cluster.replica.placements(|all| all.get(&"cam".parse().unwrap()).cloned());
    let clips = [clip(4, "-s 32x32"), clip(5, "")];
    let mut last = None;
    for tags in &clips {
        let mut publisher = world.publish_rtmp().await;
        publisher.send_tags(tags).await;
        let playlist = world.viewer(0, "").await;
        last = current();
        drop(publisher);
        world.reload_until(0, &playlist, crate::hls::List::is_ended).await;
    }
    let placement = last.unwrap();
    world.truth.record(ID, "cam", RecordingTask::Finish);
    world.truth.recordings(|all| {
        all.details().started_ms = placement.since_ms;
        all.details().ended = Some(EndedPublish { placement: placement.clone(), ended_ms: kit::clock::unix_ms() });
    });
    assert_eq!(world.finish().await.gaps, 0);
    assert_eq!(world.download(ID, "").await.video(), Decoded::from_tags(&clips[1]).video());
    assert!(world.truth.recordings(|all| all.batches.values().any(|batch| batch.captured_epoch == placement.epoch)));
}
