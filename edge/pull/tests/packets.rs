//! The test camera's packets, in virtual time.
#![expect(clippy::unwrap_used, reason = "helpers of tests")]

use camera::{AAC, Clip, Feed, H264, HEVC, Quirk};
use media::{Demuxed, Frame, TrackId, codec::Codec, format::normalize::Normalizer};
use pull::rtp::{Output, Receiver, Selection};
use pull::sdp::Description;
use std::{
    io::Write as _,
    process::{Command, Stdio},
    sync::Arc,
    time::Duration,
};

#[derive(Default)]
struct Received {
    video: Vec<Frame>,
    audio: Vec<Frame>,
    losses: usize,
}

fn demux(clip: &Arc<Clip>, quirks: &[Quirk], start_ms: u64, seconds: u64) -> Vec<Demuxed> {
    let selection = Selection::of(&Description::parse(camera::describe(clip, quirks).as_bytes())).unwrap();
    let start = Duration::from_millis(start_ms);
    let mut receiver = Receiver::default();
    let mut out = Output::default();
    let mut feed = Feed::new(clip.clone(), quirks, start);
    for (index, media) in selection.tracks.iter().enumerate() {
        assert_eq!(media.control, format!("track={index}"), "{quirks:?}");
        receiver.add(media, None);
    }
    while let Some(now) = Some(feed.due().saturating_sub(start)).filter(|now| now.as_secs() < seconds) {
        feed.advance()
            .iter()
            .for_each(|packet| receiver.push(now, Some(packet.track), &packet.data, &mut out).unwrap());
    }
    out.items
}

/// The frames as ingest sees them.
fn normalize(items: Vec<Demuxed>) -> Received {
    let mut normalizer = Normalizer::default();
    let mut normalized = Vec::new();
    items.into_iter().for_each(|item| normalizer.push(item, &mut normalized));
    let (video, audio) =
        normalized.iter().filter_map(Demuxed::frame).cloned().partition(|frame| frame.track == TrackId::VIDEO);
    Received {
        video,
        audio,
        losses: normalized.iter().filter(|item| matches!(item, Demuxed::Loss | Demuxed::Unusable(_))).count(),
    }
}

fn receive(clip: &Arc<Clip>, quirks: &[Quirk]) -> Received {
    normalize(demux(clip, quirks, 0, 6))
}

/// Five seconds have the same frames at the same times, in one configuration.
fn assert_unharmed(clip: &Arc<Clip>, control: &Received, quirks: &[Quirk]) {
    let received = receive(clip, quirks);
    let second_pps = [&[0, 0, 0, 4], camera::SECOND_PPS].concat();
    assert!(received.losses == 0 && received.video.len() >= 50 && received.audio.len() >= 78, "{quirks:?}");
    // Audio starts once the first keyframe is known to be complete.
    let audio = received.audio.iter().rev().zip(control.audio.iter().rev());
    for (frame, expected) in received.video.iter().zip(&control.video).chain(audio) {
        let mut data = frame.data().to_vec();
        data.windows(second_pps.len())
            .position(|bytes| bytes == second_pps)
            .map(|at| data.drain(at..at + second_pps.len()));
        assert!(
            data == expected.data() && frame.keyframe == expected.keyframe,
            "{quirks:?} {:?} at {:?}",
            frame.track,
            frame.pts
        );
        assert_eq!((frame.dts, frame.pts), (expected.dts, expected.pts), "{quirks:?} {:?}", frame.track);
    }
    assert!(received.video.iter().all(|frame| frame.config() == received.video[0].config()), "{quirks:?}");
    assert!(
        received.video[0].config().ends_with(camera::SECOND_PPS)
            || received.video[0].config() == control.video[0].config(),
        "{quirks:?}"
    );
    assert_eq!(received.audio[0].config()[..2], [0x14, 0x08], "{quirks:?}");
}

/// FFmpeg's output. It must find no damage.
fn decode(input: Vec<u8>, args: &str) -> Vec<u8> {
    let mut command = Command::new("ffmpeg");
    command
        .args(format!("-v error -xerror {args} -").split(' '))
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());
    let mut child = command.spawn().unwrap();
    let mut stdin = child.stdin.take().unwrap();
    std::thread::spawn(move || stdin.write_all(&input));
    let output = child.wait_with_output().unwrap();
    assert_eq!(String::from_utf8_lossy(&output.stderr), "", "{args}");
    output.stdout
}

#[tokio::test]
async fn no_quirk_and_no_combination_changes_a_frame_or_its_time() {
    let quirks = [Quirk::DESCRIPTION, Quirk::PACKETS].concat();
    for video in [H264, "-c:v libx264 -preset ultrafast -g 10 -slices 3 -crf 12"] {
        let clip = Clip::encode(video, Some(AAC)).await.unwrap();
        let control = receive(&clip, &[]);
        assert!(control.video.windows(2).all(|pair| (pair[1].pts - pair[0].pts).millis() == 100));
        assert!(control.audio.windows(2).all(|pair| (pair[1].pts - pair[0].pts).millis() == 64));
        quirks.iter().for_each(|quirk| assert_unharmed(&clip, &control, &[*quirk]));
        (0..100).for_each(|seed| assert_unharmed(&clip, &control, &Quirk::choose(seed, &quirks)));
    }
}

#[tokio::test]
async fn damage_costs_one_frame_and_audio_never_costs_the_video() {
    let clip = Clip::encode(H264, Some(AAC)).await.unwrap();
    let control = receive(&clip, &[]);
    for quirk in [Quirk::LostStart, Quirk::LostPacket] {
        let Received { video, audio, losses } = receive(&clip, &[quirk]);
        assert!(losses > 0 && video.iter().all(|frame| control.video.contains(frame)), "{quirk:?}");
        assert_eq!((video.len() + 1, audio.len()), (control.video.len(), control.audio.len()), "{quirk:?}");
    }
    let unknown = receive(&clip, &[Quirk::UnknownAudio]);
    assert!(unknown.video == control.video && unknown.audio[0].codec().name() == "G.729");
    assert_unharmed(&clip, &control, &[Quirk::FastAudioClock]);

    // The clock of G.711 has to be measured. That takes over 4 s, in which the audio gets up to 3 s ahead.
    let clip = Clip::encode(H264, Some("-c:a pcm_alaw")).await.unwrap();
    let Received { video, audio, .. } = normalize(demux(&clip, &[Quirk::FastAudioClock], 0, 13));
    assert!(video.starts_with(&control.video));
    let settled: Vec<_> = audio.iter().filter(|frame| frame.pts >= video[80].pts).collect();
    assert!((76..=80).contains(&settled.len()), "{}", settled.len());
    assert!(settled.windows(2).all(|pair| (pair[1].pts - pair[0].pts).millis() == 64));
}

#[tokio::test]
async fn b_frames_keep_their_order_across_jumps() {
    let clip = Clip::encode("-c:v libx264 -g 20 -bf 3 -b_strategy 0", Some(AAC)).await.unwrap();
    let control = receive(&clip, &[]);
    let mut times: Vec<_> = control.video[20..60].iter().map(|frame| frame.pts.millis()).collect();
    assert!(!times.is_sorted() && control.video.is_sorted_by(|a, b| a.dts < b.dts));
    times.sort_unstable();
    assert!(times.windows(2).all(|pair| pair[1] - pair[0] == 100), "{times:?}");
    for quirk in [Quirk::StepBack, Quirk::Leap, Quirk::NoMarkers] {
        assert_unharmed(&clip, &control, &[quirk]);
    }
}

#[tokio::test]
async fn a_long_gop_is_joined_at_its_keyframe_and_further_audio_keeps_its_language() {
    let clip = Clip::encode_for(20, "-c:v libx264 -preset ultrafast -g 200", Some("-map 0 -map 1 -map 1 -c:a aac"))
        .await
        .unwrap();
    let Received { video, audio, .. } = normalize(demux(&clip, &[Quirk::Languages], 17_050, 4));
    assert!(video[0].keyframe && video.len() == 11);
    for (index, language) in [(0, "en"), (1, "de")] {
        let frame = audio.iter().find(|frame| frame.track == TrackId::audio(index)).unwrap();
        assert_eq!(frame.format().unwrap().language.unwrap().as_str(), language);
    }
    assert!(!normalize(demux(&clip, &[], 1_000, 14)).video.is_empty(), "the source would time out");
}

#[tokio::test]
async fn a_new_resolution_replaces_the_configuration() {
    let mut receiver = Receiver::default();
    let mut out = Output::default();
    for (second, size) in [(0, "160x96"), (1, "64x48")] {
        let clip = Clip::encode_for(1, &format!("{H264} -s {size}"), None).await.unwrap();
        if second == 0 {
            let description = Description::parse(camera::describe(&clip, &[]).as_bytes());
            receiver.add(&Selection::of(&description).unwrap().tracks[0], None);
        }
        let mut feed = Feed::new(clip, &[], Duration::from_secs(second));
        for packet in (0..10).flat_map(|_| feed.advance()) {
            receiver.push(Duration::from_secs(second), Some(0), &packet.data, &mut out).unwrap();
        }
    }
    let width =
        |frame: &Frame| media::codec::h264::DecoderConfig::parse(frame.config()).unwrap().dimensions().unwrap().0;
    assert_eq!(normalize(out.items).video.iter().map(width).collect::<Vec<_>>(), [[160; 10], [64; 10]].concat());
}

#[tokio::test]
async fn every_video_codec_decodes_to_the_original_picture() {
    let gray = "-vsync passthrough -pix_fmt gray -f rawvideo";
    let original = decode(Vec::new(), &format!("-f lavfi -i testsrc2=s=160x96:r=10:d=1 {gray}"));
    for (tag, options) in [
        ("H264", H264),
        ("HEVC", HEVC),
        ("MJPG", "-c:v mjpeg -huffman default -pix_fmt yuvj420p"),
        ("MJPG", "-c:v mjpeg -huffman default -pix_fmt yuvj420p -force_duplicated_matrix 1"),
        ("FMP4", "-c:v mpeg4"),
        ("mpg2", "-c:v mpeg2video"),
        ("VP80", "-c:v libvpx -deadline realtime"),
        ("VP90", "-c:v libvpx-vp9 -deadline realtime -strict -2"),
    ] {
        let clip = Clip::encode_for(1, &format!("{options} -threads 1"), None).await.unwrap();
        let mut ivf = [b"DKIF\0\0\x20\0", tag.as_bytes(), b"\xA0\0\x60\0\x0A\0\0\0\x01\0\0\0", &[0; 8]].concat();
        for (number, frame) in (0..10_u64).zip(demux(&clip, &[], 450, 2).iter().filter_map(Demuxed::frame)) {
            ivf.extend(
                [&u32::try_from(frame.data().len()).unwrap().to_le_bytes()[..], &number.to_le_bytes(), frame.data()]
                    .concat(),
            );
        }
        let decoded = decode(ivf, &format!("{}-i - {gray}", if tag == "HEVC" { "-c:v hevc " } else { "" }));
        // Every JPEG is a keyframe, so those start in the middle.
        let expected = original.iter().cycle().skip(if tag == "MJPG" { original.len() / 2 } else { 0 });
        let error: usize = decoded.iter().zip(expected).map(|(a, b)| usize::from(a.abs_diff(*b))).sum();
        assert!(
            decoded.len() == original.len() && error < 5 * original.len(),
            "{options}: {} bytes, error {error}",
            decoded.len()
        );
    }
}

#[tokio::test]
async fn every_audio_codec_decodes_to_the_original_tone() {
    for (codec, options) in [
        (Codec::Alaw, "pcm_alaw"),
        (Codec::Ulaw, "pcm_mulaw -ar 8000"),
        (Codec::Pcm, "pcm_s16be -ac 2"),
        (Codec::G722, "g722"),
        (Codec::G726, "g726 -ar 8000"),
        (Codec::G726, "g726le -ar 8000"),
        (Codec::G726, "g726le -ar 8000 -b:a 24k"),
        (Codec::Mp2, "mp2"),
        (Codec::Mp3, "libmp3lame -reservoir 0"),
        (Codec::Aac, "aac -rtpflags latm"),
        (Codec::Aac, "aac -muxdelay 0.3 -b:a 24k"),
        (Codec::Aac, "aac -pkt_size 200"),
    ] {
        let clip = Clip::encode_for(3, H264, Some(&format!("-c:a {options}"))).await.unwrap();
        let Received { video, audio, .. } = normalize(demux(&clip, &[], 0, 2));
        let adts = |len: usize| {
            (0x00FF_F160_4000_1FFC | (len + 7) << 13).to_be_bytes().into_iter().skip(1).filter(|_| codec == Codec::Aac)
        };
        let mut file: Vec<_> =
            audio.iter().flat_map(|frame| adts(frame.data().len()).chain(frame.data().iter().copied())).collect();
        match audio[0].config() {
            [] | [0x14, 0x08, ..] => {}
            config => {
                file = [
                    b"RIFF\0\0\0\0WAVEfmt \x12\0\0\0",
                    config,
                    b"data",
                    &u32::try_from(file.len()).unwrap().to_le_bytes(),
                    &file,
                ]
                .concat()
            }
        }
        let samples = decode(file, "-i - -ss 0.3 -t 1 -ac 1 -ar 8000 -f s8");
        let periods = samples.windows(2).filter(|pair| pair[0] >= 0x80 && pair[1] < 0x80).count();
        assert!(audio[0].codec() == codec && (438..=442).contains(&periods), "{options}: {periods} Hz");
        assert!((1_500..2_400).contains(&(audio[audio.len() - 1].pts - video[0].pts).millis()), "{options}");
    }
}
