//! Pictures of live streams.

use super::helpers::{World, header, live::clip, refused, script::FfmpegScript, until};
use super::hls_cluster::add_peer;
use proto::{session::Role, stream::Visibility};
use std::time::Duration;

async fn live(settings: &[(&str, &str)]) -> World {
    let world = World::with_segments(1, settings).await;
    until("the edge has heard", || async { world.get(0, "/live/cam.m3u8").await.status() == 200 }).await;
    world
}

#[actix_web::test]
async fn a_picture_is_cut_once_for_all_who_ask() {
    let world = live(&[]).await;
    let all = futures_util::future::join_all((0..20).map(|_| world.get(0, "/live/cam.jpg"))).await;
    let mut bodies = Vec::new();
    for answer in all {
        assert_eq!((answer.status().as_u16(), header(&answer, "content-type")), (200, "image/jpeg".into()));
        assert_eq!(header(&answer, "cache-control"), "public, max-age=10");
        bodies.push(answer.bytes().await.unwrap());
    }
    assert!(bodies[0].starts_with(&[0xff, 0xd8, 0xff]) && bodies.iter().all(|body| body == &bodies[0]));
    assert_eq!(world.metric("keystone_edge_thumbnails_total{outcome=\"cut\"}").await, Some(1));
    world.truth.add_stream("cam", Visibility::Private);
    until("it is private", || async { world.get(0, "/live/cam.jpg").await.status() == 401 }).await;
    let token = world.token("cam", Role::Play);
    let own = world.get(0, &format!("/live/cam.jpg?token={token}")).await;
    assert_eq!((own.status().as_u16(), header(&own, "cache-control")), (200, "private, max-age=10".into()));
}

#[actix_web::test]
async fn without_ffmpeg_or_a_picture_there_is_none_and_the_edge_is_ready() {
    let world = live(&[("EDGE_FFMPEG", "/nowhere/ffmpeg")]).await;
    refused(world.get(0, "/live/cam.jpg").await, 404, "thumbnails-off").await;
    assert_eq!(world.get(0, "/readyz").await.status(), 200);
    refused(world.get(0, "/live/nobody.jpg").await, 404, "thumbnail-absent").await;
    let off = live(&[("EDGE_FFMPEG", "off")]).await;
    refused(off.get(0, "/live/cam.jpg").await, 404, "thumbnails-off").await;
    let world = live(&[("EDGE_FFMPEG", "/bin/false")]).await;
    refused(world.get(0, "/live/cam.jpg").await, 404, "thumbnail-absent").await;
}

#[actix_web::test]
async fn a_child_that_does_not_end_is_killed() {
    let script = FfmpegScript::new("echo $$ >pid; exec sleep 600");
    let world = live(&[script.setting(), script.paths(), ("EDGE_TRANSCODE_CORES", "off")]).await;
    let begun = std::time::Instant::now();
    refused(world.get(0, "/live/cam.jpg").await, 404, "thumbnail-absent").await;
    assert!(begun.elapsed() < Duration::from_secs(16));
    let child = script.read("pid");
    let alive = || std::path::Path::new("/proc").join(&child).join("exe").read_link().is_ok();
    until("the child is gone", || async { !alive() }).await;
}

#[actix_web::test]
async fn another_edge_gets_a_picture_without_copying_the_window() {
    let (mut world, _nodes) = World::with_media(1, &[]).await;
    let other = add_peer(&mut world).await;
    let mut publisher = world.publish_rtmp_at(other).await;
    publisher.send_tags(&clip(8, "")).await;
    world.viewer(other, "").await;
    assert_eq!(header(&world.get(0, "/live/cam.jpg").await, "content-type"), "image/jpeg");
    assert_eq!(world.metric("keystone_edge_hls_cache_bytes").await, Some(0));
}
