//! Keeps the reception statistics of one SSRC, for receiver reports (RFC 3550, 6.4).
//!
//! It also remembers which packets are missing, and asks for each with NACKs until it arrives or is given up.

use super::Mono;
use media::TrackKind;
use proto::wire::rtcp::Loss;
use std::{collections::BTreeMap, time::Duration};

/// The largest gap, in packets, that is requested with NACKs. A larger one counts as lost at once.
const MISSING_MAX: u64 = 512;
/// How long a missing packet is requested, and at what interval.
pub(super) const WAIT_MAX: Duration = Duration::from_secs(1);
const AGAIN_AFTER: Duration = Duration::from_millis(60);

#[derive(Debug, Clone, Copy)]
struct Missing {
    since: Mono,
    ask_at: Mono,
}

#[derive(Debug)]
pub(in crate::protocols::webrtc::gateway) struct Reception {
    track: TrackKind,
    pub(in crate::protocols::webrtc::gateway) ssrc: u32,
    first: u64,
    highest: u64,
    received: u64,
    /// The packets expected and received as of the last receiver report.
    expected_before: u64,
    received_before: u64,
    /// The last packet's relative transit time in RTP ticks, and the interarrival jitter in 1/16 ticks.
    transit: Option<i64>,
    jitter: u32,
    /// The middle 32 bits of the last sender report's NTP timestamp, and its arrival time.
    report: Option<(u32, Mono)>,
    missing: BTreeMap<u64, Missing>,
}

impl Reception {
    /// `index` is the extended sequence number of the source's first packet.
    pub(in crate::protocols::webrtc::gateway) const fn new(track: TrackKind, ssrc: u32, index: u64) -> Self {
        Self {
            track,
            ssrc,
            first: index,
            highest: index,
            received: 0,
            expected_before: 0,
            received_before: 0,
            transit: None,
            jitter: 0,
            report: None,
            missing: BTreeMap::new(),
        }
    }

    /// Records a packet. Returns true if the gap before it is so large that a keyframe is needed.
    pub(in crate::protocols::webrtc::gateway) fn arrive(&mut self, now: Mono, index: u64, timestamp: u32) -> bool {
        self.received += 1;
        self.missing.remove(&index);
        let gap = index.saturating_sub(self.highest + 1);
        if gap <= MISSING_MAX {
            let late = Missing { since: now, ask_at: now };
            self.missing.extend((self.highest + 1..index).map(|number| (number, late)));
        }
        self.highest = self.highest.max(index);
        let arrival =
            i64::try_from(now.as_micros() * u128::from(self.track.clock_rate()) / 1_000_000).unwrap_or(i64::MAX);
        let transit = arrival - i64::from(timestamp);
        if let Some(last) = self.transit.replace(transit) {
            // The difference is taken modulo 2^32, because RTP timestamps wrap.
            let low = (transit - last).rem_euclid(1 << 32);
            let change = u32::try_from(low.min((1 << 32) - low)).unwrap_or_default().min(1 << 24);
            self.jitter = self.jitter + change - ((self.jitter + 8) >> 4);
        }
        gap > MISSING_MAX
    }

    /// The extended sequence number of the missing packet with these low 16 bits.
    pub(in crate::protocols::webrtc::gateway) fn missing(&self, low: u16) -> Option<u64> {
        self.missing.keys().copied().find(|number| number & 0xffff == u64::from(low))
    }

    /// Records a sender report.
    pub(in crate::protocols::webrtc::gateway) fn report(&mut self, now: Mono, ntp: u64) {
        self.report = u32::try_from((ntp >> 16) & u64::from(u32::MAX)).ok().map(|middle| (middle, now));
    }

    /// Appends the sequence numbers to NACK now, in order. Returns true if some have timed out, so that a keyframe is needed.
    pub(in crate::protocols::webrtc::gateway) fn ask(&mut self, now: Mono, out: &mut Vec<u16>) -> bool {
        let before = self.missing.len();
        self.missing.retain(|_, one| now.saturating_sub(one.since) < WAIT_MAX);
        for (number, one) in self.missing.iter_mut().filter(|(_, one)| now >= one.ask_at) {
            one.ask_at = now + AGAIN_AFTER;
            out.extend(u16::try_from(number & 0xffff).ok());
        }
        self.missing.len() < before
    }

    /// Returns the block for a receiver report, which is sent about once a second, and starts a new interval.
    pub(in crate::protocols::webrtc::gateway) fn loss(&mut self, now: Mono) -> Loss {
        let expected = self.highest - self.first + 1;
        let expected_since = expected - self.expected_before;
        let received_since = self.received - self.received_before;
        self.expected_before = expected;
        self.received_before = self.received;
        let lost_since = expected_since.saturating_sub(received_since);
        let fraction = (lost_since * 256).checked_div(expected_since).unwrap_or_default();
        let ago = |since: Mono| now.saturating_sub(since).as_micros() * 65_536 / 1_000_000;
        Loss {
            ssrc: self.ssrc,
            fraction: u8::try_from(fraction).unwrap_or(u8::MAX),
            lost: u32::try_from(expected.saturating_sub(self.received)).unwrap_or(u32::MAX),
            highest: u32::try_from(self.highest & u64::from(u32::MAX)).unwrap_or_default(),
            jitter: self.jitter >> 4,
            last_report: self
                .report
                .map_or((0, 0), |(middle, since)| (middle, u32::try_from(ago(since)).unwrap_or(u32::MAX))),
        }
    }
}
