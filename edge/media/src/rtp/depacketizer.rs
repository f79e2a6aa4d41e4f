//! Reassembles whole frames of H.264 (RFC 6184) or VP8 (RFC 7741), for video that the edge does not forward as it arrived.
//!
//! Packets are held by sequence number until all of a frame have arrived. If a gap is not filled in time, everything up
//! to the next keyframe is dropped.

use super::Packet;
use crate::{
    Frame, MediaTime, Track, TrackId,
    codec::{Codec, h264::is_idr},
    format::rtp::{depacketize_h264, vp8_payload},
};
use std::{collections::BTreeMap, time::Duration};

/// How long a missing packet is awaited.
const RETRANSMISSION_TIMEOUT: Duration = Duration::from_millis(400);
const PACKETS_MAX: usize = 2_048;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum VideoCodec {
    H264,
    Vp8,
}

#[derive(Debug)]
struct Held {
    arrival: Duration,
    timestamp: u32,
    marker: bool,
    keyframe: bool,
    payload: Vec<u8>,
}

#[derive(Debug)]
pub struct Depacketizer {
    codec: VideoCodec,
    held: BTreeMap<u64, Held>,
    /// Where the next frame starts; `None` while a keyframe is needed.
    next: Option<u64>,
    /// The packets from `next` up to this one are present, and none ends the frame.
    checked: u64,
    /// The newest frame's RTP timestamp, and the same without wraps.
    clock: Option<(u32, i64)>,
}

impl Depacketizer {
    pub const fn new(codec: VideoCodec) -> Self {
        Self { codec, held: BTreeMap::new(), next: None, checked: 0, clock: None }
    }

    pub const fn needs_keyframe(&self) -> bool {
        self.next.is_none()
    }

    pub fn push(&mut self, now: Duration, packet: &Packet<'_>) {
        let Packet { sequence, timestamp, marker, keyframe, payload, .. } = *packet;
        if self.next.is_none_or(|next| sequence >= next.max(self.checked)) {
            self.held.insert(sequence, Held { arrival: now, timestamp, marker, keyframe, payload: payload.to_vec() });
        }
        if self.held.len() > PACKETS_MAX {
            self.held = BTreeMap::new();
            self.next = None;
            self.checked = 0;
        }
    }

    /// The next frame. Its timestamp has no wraps.
    pub fn pop(&mut self, now: Duration) -> Option<Frame> {
        loop {
            let start = self.next.or_else(|| self.skip_to_keyframe())?;
            if self.held.get(&start).is_some_and(|held| held.payload.is_empty()) {
                self.held.remove(&start);
                self.next = Some(start + 1);
                continue;
            }
            self.next = Some(start);
            self.checked = self.checked.max(start);
            while let Some(held) = self.held.get(&self.checked) {
                self.checked += 1;
                if held.marker {
                    let after = self.held.split_off(&self.checked);
                    let packets = std::mem::replace(&mut self.held, after);
                    self.next = Some(self.checked);
                    return self.assemble(&packets);
                }
            }
            let (_, after_gap) = self.held.range(self.checked..).next()?;
            if now.saturating_sub(after_gap.arrival) < RETRANSMISSION_TIMEOUT {
                return None;
            }
            self.held = self.held.split_off(&self.checked);
            self.next = None;
            self.checked = 0;
        }
    }

    fn skip_to_keyframe(&mut self) -> Option<u64> {
        while let Some(first) = self.held.first_entry() {
            if first.get().keyframe {
                return Some(*first.key());
            }
            first.remove();
        }
        None
    }

    fn assemble(&mut self, packets: &BTreeMap<u64, Held>) -> Option<Frame> {
        let Held { timestamp, keyframe, .. } = *packets.values().next()?;
        let ticks = match self.clock {
            Some((previous, ticks)) => ticks + i64::from(timestamp.wrapping_sub(previous).cast_signed()),
            None => i64::from(timestamp),
        };
        self.clock = Some((timestamp, ticks));
        let payloads = packets.values().map(|held| &*held.payload);
        let time = MediaTime::from_ticks(ticks, 90_000);
        let frame = match self.codec {
            VideoCodec::H264 => {
                let units = depacketize_h264(payloads);
                let units = || units.iter().map(Vec::as_slice);
                Frame::from_h264(time, is_idr(units()) == Some(true), units())
            }
            VideoCodec::Vp8 => {
                let data: Vec<_> = payloads.filter_map(vp8_payload).map(|payload| payload.data).collect();
                Frame::new(&Track::new(TrackId::VIDEO, Codec::Vp8, ""), (time, time), keyframe, data.concat())
            }
        };
        Some(frame)
    }
}

#[cfg(test)]
#[expect(clippy::cast_possible_truncation, reason = "small numbers")]
mod tests {
    use super::*;
    use crate::rtp::Packets;

    /// Frames of three packets each. Every fifth is a keyframe.
    fn frame(number: u64) -> (Frame, Vec<(u64, Vec<u8>)>) {
        let keyframe = number.is_multiple_of(5);
        let unit = [&[if keyframe { 0x65 } else { 0x41 }, 0x80][..], &[number as u8; 3_000]].concat();
        let packets = Packets::from_h264([&*unit].into_iter(), None);
        (
            Frame::from_h264(MediaTime::from_millis(number as i64 * 40), keyframe, [&*unit].into_iter()),
            (number * 3..).zip(packets.payloads().map(<[u8]>::to_vec)).collect(),
        )
    }

    #[test]
    fn reordered_packets_are_awaited_and_a_lost_one_skips_to_the_next_keyframe() {
        let mut packets: Vec<_> =
            (3..30).flat_map(|number| frame(number).1).filter(|(sequence, _)| *sequence != 37).collect();
        packets.swap(10, 16);
        let mut depacketizer = Depacketizer::new(VideoCodec::H264);
        let mut frames = Vec::new();
        for (step, (sequence, payload)) in (0..).zip(packets) {
            let now = Duration::from_millis(step * 13);
            let keyframe = sequence.is_multiple_of(15);
            let timestamp = sequence as u32 / 3 * 3_600;
            depacketizer.push(
                now,
                &Packet { sequence, timestamp, marker: sequence % 3 == 2, keyframe, payload: &payload, padding: 0 },
            );
            frames.extend(std::iter::from_fn(|| depacketizer.pop(now)));
        }
        assert_eq!(frames, (5..12).chain(15..30).map(|number| frame(number).0).collect::<Vec<_>>());
    }
}
