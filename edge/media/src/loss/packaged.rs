//! Lists the samples of a segment with what the loss detector needs to trace each back to a frame that was sent.

use super::TOLERANCE;
use crate::{
    MediaTime, TrackKind,
    codec::{Codec, h264},
    format::cmaf,
    hls,
    time::ms,
};
use std::sync::Arc;

/// The frames of a GOP that is replayed for a still screen are shorter than this.
const REPLAYED_DURATION_MAX: MediaTime = ms(2);

/// A sample of a segment.
#[derive(Debug, Clone, Copy)]
pub struct Packaged {
    pub(super) track: TrackKind,
    pub(super) time: MediaTime,
    pub(super) duration: MediaTime,
    pub(super) fingerprint: u64,
    /// Silence or video as the edge inserts it.
    pub(super) is_filler: bool,
}

impl Packaged {
    /// The samples of a segment in decoding order. A damaged segment has none.
    pub fn list(segment: &hls::Segment) -> Vec<Self> {
        let mut silence = Silence::default();
        let describe = |cmaf::Sample { format, dts, duration, data, .. }| Self {
            track: format.kind(),
            time: dts,
            duration,
            fingerprint: fingerprint(&data),
            is_filler: match format.kind() {
                TrackKind::Audio => silence.matches(&format, &data),
                TrackKind::Video | TrackKind::Data => {
                    duration < REPLAYED_DURATION_MAX || (format.codec == Codec::H264 && h264::is_repeat(&data))
                }
            },
        };
        let samples = cmaf::Selection::Stored.received(&segment.init, &segment.data).unwrap_or_default();
        let mut all: Vec<Self> = samples.video.into_iter().chain(samples.audio).map(describe).collect();
        all.sort_by_key(|sample| sample.time);
        all
    }

    /// The segmenter moves such a frame to cover a pause, so its timestamp may be early.
    pub(super) fn is_long(&self) -> bool {
        self.duration > TOLERANCE
    }
}

/// The silent frame of the latest audio format.
#[derive(Default)]
struct Silence {
    format: Option<Arc<cmaf::Format>>,
    frame: Option<Vec<u8>>,
}

impl Silence {
    fn matches(&mut self, format: &Arc<cmaf::Format>, data: &[u8]) -> bool {
        // The silence of MP3 depends on the header of each frame.
        if format.codec == Codec::Mp3 || !self.format.as_ref().is_some_and(|known| Arc::ptr_eq(known, format)) {
            self.frame = hls::silent_frame(format, data);
            self.format = Some(format.clone());
        }
        self.frame.as_deref() == Some(data)
    }
}

/// The end of a frame is the same in FLV, RTP and MP4.
pub(super) fn fingerprint(data: &[u8]) -> u64 {
    data.iter().rev().take(size_of::<u64>()).fold(0, |value, byte| value << 8 | u64::from(*byte))
}
