//! The FLV tag and file header (FLV specification 10.1, E.2 to E.4).

use super::Packet;
use crate::{
    MediaTime, Timeline, TrackKind,
    codec::{Codec, nal::Syntax},
};
use bytes::{Buf as _, Bytes, BytesMut};
use proto::wire::rtmp::{media::Frame as FrameType, message::kind};
use std::time::Duration;

const HEADER_LEN: u32 = 11;

/// An FLV tag, or an RTMP audio, video or data message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Tag<B = Bytes> {
    pub tag_type: u8,
    /// Milliseconds, modulo 2^32.
    pub timestamp: u32,
    pub body: B,
}

impl<'a> Tag<&'a [u8]> {
    /// Takes one tag and its trailing size field from the front of `data`. `None` if it is truncated.
    pub fn take(data: &mut &'a [u8]) -> Option<Self> {
        let (&[tag_type, s2, s1, s0, t2, t1, t0, t3, ..], rest) = data.split_first_chunk::<11>()?;
        let (body, rest) = rest.split_at_checked(u32::from_be_bytes([0, s2, s1, s0]) as usize)?;
        *data = rest.get(4..)?;
        Some(Self { tag_type, timestamp: u32::from_be_bytes([t3, t2, t1, t0]), body })
    }
}

impl Tag {
    pub fn new(tag_type: u8, timestamp: u32, body: impl Into<Bytes>) -> Self {
        Self { tag_type, timestamp, body: body.into() }
    }

    /// Removes the first tag from a stream's input. `None` until it is complete.
    pub fn split_from(input: &mut BytesMut) -> Option<Self> {
        let mut rest = &input[..];
        let Tag { tag_type, timestamp, body } = Tag::take(&mut rest)?;
        let tag = Self::new(tag_type, timestamp, body.to_vec());
        input.advance(input.len() - rest.len());
        Some(tag)
    }

    /// The sequence header with an `AVCDecoderConfigurationRecord`.
    pub fn avc_config(dts: MediaTime, record: &[u8]) -> Self {
        Self::video_config(Syntax::H264, dts, record)
    }

    /// An H.264 frame of length-prefixed NAL units.
    pub fn avc_frame(dts: MediaTime, pts: MediaTime, keyframe: bool, sample: &[u8]) -> Self {
        Self::video_frame(Syntax::H264, dts, pts, keyframe, sample)
    }

    /// The sequence header of H.264, HEVC or AAC.
    pub fn config(codec: Codec, dts: MediaTime, config: &[u8]) -> Option<Self> {
        match codec {
            Codec::Aac => Some(Self::aac_config(dts, config)),
            Codec::H264 | Codec::Mp3 | Codec::Opus | Codec::Unsupported(_) => {
                syntax(codec).map(|syntax| Self::video_config(syntax, dts, config))
            }
        }
    }

    /// A frame of one of those or of MP3, in the form that MP4 stores.
    pub fn frame(codec: Codec, (dts, pts): (MediaTime, MediaTime), keyframe: bool, data: &[u8]) -> Option<Self> {
        match codec {
            Codec::Aac => Some(Self::aac_frame(dts, data)),
            Codec::Mp3 => Some(Self::mp3_frame(dts, data)),
            Codec::H264 | Codec::Opus | Codec::Unsupported(_) => {
                syntax(codec).map(|syntax| Self::video_frame(syntax, dts, pts, keyframe, data))
            }
        }
    }

    /// G.711 at 8 kHz in mono.
    pub fn g711(is_a_law: bool, dts: MediaTime, samples: &[u8]) -> Self {
        Self::from_parts(kind::AUDIO, dts, &[if is_a_law { 0x72 } else { 0x82 }], samples)
    }

    pub(crate) fn video_config(syntax: Syntax, dts: MediaTime, record: &[u8]) -> Self {
        Self::from_parts(kind::VIDEO, dts, &[0x10 | codec_id(syntax), 0, 0, 0, 0], record)
    }

    pub(crate) fn video_frame(syntax: Syntax, dts: MediaTime, pts: MediaTime, keyframe: bool, sample: &[u8]) -> Self {
        let [.., high, middle, low] = (pts.millis() - dts.millis()).to_be_bytes();
        let first = if keyframe { 0x10 } else { 0x20 } | codec_id(syntax);
        Self::from_parts(kind::VIDEO, dts, &[first, 1, high, middle, low], sample)
    }

    /// Decoders take the format from the frame, not from the tag.
    pub(crate) fn mp3_frame(dts: MediaTime, frame: &[u8]) -> Self {
        Self::from_parts(kind::AUDIO, dts, &[0x2F], frame)
    }

    /// The sequence header with an `AudioSpecificConfig`.
    pub fn aac_config(dts: MediaTime, config: &[u8]) -> Self {
        Self::from_parts(kind::AUDIO, dts, &[0xAF, 0], config)
    }

    /// A raw AAC frame.
    pub fn aac_frame(dts: MediaTime, frame: &[u8]) -> Self {
        Self::from_parts(kind::AUDIO, dts, &[0xAF, 1], frame)
    }

    fn from_parts(tag_type: u8, dts: MediaTime, header: &[u8], data: &[u8]) -> Self {
        Self::new(tag_type, dts.wrapping_ticks(1_000), [header, data].concat())
    }

    /// `None` for script data.
    pub const fn track(&self) -> Option<TrackKind> {
        super::track(self.tag_type)
    }

    pub fn packet(&self) -> Option<Packet<'_>> {
        Packet::parse(self.tag_type, &self.body)
    }

    /// The presentation timestamp minus the decode timestamp.
    pub(crate) fn composition_time(&self) -> MediaTime {
        let packet = self.packet().filter(|packet| matches!(packet.codec, Codec::H264 | Codec::HEVC));
        match packet.and_then(|packet| self.body.get(..self.body.len() - packet.data.len())) {
            // A legacy header, or an enhanced one that continues after its FourCC.
            Some(&[0..0x80, _, high, middle, low] | &[_, _, _, _, _, high, middle, low]) => {
                MediaTime::from_millis((i32::from_be_bytes([high, middle, low, 0]) >> 8).into())
            }
            _ => MediaTime::ZERO,
        }
    }

    /// Whether it is metadata or a sequence header.
    pub fn is_header(&self) -> bool {
        self.track().is_none() || FrameType::of(self.tag_type, &self.body) == FrameType::SequenceHeader
    }

    pub fn is_keyframe(&self) -> bool {
        FrameType::of(self.tag_type, &self.body) == FrameType::Keyframe
    }

    /// Maps the timestamp of a tag that arrived at `now`. Headers, which encoders often leave at zero, get the current position.
    pub fn rebase(self, now: Duration, timeline: &mut Timeline) -> Self {
        let time = match self.track() {
            Some(track) if !self.is_header() => timeline.map(now, track, MediaTime::from_millis(self.timestamp.into())),
            track => track.and_then(|track| timeline.position(track)).or(timeline.newest()).unwrap_or_default(),
        };
        Self { timestamp: time.wrapping_ticks(1_000), ..self }
    }

    /// Appends the tag and its trailing size field. The body must be shorter than 16 MiB, as every RTMP message is.
    pub fn write(&self, out: &mut Vec<u8>) {
        let len = u32::try_from(self.body.len()).unwrap_or(u32::MAX);
        let ([_, s2, s1, s0], [t3, t2, t1, t0]) = (len.to_be_bytes(), self.timestamp.to_be_bytes());
        out.extend_from_slice(&[self.tag_type, s2, s1, s0, t2, t1, t0, t3, 0, 0, 0]);
        out.extend_from_slice(&self.body);
        out.extend_from_slice(&len.saturating_add(HEADER_LEN).to_be_bytes());
    }
}

/// HEVC gets the ID that SRS uses for it.
fn syntax(codec: Codec) -> Option<Syntax> {
    [(Codec::H264, Syntax::H264), (Codec::HEVC, Syntax::H265)]
        .into_iter()
        .find(|(known, _)| known.name() == codec.name() || (*known == Codec::HEVC && codec == Codec::HEVC))
        .map(|(_, syntax)| syntax)
}

const fn codec_id(syntax: Syntax) -> u8 {
    match syntax {
        Syntax::H264 => 7,
        Syntax::H265 => 12,
    }
}

/// What precedes the first tag of a file.
pub fn file_header(audio: bool, video: bool) -> [u8; 13] {
    [b'F', b'L', b'V', 1, u8::from(audio) << 2 | u8::from(video), 0, 0, 0, 9, 0, 0, 0, 0]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tag_with_extended_timestamp_round_trips() {
        let mut file = Vec::new();
        Tag::new(kind::VIDEO, 0x0102_0304, vec![0x17, 1, 9]).write(&mut file);
        assert_eq!(file, [9, 0, 0, 3, 2, 3, 4, 1, 0, 0, 0, 0x17, 1, 9, 0, 0, 0, 14]);
        assert_eq!(Tag::take(&mut &*file), Some(Tag { tag_type: 9, timestamp: 0x0102_0304, body: &file[11..14] }));
        assert_eq!(file_header(true, false), *b"FLV\x01\x04\0\0\0\x09\0\0\0\0");
    }
}
