//! The messages by which the edge that makes a stream's renditions passes them to edges with WebRTC viewers.
//!
//! They are framed like FLV tags. The tag type says what the body is, and readers skip types that they do not know.

use crate::{
    Frame,
    codec::h264::{DecoderConfig, length_prefixed, write_length_prefixed},
    format::flv::Tag,
};
use bytes::Bytes;
use proto::api::Rendition;
use std::time::Duration;

const STATUS: u8 = 1;
const FRAME: u8 = 2;
const FRAME_HEADER_LEN: usize = 5;

/// H.264 that is ready to be packetized.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VideoFrame {
    /// Milliseconds modulo 2^32, on a clock of this rendition.
    pub timestamp: u32,
    pub keyframe: bool,
    /// NAL units with four-byte lengths. A keyframe has its parameter sets.
    pub data: Bytes,
}

impl VideoFrame {
    pub fn from_frame(frame: &Frame) -> Option<Self> {
        let config = DecoderConfig::parse(&frame.format()?.config)?;
        Some(Self::new(frame.pts.wrapping_ticks(1_000), frame.keyframe, config.units(frame.data(), frame.keyframe)))
    }

    pub(crate) fn new<'a>(timestamp: u32, keyframe: bool, units: impl Iterator<Item = &'a [u8]>) -> Self {
        let mut data = Vec::new();
        write_length_prefixed(&mut data, units);
        Self { timestamp, keyframe, data: data.into() }
    }

    pub(crate) fn units(&self) -> impl Iterator<Item = &[u8]> {
        length_prefixed(&self.data, 4)
    }

    /// The width and height of a keyframe.
    pub fn dimensions(&self) -> Option<(u32, u32)> {
        DecoderConfig::from_sets(&self.units().collect::<Vec<_>>()).dimensions()
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Message {
    /// Sent periodically. `converting`: viewers are to wait for a converted source instead of starting with the original.
    Status { converting: bool },
    /// `delay` is how much later than the original the frame is.
    Frame { rendition: Rendition, delay: Duration, frame: VideoFrame },
}

impl Message {
    pub fn encode(&self) -> Bytes {
        let tag = match self {
            Self::Status { converting } => Tag::new(STATUS, 0, vec![u8::from(*converting)]),
            Self::Frame { rendition, delay, frame } => {
                let [side, delay] = [rendition.short_side().unwrap_or(0).into(), delay.as_millis()]
                    .map(|number| u16::try_from(number).unwrap_or(u16::MAX).to_be_bytes());
                Tag::new(FRAME, frame.timestamp, [&side[..], &delay, &[frame.keyframe.into()], &frame.data].concat())
            }
        };
        let mut out = Vec::new();
        tag.write(&mut out);
        out.into()
    }

    pub fn decode(tag: &Tag) -> Option<Self> {
        match (tag.tag_type, &*tag.body) {
            (STATUS, [flags, ..]) => Some(Self::Status { converting: flags & 1 != 0 }),
            (FRAME, &[s1, s0, d1, d0, flags, ..]) => {
                let side = u32::from(u16::from_be_bytes([s1, s0]));
                let data = tag.body.slice(FRAME_HEADER_LEN..);
                Some(Self::Frame {
                    rendition: Rendition::ALL.into_iter().find(|name| name.short_side().unwrap_or(0) == side)?,
                    delay: Duration::from_millis(u16::from_be_bytes([d1, d0]).into()),
                    frame: VideoFrame { timestamp: tag.timestamp, keyframe: flags & 1 != 0, data },
                })
            }
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use bytes::BytesMut;

    #[test]
    fn messages_round_trip_in_any_pieces() {
        let frame = VideoFrame::new(u32::MAX, true, [&[0x65, 1][..], &[0x65, 2]].into_iter());
        let mut messages = vec![Message::Status { converting: true }];
        let delay = Duration::from_millis(70);
        messages.extend(Rendition::ALL.map(|rendition| Message::Frame { rendition, delay, frame: frame.clone() }));
        let (mut input, mut decoded) = (BytesMut::new(), Vec::new());
        for byte in messages.iter().flat_map(Message::encode) {
            input.extend([byte]);
            decoded.extend(Tag::split_from(&mut input).as_ref().and_then(Message::decode));
        }
        assert_eq!(decoded, messages);
    }
}
