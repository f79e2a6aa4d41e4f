//! Relates a track's timestamps to wall-clock time, by which receivers synchronize audio and video (RFC 3550, 6.4.1).

use crate::MediaTime;
use std::time::Duration;

/// Arrivals count for one to two windows, because the sender's clock drifts.
const WINDOW: Duration = Duration::from_secs(5);
/// After a pause this long the source may have another delay, so earlier arrivals count only for this much longer.
const PAUSE: Duration = Duration::from_secs(1);
/// Seconds from 1900 to 1970.
const NTP_UNIX_EPOCH: u64 = 2_208_988_800;

/// Follows the source's sender reports. SRS sends none, so the frames with the least delay stand in for them.
#[derive(Debug, Default)]
pub struct Clock {
    reported: Option<(u64, MediaTime)>,
    /// The least arrival time minus timestamp, in the current and the previous window.
    transit: Option<(MediaTime, MediaTime)>,
    window_end: Duration,
    last_arrival: Duration,
}

impl Clock {
    pub(super) const fn report(&mut self, ntp: u64, time: MediaTime) {
        self.reported = Some((ntp, time));
    }

    pub fn arrive(&mut self, now: Duration, time: MediaTime) {
        let transit = MediaTime::from(now) - time;
        let paused = now.saturating_sub(std::mem::replace(&mut self.last_arrival, now)) >= PAUSE;
        let (current, previous) = self.transit.get_or_insert((transit, transit));
        if paused || now >= self.window_end {
            *previous = std::mem::replace(current, transit);
            self.window_end = now + if paused { PAUSE } else { WINDOW };
        }
        *current = transit.min(*current);
    }

    /// An NTP timestamp and the media time of the same instant. `unix` is the time of day at `now`.
    pub fn sender_report(&self, now: Duration, unix: Duration) -> Option<(u64, MediaTime)> {
        self.reported.or_else(|| Some((ntp(unix), self.live(now)?)))
    }

    /// How long ago a frame with this timestamp would have arrived with the least delay.
    pub fn age(&self, now: Duration, time: MediaTime) -> Duration {
        Duration::from_millis(self.live(now).map_or(0, |live| (live - time).millis().max(0).cast_unsigned()))
    }

    /// The timestamp of a frame that arrives at `now` with the least delay.
    pub(super) fn live(&self, now: Duration) -> Option<MediaTime> {
        self.transit.map(|(current, previous)| MediaTime::from(now) - current.min(previous))
    }
}

/// A time of day as a 64-bit NTP timestamp.
pub fn ntp(unix: Duration) -> u64 {
    let fraction = (u64::from(unix.subsec_nanos()) << 32) / 1_000_000_000;
    ((unix.as_secs() + NTP_UNIX_EPOCH) << 32) | fraction
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::time::ms;

    #[test]
    fn sender_reports_take_precedence_over_the_fastest_arrival() {
        let (mut clock, at, unix) = (Clock::default(), Duration::from_millis, Duration::from_secs(100));
        assert_eq!(clock.sender_report(at(1_000), unix), None);
        clock.arrive(at(1_000), ms(500));
        clock.arrive(at(1_070), ms(533));
        assert_eq!(clock.sender_report(at(2_000), unix), Some((ntp(unix), ms(1_500))));
        clock.report(5, ms(6));
        assert_eq!(clock.sender_report(at(3_000), unix), Some((5, ms(6))));
    }

    #[test]
    fn longer_delay_applies_a_second_after_a_pause() {
        let (mut clock, at) = (Clock::default(), Duration::from_millis);
        for (now, time) in [(0, 0), (1_500, 1_000), (2_000, 1_500), (2_500, 2_000)] {
            clock.arrive(at(now), ms(time));
        }
        assert_eq!(clock.live(at(2_500)), Some(ms(2_000)));
    }
}
