//! Each codec goes through the real ffmpeg with a job's input and arguments, and must keep its frames and timestamps.
#![expect(clippy::unwrap_used, reason = "helpers of tests")]

use bytes::BytesMut;
use media::{
    Demuxed, Frame, MediaTime, TrackKind,
    codec::{Codec, h264::DecoderConfig},
    format::{flv, mpegts, normalize::Normalizer},
    transcode::{Input, Job, VideoProfile, ladder},
};
use proto::{api::Rendition, wire::srt::TrackSelection};
use std::{
    io::Write as _,
    process::{Command, Stdio},
    time::Duration,
};

const VIDEO: &str = "-f lavfi -i testsrc2=s=176x144:r=25 -t 3";
const AUDIO: &str = "-f lavfi -i sine=r=48000 -t 3";

fn ffmpeg(arguments: &str, input: Vec<u8>) -> Vec<u8> {
    let mut command = Command::new("ffmpeg");
    command.args(["-v", "error"]).args(arguments.split_whitespace());
    let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    let mut stdin = child.stdin.take().unwrap();
    let writer = std::thread::spawn(move || stdin.write_all(&input));
    let output = child.wait_with_output().unwrap();
    assert!(output.status.success(), "{arguments}: {}", String::from_utf8_lossy(&output.stderr));
    writer.join().unwrap().unwrap();
    output.stdout
}

fn tags(file: &[u8]) -> impl Iterator<Item = flv::Tag> {
    let mut input = BytesMut::from(&file[13..]);
    std::iter::from_fn(move || flv::Tag::split_from(&mut input))
}

fn from_tags(tags: impl Iterator<Item = flv::Tag>) -> Vec<Frame> {
    let mut demuxer = flv::Demuxer::default();
    tags.filter_map(|tag| demuxer.push(tag)).collect()
}

fn from_flv(options: &str) -> Vec<Frame> {
    from_tags(tags(&ffmpeg(&format!("{options} -f flv -"), Vec::new())))
}

fn from_mpegts(options: &str) -> Vec<Frame> {
    let mut demuxer = mpegts::Demuxer::new(TrackSelection::default());
    let mut items = Vec::new();
    demuxer.push(Duration::ZERO, &ffmpeg(&format!("{options} -f mpegts -"), Vec::new()), &mut items);
    demuxer.finish(&mut items);
    let mut normalizer = Normalizer::default();
    let mut normalized = Vec::new();
    items.into_iter().for_each(|item| normalizer.push(item, &mut normalized));
    assert!(!normalized.iter().any(|item| matches!(item, Demuxed::Loss | Demuxed::Unusable(_))));
    normalized.iter().filter_map(Demuxed::frame).cloned().collect()
}

/// Debian 12's FFmpeg cannot write Enhanced RTMP, so the frames of an IVF file are wrapped here.
fn from_enhanced_rtmp(options: &str, four_cc: &[u8]) -> Vec<Frame> {
    let file = ffmpeg(&format!("{VIDEO} {options} -f ivf -"), Vec::new());
    let mut rest = &file[32..];
    from_tags((0..).map_while(|index| {
        let len = u32::from_le_bytes(*rest.split_off(..12)?.first_chunk()?);
        let first = if index == 0 { 0x91 } else { 0xA1 };
        Some(flv::Tag::new(9, index * 40, [&[first], four_cc, rest.split_off(..len as usize)?].concat()))
    }))
}

fn run(frames: &[Frame], job: impl FnOnce(&Input) -> Job) -> Vec<Frame> {
    let (mut input, header) = Input::new(&frames[0], 25);
    let job = job(&input);
    let mut bytes = header.to_vec();
    frames.iter().for_each(|frame| bytes.extend(input.write(frame)));
    let [before, after] = [Job::input_arguments(), job.output_arguments("libx264", 1)].map(|words| words.join(" "));
    let output = ffmpeg(&format!("{before} -f {} -i - {after}", job.container().demuxer()), bytes);
    tags(&output).filter_map(|tag| input.read(0, tag)).collect()
}

fn times(times: impl Iterator<Item = MediaTime>) -> Vec<i64> {
    let mut millis: Vec<_> = times.map(MediaTime::millis).collect();
    millis.sort_unstable();
    millis
}

fn size(frame: &Frame) -> (u32, u32) {
    DecoderConfig::parse(&frame.format().unwrap().config).unwrap().dimensions().unwrap()
}

#[test]
fn video_keeps_every_frame_and_timestamp() {
    let sources = [
        (from_flv(&format!("{VIDEO} -c:v flv1")), (176, 144)),
        (from_mpegts(&format!("{VIDEO} -c:v mpeg2video -bf 2 -aspect 16:9")), (256, 144)),
        (from_mpegts(&format!("{VIDEO} -c:v mpeg4")), (176, 144)),
        (from_mpegts(&format!("{VIDEO} -c:v libx265 -preset ultrafast -x265-params log-level=error")), (176, 144)),
        (from_enhanced_rtmp("-c:v libvpx -deadline realtime", b"vp08"), (176, 144)),
        (from_enhanced_rtmp("-c:v libvpx-vp9 -deadline realtime", b"vp09"), (176, 144)),
        (from_enhanced_rtmp("-c:v libaom-av1 -usage realtime -cpu-used 8", b"av01"), (176, 144)),
    ];
    for (frames, expected) in sources {
        let codec = frames[0].codec().name();
        let output = run(&frames, |_| Job::conversion(&frames[0]).unwrap());
        assert_eq!(times(output.iter().map(|frame| frame.pts)), times(frames.iter().map(|frame| frame.pts)), "{codec}");
        let Some(Job::Video { size: input_size, .. }) = Job::conversion(&frames[0]) else {
            panic!("{codec} is not video")
        };
        assert_eq!(input_size, matches!(codec, "HEVC" | "VP9").then_some((176, 144)), "{codec}");
        let keyframes: Vec<_> = (0..output.len()).filter(|index| output[*index].keyframe).collect();
        assert_eq!((keyframes, size(&output[0])), (vec![0, 25, 50], expected), "{codec}");
    }
}

#[test]
fn audio_becomes_continuous_aac_at_the_same_time() {
    let by_rtmp = [
        "pcm_alaw -ar 8000",
        "pcm_mulaw -ar 8000",
        "libspeex -ar 16000",
        "nellymoser -ar 22050",
        "pcm_s16le -ar 44100",
    ];
    let by_srt = ["mp2", "ac3 -ac 6", "eac3", "libopus", "aac -mpegts_flags latm"];
    let by_rtmp = by_rtmp.map(|codec| from_flv(&format!("{AUDIO} -c:a {codec}")));
    for frames in by_rtmp.into_iter().chain(by_srt.map(|codec| from_mpegts(&format!("{AUDIO} -c:a {codec}")))) {
        let codec = frames[0].codec().name();
        let output = run(&frames, |_| Job::conversion(&frames[0]).unwrap());
        assert!(
            output.iter().all(|frame| frame.kind() == TrackKind::Audio && frame.format().unwrap().codec == Codec::Aac)
        );
        // The encoder's first frame precedes the input.
        let start = (output[1].pts - frames[0].pts).millis();
        let steps: Vec<_> = output.windows(2).map(|pair| (pair[1].pts - pair[0].pts).millis()).collect();
        assert!(start.abs() <= 2 && (140..=145).contains(&steps.len()), "{codec}: {start} ms, {} frames", steps.len());
        assert!(steps.iter().all(|step| (20..=23).contains(step)), "{codec}: {steps:?}");
    }
}

#[test]
fn rendition_has_the_keyframes_of_its_source_and_one_each_second() {
    let frames =
        from_flv("-f lavfi -i testsrc2=s=180x320:r=25 -t 4 -c:v libx264 -pix_fmt yuv422p10le -g 60 -sc_threshold 0");
    let source = VideoProfile {
        width: 180,
        height: 320,
        frame_rate: 25,
        interlaced: false,
        webrtc_safe: false,
        needs_copy: false,
    };
    let start = frames[0].pts + MediaTime::from_millis(400);
    let outputs = ladder(&source, &[Rendition::P144]);
    let output =
        run(&frames, |input| Job::Renditions { source, outputs, start_ms: input.millis(start).try_into().unwrap() });
    assert_eq!(times(output.iter().map(|frame| frame.pts)), times(frames.iter().map(|frame| frame.pts))[10..]);
    let keyframes = times(output.iter().filter(|frame| frame.keyframe).map(|frame| frame.pts - frames[0].pts));
    assert_eq!((keyframes, size(&output[0])), (vec![400, 1_400, 2_400, 3_400], (144, 256)));
}
