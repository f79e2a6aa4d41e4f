//! Stream health of what ffmpeg's encoders produce.
#![expect(clippy::unwrap_used, reason = "helpers of tests")]

use media::{
    Inspector, TrackKind,
    format::flv::{Demuxer, Tag, read_file},
    health::assess,
};
use proto::api::{HealthStatus, LiveMedia, StreamHealth};
use std::{process::Command, time::Duration};

const END: Duration = Duration::from_secs(9);
const VIDEO: &str = "-c:v libx264 -profile:v baseline -g 60";
const AUDIO: &str = "-c:a aac -ar 48000 -ac 2";

/// Encodes 9 s and inspects them. `arrival` maps a timestamp to the time at which its tag arrives.
fn inspect(options: &str, arrival: impl Fn(u32) -> u32) -> Inspector {
    let arguments = format!("-v error -f lavfi -i testsrc2=s=64x36:r=30 -f lavfi -i sine -t 9 {options} -f flv -");
    let output = Command::new("ffmpeg").args(arguments.split_whitespace()).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let mut inspector = Inspector::default();
    for frame in read_file(&output.stdout) {
        inspector.push(Duration::from_millis(arrival(frame.dts.wrapping_ticks(1_000)).into()), &frame);
    }
    inspector
}

fn health(options: &str) -> (StreamHealth, LiveMedia) {
    assess(&inspect(options, |timestamp| timestamp), END).unwrap()
}

fn codes(health: &StreamHealth) -> Vec<&str> {
    health.warnings.iter().map(|warning| warning.code.as_str()).collect()
}

#[test]
fn recommended_settings_are_measured_and_healthy() {
    let (health, media) = health(&format!("{VIDEO} {AUDIO} -b:a 64k"));
    assert_eq!((health.status, codes(&health), health.stalls), (HealthStatus::Good, vec![], 0));
    let video = health.video.unwrap();
    let audio = health.audio.unwrap();
    assert_eq!((video.codec.as_str(), video.profile.as_deref()), ("H.264", Some("Constrained Baseline")));
    assert_eq!((video.width, video.height, video.frame_rate), (Some(64), Some(36), Some(30.0)));
    assert_eq!((video.keyframe_interval_ms, video.b_frames), (Some(2_000), false));
    assert_eq!((audio.codec.as_str(), audio.sample_rate, audio.channels), ("AAC", Some(48_000), Some(2)));
    assert!((58..=70).contains(&audio.kbps), "{}", audio.kbps);
    assert!(media.video && media.audio && media.webrtc);
}

#[test]
fn x264_defaults_need_hls_and_name_the_remedy() {
    let (health, media) = health("-c:v libx264 -c:a libmp3lame -ar 48000");
    assert_eq!((health.status, codes(&health)), (HealthStatus::Warning, vec!["b_frames", "long_keyframe_interval"]));
    assert!(health.warnings[1].message.contains("8.3 s"));
    assert!(health.warnings[1].remedy.contains("Keyframe Interval to 2 s"));
    let audio = health.audio.unwrap();
    assert_eq!((audio.codec.as_str(), audio.sample_rate, audio.channels), ("MP3", Some(48_000), Some(1)));
    assert!(media.video && media.audio && !media.webrtc);
}

#[test]
fn a_small_audience_is_sent_to_hls_only_for_video_that_browsers_play_that_way() {
    for (options, expected) in [
        ("", Some(21)),
        ("-s 1280x720 -preset ultrafast -bf 2 -t 2", Some(428)),
        ("-g 30 -x264-params open-gop=1", None),
        ("-g 30 -x264-params open-gop=1 -bsf:v filter_units=remove_types=5|6", None),
        ("-g 30 -x264-params open-gop=1 -bsf:v filter_units=remove_types=6", None),
        ("-g 60 -intra-refresh 1", None),
        ("-pix_fmt yuv444p", None),
    ] {
        let mut inspector = inspect(&format!("-c:v libx264 {options}"), |timestamp| timestamp);
        inspector.conversions.webrtc = Some(media::Conversion::Available);
        let (_, media) = assess(&inspector, END).unwrap();
        assert_eq!((media.webrtc, media.webrtc_from_viewers), (true, expected), "{options}");
    }
}

#[test]
fn each_problem_has_its_code_and_player_hints() {
    let high = "-c:v libx264 -bf 0 -g 60";
    // The hints are video, audio and WebRTC.
    for (options, expected, named, hints) in [
        (String::new(), "unsupported_video_codec", "FLV1", (false, true, true)),
        (format!("{VIDEO} -c:a pcm_alaw -ar 8000"), "unsupported_audio_codec", "G.711", (true, false, true)),
        (format!("{VIDEO} -intra-refresh 1"), "no_keyframes", "no keyframes", (false, true, true)),
        ("-c:v libx264 -g 60 -x264-params open-gop=1".into(), "b_frames no_keyframes", "IDR", (true, true, false)),
        (format!("{high} -g 600"), "long_keyframe_interval", "more than 8 s", (true, true, true)),
        (format!("{high} -pix_fmt yuv444p"), "unsupported_video_format", "4:4:4", (true, true, false)),
        (format!("{high} -pix_fmt yuv420p10le"), "unsupported_video_format", "8 bits", (true, true, false)),
        (format!("{high} -flags +ildct"), "unsupported_video_format", "interlaced", (true, true, false)),
        (format!("{VIDEO} -an"), "no_audio", "no audio", (true, false, true)),
        ("-vn".into(), "no_video", "no video", (false, true, true)),
    ] {
        let (health, media) = health(&options);
        assert_eq!(codes(&health).join(" "), expected, "{options}");
        assert!(health.warnings.last().unwrap().message.contains(named), "{health:?}");
        assert_eq!((media.video, media.audio, media.webrtc), hints, "{options}");
        assert_eq!(media.unplayable_video || media.unplayable_audio, health.status == HealthStatus::Error, "{options}");
    }
}

#[test]
fn a_stream_without_tracks_is_an_error() {
    assert_eq!(assess(&Inspector::default(), Duration::from_secs(2)), None);
    let (empty, media) = assess(&Inspector::default(), END).unwrap();
    assert_eq!((empty.status, codes(&empty)), (HealthStatus::Error, vec!["no_video", "no_audio"]));
    assert!(!media.video && !media.audio);
}

#[test]
fn late_media_is_a_stall_and_a_slide_show_is_not() {
    let late = inspect(VIDEO, |timestamp| if (3_000..5_000).contains(&timestamp) { 5_000 } else { timestamp });
    let (stalled, _) = assess(&late, END).unwrap();
    assert_eq!((stalled.stalls, codes(&stalled)), (1, vec!["stalls"]));
    assert_eq!(health("-c:v libx264 -r 0.5 -g 1 -an").0.stalls, 0);
}

#[test]
fn rtp_is_inspected_across_a_timestamp_wrap() {
    let sps = b"\x67\x42\xc0\x0c\xd9\x01\x41\x9f\x9f\x01\x10\0\0\x03\0\x10\0\0\x03\x03\x20\xf1\x42\xa4\x80";
    let mut inspector = Inspector::default();
    for frame in 0..225_u32 {
        let now = Duration::from_millis(40) * frame;
        let timestamp = (frame * 3_600).wrapping_sub(500_000);
        let unit_type = if frame % 50 == 0 { 5 } else { 1 };
        let stap_a = [&[24, 0, 25], &sps[..]].concat();
        // The second fragment would read as a B slice if it were taken for a start.
        for payload in [&stap_a[..], &[0x7C, 0x80 | unit_type, 0x9A], &[0x7C, 0x40 | unit_type, 0x9E], &[]] {
            inspector.rtp(now, TrackKind::Video, timestamp, payload);
        }
        inspector.rtp(now, TrackKind::Audio, frame * 1_920, &[0xFC, 1]);
    }
    let (health, _) = assess(&inspector, END).unwrap();
    assert_eq!(codes(&health), [""; 0]);
    let video = health.video.unwrap();
    assert_eq!((video.width, video.frame_rate, video.keyframe_interval_ms), (Some(320), Some(25.0), Some(2_000)));
    assert_eq!(health.audio.unwrap().channels, Some(2));
}

#[test]
fn captions_are_reported_once_seen() {
    let mut inspector = inspect(&format!("{VIDEO} -an"), |timestamp| timestamp);
    let has_captions = |inspector: &Inspector| assess(inspector, END).unwrap().1.captions;
    assert!(!has_captions(&inspector));
    let sei = b"\x27\x01\0\0\0\0\0\0\x12\x06\x04\x0e\xb5\0\x31GA94\x03\xc1\xff\xfc\x94\x20\xff\x80";
    inspector.push(END, &Demuxer::default().push(Tag::new(9, 9_000, sei.to_vec())).unwrap());
    assert!(has_captions(&inspector));
}

#[test]
fn a_track_that_stops_is_named_and_has_no_rate() {
    for (track, tag) in [("audio", 0x27), ("video", 0xAF)] {
        let tag = [&[tag, 1][..], &[0; 100]].concat();
        let mut inspector = inspect(&format!("{VIDEO} {AUDIO}"), |timestamp| timestamp);
        let mut continue_until = |range: std::ops::Range<u32>| {
            let end = Duration::from_millis(range.end.into());
            let tag_type = if track == "audio" { 9 } else { 8 };
            for at in range.step_by(40) {
                inspector.push(
                    Duration::from_millis(at.into()),
                    &Demuxer::default().push(Tag::new(tag_type, at, tag.to_vec())).unwrap(),
                );
            }
            assess(&inspector, end).unwrap().0
        };
        assert!(!codes(&continue_until(9_100..18_000)).contains(&"track_stopped"));
        let health = continue_until(18_000..20_000);
        let warning = health.warnings.iter().find(|warning| warning.code == "track_stopped").unwrap();
        assert!(warning.message.contains(&format!("stopped sending {track}")));
        let rates = (health.audio.unwrap().kbps > 0, health.video.unwrap().frame_rate.is_some());
        assert_eq!(rates, (track != "audio", track != "video"));
    }
}

#[test]
fn audio_that_cannot_become_opus_is_reported_and_sends_players_to_hls() {
    let mut inspector = inspect(&format!("{VIDEO} {AUDIO} -profile:a aac_main"), |timestamp| timestamp);
    inspector.conversions.webrtc_audio = media::Conversion::Impossible(proto::api::TranscodingProblem::Off);
    let (health, media) = assess(&inspector, END).unwrap();
    assert_eq!((codes(&health), media.audio, media.webrtc), (vec!["transcoding_unavailable"], true, false));
}
