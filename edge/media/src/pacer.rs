//! Evens out tracks that arrive in batches.
//!
//! MPEG-TS muxers collect up to half a second of audio in one packet, or send video ahead of its time. WebRTC receivers play what arrives, so
//! frames are held until the track that is latest has caught up. A stream that is already even gains no latency.

use crate::{MediaTime, PerTrack, TrackKind, format::flv::Tag, time::ms};
use std::{collections::VecDeque, time::Duration};

/// No tag is held longer, which also bounds the queues of a publisher that is faster than real time.
const HOLD_MAX: MediaTime = ms(1_000);
/// The delay covers the latest arrival of this period and the previous one.
const PERIOD: MediaTime = ms(1_000);
/// A delay that is no longer needed shrinks by one part in this many of the time that passes.
const RECOVERY_DIVISOR: i64 = 4;

/// A track is late if this many of its frames in a row are this far behind the other track.
const LATE_FRAMES_MIN: u32 = 10;
const LATENESS_MIN_MS: i32 = 150;

/// Notices a publisher that needs a [`Pacer`] because it sends one track late. Browsers take tens of seconds to make up for that themselves.
#[derive(Debug, Default)]
pub struct SkewDetector {
    newest: PerTrack<Option<u32>>,
    late_frames: PerTrack<u32>,
}

impl SkewDetector {
    /// Takes a [rebased](Tag::rebase) tag, and returns whether its track is late.
    pub fn push(&mut self, tag: &Tag) -> bool {
        let Some(track) = tag.track().filter(|_| !tag.is_header()) else { return false };
        self.newest[track] = Some(tag.timestamp);
        let lateness = self.newest[track.other()].map(|other| other.wrapping_sub(tag.timestamp).cast_signed());
        let count = &mut self.late_frames[track];
        *count = if lateness >= Some(LATENESS_MIN_MS) { count.saturating_add(1) } else { 0 };
        *count >= LATE_FRAMES_MIN
    }
}

#[derive(Debug)]
struct Held {
    arrival: MediaTime,
    dts: MediaTime,
    tag: Tag,
}

#[derive(Debug, Default)]
pub struct Pacer {
    queues: PerTrack<VecDeque<Held>>,
    newest: Option<MediaTime>,
    /// Tracks whose first frame is awaited.
    awaited: PerTrack<bool>,
    started: PerTrack<bool>,
    /// A tag is due at its timestamp plus this. The second value is when it was last adjusted.
    offset: Option<(MediaTime, MediaTime)>,
    /// The largest difference between arrival and timestamp, in the previous period and in the current one.
    lateness: [Option<MediaTime>; 2],
    period_start: MediaTime,
}

impl Pacer {
    /// Names the stream's tracks. The first frames wait for all of them, because receivers fix the offset between tracks when they start.
    pub const fn expect(&mut self, tracks: PerTrack<bool>) {
        self.awaited = tracks;
    }

    /// Takes a [rebased](Tag::rebase) tag.
    pub fn push(&mut self, now: Duration, tag: Tag) {
        let (now, timestamp) = (MediaTime::from(now), ms(tag.timestamp.into()));
        let dts = *self.newest.insert(timestamp.unwrap_near(self.newest.unwrap_or(timestamp), ms(1 << 32)));
        if let Some(kind) = tag.track().filter(|_| !tag.is_header()) {
            self.started[kind] = true;
            if now - self.period_start >= PERIOD {
                (self.lateness, self.period_start) = ([self.lateness[1], None], now);
            }
            self.lateness[1] = self.lateness[1].max(Some(now - dts));
        }
        self.queues[tag.track().unwrap_or(TrackKind::Video)].push_back(Held { arrival: now, dts, tag });
    }

    /// The next tag that is due, in timestamp order across tracks.
    pub fn pop(&mut self, now: Duration) -> Option<Tag> {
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
        self.take(|held| held.dts + offset <= now || now - held.arrival >= HOLD_MAX)
    }

    pub fn is_empty(&self) -> bool {
        self.queues.audio.is_empty() && self.queues.video.is_empty()
    }

    fn take(&mut self, is_due: impl Fn(&Held) -> bool) -> Option<Tag> {
        let due = TrackKind::ALL
            .into_iter()
            .filter_map(|kind| Some((kind, self.queues[kind].front().filter(|held| is_due(held))?)));
        let (kind, _) = due.min_by_key(|(_, held)| held.dts)?;
        self.queues[kind].pop_front().map(|held| held.tag)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_lasting_lag_is_a_skew() {
        let is_skewed = |lag: fn(i64) -> i64| {
            let mut detector = SkewDetector::default();
            (1_000..3_000).step_by(40).any(|time| {
                let video = ms(time - lag(time));
                detector.push(&Tag::aac_frame(ms(time), &[1]))
                    | detector.push(&Tag::avc_frame(video, video, false, &[1]))
            })
        };
        assert!(is_skewed(|_| 600) && is_skewed(|_| -600));
        assert!(!is_skewed(|_| 100) && !is_skewed(|time| time % 400));
    }

    /// Sends video every 40 ms and audio every 20 ms for 10 s. Returns each tag's timestamp and when it left.
    fn pace(arrival: impl Fn(TrackKind, u32) -> u32) -> Vec<(u32, u32)> {
        let (mut pacer, mut left) = (Pacer::default(), Vec::new());
        pacer.expect([true; 2].into());
        for now in (0..12_000).step_by(10) {
            let time = Duration::from_millis(now.into());
            for at in (0..10_000).step_by(20) {
                let dts = ms(at.into());
                if at % 40 == 0 && arrival(TrackKind::Video, at) == now {
                    pacer.push(time, Tag::avc_frame(dts, dts, false, &[1]));
                }
                if arrival(TrackKind::Audio, at) == now {
                    pacer.push(time, Tag::aac_frame(dts, &[1]));
                }
            }
            left.extend(std::iter::from_fn(|| pacer.pop(time)).map(|tag| (tag.timestamp, now)));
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
        let (mut pacer, tag) = (Pacer::default(), Tag::aac_frame(ms(0), &[1]));
        pacer.expect([true; 2].into());
        pacer.push(Duration::ZERO, tag.clone());
        assert_eq!([999, 1_000].map(|now| pacer.pop(Duration::from_millis(now))), [None, Some(tag)]);
        pacer.push(Duration::from_secs(1), Tag::aac_frame(ms(1_000), &[1]));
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
