//! Passes on a publisher's own Opus, which WebRTC viewers get unchanged.
//!
//! The main audio track has its conversion to AAC, for all other outputs. The original packets travel beside it as [`TrackId::OPUS`]. That track
//! is in no catalog, so only the readers that ask for it see it.

use crate::{Frame, MediaTime, Track, TrackId, codec::Codec};
use bytes::Bytes;

/// A longer packet does not fit a datagram.
const PACKET_LEN_MAX: usize = 1_200;
/// Where `OpusHead` has its channel mapping family (RFC 7845, section 5.1). RTP carries only family 0, which is mono or stereo.
const MAPPING_FAMILY_AT: usize = 18;

/// The duration of a frame with this TOC byte, at 48 kHz (RFC 6716, section 3.1).
pub(crate) const fn frame_ticks(toc: u8) -> u32 {
    match toc >> 3 {
        3 | 7 | 11 => 2_880,
        config @ 0..12 => 480 << (config % 4),
        config @ 12..16 => 480 << (config % 2),
        config => 120 << (config % 4),
    }
}

pub(crate) fn packet_duration(packet: &[u8]) -> Option<MediaTime> {
    let toc = *packet.first()?;
    let frames = match toc & 3 {
        0 => 1,
        1 | 2 => 2,
        _ => packet.get(1)? & 0x3F,
    };
    Some(MediaTime::from_ticks(i64::from(frame_ticks(toc)) * i64::from(frames), 48_000))
}

pub(crate) fn to_frame(time: MediaTime, packet: Bytes) -> Option<Frame> {
    let track = Track::new(TrackId::OPUS, Codec::Opus, Bytes::new());
    (packet.len() <= PACKET_LEN_MAX).then(|| Frame::audio(&track, time, packet))
}

/// Decides for one publisher whether its main audio passes.
#[derive(Debug, Default)]
pub struct OpusPassthrough {
    /// A packet has been too long. Viewers then stay with the conversion, because each change is audible.
    is_too_large: bool,
}

impl OpusPassthrough {
    /// The frame for [`TrackId::OPUS`], if WebRTC can carry this one.
    pub fn original(&mut self, frame: &Frame) -> Option<Frame> {
        let is_surround = frame.config().get(MAPPING_FAMILY_AT).is_some_and(|family| *family != 0);
        if frame.codec() != Codec::Opus || is_surround || self.is_too_large {
            return None;
        }
        let original = to_frame(frame.dts, frame.shared_data());
        self.is_too_large = original.is_none();
        original
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{rtp::Bridge, time::ms};
    use std::time::Duration;

    /// 20 ms of fullband CELT in stereo.
    const TOC: u8 = 0xFC;

    fn published(family: u8, len: usize) -> Frame {
        let head = [&b"OpusHead\x01\x02\x38\x01\x80\xbb\0\0\0\0"[..], &[family]].concat();
        Frame::new(&Track::new(TrackId::AUDIO, Codec::Opus, head), (ms(40), ms(40)), false, vec![TOC; len])
    }

    #[test]
    fn only_what_rtp_can_carry_passes() {
        let mut passthrough = OpusPassthrough::default();
        assert_eq!(passthrough.original(&published(1, 100)), None);
        assert_eq!(passthrough.original(&published(0, 100)).unwrap().data(), [TOC; 100]);
        assert_eq!(passthrough.original(&published(0, 1_275)), None);
        assert_eq!(passthrough.original(&published(0, 100)), None);
    }

    #[test]
    fn jitter_in_timestamps_costs_no_packet_and_a_gap_stays() {
        let mut bridge = Bridge::default();
        let times = [0_u64, 21, 39, 60, 300].map(|at| {
            let frame = to_frame(ms(at.cast_signed()), vec![TOC].into()).unwrap();
            bridge.original_audio(Duration::from_millis(at), &frame).unwrap().dts.millis()
        });
        assert_eq!(times, [0, 20, 40, 60, 300]);
        assert!(bridge.has_original_at(ms(200)) && !bridge.has_original_at(ms(400)));
    }
}
