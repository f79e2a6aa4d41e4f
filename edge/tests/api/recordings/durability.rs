//! Recordings through a failing store, a full disk and restarts.

use super::{Folder, ID, named};
use crate::helpers::{World, bucket::Bucket, until};
use proto::{
    api::StorageProblem,
    fleet::Placement,
    internal::{EndedPublish, RecordingTask},
};
use std::process::Stdio;
use tokio::process::Command;

fn edge_program(world: &World) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_edge-gateway"));
    command.env_clear().envs(world.settings().iter().cloned()).stdout(Stdio::null()).kill_on_drop(true);
    command
}

async fn stop_edge(world: &World) {
    world.stop(0);
    until("the edge has left", || async { world.truth.recordings(|all| all.status.leaving) }).await;
}

/// Broadcasts segments 3 to 11, of which the node keeps three at a time, while the bucket hangs from segment 6 on.
async fn broadcast_while_the_store_hangs(world: &World, bucket: &Bucket) {
    world.truth.record(ID, "cam", RecordingTask::Record);
    let lists_5 = |put: &crate::helpers::wire::Request| String::from_utf8_lossy(&put.body).contains("67108869.ts");
    until("the start is uploaded", || async { bucket.state().objects.values().any(lists_5) }).await;
    bucket.state().hangs = true;
    for first in [6, 9] {
        world.node().segments("cam", first, 3);
        until("the edge has them", || async { world.node().fetched(&format!("cam-{}.ts", first + 2)) == 1 }).await;
    }
    world.truth.ended("cam", 1);
    world.truth.record(ID, "cam", RecordingTask::Finish);
    let backlog = || world.truth.recordings(|all| all.batches.values().map(|batch| batch.backlog).sum::<u64>());
    until("the backlog is reported", || async { backlog() == 6 }).await;
    world.node().segments("cam", 12, 0);
}

async fn spool_is_emptied(folder: &Folder) {
    until("the spool is empty", || async { std::fs::read_dir(folder.0.join("spool")).unwrap().count() == 0 }).await;
}

async fn a_new_edge_completes_it(mut world: World, bucket: &Bucket, folder: &Folder) {
    bucket.state().hangs = false;
    let edge = world.add_edge().await;
    until("it is finished", || async { world.truth.recorded() }).await;
    let finished = world.truth.finished().unwrap();
    assert_eq!((finished.duration_ms, finished.gaps), (18_000, 0));
    assert_eq!(world.holds(edge, 9).await, named("n0", 3..12));
    assert!(world.truth.recordings(|all| all.batches.values().any(|batch| batch.late && batch.closed)));
    spool_is_emptied(folder).await;
}

#[actix_web::test]
async fn a_recording_survives_a_hanging_store_and_a_restart() {
    let (folder, bucket) = (Folder::new(), Bucket::start().await);
    let world = World::with_store(&folder, 1, &bucket.settings()).await;
    broadcast_while_the_store_hangs(&world, &bucket).await;
    stop_edge(&world).await;
    a_new_edge_completes_it(world, &bucket, &folder).await;
}

#[actix_web::test]
async fn a_recording_survives_a_hanging_store_and_a_killed_edge() {
    let (folder, bucket) = (Folder::new(), Bucket::start().await);
    let world = World::with_store(&folder, 1, &bucket.settings()).await;
    stop_edge(&world).await;
    let mut edge = edge_program(&world).spawn().unwrap();
    until("the edge reports", || async { world.truth.recordings(|all| !all.status.leaving) }).await;
    broadcast_while_the_store_hangs(&world, &bucket).await;
    edge.kill().await.unwrap();
    world.truth.recorder_gone();
    a_new_edge_completes_it(world, &bucket, &folder).await;
}

#[actix_web::test]
async fn the_spool_of_a_deleted_recording_is_not_uploaded() {
    let (folder, bucket) = (Folder::new(), Bucket::start().await);
    let mut world = World::with_store(&folder, 1, &bucket.settings()).await;
    broadcast_while_the_store_hangs(&world, &bucket).await;
    stop_edge(&world).await;
    world.truth.recordings(|all| (all.work, all.rows) = Default::default());
    *bucket.state() = Default::default();
    world.add_edge().await;
    spool_is_emptied(&folder).await;
    assert!(!bucket.state().objects.keys().any(|key| key.starts_with("cam/")));
}

#[actix_web::test]
async fn a_bucket_that_refuses_deletes_gets_a_complete_recording_with_content_types() {
    let (folder, bucket) = (Folder::new(), Bucket::start().await);
    bucket.state().refuses_deletes = true;
    let world = World::with_store(&folder, 1, &bucket.settings()).await;
    world.truth.record(ID, "cam", RecordingTask::Record);
    world.holds(0, 3).await;
    world.finished().await;
    assert_eq!(world.metric("keystone_edge_recording_storage_problem{problem=\"delete_denied\"}").await, Some(1));
    for (file, content_type) in [("index.m3u8", "application/vnd.apple.mpegurl"), ("0000000067108867.ts", "video/mp2t")]
    {
        assert_eq!(bucket.state().objects[&format!("cam/{ID}/{file}")].headers["content-type"], content_type);
    }
}

#[actix_web::test]
async fn a_broadcast_that_ends_before_an_edge_has_the_lease_is_recorded_whole() {
    let folder = Folder::new();
    let world = World::with_store(&folder, 1, &[]).await;
    let placement = || world.broker(0).cluster.replica.placements(|all| all.get(&"cam".parse().unwrap()).cloned());
    let ended_ms = kit::clock::unix_ms();
    let ended = EndedPublish { placement: Placement { since_ms: ended_ms - 4_000, ..placement().unwrap() }, ended_ms };
    world.node().segments("cam", 0, 2);
    world.truth.ended("cam", 1);
    until("it has ended", || async { placement().is_none() }).await;
    world.truth.record(ID, "cam", RecordingTask::Finish);
    world.truth.recordings(|all| all.work.as_mut().unwrap().details.as_mut().unwrap().ended = Some(ended));
    assert_eq!(world.holds(0, 2).await, named("n0", 0..2));
    until("it is finished", || async { world.truth.recorded() }).await;
    assert!(world.truth.recordings(|all| all.batches.values().any(|batch| batch.captured_epoch == 1)));
}

#[actix_web::test]
async fn recording_stops_before_the_disk_is_full() {
    let folder = Folder::new();
    let world = World::with_store(&folder, 1, &[("RECORDINGS_MIN_FREE_MB", "4000000000")]).await;
    world.truth.record(ID, "cam", RecordingTask::Record);
    until("it is reported", || async {
        world.truth.recordings(|all| all.batches.values().any(|batch| batch.disk_full))
    })
    .await;
    assert_eq!(world.truth.recordings(|all| all.status.problem), Some(StorageProblem::DiskFull));
    world.finished().await;
    assert_eq!((world.truth.finished().unwrap().bytes, folder.files().len()), (0, 0));
}

#[actix_web::test]
async fn only_edges_that_share_a_store_report_the_same_marker() {
    let marker = async |folder: &Folder| {
        let world = World::with_store(folder, 1, &[]).await;
        let reported = || world.truth.recordings(|all| all.status.marker.clone());
        until("it is reported", || async { reported().is_some() }).await;
        reported()
    };
    let (shared, separate) = (Folder::new(), Folder::new());
    let first = marker(&shared).await;
    assert_eq!(marker(&shared).await, first);
    assert_ne!(marker(&separate).await, first);
}

#[actix_web::test]
async fn an_edge_records_for_an_older_control_api() {
    let folder = Folder::new();
    let world = World::recorded(&folder, 1).await;
    world.truth.recordings(|all| all.older = true);
    assert_eq!(world.holds(0, 3).await, named("n0", 3..6));
    world.finished().await;
    spool_is_emptied(&folder).await;
}

#[actix_web::test]
async fn check_recordings_lists_the_differences_between_store_and_database() {
    let folder = Folder::new();
    let world = World::with_store(&folder, 1, &[]).await;
    let [_, orphan, missing, damaged] = [(); 4].map(|()| folder.store(&world, &[vec![vec![0]; 2]]));
    let check = async || edge_program(&world).arg("check-recordings").output().await.unwrap();
    assert!(check().await.status.success());
    world.truth.recordings(|all| all.rows.remove(&orphan));
    std::fs::remove_dir_all(folder.0.join(format!("cam/{missing}"))).unwrap();
    std::fs::remove_file(folder.0.join(format!("cam/{damaged}/0000000000000001.ts"))).unwrap();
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

#[actix_web::test]
async fn failing_uploads_are_reported_while_the_probe_succeeds() {
    let folder = Folder::new();
    let world = World::with_store(&folder, 1, &[]).await;
    let problem = || world.truth.recordings(|all| all.status.problem);
    std::fs::write(folder.0.join("cam"), "not a folder").unwrap();
    world.truth.record(ID, "cam", RecordingTask::Record);
    until("the store is unavailable", || async { problem() == Some(StorageProblem::StoreUnavailable) }).await;
    std::fs::remove_file(folder.0.join("cam")).unwrap();
    until("the store works", || async { problem().is_none() }).await;
}
