//! Frames in the form that str0m reads and writes.

use media::{Budget, Buffer, MediaTime, Payload, TrackId, TrackKind};
use std::sync::Arc;

/// Per stream and protocol.
const BUFFER_BYTES_MAX: usize = 8 * 1024 * 1024;

pub(crate) type Frame = media::Frame<Bitstream>;

/// An H.264 access unit in Annex B form, or an Opus packet.
#[derive(Debug, Clone)]
pub(crate) struct Bitstream(pub(crate) Arc<[u8]>);

impl Payload for Bitstream {
    fn size(&self) -> usize {
        self.0.len()
    }

    /// The node does not splice sources.
    fn fingerprint(&self) -> Option<u64> {
        None
    }
}

/// `timestamp` is in ticks of the track's RTP clock.
pub(crate) fn from_rtp(track: TrackKind, timestamp: u64, keyframe: bool, data: Arc<[u8]>) -> Frame {
    let pts = MediaTime::from_ticks(timestamp.cast_signed(), track.clock_rate());
    Frame { track: TrackId::main(track), dts: pts, pts, keyframe, payload: Bitstream(data) }
}

pub(crate) fn buffer<P: Payload>() -> Buffer<P> {
    Buffer::new(Budget::new(BUFFER_BYTES_MAX).share(BUFFER_BYTES_MAX))
}

/// The frames since the newest keyframe, with which a viewer starts.
pub(crate) fn newest_gop<P: Payload>(buffer: &Buffer<P>) -> impl Iterator<Item = &media::Frame<P>> {
    let keyframe = buffer.entry_points().next_back().filter(|(_, frame)| frame.keyframe);
    keyframe.into_iter().flat_map(|(position, _)| buffer.frames_from(position))
}
