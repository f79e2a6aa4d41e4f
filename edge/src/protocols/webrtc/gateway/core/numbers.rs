//! Defines the numbers that identify an RTP packet on one connection. A stream's own packet numbers are plain `u64`.

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::protocols::webrtc::gateway) struct Ssrc(pub(in crate::protocols::webrtc::gateway) u32);

/// An extended sequence number, which is also the packet's SRTP index (RFC 3711, section 3.3.1).
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::protocols::webrtc::gateway) struct SeqNo(pub(in crate::protocols::webrtc::gateway) u64);

impl SeqNo {
    /// The 16 bits of the RTP header.
    pub(in crate::protocols::webrtc::gateway) const fn wire(self) -> u16 {
        let [.., high, low] = self.0.to_be_bytes();
        u16::from_be_bytes([high, low])
    }

    /// The number with these 16 bits, if it is at most half a cycle before this one.
    pub(in crate::protocols::webrtc::gateway) fn latest_before(self, wire: u16) -> Option<Self> {
        let distance = wire.wrapping_sub(self.wire()).cast_signed();
        self.0.checked_add_signed(distance.into()).map(Self).filter(|earlier| *earlier < self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_nack_names_only_packets_that_were_sent() {
        let named = [65_535, 1, 2, 3].map(|wire| SeqNo(65_538).latest_before(wire));
        assert_eq!(named, [Some(SeqNo(65_535)), Some(SeqNo(65_537)), None, None]);
        assert_eq!(SeqNo(3).latest_before(65_535), None);
    }
}
