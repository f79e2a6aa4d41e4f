//! Recognizes a response by its first bytes, because servers rarely name its type correctly, and splits endless ones.

mod images;

pub use images::Images;

use crate::{Error, FRAME_LEN_MAX, text::find};
use bytes::{Buf as _, Bytes, BytesMut};
use media::{
    MediaTime,
    codec::mp3,
    format::{flv::Tag, mpegts::PACKET_LEN},
};

/// What is not recognized within this length is not media.
pub const SNIFF_LEN_MAX: usize = 16 << 10;
pub const GZIP: [u8; 3] = [0x1F, 0x8B, 8];
const FRAGMENT_LEN_MAX: usize = 32 << 20;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Container {
    /// It may be compressed.
    Playlist,
    Flv,
    TransportStream,
    Mp4,
    /// JPEG, usually in `multipart/x-mixed-replace`.
    Images,
    /// ADTS or MPEG audio.
    Audio,
}

impl Container {
    /// `None` if more bytes are needed.
    pub fn of(start: &[u8]) -> Option<Self> {
        let (_, data) = split_id3(start);
        let data = data.get(..SNIFF_LEN_MAX).unwrap_or(data);
        let text = data.strip_prefix("\u{feff}".as_bytes()).unwrap_or(data).trim_ascii_start();
        let has_packets =
            |at| (0..if at == 0 { 3 } else { 5 }).all(|count| data.get(at + count * PACKET_LEN) == Some(&0x47));
        let has_frames =
            |at, count| (0..count).try_fold(at, |at, _| Some(at + audio_frame_len(data.get(at..)?)?)).is_some();
        let image = find(data, &[0xFF, 0xD8, 0xFF]).and_then(|at| data.get(..at));
        Some(match data.get(4..8) {
            _ if text.starts_with(b"#EXT") || data.starts_with(&GZIP) => Self::Playlist,
            _ if data.starts_with(b"FLV") => Self::Flv,
            Some(b"ftyp" | b"styp" | b"moov" | b"moof") => Self::Mp4,
            _ if (0..data.len()).any(has_packets) => Self::TransportStream,
            _ if image.is_some_and(<[u8]>::is_ascii) => Self::Images,
            _ if has_frames(0, 1) || (0..data.len()).any(|at| has_frames(at, 4)) => Self::Audio,
            _ => return None,
        })
    }
}

/// The length of the ADTS or MPEG audio frame at the start of `data`.
fn audio_frame_len(data: &[u8]) -> Option<usize> {
    match *data {
        [0xFF, 0xF0 | 0xF1 | 0xF8 | 0xF9, _, a, b, c, ..] => {
            let len = u32::from_be_bytes([0, a & 3, b, c]) as usize >> 5;
            (len > 7).then_some(len)
        }
        _ => Some(mp3::Header::parse_any_layer(data)?.0.frame_len),
    }
}

/// The timestamp in the ID3 tags of packed audio (RFC 8216, section 3.4), and what follows them.
pub fn split_id3(mut data: &[u8]) -> (Option<MediaTime>, &[u8]) {
    const OWNER: &[u8] = b"com.apple.streaming.transportStreamTimestamp\0";
    let mut time = None;
    while let Some(([b'I', b'D', b'3', _, _, flags, size @ ..], rest)) = data.split_first_chunk::<10>() {
        let len =
            size.iter().fold(0, |len, digit| len << 7 | usize::from(digit & 0x7F)) + 10 * usize::from(flags >> 4 & 1);
        let (tag, rest) = rest.split_at(len.min(rest.len()));
        let ticks = find(tag, OWNER).and_then(|at| tag.get(at + OWNER.len()..)?.first_chunk());
        time = time.or(ticks.map(|ticks| MediaTime::from_ticks(i64::from_be_bytes(*ticks) & ((1 << 33) - 1), 90_000)));
        data = rest;
    }
    (time, data)
}

/// Removes the next whole tag of FLV. The flags in a file header are often wrong, and a header can recur.
pub fn take_tag(input: &mut BytesMut) -> Result<Option<Tag>, Error> {
    const HEADER_LEN_MAX: usize = 1_024;
    loop {
        let skipped = match input.first_chunk::<11>() {
            Some(&[b'F', b'L', b'V', _, _, a, b, c, d, ..]) => {
                (u32::from_be_bytes([a, b, c, d]) as usize).clamp(9, HEADER_LEN_MAX) + 4
            }
            // This is the header of an audio, video or data tag, which ends with its stream ID.
            Some(&[8 | 9 | 15 | 18, a, b, c, .., 0, 0, 0 | 1]) => {
                let fits = u32::from_be_bytes([0, a, b, c]) as usize <= FRAME_LEN_MAX;
                return if fits { Ok(Tag::split_from(input)) } else { Err(Error::LARGE_FRAME) };
            }
            Some(_) => 1,
            None => return Ok(None),
        };
        if skipped > input.len() {
            return Ok(None);
        }
        input.advance(skipped);
    }
}

/// Splits fragmented MP4 after each `moov` and `mdat` box.
#[derive(Debug, Default)]
pub struct Fragments {
    /// Where the next box starts.
    position: usize,
}

impl Fragments {
    /// Removes the next part, and says whether it is an initialization section.
    pub fn take(&mut self, input: &mut BytesMut) -> Result<Option<(Bytes, bool)>, Error> {
        while let Some(&[a, b, c, d, ref kind @ ..]) = input.get(self.position..).and_then(<[u8]>::first_chunk::<8>) {
            let end = self.position + u32::from_be_bytes([a, b, c, d]) as usize;
            let kind = *kind;
            if end < self.position + 8 {
                return Err(Error::Unreadable("fragmented MP4"));
            } else if end > FRAGMENT_LEN_MAX {
                return Err(Error::TooLarge("A fragment of the MP4", FRAGMENT_LEN_MAX));
            } else if end > input.len() {
                break;
            }
            self.position = end;
            if matches!(&kind, b"moov" | b"mdat") {
                return Ok(Some((input.split_to(std::mem::take(&mut self.position)).freeze(), &kind == b"moov")));
            }
        }
        Ok(None)
    }
}
