//! A publisher's recent media, from which a push to a media node can start.

use super::{Demuxer, Muxer, Tag};
use crate::{Buffer, Frame, MediaTime, Share, TrackKind, codec::Codec, time::ms};

/// A node has forwarded a keyframe that was this old when the node was last alive.
const FORWARDING_DELAY_MAX: MediaTime = ms(1_000);
/// Frames of 60 fps video stay a millisecond apart at this speed.
const CATCH_UP_SPEED: i64 = 16;

#[derive(Debug)]
pub struct History {
    demuxer: Demuxer,
    buffer: Buffer,
}

impl History {
    pub fn new(share: Share) -> Self {
        Self { demuxer: Demuxer::default(), buffer: Buffer::new(share) }
    }

    /// Adds a tag that has been [rebased](Tag::rebase).
    pub fn push(&mut self, tag: Tag) {
        if let Some(frame) = self.demuxer.push(tag) {
            self.buffer.push(frame);
        }
    }

    /// The newest timestamp.
    pub fn end(&self) -> MediaTime {
        self.buffer.end().unwrap_or_default()
    }

    /// What the next node needs after a failover, so that it overlaps what viewers got from a node that was last alive at `alive_at`.
    pub fn replay(&self, alive_at: MediaTime) -> Vec<Tag> {
        let forwarded = self.buffer.entry_points().rfind(|(_, frame)| alive_at - frame.dts >= FORWARDING_DELAY_MAX);
        self.tags(self.frames_from(forwarded.or_else(|| self.buffer.entry_points().next())).cloned())
    }

    /// What a node needs when this publisher takes over: the headers, and the frames since the newest keyframe.
    ///
    /// Viewers have seen that time from the previous encoder, and players that do not catch up would stay behind by it. So it passes in fast motion.
    pub fn newest_gop(&self) -> Vec<Tag> {
        let (end, keyframe) = (self.end(), self.buffer.entry_points().next_back());
        let hurry = |time: MediaTime| time.max(end - ms((end - time).millis().div_euclid(CATCH_UP_SPEED)));
        let is_h264 = |frame: &Frame| frame.format().is_some_and(|format| format.codec == Codec::H264);
        let Some(start) = keyframe.filter(|(_, frame)| is_h264(frame)).map(|(_, frame)| hurry(frame.dts)) else {
            return self.tags(self.frames_from(keyframe).cloned());
        };
        let retime = |frame: &Frame| {
            if frame.track == TrackKind::Audio {
                return (frame.dts >= start).then(|| frame.clone());
            }
            let mut frame = Frame { dts: hurry(frame.dts), pts: hurry(frame.pts), ..frame.clone() };
            frame.payload.body = Tag::avc_frame(frame.dts, frame.pts, frame.keyframe, frame.data()).body;
            Some(frame)
        };
        self.tags(self.frames_from(keyframe).filter_map(retime))
    }

    fn frames_from(&self, entry_point: Option<(u64, &Frame)>) -> impl Iterator<Item = &Frame> {
        entry_point.map(|(position, _)| position).into_iter().flat_map(|position| self.buffer.frames_from(position))
    }

    fn tags(&self, frames: impl Iterator<Item = Frame>) -> Vec<Tag> {
        let (mut muxer, mut tags) = (Muxer::absolute(), Vec::new());
        for frame in frames {
            muxer.push(&frame, &mut tags);
        }
        // Headers may have arrived after the newest frame.
        muxer.announce(self.demuxer.catalog(), self.end().wrapping_ticks(1_000), &mut tags);
        tags
    }
}
