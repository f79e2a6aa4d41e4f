//! Assembles video whose frames end at a marker bit or a new timestamp: JPEG, MPEG-2 (RFC 2250), MPEG-4 (RFC 6416), VP8, VP9 (RFC 9628) and AV1.

use super::{Packet, Unit, jpeg::Jpeg};
use crate::{FRAME_LEN_MAX, text::find};
use media::format::rtp::vp8_payload;

#[derive(Debug)]
pub(super) enum Framing {
    Jpeg(Jpeg),
    Mpeg2,
    /// With the headers from the SDP.
    Mpeg4(Vec<u8>),
    Vp8,
    Vp9,
    /// With the start of an OBU.
    Av1(Vec<u8>),
}

#[derive(Debug, Default)]
struct Current {
    timestamp: u32,
    data: Vec<u8>,
    keyframe: bool,
    is_damaged: bool,
}

#[derive(Debug)]
pub(super) struct Video {
    framing: Framing,
    current: Option<Current>,
}

impl Video {
    pub(super) const fn new(framing: Framing) -> Self {
        Self { framing, current: None }
    }

    pub(super) fn push(
        &mut self,
        Packet { timestamp, marker, follows_loss, payload }: Packet<'_>,
        out: &mut Vec<Unit>,
    ) {
        if let Some(current) = &mut self.current {
            current.is_damaged |= follows_loss;
            if current.timestamp != timestamp {
                self.finish(out);
            }
        }
        let current = self.current.get_or_insert(Current { timestamp, ..Current::default() });
        current.is_damaged = current.is_damaged
            || current.data.len() + payload.len() > FRAME_LEN_MAX
            || self.framing.append(payload, current).is_none();
        if marker {
            self.finish(out);
        }
    }

    fn finish(&mut self, out: &mut Vec<Unit>) {
        const END_OF_IMAGE: [u8; 2] = [0xFF, 0xD9];
        let Some(Current { timestamp, mut data, keyframe, is_damaged }) = self.current.take() else { return };
        match &mut self.framing {
            Framing::Jpeg(_) if !data.ends_with(&END_OF_IMAGE) => data.extend(END_OF_IMAGE),
            Framing::Mpeg4(headers) if keyframe => data = [&**headers, &data].concat(),
            Framing::Av1(obu) => *obu = Vec::new(),
            Framing::Jpeg(_) | Framing::Mpeg2 | Framing::Mpeg4(_) | Framing::Vp8 | Framing::Vp9 => {}
        }
        out.push(if is_damaged || data.is_empty() { Unit::Damaged } else { Unit::Video { timestamp, keyframe, data } });
    }
}

impl Framing {
    /// `None` if the payload is malformed, or the start of its frame is missing.
    fn append(&mut self, payload: &[u8], frame: &mut Current) -> Option<()> {
        let first = *payload.first()?;
        let (can_start, keyframe, data) = match self {
            Self::Jpeg(jpeg) => return jpeg.append(payload, &mut frame.data).map(|()| frame.keyframe = true),
            Self::Av1(obu) => return append_av1(payload, obu, frame),
            Self::Mpeg2 => {
                let data = payload.get(if first & 4 == 0 { 4 } else { 8 }..)?;
                (data.starts_with(&[0, 0]), data.starts_with(&[0, 0, 1, 0xB3]), data)
            }
            Self::Mpeg4(_) => {
                let picture = find(payload, &[0, 0, 1, 0xB6]).and_then(|at| payload.get(at + 4));
                (payload.starts_with(&[0, 0]), picture.is_some_and(|kind| kind >> 6 == 0), payload)
            }
            Self::Vp8 => vp8_payload(payload).map(|vp8| (first & 0x17 == 0x10, vp8.starts_keyframe, vp8.data))?,
            Self::Vp9 => {
                let data = vp9_data(payload)?;
                let starts = first & 0x08 != 0;
                (starts, starts && data.first()? & 0xCC == 0x80, data)
            }
        };
        frame.keyframe |= keyframe;
        (can_start || !frame.data.is_empty()).then(|| frame.data.extend_from_slice(data))
    }
}

/// Skips the payload descriptor (RFC 9628, section 4.2).
fn vp9_data(mut data: &[u8]) -> Option<&[u8]> {
    let flags = data.split_off_first()?;
    let [has_id, is_predicted, has_layers, is_flexible, has_structure] =
        [7, 6, 5, 4, 1].map(|bit| flags >> bit & 1 == 1);
    let id_len = if has_id { 1 + usize::from(data.first()? >> 7) } else { 0 };
    data = data.get(id_len + usize::from(has_layers) + usize::from(has_layers && !is_flexible)..)?;
    while is_flexible && is_predicted && data.split_off_first()? & 1 == 1 {}
    if has_structure {
        let structure = usize::from(*data.split_off_first()?);
        data = data.get(4 * (structure >> 4 & 1) * ((structure >> 5) + 1)..)?;
        for _ in 0..if structure & 8 == 0 { 0 } else { *data.split_off_first()? } {
            data = data.get(1 + usize::from(data.first()? >> 2 & 3)..)?;
        }
    }
    Some(data)
}

/// Gives each OBU the size field that RTP omits.
fn append_av1(mut data: &[u8], obu: &mut Vec<u8>, frame: &mut Current) -> Option<()> {
    const HAS_SIZE: u8 = 2;
    const SEQUENCE_HEADER: u8 = 1;
    let flags = data.split_off_first()?;
    let continues = flags & 0x80 != 0;
    let is_unfinished = flags & 0x40 != 0;
    let count = usize::from(flags >> 4 & 3);
    if continues == obu.is_empty() || frame.data.len() + obu.len() + data.len() > FRAME_LEN_MAX {
        return None;
    }
    let mut number = 0;
    while !data.is_empty() {
        number += 1;
        let len = if number == count {
            data.len()
        } else {
            let digits = data.split_off(..=data.iter().take(4).position(|byte| *byte < 0x80)?)?;
            digits.iter().rfold(0, |len, digit| len << 7 | usize::from(digit & 0x7F))
        };
        obu.extend_from_slice(data.split_off(..len)?);
        let Some((header, mut body)) = obu.split_first().filter(|_| !(is_unfinished && data.is_empty())) else {
            continue;
        };
        frame.keyframe |= header >> 3 == SEQUENCE_HEADER;
        frame.data.push(header | HAS_SIZE);
        frame.data.extend(body.split_off(..usize::from(header >> 2 & 1))?);
        let sizes = std::iter::successors((header & HAS_SIZE == 0).then_some(body.len()), |len| {
            (*len > 0x7F).then_some(len >> 7)
        });
        frame.data.extend(sizes.map(|len| len.to_le_bytes()[0] & 0x7F | u8::from(len > 0x7F) << 7));
        frame.data.extend_from_slice(body);
        obu.clear();
    }
    Some(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn av1_units_are_joined_and_get_their_sizes() {
        let mut video = Video::new(Framing::Av1(Vec::new()));
        let mut out = Vec::new();
        for (payload, marker) in [(&b"\x68\x02\x08s\x30a"[..], false), (&[0x90; 200], true), (b"\x90b", true)] {
            video.push(Packet { timestamp: 0, marker, follows_loss: false, payload }, &mut out);
        }
        let data = [&b"\x0A\x01s\x32\xC8\x01a"[..], &[0x90; 199]].concat();
        assert_eq!(out, [Unit::Video { timestamp: 0, keyframe: true, data }, Unit::Damaged]);
    }
}
