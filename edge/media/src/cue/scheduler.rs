//! Holds a publisher's cues until their frames leave ingest.
//!
//! An encoder *announces* a cue ahead of time, on its own clock. When a frame reaches that time, the cue is *placed* on
//! the stream's timeline. It leaves before the first suitable frame that is not earlier. Ad markers that the encoder
//! repeats or cancels are dropped on the way.

use super::{
    Cue, CueKind, DATA_LEN_MAX, FRAME_DISTANCE_MAX, QUEUE_MAX,
    scte35::{Signal, Splice},
};
use crate::{Frame, MediaTime, time::ms};
use bytes::Bytes;
use std::collections::VecDeque;

/// A cue that is further ahead does not have the clock of the media, and is due at once.
const LEAD_MAX: MediaTime = ms(120_000);
/// Encoders send an ad marker several times. Within this time, an equal one is such a copy.
const MARKER_COPY_WINDOW: MediaTime = ms(2_000);

#[derive(Debug, Default)]
pub struct Scheduler {
    /// The cues that no frame has reached yet, with the encoder's timestamps and in their order.
    announced: VecDeque<(Cue, MediaTime)>,
    /// The cues that are due, with timestamps of the timeline.
    placed: VecDeque<(Cue, MediaTime)>,
    /// The data and time of the newest ad marker.
    last_marker: Option<(Bytes, MediaTime)>,
    /// The time of the newest cue that has left. No later cue gets an earlier one.
    position: Option<MediaTime>,
}

impl Scheduler {
    /// Takes a [`Demuxed::Cue`](crate::Demuxed::Cue). Returns false if it is too large, or too many are waiting.
    pub fn push(&mut self, cue: Cue, pts: Option<MediaTime>) -> bool {
        let splice = |cue: &Cue| Splice::parse(&cue.data).filter(|_| cue.kind == CueKind::Scte35);
        if let Some(new) = splice(&cue).filter(|new| new.event_id.is_some()) {
            let is_replaced = |old: Splice| {
                old.event_id == new.event_id
                    && (new.signal == Signal::Cancel || (old.signal, old.pts) == (new.signal, new.pts))
            };
            self.announced.retain(|(known, _)| !splice(known).is_some_and(is_replaced));
        }
        if cue.data.len() > DATA_LEN_MAX || self.announced.len() + self.placed.len() >= QUEUE_MAX {
            return false;
        }
        let pts = pts.unwrap_or(MediaTime::MIN);
        let index = self.announced.partition_point(|(_, known)| *known <= pts);
        self.announced.insert(index, (cue, pts));
        true
    }

    /// Places the cues that are due at `frame`, which the timeline has moved from the encoder's timestamp `from`.
    pub fn place(&mut self, frame: &Frame, from: MediaTime) {
        if !frame.track.is_main() {
            return;
        }
        let is_due = |(_, pts): &(Cue, MediaTime)| *pts <= from || *pts > from + LEAD_MAX;
        while let Some(index) = self.announced.iter().position(is_due)
            && let Some((cue, announced_pts)) = self.announced.remove(index)
        {
            let age = from - announced_pts;
            let pts = if age.abs() <= FRAME_DISTANCE_MAX { frame.pts - age } else { frame.pts };
            if cue.kind == CueKind::Scte35 {
                let previous = self.last_marker.replace((cue.data.clone(), pts));
                let is_copy = previous.is_some_and(|(data, at)| data == cue.data && pts - at <= MARKER_COPY_WINDOW);
                if is_copy {
                    continue;
                }
            }
            self.placed.push_back((cue, pts));
        }
    }

    /// The next cue to put before `frame`, and its time. `posted` yields those that have no time of their own.
    pub fn pop(&mut self, frame: &Frame, posted: impl FnOnce() -> Option<Cue>) -> Option<(Cue, MediaTime)> {
        if !frame.anchors_cues() || Some(frame.pts) < self.position {
            return None;
        }
        let (cue, pts) = match self.placed.pop_front_if(|(_, pts)| *pts <= frame.pts) {
            Some(placed) => placed,
            None => (posted()?, frame.pts),
        };
        self.position = self.position.max(Some(pts));
        Some((cue, self.position?))
    }
}
