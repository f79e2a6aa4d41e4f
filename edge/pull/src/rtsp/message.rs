//! Splits a connection's input into messages and interleaved packets, and skips whatever is neither.
//!
//! A message is text as in HTTP. A packet starts with a `$`, its channel and its length (RFC 2326, 10.12).

use crate::{Error, text};
use bytes::{Buf as _, Bytes, BytesMut};

const HEAD_LEN_MAX: usize = 64 << 10;
const BODY_LEN_MAX: usize = 256 << 10;
/// How much is skipped in a row.
const NOISE_LEN_MAX: usize = 1 << 20;
/// After noise, a `$` starts a packet only up to this channel and length, or up to those seen before.
const USUAL_CHANNEL_MAX: u8 = 15;
const USUAL_PACKET_LEN_MAX: u16 = 2_048;
/// A message starts with one of these.
const STARTS: [&str; 11] = [
    "RTSP/",
    "HTTP/1.",
    "OPTIONS ",
    "GET_PARAMETER ",
    "SET_PARAMETER ",
    "ANNOUNCE ",
    "REDIRECT ",
    "PLAY_NOTIFY ",
    "TEARDOWN ",
    "PING ",
    "rtsp/1",
];

/// A response, or a request of the server.
pub struct Message {
    head: String,
    pub body: Bytes,
}

proto::debug_fields!(Message {});

impl Message {
    /// `None` for a request.
    pub fn status(&self) -> Option<u16> {
        text::number(self.head.split_whitespace().nth(1)?)
    }

    pub fn headers(&self, name: &'static str) -> impl Iterator<Item = &str> {
        let fields = text::lines(&self.head).skip(1).filter_map(|line| line.split_once(':'));
        fields.filter(move |(key, _)| key.trim().eq_ignore_ascii_case(name)).map(|(_, value)| value.trim())
    }

    pub fn header(&self, name: &'static str) -> Option<&str> {
        self.headers(name).find(|value| !value.is_empty())
    }

    /// The timestamp at which a track starts, from the response to PLAY. Only the ends of its URLs are reliable.
    pub fn start_of(&self, control: &str) -> Option<u32> {
        let end = control.trim_end_matches('/').rsplit('/').next().filter(|end| !end.is_empty())?;
        let is_track =
            |entry: &&str| text::field(entry, ";", "url").is_some_and(|url| url.trim_end_matches('/').ends_with(end));
        let entry = self.header("RTP-Info")?.split(',').find(is_track)?;
        text::number(text::field(entry, ";", "rtptime")?)
    }
}

#[derive(Debug)]
pub enum Incoming {
    Message(Message),
    /// An RTP or RTCP packet, with its channel.
    Packet(u8, Bytes),
}

#[derive(Debug, Default)]
pub struct RtspReader {
    /// Append to it, and then call [`Self::pop`] until that returns `None`.
    pub input: BytesMut,
    /// How much of a head has been searched for its end.
    searched: usize,
    /// A message that waits for a body of this length.
    pending: Option<(Message, usize)>,
    noise_len: usize,
    highest_channel: u8,
    longest_packet: u16,
    has_responses: bool,
}

impl RtspReader {
    pub fn pop(&mut self) -> Result<Option<Incoming>, Error> {
        while self.pending.is_none() {
            let input = &*self.input;
            match *input {
                [b'$', channel, high, low, first, ..]
                    if self.is_packet(channel, u16::from_be_bytes([high, low]), first) =>
                {
                    return Ok(self.packet(channel, u16::from_be_bytes([high, low])));
                }
                _ if input.len() < 5 || STARTS.iter().any(|start| start.as_bytes().starts_with(input)) => {
                    return Ok(None);
                }
                _ if STARTS.iter().any(|start| input.starts_with(start.as_bytes())) => {
                    let Some(head) = self.head()? else { return Ok(None) };
                    self.pending = Some(head);
                }
                _ if self.noise_len >= NOISE_LEN_MAX => return Err(Error::Unreadable("RTSP")),
                _ => {
                    self.noise_len += 1;
                    self.input.advance(1);
                }
            }
        }
        let complete = self.pending.take_if(|(_, len)| *len <= self.input.len());
        Ok(complete.map(|(message, len)| {
            Incoming::Message(Message { body: self.input.split_to(len).to_vec().into(), ..message })
        }))
    }

    fn is_packet(&self, channel: u8, len: u16, first: u8) -> bool {
        let is_usual = channel <= self.highest_channel.max(USUAL_CHANNEL_MAX)
            && len <= self.longest_packet.max(USUAL_PACKET_LEN_MAX);
        let has_rtp_version = first >> 6 == 2;
        has_rtp_version && (self.noise_len <= "\r\n\r\n".len() || is_usual)
    }

    fn packet(&mut self, channel: u8, len: u16) -> Option<Incoming> {
        if self.input.len() < 4 + usize::from(len) {
            return None;
        }
        self.noise_len = 0;
        self.highest_channel = self.highest_channel.max(channel);
        self.longest_packet = self.longest_packet.max(len);
        self.input.advance(4);
        Some(Incoming::Packet(channel, self.input.split_to(len.into()).freeze()))
    }

    /// Takes the head of a message once it is complete, and returns it with the length of its body.
    fn head(&mut self) -> Result<Option<(Message, usize)>, Error> {
        if self.input.starts_with(b"HTTP") && !self.has_responses {
            return Err(Error::WebServer);
        }
        let end = (self.searched..self.input.len()).find_map(|at| match self.input.get(at..)? {
            // Some cameras omit the empty line.
            [b'\n', b'$', ..] => Some(at + 1),
            [b'\n', b'\n', ..] => Some(at + 2),
            [b'\n', b'\r', b'\n', ..] => Some(at + 3),
            _ => None,
        });
        self.searched = self.input.len().saturating_sub(2);
        if end.unwrap_or(self.input.len()) > HEAD_LEN_MAX {
            return Err(Error::TooLarge("A response's header", HEAD_LEN_MAX));
        }
        let Some(end) = end else { return Ok(None) };
        let head = String::from_utf8_lossy(&self.input.split_to(end)).replace(",\r\n ", ", ").replace(",\r\n\t", ", ");
        let message = Message { head, body: Bytes::new() };
        self.searched = 0;
        self.noise_len = 0;
        self.has_responses = true;
        match message.header("Content-Length").and_then(text::number).unwrap_or(0) {
            len @ ..=BODY_LEN_MAX => Ok(Some((message, len))),
            _ => Err(Error::TooLarge("A response", BODY_LEN_MAX)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn input_in_any_pieces_gives_the_same_messages_and_packets() {
        let input = b"\r\nRTSP/1.0 200\ncontent-length:  2 \n\nabc\0$\0\0\0$\x02\0\x02\x80!noise$\xF0\xFF\xFF\x80\
                      OPTIONS * RTSP/1.0\r\n\r\nRTSP/1.0  401 No\r\nCSeq: 1\r\n$\x01\0\x01\x81";
        for len in 1..input.len() {
            let mut reader = RtspReader::default();
            let mut found = Vec::new();
            for piece in input.chunks(len) {
                reader.input.extend(piece);
                found.extend(std::iter::from_fn(|| reader.pop().unwrap()).map(|incoming| match incoming {
                    Incoming::Message(message) => (message.status(), message.body.len()),
                    Incoming::Packet(channel, data) => (Some(channel.into()), data.len()),
                }));
            }
            assert_eq!(found, [(Some(200), 2), (Some(2), 2), (None, 0), (Some(401), 0), (Some(1), 1)], "{len}");
        }
    }
}
