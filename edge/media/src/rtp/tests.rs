use super::*;
use crate::{
    Budget,
    TrackKind::{self, Audio, Video},
    codec::h264::annex_b_to_sample,
    format::{
        flv::{Demuxer, Tag},
        rtp::h264_slice_data,
    },
    time::ms,
};
use proptest::{prelude::*, test_runner::RngSeed};
use std::{collections::HashMap, ops::Range, time::Duration};

const FIRST: u64 = 1 << 16;
const AVC_RECORD: &[u8] = &[1, 66, 0, 30, 0xFF, 0xE1, 0, 2, 0x67, 5, 1, 0, 2, 0x68, 6];

/// The slice of frame `n`, at 25 fps with a keyframe every second.
type Clip = fn(u32) -> Vec<u8>;

fn slice(n: u32, content: u32) -> Vec<u8> {
    let header = if n.is_multiple_of(25) { [0x65, 0x88] } else { [0x41, 0x9A] };
    [&header[..], &(content | 0x8080_0000).to_le_bytes().repeat(600)].concat()
}

const MOVING: Clip = |n| slice(n, n);
const STILL: Clip = |n| slice(n, n % 25 % 16);
const OTHER: Clip = |n| slice(n, n + 1_000);

struct Rig {
    now: Duration,
    stream: Stream,
    receiver: Receiver,
    ssrc: u32,
    out: Output,
}

impl Rig {
    fn new(receiver: Receiver) -> Self {
        let stream = Stream::new(Budget::new(1 << 30).share(Stream::SIZE_MAX));
        Self { now: Duration::ZERO, stream, receiver, ssrc: 1, out: Output::default() }
    }

    fn push(&mut self, sequence: u64, timestamp: u32, marker: bool, payload: &[u8]) -> Option<Pushed> {
        let keyframe = matches!(payload, [0x65, ..] | [0x7C, 0x85, ..]);
        let packet = Packet { sequence, timestamp, marker, keyframe, payload, padding: 0 };
        self.receiver.push(self.now, self.ssrc, &packet, &mut self.stream, &mut self.out);
        self.out.frames.drain(..).next_back().map(|(_, pushed)| pushed)
    }

    /// Sends packets of a clip, three to a frame, with sequence numbers and timestamps that depend on the SSRC.
    fn send(&mut self, clip: Clip, packets: Range<u32>, frame_interval_ms: u64) {
        for packet in packets {
            let unit = clip(packet / 3);
            let part = packet as usize % 3;
            self.wait(if part == 0 { frame_interval_ms } else { 0 });
            let payload =
                [&[0x7C, [0x80, 0, 0x40][part] | unit[0] & 0x1F], unit[1..].chunks(1_000).nth(part).unwrap()].concat();
            self.push((packet + self.ssrc * 55).into(), packet / 3 * 3_600 + self.ssrc * 777, part == 2, &payload);
        }
    }

    fn wait(&mut self, millis: u64) {
        self.now += Duration::from_millis(millis);
        self.receiver.poll(self.now, &mut self.stream, &mut self.out);
    }

    fn fail_over(&mut self, outage_ms: u64) -> Receiver {
        self.wait(outage_ms);
        self.ssrc += 1;
        std::mem::replace(&mut self.receiver, Receiver::from_node(Video))
    }

    /// Checks the slice data that a viewer gets, and returns the steps between its frames in ticks.
    fn assert_video(&self, expected: impl Iterator<Item = Vec<u8>>) -> Vec<u32> {
        let packets: Vec<_> = self.stream.sequences(Video).map(|at| self.stream.packet(Video, at).unwrap()).collect();
        let frames: Vec<_> = packets.split_inclusive(|packet| packet.marker).collect();
        let data = |frame: &&[Packet<'_>]| -> Vec<u8> {
            assert!(frame.iter().all(|packet| packet.timestamp == frame[0].timestamp));
            frame
                .iter()
                .flat_map(|packet| h264_slice_data(packet.payload))
                .flat_map(|(_, data)| data)
                .copied()
                .collect()
        };
        assert!(frames.iter().map(data).eq(expected.map(|unit| unit[1..].to_vec())), "{} frames", frames.len());
        frames.windows(2).map(|pair| pair[1][0].timestamp.wrapping_sub(pair[0][0].timestamp)).collect()
    }

    fn timestamps(&self, track: TrackKind) -> Vec<u32> {
        self.stream.sequences(track).map(|at| self.stream.packet(track, at).unwrap().timestamp).collect()
    }
}

fn cached(clip: Clip, frames: Range<u32>) -> Result<CachedGop, Unusable> {
    let mut gop = CachedGop::default();
    let mut demuxer = Demuxer::default();
    demuxer.push(Tag::avc_config(ms(0), AVC_RECORD));
    for n in frames {
        let dts = ms((n * 40).into());
        let sample = annex_b_to_sample(&[&[0, 0, 1, 6, 5, 0, 0, 1], &clip(n)[..]].concat());
        gop.push(&demuxer.push(Tag::avc_frame(dts, dts, n == 0, &sample)).unwrap())?;
    }
    Ok(gop)
}

#[test]
fn video_waits_briefly_for_the_marker_and_audio_does_not() {
    let mut rig = Rig::new(Receiver::from_publisher(Video));
    assert_eq!([rig.push(1, 9, false, &[0x65]), rig.push(2, 9, true, b"bc")], [None, Some(Pushed::Appended)]);
    let first = Packet { sequence: FIRST, timestamp: 9, marker: false, keyframe: true, payload: &[0x65], padding: 0 };
    let second = Packet { sequence: FIRST + 1, marker: true, keyframe: false, payload: b"bc", padding: 0, ..first };
    assert_eq!([0, 1, 2].map(|n| rig.stream.packet(Video, FIRST + n)), [Some(first), Some(second), None]);
    rig.push(3, 10, false, b"d");
    for end in [FIRST + 2, FIRST + 3] {
        rig.wait(5);
        assert_eq!(rig.stream.sequences(Video).end, end);
    }
    assert_eq!(Rig::new(Receiver::from_publisher(Audio)).push(1, 9, false, b"a"), Some(Pushed::Appended));
}

#[test]
fn a_resuming_viewer_does_not_wait_for_the_end_of_a_four_second_gop() {
    let mut rig = Rig::new(Receiver::from_publisher(Video));
    let mut renditions = Renditions::default();
    let frames = [
        (0_u32, 0x65, [true, true]),
        (1_900, 0x41, [true, true]),
        (3_800, 0x41, [false, true]),
        (5_100, 0x41, [false, false]),
    ];
    for (sequence, (millis, header, expected)) in (0_u64..).zip(frames) {
        rig.now = Duration::from_millis(u64::from(millis));
        rig.push(sequence, millis * 90, true, &[header; 100]);
        renditions.measure_original(rig.now, rig.stream.frame(Video, FIRST + sequence).unwrap());
        let starts = [false, true].map(|resumes| {
            let mut sender = Sender::new(SenderOptions { resumes, ..SenderOptions::default() });
            let video = super::Video { original: &rig.stream, renditions: &renditions };
            sender.poll(rig.now, video).is_some_and(|first| first.packet.keyframe)
        });
        assert_eq!(starts, expected, "{millis}");
    }
}

#[test]
fn viewers_and_nodes_start_at_suitable_keyframes() {
    let mut rig = Rig::new(Receiver::from_publisher(Video));
    for (sequence, (millis, header, size, viewer, node)) in (0..).zip([
        (0, 0x41, 100, None, None),
        (100, 0x65, 100, Some(1), Some(1)),
        (1_100, 0x65, 100, Some(2), Some(1)),
        (1_600, 0x41, 100, Some(2), Some(2)),
        (3_101, 0x41, 100, None, Some(2)),
        // A still screen.
        (3_201, 0x41, 10, Some(2), Some(2)),
    ]) {
        rig.push(sequence, millis * 90, true, &vec![header; size]);
        let starts = [rig.stream.viewer_start(Video), rig.stream.node_start(Video)];
        assert_eq!(starts.map(|start| Some(start? - FIRST)), [viewer, node], "{millis}");
    }
    for (sequence, slice, start) in [(6, [0x41, 0x9A, 0, 0], None), (7, [0x01, 0x98, 0x04, 0], Some(FIRST + 2))] {
        rig.push(sequence.into(), (3_201 + (sequence - 5) * 33) * 90, true, &slice);
        assert_eq!(rig.stream.viewer_start(Video), start, "only a repeat is still at the full frame rate");
    }
    assert_eq!(rig.stream.node_start(Audio), None);
    rig.receiver = Receiver::from_publisher(Audio);
    (0..150_u32).for_each(|n| _ = rig.push(n.into(), n * 960, true, b"a"));
    assert_eq!([rig.stream.viewer_start(Audio), rig.stream.node_start(Audio)], [Some(FIRST + 150), Some(FIRST + 41)]);
}

#[test]
fn late_packet_fills_its_gap_once() {
    let mut rig = Rig::new(Receiver::from_publisher(Video));
    let results = [10, 12, 11, 11, 9].map(|sequence| rig.push(sequence, 0, true, b"a").unwrap());
    assert_eq!(results, [Pushed::Appended, Pushed::Appended, Pushed::Late, Pushed::Duplicate, Pushed::Expired]);
}

#[test]
fn new_ssrc_and_jumps_continue_after_the_elapsed_time() {
    let mut rig = Rig::new(Receiver::from_publisher(Video));
    for (ssrc, sequence, timestamp) in [(7, 500, 90_000), (7, 501, 180_000), (8, 9_000, 5), (8, 9_001, 4_000_000_000)] {
        rig.ssrc = ssrc;
        rig.push(sequence, timestamp, true, b"a");
        rig.wait(1_000);
    }
    assert_eq!(rig.push(8_999, 5, true, b"b"), Some(Pushed::Expired));
    assert!([90_000, 180_000, 270_000, 360_000].ends_with(&rig.timestamps(Video)) && rig.timestamps(Video).len() > 2);
}

#[test]
fn audio_step_is_removed_only_at_the_start_of_a_publish() {
    for (step_at, expected) in [(1, 49 * 960), (30, 49 * 960 + 67_200)] {
        let mut rig = Rig::new(Receiver::from_node(Audio));
        for n in 0..50_u32 {
            rig.push(n.into(), n * 960 + if n >= step_at { 67_200 } else { 0 }, true, b"a");
            rig.wait(20);
        }
        assert_eq!(rig.timestamps(Audio).last(), Some(&expected));
    }
}

#[test]
fn failover_completes_a_partial_frame_at_once_and_retires_the_old_node() {
    let mut rig = Rig::new(Receiver::from_node(Video));
    rig.send(MOVING, 0..181, 40);
    let old = rig.fail_over(200);
    rig.send(MOVING, 75..198, 0);
    rig.receiver = old;
    rig.send(OTHER, 198..201, 0);
    assert_eq!((rig.assert_video((0..66).map(MOVING)), rig.out.discarded), (vec![3_600; 65], 3));
}

#[test]
fn still_image_is_aligned_by_arrival_time() {
    let mut rig = Rig::new(Receiver::from_node(Video));
    rig.send(STILL, 0..180, 40);
    rig.fail_over(200);
    rig.send(STILL, 75..195, 0);
    rig.assert_video((0..60).map(STILL));
    rig.send(STILL, 195..210, 40);
    assert_eq!(rig.assert_video((0..70).map(STILL)), [3_600; 69]);
}

#[test]
fn unrelated_source_follows_at_a_keyframe() {
    let mut rig = Rig::new(Receiver::from_node(Video));
    rig.send(MOVING, 0..30, 40);
    rig.fail_over(0);
    rig.send(OTHER, 31..90, 40);
    assert_eq!(rig.assert_video((0..10).map(MOVING).chain((25..30).map(OTHER)))[9], 15 * 3_600);
}

#[test]
fn backup_gop_is_fast_forwarded_including_retransmissions() {
    let mut rig = Rig::new(Receiver::from_node(Video));
    rig.send(MOVING, 0..30, 40);
    rig.fail_over(1_200);
    for (packets, interval) in [(0..4, 0), (5..60, 0), (60..72, 40), (4..5, 0)] {
        rig.send(OTHER, packets, interval);
    }
    rig.wait(20);
    let steps = rig.assert_video((0..10).map(MOVING).chain((0..24).map(OTHER)));
    assert_eq!((&steps[10..28], steps[9..].iter().sum::<u32>()), (&[90; 18][..], (1_200 + 160) * 90));
}

#[test]
fn cold_start_joins_the_cached_gop_to_the_pull() {
    // The pull starts inside frame 18. The cache is behind it, level with it, or ahead of it.
    for (clip, cached_end) in [MOVING, STILL].into_iter().flat_map(|clip| [20, 21, 22].map(|end| (clip, end))) {
        let mut rig = Rig::new(Receiver::from_node(Video));
        rig.send(clip, 55..63, 40);
        for (end, start) in [(19, None), (cached_end, Some(FIRST))] {
            assert!(rig.stream.offer_cached_gop(cached(clip, 0..end).unwrap().frames().to_vec()));
            rig.wait(0);
            assert_eq!(rig.stream.viewer_start(Video), start);
        }
        rig.send(clip, 63..90, 40);
        assert_eq!(rig.assert_video((0..30).map(clip)), [3_600; 29]);
        assert_eq!([0, 1].map(|n| rig.stream.packet(Video, FIRST + n).unwrap().payload), [[0x67, 5], [0x68, 6]]);
        assert_eq!(rig.stream.clock(Video).live(rig.now), rig.stream.buffer().newest(Video));
        assert!(!rig.stream.offer_cached_gop(Vec::new()));
    }
}

#[test]
fn cold_start_falls_back_to_the_next_keyframe() {
    assert_eq!(cached(MOVING, 3..9).err(), Some(Unusable::NoIdrFrame));
    assert_eq!(cached(|n| slice(n.min(1), n), 0..52).err(), Some(Unusable::TooLong));
    assert_eq!(cached(|n| if n == 2 { vec![0x01, 0x9E] } else { MOVING(n) }, 0..9).err(), Some(Unusable::BFrames));
    assert_eq!(
        CachedGop::default().push(&Demuxer::default().push(Tag::new(9, 0, vec![0x1C, 1, 0, 0, 0])).unwrap()),
        Err(Unusable::NotH264)
    );
    let mut rig = Rig::new(Receiver::from_node(Video));
    rig.stream.offer_cached_gop(cached(OTHER, 0..20).unwrap().frames().to_vec());
    rig.send(MOVING, 54..90, 40);
    rig.assert_video((25..30).map(MOVING));
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::with_cases(128) })]

    /// Senders derive SRTP indexes from sequence numbers, so a violation would reuse a nonce.
    #[test]
    fn no_sequence_number_ever_names_two_packets(
        from_node: bool,
        steps in prop::collection::vec(
            (0..20, prop_oneof![9 => 0_u64..40, 1 => 0_u64..9_000], prop_oneof![0_u32..3, any::<u32>()], any::<bool>(), 0_u8..6),
            1..100,
        ),
    ) {
        let mut rig = Rig::new(if from_node { Receiver::from_node(Video) } else { Receiver::from_publisher(Video) });
        let mut seen = HashMap::new();
        let mut newest = None;
        for (event, sequence, timestamp, marker, content) in steps {
            match event {
                0 if from_node => drop(rig.fail_over(40)),
                1 => rig.ssrc += 1,
                _ => rig.wait(if event < 10 { 40 } else { 0 }),
            }
            rig.push(sequence, timestamp, marker, &[if content < 2 { 0x65 } else { 0x41 }, 0x80, content]);
            let stream = &rig.stream;
            let sequences = stream.buffer().frames_from(0).flat_map(|frame| frame.payload.sequences());
            for packet in sequences.filter_map(|sequence| stream.packet(Video, sequence)) {
                let content = (packet.timestamp, packet.marker, packet.payload.to_vec());
                prop_assert_eq!(&*seen.entry(packet.sequence).or_insert(content.clone()), &content);
            }
            prop_assert!(stream.sequences(Video).count() <= 4_096);
            prop_assert!(stream.viewer_start(Video).is_none_or(|start| stream.packet(Video, start).unwrap().keyframe));
            let step = std::mem::replace(&mut newest, stream.buffer().newest(Video)).zip(newest);
            prop_assert!(step.is_none_or(|(before, after)| after - before <= ms(30_000)), "{:?}", step);
        }
    }
}
