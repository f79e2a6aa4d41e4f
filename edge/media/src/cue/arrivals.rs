//! Keeps a source's cues in step with its frames on their way into the buffer.
//!
//! The timeline and the splicer move frames and may drop them, and cues pass neither. So a cue is first *placed* at the
//! frame that follows it, and moved as far as the timeline has moved that frame. It is then *written* before that frame,
//! or before the next one that reaches the buffer.

use super::{Cue, FRAME_DISTANCE_MAX, QUEUE_MAX, Seen};
use crate::{Buffer, Frame, MediaTime, splice::ROUNDING};
use std::collections::VecDeque;

#[derive(Debug, Default)]
pub(crate) struct Arrivals {
    seen: Seen,
    /// The cues that wait for a frame, with the source's timestamps.
    arrived: Vec<(Cue, MediaTime)>,
    placed: VecDeque<Placed>,
    has_keyframe: bool,
}

#[derive(Debug)]
struct Placed {
    cue: Cue,
    /// This is `None` once the source has changed.
    times: Option<CueTimes>,
}

#[derive(Debug, Clone, Copy)]
struct CueTimes {
    pts: MediaTime,
    /// The decode timestamp of the frame that the cue precedes.
    frame_dts: MediaTime,
}

impl Arrivals {
    pub(crate) fn push(&mut self, frame: &Frame) {
        let has_room = self.arrived.len() + self.placed.len() < QUEUE_MAX;
        if let Some(cue) = frame.cue()
            && has_room
            && self.seen.insert(cue.id)
        {
            self.arrived.push((cue, frame.pts));
        }
    }

    /// Places the waiting cues at `frame`, which the timeline has moved by `shift`.
    pub(crate) fn place(&mut self, frame: &Frame, shift: MediaTime) {
        if self.arrived.is_empty() || !frame.anchors_cues() {
            return;
        }
        for (cue, pts) in self.arrived.drain(..) {
            // A source that starts within a GOP has sent later cues before its first keyframe repeats this one.
            let pts = frame.pts.min(pts + shift);
            let is_later =
                |known: &&Placed| known.cue.id > cue.id && known.times.is_some_and(|times| times.pts + ROUNDING >= pts);
            let index = self.placed.len() - self.placed.iter().rev().take_while(is_later).count();
            self.placed.insert(index, Placed { cue, times: Some(CueTimes { pts, frame_dts: frame.dts }) });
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
        let is_due =
            |placed: &mut Placed| frame.anchors_cues() && placed.times.is_none_or(|times| times.frame_dts <= frame.dts);
        while let Some(Placed { cue, times }) = self.placed.pop_front_if(is_due) {
            let source_pts = times.map_or(frame.pts, |times| times.pts.min(frame.pts));
            let pts = source_pts + (dts - frame.dts);
            // The edges of twins give different IDs to the cues of their encoder.
            let is_twin = |known: &Frame| {
                Some(known.dts) <= overlap_end
                    && (known.pts - pts).abs() <= ROUNDING
                    && known.cue().is_some_and(|known| Cue { id: cue.id, ..known } == cue)
            };
            let is_past_overlap = overlap_end.is_none_or(|end| pts - FRAME_DISTANCE_MAX > end);
            if is_past_overlap || !buffer.frames_from(0).any(is_twin) {
                let mut cue = Frame { dts, ..cue.to_frame(pts) };
                cue.payload.stamp = frame.payload.stamp;
                buffer.append(cue);
            }
        }
    }
}
