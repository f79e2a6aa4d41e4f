//! A stream's frames for WebRTC viewers. Timestamps start at zero and continue across publishers.

use super::frame::{self, Bitstream, Frame};
use media::{Buffer, MediaTime, PerTrack, Timeline, Transport};
use std::time::Duration;

#[derive(Debug)]
pub(crate) struct Fanout {
    timeline: Timeline,
    /// The current publisher's first timestamps.
    origin: PerTrack<Option<MediaTime>>,
    buffer: Buffer<Bitstream>,
}

impl Default for Fanout {
    fn default() -> Self {
        Self { timeline: Timeline::new(Transport::Rtp), origin: PerTrack::default(), buffer: frame::buffer() }
    }
}

impl Fanout {
    /// Discards the previous publisher's clock and frames.
    pub(crate) fn begin(&mut self) {
        self.origin = PerTrack::default();
        self.buffer = frame::buffer();
    }

    /// Buffers a publisher's frame, and returns it with the stream's timestamp.
    pub(crate) fn push(&mut self, frame: Frame, now: Duration) -> Frame {
        let dts = if let Some(origin) = self.origin[frame.kind()] {
            self.timeline.map(now, frame.kind(), frame.dts - origin)
        } else {
            self.origin[frame.kind()] = Some(frame.dts);
            self.timeline.resume(now, frame.kind(), MediaTime::ZERO)
        };
        let frame = frame.at(dts.max(MediaTime::ZERO));
        self.buffer.push(frame.clone());
        frame
    }

    /// Empty if a viewer has to wait for the next keyframe.
    pub(crate) fn newest_gop(&self) -> Vec<Frame> {
        frame::newest_gop(&self.buffer).cloned().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use media::TrackKind::{self, Audio, Video};

    fn push(fanout: &mut Fanout, track: TrackKind, timestamp: u64, keyframe: bool, now_ms: u64) -> i64 {
        let frame = frame::from_rtp(track, timestamp, keyframe, [0; 10].into());
        fanout.push(frame, Duration::from_millis(now_ms)).dts.ticks(track.clock_rate())
    }

    #[test]
    fn viewers_start_at_the_newest_keyframe() {
        let mut fanout = Fanout::default();
        push(&mut fanout, Audio, 0, false, 0);
        push(&mut fanout, Video, 1, false, 0);
        assert!(fanout.newest_gop().is_empty());
        for (timestamp, keyframe) in [(2, true), (3, false), (4, true), (5, false)] {
            push(&mut fanout, Video, timestamp, keyframe, 0);
        }
        push(&mut fanout, Audio, 9, false, 0);
        assert_eq!(fanout.newest_gop().iter().map(|frame| frame.keyframe).collect::<Vec<_>>(), [true, false, false]);
        fanout.begin();
        assert!(fanout.newest_gop().is_empty());
    }

    #[test]
    fn timestamps_continue_across_publishers() {
        let mut fanout = Fanout::default();
        assert_eq!(push(&mut fanout, Video, 1_000_000, false, 0), 0);
        assert_eq!(push(&mut fanout, Video, 1_003_000, false, 33), 3_000);
        fanout.begin();
        assert_eq!(push(&mut fanout, Video, 77, false, 1_033), 93_000);
        assert_eq!(push(&mut fanout, Video, 3_077, false, 1_066), 96_000);
    }
}
