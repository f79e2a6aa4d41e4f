//! A frame as a transcoder takes it.

use crate::{Frame, MediaTime, TrackKind};
use bytes::Bytes;

/// A frame in any codec.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Encoded {
    pub track: TrackKind,
    /// The codec's display name.
    pub codec: &'static str,
    pub config: Bytes,
    /// The first byte of the tag, if the codec exists only in FLV.
    pub(crate) flv_header: Option<u8>,
    pub dts: MediaTime,
    pub pts: MediaTime,
    pub keyframe: bool,
    pub data: Bytes,
}

impl Encoded {
    /// A frame whose bitstream has its own configuration. The decoder finds the first keyframe.
    pub fn in_band(track: TrackKind, codec: &'static str, (dts, pts): (MediaTime, MediaTime), data: Bytes) -> Self {
        Self { track, codec, config: Bytes::new(), flv_header: None, dts, pts, keyframe: true, data }
    }

    pub fn from_frame(frame: &Frame) -> Option<Self> {
        let (format, Frame { track, dts, pts, payload, .. }) = (frame.format()?, frame);
        Some(Self {
            track: *track,
            codec: format.codec.name(),
            config: format.config.clone(),
            flv_header: payload.body.first().copied().filter(|_| payload.header_len == 1),
            dts: *dts,
            pts: *pts,
            keyframe: frame.is_independent(),
            data: frame.shared_data(),
        })
    }
}
