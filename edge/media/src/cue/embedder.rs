//! Chooses the cues that each frame of H.264 carries.
//!
//! A receiver that skips frames, changes its rendition or reconnects continues at a keyframe. So keyframes repeat the latest cues.

use super::{Cue, FRAME_DISTANCE_MAX, QUEUE_MAX, sei};
use crate::{Frame, MediaTime, TrackId, splice::ROUNDING, time::ms};
use std::collections::VecDeque;

const REPEAT_AGE_MAX: MediaTime = ms(10_000);
/// The cue data that one keyframe repeats.
const REPEAT_LEN_MAX: usize = 16 * 1024;

#[derive(Debug)]
struct Entry {
    cue: Cue,
    pts: MediaTime,
    /// The tracks that have carried it.
    sent: Vec<TrackId>,
}

/// Serves any number of video tracks with one clock.
#[derive(Debug, Default)]
pub struct Embedder {
    entries: VecDeque<Entry>,
}

impl Embedder {
    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    pub fn add(&mut self, cue: Cue, pts: MediaTime) {
        self.entries.drain(..self.entries.len().saturating_sub(QUEUE_MAX - 1));
        self.entries.push_back(Entry { cue, pts, sent: Vec::new() });
    }

    /// Takes the frame if it is a cue.
    pub fn push(&mut self, frame: &Frame) {
        if let Some(cue) = frame.cue() {
            self.add(cue, frame.pts);
        }
    }

    /// The frame with its [`Self::unit`].
    pub fn embed(&mut self, mut frame: Frame, not_before_ms: impl FnOnce() -> u64) -> Frame {
        if let Some(unit) = self.unit(&frame, not_before_ms) {
            frame.payload.data = sei::insert(frame.data(), &unit).into();
        }
        frame
    }

    /// The NAL unit for a frame that has cues. Those from before the Unix time `not_before_ms` are neither repeated nor sent late.
    pub fn unit<P>(&mut self, frame: &Frame<P>, not_before_ms: impl FnOnce() -> u64) -> Option<Vec<u8>> {
        while self.entries.pop_front_if(|entry| (frame.pts - entry.pts).abs() > REPEAT_AGE_MAX).is_some() {}
        // With B-frames, an encoder that reconnects can start before its last cue.
        let is_due = |entry: &&Entry| entry.pts <= frame.pts + ROUNDING || entry.sent.contains(&frame.track);
        let due = self.entries.iter().take_while(is_due).count();
        let not_before_ms = std::cell::LazyCell::new(not_before_ms);
        let mut repeated_len = 0;
        let mut cues = Vec::new();
        for Entry { cue, pts, sent } in self.entries.range_mut(..due).rev() {
            let age = frame.pts - *pts;
            let is_new = !sent.contains(&frame.track);
            if is_new {
                sent.push(frame.track);
            } else {
                repeated_len += cue.data.len();
                if !frame.keyframe || repeated_len > REPEAT_LEN_MAX {
                    break;
                }
            }
            if cue.unix_ms() >= *not_before_ms || (is_new && age <= FRAME_DISTANCE_MAX) {
                cues.push((age, &*cue));
            }
        }
        (!cues.is_empty()).then(|| sei::write(cues.into_iter().rev()))
    }
}
