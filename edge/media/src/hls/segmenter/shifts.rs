//! Remembers where the main video lies on the playlist's timeline, so that renditions can be placed beside it.

use crate::{MediaTime, format::cmaf::Sample, time::ms};
use std::collections::VecDeque;

/// Timestamps of the same frame differ by rounding.
pub(super) const TOLERANCE: MediaTime = ms(4);
const SHIFTS_MAX: usize = 64;

/// A frame of the main video, on the source's clock.
#[derive(Debug, Clone, Copy)]
pub(super) struct Timing {
    pub(super) dts: MediaTime,
    pub(super) pts: MediaTime,
    pub(super) is_keyframe: bool,
}

/// How the source's timestamps map to the playlist's, from one presentation time on.
#[derive(Debug, Clone, Copy)]
struct Shift {
    from: MediaTime,
    offset: MediaTime,
    /// How much later presentation begins than decoding.
    reordering: MediaTime,
    /// The newest keyframe. In an open GOP, leading frames are presented before it.
    keyframe: Timing,
}

#[derive(Debug, Default)]
pub(super) struct Shifts(VecDeque<Shift>);

impl Shifts {
    /// Takes each frame of the main video, with the offset that was added to its timestamps.
    pub(super) fn note(&mut self, timing: Timing, offset: MediaTime) {
        let Timing { dts, pts, is_keyframe } = timing;
        let shift = match self.0.back_mut() {
            _ if is_keyframe => Shift { from: pts, offset, reordering: pts - dts, keyframe: timing },
            Some(last) if last.offset != offset => Shift { from: pts, offset, ..*last },
            Some(last) => return last.reordering = last.reordering.min((pts - last.keyframe.dts).abs()),
            None => return,
        };
        self.0.drain(..self.0.len().saturating_sub(SHIFTS_MAX - 1));
        self.0.push_back(shift);
    }

    /// Sets the offset of the frames that were noted before it was known.
    pub(super) fn start(&mut self, offset: MediaTime) {
        self.0.iter_mut().for_each(|shift| shift.offset = offset);
    }

    /// Gives a rendition's frame the playlist's times, with the main video's reordering delay in place of its `own`.
    pub(super) fn place(&self, sample: &Sample, own: MediaTime) -> Option<Placed> {
        let shift = self.0.iter().rfind(|shift| shift.from <= sample.dts + own).or(self.0.front())?;
        let dts = sample.dts + own + shift.offset - shift.reordering;
        Some(Placed { dts, pts: sample.pts() + shift.offset, reordering: shift.reordering })
    }

    /// The presentation time of a keyframe that is decoded at `dts`. Both are times of the playlist.
    pub(super) fn keyframe_at(&self, dts: MediaTime) -> Option<MediaTime> {
        let shift = self.0.iter().find(|shift| (shift.keyframe.dts + shift.offset - dts).abs() <= TOLERANCE)?;
        Some(shift.keyframe.pts + shift.offset)
    }
}

#[derive(Debug, Clone, Copy)]
pub(super) struct Placed {
    pub(super) dts: MediaTime,
    pub(super) pts: MediaTime,
    pub(super) reordering: MediaTime,
}
