//! Relates a track's timestamps to wall-clock time, by which receivers synchronize audio and video (RFC 3550, 6.4.1).

use crate::MediaTime;
use std::time::Duration;

/// Arrivals count for one to two windows, because the source's delay changes. The windows of all tracks end together, so they follow a change together.
const WINDOW_SECONDS: u64 = 2;
/// After a pause this long the source may have another delay, so earlier arrivals count only for this much longer.
const PAUSE: Duration = Duration::from_secs(1);
/// Seconds from 1900 to 1970.
const NTP_UNIX_EPOCH: u64 = 2_208_988_800;

/// The least arrival time minus timestamp, in the current and the previous window.
#[derive(Debug, Clone, Copy)]
struct LeastTransit {
    current: MediaTime,
    previous: MediaTime,
}

/// Follows the source's sender reports. SRS sends none, so the frames with the least delay stand in for them.
#[derive(Debug, Default)]
pub struct Clock {
    /// The NTP timestamp and the media time of the source's last report.
    reported: Option<(u64, MediaTime)>,
    transit: Option<LeastTransit>,
    window_end: Duration,
    last_arrival: Duration,
}

impl Clock {
    pub(super) const fn report(&mut self, ntp: u64, time: MediaTime) {
        self.reported = Some((ntp, time));
    }

    pub(super) const fn forget_reports(&mut self) {
        self.reported = None;
    }

    pub fn arrive(&mut self, now: Duration, time: MediaTime) {
        let transit = MediaTime::from(now) - time;
        let paused = now.saturating_sub(self.last_arrival) >= PAUSE;
        self.last_arrival = now;
        let LeastTransit { current, previous } =
            self.transit.get_or_insert(LeastTransit { current: transit, previous: transit });
        if paused || now >= self.window_end {
            *previous = std::mem::replace(current, transit);
            let aligned = Duration::from_secs((now.as_secs() / WINDOW_SECONDS + 1) * WINDOW_SECONDS);
            self.window_end = if paused { now + PAUSE } else { aligned };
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
        self.least_transit().map(|transit| MediaTime::from(now) - transit)
    }

    pub(super) fn least_transit(&self) -> Option<MediaTime> {
        self.transit.map(|least| least.current.min(least.previous))
    }
}

/// The wall clock of one viewer's sender reports. It leaves out the changes of delay that all tracks share.
///
/// Chromium fits a line through each track's last 20 reports. A step that one track reports before the other has started would offset the two
/// for that long.
#[derive(Debug, Default)]
pub struct ReportClock {
    first_transit: Option<MediaTime>,
}

impl ReportClock {
    /// The time to pass to [`Clock::sender_report`] of every track when the time of day is `unix`.
    pub fn time(&mut self, unix: Duration, audio: &Clock) -> Duration {
        let Some(transit) = audio.least_transit() else { return unix };
        let change = (transit - *self.first_transit.get_or_insert(transit)).millis();
        let amount = Duration::from_millis(change.unsigned_abs());
        if change > 0 { unix.saturating_sub(amount) } else { unix.saturating_add(amount) }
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
        let mut clock = Clock::default();
        let at = Duration::from_millis;
        let unix = Duration::from_secs(100);
        assert_eq!(clock.sender_report(at(1_000), unix), None);
        clock.arrive(at(1_000), ms(500));
        clock.arrive(at(1_070), ms(533));
        assert_eq!(clock.sender_report(at(2_000), unix), Some((ntp(unix), ms(1_500))));
        clock.report(5, ms(6));
        assert_eq!(clock.sender_report(at(3_000), unix), Some((5, ms(6))));
    }

    #[test]
    fn reports_stay_linear_when_the_delay_of_both_tracks_changes() {
        let mut audio = Clock::default();
        let mut video = Clock::default();
        let mut viewer = ReportClock::default();
        for time in (0..20_000_i64).step_by(20) {
            // A converter starts 600 ms late, catches up, and later falls 300 ms behind. Video starts later, on its own time base.
            let delay = if time < 10_000 { (600 - time / 4).max(0) } else { 300 };
            let now = Duration::from_millis((time + delay).cast_unsigned());
            audio.arrive(now, ms(time));
            if time >= 1_500 {
                video.arrive(now, ms(time + 70_000));
            }
            let unix = viewer.time(Duration::from_secs(100) + now, &audio);
            let (reported, at) = audio.sender_report(now, unix).unwrap();
            assert_eq!(reported, ntp(Duration::from_millis((100_600 + at.millis()).cast_unsigned())));
            assert_eq!(video.sender_report(now, unix), (time >= 1_500).then_some((reported, at + ms(70_000))));
        }
    }

    #[test]
    fn longer_delay_applies_a_second_after_a_pause() {
        let mut clock = Clock::default();
        let at = Duration::from_millis;
        for (now, time) in [(0, 0), (1_500, 1_000), (2_000, 1_500), (2_500, 2_000)] {
            clock.arrive(at(now), ms(time));
        }
        assert_eq!(clock.live(at(2_500)), Some(ms(2_000)));
    }
}
