//! Reads the profile and size of H.265 video from its parameter sets (ITU-T H.265, 7.3.2.2).
//!
//! From those it builds the `hvcC` record and the codec string that describe the video in MP4 (ISO/IEC 14496-15, 8.3.3
//! and annex E).

mod vui;

use super::{h264::length_prefixed, nal::Syntax};
use h264_reader::rbsp::{BitRead, BitReader, BitReaderError, ByteReader};
use mp4_atom::{HvcCArray, Hvcc};
use std::ops::RangeInclusive;

// These are types of NAL units (table 7-1).
const SKIPPED_LEADING: RangeInclusive<u8> = 8..=9;
pub(super) const RANDOM_ACCESS: RangeInclusive<u8> = 16..=21;
pub(super) const VPS: u8 = 32;
pub(super) const SPS: u8 = 33;
pub(super) const PPS: u8 = 34;
pub(super) const SEI: u8 = 39;
pub(super) const SUFFIX_SEI: u8 = 40;

pub(super) fn unit_type(unit: &[u8]) -> u8 {
    unit.first().map_or(0, |header| header >> 1 & 0x3F)
}

/// Whether a frame of length-prefixed NAL units is a RASL picture. It refers to frames before its keyframe, so decoding that starts there skips it.
pub fn is_leading(sample: &[u8]) -> bool {
    length_prefixed(sample, 4).any(|unit| SKIPPED_LEADING.contains(&unit_type(unit)))
}

/// The width and height in an `hvcC` record.
pub fn size(config: &[u8]) -> Option<(u32, u32)> {
    let (_, dimensions) = describe_record(config)?;
    Some(dimensions)
}

/// The transfer function in an `hvcC` record, as a code of ITU-T H.273.
pub(crate) fn transfer(config: &[u8]) -> Option<u8> {
    let (_, sets) = Syntax::H265.read_record(config)?;
    let sps = sets.iter().find(|unit| unit_type(unit) == SPS)?;
    let mut bits = BitReader::new(ByteReader::without_skip(sps.get(2..)?));
    let mut hvcc = Hvcc::new();
    read_profile(&mut bits, &mut hvcc).ok()?;
    read_frame_format(&mut bits, &mut hvcc)?;
    vui::read_transfer(&mut bits, hvcc.num_temporal_layers)
}

fn describe_record(config: &[u8]) -> Option<(Hvcc, (u32, u32))> {
    let (_, sets) = Syntax::H265.read_record(config)?;
    let sets: Vec<_> = sets.iter().map(Vec::as_slice).collect();
    describe(&sets)
}

/// The decoder configuration, width and height. They come from the SPS, because SRS leaves fields of its own record empty.
pub(crate) fn describe(sets: &[&[u8]]) -> Option<(Hvcc, (u32, u32))> {
    let of_type = |wanted| sets.iter().filter(move |unit| unit_type(unit) == wanted);
    let array = |nal_unit_type| {
        let nalus = of_type(nal_unit_type).map(|unit| unit.to_vec()).collect();
        HvcCArray { completeness: true, nal_unit_type, nalus }
    };
    let mut hvcc = Hvcc { length_size_minus_one: 3, arrays: [VPS, SPS, PPS].map(array).into(), ..Hvcc::new() };
    let mut bits = BitReader::new(ByteReader::without_skip(of_type(SPS).next()?.get(2..)?));
    read_profile(&mut bits, &mut hvcc).ok()?;
    let dimensions = read_frame_format(&mut bits, &mut hvcc)?;
    Some((hvcc, dimensions))
}

fn read_profile(bits: &mut impl BitRead, hvcc: &mut Hvcc) -> Result<(), BitReaderError> {
    bits.skip(4, "sps_video_parameter_set_id")?;
    let sub_layers: u8 = bits.read_var(3, "sps_max_sub_layers_minus1")?;
    hvcc.num_temporal_layers = sub_layers + 1;
    hvcc.temporal_id_nested = bits.read_bit("sps_temporal_id_nesting_flag")?;
    hvcc.general_profile_space = bits.read_var(2, "general_profile_space")?;
    hvcc.general_tier_flag = bits.read_bit("general_tier_flag")?;
    hvcc.general_profile_idc = bits.read_var(5, "general_profile_idc")?;
    for flags in hvcc.general_profile_compatibility_flags.iter_mut().chain(&mut hvcc.general_constraint_indicator_flags)
    {
        *flags = bits.read_var(8, "general flags")?;
    }
    hvcc.general_level_idc = bits.read_var(8, "general_level_idc")?;
    let mut skipped = if sub_layers > 0 { 2 * (8 - u32::from(sub_layers)) } else { 0 };
    for _ in 0..sub_layers {
        skipped += 88 * u32::from(bits.read_bit("sub_layer_profile_present_flag")?);
        skipped += 8 * u32::from(bits.read_bit("sub_layer_level_present_flag")?);
    }
    bits.skip(skipped, "sub-layers")
}

fn read_frame_format(bits: &mut impl BitRead, hvcc: &mut Hvcc) -> Option<(u32, u32)> {
    bits.read_ue("sps_seq_parameter_set_id").ok()?;
    hvcc.chroma_format_idc = bits.read_ue("chroma_format_idc").ok()?.try_into().ok()?;
    let subsampling = match hvcc.chroma_format_idc {
        0 => [1, 1],
        1 => [2, 2],
        2 => [2, 1],
        3 => bits.read_bit("separate_colour_plane_flag").map(|_| [1, 1]).ok()?,
        _ => return None,
    };
    let mut size = [bits.read_ue("pic_width").ok()?, bits.read_ue("pic_height").ok()?];
    if bits.read_bit("conformance_window_flag").ok()? {
        for (length, unit) in size.iter_mut().zip(subsampling) {
            let cropped = bits.read_ue("conf_win_offset").ok()?.checked_add(bits.read_ue("conf_win_offset").ok()?)?;
            *length = length.checked_sub(cropped.checked_mul(unit)?)?;
        }
    }
    hvcc.bit_depth_luma_minus8 = bits.read_ue("bit_depth_luma_minus8").ok()?.try_into().ok()?;
    hvcc.bit_depth_chroma_minus8 = bits.read_ue("bit_depth_chroma_minus8").ok()?.try_into().ok()?;
    Some(size.into())
}

/// As in the `codecs` parameter.
pub fn codec_string(config: &[u8]) -> Option<String> {
    let (hvcc, _) = describe_record(config)?;
    let space = ["", "A", "B", "C"].get(usize::from(hvcc.general_profile_space)).unwrap_or(&"");
    let compatibility = u32::from_be_bytes(hvcc.general_profile_compatibility_flags).reverse_bits();
    let tier = if hvcc.general_tier_flag { 'H' } else { 'L' };
    let constraints = hvcc.general_constraint_indicator_flags.map(|byte| format!(".{byte:02X}")).concat();
    let profile = hvcc.general_profile_idc;
    let level = hvcc.general_level_idc;
    Some(format!("hvc1.{space}{profile}.{compatibility:X}.{tier}{level}{}", constraints.trim_end_matches(".00")))
}
