//! Trims and intervals: the served bytes have every frame inside and none outside.

use super::{
    Folder, ID,
    clips::encode,
    decoded::Decoded,
    timeline::add,
    tracks::{HEVC, enhanced, finish, flv::watch, merge, original_world, record, second_track},
};
use crate::helpers::{
    World, header,
    live::{clip, split},
    refused,
    script::FfmpegScript,
    until,
};
use futures_util::future::join_all;
use media::{format::flv::Tag, hls::date_time};
use proto::{
    RecordingId,
    access::Interval,
    api::Trim,
    internal::{RecordingAccess, RecordingTask, Schedule, SourceInput, SourceWork, TimelineEntry},
};
use serde_json::{Value, json};
use std::{fs, ops::Range, process::Command};

/// Each frame shows its number as eight stripes.
const NUMBERED: &str = "-vf geq=lum='255*mod(floor(N/pow(2,floor(X/8))),2)':cb=128:cr=128";
/// With B-pyramids, frame `n` is shown this long after `n` tenths of a second.
const DELAY_MS: u64 = 200;
const AUDIO_FRAME_MS: u32 = 21;
const START_MS: u64 = 1_761_440_394_000;
const CORES: (&str, &str) = ("EDGE_TRANSCODE_CORES", "1");
const NO_TRANSCODER: (&str, &str) = ("EDGE_TRANSCODE_CORES", "off");

/// Twenty seconds with x264's B-frames and keyframes 8 s apart. No two audio frames are alike.
fn source() -> Vec<Tag> {
    clip(20, &format!("{NUMBERED} -g 80 -x264-params b-adapt=0 -af aeval=random(0)-0.5:c=same"))
}

fn number(stripes: &[u8]) -> u64 {
    stripes.iter().rev().fold(0, |sum, luma| 2 * sum + u64::from(*luma > 127))
}

/// What a file has, also outside its edit list.
struct Content {
    numbers: Vec<u64>,
    /// The AAC frames, joined.
    audio: Vec<u8>,
    decoded: Decoded,
}

impl Content {
    fn of(bytes: &[u8]) -> Self {
        let folder = Folder::new();
        fs::create_dir_all(&folder.0).unwrap();
        fs::write(folder.0.join("media"), bytes).unwrap();
        let edits = if bytes[4..8] == *b"ftyp" { "-ignore_editlist 1" } else { "" };
        let arguments = format!(
            "-v error {edits} -i media -map 0:v -vf scale=8:1:flags=area -pix_fmt gray -fps_mode passthrough -enc_time_base 1/1000
             -f rawvideo - -map 0:a -c copy -bsf:a aac_adtstoasc -f data audio"
        );
        let output = Command::new("ffmpeg").args(arguments.split_whitespace()).current_dir(&folder.0).output().unwrap();
        assert_eq!(String::from_utf8_lossy(&output.stderr), "");
        Self {
            numbers: output.stdout.chunks(8).map(number).collect(),
            audio: fs::read(folder.0.join("audio")).unwrap(),
            decoded: Decoded::from_bytes(bytes),
        }
    }

    /// `span` is in positions of the recording of `tags`.
    fn assert_is(&self, tags: &[Tag], span: &Range<u64>, file: &str) {
        let numbers = Vec::from_iter((0..200).filter(|number| span.contains(&(number * 100 + DELAY_MS))));
        assert_eq!(self.numbers, numbers, "{file}");
        let is_inside =
            |tag: &&Tag| span.start <= tag.timestamp.into() && u64::from(tag.timestamp + AUDIO_FRAME_MS) <= span.end;
        let audio = Vec::from_iter(tags.iter().filter(|tag| tag.tag_type == 8 && !tag.is_header()).filter(is_inside));
        let expected = Vec::from_iter(audio.iter().flat_map(|tag| &tag.body[2..]).copied());
        assert!(self.audio == expected, "{file}: {} bytes of audio, not {}", self.audio.len(), expected.len());
        let last_frame_ms = u32::try_from(numbers.last().unwrap() * 100 + DELAY_MS).unwrap();
        let skew = (f64::from(audio.last().unwrap().timestamp) - f64::from(last_frame_ms)) / 1e3;
        assert!((self.decoded.skew() - skew).abs() < 0.025, "{file}: {} s instead of {skew} s", self.decoded.skew());
    }
}

impl World {
    fn trimmed(&self, folder: &Folder, span: &Range<u64>) -> RecordingId {
        let trim = Some(Trim { from_ms: span.start, to_ms: Some(span.end) });
        add(self, folder, &folder.recording(), (0, 0), RecordingAccess { trim, ..RecordingAccess::default() })
    }

    /// A download, or all files of a playlist.
    async fn bytes_of(&self, file: &str) -> Vec<u8> {
        if !file.contains(".m3u8") {
            return self.fetch(&format!("/live/cam/{file}")).await.into();
        }
        let list = self.list_of(file).await;
        let mut bytes = Vec::new();
        for uri in list.tagged("#EXT-X-MAP:").iter().take(1).chain(&list.uris) {
            bytes.extend(self.fetch(&format!("/live/cam/{uri}")).await);
        }
        bytes
    }

    /// `query` is empty or ends with `&`.
    async fn assert_serves(&self, name: &str, query: &str, tags: &[Tag], span: &Range<u64>) {
        for file in [format!("m3u8?{query}format=fmp4"), format!("m3u8?{query}format=ts"), format!("mp4?{query}")] {
            let file = format!("{name}.{file}");
            Content::of(&self.bytes_of(&file).await).assert_is(tags, span, &file);
        }
    }

    async fn preview(&self, file: &str) -> Value {
        serde_json::from_slice(&self.fetch(&format!("/live/cam/{file}")).await).unwrap()
    }
}

fn range_query(span: &Range<u64>) -> String {
    format!("from={}&to={}&", date_time(START_MS + span.start).unwrap(), date_time(START_MS + span.end).unwrap())
}

/// Puts the recording on the timeline as two, which meet at the keyframe at 8 s.
fn roll_over(world: &World, folder: &Folder, interval: Option<Interval>) -> [RecordingId; 2] {
    let index = fs::read_to_string(folder.recording().join("index.m3u8")).unwrap();
    let segments =
        Vec::from_iter(index.split("#KEYSTONE-SEGMENT:").skip(1).map(|text| text.split_once(',').unwrap().1));
    let start_ms = |text: &str| text.split_once(',').unwrap().0.parse::<u64>().unwrap();
    [0..8_000, 8_000..21_000].map(|span| {
        let access = RecordingAccess { interval, ..RecordingAccess::default() };
        let id = add(world, folder, &folder.recording(), (START_MS + span.start, START_MS + span.end), access);
        let placed = segments.iter().map(|text| (start_ms(text) - start_ms(segments[0]), text));
        let own = placed.filter(|(position, _)| span.contains(position));
        let own =
            String::from_iter(own.map(|(position, text)| format!("#KEYSTONE-SEGMENT:{},{text}", START_MS + position)));
        fs::write(folder.0.join(format!("cam/{id}/index.m3u8")), own).unwrap();
        id
    })
}

#[actix_web::test]
async fn a_trim_has_exactly_its_frames_and_each_end_is_encoded_once() {
    let script = FfmpegScript::new(r#"case "$*" in *trim=*) echo run >>runs;; esac; exec ffmpeg "$@""#);
    fs::write(script.file("runs"), "").unwrap();
    let runs = || script.read("runs").lines().count();
    let folder = Folder::new();
    let tags = source();
    let world = World::recorded(&folder, &[script.setting(), script.paths(), CORES], &[&tags]).await;
    // The owner has no transcoding quota left.
    world.truth.set_transcoding(&[], false);

    let on_keyframes = 8_200..16_200;
    world.assert_serves(&world.trimmed(&folder, &on_keyframes).to_string(), "", &tags, &on_keyframes).await;
    let preview = world.preview(&format!("{ID}/cut.json?from=5.05&to=17.25")).await;
    assert_eq!((preview, runs()), (json!({"from_ms": 5_050, "to_ms": 17_250, "exact": true}), 0));

    let span = 5_050..17_250;
    let id = world.trimmed(&folder, &span);
    let list = world.list_of(&format!("{id}.m3u8?format=fmp4")).await;
    let first = format!("/live/cam/{}", list.uris[0]);
    join_all((0..8).map(|_| world.fetch(&first))).await;
    assert_eq!(runs(), 1);
    world.assert_serves(&id.to_string(), "", &tags, &span).await;
    let played = Decoded::from_url(world.url(&format!("/live/cam/{id}.m3u8")), &[]).await.video();
    assert_eq!(played[31..119], Decoded::from_tags(&tags).video()[80..168], "the rest is not encoded again");
    assert_eq!(runs(), 3, "two segments at the start, and one at the end");
    assert_eq!(Content::of(&world.bytes_of(&format!("{id}.mp4?from=5")).await).numbers, Vec::from_iter(80..171));

    let whole = world.list_of(&format!("{ID}.m3u8?format=fmp4")).await;
    let stored = whole.uris.iter().map(|uri| uri.split_once('/').unwrap().1);
    for name in stored.filter(|name| !list.text.contains(name)) {
        let ts = name.replace(".m4s", ".ts");
        for file in [name.to_owned(), format!("padded.{ts}"), format!("{}{ts}", media::hls::Variant::COPY), ts] {
            refused(world.get(0, &format!("/live/cam/{id}/{file}")).await, 404, "segment-not-found").await;
        }
    }
    let narrower = world.trimmed(&folder, &(5_450..17_250));
    refused(world.get(0, &first.replace(&id.to_string(), &narrower.to_string())).await, 404, "segment-not-found").await;
}

#[actix_web::test]
async fn a_cut_within_one_gop_and_its_picture_show_nothing_from_before() {
    let folder = Folder::new();
    let tags = source();
    let world = World::recorded(&folder, &[CORES], &[&tags]).await;
    for span in [10_350..12_450, 7_950..8_450] {
        let id = world.trimmed(&folder, &span);
        world.assert_serves(&id.to_string(), "", &tags, &span).await;
        fs::write(folder.0.join("picture.jpg"), world.fetch(&format!("/live/cam/{id}.jpg")).await).unwrap();
        let arguments = "-v error -i picture.jpg -vf scale=8:1:flags=area -pix_fmt gray -f rawvideo -".split(' ');
        let stripes = Command::new("ffmpeg").args(arguments).current_dir(&folder.0).output().unwrap().stdout;
        assert_eq!(number(&stripes), (span.start - DELAY_MS).div_ceil(100));
    }
}

#[actix_web::test]
async fn an_interval_holds_across_recordings_however_much_is_asked_for() {
    let folder = Folder::new();
    let tags = source();
    let world = World::recorded(&folder, &[CORES], &[&tags]).await;
    let span = 6_650..10_850;
    roll_over(&world, &folder, Some(Interval { from_ms: START_MS + span.start, to_ms: Some(START_MS + span.end) }));
    let wider = range_query(&(0..60_000));
    world.assert_serves("timeline", &wider, &tags, &span).await;
    let own = format!("timeline.mp4?{}", range_query(&span));
    Content::of(&world.bytes_of(&own).await).assert_is(&tags, &span, &own);
    assert!(world.list_of(&format!("timeline.m3u8?{wider}")).await.is_ended());
    let expected = json!({"from_ms": START_MS + span.start, "to_ms": START_MS + span.end, "exact": true});
    assert_eq!(world.preview(&format!("timeline/cut.json?{wider}")).await, expected);
    let earlier = date_time(START_MS + 1_000).unwrap();
    refused(world.get(0, &format!("/live/cam/timeline.jpg?at={earlier}")).await, 404, "range-empty").await;
}

#[actix_web::test]
async fn without_a_transcoder_the_cut_moves_inwards_and_says_so() {
    let folder = Folder::new();
    let tags = source();
    let world = World::recorded(&folder, &[NO_TRANSCODER], &[&tags]).await;
    let preview = world.preview(&format!("{ID}/cut.json?from=5.05&to=17.25")).await;
    assert_eq!(preview, json!({"from_ms": 8_200, "to_ms": 17_100, "exact": false}));
    world.assert_serves(&world.trimmed(&folder, &(5_050..17_250)).to_string(), "", &tags, &(8_200..17_100)).await;
    refused(world.get(0, &format!("/live/cam/{ID}/cut.json?from=10&to=12")).await, 404, "range-empty").await;
    let empty = world.trimmed(&folder, &(10_000..12_000));
    refused(world.get(0, &format!("/live/cam/{empty}.mp4")).await, 404, "recording-not-found").await;

    roll_over(&world, &folder, None);
    let preview = world.preview(&format!("timeline/cut.json?{}", range_query(&(5_050..17_250)))).await;
    assert_eq!(preview, json!({"from_ms": START_MS + 8_000, "to_ms": START_MS + 17_100, "exact": false}));
}

#[actix_web::test]
async fn a_failing_encoder_is_an_error_to_retry() {
    let script = FfmpegScript::new(r#"case "$*" in *trim=*) test -e repaired || exit 1;; esac; exec ffmpeg "$@""#);
    let folder = Folder::new();
    let tags = source();
    let world = World::recorded(&folder, &[script.setting(), script.paths(), CORES], &[&tags]).await;
    let span = 7_450..8_450;
    let file = format!("{}.mp4", world.trimmed(&folder, &span));
    let response = world.get(0, &format!("/live/cam/{file}")).await;
    assert_ne!(header(&response, "retry-after"), "");
    refused(response, 503, "conversion-unavailable").await;
    fs::write(script.file("repaired"), "").unwrap();
    Content::of(&world.bytes_of(&file).await).assert_is(&tags, &span, &file);
}

#[actix_web::test]
async fn a_further_language_is_cut_too() {
    let folder = Folder::new();
    let source = source();
    let tags = split(&source, 5_000).0;
    let audio = Vec::from_iter(tags.iter().filter(|tag| tag.tag_type == 8).cloned());
    let (world, _nodes) = original_world(&folder, "1").await;
    let publisher = record(&world, &merge(&[tags, &second_track(&audio)])).await;
    finish(&world, publisher).await;
    let span = 1_050..3_240;
    let file = format!("{}.m3u8?audio=1&format=fmp4", world.trimmed(&folder, &span));
    Content::of(&world.bytes_of(&file).await).assert_is(tags, &span, &file);
}

#[actix_web::test]
async fn hevc_with_open_gops_is_cut_inwards() {
    let folder = Folder::new();
    let (tags, frames) = enhanced(7, HEVC);
    let (world, _nodes) = original_world(&folder, "1").await;
    let publisher = record(&world, &tags).await;
    finish(&world, publisher).await;
    let preview = world.preview(&format!("{ID}/cut.json?from=1.05&to=5.25")).await;
    let [first, end] = ["from_ms", "to_ms"].map(|name| usize::try_from(preview[name].as_u64().unwrap()).unwrap());
    assert!(
        preview["exact"] == false && (2_000..=2_200).contains(&first) && (4_950..=5_250).contains(&end),
        "{preview}"
    );
    let expected = &frames[20..20 + (end - first + 50) / 100];
    let id = world.trimmed(&folder, &(1_050..5_250));
    for file in ["m3u8?format=fmp4", "mp4"] {
        assert_eq!(Decoded::from_bytes(&world.bytes_of(&format!("{id}.{file}")).await).video(), expected, "{file}");
    }
    let converted = Decoded::from_bytes(&world.bytes_of(&format!("{id}.m3u8?video=h264")).await);
    assert_eq!(converted.video().len(), expected.len());
}

#[actix_web::test]
async fn a_recording_without_dates_is_cut_to_the_whole_segments_inside() {
    let folder = Folder::new();
    let (world, _) = World::with_store(&folder, &[CORES]).await;
    let segments = encode(4, "");
    let id = folder.store(&world, std::slice::from_ref(&segments));
    world.truth.recordings(|all| {
        let interval = Interval { from_ms: START_MS + 1_000, to_ms: Some(START_MS + 7_000) };
        all.rows.get_mut(&id).unwrap().interval = Some(interval);
        let stopped_ms = Some(START_MS + 8_000);
        all.timeline.push(TimelineEntry { id, started_ms: START_MS, stopped_ms, until_ms: stopped_ms });
    });
    let query = range_query(&(0..8_000));
    assert!(world.bytes_of(&format!("timeline.m3u8?{query}")).await == segments[1..3].concat());
    let expected = json!({"from_ms": START_MS + 2_000, "to_ms": START_MS + 6_000, "exact": false});
    assert_eq!(world.preview(&format!("timeline/cut.json?{query}")).await, expected);
    refused(world.get(0, &format!("/live/cam/{id}/0000000000000000.ts")).await, 404, "segment-not-found").await;
}

#[actix_web::test]
async fn a_rewind_starts_at_the_next_keyframe_and_grows_only_at_its_end() {
    let folder = Folder::new();
    let tags = source();
    let (world, nodes) = World::with_store(&folder, &[CORES]).await;
    let (first, rest) = split(&tags, 12_000);
    nodes[0].feed(first);
    world.truth.live_on(world.node(), "cam", 1);
    world.truth.record(ID, "cam", RecordingTask::Record);
    let whole = world.has_recorded(0, 10.0).await;
    let date = whole.text.lines().find_map(|line| line.strip_prefix("#EXT-X-PROGRAM-DATE-TIME:")).unwrap();
    let start_ms = proto::api::timestamp::parse(date).unwrap().unix_timestamp_nanos() / 1_000_000;
    // The same files under another id, whose rights the edge has not cached.
    let id = RecordingId::from_bytes([6; 16]);
    std::os::unix::fs::symlink(folder.recording(), folder.0.join(format!("cam/{id}"))).unwrap();
    let interval = Some(Interval { from_ms: u64::try_from(start_ms).unwrap() + 3_000, to_ms: None });
    world.truth.recordings(|all| all.rows.insert(id, RecordingAccess { exists: true, interval, ..Default::default() }));
    let file = format!("{id}.m3u8?format=fmp4");
    let early = world.list_of(&file).await;
    nodes[0].feed(rest);
    let later = world.reload_until(0, &format!("/live/cam/{file}"), |list| list.seconds() > 9.0).await;
    assert!(!later.is_ended() && later.text.starts_with(&early.text), "{}\n{}", early.text, later.text);
    assert_eq!(Content::of(&world.bytes_of(&file).await).numbers[..80], Vec::from_iter(80..160));
}

#[actix_web::test]
async fn a_programme_repeats_only_the_frames_of_its_trim() {
    let folder = Folder::new();
    let (world, _nodes) = original_world(&folder, "1").await;
    let publisher = record(&world, split(&source(), 10_000).0).await;
    finish(&world, publisher).await;
    let stream: proto::StreamId = "cam".parse().unwrap();
    let input = SourceInput::Recordings(Schedule {
        recordings: vec![(stream.clone(), ID)],
        trims: vec![(ID, Trim { from_ms: 7_650, to_ms: Some(8_850) })],
        start_ms: kit::clock::unix_ms(),
        repeats: true,
    });
    let work = SourceWork { stream, input, backup: false, revision: 0, replaces: None, leaving: false };
    world.truth.recordings(|all| all.programme = Some(work));
    until("it is on air", || async { world.get(0, "/live/cam.flv").await.status() == 200 }).await;
    let mut numbers = Content::of(&watch(&world, 0, "", 30).await).numbers;
    numbers.sort_unstable();
    numbers.dedup();
    assert_eq!(numbers, Vec::from_iter(75..87));
}
