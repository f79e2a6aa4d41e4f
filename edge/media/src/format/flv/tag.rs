//! Reads and writes FLV tags, and writes the file header (FLV specification 10.1, E.2 to E.4).

use super::Packet;
use crate::{MediaTime, PerTrack, TrackKind};
use bytes::{Buf, BufMut as _, Bytes, BytesMut};
use proto::wire::rtmp::{media::Frame as FrameType, message::kind};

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
        Self::from_parts(kind::VIDEO, dts, &[0x17, 0, 0, 0, 0], record)
    }

    /// An H.264 frame of length-prefixed NAL units.
    pub fn avc_frame(dts: MediaTime, pts: MediaTime, keyframe: bool, sample: &[u8]) -> Self {
        let [.., high, middle, low] = (pts.millis() - dts.millis()).to_be_bytes();
        Self::from_parts(kind::VIDEO, dts, &[if keyframe { 0x17 } else { 0x27 }, 1, high, middle, low], sample)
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
        let packet =
            self.packet().filter(|packet| packet.codec.video().is_some_and(|video| video.flv.has_composition_time));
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
}

impl<B: Buf + Clone> Tag<B> {
    /// Appends the tag and its trailing size field. The body must be shorter than 16 MiB, as every RTMP message is.
    pub fn write(&self, out: &mut Vec<u8>) {
        let len = u32::try_from(self.body.remaining()).unwrap_or(u32::MAX);
        let [_, s2, s1, s0] = len.to_be_bytes();
        let [t3, t2, t1, t0] = self.timestamp.to_be_bytes();
        out.extend_from_slice(&[self.tag_type, s2, s1, s0, t2, t1, t0, t3, 0, 0, 0]);
        out.put(self.body.clone());
        out.extend_from_slice(&len.saturating_add(HEADER_LEN).to_be_bytes());
    }
}

/// What precedes the first tag of a file.
pub fn file_header(present: PerTrack<bool>) -> [u8; 13] {
    [b'F', b'L', b'V', 1, u8::from(present.audio) << 2 | u8::from(present.video), 0, 0, 0, 9, 0, 0, 0, 0]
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
        assert_eq!(file_header(PerTrack { audio: true, video: false }), *b"FLV\x01\x04\0\0\0\x09\0\0\0\0");
    }
}
