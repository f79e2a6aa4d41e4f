//! Reads AV1 sequence headers (AV1 bitstream specification, 5.3 and 5.5), and describes them for MP4 (AV1-ISOBMFF).
//!
//! A frame of AV1 is a *temporal unit*, which is a list of open bitstream units (OBUs).

use h264_reader::rbsp::{BitRead, BitReader, BitReaderError};
use mp4_atom::{Atom as _, Av1c};

const SEQUENCE_HEADER: u8 = 1;
const TEMPORAL_DELIMITER: u8 = 2;
const FRAME_HEADER: u8 = 3;
const FRAME: u8 = 6;
const HAS_EXTENSION: u8 = 0x04;
const HAS_SIZE: u8 = 0x02;
const LEB128_LEN_MAX: usize = 8;
/// Enough for 32 operating points with decoder models.
const SEQUENCE_HEADER_LEN_MAX: usize = 1_024;
/// BT.709 primaries, the sRGB transfer function and the identity matrix.
const SRGB: u32 = 0x01_0D_00;

struct Obu<'a> {
    obu_type: u8,
    whole: &'a [u8],
    payload: &'a [u8],
}

/// Splits the low-overhead bitstream format. Stops at a truncated OBU.
fn obus(mut data: &[u8]) -> impl Iterator<Item = Obu<'_>> {
    std::iter::from_fn(move || {
        let header = *data.first()?;
        let mut rest = data.get(1 + usize::from(header & HAS_EXTENSION != 0)..)?;
        let len = if header & HAS_SIZE == 0 { rest.len() } else { leb128(&mut rest)? };
        let payload = rest.split_off(..len)?;
        let whole = data.split_off(..data.len() - rest.len())?;
        Some(Obu { obu_type: header >> 3 & 0x0F, whole, payload })
    })
}

fn leb128(data: &mut &[u8]) -> Option<usize> {
    let last = data.iter().take(LEB128_LEN_MAX).position(|byte| *byte < 0x80)?;
    data.split_off(..=last)?.iter().rfold(0, |sum, byte| sum << 7 | u64::from(byte & 0x7F)).try_into().ok()
}

/// The `av1C` record of a temporal unit that has a sequence header.
pub fn config(temporal_unit: &[u8]) -> Option<Vec<u8>> {
    let mut record = Vec::new();
    let (av1c, _) = describe(temporal_unit)?;
    av1c.encode_body(&mut record).ok()?;
    Some(record)
}

/// Whether the first frame is a key frame that is shown at once.
pub fn is_keyframe(temporal_unit: &[u8]) -> bool {
    let frame = obus(temporal_unit).find(|obu| matches!(obu.obu_type, FRAME_HEADER | FRAME));
    // `show_existing_frame`, `frame_type` and `show_frame`
    frame.and_then(|obu| obu.payload.first()).is_some_and(|bits| bits >> 4 == 0b0001)
}

/// The maximum width and height. `None` if the record lacks its optional sequence header.
pub fn size(config: &[u8]) -> Option<(u32, u32)> {
    let (_, dimensions) = describe(config_obus(config))?;
    Some(dimensions)
}

/// As in the `codecs` parameter (AV1-ISOBMFF, 5).
pub fn codec_string(mut config: &[u8]) -> Option<String> {
    let av1c = Av1c::decode_body(&mut config).ok()?;
    let tier = if av1c.seq_tier_0 { 'H' } else { 'M' };
    let bit_depth = 8 + 2 * (u8::from(av1c.high_bitdepth) + u8::from(av1c.twelve_bit));
    Some(format!("av01.{}.{:02}{tier}.{bit_depth:02}", av1c.seq_profile, av1c.seq_level_idx_0))
}

/// The OBUs at the end of an `av1C` record.
pub fn config_obus(config: &[u8]) -> &[u8] {
    config.get(4..).unwrap_or_default()
}

/// A temporal unit as MP4 stores it.
pub fn without_delimiter(temporal_unit: &[u8]) -> &[u8] {
    let delimiter = obus(temporal_unit).next().filter(|obu| obu.obu_type == TEMPORAL_DELIMITER);
    delimiter.and_then(|obu| temporal_unit.get(obu.whole.len()..)).unwrap_or(temporal_unit)
}

/// The decoder configuration, width and height in the first sequence header.
pub(crate) fn describe(data: &[u8]) -> Option<(Av1c, (u32, u32))> {
    let obu = obus(data).find(|obu| obu.obu_type == SEQUENCE_HEADER && obu.whole.len() <= SEQUENCE_HEADER_LEN_MAX)?;
    let mut av1c = Av1c { config_obus: obu.whole.to_vec(), ..Av1c::default() };
    let mut bits = BitReader::new(obu.payload);
    let size = read_up_to_colors(&mut bits, &mut av1c).ok()?;
    let colors = read_colors(&mut bits, &mut av1c).ok()?;
    read_subsampling(&mut bits, &mut av1c, colors).ok()?;
    (av1c.seq_profile <= 2).then_some((av1c, size))
}

/// The transfer function in an `av1C` record, as a code of ITU-T H.273.
pub(crate) fn transfer(config: &[u8]) -> Option<u8> {
    let obu = obus(config_obus(config)).find(|obu| obu.obu_type == SEQUENCE_HEADER)?;
    let mut bits = BitReader::new(obu.payload);
    let mut av1c = Av1c::default();
    read_up_to_colors(&mut bits, &mut av1c).ok()?;
    let colors = read_colors(&mut bits, &mut av1c).ok().flatten()?;
    let [_, _primaries, transfer, _matrix] = colors.to_be_bytes();
    Some(transfer)
}

fn read_up_to_colors(bits: &mut impl BitRead, av1c: &mut Av1c) -> Result<(u32, u32), BitReaderError> {
    av1c.seq_profile = bits.read_var(3, "seq_profile")?;
    bits.skip(1, "still_picture")?;
    let is_reduced = bits.read_bit("reduced_still_picture_header")?;
    if is_reduced {
        av1c.seq_level_idx_0 = bits.read_var(5, "seq_level_idx")?;
    } else {
        read_operating_points(bits, av1c)?;
    }
    let width_bits: u32 = bits.read_var(4, "frame_width_bits_minus_1")?;
    let height_bits: u32 = bits.read_var(4, "frame_height_bits_minus_1")?;
    let width: u32 = bits.read_var(width_bits + 1, "max_frame_width_minus_1")?;
    let height: u32 = bits.read_var(height_bits + 1, "max_frame_height_minus_1")?;
    if !is_reduced && bits.read_bit("frame_id_numbers_present_flag")? {
        bits.skip(7, "frame ID lengths")?;
    }
    bits.skip(3, "superblock size and intra tools")?;
    if !is_reduced {
        skip_inter_tools(bits)?;
    }
    bits.skip(3, "superres, CDEF and restoration")?;
    Ok((width + 1, height + 1))
}

fn read_operating_points(bits: &mut impl BitRead, av1c: &mut Av1c) -> Result<(), BitReaderError> {
    let mut delay_bits = 0;
    if bits.read_bit("timing_info_present_flag")? {
        bits.skip(64, "display tick and time scale")?;
        if bits.read_bit("equal_picture_interval")? {
            bits.read_ue("num_ticks_per_picture_minus_1")?;
        }
        if bits.read_bit("decoder_model_info_present_flag")? {
            delay_bits = bits.read_var::<u32>(5, "buffer_delay_length_minus_1")? + 1;
            bits.skip(42, "decoding tick and time lengths")?;
        }
    }
    let has_display_delay = bits.read_bit("initial_display_delay_present_flag")?;
    for index in 0..=bits.read_var::<u8>(5, "operating_points_cnt_minus_1")? {
        bits.skip(12, "operating_point_idc")?;
        let level: u8 = bits.read_var(5, "seq_level_idx")?;
        let tier = level > 7 && bits.read_bit("seq_tier")?;
        if index == 0 {
            av1c.seq_level_idx_0 = level;
            av1c.seq_tier_0 = tier;
        }
        if delay_bits > 0 && bits.read_bit("decoder_model_present_for_this_op")? {
            bits.skip(2 * delay_bits + 1, "operating_parameters_info")?;
        }
        if has_display_delay && bits.read_bit("initial_display_delay_present_for_this_op")? {
            bits.skip(4, "initial_display_delay_minus_1")?;
        }
    }
    Ok(())
}

fn skip_inter_tools(bits: &mut impl BitRead) -> Result<(), BitReaderError> {
    bits.skip(4, "compound modes, warped motion and dual filter")?;
    let has_order_hint = u32::from(bits.read_bit("enable_order_hint")?);
    bits.skip(2 * has_order_hint, "enable_jnt_comp and enable_ref_frame_mvs")?;
    let has_screen_tools =
        bits.read_bit("seq_choose_screen_content_tools")? || bits.read_bit("seq_force_screen_content_tools")?;
    if has_screen_tools && !bits.read_bit("seq_choose_integer_mv")? {
        bits.skip(1, "seq_force_integer_mv")?;
    }
    bits.skip(3 * has_order_hint, "order_hint_bits_minus_1")
}

/// Returns the primaries, the transfer function and the matrix in one byte each, if the header has them.
fn read_colors(bits: &mut impl BitRead, av1c: &mut Av1c) -> Result<Option<u32>, BitReaderError> {
    av1c.high_bitdepth = bits.read_bit("high_bitdepth")?;
    av1c.twelve_bit = av1c.seq_profile == 2 && av1c.high_bitdepth && bits.read_bit("twelve_bit")?;
    av1c.monochrome = av1c.seq_profile != 1 && bits.read_bit("mono_chrome")?;
    bits.read_bit("color_description_present_flag")?.then(|| bits.read_var(24, "colors")).transpose()
}

fn read_subsampling(bits: &mut impl BitRead, av1c: &mut Av1c, colors: Option<u32>) -> Result<(), BitReaderError> {
    if av1c.monochrome || colors == Some(SRGB) {
        av1c.chroma_subsampling_x = av1c.monochrome;
        av1c.chroma_subsampling_y = av1c.monochrome;
        return Ok(());
    }
    bits.skip(1, "color_range")?;
    if av1c.twelve_bit {
        av1c.chroma_subsampling_x = bits.read_bit("subsampling_x")?;
        av1c.chroma_subsampling_y = av1c.chroma_subsampling_x && bits.read_bit("subsampling_y")?;
    } else {
        // Profile 0 is 4:2:0, profile 1 is 4:4:4, and profile 2 is 4:2:2.
        av1c.chroma_subsampling_x = av1c.seq_profile != 1;
        av1c.chroma_subsampling_y = av1c.seq_profile == 0;
    }
    if av1c.chroma_subsampling_y {
        av1c.chroma_sample_position = bits.read_var(2, "chroma_sample_position")?;
    }
    Ok(())
}
