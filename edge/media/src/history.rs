//! A publisher's recent media, from which a push to a media node can start.

use crate::{Buffer, Frame, MediaTime, Share, TrackId, TrackKind, source::Mark, time::ms};

/// A node has forwarded a keyframe that was this old when the node was last alive.
const FORWARDING_DELAY_MAX: MediaTime = ms(1_000);
/// Frames of 60 fps video stay a millisecond apart at this speed.
const CATCH_UP_SPEED: i64 = 16;

#[derive(Debug)]
pub struct History {
    buffer: Buffer,
    cues_after: Option<MediaTime>,
    has_keyframe: bool,
}

impl History {
    pub fn new(share: Share) -> Self {
        Self { buffer: Buffer::new(share), cues_after: None, has_keyframe: false }
    }

    pub fn push(&mut self, frame: Frame) {
        self.has_keyframe |= frame.keyframe && frame.track == TrackId::VIDEO;
        self.buffer.push(frame);
    }

    /// What a standby compares with the publisher on air. A feed that has connected within a GOP cannot replay that GOP, so it is no twin yet.
    pub fn mark(&self, frame: &Frame) -> Option<Mark> {
        Mark::of(frame).filter(|_| self.has_keyframe || frame.kind() == TrackKind::Audio)
    }

    /// Leaves the cues up to `time` out of replays, because viewers got them from another encoder.
    pub const fn skip_cues(&mut self, time: Option<MediaTime>) {
        self.cues_after = time;
    }

    /// The newest timestamp.
    pub fn end(&self) -> MediaTime {
        self.buffer.end().unwrap_or_default()
    }

    /// What the next node needs after a failover, so that it overlaps what viewers got from a node that was last alive at `alive_at`.
    pub fn replay(&self, alive_at: MediaTime) -> Vec<Frame> {
        self.replay_from(alive_at - FORWARDING_DELAY_MAX)
    }

    /// The frames since the keyframe at or before `time`, or else since the oldest one.
    pub fn replay_from(&self, time: MediaTime) -> Vec<Frame> {
        let keyframe = self.buffer.entry_points().rfind(|(_, frame)| frame.dts <= time);
        self.frames_from(keyframe.or_else(|| self.buffer.entry_points().next())).cloned().collect()
    }

    /// What a node needs when this publisher takes over: the frames since the newest keyframe.
    ///
    /// Viewers have seen that time from the previous encoder, and players that do not catch up would stay behind by it. So it passes in fast motion.
    pub fn newest_gop(&self) -> Vec<Frame> {
        let (end, keyframe) = (self.end(), self.buffer.entry_points().next_back());
        let hurry = |time: MediaTime| time.max(end - ms((end - time).millis().div_euclid(CATCH_UP_SPEED)));
        let Some(start) = keyframe.filter(|(_, frame)| frame.keyframe).map(|(_, frame)| hurry(frame.dts)) else {
            return self.frames_from(keyframe).cloned().collect();
        };
        let retime = |frame: &Frame| match frame.kind() {
            TrackKind::Audio => (frame.dts >= start).then(|| frame.clone()),
            TrackKind::Data => None,
            TrackKind::Video => Some(Frame { dts: hurry(frame.dts), pts: hurry(frame.pts), ..frame.clone() }),
        };
        self.frames_from(keyframe).filter_map(retime).collect()
    }

    fn frames_from(&self, entry_point: Option<(u64, &Frame)>) -> impl Iterator<Item = &Frame> {
        let frames = entry_point
            .map(|(position, _)| position)
            .into_iter()
            .flat_map(|position| self.buffer.frames_from(position));
        frames.filter(|frame| frame.kind() != TrackKind::Data || Some(frame.dts) > self.cues_after)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Budget, Track, codec::Codec};

    #[test]
    fn a_feed_is_compared_only_after_its_first_keyframe() {
        let (mut history, track) =
            (History::new(Budget::new(1 << 20).share(1 << 20)), Track::new(TrackId::VIDEO, Codec::H264, ""));
        let marked = [(0, 0x41), (40, 0x41), (80, 0x65), (120, 0x41)].map(|(at, header)| {
            let frame = Frame::new(&track, (ms(at), ms(at)), header == 0x65, vec![0, 0, 0, 2, header, 0x80]);
            history.push(frame.clone());
            history.mark(&frame).is_some()
        });
        assert_eq!(marked, [false, false, true, true]);
    }
}
