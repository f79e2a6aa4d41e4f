//! Builds H.264 frames that show the previous frame again (ITU-T H.264, 7.3.2.2 and 7.3.3).
//!
//! All their macroblocks are skipped, and no frame refers to them, so the encoder's later frames decode exactly as without them. They bring their own
//! picture parameter set, which selects CAVLC whatever the encoder uses.

use super::{
    IDR_SLICE, NON_IDR_SLICE, PPS, length_prefixed,
    sps::{Order, Sps},
    unit_type, write_length_prefixed,
};
use h264_reader::rbsp::{BitRead as _, BitReader, BitWrite as _, BitWriter, ByteReader, ByteWriter};
use std::io;

const PPS_ID: u32 = 127;
const ONLY_P_SLICES: u32 = 5;
const REFERENCE: u8 = 0x60;
/// Values of `modification_of_pic_nums_idc`.
const EARLIER_PICTURE: u32 = 0;
const END_OF_LIST: u32 = 3;

/// The counters in a slice header.
struct Counters {
    frame_num: u32,
    order_lsb: u32,
}

impl Counters {
    fn parse(sps: &Sps, slice: &[u8]) -> Option<Self> {
        let mut bits = BitReader::new(ByteReader::skipping_h264_header(slice));
        bits.read_ue("first_mb_in_slice").and_then(|_| bits.read_ue("slice_type")).ok()?;
        bits.read_ue("pic_parameter_set_id").ok().filter(|id| *id != PPS_ID && !sps.has_colour_planes)?;
        let frame_num = bits.read_var(sps.frame_num_bits, "frame_num").ok()?;
        if sps.interlaced && bits.read_bit("field_pic_flag").ok()? {
            bits.skip(1, "bottom_field_flag").ok()?;
        }
        if unit_type(slice) == IDR_SLICE {
            bits.read_ue("idr_pic_id").ok()?;
        }
        let order_lsb = if let Order::Lsb(count) = sps.order { bits.read_var(count, "order").ok()? } else { 0 };
        Some(Self { frame_num, order_lsb })
    }
}

/// The sample that can follow the slice `decoded` any number of times. `shown` is a slice of the frame that is presented last.
pub(crate) fn repeat(sps: &Sps, decoded: &[u8], shown: &[u8]) -> Option<Vec<u8>> {
    let frame_num = Counters::parse(sps, decoded)?.frame_num + u32::from(decoded.first()? & REFERENCE != 0);
    let target = Counters::parse(sps, shown)?;
    let order_lsb = target.order_lsb + 1;
    // The default reference is the one decoded last. In a B-pyramid, that is not the one shown last.
    let later_references = frame_num.wrapping_sub(target.frame_num + 1) % (1 << sps.frame_num_bits);
    let modifies_list = shown.first()? & REFERENCE != 0 && later_references > 0;
    let pps = write_unit(REFERENCE | PPS, |bits| {
        [PPS_ID, sps.id].into_iter().try_for_each(|id| bits.write_ue(id))?;
        // CAVLC, one slice group, one reference frame, no weights, no QP offsets, and deblocking control in the slices.
        bits.write_var(14, 0b00_1110_0011_1100_u16)
    });
    let slice = write_unit(NON_IDR_SLICE, |bits| {
        [0, ONLY_P_SLICES, PPS_ID].into_iter().try_for_each(|number| bits.write_ue(number))?;
        bits.write_var(sps.frame_num_bits, frame_num % (1 << sps.frame_num_bits))?;
        if sps.interlaced {
            bits.write_bit(false)?;
        }
        match sps.order {
            Order::Lsb(count) => bits.write_var(count, order_lsb % (1 << count))?,
            Order::Delta => bits.write_se(0)?,
            Order::Implicit => {}
        }
        // The default number of references.
        bits.write_bit(false)?;
        bits.write_bit(modifies_list)?;
        if modifies_list {
            [EARLIER_PICTURE, later_references, END_OF_LIST]
                .into_iter()
                .try_for_each(|number| bits.write_ue(number))?;
        }
        // The default QP, and no deblocking.
        bits.write_var(4, 0b1010_u8)?;
        bits.write_ue(sps.macroblocks)
    });
    let mut sample = Vec::new();
    write_length_prefixed(&mut sample, [pps.ok()?, slice.ok()?].iter().map(Vec::as_slice));
    Some(sample)
}

/// Whether a sample comes from [`repeat`].
pub(crate) fn is_repeat(sample: &[u8]) -> bool {
    length_prefixed(sample, 4).last().is_some_and(is_repeat_slice)
}

pub(crate) const fn is_repeat_slice(unit: &[u8]) -> bool {
    matches!(unit, [NON_IDR_SLICE, 0x98, 0x04, 0..8, ..])
}

type Writer<'a> = BitWriter<ByteWriter<&'a mut Vec<u8>>>;

fn write_unit(header: u8, body: impl FnOnce(&mut Writer<'_>) -> io::Result<()>) -> io::Result<Vec<u8>> {
    let mut unit = vec![header];
    let mut bits = BitWriter::new(ByteWriter::new(&mut unit));
    body(&mut bits)?;
    bits.write_rbsp_trailing_bits()?;
    Ok(unit)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_repeat_refers_to_the_frame_shown_last() {
        let mut sps = Sps::parse(b"\x67\x42\xc0\x1e\xd9\0\xa0\x2f\xf9\x70\x11\0").unwrap();
        sps.frame_num_bits = 4;
        sps.order = Order::Lsb(4);
        let slice = |header: u8, frame_num: u8| [header, 0xE0 | (frame_num << 1), 0x10];
        let modification = |decoded: [u8; 3], shown: [u8; 3]| {
            let sample = repeat(&sps, &decoded, &shown).unwrap();
            assert!(is_repeat(&sample));
            let unit = length_prefixed(&sample, 4).last().unwrap();
            let mut bits = BitReader::new(ByteReader::skipping_h264_header(unit));
            bits.skip(30, "earlier fields").unwrap();
            let is_modified = bits.read_bit("flag").unwrap();
            is_modified.then(|| ["operation", "distance", "end"].map(|name| bits.read_ue(name).unwrap()))
        };
        let shown = slice(0x41, 15);
        assert_eq!(modification(shown, shown), None);
        assert_eq!(modification(slice(0x01, 0), shown), None, "a plain B-frame");
        assert_eq!(modification(slice(0x41, 0), shown), Some([0, 1, 3]), "the top of a pyramid");
        assert_eq!(modification(slice(0x01, 1), shown), Some([0, 1, 3]), "a B-frame after it");
        assert_eq!(modification(slice(0x01, 1), slice(0x01, 1)), None, "no reference");
    }
}
