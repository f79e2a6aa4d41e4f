//! Reads and writes MPEG transport streams (ISO/IEC 13818-1).
//!
//! A live stream passes an [`Aligner`], and then a [`Demuxer`] for its frames or a [`Slicer`] to be forwarded whole. [`LiveMuxer`] writes one.
//! [`frames`] and [`Writer`] change only the timestamps of stored segments, whose tables and PES headers each fit one packet.

mod aligner;
mod audio;
mod cues;
mod demuxer;
mod framing;
mod live;
mod muxer;
mod slicer;
mod tables;
mod writer;

pub use aligner::{Aligner, NotTransportStream};
pub use audio::AudioFramer;
pub use demuxer::Demuxer;
pub(crate) use framing::Framing;
pub use live::LiveMuxer;
pub(crate) use muxer::{AccessUnit, mux};
pub use slicer::{Chunk, Slicer};
pub use writer::Writer;

use crate::{MediaTime, Timeline, TrackKind};
use std::{collections::HashMap, time::Duration};

pub const PACKET_LEN: usize = 188;
const SYNC_BYTE: u8 = 0x47;
/// Timestamps have 33 bits and count at 90 kHz.
const TIMESTAMP_RANGE: i64 = 1 << 33;
pub(crate) const TIMESCALE: u32 = 90_000;
/// How much of a video frame is searched for a sequence parameter set.
const PARAMETER_SET_SEARCH_LEN: usize = 4096;

type Packet = [u8; PACKET_LEN];

/// A segment has at most one track per codec.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Codec {
    H264,
    H265,
    Aac,
    Mp3,
}

impl Codec {
    const fn from_stream_type(stream_type: u8) -> Option<Self> {
        match stream_type {
            0x1b => Some(Self::H264),
            0x24 => Some(Self::H265),
            0x0f => Some(Self::Aac),
            0x03 | 0x04 => Some(Self::Mp3),
            _ => None,
        }
    }

    pub const fn is_video(self) -> bool {
        matches!(self, Self::H264 | Self::H265)
    }
}

/// One PES packet: a video frame, or one or more audio frames.
#[derive(Debug, Clone)]
pub struct Pes {
    pub codec: Codec,
    pub dts: i64,
    pts: i64,
    packets: Vec<Packet>,
}

impl Pes {
    fn start(codec: Codec, packet: &Packet) -> Option<Self> {
        let [0, 0, 1, _, _, _, _, flags, _, timestamps @ ..] = payload(packet) else { return None };
        let has_pts = flags & 0x80 != 0;
        if !has_pts {
            return None;
        }
        let pts = read_timestamp(timestamps)?;
        let dts = if flags & 0x40 == 0 { pts } else { read_timestamp(timestamps.get(5..)?)? };
        Some(Self { codec, dts, pts, packets: vec![*packet] })
    }

    /// Its track and decode timestamp.
    pub const fn timing(&self) -> (TrackKind, MediaTime) {
        let track = if self.codec.is_video() { TrackKind::Video } else { TrackKind::Audio };
        (track, MediaTime::from_ticks(self.dts, TIMESCALE))
    }

    /// Maps its decode timestamp, in 90 kHz ticks.
    pub fn place(&self, timeline: &mut Timeline) -> i64 {
        let (track, dts) = self.timing();
        timeline.map(Duration::ZERO, track, dts).ticks(TIMESCALE)
    }

    /// The first `len` bytes after the PES header.
    fn data(&self, len: usize) -> Vec<u8> {
        let mut bytes = self.packets.iter().flat_map(payload).copied();
        let header_len = bytes.nth(8).map_or(0, usize::from);
        bytes.skip(header_len).take(len).collect()
    }

    /// Whether a decoder can start here: any audio frame, or a video frame with a sequence parameter set.
    pub fn is_entry_point(&self) -> bool {
        let is_sps: fn(u8) -> bool = match self.codec {
            Codec::H264 => |header| header & 0x1f == 7,
            Codec::H265 => |header| header >> 1 == 33,
            Codec::Aac | Codec::Mp3 => return true,
        };
        self.data(PARAMETER_SET_SEARCH_LEN)
            .windows(4)
            .any(|bytes| matches!(bytes, [0, 0, 1, header] if is_sps(*header)))
    }

    /// The profile, sample rate and channel bits of an AAC frame's ADTS header.
    pub fn aac_format(&self) -> Option<[u8; 2]> {
        match (self.codec, self.data(4).as_slice()) {
            (Codec::Aac, [0xff, _, high, low]) => Some([high & 0xfd, low & 0xc0]),
            _ => None,
        }
    }
}

/// The frames of a segment, in order. Unknown tracks and malformed packets are skipped.
pub fn frames(segment: &[u8]) -> Vec<Pes> {
    let mut frames: Vec<Pes> = Vec::new();
    let mut pmt_pid = None;
    let mut codecs = HashMap::new();
    let mut open = HashMap::new();
    for packet in segment.as_chunks::<PACKET_LEN>().0.iter().filter(|packet| packet[0] == SYNC_BYTE) {
        let pid = pid(packet[1], packet[2]);
        let unit_start = packet[1] & 0x40 != 0;
        if unit_start && pid == 0 {
            pmt_pid = read_pat(packet);
        } else if unit_start && pmt_pid == Some(pid) {
            codecs.extend(read_pmt(packet).unwrap_or_default());
        } else if unit_start && let Some(frame) = codecs.get(&pid).and_then(|codec| Pes::start(*codec, packet)) {
            open.insert(pid, frames.len());
            frames.push(frame);
        } else if let Some(frame) = open.get(&pid).and_then(|index| frames.get_mut(*index))
            && !payload(packet).is_empty()
        {
            frame.packets.push(*packet);
        }
    }
    frames
}

fn pid(high: u8, low: u8) -> u16 {
    u16::from_be_bytes([high & 0x1f, low])
}

fn length(high: u8, low: u8) -> usize {
    u16::from_be_bytes([high & 0x0f, low]).into()
}

fn payload_offset(packet: &Packet) -> usize {
    match packet[3] & 0x30 {
        0x10 => 4,
        0x30 => 5 + usize::from(packet[4]),
        _ => PACKET_LEN,
    }
}

fn payload(packet: &Packet) -> &[u8] {
    packet.get(payload_offset(packet)..).unwrap_or_default()
}

/// A table section without its header and CRC.
fn section(packet: &Packet) -> Option<&[u8]> {
    let (pointer, rest) = payload(packet).split_first()?;
    let [_, high, low, body @ ..] = rest.get(usize::from(*pointer)..)? else { return None };
    body.get(5..length(*high, *low).checked_sub(4)?)
}

fn read_pat(packet: &Packet) -> Option<u16> {
    let program = section(packet)?.as_chunks::<4>().0.iter().find(|entry| entry[..2] != [0, 0])?;
    Some(pid(program[2], program[3]))
}

fn read_pmt(packet: &Packet) -> Option<Vec<(u16, Codec)>> {
    let [_, _, high, low, rest @ ..] = section(packet)? else { return None };
    let mut entries = rest.get(length(*high, *low)..)?;
    let mut tracks = Vec::new();
    while let [stream_type, pid_high, pid_low, high, low, rest @ ..] = entries {
        tracks.extend(Codec::from_stream_type(*stream_type).map(|codec| (pid(*pid_high, *pid_low), codec)));
        entries = rest.get(length(*high, *low)..)?;
    }
    Some(tracks)
}

fn read_timestamp(bytes: &[u8]) -> Option<i64> {
    let [a, b, c, d, e] = bytes.first_chunk::<5>()?.map(i64::from);
    Some(((a & 0x0e) << 29) | (b << 22) | ((c >> 1) << 15) | (d << 7) | (e >> 1))
}

#[cfg(test)]
mod tests {
    use super::*;
    use bytes::Bytes;
    use proptest::{prelude::*, test_runner::RngSeed};

    /// One video frame per timestamp, each presented 80 ms after it is decoded.
    fn segment(timestamps: &[i64]) -> Bytes {
        let mut packet = [0; PACKET_LEN];
        packet[..13].copy_from_slice(&[SYNC_BYTE, 0x40, 0, 0x10, 0, 0, 1, 0xe0, 0, 0, 0x80, 0xc0, 10]);
        let frame = Pes { codec: Codec::H264, dts: 0, pts: 7_200, packets: vec![packet] };
        let mut writer = Writer::new(&[Codec::H264].into());
        timestamps.iter().for_each(|dts| writer.write(&frame, *dts));
        writer.take()
    }

    fn rewrite(segment: &[u8]) -> Bytes {
        let frames = frames(segment);
        let mut writer = Writer::new(&frames.iter().map(|frame| frame.codec).collect());
        frames.iter().for_each(|frame| writer.write(frame, frame.dts + 90_000));
        writer.take()
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::with_cases(2_000) })]

        #[test]
        fn damaged_segments_are_rewritten_without_losing_a_readable_frame(
            timestamps in prop::array::uniform4(0..TIMESTAMP_RANGE),
            damage in prop::collection::vec((0_usize..6, 0_usize..30, any::<u8>()), 0..6),
        ) {
            let mut bytes = segment(&timestamps).to_vec();
            prop_assert_eq!(frames(&bytes).iter().map(|frame| frame.dts).collect::<Vec<_>>(), timestamps);
            for (packet, offset, value) in damage {
                bytes[packet * PACKET_LEN + offset] = value;
            }
            let offsets = |bytes: &[u8]| -> Vec<_> {
                frames(bytes).iter().map(|frame| (frame.pts - frame.dts).rem_euclid(TIMESTAMP_RANGE)).collect()
            };
            prop_assert_eq!(offsets(&bytes), offsets(&rewrite(&bytes)));
        }
    }
}
