//! Repeats a connection's first loss reports (NAKs).
//!
//! libsrt reports a loss at once, and repeats the report until the packet arrives. It derives the interval from the round-trip time only when it
//! sends a report, so its first repetition comes after 300 ms. With less latency than that and a round trip, the first lost packets would get a
//! single attempt. They often belong to the first keyframe.

use proto::wire::srt::{ControlKind, HEADER_BYTES, Packet, session::Mono};
use std::time::Duration;

/// libsrt's initial interval between loss reports.
const PERIOD: Duration = Duration::from_millis(300);
const REPEAT_INTERVAL: Duration = Duration::from_millis(30);
const REPORTS_MAX: usize = 16;
/// Marks the start of a range in a loss report. Sequence numbers have the other 31 bits.
const RANGE_BIT: u32 = 1 << 31;

struct LossReport {
    datagram: Vec<u8>,
    last_sequence: u32,
    due: Mono,
}

#[derive(Default)]
pub(super) struct FirstLosses {
    /// The end of the period that began with the first report.
    until: Option<Mono>,
    reports: Vec<LossReport>,
}

impl FirstLosses {
    /// Takes a datagram on its way to the sender of the media.
    pub(super) fn observe(&mut self, now: Mono, datagram: &[u8]) {
        if self.has_ended(now) {
            return;
        }
        let Ok(Packet::Control { kind, .. }) = Packet::read(datagram) else { return };
        let (words, _) = datagram.get(HEADER_BYTES..).unwrap_or_default().as_chunks();
        if kind == ControlKind::Ack
            && let Some(next) = words.first()
        {
            // A sender answers a report of acknowledged packets with a request to drop them.
            self.reports.retain(|report| !precedes(report.last_sequence, u32::from_be_bytes(*next)));
        } else if kind == ControlKind::Nak
            && let Some(last_sequence) = end_of_only_range(words)
            && self.reports.len() < REPORTS_MAX
        {
            self.until.get_or_insert(now + PERIOD);
            self.reports.push(LossReport { datagram: datagram.to_vec(), last_sequence, due: now + REPEAT_INTERVAL });
        }
    }

    /// Returns the next report that is to be sent again.
    pub(super) fn poll(&mut self, now: Mono) -> Option<Vec<u8>> {
        if self.has_ended(now) {
            self.reports.clear();
        }
        let report = self.reports.iter_mut().find(|report| report.due <= now)?;
        report.due = now + REPEAT_INTERVAL;
        Some(report.datagram.clone())
    }

    fn has_ended(&self, now: Mono) -> bool {
        self.until.is_some_and(|until| until <= now)
    }
}

/// A report with several ranges is one of libsrt's own repetitions.
const fn end_of_only_range(words: &[[u8; 4]]) -> Option<u32> {
    match *words {
        [only] => Some(u32::from_be_bytes(only)),
        [first, last] if u32::from_be_bytes(first) & RANGE_BIT != 0 => Some(u32::from_be_bytes(last)),
        _ => None,
    }
}

/// Compares sequence numbers, which wrap at 31 bits.
const fn precedes(sequence: u32, other: u32) -> bool {
    (other.wrapping_sub(sequence) << 1).cast_signed() > 0
}

#[cfg(test)]
mod tests {
    use super::*;

    const ACK: u32 = 0x8002_0000;
    const NAK: u32 = 0x8003_0000;

    fn control(kind: u32, body: &[u32]) -> Vec<u8> {
        [kind, 0, 0, 7].iter().chain(body).flat_map(|word| word.to_be_bytes()).collect()
    }

    fn repeated(losses: &mut FirstLosses, at_ms: u64) -> Vec<Vec<u8>> {
        std::iter::from_fn(|| losses.poll(Mono::from_millis(at_ms))).collect()
    }

    #[test]
    fn reports_are_repeated_until_their_packets_are_acknowledged() {
        let single = control(NAK, &[0x7fff_fffd]);
        let range = control(NAK, &[RANGE_BIT | 0x7fff_ffff, 1]);
        let mut losses = FirstLosses::default();
        for report in [&single, &range, &control(NAK, &[3, 5]), &control(NAK, &[])] {
            losses.observe(Mono::ZERO, report);
        }
        assert!(repeated(&mut losses, 29).is_empty());
        assert_eq!(repeated(&mut losses, 30), [single, range.clone()]);
        losses.observe(Mono::from_millis(40), &control(ACK, &[1]));
        assert_eq!(repeated(&mut losses, 60), [range]);
        losses.observe(Mono::from_millis(70), &control(ACK, &[2, 0, 0]));
        assert!(repeated(&mut losses, 90).is_empty());
    }

    #[test]
    fn repetitions_are_limited_in_number_and_time() {
        let mut losses = FirstLosses::default();
        for sequence in 0..100 {
            losses.observe(Mono::from_secs(5), &control(NAK, &[sequence]));
        }
        assert_eq!(repeated(&mut losses, 5_299).len(), REPORTS_MAX);
        assert!(repeated(&mut losses, 5_330).is_empty());
        losses.observe(Mono::from_secs(6), &control(NAK, &[200]));
        assert!(repeated(&mut losses, 6_030).is_empty());
    }
}
