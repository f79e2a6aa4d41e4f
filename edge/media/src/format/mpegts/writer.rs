//! Writes frames with new timestamps as a transport stream that announces only the given tracks.

use super::{Codec, PACKET_LEN, Packet, Pes, SYNC_BYTE, TIMESTAMP_RANGE, payload_offset};
use bytes::Bytes;
use std::collections::{BTreeMap, BTreeSet};

/// All PIDs are those of SRS, so that a rewritten segment fits between untouched ones.
pub(super) const PMT_PID: u16 = 0x1001;

pub(super) const fn stream_type_and_pid(codec: Codec) -> (u8, u16) {
    match codec {
        Codec::H264 => (0x1b, 0x100),
        Codec::H265 => (0x24, 0x100),
        Codec::Aac => (0x0f, 0x101),
        Codec::Mp3 => (0x04, 0x102),
    }
}

#[derive(Debug, Default)]
pub struct Writer {
    /// The PID and continuity counter of each track.
    tracks: BTreeMap<Codec, (u16, u8)>,
    output: Vec<u8>,
}

impl Writer {
    /// Starts with the program tables.
    pub fn new(codecs: &BTreeSet<Codec>) -> Self {
        let mut writer = Self::default();
        let pcr_pid = codecs.first().map_or(0x1fff, |codec| stream_type_and_pid(*codec).1);
        let mut pmt = [pid_field(pcr_pid), [0xf0, 0]].concat();
        for codec in codecs {
            let (stream_type, pid) = stream_type_and_pid(*codec);
            let pid = if writer.tracks.values().any(|(taken, _)| *taken == pid) { pid + 0x10 } else { pid };
            writer.tracks.insert(*codec, (pid, 0));
            pmt.push(stream_type);
            pmt.extend([pid_field(pid), [0xf0, 0]].concat());
        }
        writer.write_table(0, 0, &[[0, 1], pid_field(PMT_PID)].concat());
        writer.write_table(PMT_PID, 2, &pmt);
        writer
    }

    fn write_table(&mut self, pid: u16, table_id: u8, body: &[u8]) {
        let [high, low] = pid.to_be_bytes();
        let mut packet = [vec![SYNC_BYTE, 0x40 | high, low, 0x10], section(table_id, 0, body)].concat();
        packet.resize(PACKET_LEN, 0xff);
        self.output.extend(packet);
    }

    pub fn has_track(&self, codec: Codec) -> bool {
        self.tracks.contains_key(&codec)
    }

    /// Appends a frame of an announced track, to be decoded at `dts`.
    pub fn write(&mut self, frame: &Pes, dts: i64) {
        let Some((pid, counter)) = self.tracks.get_mut(&frame.codec) else { return };
        let [high, low] = pid.to_be_bytes();
        for (index, mut packet) in frame.packets.iter().copied().enumerate() {
            packet[1] = (packet[1] & 0xe0) | high;
            packet[2] = low;
            packet[3] = (packet[3] & 0xf0) | *counter;
            *counter = (*counter + 1) % 16;
            write_pcr(&mut packet, dts);
            let offset = payload_offset(&packet);
            // The first packet has the PES header, with a presentation timestamp and maybe a decode timestamp.
            if let (0, Some([flags, _, timestamps @ ..])) = (index, packet.get_mut(offset + 7..)) {
                let count = if *flags & 0x40 == 0 { 1 } else { 2 };
                let fields = timestamps.as_chunks_mut::<5>().0.iter_mut().take(count);
                fields.zip([dts + frame.pts - frame.dts, dts]).for_each(|(field, value)| write_timestamp(field, value));
            }
            self.output.extend_from_slice(&packet);
        }
    }

    /// What was written since the last call.
    pub fn take(&mut self) -> Bytes {
        std::mem::take(&mut self.output).into()
    }
}

pub(super) const fn pid_field(pid: u16) -> [u8; 2] {
    (0xe000 | pid).to_be_bytes()
}

/// A pointer field of zero, followed by a table section with its header and CRC.
pub(super) fn section(table_id: u8, version: u8, body: &[u8]) -> Vec<u8> {
    let section_len = u8::try_from(body.len() + 9).unwrap_or(u8::MAX);
    let section = [&[table_id, 0xb0, section_len, 0, 1, 0xc1 | version << 1, 0, 0], body].concat();
    [&[0], &section[..], &crc32(&section).to_be_bytes()].concat()
}

pub(super) const fn pcr_field(value: i64) -> [u8; 6] {
    let [_, _, field @ ..] = ((value.rem_euclid(TIMESTAMP_RANGE) << 15) | 0x7e00).to_be_bytes();
    field
}

/// Replaces the program clock reference, if the packet has one.
fn write_pcr(packet: &mut Packet, value: i64) {
    if packet[3] & 0x20 != 0 && packet[4] >= 7 && packet[5] & 0x10 != 0 {
        packet[6..12].copy_from_slice(&pcr_field(value));
    }
}

pub(super) fn write_timestamp(field: &mut [u8; 5], value: i64) {
    let byte = |shift: u32| (value.rem_euclid(TIMESTAMP_RANGE) >> shift).to_le_bytes()[0];
    *field = [(field[0] & 0xf0) | byte(29) | 1, byte(22), byte(14) | 1, byte(7), (byte(0) << 1) | 1];
}

/// CRC-32/MPEG-2.
pub(super) fn crc32(bytes: &[u8]) -> u32 {
    let shift = |crc: u32, _| if crc & 0x8000_0000 == 0 { crc << 1 } else { (crc << 1) ^ 0x04c1_1db7 };
    bytes.iter().fold(u32::MAX, |crc, byte| (0..8).fold(crc ^ (u32::from(*byte) << 24), shift))
}
