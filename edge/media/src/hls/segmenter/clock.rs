//! Estimates the wall-clock time of timestamps.
//!
//! Transit is a frame's arrival time minus its timestamp. Frames can be late but not early, so the lowest of the recent transits is the best estimate.

use crate::MediaTime;

/// A source starts or resumes with a burst of old frames, which is over after this long.
const SETTLE_MS: i64 = 150;
/// A pause in arrivals that is this much longer than the step of the timestamps is a dropout.
const DROPOUT_MS: i64 = 1_000;
/// Transits are remembered for one to two of these, so the estimate follows drift but not brief congestion.
const INTERVAL_MS: i64 = 10_000;
/// Dates continue without a gap while they are at most this far behind the estimate.
const BEHIND_MAX_MS: u64 = 100;
/// Dates that are further ahead lose a millisecond per segment. That is their resolution, and outweighs the drift of an encoder's clock.
const AHEAD_MAX_MS: u64 = 500;

#[derive(Debug, Default)]
pub(super) struct WallClock {
    now: i64,
    transit: Option<i64>,
    /// When it began to settle. 0 if it need not.
    settling_since: i64,
    dropout_at: Option<i64>,
    interval_start: i64,
    /// The least transit in the previous interval and in this one.
    least: [i64; 2],
    /// Frames up to this timestamp are replayed, so their arrival says nothing.
    replayed_until: Option<MediaTime>,
}

impl WallClock {
    /// A clock that need not settle, because `newest` is known to end the burst.
    pub(super) fn after_replay(unix_ms: u64, newest: MediaTime) -> Self {
        let mut clock = Self::default();
        clock.observe(unix_ms, newest);
        Self { settling_since: 0, replayed_until: Some(newest), ..clock }
    }

    pub(super) fn observe(&mut self, unix_ms: u64, timestamp: MediaTime) {
        self.now = unix_ms.cast_signed();
        if Some(timestamp) <= self.replayed_until {
            return;
        }
        let transit = self.now - timestamp.millis();
        let previous = self.transit.replace(transit);
        if previous.is_none_or(|previous| transit - previous >= DROPOUT_MS) {
            // A source that always sends in bursts would never settle.
            if previous.is_none() || self.dropout_at.replace(self.now).is_none_or(|at| self.now - at >= INTERVAL_MS) {
                self.settling_since = self.now;
            }
            self.interval_start = self.now;
            self.least = [transit; 2];
        } else if (self.now - self.interval_start).abs() >= INTERVAL_MS {
            self.interval_start = self.now;
            self.least = [self.least[1], transit];
        }
        self.least[1] = self.least[1].min(transit);
    }

    pub(super) const fn is_settled(&self) -> bool {
        (self.now - self.settling_since).abs() >= SETTLE_MS
    }

    pub(super) const fn now(&self) -> u64 {
        self.now.cast_unsigned()
    }

    /// The date of a segment that starts at `timestamp`, after one that ended at the date `previous_end`.
    pub(super) fn date(&self, timestamp: MediaTime, previous_end: Option<u64>) -> u64 {
        let estimate = u64::try_from(timestamp.millis() + self.least[0].min(self.least[1])).unwrap_or(0);
        match previous_end {
            Some(end) if end > estimate + AHEAD_MAX_MS => end - 1,
            Some(end) if end + BEHIND_MAX_MS >= estimate => end,
            _ => estimate,
        }
    }
}
