//! A sender, a bottleneck link and a receiver in virtual time.

#![expect(clippy::cast_possible_truncation, reason = "small numbers, and sequence numbers that wrap")]

mod copy;
mod full_link;
mod start;

use super::*;
use crate::{
    Budget,
    rtp::{Packetizer, Renditions},
};
use Rendition::{P240, P480, Source};
use proptest::prelude::*;
use std::collections::{HashMap, VecDeque};

/// Name, kbit/s, frames per GOP, and delay in milliseconds. The first is the original.
const LADDER: [(Rendition, usize, u64, u64); 3] = [(Source, 2_500, 50, 0), (P480, 1_200, 25, 50), (P240, 350, 25, 50)];
const FRAME_MS: u64 = 40;
const ONE_WAY_MS: u64 = 20;

#[derive(Debug, Clone, Copy)]
struct Link {
    kbps: u64,
    loss_permille: u64,
    queue_ms: u64,
}

const fn link(kbps: u64) -> Link {
    Link { kbps, loss_permille: 0, queue_ms: 400 }
}

struct World {
    now: u64,
    random: u64,
    budget: Budget,
    original: Stream,
    renditions: Renditions,
    packetizers: [Packetizer; 3],
    /// Renditions whose transcoder is down.
    stopped: [bool; 3],
    sender: Sender,
    link_free_at: u64,
    /// Bytes that were sent, and that the link dropped.
    offered: u64,
    dropped: u64,
    /// The longest wait in the link's queue, in milliseconds.
    queue_peak: u64,
    /// When the sender learns of a packet, its numbers, and its arrival.
    in_flight: VecDeque<(u64, u16, Option<u16>, Option<i64>)>,
    /// Everything that was encrypted, by stream and index.
    sealed: HashMap<(bool, u64), String>,
    /// Each frame's index, timestamp and number, and when it was sent.
    frames: Vec<(u64, u32, u64, u64)>,
    switches: Vec<(u64, Rendition)>,
}

impl World {
    fn new(rtx: bool, transport_wide: bool, pinned: Option<Rendition>) -> Self {
        let budget = Budget::new(1 << 30);
        Self {
            now: 1_000,
            random: 1,
            original: Stream::new(budget.share(Stream::SIZE_MAX)),
            budget,
            renditions: Renditions::default(),
            packetizers: Default::default(),
            stopped: [false; 3],
            sender: Sender::new(SenderOptions {
                first_index: 65_000,
                rtx,
                transport_wide,
                pinned,
                ..SenderOptions::default()
            }),
            link_free_at: 0,
            offered: 0,
            dropped: 0,
            queue_peak: 0,
            in_flight: VecDeque::new(),
            sealed: HashMap::new(),
            frames: Vec::new(),
            switches: Vec::new(),
        }
    }

    fn encode(&mut self) {
        for (index, (name, kbps, gop, delay)) in LADDER.into_iter().enumerate() {
            let source_time = self.now - delay;
            let now = Duration::from_millis(self.now);
            if self.stopped[index] || !source_time.is_multiple_of(FRAME_MS) {
                continue;
            }
            let number = source_time / FRAME_MS;
            let keyframe = (source_time / FRAME_MS).is_multiple_of(gop);
            let mut unit = vec![if keyframe { 0x65 } else { 0x41 }; if keyframe { kbps * 20 } else { kbps * 9 / 2 }];
            unit[1..10].copy_from_slice(&[&[index as u8][..], &number.to_be_bytes()].concat());
            let frame = crate::Frame::from_h264(
                ms((source_time as u32).wrapping_sub(index as u32 * 9_000).into()),
                keyframe,
                [&*unit].into_iter(),
            );
            let Some(frame) = self.packetizers[index].push(Duration::from_millis(source_time), &frame) else {
                continue;
            };
            if index == 0 {
                // The media node's clock has its own offset.
                let frame = frame.at(ms(source_time as i64 + 47_000_000));
                self.renditions.measure_original(now, &frame);
                self.original.push(frame);
            } else {
                self.renditions.push(now, name, frame, || self.budget.share(Stream::SIZE_MAX));
            }
        }
    }

    fn run(&mut self, seconds: u64, link: Link) {
        for _ in 0..seconds * 100 {
            self.now += 10;
            self.encode();
            let now = Duration::from_millis(self.now);
            let video = Video { original: &self.original, renditions: &self.renditions };
            let mut outgoing = Vec::new();
            let interval = if self.sender.estimator.is_some() { 100 } else { 1_000 };
            if self.now.is_multiple_of(interval) {
                let known: Vec<_> =
                    self.in_flight.drain(..self.in_flight.partition_point(|one| one.0 <= self.now)).collect();
                let lost: Vec<_> = known.iter().filter(|one| one.3.is_none()).map(|one| one.1).collect();
                self.sender.feedback(now, known.iter().filter_map(|one| Some((one.2?, one.3))), video);
                self.sender.receiver_report(now, (lost.len() * 255 / known.len().max(1)) as u8, video);
                outgoing.extend(
                    lost.into_iter().take(8).filter_map(|sequence| self.sender.retransmit(now, sequence, video)),
                );
            }
            outgoing.extend(std::iter::from_fn(|| self.sender.poll(now, video)));
            outgoing.extend(
                self.sender
                    .late(now, self.original.sequences(TrackKind::Video).end.saturating_sub(3), video)
                    .filter(|_| self.now.is_multiple_of(970)),
            );
            for one in outgoing {
                let Outgoing { packet, rtx_index, transport_wide } = one;
                let content = format!(
                    "{:?}",
                    (
                        packet.sequence,
                        packet.timestamp,
                        packet.marker,
                        transport_wide,
                        packet.payload.len(),
                        packet.payload.get(..11)
                    )
                );
                let known = self
                    .sealed
                    .entry((rtx_index.is_some(), rtx_index.unwrap_or(packet.sequence)))
                    .or_insert_with(|| content.clone());
                assert_eq!(*known, content, "an SRTP index was used for two different packets");
                if rtx_index.is_none()
                    && packet.payload[1] & 0x80 != 0
                    && self.frames.last().is_none_or(|last| last.0 < packet.sequence)
                {
                    let number = u64::from_be_bytes(packet.payload[3..11].try_into().unwrap());
                    self.frames.push((packet.sequence, packet.timestamp, number, self.now));
                    let name = LADDER[usize::from(packet.payload[2])].0;
                    if self.switches.last().is_none_or(|last| last.1 != name) {
                        assert!(packet.keyframe, "a switch to {name:?} without a keyframe");
                        self.switches.push((self.now, name));
                    }
                }
                self.random = self.random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
                let start = self.link_free_at.max(self.now * 1_000);
                self.queue_peak = self.queue_peak.max(start / 1_000 - self.now);
                let is_lost =
                    (self.random >> 33) % 1_000 < link.loss_permille || start > (self.now + link.queue_ms) * 1_000;
                let len = (packet.payload.len() + PACKET_OVERHEAD) as u64;
                self.offered += len;
                if is_lost {
                    self.dropped += len;
                } else {
                    self.link_free_at = start + len * 8_000 / link.kbps;
                }
                let arrival = (!is_lost).then_some(self.link_free_at as i64 - 777_000_000);
                let known_at = self.link_free_at.max(start) / 1_000 + 2 * ONE_WAY_MS;
                self.in_flight.push_back((known_at, packet.sequence as u16, transport_wide, arrival));
            }
        }
    }

    /// The switches since `from`, in milliseconds after it.
    fn switches_since(&self, from: u64) -> Vec<(u64, Rendition)> {
        self.switches.iter().filter(|(at, _)| *at > from).map(|(at, name)| (at - from, *name)).collect()
    }

    fn check_timestamps(&self) {
        let (_, first_timestamp, first_number, _) = self.frames[0];
        for pair in self.frames.windows(2) {
            let [(_, before, ..), (_, timestamp, number, _)] = *pair else { unreachable!() };
            assert!(timestamp.wrapping_sub(before).cast_signed() > 0, "timestamps must increase");
            let error = i64::from(timestamp.wrapping_sub(first_timestamp)) / 90
                - (number as i64 - first_number as i64) * FRAME_MS as i64;
            // Only a frame that the viewer has had already may be off.
            let is_repeat = timestamp.wrapping_sub(before) < 90 * FRAME_MS as u32;
            assert!(error.abs() <= 1 || is_repeat, "frame {number} is {error} ms out of sync");
        }
    }
}

#[test]
fn steps_down_within_three_seconds_stays_there_and_recovers_within_fifteen() {
    for (queue_ms, steady_seconds) in [(50, 300), (400, 61), (400, 63), (5_000, 65)] {
        let mut world = World::new(true, true, None);
        world.run(20, Link { queue_ms: queue_ms.max(100), ..link(5_000) });
        let dropped_at = world.now;
        world.run(steady_seconds, Link { queue_ms, ..link(600) });
        let down = world.switches_since(2_000);
        assert!(
            matches!(world.switches_since(dropped_at)[..], [(..3_000, P240)]) && down.len() == 1,
            "{queue_ms}: {down:?}"
        );
        assert!(world.frames.windows(2).all(|pair| pair[1].3 - pair[0].3 < 1_200));
        let recovered_at = world.now;
        world.run(30, link(5_000));
        let up = world.switches_since(recovered_at);
        assert!(matches!(up.last(), Some((..15_000, Source))) && up.len() <= 2, "{queue_ms}: {up:?}");
        world.check_timestamps();
    }
}

#[test]
fn settles_on_the_rendition_that_fits() {
    for (kbps, expected) in [(600, P240), (1_000, P240), (1_800, P480), (2_300, P480), (3_600, Source)] {
        let mut world = World::new(true, true, None);
        world.run(30, link(kbps));
        let settled_at = world.now;
        world.queue_peak = 0;
        world.run(300, link(kbps));
        assert!(world.queue_peak < 300, "probes delay audio by {} ms at {kbps}", world.queue_peak);
        assert_eq!((world.sender.rendition(), world.switches_since(settled_at)), (Some(expected), vec![]), "{kbps}");
    }
}

#[test]
fn random_loss_on_a_fast_link_keeps_the_top_rendition() {
    for feedback in [true, false] {
        let mut world = World::new(feedback, feedback, None);
        world.run(300, Link { loss_permille: 20, ..link(20_000) });
        assert_eq!(world.switches_since(3_000), []);
        assert_eq!(world.sender.rendition(), Some(Source));
    }
}

#[test]
fn receiver_reports_alone_adapt_with_growing_pauses() {
    let mut world = World::new(false, false, None);
    world.run(300, link(600));
    let steps_up = world.switches.windows(2).filter(|pair| pair[1].1 < pair[0].1).count();
    assert!(world.sender.rendition() == Some(P240) && steps_up <= 6, "{:?}", world.switches);
}

#[test]
fn pinned_viewer_ignores_its_link_and_falls_back_while_its_rendition_is_down() {
    let mut world = World::new(true, true, Some(P480));
    world.run(10, link(600));
    assert_eq!(world.sender.rendition(), Some(P480));
    world.stopped = [false, true, true];
    world.run(4, link(5_000));
    assert_eq!(world.sender.rendition(), Some(Source));
    world.stopped = [false; 3];
    world.run(2, link(5_000));
    assert_eq!(world.sender.rendition(), Some(P480));
    world.check_timestamps();
}

/// A stream of 2,500 kbit/s without renditions.
fn without_ladder(feedback: bool) -> World {
    World { stopped: [false, true, true], ..World::new(feedback, feedback, None) }
}

#[test]
fn link_below_the_smallest_rendition_gets_the_video_that_fits() {
    for (feedback, kbps, dropped_percent_max) in
        [(true, 300, 2), (true, 1_000, 2), (true, 1_800, 2), (false, 1_000, 10)]
    {
        let mut world = without_ladder(feedback);
        let slow = Link { queue_ms: 250, ..link(kbps) };
        world.run(5, link(8_000));
        world.run(6, slow);
        world.offered = 0;
        world.dropped = 0;
        let settled = world.frames.len();
        world.run(60, slow);
        let load_percent = world.offered * 8 / 600 / kbps;
        let case = format!("{kbps} kbit/s, feedback {feedback}");
        assert!((15..=100).contains(&load_percent), "{case}: {load_percent}% of the link");
        assert!(world.dropped * 100 <= world.offered * dropped_percent_max, "{case}: {} dropped", world.dropped);
        for pair in world.frames[settled..].windows(2) {
            let [(_, _, before, sent_before), (_, _, number, sent)] = *pair else { unreachable!() };
            assert!(number == before + 1 || number.is_multiple_of(50), "{case}: frame {number} cannot be decoded");
            assert!(sent - sent_before <= 4_000, "{case}: no frame for {} ms", sent - sent_before);
        }
        world.run(45, link(8_000));
        let recovered = world.frames.len();
        world.run(10, link(8_000));
        assert_eq!(world.frames.len() - recovered, 250, "{case}");
        world.check_timestamps();
    }
}

#[test]
fn random_loss_on_a_fast_link_is_not_throttled() {
    for feedback in [true, false] {
        let mut world = without_ladder(feedback);
        world.run(3, link(20_000));
        let before = world.frames.len();
        world.run(120, Link { loss_permille: 200, ..link(20_000) });
        assert_eq!(world.frames.len() - before, 3_000, "feedback {feedback}");
    }
}

#[test]
fn retransmissions_are_limited_to_half_of_the_media() {
    let mut world = without_ladder(true);
    world.run(5, link(8_000));
    let request_all = |world: &mut World| {
        let now = Duration::from_millis(world.now);
        let video = Video { original: &world.original, renditions: &world.renditions };
        let newest = (world.sender.next_index() - 1) as u16;
        std::iter::from_fn(|| world.sender.retransmit(now, newest, video)).map(|it| it.packet.payload.len()).sum()
    };
    let saved: usize = request_all(&mut world);
    let before = world.offered;
    world.run(1, link(8_000));
    let percent = request_all(&mut world) as u64 * 100 / (world.offered - before);
    assert!(saved <= RETRANSMISSION_BYTES_MAX && (40..=50).contains(&percent), "{saved} bytes, then {percent}%");
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 24, rng_seed: proptest::test_runner::RngSeed::Fixed(1), ..ProptestConfig::default() })]

    /// [`World::run`] checks every packet.
    #[test]
    fn no_srtp_index_is_reused_across_switches_and_retransmissions(
        (rtx, transport_wide) in any::<(bool, bool)>(),
        phases in prop::collection::vec((1..8_u64, 200..6_000_u64, 0..120_u64, 30..2_000_u64, any::<[bool; 2]>()), 4..10),
    ) {
        let mut world = World::new(rtx, transport_wide, None);
        world.run(2, link(5_000));
        for (seconds, kbps, loss_permille, queue_ms, stopped) in phases {
            world.stopped = [false, stopped[0] && stopped[1], stopped[0]];
            world.run(seconds, Link { kbps, loss_permille, queue_ms });
        }
        world.check_timestamps();
    }
}

#[test]
fn restricted_viewer_waits_for_a_keyframe_that_is_new_enough() {
    for (pinned, not_before_ms, first_ms) in [(Source, 2_000, 2_000), (Source, 2_001, 4_000), (P240, 3_001, 4_000)] {
        let mut world = World::new(true, true, None);
        world.run(2, link(10_000));
        world.now += 100;
        let not_before = Some(Duration::from_millis(not_before_ms));
        world.sender = Sender::new(SenderOptions { pinned: Some(pinned), not_before, ..SenderOptions::default() });
        world.sealed.clear();
        world.frames.clear();
        world.in_flight.clear();
        world.run(2, link(10_000));
        assert_eq!(world.frames[0].2 * FRAME_MS, first_ms, "{pinned:?}");
    }
}
