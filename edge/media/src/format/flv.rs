//! Reads and writes FLV tags, which are also the payloads of RTMP media messages (FLV specification 10.1, annex E; Enhanced RTMP v2).

mod demuxer;
mod enhanced;
mod muxer;
mod tag;

pub use demuxer::{Demuxer, Parser, read_file};
pub use muxer::{Body, Muxer};
pub use tag::{Tag, file_header};

use crate::{
    TrackKind,
    codec::{Codec, mp3},
};
use proto::wire::rtmp::message::kind;

const ENHANCED_VIDEO: u8 = 0x80;
const ENHANCED_AUDIO: u8 = 9;
const KEYFRAME: u8 = 1;
const COMMAND_FRAME: u8 = 5;

/// What an audio or video tag holds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Content {
    SequenceHeader,
    Frame { keyframe: bool },
    EndOfSequence,
}

/// The body of an audio or video tag.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Packet<'a> {
    pub track: TrackKind,
    pub codec: Codec,
    pub content: Content,
    /// The codec's own bytes.
    pub data: &'a [u8],
}

impl<'a> Packet<'a> {
    /// `None` for other tag types, truncated tags, and packets that are not part of the default tracks' bitstreams (commands, additional tracks).
    pub fn parse(tag_type: u8, body: &'a [u8]) -> Option<Self> {
        let (&first, rest) = body.split_first()?;
        let track = track(tag_type)?;
        let frame_type = (first >> 4) & 7;
        let (codec, packet_type, data) = match track {
            TrackKind::Audio if first >> 4 == ENHANCED_AUDIO => enhanced(first & 0x0F, rest)?,
            TrackKind::Audio => legacy_audio(first >> 4, rest)?,
            TrackKind::Video if frame_type == COMMAND_FRAME => return None,
            TrackKind::Video if first & ENHANCED_VIDEO != 0 => enhanced(first & 0x0F, rest)?,
            TrackKind::Video => legacy_video(first & 0x0F, rest)?,
            TrackKind::Data => return None,
        };
        let content = match packet_type {
            0 => Content::SequenceHeader,
            // Type 3 is an enhanced video frame without a composition time.
            1 | 3 => Content::Frame { keyframe: track == TrackKind::Video && frame_type == KEYFRAME },
            2 => Content::EndOfSequence,
            _ => return None,
        };
        Some(Self { track, codec, content, data })
    }
}

/// The track of a tag type; `None` for script data.
pub const fn track(tag_type: u8) -> Option<TrackKind> {
    match tag_type {
        kind::AUDIO => Some(TrackKind::Audio),
        kind::VIDEO => Some(TrackKind::Video),
        _ => None,
    }
}

/// The sum of the bitrates in an `onMetaData` message. Those that are missing or implausible count as zero.
pub(crate) fn announced_kbps(metadata: &[u8]) -> u32 {
    const KBPS_MAX: f64 = 100_000.0;
    // In AMF0, the length of a name precedes it, and the marker of a number follows.
    let rate = |name: &[u8]| {
        let value = metadata.windows(name.len() + 8).find_map(|window| window.strip_prefix(name))?;
        Some(f64::from_be_bytes(value.try_into().ok()?)).filter(|kbps| (0.0..=KBPS_MAX).contains(kbps))
    };
    let sum: f64 = [b"\0\x0dvideodatarate\0", b"\0\x0daudiodatarate\0"].into_iter().filter_map(|name| rate(name)).sum();
    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "the range is checked")]
    let kbps = sum as u32;
    kbps
}

/// A codec, a packet type and the data that follows them.
type Split<'a> = (Codec, u8, &'a [u8]);

fn legacy_audio(format: u8, rest: &[u8]) -> Option<Split<'_>> {
    let name = match format {
        10 => return rest.split_first().map(|(packet_type, data)| (Codec::Aac, *packet_type, data)),
        2 | 14 if mp3::Header::parse_any_layer(rest).is_some_and(|(_, is_layer_3)| !is_layer_3) => {
            return Some((Codec::Mp2, 1, rest));
        }
        2 => return Some((Codec::Mp3, 1, rest)),
        0 | 3 => "PCM",
        1 => "ADPCM",
        4..=6 => "Nellymoser",
        7 => "G.711 A-law",
        8 => "G.711 mu-law",
        11 => "Speex",
        13 => return Some((Codec::Opus, 1, rest)),
        14 => "MP3 at 8 kHz",
        _ => return Some((Codec::UNKNOWN, 1, rest)),
    };
    Some((Codec::Flash(name), 1, rest))
}

fn legacy_video(id: u8, rest: &[u8]) -> Option<Split<'_>> {
    let codec = match id {
        7 => Codec::H264,
        2 => Codec::Flash("Sorenson Spark (FLV1)"),
        3 | 6 => Codec::Flash("Screen Video"),
        4 | 5 => Codec::Flash("VP6"),
        // The remaining IDs are conventions outside the specification.
        8 => Codec::Flash("H.263"),
        9 => Codec::Mpeg4,
        12 => Codec::Hevc,
        13 => Codec::Av1,
        _ => Codec::UNKNOWN,
    };
    if !matches!(id, 7 | 9 | 12 | 13) {
        return Some((codec, 1, rest));
    }
    let ([packet_type, _composition_time @ ..], data) = rest.split_first_chunk::<4>()?;
    Some((codec, *packet_type, data))
}

fn enhanced(packet_type: u8, rest: &[u8]) -> Option<Split<'_>> {
    let (four_cc, data) = rest.split_first_chunk::<4>()?;
    let codec = match four_cc {
        // Packet type 1 starts with a composition time.
        b"hvc1" => return Some((Codec::Hevc, packet_type, if packet_type == 1 { data.get(3..)? } else { data })),
        b"av01" => Codec::Av1,
        b"vp08" => Codec::Vp8,
        b"vp09" => Codec::Vp9,
        b"Opus" => Codec::Opus,
        b"fLaC" => Codec::Flac,
        b"ac-3" => Codec::Ac3,
        b"ec-3" => Codec::Eac3,
        _ => Codec::UNKNOWN,
    };
    Some((codec, packet_type, data))
}

#[cfg(test)]
mod tests;
