//! Decides which packet of which rendition one viewer gets next, and under which number.
//!
//! An SRTP index must never be used for two different packets. Media indexes only grow, and each [`Span`] of them is tied to one rendition for good.
//! Whatever is sent again goes on the RTX stream under a new index. Without RTX it is repeated byte for byte, and so carries no transport-wide number.

mod feedback;

use super::{
    Packet, Stream, Video,
    renditions::PACKET_OVERHEAD,
    stream::{RESUME_AGE_MAX, START_AGE_MAX},
};
use crate::{
    MediaTime, TrackKind,
    select::{Controller, Estimator, Report, Throttle},
    time::ms,
};
use proto::api::Rendition;
use std::time::Duration;

const CLOCK_RATE: u32 = TrackKind::Video.clock_rate();
/// A viewer switches at a keyframe that is at most this old.
const SWITCH_AGE_MAX: MediaTime = ms(100);
/// The least distance between the last frame before a switch and the first after it, in ticks.
const SWITCH_STEP: u32 = 90;
/// A viewer's first frames are fast-forwarded if its keyframe is later than this.
const START_LATENESS_MAX: MediaTime = ms(200);
/// How much faster than real time an overlap plays.
const OVERLAP_SPEED: u32 = 64;
/// The overlap of a switch has been absorbed long before this many packets.
const OVERLAP_PACKETS_MAX: u64 = 4_096;
/// Padding repeats the largest of this many recent packets.
const PADDING_CANDIDATES: u64 = 32;
/// Padding that was not sent within this time is not made up for.
const PADDING_BURST: Duration = Duration::from_millis(60);

/// Retransmissions may add this share to the media, and save up this many bytes.
const RETRANSMISSION_PERCENT: usize = 50;
const RETRANSMISSION_BYTES_MAX: usize = 192 * 1024;
/// A throttled viewer skips to the next keyframe once it is this far behind.
const LAG_MAX: MediaTime = ms(400);
/// A viewer that the edge's own link delays skips at this lag. A keyframe for a large audience can occupy that link for half as long.
const BACKLOG_MAX: MediaTime = ms(800);

/// What a viewer has negotiated and asked for.
#[derive(Debug, Clone, Copy, Default)]
pub struct SenderOptions {
    /// The first index of the media stream and of the RTX stream.
    pub first_index: u64,
    pub rtx: bool,
    pub transport_wide: bool,
    pub pinned: Option<Rendition>,
    /// Video starts at a keyframe that arrived at this time or later.
    pub not_before: Option<Duration>,
    /// The viewer continues a broken session, so it may start at an older keyframe.
    pub resumes: bool,
}

/// A packet to encrypt.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Outgoing<'a> {
    /// With the viewer's own media index and timestamp.
    pub packet: Packet<'a>,
    /// Its index on the RTX stream, if it is sent there.
    pub rtx_index: Option<u64>,
    pub transport_wide: Option<u16>,
}

/// Consecutive packets of one rendition, or of the original.
#[derive(Debug, Clone, Copy)]
struct Span {
    rendition: Option<Rendition>,
    /// The first packet's number in the rendition, the viewer's index for it, and its timestamp.
    first: u64,
    first_index: u64,
    first_timestamp: u32,
    /// Added to timestamps.
    shift: u32,
    /// Added to the first timestamp, and used up by fast-forwarding the following frames. A viewer starts with frames that are in the past.
    /// After a switch, they can be frames that it has had, because renditions are later than the original.
    overlap: u32,
}

impl Span {
    #[inline]
    fn map<'a>(&self, packet: Packet<'a>) -> Packet<'a> {
        let count = packet.sequence - self.first;
        let mut timestamp = packet.timestamp.wrapping_add(self.shift);
        if self.overlap > 0 && count < OVERLAP_PACKETS_MAX {
            let elapsed = packet.timestamp.wrapping_sub(self.first_timestamp);
            let absorbed = elapsed - elapsed / OVERLAP_SPEED;
            timestamp = timestamp.wrapping_add(self.overlap.saturating_sub(absorbed));
        }
        Packet { sequence: self.first_index + count, timestamp, ..packet }
    }
}

#[derive(Debug)]
pub struct Sender {
    options: SenderOptions,
    controller: Controller,
    throttle: Throttle,
    /// Present once the stream has had several renditions or the viewer heavy loss, if the viewer gives transport-wide feedback.
    estimator: Option<Box<Estimator>>,
    span: Option<Span>,
    /// The span before it, whose last packets may still be requested.
    previous: Option<Span>,
    /// The number of the next packet in the span's rendition.
    next: u64,
    rtx_index: u64,
    /// The newest packet's timestamp, and whether it ended a frame.
    timestamp: u32,
    at_boundary: bool,
    /// Nothing is sent until the next switch.
    paused: bool,
    /// The rest of the GOP is left out, but what was sent of it is still retransmitted.
    skipping: bool,
    /// The bytes that may be retransmitted.
    budget: usize,
    /// Up to when the rate of a probe has been sent.
    padded_until: Duration,
    skipped: u64,
}

impl Sender {
    pub fn new(options: SenderOptions) -> Self {
        Self {
            options,
            controller: Controller::new(options.pinned),
            throttle: Throttle::default(),
            estimator: None,
            span: None,
            previous: None,
            next: 0,
            rtx_index: options.first_index,
            timestamp: 0,
            at_boundary: true,
            paused: false,
            skipping: false,
            budget: RETRANSMISSION_BYTES_MAX,
            padded_until: Duration::ZERO,
            skipped: 0,
        }
    }

    pub const fn has_started(&self) -> bool {
        self.span.is_some()
    }

    /// What the viewer gets now.
    pub fn rendition(&self) -> Option<Rendition> {
        self.span.map(|span| span.rendition.unwrap_or(Rendition::Source))
    }

    /// Whether frames of a rendition can matter to it now.
    pub fn needs_renditions(&self, video: Video<'_>) -> bool {
        if !self.sends_original() {
            return true;
        }
        let target = self.controller.target(video.renditions.choices());
        target.is_none_or(|choice| !choice.original)
    }

    #[inline]
    fn sends_original(&self) -> bool {
        self.span.is_some_and(|span| span.rendition.is_none())
    }

    /// How many packets the viewer has lost by falling behind since the last call.
    pub fn take_skipped(&mut self) -> u64 {
        std::mem::take(&mut self.skipped)
    }

    /// The next packet, or padding for a probe. `None` if nothing is due.
    #[inline]
    pub fn poll<'a>(&mut self, now: Duration, video: Video<'a>) -> Option<Outgoing<'a>> {
        if !self.throttle.is_open(now) {
            return None;
        }
        if self.at_boundary || self.is_drained(video) {
            if self.throttle.is_active() && self.lag(video) > Some(LAG_MAX) {
                self.skipping = true;
            }
            // The copy starts with the frame that is live now, and takes a while. A viewer who went on with the original would step back.
            if self.at_boundary && self.sends_original() && video.renditions.is_converting(now) {
                self.skipping = true;
            }
            self.switch(now, video);
            if self.paused || self.skipping {
                return None;
            }
        }
        let span = self.span?;
        let stream = video.stream(span.rendition)?;
        let buffered = sequences(stream);
        if self.next < buffered.start {
            let resumed = stream.viewer_start(TrackKind::Video).unwrap_or(buffered.end);
            self.skipped += resumed - self.next;
            self.next = resumed;
        }
        while self.next < buffered.end {
            let number = self.next;
            self.next += 1;
            let Some(packet) = stream.packet(TrackKind::Video, number) else { continue };
            let packet = span.map(packet);
            if !packet.payload.is_empty() {
                self.timestamp = packet.timestamp;
                self.at_boundary = packet.marker;
            }
            let earned = packet.payload.len() * RETRANSMISSION_PERCENT / 100;
            self.budget = (self.budget + earned).min(RETRANSMISSION_BYTES_MAX);
            return Some(self.send(now, packet, None));
        }
        self.pad(now, span, video)
    }

    /// Whether the viewer's rendition has no further packet for it.
    #[inline]
    fn is_drained(&self, video: Video<'_>) -> bool {
        let Some(span) = &self.span else { return true };
        let Some(stream) = video.stream(span.rendition) else { return true };
        self.next >= sequences(stream).end
    }

    /// Call this while the edge's link is full. A viewer that is far behind skips to a newer keyframe, and steps down if it can.
    pub fn shed_backlog(&mut self, now: Duration, video: Video<'_>) {
        // The viewer's own reports cannot show packets that were never sent.
        const HALF_LOST: Report = Report { received: 128, lost: 128, timing: None };
        let keyframe = || video.stream(self.span?.rendition)?.viewer_start(TrackKind::Video);
        if !self.skipping && self.lag(video) > Some(BACKLOG_MAX) && keyframe() > Some(self.next) {
            self.skipping = true;
            if self.controller.floor(video.renditions.choices()).is_none() {
                self.observe(now, HALF_LOST, video);
            }
        }
    }

    /// How far the next frame is behind the newest one.
    fn lag(&self, video: Video<'_>) -> Option<MediaTime> {
        let stream = video.stream(self.span?.rendition)?;
        Some(stream.buffer().age(stream.frame(TrackKind::Video, self.next)?))
    }

    /// Moves to the controller's choice, if that has a keyframe to start with.
    fn switch(&mut self, now: Duration, video: Video<'_>) -> Option<()> {
        let choices = video.renditions.choices();
        if self.controller.adapts(choices) {
            self.start_estimator();
        }
        let choice = self.controller.target(choices)?;
        let rendition = if choice.original { None } else { Some(choice.name) };
        let is_same = self.span.is_some_and(|span| span.rendition == rendition);
        if is_same && !self.paused && !self.skipping {
            return None;
        }
        let stream = video.stream(rendition)?;
        let is_resuming = self.options.resumes && self.span.is_none();
        let age_max = if is_resuming { RESUME_AGE_MAX } else { START_AGE_MAX };
        let first = stream.video_start(age_max)?;
        let keyframe = stream.frame(TrackKind::Video, first)?;
        if let Some(earliest) = self.options.not_before
            && stream.arrival(keyframe) < Some(earliest.into())
        {
            return None;
        }
        let first_index = self.next_index();
        let first_timestamp = keyframe.pts.wrapping_ticks(CLOCK_RATE);
        let mut next = Span { rendition, first, first_index, first_timestamp, shift: 0, overlap: 0 };
        if let Some(span) = self.span {
            if is_same {
                self.skipped += first.checked_sub(self.next)?;
            } else if stream.buffer().age(keyframe) > SWITCH_AGE_MAX {
                return None;
            }
            // Each rendition's clock says which of its timestamps is live, so the viewer's clock runs on, and stays in sync with audio.
            let old_live = live_timestamp(now, video.stream(span.rendition)?)?;
            let new_live = live_timestamp(now, stream)?;
            next.shift = old_live.wrapping_add(span.shift).wrapping_sub(new_live);
            let earliest = self.timestamp.wrapping_add(SWITCH_STEP);
            let shifted = first_timestamp.wrapping_add(next.shift);
            next.overlap = earliest.wrapping_sub(shifted).cast_signed().max(0).cast_unsigned();
        } else {
            let mut lateness = stream.buffer().age(keyframe);
            if rendition.is_some() {
                // A transcoder that has just started has yet to catch up.
                let age = stream.clock(TrackKind::Video).age(now, keyframe.dts);
                lateness = lateness.max(age.into());
            }
            // Chromium fits a line through the arrivals of all frames. After a burst of late ones it would expect the others
            // too early, and play them without a jitter buffer.
            if lateness > START_LATENESS_MAX {
                let ticks = lateness.wrapping_ticks(CLOCK_RATE);
                next.overlap = ticks - ticks / OVERLAP_SPEED;
            }
        }
        // Retransmissions of what congested the link would congest it again.
        self.previous = if self.paused { None } else { self.span };
        self.span = Some(next);
        self.next = first;
        self.paused = false;
        self.skipping = false;
        Some(())
    }

    fn next_index(&self) -> u64 {
        match self.span {
            Some(span) => span.first_index + (self.next - span.first),
            None => self.options.first_index,
        }
    }

    #[inline]
    fn send<'a>(&mut self, now: Duration, packet: Packet<'a>, rtx_index: Option<u64>) -> Outgoing<'a> {
        let len = packet.payload.len() + PACKET_OVERHEAD;
        let transport_wide = self.estimator.as_mut().map(|estimator| estimator.send(now, len));
        self.throttle.spend(now, len);
        if let rate @ 1.. = self.controller.probe_rate(now) {
            let duration = Duration::from_micros(len as u64 * 1_000_000 / rate);
            let from = self.padded_until.max(now.saturating_sub(PADDING_BURST));
            self.padded_until = from + duration;
        }
        Outgoing { packet, rtx_index, transport_wide }
    }

    fn send_again<'a>(&mut self, now: Duration, packet: Packet<'a>) -> Outgoing<'a> {
        let rtx_index = self.options.rtx.then_some(self.rtx_index);
        self.rtx_index += 1;
        self.send(now, packet, rtx_index)
    }

    fn pad<'a>(&mut self, now: Duration, span: Span, video: Video<'a>) -> Option<Outgoing<'a>> {
        if self.controller.probe_rate(now) == 0 || self.padded_until >= now {
            return None;
        }
        let oldest = self.next.saturating_sub(PADDING_CANDIDATES).max(span.first);
        let recent = (oldest..self.next).filter_map(|number| video.packet(span.rendition, number));
        let packet = recent.max_by_key(|packet| packet.payload.len())?;
        Some(self.send_again(now, span.map(packet)))
    }

    /// A packet that the viewer has requested by its sequence number, if the budget allows.
    pub fn retransmit<'a>(&mut self, now: Duration, sequence: u16, video: Video<'a>) -> Option<Outgoing<'a>> {
        let [.., high, low] = self.next_index().to_be_bytes();
        let distance = u16::from_be_bytes([high, low]).wrapping_sub(sequence);
        if distance == 0 || self.paused {
            return None;
        }
        let index = self.next_index().checked_sub(distance.into())?;
        let span = self.span.into_iter().chain(self.previous).find(|span| span.first_index <= index)?;
        let packet = video.packet(span.rendition, span.first + (index - span.first_index))?;
        self.budget = self.budget.checked_sub(packet.payload.len())?;
        Some(self.send_again(now, span.map(packet)))
    }

    /// A packet of the original that arrived after later ones, if the viewer has passed it.
    pub fn late<'a>(&mut self, now: Duration, number: u64, video: Video<'a>) -> Option<Outgoing<'a>> {
        let span = self.span?;
        let is_passed = (span.first..self.next).contains(&number);
        if span.rendition.is_some() || !is_passed {
            return None;
        }
        let packet = span.map(video.packet(None, number)?);
        Some(if self.estimator.is_some() { self.send_again(now, packet) } else { self.send(now, packet, None) })
    }

    /// An NTP timestamp and the viewer's RTP timestamp of the same instant.
    pub fn sender_report(&self, now: Duration, unix: Duration, video: Video<'_>) -> Option<(u64, u32)> {
        let span = self.span?;
        let clock = video.stream(span.rendition)?.clock(TrackKind::Video);
        let (ntp, time) = clock.sender_report(now, unix)?;
        let timestamp = (time + video.original.video_lag()).wrapping_ticks(CLOCK_RATE);
        Some((ntp, timestamp.wrapping_add(span.shift)))
    }
}

/// The video timestamp that is live now.
fn live_timestamp(now: Duration, stream: &Stream) -> Option<u32> {
    let live = stream.clock(TrackKind::Video).live(now)?;
    Some(live.wrapping_ticks(CLOCK_RATE))
}

#[inline]
fn sequences(stream: &Stream) -> std::ops::Range<u64> {
    stream.sequences(TrackKind::Video)
}

#[cfg(test)]
mod tests;
