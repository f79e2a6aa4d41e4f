//! Reception statistics and NACKs per SSRC, simulcast layer selection, quality measurement, and pacing.

use super::Mono;
use media::{TrackKind, rtp::Packet};
use proto::{traffic::Quality, wire::rtcp::Loss};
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
    before: (u64, u64),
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
            before: (0, 0),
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
            let [low, ..] = [transit - last].map(|change| change.rem_euclid(1 << 32));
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
        let (expected_since, received_since) = (expected - self.before.0, self.received - self.before.1);
        self.before = (expected, self.received);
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

/// The limit on SSRCs per track.
const SOURCES_MAX: usize = 16;
/// The window over which bitrates are measured.
const COUNT_OVER: Duration = Duration::from_secs(1);
/// A source that has been silent for this long can be replaced by any other.
const SILENT: Duration = Duration::from_millis(500);

#[derive(Debug, Clone, Copy)]
struct Source {
    ssrc: u32,
    received_at: Mono,
    bytes: u64,
    /// The bytes received in the previous window.
    rate: u64,
    /// The pixel count of its last keyframe, for H.264 only.
    pixels: Option<u32>,
}

/// The simulcast layers of one track.
#[derive(Debug, Default)]
pub(in crate::protocols::webrtc::gateway) struct Layers {
    all: Vec<Source>,
    /// The SSRC that is forwarded.
    pub(in crate::protocols::webrtc::gateway) current: Option<u32>,
    counted_at: Mono,
    pub(in crate::protocols::webrtc::gateway) is_h264: bool,
}

impl Layers {
    /// Whether to forward a packet. Another source takes over only at a keyframe, if the current one is silent or smaller.
    pub(in crate::protocols::webrtc::gateway) fn take(
        &mut self,
        now: Mono,
        ssrc: u32,
        key: bool,
        payload: &[u8],
    ) -> bool {
        let bytes = payload.len();
        if now.saturating_sub(self.counted_at) >= COUNT_OVER {
            self.counted_at = now;
            self.all.iter_mut().for_each(|one| one.rate = std::mem::take(&mut one.bytes));
        }
        let room = self.all.len() < SOURCES_MAX;
        match self.all.iter_mut().find(|one| one.ssrc == ssrc) {
            Some(one) => {
                one.received_at = now;
                one.bytes += bytes as u64;
            }
            None if room => {
                self.all.push(Source { ssrc, received_at: now, bytes: bytes as u64, rate: 0, pixels: None });
            }
            None => return false,
        }
        if let Some(source) = self.all.iter_mut().find(|one| key && self.is_h264 && one.ssrc == ssrc) {
            source.pixels = media::format::rtp::h264_pixels(payload).or(source.pixels);
        }
        if self.current.is_none() || (key && self.better(now) == Some(ssrc)) {
            self.current = Some(ssrc);
        }
        self.current == Some(ssrc)
    }

    /// The source to switch to at its next keyframe.
    pub(in crate::protocols::webrtc::gateway) fn better(&self, now: Mono) -> Option<u32> {
        let present = self.all.iter().find(|one| Some(one.ssrc) == self.current)?;
        let silent = now.saturating_sub(present.received_at) >= SILENT;
        let others =
            self.all.iter().filter(|one| one.ssrc != present.ssrc && now.saturating_sub(one.received_at) < SILENT);
        let best = others.max_by_key(|one| (one.pixels, one.rate))?;
        // Bitrates are known only after a second, and OBS does not send a keyframe on request.
        let sizes = best.pixels.zip(present.pixels).filter(|(best, present)| best != present);
        let is_larger = sizes.map_or(best.rate > present.rate + present.rate / 4, |(best, present)| best > present);
        (silent || is_larger).then_some(best.ssrc)
    }
}

/// How many of our latest sender reports a receiver report may refer to: a few seconds' worth.
const REPORTS: usize = 4;
/// A round-trip time or jitter above this is implausible, and is ignored.
const DELAY_MAX: Duration = Duration::from_secs(10);

/// The part of the first keyframe that has been sent.
#[derive(Debug, Clone, Copy)]
struct Key {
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
    key: Option<Key>,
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
                (key.last, key.whole, key.sent_at) = (key.last.max(index), key.whole || packet.marker, now);
            }
            Some(key) if key.whole => {}
            // An incomplete keyframe cannot be displayed, so the next one replaces it.
            Some(_) | None if packet.keyframe => {
                self.key = Some(Key { time: packet.timestamp, last: index, whole: packet.marker, sent_at: now });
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
        let arrived = self.key.filter(|key| !self.shown && key.whole && u64::from(loss.highest) >= key.last);
        let first_picture = arrived.zip(round_trip).map(|(key, time)| {
            self.shown = true;
            (asked + time / 2).saturating_sub(now.saturating_sub(key.sent_at))
        });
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

/// The minimum pacing rates in bytes per second: 10 Mbit/s to a viewer, 100 Mbit/s to a media node, whose receive buffer is smaller than a GOP.
const VIEWER_MIN: u64 = 1_250_000;
const NODE_MIN: u64 = 12_500_000;
/// The pacing rate as a multiple of the stream's bitrate, so that a lagging receiver catches up.
const TIMES: u64 = 3;
/// The minimum burst size in bytes, which lets a typical video frame go out at once.
const BURST_MIN: u64 = 16_000;
/// How long unused budget accumulates.
const SAVED: Duration = Duration::from_millis(10);

#[derive(Debug, Clone, Copy)]
pub(in crate::protocols::webrtc::gateway) struct Pace {
    least: u64,
    left: u64,
    at: Mono,
}

impl Pace {
    pub(in crate::protocols::webrtc::gateway) const fn viewer() -> Self {
        Self { least: VIEWER_MIN, left: 0, at: Mono::ZERO }
    }

    pub(in crate::protocols::webrtc::gateway) const fn node() -> Self {
        Self { least: NODE_MIN, left: 0, at: Mono::ZERO }
    }

    /// Adds the budget for the time since the last call. `rate` is the stream's, in bytes per second.
    pub(in crate::protocols::webrtc::gateway) fn refill(&mut self, now: Mono, rate: u64) {
        let rate = rate.saturating_mul(TIMES).max(self.least);
        let bytes =
            |time: Duration| u64::try_from(time.as_micros()).unwrap_or(u64::MAX).saturating_mul(rate) / 1_000_000;
        let most = bytes(SAVED).max(BURST_MIN);
        self.left = self.left.saturating_add(bytes(now.saturating_sub(self.at))).min(most);
        self.at = now;
    }

    /// Lowers the budget to at most `bytes`.
    pub(in crate::protocols::webrtc::gateway) fn cap(&mut self, bytes: u64) {
        self.left = self.left.min(bytes);
    }

    /// Whether any budget is left.
    pub(in crate::protocols::webrtc::gateway) const fn is_open(&self) -> bool {
        self.left > 0
    }

    /// Deducts sent bytes from the budget. The last packet may exceed it.
    pub(in crate::protocols::webrtc::gateway) const fn spend(&mut self, bytes: usize) {
        self.left = self.left.saturating_sub(bytes as u64);
    }
}
