//! Repairs the SEI units that carry CEA-608 and CEA-708 captions (ATSC A/72 part 1).
//!
//! Samples have 4-byte lengths. Each function returns `None` if the sample needs no change.

use super::{
    Codec,
    h264::{self, length_prefixed, write_length_prefixed},
    h265,
    nal::Syntax,
};
use h264_reader::rbsp::{ByteWriter, decode_nal};
use std::io::Write as _;

pub(super) const SIGNATURE: &[u8] = b"\xB5\x00\x31GA94\x03";
const LENGTH_SIZE: usize = 4;
const REGISTERED_USER_DATA: u8 = 4;
/// A message counts its entries in five bits.
const ENTRIES_MAX: u8 = 0x1F;
const ENTRY_LEN: usize = 3;
const MARKER_BITS: u8 = 0xFF;
const TRAILING_BITS: u8 = 0x80;

/// OBS appends captions to a frame, where decoders ignore them. This moves them in front of the first slice.
///
/// Captions between slices stay, because they belong to a second field.
pub fn move_before_slices(codec: Codec, sample: &[u8]) -> Option<Vec<u8>> {
    let syntax = codec.syntax()?;
    let mut slices = None;
    let mut end = 0;
    for unit in length_prefixed(sample, LENGTH_SIZE) {
        let start = end;
        end += LENGTH_SIZE + unit.len();
        if syntax.starts_frame(unit).is_some() {
            slices.get_or_insert(start..end).end = end;
        }
    }
    if end != sample.len() {
        return None;
    }
    let slices = slices?;
    let tail = sample.get(slices.end..)?;
    let is_caption = |unit: &&[u8]| {
        let is_suffix = syntax == Syntax::H265 && h265::unit_type(unit) == h265::SUFFIX_SEI;
        (is_suffix || syntax.is_sei(unit)) && h264::has_captions(unit)
    };
    if !length_prefixed(tail, LENGTH_SIZE).any(|unit| is_caption(&unit)) {
        return None;
    }
    let mut out = Vec::with_capacity(sample.len());
    out.extend_from_slice(sample.get(..slices.start)?);
    for unit in length_prefixed(tail, LENGTH_SIZE).filter(is_caption) {
        let header_at = out.len() + LENGTH_SIZE;
        write_length_prefixed(&mut out, std::iter::once(unit));
        if syntax == Syntax::H265 {
            *out.get_mut(header_at)? = h265::SEI << 1;
        }
    }
    out.extend_from_slice(sample.get(slices)?);
    write_length_prefixed(&mut out, length_prefixed(tail, LENGTH_SIZE).filter(|unit| !is_caption(unit)));
    Some(out)
}

/// FFmpeg joins a frame's captions into one message, whose count overflows with two lines of text. This splits such messages in H.264.
pub fn split_long_messages(sample: &[u8]) -> Option<Vec<u8>> {
    length_prefixed(sample, LENGTH_SIZE).find_map(split_unit)?;
    let mut out = Vec::with_capacity(sample.len());
    for unit in length_prefixed(sample, LENGTH_SIZE) {
        write_length_prefixed(&mut out, std::iter::once(split_unit(unit).as_deref().unwrap_or(unit)));
    }
    out.shrink_to_fit();
    Some(out)
}

/// `None` unless the unit starts with a message that has too many entries.
fn split_unit(unit: &[u8]) -> Option<Vec<u8>> {
    if !unit.starts_with(&[h264::SEI, REGISTERED_USER_DATA]) {
        return None;
    }
    let unescaped = decode_nal(unit).ok()?;
    let mut rest = unescaped.get(1..)?;
    let size_end = rest.iter().position(|byte| *byte != 0xFF)?;
    let size: usize = rest.split_off(..=size_end)?.iter().copied().map(usize::from).sum();
    let [flags, reserved, entries @ .., MARKER_BITS] = rest.split_off(..size)?.strip_prefix(SIGNATURE)? else {
        return None;
    };
    let chunks = entries.chunks(usize::from(ENTRIES_MAX) * ENTRY_LEN);
    if chunks.len() < 2 || rest.last() != Some(&TRAILING_BITS) {
        return None;
    }
    let mut messages = Vec::new();
    for chunk in chunks {
        let count = u8::try_from(chunk.len() / ENTRY_LEN).ok()?;
        let payload = [SIGNATURE, &[flags & !ENTRIES_MAX | count, *reserved], chunk, &[MARKER_BITS]].concat();
        messages.extend([REGISTERED_USER_DATA, payload.len().try_into().ok()?]);
        messages.extend(payload);
    }
    messages.extend_from_slice(rest);
    let mut out = vec![h264::SEI];
    ByteWriter::new(&mut out).write_all(&messages).ok()?;
    Some(out)
}
