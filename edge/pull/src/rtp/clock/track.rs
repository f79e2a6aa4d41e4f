//! Maps the RTP timestamps of one track to the session's timeline.
//!
//! Each timestamp is measured from the previous one, so wraps do not matter. The times of the last frames give the
//! frame interval, and tell a B-frame from a jump.

use super::ARRIVAL_TOLERANCE;
use crate::{
    ms,
    rtp::drift::{Meter, is_near},
};
use media::{MediaTime, TrackKind};
use std::{collections::VecDeque, time::Duration};

/// A frame that is further before its expected time has jumped, unless it is a B-frame.
const JITTER_MAX: MediaTime = ms(250);
/// Frames that are decoded before a B-frame but shown after it, and the time that they span.
const REORDERED_FRAMES_MAX: usize = 5;
const REORDERING_MAX: MediaTime = ms(5_000);
const HISTORY_FRAMES: usize = 16;
/// A track is timed by its arrival for this many frames after it has repeated a timestamp.
const REPEAT_MEMORY_FRAMES: u8 = 250;
/// Tracks cross the same jump within this time.
const OFFER_TIMEOUT: Duration = Duration::from_secs(3);

#[derive(Debug, Clone, Copy)]
pub(super) struct Position {
    /// The previous timestamp and its time.
    pub(super) timestamp: u32,
    pub(super) time: MediaTime,
    /// The latest time, and when it arrived.
    pub(super) newest: MediaTime,
    pub(super) arrival: Duration,
}

impl Position {
    pub(super) fn at(&self, now: Duration) -> MediaTime {
        self.newest + now.saturating_sub(self.arrival).into()
    }
}

/// The shift that another track chose at its last jump.
#[derive(Debug, Clone, Copy)]
pub(super) struct Offer {
    pub(super) shift: MediaTime,
    pub(super) since: Duration,
}

/// A sender report: an RTP timestamp and the sender's wall clock at the same instant.
#[derive(Debug, Clone, Copy)]
pub(super) struct Report {
    pub(super) timestamp: u32,
    pub(super) wall: MediaTime,
}

#[derive(Debug, Default)]
pub(super) struct TrackClock {
    pub(super) rate: u32,
    pub(super) announced_rate: u32,
    /// All tracks have kept real time at their announced rates, so a later difference is a delay.
    pub(super) is_rate_proven: bool,
    /// It counts down from [`REPEAT_MEMORY_FRAMES`].
    repeat_memory: u8,
    pub(super) is_video: bool,
    pub(super) announced_start: Option<u32>,
    pub(super) position: Option<Position>,
    /// The times of the last frames, in ascending order.
    history: VecDeque<MediaTime>,
    has_b_frames: bool,
    pub(super) offer: Option<Offer>,
    /// Sender reports that have not been used yet: its own, and the first track's.
    pub(super) own_report: Option<Report>,
    pub(super) first_report: Option<Report>,
    /// What remains of the error that the previous pair of reports showed.
    pub(super) sync_error: Option<MediaTime>,
    pub(super) meter: Meter,
    /// Its smallest distance from the first track in the meter's window.
    pub(super) least_skew: Option<MediaTime>,
    pub(super) was_skewed: bool,
}

impl TrackClock {
    pub(super) fn new(kind: TrackKind, rate: u32, announced_start: Option<u32>) -> Self {
        let is_video = kind == TrackKind::Video;
        Self { rate, announced_rate: rate, is_video, announced_start, ..Self::default() }
    }

    pub(super) fn span(&self, from: u32, to: u32) -> MediaTime {
        let ticks = to.wrapping_sub(from).cast_signed();
        crate::media_time(ticks.into(), self.rate)
    }

    pub(super) fn time(&self, timestamp: u32) -> Option<MediaTime> {
        let position = self.position?;
        Some(position.time + self.span(position.timestamp, timestamp))
    }

    /// How far the sender's wall clock is ahead of the timeline, according to a report of this track.
    pub(super) fn wall_offset(&self, report: Report) -> Option<MediaTime> {
        Some(report.wall - self.time(report.timestamp)?)
    }

    pub(super) const fn forget_reports(&mut self) {
        self.own_report = None;
        self.first_report = None;
    }

    pub(super) fn expire_offer(&mut self, now: Duration) {
        self.offer.take_if(|offer| now.saturating_sub(offer.since) > OFFER_TIMEOUT);
    }

    /// `is_repeated` says whether the frame has the timestamp of the previous one.
    pub(super) const fn count_frame(&mut self, is_repeated: bool) {
        self.repeat_memory = if is_repeated { REPEAT_MEMORY_FRAMES } else { self.repeat_memory.saturating_sub(1) };
    }

    pub(super) const fn repeats_timestamps(&self) -> bool {
        self.repeat_memory > 0
    }

    /// The latest time in the history.
    pub(super) fn latest(&self) -> Option<MediaTime> {
        self.history.back().copied()
    }

    pub(super) fn remember(&mut self, time: MediaTime) {
        let at = self.history.partition_point(|known| *known < time);
        self.history.insert(at, time);
        let excess = self.history.len().saturating_sub(HISTORY_FRAMES);
        self.history.drain(..excess);
    }

    fn has_short_history(&self) -> bool {
        self.history.len() < HISTORY_FRAMES / 2
    }

    pub(super) fn shift(&mut self, by: MediaTime) {
        if let Some(position) = &mut self.position {
            position.time = position.time + by;
            position.newest = position.newest + by;
        }
    }

    pub(super) fn keeps_announced_rate(&self) -> bool {
        self.meter.rate().is_some_and(|rate| is_near(rate, self.announced_rate, 10))
    }

    fn steps(&self) -> impl Iterator<Item = MediaTime> {
        let pairs = self.history.iter().zip(self.history.iter().skip(1));
        pairs.map(|(earlier, later)| *later - *earlier)
    }

    /// The median distance between frames.
    pub(super) fn interval(&self) -> MediaTime {
        let mut steps: Vec<_> = self.steps().collect();
        steps.sort_unstable();
        steps.get(steps.len() / 2).copied().unwrap_or(ms(1))
    }

    /// A B-frame fills a hole between recent frames.
    pub(super) fn is_b_frame(&self, time: MediaTime, newest: MediaTime) -> bool {
        let Err(at) = self.history.binary_search(&time) else { return false };
        // Lost frames raise the median. So does each B-frame that is taken for a jump, and that would never end.
        let step = match self.steps().min() {
            Some(shortest) if self.has_b_frames => shortest,
            Some(_) | None => self.interval(),
        };
        let is_hole = match (self.history.get(at.wrapping_sub(1)), self.history.get(at)) {
            (Some(before), Some(after)) => 2 * (*after - *before).millis() >= 3 * step.millis(),
            _ => false,
        };
        let later_frames = self.history.len() - at;
        let is_near = later_frames <= REORDERED_FRAMES_MAX && newest - time <= REORDERING_MAX;
        self.is_video && is_near && (is_hole || self.has_short_history())
    }

    /// `session` is the latest position of any track. A frame that B-frames follow is ahead of it.
    pub(super) fn has_jumped(&mut self, time: MediaTime, newest: MediaTime, session: MediaTime) -> bool {
        let error = |shift| (time + shift - newest - self.interval()).abs();
        if !self.has_b_frames
            && let Some(offer) = self.offer
            && error(offer.shift) < error(MediaTime::ZERO)
        {
            return true;
        }
        if time < newest {
            let is_b_frame = self.is_b_frame(time, newest);
            self.has_b_frames |= is_b_frame;
            return !is_b_frame && newest + self.interval() - time > JITTER_MAX;
        }
        let lead = time - session - ARRIVAL_TOLERANCE;
        if lead <= MediaTime::ZERO {
            return false;
        }
        let may_lead = self.has_b_frames || self.has_short_history();
        let lead_max = if may_lead { REORDERING_MAX } else { self.interval() };
        lead > lead_max
    }
}
