//! Gives pulled sources the timing that an encoder's connection has by itself: decode timestamps, and the pace of real time.

use crate::{MediaTime, time::ms};
use std::{cmp::Reverse, collections::BinaryHeap, time::Duration};

/// H.264 and HEVC reorder no more frames than this.
const REORDER_DEPTH_MAX: usize = 16;
/// Tracks are interleaved within this, so a larger step back is a discontinuity.
const STEP_BACK_MAX: MediaTime = ms(2_000);
const STEP_FORWARD_MAX: MediaTime = ms(5_000);
/// Frames that are later than this are not rushed, because the source has stalled.
const LATENESS_MAX: MediaTime = ms(500);

/// Derives decode timestamps from presentation timestamps, which are all that RTP has.
#[derive(Debug, Default)]
pub struct DecodeTimes {
    /// The presentation timestamps not yet used as decode timestamps. It grows to the depth of the reordering.
    pending: BinaryHeap<Reverse<MediaTime>>,
    previous: Option<MediaTime>,
}

impl DecodeTimes {
    /// Returns the next frame's decode and presentation timestamps.
    pub fn next(&mut self, pts: MediaTime) -> (MediaTime, MediaTime) {
        if self.previous.is_some_and(|previous| previous - pts > STEP_BACK_MAX) {
            *self = Self::default();
        }
        // Keeping a timestamp back delays all later ones by a frame.
        let deepens = self.previous.is_some_and(|previous| pts < previous) && self.pending.len() < REORDER_DEPTH_MAX;
        self.pending.push(Reverse(pts));
        let smallest = if deepens { None } else { self.pending.pop().map(|Reverse(smallest)| smallest) };
        let dts = smallest.max(self.previous.map(|previous| previous + ms(1))).unwrap_or(pts);
        self.previous = Some(dts);
        (dts, pts.max(dts))
    }
}

/// Spreads frames that arrive a segment at a time over their duration.
#[derive(Debug, Default)]
pub struct Playout {
    /// The newest timestamp, and when it is due.
    newest: Option<(MediaTime, MediaTime)>,
}

impl Playout {
    /// How long a frame has to wait.
    pub fn delay(&mut self, now: Duration, time: MediaTime) -> Duration {
        let now = MediaTime::from(now);
        let (newest, newest_due) = self.newest.unwrap_or((time, now));
        let step = time - newest;
        if step < MediaTime::ZERO && newest - time <= STEP_BACK_MAX {
            return Duration::ZERO;
        }
        let due = if step < MediaTime::ZERO || step > STEP_FORWARD_MAX { newest_due } else { newest_due + step };
        let due = if now - due > LATENESS_MAX { now } else { due };
        self.newest = Some((time, due));
        Duration::from_millis((due - now).millis().max(0).cast_unsigned())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn decode_timestamps_increase_and_presentation_order_is_kept_once_the_depth_is_known() {
        for gop in [&[0, 1, 2, 3][..], &[3, 1, 2, 6, 4, 5], &[4, 2, 1, 3, 8, 6, 5, 7]] {
            let mut times = DecodeTimes::default();
            let len = i64::try_from(gop.len()).unwrap();
            let input: Vec<_> =
                (0..5).flat_map(|round| gop.iter().map(move |frame| ms(40 * (round * len + frame)))).collect();
            let output: Vec<_> = input.iter().map(|pts| times.next(*pts)).collect();
            assert!(output.windows(2).all(|pair| pair[0].0 < pair[1].0), "{gop:?}");
            let settled = || output.iter().zip(&input).skip(2 * gop.len());
            assert!(settled().all(|((dts, pts), original)| pts == original && dts <= pts), "{gop:?}");
            assert!(output[2 * gop.len()..].windows(2).all(|pair| pair[1].0 - pair[0].0 == ms(40)), "{gop:?}");
        }
    }

    #[test]
    fn playout_keeps_real_time_across_jumps_and_stalls() {
        let mut playout = Playout::default();
        let mut delay = |now, time| playout.delay(Duration::from_millis(now), ms(time)).as_millis();
        assert_eq!([delay(0, 9_000), delay(0, 9_040), delay(40, 8_800), delay(45, 9_080)], [0, 40, 0, 35]);
        assert_eq!([delay(80, 0), delay(80, 40), delay(120, 60_000), delay(120, 60_040)], [0, 40, 0, 40]);
        assert_eq!([delay(3_000, 60_080), delay(3_000, 60_120)], [0, 40]);
    }
}
