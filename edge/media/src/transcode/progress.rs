//! Notices an ffmpeg that is stuck or slower than real time.

use crate::MediaTime;
use proto::api::TranscodingProblem;
use std::{collections::VecDeque, time::Duration};

/// A decoder may hold this many frames until it gets more, however long that takes.
const HELD_FRAMES_MAX: usize = 16;
const LAG_MAX: Duration = Duration::from_secs(3);
/// The first output may have to wait for a keyframe of a long GOP.
const START_TIMEOUT: Duration = Duration::from_secs(15);
const PENDING_MAX: usize = 4_096;

#[derive(Debug, Default)]
pub struct Progress {
    /// The timestamps of frames without an output, and when they were written.
    pending: VecDeque<(MediaTime, Duration)>,
    /// When the first output came. The backlog of ffmpeg's start is no lag yet.
    started_at: Option<Duration>,
}

impl Progress {
    pub fn input(&mut self, now: Duration, pts: MediaTime) -> Result<(), TranscodingProblem> {
        self.pending.push_back((pts, now));
        let since = self.pending.get(HELD_FRAMES_MAX).map_or(now, |(_, at)| *at);
        let waited = now.saturating_sub(since.max(self.started_at.unwrap_or_default()));
        match self.started_at.is_some() {
            _ if self.pending.len() > PENDING_MAX => Err(TranscodingProblem::TooSlow),
            true if waited > LAG_MAX => Err(TranscodingProblem::TooSlow),
            false if waited > START_TIMEOUT => Err(TranscodingProblem::Failed),
            true | false => Ok(()),
        }
    }

    pub fn output(&mut self, now: Duration, pts: MediaTime) {
        self.started_at.get_or_insert(now);
        while self.pending.pop_front_if(|(input, _)| *input <= pts).is_some() {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::time::ms;

    /// When a 25 fps job fails whose output advances at `percent` of real time.
    fn failure(percent: i64) -> Option<(i64, TranscodingProblem)> {
        let mut progress = Progress::default();
        (0..60_000).step_by(40).find_map(|now: i64| {
            if percent > 0 {
                progress.output(Duration::from_millis(now.cast_unsigned()), ms(now * percent / 100 - 200));
            }
            progress.input(Duration::from_millis(now.cast_unsigned()), ms(now)).err().map(|why| (now / 1_000, why))
        })
    }

    #[test]
    fn only_a_slow_or_silent_process_fails() {
        assert_eq!(failure(100), None);
        assert_eq!(failure(50), Some((7, TranscodingProblem::TooSlow)));
        assert_eq!(failure(0), Some((15, TranscodingProblem::Failed)));
    }
}
