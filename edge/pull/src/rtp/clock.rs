//! Puts the tracks of a session on one continuous timeline.
//!
//! They start as `RTP-Info` says if that is plausible, and otherwise as they arrive. Sender reports then align the others to the first track.
//! The first track to cross a jump chooses a shift, which the others adopt.
//!
//! Stalls, bursts and batches move arrival times, so no timestamp is corrected for what a delay can explain.

use super::drift::{Meter, is_near};
use crate::ms;
use media::{MediaTime, TrackKind};
use std::{collections::VecDeque, time::Duration};

/// It leaves room for tracks that start earlier than the first.
const START: MediaTime = ms(60_000);
/// A frame that is further before its expected time has jumped, unless it is a B-frame.
const JITTER_MAX: MediaTime = ms(250);
/// How far timestamps and arrival times may disagree.
const ARRIVAL_TOLERANCE: MediaTime = ms(600);
/// Frames that are decoded before a B-frame but shown after it, and the time that they span.
const REORDERED_FRAMES_MAX: usize = 5;
const REORDERING_MAX: MediaTime = ms(5_000);
/// Tracks cross the same jump within this time.
const OFFER_TIMEOUT: Duration = Duration::from_secs(3);
const HISTORY_FRAMES: usize = 16;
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
/// A track is timed by its arrival for this many frames after it has repeated a timestamp.
const REPEAT_MEMORY_FRAMES: u8 = 250;

#[derive(Debug, Clone, Copy)]
struct Position {
    /// The previous timestamp and its time.
    timestamp: u32,
    time: MediaTime,
    /// The latest time, and when it arrived.
    newest: MediaTime,
    arrival: Duration,
}

impl Position {
    fn at(&self, now: Duration) -> MediaTime {
        self.newest + now.saturating_sub(self.arrival).into()
    }
}

/// Maps the RTP timestamps of one track to the session's timeline.
#[derive(Debug, Default)]
struct TrackClock {
    rate: u32,
    announced_rate: u32,
    /// All tracks have kept real time at their announced rates, so a later difference is a delay.
    is_rate_proven: bool,
    /// It counts down from [`REPEAT_MEMORY_FRAMES`].
    repeat_memory: u8,
    is_video: bool,
    announced_start: Option<u32>,
    position: Option<Position>,
    /// The times of the last frames, in ascending order.
    history: VecDeque<MediaTime>,
    has_b_frames: bool,
    /// Another track's shift at its last jump, and when that was.
    offered_shift: Option<(MediaTime, Duration)>,
    /// The timestamp and wall clock of unused sender reports: its own, and the first track's.
    reports: [Option<(u32, MediaTime)>; 2],
    /// What remains of the error that the previous pair of reports showed.
    sync_error: Option<MediaTime>,
    meter: Meter,
    /// Its smallest distance from the first track in the meter's window.
    least_skew: Option<MediaTime>,
    was_skewed: bool,
}

impl TrackClock {
    fn span(&self, from: u32, to: u32) -> MediaTime {
        crate::media_time(to.wrapping_sub(from).cast_signed().into(), self.rate)
    }

    fn time(&self, timestamp: u32) -> Option<MediaTime> {
        self.position.map(|position| position.time + self.span(position.timestamp, timestamp))
    }

    fn shift(&mut self, by: MediaTime) {
        if let Some(position) = &mut self.position {
            position.time = position.time + by;
            position.newest = position.newest + by;
        }
    }

    fn keeps_announced_rate(&self) -> bool {
        self.meter.rate().is_some_and(|rate| is_near(rate, self.announced_rate, 10))
    }

    fn steps(&self) -> impl Iterator<Item = MediaTime> {
        self.history.iter().zip(self.history.iter().skip(1)).map(|(earlier, later)| *later - *earlier)
    }

    /// The median distance between frames.
    fn interval(&self) -> MediaTime {
        let mut steps: Vec<_> = self.steps().collect();
        steps.sort_unstable();
        steps.get(steps.len() / 2).copied().unwrap_or(ms(1))
    }

    /// A B-frame fills a hole between recent frames.
    fn is_b_frame(&self, time: MediaTime, newest: MediaTime) -> bool {
        let Err(at) = self.history.binary_search(&time) else { return false };
        let neighbours = self.history.get(at.wrapping_sub(1)).zip(self.history.get(at));
        // Lost frames raise the median. So does each B-frame that is taken for a jump, and that would never end.
        let step = match self.steps().min() {
            Some(shortest) if self.has_b_frames => shortest,
            Some(_) | None => self.interval(),
        };
        let is_hole = neighbours.is_some_and(|(before, after)| 2 * (*after - *before).millis() >= 3 * step.millis());
        let is_near = self.history.len() - at <= REORDERED_FRAMES_MAX && newest - time <= REORDERING_MAX;
        self.is_video && is_near && (is_hole || self.history.len() < HISTORY_FRAMES / 2)
    }

    /// `session` is the latest position of any track. A frame that B-frames follow is ahead of it.
    fn has_jumped(&mut self, time: MediaTime, newest: MediaTime, session: MediaTime) -> bool {
        let error = |shift| (time + shift - newest - self.interval()).abs();
        if !self.has_b_frames && self.offered_shift.is_some_and(|(shift, _)| error(shift) < error(MediaTime::ZERO)) {
            return true;
        }
        if time < newest {
            let is_b_frame = self.is_b_frame(time, newest);
            self.has_b_frames |= is_b_frame;
            return !is_b_frame && newest + self.interval() - time > JITTER_MAX;
        }
        let lead = time - session - ARRIVAL_TOLERANCE;
        let may_lead = self.has_b_frames || self.history.len() < HISTORY_FRAMES / 2;
        lead > MediaTime::ZERO && lead > if may_lead { REORDERING_MAX } else { self.interval() }
    }
}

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
        self.tracks.push(TrackClock {
            rate,
            announced_rate: rate,
            is_video: kind == TrackKind::Video,
            announced_start,
            ..TrackClock::default()
        });
    }

    pub(super) fn set_rate(&mut self, index: usize, rate: u32) {
        if let Some(track) = self.tracks.get_mut(index) {
            track.rate = rate;
            track.announced_rate = rate;
            track.is_rate_proven = false;
        }
    }

    pub(super) fn needs_arrival_times(&self) -> bool {
        self.tracks.iter().any(|track| track.repeat_memory > 0)
    }

    fn position(&self, now: Duration) -> MediaTime {
        self.tracks.iter().filter_map(|track| Some(track.position?.at(now))).max().unwrap_or(START)
    }

    /// Takes a track's first packet.
    pub(super) fn start(&mut self, now: Duration, index: usize, timestamp: u32) {
        let by_arrival = self.position(now);
        let Some(track) = self.tracks.get_mut(index) else { return };
        let since_start = track.announced_start.map(|start| track.span(start, timestamp));
        let announced = since_start.map(|since| *self.announced_start.get_or_insert(by_arrival - since) + since);
        let time = announced.filter(|time| (*time - by_arrival).abs() <= SKEW_MAX).unwrap_or(by_arrival);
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
        let latest = track.history.back().copied();
        track.offered_shift.take_if(|(_, since)| now.saturating_sub(*since) > OFFER_TIMEOUT);
        let is_repeated = latest.is_some() && timestamp == previous.timestamp;
        track.repeat_memory = if is_repeated { REPEAT_MEMORY_FRAMES } else { track.repeat_memory.saturating_sub(1) };
        if !is_repeated && track.has_jumped(time, previous.newest, session) {
            time = time + self.cross_jump(now, index, time)?;
        }
        let is_ahead = index > 0 && self.is_ahead(now, time);
        let track = self.tracks.get_mut(index)?;
        let shown = match time {
            _ if is_repeated => previous.at(now).max(previous.newest + ms(1)),
            time if latest.is_some() && time <= previous.newest && !track.is_b_frame(time, previous.newest) => {
                previous.newest + ms(1)
            }
            time => time,
        };
        let (newest, arrival) =
            if shown >= previous.newest { (shown, now) } else { (previous.newest, previous.arrival) };
        track.position = Some(Position { timestamp, time, newest, arrival });
        let is_usable = track.is_video || (Some(shown) > latest && !is_ahead);
        if is_usable {
            track.history.insert(track.history.partition_point(|known| *known < shown), shown);
            track.history.drain(..track.history.len().saturating_sub(HISTORY_FRAMES));
        }
        let ends_window = track.meter.push(now, timestamp);
        if index == 0 {
            self.live_offset = self.live_offset.max(Some(newest - slowest_clock(now)));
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
        let next = track.position?.newest + track.interval();
        let by_arrival = track.position?.at(now);
        let own = if by_arrival - next > ARRIVAL_TOLERANCE { by_arrival - time } else { next - time };
        let fits = |shift: &MediaTime| [own, next - time].iter().any(|own| (*shift - *own).abs() <= ARRIVAL_TOLERANCE);
        let adopted = track.offered_shift.take().map(|(shift, _)| shift).filter(fits);
        for (other, track) in self.tracks.iter_mut().enumerate() {
            track.reports = [None; 2];
            if other != index && adopted.is_none() {
                track.offered_shift = Some((own, now));
            }
        }
        Some(adopted.unwrap_or(own))
    }

    /// `ntp` is in the format of RFC 3550.
    pub(super) fn report(&mut self, index: usize, timestamp: u32, ntp: u64) {
        let wall = crate::media_time((ntp >> 16).cast_signed(), 1 << 16);
        if ntp == 0 {
            return;
        }
        for (other, TrackClock { reports: [own, first], .. }) in self.tracks.iter_mut().enumerate().skip(1) {
            if index == 0 {
                *first = Some((timestamp, wall));
            } else if index == other {
                *own = Some((timestamp, wall));
            }
        }
    }

    /// The wall clock can step between two tracks' reports, so all but a small first error must be seen twice.
    fn align(&mut self, now: Duration, index: usize) -> Option<()> {
        let [first, track] = self.tracks.get_disjoint_mut([0, index]).ok()?;
        let [Some((timestamp, wall)), Some((first_timestamp, first_wall))] = track.reports else { return None };
        let error = (wall - track.time(timestamp)?) - (first_wall - first.time(first_timestamp)?);
        track.reports = [None; 2];
        let is_plausible = (track.position?.at(now) + error - first.position?.at(now)).abs() <= REPORTED_SKEW_MAX;
        if !is_plausible {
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

    /// A slow network or a fast server affects all tracks, but a wrong clock only one. A corrected track is no measure for the others.
    fn better_rate(&self, index: usize) -> Option<u32> {
        let track = self.tracks.get(index)?;
        if track.is_rate_proven || track.keeps_announced_rate() {
            return Some(track.announced_rate).filter(|rate| *rate != track.rate);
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
            self.tracks.iter_mut().for_each(|track| track.is_rate_proven = true);
        }
        let rate = self.better_rate(index);
        let first = self.tracks.first()?.position;
        let track = self.tracks.get_mut(index)?;
        track.rate = rate.unwrap_or(track.rate);
        let least = track.least_skew.take()?;
        let skew = if rate.is_some() { first?.at(now) - track.position?.at(now) } else { least };
        let is_skewed = skew.abs() > if track.sync_error.is_some() { REPORTED_SKEW_MAX } else { SKEW_MAX };
        let realigns = (is_skewed && track.was_skewed) || rate.is_some();
        track.was_skewed = is_skewed && !realigns;
        if realigns {
            track.shift(skew);
        }
        Some(())
    }

    /// Whether audio is so far ahead that it would hold up the first track.
    fn is_ahead(&self, now: Duration, time: MediaTime) -> bool {
        self.tracks
            .first()
            .and_then(|first| first.position)
            .is_some_and(|first| time - first.at(now) > REPORTED_SKEW_MAX)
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
