//! SRT's handshake, which names the stream. Retransmission, timing and encryption are left to libsrt.
//!
//! A caller (handshake version 5) sends an *induction*, gets a cookie, and repeats itself as a *conclusion* that carries the stream id. The edge answers the
//! induction itself ([`listener`]), reads the conclusion ([`Handshake`], [`StreamRequest`]), and repeats both steps towards a backend with
//! the stream id replaced ([`session`]). After the backend's response, datagrams pass unchanged. The backend, called the node here, is the
//! edge's own libsrt listener or a media node.
//!
//! Source: draft-sharabayko-srt-01 sections 3.2 and 4.3, the SRT access control document of libsrt 1.5, and captures of libsrt 1.5.1 against
//! SRS 5.0.216 (`proto/tests/vectors/`); read 2026-11-26.

mod handshake;
pub mod listener;
pub mod reject;
pub mod session;
mod streamid;

pub use handshake::{
    CIF_BYTES, Extension, ExtensionKind, Extensions, HANDSHAKE_BYTES, HANDSHAKE_LEN_MAX, Handshake, HandshakeError,
    Kind, STREAM_ID_LEN_MAX, conclude, induction_reply, rejection,
};
pub use streamid::{StreamIdError, StreamRequest, TrackSelection};

/// Bytes of the header.
pub const HEADER_BYTES: usize = 16;

/// The lengths of a passphrase that libsrt takes.
pub const PASSPHRASE_LEN: std::ops::RangeInclusive<usize> = 10..=79;

/// Bytes of a shutdown or keep-alive as libsrt sends them: a header and an empty word, which older receivers require.
const BARE_CONTROL_BYTES: usize = 20;
const CONTROL_BIT: u16 = 0x8000;

/// Whether libsrt takes this passphrase, and it survives being pasted into an encoder.
pub fn is_valid_passphrase(text: &str) -> bool {
    PASSPHRASE_LEN.contains(&text.len()) && text.bytes().all(|byte| byte.is_ascii_graphic())
}

/// The type of a control packet.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ControlKind {
    Handshake,
    /// Keeps an idle connection open.
    KeepAlive,
    Ack,
    Nak,
    Congestion,
    Shutdown,
    AckAck,
    /// Announces that a message will not be retransmitted.
    DropRequest,
    /// Reports an error at the peer.
    PeerError,
    /// An extension: key material among others.
    User,
    Other(u16),
}

impl ControlKind {
    const fn of(code: u16) -> Self {
        match code {
            0 => Self::Handshake,
            1 => Self::KeepAlive,
            2 => Self::Ack,
            3 => Self::Nak,
            4 => Self::Congestion,
            5 => Self::Shutdown,
            6 => Self::AckAck,
            7 => Self::DropRequest,
            8 => Self::PeerError,
            0x7fff => Self::User,
            other => Self::Other(other),
        }
    }
}

/// Why an SRT packet is invalid.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum PacketError {
    #[error("an SRT packet has at least {HEADER_BYTES} bytes, this has {got}")]
    Short { got: usize },
}

/// A parsed packet header.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Packet {
    Control {
        kind: ControlKind,
        /// Socket id of the receiver; 0 in a caller's handshake.
        destination: u32,
    },
    Data {
        /// Socket id of the receiver.
        destination: u32,
    },
}

impl Packet {
    /// Reads the header.
    pub fn read(datagram: &[u8]) -> Result<Self, PacketError> {
        let short = PacketError::Short { got: datagram.len() };
        let header: &[u8; HEADER_BYTES] = datagram.first_chunk().ok_or(short)?;
        let [a, b, .., d0, d1, d2, d3] = *header;
        let first = u16::from_be_bytes([a, b]);
        let destination = u32::from_be_bytes([d0, d1, d2, d3]);
        if first & CONTROL_BIT == 0 {
            Ok(Self::Data { destination })
        } else {
            Ok(Self::Control { kind: ControlKind::of(first & !CONTROL_BIT), destination })
        }
    }

    /// Socket id of the receiver.
    pub const fn destination(self) -> u32 {
        match self {
            Self::Control { destination, .. } | Self::Data { destination } => destination,
        }
    }

    /// Whether it ends the connection.
    pub const fn is_shutdown(self) -> bool {
        matches!(self, Self::Control { kind: ControlKind::Shutdown, .. })
    }

    /// Whether it is part of the handshake.
    pub const fn is_handshake(self) -> bool {
        matches!(self, Self::Control { kind: ControlKind::Handshake, .. })
    }
}

/// A shutdown for the socket `destination`. `timestamp` is in µs since the connection began; receivers ignore it.
pub fn shutdown(destination: u32, timestamp: u32) -> [u8; BARE_CONTROL_BYTES] {
    bare(5, destination, timestamp)
}

/// A keep-alive for the socket `destination`.
pub fn keep_alive(destination: u32, timestamp: u32) -> [u8; BARE_CONTROL_BYTES] {
    bare(1, destination, timestamp)
}

fn bare(code: u16, destination: u32, timestamp: u32) -> [u8; BARE_CONTROL_BYTES] {
    let [a, b] = (CONTROL_BIT | code).to_be_bytes();
    let [t0, t1, t2, t3] = timestamp.to_be_bytes();
    let [d0, d1, d2, d3] = destination.to_be_bytes();
    [a, b, 0, 0, 0, 0, 0, 0, t0, t1, t2, t3, d0, d1, d2, d3, 0, 0, 0, 0]
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn data_and_control_packets_are_distinguished() {
        let data = [0x12, 0x34, 0x56, 0x78, 0xe0, 0, 0, 1, 0, 0, 0, 9, 0xde, 0xad, 0xbe, 0xef, 0x47];
        assert_eq!(Packet::read(&data), Ok(Packet::Data { destination: 0xdead_beef }));
        let packet = Packet::read(&shutdown(7, 1)).unwrap();
        assert!(packet.is_shutdown() && !packet.is_handshake());
        assert_eq!(packet.destination(), 7);
        let alive = Packet::read(&keep_alive(8, 1)).unwrap();
        assert_eq!(alive, Packet::Control { kind: ControlKind::KeepAlive, destination: 8 });
        assert_eq!(Packet::read(&data[..15]), Err(PacketError::Short { got: 15 }));
    }

    proptest! {
        #[test]
        fn reading_never_panics_and_wants_a_header_only(bytes: Vec<u8>) {
            prop_assert_eq!(Packet::read(&bytes).is_ok(), bytes.len() >= HEADER_BYTES);
        }

        #[test]
        fn what_is_written_reads(destination: u32, timestamp: u32) {
            prop_assert_eq!(Packet::read(&shutdown(destination, timestamp)).map(Packet::destination), Ok(destination));
        }
    }
}
