//! Reads the RTP payload formats of H.264 (RFC 6184) and VP8 (RFC 7741), and writes that of H.264.

mod packetizer;

pub use packetizer::h264_padding;
pub(crate) use packetizer::packetize_h264;

use crate::codec::h264::{Nal, is_slice, length_prefixed, unit_type};

const STAP_A: u8 = 24;
const FU_A: u8 = 28;
const FU_START: u8 = 0x80;
const FU_END: u8 = 0x40;

/// The NAL units that start in a payload.
pub(crate) fn h264_units(payload: &[u8]) -> impl Iterator<Item = Nal> {
    let (single, aggregated) = match payload {
        [header, units @ ..] if header & 0x1F == STAP_A => (None, units),
        [header, fu, body @ ..] if header & 0x1F == FU_A && fu & FU_START != 0 => {
            (Nal::parse_start(fu & 0x1F, body), &[][..])
        }
        _ => (Nal::parse(payload), &[][..]),
    };
    single.into_iter().chain(length_prefixed(aggregated, 2).filter_map(Nal::parse))
}

/// The size of the video in pixels, if the payload has an SPS.
pub fn h264_pixels(payload: &[u8]) -> Option<u32> {
    h264_units(payload).find_map(|nal| if let Nal::Sps(sps) = nal { Some(sps.width * sps.height) } else { None })
}

/// The slice data in a payload, without NAL headers, and whether each piece starts its NAL unit.
pub(crate) fn h264_slice_data(payload: &[u8]) -> impl Iterator<Item = (bool, &[u8])> {
    fn whole(unit: &[u8]) -> Option<(bool, &[u8])> {
        unit.get(1..).filter(|_| is_slice(unit_type(unit))).map(|body| (true, body))
    }
    let (single, aggregated) = match payload {
        [header, units @ ..] if header & 0x1F == STAP_A => (None, units),
        [header, fu, body @ ..] if header & 0x1F == FU_A => {
            (is_slice(fu & 0x1F).then_some((fu & FU_START != 0, body)), &[][..])
        }
        _ => (whole(payload), &[][..]),
    };
    single.into_iter().chain(length_prefixed(aggregated, 2).filter_map(whole))
}

/// Whether a payload is a whole slice, or the last fragment of one.
pub(crate) fn ends_h264_slice(payload: &[u8]) -> bool {
    match payload {
        [header, fu, ..] if header & 0x1F == FU_A => fu & FU_END != 0 && is_slice(fu & 0x1F),
        _ => is_slice(unit_type(payload)),
    }
}

/// The NAL units of a frame's payloads.
pub(crate) fn depacketize_h264<'a>(payloads: impl Iterator<Item = &'a [u8]>) -> Vec<Vec<u8>> {
    let mut units: Vec<Vec<u8>> = Vec::new();
    for payload in payloads {
        match payload {
            [] => {}
            [header, rest @ ..] if header & 0x1F == STAP_A => {
                units.extend(length_prefixed(rest, 2).map(<[u8]>::to_vec))
            }
            [header, fu, body @ ..] if header & 0x1F == FU_A => {
                if fu & FU_START != 0 {
                    units.push(vec![header & 0xE0 | fu & 0x1F]);
                }
                if let Some(unit) = units.last_mut() {
                    unit.extend_from_slice(body);
                }
            }
            _ => units.push(payload.to_vec()),
        }
    }
    units
}

/// A VP8 payload without its descriptor.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Vp8Payload<'a> {
    pub starts_keyframe: bool,
    pub data: &'a [u8],
}

/// `None` if it is truncated (RFC 7741, section 4.2).
pub fn vp8_payload(payload: &[u8]) -> Option<Vp8Payload<'_>> {
    let (first, mut data) = payload.split_first()?;
    if first & 0x80 != 0 {
        let flags = data.split_off_first()?;
        let picture_id_len = if flags & 0x80 == 0 { 0 } else { 1 + usize::from(data.first()? >> 7) };
        data = data.get(picture_id_len + usize::from(flags & 0x40 != 0) + usize::from(flags & 0x30 != 0)..)?;
    }
    // It starts the first partition, whose header has an inverse keyframe flag.
    Some(Vp8Payload { starts_keyframe: first & 0x17 == 0x10 && data.first()? & 1 == 0, data })
}
