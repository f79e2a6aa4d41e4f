//! Converts what FFmpeg encodes, and checks the decoded Opus.

use audio::{Error, OpusConverter, Packet};
use media::{
    TrackKind,
    format::flv::{Demuxer, Tag},
};
use std::process::Command;

/// 440 Hz on the left and 660 Hz on the right, silent for the first 100 ms of each second.
const SIGNAL: &str =
    r"aevalsrc=gte(mod(t\,1)\,0.1)*sin(2*PI*440*t)/2|gte(mod(t\,1)\,0.1)*sin(2*PI*660*t)/2:s=48000:d=6";

/// The audio tags of the signal.
fn encode(options: &str) -> Vec<Tag> {
    let arguments = format!("-v error -f lavfi -i {SIGNAL} {options} -output_ts_offset 1 -f flv -");
    let output = Command::new("ffmpeg").args(arguments.split(' ')).output().expect("ffmpeg runs");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let mut file = &output.stdout[13..];
    let tags =
        std::iter::from_fn(|| Tag::take(&mut file)).map(|tag| Tag::new(tag.tag_type, tag.timestamp, tag.body.to_vec()));
    tags.filter(|tag| tag.track() == Some(TrackKind::Audio)).collect()
}

/// What a receiver plays.
struct Heard {
    packets: Vec<Packet>,
    /// Both channels, with each sample where its packet's timestamp puts it. The signal starts at second 1.
    samples: Vec<[f32; 2]>,
    undecodable: usize,
}

fn convert(tags: impl IntoIterator<Item = Tag>) -> Heard {
    let mut demuxer = Demuxer::default();
    let mut converter = OpusConverter::new().expect("valid settings");
    let mut packets = Vec::new();
    let mut undecodable = 0;
    for frame in tags.into_iter().filter_map(|tag| demuxer.push(tag)) {
        match converter.push(&frame, &mut packets) {
            Err(Error::Undecodable) => undecodable += 1,
            result => result.expect("the frame is converted"),
        }
    }
    let mut decoder = opus::Decoder::new(48_000, opus::Channels::Stereo).expect("valid settings");
    let mut samples = vec![[0.0; 2]; 8 * 48_000];
    let mut decoded = [0.0; 2 * 960];
    for Packet { time, data } in &packets {
        assert_eq!(decoder.decode_float(data, &mut decoded, false).ok(), Some(960));
        let start = usize::try_from(time.ticks(48_000)).expect("the signal starts late enough");
        samples[start..][..960].copy_from_slice(decoded.as_chunks().0);
    }
    Heard { packets, samples, undecodable }
}

impl Heard {
    /// The frequency of each channel in the middle of a second, from its zero crossings.
    fn pitch(&self, second: usize) -> [usize; 2] {
        let half = &self.samples[second * 48_000 + 12_000..][..24_000];
        [0, 1].map(|side| half.windows(2).filter(|pair| (pair[0][side] < 0.0) != (pair[1][side] < 0.0)).count())
    }

    fn assert_pitch(&self, second: usize, expected: [usize; 2], what: &str) {
        let pitch = self.pitch(second);
        assert!(pitch.iter().zip(expected).all(|(hz, expected)| hz.abs_diff(expected) <= 2), "{what}: {pitch:?}");
    }

    /// When the tone of a second starts, in milliseconds after that second.
    fn onset(&self, second: usize) -> Option<usize> {
        let from = &self.samples[second * 48_000 + 50 * 48..];
        from.iter().position(|[left, _]| left.abs() > 0.07).map(|index| 50 + index / 48)
    }

    fn assert_in_sync(&self, second: usize, what: &str) {
        let onset = self.onset(second);
        assert!(onset.is_some_and(|ms| ms.abs_diff(100) <= 3), "{what}: second {second} starts at {onset:?}");
    }

    fn is_continuous(&self) -> bool {
        self.packets.windows(2).all(|pair| (pair[1].time - pair[0].time).ticks(48_000) == 960)
    }
}

#[test]
fn every_sample_rate_keeps_its_pitch_sides_and_timing() {
    let aac = [96_000, 48_000, 44_100, 22_050, 8_000].map(|rate| format!("-c:a aac -ar {rate}"));
    let mp3 = [48_000, 44_100, 22_050].map(|rate| format!("-c:a libmp3lame -ar {rate}"));
    for options in aac.iter().chain(&mp3) {
        let heard = convert(encode(options));
        heard.assert_pitch(5, [440, 660], options);
        (2..=6).for_each(|second| heard.assert_in_sync(second, options));
        assert!(heard.is_continuous() && heard.undecodable == 0, "{options}");
    }
}

#[test]
fn surround_channels_are_mixed_to_their_sides() {
    for (pan, pitch) in [
        ("5.1|FL=c0|FR=c1", [440, 660]),
        ("5.1|FC=c0|LFE=0.1*c1", [440, 440]),
        ("5.1|BL=c1|BR=c0", [660, 440]),
        ("3.0|FL=c0|FR=c1", [440, 660]),
        ("4.0|BC=c1", [660, 660]),
        ("7.1|BL=c0|SR=c1", [440, 660]),
    ] {
        let heard = convert(encode(&format!("-c:a aac -aac_coder fast -af pan={pan}")));
        heard.assert_pitch(5, pitch, pan);
        heard.assert_in_sync(5, pan);
        assert!(heard.is_continuous() && heard.undecodable == 0, "{pan}");
    }
}

#[test]
fn a_change_of_rate_channels_or_codec_plays_on() {
    let first = encode("-c:a aac -ar 48000");
    for (options, pitch) in [
        ("-c:a aac -ar 44100", [440, 660]),
        ("-c:a aac -af pan=mono|c0=c0", [440, 440]),
        ("-c:a libmp3lame -ar 44100", [440, 660]),
    ] {
        let before = first.iter().filter(|tag| tag.timestamp < 3_500).cloned();
        let after = encode(options).into_iter().filter(|tag| tag.is_header() || tag.timestamp >= 3_500);
        let heard = convert(before.chain(after));
        heard.assert_pitch(2, [440, 660], options);
        heard.assert_pitch(6, pitch, options);
        assert!(heard.onset(6).is_some_and(|ms| ms.abs_diff(100) <= 15), "{options}: {:?}", heard.onset(6));
    }
}

#[test]
fn a_damaged_frame_becomes_silence_and_costs_no_time() {
    let mut tags = encode("-c:a aac");
    let damaged = tags.iter_mut().find(|tag| tag.timestamp >= 3_500).unwrap();
    damaged.body.truncate(damaged.body.len() / 2);
    let middle = (damaged.timestamp as usize + 10) * 48;
    let heard = convert(tags);
    assert!(heard.samples[middle..][..240].as_flattened().iter().all(|sample| sample.abs() < 0.05));
    heard.assert_pitch(4, [440, 660], "after the damage");
    heard.assert_in_sync(4, "after the damage");
    assert!(heard.is_continuous() && heard.undecodable == 1);
}

#[test]
fn audio_follows_its_timestamps_after_lost_frames() {
    for lost in [3_300..3_350, 2_500..3_500] {
        let heard = convert(encode("-c:a aac").into_iter().filter(|tag| !lost.contains(&tag.timestamp)));
        heard.assert_in_sync(5, &format!("{lost:?}"));
    }
}

#[test]
fn a_drifting_clock_is_followed_without_a_gap() {
    let stretch = |tag: Tag| Tag { timestamp: tag.timestamp + tag.timestamp / 1_000, ..tag };
    let tags = encode("-c:a aac");
    let frames = tags[1..]
        .iter()
        .cycle()
        .zip(0..3_000)
        .map(|(tag, index)| Tag { timestamp: 1_000 + index * 64 / 3, ..tag.clone() });
    let mut demuxer = Demuxer::default();
    let mut converter = OpusConverter::new().unwrap();
    let mut packets = Vec::new();
    let mut end = 0;
    for frame in tags[..1].iter().cloned().chain(frames.map(stretch)).filter_map(|tag| demuxer.push(tag)) {
        converter.push(&frame, &mut packets).unwrap();
        end = frame.dts.millis() + 21;
    }
    // The clocks are 64 ms apart by now. Less than a packet is still pending.
    let behind = end - (packets.last().unwrap().time.millis() + 20);
    assert!((0..30).contains(&behind), "{behind}");
    assert!(Heard { packets, samples: Vec::new(), undecodable: 0 }.is_continuous());
}
