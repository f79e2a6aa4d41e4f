//! Takes cues past the timeline and the splicer. Each waits for the frame that follows it, or for the next one that is written.

use super::{Cue, FRAME_DISTANCE_MAX, QUEUE_MAX, Seen};
use crate::{Buffer, Frame, MediaTime, splice::ROUNDING};
use std::collections::VecDeque;

#[derive(Debug, Default)]
pub(crate) struct Arrivals {
    seen: Seen,
    /// With the source's timestamps.
    arrived: Vec<(Cue, MediaTime)>,
    placed: VecDeque<Placed>,
    has_keyframe: bool,
}

#[derive(Debug)]
struct Placed {
    cue: Cue,
    /// Its time, and the decode timestamp of its frame. `None` once the source has changed.
    times: Option<(MediaTime, MediaTime)>,
}

impl Arrivals {
    pub(crate) fn push(&mut self, frame: &Frame) {
        let has_room = self.arrived.len() + self.placed.len() < QUEUE_MAX;
        self.arrived.extend(frame.cue().filter(|cue| has_room && self.seen.insert(cue.id)).map(|cue| (cue, frame.pts)));
    }

    /// The timeline has moved `frame` by `shift`.
    pub(crate) fn place(&mut self, frame: &Frame, shift: MediaTime) {
        if self.arrived.is_empty() || !frame.anchors_cues() {
            return;
        }
        for (cue, pts) in self.arrived.drain(..) {
            // A source that starts within a GOP has sent later cues before its first keyframe repeats this one.
            let pts = frame.pts.min(pts + shift);
            let is_later =
                |known: &&Placed| known.cue.id > cue.id && known.times.is_some_and(|(at, _)| at + ROUNDING >= pts);
            let index = self.placed.len() - self.placed.iter().rev().take_while(is_later).count();
            self.placed.insert(index, Placed { cue, times: Some((pts, frame.dts)) });
        }
    }

    pub(crate) fn switch_source(&mut self) {
        self.placed.iter_mut().for_each(|placed| placed.times = None);
        self.placed.extend(self.arrived.drain(..).map(|(cue, _)| Placed { cue, times: None }));
    }

    /// Appends the cues that precede `frame`, which is about to be written at `dts`. Its source overlaps the previous one up to `overlap_end`.
    pub(crate) fn write(&mut self, frame: &Frame, dts: MediaTime, overlap_end: Option<MediaTime>, buffer: &mut Buffer) {
        self.has_keyframe |= frame.keyframe;
        if !self.has_keyframe && !frame.is_independent() {
            return;
        }
        let is_due = |placed: &mut Placed| frame.anchors_cues() && placed.times.is_none_or(|(_, dts)| dts <= frame.dts);
        while let Some(Placed { cue, times }) = self.placed.pop_front_if(is_due) {
            let pts = times.map_or(frame.pts, |(pts, _)| pts.min(frame.pts)) + (dts - frame.dts);
            // The edges of twins give different IDs to the cues of their encoder.
            let is_twin = |known: &Frame| {
                Some(known.dts) <= overlap_end
                    && (known.pts - pts).abs() <= ROUNDING
                    && known.cue().is_some_and(|known| Cue { id: cue.id, ..known } == cue)
            };
            if Some(pts - FRAME_DISTANCE_MAX) > overlap_end || !buffer.frames_from(0).any(is_twin) {
                let mut cue = Frame { dts, ..cue.to_frame(pts) };
                cue.payload.stamp = frame.payload.stamp;
                buffer.append(cue);
            }
        }
    }
}
