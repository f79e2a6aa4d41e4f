//! Recordings through a failing store, a full disk and restarts.

use super::{Folder, ID, decoded::Decoded};
use crate::helpers::{
    World,
    bucket::Bucket,
    live::{clip, split},
    rtmp::{FakeRtmp, Manner},
    until,
};
use crate::hls_cluster::LARGE_FRAMES;
use proto::{api::StorageProblem, internal::RecordingTask};
use std::{
    fs,
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
    process::Stdio,
};
use tokio::process::Command;

pub(super) fn edge_program(world: &World) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_edge-gateway"));
    command.env_clear().envs(world.settings().iter().cloned()).stdout(Stdio::null()).kill_on_drop(true);
    command
}

async fn stop_edge(world: &World) {
    world.stop(0);
    until("the edge has left", || async { world.truth.recordings(|all| all.status.leaving) }).await;
}

/// Broadcasts four segments, while the bucket hangs after the first.
async fn broadcast_while_the_store_hangs(world: &World, node: &FakeRtmp, bucket: &Bucket) {
    let tags = clip(8, "-an");
    let (first, rest) = split(&tags, 2_000);
    node.feed(first);
    world.truth.live_on(world.node(), "cam", 1);
    world.truth.record(ID, "cam", RecordingTask::Record);
    until("the start is uploaded", || async { bucket.state().objects.keys().any(|key| key.contains("/parts/")) }).await;
    bucket.state().hangs = true;
    node.feed(rest);
    let backlog = || world.truth.recordings(|all| all.batches.values().map(|batch| batch.backlog).sum::<u64>());
    until("the backlog is reported", || async { backlog() == 3 }).await;
    world.truth.ended("cam", 1);
    world.truth.record(ID, "cam", RecordingTask::Finish);
}

async fn spool_is_emptied(folder: &Folder) {
    until("the spool is empty", || async { fs::read_dir(folder.0.join("spool")).unwrap().count() == 0 }).await;
}

async fn a_new_edge_completes_it(mut world: World, bucket: &Bucket, folder: &Folder) {
    bucket.state().hangs = false;
    let edge = world.add_edge().await;
    let is_uploaded = || world.truth.recordings(|all| all.batches.values().any(|batch| batch.late && batch.closed));
    until("the spool is uploaded", || async { is_uploaded() }).await;
    until("it is finished", || async { world.truth.recorded() }).await;
    let finished = world.truth.finished().unwrap();
    assert_eq!((finished.duration_ms, finished.gaps), (8_000, 0));
    let mp4 = Decoded::from_url(world.at(edge, &format!("/live/cam/{ID}.mp4")), &[]).await;
    assert_eq!(mp4.video(), Decoded::from_tags(&clip(8, "-an")).video());
    spool_is_emptied(folder).await;
}

#[actix_web::test]
async fn a_recording_survives_a_hanging_store_and_a_restart() {
    let folder = Folder::new();
    let bucket = Bucket::start().await;
    let (world, nodes) = World::with_store(&folder, &bucket.settings()).await;
    broadcast_while_the_store_hangs(&world, &nodes[0], &bucket).await;
    stop_edge(&world).await;
    a_new_edge_completes_it(world, &bucket, &folder).await;
}

#[actix_web::test]
async fn a_recording_survives_a_hanging_store_and_a_killed_edge() {
    let folder = Folder::new();
    let bucket = Bucket::start().await;
    let (world, nodes) = World::with_store(&folder, &bucket.settings()).await;
    stop_edge(&world).await;
    let mut edge = edge_program(&world).spawn().unwrap();
    until("the edge reports", || async { world.truth.recordings(|all| !all.status.leaving) }).await;
    broadcast_while_the_store_hangs(&world, &nodes[0], &bucket).await;
    edge.kill().await.unwrap();
    world.truth.recorder_gone();
    a_new_edge_completes_it(world, &bucket, &folder).await;
}

#[actix_web::test]
async fn the_spool_of_a_deleted_recording_is_not_uploaded() {
    let folder = Folder::new();
    let bucket = Bucket::start().await;
    let (mut world, nodes) = World::with_store(&folder, &bucket.settings()).await;
    broadcast_while_the_store_hangs(&world, &nodes[0], &bucket).await;
    stop_edge(&world).await;
    world.truth.recordings(|all| {
        all.work = Default::default();
        all.rows = Default::default();
    });
    *bucket.state() = Default::default();
    world.add_edge().await;
    spool_is_emptied(&folder).await;
    assert!(!bucket.state().objects.keys().any(|key| key.starts_with("cam/")));
}

#[actix_web::test]
async fn a_bucket_that_refuses_deletes_gets_a_complete_recording_with_content_types() {
    let folder = Folder::new();
    let bucket = Bucket::start().await;
    bucket.state().refuses_deletes = true;
    let world = World::recorded(&folder, &bucket.settings(), &[&clip(2, "")]).await;
    assert_eq!(world.metric("keystone_edge_recording_storage_problem{problem=\"delete_denied\"}").await, Some(1));
    for (suffix, content_type) in
        [("index.m3u8", "application/vnd.apple.mpegurl"), (".m4s", "video/mp4"), (".mp4", "video/mp4")]
    {
        let state = bucket.state();
        let (_, put) = state.objects.iter().find(|(key, _)| key.ends_with(suffix)).unwrap();
        assert_eq!(put.headers["content-type"], content_type);
    }
}

#[actix_web::test]
async fn recording_stops_before_the_disk_is_full() {
    let folder = Folder::new();
    let (world, nodes) = World::with_store(&folder, &[("RECORDINGS_MIN_FREE_MB", "4000000000")]).await;
    nodes[0].feed(&clip(4, ""));
    world.truth.live_on(world.node(), "cam", 1);
    world.truth.record(ID, "cam", RecordingTask::Record);
    until("it is reported", || async {
        world.truth.recordings(|all| all.batches.values().any(|batch| batch.disk_full))
    })
    .await;
    assert_eq!(world.truth.recordings(|all| all.status.problem), Some(StorageProblem::DiskFull));
    world.finish().await;
    assert_eq!((world.truth.finished().unwrap().bytes, folder.files().len()), (0, 0));
}

#[actix_web::test]
async fn only_edges_that_share_a_store_report_the_same_marker() {
    let marker = async |folder: &Folder| {
        let (world, _) = World::with_store(folder, &[]).await;
        let reported = || world.truth.recordings(|all| all.status.marker.clone());
        until("it is reported", || async { reported().is_some() }).await;
        reported()
    };
    let shared = Folder::new();
    let separate = Folder::new();
    let first = marker(&shared).await;
    assert_eq!(marker(&shared).await, first);
    assert_ne!(marker(&separate).await, first);
}

#[actix_web::test]
async fn check_recordings_lists_the_differences_between_store_and_database() {
    let folder = Folder::new();
    let (world, _) = World::with_store(&folder, &[]).await;
    until("the store has a marker", || async { world.truth.recordings(|all| all.marker.is_some()) }).await;
    let [_, orphan, missing, damaged] = [(); 4].map(|()| folder.store(&world, &[vec![vec![0]; 2]]));
    let check = async || edge_program(&world).arg("check-recordings").output().await.unwrap();
    assert!(check().await.status.success());
    world.truth.recordings(|all| all.rows.remove(&orphan));
    fs::remove_dir_all(folder.0.join(format!("cam/{missing}"))).unwrap();
    fs::remove_file(folder.0.join(format!("cam/{damaged}/0000000000000001.ts"))).unwrap();
    let output = check().await;
    let text = String::from_utf8(output.stdout).unwrap();
    let mut found: Vec<_> = text.lines().map(|line| line.split_once(':').unwrap().0).collect();
    found.sort_unstable();
    assert_eq!(
        found,
        [format!("damaged cam/{damaged}"), format!("missing cam/{missing}"), format!("orphan cam/{orphan}")]
    );
    assert_eq!(output.status.code(), Some(1));
}

/// Records 39 segments, kills the edge, destroys its spool, and has another edge complete the recording. Returns the PUT requests per segment.
async fn puts_with_a_crash(drops_metadata: bool) -> f64 {
    let folder = Folder::new();
    let bucket = Bucket::start().await;
    let tags = clip(40, "-an -bf 0 -g 10");
    bucket.state().drops_metadata = drops_metadata;
    let (mut world, nodes) = World::with_store(&folder, &bucket.settings()).await;
    stop_edge(&world).await;
    let mut doomed = edge_program(&world).spawn().unwrap();
    world.truth.live_on(world.node(), "cam", 1);
    world.truth.record(ID, "cam", RecordingTask::Record);
    let stored = || bucket.state().objects.keys().filter(|key| key.ends_with(".m4s")).count();
    let mut rest = &tags[..];
    // One at a time, as in real time. A segment is complete when the next has begun.
    for count in 1..40 {
        let (now, later) = split(rest, count * 1_000 + 500);
        nodes[0].feed(now);
        rest = later;
        until("the segment is stored", || async { stored() >= count as usize }).await;
    }
    let reader = world.add_edge().await;
    let seconds = world.has_recorded(reader, 39.0).await.seconds();
    let url = world.at(reader, &format!("/live/cam/{ID}.mp4?to=39"));
    let expected = &Decoded::from_tags(&tags).video()[..390];
    assert_eq!(Decoded::from_url(url.clone(), &[]).await.video(), expected, "while it grows, at {seconds} s");

    doomed.kill().await.unwrap();
    fs::remove_dir_all(folder.0.join("spool")).unwrap();
    world.truth.ended("cam", 1);
    world.truth.record(ID, "cam", RecordingTask::Finish);
    world.truth.recordings(|all| all.details().stopped_ms = Some(1));
    world.truth.recorder_gone();
    until("it is finished", || async { world.truth.recorded() }).await;
    assert_eq!(Decoded::from_url(url, &[]).await.video(), expected);
    let puts = bucket.state().puts;
    puts as f64 / stored() as f64
}

#[actix_web::test]
async fn a_segment_costs_about_one_put_and_survives_the_loss_of_its_spool() {
    let puts = puts_with_a_crash(false).await;
    assert!(puts <= 1.2, "{puts}");
}

#[actix_web::test]
async fn a_bucket_without_metadata_loses_no_segment_either() {
    assert!(puts_with_a_crash(true).await > 1.2, "each upload writes a playlist");
}

fn children(directory: &Path) -> Vec<PathBuf> {
    fs::read_dir(directory).unwrap().map(|item| item.unwrap().path()).collect()
}

#[actix_web::test]
async fn a_healthy_folder_needs_no_spool_and_its_playlist_is_not_rewritten() {
    let folder = Folder::new();
    let tags = clip(8, "-an");
    let (first, rest) = split(&tags, 2_000);
    let (world, nodes) = World::with_store(&folder, &[]).await;
    world.record_from(&nodes[0], first).await;
    let part = children(&folder.recording().join("parts")).remove(0);
    let opened = fs::File::open(&part).unwrap();
    // The edge still finds a writable spool, but a batch that had used it could not write there again.
    for batch in children(&folder.0.join("spool")) {
        fs::remove_dir_all(batch).unwrap();
    }
    nodes[0].feed(rest);
    world.has_recorded(0, 8.0).await;
    assert_eq!(opened.metadata().unwrap().ino(), fs::metadata(part).unwrap().ino());
    assert_eq!(world.download(ID, "to=8").await.video(), Decoded::from_tags(&tags).video());
}

#[actix_web::test]
async fn a_recording_survives_a_hanging_folder_and_a_killed_edge() {
    let folder = Folder::new();
    let tags = clip(8, "-an");
    let (first, rest) = split(&tags, 2_000);
    let (mut world, nodes) = World::with_store(&folder, &[]).await;
    stop_edge(&world).await;
    let mut doomed = edge_program(&world).spawn().unwrap();
    nodes[0].feed(first);
    world.truth.live_on(world.node(), "cam", 1);
    world.truth.record(ID, "cam", RecordingTask::Record);
    until("the start is stored", || async { world.truth.recordings(|all| !all.status.spans.is_empty()) }).await;

    // Opening a pipe that has no reader blocks, as on a file server that has gone.
    let part = children(&folder.recording().join("parts")).remove(0);
    let original = folder.0.join("original");
    fs::rename(&part, &original).unwrap();
    assert!(Command::new("mkfifo").arg(&part).status().await.unwrap().success());
    nodes[0].feed(rest);
    let spooled = || {
        let batches = children(&folder.0.join("spool"));
        let files = batches.iter().flat_map(fs::read_dir).flatten().flatten();
        files.filter(|file| file.file_name().to_string_lossy().contains(".m4s")).count()
    };
    let backlog = || world.truth.recordings(|all| all.batches.values().map(|batch| batch.backlog).sum::<u64>());
    until("the rest is spooled and reported", || async { spooled() == 3 && backlog() == 3 }).await;
    doomed.kill().await.unwrap();
    fs::rename(original, part).unwrap();

    world.truth.ended("cam", 1);
    world.truth.recorder_gone();
    let edge = world.add_edge().await;
    assert_eq!(world.finish().await.gaps, 0);
    let saved = Decoded::from_url(world.at(edge, &format!("/live/cam/{ID}.mp4")), &[]).await;
    assert_eq!(saved.video(), Decoded::from_tags(&tags).video());
    spool_is_emptied(&folder).await;
}

#[actix_web::test]
async fn hung_nodes_hold_back_neither_hls_nor_the_recording() {
    let folder = Folder::new();
    let tags = clip(16, LARGE_FRAMES);
    // The rest is more than the sockets to a node can hold.
    let (first, rest) = split(split(&tags, 7_000).0, 3_000);
    let (world, nodes) = World::with_store(&folder, &[]).await;
    let mut publisher = world.publish_rtmp().await;
    world.truth.record(ID, "cam", RecordingTask::Record);
    publisher.send_tags(first).await;
    world.has_recorded(0, 2.0).await;
    let playlist = world.viewer(0, "").await;
    nodes.iter().for_each(|node| node.manner(Manner::Hung));
    publisher.send_tags(rest).await;
    world.reload_until(0, &playlist, |list| list.seconds() > 5.75).await;
    world.has_recorded(0, 6.0).await;
    assert!(nodes.iter().all(|node| node.media().len() < first.len() + rest.len() / 2), "the nodes have hung");
}
