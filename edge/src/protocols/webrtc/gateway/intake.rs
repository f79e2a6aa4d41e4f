//! Receives a stream from one sender: a publisher, or the media node that has it.
//!
//! Each packet is decrypted and validated, and those of the best simulcast layer become frames of the [`Feed`]. In return
//! the sender gets RTCP: NACKs, keyframe requests and reports on how its packets arrive.

use super::{
    core::{Drop, Layers, Meter, Mono, Reception},
    feed::{Feed, Urgency},
    side::{PublisherUpdate, SidePacket},
    srtp::{Decrypted, Decryptor},
};
use media::{
    Frame, PerTrack, TrackKind,
    format::rtp::vp8_payload,
    rtp::{Output, Packet, Packets, Pushed, Receiver, ntp},
};
use proto::{
    traffic::Quality,
    wire::{
        rtcp::{
            FEEDBACK_PACKETS_MAX, Message, {self},
        },
        rtp::{
            Header, h264, {self},
        },
        sdp::Format,
    },
};
use std::{borrow::Cow, time::Duration};
use tokio::sync::mpsc;

/// The SSRC in our RTCP packets. A receiver has none of its own.
const OWN_SSRC: u32 = 1;
/// The intervals of TWCC feedback and receiver reports.
const FEEDBACK_INTERVAL: Duration = Duration::from_millis(100);
const REPORT_INTERVAL: Duration = Duration::from_secs(1);

/// Who sends the stream. Publishers get receiver reports; media nodes do not.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum SentBy {
    Publisher,
    Node,
}

/// How a packet carries a track's media.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Carriage {
    Original,
    /// It repeats a packet under the track's RTX payload type.
    Retransmission,
}

/// The missing packet that an RTX packet repeats.
struct Recovered<'p> {
    ssrc: u32,
    /// The extended sequence number.
    index: u64,
    payload: &'p [u8],
}

#[derive(Debug)]
pub(super) struct Intake {
    formats: PerTrack<Option<Format>>,
    layers: PerTrack<Layers>,
    receptions: Vec<(TrackKind, Reception)>,
    /// Transport-wide sequence numbers and arrival times in microseconds, for the next TWCC feedback.
    arrivals: Vec<(u16, u64)>,
    feedbacks: u8,
    feedback_at: Mono,
    report_at: Mono,
    sent_by: SentBy,
    meter: Meter,
    /// The offset from the sender's NTP clock to ours.
    shift: Option<u64>,
    receivers: PerTrack<Receiver>,
    /// Takes the top layer of a publisher's VP8, or its H.264 simulcast layers other than the one that the node gets.
    side: Option<mpsc::Sender<SidePacket>>,
    /// The SSRCs from which `side` wants a keyframe.
    side_requests: Vec<u32>,
}

impl Intake {
    pub(super) fn new(formats: [Option<Format>; 2], sent_by: SentBy) -> Self {
        Self {
            receivers: match sent_by {
                SentBy::Publisher => PerTrack::from_fn(Receiver::from_publisher),
                SentBy::Node => PerTrack::from_fn(Receiver::from_node),
            },
            formats: formats.into(),
            layers: Default::default(),
            receptions: Vec::new(),
            arrivals: Vec::new(),
            feedbacks: 0,
            feedback_at: Mono::ZERO,
            report_at: Mono::ZERO,
            sent_by,
            meter: Meter::default(),
            shift: None,
            side: None,
            side_requests: Vec::new(),
        }
    }

    pub(super) fn with_side(self, side: mpsc::Sender<SidePacket>) -> Self {
        Self { side: Some(side), ..self }
    }

    pub(super) fn update(&mut self, now: Mono, feed: &mut Feed, update: PublisherUpdate) {
        match update {
            PublisherUpdate::Keyframe(ssrc) if self.side_requests.contains(&ssrc) => {}
            PublisherUpdate::Keyframe(ssrc) => self.side_requests.push(ssrc),
            PublisherUpdate::RtmpPullOpened => feed.request_keyframe(Urgency::Urgent),
            PublisherUpdate::Converted(timestamp, frame) => {
                let mut output = Output::default();
                self.receivers.video.push_frame(now, timestamp, &frame, &mut feed.stream, &mut output);
                schedule(now, feed, output);
            }
        }
    }

    /// Adds an SRTP packet to the feed, and returns the frames that it completed.
    pub(super) fn rtp(
        &mut self,
        now: Mono,
        feed: &mut Feed,
        open: &mut Decryptor,
        packet: &mut [u8],
    ) -> Result<Vec<Frame<Packets>>, Drop> {
        let header = Header::parse(packet).ok_or(Drop::Malformed)?;
        let Decrypted { index, plain, replayed } = open.rtp(packet, &header).ok_or(Drop::Integrity)?;
        let (track, carriage) = self.track_of(header.payload_type).ok_or(Drop::Protocol)?;
        if replayed && self.sent_by == SentBy::Publisher {
            return Err(Drop::Duplicate);
        }
        self.count(now, &header, plain, track);
        let mut payload = header.payload(plain).ok_or(Drop::Malformed)?;
        let mut ssrc = header.ssrc;
        let mut index = index;
        if carriage == Carriage::Retransmission {
            let Some(recovered) = self.recover(track, payload) else {
                feed.dropped.add(Drop::Padding, 1);
                return Ok(Vec::new());
            };
            Recovered { ssrc, index, payload } = recovered;
        }
        if payload.is_empty() && self.sent_by == SentBy::Publisher {
            feed.dropped.add(Drop::Padding, 1);
        }
        let is_vp8 = self.formats[track].as_ref().is_some_and(|format| format.vp8);
        let content = Content::parse(track, is_vp8, payload).unwrap_or_else(|| {
            // It keeps its place as padding. A retransmission would be just as invalid, and receivers would wait for it.
            feed.dropped.add(Drop::Malformed, 1);
            if track == TrackKind::Video {
                feed.request_keyframe(Urgency::Normal);
            }
            Content::default()
        });
        let packet = Packet {
            sequence: index,
            timestamp: header.timestamp,
            marker: header.marker,
            keyframe: content.keyframe,
            payload: &content.bytes,
            padding: 0,
        };
        let mut output = Output::default();
        if replayed {
            if !self.receivers[track].is_restart(now, &packet, &feed.stream) {
                return Err(Drop::Duplicate);
            }
            open.rewind(ssrc, index);
            self.receptions.retain(|(_, one)| one.ssrc != ssrc);
            self.receivers[track].restart(now, &mut feed.stream, &mut output);
        }
        if self.arrive(now, track, ssrc, &packet) {
            feed.request_keyframe(Urgency::Normal);
        }
        self.layers[track].is_h264 = track == TrackKind::Video && !is_vp8;
        let can_switch = packet.keyframe || track == TrackKind::Audio;
        let is_top = self.layers[track].take(now, ssrc, can_switch, packet.payload);
        // Only the top layer of VP8 is converted.
        let is_for_side = track == TrackKind::Video && is_top == is_vp8;
        if is_top && is_vp8 {
            self.receivers[track].await_conversion(now, &packet, &mut feed.stream);
        }
        if is_top && !is_vp8 {
            self.receivers[track].push(now, ssrc, &packet, &mut feed.stream, &mut output);
        } else if !is_for_side || !self.send_to_side(ssrc, &packet) {
            feed.dropped.add(Drop::Layer, u64::from(!packet.payload.is_empty()));
        }
        Ok(schedule(now, feed, output))
    }

    /// The track that uses a payload type.
    fn track_of(&self, payload_type: u8) -> Option<(TrackKind, Carriage)> {
        for track in TrackKind::ALL {
            let Some(format) = &self.formats[track] else { continue };
            if format.retransmission == Some(payload_type) {
                return Some((track, Carriage::Retransmission));
            }
            if format.payload_type == payload_type {
                return Some((track, Carriage::Original));
            }
        }
        None
    }

    /// Returns whether the side channel took the packet.
    fn send_to_side(&self, ssrc: u32, packet: &Packet<'_>) -> bool {
        let Some(side) = &self.side else { return false };
        side.try_send(SidePacket::new(ssrc, packet)).is_ok()
    }

    /// Adds the frames that are no longer held back to the feed, and returns them.
    pub(super) fn poll(&mut self, now: Mono, feed: &mut Feed) -> Vec<Frame<Packets>> {
        let mut output = Output::default();
        for track in TrackKind::ALL {
            self.receivers[track].poll(now, &mut feed.stream, &mut output);
        }
        schedule(now, feed, output)
    }

    /// Unwraps the payload of an RTX packet (RFC 4588). `None` unless it repeats a packet that is missing.
    fn recover<'p>(&self, track: TrackKind, payload: &'p [u8]) -> Option<Recovered<'p>> {
        let (sequence, payload) = payload.split_first_chunk::<2>()?;
        let sequence = u16::from_be_bytes(*sequence);
        for (kind, reception) in &self.receptions {
            if *kind == track
                && let Some(index) = reception.missing(sequence)
            {
                return Some(Recovered { ssrc: reception.ssrc, index, payload });
            }
        }
        None
    }

    /// Records a packet's arrival for TWCC feedback.
    fn count(&mut self, now: Mono, header: &Header, plain: &[u8], track: TrackKind) {
        if let Some(format) = &self.formats[track]
            && let Some(extension_id) = format.transport_wide
            && let Some(value) = header.element(plain, extension_id)
            && let Some(number) = value.first_chunk::<2>()
            && self.arrivals.len() < FEEDBACK_PACKETS_MAX
        {
            let micros = u64::try_from(now.as_micros()).unwrap_or(u64::MAX);
            self.arrivals.push((u16::from_be_bytes(*number), micros));
        }
    }

    /// Records a packet in its source's statistics. Returns true if so much video is missing that a keyframe is needed.
    fn arrive(&mut self, now: Mono, track: TrackKind, ssrc: u32, packet: &Packet<'_>) -> bool {
        let Packet { sequence: index, timestamp, .. } = *packet;
        // SRTP limits the number of SSRCs.
        let at = self.receptions.iter().position(|(_, one)| one.ssrc == ssrc).unwrap_or_else(|| {
            self.receptions.push((track, Reception::new(track, ssrc, index)));
            self.receptions.len() - 1
        });
        let holes = self.receptions.get_mut(at).is_some_and(|(_, one)| one.arrive(now, index, timestamp));
        holes && track == TrackKind::Video
    }

    /// Handles sender reports. `unix` is the wall clock.
    pub(super) fn rtcp(&mut self, now: Mono, unix: Duration, feed: &mut Feed, reports: &[u8]) {
        for message in rtcp::messages(reports) {
            let Message::SenderReport { ssrc, ntp: sent_at, timestamp, .. } = message else { continue };
            let Some((track, one)) = self.receptions.iter_mut().find(|(_, one)| one.ssrc == ssrc) else { continue };
            one.report(now, sent_at);
            if self.layers[*track].current == Some(ssrc) {
                // Audio and video share one offset, which keeps them in sync.
                let shift = *self.shift.get_or_insert_with(|| ntp(unix).wrapping_sub(sent_at));
                self.receivers[*track].report(sent_at.wrapping_add(shift), timestamp, &mut feed.stream);
            }
        }
    }

    /// Appends the RTCP that is due. Returns the quality of video, or of audio in a stream without video.
    pub(super) fn feedback(&mut self, now: Mono, feed: &mut Feed, out: &mut Vec<u8>) -> Quality {
        let quality = self.write_receiver_report(now, out);
        self.write_nacks(now, feed, out);
        self.write_keyframe_requests(now, feed, out);
        self.write_transport_feedback(now, out);
        quality
    }

    /// Returns the quality since the previous report, or the default if none is due.
    fn write_receiver_report(&mut self, now: Mono, out: &mut Vec<u8>) -> Quality {
        if self.sent_by != SentBy::Publisher || now < self.report_at || self.receptions.is_empty() {
            return Quality::default();
        }
        self.report_at = now + REPORT_INTERVAL;
        let losses: Vec<_> = self.receptions.iter_mut().map(|(_, one)| one.loss(now)).collect();
        rtcp::receiver_report(out, OWN_SSRC, &losses);
        let shown = if self.layers.video.current.is_some() { TrackKind::Video } else { TrackKind::Audio };
        match losses.iter().find(|loss| Some(loss.ssrc) == self.layers[shown].current) {
            Some(loss) => self.meter.take(now, Duration::ZERO, shown, loss),
            None => Quality::default(),
        }
    }

    fn write_nacks(&mut self, now: Mono, feed: &mut Feed, out: &mut Vec<u8>) {
        let mut missing = Vec::new();
        for (track, one) in &mut self.receptions {
            let is_top = self.layers[*track].current == Some(one.ssrc);
            if !is_top && (self.side.is_none() || *track == TrackKind::Audio) {
                continue;
            }
            missing.clear();
            let needs_keyframe = one.ask(now, &mut missing);
            if needs_keyframe && is_top && *track == TrackKind::Video {
                feed.request_keyframe(Urgency::Normal);
            }
            if !missing.is_empty() {
                rtcp::nack(out, OWN_SSRC, one.ssrc, missing.iter().copied());
            }
        }
    }

    fn write_keyframe_requests(&mut self, now: Mono, feed: &mut Feed, out: &mut Vec<u8>) {
        if let Some(current) = self.layers.video.current {
            let better = self.layers.video.better(now);
            // A standby has no node that requests keyframes, and needs a recent one when it takes over.
            let is_standby = self.sent_by == SentBy::Publisher && feed.members.is_empty();
            if better.is_some() || (is_standby && feed.stream.viewer_start(TrackKind::Video).is_none()) {
                feed.request_keyframe(Urgency::Normal);
            }
            if feed.asks_keyframe(now) {
                rtcp::keyframe_request(out, OWN_SSRC, better.unwrap_or(current));
            }
        }
        for ssrc in self.side_requests.drain(..) {
            rtcp::keyframe_request(out, OWN_SSRC, ssrc);
        }
    }

    fn write_transport_feedback(&mut self, now: Mono, out: &mut Vec<u8>) {
        if now < self.feedback_at {
            return;
        }
        let Some(&(first, _)) = self.arrivals.first() else { return };
        self.feedback_at = now + FEEDBACK_INTERVAL;
        // The numbers wrap, so they are ordered by their signed distance from the first.
        self.arrivals.sort_by_key(|(number, _)| number.wrapping_sub(first).cast_signed());
        self.arrivals.dedup_by_key(|(number, _)| *number);
        let source = self.receptions.first().map_or(0, |(_, one)| one.ssrc);
        rtcp::transport_feedback(out, OWN_SSRC, source, self.feedbacks, &self.arrivals);
        self.feedbacks = self.feedbacks.wrapping_add(1);
        self.arrivals.clear();
    }
}

/// A validated payload. The default is padding.
#[derive(Default)]
struct Content<'p> {
    bytes: Cow<'p, [u8]>,
    keyframe: bool,
}

impl<'p> Content<'p> {
    fn parse(track: TrackKind, is_vp8: bool, payload: &'p [u8]) -> Option<Self> {
        if payload.is_empty() {
            return Some(Self::default());
        }
        match track {
            TrackKind::Audio if rtp::is_opus(payload) => Some(Self { bytes: payload.into(), keyframe: false }),
            TrackKind::Audio | TrackKind::Data => None,
            TrackKind::Video if is_vp8 => {
                let keyframe = vp8_payload(payload)?.starts_keyframe;
                Some(Self { bytes: payload.into(), keyframe })
            }
            TrackKind::Video => {
                let h264::Payload { bytes, keyframe, .. } = h264::parse(payload)?;
                Some(Self { bytes, keyframe })
            }
        }
    }
}

/// Schedules and returns the frames that the stream accepted, and counts the other packets as dropped.
fn schedule(now: Mono, feed: &mut Feed, output: Output) -> Vec<Frame<Packets>> {
    feed.dropped.add(Drop::Failover, output.discarded);
    let accepted = output.frames.into_iter().filter_map(|(frame, pushed)| {
        let reason = match pushed {
            Pushed::Appended | Pushed::Late => {
                feed.schedule(now, &frame, pushed);
                return Some(frame);
            }
            Pushed::Duplicate => Drop::Duplicate,
            Pushed::Expired => Drop::Late,
        };
        feed.dropped.add(reason, frame.payload.count());
        None
    });
    accepted.collect()
}

#[cfg(test)]
mod tests;
