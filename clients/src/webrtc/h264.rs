//! H.264 byte streams (Annex B): splits them into NAL units and access units, and validates frames.
//!
//! Pure; every length is checked and nothing panics on untrusted input.
//!
//! Source: ITU-T H.264 (08/2021) 7.3.1, 7.3.3, 7.4.1.2.4 and annex B, read 2026-11-24.

use bytes::{Bytes, BytesMut};

/// Maximum access unit size: 2 s at 8 Mbit/s, far more than any of our frames.
const ACCESS_UNIT_BYTES_MAX: usize = 2 * 1024 * 1024;
/// A frame with more NAL units is treated as corrupt.
const NAL_UNITS_MAX: usize = 512;

const NAL_SLICE: u8 = 1;
const NAL_IDR: u8 = 5;
const NAL_AUD: u8 = 9;

/// NAL units of an Annex B buffer in order, without start codes and without trailing zero bytes.
pub fn nal_units(data: &[u8]) -> impl Iterator<Item = &[u8]> {
    let mut rest = start_code(data).map(|(_, after)| data.get(after..).unwrap_or_default());
    std::iter::from_fn(move || {
        let current = rest?;
        let (unit, next) = match start_code(current) {
            Some((at, after)) => (current.get(..at).unwrap_or_default(), current.get(after..)),
            None => (current, None),
        };
        rest = next;
        let end = unit.iter().rposition(|byte| *byte != 0).map_or(0, |last| last.saturating_add(1));
        Some(unit.get(..end).unwrap_or_default())
    })
}

/// First start code: where it begins (its leading zeros included) and the offset after it.
fn start_code(data: &[u8]) -> Option<(usize, usize)> {
    let at = data.windows(3).position(|three| three == [0, 0, 1])?;
    let begin = if at > 0 && data.get(at.saturating_sub(1)) == Some(&0) { at.saturating_sub(1) } else { at };
    Some((begin, at.saturating_add(3)))
}

/// Whether `data`, one parseable access unit in Annex B form, is a keyframe. `None`: it is damaged, or something else.
pub fn is_keyframe(data: &[u8]) -> Option<bool> {
    start_code(data).filter(|(at, _)| *at == 0)?;
    let mut keyframe = None;
    for (index, unit) in nal_units(data).enumerate() {
        let (header, payload) = unit.split_first()?;
        let kind = header & 0x1f;
        if index >= NAL_UNITS_MAX || header & 0x80 != 0 || !(1..=23).contains(&kind) {
            return None;
        }
        if matches!(kind, NAL_SLICE | NAL_IDR) {
            // A frame cannot mix IDR and non-IDR slices.
            if !slice_fits(payload, keyframe.is_none()) || keyframe.is_some_and(|idr| idr != (kind == NAL_IDR)) {
                return None;
            }
            keyframe = Some(kind == NAL_IDR);
        }
    }
    keyframe
}

/// Reads `first_mb_in_slice` and `slice_type`; the first slice of a picture begins at macroblock 0.
fn slice_fits(payload: &[u8], first: bool) -> bool {
    let mut bits = Bits { data: payload, at: 0 };
    let Some(first_mb) = bits.exp_golomb() else { return false };
    let Some(kind) = bits.exp_golomb() else { return false };
    kind <= 9 && (!first || first_mb == 0)
}

/// Bits of the first bytes of a slice header; emulation prevention cannot occur in the two fields read here
/// unless `first_mb` has 22 bits or more, which our frames never do.
struct Bits<'a> {
    data: &'a [u8],
    at: usize,
}

impl Bits<'_> {
    fn bit(&mut self) -> Option<u32> {
        let byte = *self.data.get(self.at / 8)?;
        let bit = byte >> (7 - self.at % 8) & 1;
        self.at = self.at.saturating_add(1);
        Some(u32::from(bit))
    }

    /// ue(v), at most 31 leading zeros.
    fn exp_golomb(&mut self) -> Option<u32> {
        let mut zeros = 0;
        while self.bit()? == 0 {
            zeros += 1;
            if zeros > 31 {
                return None;
            }
        }
        let mut value: u32 = 1;
        for _ in 0..zeros {
            value = value.checked_mul(2)?.checked_add(self.bit()?)?;
        }
        value.checked_sub(1)
    }
}

/// Splits a byte stream into access units. Each must begin with an access unit delimiter.
///
/// An access unit is complete at the next delimiter, which adds one frame of latency.
#[derive(Debug, Default)]
pub(crate) struct AccessUnits {
    buffer: BytesMut,
    scanned: usize,
}

impl AccessUnits {
    /// Adds bytes of the stream.
    pub(crate) fn push(&mut self, data: &[u8]) {
        self.buffer.extend_from_slice(data);
    }

    /// The next complete access unit, including its delimiter.
    ///
    /// # Errors
    /// If there is no delimiter within [`ACCESS_UNIT_BYTES_MAX`].
    pub(crate) fn next_unit(&mut self) -> Result<Option<Bytes>, &'static str> {
        // Skip the delimiter at the start of this access unit.
        let from = self.scanned.max(4);
        let tail = self.buffer.get(from..).unwrap_or_default();
        match tail.windows(4).position(|four| matches!(four, [0, 0, 1, kind] if kind & 0x1f == NAL_AUD)) {
            Some(found) => {
                let at = from.saturating_add(found);
                let long = self.buffer.get(at.saturating_sub(1)) == Some(&0);
                self.scanned = 0;
                Ok(Some(self.buffer.split_to(if long { at.saturating_sub(1) } else { at }).freeze()))
            }
            None if self.buffer.len() > ACCESS_UNIT_BYTES_MAX => Err("H.264 without access unit delimiters"),
            None => {
                self.scanned = self.buffer.len().saturating_sub(3);
                Ok(None)
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const IDR: &[u8] = &[0, 0, 0, 1, 9, 0xf0, 0, 0, 0, 1, 0x67, 1, 2, 0, 0, 0, 1, 0x68, 3, 0, 0, 1, 0x65, 0x88, 0x84];
    const DELTA: &[u8] = &[0, 0, 0, 1, 9, 0xf0, 0, 0, 1, 0x41, 0x9a, 0x22];

    #[test]
    fn cuts_nal_units_with_both_start_codes() {
        let units: Vec<_> = nal_units(IDR).map(|unit| unit[0] & 0x1f).collect();
        assert_eq!(units, [NAL_AUD, 7, 8, NAL_IDR]);
    }

    #[test]
    fn tells_pictures_from_noise() {
        assert_eq!((is_keyframe(IDR), is_keyframe(DELTA)), (Some(true), Some(false)));
        let none: [&[u8]; 5] = [
            &[],
            &[7, 0, 0, 1, 0x65, 0x88],
            &[0, 0, 1, 0x67, 1],
            &[0, 0, 1, 0xe5, 0x88],
            // A picture that begins at macroblock 1 lost its first slice.
            &[0, 0, 1, 0x41, 0x4c],
        ];
        assert!(none.into_iter().all(|noise| is_keyframe(noise).is_none()));
        assert_eq!(is_keyframe(&[IDR, DELTA].concat()), None);
    }

    #[test]
    fn no_prefix_or_flip_panics() {
        for cut in 0..IDR.len() {
            is_keyframe(&IDR[..cut]);
            for bit in 0..8 {
                let mut bytes = IDR.to_vec();
                bytes[cut] ^= 1 << bit;
                is_keyframe(&bytes);
            }
        }
    }

    #[test]
    fn cuts_access_units_byte_by_byte() {
        let mut units = AccessUnits::default();
        let mut got = Vec::new();
        for byte in [IDR, DELTA, DELTA].concat() {
            units.push(&[byte]);
            while let Some(unit) = units.next_unit().unwrap() {
                got.push(unit);
            }
        }
        assert_eq!(got, [Bytes::from_static(IDR), Bytes::from_static(DELTA)]);
    }

    #[test]
    fn gives_up_on_a_stream_without_delimiters() {
        let mut units = AccessUnits::default();
        units.push(&vec![1; ACCESS_UNIT_BYTES_MAX + 1]);
        assert!(units.next_unit().is_err());
    }
}
