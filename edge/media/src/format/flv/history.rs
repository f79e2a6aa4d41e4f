//! A publisher's recent media, from which a push to a media node can start.

use super::{Demuxer, Muxer, Tag};
use crate::{Buffer, MediaTime, Share, time::ms};

/// A node has forwarded a keyframe that was this old when the node was last alive.
const FORWARDING_DELAY_MAX: MediaTime = ms(1_000);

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
        self.tags_from(forwarded.or_else(|| self.buffer.entry_points().next()).map(|(position, _)| position))
    }

    /// The headers and the frames since the newest keyframe.
    pub fn newest_gop(&self) -> Vec<Tag> {
        self.tags_from(self.buffer.entry_points().next_back().map(|(position, _)| position))
    }

    fn tags_from(&self, position: Option<u64>) -> Vec<Tag> {
        let (mut muxer, mut tags) = (Muxer::absolute(), Vec::new());
        for frame in position.into_iter().flat_map(|position| self.buffer.frames_from(position)) {
            muxer.push(frame, &mut tags);
        }
        // Headers may have arrived after the newest frame.
        muxer.announce(self.demuxer.catalog(), self.end().wrapping_ticks(1_000), &mut tags);
        tags
    }
}
