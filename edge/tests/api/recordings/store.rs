//! What an edge takes for its store: mounts that come and go, and the settings of a bucket.

use super::{Folder, ID, decoded::Decoded, durability::edge_program};
use crate::helpers::{
    World,
    bucket::Bucket,
    live::{clip, split},
    rtmp::FakeRtmp,
    until,
};
use proto::{
    api::StorageProblem,
    internal::{RecordingTask, STORE_PROBE_PATH, bearer},
};
use std::{fs, path::PathBuf};

/// A store that can be swapped for an empty folder, as an unmount does.
struct Mount {
    point: PathBuf,
    away: PathBuf,
}

impl Mount {
    async fn start(folder: &Folder) -> (Self, World, Vec<FakeRtmp>) {
        let mount = Self { point: folder.0.join("mount"), away: folder.0.join("away") };
        let url = format!("file://{}", mount.point.display());
        let (world, nodes) = World::with_store(folder, &[("RECORDINGS_URL", &url)]).await;
        (mount, world, nodes)
    }

    fn unmount(&self) {
        fs::rename(&self.point, &self.away).unwrap();
        fs::create_dir(&self.point).unwrap();
    }

    fn remount(&self) {
        fs::rename(&self.away, &self.point).expect("nothing was written to the mount point");
    }
}

#[actix_web::test]
async fn segments_wait_in_the_spool_while_the_folder_is_unmounted() {
    let folder = Folder::new();
    let tags = clip(8, "-an");
    let (first, rest) = split(&tags, 2_000);
    let (mount, world, nodes) = Mount::start(&folder).await;
    world.record_from(&nodes[0], first).await;
    mount.unmount();
    nodes[0].feed(rest);
    let is_waiting = || world.truth.recordings(|all| all.batches.values().any(|batch| batch.backlog == 3));
    until("the segments wait", || async { is_waiting() }).await;
    let is_noticed =
        || world.truth.recordings(|all| all.status.marker != all.marker && all.status.store_room_bytes.is_none());
    until("the edge reports another store, without its room", || async { is_noticed() }).await;
    assert!(world.truth.recordings(|all| all.status.awaits_mount));
    mount.remount();
    world.has_recorded(0, 8.0).await;
    assert_eq!(world.finish().await.gaps, 0);
    assert_eq!(world.download(ID, "").await.video(), Decoded::from_tags(&tags).video());
}

#[actix_web::test]
async fn an_unmounted_recording_is_neither_completed_as_empty_nor_reported_as_deleted() {
    let folder = Folder::new();
    let (mount, world, nodes) = Mount::start(&folder).await;
    world.record_from(&nodes[0], &clip(4, "-an")).await;
    world.truth.ended("cam", 1);
    world.finish().await;
    let failures = async || world.metric("keystone_edge_recording_failures_total").await;
    for (task, is_stored) in [(RecordingTask::Finish, true), (RecordingTask::Delete, false)] {
        let before = failures().await;
        mount.unmount();
        world.truth.record(ID, "cam", task);
        world.truth.recordings(|all| all.details().stopped_ms = Some(1));
        until("the edge has tried", || async { failures().await > before || world.truth.recorded() }).await;
        assert!(!world.truth.recorded(), "{task:?}");
        mount.remount();
        until("it is done", || async { world.truth.recorded() }).await;
        assert_eq!(mount.point.join(format!("cam/{ID}/index.m3u8")).exists(), is_stored);
    }
}

#[actix_web::test]
async fn an_empty_folder_gets_a_marker_only_when_it_is_adopted() {
    let folder = Folder::new();
    let (mount, mut world, nodes) = Mount::start(&folder).await;
    until("the store has a marker", || async { world.truth.recordings(|all| all.marker.is_some()) }).await;
    world.stop(0);
    until("the edge has left", || async { world.truth.recordings(|all| all.status.leaving) }).await;
    mount.unmount();
    let edge = world.add_edge().await;
    let other = || world.truth.recordings(|all| all.status.marker.clone().filter(|_| all.status.marker != all.marker));
    until("the edge reports another store", || async { other().is_some() }).await;
    assert_eq!(fs::read_dir(&mount.point).unwrap().count(), 0);

    let adopted = other();
    world.truth.recordings(|all| all.marker = adopted);
    nodes[0].feed(&clip(4, "-an"));
    world.truth.live_on(world.node(), "cam", 1);
    world.truth.record(ID, "cam", RecordingTask::Record);
    world.has_recorded(edge, 4.0).await;
}

#[actix_web::test]
async fn whitespace_around_the_settings_of_a_bucket_does_no_harm() {
    let bucket = Bucket::start().await;
    let padded = bucket.settings().map(|(name, value)| (name, format!("{value} \n")));
    let settings = padded.each_ref().map(|(name, value)| (*name, value.as_str()));
    let folder = Folder::new();
    let world = World::recorded(&folder, &settings, &[&clip(2, "")]).await;
    assert_eq!(world.download(ID, "").await.video().len(), 20);
}

#[actix_web::test]
async fn an_edge_with_a_malformed_endpoint_exits_and_names_the_setting() {
    let folder = Folder::new();
    let bucket = Bucket::start().await;
    let (world, _) = World::with_store(&folder, &bucket.settings()).await;
    let [_, (name, endpoint), ..] = bucket.settings();
    let address = endpoint.trim_start_matches("http://");
    let output = edge_program(&world).env(name, address).output().await.unwrap();
    let text = String::from_utf8(output.stderr).unwrap();
    assert_eq!(output.status.code(), Some(64));
    assert!(text.contains("AWS_ENDPOINT_URL must be") && !text.contains(address), "{text}");
}

/// Asks for a probe, as control-api does.
async fn probe(world: &World) -> Option<StorageProblem> {
    let bearer = bearer(&world.truth.keyring().current, &"edge-1".parse().unwrap(), kit::clock::unix());
    let response = world.http.post(world.url(STORE_PROBE_PATH)).bearer_auth(bearer).send().await.unwrap();
    response.error_for_status().unwrap().json().await.unwrap()
}

#[actix_web::test]
async fn a_requested_probe_reads_what_it_wrote() {
    let folder = Folder::new();
    let bucket = Bucket::start().await;
    let (world, _) = World::with_store(&folder, &bucket.settings()).await;
    assert_eq!(world.http.post(world.url(STORE_PROBE_PATH)).send().await.unwrap().status(), 404);
    for (unreadable, problem) in [(None, None), (Some("probe"), Some(StorageProblem::StoreUnavailable)), (None, None)] {
        bucket.state().unreadable = unreadable;
        assert_eq!(probe(&world).await, problem);
        assert_eq!(Vec::from_iter(bucket.state().objects.keys()), [".keystone/marker"]);
    }
}

#[actix_web::test]
async fn a_refused_read_is_a_problem_until_that_object_can_be_read() {
    let folder = Folder::new();
    let bucket = Bucket::start().await;
    let world = World::recorded(&folder, &bucket.settings(), &[&clip(2, "")]).await;
    let key =
        bucket.state().objects.keys().find(|key| key.starts_with("cam/") && key.ends_with(".m4s")).unwrap().clone();
    bucket.state().unreadable = Some("cam/");
    assert_eq!(world.get(0, &format!("/live/{key}")).await.status(), 503);
    let problem = || world.truth.recordings(|all| all.status.problem);
    until("it is reported", || async { problem() == Some(StorageProblem::StoreUnavailable) }).await;
    assert_eq!(probe(&world).await, Some(StorageProblem::StoreUnavailable));
    bucket.state().unreadable = None;
    assert_eq!(probe(&world).await, None);
}
