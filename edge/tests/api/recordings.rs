//! Recordings: what is saved of a stream, through failures, and who may play it.

mod access;
mod clips;
mod completeness;
mod continuity;
mod cues;
mod cuts;
mod decoded;
mod durability;
mod legacy;
#[cfg(target_os = "linux")]
mod long;
mod mp4;
mod store;
mod timeline;
mod tracks;

use super::{
    helpers::{
        World,
        live::{clip, split},
        refused,
        rtmp::FakeRtmp,
        until,
    },
    hls::List,
};
use bytes::Bytes;
use decoded::Decoded;
use media::format::flv::Tag;
use proto::{
    RecordingId,
    api::StorageProblem,
    internal::{FinishedRecording, RecordingTask},
};
use std::path::PathBuf;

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

    fn recording(&self) -> PathBuf {
        self.0.join("cam").join(ID.to_string())
    }

    fn files(&self) -> Vec<String> {
        let listed = std::fs::read_dir(self.recording());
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

/// The timestamp of the last tag.
fn seconds(tags: &[Tag]) -> f64 {
    f64::from(tags.iter().map(|tag| tag.timestamp).max().unwrap()) / 1e3
}

impl World {
    /// Two nodes, and an edge with its store and spool in `folder`.
    async fn with_store(folder: &Folder, settings: &[(&str, &str)]) -> (Self, Vec<FakeRtmp>) {
        let url = folder.url();
        let spool = folder.0.join("spool").display().to_string();
        let defaults =
            [("RECORDINGS_URL", url.as_str()), ("RECORDINGS_SPOOL", &spool), ("RECORDINGS_MIN_FREE_MB", "0")];
        Self::with_media(2, &[&defaults, settings].concat()).await
    }

    /// A complete recording of these RTMP publishes.
    async fn recorded(folder: &Folder, settings: &[(&str, &str)], publishes: &[&[Tag]]) -> Self {
        let (world, _nodes) = Self::with_store(folder, settings).await;
        let mut recorded = 0.0;
        let mut last = None;
        for tags in publishes {
            let mut publisher = world.publish_rtmp().await;
            world.truth.record(ID, "cam", RecordingTask::Record);
            publisher.send_tags(tags).await;
            recorded = world.has_recorded(0, recorded + seconds(tags)).await.seconds();
            last = world.broker(0).cluster.replica.placements(|all| all.get(&"cam".parse().unwrap()).cloned());
            drop(publisher);
            until("the stream is offline", || async {
                world.broker(0).cluster.replica.placements(|all| all.is_empty())
            })
            .await;
        }
        // As control-api does. The dates of a publisher that was faster than real time are later than its end.
        let ended = last.map(|placement| proto::internal::EndedPublish { placement, ended_ms: kit::clock::unix_ms() });
        world.truth.recordings(|all| all.details().ended = ended);
        assert_eq!(world.finish().await.gaps, 0);
        world
    }

    /// Starts recording a publisher that is connected to the first node, and waits until its tags are stored.
    async fn record_from(&self, node: &FakeRtmp, tags: &[Tag]) -> List {
        node.feed(tags);
        self.truth.live_on(self.node(), "cam", 1);
        self.truth.record(ID, "cam", RecordingTask::Record);
        self.has_recorded(0, seconds(tags)).await
    }

    /// Waits until the playlist has this duration, less a frame or two.
    async fn has_recorded(&self, edge: usize, seconds: f64) -> List {
        let path = format!("/live/cam/{ID}.m3u8");
        until("the recording has begun", || async { self.get(edge, &path).await.status() == 200 }).await;
        self.reload_until(edge, &path, |list| list.seconds() > seconds - 0.25).await
    }

    async fn finish(&self) -> FinishedRecording {
        self.truth.record(ID, "cam", RecordingTask::Finish);
        until("it is finished", || async { self.truth.recorded() }).await;
        self.truth.finished().unwrap()
    }

    async fn fetch(&self, path: &str) -> Bytes {
        self.get(0, path).await.error_for_status().unwrap().bytes().await.unwrap()
    }

    async fn download(&self, id: RecordingId, query: &str) -> Decoded {
        Decoded::from_bytes(&self.fetch(&format!("/live/cam/{id}.mp4?{query}")).await)
    }
}

#[actix_web::test]
async fn every_frame_plays_in_both_containers_as_mp4_and_from_the_store() {
    let folder = Folder::new();
    let tags = clip(7, "-bf 0");
    let (world, nodes) = World::with_store(&folder, &[]).await;
    let growing = world.record_from(&nodes[0], &tags).await;
    assert!(growing.text.contains("TYPE:EVENT") && growing.uris[0].ends_with(".m4s"), "{}", growing.text);
    let live = List::of(world.get(0, &world.viewer(0, "").await).await).await;
    let date = live.text.lines().find(|line| line.starts_with("#EXT-X-PROGRAM-DATE-TIME")).unwrap();
    assert!(growing.text.contains(date), "{}", growing.text);

    world.truth.ended("cam", 1);
    let finished = world.finish().await;
    let path = format!("/live/cam/{ID}.m3u8");
    assert!(finished.duration_ms.abs_diff(7_000) < 60 && finished.gaps == 0, "{finished:?}");
    let complete = world.reload_until(0, &path, List::is_ended).await;
    assert!(complete.text.starts_with(&growing.text.replace("EVENT", "VOD")), "{}", complete.text);
    let for_ffmpeg = world.http.get(world.url(&path)).header("user-agent", "Lavf/59.27.100").send().await.unwrap();
    assert!(List::of(for_ffmpeg).await.uris[0].ends_with(".ts"));
    let source = Decoded::from_tags(&tags);
    let urls = [".m3u8", ".m3u8?format=fmp4", ".mp4"].map(|file| world.url(&format!("/live/cam/{ID}{file}")));
    for url in urls.into_iter().chain([folder.recording().join("index.m3u8").display().to_string()]) {
        let played = Decoded::from_url(url.clone(), &[]).await;
        assert_eq!((played.video(), played.audio()), (source.video(), source.audio()), "{url}");
        played.assert_in_sync_with(&source);
    }

    world.truth.record(ID, "cam", RecordingTask::Delete);
    until("it is deleted", || async { world.truth.recorded() }).await;
    assert_eq!(folder.files(), [""; 0]);
}

#[actix_web::test]
async fn an_unavailable_store_is_reported_and_costs_no_segment() {
    let folder = Folder::new();
    let tags = clip(8, "");
    let (world, nodes) = World::with_store(&folder, &[]).await;
    let (first, rest) = split(&tags, 2_000);
    world.record_from(&nodes[0], first).await;
    let here = folder.0.join("cam");
    let elsewhere = folder.0.join("elsewhere");
    std::fs::rename(&here, &elsewhere).unwrap();
    std::fs::write(&here, "no folder").unwrap();
    nodes[0].feed(rest);
    let problem = || world.truth.recordings(|all| all.status.problem);
    until("it is reported", || async { problem() == Some(StorageProblem::StoreUnavailable) }).await;
    assert!(world.metric("keystone_edge_recording_segments_waiting").await > Some(0));
    std::fs::remove_file(&here).unwrap();
    std::fs::rename(&elsewhere, &here).unwrap();
    world.has_recorded(0, 8.0).await;
    assert_eq!((world.finish().await.gaps, problem()), (0, None));
    assert_eq!(world.download(ID, "").await.video(), Decoded::from_tags(&tags).video());
    assert_eq!(world.metric("keystone_edge_recording_segments_waiting").await, Some(0));
}

#[actix_web::test]
async fn names_lead_nowhere_else() {
    let folder = Folder::new();
    let (world, _) = World::with_store(&folder, &[]).await;
    world.truth.record(ID, "cam", RecordingTask::Record);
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
    refused(world.get(0, &format!("/live/cam/{ID}.m3u8?format=dash")).await, 400, "bad-request").await;
}

/// Against a server of S3 that others wrote.
#[actix_web::test]
async fn a_bucket_is_as_good_as_a_folder() {
    let folder = Folder::new();
    std::fs::create_dir_all(folder.0.join("bucket")).unwrap();
    let port = kit::testing::free_port();
    let address = format!("127.0.0.1:{port}");
    let keys = "keystone-recordings,secret-of-the-bucket";
    let mut command = std::process::Command::new("rclone");
    command.args(["serve", "s3", "--addr", &address, "--auth-key", keys]).arg(&folder.0);
    let mut server = command.stderr(std::process::Stdio::null()).spawn().expect("rclone is installed");
    let answers = || async { reqwest::get(format!("http://{address}/")).await.is_ok() };
    until("rclone serves S3, which needs version 1.65", answers).await;
    let endpoint = format!("http://{address}");
    let settings = [
        ("RECORDINGS_URL", "s3://bucket/streams"),
        ("AWS_ENDPOINT_URL", &endpoint),
        ("AWS_ALLOW_HTTP", "true"),
        ("AWS_ACCESS_KEY_ID", "keystone-recordings"),
        ("AWS_SECRET_ACCESS_KEY", "secret-of-the-bucket"),
        ("AWS_REGION", "us-east-1"),
    ];
    let world = World::recorded(&folder, &settings, &[&clip(6, "")]).await;
    let frames = world.download(ID, "").await.video().len();
    let saved = folder.0.join("bucket/streams/cam").join(ID.to_string());
    world.truth.record(ID, "cam", RecordingTask::Delete);
    until("it is deleted", || async { world.truth.recorded() }).await;
    let left = std::fs::read_dir(&saved).map_or(0, Iterator::count);
    server.kill().unwrap();
    server.wait().unwrap();
    assert_eq!((frames, left), (60, 0));
}
