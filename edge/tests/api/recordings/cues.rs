//! Captions and markers, in live HLS and in recordings.

use super::{Folder, ID, decoded::Decoded, timeline::add};
use crate::{
    helpers::{World, bucket::Bucket, header, live::clip, refused, rtmp::FakeRtmp, until},
    hls::List,
    hls_cluster::add_peer,
};
use media::{
    Language, MediaTime,
    cue::{Cue, CueKind, sei},
    format::flv::Tag,
};
use proto::{
    api::{Caption, Trim},
    internal::{CaptionUploads, RecordingAccess},
    session::Role,
    wire::subtitles,
};
use serde_json::Value;
use std::{
    fs,
    process::Command,
    time::{Duration, SystemTime},
};

const PYTHON: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../.keystone/venv/bin/python");
const WRITE_MARKER: &str = "
import sys
from threefive.encode import mk_splice_insert
is_out = sys.argv[1] == 'out'
sys.stdout.buffer.write(mk_splice_insert(7, duration=30.0 if is_out else None, out=is_out).bites)";
const READ_MARKERS: &str = "
import sys, threefive
from threefive.hlstags import TagParser
for line in sys.argv[1].splitlines():
    tag = TagParser([line]).tags.get('#EXT-X-DATERANGE', {})
    for name in tag.keys() & {'SCTE35-OUT', 'SCTE35-IN'}:
        command = threefive.Cue(tag[name]).command
        print(tag['ID'], name, tag.get('PLANNED-DURATION', tag.get('DURATION')), command.splice_event_id, command.out_of_network_indicator)";

fn threefive(script: &str, argument: &str) -> Vec<u8> {
    let output = Command::new(PYTHON).args(["-c", script, argument]).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    output.stdout
}

/// Records eight seconds from a node, with cues as the publisher's edge has sent them there.
async fn broadcast(
    folder: &Folder,
    settings: &[(&str, &str)],
    cues: &[(u32, CueKind, &[u8])],
) -> (World, Vec<FakeRtmp>) {
    let mut tags = clip(8, "-an -bf 0");
    for (at, kind, data) in cues {
        let cue = Cue { id: (*at).into(), language: Language::parse("en"), ..Cue::new(*kind, data.to_vec()) };
        let tag = tags.iter_mut().find(|tag| tag.timestamp == *at).unwrap();
        let sample = sei::insert(&tag.body[5..], &sei::write([(MediaTime::ZERO, &cue)]));
        *tag = Tag::new(9, *at, [&tag.body[..5], &sample].concat());
    }
    let (world, nodes) = World::with_store(folder, settings).await;
    world.record_from(&nodes[0], &tags).await;
    (world, nodes)
}

const CAPTIONS: [(u32, CueKind, &[u8]); 3] = [
    (1_000, CueKind::Caption, b"Is this on?"),
    (2_500, CueKind::Metadata, b"slide 2"),
    (4_500, CueKind::Caption, b"<i>Q&A"),
];

impl World {
    async fn transcript(&self, file: &str) -> Vec<String> {
        let body: Value = serde_json::from_slice(&self.fetch(&format!("/live/cam/{file}")).await).unwrap();
        let captions: Vec<Caption> = serde_json::from_value(body["captions"].clone()).unwrap();
        captions.iter().map(|it| format!("{}-{} {}", it.start_ms, it.end_ms, it.text)).collect()
    }

    /// Follows a multivariant playlist to its first subtitles. Returns their texts, and the path of the first segment.
    async fn subtitles(&self, edge: usize, folder: &str, file: &str) -> (Vec<String>, String) {
        let get = async |uri: &str| self.get(edge, &format!("{folder}{uri}")).await;
        let list = List::of(get(&List::of(get(file).await).await.tagged("#EXT-X-MEDIA:TYPE=SUBTITLES")[0]).await).await;
        let mut texts = Vec::new();
        for uri in &list.uris {
            let response = get(uri).await;
            assert_eq!(header(&response, "content-type"), "text/vtt; charset=utf-8");
            texts.extend(subtitles::parse(&response.text().await.unwrap()).unwrap().into_iter().map(|it| it.text));
        }
        texts.dedup();
        (texts, format!("{folder}{}", list.uris[0]))
    }
}

#[actix_web::test]
async fn threefive_reads_the_markers_of_live_and_recorded_playlists() {
    let folder = Folder::new();
    let [start, end] = ["out", "in"].map(|kind| threefive(WRITE_MARKER, kind));
    let (world, _nodes) =
        broadcast(&folder, &[], &[(500, CueKind::Scte35, &start), (1_500, CueKind::Scte35, &end)]).await;
    let live = List::of(world.get(0, &world.viewer(0, "").await).await).await;
    world.truth.ended("cam", 1);
    world.finish().await;
    for list in [live, world.reload_until(0, &format!("/live/cam/{ID}.m3u8"), List::is_ended).await] {
        let markers = String::from_utf8(threefive(READ_MARKERS, &list.text)).unwrap();
        assert_eq!(markers, "500 SCTE35-OUT 30.0 7 True\n500 SCTE35-IN 1.0 7 False\n", "{}", list.text);
    }
}

#[actix_web::test]
async fn captions_play_live_at_any_edge_and_are_listed_without_the_recorded_media() {
    let folder = Folder::new();
    let playlist = format!("{ID}.m3u8");
    let texts = ["Is this on?", "<i>Q&A"];
    let (mut world, _nodes) = broadcast(&folder, &[], &CAPTIONS).await;
    let other = add_peer(&mut world).await;
    assert_eq!(world.subtitles(other, "/live/", "cam.m3u8").await.0, texts);
    refused(world.get(0, "/live/cam.m3u8?captions=%22").await, 400, "bad-request").await;
    assert_eq!(world.subtitles(0, "/live/cam/", &format!("{playlist}?captions=all")).await.0, texts);
    assert!(world.list_of(&playlist).await.parsed.variants.is_empty(), "players reload this URL");

    world.truth.ended("cam", 1);
    world.finish().await;
    let list = world.reload_until(0, &format!("/live/cam/{playlist}?audio=0"), List::is_ended).await;
    let index = fs::File::open(folder.recording().join("index.m3u8")).unwrap();
    index.set_modified(SystemTime::now() - Duration::from_secs(60)).unwrap();
    assert_eq!(world.subtitles(0, "/live/cam/", &playlist).await.0, texts);
    let images = Decoded::from_tags(&clip(8, "-an -bf 0")).video();
    for file in ["m3u8", "m3u8?format=fmp4", "mp4"] {
        assert_eq!(Decoded::from_url(world.url(&format!("/live/cam/{ID}.{file}")), &[]).await.video(), images);
    }
    list.uris.iter().for_each(|uri| fs::remove_file(folder.0.join("cam").join(uri)).unwrap());
    let copy = add(&world, &folder, &folder.recording(), (0, 0), RecordingAccess::default());
    assert_eq!(
        world.fetch(&format!("/live/cam/{copy}/captions.vtt")).await,
        "WEBVTT\n\n00:00:01.000 --> 00:00:04.000\nIs this on?\n\n00:00:04.500 --> 00:00:07.500\n&lt;i&gt;Q&amp;A\n\n"
    );
}

#[actix_web::test]
async fn captions_follow_rights_trims_rollovers_and_uploads() {
    let folder = Folder::new();
    let now_ms = kit::clock::unix_ms();
    let open = RecordingAccess::default();
    let (world, _nodes) = broadcast(&folder, &[], &CAPTIONS).await;
    world.truth.ended("cam", 1);
    world.finish().await;
    let copy = |access| add(&world, &folder, &folder.recording(), (now_ms, now_ms), access);
    let trim = Some(Trim { from_ms: 2_000, to_ms: Some(6_000) });
    let captions = [(1_000, "cut"), (5_000, "corrected")].map(|(start_ms, text)| Caption {
        start_ms,
        end_ms: start_ms + 2_000,
        text: text.into(),
    });
    world
        .truth
        .recordings(|all| all.captions = CaptionUploads { languages: vec!["en".into()], captions: captions.into() });

    copy(RecordingAccess { trim: Some(Trim { from_ms: 0, to_ms: Some(4_000) }), ..open });
    let corrected = copy(RecordingAccess { trim, captions_revision: 1, ..open });
    let [from, to] = [now_ms - 60_000, now_ms + 600_000].map(|ms| media::hls::date_time(ms).unwrap());
    let joined = world.transcript(&format!("timeline/captions.json?from={from}&to={to}")).await;
    assert_eq!(joined, ["1000-4000 Is this on?", "5000-6000 corrected"]);
    assert_eq!(world.transcript(&format!("{corrected}/captions.json")).await, ["3000-4000 corrected"]);
    assert_eq!(world.subtitles(0, "/live/cam/", &format!("{corrected}.m3u8?captions=all")).await.0, ["corrected"]);

    let private = copy(RecordingAccess { private: true, ..open });
    let token = world.token_with("cam", Role::Play, |_| {});
    let (_, first) = world.subtitles(0, "/live/cam/", &format!("{private}.m3u8?captions=all&token={token}")).await;
    let segment = first.rsplit(['/', '?']).nth(1).unwrap();
    for file in [segment, "captions.json", "captions.vtt"] {
        assert_eq!(world.get(0, &format!("/live/cam/{private}/{file}")).await.status(), 401, "{file}");
    }
    let trimmed = copy(RecordingAccess { trim, ..open });
    assert_eq!(world.transcript(&format!("{trimmed}/captions.json")).await, ["2500-4000 <i>Q&A"]);
    refused(world.get(0, &format!("/live/cam/{trimmed}/{segment}")).await, 404, "segment-not-found").await;
}

#[actix_web::test]
async fn a_cut_within_a_segment_removes_the_cues_outside_it() {
    let folder = Folder::new();
    let cues: [(u32, CueKind, &[u8]); 4] = [
        (2_200, CueKind::Caption, b"too early"),
        (3_000, CueKind::Caption, b"published"),
        (5_500, CueKind::Caption, b"too late"),
        (5_600, CueKind::Metadata, b"too late"),
    ];
    let (world, _nodes) = broadcast(&folder, &[("EDGE_TRANSCODE_CORES", "1")], &cues).await;
    world.truth.ended("cam", 1);
    world.finish().await;
    let trim = Some(Trim { from_ms: 2_500, to_ms: Some(5_000) });
    let id = add(&world, &folder, &folder.recording(), (0, 0), RecordingAccess { trim, ..RecordingAccess::default() });
    assert_eq!(world.transcript(&format!("{id}/captions.json")).await, ["500-2500 published"]);
    assert_eq!(world.subtitles(0, "/live/cam/", &format!("{id}.m3u8?captions=all")).await.0, ["published"]);
    let mut text = String::new();
    for uri in world.list_of(&format!("{id}.m3u8?audio=0&format=fmp4")).await.uris {
        text += &String::from_utf8_lossy(&world.fetch(&format!("/live/cam/{uri}")).await);
    }
    assert!(text.contains("published") && !text.contains("too early") && !text.contains("too late"));
}

#[actix_web::test]
async fn a_growing_recording_in_a_bucket_lists_its_newest_caption() {
    let folder = Folder::new();
    let bucket = Bucket::start().await;
    let (world, _nodes) = broadcast(&folder, &bucket.settings(), &[(7_500, CueKind::Caption, b"Goodbye")]).await;
    let file = format!("{ID}/captions.json");
    until("it is listed", || async { world.transcript(&file).await == ["7500-8000 Goodbye"] }).await;
}
