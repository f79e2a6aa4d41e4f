//! A stream as one data thread has it.

use super::{
    core::{DropCounts, Mono},
    ids::FeedId,
};
use media::{
    Frame, Share, TrackKind,
    rtp::{Packets, Pushed, Renditions, Stream, Video},
};
use std::{ops::Range, time::Duration};

/// The least time between two keyframe requests to the source.
const KEYFRAME_REQUEST_INTERVAL: Duration = Duration::from_secs(1);
const RATE_WINDOW: Duration = Duration::from_secs(1);

pub(super) struct Feed {
    pub(super) id: FeedId,
    pub(super) stream: Stream,
    pub(super) renditions: Renditions,
    /// This thread's connections that receive the stream.
    pub(super) members: Vec<u64>,
    /// Other threads that have members.
    pub(super) others: Vec<usize>,
    /// This thread's pulls of the stream, including a spare.
    pub(super) sources: Vec<u64>,
    /// Not yet added to the metrics.
    pub(super) dropped: DropCounts,
    /// Packets that arrived after later ones, and have not been sent.
    pub(super) late: Vec<(TrackKind, Range<u64>)>,
    /// There are new packets or members.
    pub(super) fresh: bool,
    /// A member gets or awaits a rendition. Otherwise their frames cause no pass over the members.
    pub(super) needs_renditions: bool,
    /// When members that were held back by pacing get more.
    pub(super) again_at: Option<Mono>,
    /// Since when there are no members.
    pub(super) unwatched: Option<Mono>,
    pub(super) wants_key: bool,
    requested_at: Option<Mono>,
    /// Bytes per second in the previous window.
    pub(super) rate: u64,
    window_start: Mono,
    window_bytes: u64,
}

impl Feed {
    pub(super) fn new(id: FeedId, now: Mono, share: Share) -> Self {
        Self {
            id,
            stream: Stream::new(share),
            renditions: Renditions::default(),
            members: Vec::new(),
            others: Vec::new(),
            sources: Vec::new(),
            dropped: DropCounts::default(),
            late: Vec::new(),
            fresh: false,
            needs_renditions: false,
            again_at: None,
            unwatched: Some(now),
            wants_key: false,
            requested_at: None,
            rate: 0,
            window_start: now,
            window_bytes: 0,
        }
    }

    pub(super) const fn video(&self) -> Video<'_> {
        Video { original: &self.stream, renditions: &self.renditions }
    }

    /// Bytes per second of the largest video.
    pub(super) fn top_rate(&self) -> u64 {
        self.renditions.choices().first().map_or(0, |top| top.rate).max(self.rate)
    }

    /// Schedules a frame that was pushed to the stream for sending.
    pub(super) fn schedule(&mut self, now: Mono, frame: &Frame<Packets>, pushed: Pushed) {
        self.window_bytes += frame.payload.bytes() as u64;
        let elapsed = now.saturating_sub(self.window_start);
        if elapsed >= RATE_WINDOW {
            self.rate = u64::try_from(u128::from(self.window_bytes) * 1_000 / elapsed.as_millis()).unwrap_or(u64::MAX);
            (self.window_start, self.window_bytes) = (now, 0);
        }
        if frame.track == TrackKind::Video {
            self.renditions.measure_original(now, frame);
        }
        if pushed == Pushed::Late {
            self.late.push((frame.track, frame.payload.sequences()));
        }
        self.fresh = true;
    }

    /// Whether to request a keyframe from the source now.
    pub(super) fn asks_keyframe(&mut self, now: Mono) -> bool {
        let due =
            self.wants_key && self.requested_at.is_none_or(|at| now.saturating_sub(at) >= KEYFRAME_REQUEST_INTERVAL);
        if due {
            (self.wants_key, self.requested_at) = (false, Some(now));
        }
        due
    }

    pub(super) fn leave(&mut self, now: Mono, number: u64) {
        self.members.retain(|member| *member != number);
        if self.members.is_empty() {
            self.unwatched = Some(now);
        }
    }
}
