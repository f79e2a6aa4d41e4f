//! Packetizes frames, as a segment or as a continuous stream.
//!
//! A segment is written without knowledge of the others. Every track fills a multiple of 16 packets, so its continuity counter starts at zero.

use super::{
    Codec, PACKET_LEN, SYNC_BYTE,
    writer::{PMT_PID, pcr_field, pid_field, section, stream_type_and_pid, write_timestamp},
};
use bytes::Bytes;

const PAYLOAD_LEN: usize = PACKET_LEN - 4;
const COUNTER_PERIOD: usize = 16;
/// Flags of the adaptation field.
const DISCONTINUITY: u8 = 0x80;
const RANDOM_ACCESS: u8 = 0x40;
const HAS_PCR: u8 = 0x10;
/// How long before its decode time a frame is delivered: 100 ms.
const PCR_LEAD: i64 = 9_000;
/// The start of a frame that stays in the packet of its PES header. It covers an ADTS header.
const UNSPLIT_LEN: usize = 8;

/// A frame of an elementary stream, with timestamps at 90 kHz.
#[derive(Debug)]
pub(crate) struct AccessUnit {
    pub(crate) codec: Codec,
    pub(crate) dts: i64,
    pub(crate) pts: i64,
    pub(crate) keyframe: bool,
    pub(crate) data: Vec<u8>,
}

/// A PES packet and the number of transport packets that it fills.
struct Layout<'a> {
    unit: &'a AccessUnit,
    adaptation: Vec<u8>,
    header: Vec<u8>,
    packets: usize,
}

/// `codecs` has at most one video and one audio codec. The first carries the program clock.
pub(crate) fn mux(codecs: &[Codec], units: &[AccessUnit]) -> Bytes {
    let mut layouts: Vec<_> = units.iter().map(|unit| Layout::new(unit, codecs.first() == Some(&unit.codec))).collect();
    for codec in codecs {
        pad(layouts.iter_mut().filter(|layout| layout.unit.codec == *codec).collect());
    }
    let mut out = Vec::with_capacity((2 + layouts.iter().map(|layout| layout.packets).sum::<usize>()) * PACKET_LEN);
    write_tables(codecs, 0, &[DISCONTINUITY], &mut out);
    let mut packetizer = Packetizer::default();
    for layout in &layouts {
        layout.write(packetizer.counter(layout.unit.codec), &mut out);
    }
    out.into()
}

/// The continuity counters of a stream.
#[derive(Debug, Default)]
pub(super) struct Packetizer {
    tables: u8,
    video: u8,
    audio: u8,
}

impl Packetizer {
    pub(super) fn write_tables(&mut self, codecs: &[Codec], out: &mut Vec<u8>) {
        write_tables(codecs, self.tables, &[0], out);
        self.tables = (self.tables + 1) & 0x0f;
    }

    pub(super) fn write(&mut self, unit: &AccessUnit, has_pcr: bool, out: &mut Vec<u8>) {
        Layout::new(unit, has_pcr).write(self.counter(unit.codec), out);
    }

    const fn counter(&mut self, codec: Codec) -> &mut u8 {
        if codec.is_video() { &mut self.video } else { &mut self.audio }
    }
}

/// Spreads a track's frames over more packets, to reach a multiple of 16. Empty packets would not do, because only a
/// packet with payload advances the continuity counter.
fn pad(mut track: Vec<&mut Layout<'_>>) {
    let packets: usize = track.iter().map(|layout| layout.packets).sum();
    let mut missing = packets.next_multiple_of(COUNTER_PERIOD) - packets;
    for (index, layout) in track.iter_mut().enumerate().rev() {
        let len = layout.unit.data.len();
        let most = if index == 0 { layout.header.len() + len } else { len.saturating_sub(UNSPLIT_LEN) };
        let added = missing.min(most.saturating_sub(layout.packets));
        layout.packets += added;
        missing -= added;
    }
}

fn write_tables(codecs: &[Codec], counter: u8, adaptation: &[u8], out: &mut Vec<u8>) {
    let pcr_pid = codecs.first().map_or(0x1fff, |codec| stream_type_and_pid(*codec).1);
    let mut pmt = [pid_field(pcr_pid), [0xf0, 0]].concat();
    for (stream_type, pid) in codecs.iter().copied().map(stream_type_and_pid) {
        pmt.push(stream_type);
        pmt.extend([pid_field(pid), [0xf0, 0]].concat());
    }
    // Demuxers read a table again only if its version differs.
    let version = codecs.iter().fold(0, |version, codec| version | 1 << *codec as u8);
    let pat = [[0, 1], pid_field(PMT_PID)].concat();
    for (pid, mut table) in [(0, section(0, 0, &pat)), (PMT_PID, section(2, version, &pmt))] {
        table.resize(PAYLOAD_LEN - 2, 0xff);
        PacketHeader { pid, unit_start: true, counter, adaptation }.write(table.len(), out);
        out.extend(table);
    }
}

/// The header and the adaptation field of a transport packet.
struct PacketHeader<'a> {
    pid: u16,
    /// A PES packet or a table starts in this packet.
    unit_start: bool,
    counter: u8,
    adaptation: &'a [u8],
}

impl PacketHeader<'_> {
    /// Writes everything that precedes a payload of `len` bytes in a packet.
    fn write(self, len: usize, out: &mut Vec<u8>) {
        let Self { pid, unit_start, counter, adaptation } = self;
        let [high, low] = pid.to_be_bytes();
        let end = out.len() + PACKET_LEN - len;
        let control = if len < PAYLOAD_LEN { 0x30 } else { 0x10 };
        out.extend_from_slice(&[SYNC_BYTE, u8::from(unit_start) << 6 | high, low, control | counter]);
        if len < PAYLOAD_LEN {
            out.push((PAYLOAD_LEN - len - 1).to_le_bytes()[0]);
            out.extend_from_slice(adaptation);
            out.resize(end, 0xff);
        }
    }
}

impl<'a> Layout<'a> {
    fn new(unit: &'a AccessUnit, has_pcr: bool) -> Self {
        let flags = if unit.keyframe { RANDOM_ACCESS } else { 0 };
        let adaptation =
            if has_pcr { [&[flags | HAS_PCR][..], &pcr_field(unit.dts - PCR_LEAD)].concat() } else { vec![flags] };
        let (flags, fields_len, timestamps): (u8, u8, &[_]) = if unit.pts == unit.dts {
            (0x80, 5, &[(0x20, unit.pts)])
        } else {
            (0xc0, 10, &[(0x30, unit.pts), (0x10, unit.dts)])
        };
        // Zero stands for any length, and is allowed for video.
        let [high, low] = u16::try_from(3 + usize::from(fields_len) + unit.data.len()).unwrap_or(0).to_be_bytes();
        let stream_id = if unit.codec.is_video() { 0xe0 } else { 0xc0 };
        let mut header = vec![0, 0, 1, stream_id, high, low, 0x84, flags, fields_len];
        for (prefix, value) in timestamps {
            let mut field = [*prefix; 5];
            write_timestamp(&mut field, *value);
            header.extend(field);
        }
        let packets = (1 + adaptation.len() + header.len() + unit.data.len()).div_ceil(PAYLOAD_LEN);
        Self { unit, adaptation, header, packets }
    }

    fn write(&self, counter: &mut u8, out: &mut Vec<u8>) {
        let mut header = &*self.header;
        let mut data = &*self.unit.data;
        let pid = stream_type_and_pid(self.unit.codec).1;
        for index in 0..self.packets {
            let (adaptation, room) = match index {
                0 => (&*self.adaptation, PAYLOAD_LEN - 1 - self.adaptation.len()),
                _ => (&[0][..], PAYLOAD_LEN),
            };
            // Each of the remaining packets needs a byte.
            let len = room.min(header.len() + data.len() - (self.packets - 1 - index));
            PacketHeader { pid, unit_start: index == 0, counter: *counter, adaptation }.write(len, out);
            let of_header = len.min(header.len());
            out.extend_from_slice(header.split_off(..of_header).unwrap_or_default());
            out.extend_from_slice(data.split_off(..len - of_header).unwrap_or_default());
            *counter = (*counter + 1) & 0x0f;
        }
    }
}
