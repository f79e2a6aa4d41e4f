//! RTP and RTCP from a connected client.

use super::any;
use proto::wire::{
    rtcp::{self, Message},
    rtp::{self, Header},
};

/// Every parsed range lies within the packet.
pub(crate) fn packet(data: &[u8]) {
    let Some(header) = Header::parse(data) else { return };
    assert!(header.len <= data.len());
    if let Some(payload) = header.payload(data) {
        assert!(payload.len() <= data.len() - header.len);
        any(rtp::is_opus(payload));
        if let Some(parsed) = rtp::h264::parse(payload) {
            assert_eq!(rtp::h264::parse(&parsed.bytes).as_ref(), Some(&parsed), "rewriting is idempotent");
        }
    }
    for id in 0..=u8::MAX {
        assert!(header.element(data, id).is_none_or(|element| element.len() <= usize::from(u8::MAX)));
    }
}

/// Iteration over reports and their contents terminates.
pub(crate) fn reports(data: &[u8]) {
    let mut numbers = 0;
    for message in rtcp::messages(data) {
        if let Message::Nack(nack) = &message {
            numbers += nack.numbers().count();
        }
        if let Message::TransportFeedback(feedback) = &message {
            feedback.arrivals().for_each(any);
        }
        any(&message);
    }
    assert!(numbers <= 17 * data.len() / 4);
}
