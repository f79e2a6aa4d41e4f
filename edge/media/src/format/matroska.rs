//! Writes one track as live Matroska (RFC 9559), for the transcoder. FFmpeg reads more codecs from it than from FLV or MPEG-TS.
//!
//! The Flash codecs have no Matroska ID, and reach the transcoder as FLV.

use crate::TrackKind;

const EBML: &[u8] = &[0x1A, 0x45, 0xDF, 0xA3];
const DOC_TYPE: &[u8] = &[0x42, 0x82];
const SEGMENT_OF_UNKNOWN_SIZE: &[u8] = &[0x18, 0x53, 0x80, 0x67, 0xFF];
const INFO: &[u8] = &[0x15, 0x49, 0xA9, 0x66];
const TIMESTAMP_SCALE: &[u8] = &[0x2A, 0xD7, 0xB1];
const TRACKS: &[u8] = &[0x16, 0x54, 0xAE, 0x6B];
const TRACK_ENTRY: &[u8] = &[0xAE];
const TRACK_NUMBER: &[u8] = &[0xD7];
const TRACK_TYPE: &[u8] = &[0x83];
const CODEC_ID: &[u8] = &[0x86];
const CODEC_PRIVATE: &[u8] = &[0x63, 0xA2];
const DEFAULT_DURATION: &[u8] = &[0x23, 0xE3, 0x83];
const AUDIO: &[u8] = &[0xE1];
const SAMPLING_FREQUENCY: &[u8] = &[0xB5];
const CHANNELS: &[u8] = &[0x9F];
const BIT_DEPTH: &[u8] = &[0x62, 0x64];
const CLUSTER: &[u8] = &[0x1F, 0x43, 0xB6, 0x75];
const TIMESTAMP: &[u8] = &[0xE7];
const SIMPLE_BLOCK: &[u8] = &[0xA3];
const NANOS_PER_MILLI: u64 = 1_000_000;

/// Everything before the first frame. Decoders take the size and audio layout from the bitstream, or from a `WAVEFORMATEX` in `private`. Other PCM
/// is 16-bit stereo at 48 kHz.
pub(crate) fn header(track: TrackKind, codec_id: &str, private: &[u8], frame_rate: u32) -> Vec<u8> {
    let mut entry = [number(TRACK_NUMBER, 1), element(CODEC_ID, &[codec_id.as_bytes()])].concat();
    if !private.is_empty() {
        entry.extend(element(CODEC_PRIVATE, &[private]));
    }
    entry.extend(match track {
        TrackKind::Video | TrackKind::Data => {
            [number(TRACK_TYPE, 1), number(DEFAULT_DURATION, 1_000_000_000 / u64::from(frame_rate.max(1)))].concat()
        }
        TrackKind::Audio => {
            // FFmpeg prefers these elements to the `WAVEFORMATEX`.
            let (channels, rate) = match (codec_id, private) {
                ("A_MS/ACM", &[_, _, channels, _, a, b, c, d, ..]) => (channels, u32::from_le_bytes([a, b, c, d])),
                _ => (2, 48_000),
            };
            let rate = element(SAMPLING_FREQUENCY, &[&f64::from(rate).to_be_bytes()]);
            [
                number(TRACK_TYPE, 2),
                element(AUDIO, &[&rate, &number(CHANNELS, channels.into()), &number(BIT_DEPTH, 16)]),
            ]
            .concat()
        }
    });
    [
        &element(EBML, &[&element(DOC_TYPE, &[b"matroska"])]),
        SEGMENT_OF_UNKNOWN_SIZE,
        &element(INFO, &[&number(TIMESTAMP_SCALE, NANOS_PER_MILLI)]),
        &element(TRACKS, &[&element(TRACK_ENTRY, &[&entry])]),
    ]
    .concat()
}

/// A cluster with one block. Several `frames`, at most 256, are laced, and only the first has a timestamp.
pub(crate) fn cluster(pts_ms: u64, keyframe: bool, frames: &[&[u8]]) -> Vec<u8> {
    let laced = frames.split_last().map_or(&[][..], |(_, others)| others);
    // The block starts with its track number, its offset from the cluster's timestamp, and its flags.
    let mut head = vec![0x81, 0, 0, u8::from(keyframe) << 7 | u8::from(!laced.is_empty()) << 1];
    if let Ok(count @ 1..) = u8::try_from(laced.len()) {
        head.push(count);
    }
    for frame in laced {
        head.extend(std::iter::repeat_n(0xFF, frame.len() / 255).chain(u8::try_from(frame.len() % 255)));
    }
    element(CLUSTER, &[&number(TIMESTAMP, pts_ms), &element(SIMPLE_BLOCK, &[&[&*head], frames].concat())])
}

fn element(id: &[u8], parts: &[&[u8]]) -> Vec<u8> {
    let size = size(parts.iter().map(|part| part.len()).sum());
    [&[id, &size], parts].concat().concat()
}

fn number(id: &[u8], value: u64) -> Vec<u8> {
    element(id, &[&value.to_be_bytes()])
}

/// An eight-byte variable-size integer.
const fn size(len: usize) -> [u8; 8] {
    (len as u64 | 1 << 56).to_be_bytes()
}
