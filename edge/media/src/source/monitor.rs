//! Watches the publisher on air for a standby encoder: whether both send the same frames, and whether the publisher has failed.
//!
//! The publisher's edge sends heartbeats with a [`Mark`] of each frame. A standby with the same marks is a *twin*. The
//! publisher has failed when the heartbeats stop, or when its twin stays further ahead of it than usual.
//!
//! Time is counted in ticks, because an edge that was suspended has read no heartbeats.

use crate::{Frame, MediaTime, Payload, TrackId, TrackKind, splice::overlap, time::ms};
use bytes::{Buf as _, BufMut as _, BytesMut};
use std::{collections::VecDeque, time::Duration};

/// A twin's takeover is invisible, so it can risk a false alarm.
const TWIN_TIMEOUT_TICKS: u32 = 6;
const BACKUP_TIMEOUT_TICKS: u32 = 20;
/// How long a twin that is behind a lost publisher gets to catch up.
const CATCH_UP_TIMEOUT_TICKS: u32 = 100;
const COMPARISON_INTERVAL_TICKS: u32 = 10;
/// A tick this long after the previous one shows that this edge is overloaded or was suspended.
const LATE_TICK: Duration = Duration::from_millis(250);
/// The publisher is late when its twin is this much further ahead than usual.
const LEAD_TOLERANCE: MediaTime = ms(50);
const LEAD_DECAY_PER_TICK: MediaTime = ms(5);
/// With a greater lead, the twin's history might no longer reach back to the last common frame.
const LEAD_MAX: MediaTime = ms(2_000);
const COMMON_FRAMES_MIN: usize = 10;
const MARKS_MAX: usize = 256;
const HEARTBEAT_LEN: usize = 17;

/// Identifies a frame without its media.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Mark {
    pub dts: MediaTime,
    pub fingerprint: u64,
}

impl Mark {
    /// Only the main video is compared, or the main audio of a stream without video.
    pub fn of(frame: &Frame) -> Option<Self> {
        let compared = frame.payload.catalog.main(TrackKind::Video).map_or(TrackId::AUDIO, |video| video.id);
        (frame.track == compared).then_some(Self { dts: frame.dts, fingerprint: frame.payload.fingerprint()? })
    }

    /// Appends the mark unless it is no later than the last one, and returns whether it did.
    fn append_to(self, marks: &mut VecDeque<Frame<Self>>) -> bool {
        let is_new = marks.back().is_none_or(|last| last.dts < self.dts);
        if is_new {
            marks.drain(..marks.len().saturating_sub(MARKS_MAX - 1));
            marks.push_back(Frame {
                track: TrackId::VIDEO,
                dts: self.dts,
                pts: self.dts,
                keyframe: false,
                payload: self,
            });
        }
        is_new
    }
}

impl Payload for Mark {
    fn size(&self) -> usize {
        0
    }

    fn fingerprint(&self) -> Option<u64> {
        Some(self.fingerprint)
    }
}

/// What the publisher's edge sends each [`Monitor::INTERVAL`]: a type byte, a timestamp in milliseconds and a fingerprint.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Heartbeat {
    Reading,
    Frame(Mark),
}

impl Heartbeat {
    pub fn write(self, out: &mut Vec<u8>) {
        let (kind, millis, fingerprint) = match self {
            Self::Reading => (0, 0, 0),
            Self::Frame(mark) => (1, mark.dts.millis(), mark.fingerprint),
        };
        out.put_u8(kind);
        out.put_i64(millis);
        out.put_u64(fingerprint);
    }

    /// `None` until a whole one has arrived.
    pub fn split_from(input: &mut BytesMut) -> Option<Self> {
        if input.len() < HEARTBEAT_LEN {
            return None;
        }
        let kind = input.get_u8();
        let millis = input.get_i64();
        let fingerprint = input.get_u64();
        Some(if kind == 1 { Self::Frame(Mark { dts: ms(millis), fingerprint }) } else { Self::Reading })
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Failure {
    /// The heartbeats have stopped.
    Edge,
    /// The edge works, but lacks frames that the twin has.
    Feed,
}

#[derive(Debug, Default)]
pub struct Monitor {
    /// A twin then waits as long as a separate backup.
    is_cautious: bool,
    /// The newest marks of the standby.
    own: VecDeque<Frame<Mark>>,
    /// The newest marks of the publisher on air.
    active: VecDeque<Frame<Mark>>,
    /// For a twin, the publisher's timestamps minus its own.
    offset: Option<MediaTime>,
    usual_lead: MediaTime,
    has_advanced: bool,
    /// `None` before the first heartbeat, so an edge that was never reachable is never judged.
    silent_ticks: Option<u32>,
    late_ticks: u32,
    ticks_until_comparison: u32,
    ticks_until_recovered: u32,
    ticked_at: Duration,
}

impl Monitor {
    pub const INTERVAL: Duration = Duration::from_millis(50);

    pub fn new(is_cautious: bool) -> Self {
        Self { is_cautious, ..Self::default() }
    }

    /// Takes a frame of the standby.
    pub fn push(&mut self, mark: Mark) {
        mark.append_to(&mut self.own);
    }

    pub fn receive(&mut self, heartbeat: Heartbeat) {
        self.silent_ticks = Some(0);
        if let Heartbeat::Frame(mark) = heartbeat {
            self.has_advanced |= mark.append_to(&mut self.active);
        }
    }

    /// Call it each [`Self::INTERVAL`], with the time since its creation.
    pub fn tick(&mut self, now: Duration) {
        let is_late = now.saturating_sub(self.ticked_at) >= LATE_TICK;
        self.ticked_at = now;
        self.ticks_until_recovered =
            if is_late { BACKUP_TIMEOUT_TICKS } else { self.ticks_until_recovered.saturating_sub(1) };
        self.silent_ticks = self.silent_ticks.map(|ticks| ticks.saturating_add(1));
        self.ticks_until_comparison = self.ticks_until_comparison.saturating_sub(1);
        if std::mem::take(&mut self.has_advanced) {
            if self.ticks_until_comparison == 0 {
                self.offset = self.compare();
                self.ticks_until_comparison = COMPARISON_INTERVAL_TICKS;
            }
            self.usual_lead = self.lead().max(self.usual_lead - LEAD_DECAY_PER_TICK).clamp(MediaTime::ZERO, LEAD_MAX);
        }
        self.late_ticks =
            if self.lead() > self.usual_lead + LEAD_TOLERANCE { self.late_ticks.saturating_add(1) } else { 0 };
    }

    /// The offset between the two feeds, if they have enough frames in common.
    fn compare(&self) -> Option<MediaTime> {
        let estimate = self.offset.unwrap_or(self.active.back()?.dts - self.own.back()?.dts);
        let overlap = overlap::find(self.active.iter(), self.own.iter(), estimate)?;
        (overlap.len >= COMMON_FRAMES_MIN).then(|| overlap.offset())
    }

    /// For a twin, its own timestamp of the publisher's newest frame.
    pub fn last_common(&self) -> Option<MediaTime> {
        Some(self.active.back()?.dts - self.offset?)
    }

    /// How far a twin is ahead of the publisher.
    fn lead(&self) -> MediaTime {
        match (self.own.back(), self.last_common()) {
            (Some(own), Some(common)) => own.dts - common,
            _ => MediaTime::ZERO,
        }
    }

    pub const fn is_twin(&self) -> bool {
        self.offset.is_some()
    }

    pub fn failure(&self) -> Option<Failure> {
        let timeout = match self.offset {
            Some(_) if self.lead() <= overlap::ROUNDING => CATCH_UP_TIMEOUT_TICKS,
            Some(_) if !self.is_cautious && self.ticks_until_recovered == 0 => TWIN_TIMEOUT_TICKS,
            Some(_) | None => BACKUP_TIMEOUT_TICKS,
        };
        let silent_ticks = self.silent_ticks?;
        let failure = if silent_ticks > TWIN_TIMEOUT_TICKS / 2 { Failure::Edge } else { Failure::Feed };
        (silent_ticks.max(self.late_ticks) >= timeout).then_some(failure)
    }

    /// Whether to accept control-api's offer to take over. A twin that has paused or ended with the publisher has nothing to add.
    pub fn accepts_takeover(&self, has_publisher_left: bool) -> bool {
        !self.is_twin() || self.failure().is_some() || (has_publisher_left && self.lead() > overlap::ROUNDING)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The first failure within 20 s, and its tick. A frame lasts a tick; the closures say how many each feed has had by a tick.
    fn run(
        mut monitor: Monitor,
        is_twin: bool,
        own: impl Fn(u32) -> u32,
        active: impl Fn(u32) -> Option<(u32, Heartbeat)>,
    ) -> Option<(u32, Failure)> {
        let mark = |frame: u32, start, salt: u64| Mark {
            dts: ms(start + 50 * i64::from(frame)),
            fingerprint: u64::from(frame) + salt,
        };
        (0..400).find_map(|tick| {
            (0..own(tick)).for_each(|frame| monitor.push(mark(frame, 0, if is_twin { 0 } else { 1_000 })));
            let mut sent = Vec::new();
            if let Some((frames, state)) = active(tick) {
                (0..frames).for_each(|frame| Heartbeat::Frame(mark(frame, 7_000, 0)).write(&mut sent));
                state.write(&mut sent);
            }
            let mut input = BytesMut::from(&*sent);
            std::iter::from_fn(|| Heartbeat::split_from(&mut input)).for_each(|heartbeat| monitor.receive(heartbeat));
            monitor.tick(Monitor::INTERVAL * tick);
            assert!(tick < 60 || monitor.is_twin() == is_twin);
            Some((tick, monitor.failure()?))
        })
    }

    const fn reading(frames: u32) -> Option<(u32, Heartbeat)> {
        Some((frames, Heartbeat::Reading))
    }

    #[test]
    fn a_twin_replaces_a_lost_edge_sooner_than_a_backup_does() {
        let lost = |tick| reading(tick).filter(|_| tick <= 100);
        assert_eq!(run(Monitor::new(false), true, |tick| tick, lost), Some((105, Failure::Edge)));
        assert_eq!(run(Monitor::new(true), true, |tick| tick, lost), Some((119, Failure::Edge)));
        assert_eq!(run(Monitor::new(false), false, |tick| tick, lost), Some((119, Failure::Edge)));
        assert_eq!(run(Monitor::new(false), true, |tick| tick.saturating_sub(30), lost), Some((131, Failure::Edge)));
        assert_eq!(run(Monitor::new(false), false, |tick| tick, |_| None), None, "it was never reachable");
    }

    #[test]
    fn a_stalled_feed_is_replaced() {
        let stalled = |tick: u32| reading(tick.min(100));
        assert_eq!(run(Monitor::new(false), true, |tick| tick, stalled), Some((107, Failure::Feed)));
    }

    #[test]
    fn a_common_pause_latency_and_jitter_are_no_failure() {
        let paused = |tick: u32| tick - tick.saturating_sub(100).min(100);
        let delayed = |tick: u32| paused(tick.saturating_sub(20));
        assert_eq!(run(Monitor::new(false), true, paused, |tick| reading(delayed(tick))), None);
        assert_eq!(run(Monitor::new(false), true, delayed, |tick| reading(paused(tick))), None);
        assert_eq!(run(Monitor::new(false), true, |tick| tick, |tick| reading(tick - tick % 6)), None);
        assert_eq!(run(Monitor::new(false), true, |tick| tick - tick % 30, reading), None);
    }
}
