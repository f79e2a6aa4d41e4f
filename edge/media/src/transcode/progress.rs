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
/// A process that starts with a backlog may take this share of its duration, so it must gain on the stream.
const CATCH_UP_PERCENT: u32 = 80;
const CATCH_UP_MAX: Duration = Duration::from_secs(30);

/// A frame's timestamp, and when it went into or came out of the process.
#[derive(Debug, Clone, Copy)]
struct Passage {
    pts: MediaTime,
    at: Duration,
}

#[derive(Debug, Default)]
pub struct Progress {
    /// The frames without an output.
    pending: VecDeque<Passage>,
    first_output: Option<Passage>,
}

impl Progress {
    pub fn input(&mut self, now: Duration, pts: MediaTime) -> Result<(), TranscodingProblem> {
        self.pending.push_back(Passage { pts, at: now });
        let Some(&oldest) = self.pending.get(HELD_FRAMES_MAX) else { return Ok(()) };
        match self.first_output {
            _ if self.pending.len() > PENDING_MAX => Err(TranscodingProblem::TooSlow),
            Some(first) if now > due(oldest, first) + LAG_MAX => Err(TranscodingProblem::TooSlow),
            None if now > oldest.at + START_TIMEOUT => Err(TranscodingProblem::Failed),
            Some(_) | None => Ok(()),
        }
    }

    pub fn output(&mut self, now: Duration, pts: MediaTime) {
        self.first_output.get_or_insert(Passage { pts, at: now });
        while self.pending.pop_front_if(|input| input.pts <= pts).is_some() {}
    }
}

/// When the lag of a frame begins. The backlog of ffmpeg's start is no lag while it shrinks fast enough.
fn due(input: Passage, first_output: Passage) -> Duration {
    let distance = Duration::from_millis((input.pts - first_output.pts).millis().max(0).cast_unsigned());
    input.at.max(first_output.at + (distance * CATCH_UP_PERCENT / 100).min(CATCH_UP_MAX))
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
    fn a_process_with_a_backlog_fails_only_if_it_does_not_catch_up() {
        let survives = |percent: i64| {
            let mut progress = Progress::default();
            (0..8_000).step_by(40).for_each(|pts| progress.input(Duration::ZERO, ms(pts)).unwrap());
            (0..60_000).step_by(40).all(|now: i64| {
                let at = Duration::from_millis(now.cast_unsigned());
                progress.output(at, ms((now * percent / 100).min(now + 7_800)));
                progress.input(at, ms(now + 8_000)).is_ok()
            })
        };
        assert_eq!([100, 130].map(survives), [false, true]);
    }

    #[test]
    fn only_a_slow_or_silent_process_fails() {
        assert_eq!(failure(100), None);
        assert_eq!(failure(50), Some((7, TranscodingProblem::TooSlow)));
        assert_eq!(failure(0), Some((15, TranscodingProblem::Failed)));
    }
}
