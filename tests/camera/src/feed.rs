//! The packets of one session, without I/O or a clock.

use crate::{clip::Clip, description::parameter, quirk::Quirk};
use data_encoding::BASE64;
use std::{
    hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher},
    sync::Arc,
    time::Duration,
};

/// When a quirk that happens once does so, after the start of the session.
const INCIDENT: Duration = Duration::from_millis(1_950);
const REPORT_INTERVAL: Duration = Duration::from_secs(1);
const NTP_SECONDS: u64 = 4_000_000_000;
const STAP_A: u8 = 24;
const FU_A: u8 = 28;
/// A PPS with the ID 1.
pub const SECOND_PPS: &[u8] = &[0x68, 0x53, 0x8F, 0x20];

#[derive(Debug, Clone)]
pub struct Packet {
    pub track: usize,
    pub is_rtcp: bool,
    pub data: Vec<u8>,
}

#[derive(Debug)]
struct Position {
    frame: usize,
    sequence: u16,
    report_at: Duration,
}

#[derive(Debug)]
pub struct Feed {
    clip: Arc<Clip>,
    quirks: Vec<Quirk>,
    start: Duration,
    positions: Vec<Position>,
    has_lost: bool,
}

#[expect(clippy::cast_possible_truncation, reason = "RTP's fields wrap, and its payloads are short")]
impl Feed {
    /// `start` is a time of the camera's clock.
    pub fn new(clip: Arc<Clip>, quirks: &[Quirk], start: Duration) -> Self {
        let sequence = if quirks.contains(&Quirk::Wrap) { u16::MAX - 15 } else { 1_000 };
        let firsts = clip.tracks.iter().map(|track| start.as_nanos().div_ceil(track.due(1).as_nanos()) as usize);
        let positions = firsts.map(|frame| Position { frame, sequence, report_at: start }).collect();
        Self { clip, quirks: quirks.to_vec(), start, positions, has_lost: false }
    }

    fn has(&self, quirk: Quirk) -> bool {
        self.quirks.contains(&quirk)
    }

    fn has_happened(&self, quirk: Quirk) -> bool {
        self.has(quirk) && self.due() >= self.start + INCIDENT
    }

    fn earliest(&self) -> (Duration, usize) {
        let times = self.clip.tracks.iter().zip(&self.positions).map(|(track, position)| track.due(position.frame));
        times.zip(0..).min().unwrap_or_default()
    }

    /// When the next frame is sent.
    pub fn due(&self) -> Duration {
        self.earliest().0
    }

    /// A track's RTP timestamp at a time of the camera's clock.
    pub fn timestamp_at(&self, track: usize, time: Duration) -> u32 {
        self.timestamp(track, (time * self.clip.tracks[track].rate).as_secs())
    }

    fn timestamp(&self, track: usize, ticks: u64) -> u32 {
        let rate = self.clip.tracks[track].rate;
        let ticks = if track > 0 && self.has(Quirk::FastAudioClock) { ticks * 90_000 / u64::from(rate) } else { ticks };
        let origin = if self.has(Quirk::Wrap) { rate.wrapping_neg() } else { 123_456_789 << track };
        let [back, leap] = [Quirk::StepBack, Quirk::Leap].map(|quirk| u32::from(self.has_happened(quirk)) * rate);
        origin.wrapping_add(ticks as u32).wrapping_sub(back).wrapping_add(3_600 * leap)
    }

    fn ssrc(&self, track: usize) -> [u8; 4] {
        [0x10, 0x20, self.has_happened(Quirk::SsrcChange).into(), track as u8]
    }

    /// The packets of the next frame.
    pub fn advance(&mut self) -> Vec<Packet> {
        let (now, index) = self.earliest();
        let clip = self.clip.clone();
        let mut packets = Vec::new();
        let track = &clip.tracks[index];
        let number = self.positions[index].frame;
        let round = number / track.frames.len();
        let frame = &track.frames[number % track.frames.len()];
        let timestamp = self.timestamp(index, round as u64 * u64::from(track.period) + u64::from(frame.timestamp));
        if now >= self.positions[index].report_at && !self.has(Quirk::NoReports) {
            self.positions[index].report_at += REPORT_INTERVAL;
            packets.push(Packet { track: index, is_rtcp: true, data: self.report(index, now) });
        }
        let mut payloads = match parameter(&track.description, "sprop-parameter-sets") {
            Some(sets) => self.h264(sets, &frame.payloads),
            None if index > 0 && self.has(Quirk::Adts) => {
                frame.payloads.iter().map(|it| Self::adts(&it[4..])).collect()
            }
            None => frame.payloads.clone(),
        };
        let lost = payloads.iter().position(|payload| index == 0 && !self.has_lost && payload[0] & 31 == FU_A);
        if let Some(at) = lost.filter(|_| self.has_happened(Quirk::LostStart)) {
            payloads.remove(at);
            self.has_lost = true;
        }
        for (at, payload) in payloads.iter().enumerate() {
            let marker = self.has(Quirk::AllMarkers) || (at + 1 == payloads.len() && !self.has(Quirk::NoMarkers));
            let packet = self.packet(index, u8::from(marker) << 7 | track.payload_type, timestamp, payload);
            if lost.is_some_and(|start| at == start + 1) && self.has_happened(Quirk::LostPacket) {
                self.has_lost = true;
            } else if !(self.has(Quirk::Lossy) && is_lost(frame.timestamp, at)) {
                packets.push(packet);
            }
        }
        if self.has(Quirk::EmptyPackets) {
            packets.push(self.packet(index, track.payload_type, timestamp, &[]));
        }
        if self.has(Quirk::ForeignPackets) {
            packets.push(self.packet(index, 112, 0, b"ambient temperature"));
        }
        self.positions[index].frame += 1;
        packets
    }

    pub(crate) fn packet(&mut self, track: usize, second_byte: u8, timestamp: u32, payload: &[u8]) -> Packet {
        let step = u16::from(!self.has(Quirk::ConstantSequence));
        let counter = if self.has(Quirk::SharedSequence) { 0 } else { track };
        self.positions[counter].sequence = self.positions[counter].sequence.wrapping_add(step);
        let sequence =
            self.positions[counter].sequence.wrapping_sub(500 * u16::from(self.has_happened(Quirk::SsrcChange)));
        let is_padded = self.has(Quirk::Padding);
        let is_extended = self.has(Quirk::Extension);
        let parts: [&[u8]; 7] = [
            &[0x80 | u8::from(is_padded) << 5 | u8::from(is_extended) << 4, second_byte],
            &sequence.to_be_bytes(),
            &timestamp.to_be_bytes(),
            &self.ssrc(track),
            if is_extended { &[0xAB, 0xAC, 0, 1, 1, 2, 3, 4] } else { &[] },
            payload,
            if is_padded { &[9, 9, 3] } else { &[] },
        ];
        Packet { track, is_rtcp: false, data: parts.concat() }
    }

    fn report(&self, track: usize, now: Duration) -> Vec<u8> {
        let has_stepped =
            self.has_happened(Quirk::WallClockStep) && (track > 0 || now >= self.start + INCIDENT + REPORT_INTERVAL);
        let ntp = ((NTP_SECONDS - 2 * u64::from(has_stepped)) << 32) + ((now.as_nanos() << 32) / 1_000_000_000) as u64;
        let ssrc = self.ssrc(track);
        let timestamp = self.timestamp_at(track, now).to_be_bytes();
        let name: &[u8] = if self.has(Quirk::ShortSdes) { b"\x01\x03cam" } else { b"\x01\x03cam\0\0\0" };
        [&[0x80, 200, 0, 6][..], &ssrc, &ntp.to_be_bytes(), &timestamp, &[0; 8], &[0x81, 202, 0, 3], &ssrc, name]
            .concat()
    }

    /// The payload for a frame of AAC-LC in mono at 16 kHz.
    fn adts(frame: &[u8]) -> Vec<u8> {
        let len = frame.len() as u16 + 7;
        let header = (0x00FF_F160_4000_1FFC | u64::from(len) << 13).to_be_bytes();
        [&[0, 16], &(len << 3).to_be_bytes(), &header[1..], frame].concat()
    }

    fn h264(&self, sets: &str, original: &[Vec<u8>]) -> Vec<Vec<u8>> {
        let mut payloads = Vec::new();
        let is_idr = |payload: &Vec<u8>| {
            matches!(
                [0, 1, 3].map(|at| payload.get(at).map_or(0, |byte| byte & 31)),
                [5, ..] | [FU_A, 5, _] | [STAP_A, _, 5]
            )
        };
        if original.iter().any(is_idr) && !self.has(Quirk::SetsOnlyInDescription) {
            let mut aggregate = vec![STAP_A];
            let sets = sets.split(',').filter_map(|set| BASE64.decode(set.as_bytes()).ok());
            for set in sets.chain(self.has(Quirk::TwoPictureSets).then(|| SECOND_PPS.to_vec())) {
                aggregate.extend((set.len() as u16).to_be_bytes().into_iter().chain(set));
            }
            aggregate.extend(self.has(Quirk::PaddedAggregate).then_some([0; 4]).into_iter().flatten());
            payloads.push(aggregate);
        }
        for mut payload in original.iter().cloned() {
            let unit_type = payload[0] & 31;
            if unit_type < STAP_A && self.has(Quirk::StartCodes) {
                payload.splice(..0, [0, 0, 0, 1]);
            } else if unit_type < STAP_A && self.has(Quirk::SingleFragments) {
                payload.splice(..1, [payload[0] & 0xE0 | FU_A, 0xC0 | unit_type]);
            }
            if payload[0] & 31 == FU_A && self.has(Quirk::NoEndBits) {
                payload[1] &= !0x40;
            }
            payloads.push(payload);
        }
        payloads
    }
}

/// Picks one in a hundred packets, by their place in the clip.
fn is_lost(timestamp: u32, packet: usize) -> bool {
    BuildHasherDefault::<DefaultHasher>::default().hash_one((timestamp, packet)).is_multiple_of(100)
}
