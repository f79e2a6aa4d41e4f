//! Packetizes an H.264 frame (RFC 6184) so that it needs few UDP GSO messages.
//!
//! The packets of a message have one length, except that the last may be shorter, and a message costs more than a packet. So consecutive slices
//! share a fragment length, and small ones are aggregated. Only the last packet of a slice is ever padded, because some receivers copy RTP
//! padding into the NAL unit.

use super::{FU_A, FU_END, FU_START, STAP_A, ends_h264_slice};
use crate::codec::h264::unit_type;
use std::borrow::Cow;

const FU_HEADER_LEN: usize = 2;
const STAP_SIZE_LEN: usize = 2;
/// SRS uses this limit too. With all headers a packet fits the minimum MTU of IPv6.
const PAYLOAD_LEN_MAX: usize = 1_200 + FU_HEADER_LEN;
/// Receivers expect the slice header in the first fragment.
const FRAGMENT_LEN_MIN: usize = 256;
/// What a message and a packet cost, in bytes of padding.
const MESSAGE_COST: usize = 400;
const PACKET_COST: usize = 270;
/// The limit on units that share a length, which keeps planning linear.
const RUN_UNITS_MAX: usize = 8;
const NON_IDR_SLICE: u8 = 1;
/// A start code and the header of a filler data NAL unit.
const FILLER_START: [u8; 4] = [0, 0, 1, 12];

/// RTP padding, whose last byte is its length (RFC 3550, section 5.1). A receiver that copies it into an H.264 byte stream gets filler data.
pub fn h264_padding(len: u8, buffer: &mut [u8; 255]) -> &[u8] {
    let padding = buffer.get_mut(..len.into()).unwrap_or_default();
    if let Some((last, body)) = padding.split_last_mut() {
        *last = len;
        body.fill(0);
        if let Some((start, data)) = body.split_first_chunk_mut() {
            *start = FILLER_START;
            data.fill(0xFF);
        }
    }
    padding
}

/// Calls `packet` with the header, body and padding length of each payload. Units whose type has another meaning in RTP are left out.
pub(crate) fn packetize_h264<'a>(units: impl Iterator<Item = &'a [u8]>, mut packet: impl FnMut(&[u8], &[u8], u8)) {
    let units = aggregate(units.filter(|unit| (1..STAP_A).contains(&unit_type(unit))));
    let plan = plan(&units);
    let mut start = 0;
    while start < units.len()
        && let Some(run) = plan.get(start)
    {
        for (index, unit) in units.iter().enumerate().take(run.end).skip(start) {
            let is_padded = index + 1 < run.end || run.pads_last;
            let padding = split(unit, run.len).and_then(|split| split.padding).filter(|_| is_padded);
            write(unit, run.len, padding.unwrap_or(0), &mut packet);
        }
        start = run.end;
    }
}

/// Joins consecutive small slices into STAP-A payloads. Not in keyframes, where SRS expects a STAP-A to hold the parameter sets.
fn aggregate<'a>(units: impl Iterator<Item = &'a [u8]>) -> Vec<Cow<'a, [u8]>> {
    let mut units = units.peekable();
    let mut payloads = Vec::new();
    while let Some(first) = units.next() {
        let mut len = 1 + STAP_SIZE_LEN + first.len();
        let mut fits = |next: &&[u8]| {
            len += STAP_SIZE_LEN + next.len();
            unit_type(first) == NON_IDR_SLICE && next.first() == first.first() && len <= PAYLOAD_LEN_MAX
        };
        let others: Vec<_> = std::iter::from_fn(|| units.next_if(&mut fits)).collect();
        if let Some(header) = first.first()
            && !others.is_empty()
        {
            let mut joined = vec![header & 0xE0 | STAP_A];
            for unit in std::iter::once(first).chain(others) {
                let [.., high, low] = unit.len().to_be_bytes();
                joined.extend([high, low].iter().chain(unit));
            }
            payloads.push(Cow::Owned(joined));
        } else {
            payloads.push(Cow::Borrowed(first));
        }
    }
    payloads
}

/// How a unit falls into payloads of one length.
struct Split {
    packets: usize,
    /// What brings the last to that length; `None` if it has to end a message.
    padding: Option<u8>,
}

/// `None` if the unit must not be fragmented like that.
fn split(unit: &[u8], len: usize) -> Option<Split> {
    let is_slice = ends_h264_slice(unit);
    let (packets, missing) = if unit.len() <= len {
        (1, len - unit.len())
    } else if len >= FRAGMENT_LEN_MIN && (is_slice || unit.len() > PAYLOAD_LEN_MAX) {
        let body = unit.len() - 1;
        let fragment = len - FU_HEADER_LEN;
        (body.div_ceil(fragment), body.next_multiple_of(fragment) - body)
    } else {
        return None;
    };
    Some(Split { packets, padding: u8::try_from(missing).ok().filter(|missing| is_slice || *missing == 0) })
}

/// The payload lengths that divide a unit evenly: into the fewest packets, and into one more.
fn even_lengths(unit: &[u8]) -> [usize; 2] {
    let body = unit.len().saturating_sub(1);
    let fewest = if unit.len() <= PAYLOAD_LEN_MAX { 1 } else { body.div_ceil(PAYLOAD_LEN_MAX - FU_HEADER_LEN) };
    [fewest, fewest + 1].map(|count| if count == 1 { unit.len() } else { body.div_ceil(count) + FU_HEADER_LEN })
}

/// Consecutive units that fit one message.
#[derive(Clone, Copy, Default)]
struct Run {
    /// The index after its last unit.
    end: usize,
    len: usize,
    /// The frame's last packet is padded, so that an audio packet can end the message.
    pads_last: bool,
    /// The cost of this run and of the rest of the frame.
    cost: usize,
}

/// For each unit, the cheapest run that starts with it.
fn plan(units: &[Cow<'_, [u8]>]) -> Vec<Run> {
    let mut plan = vec![Run::default(); units.len() + 1];
    for start in (0..units.len()).rev() {
        let window = || units.iter().zip(1..).skip(start).take(RUN_UNITS_MAX);
        let mut best = Run { end: start + 1, len: PAYLOAD_LEN_MAX, pads_last: false, cost: usize::MAX };
        for len in window().flat_map(|(unit, _)| even_lengths(unit)) {
            let mut cost = MESSAGE_COST;
            for (unit, end) in window() {
                let Some(Split { packets, padding }) = split(unit, len) else { break };
                cost += packets * PACKET_COST;
                let pads_last = end == units.len();
                let rest = if pads_last {
                    padding.map_or(MESSAGE_COST, usize::from)
                } else {
                    plan.get(end).map_or(0, |next| next.cost)
                };
                if cost + rest < best.cost {
                    best = Run { end, len, pads_last, cost: cost + rest };
                }
                // Padding that is too short to be filler data would read as more macroblocks of a CAVLC slice, unless the frame is complete.
                let Some(padding) = padding.filter(|len| !(1..=FILLER_START.len()).contains(&usize::from(*len))) else {
                    break;
                };
                cost += usize::from(padding);
            }
        }
        if let Some(run) = plan.get_mut(start) {
            *run = best;
        }
    }
    plan
}

fn write(unit: &[u8], len: usize, padding: u8, packet: &mut impl FnMut(&[u8], &[u8], u8)) {
    let Some((header, body)) = unit.split_first().filter(|_| unit.len() > len) else {
        return packet(&[], unit, padding);
    };
    let fragments = body.chunks(len - FU_HEADER_LEN);
    let last = fragments.len() - 1;
    for (index, fragment) in fragments.enumerate() {
        let (end, padding) = if index == last { (FU_END, padding) } else { (0, 0) };
        let start = if index == 0 { FU_START } else { 0 };
        packet(&[header & 0xE0 | FU_A, start | end | header & 0x1F], fragment, padding);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::format::rtp::depacketize_h264;
    use proptest::prelude::*;

    fn unit((header, len): (u8, usize)) -> Vec<u8> {
        std::iter::once(header).chain((1..=251).cycle()).take(len).collect()
    }

    fn packets(units: &[Vec<u8>]) -> Vec<(Vec<u8>, usize)> {
        let mut packets = Vec::new();
        packetize_h264(units.iter().map(Vec::as_slice), |header, body, padding| {
            packets.push(([header, body].concat(), padding.into()))
        });
        packets
    }

    /// The lengths on the wire of a frame with these slices.
    fn lengths(slices: &[usize]) -> Vec<usize> {
        let units: Vec<_> = slices.iter().map(|len| unit((0x41, *len))).collect();
        packets(&units).iter().map(|(payload, padding)| payload.len() + padding).collect()
    }

    #[test]
    fn one_slice_has_equal_packets() {
        assert_eq!(lengths(&[8_000]), [1_145; 7]);
    }

    #[test]
    fn similar_slices_share_a_length() {
        assert_eq!(lengths(&[1_010, 1_040, 2_050, 990, 1_030, 3_100, 1_000, 1_020]), [1_040; 11]);
    }

    #[test]
    fn small_slices_share_a_packet() {
        assert_eq!(lengths(&[20, 150, 90, 310, 40, 200, 60, 30]), [917]);
    }

    #[test]
    fn padding_between_slices_reads_as_filler_data() {
        assert_eq!(h264_padding(7, &mut [9; 255]), [0, 0, 1, 12, 0xFF, 0xFF, 7]);
        assert_eq!(h264_padding(3, &mut [9; 255]), [0, 0, 3]);
        let packets = packets(&[1_000, 1_003, 1_001, 1_003].map(|len| unit((0x41, len))));
        assert!(packets.iter().rev().skip(1).all(|(_, padding)| !(1..5).contains(padding)));
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: proptest::test_runner::RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn units_survive_and_only_the_ends_of_slices_are_padded(
            shapes in prop::collection::vec(
                (prop::sample::select(vec![0x41, 0x41, 0x41, 0x65, 0x67, 0x68, 0x06]), prop_oneof![1..600_usize, 1_195..1_210_usize, 1..6_000_usize]),
                0..24,
            )
        ) {
            let units: Vec<_> = shapes.into_iter().map(unit).collect();
            let packets = packets(&units);
            for (payload, padding) in &packets {
                prop_assert!(payload.len() + padding <= PAYLOAD_LEN_MAX);
                prop_assert!(*padding == 0 || matches!(payload[..], [0x41 | 0x65, ..] | [0x5C, 0x41, ..] | [0x7C, 0x45, ..]));
                prop_assert!(unit_type(payload) != FU_A || payload[1] & 0xC0 != 0xC0);
            }
            prop_assert_eq!(depacketize_h264(packets.iter().map(|(payload, _)| payload.as_slice())), units);
        }
    }
}
