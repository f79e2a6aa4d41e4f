//! Limits the video rate of a viewer whose link is slower than the smallest rendition.
//!
//! After lasting congestion the limit starts a little below what arrived. It falls with each further sign of congestion,
//! grows without one, and ends when it is well above the video's rate.

use super::{LOSS_PERCENT_MAX, QUEUE_MAX, Report, USABLE_PERCENT};
use std::time::Duration;

/// Congestion must last this long, which the queue of a keyframe or a burst of loss does not.
const CONGESTION_DURATION: Duration = Duration::from_millis(900);
/// Without a queue, less loss than this is taken for a radio link's, which a lower rate would not reduce.
const POLICED_LOSS_PERCENT: u64 = 35;
/// While the rate is limited, a queue above this lowers it before packets are lost.
const THROTTLED_QUEUE_MAX: Duration = Duration::from_millis(60);
const DECREASE_PERCENT: u64 = 75;
/// The rate stays for this long after a decrease, until reports describe the new one.
const HOLD_DURATION: Duration = Duration::from_millis(700);
/// The rate grows by its own size in this time.
const GROWTH_DURATION: Duration = Duration::from_secs(10);
/// Bytes per second.
const RATE_MIN: u64 = 8_000;
/// The limit ends at this multiple of the video's rate.
const RELEASE_FACTOR: u64 = 2;
/// Unused rate is saved for this long. It exceeds the longest interval between two polls.
const BURST_DURATION: Duration = Duration::from_millis(60);

#[derive(Debug, Clone, Copy)]
struct Limit {
    /// Bytes per second.
    rate: u64,
    /// It may change again from this time, and grows in proportion to the time since.
    changed_at: Duration,
    /// When the link will have carried what was sent.
    busy_until: Duration,
}

#[derive(Debug, Default)]
pub struct Throttle {
    limit: Option<Limit>,
    congested_since: Option<Duration>,
}

impl Throttle {
    #[inline]
    pub const fn is_active(&self) -> bool {
        self.limit.is_some()
    }

    #[inline]
    pub fn is_open(&self, now: Duration) -> bool {
        self.limit.is_none_or(|limit| limit.busy_until <= now)
    }

    #[inline]
    pub fn spend(&mut self, now: Duration, len: usize) {
        if let Some(limit) = &mut self.limit {
            let duration = Duration::from_micros(len as u64 * 1_000_000 / limit.rate);
            limit.busy_until = limit.busy_until.max(now.saturating_sub(BURST_DURATION)) + duration;
        }
    }

    /// `video_rate` is in bytes per second. Returns whether the limit begins with this report.
    pub fn observe(&mut self, now: Duration, report: Report, video_rate: u64) -> bool {
        let queue = report.timing.map_or(Duration::ZERO, |timing| timing.queue);
        let Some(limit) = &mut self.limit else {
            let is_congested = queue > QUEUE_MAX
                || report.loses(if queue > super::PROBE_QUEUE_MAX { LOSS_PERCENT_MAX } else { POLICED_LOSS_PERCENT });
            if !is_congested {
                self.congested_since = None;
                return false;
            }
            let since = *self.congested_since.get_or_insert(now);
            if now < since + CONGESTION_DURATION {
                return false;
            }
            self.congested_since = None;
            let rate = (report.arrived(video_rate) * USABLE_PERCENT / 100).max(RATE_MIN);
            self.limit = Some(Limit { rate, changed_at: now + HOLD_DURATION, busy_until: now + queue });
            return true;
        };
        let Some(elapsed) = now.checked_sub(limit.changed_at) else { return false };
        if queue > THROTTLED_QUEUE_MAX || report.loses(LOSS_PERCENT_MAX) {
            limit.rate = (limit.rate * DECREASE_PERCENT / 100).max(RATE_MIN);
            limit.changed_at = now + HOLD_DURATION;
            limit.busy_until = limit.busy_until.max(now + queue);
        } else {
            // A long time without reports proves nothing.
            let growth = elapsed.min(2 * HOLD_DURATION).as_millis() * u128::from(limit.rate);
            limit.rate += u64::try_from(growth / GROWTH_DURATION.as_millis()).unwrap_or_default();
            limit.changed_at = now;
            if limit.rate > RELEASE_FACTOR * video_rate {
                self.limit = None;
            }
        }
        false
    }
}
