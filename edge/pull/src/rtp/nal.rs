//! Assembles RTP payloads of H.264 (RFC 6184) and HEVC (RFC 7798) into frames in Annex B format.
//!
//! Marker bits and timestamps are often wrong, so a frame ends only where the bitstream allows it.

use super::{Packet, Unit};
use crate::{FRAME_LEN_MAX, sdp::Format, text};
use NalCodec::{H264, Hevc};
use media::codec::h264::annex_b_units;

const START_CODE: [u8; 4] = [0, 0, 0, 1];
const SETS_MAX: usize = 32;
const SET_LEN_MAX: usize = 1_024;
/// A larger buffer is not kept for the next unit.
const SPARE_LEN_MAX: usize = 256 << 10;
/// Marker bits save a frame of latency. They are trusted after a keyframe, or this many frames, in which they were right.
const PROBATION_FRAMES: u64 = 30;
/// In a stream without keyframes, the parameter sets are repeated after this many frames.
const SETS_INTERVAL_FRAMES: u64 = 30;

// These unit types mark a payload with several NAL units, or with a fragment of one.
const H264_AGGREGATE: u8 = 24;
const H264_FRAGMENT: u8 = 28;
const HEVC_AGGREGATE: u8 = 48;
const HEVC_FRAGMENT: u8 = 49;

// These flags mark the fragments at both ends of a unit.
const FIRST_FRAGMENT: u8 = 0x80;
const LAST_FRAGMENT: u8 = 0x40;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum NalCodec {
    #[default]
    H264,
    Hevc,
}

/// What a NAL unit means for the bounds of its frame.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Role {
    Slice {
        is_first: bool,
    },
    ParameterSet,
    /// It precedes the slices of its frame.
    Prefix,
    Delimiter,
    Suffix,
    Unneeded,
}

/// The frame that is being assembled, from its first slice on.
#[derive(Debug)]
struct Current {
    timestamp: u32,
    is_marked: bool,
    is_damaged: bool,
}

#[derive(Debug, Default)]
pub(super) struct Nal {
    codec: NalCodec,
    /// Payloads have decoding order numbers.
    has_order: bool,
    /// The newest parameter sets of each type, and the types that the current frame has replaced, as bits.
    sets: Vec<Vec<u8>>,
    new_sets: u64,
    /// The timestamp and the bytes so far of a fragmented unit.
    fragment: Option<(u32, Vec<u8>)>,
    /// The buffer of the previous fragmented unit.
    spare: Vec<u8>,
    has_end_bits: bool,
    trusts_markers: Option<bool>,
    data: Vec<u8>,
    keyframe: bool,
    current: Option<Current>,
    /// The timestamp of the previous frame.
    timestamp: Option<u32>,
    /// Something is missing before the next slice.
    has_gap: bool,
    frames: u64,
    has_keyframes: bool,
}

impl Nal {
    pub(super) fn new(codec: NalCodec, format: &Format) -> Self {
        let has_order = codec == Hevc && format.parameter("sprop-max-don-diff").and_then(text::number::<u32>) > Some(0);
        let mut nal = Self { codec, has_order, ..Self::default() };
        let lists = ["sprop-parameter-sets", "sprop-vps", "sprop-sps", "sprop-pps"].map(|name| format.parameter(name));
        for set in lists.into_iter().flatten().flat_map(|list| list.split(',')).filter_map(text::base64) {
            annex_b_units(&[&START_CODE, &*set].concat()).for_each(|unit| nal.store(unit));
        }
        Self { new_sets: 0, ..nal }
    }

    fn role(&self, unit: &[u8]) -> Role {
        let header_len = if self.codec == Hevc { 2 } else { 1 };
        let has_forbidden_bit = unit.first() >= Some(&0x80);
        let body: Option<&u8> = if has_forbidden_bit { None } else { unit.get(header_len) };
        match (self.codec, unit_type(self.codec, unit), body) {
            (H264, 1 | 5, Some(body)) | (Hevc, 0..=21, Some(body)) => Role::Slice { is_first: body & 0x80 != 0 },
            (H264, 7 | 8, Some(_)) | (Hevc, 32..=34, Some(_)) => Role::ParameterSet,
            (H264, 6, Some(_)) | (Hevc, 39, Some(_)) => Role::Prefix,
            (H264, 9, _) | (Hevc, 35, _) => Role::Delimiter,
            (Hevc, 40, Some(_)) => Role::Suffix,
            _ => Role::Unneeded,
        }
    }

    pub(super) fn push(&mut self, packet: Packet<'_>, out: &mut Vec<Unit>) {
        if packet.follows_loss {
            self.has_gap = true;
            self.drop_fragment(out);
        }
        let payload = packet.payload.strip_prefix(&START_CODE).unwrap_or(packet.payload);
        let payload = payload.strip_prefix(&[0, 0, 1]).unwrap_or(payload);
        let timestamp = packet.timestamp;
        let order_len = 2 * usize::from(self.has_order);
        match (self.codec, unit_type(self.codec, payload), payload) {
            (H264, H264_FRAGMENT, [first, flags, body @ ..]) => {
                self.fragment(packet, *flags, &[first & 0x60 | flags & 0x1F], body, out)
            }
            (Hevc, HEVC_FRAGMENT, [first, second, flags, body @ ..]) => {
                let body = if flags & FIRST_FRAGMENT == 0 { body } else { body.get(order_len..).unwrap_or_default() };
                self.fragment(packet, *flags, &[first & 1 | (flags & 0x3F) << 1, *second], body, out);
            }
            (H264, H264_AGGREGATE, [_, units @ ..]) | (Hevc, HEVC_AGGREGATE, [_, _, units @ ..]) => {
                self.end_fragment(out);
                let mut rest = units.get(order_len..);
                while let Some([high, low, tail @ ..]) = rest {
                    let len = usize::from(u16::from_be_bytes([*high, *low]));
                    match tail.get(..len) {
                        Some(unit) => self.units(timestamp, unit, out),
                        None => self.damage(timestamp, tail, out),
                    }
                    rest = tail.get(len + order_len / 2..);
                }
            }
            (Hevc, _, [first, second, _, _, body @ ..]) if self.has_order => {
                self.end_fragment(out);
                self.units(timestamp, &[&[*first, *second], body].concat(), out);
            }
            _ => {
                self.end_fragment(out);
                self.units(timestamp, payload, out);
            }
        }
        if packet.marker && self.fragment.is_some() {
            self.trusts_markers = Some(false);
        } else if packet.marker
            && let Some(current) = &mut self.current
        {
            current.is_marked = true;
            if self.trusts_markers == Some(true) {
                self.finish(out);
            }
        }
    }

    fn fragment(&mut self, packet: Packet<'_>, flags: u8, header: &[u8], body: &[u8], out: &mut Vec<Unit>) {
        if flags & FIRST_FRAGMENT != 0 {
            self.end_fragment(out);
            header.clone_into(&mut self.spare);
            self.fragment = Some((packet.timestamp, std::mem::take(&mut self.spare)));
        }
        match &mut self.fragment {
            Some((_, unit)) if unit.len() + body.len() <= FRAME_LEN_MAX => unit.extend_from_slice(body),
            Some(_) => self.drop_fragment(out),
            None => self.damage(packet.timestamp, &[header, &[0]].concat(), out),
        }
        if flags & LAST_FRAGMENT != 0
            && let Some((timestamp, unit)) = self.fragment.take()
        {
            self.has_end_bits = true;
            self.units(timestamp, &unit, out);
            if unit.capacity() <= SPARE_LEN_MAX {
                self.spare = unit;
            }
        }
    }

    /// Another unit starts. An open fragment is truncated, unless this camera never marks the last one.
    fn end_fragment(&mut self, out: &mut Vec<Unit>) {
        if self.has_end_bits {
            self.drop_fragment(out);
        } else if let Some((timestamp, unit)) = self.fragment.take() {
            self.units(timestamp, &unit, out);
        }
    }

    fn drop_fragment(&mut self, out: &mut Vec<Unit>) {
        if let Some((timestamp, unit)) = self.fragment.take() {
            self.damage(timestamp, &unit, out);
        }
    }

    /// Takes the start of an incomplete unit. Only a slice costs its frame.
    fn damage(&mut self, timestamp: u32, unit: &[u8], out: &mut Vec<Unit>) {
        if let Role::Slice { is_first } = self.role(unit) {
            self.has_gap = true;
            self.slice(timestamp, is_first, out).is_damaged = true;
        }
    }

    /// Some cameras send a whole keyframe, with its start codes, as if it were one SPS.
    fn units(&mut self, timestamp: u32, data: &[u8], out: &mut Vec<Unit>) {
        if matches!(self.role(data), Role::Slice { .. }) {
            return self.unit(timestamp, data, out);
        }
        annex_b_units(&[&START_CODE, data].concat()).for_each(|unit| self.unit(timestamp, unit, out));
    }

    fn unit(&mut self, timestamp: u32, unit: &[u8], out: &mut Vec<Unit>) {
        const RECOVERY_POINT: u8 = 6;
        let role = self.role(unit);
        let kind = unit_type(self.codec, unit);
        match role {
            Role::Slice { is_first } => _ = self.slice(timestamp, is_first, out),
            Role::ParameterSet | Role::Prefix | Role::Delimiter => self.boundary(timestamp, out),
            Role::Suffix if self.current.is_some() => {}
            Role::Suffix | Role::Unneeded => return,
        }
        // Cameras without IDR frames send an SPS before their intra frames. Ingest checks the flag against the slices.
        self.keyframe |= matches!(
            (self.codec, kind, unit),
            (Hevc, 16..=21, _) | (H264, 5 | 7, _) | (H264, 6, [_, RECOVERY_POINT, ..])
        );
        if matches!(role, Role::ParameterSet | Role::Delimiter) {
            self.store(unit);
        } else if self.data.len() + START_CODE.len() + unit.len() <= FRAME_LEN_MAX {
            self.data.reserve(START_CODE.len() + unit.len());
            self.data.extend_from_slice(&START_CODE);
            self.data.extend_from_slice(unit);
        } else if let Some(current) = &mut self.current {
            current.is_damaged = true;
        }
    }

    fn store(&mut self, set: &[u8]) {
        if self.role(set) != Role::ParameterSet || set.len() > SET_LEN_MAX {
            return;
        }
        let codec = self.codec;
        let kind = unit_type(self.codec, set);
        // A PPS without an SPS is an addition.
        let replaces = self.new_sets & 1 << kind == 0 && (self.new_sets != 0 || !matches!(kind, 8 | 34));
        self.sets.retain(|old| old != set && !(replaces && unit_type(codec, old) == kind));
        if self.sets.len() == SETS_MAX {
            self.sets.remove(self.sets.iter().position(|old| unit_type(codec, old) == kind).unwrap_or(0));
        }
        self.sets.push(set.to_vec());
        self.sets.sort_by_key(|set| unit_type(codec, set));
        self.new_sets |= 1 << kind;
    }

    /// The frame to which a slice belongs.
    fn slice(&mut self, timestamp: u32, is_first: bool, out: &mut Vec<Unit>) -> &mut Current {
        let has_gap = std::mem::take(&mut self.has_gap);
        if is_first || has_gap {
            self.boundary(timestamp, out);
        } else if self.current.as_ref().map_or(self.timestamp == Some(timestamp), |current| current.is_marked) {
            self.trusts_markers = Some(false);
        }
        let current = self.current.get_or_insert(Current { timestamp, is_marked: false, is_damaged: !is_first });
        current.is_damaged |= has_gap && !is_first;
        current
    }

    /// The bitstream allows a new frame here. The second field of a frame has the same timestamp, and follows no marker.
    fn boundary(&mut self, timestamp: u32, out: &mut Vec<Unit>) {
        if self.current.as_ref().is_some_and(|current| current.is_marked || current.timestamp != timestamp) {
            if self.keyframe || self.frames >= PROBATION_FRAMES {
                self.trusts_markers.get_or_insert(true);
            }
            self.finish(out);
        }
    }

    fn finish(&mut self, out: &mut Vec<Unit>) {
        let Some(Current { timestamp, is_damaged, .. }) = self.current.take() else { return };
        let mut data = std::mem::take(&mut self.data);
        let keyframe = std::mem::take(&mut self.keyframe);
        self.timestamp = Some(timestamp);
        self.frames += 1;
        let has_new_sets = std::mem::take(&mut self.new_sets) != 0;
        if is_damaged {
            return out.push(Unit::Damaged);
        }
        self.has_keyframes |= keyframe;
        if keyframe || has_new_sets || (!self.has_keyframes && self.frames.is_multiple_of(SETS_INTERVAL_FRAMES)) {
            data = self.sets.iter().flat_map(|set| [&START_CODE, &**set]).chain([&*data]).collect::<Vec<_>>().concat();
        }
        out.push(Unit::Video { timestamp, keyframe, data });
    }
}

fn unit_type(codec: NalCodec, unit: &[u8]) -> u8 {
    let Some(header) = unit.first() else { return 0 };
    match codec {
        H264 => header & 0x1F,
        Hevc => header >> 1 & 0x3F,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each packet has a marker, and its own timestamp.
    fn frames(mut nal: Nal, payloads: &[&[u8]]) -> Vec<Option<Vec<u8>>> {
        let mut out = Vec::new();
        for (timestamp, payload) in (0..).zip(payloads) {
            nal.push(Packet { timestamp, marker: true, follows_loss: false, payload }, &mut out);
        }
        out.into_iter()
            .map(|unit| {
                if let Unit::Video { data, .. } = unit {
                    Some(annex_b_units(&data).collect::<Vec<_>>().concat())
                } else {
                    None
                }
            })
            .collect()
    }

    #[test]
    fn slices_and_embedded_start_codes_decide_where_frames_end() {
        let payloads: [&[u8]; 6] = [
            b"\x7C\x87s\0\0\0\x01\x68p\0\0",
            b"\x7C\x47\x01\x65\x80",
            b"\x65\x40",
            b"\x7C\x81\x80",
            b"\x41\x81",
            b"\x09\xF0",
        ];
        assert_eq!(
            frames(Nal::default(), &payloads),
            [Some(b"\x67s\x68p\x65\x80\x65\x40".to_vec()), None, Some(b"\x41\x81".to_vec())]
        );
    }

    #[test]
    fn decoding_order_numbers_are_removed() {
        let nal = Nal::new(Hevc, &Format { parameters: "sprop-max-don-diff=2".into(), ..Format::default() });
        let payloads: [&[u8]; 5] = [
            b"\x60\x01nn\0\x03\x42\x01sn\0\x03\x44\x01p",
            b"\x62\x01\x93nn\x80",
            b"\x62\x01\x53i",
            b"\x02\x01nn\x81",
            b"\x46\x01nn\x50",
        ];
        assert_eq!(
            frames(nal, &payloads),
            [Some(b"\x42\x01s\x44\x01p\x26\x01\x80i".to_vec()), Some(b"\x02\x01\x81".to_vec())]
        );
    }
}
