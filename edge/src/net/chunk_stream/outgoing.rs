//! The send queue of a connection. It shares media payloads with the buffer instead of copying them.

use bytes::{Buf as _, Bytes, BytesMut};
use media::format::flv::{Body, Tag};
use proto::wire::rtmp::{
    chunk::{Header, push_head},
    message::kind,
    session::{CHUNK_SIZE, STREAM},
};
use std::{collections::VecDeque, io::IoSlice};

const CHUNK_LEN: usize = CHUNK_SIZE as usize;
/// Pieces that the kernel is given at a time.
const SLICES_MAX: usize = 64;
/// Bytes of heads that share an allocation.
const HEADS_LEN: usize = 1024;

/// A chunk's place in its message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Chunk {
    First,
    Continuation,
}

#[derive(Debug, Default)]
pub(super) struct Outgoing {
    pieces: VecDeque<Bytes>,
    len: usize,
    /// Room for heads of chunks: many share one allocation.
    heads: BytesMut,
    head: Vec<u8>,
}

impl Outgoing {
    pub(super) fn push(&mut self, piece: Bytes) {
        if !piece.is_empty() {
            self.len += piece.len();
            self.pieces.push_back(piece);
        }
    }

    /// Appends a tag as the chunks of one message.
    pub(super) fn push_tag(&mut self, tag: &Tag<Body>) {
        let header = header(tag);
        let (prefix, data) = tag.body.parts();
        let first_len = data.len().min(CHUNK_LEN - prefix.len());
        self.push_head(&header, Chunk::First, prefix);
        self.push(data.slice(..first_len));
        for start in (first_len..data.len()).step_by(CHUNK_LEN) {
            self.push_head(&header, Chunk::Continuation, &[]);
            self.push(data.slice(start..data.len().min(start + CHUNK_LEN)));
        }
    }

    /// `prefix` is the start of the chunk's payload.
    fn push_head(&mut self, header: &Header, chunk: Chunk, prefix: &[u8]) {
        self.head.clear();
        push_head(header, chunk == Chunk::Continuation, &mut self.head);
        self.head.extend_from_slice(prefix);
        if self.heads.capacity() < self.head.len() {
            self.heads = BytesMut::with_capacity(HEADS_LEN);
        }
        self.heads.extend_from_slice(&self.head);
        let head = self.heads.split().freeze();
        self.push(head);
    }

    /// Bytes that wait.
    pub(super) const fn len(&self) -> usize {
        self.len
    }

    /// Has `write` send the first of them, and forgets as many as it says that it did.
    pub(super) fn write<E>(&mut self, write: impl FnOnce(&[IoSlice<'_>]) -> Result<usize, E>) -> Result<usize, E> {
        let mut slices = [IoSlice::new(&[]); SLICES_MAX];
        let filled = slices.iter_mut().zip(&self.pieces).map(|(slice, piece)| *slice = IoSlice::new(piece)).count();
        let sent = write(slices.get(..filled).unwrap_or_default())?;
        self.advance(sent);
        Ok(sent)
    }

    fn advance(&mut self, mut count: usize) {
        self.len = self.len.saturating_sub(count);
        while let Some(first) = self.pieces.front_mut() {
            if count < first.len() {
                // The start of a piece, which keeps its end.
                drop(first.split_to(count));
                return;
            }
            count -= first.len();
            self.pieces.pop_front();
        }
    }

    pub(super) fn into_bytes(self) -> Vec<u8> {
        Vec::from(self.pieces).concat()
    }
}

fn header(tag: &Tag<Body>) -> Header {
    // The tag was an RTMP message, whose length has 24 bits.
    let len = u32::try_from(tag.body.remaining()).unwrap_or(u32::MAX);
    let csid = if tag.tag_type == kind::VIDEO { 6 } else { 4 };
    Header { csid, timestamp: tag.timestamp, len, kind: tag.tag_type, stream: STREAM }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto::wire::rtmp::chunk::push_message;

    #[test]
    fn tag_with_extended_timestamp() {
        let tag = Tag::new(kind::VIDEO, 0x0102_0304, vec![0x17, 1, 9]);
        let mut rtmp = Outgoing::default();
        rtmp.push_tag(&tag.into());
        assert_eq!(rtmp.into_bytes(), [6, 255, 255, 255, 0, 0, 3, 9, 1, 0, 0, 0, 1, 2, 3, 4, 0x17, 1, 9]);
    }

    #[test]
    fn a_long_one_is_cut_as_a_message_is() {
        for (time, len) in [(7, 1), (7, CHUNK_LEN), (7, CHUNK_LEN + 1), (u32::MAX, 3 * CHUNK_LEN)] {
            let track = media::Track::new(media::TrackId::AUDIO, media::codec::Codec::Mp3, "");
            let mut tags = Vec::new();
            let frame = media::Frame::new(&track, Default::default(), false, vec![5; len - 1]);
            media::format::flv::Muxer::default().push(&frame, &mut tags);
            let tag = Tag { timestamp: time, ..tags.remove(0) };
            let mut pieces = Outgoing::default();
            let mut message = Vec::new();
            pieces.push_tag(&tag);
            push_message(&header(&tag), &Tag::<Bytes>::from(tag).body, CHUNK_SIZE, &mut message);
            assert!(pieces.into_bytes() == message, "{len} bytes at {time}");
        }
    }

    #[test]
    fn pieces_go_in_order_however_few_bytes_are_taken_at_a_time() {
        for step in 1..9 {
            let mut outgoing = Outgoing::default();
            let mut sent = Vec::<u8>::new();
            for piece in ["a", "", "bcd", "ef"] {
                outgoing.push(Bytes::from_static(piece.as_bytes()));
            }
            assert_eq!(outgoing.len(), 6);
            while outgoing.len() > 0 {
                let taken = outgoing.write(|slices| {
                    let all: Vec<u8> = slices.iter().flat_map(|slice| slice.iter().copied()).collect();
                    sent.extend(all.iter().take(step));
                    Ok::<_, ()>(all.len().min(step))
                });
                assert!(taken.is_ok_and(|taken| taken > 0));
            }
            assert_eq!(sent, b"abcdef");
        }
    }

    #[test]
    fn what_did_not_go_is_still_there() {
        let mut outgoing = Outgoing::default();
        (0..100_u8).for_each(|byte| outgoing.push(vec![byte].into()));
        assert_eq!(outgoing.write(|slices| Ok::<_, ()>(slices.len())), Ok(SLICES_MAX));
        assert_eq!(outgoing.write(|_| Err(())), Err(()));
        assert_eq!(outgoing.into_bytes(), (64..100).collect::<Vec<u8>>());
    }
}
