//! What a light client could have played of the media that it received. Pure.

use std::{
    collections::VecDeque,
    time::{Duration, Instant},
};

/// Media that comes later than this is a stall.
const LATENESS_MAX: Duration = Duration::from_secs(1);
/// How long a packet waits for earlier ones. A veth pair reorders packets that different cores deliver.
const REORDER_TIMEOUT: Duration = Duration::from_millis(100);
/// The edge joins up to this many frames in a packet. Only the next timestamp reveals that.
const OPUS_FRAMES_MAX: u32 = 3;

/// The totals of one track.
#[derive(Debug, Clone, Copy, Default)]
pub struct Count {
    pub(super) played: Duration,
    /// Frames that were skipped or incomplete, and stalls.
    pub(super) missing: Duration,
    pub packets: u64,
    pub packets_lost: u64,
}

impl Count {
    #[must_use]
    pub fn since(self, earlier: Self) -> Self {
        Self {
            played: self.played - earlier.played,
            missing: self.missing.saturating_sub(earlier.missing),
            packets: self.packets - earlier.packets,
            packets_lost: self.packets_lost - earlier.packets_lost,
        }
    }

    /// 100 if nothing has played.
    pub fn missing_percent(self) -> f64 {
        if self.played.is_zero() { 100.0 } else { 100.0 * self.missing.div_duration_f64(self.played + self.missing) }
    }
}

/// An interruption. Gaps are ordered by their length.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Gap {
    pub(super) length: Duration,
    /// Counted from the first frame.
    pub(super) ended_after: Duration,
}

#[derive(Debug, Clone, Copy, Default)]
pub(super) struct PlayedTrack {
    count: Count,
    pub(super) started: Option<Instant>,
    pub(super) longest_gap: Gap,
    /// When the buffer runs empty.
    pub(super) buffered_until: Option<Instant>,
}

impl PlayedTrack {
    /// Buffers `length` of media, before which `skipped` is absent.
    pub(super) fn add(&mut self, now: Instant, skipped: Duration, length: Duration) {
        let started = *self.started.get_or_insert(now);
        let due = self.buffered_until.unwrap_or(now + LATENESS_MAX) + skipped;
        let gap = skipped + now.saturating_duration_since(due);
        self.longest_gap = self.longest_gap.max(Gap { length: gap, ended_after: now - started });
        self.count.missing += gap;
        self.count.played += length;
        self.buffered_until = Some(due.max(now) + length);
    }

    /// Includes a stall that has not ended.
    pub(super) fn count(&self, now: Instant) -> Count {
        let stall = now.saturating_duration_since(self.buffered_until.unwrap_or(now));
        Count { missing: self.count.missing + stall, ..self.count }
    }
}

#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Playout {
    pub(super) video: PlayedTrack,
    pub(super) audio: PlayedTrack,
}

/// Finds the complete frames of one RTP stream from its headers, which SRTP does not encrypt.
#[derive(Debug)]
pub(super) struct RtpFrames {
    is_video: bool,
    /// The next sequence number.
    expected: Option<u16>,
    /// The packets after a gap, in order.
    waiting: VecDeque<Header>,
    /// That of the last complete frame.
    timestamp: Option<u32>,
    damaged: bool,
}

#[derive(Debug, Clone, Copy)]
struct Header {
    sequence: u16,
    timestamp: u32,
    marker: bool,
    arrived: Instant,
}

impl RtpFrames {
    pub(super) const fn new(is_video: bool) -> Self {
        Self { is_video, expected: None, waiting: VecDeque::new(), timestamp: None, damaged: false }
    }

    pub(super) fn receive(&mut self, packet: &[u8], now: Instant, track: &mut PlayedTrack) {
        let &[_, marker, s1, s0, t3, t2, t1, t0, ..] = packet else { return };
        let sequence = u16::from_be_bytes([s1, s0]);
        let timestamp = u32::from_be_bytes([t3, t2, t1, t0]);
        let expected = *self.expected.get_or_insert(sequence);
        let ahead = |sequence: u16| sequence.wrapping_sub(expected).cast_signed();
        if ahead(sequence) >= 0
            && let Err(index) = self.waiting.binary_search_by_key(&ahead(sequence), |header| ahead(header.sequence))
        {
            self.waiting.insert(index, Header { sequence, timestamp, marker: marker & 0x80 != 0, arrived: now });
        }
        while let Some(&header) = self.waiting.front()
            && (Some(header.sequence) == self.expected || now - header.arrived > REORDER_TIMEOUT)
        {
            self.waiting.pop_front();
            self.count(header, track);
        }
    }

    fn count(&mut self, Header { sequence, timestamp, marker, arrived: now }: Header, track: &mut PlayedTrack) {
        let lost =
            self.expected.replace(sequence.wrapping_add(1)).map_or(0, |expected| sequence.wrapping_sub(expected));
        track.count.packets += 1;
        track.count.packets_lost += u64::from(lost);
        self.damaged |= lost > 0;
        if self.is_video && (!marker || std::mem::take(&mut self.damaged)) {
            return;
        }
        // Video has 30 frames a second, and Opus 50.
        let (ticks, rate) = if self.is_video { (3_000, 30) } else { (960, 50) };
        let step = self.timestamp.replace(timestamp).map_or(0, |last| timestamp.wrapping_sub(last).cast_signed());
        let frames = ((step.max(0).cast_unsigned() + ticks / 2) / ticks).max(1);
        let is_joined = !self.is_video && lost == 0 && frames <= OPUS_FRAMES_MAX;
        let received = if is_joined { frames } else { 1 };
        let length = Duration::from_secs(1) / rate;
        track.add(now, length * (frames - received), length * received);
        // A real-time player catches up, so the burst at the start of a session does not cover a later stall.
        track.buffered_until = track.buffered_until.min(Some(now + LATENESS_MAX));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Sends ten seconds of video with two packets per frame, and returns the percentage that is missing.
    fn missing(is_sent: fn(u32) -> bool, arrives: fn(u32) -> bool, delay_s: fn(u32) -> u64) -> f64 {
        let start = Instant::now();
        let mut frames = RtpFrames::new(true);
        let mut track = PlayedTrack::default();
        let mut sequence = u16::MAX - 9;
        for (packet, frame) in (0..600).map(|packet| (packet, packet / 2)).filter(|(_, frame)| is_sent(*frame)) {
            sequence = sequence.wrapping_add(1);
            let timestamp = (frame * 3_000).wrapping_sub(90_000);
            let marker = u8::from(packet % 2 == 1) << 7;
            let header = [&[0x80, marker][..], &sequence.to_be_bytes(), &timestamp.to_be_bytes()].concat();
            let at = start + Duration::from_secs(frame.into()) / 30 + Duration::from_secs(delay_s(frame));
            if arrives(packet) {
                frames.receive(&header, at, &mut track);
            }
        }
        track.count(start + Duration::from_secs(10)).missing_percent().round()
    }

    #[test]
    fn joined_opus_frames_are_played_and_lost_ones_are_missing() {
        let now = Instant::now();
        let mut frames = RtpFrames::new(false);
        let mut track = PlayedTrack::default();
        for (sequence, frame) in [(0, 0), (1, 2), (2, 5), (4, 7), (5, 17)] {
            frames.count(Header { sequence, timestamp: frame * 960, marker: false, arrived: now }, &mut track);
        }
        assert_eq!((track.count.played.as_millis(), track.count.missing.as_millis()), (160, 200));
    }

    #[test]
    fn reordered_and_repeated_packets_are_not_lost() {
        let now = Instant::now();
        let mut frames = RtpFrames::new(false);
        let mut track = PlayedTrack::default();
        for sequence in [1, 4, 3, 3, 2, 1, 5] {
            frames.receive(&[0x80, 0, 0, sequence, 0, 0, 0, 0], now, &mut track);
        }
        assert_eq!((track.count.packets, track.count.packets_lost), (5, 0));
    }

    #[test]
    fn lost_skipped_late_and_absent_frames_are_missing() {
        assert_eq!(missing(|_| true, |_| true, |_| 0), 0.0);
        assert_eq!(missing(|_| true, |packet| packet % 20 != 10, |_| 0), 10.0);
        assert_eq!(missing(|frame| !(30..120).contains(&frame), |_| true, |_| 0), 30.0);
        assert_eq!(missing(|_| true, |_| true, |frame| if frame < 150 { 0 } else { 11 }), 50.0);
        assert_eq!(missing(|frame| frame < 135, |_| true, |_| 0), 50.0);
        assert_eq!(missing(|_| false, |_| true, |_| 0), 100.0);
    }
}
