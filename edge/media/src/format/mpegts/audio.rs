//! Splits ADTS and MPEG audio into FLV tags. A PES packet may hold many frames, and a frame may continue in the next packet.

use super::{Codec, demuxer::Demuxed};
use crate::{
    MediaTime, TrackKind,
    codec::{aac::AdtsHeader, mp3},
    encoded::Encoded,
    format::flv::Tag,
};

/// The longest frame header.
const HEADER_LEN: usize = 7;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Format {
    Aac { config: [u8; 2] },
    Mp3,
    Unsupported(&'static str),
}

#[derive(Debug, Clone, Copy)]
struct Header {
    format: Format,
    /// The bytes that FLV leaves out.
    skipped: usize,
    frame_len: usize,
    duration: MediaTime,
}

#[derive(Debug)]
pub(super) struct AudioFramer {
    codec: Codec,
    /// The start of an incomplete frame.
    rest: Vec<u8>,
    /// The timestamp of the next frame.
    next: Option<MediaTime>,
    format: Option<Format>,
    in_sync: bool,
}

impl AudioFramer {
    pub(super) const fn new(codec: Codec) -> Self {
        Self { codec, rest: Vec::new(), next: None, format: None, in_sync: false }
    }

    /// The following data does not continue the previous.
    pub(super) fn reset(&mut self) {
        (self.rest, self.next, self.in_sync) = (Vec::new(), None, false);
    }

    /// `pts` belongs to the first frame that starts in `data`.
    pub(super) fn push(&mut self, mut pts: Option<MediaTime>, data: &[u8], out: &mut Vec<Demuxed>) {
        let buffer = [self.rest.as_slice(), data].concat();
        let mut input = buffer.as_slice();
        while input.len() >= HEADER_LEN {
            let Some(header) = self.header(input).filter(|header| self.is_plausible(header, input)) else {
                (input, self.in_sync) = (input.get(1..).unwrap_or_default(), false);
                continue;
            };
            if input.len() <= data.len() {
                self.next = pts.take().or(self.next);
            }
            let Some((frame, rest)) = input.split_at_checked(header.frame_len) else { break };
            if let Some(dts) = self.next {
                self.emit(&header, dts, frame, out);
                self.next = Some(dts + header.duration);
            }
            (input, self.in_sync) = (rest, true);
        }
        self.rest = input.to_vec();
    }

    /// Sync words also occur inside frames. Unless it continues the stream, a header needs a matching one after its frame.
    fn is_plausible(&self, header: &Header, input: &[u8]) -> bool {
        let following = input.get(header.frame_len..).filter(|rest| rest.len() >= HEADER_LEN);
        (self.in_sync && self.format == Some(header.format))
            || following.is_none_or(|rest| self.header(rest).is_some_and(|next| next.format == header.format))
    }

    fn header(&self, input: &[u8]) -> Option<Header> {
        if self.codec == Codec::Aac {
            let AdtsHeader { config, len, frame_len, duration } = AdtsHeader::parse(input)?;
            let format =
                config.map_or(Format::Unsupported("AAC in an unusual layout"), |config| Format::Aac { config });
            return Some(Header { format, skipped: len, frame_len, duration });
        }
        let (header, is_layer_3) = mp3::Header::parse_any_layer(input)?;
        let format = if is_layer_3 { Format::Mp3 } else { Format::Unsupported("MP2") };
        Some(Header { format, skipped: 0, frame_len: header.frame_len, duration: header.frame_duration })
    }

    fn emit(&mut self, header: &Header, dts: MediaTime, frame: &[u8], out: &mut Vec<Demuxed>) {
        let (is_new, data) = (self.format.replace(header.format) != Some(header.format), frame.get(header.skipped..));
        let data = data.unwrap_or_default();
        match header.format {
            Format::Aac { config } => {
                out.extend(is_new.then(|| Demuxed::Tag(Tag::aac_config(dts, &config))));
                out.push(Demuxed::Tag(Tag::aac_frame(dts, data)));
            }
            Format::Mp3 => out.push(Demuxed::Tag(Tag::mp3_frame(dts, data))),
            Format::Unsupported(codec) => {
                out.push(unsupported(codec, dts, data));
            }
        }
    }
}

fn unsupported(codec: &'static str, dts: MediaTime, data: &[u8]) -> Demuxed {
    Demuxed::Unsupported(Encoded::in_band(TrackKind::Audio, codec, (dts, dts), data.to_vec().into()))
}

/// Splits a PES packet into Opus packets.
pub(super) fn split_opus(mut pts: MediaTime, mut data: &[u8], out: &mut Vec<Demuxed>) {
    while let Some((packet, duration)) = take_opus(&mut data) {
        out.push(unsupported("Opus", pts, packet));
        pts = pts + duration;
    }
}

/// Removes a control header and its packet. The duration follows from the packet's first bytes (RFC 6716, section 3.1).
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
    let toc = packet.first()?;
    let samples = match toc >> 3 {
        config @ 0..12 => 480 * i64::from(config % 4 * 2).max(1),
        config @ 12..16 => 480 << (config % 2),
        config => 120 << (config % 4),
    };
    let frames = match toc & 3 {
        0 => 1,
        1 | 2 => 2,
        _ => packet.get(1)? & 0x3F,
    };
    Some((packet, MediaTime::from_ticks(samples * i64::from(frames), 48_000)))
}
