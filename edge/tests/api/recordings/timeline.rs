//! Time ranges across recordings, and trimmed recordings.

use super::{Folder, ID, decoded::Decoded};
use crate::{
    helpers::{
        World,
        live::{clip, split},
        refused, until,
    },
    hls::List,
};
use proto::{
    RecordingId,
    api::Trim,
    internal::{RecordingAccess, RecordingTask, TimelineEntry},
    session::Role,
};
use std::{fs, path::Path};

/// 2025-10-26T00:59:54Z. Six seconds later, Central Europe's clocks go from 03:00 back to 02:00.
const START_MS: u64 = 1_761_440_394_000;
const WHOLE: &str = "from=2025-10-26T00:00+02:00&to=2025-10-27T00:00+01:00";

/// Adds a copy of a recording's folder to the timeline.
pub(super) fn add(
    world: &World,
    folder: &Folder,
    source: &Path,
    times: (u64, u64),
    access: RecordingAccess,
) -> RecordingId {
    let id = RecordingId::from_bytes(kit::random::bytes());
    fs::create_dir_all(folder.0.join("cam")).unwrap();
    let copied =
        std::process::Command::new("cp").arg("-r").arg(source).arg(folder.0.join(format!("cam/{id}"))).status();
    assert!(copied.unwrap().success());
    world.truth.recordings(|all| {
        all.rows.insert(id, RecordingAccess { exists: true, ..access });
        all.timeline.push(TimelineEntry {
            id,
            started_ms: times.0,
            stopped_ms: Some(times.1),
            until_ms: Some(times.1),
        });
    });
    id
}

/// Three consecutive recordings of two segments and 40 frames each. The second has these rights.
async fn three_recordings(folder: &Folder, second: RecordingAccess) -> (World, Vec<String>, Vec<RecordingId>) {
    let tags = clip(12, "-an -bf 0");
    let world = World::recorded(folder, &[], &[&tags]).await;
    let index = fs::read_to_string(folder.recording().join("index.m3u8")).unwrap();
    let mut ids = Vec::new();
    for (number, access) in (0..).zip([RecordingAccess::default(), second, RecordingAccess::default()]) {
        let started_ms = START_MS + number * 4_000;
        let id = add(&world, folder, &folder.recording(), (started_ms, started_ms + 4_000), access);
        let path = folder.0.join(format!("cam/{id}"));
        let mut own = String::new();
        for (segment, text) in (0..).zip(index.split("#KEYSTONE-SEGMENT:").skip(1)) {
            if segment / 2 == number {
                own += &format!("#KEYSTONE-SEGMENT:{},{}", START_MS + segment * 2_000, text.split_once(',').unwrap().1);
            } else {
                fs::remove_file(path.join(text.lines().find(|line| line.ends_with(".m4s")).unwrap())).unwrap();
            }
        }
        fs::write(path.join("index.m3u8"), own).unwrap();
        ids.push(id);
    }
    (world, Decoded::from_tags(&tags).video(), ids)
}

impl World {
    async fn frames(&self, file: &str) -> Vec<String> {
        Decoded::from_url(self.url(&format!("/live/cam/{file}")), &[]).await.video()
    }

    pub(super) async fn list_of(&self, file: &str) -> List {
        List::of(self.get(0, &format!("/live/cam/{file}")).await).await
    }
}

#[actix_web::test]
async fn a_range_crosses_recordings_and_the_end_of_daylight_saving_time() {
    let folder = Folder::new();
    let (world, frames, _) = three_recordings(&folder, RecordingAccess::default()).await;
    let list = world.list_of(&format!("timeline.m3u8?{WHOLE}")).await;
    assert!(list.is_ended() && !list.text.contains("DISCONTINUITY"), "{}", list.text);
    for file in ["m3u8?", "m3u8?format=fmp4&", "mp4?"] {
        assert_eq!(world.frames(&format!("timeline.{file}{WHOLE}")).await, frames, "{file}");
    }
    assert_eq!(
        world.frames("timeline.mp4?from=2025-10-26T02:59:57+02:00&to=2025-10-26T02:00:03+01:00").await,
        frames[20..90]
    );
    let piece = world.list_of("timeline.m3u8?from=2025-01-01&limit=6").await;
    assert_eq!((&piece.uris[..], piece.is_ended()), (&list.uris[..3], false));
    let picture = world.fetch("/live/cam/timeline.jpg?at=2025-10-26T02:00:03+01:00").await;
    assert_eq!(picture, world.fetch(&format!("/live/cam/{ID}.jpg?at=9")).await);
    for (file, status, code) in [
        ("jpg?at=2025-10-26T02:00:03+02:00", 404, "range-empty"),
        ("m3u8?from=2025-10-27", 404, "range-empty"),
        ("mp4?from=2025-10-26&to=2025-10-28", 422, "range-too-long"),
        ("mp4?from=2025-10-26&to=2025-10-26", 400, "bad-request"),
        ("m3u8?from=2025-10-26T02:30", 400, "bad-request"),
        ("m3u8?from=2025-10-26&limit=0", 400, "bad-request"),
    ] {
        refused(world.get(0, &format!("/live/cam/timeline.{file}")).await, status, code).await;
    }
}

#[actix_web::test]
async fn a_private_recording_needs_a_token_and_has_the_same_uris_at_every_edge() {
    let folder = Folder::new();
    let (mut world, frames, ids) =
        three_recordings(&folder, RecordingAccess { private: true, ..Default::default() }).await;
    let token = world.token_with("cam", Role::Play, |_| {});
    for file in ["m3u8", "mp4"] {
        assert_eq!(world.frames(&format!("timeline.{file}?{WHOLE}&token={token}")).await, frames);
        assert_eq!(world.frames(&format!("timeline.{file}?{WHOLE}")).await, [&frames[..40], &frames[80..]].concat());
    }
    refused(world.get(0, "/live/cam/timeline.jpg?at=2025-10-26T01:00Z").await, 404, "range-empty").await;
    let other = world.add_edge().await;
    for file in [format!("{}.m3u8?token={token}", ids[1]), format!("timeline.m3u8?{WHOLE}&token={token}")] {
        let first = world.list_of(&file).await.text;
        let second = kit::clock::unix();
        until("the clock has moved on", || async { kit::clock::unix() > second }).await;
        assert_eq!(List::of(world.get(other, &format!("/live/cam/{file}")).await).await.text, first);
    }
}

#[actix_web::test]
async fn consecutive_recordings_without_files_cost_one_access_request() {
    let folder = Folder::new();
    let private = RecordingAccess { private: true, ..Default::default() };
    let (world, frames, ids) = three_recordings(&folder, private).await;
    world.truth.recordings(|all| {
        for _ in 0..20 {
            let id = RecordingId::from_bytes(kit::random::bytes());
            all.rows.insert(id, RecordingAccess { exists: true, ..Default::default() });
            all.timeline.insert(1, TimelineEntry { id, ..all.timeline[0] });
        }
        all.access_requests = 0;
    });
    let file = "timeline.m3u8?from=2025-01-01&limit=60";
    assert!(world.list_of(file).await.is_ended());
    assert_eq!(world.truth.recordings(|all| all.access_requests), ids.len() + 1);
    assert_eq!(world.frames(file).await, [&frames[..40], &frames[80..]].concat());
}

#[actix_web::test]
async fn a_download_fails_if_the_store_lacks_a_recording_that_it_should_have() {
    let folder = Folder::new();
    let (world, frames, ids) = three_recordings(&folder, RecordingAccess { private: true, ..Default::default() }).await;
    fs::remove_dir_all(folder.0.join(format!("cam/{}", ids[1]))).unwrap();
    let token = world.token("cam", Role::Play);
    refused(world.get(0, &format!("/live/cam/timeline.mp4?{WHOLE}&token={token}")).await, 500, "download-failed").await;
    let others = [&frames[..40], &frames[80..]].concat();
    assert_eq!(world.frames(&format!("timeline.m3u8?{WHOLE}&token={token}")).await, others);
    assert_eq!(world.frames(&format!("timeline.mp4?{WHOLE}")).await, others, "it is private");
    for (range, expected) in [
        ("from=2025-10-26T00:00Z&to=2025-10-26T00:59:58Z", &frames[..40]),
        ("from=2025-10-26T01:00:02Z&to=2025-10-26T02:00Z", &frames[80..]),
    ] {
        assert_eq!(world.frames(&format!("timeline.mp4?{range}&token={token}")).await, expected, "{range}");
    }
}

#[actix_web::test]
async fn what_is_trimmed_off_is_served_nowhere() {
    let folder = Folder::new();
    let trim = Some(Trim { from_ms: 2_000, to_ms: None });
    let (world, frames, ids) = three_recordings(&folder, RecordingAccess { trim, ..Default::default() }).await;
    for file in ["m3u8", "mp4"] {
        assert_eq!(world.frames(&format!("{}.{file}", ids[1])).await, frames[60..80]);
        assert_eq!(world.frames(&format!("timeline.{file}?{WHOLE}")).await, [&frames[..40], &frames[60..]].concat());
    }
    assert_eq!(
        world.fetch(&format!("/live/cam/{}.jpg", ids[1])).await,
        world.fetch(&format!("/live/cam/{ID}.jpg?at=6")).await
    );
    let hidden = world.list_of(&format!("{ID}.m3u8")).await.uris[2].replace(&ID.to_string(), &ids[1].to_string());
    for file in [hidden.replace(".m4s", ".ts"), hidden] {
        refused(world.get(0, &format!("/live/cam/{file}")).await, 404, "segment-not-found").await;
    }
}

#[actix_web::test]
async fn recordings_of_every_release_are_whole_on_the_timeline() {
    for (release, recording, started_ms, day) in [
        ("0.1.0", "cmxriofn9j2v/3809187cce6948a99f58e9837406e6af", 1_798_170_878_525, 25),
        ("0.2.0", "vbqqveqrvr4z/13d3d6bb9123483fa43fac5ef4be2d2a", 1_798_311_182_923, 26),
        ("0.3.0", "qfod2m7enpz9/56a3dd61213b46e4a0f4b4abadde90b2", 1_798_558_754_700, 29),
    ] {
        let folder = Folder::new();
        let source = format!("../tests/compat/releases/{release}/data/recordings/{recording}");
        let (world, _) = World::with_store(&folder, &[]).await;
        let id = add(&world, &folder, source.as_ref(), (started_ms, started_ms + 20_000), RecordingAccess::default());
        // SRS ended the recording of 0.1.0 with an empty access unit, which FFmpeg reports.
        let options: &[&str] = if release == "0.1.0" { &["-v", "fatal"] } else { &[] };
        let stored = Decoded::from_url(format!("{source}/index.m3u8"), options).await.video();
        let captured = fs::read(format!("../tests/compat/releases/{release}/expected.json")).unwrap();
        let captured: serde_json::Value = serde_json::from_slice(&captured).unwrap();
        assert_eq!(stored.len(), captured["frames"].as_array().unwrap().len(), "{release}");
        let day = format!("from=2026-12-{day}&to=2026-12-{}", day + 1);
        for file in
            [format!("{id}.m3u8"), format!("{id}.mp4"), format!("timeline.m3u8?{day}"), format!("timeline.mp4?{day}")]
        {
            assert_eq!(
                Decoded::from_url(world.url(&format!("/live/cam/{file}")), options).await.video(),
                stored,
                "{release}: {file}"
            );
        }
    }
}

#[actix_web::test]
async fn a_rollover_whose_response_comes_late_neither_loses_nor_repeats_a_frame() {
    let folder = Folder::new();
    let tags = clip(8, "-an -bf 0");
    let (world, nodes) = World::with_store(&folder, &[]).await;
    let (first, rest) = split(&tags, 2_000);
    nodes[0].feed(first);
    world.truth.live_on(world.node(), "cam", 1);
    world.truth.record(ID, "cam", RecordingTask::Record);
    world.truth.recordings(|all| all.details().bounds.rollover_ms = Some(1));
    world.has_recorded(0, 2.0).await;
    nodes[0].feed(rest);
    let cut = || world.truth.recordings(|all| all.batches.values().find_map(|batch| batch.cut_ms));
    until("the edge asks for a rollover", || async { cut().is_some() }).await;
    let cut_ms = cut().unwrap();
    let next = RecordingId::from_bytes([6; 16]);
    world.has_recorded(0, 8.0).await;

    world.truth.record(next, "cam", RecordingTask::Record);
    world.truth.recordings(|all| {
        let details = all.details();
        details.started_ms = cut_ms;
        details.bounds.continues = true;
        details.bounds.rollover_ms = None;
    });
    let path = format!("/live/cam/{next}.m3u8");
    until("the next has begun", || async { world.get(0, &path).await.status() == 200 }).await;
    world.reload_until(0, &path, |list| list.seconds() > 5.9).await;
    world.truth.recordings(|all| {
        all.details().stopped_ms = Some(cut_ms);
        all.details().bounds.next = Some(next);
    });
    assert_eq!(world.finish().await.gaps, 0);
    let both = [world.download(ID, "").await.video(), world.download(next, "").await.video()];
    assert_eq!((both[0].len(), both.concat()), (20, Decoded::from_tags(&tags).video()));
}
