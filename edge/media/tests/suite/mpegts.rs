//! Live transport streams of FFmpeg: what is demuxed, forwarded and written must decode to the same frames.
#![expect(clippy::unwrap_used, reason = "helpers of tests")]

use media::{
    AudioChoice, Budget, Buffer, Cataloger, Demuxed, Frame, PerTrack, Selection, Selector, TrackKind,
    format::{
        flv::{self, Tag},
        mpegts::{Aligner, Demuxer, LiveMuxer, NotTransportStream, PACKET_LEN, Slicer},
        normalize::Normalizer,
    },
};
use proptest::{prelude::*, test_runner::RngSeed};
use proto::wire::srt::TrackSelection;
use std::{
    io::Write as _,
    process::{Command, Stdio},
    sync::LazyLock,
    time::Duration,
};

const H264_AAC: &str = "-map 0 -map 1 -c:v libx264 -g 25 -c:a aac";
const VIDEO_PID: u16 = 0x100;
static CLIP: LazyLock<Vec<u8>> = LazyLock::new(|| encode(H264_AAC));

fn ffmpeg(arguments: &str, input: &[u8]) -> Vec<u8> {
    let mut command = Command::new("ffmpeg");
    command.args(["-v", "error"]).args(arguments.split_whitespace());
    let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    let mut stdin = child.stdin.take().unwrap();
    let input = input.to_vec();
    let writer = std::thread::spawn(move || stdin.write_all(&input));
    let output = child.wait_with_output().unwrap();
    assert_eq!(String::from_utf8_lossy(&output.stderr), "", "{arguments}");
    writer.join().unwrap().unwrap();
    output.stdout
}

/// Three seconds from two video inputs (0 and 3) and two tones (1 and 2).
fn encode(options: &str) -> Vec<u8> {
    let inputs = ["testsrc2=s=64x64", "sine=440:r=48000", "sine=880", "testsrc=s=96x64"];
    ffmpeg(&format!("-f lavfi -i {} -t 3 {options} -f mpegts -", inputs.join(" -f lavfi -i ")), &[])
}

/// The checksum of each decoded frame of a stream such as `v:0`.
fn frames(file: &[u8], stream: &str) -> Vec<String> {
    let lines = String::from_utf8(ffmpeg(&format!("-i - -map 0:{stream} -vsync 0 -f framecrc -"), file)).unwrap();
    lines.lines().filter(|line| line.starts_with("0,")).map(|line| line.split(',').nth(5).unwrap().to_owned()).collect()
}

fn demux_with(selection: TrackSelection, datagrams: impl IntoIterator<Item = impl AsRef<[u8]>>) -> Vec<Demuxed> {
    let mut aligner = Aligner::default();
    let mut demuxer = Demuxer::new(selection);
    let mut out = Vec::new();
    for datagram in datagrams {
        demuxer.push(Duration::ZERO, &aligner.push(datagram.as_ref()).unwrap(), &mut out);
    }
    demuxer.finish(&mut out);
    out
}

fn demux(stream: &[u8]) -> Vec<Demuxed> {
    demux_with(TrackSelection::default(), stream.chunks(1_316))
}

/// As in a stream's buffer, all tracks are known before the first frame is read.
fn normalized(demuxed: &[Demuxed]) -> Vec<Frame> {
    let mut normalizer = Normalizer::default();
    let mut cataloger = Cataloger::default();
    let mut items = Vec::new();
    demuxed.iter().for_each(|item| normalizer.push(item.clone(), &mut items));
    items.iter().filter_map(|item| item.frame()?.format()).for_each(|track| cataloger.announce(track));
    items.into_iter().filter_map(|item| cataloger.push(item)).collect()
}

fn tags(demuxed: &[Demuxed]) -> impl Iterator<Item = Tag> {
    let mut muxer = flv::Muxer::absolute();
    let mut tags = Vec::new();
    normalized(demuxed).iter().for_each(|frame| _ = muxer.push(frame, &mut tags));
    tags.into_iter().map(Into::into)
}

fn timestamps(demuxed: &[Demuxed], track: TrackKind) -> Vec<u32> {
    tags(demuxed).filter(|tag| tag.track() == Some(track) && !tag.is_header()).map(|tag| tag.timestamp).collect()
}

fn to_flv(demuxed: &[Demuxed]) -> Vec<u8> {
    let mut file = flv::file_header(PerTrack { audio: true, video: true }).to_vec();
    tags(demuxed).for_each(|tag| tag.write(&mut file));
    file
}

fn remux(demuxed: &[Demuxed]) -> Vec<u8> {
    let mut muxer = LiveMuxer::default();
    let mut out = Vec::new();
    normalized(demuxed).iter().for_each(|frame| muxer.push(frame, &mut out));
    out
}

fn pid(packet: &[u8]) -> u16 {
    u16::from_be_bytes([packet[1] & 0x1f, packet[2]])
}

#[test]
fn demuxed_and_remuxed_frames_decode_as_the_original() {
    for options in [
        "",
        "-muxrate 900k -omit_video_pes_length 0 -x264-params nal-hrd=cbr -b:v 400k -maxrate 400k -bufsize 400k",
        "-ac 6",
    ] {
        let stream = encode(&format!("{H264_AAC} {options}"));
        let demuxed = demux(&stream);
        assert!(!demuxed.contains(&Demuxed::Loss) && !demux(&remux(&demuxed)).contains(&Demuxed::Loss));
        for track in ["v:0", "a:0"] {
            let original = frames(&stream, track);
            assert!(original.len() >= 75);
            assert_eq!(frames(&to_flv(&demuxed), track), original, "{options}");
            assert_eq!(frames(&remux(&demuxed), track), original, "{options}");
        }
    }
}

/// Some multiplexers start a PES packet wherever a transport packet starts, so it begins with the end of the previous frame.
#[test]
fn frames_need_not_be_aligned_with_pes_packets() {
    for (options, shift) in [("-c:v libx264", 1), ("-c:v libx264 -slices 3", 60), ("-c:v libx264 -slices 3", 200)] {
        let stream = encode(&format!("-an {options} -qp 5"));
        let mut units = Vec::<Vec<u8>>::new();
        let mut shifted = Vec::new();
        for packet in stream.chunks(188) {
            let payload = &packet[if packet[3] & 0x20 == 0 { 4 } else { 5 + usize::from(packet[4]) }..];
            match (pid(packet), packet[1] & 0x40 != 0) {
                (VIDEO_PID, true) => units.push(payload.to_vec()),
                (VIDEO_PID, false) => units.last_mut().unwrap().extend(payload),
                _ if units.is_empty() => shifted.extend(packet),
                _ => {}
            }
        }
        let mut carried = Vec::new();
        let mut counter = 0_u8;
        let last = units.len() - 1;
        for (index, mut unit) in units.into_iter().enumerate() {
            let rest = unit.split_off(unit.len() - if index == last { 0 } else { shift.min(unit.len() / 2) });
            let start = 9 + usize::from(unit[8]);
            unit.splice(start..start, std::mem::replace(&mut carried, rest));
            for (index, payload) in unit.chunks(182).enumerate() {
                let stuffing = u8::try_from(183 - payload.len()).unwrap();
                shifted.extend([0x47, if index == 0 { 0x41 } else { 0x01 }, 0, 0x30 | counter, stuffing, 0]);
                shifted.extend(std::iter::repeat_n(0xFF, usize::from(stuffing) - 1).chain(payload.iter().copied()));
                counter = (counter + 1) % 16;
            }
        }
        assert_eq!(demux(&shifted), demux(&stream), "{options}, {shift}");
    }
}

#[test]
fn hevc_and_mp3_survive_the_round_trip() {
    let stream = encode("-map 0 -map 1 -c:v libx265 -x265-params log-level=none -c:a libmp3lame");
    let remuxed = remux(&demux(&stream));
    for track in ["v:0", "a:0"] {
        assert_eq!(frames(&remuxed, track), frames(&stream, track));
    }
}

#[test]
fn timestamps_are_evenly_spaced_across_the_33_bit_wrap() {
    let demuxed = demux(&encode(&format!("{H264_AAC} -output_ts_offset 95441")));
    for (track, steps) in [(TrackKind::Video, 40..=40), (TrackKind::Audio, 21..=22)] {
        let times = timestamps(&demuxed, track);
        assert!(times[0] < 95_443_717 && *times.last().unwrap() > 95_443_718, "{times:?}");
        assert!(times.array_windows().all(|[a, b]| steps.contains(&(b - a))), "{times:?}");
    }
}

#[test]
fn programs_and_audio_tracks_are_selected() {
    let stream = encode(
        "-map 0 -map 1 -map 2 -map 1 -map 3 -map 2 -c:v libx264 -pix_fmt yuv420p -c:a aac -c:a:0 mp2 -ac:a:2 2
         -program program_num=7:st=0:st=1:st=2:st=3 -program program_num=9:st=4:st=5",
    );
    for (program, audio, expected) in
        [(None, 0, ["v:0", "a:1"]), (Some(7), 3, ["v:0", "a:2"]), (Some(9), 0, ["v:1", "a:3"])]
    {
        let file = to_flv(&demux_with(TrackSelection { program, audio: audio.try_into().ok() }, [&stream]));
        assert_eq!(["v", "a"].map(|kind| frames(&file, kind)), expected.map(|track| frames(&stream, track)));
    }
    for (program, audio, is_missing) in [(Some(8), 0, true), (Some(9), 2, true), (Some(9), 1, false)] {
        let mut demuxer = Demuxer::new(TrackSelection { program, audio: audio.try_into().ok() });
        demuxer.push(Duration::ZERO, &stream, &mut Vec::new());
        assert_eq!(demuxer.is_selection_missing(), is_missing);
    }
}

#[test]
fn audio_tracks_keep_their_language_up_to_the_limit() {
    let languages = "-metadata:s:a:0 language=eng -metadata:s:a:1 language=ger";
    let stream = encode(&format!(
        "-map 0 -map 1 {} -c:v libx264 -c:a mp2 -c:a:0 aac -c:a:1 aac {languages}",
        "-map 2 ".repeat(8)
    ));
    let mut demuxer = Demuxer::new(TrackSelection::default());
    let mut items = Vec::new();
    demuxer.push(Duration::ZERO, &stream, &mut items);
    let all = normalized(&items);
    assert_eq!((all[0].payload.catalog.tracks().len(), demuxer.has_other_tracks()), (1 + 8, true));
    for (language, track) in [("en", "a:0"), ("de", "a:1")] {
        let mut selector =
            Selector::new(Selection::Program { audio: AudioChoice::parse(language).unwrap(), renditions: false });
        let mut muxer = LiveMuxer::default();
        let mut out = Vec::new();
        all.iter().filter_map(|frame| selector.select(frame)).for_each(|frame| muxer.push(&frame, &mut out));
        assert_eq!(frames(&out, "a:0"), frames(&stream, track));
    }
}

#[test]
fn an_audio_track_that_is_listed_but_not_carried_is_passed_over() {
    let stream = encode("-map 0 -map 1 -map 2 -c:v libx264 -c:a aac -pes_payload_size 0");
    let kept: Vec<_> = stream.chunks(188).filter(|packet| pid(packet) != VIDEO_PID + 1).collect();
    let heard = frames(&to_flv(&demux(&kept.concat())), "a:0");
    assert!(heard.len() > 100 && heard.last() == frames(&stream, "a:1").last());
}

#[test]
fn other_codecs_are_named() {
    for (options, expected) in [
        ("-map 0 -map 1", ["MP2", "MPEG-2"]),
        ("-map 0 -map 1 -c:v mpeg4 -c:a ac3 -mpegts_flags system_b", ["AC-3", "MPEG-4 Part 2"]),
        ("-map 0 -map 1 -c:a libopus", ["MPEG-2", "Opus"]),
    ] {
        let name = |item: Demuxed| item.frame().unwrap().codec().name();
        let names: std::collections::BTreeSet<_> = demux(&encode(options)).into_iter().map(name).collect();
        assert!(names.into_iter().eq(expected), "{options}");
    }
}

#[test]
fn changed_program_map_is_followed() {
    let moved = encode(&format!("{H264_AAC} -s 96x64 -mpegts_start_pid 0x200 -tables_version 1 -output_ts_offset 3"));
    let demuxed = demux(&[&CLIP[..], &moved].concat());
    assert_eq!(timestamps(&demuxed, TrackKind::Video).len(), 150);
    assert_eq!(tags(&demuxed).filter(Tag::is_header).count(), 3, "only the video has a new configuration");
}

#[test]
fn lost_packet_costs_one_frame_and_a_duplicate_none() {
    let mut packets: Vec<_> = CLIP.chunks(PACKET_LEN).collect();
    let inside_frames: Vec<_> =
        (0..packets.len()).filter(|at| pid(packets[*at]) == VIDEO_PID && packets[*at][1] & 0x40 == 0).collect();
    let at = inside_frames[inside_frames.len() / 2];
    packets.insert(at, packets[at]);
    assert_eq!(demux_with(TrackSelection::default(), &packets), demux(&CLIP));
    packets.drain(at..at + 2);
    let demuxed = demux_with(TrackSelection::default(), &packets);
    assert_eq!(demuxed.iter().filter(|item| **item == Demuxed::Loss).count(), 1);
    assert_eq!(timestamps(&demuxed, TrackKind::Video).len(), 74);
}

#[test]
fn datagram_boundaries_and_rtp_headers_do_not_matter() {
    let with_rtp = CLIP.chunks(1_316).map(|payload| [&[0x80, 33, 0, 1, 0, 0, 0, 2, 0, 0, 0, 3], payload].concat());
    assert_eq!(tags(&demux_with(TrackSelection::default(), with_rtp)).take(200).count(), 200);
    for len in [1, 187, 1_456] {
        assert_eq!(demux_with(TrackSelection::default(), CLIP.chunks(len)), demux(&CLIP));
    }
}

#[test]
fn last_frame_before_a_pause_is_not_held_back() {
    let mut demuxer = Demuxer::new(TrackSelection::default());
    let mut out = Vec::new();
    demuxer.push(Duration::ZERO, &CLIP, &mut out);
    assert_eq!(timestamps(&out, TrackKind::Video).len(), 74);
    demuxer.push(Duration::from_millis(100), &[], &mut out);
    assert_eq!(timestamps(&out, TrackKind::Video).len(), 75);
}

#[test]
fn other_containers_are_refused() {
    let file = to_flv(&demux(&CLIP));
    let mut aligner = Aligner::default();
    assert!(aligner.push(&file[..100]).is_ok());
    assert_eq!((aligner.finish(), aligner.push(&file[100..])), (Err(NotTransportStream), Err(NotTransportStream)));
    assert_eq!(Aligner::default().finish(), Ok(()));
}

#[test]
fn forwarded_stream_is_unchanged_and_starts_at_its_newest_keyframe() {
    let mut slicer = Slicer::default();
    let mut buffer = Buffer::new(Budget::new(1 << 30).share(1 << 30));
    let mut early = buffer.cursor();
    let mut whole = Vec::new();
    for (millis, datagram) in (0..).step_by(10).zip(CLIP.chunks(1_316)) {
        for chunk in slicer.push(Duration::from_millis(millis), datagram.to_vec().into()) {
            buffer.push(chunk);
            whole.extend_from_slice(&buffer.read(&mut early).unwrap().payload.packets);
        }
    }
    assert_eq!(whole, *CLIP);
    let mut late = buffer.cursor();
    let chunks: Vec<_> = std::iter::from_fn(|| buffer.read(&mut late)).map(|chunk| &chunk.payload).collect();
    let packets = chunks.iter().map(|chunk| &chunk.packets);
    let received: Vec<u8> = [&chunks[0].tables].into_iter().chain(packets).flatten().copied().collect();
    assert_eq!(frames(&received, "v:0"), frames(&CLIP, "v:0")[50..]);
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::with_cases(200) })]

    #[test]
    fn stream_recovers_from_damage(damage in prop::collection::vec((0_usize..60, 0_usize..24, any::<u8>()), 1..30)) {
        let mut stream = CLIP.clone();
        for (packet, offset, value) in damage {
            stream[packet * PACKET_LEN + offset] = value;
        }
        let bodies = |demuxed: &[Demuxed]| -> Vec<_> { tags(demuxed).map(|tag| tag.body).collect() };
        let damaged = bodies(&demux(&stream));
        let intact = bodies(&demux(&CLIP));
        prop_assert!(damaged.ends_with(&intact[intact.len() - 50..]));
    }
}
