//! Reads an H.265 sequence parameter set from after its bit depths up to its transfer function (7.3.2.2.1 and E.2.1).

use h264_reader::rbsp::BitRead;

const REFERENCE_SETS_MAX: u32 = 64;
const REFERENCES_MAX: u32 = 16;
const LONG_TERM_REFERENCES_MAX: u32 = 32;
const EXTENDED_SAR: u8 = 255;

/// `None` if the set names no transfer function, or is damaged.
pub(super) fn read_transfer(bits: &mut impl BitRead, temporal_layers: u8) -> Option<u8> {
    skip_to_vui(bits, temporal_layers)?;
    flag(bits, "vui_parameters_present_flag")?.then_some(())?;
    if flag(bits, "aspect_ratio_info_present_flag")? && bits.read_var::<u8>(8, "aspect_ratio_idc").ok()? == EXTENDED_SAR
    {
        bits.skip(32, "sar_width and sar_height").ok()?;
    }
    if flag(bits, "overscan_info_present_flag")? {
        flag(bits, "overscan_appropriate_flag")?;
    }
    flag(bits, "video_signal_type_present_flag")?.then_some(())?;
    bits.skip(4, "video_format and video_full_range_flag").ok()?;
    flag(bits, "colour_description_present_flag")?.then_some(())?;
    bits.skip(8, "colour_primaries").ok()?;
    bits.read_var(8, "transfer_characteristics").ok()
}

fn skip_to_vui(bits: &mut impl BitRead, temporal_layers: u8) -> Option<()> {
    let order_bits = number(bits, 12, "log2_max_pic_order_cnt_lsb_minus4")? + 4;
    let layers = if flag(bits, "sps_sub_layer_ordering_info_present_flag")? { temporal_layers } else { 1 };
    skip_numbers(bits, 3 * u32::from(layers), "buffering, reordering and latency")?;
    skip_numbers(bits, 6, "block sizes and transform depths")?;
    if flag(bits, "scaling_list_enabled_flag")? && flag(bits, "sps_scaling_list_data_present_flag")? {
        skip_scaling_lists(bits)?;
    }
    bits.skip(2, "AMP and SAO").ok()?;
    if flag(bits, "pcm_enabled_flag")? {
        bits.skip(8, "PCM bit depths").ok()?;
        skip_numbers(bits, 2, "PCM block sizes")?;
        flag(bits, "pcm_loop_filter_disabled_flag")?;
    }
    skip_reference_sets(bits)?;
    if flag(bits, "long_term_ref_pics_present_flag")? {
        let count = number(bits, LONG_TERM_REFERENCES_MAX, "num_long_term_ref_pics_sps")?;
        bits.skip(count * (order_bits + 1), "long-term references").ok()?;
    }
    bits.skip(2, "temporal MVP and strong intra smoothing").ok()
}

/// Section 7.3.4. The two larger block sizes have a DC coefficient besides their 64.
fn skip_scaling_lists(bits: &mut impl BitRead) -> Option<()> {
    for (lists, coefficients) in [(6, 16), (6, 64), (6, 65), (2, 65)] {
        for _ in 0..lists {
            let count = if flag(bits, "scaling_list_pred_mode_flag")? { coefficients } else { 1 };
            skip_numbers(bits, count, "scaling list")?;
        }
    }
    Some(())
}

/// Section 7.3.7.
fn skip_reference_sets(bits: &mut impl BitRead) -> Option<()> {
    let mut references = 0;
    for index in 0..number(bits, REFERENCE_SETS_MAX, "num_short_term_ref_pic_sets")? {
        if index > 0 && flag(bits, "inter_ref_pic_set_prediction_flag")? {
            flag(bits, "delta_rps_sign")?;
            skip_numbers(bits, 1, "abs_delta_rps_minus1")?;
            let mut kept = 0;
            for _ in 0..=references {
                kept += u32::from(flag(bits, "used_by_curr_pic_flag")? || flag(bits, "use_delta_flag")?);
            }
            references = kept;
        } else {
            references = number(bits, REFERENCES_MAX, "num_negative_pics")?;
            references += number(bits, REFERENCES_MAX, "num_positive_pics")?;
            for _ in 0..references {
                skip_numbers(bits, 1, "delta_poc_minus1")?;
                flag(bits, "used_by_curr_pic_flag")?;
            }
        }
    }
    Some(())
}

fn flag(bits: &mut impl BitRead, name: &'static str) -> Option<bool> {
    bits.read_bit(name).ok()
}

fn number(bits: &mut impl BitRead, max: u32, name: &'static str) -> Option<u32> {
    bits.read_ue(name).ok().filter(|number| *number <= max)
}

/// Signed numbers have the same length as unsigned ones.
fn skip_numbers(bits: &mut impl BitRead, count: u32, name: &'static str) -> Option<()> {
    (0..count).try_for_each(|_| bits.read_ue(name).ok().map(drop))
}

#[cfg(test)]
mod tests {
    use super::*;
    use h264_reader::rbsp::BitReader;

    /// Hardware encoders write these fields, and x265 does not.
    #[test]
    fn scaling_lists_and_reference_sets_are_skipped() {
        let sizes = "1 0 111 111111";
        let scaling = format!("11 1{} {} 1{}", "1".repeat(16), "01".repeat(18), "1".repeat(65));
        let pcm = "00 1 01110111 11 0";
        let short_term = "00100  010 1 11  1 0 1 1 01  1 0 1 1 00 1";
        let long_term = "1 010 00001 00";
        let vui = "1 0 0 1 1010 1 00001001 00010010";
        let text = [sizes, &scaling, pcm, short_term, long_term, vui].concat().replace(' ', "");
        let byte =
            |digits: &[u8]| digits.iter().fold(0_u8, |sum, digit| sum << 1 | (digit - b'0')) << (8 - digits.len());
        let bytes: Vec<u8> = text.as_bytes().chunks(8).map(byte).collect();
        for len in 0..=bytes.len() {
            assert_eq!(read_transfer(&mut BitReader::new(&bytes[..len]), 1), (len == bytes.len()).then_some(18));
        }
    }
}
