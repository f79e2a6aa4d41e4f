//! H.264 over RTP in packetization mode 1 (RFC 6184). Packetizer quirks are accepted and rewritten into a form that every depacketizer reads.

use std::borrow::Cow;

const TYPE_MASK: u8 = 0x1f;
const IDR: u8 = 5;
const SPS: u8 = 7;
const STAP_A: u8 = 24;
const FU_A: u8 = 28;
const FU_START: u8 = 0x80;
const FU_END: u8 = 0x40;
/// NAL header, profile, constraints and level. SRS reads them without a length check.
const SPS_BYTES_MIN: usize = 4;

/// A valid payload.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Payload<'p> {
    /// What to forward. Borrowed unless it had to be rewritten.
    pub bytes: Cow<'p, [u8]>,
    /// It holds the start of an SPS or an IDR slice.
    pub keyframe: bool,
}

/// Validates a payload. `None`: it is truncated, or of a type that packetization mode 1 does not have.
pub fn parse(payload: &[u8]) -> Option<Payload<'_>> {
    match payload.first()? & TYPE_MASK {
        STAP_A => aggregate(payload),
        FU_A => fragment(payload),
        _ => single(payload.into()),
    }
}

fn single(bytes: Cow<'_, [u8]>) -> Option<Payload<'_>> {
    let kind = bytes.first()? & TYPE_MASK;
    let len_min = match kind {
        SPS => SPS_BYTES_MIN,
        1..=6 | 8 => 2,
        // End of sequence and end of stream consist of the header alone.
        9..=23 => 1,
        _ => return None,
    };
    (bytes.len() >= len_min).then_some(Payload { bytes, keyframe: matches!(kind, IDR | SPS) })
}

fn fragment(payload: &[u8]) -> Option<Payload<'_>> {
    let (&[indicator, header], data) = payload.split_first_chunk::<2>()?;
    let start = header & FU_START != 0;
    let end = header & FU_END != 0;
    let kind = header & TYPE_MASK;
    if start && end {
        // SRS sends a NAL unit of 1,201 bytes this way, although RFC 6184 forbids it and its own depacketizer corrupts it.
        return single([&[(indicator & !TYPE_MASK) | kind], data].concat().into());
    }
    // RFC 6184 allows an empty fragment and SRS rejects it. Decoders ignore a zero byte after a NAL unit.
    let bytes = if end && data.is_empty() { vec![indicator, header, 0].into() } else { payload.into() };
    let keyframe = start && matches!(kind, IDR | SPS);
    (1..STAP_A).contains(&kind).then_some(Payload { bytes, keyframe })
}

fn aggregate(payload: &[u8]) -> Option<Payload<'_>> {
    let mut keyframe = false;
    let mut rest = payload.get(1..)?;
    // The payload without its empty units, once one was found. Browsers reject those.
    let mut rewritten: Option<Vec<u8>> = None;
    while !rest.is_empty() {
        let (len, tail) = rest.split_first_chunk::<2>()?;
        let (unit, after) = tail.split_at_checked(usize::from(u16::from_be_bytes(*len)))?;
        if unit.is_empty() {
            let before = payload.get(..payload.len().checked_sub(rest.len())?)?;
            rewritten.get_or_insert_with(|| before.to_vec());
        } else {
            let parsed = single(unit.into())?;
            keyframe |= parsed.keyframe;
            if let Some(out) = &mut rewritten {
                out.extend(len.iter().chain(unit));
            }
        }
        rest = after;
    }
    let bytes = rewritten.map_or(Cow::Borrowed(payload), Cow::Owned);
    (bytes.len() > 1).then_some(Payload { bytes, keyframe })
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::{prelude::*, test_runner::RngSeed};

    /// Packetizes as SRS does: the threshold counts the NAL header and the fragments do not. With `merge_nalus` it also appends an empty
    /// fragment after a full one.
    fn packetize(unit: &[u8], mtu: usize, empty_tail: bool) -> Vec<Vec<u8>> {
        if unit.len() <= mtu {
            return vec![unit.to_vec()];
        }
        let mut parts: Vec<&[u8]> = unit[1..].chunks(mtu).collect();
        if empty_tail && (unit.len() - 1).is_multiple_of(mtu) {
            parts.push(&[]);
        }
        let flags = |at| if at == 0 { FU_START } else { 0 } | if at + 1 == parts.len() { FU_END } else { 0 };
        let head = |at| [(unit[0] & !TYPE_MASK) | FU_A, flags(at) | (unit[0] & TYPE_MASK)];
        parts.iter().enumerate().map(|(at, part)| [&head(at), *part].concat()).collect()
    }

    /// Checks that a strict depacketizer recovers the unit from what is forwarded.
    fn assert_round_trip(header: u8, len: usize, mtu: usize, empty_tail: bool) {
        let mut unit = vec![0xa5; len];
        unit[0] = header;
        let mut recovered = Vec::new();
        for (at, packet) in packetize(&unit, mtu, empty_tail).iter().enumerate() {
            let payload = parse(packet).unwrap_or_else(|| panic!("packet {at} of {len} bytes was dropped"));
            assert_eq!(payload.keyframe, at == 0 && header & TYPE_MASK == IDR);
            match *payload.bytes {
                [indicator, flags, ref data @ ..] if indicator & TYPE_MASK == FU_A => {
                    assert!(!data.is_empty() && flags & (FU_START | FU_END) != FU_START | FU_END, "{len} bytes");
                    recovered.extend((flags & FU_START != 0).then_some((indicator & !TYPE_MASK) | (flags & TYPE_MASK)));
                    recovered.extend_from_slice(data);
                }
                _ => recovered.extend_from_slice(&payload.bytes),
            }
        }
        assert!(recovered.strip_suffix(&[0]).unwrap_or(&recovered) == unit, "{len} bytes");
    }

    #[test]
    fn every_nal_size_survives_the_packetizer_of_srs() {
        for len in 2..=6_002 {
            assert_round_trip(0x65, len, 1_200, false);
            assert_round_trip(0x41, len, 1_200, true);
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(6184), ..ProptestConfig::default() })]

        #[test]
        fn sizes_around_any_fragment_boundary_survive(mtu in 100_usize..1_450, count in 1_usize..200, extra in 0_usize..4, empty_tail: bool) {
            assert_round_trip(0x65, mtu * count + extra - 1, mtu, empty_tail);
        }
    }

    #[test]
    fn header_only_units_are_valid() {
        for payload in [&[0x0a][..], &[0x0b], &[0x78, 0, 2, 0x41, 1, 0, 1, 0x0a]] {
            assert_eq!(parse(payload).unwrap().bytes, payload);
        }
    }

    #[test]
    fn empty_units_are_removed_from_aggregates() {
        let payload = parse(&[0x78, 0, 4, 0x67, 66, 0, 31, 0, 0, 0, 2, 0x68, 1, 0, 0]).unwrap();
        assert_eq!(*payload.bytes, [0x78, 0, 4, 0x67, 66, 0, 31, 0, 2, 0x68, 1]);
        assert!(payload.keyframe);
    }

    #[test]
    fn truncated_and_unknown_payloads_are_rejected() {
        let truncated: [&[u8]; 7] =
            [&[], &[0x65], &[0x67, 66, 0], &[0x7c, 0xc7, 66], &[0x78], &[0x78, 0, 0], &[0x78, 0, 9, 0x68]];
        for payload in truncated.into_iter().chain([&[0x79, 1, 2][..], &[0x7c, 0x9c, 1]]) {
            assert_eq!(parse(payload), None, "{payload:02x?}");
        }
    }
}
