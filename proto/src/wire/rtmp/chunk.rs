//! RTMP chunking: fragmentation, interleaving and header compression.
//!
//! [`Decoder`] parses headers without copying payloads, [`RtmpReader`] reassembles messages, and [`Encoder`] writes them
//! with the shortest possible headers. Timestamps are milliseconds and wrap at 2^32.
//!
//! Source: specification 5.3. Where it is silent, this follows SRS and ffmpeg: a type 3 header that starts a message
//! after type 0 uses that timestamp as its delta, and a repeated extended timestamp is detected by comparing it.

mod decode;

pub use decode::Decoder;

use super::{
    BEGUN_LEN_MAX, CHUNK_SIZE_FIRST, CHUNK_SIZE_MAX, CHUNK_SIZE_MIN, CHUNK_STREAMS_MAX, MESSAGE_LEN_MAX, be24,
    message::{self, kind},
};

/// A timestamp or delta of at least this value needs the four-byte extended timestamp.
pub const EXTENDED_FROM: u32 = 0x00FF_FFFF;
/// Maximum chunk header length: basic header, message header and extended timestamp.
pub const HEAD_LEN_MAX: usize = 3 + 11 + 4;

/// A complete message header.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Header {
    /// The chunk stream, 2 to 65,599.
    pub csid: u32,
    pub timestamp: u32,
    /// Bytes of the payload.
    pub len: u32,
    /// Message type, [`super::message::kind`].
    pub kind: u8,
    pub stream: u32,
}

/// A chunk error. All are fatal, because the position of the next header is lost.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum ChunkError {
    /// More than [`CHUNK_STREAMS_MAX`] chunk streams.
    #[error("more than {CHUNK_STREAMS_MAX} chunk streams")]
    Streams,
    /// A compressed header without a previous header.
    #[error("chunk stream {csid} begins with a shortened header")]
    Headless { csid: u32 },
    /// A new header before the message was complete.
    #[error("a message on chunk stream {csid} begins before the last one ended")]
    Interrupted { csid: u32 },
    /// A message exceeds the limit: [`MESSAGE_LEN_MAX`] once media flows, less before.
    #[error("a message of {got} bytes, at most {limit} are taken")]
    MessageLen { got: u32, limit: u32 },
    /// Incomplete messages together exceed the limit: [`BEGUN_LEN_MAX`] once media flows, less before.
    #[error("unfinished messages announce over {limit} bytes")]
    Begun { limit: u32 },
    /// A chunk size outside [`CHUNK_SIZE_MIN`] to [`CHUNK_SIZE_MAX`].
    #[error("a chunk size of {0}, {CHUNK_SIZE_MIN} to {CHUNK_SIZE_MAX} are taken")]
    ChunkSize(u32),
    /// A truncated aggregate message.
    #[error("an aggregate message is truncated")]
    Aggregate,
    /// A malformed command.
    #[error("a command that cannot be read")]
    Command,
    /// A truncated protocol control message.
    #[error("a protocol message of {len} bytes")]
    Control { len: usize },
}

/// Checks a chunk size.
pub fn check_chunk_size(size: u32) -> Result<u32, ChunkError> {
    if (CHUNK_SIZE_MIN..=CHUNK_SIZE_MAX).contains(&size) { Ok(size) } else { Err(ChunkError::ChunkSize(size)) }
}

/// Appends a full (type 0) header, or a continuation header.
pub fn push_head(header: &Header, continuation: bool, out: &mut Vec<u8>) {
    if continuation {
        push_basic(3, header.csid, out);
        push_extended_timestamp(header.timestamp, out);
    } else {
        push_full_head(header, out);
    }
}

fn push_full_head(header: &Header, out: &mut Vec<u8>) {
    push_basic(0, header.csid, out);
    out.extend_from_slice(&be24(header.timestamp.min(EXTENDED_FROM)));
    out.extend_from_slice(&be24(header.len));
    out.push(header.kind);
    out.extend_from_slice(&header.stream.to_le_bytes());
    push_extended_timestamp(header.timestamp, out);
}

/// Appends nothing if the timestamp fits the header's own field.
fn push_extended_timestamp(timestamp: u32, out: &mut Vec<u8>) {
    if timestamp >= EXTENDED_FROM {
        out.extend_from_slice(&timestamp.to_be_bytes());
    }
}

/// Appends a message with a full header. `header.len` must be the length of `payload`.
pub fn push_message(header: &Header, payload: &[u8], chunk_size: u32, out: &mut Vec<u8>) {
    push_full_head(header, out);
    push_payload(header, header.timestamp, payload, chunk_size, out);
}

fn push_payload(header: &Header, stamp: u32, payload: &[u8], chunk_size: u32, out: &mut Vec<u8>) {
    let size = usize::try_from(chunk_size.max(1)).unwrap_or(usize::MAX);
    for (index, piece) in payload.chunks(size).enumerate() {
        if index > 0 {
            push_basic(3, header.csid, out);
            push_extended_timestamp(stamp, out);
        }
        out.extend_from_slice(piece);
    }
}

/// Chunk streams 2 to 63 take one byte, to 319 two, to 65,599 three.
fn push_basic(form: u8, csid: u32, out: &mut Vec<u8>) {
    let form = form << 6;
    let above = csid.saturating_sub(64);
    match (u8::try_from(csid), u8::try_from(above)) {
        (Ok(small @ 0..64), _) => out.push(form | small),
        (_, Ok(byte)) => out.extend_from_slice(&[form, byte]),
        (_, Err(_)) => {
            out.push(form | 1);
            out.extend_from_slice(&u16::try_from(above).unwrap_or(u16::MAX).to_le_bytes());
        }
    }
}

/// What was last written on a chunk stream.
#[derive(Debug, Clone, Copy)]
struct Lane {
    header: Header,
    /// The last timestamp delta, if one was written.
    delta: Option<u32>,
}

/// Writes messages with the shortest possible headers.
#[derive(Debug, Clone)]
pub struct Encoder {
    chunk_size: u32,
    lanes: Vec<Lane>,
}

impl Default for Encoder {
    fn default() -> Self {
        Self { chunk_size: CHUNK_SIZE_FIRST, lanes: Vec::new() }
    }
}

impl Encoder {
    /// Sets the size of subsequent chunks. The caller must notify the peer.
    pub const fn set_chunk_size(&mut self, size: u32) {
        self.chunk_size = size;
    }

    /// The current chunk size.
    pub const fn chunk_size(&self) -> u32 {
        self.chunk_size
    }

    /// Appends a message; `header.len` is taken from `payload`.
    pub fn push(&mut self, header: Header, payload: &[u8], out: &mut Vec<u8>) {
        let header = Header { len: u32::try_from(payload.len()).unwrap_or(u32::MAX), ..header };
        let known = self.lanes.iter_mut().find(|lane| lane.header.csid == header.csid);
        let Some(lane) = known else {
            self.lanes.push(Lane { header, delta: None });
            return push_message(&header, payload, self.chunk_size, out);
        };
        let last = std::mem::replace(&mut lane.header, header);
        let delta = header.timestamp.wrapping_sub(last.timestamp);
        // A decreasing timestamp or a different message stream needs a full header.
        if header.stream != last.stream || delta > u32::MAX / 2 {
            lane.delta = None;
            return push_message(&header, payload, self.chunk_size, out);
        }
        let alike = header.len == last.len && header.kind == last.kind;
        let form = match (alike, lane.delta == Some(delta)) {
            (false, _) => 1,
            (true, false) => 2,
            (true, true) => 3,
        };
        lane.delta = Some(delta);
        push_basic(form, header.csid, out);
        if form < 3 {
            out.extend_from_slice(&be24(delta.min(EXTENDED_FROM)));
        }
        if form < 2 {
            out.extend_from_slice(&be24(header.len));
            out.push(header.kind);
        }
        if delta >= EXTENDED_FROM {
            out.extend_from_slice(&delta.to_be_bytes());
        }
        push_payload(&header, delta, payload, self.chunk_size, out);
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Message {
    pub header: Header,
    pub payload: Vec<u8>,
}

/// Maximum preallocation for a message whose bytes have not arrived.
const AHEAD_MAX: usize = 64 * 1024;

impl Message {
    /// Appends received bytes. The capacity never exceeds the message's final length.
    fn add(&mut self, bytes: &[u8]) {
        let has = self.payload.len();
        let whole = usize::try_from(self.header.len).unwrap_or(usize::MAX);
        if self.payload.capacity().saturating_sub(has) < bytes.len() {
            let more = has.max(bytes.len()).max(AHEAD_MAX);
            self.payload.reserve_exact(more.min(whole.saturating_sub(has)));
        }
        self.payload.extend_from_slice(bytes);
    }
}

/// Reassembles messages. Buffers at most three times the limit given to [`RtmpReader::new`], and preallocates at most
/// [`AHEAD_MAX`] for an announced length.
#[derive(Debug, Clone)]
pub struct RtmpReader {
    decoder: Decoder,
    begun: Vec<Message>,
    /// The chunk whose payload is being read: its message's header, the bytes still to come, and whether it ends the
    /// message.
    inside: Option<(Header, u32, bool)>,
}

impl RtmpReader {
    /// A reader of messages of at most `message_len_max` bytes.
    pub fn new(message_len_max: u32) -> Self {
        Self::of(Decoder::default(), message_len_max)
    }

    /// Continues from a decoder's state, at a chunk boundary.
    pub fn of(mut decoder: Decoder, message_len_max: u32) -> Self {
        decoder.limit(message_len_max);
        Self { decoder, begun: Vec::new(), inside: None }
    }

    /// The decoder, unless a message is incomplete.
    pub fn into_decoder(self) -> Option<Decoder> {
        let between = self.inside.is_none() && self.begun.is_empty();
        between.then_some(self.decoder)
    }

    /// Reads until a message is whole; returns the bytes used and the message.
    ///
    /// Set Chunk Size and Abort messages take effect here, and are returned as well.
    pub fn next(&mut self, input: &[u8]) -> Result<(usize, Option<Message>), ChunkError> {
        self.next_unless(input, |_| false)
    }

    /// As [`RtmpReader::next`], but stops before a message that `stop` is true for.
    pub fn next_unless(
        &mut self,
        input: &[u8],
        stop: impl Fn(&Header) -> bool,
    ) -> Result<(usize, Option<Message>), ChunkError> {
        let mut used = 0_usize;
        loop {
            let rest = input.get(used..).unwrap_or_default();
            let Some((header, left, last)) = self.inside else {
                let Some(parsed) = self.decoder.peek(rest)? else { return Ok((used, None)) };
                let head = parsed.head;
                if head.first && stop(&head.header) {
                    return Ok((used, None));
                }
                self.decoder.take(&parsed);
                used = used.saturating_add(head.len);
                if head.first {
                    self.begun.push(Message { header: head.header, payload: Vec::new() });
                }
                self.inside = Some((head.header, head.payload, head.last));
                continue;
            };
            let want = usize::try_from(left).unwrap_or(usize::MAX).min(rest.len());
            let at = self.begun.iter().position(|message| message.header.csid == header.csid);
            if let Some(message) = at.and_then(|at| self.begun.get_mut(at)) {
                message.add(rest.get(..want).unwrap_or_default());
            }
            used = used.saturating_add(want);
            let left = left.saturating_sub(u32::try_from(want).unwrap_or(u32::MAX));
            if left > 0 {
                self.inside = Some((header, left, last));
                return Ok((used, None));
            }
            self.inside = None;
            if last && let Some(at) = at {
                let message = self.begun.swap_remove(at);
                self.apply(&message)?;
                return Ok((used, Some(message)));
            }
        }
    }

    fn apply(&mut self, message: &Message) -> Result<(), ChunkError> {
        match message.header.kind {
            kind::CHUNK_SIZE => self.decoder.set_chunk_size(message::number(&message.payload)?),
            kind::ABORT => {
                let csid = message::number(&message.payload)?;
                self.decoder.abort(csid);
                self.begun.retain(|begun| begun.header.csid != csid);
                Ok(())
            }
            _ => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests;
