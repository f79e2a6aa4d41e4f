//! RTMP: handshake, chunks, AMF0, the commands before media flows, and media classification.
//!
//! Nothing here owns a socket or a clock. [`session::Server`] talks to a client until it names its stream,
//! [`session::Client`] talks to a media node or another server until that has accepted the stream; then a
//! [`chunk::RtmpReader`] gives whole messages.
//!
//! Source: Adobe's RTMP specification 1.0 (2012-12-21); what clients and SRS really send: docs/rtmp.md.

pub mod amf0;
pub mod chunk;
pub mod handshake;
pub mod identity;
pub mod media;
pub mod message;
pub mod session;

/// Longest message, in bytes. The wire has 24 bits for it; a key frame of 4K video has 2 MiB at most.
pub const MESSAGE_LEN_MAX: u32 = 8 * 1024 * 1024;
/// Maximum total length of a peer's incomplete messages, because a receiver may allocate the announced lengths.
pub const BEGUN_LEN_MAX: u32 = 2 * MESSAGE_LEN_MAX;
/// Maximum number of chunk streams per connection. Encoders use four to six.
pub const CHUNK_STREAMS_MAX: usize = 64;
/// Initial chunk size (specification 5.4.1).
pub const CHUNK_SIZE_FIRST: u32 = 128;
/// Largest chunk size: no message is longer than what 24 bits hold (specification 5.4.1).
pub const CHUNK_SIZE_MAX: u32 = 0x00FF_FFFF;
/// Minimum chunk size. A smaller one only adds overhead, and SRS warns about it.
pub const CHUNK_SIZE_MIN: u32 = 128;

/// The input is truncated.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the bytes end too early")]
pub struct Short;

/// A cursor over a slice.
#[derive(Debug, Clone, Copy)]
struct Bytes<'a>(&'a [u8]);

impl<'a> Bytes<'a> {
    const fn new(bytes: &'a [u8]) -> Self {
        Self(bytes)
    }

    const fn left(&self) -> usize {
        self.0.len()
    }

    fn take(&mut self, count: usize) -> Result<&'a [u8], Short> {
        let (taken, rest) = self.0.split_at_checked(count).ok_or(Short)?;
        self.0 = rest;
        Ok(taken)
    }

    fn array<const N: usize>(&mut self) -> Result<[u8; N], Short> {
        let (taken, rest) = self.0.split_first_chunk::<N>().ok_or(Short)?;
        self.0 = rest;
        Ok(*taken)
    }

    fn u8(&mut self) -> Result<u8, Short> {
        self.array().map(|[byte]| byte)
    }

    fn u16(&mut self) -> Result<u16, Short> {
        self.array().map(u16::from_be_bytes)
    }

    fn u16_le(&mut self) -> Result<u16, Short> {
        self.array().map(u16::from_le_bytes)
    }

    fn u24(&mut self) -> Result<u32, Short> {
        self.array().map(|[a, b, c]| u32::from_be_bytes([0, a, b, c]))
    }

    fn u32(&mut self) -> Result<u32, Short> {
        self.array().map(u32::from_be_bytes)
    }

    fn u32_le(&mut self) -> Result<u32, Short> {
        self.array().map(u32::from_le_bytes)
    }

    fn f64(&mut self) -> Result<f64, Short> {
        self.array().map(f64::from_be_bytes)
    }
}

/// The low 24 bits, big-endian.
const fn be24(value: u32) -> [u8; 3] {
    let [_, a, b, c] = value.to_be_bytes();
    [a, b, c]
}
