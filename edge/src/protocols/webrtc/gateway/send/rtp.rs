//! Sends one SSRC to one receiver: it writes the RTP headers, encrypts the packets and counts them for sender reports.

use super::Link;
use crate::protocols::webrtc::gateway::core::{Meter, Mono, SeqNo, Ssrc};
use media::{
    format::rtp::h264_padding,
    rtp::{Outgoing, Packet},
};
use proto::wire::{
    rtcp,
    rtp::{HEADER_BYTES, Header},
    sdp::{Format, rtx_source},
};

#[derive(Debug)]
pub(super) struct RtpSender {
    pub(super) ssrc: Ssrc,
    payload_type: u8,
    rtx_payload_type: Option<u8>,
    /// The id of the header extension for TWCC.
    twcc_id: Option<u8>,
    packets: u32,
    octets: u32,
    pub(super) meter: Meter,
}

impl RtpSender {
    pub(super) fn new(format: &Format, ssrc: Ssrc) -> Self {
        let Format { payload_type, retransmission: rtx_payload_type, transport_wide: twcc_id, .. } = *format;
        Self { ssrc, payload_type, rtx_payload_type, twcc_id, packets: 0, octets: 0, meter: Meter::default() }
    }

    pub(super) const fn has_sent(&self) -> bool {
        self.packets > 0
    }

    /// Sends a packet of the stream under the receiver's sequence number for it.
    #[inline]
    pub(super) fn send_as(&mut self, now: Mono, link: &mut Link<'_>, sequence: SeqNo, packet: Packet<'_>) {
        let packet = Packet { sequence: sequence.0, padding: 0, ..packet };
        self.send(now, link, &Outgoing { packet, rtx_index: None, transport_wide: None });
    }

    #[inline]
    pub(super) fn send(&mut self, now: Mono, link: &mut Link<'_>, outgoing: &Outgoing<'_>) {
        let Outgoing { packet, rtx_index, transport_wide } = outgoing;
        let Link { srtp, to, batch } = link;
        let mut add = |payload_type, ssrc: Ssrc, sequence: SeqNo, payload: &[u8], padding: u8| {
            let header = Header::new(payload_type, packet.marker, sequence.wire(), packet.timestamp, ssrc.0);
            let header = header.padded(padding > 0);
            let plain = header.to_bytes();
            let extended = self.twcc_id.zip(*transport_wide);
            let extended = extended.map(|(id, number)| header.with_extension(id, number.to_be_bytes()));
            let head = extended.as_ref().map_or(&plain[..], |extended| extended);
            let mut filler;
            let padding = if padding == 0 {
                &[]
            } else {
                filler = [0; _];
                h264_padding(padding, &mut filler)
            };
            let len = srtp.packet_len(payload.len() + padding.len()) + head.len() - HEADER_BYTES;
            batch.add(to, len, |out| srtp.rtp_with_head(head, ssrc, sequence, [payload, padding], out));
        };
        let sequence = SeqNo(packet.sequence);
        if let Some((index, payload_type)) = rtx_index.zip(self.rtx_payload_type) {
            // The original sequence number precedes the payload (RFC 4588, section 4).
            let payload = [&sequence.wire().to_be_bytes(), packet.payload].concat();
            add(payload_type, Ssrc(rtx_source(self.ssrc.0)), SeqNo(index), &payload, 0);
        } else {
            add(self.payload_type, self.ssrc, sequence, packet.payload, packet.padding);
            self.packets = self.packets.wrapping_add(1);
            self.octets = self.octets.wrapping_add(u32::try_from(packet.payload.len()).unwrap_or_default());
        }
        self.meter.sent(now, packet.sequence, packet);
    }

    /// Appends a sender report with an NTP timestamp and the RTP timestamp of the same instant.
    pub(super) fn report(&mut self, now: Mono, clocks: (u64, u32), out: &mut Vec<u8>) {
        rtcp::sender_report(out, self.ssrc.0, clocks, (self.packets, self.octets));
        self.meter.reported(now, clocks.0);
    }
}
