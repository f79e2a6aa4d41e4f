//! RTP packets (RFC 3550) and the payload formats that pass here: H.264 (RFC 6184) and Opus (RFC 7587).

pub mod h264;

/// Maximum RTP or RTCP packet size with its authentication tag: one Ethernet frame. SRS copies each player's packet
/// into a 1,500-byte buffer, and appends the tag without a bounds check.
pub const PACKET_BYTES_MAX: usize = 1_472;

/// Bytes of a header without contributing sources and extensions.
pub const HEADER_BYTES: usize = 12;
const VERSION: u8 = 2;
/// The profiles of one-byte and two-byte header extensions (RFC 8285).
const ONE_BYTE: u16 = 0xbede;
const TWO_BYTES: u16 = 0x1000;

/// Demultiplexes RTCP from RTP (RFC 5761 section 4).
pub fn is_rtcp(packet: &[u8]) -> bool {
    matches!(packet.get(1), Some(192..=223))
}

/// A header whose lengths fit its packet.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Header {
    /// The last packet of a video frame.
    pub marker: bool,
    pub payload_type: u8,
    /// The low 16 bits of the sequence number.
    pub sequence: u16,
    /// Presentation time, at the codec's clock rate.
    pub timestamp: u32,
    /// The synchronization source.
    pub ssrc: u32,
    /// Bytes before the payload.
    pub len: usize,
    padded: bool,
    /// The extension's profile, and the offset of its elements.
    extension: Option<(u16, usize)>,
}

impl Header {
    /// A header without extensions.
    pub const fn new(payload_type: u8, marker: bool, sequence: u16, timestamp: u32, ssrc: u32) -> Self {
        Self { marker, payload_type, sequence, timestamp, ssrc, len: HEADER_BYTES, padded: false, extension: None }
    }

    /// Parses the header. `None` if the packet is not RTP.
    pub fn parse(packet: &[u8]) -> Option<Self> {
        let (&[first, second, s0, s1, t0, t1, t2, t3, r0, r1, r2, r3], _) =
            packet.split_first_chunk::<HEADER_BYTES>()?;
        if first >> 6 != VERSION {
            return None;
        }
        let mut len = HEADER_BYTES.checked_add(usize::from(first & 0x0f).checked_mul(4)?)?;
        let mut extension = None;
        if first & 0x10 != 0 {
            let (&[k0, k1, l0, l1], _) = packet.get(len..)?.split_first_chunk::<4>()?;
            let elements = len.checked_add(4)?;
            extension = Some((u16::from_be_bytes([k0, k1]), elements));
            len = elements.checked_add(usize::from(u16::from_be_bytes([l0, l1])).checked_mul(4)?)?;
        }
        let header = Self {
            marker: second & 0x80 != 0,
            payload_type: second & 0x7f,
            sequence: u16::from_be_bytes([s0, s1]),
            timestamp: u32::from_be_bytes([t0, t1, t2, t3]),
            ssrc: u32::from_be_bytes([r0, r1, r2, r3]),
            len,
            padded: first & 0x20 != 0,
            extension,
        };
        (len <= packet.len()).then_some(header)
    }

    /// The payload without its padding; `None`: the padding is longer than the payload.
    pub fn payload<'p>(&self, packet: &'p [u8]) -> Option<&'p [u8]> {
        let payload = packet.get(self.len..)?;
        if !self.padded {
            return Some(payload);
        }
        let padding = usize::from(*payload.last()?);
        payload.get(..payload.len().checked_sub(padding)?)
    }

    /// The extension element with this id (RFC 8285).
    pub fn element<'p>(&self, packet: &'p [u8], id: u8) -> Option<&'p [u8]> {
        let (kind, start) = self.extension?;
        let mut rest = packet.get(start..self.len)?;
        loop {
            let (&first, tail) = rest.split_first()?;
            let (found, len, body) = match kind {
                _ if first == 0 => {
                    rest = tail;
                    continue;
                }
                ONE_BYTE => (first >> 4, usize::from(first & 0x0f).checked_add(1)?, tail),
                // The low four bits belong to the application.
                _ if kind & 0xfff0 == TWO_BYTES => {
                    let (&len, body) = tail.split_first()?;
                    (first, usize::from(len), body)
                }
                _ => return None,
            };
            let (value, after) = body.split_at_checked(len)?;
            if found == id {
                return Some(value);
            }
            rest = after;
        }
    }

    /// Sets the padding bit.
    #[must_use]
    pub const fn padded(self, padded: bool) -> Self {
        Self { padded, ..self }
    }

    /// Serializes the header, without CSRCs and extensions.
    pub const fn to_bytes(&self) -> [u8; HEADER_BYTES] {
        let [s0, s1] = self.sequence.to_be_bytes();
        let [t0, t1, t2, t3] = self.timestamp.to_be_bytes();
        let [r0, r1, r2, r3] = self.ssrc.to_be_bytes();
        let marker = if self.marker { 0x80 } else { 0 };
        let padded = if self.padded { 0x20 } else { 0 };
        [VERSION << 6 | padded, marker | (self.payload_type & 0x7f), s0, s1, t0, t1, t2, t3, r0, r1, r2, r3]
    }

    /// The same with one extension element of two bytes. `id` is from 1 to 14.
    pub fn with_extension(&self, id: u8, [high, low]: [u8; 2]) -> [u8; HEADER_BYTES + 8] {
        let [k0, k1] = ONE_BYTE.to_be_bytes();
        let mut bytes = [0; HEADER_BYTES + 8];
        let (fixed, extension) = bytes.split_at_mut(HEADER_BYTES);
        fixed.copy_from_slice(&self.to_bytes());
        extension.copy_from_slice(&[k0, k1, 0, 1, (id << 4) | 1, high, low, 0]);
        bytes[0] |= 0x10;
        bytes
    }
}

/// Maximum bytes per Opus frame, and frames per packet.
const OPUS_FRAME_MAX: usize = 1_275;
const OPUS_FRAMES_MAX: usize = 48;
/// A packet holds 120 ms at most.
const OPUS_MILLIS_MAX: usize = 120;

/// Whether an Opus packet is well formed (RFC 6716 section 3.4).
pub fn is_opus(packet: &[u8]) -> bool {
    let Some((&toc, rest)) = packet.split_first() else { return false };
    match toc & 3 {
        0 => rest.len() <= OPUS_FRAME_MAX,
        1 => rest.len().is_multiple_of(2) && rest.len() <= OPUS_FRAME_MAX.saturating_mul(2),
        2 => frame_length(rest)
            .is_some_and(|(first, tail)| tail.len().checked_sub(first).is_some_and(|second| second <= OPUS_FRAME_MAX)),
        _ => many(toc, rest).is_some(),
    }
}

/// Parses a frame's length prefix, and returns it with the remaining bytes.
fn frame_length(bytes: &[u8]) -> Option<(usize, &[u8])> {
    let (&first, rest) = bytes.split_first()?;
    if first < 252 {
        return Some((usize::from(first), rest));
    }
    let (&second, rest) = rest.split_first()?;
    Some((usize::from(second).checked_mul(4)?.checked_add(usize::from(first))?, rest))
}

/// Validates a code 3 packet, which has a frame count.
fn many(toc: u8, rest: &[u8]) -> Option<()> {
    let (&head, mut rest) = rest.split_first()?;
    let varies = head & 0x80 != 0;
    let padded = head & 0x40 != 0;
    let count = usize::from(head & 63);
    if !(1..=OPUS_FRAMES_MAX).contains(&count) || quarters(toc).checked_mul(count)? > OPUS_MILLIS_MAX.checked_mul(4)? {
        return None;
    }
    let mut padding = 0_usize;
    let mut goes_on = padded;
    while goes_on {
        let (&length, tail) = rest.split_first()?;
        rest = tail;
        padding = padding.checked_add(usize::from(length.min(254)))?;
        goes_on = length == u8::MAX;
    }
    let mut lengths = 0_usize;
    for _ in 1..count {
        if varies {
            let (one, tail) = frame_length(rest)?;
            lengths = lengths.checked_add(one)?;
            rest = tail;
        }
    }
    let frames = rest.len().checked_sub(padding)?;
    let last = if varies { frames.checked_sub(lengths)? } else { frames.checked_div(count)? };
    let even = varies || frames.is_multiple_of(count);
    (even && last <= OPUS_FRAME_MAX).then_some(())
}

/// The frame duration in a TOC byte, in units of 0.25 ms.
const fn quarters(toc: u8) -> usize {
    let config = toc >> 3;
    match (config, config & 3) {
        // SILK, hybrid, CELT.
        (0..=11, 3) => 240,
        (0..=11, 2) => 160,
        (0..=11, 1) | (12..=15, 1 | 3) | (16.., 3) => 80,
        (0..=11, _) | (12..=15, _) | (16.., 2) => 40,
        (16.., 1) => 20,
        (16.., _) => 10,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn extensions_and_padding_are_stripped() {
        let mut packet = Header::new(96, true, 7, 9, 11).to_bytes().to_vec();
        packet[0] |= 0x30;
        packet.extend([0xbe, 0xde, 0, 2, 0x10, b'1', 0, 0x21, 0xab, 0xcd, 0, 0]);
        packet.extend([1, 2, 3, 0, 0, 3]);
        let header = Header::parse(&packet).unwrap();
        assert_eq!((header.marker, header.payload_type, header.sequence), (true, 96, 7));
        assert_eq!((header.timestamp, header.ssrc), (9, 11));
        assert_eq!(header.element(&packet, 1), Some(&b"1"[..]));
        assert_eq!(header.element(&packet, 2), Some(&[0xab, 0xcd][..]));
        assert_eq!(header.element(&packet, 3), None);
        assert_eq!(header.payload(&packet), Some(&[1, 2, 3][..]));
        *packet.last_mut().unwrap() = 7;
        assert_eq!(header.payload(&packet), None, "more padding than payload");
        *packet.last_mut().unwrap() = 0;
        assert_eq!(header.payload(&packet), Some(&[1, 2, 3, 0, 0, 0][..]), "the padding bit without padding");
    }

    #[test]
    fn two_byte_extensions_may_carry_application_bits() {
        let mut packet = Header::new(96, true, 7, 9, 11).to_bytes().to_vec();
        packet[0] |= 0x10;
        packet.extend([0x10, 0x05, 0, 1, 3, 2, 0xab, 0xcd]);
        assert_eq!(Header::parse(&packet).unwrap().element(&packet, 3), Some(&[0xab, 0xcd][..]));
    }

    proptest! {
        #[test]
        fn any_bytes_are_read_or_refused(bytes in prop::collection::vec(any::<u8>(), 0..64), id: u8) {
            if let Some(header) = Header::parse(&bytes) {
                prop_assert!(header.len <= bytes.len());
                prop_assert!(header.payload(&bytes).is_none_or(|payload| payload.len() <= bytes.len() - header.len));
                prop_assert!(header.element(&bytes, id).is_none_or(|value| value.len() <= 255));
            }
        }

        #[test]
        fn what_is_written_is_read(payload_type in 0_u8..128, marker: bool, sequence: u16, timestamp: u32, ssrc: u32) {
            let header = Header::new(payload_type, marker, sequence, timestamp, ssrc);
            prop_assert_eq!(Header::parse(&header.to_bytes()), Some(header));
        }
    }
}

#[cfg(test)]
mod payload_tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn opus_packets_are_validated() {
        let good: [&[u8]; 7] = [
            &[0x78],
            &[0x78, 1, 2, 3],
            &[0x79, 1, 2],
            &[0x7a, 1, 9, 9, 9],
            &[0x7b, 2, 1, 2],
            &[0x7b, 0x82, 1, 9, 8],
            &[0x7b, 0x41, 2, 9, 0, 0],
        ];
        for packet in good {
            assert!(is_opus(packet), "{packet:02x?}");
        }
        let bad: [&[u8]; 9] = [
            &[],
            &[0x79, 1],
            &[0x7a],
            &[0x7a, 5, 1],
            &[0x7a, 252, 0],
            &[0x7b],
            &[0x7b, 0],
            &[0x7b, 2, 1],
            // Three frames of 60 ms.
            &[0x1b, 3, 1, 1, 1],
        ];
        for packet in bad {
            assert!(!is_opus(packet), "{packet:02x?}");
        }
    }

    proptest! {
        #[test]
        fn any_bytes_are_read_or_refused(bytes in prop::collection::vec(any::<u8>(), 0..200)) {
            std::hint::black_box((h264::parse(&bytes), is_opus(&bytes)));
        }
    }
}
