//! Supplies the beginning of the current GOP to a WebRTC pull that joined in its middle.
//!
//! SRS caches a GOP for RTMP players only, so those frames come from an RTMP pull and are packetized here.

use super::{
    Packets,
    stream::{START_AGE_MAX, START_BYTES_MAX},
};
use crate::{
    Frame, MediaTime, Payload as _, TrackId,
    codec::{
        Codec,
        h264::{DecoderConfig, Nal, is_idr},
    },
};

/// Why WebRTC viewers cannot start with the cached GOP, and wait for the next keyframe.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Unusable {
    NotH264,
    /// The cache is empty, or the stream has open GOPs or intra refresh.
    NoIdrFrame,
    /// The node removes them for WebRTC.
    BFrames,
    TooLong,
}

/// Packetizes the video of an RTMP pull.
#[derive(Debug, Default)]
pub struct CachedGop {
    frames: Vec<Frame<Packets>>,
    size: usize,
}

impl CachedGop {
    /// Returns whether the frame was added.
    pub fn push(&mut self, frame: &Frame) -> Result<bool, Unusable> {
        if frame.track != TrackId::VIDEO {
            return Ok(false);
        }
        let format = frame.format().filter(|format| format.codec == Codec::H264);
        let config = format.and_then(|format| DecoderConfig::parse(&format.config)).ok_or(Unusable::NotH264)?;
        if config.sample_units(frame.data()).any(|unit| Nal::parse(unit) == Some(Nal::BSlice)) {
            return Err(Unusable::BFrames);
        }
        let keyframe = is_idr(config.sample_units(frame.data())) == Some(true);
        if keyframe {
            self.frames = Vec::new();
            self.size = 0;
        }
        let age = match self.frames.first() {
            Some(first) => frame.dts - first.dts,
            None if keyframe => MediaTime::ZERO,
            None => return Err(Unusable::NoIdrFrame),
        };
        let payload = Packets::from_h264(config.units(frame.data(), keyframe), None);
        self.size += payload.size();
        // Allocations are up to twice as large as their content.
        if age > START_AGE_MAX || self.size > 2 * START_BYTES_MAX {
            return Err(Unusable::TooLong);
        }
        // SRS uses the decode timestamp for RTP.
        self.frames.push(Frame { track: frame.track, dts: frame.dts, pts: frame.dts, keyframe, payload });
        Ok(true)
    }

    /// The frames since the newest IDR frame, for [`Stream::offer_cached_gop`](super::Stream::offer_cached_gop).
    pub fn frames(&self) -> &[Frame<Packets>] {
        &self.frames
    }
}
