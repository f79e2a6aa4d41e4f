//! Live HLS across edges: replication and a change of packager.

use super::{
    helpers::{
        World, header,
        live::{clip, decode, split},
        refused, until,
    },
    hls::List,
};
use proto::{RecordingId, internal::RecordingTask, keys, session::Role};

pub(crate) async fn add_peer(world: &mut World) -> usize {
    let edge = world.add_edge().await;
    let id = header(&world.get(edge, "/healthz").await, "x-keystone-edge");
    until("it is registered", || async { world.truth.redis(&["HGET", keys::EDGES, &id]).contains(&id) }).await;
    edge
}

#[actix_web::test]
async fn edges_serve_identical_bytes_and_pull_only_a_publisher_that_no_edge_has() {
    for at_ingest in [true, false] {
        let (mut world, nodes) = World::with_media(1, &[]).await;
        let other = add_peer(&mut world).await;
        let tags = clip(8, "");
        let mut publisher = if at_ingest { Some(world.publish_rtmp().await) } else { None };
        if !at_ingest {
            world.truth.live_on(world.node(), "cam", 1);
        }
        let mut send = async |tags| match &mut publisher {
            Some(publisher) => publisher.send_tags(tags).await,
            None => nodes[0].feed(tags),
        };
        let (first, rest) = split(&tags, 5_000);
        send(first).await;
        assert_eq!(header(&world.get(other, "/live/cam.jpg").await, "content-type"), "image/jpeg");
        let (own, _) = tokio::join!(world.viewer(0, ""), world.viewer(other, ""));
        send(rest).await;
        let list = world.reload_until(other, &own, |list| list.seconds() > 7.5).await;
        // Either edge may be the follower, which gets each part a moment later.
        assert_eq!(world.reload_until(0, &own, |own| own.seconds() >= list.seconds()).await.text, list.text);
        let file = world.concatenate(other, &list).await;
        assert!(file == world.concatenate(0, &list).await);
        assert_eq!((decode(file).0, nodes[0].players()), (80, (!at_ingest).into()));
    }
}

#[actix_web::test]
async fn playlist_continues_when_the_encoder_returns_through_another_edge() {
    for first_edge_stops in [false, true] {
        let (mut world, _nodes) = World::with_media(1, &[]).await;
        world.truth.publishers(|publishers| publishers.reconnect_ms = 600_000);
        let other = add_peer(&mut world).await;
        let tags = clip(4, "");
        let mut publisher = world.publish_rtmp().await;
        publisher.send_tags(&tags).await;
        let own = world.viewer(other, "").await;
        let before = world.reload_until(other, &own, |list| list.seconds() > 3.5).await;
        if first_edge_stops {
            world.stop(0)
        } else {
            drop(publisher)
        }
        until("the stream is offline", || async {
            world.broker(other).cluster.replica.placements(|all| all.is_empty())
        })
        .await;
        let late = add_peer(&mut world).await;
        assert_eq!(List::of(world.get(late, &own).await).await.uris, before.uris);
        assert_eq!(world.get(other, "/live/cam.m3u8").await.status(), 200, "new viewers join during the dropout");

        let mut publisher = world.publish_rtmp_at(late).await;
        publisher.send_tags(&tags).await;
        let after = world.reload_until(other, &own, |list| list.seconds() > 7.5).await;
        assert!(after.uris.starts_with(&before.uris), "{}", after.text);
        assert_eq!(after.first_sequence(), before.first_sequence());
        assert_eq!(after.text.matches("#EXT-X-DISCONTINUITY\n").count(), 1, "{}", after.text);
        assert_eq!(decode(world.concatenate(other, &after).await).0, 80);
    }
}

#[actix_web::test]
async fn burst_from_the_next_node_loses_no_frame() {
    let clips = [clip(2, ""), clip(10, "-vf hflip -af volume=2")];
    let (world, nodes) = World::with_media(2, &[]).await;
    nodes.iter().zip(&clips).for_each(|(node, tags)| node.feed(tags));
    world.truth.live_on(&world.nodes[0], "cam", 1);
    let own = world.viewer(0, "").await;
    world.truth.live_on(&world.nodes[1], "cam", 2);
    let list = world.reload_until(0, &own, |list| list.seconds() > 11.5).await;
    assert_eq!(decode(world.concatenate(0, &list).await).0, 120);
}

#[actix_web::test]
async fn next_broadcast_lists_nothing_of_the_previous_one() {
    let (world, _nodes) = World::with_media(1, &[]).await;
    for seconds in [6_u8, 4] {
        let tags = clip(seconds.into(), "");
        let mut publisher = world.publish_rtmp().await;
        publisher.send_tags(&tags).await;
        let own = world.viewer(0, "").await;
        world.reload_until(0, &own, |list| list.seconds() > f64::from(seconds) - 0.5).await;
        drop(publisher);
        let list = world.reload_until(0, &own, List::is_ended).await;
        assert_eq!(decode(world.concatenate(0, &list).await).0, 10 * usize::from(seconds));
    }
}

pub(crate) const LARGE_FRAMES: &str = "-r 5 -g 10 -vf scale=736:414,noise=alls=100:allf=t -preset ultrafast -qp 1";

#[actix_web::test]
async fn a_packager_that_is_short_of_memory_keeps_less_of_a_stream_that_is_not_recorded() {
    let tags = clip(16, LARGE_FRAMES);
    let folder = std::env::temp_dir().join(format!("edge-unrecorded-{}", kit::random::letters(8)));
    let url = format!("file://{}", folder.display());
    let spool = folder.join("spool").display().to_string();
    let settings = [("EDGE_HLS_CACHE", "32"), ("RECORDINGS_URL", &url), ("RECORDINGS_SPOOL", &spool)];
    let (world, _nodes) = World::with_media(1, &settings).await;
    let mut publisher = world.publish_rtmp().await;
    let (first, rest) = split(&tags, 4_000);
    publisher.send_tags(first).await;
    let own = world.viewer(0, "").await;
    // The last segment is complete only after a pause, in which the loss check reads the window.
    let start = world.reload_until(0, &own, |list| list.seconds() > 3.5).await.next_sequence();
    publisher.send_tags(rest).await;
    // So short a playlist breaks Apple's rule of six segments, which `List` enforces.
    let playlist = async || world.get(0, &own).await.text().await.unwrap();
    let last_segment = format!("-{}.m4s", start + 5);
    until("all is packaged", || async { playlist().await.contains(&last_segment) }).await;
    let text = playlist().await;
    std::fs::remove_dir_all(folder).unwrap();
    assert!((3..=5).contains(&text.matches("#EXTINF").count()), "{text}");
}

#[actix_web::test]
async fn a_packager_that_is_short_of_memory_keeps_enough_for_a_recordings_takeover() {
    let tags = clip(16, LARGE_FRAMES);
    assert!(tags.iter().map(|tag| tag.body.len()).sum::<usize>() > 48 << 20, "8 s must exceed the memory for windows");
    let folder = std::env::temp_dir().join(format!("edge-takeover-{}", kit::random::letters(8)));
    let url = format!("file://{}", folder.display());
    let spool = folder.join("spool").display().to_string();
    let settings = [
        ("EDGE_HLS_CACHE", "32"),
        ("RECORDINGS_URL", &url),
        ("RECORDINGS_SPOOL", &spool),
        ("RECORDINGS_MIN_FREE_MB", "0"),
    ];
    let (mut world, _nodes) = World::with_media(1, &settings).await;
    let id = RecordingId::from_bytes([5; 16]);
    let mut publisher = world.publish_rtmp().await;
    let (first, rest) = split(&tags, 4_000);
    publisher.send_tags(first).await;
    until("the first edge asks for work", || async { world.truth.recordings(|all| all.edge.is_some()) }).await;
    world.truth.recordings(|all| all.gone = all.edge.take());
    // The recording edge has a viewer before it has the recording.
    let recorder = add_peer(&mut world).await;
    let own = world.viewer(recorder, "").await;
    let start = world.reload_until(recorder, &own, |list| list.seconds() > 3.5).await.next_sequence();
    world.truth.record(id, "cam", RecordingTask::Record);
    until("it records", || async { world.get(recorder, &format!("/live/cam/{id}.m3u8")).await.status() == 200 }).await;
    let copies = r#"keystone_edge_hls_fetches_total{file="playlist",outcome="found"}"#;
    until("it has told the packager", || async {
        world.get(recorder, "/metrics").await.text().await.unwrap().contains(&format!("{copies} 2"))
    })
    .await;
    world.stop(recorder);
    until("it has left", || async { world.truth.recordings(|all| all.edge.is_none()) }).await;

    publisher.send_tags(rest).await;
    world.reload_until(0, &own, |list| list.next_sequence() >= start + 6).await;
    world.truth.recordings(|all| all.gone = None);
    let recorded = world.reload_until(0, &format!("/live/cam/{id}.m3u8"), |list| list.seconds() > 15.5).await;
    assert!(!recorded.text.contains("DISCONTINUITY"), "{}", recorded.text);
    world.truth.record(id, "cam", RecordingTask::Finish);
    until("the publisher's edge has finished it", || async { world.truth.recorded() }).await;
    std::fs::remove_dir_all(folder).unwrap();
    let finished = world.truth.finished().unwrap();
    assert!(finished.gaps == 0 && finished.duration_ms > 15_500, "{finished:?}");
}

#[actix_web::test]
async fn replication_needs_a_ticket() {
    let world = World::with_segments(1, &[]).await;
    let own = world.viewer(0, "").await;
    for resource in
        ["hls/cam/status", "hls/cam/events", "subscriptions/cam/keyframe", "renditions/cam", "subscriptions/cam/frames"]
    {
        let path = format!("/internal/v1/{resource}");
        refused(world.get(0, &path).await, 404, "route-not-found").await;
        for credential in [own.split_once("v=").unwrap().1, &world.token("cam", Role::Play)] {
            let response = world.http.get(world.url(&path)).bearer_auth(credential).send().await.unwrap();
            refused(response, 404, "route-not-found").await;
        }
    }
}

#[actix_web::test]
async fn a_viewer_joins_at_a_draining_edge_until_load_balancers_have_noticed() {
    let (mut world, _nodes) = World::with_media(1, &[("EDGE_DRAIN_SECONDS", "600")]).await;
    let other = add_peer(&mut world).await;
    let mut publisher = world.publish_rtmp_at(other).await;
    publisher.send_tags(&clip(8, "")).await;
    world.stop(0);
    until("it is not ready", || async { world.get(0, "/readyz").await.status() == 503 }).await;
    let playlist = world.viewer(0, "").await;
    let list = world.reload_until(other, &playlist, |list| list.seconds() > 7.5).await;
    assert_eq!(decode(world.concatenate(other, &list).await).0, 80);
}
