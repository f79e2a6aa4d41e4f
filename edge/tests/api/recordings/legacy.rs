//! MPEG-TS recordings: those of version 0.1.

use super::{
    Folder, ID,
    clips::{AUDIO_PID, DecodedTrack, VIDEO_PID, encode, without},
    decoded::Decoded,
};
use crate::helpers::{World, header, live::clip, refused};
use proto::{RecordingId, internal::RecordingTask};
use std::fs;

async fn download(world: &World, folder: &Folder, id: RecordingId) -> Vec<DecodedTrack> {
    let response = world.get(0, &format!("/live/cam/{id}.mp4")).await;
    assert_eq!((response.status().as_u16(), header(&response, "content-type")), (200, "video/mp4".into()));
    let bytes = response.bytes().await.unwrap();
    assert!(bytes[bytes.len() - 12..].starts_with(b"mfro"));
    folder.probe(&bytes)
}

/// Each case has a name, publishes, the video frames expected, and each track's codec and end in seconds.
type Case<'a> = (&'a str, Vec<Vec<Vec<u8>>>, usize, &'a [(&'a str, f64)]);

async fn check(cases: Vec<Case<'_>>) {
    let folder = Folder::new();
    let (world, _) = World::with_store(&folder, &[]).await;
    for (name, publishes, video_frames, expected) in cases {
        eprintln!("case: {name}");
        let tracks = download(&world, &folder, folder.store(&world, &publishes)).await;
        let fits = |(track, (codec, end)): (&DecodedTrack, &(&str, f64))| {
            track.codec == *codec && (track.last - end).abs() < 0.4
        };
        assert!(tracks.len() == expected.len() && tracks.iter().zip(expected).all(fits), "{tracks:?}");
        assert_eq!(tracks.iter().find(|track| track.codec == "h264").map_or(0, |track| track.frames), video_frames);
    }
}

#[actix_web::test]
async fn an_mp4_has_exactly_the_tracks_with_media() {
    let both = encode(6, "");
    let mp3 = encode(2, "-c:a libmp3lame -ar 11025");
    let video = without(AUDIO_PID, &both);
    let audio = without(VIDEO_PID, &both);
    check(vec![
        ("both", vec![both.clone()], 120, &[("h264", 12.0), ("aac", 12.0)]),
        ("video only", vec![video.clone()], 120, &[("h264", 12.0)]),
        ("audio only", vec![audio.clone()], 0, &[("aac", 12.0)]),
        ("MP3", vec![mp3.clone()], 40, &[("h264", 4.0), ("mp3", 4.0)]),
        ("video ends", vec![both.clone(), audio.clone()], 120, &[("h264", 12.0), ("aac", 24.0)]),
        ("audio joins", vec![video, both.clone()], 240, &[("h264", 24.0), ("aac", 24.0)]),
        ("video joins, with placeholders", vec![audio, both.clone()], 123, &[("h264", 24.0), ("aac", 24.0)]),
        ("AAC, then MP3", vec![both, mp3], 160, &[("h264", 16.0), ("aac", 12.0), ("mp3", 16.0)]),
        ("starts between keyframes", vec![encode(7, "-g 120").split_off(1)], 23, &[("h264", 12.0), ("aac", 12.0)]),
    ])
    .await;
}

#[actix_web::test]
async fn an_mp4_stays_in_sync_across_pauses_reconnects_jumps_and_wraps() {
    let long = encode(10, "");
    let early = encode(2, "");
    let late = encode(2, "-output_ts_offset 3600");
    let paused = |pid| vec![[&long[..1], &without(pid, &long[1..8]), &long[8..]].concat()];
    let twenty = [("h264", 20.0), ("aac", 20.0)];
    let eight = [("h264", 8.0), ("aac", 8.0)];
    check(vec![
        ("video pauses", paused(VIDEO_PID), 60, &twenty),
        ("audio pauses", paused(AUDIO_PID), 200, &twenty),
        ("reconnect", vec![early.clone(), early.clone()], 80, &eight),
        ("forward", vec![[early.clone(), late.clone()].concat()], 80, &eight),
        ("backward", vec![[late, early].concat()], 80, &eight),
        ("wrap", vec![encode(4, "-output_ts_offset 95441")], 80, &eight),
    ])
    .await;
}

#[actix_web::test]
async fn audio_keeps_its_speed_when_the_sample_rate_changes() {
    let folder = Folder::new();
    let (world, _) = World::with_store(&folder, &[]).await;
    let id = folder.store(&world, &[encode(1, "-ac 2"), encode(5, "-ar 44100")]);
    let tracks = download(&world, &folder, id).await;
    assert!((tracks[1].sample_seconds - 12.0).abs() < 0.2, "{tracks:?}");
}

#[actix_web::test]
async fn an_incomplete_download_never_looks_whole() {
    let folder = Folder::new();
    let mut segments = encode(20, "");
    let (world, _) = World::with_store(&folder, &[]).await;
    let missing = folder.store(&world, std::slice::from_ref(&segments));
    fs::remove_file(folder.0.join(format!("cam/{missing}/0000000000000018.ts"))).unwrap();
    let empty = folder.store(&world, &[without(VIDEO_PID, &without(AUDIO_PID, &segments))]);
    for id in [missing, empty] {
        refused(world.get(0, &format!("/live/cam/{id}.mp4")).await, 500, "download-failed").await;
    }
    let (failing, _) = World::with_store(&folder, &[("EDGE_FFMPEG", "false")]).await;
    let whole = folder.store(&failing, std::slice::from_ref(&segments));
    refused(failing.get(0, &format!("/live/cam/{whole}.mp4")).await, 500, "download-failed").await;

    segments[18].truncate(1_000);
    let url = world.url(&format!("/live/cam/{}.mp4", folder.store(&world, &[segments])));
    let body = async { world.http.get(url).send().await?.error_for_status()?.bytes().await };
    assert!(body.await.is_err());
}

#[actix_web::test]
async fn clips_and_thumbnails_go_back_to_a_segment_with_a_keyframe() {
    let folder = Folder::new();
    let segments = encode(7, "-g 60 -bf 0");
    let (world, _) = World::with_store(&folder, &[]).await;
    let id = folder.store(&world, &[segments[1..].to_vec()]);
    let source = Decoded::from_bytes(&segments.concat()).video();
    assert_eq!(world.download(id, "from=7&to=9").await.video(), source[60..120]);
    let thumbnail = async |second: u8| world.fetch(&format!("/live/cam/{id}.jpg?at={second}")).await;
    assert!(thumbnail(0).await == thumbnail(9).await && thumbnail(9).await != thumbnail(10).await);
}

#[actix_web::test]
async fn an_old_edges_recording_and_spool_are_continued_and_completed() {
    let folder = Folder::new();
    let old = encode(2, "-bf 0");
    let tags = clip(2, "-bf 0 -vf negate");
    let (world, nodes) = World::with_store(&folder, &[]).await;
    let spool = folder.0.join(format!("spool/cam.{ID}.7"));
    for (path, content) in [
        (folder.recording().join("0000000067108864.ts"), &old[0][..]),
        (
            folder.recording().join("parts/0000000067108864-1.m3u8"),
            b"#EXTM3U\n#EXTINF:2.000,\n../0000000067108864.ts\n",
        ),
        (spool.join("2000-0-0000000067108865.ts"), &old[1]),
        (spool.join("lock"), b""),
    ] {
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, content).unwrap();
    }
    world.truth.live_on(world.node(), "cam", 1);
    world.truth.record(ID, "cam", RecordingTask::Record);
    world.has_recorded(0, 4.0).await;
    nodes[0].feed(&tags);
    world.has_recorded(0, 6.0).await;
    assert_eq!(world.finish().await.gaps, 0);
    let expected = [Decoded::from_bytes(&old.concat()).video(), Decoded::from_tags(&tags).video()].concat();
    assert_eq!(world.download(ID, "").await.video(), expected);
}
