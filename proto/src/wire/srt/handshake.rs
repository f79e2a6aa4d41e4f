//! Parses handshake packets, writes a listener's responses, and rewrites handshakes for a node.
//!
//! After the header: `version 32 | encryption 16 | extension 16 | initial sequence 32 | MTU 32 | window 32 | type 32 |
//! socket 32 | cookie 32 | peer address 128`, then in a conclusion extensions `{type 16, length 16 in words, data}`.
//! All big-endian; the data of a stream id is a string whose 32-bit words are byte-reversed, padded with NUL.

use super::{HEADER_BYTES, Packet};

/// Length of the fixed part after the header.
pub const CIF_BYTES: usize = 48;
/// Bytes of a handshake without extensions.
pub const HANDSHAKE_BYTES: usize = HEADER_BYTES + CIF_BYTES;
/// Longest handshake that is read or written: one Ethernet frame.
pub const HANDSHAKE_LEN_MAX: usize = 1472;
/// Longest stream id, in bytes; SRT's own limit.
pub const STREAM_ID_LEN_MAX: usize = 512;

/// Maximum number of extensions per handshake. SRT defines eight types.
const EXTENSIONS_MAX: usize = 16;
const INDUCTION: u32 = 1;
const REJECTED: u32 = 1000;
const BLOCK_LEN: usize = 4;

/// The handshake type.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// A caller's first packet, and its response.
    Induction,
    /// A caller's second packet, and its response.
    Conclusion,
    /// A rejection. SRT's own reasons are below 1000, predefined and application ones from 1000.
    Rejection(u32),
    /// A step of a rendezvous, which no relay can take part in.
    Rendezvous,
}

impl Kind {
    const fn of(code: u32) -> Self {
        match code {
            INDUCTION => Self::Induction,
            0xffff_ffff => Self::Conclusion,
            // 0 and -2 (wave-hand and agreement) and -3 (done) are rendezvous; nothing else is defined below 1000.
            0 | 2..REJECTED | 0x8000_0000..=0xffff_fffe => Self::Rendezvous,
            REJECTED..0x8000_0000 => Self::Rejection(code.saturating_sub(REJECTED)),
        }
    }
}

/// Why a handshake is invalid or unsupported.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum HandshakeError {
    #[error("not a handshake")]
    NotHandshake,
    #[error("a handshake has at least {HANDSHAKE_BYTES} bytes, this has {got}")]
    Short { got: usize },
    #[error("a handshake has at most {HANDSHAKE_LEN_MAX} bytes, this has {got}")]
    Long { got: usize },
    /// An extension is longer than what is left of the packet.
    #[error("an extension is cut off")]
    Truncated,
    /// More extensions than [`EXTENSIONS_MAX`], or two stream ids.
    #[error("too many extensions")]
    Extensions,
    /// The stream id is too long.
    #[error("a stream id has at most {STREAM_ID_LEN_MAX} bytes, this has {got}")]
    StreamIdLong { got: usize },
    /// The stream id is not text.
    #[error("the stream id is not UTF-8 text")]
    StreamIdText,
}

/// A handshake, not copied.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Handshake<'a> {
    head: &'a [u8; HANDSHAKE_BYTES],
    extensions: &'a [u8],
    /// Socket id of the receiver; 0 from a caller.
    pub destination: u32,
    /// 4 in a caller's induction, 5 in everything after.
    pub version: u32,
    pub kind: Kind,
    /// Socket id of the sender.
    pub socket: u32,
    /// The listener's cookie, which the caller echoes.
    pub cookie: u32,
}

impl<'a> Handshake<'a> {
    /// Reads a handshake packet. Extensions are parsed by [`Handshake::extensions`].
    pub fn read(datagram: &'a [u8]) -> Result<Self, HandshakeError> {
        let packet = Packet::read(datagram).map_err(|_| HandshakeError::Short { got: datagram.len() })?;
        if !packet.is_handshake() {
            return Err(HandshakeError::NotHandshake);
        }
        if datagram.len() > HANDSHAKE_LEN_MAX {
            return Err(HandshakeError::Long { got: datagram.len() });
        }
        let short = HandshakeError::Short { got: datagram.len() };
        let (head, extensions) = datagram.split_first_chunk::<HANDSHAKE_BYTES>().ok_or(short)?;
        let mut fields = Fields(head.get(HEADER_BYTES..).unwrap_or_default());
        let version = fields.u32().ok_or(short)?;
        fields.skip(16);
        let kind = Kind::of(fields.u32().ok_or(short)?);
        let socket = fields.u32().ok_or(short)?;
        let cookie = fields.u32().ok_or(short)?;
        Ok(Self { head, extensions, destination: packet.destination(), version, kind, socket, cookie })
    }

    /// The time since its sender began to connect. In a caller's conclusion, that is one round trip, or more if a packet was lost.
    pub fn elapsed(&self) -> std::time::Duration {
        let micros = Fields(self.head.get(AT_TIMESTAMP..).unwrap_or_default()).u32();
        std::time::Duration::from_micros(micros.unwrap_or(0).into())
    }

    /// The extensions in order.
    pub const fn extensions(&self) -> Extensions<'a> {
        Extensions { rest: self.extensions, seen: 0 }
    }

    /// The stream id; `None` when there is none.
    pub fn stream_id(&self) -> Result<Option<String>, HandshakeError> {
        let mut found = None;
        for extension in self.extensions() {
            let extension = extension?;
            if extension.kind == ExtensionKind::StreamId && found.replace(text(extension.data)?).is_some() {
                return Err(HandshakeError::Extensions);
            }
        }
        Ok(found)
    }

    /// Whether the caller has a passphrase: it sends key material.
    pub fn encrypted(&self) -> Result<bool, HandshakeError> {
        let mut encrypted = false;
        for extension in self.extensions() {
            encrypted |= extension?.kind == ExtensionKind::KeyRequest;
        }
        Ok(encrypted)
    }
}

/// Reads fixed fields from the front.
struct Fields<'a>(&'a [u8]);

impl<'a> Fields<'a> {
    fn u32(&mut self) -> Option<u32> {
        let (bytes, rest) = self.0.split_first_chunk()?;
        self.0 = rest;
        Some(u32::from_be_bytes(*bytes))
    }

    fn skip(&mut self, bytes: usize) {
        self.0 = self.0.get(bytes..).unwrap_or_default();
    }

    fn u16(&mut self) -> Option<u16> {
        let (bytes, rest) = self.0.split_first_chunk()?;
        self.0 = rest;
        Some(u16::from_be_bytes(*bytes))
    }

    fn bytes(&mut self, len: usize) -> Option<&'a [u8]> {
        let (bytes, rest) = self.0.split_at_checked(len)?;
        self.0 = rest;
        Some(bytes)
    }
}

/// The type of an extension.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ExtensionKind {
    /// The caller's version, flags and latency.
    Request,
    Response,
    KeyRequest,
    /// The listener's response to key material.
    KeyResponse,
    StreamId,
    Congestion,
    Filter,
    Group,
    Other(u16),
}

impl ExtensionKind {
    const fn of(code: u16) -> Self {
        match code {
            1 => Self::Request,
            2 => Self::Response,
            3 => Self::KeyRequest,
            4 => Self::KeyResponse,
            STREAM_ID_CODE => Self::StreamId,
            6 => Self::Congestion,
            7 => Self::Filter,
            8 => Self::Group,
            other => Self::Other(other),
        }
    }
}

const STREAM_ID_CODE: u16 = 5;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Extension<'a> {
    pub kind: ExtensionKind,
    pub data: &'a [u8],
    whole: &'a [u8],
}

/// Iterates over extensions, and stops after a truncated one.
#[derive(Debug, Clone)]
pub struct Extensions<'a> {
    rest: &'a [u8],
    seen: usize,
}

impl<'a> Iterator for Extensions<'a> {
    type Item = Result<Extension<'a>, HandshakeError>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.rest.is_empty() {
            return None;
        }
        self.seen = self.seen.saturating_add(1);
        let rest = std::mem::take(&mut self.rest);
        if self.seen > EXTENSIONS_MAX {
            return Some(Err(HandshakeError::Extensions));
        }
        let Some((extension, rest)) = one(rest) else { return Some(Err(HandshakeError::Truncated)) };
        self.rest = rest;
        Some(Ok(extension))
    }
}

fn one(bytes: &[u8]) -> Option<(Extension<'_>, &[u8])> {
    let mut fields = Fields(bytes);
    let kind = ExtensionKind::of(fields.u16()?);
    let len = usize::from(fields.u16()?).checked_mul(BLOCK_LEN)?;
    let data = fields.bytes(len)?;
    let (whole, rest) = bytes.split_at_checked(len.checked_add(BLOCK_LEN)?)?;
    Some((Extension { kind, data, whole }, rest))
}

/// Reads the text of a stream id.
fn text(data: &[u8]) -> Result<String, HandshakeError> {
    let mut bytes: Vec<u8> = data.chunks(BLOCK_LEN).flat_map(|block| block.iter().rev().copied()).collect();
    let end = bytes.iter().rposition(|byte| *byte != 0).map_or(0, |last| last.saturating_add(1));
    bytes.truncate(end);
    if bytes.len() > STREAM_ID_LEN_MAX {
        return Err(HandshakeError::StreamIdLong { got: bytes.len() });
    }
    String::from_utf8(bytes).map_err(|_| HandshakeError::StreamIdText)
}

const VERSION: u32 = 5;
/// The extension field of an induction response, which signals version 5.
const MAGIC: u16 = 0x4a17;
/// The extension field's bit for stream id and other settings.
const HAS_CONFIG: u16 = 4;

/// The head of a caller's handshake with some of its fields replaced.
struct Head(Vec<u8>);

impl Head {
    fn of(handshake: &Handshake<'_>) -> Self {
        Self(handshake.head.to_vec())
    }

    fn put(&mut self, at: usize, bytes: &[u8]) -> &mut Self {
        self.0.iter_mut().skip(at).zip(bytes).for_each(|(to, from)| *to = *from);
        self
    }

    fn fixed(&self) -> [u8; HANDSHAKE_BYTES] {
        self.0.first_chunk().copied().unwrap_or([0; HANDSHAKE_BYTES])
    }
}

const AT_TIMESTAMP: usize = 8;
const AT_DESTINATION: usize = 12;
const AT_VERSION: usize = 16;
const AT_ENCRYPTION: usize = 20;
const AT_EXTENSION: usize = 22;
const AT_KIND: usize = 36;
const AT_COOKIE: usize = 44;

/// Responds to an induction. The response is no longer than the request, so spoofing gives no amplification.
pub fn induction_reply(request: &Handshake<'_>, cookie: u32) -> [u8; HANDSHAKE_BYTES] {
    Head::of(request)
        .put(AT_DESTINATION, &request.socket.to_be_bytes())
        .put(AT_VERSION, &VERSION.to_be_bytes())
        .put(AT_ENCRYPTION, &[0, 0])
        .put(AT_EXTENSION, &MAGIC.to_be_bytes())
        .put(AT_KIND, &INDUCTION.to_be_bytes())
        .put(AT_COOKIE, &cookie.to_be_bytes())
        .fixed()
}

/// Refuses a caller's conclusion with a reason of [`crate::wire::srt::reject`].
pub fn rejection(request: &Handshake<'_>, reason: u32) -> [u8; HANDSHAKE_BYTES] {
    Head::of(request)
        .put(AT_DESTINATION, &request.socket.to_be_bytes())
        .put(AT_VERSION, &VERSION.to_be_bytes())
        .put(AT_ENCRYPTION, &[0, 0, 0, 0])
        .put(AT_KIND, &REJECTED.saturating_add(reason).to_be_bytes())
        .fixed()
}

/// Advances the timestamp of a handshake that was held back. Its receiver sets its clock by it, and would add the delay to its latency.
pub(super) fn delayed(handshake: &[u8], by: std::time::Duration) -> Vec<u8> {
    let mut out = handshake.to_vec();
    if let Some(field) = out.get_mut(AT_TIMESTAMP..).and_then(<[u8]>::first_chunk_mut) {
        *field = u32::from_be_bytes(*field).wrapping_add(by.as_micros().try_into().unwrap_or(0)).to_be_bytes();
    }
    out
}

/// Rewrites a caller's conclusion for a node, replacing the cookie and the stream id, and setting `HAS_CONFIG`.
pub fn conclude(request: &Handshake<'_>, cookie: u32, stream_id: &str) -> Result<Vec<u8>, HandshakeError> {
    if stream_id.len() > STREAM_ID_LEN_MAX {
        return Err(HandshakeError::StreamIdLong { got: stream_id.len() });
    }
    let mut head = Head::of(request);
    let mut fields = Fields(request.head.get(AT_EXTENSION..).unwrap_or_default());
    let flags = fields.u16().unwrap_or_default() | HAS_CONFIG;
    head.put(AT_EXTENSION, &flags.to_be_bytes()).put(AT_COOKIE, &cookie.to_be_bytes());
    let mut out = head.0;
    let mut kept = 0_usize;
    for extension in request.extensions() {
        let extension = extension?;
        if extension.kind != ExtensionKind::StreamId {
            out.extend_from_slice(extension.whole);
            kept = kept.saturating_add(1);
        }
    }
    if kept >= EXTENSIONS_MAX {
        return Err(HandshakeError::Extensions);
    }
    let words = u16::try_from(stream_id.len().div_ceil(BLOCK_LEN)).unwrap_or(u16::MAX);
    out.extend(STREAM_ID_CODE.to_be_bytes());
    out.extend(words.to_be_bytes());
    for block in stream_id.as_bytes().chunks(BLOCK_LEN) {
        let mut padded = [0; BLOCK_LEN];
        padded.iter_mut().zip(block).for_each(|(to, from)| *to = *from);
        out.extend(padded.iter().rev());
    }
    if out.len() > HANDSHAKE_LEN_MAX {
        return Err(HandshakeError::Long { got: out.len() });
    }
    Ok(out)
}

#[cfg(test)]
mod tests;
