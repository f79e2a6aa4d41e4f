//! Reads NAL units in their two framings: start codes (ITU-T H.264, annex B) and length prefixes (ISO/IEC 14496-15).
//!
//! With start codes, the parameter sets are part of a keyframe. With length prefixes, they are in a separate
//! [`DecoderConfig`], which also gives the size of the lengths.

use super::{IDR_SLICE, PPS, SPS, Sps, is_first_slice, is_slice, length_prefixed, unit_type};

/// The non-empty NAL units of an Annex B frame, without start codes and trailing zeros.
pub fn annex_b_units(frame: &[u8]) -> impl Iterator<Item = &[u8]> {
    let mut start = find_start_code(frame, 0);
    std::iter::from_fn(move || {
        let from = start? + 3;
        start = find_start_code(frame, from);
        frame.get(from..start.unwrap_or(frame.len()))
    })
    .filter_map(without_trailing_zeros)
}

/// Returns `None` if nothing else remains.
fn without_trailing_zeros(unit: &[u8]) -> Option<&[u8]> {
    let last = unit.iter().rposition(|byte| *byte != 0)?;
    unit.get(..=last)
}

/// What precedes the first start code, and the rest.
pub(crate) fn split_at_start_code(data: &[u8]) -> (&[u8], &[u8]) {
    let Some(at) = find_start_code(data, 0) else { return (data, &[]) };
    data.split_at(data.iter().take(at).rposition(|byte| *byte != 0).map_or(0, |last| last + 1))
}

/// Two zeros in a row are rare in coded data, so blocks without them are skipped as a whole.
fn find_start_code(data: &[u8], from: usize) -> Option<usize> {
    // Blocks overlap by a byte, so that each pair lies within one.
    const STEP: usize = size_of::<u128>() - 1;
    let mut rest = data.get(from..)?;
    loop {
        if rest.first_chunk().is_none_or(has_zero_pair)
            && let Some(offset) = rest.windows(3).take(STEP).position(|bytes| matches!(bytes, [0, 0, 1]))
        {
            return Some(data.len() - rest.len() + offset);
        }
        rest = rest.get(STEP..)?;
    }
}

const fn has_zero_pair(block: &[u8; 16]) -> bool {
    const LOW_BITS: u128 = u128::from_le_bytes([0x01; 16]);
    const HIGH_BITS: u128 = u128::from_le_bytes([0x80; 16]);
    let bytes = u128::from_le_bytes(*block);
    // Each byte is combined with the one before it. The first has none.
    let pairs = bytes | bytes << 8 | 1;
    // Subtracting one sets a high bit that was clear only if some byte is zero.
    pairs.wrapping_sub(LOW_BITS) & !pairs & HIGH_BITS != 0
}

/// Converts an Annex B frame to NAL units with 4-byte lengths.
pub fn annex_b_to_sample(frame: &[u8]) -> Vec<u8> {
    let mut sample = Vec::with_capacity(frame.len());
    super::write_length_prefixed(&mut sample, annex_b_units(frame));
    sample
}

/// Whether the NAL units are an IDR frame. `None` if they have no slice or lack the first one.
pub fn is_idr<'a>(mut units: impl Iterator<Item = &'a [u8]>) -> Option<bool> {
    let slice = units.find(|unit| is_slice(unit_type(unit)))?;
    is_first_slice(slice.get(1..)?).then(|| unit_type(slice) == IDR_SLICE)
}

/// An `AVCDecoderConfigurationRecord` (ISO/IEC 14496-15, 5.3.3.1).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DecoderConfig<'a> {
    length_size: usize,
    sps: Vec<&'a [u8]>,
    pps: Vec<&'a [u8]>,
}

impl<'a> DecoderConfig<'a> {
    /// Ignores the High profile extension, which encoders often get wrong and decoders do not use.
    pub fn parse(record: &'a [u8]) -> Option<Self> {
        let [_, _, _, _, length_size, sps_count, rest @ ..] = record else { return None };
        let (sps, rest) = parameter_sets(rest, sps_count & 0x1F)?;
        let (pps_count, rest) = rest.split_first().unwrap_or((&0, rest));
        let (pps, _) = parameter_sets(rest, *pps_count)?;
        Some(Self { length_size: usize::from(length_size & 3) + 1, sps, pps })
    }

    /// Takes the first SPS and PPS of an Annex B keyframe.
    pub fn from_annex_b(keyframe: &'a [u8]) -> Option<Self> {
        let find = |wanted| annex_b_units(keyframe).find(|unit| unit_type(unit) == wanted);
        Some(Self { length_size: 4, sps: vec![find(SPS)?], pps: vec![find(PPS)?] })
    }

    pub(crate) fn from_sets(sets: &[&'a [u8]]) -> Self {
        let of_type = |wanted| sets.iter().copied().filter(|unit| unit_type(unit) == wanted).collect();
        Self { length_size: 4, sps: of_type(SPS), pps: of_type(PPS) }
    }

    /// `None` if the SPS is missing or truncated, or a parameter set exceeds 64 KiB.
    pub fn to_record(&self) -> Option<Vec<u8>> {
        let [_, profile, compatibility, level, ..] = **self.sps.first()? else { return None };
        let mut record = vec![1, profile, compatibility, level, 0xFC | u8::try_from(self.length_size - 1).ok()?];
        for (reserved, sets) in [(0xE0, &self.sps), (0, &self.pps)] {
            record.push(reserved | u8::try_from(sets.len()).ok()?);
            for set in sets {
                record.extend(u16::try_from(set.len()).ok()?.to_be_bytes());
                record.extend(*set);
            }
        }
        Some(record)
    }

    /// Width and height in pixels.
    pub fn dimensions(&self) -> Option<(u32, u32)> {
        self.video().map(|video| (video.width, video.height))
    }

    pub(crate) fn video(&self) -> Option<Sps> {
        Sps::parse(self.sps.first()?)
    }

    pub(crate) const fn length_size(&self) -> usize {
        self.length_size
    }

    /// The non-empty parameter sets: each SPS, and then each PPS.
    pub fn sets(&self) -> impl Iterator<Item = &'a [u8]> {
        self.sps.iter().chain(&self.pps).copied().filter(|unit| !unit.is_empty())
    }

    /// The non-empty NAL units of a sample. Stops at a truncated unit.
    pub fn sample_units(&self, sample: &'a [u8]) -> impl Iterator<Item = &'a [u8]> {
        length_prefixed(sample, self.length_size).filter(|unit| !unit.is_empty())
    }

    /// The NAL units that a decoder needs: those of the sample, after the parameter sets if it is a keyframe.
    pub fn units(&self, sample: &'a [u8], keyframe: bool) -> impl Iterator<Item = &'a [u8]> {
        self.sets().filter(move |_| keyframe).chain(self.sample_units(sample))
    }
}

/// Reads `count` parameter sets, and returns them with the data that follows.
fn parameter_sets(data: &[u8], count: u8) -> Option<(Vec<&[u8]>, &[u8])> {
    let sets: Vec<_> = length_prefixed(data, 2).take(count.into()).collect();
    let rest = data.get(sets.iter().map(|set| 2 + set.len()).sum()..)?;
    (sets.len() == usize::from(count)).then_some((sets, rest))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// An SPS of x264 for 640x360, an empty unit, a PPS and the start of an IDR slice.
    const KEYFRAME: &[u8] =
        b"\0\0\0\x01\x67\x42\xc0\x1e\xd9\0\xa0\x2f\xf9\x70\x11\0\0\x03\0\x01\0\0\x03\0\x3c\x0f\x16\x2e\x48\
          \0\0\x01\0\0\x01\x68\x03\0\0\0\x01\x65\x88";

    #[test]
    fn keyframe_round_trips_through_both_framings() {
        assert_eq!(annex_b_units(KEYFRAME).map(<[u8]>::len).collect::<Vec<_>>(), [25, 2, 2]);
        let record = DecoderConfig::from_annex_b(KEYFRAME).unwrap().to_record().unwrap();
        assert_eq!(record[..8], [1, 0x42, 0xC0, 0x1E, 0xFF, 0xE1, 0, 25]);
        let config = DecoderConfig::parse(&record).unwrap();
        let sample = annex_b_to_sample(&[0, 0, 1, 0x65, 0x88]);
        assert_eq!((config.dimensions(), &*sample), (Some((640, 360)), &[0, 0, 0, 2, 0x65, 0x88][..]));
        assert!(config.units(&sample, true).eq(annex_b_units(KEYFRAME)));
        assert_eq!(DecoderConfig::parse(&record[..9]), None);
    }

    #[test]
    fn frame_type_needs_the_first_slice() {
        let frames = [KEYFRAME, &[0, 0, 1, 0x41, 0x9A], &[0, 0, 1, 0x41, 0x4C], &KEYFRAME[..KEYFRAME.len() - 1]];
        assert_eq!(frames.map(|frame| is_idr(annex_b_units(frame))), [Some(true), Some(false), None, None]);
    }

    #[test]
    fn start_codes_are_found_at_every_offset() {
        for filler in [0, 1, 0x80, 0xFF] {
            for at in 0..62 {
                let mut data = [filler; 64];
                data[at..at + 3].copy_from_slice(&[0, 0, 1]);
                for from in 0..=65 {
                    assert_eq!(find_start_code(&data, from), (from <= at).then_some(at));
                }
            }
        }
    }
}
