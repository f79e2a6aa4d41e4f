//! Handles what H.264 and H.265 have in common: frames of NAL units, and parameter sets.
//!
//! The two number their unit types differently. [`Syntax`] hides that, so that one piece of code serves both.

use super::{h264, h265};
use mp4_atom::{Atom as _, Hvcc};

const SETS_MAX: usize = 30;
const SET_LEN_MAX: usize = 1_024;
/// Parsing allocates for every unit of an `hvcC` record, however short.
const RECORD_LEN_MAX: usize = 64 * 1024;

/// The parameter sets in effect, ordered by type and then by age.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct ParameterSets(Vec<Vec<u8>>);

/// How new parameter sets combine with those in effect.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum SetsUpdate {
    /// Sets that include an SPS replace all of their types. Others are added.
    Replace,
    /// They are added, and override earlier ones with their ID in the decoder.
    Add,
}

impl ParameterSets {
    pub(crate) fn units(&self) -> Vec<&[u8]> {
        self.0.iter().map(Vec::as_slice).collect()
    }

    pub(crate) fn contains(&self, set: &[u8]) -> bool {
        self.0.iter().any(|known| known == set)
    }

    /// Returns whether anything has changed.
    pub(crate) fn update(&mut self, syntax: Syntax, new: &[&[u8]], update: SetsUpdate) -> bool {
        if new.is_empty() {
            return false;
        }
        let before = self.0.clone();
        let Self(sets) = self;
        if update == SetsUpdate::Replace && new.iter().any(|set| syntax.is_sps(set)) {
            sets.retain(|old| new.iter().all(|set| syntax.unit_type(set) != syntax.unit_type(old)));
        }
        for set in new.iter().filter(|set| set.len() <= SET_LEN_MAX) {
            sets.retain(|old| old != set);
            if sets.len() == SETS_MAX {
                let oldest = sets.iter().position(|old| syntax.unit_type(old) == syntax.unit_type(set));
                sets.remove(oldest.unwrap_or(0));
            }
            sets.push(set.to_vec());
        }
        sets.sort_by_key(|set| syntax.unit_type(set));
        *sets != before
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Syntax {
    H264,
    H265,
}

impl Syntax {
    /// The size of NAL unit lengths and the parameter sets in a decoder configuration record.
    pub(crate) fn read_record(self, mut record: &[u8]) -> Option<(usize, Vec<Vec<u8>>)> {
        if self == Self::H264 {
            let config = h264::DecoderConfig::parse(record)?;
            return Some((config.length_size(), config.sets().map(<[u8]>::to_vec).collect()));
        }
        if record.len() > RECORD_LEN_MAX {
            return None;
        }
        let hvcc = Hvcc::decode_body(&mut record).ok()?;
        let sets = hvcc.arrays.into_iter().flat_map(|array| array.nalus).filter(|unit| self.is_parameter_set(unit));
        Some((usize::from(hvcc.length_size_minus_one) + 1, sets.collect()))
    }

    /// The decoder configuration record of these parameter sets. `None` unless they include an SPS and a PPS.
    pub(crate) fn write_record(self, sets: &[&[u8]]) -> Option<Vec<u8>> {
        if !sets.iter().any(|set| self.is_pps(set)) {
            return None;
        }
        if self == Self::H264 {
            return h264::DecoderConfig::from_sets(sets).to_record();
        }
        let mut record = Vec::new();
        let (hvcc, _) = h265::describe(sets)?;
        hvcc.encode_body(&mut record).ok()?;
        Some(record)
    }

    /// Padding of a constant bitrate.
    pub(crate) fn is_filler(self, unit: &[u8]) -> bool {
        matches!((self, self.unit_type(unit)), (Self::H264, 12) | (Self::H265, 38))
    }

    /// An access unit delimiter that allows all slice types.
    pub(crate) const fn delimiter(self) -> &'static [u8] {
        match self {
            Self::H264 => &[0x09, 0xF0],
            Self::H265 => &[0x46, 0x01, 0x50],
        }
    }

    pub(crate) fn unit_type(self, unit: &[u8]) -> u8 {
        match self {
            Self::H264 => h264::unit_type(unit),
            Self::H265 => h265::unit_type(unit),
        }
    }

    pub(crate) fn is_delimiter(self, unit: &[u8]) -> bool {
        self.unit_type(unit) == self.unit_type(self.delimiter())
    }

    pub(crate) fn is_sps(self, unit: &[u8]) -> bool {
        matches!((self, self.unit_type(unit)), (Self::H264, h264::SPS) | (Self::H265, h265::SPS))
    }

    pub(crate) fn is_pps(self, unit: &[u8]) -> bool {
        matches!((self, self.unit_type(unit)), (Self::H264, h264::PPS) | (Self::H265, h265::PPS))
    }

    pub(crate) fn is_sei(self, unit: &[u8]) -> bool {
        matches!((self, self.unit_type(unit)), (Self::H264, h264::SEI) | (Self::H265, h265::SEI))
    }

    /// Whether the header can be that of a NAL unit. No H.265 encoder uses the upper 32 layers.
    pub(crate) fn is_valid(self, unit: &[u8]) -> bool {
        let forbidden_bits = if self == Self::H264 { 0x80 } else { 0x81 };
        unit.first().is_some_and(|header| header & forbidden_bits == 0)
    }

    pub(crate) fn is_parameter_set(self, unit: &[u8]) -> bool {
        matches!(
            (self, self.unit_type(unit)),
            (Self::H264, h264::SPS | h264::PPS) | (Self::H265, h265::VPS..=h265::PPS)
        )
    }

    pub(crate) fn has_captions(self, unit: &[u8]) -> bool {
        self.is_sei(unit) && h264::has_captions(unit)
    }

    /// Whether a slice is the first of its frame. `None` for other units.
    pub(crate) fn starts_frame(self, unit: &[u8]) -> Option<bool> {
        let (is_slice, header_len) = match self {
            Self::H264 => (h264::is_slice(self.unit_type(unit)), 1),
            Self::H265 => (self.unit_type(unit) < h265::VPS, 2),
        };
        if !is_slice {
            return None;
        }
        unit.get(header_len..).map(h264::is_first_slice)
    }

    /// Whether decoding can start at the frame with this unit. After a recovery point, it may take more frames to get a complete image.
    pub(crate) fn is_random_access(self, unit: &[u8]) -> bool {
        match (self, self.unit_type(unit)) {
            (Self::H264, h264::SEI) => h264::Nal::parse(unit) == Some(h264::Nal::RecoveryPoint),
            (Self::H264, unit_type) => unit_type == h264::IDR_SLICE,
            (Self::H265, unit_type) => h265::RANDOM_ACCESS.contains(&unit_type),
        }
    }
}

/// Whether `data` begins with an Annex B start code.
pub(crate) fn starts_with_code(data: &[u8]) -> bool {
    data.iter().position(|byte| *byte != 0).is_some_and(|at| at >= 2 && data.get(at) == Some(&1))
}
