//! After a failover, the new node receives the stream from its last keyframe on. This cuts those frames off the old node's last segment. No I/O.

use bytes::Bytes;
use media::format::mpegts::{self, Codec, PACKET_LEN};

/// A frame's track and DTS, which are the same on both nodes.
pub(super) type FrameId = (Codec, i64);

/// The first video frame of a segment, or its first frame if it has no video.
pub(super) fn first_frame(frames: &[mpegts::Pes]) -> Option<FrameId> {
    frames.iter().find(|frame| frame.codec.is_video()).or(frames.first()).map(|frame| (frame.codec, frame.dts))
}

/// The part of a segment before `repeated`, which is empty if that is its [`first_frame`]. `None` if the segment does not contain it.
pub(super) fn cut_before(segment: &Bytes, repeated: FrameId) -> Option<Bytes> {
    if first_frame(&mpegts::frames(segment)) == Some(repeated) {
        return Some(Bytes::new());
    }
    let is_before =
        |end: &usize| mpegts::frames(&segment.slice(..*end)).iter().all(|frame| (frame.codec, frame.dts) != repeated);
    let packet_ends: Vec<usize> = (PACKET_LEN..=segment.len()).step_by(PACKET_LEN).collect();
    let packets = packet_ends.partition_point(is_before);
    (packets < packet_ends.len()).then(|| segment.slice(..packets * PACKET_LEN))
}
