//! A recording has every frame between its start and its stop, once.

use super::{Folder, ID, clips, named};
use crate::helpers::{World, until};
use proto::internal::RecordingTask;

#[actix_web::test]
async fn a_recording_continues_when_the_encoder_returns_to_either_node() {
    let folder = Folder::new();
    let world = World::recorded(&folder, 2).await;
    world.holds(0, 3).await;
    world.node().segments("cam", 3, 4);
    world.lose_encoder(1).await;
    world.holds(0, 4).await;

    world.nodes[1].segments("cam", 0, 1);
    world.truth.live_on(&world.nodes[1], "cam", 2);
    world.holds(0, 5).await;
    world.lose_encoder(2).await;

    world.node().segments("cam", 5, 3);
    world.truth.live_on(world.node(), "cam", 3);
    assert_eq!(world.holds(0, 6).await, [named("n0", 3..7), named("n1", 0..1), named("n0", 7..8)].concat());
    world.finished().await;
    let finished = world.truth.finished().unwrap();
    assert_eq!((finished.duration_ms, finished.gaps), (12_000, 0));
}

#[actix_web::test]
async fn frames_that_a_failover_repeats_are_recorded_once() {
    if !clips::has_ffmpeg("frames_that_a_failover_repeats_are_recorded_once") {
        return;
    }
    let (folder, gops) = (Folder::new(), clips::encode(4, ""));
    let world = World::with_store(&folder, 2, &[]).await;
    let list = |node: usize, segments: &[Vec<u8>]| {
        let mut playlist = "#EXTM3U\n#EXT-X-MEDIA-SEQUENCE:0\n#EXT-X-TARGETDURATION:2\n".to_owned();
        for (number, segment) in segments.iter().enumerate() {
            world.nodes[node].put(&format!("cam-{number}.ts"), segment.clone());
            playlist += &format!("#EXTINF:2.000,\ncam-{number}.ts\n");
        }
        world.nodes[node].put("cam.m3u8", playlist);
    };
    list(0, &gops[..1]);
    world.truth.record(ID, "cam", RecordingTask::Record);
    world.holds(0, 1).await;

    world.truth.backdate_publishes(0);
    world.truth.live_on(&world.nodes[1], "cam", 2);
    until("the recorder follows", || async { world.nodes[1].fetched("cam.m3u8") > 0 }).await;
    list(0, &[gops[0].clone(), gops[1..3].concat(), gops[3].clone()]);
    list(1, &gops[2..3]);
    world.holds(0, 3).await;
    list(1, &gops[2..]);
    world.finished().await;

    let mp4 = world.get(0, &format!("/live/cam/{ID}.mp4")).await.bytes().await.unwrap();
    assert_eq!((folder.probe(&mp4)[0].frames, world.truth.finished().unwrap().gaps), (80, 0));
}

#[actix_web::test]
async fn a_recording_that_is_stopped_before_an_edge_has_the_lease_has_media() {
    let folder = Folder::new();
    let world = World::with_store(&folder, 1, &[]).await;
    world.truth.recordings(|all| all.edge = Some("another-edge".parse().unwrap()));
    world.truth.record(ID, "cam", RecordingTask::Finish);
    world.truth.recordings(|all| {
        all.work.as_mut().unwrap().details.as_mut().unwrap().stopped_ms = Some(kit::clock::unix_ms());
        all.edge = None;
    });
    until("it is finished", || async { world.truth.recorded() }).await;
    assert!(world.truth.finished().unwrap().duration_ms >= 2_000);
}
