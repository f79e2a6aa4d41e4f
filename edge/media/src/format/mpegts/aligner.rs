//! Finds transport stream packets in datagrams of any size.

use super::{PACKET_LEN, SYNC_BYTE};
use bytes::Bytes;

/// Input with this many more bytes outside packets than inside them is something else.
const NOISE_LEN_MAX: usize = 16 * 1024;

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the input is not an MPEG transport stream")]
pub struct NotTransportStream;

#[derive(Debug, Default)]
pub struct Aligner {
    /// Less than a packet, or a packet that waits for the next sync byte.
    rest: Vec<u8>,
    in_sync: bool,
    noise_len: usize,
    has_packets: bool,
}

impl Aligner {
    /// The whole packets that `data` completes. Bytes between packets, such as RTP headers, are skipped.
    pub fn push(&mut self, data: &[u8]) -> Result<Bytes, NotTransportStream> {
        let joined;
        let mut input = data;
        if !self.rest.is_empty() {
            joined = [&self.rest, data].concat();
            input = &joined;
        }
        let mut packets = Vec::with_capacity(input.len());
        while let Some((packet, after)) = input.split_first_chunk::<PACKET_LEN>() {
            if !self.in_sync && after.is_empty() {
                break;
            }
            self.in_sync = packet[0] == SYNC_BYTE && (self.in_sync || after.first() == Some(&SYNC_BYTE));
            if self.in_sync {
                packets.extend_from_slice(packet);
                input = after;
                self.noise_len = self.noise_len.saturating_sub(PACKET_LEN);
            } else {
                input = input.get(1..).unwrap_or_default();
                self.noise_len += 1;
            }
        }
        input.clone_into(&mut self.rest);
        self.has_packets |= !packets.is_empty();
        if self.noise_len > NOISE_LEN_MAX { Err(NotTransportStream) } else { Ok(packets.into()) }
    }

    /// Judges input that has ended before [`Self::push`] could tell.
    pub const fn finish(&self) -> Result<(), NotTransportStream> {
        if self.has_packets || self.rest.is_empty() { Ok(()) } else { Err(NotTransportStream) }
    }
}
