//! Cues as unregistered user data in H.264 (ITU-T H.264, annex D). docs/captions.md describes the payload.

use super::{Cue, QUEUE_MAX};
use crate::{
    Frame, MediaTime,
    codec::{
        Codec,
        h264::{SEI, is_slice, length_prefixed, unit_type, write_length_prefixed},
    },
    time::ms,
};
use bytes::{Buf as _, BufMut as _, Bytes};

const USER_DATA_UNREGISTERED: u8 = 5;
const UUID: &[u8; 16] = b"keystone.cues.v1";
const TRAILING_BITS: u8 = 0x80;
const EMULATION_PREVENTION: u8 = 3;

/// The NAL unit for these cues, each with how long before the frame it was due.
pub fn write<'a>(cues: impl IntoIterator<Item = (MediaTime, &'a Cue)>) -> Vec<u8> {
    let mut payload = UUID.to_vec();
    for (age, cue) in cues {
        payload.put_u16(age.millis().max(0).try_into().unwrap_or(u16::MAX));
        cue.write(&mut payload);
    }
    let mut unit = vec![SEI, USER_DATA_UNREGISTERED];
    unit.put_bytes(0xFF, payload.len() / 0xFF);
    unit.extend(u8::try_from(payload.len() % 0xFF));
    for byte in payload.into_iter().chain([TRAILING_BITS]) {
        if byte <= EMULATION_PREVENTION && unit.ends_with(&[0, 0]) {
            unit.push(EMULATION_PREVENTION);
        }
        unit.push(byte);
    }
    unit
}

/// The cues in a NAL unit and their ages, up to the first invalid one. `None` for any other unit.
pub fn read(unit: &[u8]) -> Option<Vec<(MediaTime, Cue)>> {
    let sized = unit.strip_prefix(&[SEI, USER_DATA_UNREGISTERED])?;
    let escaped = sized.get(sized.iter().position(|byte| *byte != 0xFF)? + 1..)?.strip_prefix(UUID)?;
    let is_escape = |at: usize| escaped.get(at.saturating_sub(2)..=at) == Some(&[0, 0, EMULATION_PREVENTION]);
    let mut payload: Bytes = (0..).zip(escaped).filter(|(at, _)| !is_escape(*at)).map(|(_, byte)| *byte).collect();
    let entries = std::iter::from_fn(|| Some((ms(payload.try_get_u16().ok()?.into()), Cue::read(&mut payload)?)));
    Some(entries.take(QUEUE_MAX).collect())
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
pub fn extract(frame: &mut Frame) -> Option<Vec<(MediaTime, Cue)>> {
    let (sample, mut end) = ((frame.codec() == Codec::H264).then(|| frame.data())?, 0);
    let (start, cues) = head(sample).find_map(|unit| {
        let start = end;
        end += 4 + unit.len();
        Some((start, read(unit)?))
    })?;
    frame.payload.data = [sample.get(..start)?, sample.get(end..)?].concat().into();
    Some(cues)
}

fn head(sample: &[u8]) -> impl Iterator<Item = &[u8]> {
    length_prefixed(sample, 4).take_while(|unit| !is_slice(unit_type(unit)))
}
