//! Reads the size and format of H.264 video from its sequence parameter set (ITU-T H.264, 7.3.2.1.1).
//!
//! Reading stops after the sample aspect ratio. Encoders truncate or garble what follows, and decoders tolerate that.

use super::{SPS, unit_type};
use h264_reader::rbsp::{BitRead, BitReader, ByteReader};

/// Table E-1, from index 1.
const ASPECT_RATIOS: [(u16, u16); 16] = [
    (1, 1),
    (12, 11),
    (10, 11),
    (16, 11),
    (40, 33),
    (24, 11),
    (20, 11),
    (32, 11),
    (80, 33),
    (18, 11),
    (15, 11),
    (64, 33),
    (160, 99),
    (4, 3),
    (3, 2),
    (2, 1),
];
const EXTENDED_SAR: u8 = 255;
const PROFILES_WITH_CHROMA_FORMAT: [u8; 13] = [44, 83, 86, 100, 110, 118, 122, 128, 134, 135, 138, 139, 244];
/// In macroblocks. No level allows more.
const SIDE_MAX: u32 = 2_048;
/// A viewer does not notice a smaller error of the aspect ratio.
const ASPECT_ERROR_PERCENT_MAX: u32 = 2;

/// How slices give their picture order count.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Order {
    /// Its least significant bits, of which there are this many.
    Lsb(u32),
    Delta,
    Implicit,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Sps {
    pub(crate) width: u32,
    pub(crate) height: u32,
    pub(crate) interlaced: bool,
    /// The width and height of a pixel, unless it is square.
    pub(crate) pixel_aspect: Option<(u16, u16)>,
    profile_idc: u8,
    constraints: u8,
    chroma_format: u32,
    /// Samples have more than 8 bits.
    is_deep: bool,
    pub(super) id: u32,
    pub(super) has_colour_planes: bool,
    pub(super) frame_num_bits: u32,
    pub(super) order: Order,
    pub(super) macroblocks: u32,
}

impl Sps {
    pub(crate) fn parse(unit: &[u8]) -> Option<Self> {
        if unit_type(unit) != SPS {
            return None;
        }
        let &[_, profile_idc, constraints, ..] = unit else { return None };
        let bits = &mut BitReader::new(ByteReader::skipping_h264_header(unit));
        bits.skip(24, "profile and level").ok()?;
        let id = number(bits, 31)?;
        let mut chroma_format = 1;
        let mut has_colour_planes = false;
        let mut is_deep = false;
        if PROFILES_WITH_CHROMA_FORMAT.contains(&profile_idc) {
            chroma_format = number(bits, 3)?;
            has_colour_planes = chroma_format == 3 && flag(bits)?;
            is_deep = number(bits, 6)? + number(bits, 6)? > 0;
            let _has_transform_bypass = flag(bits)?;
            let has_scaling_lists = flag(bits)?;
            if has_scaling_lists {
                skip_scaling_lists(bits, if chroma_format == 3 { 12 } else { 8 })?;
            }
        }
        let frame_num_bits = number(bits, 12)? + 4;
        let order = read_order(bits)?;
        let _reference_frames = number(bits, 255)?;
        let _allows_frame_num_gaps = flag(bits)?;
        let columns = number(bits, SIDE_MAX)? + 1;
        let rows = number(bits, SIDE_MAX)? + 1;
        let interlaced = !flag(bits)?;
        let fields = 1 + u32::from(interlaced);
        bits.skip(fields, "MBAFF and direct inference").ok()?;
        let mut size = [columns * 16, rows * fields * 16];
        let is_cropped = flag(bits)?;
        if is_cropped {
            let units = [1 + u32::from(matches!(chroma_format, 1 | 2)), (1 + u32::from(chroma_format == 1)) * fields];
            for (length, unit) in size.iter_mut().zip(units) {
                let cropped = (number(bits, *length)? + number(bits, *length)?) * unit;
                *length = length.checked_sub(cropped).filter(|length| *length > 0)?;
            }
        }
        let [width, height] = size;
        let macroblocks = columns * rows * fields;
        let pixel_aspect = read_aspect(bits).filter(|(x, y)| x != y && *x > 0 && *y > 0);
        Some(Self {
            width,
            height,
            interlaced,
            pixel_aspect,
            profile_idc,
            constraints,
            chroma_format,
            is_deep,
            id,
            has_colour_planes,
            frame_num_bits,
            order,
            macroblocks,
        })
    }

    pub(crate) const fn profile(&self) -> Option<&'static str> {
        Some(match self.profile_idc {
            66 if self.constraints & 0x40 != 0 => "Constrained Baseline",
            66 => "Baseline",
            77 => "Main",
            88 => "Extended",
            100 => "High",
            110 => "High 10",
            122 => "High 4:2:2",
            244 => "High 4:4:4",
            _ => return None,
        })
    }

    /// The width with square pixels.
    pub(crate) fn display_width(&self) -> u32 {
        display_width(self.width, self.pixel_aspect)
    }

    /// How the format differs from progressive 8-bit 4:2:0 with square pixels, which every player supports.
    pub(crate) fn unusual_format(&self) -> Option<&'static str> {
        let is_anamorphic = self.display_width().abs_diff(self.width) * 100 > self.width * ASPECT_ERROR_PERCENT_MAX;
        match self.chroma_format {
            0 => Some("4:0:0"),
            2 => Some("4:2:2"),
            3 => Some("4:4:4"),
            _ if self.is_deep => Some("deeper than 8 bits"),
            _ if self.interlaced => Some("interlaced"),
            _ => is_anamorphic.then_some("anamorphic"),
        }
    }
}

/// The width that pixels of this shape cover, which fits the 16 bits of MP4.
pub(crate) fn display_width(width: u32, pixel_aspect: Option<(u16, u16)>) -> u32 {
    let Some((x, y)) = pixel_aspect else { return width };
    let scaled = (u64::from(width) * u64::from(x) + u64::from(y / 2)) / u64::from(y.max(1));
    u16::try_from(scaled).unwrap_or(u16::MAX).max(1).into()
}

fn flag(bits: &mut impl BitRead) -> Option<bool> {
    bits.read_bit("flag").ok()
}

/// Reads an unsigned Exp-Golomb number. Returns `None` if it exceeds `max`.
fn number(bits: &mut impl BitRead, max: u32) -> Option<u32> {
    bits.read_ue("number").ok().filter(|number| *number <= max)
}

fn skip_scaling_lists(bits: &mut impl BitRead, count: usize) -> Option<()> {
    for index in 0..count {
        let is_present = flag(bits)?;
        if !is_present {
            continue;
        }
        let len = if index < 6 { 16 } else { 64 };
        let mut scale = 8_i32;
        for _ in 0..len {
            scale = scale.wrapping_add(bits.read_se("delta_scale").ok()?) & 0xFF;
            if scale == 0 {
                break;
            }
        }
    }
    Some(())
}

fn read_order(bits: &mut impl BitRead) -> Option<Order> {
    match number(bits, 2)? {
        0 => Some(Order::Lsb(number(bits, 12)? + 4)),
        1 => {
            let is_always_zero = flag(bits)?;
            // Signed offsets have the same length as unsigned numbers.
            let _non_reference_offset = number(bits, u32::MAX)?;
            let _bottom_field_offset = number(bits, u32::MAX)?;
            let cycle_len = number(bits, 255)?;
            for _ in 0..cycle_len {
                number(bits, u32::MAX)?;
            }
            Some(if is_always_zero { Order::Implicit } else { Order::Delta })
        }
        _ => Some(Order::Implicit),
    }
}

fn read_aspect(bits: &mut impl BitRead) -> Option<(u16, u16)> {
    let has_usability_info = flag(bits)?;
    let has_aspect_ratio = has_usability_info && flag(bits)?;
    if !has_aspect_ratio {
        return None;
    }
    match bits.read_var(8, "aspect_ratio_idc").ok()? {
        EXTENDED_SAR => bits.read_var(16, "sar_width").ok().zip(bits.read_var(16, "sar_height").ok()),
        index => ASPECT_RATIOS.get(usize::from(index).checked_sub(1)?).copied(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Of x264, for 640x360.
    const UNIT: &[u8] = b"\x67\x42\xc0\x1e\xd9\0\xa0\x2f\xf9\x70\x11\0\0\x03\0\x01\0\0\x03\0\x3c\x0f\x16\x2e\x48";

    #[test]
    fn a_truncated_or_padded_tail_is_ignored() {
        let whole = Sps::parse(UNIT).unwrap();
        assert_eq!((whole.width, whole.height, whole.pixel_aspect, whole.unusual_format()), (640, 360, None, None));
        assert_eq!([&UNIT[..12], &[UNIT, b"junk"].concat()].map(Sps::parse), [Some(whole); 2]);
        assert_eq!(Sps::parse(&UNIT[..7]), None);
    }
}
