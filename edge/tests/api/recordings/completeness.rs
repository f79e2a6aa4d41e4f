//! What an edge reports about lost media, and that it loses none when it stops.

use super::{Folder, ID, decoded::Decoded};
use crate::helpers::{
    World,
    live::{clip, split},
    refused,
    standby::{backup, standby_is, while_sending},
    until,
};
use media::format::flv::{Content, Tag};
use proto::{
    RecordingId,
    fleet::EdgeInfo,
    internal::{EndedPublish, PublisherCheck, RecordingTask, RecordingWork, StandbyAnswer, StandbyState, WorkDetails},
    keys,
};
use std::{fs, time::Duration};

async fn last_check(world: &World) -> PublisherCheck {
    let closed = || world.truth.recordings(|all| all.checks.values().find(|check| check.closed).cloned());
    until("the last check is reported", || async { closed().is_some() }).await;
    closed().unwrap()
}

async fn check(tags: &[Tag]) -> PublisherCheck {
    let folder = Folder::new();
    let (world, _nodes) = World::with_store(&folder, &[]).await;
    let mut publisher = world.publish_rtmp().await;
    world.truth.record(ID, "cam", RecordingTask::Record);
    publisher.send_tags(tags).await;
    world.has_recorded(0, super::seconds(tags)).await;
    drop(publisher);
    last_check(&world).await
}

/// The edge's entry in Redis, which `GET /v1/edges` lists.
fn registered(world: &World) -> Option<EdgeInfo> {
    world.truth.redis(&["HVALS", keys::EDGES]).lines().find_map(|line| serde_json::from_str(line).ok())
}

#[actix_web::test]
async fn a_whole_broadcast_has_no_holes() {
    let check = check(&clip(6, "")).await;
    assert!(check.holes.is_empty() && check.audio_ms.and(check.video_ms).and(check.segment_ms).is_some(), "{check:?}");
}

/// control-api would count its check, which is never closed, as a gap.
#[actix_web::test]
async fn a_standby_is_not_reported() {
    let folder = Folder::new();
    let (world, _nodes) = World::with_store(&folder, &[]).await;
    let mut on_air = world.publish_rtmp().await;
    let primary = world.lease_ids(0);
    let checked = || world.truth.recordings(|all| Vec::from_iter(all.checks.keys().copied()));
    // Reports and polls are periodic, so each standby meets another phase of them.
    let standbys = async {
        for _ in 0..10 {
            while_sending(&mut backup(&world).await, standby_is(&world, StandbyState::Ready)).await;
            standby_is(&world, StandbyState::Closed).await;
        }
        until("the primary is reported", || async { !checked().is_empty() }).await;
    };
    // The edge would disconnect a silent primary, and the next backup would go on air.
    while_sending(&mut on_air, standbys).await;
    assert_eq!(checked(), primary);
}

#[actix_web::test]
async fn a_twin_whose_claim_has_a_later_epoch_than_its_first_segment_has_no_holes() {
    let folder = Folder::new();
    let tags = clip(40, "-an -g 100");
    let (world, _nodes) = World::with_store(&folder, &[]).await;
    let mut primary = world.publish_rtmp().await;
    let replaces = world.lease_ids(0).pop();
    let mut twin = backup(&world).await;
    let mut tags = tags.iter();
    world.truth.skip_epoch("cam");
    let check = || world.truth.recordings(|all| all.checks.values().find(|it| Some(it.session) != replaces).cloned());
    let mut pace = tokio::time::interval(Duration::from_millis(50));
    while check().is_none() {
        pace.tick().await;
        let tag = std::slice::from_ref(tags.next().expect("the twin takes over"));
        if world.truth.publishers(|all| all.is_twin || all.decision.is_some()) {
            world.truth.publishers(|all| all.decision = Some(StandbyAnswer::TakeOver { replaces }));
        } else {
            primary.send_tags(tag).await;
        }
        twin.send_tags(tag).await;
    }
    for tag in tags.take(150) {
        pace.tick().await;
        twin.send_tags(std::slice::from_ref(tag)).await;
    }
    drop(twin);
    until("the last check is reported", || async { check().unwrap().closed }).await;
    let check = check().unwrap();
    assert!(check.holes.is_empty() && check.video_ms.is_some(), "{check:?}");
}

#[actix_web::test]
async fn video_that_no_segment_has_is_reported() {
    let mut tags = clip(6, "");
    tags.retain(|tag| tag.is_header() || !tag.is_keyframe());
    let check = check(&tags).await;
    assert_eq!(Vec::from_iter(check.holes.iter().map(|hole| hole.video)), [true]);
    assert!(check.audio_ms.is_some() && check.video_ms.is_none(), "{check:?}");
}

#[actix_web::test]
async fn an_edge_that_stops_saves_every_frame_also_before_it_has_the_lease() {
    for has_lease in [true, false] {
        let folder = Folder::new();
        let tags = clip(5, "");
        let (mut world, nodes) = World::with_store(&folder, &[]).await;
        let mut publisher = world.publish_rtmp().await;
        let (first, rest) = split(&tags, 3_000);
        publisher.send_tags(first).await;
        if has_lease {
            world.truth.record(ID, "cam", RecordingTask::Record);
            world.has_recorded(0, 2.0).await;
        }
        let placement = || world.broker(0).cluster.replica.placements(|all| all.get(&"cam".parse().unwrap()).cloned());
        until("the stream is live", || async { placement().is_some() }).await;
        publisher.send_tags(rest).await;
        let forwarded = tags.iter().filter(|tag| tag.packet().unwrap().content != Content::EndOfSequence).count();
        until("the node has every frame", || async { nodes.iter().any(|node| node.media().len() >= forwarded) }).await;
        world.truth.record(ID, "cam", RecordingTask::Record);
        let ended = proto::internal::EndedPublish { placement: placement().unwrap(), ended_ms: kit::clock::unix_ms() };
        world.truth.recordings(|all| all.details().ended = Some(ended));
        world.stop(0);
        assert_eq!(last_check(&world).await.holes, []);
        until("the edge has left", || async { world.truth.recordings(|all| all.status.leaving) }).await;

        let edge = world.add_edge().await;
        assert_eq!(world.finish().await.gaps, 0);
        let saved = Decoded::from_url(world.at(edge, &format!("/live/cam/{ID}.mp4")), &[]).await;
        let source = Decoded::from_tags(&tags);
        assert_eq!((saved.video(), saved.audio()), (source.video(), source.audio()), "lease: {has_lease}");
        saved.assert_in_sync_with(&source);
    }
}

#[actix_web::test]
async fn a_drain_waits_for_the_spool_and_shows_it() {
    let folder = Folder::new();
    let tags = clip(6, "-an");
    let (world, nodes) = World::with_store(&folder, &[("EDGE_DRAIN_DEADLINE_SECONDS", "600")]).await;
    fs::write(folder.0.join("cam"), "no folder").unwrap();
    nodes[0].feed(&tags);
    world.truth.live_on(world.node(), "cam", 1);
    world.truth.record(ID, "cam", RecordingTask::Record);
    let backlog = || world.truth.recordings(|all| all.batches.values().map(|batch| batch.backlog).sum::<u64>());
    until("the backlog is reported", || async { backlog() == 3 }).await;

    world.stop(0);
    let drained_ms = kit::clock::unix_ms();
    until("the edge still reports its spool after an empty one would have stopped", || async {
        let info = registered(&world).expect("the edge has stopped");
        info.seen_at_ms > drained_ms + 2_500 && info.segments_waiting == 3 && info.drain_deadline_ms.is_some()
    })
    .await;
    fs::remove_file(folder.0.join("cam")).unwrap();
    until("the edge has stopped", || async { registered(&world).is_none() }).await;
    assert_eq!(folder.files().iter().filter(|name| name.ends_with(".m4s")).count(), 3);
    assert_eq!(fs::read_dir(folder.0.join("spool")).unwrap().count(), 0);
}

#[actix_web::test]
async fn playlists_have_a_version_and_a_newer_one_is_left_alone() {
    let folder = Folder::new();
    let world = World::recorded(&folder, &[], &[&clip(2, "")]).await;
    let index = folder.recording().join("index.m3u8");
    let part = fs::read_dir(folder.recording().join("parts")).unwrap().next().unwrap().unwrap().path();
    let written = fs::read_to_string(&index).unwrap();
    assert!([&written, &fs::read_to_string(part).unwrap()].iter().all(|text| text.contains("\n#KEYSTONE-VERSION:1\n")));

    let newer = written.replace("KEYSTONE-VERSION:1", "KEYSTONE-VERSION:22");
    fs::write(&index, &newer).unwrap();
    refused(world.get(0, &format!("/live/cam/{ID}.mp4")).await, 503, "dependency-unavailable").await;
    world.truth.record(ID, "cam", RecordingTask::Finish);
    world.truth.recordings(|all| all.details().stopped_ms = Some(0));
    until("completing it fails", || async { world.metric("keystone_edge_recording_failures_total").await > Some(0) })
        .await;
    assert_eq!(fs::read_to_string(&index).unwrap(), newer);

    fs::write(&index, written.replace("#KEYSTONE-VERSION:1\n", "")).unwrap();
    assert_eq!(world.download(ID, "").await.video().len(), 20);
}

#[actix_web::test]
async fn an_edge_takes_hundreds_of_recordings() {
    const COUNT: u16 = 300;
    let folder = Folder::new();
    let (world, _nodes) = World::with_store(&folder, &[]).await;
    let work = |number: u16| RecordingWork {
        id: RecordingId::from_bytes(u128::from(number).to_be_bytes()),
        stream: "cam".parse().unwrap(),
        turn: 1,
        task: RecordingTask::Record,
        details: WorkDetails::default(),
    };
    world.truth.recordings(|all| all.untaken = (1..=COUNT).map(work).collect());
    until("all run", || async { world.metric("keystone_edge_recordings ").await == Some(COUNT.into()) }).await;
}

/// Sends 48 s, more than a window keeps, before the recording starts. Returns how many frames it has.
async fn frames_of_a_late_recording(is_start_allowed: bool) -> usize {
    let folder = Folder::new();
    let tags = clip(48, "-an -g 20");
    let (world, _nodes) = World::with_store(&folder, &[]).await;
    world.truth.recordings(|all| all.awaits_starts = true);
    let mut publisher = world.publish_rtmp().await;
    let placement =
        world.broker(0).cluster.replica.placements(|all| all.get(&"cam".parse().unwrap()).cloned()).unwrap();
    let started_ms = kit::clock::unix_ms();
    let checked = || world.truth.recordings(|all| all.checks.values().next().and_then(|check| check.segment_ms));
    let (first, rest) = split(&tags, 24_000);
    let mut send = async |part| {
        let before = checked();
        publisher.send_tags(part).await;
        until("it is packaged", || async { checked() > before }).await;
    };
    send(first).await;
    let after_the_start_ms = kit::clock::unix_ms();
    send(rest).await;
    drop(publisher);
    last_check(&world).await;
    let is_offered = || world.truth.recordings(|all| all.status.held.iter().any(|start| start.is_only_copy));
    assert!(is_offered() && folder.files().is_empty());

    world.truth.record(ID, "cam", RecordingTask::Finish);
    world.truth.recordings(|all| {
        all.awaits_starts = false;
        all.details().started_ms = started_ms;
        all.details().ended = Some(EndedPublish { placement, ended_ms: kit::clock::unix_ms() });
        all.details().bounds.not_before_ms = if is_start_allowed { 0 } else { after_the_start_ms };
    });
    until("it is finished and released", || async { world.truth.recorded() && !is_offered() }).await;
    usize::try_from(world.truth.finished().unwrap().duration_ms / 100).unwrap()
}

#[actix_web::test]
async fn a_recording_that_starts_late_has_the_start_of_its_publisher_if_its_bounds_allow_that() {
    let (allowed, forbidden) = tokio::join!(frames_of_a_late_recording(true), frames_of_a_late_recording(false));
    assert_eq!(allowed, 480);
    assert!(forbidden < 400, "{forbidden} frames are more than the window has");
}
