//! Writes and reads unregistered user data in SEI units (ITU-T H.264, annex D). A UUID names the format of the payload.

use super::{SEI, is_slice, length_prefixed, unit_type, write_length_prefixed};
use crate::{Frame, codec::Codec};
use bytes::{BufMut as _, Bytes};

const USER_DATA_UNREGISTERED: u8 = 5;
const TRAILING_BITS: u8 = 0x80;
const EMULATION_PREVENTION: u8 = 3;

pub(crate) fn write(uuid: &[u8; 16], payload: &[u8]) -> Vec<u8> {
    let len = uuid.len() + payload.len();
    let mut unit = vec![SEI, USER_DATA_UNREGISTERED];
    unit.put_bytes(0xFF, len / 0xFF);
    unit.extend(u8::try_from(len % 0xFF));
    for &byte in uuid.iter().chain(payload).chain(&[TRAILING_BITS]) {
        if byte <= EMULATION_PREVENTION && unit.ends_with(&[0, 0]) {
            unit.push(EMULATION_PREVENTION);
        }
        unit.push(byte);
    }
    unit
}

/// The payload and what follows it in the NAL unit. `None` for any other unit.
pub(crate) fn read(uuid: &[u8; 16], unit: &[u8]) -> Option<Bytes> {
    let sized = unit.strip_prefix(&[SEI, USER_DATA_UNREGISTERED])?;
    let escaped = sized.get(sized.iter().position(|byte| *byte != 0xFF)? + 1..)?.strip_prefix(uuid)?;
    let is_escape = |at: usize| escaped.get(at.saturating_sub(2)..=at) == Some(&[0, 0, EMULATION_PREVENTION]);
    Some((0..).zip(escaped).filter(|(at, _)| !is_escape(*at)).map(|(_, byte)| *byte).collect())
}

/// The sample with `unit` before its first slice, or else at its end.
pub fn insert(sample: &[u8], unit: &[u8]) -> Vec<u8> {
    let (head, slices) = sample.split_at(head(sample).map(|unit| 4 + unit.len()).sum());
    let mut out = Vec::with_capacity(sample.len() + 4 + unit.len());
    out.put_slice(head);
    write_length_prefixed(&mut out, std::iter::once(unit));
    out.put_slice(slices);
    out
}

/// Reverses [`insert`], and returns what [`read`] does.
pub(crate) fn extract(uuid: &[u8; 16], frame: &mut Frame) -> Option<Bytes> {
    let sample = (frame.codec() == Codec::H264).then(|| frame.data())?;
    let mut end = 0;
    let (start, payload) = head(sample).find_map(|unit| {
        let start = end;
        end += 4 + unit.len();
        Some((start, read(uuid, unit)?))
    })?;
    frame.payload.data = [sample.get(..start)?, sample.get(end..)?].concat().into();
    Some(payload)
}

fn head(sample: &[u8]) -> impl Iterator<Item = &[u8]> {
    length_prefixed(sample, 4).take_while(|unit| !is_slice(unit_type(unit)))
}
