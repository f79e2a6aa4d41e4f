//! Keeps video in presentation order across joins. No I/O.
//!
//! Segments are joined by decode time. If video breaks off before its B-frames, its last frame is due after the next keyframe. That keyframe
//! then waits, and the frames after it play at double speed until they are in sync again.

use media::MediaTime;

/// A longer overlap comes from a wrong timestamp.
const OVERLAP_MAX: MediaTime = MediaTime::from_millis(2_000);
/// How long the last frame before a join is shown.
const LAST_FRAME_DURATION: MediaTime = MediaTime::from_millis(20);

/// Times are in the track's ticks.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct PresentationOrder {
    /// The latest presentation time since the last keyframe.
    latest: Option<i64>,
    in_sync_at: Option<i64>,
}

impl PresentationOrder {
    /// Takes frames in decoding order, and returns how much later each is presented.
    pub(super) fn delay(&mut self, pts: i64, is_keyframe: bool, timescale: u32) -> i32 {
        if is_keyframe && let Some(latest) = self.latest.take() {
            let overlap = latest - pts;
            let wait = overlap + LAST_FRAME_DURATION.ticks(timescale);
            self.in_sync_at = (0..=OVERLAP_MAX.ticks(timescale)).contains(&overlap).then_some(pts + 2 * wait);
        }
        let delay = self.in_sync_at.map_or(0, |end| (end - pts).max(0) / 2);
        self.latest = self.latest.max(Some(pts + delay));
        i32::try_from(delay).unwrap_or(i32::MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn presentation_times_increase_across_a_join_that_lacks_b_frames() {
        let mut order = PresentationOrder::default();
        let shown = [661, 821, 781, 901, 821, 861, 1_021, 941, 981, 1_061].map(|ms: i32| {
            let is_keyframe = matches!(ms, 661 | 781 | 1_061);
            ms + order.delay(i64::from(ms) * 48, is_keyframe, 48_000) / 48
        });
        assert_eq!(shown, [661, 821, 841, 901, 861, 881, 1_021, 941, 981, 1_061]);
    }
}
