//! Limits how fast packets go to one receiver, so that a keyframe or a backlog does not leave in one burst.
//!
//! It is a token bucket of bytes, which fills at a multiple of the stream's bitrate.

use super::Mono;
use std::time::Duration;

/// The minimum pacing rates in bytes per second: 10 Mbit/s to a viewer, 100 Mbit/s to a media node, whose receive buffer is smaller than a GOP.
const VIEWER_MIN: u64 = 1_250_000;
const NODE_MIN: u64 = 12_500_000;
/// The pacing rate as a multiple of the stream's bitrate, so that a lagging receiver catches up.
const TIMES: u64 = 3;
/// The minimum burst size in bytes, which lets a typical video frame go out at once.
const BURST_MIN: u64 = 16_000;
/// How long unused budget accumulates.
const SAVED: Duration = Duration::from_millis(10);

#[derive(Debug, Clone, Copy)]
pub(in crate::protocols::webrtc::gateway) struct Pace {
    least: u64,
    left: u64,
    at: Mono,
}

impl Pace {
    pub(in crate::protocols::webrtc::gateway) const fn viewer() -> Self {
        Self { least: VIEWER_MIN, left: 0, at: Mono::ZERO }
    }

    pub(in crate::protocols::webrtc::gateway) const fn node() -> Self {
        Self { least: NODE_MIN, left: 0, at: Mono::ZERO }
    }

    /// Adds the budget for the time since the last call. `rate` is the stream's, in bytes per second.
    pub(in crate::protocols::webrtc::gateway) fn refill(&mut self, now: Mono, rate: u64) {
        let rate = rate.saturating_mul(TIMES).max(self.least);
        let bytes =
            |time: Duration| u64::try_from(time.as_micros()).unwrap_or(u64::MAX).saturating_mul(rate) / 1_000_000;
        let most = bytes(SAVED).max(BURST_MIN);
        self.left = self.left.saturating_add(bytes(now.saturating_sub(self.at))).min(most);
        self.at = now;
    }

    /// Lowers the budget to at most `bytes`.
    pub(in crate::protocols::webrtc::gateway) fn cap(&mut self, bytes: u64) {
        self.left = self.left.min(bytes);
    }

    /// Whether any budget is left.
    pub(in crate::protocols::webrtc::gateway) const fn is_open(&self) -> bool {
        self.left > 0
    }

    /// Deducts sent bytes from the budget. The last packet may exceed it.
    pub(in crate::protocols::webrtc::gateway) const fn spend(&mut self, bytes: usize) {
        self.left = self.left.saturating_sub(bytes as u64);
    }
}
