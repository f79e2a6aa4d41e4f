//! Encrypts a viewer's video. [`media::rtp::Sender`] decides what it gets.

use super::{
    core::{Meter, Mono},
    socket::{Train, Way},
    srtp::Seal,
};
use media::rtp::{Outgoing, Sender, SenderOptions};
use proto::{
    api::Rendition,
    wire::{
        rtp::{HEADER_BYTES, Header},
        sdp::{Format, rtx_source},
    },
};

#[derive(Debug)]
pub(super) struct ViewerVideo {
    pub(super) sender: Sender,
    format: Format,
    pub(super) ssrc: u32,
    /// Packets and bytes, for sender reports.
    pub(super) sent: (u32, u32),
    pub(super) meter: Meter,
}

impl ViewerVideo {
    pub(super) fn new(
        format: Format,
        ssrc: u32,
        first_index: u64,
        pinned: Option<Rendition>,
        not_before: Option<Mono>,
    ) -> Self {
        let (rtx, transport_wide) = (format.retransmission.is_some(), format.transport_wide.is_some());
        let sender = Sender::new(SenderOptions { first_index, rtx, transport_wide, pinned, not_before });
        Self { sender, format, ssrc, sent: (0, 0), meter: Meter::default() }
    }

    #[inline]
    pub(super) fn send(&mut self, now: Mono, (seal, way): (&Seal, &Way), train: &mut Train, outgoing: &Outgoing<'_>) {
        let Outgoing { packet, rtx_index, transport_wide } = outgoing;
        let mut add = |payload_type, ssrc, index: u64, payload: &[u8]| {
            let header = Header::new(payload_type, packet.marker, low_bits(index), packet.timestamp, ssrc);
            let (plain, extended) = (header.to_bytes(), self.format.transport_wide.zip(*transport_wide));
            let extended = extended.map(|(id, number)| header.with_extension(id, number.to_be_bytes()));
            let head = extended.as_ref().map_or(&plain[..], |extended| extended);
            let len = seal.packet_len(payload.len()) + head.len() - HEADER_BYTES;
            train.add(way, len, |room| seal.rtp_with_head(head, ssrc, index, payload, room));
        };
        if let Some((index, payload_type)) = rtx_index.zip(self.format.retransmission) {
            // The original sequence number precedes the payload (RFC 4588, section 4).
            add(
                payload_type,
                rtx_source(self.ssrc),
                index,
                &[&low_bits(packet.sequence).to_be_bytes(), packet.payload].concat(),
            );
        } else {
            add(self.format.payload_type, self.ssrc, packet.sequence, packet.payload);
            let len = u32::try_from(packet.payload.len()).unwrap_or_default();
            self.sent = (self.sent.0.wrapping_add(1), self.sent.1.wrapping_add(len));
        }
        self.meter.sent(now, packet.sequence, packet);
    }
}

const fn low_bits(index: u64) -> u16 {
    let [.., high, low] = index.to_be_bytes();
    u16::from_be_bytes([high, low])
}
