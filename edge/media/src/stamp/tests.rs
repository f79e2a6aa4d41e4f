//! Stamped frames through a node, into the buffer of another edge.

use super::*;
use crate::{
    Budget, Buffer, Cataloger, Demuxed, Receiver, Track,
    codec::{Codec, h264::length_prefixed},
    format::{
        envelope::{Unwrapper, Wrapper, is_reserved},
        flv::{Muxer, Parser},
    },
    opus,
    time::ms,
};
use std::{ops::Range, time::Duration};

const START_MS: u64 = 1_000_000;

struct Publisher {
    number: u8,
    codec: Codec,
    /// The frame at which its clock is zero. A later one than the first overlaps the previous publisher.
    first: u16,
    /// Its content repeats after this many frames.
    period: u16,
}

impl Publisher {
    /// 30 frames a second, with a keyframe every second.
    fn frames(&self, numbers: Range<u16>) -> Vec<Frame> {
        let track = Track::new(TrackId::VIDEO, self.codec, "config");
        let publisher = SessionId::from_bytes([self.number; 16]).into();
        let mut cataloger = Cataloger::default();
        let frame = |number: u16| {
            let dts = MediaTime::from_ticks((number - self.first).into(), 30);
            let data = [&[0, 0, 0, 3, 0x41][..], &(number % self.period).to_be_bytes()].concat();
            let mut frame = cataloger.attach(Frame::new(&track, (dts, dts), number.is_multiple_of(30), data));
            frame.payload.received_ms = Some(START_MS + u64::from(number));
            frame.payload.stamp = Some(Stamp { publisher, overlaps: self.first > 0, dts });
            frame
        };
        numbers.map(frame).collect()
    }
}

fn through_node(frames: &[Frame]) -> Vec<Demuxed> {
    let mut wrapper = Wrapper::default();
    let mut muxer = Muxer::absolute();
    let mut tags = Vec::new();
    frames.iter().filter_map(|frame| wrapper.wrap(frame)).for_each(|frame| assert!(muxer.push(&frame, &mut tags)));
    let mut parser = Parser::default();
    let mut items = Vec::new();
    tags.into_iter().for_each(|tag| assert!(parser.push(tag.into(), &mut items)));
    let mut unwrapper = Unwrapper::default();
    items.into_iter().filter_map(|item| unwrapper.unwrap(item)).collect()
}

struct Edge {
    now: Duration,
    receiver: Receiver,
    buffer: Buffer,
}

impl Edge {
    fn new() -> Self {
        let mut buffer = Buffer::new(Budget::new(1 << 30).share(1 << 30));
        buffer.set_time(2 * START_MS);
        buffer.hold_from(0);
        Self { now: Duration::ZERO, receiver: Receiver::default(), buffer }
    }

    /// A burst, and then a long pause.
    fn pull(&mut self, frames: &[Frame]) {
        through_node(frames).into_iter().for_each(|item| self.receiver.push(self.now, item, &mut self.buffer));
        self.now += Duration::from_secs(2);
        self.receiver.poll(self.now, &mut self.buffer);
    }

    fn assert_has(&self, sent: &[Frame]) {
        assert!(self.buffer.frames_from(0).map(Frame::data).eq(sent.iter().map(Frame::data)));
        assert!(self.buffer.frames_from(0).zip(sent).all(|(got, sent)| (got.dts - sent.dts).abs() <= ms(1)));
    }
}

#[test]
fn a_replay_is_dropped_by_its_timestamps_even_if_all_frames_are_equal() {
    for codec in [Codec::H264, Codec::Hevc] {
        let publisher = Publisher { number: 1, codec, first: 0, period: 1 };
        let mut edge = Edge::new();
        edge.pull(&publisher.frames(0..61));
        edge.receiver.switch_source();
        edge.pull(&publisher.frames(60..80));
        // The push returns to the same node.
        edge.pull(&publisher.frames(30..50));
        edge.pull(&publisher.frames(50..100));
        edge.assert_has(&publisher.frames(0..100));
    }
}

#[test]
fn a_camera_that_moves_repeats_no_frame() {
    let old = Publisher { number: 1, codec: Codec::H264, first: 0, period: 1_000 };
    let new = Publisher { number: 2, first: 60, ..old };
    let mut edge = Edge::new();
    edge.pull(&old.frames(0..80));
    edge.pull(&new.frames(60..65));
    edge.pull(&new.frames(65..100));
    edge.assert_has(&old.frames(0..100));
}

#[test]
fn a_cached_gop_has_the_date_of_its_receipt() {
    for codec in [Codec::H264, Codec::Hevc] {
        let mut edge = Edge::new();
        edge.buffer.expect_cached_gop(0);
        edge.pull(&Publisher { number: 1, codec, first: 0, period: 1_000 }.frames(30..40));
        assert_eq!(edge.buffer.received_ms(0), Some(START_MS + 30));
    }
}

#[test]
fn ingest_recognizes_the_unit_of_a_stamp() {
    let frames = Publisher { number: 1, codec: Codec::H264, first: 0, period: 1 }.frames(0..1);
    let wrapped = Wrapper::default().wrap(&frames[0]).unwrap();
    assert!(length_prefixed(wrapped.data(), 4).map(is_reserved).eq([true, false]));
}

#[test]
fn opus_passes_a_node_beside_the_catalog() {
    let mut sent = Publisher { number: 1, codec: Codec::H264, first: 0, period: 1_000 }.frames(0..2);
    sent.insert(1, opus::to_frame(ms(20), "packet".into()).unwrap());
    let mut edge = Edge::new();
    edge.pull(&sent);
    edge.assert_has(&sent);
    assert_eq!(edge.buffer.get(1).unwrap().track, TrackId::OPUS);
    assert_eq!(edge.buffer.get(2).unwrap().payload.catalog.tracks().len(), 1);
}
