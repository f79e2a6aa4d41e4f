//! Splits ADTS and MPEG audio into frames. A PES packet may hold many frames, and a frame may continue in the next packet.
//! The frames decide which of the two a track has, because multiplexers confuse their stream types.

use crate::{
    Demuxed, Frame, MediaTime, Track,
    codec::{Codec, aac::AdtsHeader, mp3},
};

/// The longest frame header.
const HEADER_LEN: usize = 7;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Format {
    codec: Codec,
    aac_config: Option<[u8; 2]>,
}

impl Format {
    const fn without_config(codec: Codec) -> Self {
        Self { codec, aac_config: None }
    }
}

#[derive(Debug, Clone, Copy)]
struct Header {
    format: Format,
    /// The bytes that precede the raw frame.
    skipped: usize,
    frame_len: usize,
    duration: MediaTime,
}

#[derive(Debug, Default)]
pub struct AudioFramer {
    /// The start of an incomplete frame.
    rest: Vec<u8>,
    /// The timestamp of the next frame.
    next: Option<MediaTime>,
    format: Option<Format>,
    in_sync: bool,
}

impl AudioFramer {
    /// The following data does not continue the previous.
    pub(super) fn reset(&mut self) {
        self.rest = Vec::new();
        self.next = None;
        self.in_sync = false;
    }

    /// `pts` belongs to the first frame that starts in `data`. `track` gives the frames their ID and language.
    pub fn push(&mut self, track: &Track, mut pts: Option<MediaTime>, data: &[u8], out: &mut Vec<Demuxed>) {
        let has_latm_sync_word = matches!(data, [0x56, 0xE0..=0xFF, ..]);
        if self.format.is_none()
            && has_latm_sync_word
            && let Some(pts) = pts
        {
            return out.push(frame(track, Format::without_config(Codec::AacLatm), pts, data));
        }
        let buffer = [self.rest.as_slice(), data].concat();
        let mut input = buffer.as_slice();
        while input.len() >= HEADER_LEN {
            let Some(header) = Self::header(input).filter(|header| self.is_plausible(header, input)) else {
                input = input.get(1..).unwrap_or_default();
                self.in_sync = false;
                continue;
            };
            if input.len() <= data.len() {
                self.next = pts.take().or(self.next);
            }
            let Some((whole, rest)) = input.split_at_checked(header.frame_len) else { break };
            if let Some(dts) = self.next {
                self.format = Some(header.format);
                out.push(frame(track, header.format, dts, whole.get(header.skipped..).unwrap_or_default()));
                self.next = Some(dts + header.duration);
            }
            input = rest;
            self.in_sync = true;
        }
        self.rest = input.to_vec();
    }

    /// Sync words also occur inside frames. Unless it continues the stream, a header needs a matching one after its frame.
    fn is_plausible(&self, header: &Header, input: &[u8]) -> bool {
        if self.in_sync && self.format == Some(header.format) {
            return true;
        }
        if let Some(following) = input.get(header.frame_len..)
            && following.len() >= HEADER_LEN
        {
            return Self::header(following).is_some_and(|next| next.format == header.format);
        }
        let is_adts = |format: Format| matches!(format.codec, Codec::Aac | Codec::AacAdts);
        self.format.is_none_or(|format| is_adts(format) == is_adts(header.format))
    }

    fn header(input: &[u8]) -> Option<Header> {
        if let Some(AdtsHeader { config, len, frame_len, duration }) = AdtsHeader::parse(input) {
            let codec = if config.is_some() { Codec::Aac } else { Codec::AacAdts };
            // A converter needs the ADTS header.
            let skipped = if config.is_some() { len } else { 0 };
            return Some(Header { format: Format { codec, aac_config: config }, skipped, frame_len, duration });
        }
        let (header, is_layer_3) = mp3::Header::parse_any_layer(input)?;
        let format = Format::without_config(if is_layer_3 { Codec::Mp3 } else { Codec::Mp2 });
        Some(Header { format, skipped: 0, frame_len: header.frame_len, duration: header.frame_duration })
    }
}

fn frame(track: &Track, format: Format, dts: MediaTime, data: &[u8]) -> Demuxed {
    let config = format.aac_config.map(Vec::from).unwrap_or_default();
    let track = Track { codec: format.codec, ..track.with_config(config) };
    Demuxed::Frame(Frame::audio(&track, dts, data.to_vec()))
}

/// The first two channels of SMPTE 302M as 16-bit little-endian samples. Its words have their lowest bit first, and four flags after them.
pub(super) fn unpack_302m(track: &Track, pts: MediaTime, data: &[u8]) -> Option<Demuxed> {
    let ([_, _, channels, depth], words) = data.split_first_chunk()?;
    let pairs = usize::from(channels >> 6) + 1;
    let bits = 16 + 4 * usize::from(depth >> 4 & 3);
    let pair_len = bits / 4 + 1;
    let samples = words.chunks_exact(pairs * pair_len).flat_map(|channels| {
        let pair = channels.iter().take(pair_len).rfold(0, |word, byte| word << 8 | u64::from(byte.reverse_bits()));
        let [[a, b, ..], [c, d, ..]] = [bits - 16, 2 * bits - 12].map(|shift| (pair >> shift).to_le_bytes());
        [a, b, c, d]
    });
    Some(frame(track, Format::without_config(Codec::S302m), pts, &samples.collect::<Vec<_>>()))
}

/// Splits a PES packet into Opus packets.
pub(super) fn split_opus(track: &Track, mut pts: MediaTime, mut data: &[u8], out: &mut Vec<Demuxed>) {
    while let Some((packet, duration)) = take_opus(&mut data) {
        out.push(frame(track, Format::without_config(Codec::Opus), pts, packet));
        pts = pts + duration;
    }
}

/// Removes a control header and its packet.
fn take_opus<'a>(data: &mut &'a [u8]) -> Option<(&'a [u8], MediaTime)> {
    let &[0x7F, flags @ 0xE0..=0xFF] = data.split_off(..2)? else { return None };
    let size = data.split_off(..=data.iter().position(|byte| *byte < 0xFF)?)?;
    // The start and end trim, and an extension.
    data.split_off(..2 * (flags & 0x18).count_ones() as usize)?;
    if flags & 0x04 != 0 {
        let len = *data.split_off_first()?;
        data.split_off(..usize::from(len))?;
    }
    let packet = data.split_off(..size.iter().copied().map(usize::from).sum::<usize>())?;
    Some((packet, crate::opus::packet_duration(packet)?))
}
