//! Conversion and ladders with the real ffmpeg, as HLS players get them.

use super::{
    helpers::{
        World, header,
        live::{clip, decode, split},
        rtmp::Caller,
        script::FfmpegScript,
        until,
    },
    hls::List,
    hls_cluster::add_peer,
};
use media::{
    PerTrack,
    format::flv::{Tag, file_header},
};
use proto::{
    api::{Rendition, Transcoding, TranscodingProblem},
    session::Role,
    stream::Visibility,
};
use std::{fs::File, time::Duration};
use tokio::time::{Instant, sleep_until};

const LEGACY_CODECS: &str = "-c:v flv1 -c:a pcm_alaw -ar 8000";
const LARGE: &str = "-s 320x180 -aspect 16:9";

/// Sends at four times real time, which the transcoder and the pacer follow.
async fn send(publisher: &mut Caller, tags: &[Tag]) {
    send_at(4, publisher, tags).await;
}

async fn send_at(speed: u32, publisher: &mut Caller, tags: &[Tag]) {
    let start = Instant::now();
    for tag in tags {
        sleep_until(start + Duration::from_millis(tag.timestamp.saturating_sub(tags[0].timestamp).into()) / speed)
            .await;
        publisher.send_tags(std::slice::from_ref(tag)).await;
    }
}

async fn transcoding_until(world: &World, condition: impl Fn(&Transcoding) -> bool) -> proto::api::HealthReport {
    let report = || world.truth.health().filter(|report| report.health.transcoding.as_ref().is_some_and(&condition));
    until("health describes the transcoding", || async { report().is_some() }).await;
    report().unwrap()
}

async fn metric(world: &World, edge: usize, name: &str) -> String {
    let text = world.get(edge, "/metrics").await.text().await.unwrap();
    text.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' ')).unwrap().to_owned()
}

#[actix_web::test]
async fn other_codecs_play_as_h264_and_aac() {
    let (world, _nodes) = World::with_media(1, &[]).await;
    let mut publisher = world.publish_rtmp().await;
    send(&mut publisher, &clip(7, LEGACY_CODECS)).await;
    let media = transcoding_until(&world, |found| found.video && found.audio && found.active).await.media;
    assert!(media.video && media.audio && media.webrtc && !media.unplayable_video && !media.unplayable_audio);
    let list = world.reload_until(0, &world.viewer(0, "").await, |list| list.seconds() > 5.9).await;
    let (video, audio) = decode(world.concatenate(0, &list).await);
    assert!(video >= 60 && audio >= 275, "{video} video and {audio} audio frames in {}", list.text);
    drop(publisher);
    until("ffmpeg has exited", || async { metric(&world, 0, "keystone_edge_transcode_jobs").await == "0" }).await;
}

/// An ffmpeg that starts once the returned file is unlocked.
fn late_ffmpeg() -> (FfmpegScript, File) {
    let script = FfmpegScript::new(r#"flock --shared gate true; exec ffmpeg "$@""#);
    let gate = File::create(script.file("gate")).unwrap();
    gate.lock().unwrap();
    (script, gate)
}

#[actix_web::test]
async fn flv_lists_converted_audio_before_ffmpeg_has_started() {
    let (script, _gate) = late_ffmpeg();
    let (world, _nodes) = World::with_media(1, &[script.setting(), script.paths()]).await;
    let mut publisher = world.publish_rtmp().await;
    send_at(1, &mut publisher, &clip(3, "-c:a pcm_alaw -ar 8000")).await;
    let start = world.get(0, "/live/cam.flv").await.chunk().await.unwrap().unwrap();
    assert_eq!(start[..13], file_header(PerTrack { audio: true, video: true }));
}

/// Players take their tracks from the first segment, so it must have the converted one however busy the machine is.
async fn plays_from_the_start_although_ffmpeg_is_late(codecs: &str) {
    let (script, gate) = late_ffmpeg();
    let (world, _nodes) = World::with_media(1, &[script.setting(), script.paths()]).await;
    let tags = clip(11, codecs);
    let mut publisher = world.publish_rtmp().await;
    let (before, after) = split(&tags, 4_000);
    send_at(1, &mut publisher, before).await;
    gate.unlock().unwrap();
    send_at(1, &mut publisher, after).await;
    let list = world.reload_until(0, &world.viewer(0, "").await, |list| list.seconds() > 7.9).await;
    assert_eq!(list.tagged("#EXT-X-MAP:").len(), 1, "{}", list.text);
    let (video, audio) = decode(world.concatenate(0, &list).await);
    // The clip has 10 video frames a second, and AAC has 46.875.
    let seconds = [video as f64 / 10.0, audio as f64 / 46.875];
    assert!(seconds.iter().all(|own| (own - list.seconds()).abs() < 0.2), "{seconds:?} in {}", list.text);
}

#[actix_web::test]
async fn hls_waits_for_converted_audio() {
    plays_from_the_start_although_ffmpeg_is_late("-c:a pcm_alaw -ar 8000").await;
}

#[actix_web::test]
async fn hls_waits_for_converted_video() {
    plays_from_the_start_although_ffmpeg_is_late("-c:v flv1").await;
}

#[actix_web::test]
async fn audio_plays_on_and_health_says_why_when_video_cannot_be_converted() {
    for (setting, problem) in [
        (("EDGE_TRANSCODE_CORES", "off"), TranscodingProblem::Off),
        (("EDGE_TRANSCODE_CORES", "0.01"), TranscodingProblem::NoCapacity),
        (("EDGE_FFMPEG", "/nowhere/ffmpeg"), TranscodingProblem::FfmpegMissing),
        (("EDGE_TRANSCODE_ENCODER", "no_such_encoder"), TranscodingProblem::Failed),
        (("EDGE_TRANSCODE_CORES", "1"), TranscodingProblem::Quota),
    ] {
        let (world, _nodes) = World::with_media(1, &[setting]).await;
        world.truth.set_transcoding(&[], problem != TranscodingProblem::Quota);
        let mut publisher = world.publish_rtmp().await;
        send(&mut publisher, &clip(5, "-c:v flv1")).await;
        let report = transcoding_until(&world, |found| found.problem == Some(problem)).await;
        assert!(report.media.audio && report.media.unplayable_video, "{problem:?}");
        assert!(report.health.warnings.iter().any(|warning| warning.code == "transcoding_unavailable"));
        let list = world.reload_until(0, &world.viewer(0, "").await, |list| list.seconds() > 1.9).await;
        assert!(decode(world.concatenate(0, &list).await).1 > 85, "{problem:?}");
    }
}

#[actix_web::test]
async fn a_faster_copy_is_made_when_the_best_exceeds_the_budget() {
    // At 10 fps, the three presets cost 0.05, 0.034 and 0.03 cores.
    let (world, _nodes) = World::with_media(1, &[("EDGE_TRANSCODE_CORES", "0.04")]).await;
    let mut publisher = world.publish_rtmp().await;
    let tags = clip(5, "-s 640x360 -aspect 16:9");
    let (first, rest) = split(&tags, 2_500);
    send(&mut publisher, first).await;
    assert!(transcoding_until(&world, |found| !found.active).await.media.webrtc);
    assert_eq!(world.watch("cam").await.status(), 201);
    send(&mut publisher, rest).await;
    transcoding_until(&world, |found| found.active && found.problem.is_none()).await;
}

#[actix_web::test]
async fn the_first_viewer_of_a_copy_that_is_too_slow_loses_no_frame() {
    let script = FfmpegScript::new(r#"case "$*" in *split=*) echo $$ >pid;; esac; exec ffmpeg "$@""#);
    let (world, _nodes) =
        World::with_media(1, &[script.setting(), script.paths(), ("EDGE_TRANSCODE_CORES", "1")]).await;
    let tags = clip(40, "-s 640x360 -aspect 16:9 -preset superfast");
    let mut publisher = world.publish_rtmp().await;
    let watch = async {
        transcoding_until(&world, |found| !found.active).await;
        let copy = world.viewer(0, "?format=ts").await.replace("cam.ts", "cam.h264.ts");
        let first = world.reload_until(0, &copy, |list| list.seconds() > 1.9).await;
        let pid = rustix::process::Pid::from_raw(script.read("pid").parse().unwrap()).unwrap();
        rustix::process::kill_process(pid, rustix::process::Signal::STOP).unwrap();
        let list = world.reload_until(0, &copy, |list| list.next_sequence() >= first.next_sequence() + 3).await;
        assert!(list.uris.contains(first.uris.last().unwrap()), "{}\n{}", first.text, list.text);
        assert_eq!(decode(world.concatenate(0, &list).await).0, list.uris.len() * 20);
        assert_eq!(metric(&world, 0, "keystone_edge_transcode_failures_total{reason=\"too_slow\"}").await, "1");
    };
    tokio::select! {
        () = watch => {}
        () = send_at(1, &mut publisher, &tags) => panic!("the clip has ended"),
    }
}

#[actix_web::test]
async fn b_frames_are_converted_only_for_webrtc_viewers() {
    for (cores, webrtc) in [("1", true), ("off", false)] {
        let (world, _nodes) = World::with_media(1, &[("EDGE_TRANSCODE_CORES", cores)]).await;
        let mut publisher = world.publish_rtmp().await;
        let tags = clip(5, "");
        let (first, rest) = split(&tags, 2_500);
        send(&mut publisher, first).await;
        assert_eq!(transcoding_until(&world, |found| !found.active).await.media.webrtc, webrtc);
        assert_eq!(world.watch("cam").await.status(), 201);
        send(&mut publisher, rest).await;
        transcoding_until(&world, |found| found.active == webrtc).await;
    }
}

/// The variants' playlists, once each has at least `seconds`.
async fn variants(world: &World, edge: usize, seconds: f64) -> Vec<List> {
    let multivariant = List::of(world.get(edge, "/live/cam.m3u8").await).await;
    assert!(
        multivariant.text.contains("RESOLUTION=320x180") && multivariant.text.contains("RESOLUTION=256x144"),
        "{}",
        multivariant.text
    );
    let mut lists = Vec::new();
    for uri in &multivariant.uris {
        lists.push(world.reload_until(edge, &format!("/live/{uri}"), |list| list.seconds() > seconds).await);
    }
    lists
}

#[actix_web::test]
async fn ladder_runs_on_an_edge_with_room_and_matches_its_source() {
    let (mut world, _nodes) = World::with_media(1, &[("EDGE_TRANSCODE_CORES", "1")]).await;
    world.set("EDGE_TRANSCODE_CORES", "off");
    let ingest = add_peer(&mut world).await;
    world.truth.set_transcoding(&[Rendition::P720, Rendition::P144], true);
    let mut publisher = world.publish_rtmp_at(ingest).await;
    send(&mut publisher, &clip(11, LARGE)).await;
    let names = transcoding_until(&world, |found| found.active).await.media.renditions;
    assert!(names.iter().map(|info| info.name).eq([Rendition::Source, Rendition::P144]));
    assert_eq!(metric(&world, 0, "keystone_edge_transcode_jobs").await, "1");
    let [source, small] = &variants(&world, 0, 7.9).await[..] else { panic!("not two variants") };
    let timing = |list: &List| {
        let segments = list.parsed.segments.values().filter(|segment| !segment.is_gap);
        segments.map(|segment| (segment.date, segment.duration)).collect::<Vec<_>>()
    };
    let skipped = usize::try_from(small.first_sequence() - source.first_sequence()).unwrap();
    assert_eq!(timing(small)[..4], timing(source)[skipped..][..4]);
    let file = world.concatenate(0, small).await;
    assert!(file == world.concatenate(ingest, small).await);
    let (video, audio) = decode(file);
    assert!(video == small.uris.len() * 20 && audio >= small.uris.len() * 92, "{video} video and {audio} audio frames");
    let transport_stream = small.uris[1].replace(".m4s", ".ts");
    let response = world.get(0, &format!("/live/{transport_stream}")).await;
    assert_eq!(header(&response, "content-type"), "video/mp2t");
    assert_eq!(decode(response.bytes().await.unwrap().into()).0, 20);
}

#[actix_web::test]
async fn ladder_continues_after_ffmpeg_is_killed_and_ends_when_it_is_removed() {
    let script = FfmpegScript::new(r#"echo $$ >pid; exec ffmpeg "$@""#);
    let (world, _nodes) = World::with_media(1, &[script.setting(), script.paths()]).await;
    world.truth.set_transcoding(&[Rendition::P144], true);
    let mut publisher = world.publish_rtmp().await;
    let tags = clip(29, LARGE);
    let (before, after) = split(&tags, 23_000);
    send(&mut publisher, before).await;
    let pid = rustix::process::Pid::from_raw(script.read("pid").parse().unwrap()).unwrap();
    rustix::process::kill_process(pid, rustix::process::Signal::KILL).unwrap();
    send(&mut publisher, after).await;
    let multivariant = List::of(world.get(0, "/live/cam.m3u8").await).await;
    let [source, small] = [0, 1].map(|index| format!("/live/{}", multivariant.uris[index]));
    let newest = List::of(world.get(0, &source).await).await.next_sequence();
    let list = world.reload_until(0, &small, |list| list.next_sequence() >= newest).await;
    playlists::check_reports(&multivariant.parsed, &multivariant.uris[1], &list.parsed).unwrap();
    assert!(list.seconds() > 12.0 && !list.text.contains("#EXT-X-DISCONTINUITY\n"), "{}", list.text);
    assert_eq!(decode(world.concatenate(0, &list).await).0, list.uris.len() * 20);
    assert_eq!(metric(&world, 0, "keystone_edge_transcode_failures_total{reason=\"failed\"}").await, "1");

    // No frame follows, so only the new setting can remove the variant.
    world.truth.set_transcoding(&[], true);
    until("the variant is gone", || async { world.get(0, &small).await.status() == 404 }).await;
    assert_eq!(world.get(0, &source).await.status(), 200);
}

/// Waits until the edges list the jobs of exactly these streams, oldest first.
async fn jobs_until(world: &World, expected: [&str; 2]) {
    let streams = || {
        let jobs = world.truth.edges().into_iter().flat_map(|edge| edge.transcoding_jobs);
        let mut jobs: Vec<_> = jobs.filter(|job| job.owner.is_some()).collect();
        jobs.sort_by_key(|job| job.started_ms);
        jobs.into_iter().map(|job| job.stream.unwrap().to_string()).collect::<Vec<_>>()
    };
    until(&format!("the jobs are those of {expected:?}"), || async { streams() == expected }).await;
}

/// One account's two streams, encoded with `first`, fill the budget. Then another account publishes `cam`.
///
/// There is an edge for each of `budgets`, and the last has the publishers.
async fn compete(first: &str, second: &str, budgets: &[&str]) {
    let (mut world, _nodes) = World::with_media(1, &[("EDGE_TRANSCODE_CORES", budgets[0])]).await;
    let mut edge = 0;
    for budget in &budgets[1..] {
        world.set("EDGE_TRANSCODE_CORES", budget);
        edge = add_peer(&mut world).await;
    }
    world.truth.set_transcoding(&[Rendition::P144], true);
    let mut publishers = Vec::new();
    let tags = clip(40, first);
    let cam = clip(40, second);
    let (start, rest) = split(&tags, 4_000);
    for stream in ["a1", "a2"] {
        world.truth.add_stream(stream, Visibility::Public);
        let name = format!("{stream}?token={}", world.token(stream, Role::Publish));
        let mut publisher =
            Caller::connect(world.rtmp_at(edge), Role::Publish, "rtmp://edge/live", &name).await.accepted();
        send(&mut publisher, start).await;
        publishers.push(publisher);
    }
    let others = futures_util::future::join_all(publishers.iter_mut().map(|publisher| send_at(1, publisher, rest)));
    let compete = async {
        jobs_until(&world, ["a1", "a2"]).await;
        let mut publisher = world.publish_rtmp_at(edge).await;
        let outcome = async {
            jobs_until(&world, ["a1", "cam"]).await;
            let failures = "keystone_edge_transcode_failures_total{reason=\"no_capacity\"}";
            assert_ne!(metric(&world, edge, failures).await, "0");
            // While a conversion waits for room, the audio plays alone.
            let multivariant = world.reload_until(edge, "/live/cam.m3u8", |list| list.text.contains("avc1")).await;
            assert_eq!(multivariant.uris.len(), if second == LARGE { 2 } else { 1 }, "{}", multivariant.text);
            let smallest = format!("/live/{}", multivariant.uris.last().unwrap());
            let list = world.reload_until(edge, &smallest, |list| list.last_section().seconds() > 3.9).await;
            let list = list.last_section();
            assert!(decode(world.concatenate(edge, &list).await).0 >= 20, "{}", list.text);
        };
        tokio::select! {
            () = outcome => {}
            () = send_at(1, &mut publisher, &cam) => panic!("the clip has ended"),
        }
    };
    tokio::select! {
        () = compete => {}
        _ = others => panic!("the clips have ended"),
    }
}

#[actix_web::test]
async fn conversion_displaces_a_ladder_on_another_edge() {
    compete(LARGE, "-c:v flv1", &["0.06", "off"]).await;
}

#[actix_web::test]
async fn accounts_share_the_budget_for_conversions_across_edges() {
    compete("-c:v flv1", "-c:v flv1", &["0.03", "0.03"]).await;
}

#[actix_web::test]
async fn accounts_share_the_budget_for_ladders() {
    compete(LARGE, LARGE, &["0.06"]).await;
}
