//! Holds each cue until the part with its frame is written.

use crate::{
    MediaTime,
    cue::{
        Cue, CueKind, Seen,
        scte35::{Signal, Splice},
    },
    format::cmaf::{self, TimedCue},
    hls::Window,
    time::ms,
};
use std::{collections::VecDeque, ops::Range};

/// More than ingest lets through while a part is written.
const QUEUED_MAX: usize = 512;
/// How long after its decode time a frame can be presented.
const REORDERING_MAX: MediaTime = ms(5_000);
/// A cue that precedes a broadcast's first frame by more than this belongs to media that is not packaged.
const LEAD_MAX: MediaTime = ms(500);

#[derive(Debug)]
struct Queued {
    cue: Cue,
    pts: MediaTime,
    /// The decode time of the frame that it is attached to.
    dts: MediaTime,
}

#[derive(Debug, Default)]
pub(super) struct Cues {
    seen: Seen,
    has_media: bool,
    /// A cue waits for its frame, then for the offset from the source's timestamps to the playlist's, then for its part.
    arrived: Vec<(MediaTime, Cue)>,
    attached: Vec<Queued>,
    placed: VecDeque<Queued>,
    last_pts: MediaTime,
    /// The decode time at which a break last started or ended.
    splice: Option<MediaTime>,
}

impl Cues {
    pub(super) fn after(window: &Window) -> Self {
        let mut seen = Seen::default();
        for timed in window.entries().flat_map(|entry| &entry.parts).flat_map(|part| cmaf::cues(&part.data)) {
            seen.insert(timed.cue.id);
        }
        Self { seen, has_media: window.newest().is_some() && !window.is_ended(), ..Self::default() }
    }

    pub(super) fn push(&mut self, pts: MediaTime, cue: Cue) {
        if self.arrived.len() + self.attached.len() + self.placed.len() < QUEUED_MAX && self.seen.insert(cue.id) {
            self.arrived.push((pts, cue));
        }
    }

    /// Drops the cues that wait for a frame, because that frame is in the window already. They cannot be recognized as
    /// repeats, since a twin gives the encoder's cues its own IDs.
    pub(super) fn skip(&mut self) {
        self.arrived.clear();
    }

    pub(super) fn attach(&mut self, dts: MediaTime) {
        let has_media = std::mem::replace(&mut self.has_media, true);
        let cues = self.arrived.drain(..).filter(|(pts, _)| has_media || dts - *pts <= LEAD_MAX);
        self.attached.extend(cues.map(|(pts, cue)| Queued { cue, pts: pts.min(dts + REORDERING_MAX), dts }));
    }

    pub(super) fn place(&mut self, offset: MediaTime) {
        for Queued { cue, pts, dts } in self.attached.drain(..) {
            let is_break = |splice: Splice| matches!(splice.signal, Signal::Out | Signal::In);
            if cue.kind == CueKind::Scte35 && Splice::parse(&cue.data).is_some_and(is_break) {
                self.splice = Some(dts + offset);
            }
            self.placed.push_back(Queued { cue, pts: pts + offset, dts: dts + offset });
        }
    }

    /// Whether a segment that starts at `start` should end at a keyframe at `dts`.
    pub(super) fn has_splice(&self, start: MediaTime, dts: MediaTime) -> bool {
        self.splice.is_some_and(|splice| start < splice && splice <= dts)
    }

    /// The cues of a part. Their times never decrease, and a late one moves to the start of the part.
    pub(super) fn take(&mut self, span: Range<MediaTime>) -> Vec<TimedCue> {
        let next = || {
            let Queued { cue, pts, .. } = self.placed.pop_front_if(|queued| queued.dts.min(queued.pts) < span.end)?;
            self.last_pts = self.last_pts.max(pts).max(span.start);
            Some(TimedCue { pts_ms: self.last_pts.millis().unsigned_abs(), cue })
        };
        std::iter::from_fn(next).collect()
    }
}
