//! Reads the header of a VP9 keyframe (VP9 bitstream specification, 6.2).
//!
//! VP9 has no parameter sets, so the `vpcC` record that describes it in MP4 is built from that header (VP Codec ISO
//! Media File Format Binding).

use h264_reader::rbsp::{BitRead as _, BitReader};
use mp4_atom::{Atom as _, VpcC};

const FRAME_MARKER: u32 = 2;
const SYNC_CODE: u32 = 0x49_83_42;
const RGB: u32 = 7;
/// Primaries, transfer characteristics and matrix coefficients (ISO/IEC 23091-2) by `color_space`. 2 is unspecified.
const COLORS: [[u8; 3]; 8] = [[2, 2, 2], [2, 2, 5], [1, 1, 1], [6, 6, 6], [7, 7, 7], [9, 2, 9], [2, 2, 2], [1, 13, 0]];
/// The bitstream has no level. These are the levels that allow a number of pixels at up to 60 fps.
const LEVELS: [(u64, u8); 5] = [(245_760, 30), (983_040, 40), (2_228_224, 41), (8_912_896, 51), (u64::MAX, 61)];
const VERSION_AND_FLAGS_LEN: usize = 4;

/// The `vpcC` record of a keyframe, without the box's version and flags.
pub fn config(keyframe: &[u8]) -> Option<Vec<u8>> {
    let (vpcc, _) = describe(keyframe)?;
    write_record(&vpcc)
}

/// A superframe has its index at the end, so this reads its first frame.
pub fn is_keyframe(frame: &[u8]) -> bool {
    describe(frame).is_some()
}

/// Width and height, which the `vpcC` record does not have.
pub fn size(keyframe: &[u8]) -> Option<(u32, u32)> {
    let (_, dimensions) = describe(keyframe)?;
    Some(dimensions)
}

/// As in the `codecs` parameter.
pub fn codec_string(config: &[u8]) -> Option<String> {
    let [profile, level, format] = config.first_chunk()?;
    Some(format!("vp09.{profile:02}.{level:02}.{:02}", format >> 4))
}

pub(crate) fn write_record(vpcc: &VpcC) -> Option<Vec<u8>> {
    let mut body = Vec::new();
    vpcc.encode_body(&mut body).ok()?;
    body.get(VERSION_AND_FLAGS_LEN..).map(<[u8]>::to_vec)
}

/// The decoder configuration, width and height. `None` for other frames than keyframes.
pub(crate) fn describe(frame: &[u8]) -> Option<(VpcC, (u32, u32))> {
    let mut bits = BitReader::new(frame);
    let mut read = |count| bits.read_var::<u32>(count, "uncompressed_header").ok();
    if read(2)? != FRAME_MARKER {
        return None;
    }
    let profile = read(1)? | read(1)? << 1;
    // A reserved bit in profile 3, `show_existing_frame` and `frame_type`
    let flags = read(if profile == 3 { 3 } else { 2 })?;
    if flags != 0 {
        return None;
    }
    // `show_frame` and `error_resilient_mode`
    read(2)?;
    if read(24)? != SYNC_CODE {
        return None;
    }
    let bit_depth = if profile >= 2 { 10 + 2 * read(1)? } else { 8 };
    let color_space = read(3)?;
    let video_full_range_flag = color_space == RGB || read(1)? == 1;
    // The record has 1 for 4:2:0, 2 for 4:2:2 and 3 for 4:4:4. The fields end with a reserved bit.
    let chroma_subsampling = match (profile % 2 == 1, color_space == RGB) {
        (false, false) => 1,
        (false, true) => return None,
        (true, false) => 3 - read(3)?.count_ones(),
        (true, true) => read(1).map(|_| 3)?,
    };
    let width = read(16)? + 1;
    let height = read(16)? + 1;
    let [color_primaries, transfer_characteristics, matrix_coefficients] = *COLORS.get(color_space as usize)?;
    let vpcc = VpcC {
        profile: profile.try_into().ok()?,
        level: LEVELS.iter().find(|(pixels, _)| u64::from(width) * u64::from(height) <= *pixels)?.1,
        bit_depth: bit_depth.try_into().ok()?,
        chroma_subsampling: chroma_subsampling.try_into().ok()?,
        video_full_range_flag,
        color_primaries,
        transfer_characteristics,
        matrix_coefficients,
        codec_initialization_data: Vec::new(),
    };
    Some((vpcc, (width, height)))
}
