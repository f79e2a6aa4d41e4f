//! Sends a WHIP publisher's stream to a media node: each track in order, without padding, with its cues, and renumbered.

use super::{Link, ReportTimer, first_sequence, rtp::RtpSender};
use crate::protocols::webrtc::gateway::{
    core::{Drop, Mono, Pace, SequenceMap, Ssrc, awaits_retransmission},
    feed::Feed,
};
use media::{PerTrack, TrackKind, rtp::Packet};
use proto::wire::{rtcp::Nack, sdp::Format};
use std::time::Duration;

const NTP_SECOND: u64 = 1 << 32;
/// How late audio is after SRS has converted Opus to AAC, in NTP units: it stamps each AAC frame with the time of the packet that completed it,
/// ignoring its FIFO and the codecs' delay. SRS takes those times from sender reports, and uses them for RTMP and HLS only.
const AUDIO_DELAY: u64 = NTP_SECOND * 60 / 1_000;

/// Each packet of the stream has this many slots in a [`SequenceMap`]. It takes the last, and the cue packets before it take the first ones.
const SLOTS: u64 = 1_024;

const fn slot(number: u64) -> u64 {
    number * SLOTS + SLOTS - 1
}

/// The slots and payloads of the cue packets before a packet of the stream.
fn cue_packets(feed: &Feed, kind: TrackKind, number: u64) -> impl Iterator<Item = (u64, &[u8])> {
    let slots = number * SLOTS..slot(number);
    slots.zip(feed.cues.before(number)).filter(move |_| kind == TrackKind::Video)
}

#[derive(Debug)]
struct NodeTrack {
    rtp: RtpSender,
    /// The stream's number of the next packet; `None` before the start.
    next: Option<u64>,
    sequences: SequenceMap,
    /// It has packets to start with.
    is_ready: bool,
    /// Its first sender report has been sent.
    is_reported: bool,
}

impl NodeTrack {
    /// Sends the packet in this slot, if it has a sequence number and a payload. Returns its size.
    fn send(&mut self, now: Mono, feed: &Feed, kind: TrackKind, at: u64, link: &mut Link<'_>) -> Option<usize> {
        let mut packet = feed.stream.packet(kind, at / SLOTS)?;
        if at != slot(packet.sequence) {
            let (_, payload) = cue_packets(feed, kind, packet.sequence).find(|(slot, _)| *slot == at)?;
            packet = Packet { payload, marker: false, keyframe: false, ..packet };
        }
        if let Some(sequence) = self.sequences.sequence(at)
            && !packet.payload.is_empty()
        {
            self.rtp.send_as(now, link, sequence, packet);
        }
        Some(packet.payload.len())
    }
}

#[derive(Debug)]
pub(in crate::protocols::webrtc::gateway) struct NodeSender {
    tracks: PerTrack<Option<NodeTrack>>,
    pace: Pace,
    reports: ReportTimer,
}

impl NodeSender {
    /// Takes each track's payload type and SSRC.
    pub(in crate::protocols::webrtc::gateway) fn new(tracks: PerTrack<Option<(u8, Ssrc)>>) -> Self {
        let track = |(payload_type, ssrc)| NodeTrack {
            rtp: RtpSender::new(&Format { payload_type, ..Format::default() }, ssrc),
            next: None,
            sequences: SequenceMap::new(first_sequence()),
            is_ready: false,
            is_reported: false,
        };
        Self {
            tracks: PerTrack::from_fn(|kind| tracks[kind].map(track)),
            pace: Pace::node(),
            reports: ReportTimer::default(),
        }
    }

    /// Sends what the node has not had yet. Returns whether more is waiting.
    pub(super) fn send_new(&mut self, now: Mono, feed: &Feed, link: &mut Link<'_>) -> bool {
        self.pace.refill(now, feed.top_rate());
        let mut has_more = false;
        for kind in TrackKind::ALL {
            has_more |= self.send_track(now, feed, kind, link);
        }
        has_more
    }

    fn send_track(&mut self, now: Mono, feed: &Feed, kind: TrackKind, link: &mut Link<'_>) -> bool {
        let Some(track) = &mut self.tracks[kind] else { return false };
        let stream = &feed.stream;
        let Some(mut next) = track.next.or_else(|| stream.node_start(kind)) else { return false };
        let buffered = stream.sequences(kind);
        // SRS leaves the packets that precede a track's first sender report out of RTMP, which would cost HLS the whole first GOP.
        if !track.is_reported {
            track.is_ready = true;
            track.next = Some(next);
            self.reports.due_at = Mono::ZERO;
            return true;
        }
        // A lagging node skips to where a new one would start, and sees one loss.
        if next < buffered.start {
            let resumed = stream.node_start(kind).unwrap_or(buffered.end);
            link.batch.dropped.add(Drop::SlowReceiver, resumed - next);
            track.sequences.push(slot(next));
            next = resumed;
        }
        while next < buffered.end && self.pace.is_open() {
            for (at, payload) in cue_packets(feed, kind, next) {
                track.sequences.push(at);
                track.send(now, feed, kind, at, link);
                self.pace.spend(payload.len());
            }
            let packet = stream.packet(kind, next);
            match packet {
                None if kind == TrackKind::Video && awaits_retransmission(stream, next) => break,
                Some(packet) if packet.payload.is_empty() => {}
                Some(_) | None => track.sequences.push(slot(next)),
            }
            if let Some(len) = track.send(now, feed, kind, slot(next), link) {
                self.reports.sent_at = now;
                self.pace.spend(len);
            }
            next += 1;
        }
        track.next = Some(next);
        link.flush();
        next < buffered.end && !self.pace.is_open()
    }

    pub(super) fn send_late(&mut self, now: Mono, feed: &Feed, kind: TrackKind, number: u64, link: &mut Link<'_>) {
        let Some(track) = &mut self.tracks[kind] else { return };
        let has_passed = track.next.is_some_and(|next| number < next);
        if !has_passed {
            return;
        }
        if track.sequences.is_too_late(slot(number)) {
            let is_buffered = feed.stream.packet(kind, number).is_some();
            link.batch.dropped.add(Drop::Late, u64::from(is_buffered));
        } else {
            track.send(now, feed, kind, slot(number), link);
        }
    }

    pub(super) fn retransmit(&mut self, now: Mono, feed: &Feed, nack: &Nack<'_>, link: &mut Link<'_>) -> u64 {
        let mut count = 0;
        for kind in TrackKind::ALL {
            let Some(track) = &mut self.tracks[kind] else { continue };
            if track.rtp.ssrc != Ssrc(nack.ssrc) {
                continue;
            }
            for wire in nack.numbers() {
                if !self.pace.is_open() {
                    break;
                }
                let Some(at) = track.sequences.number(wire) else { continue };
                let Some(len) = track.send(now, feed, kind, at, link) else { continue };
                self.pace.spend(len);
                count += 1;
            }
        }
        count
    }

    pub(super) fn report(&mut self, now: Mono, unix: Duration, feed: &Feed, out: &mut Vec<u8>) {
        if !self.reports.is_due(now) {
            return;
        }
        for kind in TrackKind::ALL {
            let Some(track) = &mut self.tracks[kind] else { continue };
            if !track.is_ready {
                continue;
            }
            track.is_reported = true;
            let Some((ntp, time)) = feed.stream.clock(kind).sender_report(now, unix) else { continue };
            let ntp = if kind == TrackKind::Audio { ntp.wrapping_sub(AUDIO_DELAY) } else { ntp };
            let time = time.wrapping_ticks(kind.clock_rate());
            // SRS measures the clock between two reports, and drops what comes before it has them. They must not wrap, or be zero.
            let ahead = if time > kind.clock_rate() { 0 } else { 2 };
            let ntp = ntp.wrapping_add(u64::from(ahead) * NTP_SECOND);
            let time = time.wrapping_add(ahead * kind.clock_rate());
            let second_before = (ntp.wrapping_sub(NTP_SECOND), time.wrapping_sub(kind.clock_rate()));
            track.rtp.report(now, second_before, out);
            track.rtp.report(now, (ntp, time), out);
            self.reports.reported(now);
        }
    }

    pub(super) fn awaits_keyframe(&self) -> bool {
        self.tracks.video.as_ref().is_some_and(|track| track.next.is_none())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::protocols::webrtc::gateway::{
        ids::FeedId,
        send_queue::SendQueue,
        socket::{Destination, Udp},
        srtp::{Profile, keys},
    };
    use media::{
        Budget,
        rtp::{Output, Packet, Receiver},
    };
    use proto::wire::rtcp::{self, Message};
    use std::{net::UdpSocket, sync::Arc};

    #[test]
    fn a_node_gets_a_sender_report_before_the_first_packet_of_each_track() {
        let node = UdpSocket::bind("127.0.0.1:0").unwrap();
        let to = node.local_addr().unwrap();
        let destination = Destination::Udp { socket: Arc::new(Udp::node(to).unwrap()), to, from: None };
        let (seal, _) = keys(Profile::Aes128Gcm, &[1; Profile::Aes128Gcm.material()], true).unwrap();
        let mut feed = Feed::new(FeedId { thread: 0, number: 0 }, Mono::ZERO, Budget::new(1 << 20).share(1 << 20));
        let mut sender = NodeSender::new([Some((111, Ssrc(1))), Some((96, Ssrc(2)))].into());
        for (ms, track, ssrc) in [(1_000, TrackKind::Audio, 1), (1_100, TrackKind::Video, 2)] {
            let now = Duration::from_millis(ms);
            let mut reports = Vec::new();
            let keyframe = track == TrackKind::Video;
            let packet =
                Packet { sequence: 1, timestamp: 0, marker: true, keyframe, payload: &[0x65, 0x80], padding: 0 };
            Receiver::from_publisher(track).push(now, ssrc, &packet, &mut feed.stream, &mut Output::default());
            let mut link = Link { srtp: &seal, to: &destination, batch: &mut SendQueue::default() };
            let has_sent = |sender: &NodeSender| sender.tracks[track].as_ref().unwrap().rtp.has_sent();
            assert!(sender.send_new(now, &feed, &mut link) && !has_sent(&sender));
            sender.report(now, now, &feed, &mut reports);
            assert!(!sender.send_new(now, &feed, &mut link) && has_sent(&sender));
            let time = |message| {
                let Message::SenderReport { ssrc: reported, timestamp, .. } = message else { return None };
                (reported == ssrc).then_some(timestamp)
            };
            let times: Vec<_> = rtcp::messages(&reports).filter_map(time).collect();
            assert!(matches!(times[..], [first, second] if 0 < first && first < second), "{track:?}: {times:?}");
        }
    }
}
