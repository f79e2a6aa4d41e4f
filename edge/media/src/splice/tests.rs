//! Random broadcasts, through both receivers and the same assertions.

use crate::{
    Budget, Buffer, PerTrack,
    TrackKind::{self, Audio, Video},
    format::flv::{self, Muxer, Tag},
    rtp::{self, Output, Packet, Pushed, Stream},
    time::ms,
};
use proptest::{prelude::*, test_runner::RngSeed};
use std::{collections::HashMap, time::Duration};

const SECTION_MS: i64 = 4_000;
const GOP_MS: i64 = 2_000;

/// What happens at the start of a section.
#[derive(Debug, Clone)]
enum Event {
    Jump(i64),
    CodecChange,
    /// After `outage`, the next node gets a replay of the last GOP.
    Failover {
        outage: i64,
    },
    /// An encoder returns, or a backup takes over with `burst` milliseconds at once. Its clock starts `clock_step` after the old one stopped.
    NewEncoder {
        outage: i64,
        burst: i64,
        clock_step: i64,
        new_node: bool,
    },
}

fn events() -> impl Strategy<Value = Vec<Event>> {
    let far = || prop_oneof![-9_000_000_i64..-1_100, 11_000_i64..9_000_000];
    let encoder = (1_100_i64..20_000, 0..GOP_MS, prop_oneof![far(), -2_000_i64..2_000], any::<bool>());
    let event = prop_oneof![
        far().prop_map(Event::Jump),
        Just(Event::CodecChange),
        (0_i64..900).prop_map(|outage| Event::Failover { outage }),
        encoder.prop_map(|(outage, burst, clock_step, new_node)| Event::NewEncoder {
            outage,
            burst,
            clock_step,
            new_node
        }),
    ];
    prop::collection::vec(event, 1..7)
}

/// A frame as a node delivers it. Times are in milliseconds.
#[derive(Debug, Clone, Copy)]
struct Sent {
    track: TrackKind,
    /// The playing time of the broadcast, which identifies the frame.
    id: i64,
    timestamp: i64,
    captured: i64,
    arrival: i64,
    config: u8,
    encoder: u8,
    node: u8,
}

impl Sent {
    fn is_keyframe(&self) -> bool {
        self.track == Video && self.id % GOP_MS == 0
    }

    fn now(&self) -> Duration {
        Duration::from_millis(self.arrival.unsigned_abs())
    }

    fn data(&self) -> Vec<u8> {
        [&[if self.is_keyframe() { 0x65 } else { 0x41 }, 0x80][..], &self.id.to_be_bytes()].concat()
    }
}

fn broadcast(mut clock: i64, events: &[Event]) -> Vec<Sent> {
    let mut sent = Vec::new();
    let mut wall = 0;
    let mut config = 0;
    let mut encoder = 0;
    let mut node = 0;
    for (section, event) in (0..).zip([Event::CodecChange].iter().chain(events)) {
        let start = section * SECTION_MS;
        let mut from = start;
        let mut resumes = start + wall;
        match *event {
            Event::Jump(step) => clock += step,
            Event::CodecChange => config += 1,
            Event::Failover { outage } => {
                from = start - GOP_MS;
                resumes += outage;
                node += 1;
                clock = 77;
            }
            Event::NewEncoder { outage, burst, clock_step, new_node } => {
                resumes += outage;
                wall = wall + outage - burst;
                clock += clock_step;
                config += 1;
                encoder += 1;
                node += u8::from(new_node);
            }
        }
        for id in (from..start + SECTION_MS).filter(|id| id % 40 == 0 || id % 20 == 10) {
            let track = if id % 40 == 0 { Video } else { Audio };
            let captured = id + wall;
            let arrival = captured.max(resumes);
            sent.push(Sent { track, id, timestamp: id + clock, captured, arrival, config, encoder, node });
        }
    }
    sent
}

/// The first delivery of the frame with this data.
fn lookup(sent: &[Sent]) -> impl Fn(&[u8]) -> Sent {
    let by_id: HashMap<_, _> = sent.iter().rev().map(|frame| (frame.id, *frame)).collect();
    move |data| by_id[&i64::from_be_bytes(*data.last_chunk().unwrap())]
}

/// Checks that timestamps and content only advance, and that every video frame can be decoded.
fn assert_playable(played: &[(Sent, i64)]) {
    for track in TrackKind::ALL {
        let frames: Vec<_> = played.iter().filter(|(frame, _)| frame.track == track).collect();
        for pair in frames.windows(2) {
            let (previous, before) = pair[0];
            let (frame, timestamp) = pair[1];
            assert!(timestamp > before && frame.id > previous.id, "{pair:?}");
            let continuous = frame.id - previous.id == if track == Video { 40 } else { 20 };
            assert!(
                continuous || (frame.encoder > previous.encoder && (track == Audio || frame.is_keyframe())),
                "{pair:?}"
            );
        }
    }
}

fn play_by_rtmp(sent: &[Sent], period: i64) -> Vec<(Sent, i64)> {
    let mut receiver = crate::Receiver::default();
    let mut buffer = Buffer::new(Budget::new(1 << 30).share(1 << 30));
    let mut cursor = buffer.cursor();
    let mut muxer = Muxer::default();
    let mut tags = Vec::new();
    let mut node = 0;
    let mut parser = flv::Parser::default();
    let mut items = Vec::new();
    for frame in sent {
        if std::mem::replace(&mut node, frame.node) != node {
            receiver.switch_source();
        }
        if frame.is_keyframe() {
            parser.push(Tag::avc_config(ms(0), &[frame.config]), &mut items);
            parser.push(Tag::aac_config(ms(0), &[frame.config]), &mut items);
        }
        let dts = ms(frame.timestamp.rem_euclid(period));
        let tag = match frame.track {
            Audio => Tag::aac_frame(dts, &frame.data()),
            Video | crate::TrackKind::Data => Tag::avc_frame(dts, dts, frame.is_keyframe(), &frame.data()),
        };
        parser.push(tag, &mut items);
        items.drain(..).for_each(|item| receiver.push(frame.now(), item, &mut buffer));
        while let Some(frame) = buffer.read(&mut cursor) {
            muxer.push(frame, &mut tags);
        }
    }
    let lookup = lookup(sent);
    let mut configs = PerTrack::<u8>::default();
    let mut played = Vec::new();
    for tag in tags {
        let tag: Tag = tag.into();
        let packet = tag.packet().unwrap();
        if tag.is_header() {
            assert!(std::mem::replace(&mut configs[packet.track], packet.data[0]) < packet.data[0], "repeated header");
        } else {
            assert_eq!(configs[packet.track], lookup(packet.data).config);
            played.push((lookup(packet.data), tag.timestamp.into()));
        }
    }
    played
}

/// Returns the frames with the wall-clock time that a sender report gives them.
fn play_by_rtp(sent: &[Sent]) -> Vec<(Sent, i64)> {
    let mut stream = Stream::new(Budget::new(1 << 30).share(1 << 30));
    let mut receivers = PerTrack::from_fn(rtp::Receiver::from_node);
    let lookup = lookup(sent);
    let mut previous = sent[0];
    let mut played = Vec::new();
    let mut sequences = PerTrack::<u64>::default();
    let mut next = PerTrack::<Option<u64>>::default();
    for frame in sent {
        let now = frame.now();
        let track = frame.track;
        let mut out = Output::default();
        if frame.node != previous.node {
            receivers = PerTrack::from_fn(rtp::Receiver::from_node);
            sequences = PerTrack::default();
        } else if frame.encoder != previous.encoder {
            TrackKind::ALL.into_iter().for_each(|track| receivers[track].restart(now, &mut stream, &mut out));
        }
        previous = *frame;
        sequences[track] += 1;
        let timestamp = ms(frame.timestamp).wrapping_ticks(track.clock_rate());
        let packet = Packet {
            sequence: sequences[track],
            timestamp,
            marker: true,
            keyframe: frame.is_keyframe(),
            payload: &frame.data(),
            padding: 0,
        };
        receivers[track].push(now, 1, &packet, &mut stream, &mut out);
        for (output, _) in
            out.frames.into_iter().filter(|(_, pushed)| matches!(pushed, Pushed::Appended | Pushed::Late))
        {
            let numbers = output.payload.sequences();
            let original = lookup(output.payload.payloads().next().unwrap());
            assert!(next[track].replace(numbers.end).is_none_or(|next| next == numbers.start));
            assert!(frame.arrival - original.arrival <= 120, "{original:?} was held until {now:?}");
            let (_, reported) = stream.clock(track).sender_report(now, now).unwrap();
            played.push((original, frame.arrival + (output.dts - reported).millis()));
        }
    }
    played
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::with_cases(128) })]

    #[test]
    fn rtmp_viewer_gets_every_frame_once_and_in_sync(wrap_at in 100_i64..3_900, bits in 31..=32, events in events()) {
        let sent = broadcast(-wrap_at, &events);
        let played = play_by_rtmp(&sent, 1_i64 << bits);
        assert_playable(&played);
        prop_assert_eq!(played.len(), (events.len() + 1) * 300);
        // An encoder's first frames may be clamped.
        for pair in played.windows(2).filter(|pair| pair[1].0.id % SECTION_MS > 80) {
            prop_assert_eq!(pair[1].1 - pair[0].1, pair[1].0.id - pair[0].0.id, "{:?}", pair);
        }
    }

    #[test]
    fn webrtc_viewer_stays_live_and_in_sync(wrap_at in 100_i64..3_900, events in events()) {
        let sent = broadcast(-wrap_at, &events);
        let played = play_by_rtp(&sent);
        assert_playable(&played);
        prop_assert_eq!(played.last().unwrap().0.id, sent.last().unwrap().id);
        for (frame, due) in played.iter().filter(|(frame, _)| frame.track == Audio || frame.arrival == frame.captured) {
            prop_assert_eq!(*due, frame.captured, "{:?}", frame);
        }
    }
}

#[test]
fn a_new_encoder_is_presented_after_the_reordered_frames_of_the_old_one() {
    use super::{Playout, Repetition, Splicer};
    use crate::{Frame, Payload};

    #[derive(Debug, Clone)]
    struct Opaque;
    impl Payload for Opaque {
        fn size(&self) -> usize {
            1
        }
        fn fingerprint(&self) -> Option<u64> {
            None
        }
        fn precedes(&self, _: &Self) -> bool {
            false
        }
    }

    let frame = |dts, pts, keyframe| Frame {
        track: crate::TrackId::VIDEO,
        dts: ms(dts),
        pts: ms(pts),
        keyframe,
        payload: Opaque,
    };
    let mut buffer = Buffer::new(Budget::new(1 << 20).share(1 << 20));
    for old in [frame(0, 80, true), frame(40, 240, false), frame(80, 160, false)] {
        buffer.push(old);
    }
    let mut splicer = Splicer::new(Playout::Buffered, Repetition::Impossible);
    splicer.push(Duration::ZERO, frame(5_000, 5_005, true));
    let splice = splicer.poll(Duration::from_secs(1), &buffer, Some(ms(80))).unwrap();
    assert_eq!(splice.mapping.apply(ms(5_005)), ms(280));
}
