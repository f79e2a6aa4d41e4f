//! Measures a connection's quality from receiver reports: loss, jitter, round-trip time and time to the first picture.
//!
//! A report names the last sender report that has arrived, which gives the round trip. Its highest sequence number shows
//! whether the first keyframe is there.

use super::Mono;
use media::{TrackKind, rtp::Packet};
use proto::{traffic::Quality, wire::rtcp::Loss};
use std::time::Duration;

/// How many of our latest sender reports a receiver report may refer to: a few seconds' worth.
const REPORTS: usize = 4;
/// A round-trip time or jitter above this is implausible, and is ignored.
const DELAY_MAX: Duration = Duration::from_secs(10);

/// The part of the first keyframe that has been sent.
#[derive(Debug, Clone, Copy)]
struct FirstKeyframe {
    time: u32,
    /// The highest sequence number of its packets.
    last: u64,
    /// Its packet with the marker bit has been sent.
    whole: bool,
    sent_at: Mono,
}

/// Derives the connection quality from the report blocks about one SSRC.
#[derive(Debug, Default)]
pub(in crate::protocols::webrtc::gateway) struct Meter {
    /// The middle 32 bits of each sender report's NTP timestamp, and when it was sent; newest first.
    reports: [(u32, Mono); REPORTS],
    /// The highest sequence number in the last report block.
    highest: u32,
    key: Option<FirstKeyframe>,
    /// The first video frame has reached the receiver.
    shown: bool,
}

impl Meter {
    /// Records that a sender report with this NTP timestamp was sent.
    pub(in crate::protocols::webrtc::gateway) fn reported(&mut self, now: Mono, ntp: u64) {
        let [_, _, high, low, next, after, _, _] = ntp.to_be_bytes();
        self.reports.rotate_right(1);
        let [newest, ..] = &mut self.reports;
        *newest = (u32::from_be_bytes([high, low, next, after]), now);
    }

    /// Records that a packet was sent or retransmitted with the extended sequence number `index`.
    pub(in crate::protocols::webrtc::gateway) fn sent(&mut self, now: Mono, index: u64, packet: &Packet<'_>) {
        match &mut self.key {
            _ if self.shown => {}
            Some(key) if key.time == packet.timestamp => {
                key.last = key.last.max(index);
                key.whole |= packet.marker;
                key.sent_at = now;
            }
            Some(key) if key.whole => {}
            // An incomplete keyframe cannot be displayed, so the next one replaces it.
            Some(_) | None if packet.keyframe => {
                self.key =
                    Some(FirstKeyframe { time: packet.timestamp, last: index, whole: packet.marker, sent_at: now });
            }
            Some(_) | None => {}
        }
    }

    /// Evaluates a report block. `asked` is the time since the client's POST.
    pub(in crate::protocols::webrtc::gateway) fn take(
        &mut self,
        now: Mono,
        asked: Duration,
        track: TrackKind,
        loss: &Loss,
    ) -> Quality {
        // The loss fraction is meaningless without new packets.
        let new = loss.highest.wrapping_sub(self.highest).cast_signed() > 0;
        self.highest = loss.highest;
        let ticks = |count: u32, a_second: u32| Duration::from_secs(count.into()) / a_second;
        let (middle, held) = loss.last_report;
        let answered = self.reports.iter().find(|(known, _)| *known == middle && middle != 0);
        let round_trip = answered.and_then(|(_, at)| now.saturating_sub(*at).checked_sub(ticks(held, 1 << 16)));
        let round_trip = round_trip.filter(|time| *time <= DELAY_MAX);
        let mut first_picture = None;
        if !self.shown
            && let Some(key) = self.key
            && key.whole
            && u64::from(loss.highest) >= key.last
            && let Some(round_trip) = round_trip
        {
            self.shown = true;
            first_picture = Some((asked + round_trip / 2).saturating_sub(now.saturating_sub(key.sent_at)));
        }
        let ms = |time: Duration| u32::try_from(time.as_millis()).ok();
        Quality {
            loss_permille: new.then(|| (u32::from(loss.fraction) * 1_000 + 128) / 256),
            jitter_ms: Some(ticks(loss.jitter, track.clock_rate())).filter(|time| *time <= DELAY_MAX).and_then(ms),
            round_trip_ms: round_trip.and_then(ms),
            first_picture_ms: first_picture.and_then(ms),
            stalled_ms: None,
        }
    }
}
