//! Measures a track's frame rate and bitrate over a sliding window, and counts the stalls of a stream.

use std::{collections::VecDeque, time::Duration};

/// Rates are averaged over this much media time, or over [`FRAMES_MAX`] frames if that is less.
const WINDOW_MS: u64 = 5_000;
const FRAMES_MAX: usize = 1_024;
/// A longer interruption is a stall.
const STALL_THRESHOLD: Duration = Duration::from_secs(1);
/// How long a stall is reported after it has ended.
const STALL_WARNING_DURATION: Duration = Duration::from_secs(60);

/// Measures a track by its timestamps, so that bursts on the network do not distort the result.
#[derive(Debug, Default)]
pub(crate) struct RateMeter {
    /// Timestamp and size of recent frames.
    frames: VecDeque<(u64, u64)>,
}

impl RateMeter {
    /// Adds a frame or a part of one. Timestamps must not decrease.
    pub(super) fn add(&mut self, timestamp: u64, bytes: usize) {
        match self.frames.back_mut() {
            Some((last, size)) if *last == timestamp => *size += bytes as u64,
            Some(_) | None => self.frames.push_back((timestamp, bytes as u64)),
        }
        while self.frames.len() > FRAMES_MAX || self.frames.get(1).is_some_and(|(at, _)| at + WINDOW_MS <= timestamp) {
            self.frames.pop_front();
        }
    }

    pub(super) fn span_ms(&self) -> u64 {
        match (self.frames.front(), self.frames.back()) {
            (Some((first, _)), Some((last, _))) => last - first,
            _ => 0,
        }
    }

    /// Rounded to one decimal, which is what millisecond timestamps resolve.
    pub(crate) fn frame_rate(&self) -> Option<f64> {
        let span = self.span_ms();
        (span > 0).then(|| ((self.frames.len() - 1) as f64 * 10_000.0 / span as f64).round() / 10.0)
    }

    pub(crate) fn kbps(&self) -> u64 {
        let bytes: u64 = self.frames.iter().skip(1).map(|(_, size)| size).sum();
        (bytes * 8).checked_div(self.span_ms()).unwrap_or(0)
    }
}

/// Counts interruptions of the whole stream.
#[derive(Debug, Default)]
pub(crate) struct Stalls {
    last_frame: Option<Duration>,
    last_stall: Option<Duration>,
    pub(crate) count: u32,
}

impl Stalls {
    /// Notes a frame that was due `expected` after the previous one.
    pub(super) fn frame(&mut self, now: Duration, expected: Duration) {
        if self.last_frame.replace(now).is_some_and(|last| now.saturating_sub(last) > expected + STALL_THRESHOLD) {
            self.count = self.count.saturating_add(1);
            self.last_stall = Some(now);
        }
    }

    pub(crate) fn is_recent(&self, now: Duration) -> bool {
        self.last_stall.is_some_and(|at| now.saturating_sub(at) < STALL_WARNING_DURATION)
    }

    /// Twice the threshold keeps the warning from appearing between the end of a broadcast and the end of its session.
    pub(crate) fn is_ongoing(&self, now: Duration) -> bool {
        self.last_frame.is_some_and(|at| now.saturating_sub(at) > 2 * STALL_THRESHOLD)
    }
}
