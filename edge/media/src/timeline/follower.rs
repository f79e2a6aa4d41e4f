//! Further tracks take the offset of the main track of their kind, so renditions and languages stay aligned with it.

use super::{FRAME_DURATION_DEFAULT, PAUSE, SKEW_MAX, START_MAX, STEP_MIN, Timeline};
use crate::{Frame, MediaTime, TrackId};
use std::time::Duration;

/// A further track's previous frame.
#[derive(Debug, Clone, Copy)]
pub(super) struct Follower {
    timestamp: MediaTime,
    mapped: MediaTime,
    arrival: Duration,
    /// Its position when it last had the main track's offset. `None` if it has crossed a discontinuity first.
    aligned_at: Option<MediaTime>,
}

impl Timeline {
    /// Maps a frame of any track.
    pub fn place<P>(&mut self, now: Duration, frame: Frame<P>) -> Frame<P> {
        let dts = if frame.track.is_main() {
            self.map(now, frame.kind(), frame.dts)
        } else {
            self.follow(now, frame.track, frame.dts)
        };
        frame.at(dts)
    }

    fn follow(&mut self, now: Duration, track: TrackId, timestamp: MediaTime) -> MediaTime {
        let tolerance = self.transport.tolerance();
        let previous = self.followers.get(&track).copied();
        let common = *self.offset.get_or_insert(timestamp.min(START_MAX) - timestamp);
        let shifted = timestamp + self.tracks[track.kind].map_or(common, |main| main.offset);
        let newest = self.newest().max(previous.map(|previous| previous.mapped)).unwrap_or(shifted);
        let aligned = shifted.unwrap_near(newest, self.transport.period(track.kind));
        let (mapped, aligned_at) = match previous {
            None if (aligned - newest).abs() <= SKEW_MAX => (aligned.max(MediaTime::ZERO), Some(aligned)),
            None => (newest, None),
            Some(Follower { timestamp: before, mapped, arrival, aligned_at }) => {
                let step = timestamp - before;
                let is_continuous = (MediaTime::ZERO..=tolerance.frame).contains(&step);
                let latest = newest.max(mapped + now.saturating_sub(arrival).into()) + tolerance.gap;
                let fits = (mapped - tolerance.backward..=latest).contains(&aligned);
                // The main track has crossed a discontinuity that this one has yet to reach.
                let is_behind = (aligned - mapped - step).abs() > tolerance.frame
                    && aligned_at.is_some_and(|at| mapped - at < PAUSE);
                if is_continuous && (!fits || is_behind) {
                    (mapped + step, aligned_at)
                } else if fits {
                    (aligned.max(mapped + STEP_MIN), Some(aligned))
                } else {
                    (mapped.max(newest - PAUSE) + FRAME_DURATION_DEFAULT, None)
                }
            }
        };
        self.followers.insert(track, Follower { timestamp, mapped, arrival: now, aligned_at });
        mapped
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::time::ms;

    #[test]
    fn a_rendition_stays_aligned_across_a_jump_whichever_track_crosses_first() {
        for (jump, lag) in
            [-2_000, 5_000, -900_000, 900_000].into_iter().flat_map(|jump| [-3, 0, 3].map(|lag| (jump, lag)))
        {
            let mut timeline = Timeline::default();
            let mut mapped = [Vec::new(), Vec::new()];
            for step in 0..110_i64 {
                for (index, number) in
                    [(0, step - 5), (1, step - 5 - lag)].into_iter().filter(|(_, number)| (0..100).contains(number))
                {
                    let dts = ms(1_000_000 + number * 40 + if number < 50 { 0 } else { jump });
                    let frame = Frame { track: TrackId::video(index), dts, pts: dts, keyframe: false, payload: () };
                    mapped[usize::from(index)]
                        .push(timeline.place(Duration::from_millis(step.unsigned_abs() * 40), frame).dts);
                }
            }
            let [main, rendition] = mapped;
            assert!(rendition.is_sorted_by(|one, next| one < next));
            let realigned = if lag < 0 { 53 } else { 50 };
            assert_eq!((&main[..50], &main[realigned..]), (&rendition[..50], &rendition[realigned..]), "{jump}, {lag}");
        }
    }
}
