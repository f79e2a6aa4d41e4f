//! FFmpeg decodes both containers to exactly what it decodes from the encoder's output.

use super::{
    packager::{OPTIONS, Packager},
    source::{Tags, without},
};
use media::{
    TrackKind,
    format::{cmaf, flv::Tag},
    hls::{Choice, Container},
};
use std::{
    io::Write as _,
    process::{Command, Stdio},
};

const SOURCES: &str = "-f lavfi -i testsrc2=s=96x54:r=25 -f lavfi -i sine=r=48000 -t 4";

/// Fails on any error message.
pub(crate) fn ffmpeg(arguments: &str, input: &[u8]) -> Vec<u8> {
    ffmpeg_except("\n", arguments, input)
}

/// Fails on any error message without the `expected` text.
pub(crate) fn ffmpeg_except(expected: &str, arguments: &str, input: &[u8]) -> Vec<u8> {
    let mut command = Command::new("ffmpeg");
    command.args(["-nostdin", "-v", "level+debug"]).args(arguments.split_whitespace());
    let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    let mut stdin = child.stdin.take().unwrap();
    let output = std::thread::scope(|scope| {
        scope.spawn(move || stdin.write_all(input));
        child.wait_with_output().unwrap()
    });
    let log = String::from_utf8_lossy(&output.stderr);
    let is_fault = |line: &&str| {
        ["[error]", "[fatal]", "Continuity check failed", "Packet corrupt"].iter().any(|text| line.contains(text))
    };
    let faults: Vec<_> = log.lines().filter(is_fault).filter(|line| !line.contains(expected)).collect();
    assert!(output.status.success() && faults.is_empty(), "{arguments}: {faults:#?}");
    output.stdout
}

pub(crate) fn encode(options: &str) -> Vec<u8> {
    ffmpeg(&format!("{SOURCES} {options} -f flv -"), &[])
}

pub(crate) fn tags(flv: &[u8], start: u32) -> Tags {
    let mut rest = &flv[13..];
    let tags = std::iter::from_fn(|| Tag::take(&mut rest));
    tags.map(|tag| ((start + tag.timestamp).into(), Tag::new(tag.tag_type, start + tag.timestamp, tag.body.to_vec())))
        .collect()
}

/// The checksums of the decoded frames of the first and the second track.
pub(crate) fn decode(file: &[u8]) -> [Vec<String>; 2] {
    let lines =
        String::from_utf8(ffmpeg("-i - -vsync passthrough -autoscale 0 -enc_time_base:v 1:1000 -f framecrc -", file))
            .unwrap();
    ['0', '1'].map(|track| {
        lines
            .lines()
            .filter(|line| line.starts_with(track))
            .map(|line| line.split(',').nth(5).unwrap().to_owned())
            .collect()
    })
}

/// All segments as one MP4 file and as one transport stream.
pub(crate) fn files(packager: &Packager) -> [Vec<u8>; 2] {
    let mut mp4 = packager.recording[0].init.data.to_vec();
    let mut ts = Vec::new();
    for segment in &packager.recording {
        mp4.extend_from_slice(&segment.data);
        ts.extend_from_slice(&cmaf::to_mpegts(&segment.init, &segment.data).unwrap());
    }
    [mp4, ts]
}

fn assert_decodes_like(source: &[u8], tags: Tags, codecs: &str) -> Packager {
    let packager = Packager::record(tags);
    let expected = decode(source);
    assert!(expected[0].len() > 1);
    assert_eq!(packager.recording[0].init.codecs(), codecs);
    files(&packager).iter().for_each(|file| assert_eq!(decode(file), expected, "{codecs}"));
    packager
}

fn round_trip(options: &str, codecs: &str) -> Packager {
    let flv = encode(options);
    assert_decodes_like(&flv, tags(&flv, 0), codecs)
}

#[test]
fn b_frames_and_a_long_gop_with_surround_audio() {
    let packager = round_trip("-c:v libx264 -c:a aac -ac 6 -aac_coder fast", "avc1.64000a,mp4a.40.2");
    assert_eq!(packager.window.container(), Container::Fmp4);
}

#[test]
fn mp3() {
    let packager = round_trip("-c:v libx264 -g 25 -bf 0 -c:a libmp3lame -ar 44100", "avc1.64000a,mp4a.40.34");
    assert_eq!(packager.window.container(), Container::Ts);
}

#[test]
fn aac_with_a_program_config_element() {
    round_trip("-vn -c:a aac -ac 2 -aac_pce 1 -aac_coder fast", "mp4a.40.2");
}

#[test]
fn one_frame_per_second_without_audio() {
    round_trip("-c:v libx264 -r 1 -an", "avc1.64000a");
}

#[test]
fn unsupported_codecs_are_left_out() {
    let codecs = |options| Packager::record(tags(&encode(options), 0)).recording[0].init.codecs();
    assert_eq!(codecs("-c:v flv -c:a aac"), "mp4a.40.2");
    assert_eq!(codecs("-c:v libx264 -c:a pcm_alaw -ar 8000"), "avc1.64000a");
}

#[test]
fn hevc_in_legacy_and_enhanced_tags() {
    let options =
        "-an -c:v libx265 -preset ultrafast -g 30 -tag:v hvc1 -movflags empty_moov+default_base_moof -f mp4 -";
    let mp4 = ffmpeg(&format!("{SOURCES} {options}"), &[]);
    let init = cmaf::Init::parse(mp4[..mp4.len().min(8_192)].to_vec().into()).unwrap();
    let track = init.tracks.video.as_ref().unwrap();
    let millis = |ticks: i64| ticks * 1_000 / i64::from(track.timescale);
    let samples = cmaf::samples(&init, &mp4).unwrap();
    let offsets: Vec<_> = samples.iter().map(|sample| millis(sample.composition_offset.into())).collect();
    for [config, key, inter] in
        [[&b"\x1c\0\0\0\0"[..], b"\x1c\x01", b"\x2c\x01"], [b"\x90hvc1", b"\x91hvc1", b"\xa1hvc1"]]
    {
        let mut tags = vec![(0, Tag::new(9, 0, [config, &track.format.config].concat()))];
        for (sample, offset) in samples.iter().zip(&offsets) {
            let body =
                [if sample.keyframe { key } else { inter }, &offset.to_be_bytes()[5..], &mp4[sample.range.clone()]];
            let at = millis(sample.dts.cast_signed());
            tags.push((at, Tag::new(9, at.try_into().unwrap(), body.concat())));
        }
        let packager = assert_decodes_like(&mp4, tags, "hvc1.1.6.L30.90");
        let stored = cmaf::samples(&packager.recording[0].init, &files(&packager)[0]).unwrap();
        assert!(stored.iter().map(|sample| i64::from(sample.composition_offset) / 90).eq(offsets.iter().copied()));
        assert!(
            packager
                .window
                .multivariant_playlist(|_| String::new(), OPTIONS.layout, Choice::default())
                .contains("RESOLUTION=96x54")
        );
    }
}

#[test]
fn a_change_of_both_formats_is_one_discontinuity() {
    let first = encode("-c:v libx264 -bf 0 -c:a aac");
    let second = encode("-c:v libx264 -bf 0 -s 64x36 -c:a aac -ac 2");
    let packager = Packager::record([tags(&first, 0), tags(&second, 4_040)].concat());
    assert_eq!(packager.discontinuities(), 1);
    assert!(packager.recording.iter().all(|segment| segment.independent || !segment.discontinuity));
    assert_eq!(decode(&files(&packager)[1])[0], [&*decode(&first)[0], &decode(&second)[0]].concat());
}

#[test]
fn inserted_silence_decodes() {
    for codec in ["aac", "libmp3lame -reservoir 0"] {
        let packager = Packager::record(without(tags(&encode(&format!("-vn -c:a {codec}")), 0), 1_000..2_500));
        let [frames, _] = decode(&files(&packager)[1]);
        assert_eq!(frames.len(), packager.stored(TrackKind::Audio).len());
        assert!(frames.iter().filter(|checksum| checksum.trim() == "0x00000000").count() > 55, "{codec}");
    }
}

#[test]
fn the_keyframe_file_starts_with_a_complete_frame_also_with_intra_refresh() {
    for options in ["-g 30", "-g 30 -bf 0 -intra-refresh 1"] {
        let flv = encode(&format!("-an -c:v libx264 {options}"));
        let file = Packager::record(tags(&flv, 0)).window.keyframe().unwrap();
        assert!(decode(&flv)[0][60..].contains(&decode(&file)[0][0]), "{options}");
    }
}
