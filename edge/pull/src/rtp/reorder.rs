//! Restores the order of one track's packets from UDP, and drops duplicates.
//!
//! Packets after a gap are held until it is filled, or until they have waited too long or take too much memory.

use proto::wire::rtp::{Header, is_rtcp};
use std::{collections::BTreeMap, time::Duration};

/// How long a missing packet is awaited.
const REORDER_TIMEOUT: Duration = Duration::from_millis(200);
const HELD_LEN_MAX: usize = 1 << 20;
/// A longer step, or more late packets in a row, mean that the sender has restarted its sequence.
const STEP_MAX: u16 = 1_000;
const LATE_PACKETS_MAX: usize = 32;

#[derive(Debug)]
struct HeldPacket {
    arrival: Duration,
    sequence: u16,
    packet: Vec<u8>,
}

#[derive(Debug, Default)]
pub struct Reorder {
    /// The SSRC, and the sequence number that is due.
    due: Option<(u32, u16)>,
    /// The key in `held` that is due.
    position: u64,
    held: BTreeMap<u64, HeldPacket>,
    held_len: usize,
    late_packets: usize,
}

impl Reorder {
    /// Appends the packets that are now in order. Whatever is not RTP passes at once.
    pub fn push(&mut self, now: Duration, packet: Vec<u8>, out: &mut impl Extend<Vec<u8>>) {
        let Some(header) = Header::parse(&packet).filter(|_| !is_rtcp(&packet)) else { return out.extend([packet]) };
        let due = self.due.filter(|(ssrc, _)| *ssrc == header.ssrc && self.late_packets < LATE_PACKETS_MAX);
        let step = due.map(|(_, due)| header.sequence.wrapping_sub(due).cast_signed());
        let step = match step {
            Some(step) if step.unsigned_abs() <= STEP_MAX => step,
            Some(_) | None => {
                // A new sequence starts with this packet.
                self.release(Duration::MAX, out);
                self.due = Some((header.ssrc, header.sequence));
                0
            }
        };
        self.late_packets = if step < 0 { self.late_packets + 1 } else { 0 };
        if step == 0 && self.held.is_empty() {
            self.due = Some((header.ssrc, header.sequence.wrapping_add(1)));
            return out.extend([packet]);
        }
        if let Ok(step) = u64::try_from(step) {
            self.held.entry(self.position + step).or_insert_with(|| {
                self.held_len += packet.len();
                HeldPacket { arrival: now, sequence: header.sequence, packet }
            });
        }
        self.release(now, out);
    }

    fn release(&mut self, now: Duration, out: &mut impl Extend<Vec<u8>>) {
        while let Some(first) = self.held.first_entry()
            && (*first.key() == self.position
                || now.saturating_sub(first.get().arrival) >= REORDER_TIMEOUT
                || self.held_len > HELD_LEN_MAX)
        {
            let (position, HeldPacket { sequence, packet, .. }) = first.remove_entry();
            self.position = position + 1;
            self.held_len -= packet.len();
            self.due = self.due.map(|(ssrc, _)| (ssrc, sequence.wrapping_add(1)));
            out.extend([packet]);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn order_is_restored_across_wraps_losses_and_restarts() {
        let mut reorder = Reorder::default();
        let mut out = Vec::new();
        for (millis, sequence) in
            [(0, 65_534), (1, 0), (2, 0), (3, 65_535), (4, 2), (300, 3), (301, 1), (302, 5), (303, 40_000)]
        {
            reorder.push(
                Duration::from_millis(millis),
                Header::new(96, false, sequence, 0, 1).to_bytes().to_vec(),
                &mut out,
            );
        }
        let sequences: Vec<_> = out.iter().map(|packet| Header::parse(packet).unwrap().sequence).collect();
        assert_eq!(sequences, [65_534, 65_535, 0, 2, 3, 5, 40_000]);
    }
}
