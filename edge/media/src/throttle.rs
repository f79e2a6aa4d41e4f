//! Bounds the pace of a publisher that sends a file as fast as it can, so that packaging and recording keep up with it.

use crate::{MediaTime, time::ms};
use std::time::Duration;

/// A publisher may send this many times as fast as real time.
const SPEED_MAX: i64 = 8;
/// How much media it may send at once: at its start, and later, to catch up after a stall.
const BURST_AT_START: MediaTime = ms(1_000);
const BURST_MAX: MediaTime = ms(10_000);
/// A converted track may be this far behind its input. At about twice that, the packager continues without it.
const CONVERSION_LAG_MAX: MediaTime = ms(1_000);

#[derive(Debug, Default)]
pub struct Throttle {
    /// The timestamp that a live publisher had at time 0.
    live_offset: Option<MediaTime>,
    /// The highest timestamp that is permitted, and when that was.
    limit: Option<(MediaTime, Duration)>,
}

impl Throttle {
    /// How long to wait before more is read from a publisher that has reached `position`.
    pub fn delay(&mut self, now: Duration, position: MediaTime) -> Duration {
        let (limit, at) = self.limit.unwrap_or((position + BURST_AT_START, now));
        let elapsed = MediaTime::from(now.saturating_sub(at)).ticks(90_000);
        let limit =
            (limit + MediaTime::from_ticks(elapsed.saturating_mul(SPEED_MAX), 90_000)).min(position + BURST_MAX);
        self.limit = Some((limit, now));
        Duration::from_millis(((position - limit).millis() / SPEED_MAX).max(0).cast_unsigned())
    }

    /// How long a publisher waits whose conversion is `lag` behind. That slows it down as far as real time, and no further.
    pub fn conversion_delay(&mut self, now: Duration, position: MediaTime, lag: MediaTime) -> Duration {
        let offset = position - MediaTime::from(now);
        let lead = offset - *self.live_offset.get_or_insert(offset);
        let delay = if lag > CONVERSION_LAG_MAX { lead.millis().max(0) } else { 0 };
        Duration::from_millis(delay.cast_unsigned())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// When the last of 60 s of frames is read, in milliseconds. `sent` is when each is available.
    fn duration(sent: impl Fn(u64) -> u64) -> u128 {
        let mut throttle = Throttle::default();
        let mut now = Duration::ZERO;
        for time in (0..=60_000).step_by(40) {
            now = now.max(Duration::from_millis(sent(time)));
            now += throttle.delay(now, ms(time.cast_signed()));
        }
        now.as_millis()
    }

    #[test]
    fn a_file_is_read_at_eight_times_its_speed() {
        assert_eq!(duration(|_| 0), 59_000 / 8);
    }

    #[test]
    fn a_lagging_conversion_holds_back_a_file_but_not_a_live_encoder() {
        let mut throttle = Throttle::default();
        let mut delay =
            |now, position, lag| throttle.conversion_delay(Duration::from_millis(now), ms(position), ms(lag));
        assert_eq!(delay(100, 500, 0), Duration::ZERO);
        assert_eq!(delay(1_100, 4_500, 1_000), Duration::ZERO);
        assert_eq!(delay(1_100, 4_500, 1_100), Duration::from_secs(3));
        assert_eq!(delay(4_100, 4_500, 3_000), Duration::ZERO);
    }

    #[test]
    fn a_live_encoder_never_waits_even_after_a_stall() {
        assert_eq!(duration(|time| time), 60_000);
        assert_eq!(duration(|time| if time > 51_000 { 60_000 } else { time }), 60_000);
    }
}
