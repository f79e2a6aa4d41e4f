//! Sending a stream to one receiver: a viewer, or the media node that a publisher's stream goes to.

use super::{
    core::{Drop, Meter, Mono, Pace, SequenceMap, awaits_retransmission},
    feed::Feed,
    socket::{Train, Way},
    srtp::Seal,
    video::ViewerVideo,
};
use media::{
    PerTrack, TrackKind,
    rtp::{Packet, ReportClock},
};
use proto::{
    api::Rendition,
    traffic::Quality,
    wire::{
        rtcp::{self, Loss, Nack, TransportFeedback},
        rtp::Header,
        sdp::Format,
    },
};
use std::{ops::Range, time::Duration};

/// Between two reports about the stream's clocks.
const REPORT_EVERY: Duration = Duration::from_secs(1);
/// Sender reports are this frequent while no media flows, because `keystone-rtc` leaves an edge that sends nothing.
const KEEPALIVE_INTERVAL: Duration = Duration::from_millis(230);
/// One second as NTP counts.
const NTP_SECOND: u64 = 1 << 32;
/// How late audio is after SRS has converted Opus to AAC, in NTP units: it stamps each AAC frame with the time of the packet that completed it,
/// ignoring its FIFO and the codecs' delay. SRS takes those times from sender reports, and uses them for RTMP and HLS only.
const NODE_AUDIO_DELAY: u64 = NTP_SECOND * 60 / 1_000;

/// A track that has one source: audio, or the video of a media node.
#[derive(Debug)]
struct Sender {
    payload_type: u8,
    ssrc: u32,
    /// The receiver's first number, at random: SRS takes a publisher's packets for late ones if they begin within 128 of where the one before ended.
    first: u64,
    /// The stream's number that comes next, and what is taken off to get the receiver's.
    cursor: Option<(u64, u64)>,
    /// Replaces the constant offset for a media node.
    upload: Option<SequenceMap>,
    packets: u32,
    bytes: u32,
    meter: Meter,
}

impl Sender {
    /// The receiver's number of a packet, with its rounds.
    fn index(&self, number: u64) -> Option<u64> {
        match &self.upload {
            Some(map) => map.index(number),
            None => number.checked_sub(self.cursor?.1),
        }
    }

    /// The stream's number of the packet that was last sent with this sequence number.
    fn number(&self, sequence: u16) -> Option<u64> {
        let (next, offset) = self.cursor?;
        let next_index = self.upload.as_ref().map_or(next - offset, SequenceMap::next_index);
        let [.., high, low] = next_index.to_be_bytes();
        let distance = sequence.wrapping_sub(u16::from_be_bytes([high, low])).cast_signed();
        let index = next_index.checked_add_signed(distance.into()).filter(|index| *index < next_index)?;
        self.upload.as_ref().map_or(Some(index + offset), |map| map.number(index))
    }

    fn send(&mut self, now: Mono, seal: &Seal, way: &Way, train: &mut Train, packet: &Packet<'_>) {
        if self.upload.is_some() && packet.payload.is_empty() {
            return;
        }
        let Some(index) = self.index(packet.sequence).filter(|index| *index >= self.first) else { return };
        let [.., high, low] = index.to_be_bytes();
        let sequence = u16::from_be_bytes([high, low]);
        let header = Header::new(self.payload_type, packet.marker, sequence, packet.timestamp, self.ssrc);
        train.add(way, seal.packet_len(packet.payload.len()), |room| seal.rtp(&header, index, packet.payload, room));
        self.packets = self.packets.wrapping_add(1);
        self.bytes = self.bytes.wrapping_add(u32::try_from(packet.payload.len()).unwrap_or_default());
        self.meter.sent(now, index, packet);
    }
}

#[derive(Debug)]
pub(super) struct Sink {
    tracks: PerTrack<Option<Sender>>,
    video: Option<ViewerVideo>,
    pace: Pace,
    /// It is a media node.
    node: bool,
    report_clock: ReportClock,
    report_at: Mono,
    sent_at: Mono,
}

impl Sink {
    /// `formats` are each track's payload type and source.
    pub(super) fn node(formats: [Option<(u8, u32)>; 2]) -> Self {
        Self::new(formats, true)
    }

    /// `formats` are those of audio and video, each with its SSRC.
    pub(super) fn viewer(
        [audio, video]: [Option<(Format, u32)>; 2],
        pinned: Option<Rendition>,
        not_before: Option<Mono>,
    ) -> Self {
        let video = video.map(|(format, ssrc)| ViewerVideo::new(format, ssrc, first_index(), pinned, not_before));
        Self { video, ..Self::new([audio.map(|(format, ssrc)| (format.payload_type, ssrc)), None], false) }
    }

    fn new(formats: [Option<(u8, u32)>; 2], node: bool) -> Self {
        let track = |(payload_type, ssrc)| {
            let first = first_index();
            let upload = node.then(|| SequenceMap::new(first));
            Sender { payload_type, ssrc, first, cursor: None, upload, packets: 0, bytes: 0, meter: Meter::default() }
        };
        let pace = if node { Pace::node() } else { Pace::viewer() };
        Self {
            tracks: formats.map(|format| format.map(track)).into(),
            video: None,
            pace,
            node,
            report_clock: ReportClock::default(),
            report_at: Mono::ZERO,
            sent_at: Mono::ZERO,
        }
    }

    /// Sends what is new, as much as may go at once. True: there is more.
    pub(super) fn pump(&mut self, now: Mono, feed: &Feed, seal: &Seal, way: &Way, train: &mut Train) -> bool {
        self.pace.refill(now, feed.top_rate());
        let mut behind = false;
        let stream = &feed.stream;
        for kind in TrackKind::ALL {
            let Some(track) = &mut self.tracks[kind] else { continue };
            let buffered = stream.sequences(kind);
            let start = || if self.node { stream.node_start(kind) } else { stream.viewer_start(kind) };
            let Some((mut next, off)) =
                track.cursor.or_else(|| start().map(|start| (start, start.saturating_sub(track.first))))
            else {
                continue;
            };
            // Somebody so far behind goes on where somebody new would begin.
            if next < buffered.start {
                let resumed = start().unwrap_or(buffered.end);
                train.dropped.add(Drop::SlowReceiver, resumed - next);
                if let Some(map) = &mut track.upload {
                    map.push(next);
                }
                next = resumed;
            }
            track.cursor = Some((next, off));
            while next < buffered.end {
                if !self.pace.is_open() {
                    behind = true;
                    break;
                }
                let packet = stream.packet(kind, next);
                if let Some(map) = &mut track.upload {
                    match packet {
                        None if kind == TrackKind::Video && awaits_retransmission(stream, next) => break,
                        Some(packet) if packet.payload.is_empty() => {}
                        Some(_) | None => map.push(next),
                    }
                }
                if let Some(packet) = packet {
                    // SRS leaves a track out of RTMP until it has had its sender report.
                    if self.node && track.packets == 0 {
                        self.report_at = Mono::ZERO;
                    }
                    track.send(now, seal, way, train, &packet);
                    self.sent_at = now;
                    self.pace.spend(packet.payload.len());
                }
                next += 1;
                track.cursor = Some((next, off));
            }
            train.flush(way);
        }
        self.pump_video(now, feed, (seal, way), train) || behind
    }

    fn pump_video(&mut self, now: Mono, feed: &Feed, to: (&Seal, &Way), train: &mut Train) -> bool {
        let Some(video) = &mut self.video else { return false };
        while self.pace.is_open()
            && let Some(outgoing) = video.sender.poll(now, feed.video())
        {
            video.send(now, to, train, &outgoing);
            self.sent_at = now;
            self.pace.spend(outgoing.packet.payload.len());
        }
        train.flush(to.1);
        train.dropped.add(Drop::SlowReceiver, video.sender.take_skipped());
        !self.pace.is_open()
    }

    /// What a viewer gets, if there is a choice.
    pub(super) fn rendition(&self, feed: &Feed) -> Option<Rendition> {
        self.video
            .as_ref()?
            .sender
            .rendition()
            .filter(|name| *name != Rendition::Source || feed.renditions.choices().len() > 1)
    }

    pub(super) fn needs_renditions(&self, feed: &Feed) -> bool {
        self.video.as_ref().is_some_and(|video| video.sender.needs_renditions(feed.video()))
    }

    pub(super) fn transport_feedback(&mut self, now: Mono, feed: &Feed, feedback: &TransportFeedback<'_>) {
        if let Some(video) = &mut self.video {
            video.sender.feedback(now, feedback.arrivals(), feed.video());
        }
    }

    /// Whether it waits for a keyframe to begin with.
    pub(super) fn waits(&self) -> bool {
        self.tracks.video.as_ref().is_some_and(|track| track.cursor.is_none())
            || self.video.as_ref().is_some_and(|video| !video.sender.has_started())
    }

    /// Sends packets that came late, if those around them were sent.
    pub(super) fn late(
        &mut self,
        now: Mono,
        feed: &Feed,
        late: &[(TrackKind, Range<u64>)],
        seal: &Seal,
        way: &Way,
        train: &mut Train,
    ) {
        for (kind, sequences) in late {
            if let Some(video) = self.video.as_mut().filter(|_| *kind == TrackKind::Video) {
                for number in sequences.clone() {
                    if let Some(outgoing) = video.sender.late(now, number, feed.video()) {
                        video.send(now, (seal, way), train, &outgoing);
                    }
                }
            }
            let Some(track) = &mut self.tracks[*kind] else { continue };
            for packet in sequences.clone().filter_map(|sequence| feed.stream.packet(*kind, sequence)) {
                if track.cursor.is_none_or(|(next, _)| packet.sequence >= next) {
                    continue;
                }
                if track.upload.as_ref().is_some_and(|map| map.is_too_late(packet.sequence)) {
                    train.dropped.add(Drop::Late, 1);
                } else {
                    track.send(now, seal, way, train, &packet);
                }
            }
        }
        train.flush(way);
    }

    /// Sends again what the receiver misses. How many packets that were.
    pub(super) fn resend(
        &mut self,
        now: Mono,
        feed: &Feed,
        nack: &Nack<'_>,
        (seal, way): (&Seal, &Way),
        train: &mut Train,
    ) -> u64 {
        let mut count = 0;
        if let Some(video) = self.video.as_mut().filter(|video| video.ssrc == nack.ssrc) {
            let mut numbers = nack.numbers();
            while self.pace.is_open()
                && let Some(outgoing) = numbers.find_map(|low| video.sender.retransmit(now, low, feed.video()))
            {
                video.send(now, (seal, way), train, &outgoing);
                count += 1;
                self.pace.spend(outgoing.packet.payload.len());
            }
        }
        for kind in TrackKind::ALL {
            let Some(track) = self.tracks[kind].as_mut().filter(|track| track.ssrc == nack.ssrc) else { continue };
            for low in nack.numbers() {
                if !self.pace.is_open() {
                    break;
                }
                let Some(packet) = track.number(low).and_then(|number| feed.stream.packet(kind, number)) else {
                    continue;
                };
                track.send(now, seal, way, train, &packet);
                count += 1;
                self.pace.spend(packet.payload.len());
            }
        }
        train.flush(way);
        count
    }

    /// Takes what the receiver reports of one source: pictures count, or sound where there are none. `asked` is how long ago its POST was.
    pub(super) fn measure(&mut self, now: Mono, feed: &Feed, asked: Duration, loss: &Loss) -> Quality {
        match (self.video.as_mut().filter(|video| video.sent.0 > 0), &mut self.tracks.audio) {
            (Some(video), _) if video.ssrc == loss.ssrc => {
                video.sender.receiver_report(now, loss.fraction, feed.video());
                video.meter.take(now, asked, TrackKind::Video, loss)
            }
            (None, Some(audio)) if audio.ssrc == loss.ssrc => audio.meter.take(now, asked, TrackKind::Audio, loss),
            _ => Quality::default(),
        }
    }

    /// Tells the receiver the stream's clocks, when that is due. `unix` is the time of day.
    pub(super) fn report(&mut self, now: Mono, unix: Duration, feed: &Feed, out: &mut Vec<u8>) {
        if now < self.report_at.min(self.sent_at + KEEPALIVE_INTERVAL) {
            return;
        }
        let unix = if self.node { unix } else { self.report_clock.time(unix, feed.stream.clock(TrackKind::Audio)) };
        for kind in TrackKind::ALL {
            let Some(track) = self.tracks[kind].as_mut().filter(|track| track.packets > 0) else { continue };
            let Some((ntp, time)) = feed.stream.clock(kind).sender_report(now, unix) else { continue };
            let time = time.wrapping_ticks(kind.clock_rate());
            let ntp = if self.node && kind == TrackKind::Audio { ntp.wrapping_sub(NODE_AUDIO_DELAY) } else { ntp };
            let sent = (track.packets, track.bytes);
            if self.node {
                // SRS measures the clock between two reports, and drops what comes before it has them.
                let before = (ntp.wrapping_sub(NTP_SECOND), time.wrapping_sub(kind.clock_rate()));
                rtcp::sender_report(out, track.ssrc, before, sent);
            }
            rtcp::sender_report(out, track.ssrc, (ntp, time), sent);
            track.meter.reported(now, ntp);
            (self.report_at, self.sent_at) = (now + REPORT_EVERY, now);
        }
        if let Some(video) = self.video.as_mut().filter(|video| video.sent.0 > 0)
            && let Some(clocks) = video.sender.sender_report(now, unix, feed.video())
        {
            rtcp::sender_report(out, video.ssrc, clocks, video.sent);
            video.meter.reported(now, clocks.0);
            (self.report_at, self.sent_at) = (now + REPORT_EVERY, now);
        }
    }
}

fn first_index() -> u64 {
    u64::from(u16::from_ne_bytes(kit::random::bytes()) >> 1).max(1)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::webrtc::{
        ids::FeedId,
        socket::Udp,
        srtp::{Profile, keys},
    };
    use media::{
        Budget,
        rtp::{Output, Receiver},
    };
    use proto::wire::rtcp::Message;
    use std::{net::UdpSocket, sync::Arc};

    #[test]
    fn a_node_gets_a_sender_report_with_the_first_packet_of_each_track() {
        let node = UdpSocket::bind("127.0.0.1:0").unwrap();
        let to = node.local_addr().unwrap();
        let way = Way::Udp { socket: Arc::new(Udp::node(to).unwrap()), to, from: None };
        let (seal, _) = keys(Profile::Aes128Gcm, &[1; Profile::Aes128Gcm.material()], true).unwrap();
        let mut feed = Feed::new(FeedId { thread: 0, number: 0 }, Mono::ZERO, Budget::new(1 << 20).share(1 << 20));
        let mut sink = Sink::node([Some((111, 1)), Some((96, 2))]);
        for (ms, track, ssrc) in [(1_000, TrackKind::Audio, 1), (1_100, TrackKind::Video, 2)] {
            let (now, mut reports, keyframe) = (Duration::from_millis(ms), Vec::new(), track == TrackKind::Video);
            let packet = Packet { sequence: 1, timestamp: 0, marker: true, keyframe, payload: &[0x65, 0x80] };
            Receiver::from_publisher(track).push(now, ssrc, &packet, &mut feed.stream, &mut Output::default());
            sink.pump(now, &feed, &seal, &way, &mut Train::default());
            sink.report(now, now, &feed, &mut reports);
            let is_ours = |message| matches!(message, Message::SenderReport { ssrc: reported, .. } if reported == ssrc);
            assert!(rtcp::messages(&reports).any(is_ours), "{track:?}");
        }
    }
}
