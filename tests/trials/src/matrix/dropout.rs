//! An encoder that fails during a broadcast, and what that may cost a viewer. Pure.
//!
//! The clip keeps running in real time, as a camera does, so frame numbers show both the lost video and the latency.

use super::judge::{Fault, Frame};
use std::{ops::Range, time::Duration};

/// When the encoder fails: between two keyframes, and after 10 s, because FFmpeg mistimes a frame at smaller timestamp jumps in HLS.
pub(crate) const FAILURE: Duration = Duration::from_millis(10_500);
/// When it returns, at a keyframe.
pub(crate) const RETURN: Duration = Duration::from_secs(14);
/// Covers starting FFmpeg, connecting, and the viewer's jitter buffer.
const RETURN_MARGIN: Duration = Duration::from_secs(1);
const TAKEOVER_MAX: Duration = Duration::from_secs(2);
const LATENCY_GROWTH_MAX_MS: f64 = 300.0;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Dropout {
    /// The encoder falls silent with its connection open, instead of being killed.
    pub(crate) freezes: bool,
    /// A backup is standing by. Otherwise the encoder returns. Both use the other edge.
    pub(crate) backup: bool,
}

impl Dropout {
    /// The longest freeze, and the most video that may be missing.
    pub(crate) fn allowance_ms(self) -> f64 {
        let allowance = if self.backup { TAKEOVER_MAX } else { RETURN - FAILURE + RETURN_MARGIN };
        allowance.as_secs_f64() * 1_000.0
    }

    /// Judges the video from just before the failure up to `window`, and the latency at the end of `window`.
    pub(crate) fn judge(self, frames: &[Frame], rate: u32, window: &Range<u32>) -> Vec<Fault> {
        let failure_ms = FAILURE.as_secs_f64() * 1_000.0;
        let [start_ms, end_ms] = [window.start, window.end].map(|second| f64::from(second) * 1_000.0);
        // Clip time and presentation time. Repeated frames count as a freeze.
        let mut shown: Vec<(f64, f64)> = frames
            .iter()
            .filter_map(|frame| Some((f64::from(frame.number?) * 1_000.0 / f64::from(rate), frame.at_ms)))
            .collect();
        shown.dedup_by(|next, newest| next.0 <= newest.0);
        let during = |clip: Range<f64>| shown.iter().copied().filter(move |(clip_ms, _)| clip.contains(clip_ms));
        let latency = |until_ms: f64| {
            during(until_ms - 1_000.0..until_ms).map(|(clip_ms, at_ms)| at_ms - clip_ms).reduce(f64::min)
        };
        let (Some(before), Some(after)) = (latency(failure_ms), latency(end_ms)) else {
            return vec![Fault::Other("video does not play both before and after the dropout".into())];
        };
        let span = failure_ms - 1_000.0..start_ms + 1_000.0;
        let around: Vec<_> = during(span.clone()).collect();
        let freeze = around.windows(2).map(|pair| pair[1].1 - pair[0].1).fold(0.0, f64::max);
        let skip = around.windows(2).map(|pair| pair[1].0 - pair[0].0).fold(0.0, f64::max);
        let times = around.first().zip(around.last()).map_or(span, |(first, last)| first.1..last.1);
        let damaged = frames.iter().filter(|frame| frame.number.is_none() && times.contains(&frame.at_ms)).count();
        let faults = [
            (freeze > self.allowance_ms()).then_some(Fault::Freeze(freeze)),
            (skip > self.allowance_ms()).then_some(Fault::Skip(skip)),
            (damaged > 0).then_some(Fault::Damaged(damaged)),
            (after - before > LATENCY_GROWTH_MAX_MS).then_some(Fault::Latency(after - before)),
        ];
        faults.into_iter().flatten().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Plays at 10 fps without the `missing` frames, and `delay_ms` later after them.
    fn faults(backup: bool, missing: Range<u32>, delay_ms: f64) -> Vec<String> {
        let frame = |number: u32| {
            let at_ms = f64::from(number * 100) + if number < missing.start { 0.0 } else { delay_ms };
            Frame { at_ms, number: Some(number), uninspected: 0 }
        };
        let frames: Vec<_> = (0..200).filter(|number| !missing.contains(number)).map(frame).collect();
        Dropout { freezes: false, backup }.judge(&frames, 10, &(17..20)).iter().map(ToString::to_string).collect()
    }

    #[test]
    fn a_dropout_may_cost_only_its_own_length() {
        assert!(faults(false, 105..140, 0.0).is_empty());
        assert!(faults(false, 105..140, -3_500.0).is_empty(), "a recording closes the gap");
        assert_eq!(faults(false, 105..160, -5_500.0), ["video skips 5600 ms"]);
        assert_eq!(faults(true, 105..140, 0.0), ["video freezes for 3600 ms", "video skips 3600 ms"]);
    }

    #[test]
    fn latency_must_return_to_normal() {
        assert_eq!(faults(true, 105..110, 800.0), ["latency stays 800 ms higher"]);
    }

    #[test]
    fn a_viewer_must_play_on_both_sides_of_the_dropout() {
        for missing in [0..140, 105..200] {
            assert_eq!(faults(false, missing, 0.0), ["video does not play both before and after the dropout"]);
        }
    }
}
