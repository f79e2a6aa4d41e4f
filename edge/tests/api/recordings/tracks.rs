//! Other codecs, languages and the encoder's ladder, in live HLS and in recordings.

pub(super) mod flv;

use super::{Folder, ID, decoded::Decoded};
use crate::{
    helpers::{
        World, header,
        live::{clip, encoded, split},
        refused,
        rtmp::{Caller, FakeRtmp},
        until,
    },
    hls::List,
    hls_cluster::add_peer,
};
use media::format::{cmaf, flv::Tag};
use proto::{
    api::VideoMode,
    internal::{EndedPublish, RecordingTask},
    session::Role,
};
use std::time::Duration;
use tokio::time::{Instant, sleep_until};

/// Open GOPs with leading pictures.
pub(super) const HEVC: &str =
    "-c:v libx265 -preset ultrafast -x265-params bframes=2:b-adapt=0:log-level=error -tag:v hvc1";
const AV1: &str = "-c:v libaom-av1 -usage realtime -cpu-used 8";
const VP9: &str = "-c:v libvpx-vp9 -deadline realtime";
const JOBS: &str = "keystone_edge_transcode_jobs";

/// Video at 10 fps as Enhanced RTMP, which Debian 12's FFmpeg cannot write, and the checksums of its decoded frames.
pub(super) fn enhanced(seconds: u32, options: &str) -> (Vec<Tag>, Vec<String>) {
    let file = encoded(&format!(
        "-v error -f lavfi -i testsrc2=s=64x64:r=10 -t {seconds} -g 20 {options} -use_editlist 0
         -movflags empty_moov+delay_moov+default_base_moof -f mp4 -"
    ));
    let init = cmaf::Init::parse(file[..file.len().min(8_192)].to_vec().into()).unwrap();
    let format = &init.tracks.video.as_ref().unwrap().format;
    let four_cc = &format.codec_string.as_bytes()[..4];
    let tags = cmaf::frames(&init, &file.clone().into()).unwrap().into_iter().map(|frame| {
        let offset = (frame.pts - frame.dts).millis().to_be_bytes();
        let first = if frame.keyframe { 0x91 } else { 0xA1 };
        let offset = if four_cc == b"hvc1" { &offset[5..] } else { &[] };
        Tag::new(9, frame.dts.wrapping_ticks(1_000), [&[first], four_cc, offset, frame.data()].concat())
    });
    let config = Tag::new(9, 0, [&[0x90], four_cc, &format.config].concat());
    ([config].into_iter().chain(tags).collect(), Decoded::from_bytes(&file).video())
}

/// AAC or H.264 as track 1 of Enhanced RTMP.
pub(super) fn second_track(tags: &[Tag]) -> Vec<Tag> {
    let body = |tag: &Tag| match (tag.tag_type, tag.body[1]) {
        (8, packet) => [&[0x95, packet][..], b"mp4a\x01", &tag.body[2..]].concat(),
        (_, packet) => {
            [&[tag.body[0] & 0x70 | 0x86, packet][..], b"avc1\x01", &tag.body[if packet == 1 { 2 } else { 5 }..]]
                .concat()
        }
    };
    tags.iter().map(|tag| Tag::new(tag.tag_type, tag.timestamp, body(tag))).collect()
}

pub(super) fn merge(tracks: &[&[Tag]]) -> Vec<Tag> {
    let mut tags = tracks.concat();
    tags.sort_by_key(|tag| (tag.timestamp, !tag.is_header()));
    tags
}

pub(super) async fn original_world(folder: &Folder, cores: &str) -> (World, Vec<FakeRtmp>) {
    let (world, nodes) = World::with_store(folder, &[("EDGE_TRANSCODE_CORES", cores)]).await;
    world.truth.set_video(VideoMode::Original);
    (world, nodes)
}

/// Records a publish, whose publisher stays connected.
pub(super) async fn record(world: &World, tags: &[Tag]) -> Caller {
    let name = format!("cam?token={}&languages=en,de-CH", world.token("cam", Role::Publish));
    let mut publisher = Caller::connect(world.rtmp(), Role::Publish, "rtmp://edge/live", &name).await.accepted();
    world.truth.record(ID, "cam", RecordingTask::Record);
    publisher.send_tags(tags).await;
    let path = format!("/live/cam/{ID}.m3u8?audio=0");
    until("the recording has begun", || async { world.get(0, &path).await.status() == 200 }).await;
    world.reload_until(0, &path, |list| list.seconds() > super::seconds(tags) - 0.25).await;
    publisher
}

pub(super) async fn finish(world: &World, publisher: Caller) {
    let placement = || world.broker(0).cluster.replica.placements(|all| all.get(&"cam".parse().unwrap()).cloned());
    let last = placement().unwrap();
    drop(publisher);
    until("the stream is offline", || async { placement().is_none() }).await;
    world.truth.recordings(|all| {
        all.details().ended = Some(EndedPublish { placement: last, ended_ms: kit::clock::unix_ms() })
    });
    assert_eq!(world.finish().await.gaps, 0);
    world.reload_until(0, &format!("/live/cam/{ID}.m3u8?audio=0"), List::is_ended).await;
}

async fn play(world: &World, query: &str) -> Decoded {
    Decoded::from_url(world.url(&format!("/live/cam/{ID}.m3u8?{query}")), &[]).await
}

async fn play_live(world: &World, edge: usize, uri: &str, seconds: f64) -> Decoded {
    let list = world.reload_until(edge, &format!("/live/{uri}"), |list| list.seconds() > seconds).await;
    Decoded::from_bytes(&world.concatenate(edge, &list).await)
}

/// Runs `check` while the tags are published in real time.
async fn during(world: &World, tags: &[Tag], check: impl Future<Output = ()>) {
    let mut publisher = world.publish_rtmp().await;
    let start = Instant::now();
    let send = async {
        for tag in tags {
            sleep_until(start + Duration::from_millis(tag.timestamp.into())).await;
            publisher.send_tags(std::slice::from_ref(tag)).await;
        }
    };
    tokio::select! {
        () = check => {}
        () = send => panic!("the clip has ended"),
    }
}

#[actix_web::test]
async fn other_codecs_pass_unchanged_without_a_transcoder() {
    for options in [HEVC, AV1, VP9] {
        let folder = Folder::new();
        let (tags, expected) = enhanced(7, options);
        let (world, _nodes) = original_world(&folder, "off").await;
        let publisher = record(&world, &tags).await;
        let multivariant = List::of(world.get(0, "/live/cam.m3u8").await).await;
        assert_eq!(
            (multivariant.uris.len(), play_live(&world, 0, &multivariant.uris[0], 6.9).await.video()),
            (1, expected.clone())
        );
        refused(world.get(0, "/live/cam.m3u8?video=h264").await, 503, "conversion-unavailable").await;
        for path in ["/live/cam.jpg".to_owned(), format!("/live/cam/{ID}.jpg?at=3")] {
            assert_eq!(header(&world.get(0, &path).await, "content-type"), "image/jpeg", "{options}");
        }
        finish(&world, publisher).await;
        assert_eq!(play(&world, "").await.video(), expected, "{options}");
        assert_eq!(world.download(ID, "").await.video(), expected, "{options}");
        assert_eq!(world.download(ID, "from=3").await.video(), expected[20..], "{options}");
    }
}

#[actix_web::test]
async fn a_recording_is_converted_by_segments_that_have_every_frame_once() {
    let videos = [HEVC, &format!("{HEVC} -g 50"), AV1, VP9].map(|options| enhanced(7, options).0);
    for (case, video) in
        videos.into_iter().chain([clip(7, "-an -x264-params open-gop=1:b-adapt=0:bframes=2")]).enumerate()
    {
        let folder = Folder::new();
        let audio = clip(7, "-vn");
        let (world, _nodes) = original_world(&folder, "1").await;
        finish(&world, record(&world, &merge(&[&video, &audio])).await).await;
        let list = List::of(world.get(0, &format!("/live/cam/{ID}.m3u8?video=h264")).await).await;
        let mut times = Vec::new();
        for uri in &list.uris {
            let mut frames = media::format::mpegts::frames(&world.fetch(&format!("/live/cam/{uri}")).await);
            frames.retain(|frame| frame.codec == media::format::mpegts::Codec::H264);
            assert!(frames[0].is_entry_point(), "case {case}");
            times.extend(frames.iter().map(|frame| frame.timing().1));
        }
        assert!(times.is_sorted_by(|a, b| a < b), "case {case}: {times:?}");
        let converted = play(&world, "video=h264").await;
        let original = world.download(ID, "").await;
        assert_eq!(
            (times.len(), converted.video().len(), converted.audio()),
            (70, 70, original.audio()),
            "case {case}"
        );
        assert_ne!(converted.video()[69], original.video()[69], "case {case}");
        converted.assert_in_sync_with(&original);
    }
}

#[actix_web::test]
async fn a_conversion_beyond_the_budget_is_refused_with_the_reason() {
    let folder = Folder::new();
    let (world, _nodes) = original_world(&folder, "0.01").await;
    let _publisher = record(&world, &enhanced(7, HEVC).0).await;
    let list = List::of(world.get(0, &format!("/live/cam/{ID}.m3u8?format=ts")).await).await;
    let problem =
        refused(world.get(0, &format!("/live/cam/{}", list.uris[0])).await, 503, "conversion-unavailable").await;
    assert!(problem["detail"].as_str().unwrap().contains("budget is full"), "{problem}");
    for query in ["video=vp8", "audio=%22", "tracks=h264", "video=h264&format=fmp4"] {
        assert_eq!(world.get(0, &format!("/live/cam/{ID}.m3u8?{query}")).await.status(), 400, "{query}");
    }
}

#[actix_web::test]
async fn the_copy_runs_only_while_some_edge_has_a_viewer_of_it() {
    let folder = Folder::new();
    let (tags, _) = enhanced(60, HEVC);
    let (mut world, _nodes) = original_world(&folder, "1").await;
    let other = add_peer(&mut world).await;
    let check = async {
        until("it plays", || async { world.get(other, "/live/cam.m3u8").await.status() == 200 }).await;
        let list = List::of(world.get(other, "/live/cam.m3u8").await).await;
        assert!(
            list.parsed.variants.iter().map(|(tags, _)| &tags["CODECS"][..4]).eq(["hvc1", "avc1"]),
            "{}",
            list.text
        );
        for (query, expected) in [("", "cam.h264.ts."), ("format=fmp4", "cam.fmp4."), ("video=original", "cam.fmp4.")] {
            let request = world.http.get(world.url(&format!("/live/cam.m3u8?{query}"))).header("user-agent", "Lavf/59");
            let uris = List::of(request.send().await.unwrap()).await.uris;
            assert!(matches!(&*uris, [only] if only.starts_with(expected)), "{uris:?}");
        }
        play_live(&world, other, &list.uris[0], 1.0).await;
        for is_last in [false, true] {
            assert_eq!(world.metric(JOBS).await, Some(0));
            let path = world.viewer(other, "?video=h264").await;
            assert!(play_live(&world, other, &path["/live/".len()..], 3.5).await.video().len() >= 40);
            assert_eq!(world.metric(JOBS).await, Some(1));
            until("the copy has stopped", || async { is_last || world.metric(JOBS).await == Some(0) }).await;
        }
    };
    during(&world, &tags, Box::pin(check)).await;
}

#[actix_web::test]
async fn television_without_idr_frames_has_a_copy_for_browsers() {
    let (world, _nodes) = World::with_media(1, &[("EDGE_TRANSCODE_CORES", "1")]).await;
    let mut tags = clip(40, "-an -x264-params open-gop=1:b-adapt=0:bframes=2");
    tags.retain(|tag| tag.is_header() || tag.timestamp >= 1_500);
    let check = async {
        until("it plays", || async { world.get(0, "/live/cam.m3u8").await.status() == 200 }).await;
        let list = List::of(world.get(0, "/live/cam.m3u8?video=h264").await).await;
        assert!(
            list.uris[0].starts_with("cam.h264.") && world.viewer(0, "?format=ts").await.starts_with("/live/cam.ts."),
            "{}",
            list.text
        );
        assert!(play_live(&world, 0, &list.uris[0], 3.5).await.video().len() >= 40);
    };
    during(&world, &tags, Box::pin(check)).await;
}

#[actix_web::test]
async fn languages_and_the_encoders_ladder_play_and_every_language_is_recorded() {
    let folder = Folder::new();
    let main = clip(7, "-s 320x180 -aspect 16:9");
    let second = clip(7, "-s 256x144 -aspect 16:9 -af volume=0.5");
    let (world, _nodes) = original_world(&folder, "off").await;
    let publisher = record(&world, &merge(&[&main, &second_track(&second)])).await;
    let [main, second] = [&main, &second].map(|tags| Decoded::from_tags(tags));
    let list = List::of(world.get(0, "/live/cam.m3u8").await).await;
    for (position, expected) in [&main, &second].into_iter().enumerate() {
        assert_eq!(play_live(&world, 0, &list.uris[position], 6.9).await.video(), expected.video());
        assert_eq!(play_live(&world, 0, &list.tagged("#EXT-X-MEDIA:")[position], 6.9).await.audio(), expected.audio());
    }
    finish(&world, publisher).await;

    let download = world.fetch(&format!("/live/cam/{ID}.mp4")).await;
    assert!(download.array_windows().any(|bytes| bytes == b"elng\0\0\0\0de-CH\0"));
    let german = play(&world, "audio=de&format=fmp4").await;
    assert_eq!((german.video(), german.audio()), (main.video(), second.audio()));
    for (file, language, expected) in [("m3u8", "de-CH", &second), ("mp4", "deu", &second), ("mp4", "eng", &main)] {
        let url = world.url(&format!("/live/cam/{ID}.{file}"));
        let map = format!("a:m:language:{language}");
        let decode = move || Decoded::from_input(&["-i", &url, "-map", "0:v", "-map", &format!("0:{map}")]);
        let decoded = tokio::task::spawn_blocking(decode).await.unwrap();
        assert_eq!((decoded.video(), decoded.audio()), (main.video(), expected.audio()), "{file} {language}");
        decoded.assert_in_sync_with(expected);
    }
    let url = world.url(&format!("/live/cam/{ID}.mp4?from=2&to=4"));
    let part = tokio::task::spawn_blocking(move || Decoded::from_input(&["-i", &url, "-map", "0:a:1"])).await.unwrap();
    assert!(part.audio().len().abs_diff(94) <= 1);
}

#[actix_web::test]
async fn a_download_has_all_of_an_audio_track_that_starts_within_a_gop() {
    let folder = Folder::new();
    let video = clip(7, "-an");
    let audio = clip(7, "-vn");
    let late = [&[Tag { timestamp: 2_900, ..audio[0].clone() }], split(&audio, 2_900).1].concat();
    let saved = World::recorded(&folder, &[], &[&merge(&[&video, &late])]).await.download(ID, "").await;
    assert_eq!((saved.video(), saved.audio()), (Decoded::from_tags(&video).video(), Decoded::from_tags(&late).audio()));
}

#[actix_web::test]
async fn ffmpeg_gets_a_track_that_starts_late_from_the_playlist() {
    let delayed =
        |tags: &[Tag]| Vec::from_iter(tags.iter().map(|tag| Tag { timestamp: tag.timestamp + 8_000, ..tag.clone() }));
    let (hevc, images) = enhanced(4, HEVC);
    for (tags, images) in [
        (merge(&[&delayed(&hevc), &clip(12, "-vn")]), images),
        (merge(&[&clip(12, "-an"), &delayed(&clip(4, "-vn"))]), Decoded::from_tags(&clip(12, "-an")).video()),
    ] {
        let folder = Folder::new();
        let (world, _nodes) = original_world(&folder, "1").await;
        finish(&world, record(&world, &tags).await).await;
        for query in ["", "format=fmp4", "video=h264"] {
            let played = play(&world, query).await;
            assert!(played.audio().len().abs_diff(563) < 15, "{query}: {}", played.audio().len());
            assert!(played.video().len() >= images.len(), "{query}: {}", played.video().len());
            assert!(query == "video=h264" || played.video().ends_with(&images), "{query}");
        }
        let list = async |query| List::of(world.get(0, &format!("/live/cam/{ID}.m3u8?{query}")).await).await.parsed;
        let bandwidth: i64 = list("audio=all").await.variants[0].0["BANDWIDTH"].parse().unwrap();
        for segment in list("").await.segments.values().filter(|segment| segment.duration >= 1_000) {
            let bytes = world.fetch(&format!("/live/cam/{}", segment.uri.as_ref().unwrap())).await.len();
            assert!(i64::try_from(bytes).unwrap() * 8_000 / segment.duration <= bandwidth);
        }
    }
}

#[actix_web::test]
async fn an_hdr_recording_names_its_range_and_frame_rate() {
    let (tags, _) = enhanced(4, &format!("{HEVC} -color_primaries bt2020 -color_trc arib-std-b67"));
    let folder = Folder::new();
    let (world, _nodes) = original_world(&folder, "1").await;
    finish(&world, record(&world, &merge(&[&tags, &clip(4, "-vn")])).await).await;
    let list = List::of(world.get(0, &format!("/live/cam/{ID}.m3u8?audio=all")).await).await.parsed;
    let (attributes, _) = &list.variants[0];
    assert_eq!([&attributes["VIDEO-RANGE"], &attributes["FRAME-RATE"]], ["HLG", "10.000"]);
}
