//! Puts the tracks of a session on one continuous timeline.
//!
//! They start as `RTP-Info` says if that is plausible, and otherwise as they arrive. Sender reports then align the others to the first track.
//! The first track to cross a jump chooses a shift, which the others adopt.
//!
//! Stalls, bursts and batches move arrival times, so no timestamp is corrected for what a delay can explain.

mod track;

use super::drift::is_near;
use crate::ms;
use media::{MediaTime, TrackKind};
use std::time::Duration;
use track::{Offer, Position, Report, TrackClock};

/// It leaves room for tracks that start earlier than the first.
const START: MediaTime = ms(60_000);
/// How far timestamps and arrival times may disagree.
const ARRIVAL_TOLERANCE: MediaTime = ms(600);
/// Smaller errors are left alone: at first, and later, when reports may only jitter.
const FIRST_SYNC_TOLERANCE: MediaTime = ms(15);
const SYNC_TOLERANCE: MediaTime = ms(80);
/// How far apart tracks may arrive without sender reports.
const SKEW_MAX: MediaTime = ms(1_000);
/// How far apart tracks may arrive if sender reports say so.
const REPORTED_SKEW_MAX: MediaTime = ms(3_000);
/// Without another track to compare with, a clock rate is corrected only if it is wrong by this factor.
const RATE_FACTOR_MAX: u32 = 8;
/// A clock that is this much too fast can have each step removed as a jump, and so stay near the other tracks.
const JUMPING_RATE_FACTOR: u32 = 3;
/// A camera's clock may be slower than ours by one part in this many.
const DRIFT_DIVISOR: u32 = 1_000;

#[derive(Debug, Default)]
pub(super) struct Clock {
    tracks: Vec<TrackClock>,
    /// The time at which `RTP-Info` lets all tracks start.
    announced_start: Option<MediaTime>,
    /// How far the least delayed frame of the first track was ahead of [`slowest_clock`].
    live_offset: Option<MediaTime>,
}

fn slowest_clock(now: Duration) -> MediaTime {
    (now - now / DRIFT_DIVISOR).into()
}

impl Clock {
    pub(super) fn add(&mut self, kind: TrackKind, rate: u32, announced_start: Option<u32>) {
        self.tracks.push(TrackClock::new(kind, rate, announced_start));
    }

    pub(super) fn set_rate(&mut self, index: usize, rate: u32) {
        if let Some(track) = self.tracks.get_mut(index) {
            track.rate = rate;
            track.announced_rate = rate;
            track.is_rate_proven = false;
        }
    }

    pub(super) fn needs_arrival_times(&self) -> bool {
        self.tracks.iter().any(TrackClock::repeats_timestamps)
    }

    fn position(&self, now: Duration) -> MediaTime {
        self.tracks.iter().filter_map(|track| Some(track.position?.at(now))).max().unwrap_or(START)
    }

    /// Takes a track's first packet.
    pub(super) fn start(&mut self, now: Duration, index: usize, timestamp: u32) {
        let by_arrival = self.position(now);
        let Some(track) = self.tracks.get_mut(index) else { return };
        let mut time = by_arrival;
        if let Some(start) = track.announced_start {
            let since_start = track.span(start, timestamp);
            let session_start = *self.announced_start.get_or_insert(by_arrival - since_start);
            let announced = session_start + since_start;
            if (announced - by_arrival).abs() <= SKEW_MAX {
                time = announced;
            }
        }
        track.position = Some(Position { timestamp, time, newest: time, arrival: now });
    }

    /// A frame's presentation timestamp. `None` for audio that is far ahead, or overlaps earlier audio after a correction.
    pub(super) fn frame(&mut self, now: Duration, index: usize, timestamp: u32) -> Option<MediaTime> {
        self.align(now, index);
        // After a stall, the old packets that were queued are followed at once by live ones. That gap is no jump.
        let live = self.live_offset.map_or(MediaTime::MIN, |offset| slowest_clock(now) + offset);
        let session = self.position(now).max(live);
        let track = self.tracks.get_mut(index)?;
        let previous = track.position?;
        let mut time = track.time(timestamp)?;
        let latest = track.latest();
        track.expire_offer(now);
        let is_repeated = latest.is_some() && timestamp == previous.timestamp;
        track.count_frame(is_repeated);
        if !is_repeated && track.has_jumped(time, previous.newest, session) {
            time = time + self.cross_jump(now, index, time)?;
        }
        let is_ahead = index > 0 && self.is_ahead(now, time);
        let track = self.tracks.get_mut(index)?;
        let shown = if is_repeated {
            previous.at(now).max(previous.newest + ms(1))
        } else if latest.is_some() && time <= previous.newest && !track.is_b_frame(time, previous.newest) {
            previous.newest + ms(1)
        } else {
            time
        };
        let position = if shown >= previous.newest {
            Position { timestamp, time, newest: shown, arrival: now }
        } else {
            Position { timestamp, time, ..previous }
        };
        track.position = Some(position);
        let is_usable = track.is_video || (Some(shown) > latest && !is_ahead);
        if is_usable {
            track.remember(shown);
        }
        let ends_window = track.meter.push(now, timestamp);
        if index == 0 {
            let offset = position.newest - slowest_clock(now);
            self.live_offset = self.live_offset.max(Some(offset));
        } else {
            self.measure_skew(now, index);
        }
        if ends_window {
            self.correct_drift(now, index);
        }
        is_usable.then_some(shown)
    }

    /// Returns the shift that continues the track.
    fn cross_jump(&mut self, now: Duration, index: usize, time: MediaTime) -> Option<MediaTime> {
        let track = self.tracks.get_mut(index)?;
        let position = track.position?;
        let next = position.newest + track.interval();
        let by_arrival = position.at(now);
        let gapless = next - time;
        let own = if by_arrival - next > ARRIVAL_TOLERANCE { by_arrival - time } else { gapless };
        let agree = |a: MediaTime, b: MediaTime| (a - b).abs() <= ARRIVAL_TOLERANCE;
        let adopted = match track.offer.take() {
            Some(Offer { shift, .. }) if agree(shift, own) || agree(shift, gapless) => Some(shift),
            _ => None,
        };
        for (other, track) in self.tracks.iter_mut().enumerate() {
            track.forget_reports();
            if other != index && adopted.is_none() {
                track.offer = Some(Offer { shift: own, since: now });
            }
        }
        Some(adopted.unwrap_or(own))
    }

    /// `ntp` is in the format of RFC 3550.
    pub(super) fn report(&mut self, index: usize, timestamp: u32, ntp: u64) {
        if ntp == 0 {
            return;
        }
        let wall = crate::media_time((ntp >> 16).cast_signed(), 1 << 16);
        let report = Report { timestamp, wall };
        for (other, track) in self.tracks.iter_mut().enumerate().skip(1) {
            if index == 0 {
                track.first_report = Some(report);
            } else if index == other {
                track.own_report = Some(report);
            }
        }
    }

    /// Aligns a track to the first by their sender reports. The wall clock can step between the two reports, so all but
    /// a small first error must be seen twice.
    fn align(&mut self, now: Duration, index: usize) -> Option<()> {
        let [first, track] = self.tracks.get_disjoint_mut([0, index]).ok()?;
        let own_report = track.own_report?;
        let first_report = track.first_report?;
        let error = track.wall_offset(own_report)? - first.wall_offset(first_report)?;
        track.forget_reports();
        let skew = track.position?.at(now) + error - first.position?.at(now);
        if skew.abs() > REPORTED_SKEW_MAX {
            track.sync_error = None;
            return None;
        }
        let corrects = match track.sync_error {
            None => (FIRST_SYNC_TOLERANCE..=ARRIVAL_TOLERANCE).contains(&error.abs()),
            Some(previous) => error.abs() > SYNC_TOLERANCE && (error - previous).abs() < SYNC_TOLERANCE,
        };
        if corrects {
            track.shift(error);
            track.sync_error = Some(MediaTime::ZERO);
        } else {
            track.sync_error = Some(error);
        }
        Some(())
    }

    /// The first track is somewhere between its newest frame and the time that has passed since, because both may have stalled.
    fn measure_skew(&mut self, now: Duration, index: usize) -> Option<()> {
        let first = self.tracks.first()?.position?;
        let track = self.tracks.get_mut(index)?;
        let own = track.position?.newest;
        let skew = own.clamp(first.newest, first.at(now)) - own;
        if track.least_skew.is_none_or(|least| skew.abs() < least.abs()) {
            track.least_skew = Some(skew);
        }
        Some(())
    }

    /// The clock rate that a track should change to, if any.
    ///
    /// A slow network or a fast server affects all tracks, but a wrong clock only one. So a track is compared with
    /// another that keeps its announced rate. A corrected track does not serve for that.
    fn better_rate(&self, index: usize) -> Option<u32> {
        let track = self.tracks.get(index)?;
        if track.is_rate_proven || track.keeps_announced_rate() {
            if track.rate == track.announced_rate {
                return None;
            }
            return Some(track.announced_rate);
        }
        let rate = track.meter.rate()?;
        let is_wrong = if self.tracks.len() == 1 {
            rate.max(track.rate) / RATE_FACTOR_MAX > rate.min(track.rate)
        } else {
            // The windows of two tracks can see different delays, but only a wrong rate drives the tracks apart.
            let witness = self.tracks.iter().find(|other| other.keeps_announced_rate())?;
            let is_apart = (witness.position?.newest - track.position?.newest).abs() > SKEW_MAX;
            !is_near(rate, track.rate, 25) && (is_apart || rate / JUMPING_RATE_FACTOR > track.rate)
        };
        is_wrong.then_some(rate)
    }

    /// Corrects a track's rate at the end of its meter's window, and realigns it after that or after two skewed windows.
    fn correct_drift(&mut self, now: Duration, index: usize) -> Option<()> {
        if self.tracks.iter().all(TrackClock::keeps_announced_rate) {
            for track in &mut self.tracks {
                track.is_rate_proven = true;
            }
        }
        let rate = self.better_rate(index);
        let first = self.tracks.first()?.position;
        let track = self.tracks.get_mut(index)?;
        track.rate = rate.unwrap_or(track.rate);
        let least = track.least_skew.take()?;
        let skew = if rate.is_some() { first?.at(now) - track.position?.at(now) } else { least };
        let skew_max = if track.sync_error.is_some() { REPORTED_SKEW_MAX } else { SKEW_MAX };
        let is_skewed = skew.abs() > skew_max;
        let realigns = (is_skewed && track.was_skewed) || rate.is_some();
        track.was_skewed = is_skewed && !realigns;
        if realigns {
            track.shift(skew);
        }
        Some(())
    }

    /// Whether audio is so far ahead that it would hold up the first track.
    fn is_ahead(&self, now: Duration, time: MediaTime) -> bool {
        let Some(first) = self.tracks.first() else { return false };
        first.position.is_some_and(|position| time - position.at(now) > REPORTED_SKEW_MAX)
    }
}

#[cfg(test)]
mod busy_tests;

#[cfg(test)]
mod tests {
    use super::*;

    /// The distance of audio from video after each second. The closures give audio's timestamp and its report's error, in milliseconds.
    fn skews(seconds: u32, audio: impl Fn(u32) -> u32, report: impl Fn(u32) -> Option<i32>) -> Vec<i64> {
        let mut clock = Clock::default();
        let mut skews = vec![0; seconds as usize];
        for (index, kind) in [TrackKind::Video, TrackKind::Audio].into_iter().enumerate() {
            clock.add(kind, 1_000, None);
            clock.start(Duration::ZERO, index, 0);
        }
        for millis in (0..seconds * 1_000).step_by(40) {
            let now = Duration::from_millis(millis.into());
            let second = millis / 1_000;
            if let Some(error) = report(second).filter(|_| millis % 1_000 == 0) {
                clock.report(0, millis, u64::from(second + 1) << 32);
                clock.report(1, audio(millis).wrapping_add_signed(error), u64::from(second + 1) << 32);
            }
            if let Some((video, audio)) = clock.frame(now, 0, millis).zip(clock.frame(now, 1, audio(millis))) {
                skews[second as usize] = (audio - video).millis();
            }
        }
        skews
    }

    #[test]
    fn only_repeated_timestamps_need_arrival_times() {
        let mut clock = Clock::default();
        clock.add(TrackKind::Video, 1_000, None);
        clock.start(Duration::ZERO, 0, 0);
        for (millis, timestamp, expected) in [(0, 0, false), (40, 40, false), (80, 40, true), (120, 120, true)] {
            clock.frame(Duration::from_millis(millis), 0, timestamp);
            assert_eq!(clock.needs_arrival_times(), expected, "{millis}");
        }
    }

    #[test]
    fn sender_reports_align_audio_unless_they_jitter_or_are_implausible() {
        let errors = [40, 0, 0, -200, -200, 9_000, 9_000];
        assert_eq!(
            skews(7, |millis| millis, |second| Some(errors[second as usize])),
            [-40, -40, -40, -40, 200, 200, 200]
        );
    }

    #[test]
    fn two_days_of_drift_and_wraps_keep_the_tracks_together() {
        for (has_reports, limit) in [(true, ms(100)), (false, ms(1_100))] {
            let mut clock = Clock::default();
            clock.add(TrackKind::Video, 90_000, None);
            clock.add(TrackKind::Audio, 48_000, None);
            (0..2).for_each(|index| clock.start(Duration::ZERO, index, 0));
            for second in (0..2 * 86_400_u32).step_by(4) {
                let [video, audio] = [(0, 90_000), (1, 48_005)].map(|(index, rate)| {
                    clock.report(index, second.wrapping_mul(rate), (u64::from(has_reports) * u64::from(second)) << 32);
                    clock.frame(Duration::from_secs(second.into()), index, second.wrapping_mul(rate)).unwrap()
                });
                assert!(video == START + ms(1_000 * i64::from(second)) && (audio - video).abs() < limit, "{second}");
            }
        }
    }

    #[test]
    fn a_step_of_any_size_keeps_the_tracks_in_sync() {
        for (step, at) in (-3_000..3_000).step_by(37).flat_map(|step| [(step, 2_000), (step, 2_040)]) {
            let mut clock = Clock::default();
            let mut offsets = [None; 2];
            for (index, kind) in [TrackKind::Video, TrackKind::Audio].into_iter().enumerate() {
                clock.add(kind, 1_000, None);
                clock.start(Duration::ZERO, index, 0);
            }
            for millis in (0..4_000_u32).step_by(20) {
                let timestamp = millis.wrapping_add_signed(if millis < at { 0 } else { step });
                for (index, offset) in offsets.iter_mut().enumerate().skip((millis % 200 != 0).into()) {
                    *offset = clock
                        .frame(Duration::from_millis(millis.into()), index, timestamp)
                        .map(|time| time - ms(millis.into()));
                }
            }
            assert_eq!(offsets[0], offsets[1], "{step} at {at}");
        }
    }

    #[test]
    fn a_drifting_or_stuck_audio_clock_stays_near_the_video() {
        let worst = |skews: Vec<i64>| skews.into_iter().map(i64::abs).max().unwrap();
        for per_mille in [995, 1_005] {
            assert!(worst(skews(600, |millis| millis * per_mille / 1_000, |_| Some(0))) < 100);
            assert!(worst(skews(600, |millis| millis * per_mille / 1_000, |_| None)) < 1_100);
        }
        assert_eq!(worst(skews(10, |_| 0, |_| None)), 0);
    }
}
