//! Classifies the NAL units of H.264, and reads its parameter sets and slice types (ITU-T H.264, 7.3). It decodes no pictures.

mod framing;
mod repeat;
mod sps;
pub(crate) mod user_data;

pub(crate) use framing::split_at_start_code;
pub use framing::{DecoderConfig, annex_b_to_sample, annex_b_units, is_idr};
pub(crate) use repeat::{is_repeat, is_repeat_slice, repeat};
pub(crate) use sps::{Sps, display_width};

use super::captions::SIGNATURE;
use h264_reader::rbsp::{BitRead as _, BitReader, ByteReader};
use std::io::Read as _;

const NON_IDR_SLICE: u8 = 1;
pub(super) const IDR_SLICE: u8 = 5;
pub(crate) const SEI: u8 = 6;
pub(super) const SPS: u8 = 7;
pub(super) const PPS: u8 = 8;
const RECOVERY_POINT: u8 = 6;
/// An SEI with a `recovery_frame_cnt` of 0 and no `exact_match_flag` (D.1.8).
pub(crate) const IMMEDIATE_RECOVERY: &[u8] = &[SEI, RECOVERY_POINT, 1, 0x84, 0x80];

/// A NAL unit that matters for inspection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Nal {
    Sps(Sps),
    IdrSlice,
    /// An intra slice of a frame that is not an IDR frame.
    ISlice,
    BSlice,
    /// An SEI that marks a random access point without an IDR frame: an open GOP, or the start of an intra refresh cycle.
    RecoveryPoint,
    /// An SEI with CEA-608 or CEA-708 captions.
    Captions,
}

impl Nal {
    /// Classifies a whole NAL unit.
    pub(crate) fn parse(nal: &[u8]) -> Option<Self> {
        let (header, body) = nal.split_first()?;
        if header & 0x1F == SPS {
            return Sps::parse(nal).map(Self::Sps);
        }
        Self::parse_start(header & 0x1F, body)
    }

    /// Classifies a slice or SEI from the first bytes after its header.
    pub(crate) fn parse_start(unit_type: u8, body: &[u8]) -> Option<Self> {
        match unit_type {
            IDR_SLICE => Some(Self::IdrSlice),
            SEI if recovery_point(body).is_some() => Some(Self::RecoveryPoint),
            SEI if has_captions(body) => Some(Self::Captions),
            NON_IDR_SLICE => {
                let mut bits = BitReader::new(ByteReader::without_skip(body));
                bits.read_ue("first_mb_in_slice").ok()?;
                match bits.read_ue("slice_type").ok()? {
                    1 | 6 => Some(Self::BSlice),
                    2 | 7 => Some(Self::ISlice),
                    _ => None,
                }
            }
            _ => None,
        }
    }
}

/// The width and height in the first SPS of the record, or else of the keyframe.
pub(super) fn size(config: &[u8], keyframe: &[u8]) -> Option<(u32, u32)> {
    let config = DecoderConfig::parse(config);
    let sets = config.iter().flat_map(|config| config.sets());
    let units: Vec<_> = sets.chain(length_prefixed(keyframe, 4)).collect();
    DecoderConfig::from_sets(&units).dimensions()
}

/// As in the `codecs` parameter.
pub(super) fn codec_string(config: &[u8]) -> Option<String> {
    let [_, profile, compatibility, level] = config.first_chunk()?;
    Some(format!("avc1.{profile:02x}{compatibility:02x}{level:02x}"))
}

/// Whether the unit is a recovery point with a `recovery_frame_cnt` above 0, as in intra refresh.
pub(crate) fn is_gradual_recovery(nal: &[u8]) -> bool {
    matches!(nal, [SEI, messages @ ..] if recovery_point(messages).is_some_and(|first| first < 0x80))
}

/// The first byte of an SEI's last recovery point. Broadcast encoders put other messages before it.
fn recovery_point(messages: &[u8]) -> Option<u8> {
    let mut bytes = ByteReader::without_skip(messages).bytes().map_while(Result::ok);
    let number = |bytes: &mut dyn Iterator<Item = u8>| {
        let mut sum = 0;
        bytes.inspect(|byte| sum += usize::from(*byte)).find(|byte| *byte < 0xFF).map(|_| sum)
    };
    let mut found = None;
    while let Some((message_type, len)) = number(&mut bytes).zip(number(&mut bytes)) {
        let mut payload = bytes.by_ref().take(len);
        found = payload.next().filter(|_| message_type == usize::from(RECOVERY_POINT)).or(found);
        payload.for_each(drop);
    }
    found
}

/// Whether any message of an SEI is registered user data with `cc_data` (ATSC A/72 part 1).
pub(super) fn has_captions(sei: &[u8]) -> bool {
    sei.windows(SIGNATURE.len()).any(|bytes| bytes == SIGNATURE)
}

pub(crate) fn unit_type(nal: &[u8]) -> u8 {
    nal.first().map_or(0, |header| header & 0x1F)
}

pub(crate) const fn is_slice(unit_type: u8) -> bool {
    matches!(unit_type, NON_IDR_SLICE | IDR_SLICE)
}

/// Whether the bytes after a slice's NAL header start a frame. A `first_mb_in_slice` of 0 is coded as one set bit.
pub(crate) fn is_first_slice(body: &[u8]) -> bool {
    body.first().is_some_and(|byte| byte & 0x80 != 0)
}

/// Appends NAL units, each after a big-endian length of four bytes.
pub(crate) fn write_length_prefixed<'a>(out: &mut Vec<u8>, units: impl Iterator<Item = &'a [u8]>) {
    for unit in units {
        out.extend(u32::try_from(unit.len()).unwrap_or(u32::MAX).to_be_bytes());
        out.extend_from_slice(unit);
    }
}

/// Writes NAL units with 4-byte lengths into an allocation of exactly their size.
pub(crate) fn to_sample<'a>(units: impl Iterator<Item = &'a [u8]> + Clone) -> Vec<u8> {
    let mut sample = Vec::with_capacity(units.clone().map(|unit| size_of::<u32>() + unit.len()).sum());
    write_length_prefixed(&mut sample, units);
    sample
}

/// Splits NAL units that each follow a big-endian length of `length_size` bytes. Stops at a truncated unit.
pub fn length_prefixed(mut data: &[u8], length_size: usize) -> impl Iterator<Item = &[u8]> {
    std::iter::from_fn(move || {
        let (length, rest) = data.split_at_checked(length_size)?;
        let (nal, rest) = rest.split_at_checked(length.iter().fold(0, |sum, byte| sum << 8 | usize::from(*byte)))?;
        data = rest;
        Some(nal)
    })
}
