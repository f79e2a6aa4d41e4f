use super::*;
use crate::{
    Budget, TrackKind,
    codec::h264::write_length_prefixed,
    format::flv::{Demuxer, Tag},
    rtp::{Output, Packet, Receiver, Renditions, Sender, SenderOptions, Stream, Video},
};

const SPS: &[u8] = &[0x67, 0x42, 0xC0, 0x1E];
const PPS: &[u8] = &[0x68, 0x03];
const IDR: &[u8] = &[0x65, 0x88];
const P_SLICE: &[u8] = &[0x41, 0x98];
const B_SLICE: &[u8] = &[0x01, 0x9C];

struct Edge {
    demuxer: Demuxer,
    bridge: Bridge,
    stream: Stream,
    renditions: Renditions,
}

fn at(millis: i64) -> Duration {
    Duration::from_millis(millis.cast_unsigned())
}

impl Edge {
    fn new() -> Self {
        let mut demuxer = Demuxer::default();
        demuxer.push(Tag::avc_config(ms(0), &DecoderConfig::from_sets(&[SPS, PPS]).to_record().unwrap()));
        let stream = Stream::new(Budget::new(1 << 24).share(1 << 24));
        Self { demuxer, bridge: Bridge::default(), stream, renditions: Renditions::default() }
    }

    /// The frame was received by the cluster at `time`.
    fn video(&mut self, now: i64, time: i64, units: &[&[u8]]) -> Option<Frame<Packets>> {
        let mut sample = Vec::new();
        write_length_prefixed(&mut sample, units.iter().copied());
        let frame = self.demuxer.push(Tag::avc_frame(ms(time), ms(time), units.contains(&IDR), &sample)).unwrap();
        Some(self.stream.append(self.bridge.video(at(now), &frame, Some(ms(time)))?).0)
    }

    fn audio(&mut self, now: i64, time: i64) -> Option<Frame<Packets>> {
        Some(self.stream.append(self.bridge.audio(at(now), ms(time), &[0xFC])?).0)
    }

    fn all_video(&self) -> Video<'_> {
        Video { original: &self.stream, renditions: &self.renditions }
    }

    /// A viewer, if it can start at this keyframe.
    fn viewer(&mut self, now: i64, keyframe: &Frame<Packets>, not_before: Option<i64>) -> Option<Sender> {
        self.renditions.measure_original(at(now), keyframe);
        let mut sender = Sender::new(SenderOptions { not_before: not_before.map(at), ..SenderOptions::default() });
        sender.poll(at(now), self.all_video()).map(|_| sender)
    }

    /// How far apart the sender reports put two frames, in milliseconds.
    fn reported_distance(&self, now: i64, sender: &Sender, audio: &Frame<Packets>, video: &Frame<Packets>) -> i64 {
        let (_, audio_now) = self.stream.clock(TrackKind::Audio).sender_report(at(now), at(now)).unwrap();
        let (_, video_now) = sender.sender_report(at(now), at(now), self.all_video()).unwrap();
        let video_age = video_now.wrapping_sub(video.pts.wrapping_ticks(90_000)).cast_signed() / 90;
        i64::from(video_age) - (audio_now - audio.pts).millis()
    }
}

#[test]
fn a_keyframe_gets_its_parameter_sets_and_loses_its_padding() {
    let mut edge = Edge::new();
    assert!(edge.video(0, 0, &[P_SLICE]).is_none());
    let keyframe = edge.video(40, 40, &[&[0x09, 0x10], IDR, &[0x0C, 0xFF]]).unwrap();
    assert!(keyframe.keyframe && keyframe.payload.payloads().eq([SPS, PPS, IDR]));
    assert!(edge.video(80, 80, &[B_SLICE]).is_none());
    assert!(edge.video(100, 100, &[&[0x06, 0x05, 0x00]]).is_none());
    let next = edge.video(120, 120, &[P_SLICE]).unwrap();
    assert!(!next.keyframe && next.payload.payloads().eq([P_SLICE]));
    assert_eq!(next.payload.sequences().start, keyframe.payload.sequences().end);
}

#[test]
fn sender_reports_follow_the_timestamps_when_a_track_arrives_late() {
    for (audio_delay, video_delay) in [(0, 600), (600, 0)] {
        let mut edge = Edge::new();
        let mut audio = None;
        let mut video = None;
        for now in (600..=4_600).step_by(40) {
            let at_audio = now - audio_delay;
            let at_video = now - video_delay;
            audio = edge.audio(now, at_audio).filter(|_| at_audio == 4_000).or(audio);
            video = edge.video(now, at_video, &[IDR]).filter(|_| at_video == 4_000).or(video);
        }
        let audio = audio.unwrap();
        let video = video.unwrap();
        let sender = edge.viewer(4_600, &video, None).unwrap();
        assert_eq!(edge.reported_distance(4_600, &sender, &audio, &video), 0);
    }
}

#[test]
fn the_bridge_continues_a_stream_from_a_whip_publisher() {
    let mut edge = Edge::new();
    let mut out = Output::default();
    let mut receivers = TrackKind::ALL.map(Receiver::from_publisher);
    let packet =
        |sequence, timestamp| Packet { sequence, timestamp, marker: true, keyframe: true, payload: IDR, padding: 0 };
    for (receiver, timestamp) in receivers.iter_mut().zip([48_000 * 70, 90_000 * 9]) {
        receiver.push(at(1_000), 1, &packet(5, timestamp), &mut edge.stream, &mut out);
    }
    let audio = edge.audio(3_000, 0).unwrap();
    let video = edge.video(3_000, 0, &[IDR]).unwrap();
    for (new, (old, _)) in [&audio, &video].into_iter().zip(&out.frames) {
        assert_eq!((new.pts - old.pts, new.payload.sequences().start), (ms(2_000), old.payload.sequences().end));
    }
    let sender = edge.viewer(3_000, &video, None).unwrap();
    assert_eq!(edge.reported_distance(3_000, &sender, &audio, &video), 0);
    receivers[1].push(at(3_010), 1, &packet(6, 90_000 * 11), &mut edge.stream, &mut out);
    assert_eq!((out.frames.len(), out.discarded), (2, 1));
}

#[test]
fn a_cached_keyframe_keeps_the_date_at_which_the_cluster_received_it() {
    let mut edge = Edge::new();
    let keyframe = edge.video(9_000, 1_000, &[IDR]).unwrap();
    assert!(edge.viewer(9_000, &keyframe, Some(5_000)).is_none());
    assert!(edge.viewer(9_000, &keyframe, Some(1_000)).is_some());
}
