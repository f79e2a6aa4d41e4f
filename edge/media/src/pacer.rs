//! Evens out tracks that arrive in batches.
//!
//! MPEG-TS muxers collect up to half a second of audio in one packet, or send video ahead of its time. WebRTC receivers play what arrives, so
//! frames are held until the track that is latest has caught up. A stream that is already even gains no latency.

use crate::{Frame, MediaTime, PerTrack, TrackId, TrackKind, time::ms};
use std::{
    collections::{BTreeMap, VecDeque},
    time::Duration,
};

/// No frame is held longer, which also bounds the queues of a publisher that is faster than real time.
const HOLD_MAX: MediaTime = ms(1_000);
/// The delay covers the greatest lateness in this period and the previous one.
const PERIOD: MediaTime = ms(1_000);
/// A delay that is no longer needed shrinks by one part in this many of the time that passes.
const RECOVERY_DIVISOR: i64 = 4;

/// A track is late if this many of its frames in a row are this far behind the other track.
const LATE_FRAMES_MIN: u32 = 10;
const LATENESS_MIN: MediaTime = ms(150);

/// Notices a publisher that needs a [`Pacer`] because it sends one track late. Browsers take tens of seconds to make up for that themselves.
#[derive(Debug, Default)]
pub struct SkewDetector {
    newest: PerTrack<Option<MediaTime>>,
    late_frames: PerTrack<u32>,
}

impl SkewDetector {
    /// Takes a frame from the timeline, and returns whether it is of a main track that is late.
    pub fn push(&mut self, frame: &Frame) -> bool {
        let TrackId { kind: track, index: 0 } = frame.track else { return false };
        self.newest[track] = Some(frame.dts);
        let lateness = self.newest[track.other()].map(|other| other - frame.dts);
        let count = &mut self.late_frames[track];
        *count = if lateness >= Some(LATENESS_MIN) { count.saturating_add(1) } else { 0 };
        *count >= LATE_FRAMES_MIN
    }
}

#[derive(Debug)]
struct Held {
    arrival: MediaTime,
    frame: Frame,
}

#[derive(Debug, Default)]
pub struct Pacer {
    queues: BTreeMap<TrackId, VecDeque<Held>>,
    /// Tracks whose first frame is awaited.
    awaited: PerTrack<bool>,
    started: PerTrack<bool>,
    /// A frame is due at its timestamp plus this. The second value is when it was last adjusted.
    offset: Option<(MediaTime, MediaTime)>,
    /// The largest difference between arrival and timestamp, in the previous period and in the current one.
    lateness: [Option<MediaTime>; 2],
    period_start: MediaTime,
    tolerance: MediaTime,
}

impl Pacer {
    /// Names the stream's tracks. The first frames wait for all of them, because receivers fix the offset between tracks when they start.
    pub const fn expect(&mut self, tracks: PerTrack<bool>) {
        self.awaited = tracks;
    }

    /// Lets a track be this late before the others wait for it.
    pub const fn tolerate(&mut self, lateness: MediaTime) {
        self.tolerance = lateness;
    }

    /// Takes a frame from the timeline. Further video tracks follow the pace, but do not set it.
    pub fn push(&mut self, now: Duration, frame: Frame) {
        let now = MediaTime::from(now);
        let dts = frame.dts;
        if frame.track.is_main() || frame.kind() == TrackKind::Audio {
            self.started[frame.kind()] |= frame.track.is_main();
            if now - self.period_start >= PERIOD {
                self.lateness = [self.lateness[1], None];
                self.period_start = now;
            }
            self.lateness[1] = self.lateness[1].max(Some(now - dts - self.tolerance));
        }
        self.queues.entry(frame.track).or_default().push_back(Held { arrival: now, frame });
    }

    /// The next frame that is due, in timestamp order across tracks.
    pub fn pop(&mut self, now: Duration) -> Option<Frame> {
        let now = MediaTime::from(now);
        let Some(needed) = self.lateness[0].max(self.lateness[1]) else { return self.take(|_| true) };
        if TrackKind::ALL.into_iter().any(|kind| self.awaited[kind] && !self.started[kind]) {
            let overdue = self.take(|held| now - held.arrival >= HOLD_MAX)?;
            self.started = [true; 2].into();
            return Some(overdue);
        }
        let (previous, adjusted_at) = self.offset.unwrap_or((needed, now));
        let recovered = MediaTime::from_ticks((now - adjusted_at).ticks(90_000) / RECOVERY_DIVISOR, 90_000);
        let offset = (previous - recovered).clamp(needed, needed + HOLD_MAX);
        self.offset = Some((offset, now));
        self.take(|held| held.frame.dts + offset <= now || now - held.arrival >= HOLD_MAX)
    }

    pub fn is_empty(&self) -> bool {
        self.queues.values().all(VecDeque::is_empty)
    }

    fn take(&mut self, is_due: impl Fn(&Held) -> bool) -> Option<Frame> {
        let due = self.queues.values_mut().filter(|queue| queue.front().is_some_and(&is_due));
        due.min_by_key(|queue| queue.front().map(|held| held.frame.dts))?.pop_front().map(|held| held.frame)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Track, codec::Codec};

    fn sample(track: TrackId, at: MediaTime) -> Frame {
        Frame::new(&Track::new(track, Codec::UNKNOWN, ""), (at, at), false, "")
    }

    #[test]
    fn only_a_lasting_lag_is_a_skew() {
        let is_skewed = |lag: fn(i64) -> i64| {
            let mut detector = SkewDetector::default();
            (1_000..3_000).step_by(40).any(|time| {
                let video = ms(time - lag(time));
                detector.push(&sample(TrackId::AUDIO, ms(time))) | detector.push(&sample(TrackId::VIDEO, video))
            })
        };
        assert!(is_skewed(|_| 600) && is_skewed(|_| -600));
        assert!(!is_skewed(|_| 100) && !is_skewed(|time| time % 400));
    }

    /// Sends video every 40 ms and audio every 20 ms for 10 s. Returns each frame's timestamp and when it left.
    fn pace(arrival: impl Fn(TrackKind, u32) -> u32) -> Vec<(u32, u32)> {
        let mut pacer = Pacer::default();
        let mut left = Vec::new();
        pacer.expect([true; 2].into());
        for now in (0..12_000).step_by(10) {
            let time = Duration::from_millis(now.into());
            for at in (0..10_000).step_by(20) {
                let dts = ms(at.into());
                if at % 40 == 0 && arrival(TrackKind::Video, at) == now {
                    pacer.push(time, sample(TrackId::VIDEO, dts));
                }
                if arrival(TrackKind::Audio, at) == now {
                    pacer.push(time, sample(TrackId::AUDIO, dts));
                }
            }
            left.extend(std::iter::from_fn(|| pacer.pop(time)).map(|frame| (frame.dts.wrapping_ticks(1_000), now)));
        }
        assert_eq!(left.len(), 750);
        left
    }

    #[test]
    fn even_stream_is_not_delayed() {
        assert!(pace(|_, at| at).iter().all(|(at, left)| at == left));
    }

    #[test]
    fn batched_audio_leaves_evenly_with_its_video() {
        let left = pace(|kind, at| if kind == TrackKind::Audio { at / 360 * 360 + 340 } else { at });
        assert!(left.iter().all(|(at, left)| left - at == 340));
    }

    #[test]
    fn track_that_never_starts_costs_one_hold() {
        let mut pacer = Pacer::default();
        let frame = sample(TrackId::AUDIO, ms(0));
        pacer.expect([true; 2].into());
        pacer.push(Duration::ZERO, frame.clone());
        assert_eq!([999, 1_000].map(|now| pacer.pop(Duration::from_millis(now))), [None, Some(frame)]);
        pacer.push(Duration::from_secs(1), sample(TrackId::AUDIO, ms(1_000)));
        assert!(pacer.pop(Duration::from_secs(1)).is_some());
    }

    #[test]
    fn latency_returns_to_normal_after_a_stall() {
        let left = pace(|_, at| if (2_000..2_800).contains(&at) { 2_800 } else { at });
        assert!(left.iter().filter(|(at, _)| *at >= 8_000).all(|(at, left)| at == left));
    }

    #[test]
    fn publisher_faster_than_real_time_is_held_at_most_a_second() {
        assert!(pace(|_, at| at / 100 * 10).iter().all(|(at, left)| left - at / 100 * 10 <= 1_000));
    }
}
