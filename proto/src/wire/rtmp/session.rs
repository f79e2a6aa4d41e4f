//! Both ends of a connection until media flows: [`Server`] towards clients, [`Client`] towards a media node,
//! a restream's target or a source.
//!
//! Bytes in, bytes and one event out. Authorisation is up to the caller: the server pauses at a client's request until
//! it gets the decision.
//!
//! Source: what encoders, players and SRS send and await: docs/rtmp.md.

mod client;
mod server;

pub use client::{Client, ClientProgress, Plan};
pub use server::{After, Ask, Connect, Form, Server, ServerProgress, during, over};

use super::{amf0::AmfError, chunk::ChunkError, handshake::HandshakeError, identity::IdentityError};

/// The message stream that `createStream` gives, here and at SRS: there is one on a connection.
pub const STREAM: u32 = 1;
/// The chunk size that the edge announces, and then uses for commands and media. It is the same as SRS's.
pub const CHUNK_SIZE: u32 = 60_000;
/// Maximum number of messages before media flows.
pub const MESSAGES_MAX: u32 = 100;

/// A fatal connection error.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum SessionError {
    /// Not RTMP.
    #[error(transparent)]
    Handshake(#[from] HandshakeError),
    /// Invalid or unsupported chunks.
    #[error(transparent)]
    Chunk(#[from] ChunkError),
    /// A malformed command.
    #[error(transparent)]
    Amf(#[from] AmfError),
    /// Something else before `connect`.
    #[error("the first command must be connect")]
    NotConnected,
    /// Media before it was allowed.
    #[error("media came before the stream was accepted")]
    Early,
    /// More than [`MESSAGES_MAX`] messages.
    #[error("more than {MESSAGES_MAX} messages and no stream among them")]
    Messages,
    /// The names in `releaseStream`, `FCPublish` and `publish` are of different streams.
    #[error("releaseStream and publish name different streams")]
    TwoNames,
    /// The request identifies no stream.
    #[error(transparent)]
    Identity(#[from] IdentityError),
    #[error("the response to createStream has no stream id")]
    StreamId,
}

/// Minimum acknowledgement window in bytes. With a smaller one, a peer would get more acknowledgements than media.
const WINDOW_MIN: u32 = 16 * 1024;

/// Counts the bytes received from a peer, and decides when to acknowledge.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Acks {
    received: u64,
    acknowledged: u64,
    window: Option<u32>,
}

impl Acks {
    /// Sets the peer's acknowledgement window.
    pub fn window(&mut self, bytes: u32) {
        self.window = Some(bytes.max(WINDOW_MIN));
    }

    /// Counts received bytes, and returns the sequence number if an acknowledgement is due. That is at half the window,
    /// so that a peer that blocks on a full window never stalls.
    pub fn received(&mut self, bytes: usize) -> Option<u32> {
        self.received = self.received.saturating_add(u64::try_from(bytes).unwrap_or(u64::MAX));
        let due = self.received.saturating_sub(self.acknowledged) >= u64::from(self.window? / 2);
        due.then(|| {
            self.acknowledged = self.received;
            // The number wraps (specification 5.4.3).
            let [_, _, _, _, a, b, c, d] = self.received.to_be_bytes();
            u32::from_be_bytes([a, b, c, d])
        })
    }
}

#[cfg(test)]
mod tests;

#[cfg(test)]
mod acks_tests {
    use super::*;

    #[test]
    fn an_acknowledgement_is_due_at_half_the_window() {
        let mut acks = Acks::default();
        assert_eq!(acks.received(10_000_000), None, "nobody asked");
        acks.window(100_000);
        assert_eq!(acks.received(1), Some(10_000_001));
        assert_eq!(acks.received(49_999), None);
        assert_eq!(acks.received(1), Some(10_050_001));
        acks.window(1);
        assert_eq!(acks.received(5000), None);
        assert_eq!(acks.received(usize::try_from(u32::MAX).unwrap()), Some(10_055_000));
    }
}
