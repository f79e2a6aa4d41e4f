//! Recordings: what is saved of a stream, through failures, and who may play it.

mod access;
mod clips;
mod continuity;
mod durability;
mod mp4;

use super::{
    helpers::{World, refused, until},
    hls::List,
};
use kit::testing::skipped;
use proto::{RecordingId, internal::RecordingTask};
use std::{path::PathBuf, time::Duration};

const ID: RecordingId = RecordingId::from_bytes([5; 16]);

/// A folder for recordings that goes with the test.
struct Folder(PathBuf);

impl Folder {
    fn new() -> Self {
        Self(std::env::temp_dir().join(format!("edge-recordings-{}", kit::random::letters(8))))
    }

    fn url(&self) -> String {
        format!("file://{}", self.0.display())
    }

    fn files(&self) -> Vec<String> {
        let listed = std::fs::read_dir(self.0.join("cam").join(ID.to_string()));
        let mut names: Vec<String> =
            listed.into_iter().flatten().map(|file| file.unwrap().file_name().into_string().unwrap()).collect();
        names.sort();
        names
    }
}

impl Drop for Folder {
    fn drop(&mut self) {
        drop(std::fs::remove_dir_all(&self.0));
    }
}

impl World {
    /// Edges with a store and spool in `folder`, and a live stream `cam` with segments 3 to 5.
    async fn with_store(folder: &Folder, nodes: usize, settings: &[(&str, &str)]) -> Self {
        let (url, spool) = (folder.url(), folder.0.join("spool").display().to_string());
        let defaults =
            [("RECORDINGS_URL", url.as_str()), ("RECORDINGS_SPOOL", &spool), ("RECORDINGS_MIN_FREE_MB", "0")];
        let world = Self::with(nodes, &[&defaults, settings].concat()).await;
        world.node().segments("cam", 3, 3);
        world.truth.backdate_publishes(6_000);
        world.truth.live_on(world.node(), "cam", 1);
        let cam = "cam".parse().unwrap();
        until("it is live", || async { world.broker(0).cluster.replica.placements(|all| all.get(&cam).is_some()) })
            .await;
        world
    }

    async fn recorded(folder: &Folder, nodes: usize) -> Self {
        let world = Self::with_store(folder, nodes, &[]).await;
        world.truth.record(ID, "cam", RecordingTask::Record);
        world
    }

    async fn recording(&self, edge: usize) -> Option<List> {
        let answer = self.get(edge, &format!("/live/cam/{ID}.m3u8")).await;
        if answer.status() == 200 { Some(List::of(answer).await) } else { None }
    }

    /// Waits until the recording has so many segments, and gives what they hold.
    async fn holds(&self, edge: usize, count: usize) -> Vec<String> {
        let has = || async { self.recording(edge).await.is_some_and(|list| list.uris.len() == count) };
        until("the recording has all segments", has).await;
        let mut held = Vec::new();
        for uri in self.recording(edge).await.unwrap().uris {
            held.push(self.get(edge, &format!("/live/cam/{uri}")).await.text().await.unwrap());
        }
        held
    }

    async fn finished(&self) {
        self.truth.record(ID, "cam", RecordingTask::Finish);
        until("it is finished", || async { self.truth.recorded() }).await;
    }
}

fn named(node: &str, numbers: std::ops::Range<u64>) -> Vec<String> {
    numbers.map(|number| format!("{node} cam-{number}.ts")).collect()
}

#[actix_web::test]
async fn a_recording_has_every_segment_once_through_a_move_to_its_last() {
    let folder = Folder::new();
    let world = World::recorded(&folder, 2).await;
    assert_eq!(world.holds(0, 3).await, named("n0", 3..6));
    let growing = world.recording(0).await.unwrap();
    assert!(growing.text.contains("TYPE:EVENT") && !growing.text.contains("ENDLIST"), "{}", growing.text);

    // The node writes one more segment when its publish ends, and the stream goes on at another node.
    world.node().segments("cam", 4, 3);
    world.nodes[1].segments("cam", 0, 2);
    world.truth.live_on(&world.nodes[1], "cam", 2);
    let moved = [named("n0", 3..7), named("n1", 0..2)].concat();
    assert_eq!(world.holds(0, 6).await, moved);

    world.nodes[1].segments("cam", 1, 2);
    world.truth.ended("cam", 2);
    let all = [moved, named("n1", 2..3)].concat();
    assert_eq!(world.holds(0, 7).await, all);
    world.finished().await;
    let finished = world.truth.finished().unwrap();
    let bytes: usize = all.iter().map(String::len).sum();
    assert_eq!((finished.duration_ms, finished.bytes, finished.gaps), (14_000, bytes as u64, 0));
    until("it is complete", || async { world.recording(0).await.unwrap().text.ends_with("#EXT-X-ENDLIST\n") }).await;
    assert_eq!(world.holds(0, 7).await, all);
    let complete = world.recording(0).await.unwrap();
    assert_eq!(complete.text.matches("#EXT-X-DISCONTINUITY\n").count(), 1, "the move: {}", complete.text);
    let files = folder.files();
    assert_eq!(files.len(), 8, "a file a segment, and the playlist: {files:?}");
    assert!(world.nodes.iter().all(|node| node.fetched("cam-3.ts") <= 1));

    world.truth.record(ID, "cam", RecordingTask::Delete);
    until("it is deleted", || async { world.truth.recorded() }).await;
    assert_eq!(folder.files(), [""; 0]);
}

#[actix_web::test]
async fn an_unavailable_store_costs_no_segment() {
    let folder = Folder::new();
    let world = World::recorded(&folder, 1).await;
    world.holds(0, 3).await;
    let (here, elsewhere) = (folder.0.join("cam"), folder.0.join("elsewhere"));
    std::fs::rename(&here, &elsewhere).unwrap();
    std::fs::write(&here, "no folder").unwrap();
    for first in [6, 9, 12] {
        world.node().segments("cam", first, 3);
        let taken = || async { world.node().fetched(&format!("cam-{}.ts", first + 2)) == 1 };
        until("the edge has the segments", taken).await;
    }
    until("they wait", || async { world.metric("keystone_edge_recording_segments_waiting").await == Some(9) }).await;
    world.truth.record(ID, "cam", RecordingTask::Finish);
    std::fs::remove_file(&here).unwrap();
    std::fs::rename(&elsewhere, &here).unwrap();
    assert_eq!(world.holds(0, 12).await, named("n0", 3..15));
    until("it is finished", || async { world.truth.recorded() }).await;
    assert_eq!(world.truth.finished().unwrap().gaps, 0);
    assert_eq!(world.metric("keystone_edge_recording_segments_waiting").await, Some(0));
}

#[actix_web::test]
async fn another_edge_goes_on_and_what_nobody_saved_is_a_gap() {
    let folder = Folder::new();
    let mut world = World::recorded(&folder, 1).await;
    assert_eq!(world.holds(0, 3).await.len(), 3);
    world.add_edge().await;
    world.truth.recorder_gone();
    world.node().segments("cam", 5, 3);
    assert_eq!(world.holds(1, 5).await, named("n0", 3..8));
    // Nobody looked in time for numbers 8 and 9.
    world.node().segments("cam", 10, 2);
    assert_eq!(world.holds(0, 7).await, [named("n0", 3..8), named("n0", 10..12)].concat());
    world.finished().await;
    assert_eq!(world.truth.finished().unwrap().gaps, 1);
}

#[actix_web::test]
async fn names_lead_nowhere_else() {
    let folder = Folder::new();
    let world = World::recorded(&folder, 1).await;
    world.holds(0, 3).await;
    std::fs::write(folder.0.join("secret.ts"), "secret").unwrap();
    for (path, code) in [
        (format!("cam/{ID}/..%2f..%2fsecret.ts"), "segment-not-found"),
        (format!("cam/{ID}/67108867.ts"), "segment-not-found"),
        (format!("cam/{ID}/0000000067108999.ts"), "segment-not-found"),
        ("cam/nothing.m3u8".to_owned(), "recording-not-found"),
        (format!("cam/{}.m3u8", RecordingId::from_bytes([6; 16])), "recording-not-found"),
    ] {
        refused(world.get(0, &format!("/live/{path}")).await, 404, code).await;
    }
    refused(world.get(0, &format!("/live/cam/{ID}.jpg?at=soon")).await, 400, "bad-request").await;
}

/// Against a server of S3 that others wrote.
#[actix_web::test]
async fn a_bucket_is_as_good_as_a_folder() {
    const TEST: &str = "a_bucket_is_as_good_as_a_folder";
    let folder = Folder::new();
    std::fs::create_dir_all(folder.0.join("bucket")).unwrap();
    let port = kit::testing::free_port();
    let (address, keys) = (format!("127.0.0.1:{port}"), "keystone-recordings,secret-of-the-bucket");
    let mut command = std::process::Command::new("rclone");
    command.args(["serve", "s3", "--addr", &address, "--auth-key", keys]).arg(&folder.0);
    let Ok(mut server) = command.stderr(std::process::Stdio::null()).spawn() else {
        return skipped(TEST, "there is no rclone");
    };
    let answers = || async { reqwest::get(format!("http://{address}/")).await.is_ok() };
    for _ in 0..50 {
        if answers().await {
            break;
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    if server.try_wait().unwrap().is_some() {
        return skipped(TEST, "rclone is older than 1.65 and does not serve S3");
    }
    let endpoint = format!("http://{address}");
    let settings = [
        ("RECORDINGS_URL", "s3://bucket/streams"),
        ("RECORDINGS_SPOOL", folder.0.join("spool").to_str().unwrap()),
        ("AWS_ENDPOINT_URL", &endpoint),
        ("AWS_ALLOW_HTTP", "true"),
        ("AWS_ACCESS_KEY_ID", "keystone-recordings"),
        ("AWS_SECRET_ACCESS_KEY", "secret-of-the-bucket"),
        ("AWS_REGION", "us-east-1"),
    ]
    .map(|(name, value)| (name, value.to_owned()));
    let settings: Vec<(&str, &str)> = settings.iter().map(|(name, value)| (*name, value.as_str())).collect();
    let world = World::with_segments(1, &settings).await;
    world.truth.record(ID, "cam", RecordingTask::Record);
    assert_eq!(world.holds(0, 3).await, named("n0", 3..6));
    world.finished().await;
    let saved = folder.0.join("bucket/streams/cam").join(ID.to_string());
    let count = std::fs::read_dir(&saved).unwrap().count();
    world.truth.record(ID, "cam", RecordingTask::Delete);
    until("it is deleted", || async { world.truth.recorded() }).await;
    let left = std::fs::read_dir(&saved).map_or(0, Iterator::count);
    server.kill().unwrap();
    server.wait().unwrap();
    assert_eq!((count, left), (4, 0), "three segments and the playlist, then nothing");
}
