//! Encrypted packets from a sender, through the stream's buffer, to a receiver's socket, in virtual time.

use super::*;
use crate::protocols::webrtc::gateway::{
    core::{Round, Ssrc},
    ids::FeedId,
    send::{Link, NodeSender, Sender, ViewerSender},
    send_queue::SendQueue,
    socket::{Destination, Udp},
    srtp::{Encryptor, Profile, keys},
};
use media::Budget;
use std::{net::UdpSocket, sync::Arc};

const AUDIO: u8 = 111;
const VIDEO: u8 = 96;
const RTX: u8 = 97;
const SPS: &[u8] = &[0x67, 66, 0, 31];
const IDR: &[u8] = &[0x65, 1];
const DELTA: &[u8] = &[0x41, 2];
const OPUS: &[u8] = &[0x78, 3];

fn key_pair() -> (Encryptor, Decryptor) {
    let material: Vec<u8> = (0..).take(Profile::Aes128Gcm.material()).collect();
    let [(seal, _), (_, open)] = [true, false].map(|side| keys(Profile::Aes128Gcm, &material, side).unwrap());
    (seal, open)
}

struct Relay {
    now: Mono,
    inbound: (Encryptor, Decryptor),
    outbound: (Encryptor, Decryptor),
    intake: Intake,
    feed: Feed,
    sender: Sender,
    batch: SendQueue,
    destination: Destination,
    receiver: UdpSocket,
    received: Vec<(Header, Vec<u8>)>,
}

impl Relay {
    fn publisher_to_node() -> Self {
        Self::new(true)
    }

    fn node_to_viewer() -> Self {
        Self::new(false)
    }

    fn new(upload: bool) -> Self {
        let receiver = UdpSocket::bind("127.0.0.1:0").unwrap();
        receiver.set_read_timeout(Some(Duration::from_secs(10))).unwrap();
        let to = receiver.local_addr().unwrap();
        let format = |payload_type, retransmission| Some(Format { payload_type, retransmission, ..Format::default() });
        Self {
            now: Mono::from_secs(1),
            inbound: key_pair(),
            outbound: key_pair(),
            intake: Intake::new(
                [format(AUDIO, None), format(VIDEO, Some(RTX))],
                if upload { super::SentBy::Publisher } else { super::SentBy::Node },
            ),
            feed: Feed::new(FeedId { thread: 0, number: 1 }, Mono::ZERO, Budget::new(1 << 30).share(usize::MAX)),
            sender: if upload {
                Sender::Node(Box::new(NodeSender::new([Some((AUDIO, Ssrc(1))), Some((VIDEO, Ssrc(2)))].into())))
            } else {
                let tracks = [format(AUDIO, None).zip(Some(Ssrc(1))), format(VIDEO, None).zip(Some(Ssrc(2)))];
                Sender::Viewer(ViewerSender::new(tracks.into(), None, None, false))
            },
            batch: SendQueue::default(),
            destination: Destination::Udp { socket: Arc::new(Udp::node(to).unwrap()), to, from: None },
            receiver,
            received: Vec::new(),
        }
    }

    /// One packet arrives 20 ms after the previous one.
    fn send(&mut self, payload_type: u8, sequence: u16, timestamp: u32, payload: &[u8]) {
        self.now += Duration::from_millis(20);
        let marker = !payload.is_empty() && payload != SPS;
        let header = Header::new(payload_type, marker, sequence, timestamp, payload_type.into());
        let mut packet = Vec::new();
        self.inbound.0.rtp(&header, sequence.into(), payload, &mut packet);
        if let Err(reason) = self.intake.rtp(self.now, &mut self.feed, &mut self.inbound.1, &mut packet) {
            self.feed.dropped.add(reason, 1);
        }
        self.pump();
    }

    fn wait(&mut self, millis: u64) {
        self.now += Duration::from_millis(millis);
        self.intake.poll(self.now, &mut self.feed);
        self.pump();
    }

    fn pump(&mut self) {
        self.feed.audio.update(&self.feed.stream, media::rtp::AudioPacking::Separate);
        let mut link = Link { srtp: &self.outbound.0, to: &self.destination, batch: &mut self.batch };
        // A node's packets wait for the first sender report.
        if self.sender.send_new(self.now, &self.feed, Round::new().share(), &mut link) {
            self.sender.report(self.now, self.now, &self.feed, &mut Vec::new());
            self.sender.send_new(self.now, &self.feed, Round::new().share(), &mut link);
        }
        self.receive();
    }

    fn receive(&mut self) {
        self.batch.flush();
        for _ in 0..std::mem::take(&mut self.batch.sent).packets {
            let mut bytes = [0; 1_500];
            let len = self.receiver.recv(&mut bytes).unwrap();
            let header = Header::parse(&bytes).unwrap();
            let plain = self.outbound.1.rtp(&mut bytes[..len], &header).unwrap().plain;
            self.received.push((header, header.payload(plain).unwrap().to_vec()));
        }
    }

    /// The received payloads, which must have consecutive sequence numbers.
    fn payloads(&self) -> Vec<&[u8]> {
        assert!(
            self.received.windows(2).all(|pair| pair[1].0.sequence == pair[0].0.sequence + 1),
            "{:?}",
            self.received
        );
        self.received.iter().map(|(_, payload)| payload.as_slice()).collect()
    }

    fn timestamp_steps(&self) -> Vec<i32> {
        self.received
            .windows(2)
            .map(|pair| pair[1].0.timestamp.wrapping_sub(pair[0].0.timestamp).cast_signed())
            .collect()
    }

    fn dropped(&mut self) -> Vec<(Drop, u64)> {
        self.feed.dropped.take().chain(self.batch.dropped.take()).collect()
    }
}

#[test]
fn node_gets_neither_padding_nor_a_gap_in_its_place() {
    let mut relay = Relay::publisher_to_node();
    // The second padding packet is reordered.
    for (sequence, timestamp, payload) in
        [(1, 900_000, IDR), (2, 0, &[]), (4, 903_000, DELTA), (3, 0, &[]), (5, 906_000, IDR)]
    {
        relay.send(VIDEO, sequence, timestamp, payload);
    }
    assert_eq!(relay.payloads(), [IDR, DELTA, IDR]);
    assert_eq!(relay.timestamp_steps(), [3_000, 3_000]);
    assert_eq!(relay.dropped(), [(Drop::Padding, 2)]);

    let mut request = Vec::new();
    rtcp::nack(&mut request, 9, 2, [relay.received[1].0.sequence]);
    let Some(Message::Nack(nack)) = rtcp::messages(&request).next() else { panic!("not a NACK") };
    relay.sender.retransmit(
        relay.now,
        &relay.feed,
        &nack,
        &mut Link { srtp: &relay.outbound.0, to: &relay.destination, batch: &mut relay.batch },
    );
    relay.receive();
    assert_eq!(relay.received[3], relay.received[1]);
}

#[test]
fn rtx_fills_a_gap_and_probes_do_not() {
    let mut relay = Relay::publisher_to_node();
    relay.send(VIDEO, 1, 0, IDR);
    relay.send(VIDEO, 3, 6_000, DELTA);
    relay.send(RTX, 700, 0, &[]);
    relay.send(RTX, 701, 0, &[0, 1, 0x65, 1]);
    relay.send(RTX, 702, 3_000, &[0, 2, 0x41, 9]);
    assert_eq!(relay.payloads(), [IDR, &[0x41, 9], DELTA]);
}

#[test]
fn late_retransmission_reaches_the_node_in_order() {
    let mut relay = Relay::publisher_to_node();
    relay.send(VIDEO, 0, 0, IDR);
    (2..152).for_each(|sequence| relay.send(VIDEO, sequence, u32::from(sequence) * 90, DELTA));
    relay.send(VIDEO, 1, 90, DELTA);
    assert_eq!(relay.payloads().len(), 152);
    relay.send(VIDEO, 1, 90, IDR);
    assert_eq!(relay.dropped(), [(Drop::Duplicate, 1)], "a publisher cannot reuse an index");
}

#[test]
fn upload_skips_a_lost_packet_after_a_second_or_at_a_keyframe() {
    for (timestamp, payload) in [(96_000, DELTA), (9_000, IDR)] {
        let mut relay = Relay::publisher_to_node();
        relay.send(VIDEO, 1, 0, IDR);
        relay.send(VIDEO, 3, 6_000, DELTA);
        assert_eq!(relay.received.len(), 1);
        relay.send(VIDEO, 4, timestamp, payload);
        let offsets: Vec<_> =
            relay.received.iter().map(|(header, _)| header.sequence - relay.received[0].0.sequence).collect();
        assert_eq!(offsets, [0, 2, 3]);
    }
}

#[test]
fn viewer_gets_no_gap_for_odd_or_invalid_payloads() {
    let mut relay = Relay::node_to_viewer();
    for (sequence, payload) in (1..).zip([&[0x7c, 0xc5, 1][..], &[0x1e, 1], &[], DELTA]) {
        relay.send(VIDEO, sequence, u32::from(sequence) * 3_000, payload);
    }
    assert_eq!(relay.payloads(), [IDR, &[], &[], DELTA]);
    assert_eq!(relay.dropped(), [(Drop::Malformed, 1)]);
}

#[test]
fn audio_plays_without_video_and_without_keyframes() {
    for (upload, video) in [(false, false), (false, true), (true, false), (true, true)] {
        let mut relay = Relay::new(upload);
        for sequence in 0..10 {
            relay.send(AUDIO, sequence, u32::from(sequence) * 960, OPUS);
            if video {
                relay.send(VIDEO, sequence, u32::from(sequence) * 1_800, DELTA);
            }
        }
        assert!(relay.payloads().ends_with(&[OPUS; 9]), "{upload} {video}");
    }
}

#[test]
fn timestamps_advance_across_wraps_and_jumps() {
    let hour = 3_600 * 90_000;
    // SRS reports a jump as a step of zero.
    for (start, jump) in [(u32::MAX - 100, 1_800), (5, hour), (5, -hour), (5, -180_000), (5, 0)] {
        let mut relay = Relay::node_to_viewer();
        relay.send(VIDEO, 1, start, IDR);
        relay.send(VIDEO, 2, start.wrapping_add_signed(jump), DELTA);
        relay.send(VIDEO, 3, start.wrapping_add_signed(jump + 1_800), DELTA);
        assert_eq!(relay.payloads(), [IDR, DELTA, DELTA]);
        assert!(matches!(relay.timestamp_steps()[..], [1..=1_800, 1_800]), "{jump}: {:?}", relay.timestamp_steps());
    }
}

#[test]
fn viewer_continues_when_the_encoder_reconnects() {
    // After a long broadcast SRS repeats its last sequence number and timestamp. After a short one it returns to the first.
    for (sequence, timestamp, pause_ms) in [(202, 1_800, 3_000), (202, 1_800, 0), (200, 0, 3_000)] {
        let mut relay = Relay::node_to_viewer();
        for (sequence, timestamp) in [(200, 0), (sequence, timestamp)] {
            relay.send(VIDEO, sequence, timestamp, SPS);
            relay.send(VIDEO, sequence + 1, timestamp, IDR);
            relay.send(VIDEO, sequence + 2, timestamp + 1_800, DELTA);
            relay.send(VIDEO, sequence + 2, timestamp + 1_800, DELTA);
            relay.wait(pause_ms);
        }
        relay.wait(100);
        assert_eq!(relay.payloads(), [SPS, IDR, DELTA, SPS, IDR, DELTA]);
        assert_eq!(relay.timestamp_steps(), [0, 1_800, i32::try_from(pause_ms + 60).unwrap() * 90, 0, 1_800]);
        assert_eq!(relay.dropped(), [(Drop::Duplicate, 2)]);
    }
}

#[test]
fn sender_reports_advance_audio_for_the_node_only() {
    for (mut relay, advance_ms) in [(Relay::publisher_to_node(), 60), (Relay::node_to_viewer(), 0)] {
        relay.send(AUDIO, 1, 0, OPUS);
        relay.send(AUDIO, 2, 960, OPUS);
        relay.send(VIDEO, 1, 0, IDR);
        let mut reports = Vec::new();
        let mut times = [0; 3];
        // The node has had its first reports, which are dated ahead.
        relay.now += Duration::from_secs(2);
        relay.sender.report(relay.now, Duration::from_secs(100), &relay.feed, &mut reports);
        for message in rtcp::messages(&reports) {
            let Message::SenderReport { ssrc, ntp, .. } = message else { panic!("{message:?}") };
            times[ssrc as usize] = ntp;
        }
        assert_eq!(((times[2] - times[1]) * 1_000).div_ceil(1 << 32), advance_ms);
    }
}

#[test]
fn a_slow_start_of_the_transcoder_does_not_shift_vp8_against_audio() {
    const VP8_KEYFRAME: &[u8] = &[0x10, 0];
    let mut relay = Relay::publisher_to_node();
    relay.intake.formats.video.as_mut().unwrap().vp8 = true;
    // Both tracks start with the timestamp 0, and are sent in real time.
    for number in 0..18_u16 {
        relay.send(AUDIO, number + 1, u32::from(number) * 1_920, OPUS);
        relay.now -= Duration::from_millis(20);
        relay.send(VIDEO, number + 1, u32::from(number) * 3_600, VP8_KEYFRAME);
        relay.wait(20);
    }
    let track = media::Track::new(media::TrackId::VIDEO, media::codec::Codec::H264, "");
    let times = (media::MediaTime::ZERO, media::MediaTime::ZERO);
    let converted = Frame::new(&track, times, true, [&[0, 0, 0, 2], IDR].concat());
    relay.intake.update(relay.now, &mut relay.feed, PublisherUpdate::Converted(0, converted));

    assert_eq!(relay.feed.stream.sequences(TrackKind::Video).count(), 1);
    let report = |track| relay.feed.stream.clock(track).sender_report(relay.now, relay.now).unwrap();
    assert_eq!(report(TrackKind::Video), report(TrackKind::Audio));
}
