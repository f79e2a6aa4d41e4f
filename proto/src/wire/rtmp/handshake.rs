//! The simple RTMP handshake: version, time and random bytes, each echoed.
//!
//! The digests of Flash 9 (the "complex" form) are not computed: ffmpeg, OBS, librtmp, GStreamer, Larix and SRS all
//! work without them when the peer's version field is zero. A client that sends digests gets its bytes echoed like any
//! other.
//!
//! Source: specification 5.2; what encoders accept: srs, ffmpeg `rtmpproto.c`, read 2026-11-23.

use super::Bytes;

/// The version both sides speak, C0 and S0.
pub const VERSION: u8 = 3;
/// Bytes of C1, S1, C2 and S2.
pub const BLOCK_LEN: usize = 1536;
/// Random bytes per block.
pub const NOISE_LEN: usize = BLOCK_LEN - 8;
/// Bytes of C0 and C1, and of S0 and S1.
pub const HELLO_LEN: usize = BLOCK_LEN + 1;
/// Bytes of S0, S1 and S2.
pub const ANSWER_LEN: usize = HELLO_LEN + BLOCK_LEN;

/// What is wrong with a handshake.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum HandshakeError {
    /// The first byte is not 3: the peer speaks another protocol, or encrypted RTMPE.
    #[error("the first byte is {got}, RTMP starts with 3")]
    Version { got: u8 },
}

/// The server's side of the handshake.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Accept {
    /// Waiting for C0 and C1.
    #[default]
    Hello,
    /// Waiting for C2.
    Echo,
    /// The handshake is complete.
    Done,
}

impl Accept {
    /// Processes the client's bytes, replies into `out`, and returns the bytes consumed. `noise` must be random.
    ///
    /// C2 is not validated: clients that computed a digest echo something else, and nothing depends on it.
    pub fn receive(
        &mut self,
        input: &[u8],
        noise: &[u8; NOISE_LEN],
        out: &mut Vec<u8>,
    ) -> Result<usize, HandshakeError> {
        let mut used = 0_usize;
        if *self == Self::Hello {
            check_version(input)?;
            let Some((hello, _)) = input.split_at_checked(HELLO_LEN) else { return Ok(0) };
            let Some(c1) = hello.get(1..) else { return Ok(0) };
            out.reserve(ANSWER_LEN);
            push_hello(noise, out);
            out.extend_from_slice(c1);
            used = HELLO_LEN;
            *self = Self::Echo;
        }
        if *self == Self::Echo && input.get(used..).is_some_and(|rest| rest.len() >= BLOCK_LEN) {
            used = used.saturating_add(BLOCK_LEN);
            *self = Self::Done;
        }
        Ok(used)
    }
}

fn check_version(input: &[u8]) -> Result<(), HandshakeError> {
    match input.first() {
        Some(&got) if got != VERSION => Err(HandshakeError::Version { got }),
        Some(_) | None => Ok(()),
    }
}

/// Writes C0 and C1, or S0 and S1.
pub fn push_hello(noise: &[u8; NOISE_LEN], out: &mut Vec<u8>) {
    out.push(VERSION);
    // Time zero, and version zero: no digest follows.
    out.extend_from_slice(&[0; 8]);
    out.extend_from_slice(noise);
}

/// Processes the server's reply and writes C2. Returns the bytes consumed, or 0 if more are needed.
pub fn answer(input: &[u8], out: &mut Vec<u8>) -> Result<usize, HandshakeError> {
    check_version(input)?;
    let mut bytes = Bytes::new(input);
    let Ok(_s0) = bytes.u8() else { return Ok(0) };
    let Ok(s1) = bytes.take(BLOCK_LEN) else { return Ok(0) };
    let Ok(_s2) = bytes.take(BLOCK_LEN) else { return Ok(0) };
    out.extend_from_slice(s1);
    Ok(ANSWER_LEN)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn handshake_completes_with_any_fragmentation() {
        let mut to_server = Vec::new();
        let mut to_client = Vec::new();
        push_hello(&[7; NOISE_LEN], &mut to_server);
        let mut server = Accept::default();
        assert_eq!(server.receive(&to_server[..HELLO_LEN - 1], &[9; NOISE_LEN], &mut to_client), Ok(0));
        assert!(to_client.is_empty());
        assert_eq!(server.receive(&to_server, &[9; NOISE_LEN], &mut to_client), Ok(HELLO_LEN));
        assert_eq!(to_client.len(), ANSWER_LEN);
        assert_eq!(to_client[HELLO_LEN..], to_server[1..], "S2 echoes C1");
        let mut c2 = Vec::new();
        assert_eq!(answer(&to_client[..ANSWER_LEN - 1], &mut c2), Ok(0));
        assert_eq!(answer(&to_client, &mut c2), Ok(ANSWER_LEN));
        assert_eq!(c2, to_client[1..HELLO_LEN], "C2 echoes S1");
        c2.push(0xAA);
        assert_eq!(server.receive(&c2, &[9; NOISE_LEN], &mut to_client), Ok(BLOCK_LEN));
        assert_eq!(server, Accept::Done);
    }

    #[test]
    fn pipelined_handshake_is_consumed_in_one_call() {
        let mut all = vec![VERSION];
        all.resize(HELLO_LEN + BLOCK_LEN, 1);
        let mut server = Accept::default();
        let mut out = Vec::new();
        assert_eq!(server.receive(&all, &[0; NOISE_LEN], &mut out), Ok(all.len()));
        assert_eq!(server, Accept::Done);
    }

    #[test]
    fn another_protocol_is_detected_by_its_first_byte() {
        let mut out = Vec::new();
        for first in [b'G', 0x16, 6, 0] {
            let error = HandshakeError::Version { got: first };
            assert_eq!(Accept::default().receive(&[first], &[0; NOISE_LEN], &mut out), Err(error));
            assert_eq!(answer(&[first], &mut out), Err(error));
        }
        assert!(out.is_empty());
    }
}
