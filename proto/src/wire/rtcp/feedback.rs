//! Reads transport-wide feedback (draft-holmer-rmcat-transport-wide-cc-extensions-01, section 3.1).

/// A run-length chunk covers thousands of packets in two bytes, so the work per message is limited.
const PACKETS_MAX: usize = 2_048;
const TICK_MICROS: i64 = 250;
const REFERENCE_MICROS: i64 = 64_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TransportFeedback<'a> {
    first: u16,
    count: usize,
    /// In units of 64 ms.
    reference: u32,
    chunks: &'a [[u8; 2]],
    deltas: &'a [u8],
}

impl<'a> TransportFeedback<'a> {
    /// `body` follows the two SSRCs.
    pub(super) fn parse(body: &'a [u8]) -> Option<Self> {
        let (&[f0, f1, c0, c1, r0, r1, r2, _], rest) = body.split_first_chunk::<8>()?;
        let count = usize::from(u16::from_be_bytes([c0, c1]));
        let mut chunks = 0_usize;
        let mut covered = 0_usize;
        while covered < count {
            covered = covered.saturating_add(statuses(*rest.as_chunks().0.get(chunks)?).len());
            chunks = chunks.saturating_add(1);
        }
        let (chunks, deltas) = rest.split_at_checked(chunks.checked_mul(2)?)?;
        let first = u16::from_be_bytes([f0, f1]);
        let reference = u32::from_be_bytes([0, r0, r1, r2]);
        Some(Self { first, count, reference, chunks: chunks.as_chunks().0, deltas })
    }

    /// Each packet's number, and its arrival in microseconds on the receiver's clock unless it is missing.
    pub fn arrivals(&self) -> impl Iterator<Item = (u16, Option<i64>)> + use<'a> {
        let mut next = self.first;
        let mut deltas = self.deltas;
        let mut time = i64::from(self.reference).saturating_mul(REFERENCE_MICROS);
        self.chunks.iter().copied().flat_map(statuses).take(self.count.min(PACKETS_MAX)).map_while(move |status| {
            let ticks = match status {
                0 => None,
                1 => Some(i64::from(*deltas.split_off_first()?)),
                2 => Some(i16::from_be_bytes(deltas.split_off(..2)?.try_into().ok()?).into()),
                _ => return None,
            };
            time = time.saturating_add(ticks.unwrap_or(0).saturating_mul(TICK_MICROS));
            let number = next;
            next = next.wrapping_add(1);
            Some((number, ticks.map(|_| time)))
        })
    }
}

/// A chunk is a run of one status, 14 statuses of one bit, or 7 of two bits.
fn statuses(chunk: [u8; 2]) -> impl ExactSizeIterator<Item = u16> {
    let chunk = u16::from_be_bytes(chunk);
    let (len, width) = match chunk >> 14 {
        0 | 1 => (chunk & 0x1FFF, 0),
        2 => (14, 1),
        _ => (7, 2),
    };
    (0..len).rev().map(move |place| match width {
        0 => chunk >> 13,
        1 => (chunk >> place) & 1,
        _ => (chunk >> place.saturating_mul(2)) & 3,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wire::rtcp::{Message, messages, transport_feedback};

    #[test]
    fn reads_what_the_edge_writes() {
        let mut out = Vec::new();
        transport_feedback(&mut out, 1, 2, 0, &[(65_535, 640_250), (0, 900_000), (2, 899_000)]);
        let Some(Message::TransportFeedback(feedback)) = messages(&out).next() else { panic!("{out:?}") };
        let expected = [(65_535, Some(640_250)), (0, Some(900_000)), (1, None), (2, Some(899_000))];
        assert_eq!(feedback.arrivals().collect::<Vec<_>>(), expected);
    }

    #[test]
    fn reads_runs_and_one_bit_vectors_and_stops_at_a_truncation() {
        let body = [0, 7, 0, 5, 0, 0, 1, 0, 0x20, 2, 0b1001_1000, 0, 4, 4, 8, 8];
        let expected = [(7, Some(65_000)), (8, Some(66_000)), (9, None), (10, Some(68_000)), (11, Some(70_000))];
        assert!(TransportFeedback::parse(&body).unwrap().arrivals().eq(expected));
        assert!(TransportFeedback::parse(&body[..15]).unwrap().arrivals().eq(expected.into_iter().take(4)));
        assert_eq!(TransportFeedback::parse(&body[..10]), None);
    }
}
