//! Keeps a standby encoder's recent media, with which it starts when it takes over.
//!
//! A *twin* sends the same frames as the publisher on air, so it replays all that it has, and the stream continues after
//! the last common frame. A separate backup has other frames, and starts at its newest keyframe.

use crate::{Buffer, Frame, MediaTime, Share, TrackId, TrackKind, source::Mark, time::ms};

/// Frames of 60 fps video stay a millisecond apart at this speed.
const CATCH_UP_SPEED: i64 = 16;

/// The frames since the entry point at or before `time`, or else since the first one.
pub fn replay_from(frames: &[Frame], time: MediaTime) -> &[Frame] {
    let has_keyframe = frames.iter().any(Frame::starts_gop);
    let is_entry_point = |frame: &Frame| if has_keyframe { frame.starts_gop() } else { frame.track == TrackId::AUDIO };
    let start = frames.iter().rposition(|frame| is_entry_point(frame) && frame.dts <= time);
    let start = start.or_else(|| frames.iter().position(is_entry_point));
    start.and_then(|start| frames.get(start..)).unwrap_or_default()
}

#[derive(Debug)]
pub struct History {
    buffer: Buffer,
    has_keyframe: bool,
}

impl History {
    pub fn new(share: Share) -> Self {
        Self { buffer: Buffer::new(share), has_keyframe: false }
    }

    pub fn push(&mut self, frame: Frame) {
        self.has_keyframe |= frame.keyframe && frame.track == TrackId::VIDEO;
        self.buffer.push(frame);
    }

    /// What a standby compares with the publisher on air. A feed that has connected within a GOP cannot replay that GOP, so it is no twin yet.
    pub fn mark(&self, frame: &Frame) -> Option<Mark> {
        Mark::of(frame).filter(|_| self.has_keyframe || frame.kind() == TrackKind::Audio)
    }

    /// The newest timestamp.
    pub fn end(&self) -> MediaTime {
        self.buffer.end().unwrap_or_default()
    }

    /// What a twin starts with: all that can be decoded. Viewers got the cues up to `common` from the other encoder.
    pub fn replay(&self, common: MediaTime) -> Vec<Frame> {
        let frames = self.frames_from(self.buffer.entry_points().next());
        frames.filter(|frame| frame.kind() != TrackKind::Data || frame.dts > common).cloned().collect()
    }

    /// What a separate backup starts with: the frames since the newest keyframe. `None` if that was received before `not_before_ms`.
    ///
    /// Viewers have seen that time from the previous encoder, and players that do not catch up would stay behind by it. So it passes in fast motion.
    pub fn newest_gop(&self, not_before_ms: u64) -> Option<Vec<Frame>> {
        let end = self.end();
        let entry_point = self.buffer.entry_points().next_back();
        let keyframe = match entry_point {
            Some((_, frame)) if frame.keyframe => frame,
            // Audio without video has nothing to catch up on.
            Some(_) | None => return Some(self.frames_from(entry_point).cloned().collect()),
        };
        if keyframe.payload.received_ms.unwrap_or(0) < not_before_ms {
            return None;
        }
        let hurry = |time: MediaTime| time.max(end - ms((end - time).millis().div_euclid(CATCH_UP_SPEED)));
        let start = hurry(keyframe.dts);
        let retime = |frame: &Frame| match frame.kind() {
            TrackKind::Audio => (frame.dts >= start).then(|| frame.clone()),
            TrackKind::Data => None,
            TrackKind::Video => Some(Frame { dts: hurry(frame.dts), pts: hurry(frame.pts), ..frame.clone() }),
        };
        Some(self.frames_from(entry_point).filter_map(retime).collect())
    }

    fn frames_from(&self, entry_point: Option<(u64, &Frame)>) -> impl Iterator<Item = &Frame> {
        self.buffer.frames_from(entry_point.map_or(u64::MAX, |(position, _)| position))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Budget, Track, codec::Codec};

    #[test]
    fn a_feed_is_compared_only_after_its_first_keyframe() {
        let mut history = History::new(Budget::new(1 << 20).share(1 << 20));
        let track = Track::new(TrackId::VIDEO, Codec::H264, "");
        let marked = [(0, 0x41), (40, 0x41), (80, 0x65), (120, 0x41)].map(|(at, header)| {
            let frame = Frame::new(&track, (ms(at), ms(at)), header == 0x65, vec![0, 0, 0, 2, header, 0x80]);
            history.push(frame.clone());
            history.mark(&frame).is_some()
        });
        assert_eq!(marked, [false, false, true, true]);
    }
}
