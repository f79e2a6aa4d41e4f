//! MP4 downloads from the sample index: ranges, clips, and changes of the encoder.

use super::{Folder, ID, decoded::Decoded, durability::edge_program};
use crate::helpers::{
    World, header,
    live::{clip, split},
    refused,
};
use std::fs;

const NO_FFMPEG: &[(&str, &str)] = &[("EDGE_FFMPEG", "off")];

#[actix_web::test]
async fn any_edge_serves_any_range_of_the_same_file() {
    let folder = Folder::new();
    let tags = clip(8, "-bf 0");
    let mut world = World::recorded(&folder, NO_FFMPEG, &[&tags]).await;
    let other = world.add_edge().await;
    let path = format!("/live/cam/{ID}.mp4");
    let response = world.get(0, &path).await;
    let etag = header(&response, "etag");
    let whole = response.bytes().await.unwrap();
    let head = world.http.head(world.url(&path)).send().await.unwrap();
    assert_eq!([header(&head, "content-length"), header(&head, "accept-ranges")], [&whole.len().to_string(), "bytes"]);
    let get = |name: &str, value: &str| world.http.get(world.at(other, &path)).header(name, value);
    for (start, expected) in (0..).step_by(2_999).zip(whole.chunks(2_999)) {
        let request = get("range", &format!("bytes={start}-{}", start + 2_998)).header("if-range", &etag);
        let response = request.send().await.unwrap();
        assert_eq!(response.status(), 206);
        assert!(response.bytes().await.unwrap() == expected, "at {start}");
    }
    assert_eq!(get("if-none-match", &etag).send().await.unwrap().status(), 304);
    assert_eq!(get("range", &format!("bytes={}-", whole.len())).send().await.unwrap().status(), 416);
    let sought = Decoded::from_url(world.url(&path), &["-ss", "4.97"]).await;
    assert_eq!(sought.video(), Decoded::from_tags(&tags).video()[50..]);
}

#[actix_web::test]
async fn clips_and_thumbnails_start_at_the_preceding_keyframe() {
    let folder = Folder::new();
    let tags = clip(12, "-bf 0 -g 250 -force_key_frames 0,7,7.5");
    let world = World::recorded(&folder, &[], &[&tags]).await;
    let source = Decoded::from_tags(&tags).video();
    for (query, frames) in
        [("to=0.95", 0..10), ("from=6&to=7.95", 0..80), ("from=7.3", 70..120), ("from=11&to=99", 75..120)]
    {
        let clip = world.download(ID, query).await;
        assert!(clip.audio().len().abs_diff(frames.len() * 4_800 / 1_024) <= 3, "{query}: {}", clip.audio().len());
        assert_eq!(clip.video(), source[frames], "{query}");
    }
    for (query, suffix) in
        [("", ""), ("from=6&to=7.95", "-0m06s-0m07s"), ("from=7&to=99", "-0m07s-1m39s"), ("from=7", "-0m07s-end")]
    {
        let response = world.http.head(world.url(&format!("/live/cam/{ID}.mp4?{query}"))).send().await.unwrap();
        assert_eq!(header(&response, "content-disposition"), format!("attachment; filename=\"cam-{ID}{suffix}.mp4\""));
    }
    for query in ["from=-1", "from=soon", "to=NaN", "to=inf", "to=1e30", "to=0", "from=5&to=5", "from=13"] {
        refused(world.get(0, &format!("/live/cam/{ID}.mp4?{query}")).await, 400, "bad-request").await;
    }
    let mut thumbnails = Vec::new();
    for second in [0, 3, 6, 8, 11, 99] {
        thumbnails.push(world.fetch(&format!("/live/cam/{ID}.jpg?at={second}")).await);
    }
    assert_eq!(thumbnails.chunk_by(PartialEq::eq).map(<[_]>::len).collect::<Vec<_>>(), [3, 3]);
    assert_eq!(Decoded::from_bytes(&thumbnails[4]).video().len(), 1);
}

#[actix_web::test]
async fn an_edge_that_just_found_no_segment_serves_the_first_ones() {
    let folder = Folder::new();
    let tags = clip(4, "");
    let (mut world, nodes) = World::with_store(&folder, &[]).await;
    world.record_from(&nodes[0], &tags).await;
    for extension in ["mp4", "m3u8"] {
        let other = world.add_edge().await;
        let hidden = folder.0.join("hidden");
        fs::rename(folder.recording(), &hidden).unwrap();
        refused(world.get(other, &format!("/live/cam/{ID}.m3u8")).await, 404, "recording-not-found").await;
        fs::rename(&hidden, folder.recording()).unwrap();
        assert_eq!(world.get(other, &format!("/live/cam/{ID}.{extension}")).await.status(), 200, "{extension}");
    }
}

#[actix_web::test]
async fn a_growing_recording_has_ranges_only_for_a_fixed_clip() {
    let folder = Folder::new();
    let tags = clip(8, "");
    let (world, nodes) = World::with_store(&folder, &[]).await;
    let (first, rest) = split(&tags, 4_000);
    world.record_from(&nodes[0], first).await;
    let get = async |query: &str| {
        let request = world.http.get(world.url(&format!("/live/cam/{ID}.mp4?{query}")));
        request.header("range", "bytes=10-").send().await.unwrap()
    };
    let whole = get("").await;
    let before = get("to=3").await;
    assert_eq!((whole.status().as_u16(), header(&whole, "accept-ranges")), (200, "none".into()));
    assert_eq!(header(&world.get(0, &format!("/live/cam/{ID}.jpg?at=7")).await, "cache-control"), "no-store");
    nodes[0].feed(rest);
    world.has_recorded(0, 8.0).await;
    let after = get("to=3").await;
    assert_eq!((after.status().as_u16(), header(&after, "etag")), (206, header(&before, "etag")));
    assert!(before.bytes().await.unwrap() == after.bytes().await.unwrap());
}

#[actix_web::test]
async fn tracks_may_join_pause_and_change_their_resolution() {
    let clips = ["-an", "-s 96x48 -profile:v baseline", "-vn", ""].map(|options| clip(2, options));
    let folder = Folder::new();
    let world = World::recorded(&folder, NO_FFMPEG, &clips.each_ref().map(Vec::as_slice)).await;
    let mp4 = world.download(ID, "").await;
    let sources = clips.map(|tags| Decoded::from_tags(&tags));
    assert_eq!(mp4.video(), sources.iter().flat_map(Decoded::video).collect::<Vec<_>>());
    mp4.assert_in_sync_with(&sources[3]);
}

#[actix_web::test]
async fn mp3_without_video_downloads_and_plays_as_mpegts() {
    let folder = Folder::new();
    let tags = clip(4, "-vn -c:a libmp3lame -ar 44100");
    let world = World::recorded(&folder, NO_FFMPEG, &[&tags]).await;
    assert_eq!(world.download(ID, "").await.audio(), Decoded::from_tags(&tags).audio());
    assert!(world.download(ID, "from=3").await.audio().len().abs_diff(44_100 / 1_152) <= 3);
    assert!(world.has_recorded(0, 4.0).await.uris[0].ends_with(".ts"));
    refused(world.get(0, &format!("/live/cam/{ID}.jpg")).await, 404, "thumbnail-absent").await;
}

#[actix_web::test]
async fn audio_keeps_its_speed_when_the_encoder_returns_with_another_sample_rate() {
    let folder = Folder::new();
    let world = World::recorded(&folder, &[], &[&clip(2, "-bf 0 -ac 2"), &clip(10, "-bf 0 -ar 44100")]).await;
    let tracks = folder.probe(&world.fetch(&format!("/live/cam/{ID}.mp4")).await);
    assert!(tracks[0].frames == 120 && (tracks[1].sample_seconds - 12.0).abs() < 0.3, "{tracks:?}");
    assert!((tracks[0].last - tracks[1].last).abs() < 0.2, "{tracks:?}");
    assert_eq!(header(&world.get(0, &format!("/live/cam/{ID}.mp4?from=5")).await, "accept-ranges"), "bytes");
}

#[actix_web::test]
async fn missing_and_damaged_files_fail_the_download() {
    let folder = Folder::new();
    let world = World::recorded(&folder, &[], &[&clip(4, "")]).await;
    let file = |suffix| folder.recording().join(folder.files().iter().rfind(|name| name.ends_with(suffix)).unwrap());
    let check = async || edge_program(&world).arg("check-recordings").output().await.unwrap().stdout;
    let path = format!("/live/cam/{ID}.mp4");
    let moved = folder.0.join("moved");
    assert!(check().await.ends_with(b"agree.\n"));
    for file in [".m4s", ".mp4", "parts"].map(file) {
        fs::rename(&file, &moved).unwrap();
        refused(world.get(0, &path).await, 500, "download-failed").await;
        assert!(check().await.starts_with(b"damaged"));
        fs::rename(&moved, &file).unwrap();
    }
    let mut segment = fs::read(file(".m4s")).unwrap();
    *segment.last_mut().unwrap() ^= 1;
    fs::write(file(".m4s"), segment).unwrap();
    assert!(async { world.http.get(world.url(&path)).send().await?.bytes().await }.await.is_err());
}
