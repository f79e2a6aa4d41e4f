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
    /// Takes a publisher's VP8, and its simulcast layers other than the one that the node gets.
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
        let uses = |format: &Format| {
            let is_retransmission = format.retransmission == Some(header.payload_type);
            (is_retransmission || format.payload_type == header.payload_type).then_some(is_retransmission)
        };
        let found = TrackKind::ALL.into_iter().find_map(|track| Some((track, uses(self.formats[track].as_ref()?)?)));
        let (track, is_retransmission) = found.ok_or(Drop::Protocol)?;
        if replayed && self.sent_by == SentBy::Publisher {
            return Err(Drop::Duplicate);
        }
        self.count(now, &header, plain, track);
        let mut payload = header.payload(plain).ok_or(Drop::Malformed)?;
        let mut ssrc = header.ssrc;
        let mut index = index;
        if is_retransmission {
            let Some(missing) = self.missing(track, payload) else {
                feed.dropped.add(Drop::Padding, 1);
                return Ok(Vec::new());
            };
            (ssrc, index, payload) = missing;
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
        let is_top = self.layers[track].take(now, ssrc, packet.keyframe || track == TrackKind::Audio, packet.payload);
        // Only the top layer of VP8 is converted.
        let side = self.side.as_ref().filter(|_| track == TrackKind::Video && is_top == is_vp8);
        if is_top && !is_vp8 {
            self.receivers[track].push(now, ssrc, &packet, &mut feed.stream, &mut output);
        } else if side.is_none_or(|side| side.try_send(SidePacket::new(ssrc, &packet)).is_err()) {
            feed.dropped.add(Drop::Layer, u64::from(!packet.payload.is_empty()));
        }
        Ok(schedule(now, feed, output))
    }

    /// Adds the frames that are no longer held back to the feed, and returns them.
    pub(super) fn poll(&mut self, now: Mono, feed: &mut Feed) -> Vec<Frame<Packets>> {
        let mut output = Output::default();
        TrackKind::ALL.into_iter().for_each(|track| self.receivers[track].poll(now, &mut feed.stream, &mut output));
        schedule(now, feed, output)
    }

    /// The SSRC, sequence number and payload of the missing packet that an RTX packet repeats (RFC 4588).
    fn missing<'p>(&self, track: TrackKind, payload: &'p [u8]) -> Option<(u32, u64, &'p [u8])> {
        let (low, payload) = payload.split_first_chunk::<2>()?;
        let mut sources = self.receptions.iter().filter(|(of, _)| *of == track);
        sources.find_map(|(_, one)| Some((one.ssrc, one.missing(u16::from_be_bytes(*low))?, payload)))
    }

    /// Records a packet's arrival for TWCC feedback.
    fn count(&mut self, now: Mono, header: &Header, plain: &[u8], track: TrackKind) {
        let wide = self.formats[track].as_ref().and_then(|format| format.transport_wide);
        let number = wide.and_then(|id| header.element(plain, id)).and_then(|value| value.first_chunk::<2>());
        if let Some(number) = number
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
        let mut quality = Quality::default();
        if self.sent_by == SentBy::Publisher && now >= self.report_at && !self.receptions.is_empty() {
            self.report_at = now + REPORT_INTERVAL;
            let losses: Vec<_> = self.receptions.iter_mut().map(|(_, one)| one.loss(now)).collect();
            rtcp::receiver_report(out, OWN_SSRC, &losses);
            let shown = if self.layers.video.current.is_some() { TrackKind::Video } else { TrackKind::Audio };
            if let Some(loss) = losses.iter().find(|loss| Some(loss.ssrc) == self.layers[shown].current) {
                quality = self.meter.take(now, Duration::ZERO, shown, loss);
            }
        }
        let mut missing = Vec::new();
        for (track, one) in &mut self.receptions {
            let is_top = self.layers[*track].current == Some(one.ssrc);
            if !is_top && (self.side.is_none() || *track == TrackKind::Audio) {
                continue;
            }
            missing.clear();
            if one.ask(now, &mut missing) && is_top && *track == TrackKind::Video {
                feed.request_keyframe(Urgency::Normal);
            }
            if !missing.is_empty() {
                rtcp::nack(out, OWN_SSRC, one.ssrc, missing.iter().copied());
            }
        }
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
        self.side_requests.drain(..).for_each(|ssrc| rtcp::keyframe_request(out, OWN_SSRC, ssrc));
        if now >= self.feedback_at && !self.arrivals.is_empty() {
            self.feedback_at = now + FEEDBACK_INTERVAL;
            let first = self.arrivals.first().map_or(0, |(number, _)| *number);
            self.arrivals.sort_by_key(|(number, _)| number.wrapping_sub(first).cast_signed());
            self.arrivals.dedup_by_key(|(number, _)| *number);
            let source = self.receptions.first().map_or(0, |(_, one)| one.ssrc);
            rtcp::transport_feedback(out, OWN_SSRC, source, self.feedbacks, &self.arrivals);
            self.feedbacks = self.feedbacks.wrapping_add(1);
            self.arrivals.clear();
        }
        quality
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
        match track {
            _ if payload.is_empty() => Some(Self::default()),
            TrackKind::Audio => rtp::is_opus(payload).then(|| Self { bytes: payload.into(), keyframe: false }),
            TrackKind::Data => None,
            TrackKind::Video if is_vp8 => {
                vp8_payload(payload).map(|parsed| Self { bytes: payload.into(), keyframe: parsed.starts_keyframe })
            }
            TrackKind::Video => {
                h264::parse(payload).map(|h264::Payload { bytes, keyframe, .. }| Self { bytes, keyframe })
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
