//! Publishers and pulls, through one buffer, to each kind of reader.

use super::*;
use crate::metrics::Metrics;
use futures_util::FutureExt as _;
use media::{
    Budget, Buffer, Demuxed, Frame, History, MediaTime, Receiver, Selection, Stamp, Track, TrackId, codec::Codec,
};
use proto::SessionId;
use std::{ops::Range, time::Duration};

const START_MS: u64 = 1_000_000;

fn publish(publisher: u8, epoch: u64) -> Publish {
    Publish { session: session(publisher), epoch, since_ms: 0 }
}

fn session(publisher: u8) -> SessionId {
    SessionId::from_bytes([publisher; 16])
}

fn at(number: u8) -> MediaTime {
    MediaTime::from_millis(i64::from(number) * 100)
}

/// Ten frames a second, with a keyframe every two seconds.
fn frame(number: u8) -> Frame {
    let track = Track::new(TrackId::VIDEO, Codec::H264, "");
    let mut frame = Frame::new(&track, (at(number), at(number)), number.is_multiple_of(20), vec![number]);
    frame.payload.received_ms = Some(START_MS + u64::from(number) * 100);
    frame
}

fn numbers(reader: &mut BufferReader) -> Vec<u8> {
    reader.frames().iter().map(|frame| frame.data()[0]).collect()
}

struct Edge(StreamBuffer);

impl Edge {
    fn new() -> Self {
        Self(StreamBuffer::empty(&Budget::new(1 << 30), Metrics::default().media))
    }

    fn reader(&self) -> BufferReader {
        BufferReader::new(self.0.frames.clone(), Selection::Published, &Metrics::default())
    }

    fn write(&self, publisher: u8, numbers: Range<u8>) {
        numbers.for_each(|number| self.0.write(session(publisher), &mut vec![frame(number)]));
    }

    fn pull(&self, numbers: Range<u8>) {
        let mut intake = self.0.intake.lock();
        intake.switch_source(super::PulledFrom::Node);
        numbers.for_each(|number| intake.push(Demuxed::Frame(frame(number))));
    }
}

#[test]
fn a_publisher_feeds_the_buffer_only_under_the_current_epoch() {
    let edge = Edge::new();
    edge.write(1, 0..1);
    edge.0.begin(publish(1, 3), None);
    let mut packager = edge.reader().for_packager(session(1));
    edge.write(1, 20..21);
    edge.write(2, 100..101);
    edge.pull(120..121);
    for live in [publish(1, 5), publish(1, 4), publish(2, 2)] {
        edge.0.observe(live);
    }
    edge.write(1, 21..22);
    assert!(!edge.0.needs_pull(session(2)));
    edge.0.observe(publish(2, 6));
    assert!(edge.0.needs_pull(session(2)));
    edge.write(1, 22..30);
    edge.0.observe(publish(1, 5));
    edge.write(1, 30..41);
    let mut received = Vec::new();
    packager.read_attributed(&mut received);
    let received: Vec<_> = received.iter().map(|(publish, frame)| (publish.epoch, frame.data()[0])).collect();
    assert_eq!(received, [(3, 20), (5, 21), (5, 40)]);
}

#[test]
fn a_twin_continues_for_viewers_and_gives_all_its_frames_to_the_packager() {
    let edge = Edge::new();
    let _pull = edge.0.claim_for_pull();
    let mut viewer = edge.reader();
    edge.pull(20..38);
    edge.0.begin(publish(2, 2), Some(session(1)));
    edge.write(2, 0..42);
    assert!(numbers(&mut viewer).into_iter().eq(20..42));
    assert!(numbers(&mut edge.reader().for_packager(session(2))).into_iter().eq(0..42));
}

#[test]
fn a_twin_repeats_nothing_at_an_edge_that_still_buffers_an_earlier_publisher() {
    let edge = Edge::new();
    edge.0.begin(publish(1, 1), None);
    edge.write(1, 0..30);
    edge.0.end(session(1));
    let _pull = edge.0.claim_for_pull();
    let mut viewer = edge.reader();
    edge.pull(100..112);
    edge.0.begin(publish(3, 3), Some(session(2)));
    edge.write(3, 80..115);
    assert_eq!(numbers(&mut viewer), Vec::from_iter(100..115));
}

#[test]
fn another_edge_gets_only_the_twins_copy_of_what_both_publishers_sent() {
    let edge = Edge::new();
    let _pull = edge.0.claim_for_pull();
    edge.pull(20..38);
    edge.0.begin(publish(2, 2), Some(session(1)));
    edge.write(2, 0..42);
    edge.0.mark_undelivered(at(4));
    let mut reader = edge.reader();
    edge.0.seek_undelivered(&mut reader);
    let frames = reader.frames();
    let of_twin = frames.iter().map(|frame| Some(frame.as_published_by(session(2).into())?.data()[0]));
    assert!(of_twin.eq((20..42).map(Some)));
}

#[test]
fn frames_of_a_local_publisher_that_return_from_another_edge_are_not_repeated() {
    let stamp = |dts| Stamp { publisher: session(1).into(), overlaps: false, dts };
    let stamped = |number| {
        let mut frame = frame(number);
        frame.payload.stamp = Some(stamp(frame.dts));
        frame
    };
    let mut buffer = Buffer::new(Budget::new(1 << 30).share(1 << 30));
    let mut receiver = Receiver::default();
    receiver.begin_local(stamp(MediaTime::ZERO));
    (20..30).for_each(|number| receiver.push_local(Duration::ZERO, stamped(number), &mut buffer));
    receiver.switch_source();
    (20..35).for_each(|number| receiver.push(Duration::ZERO, Demuxed::Frame(stamped(number)), &mut buffer));
    let written = buffer.frames_from(0).map(|frame| (frame.data()[0], frame.dts));
    assert!(written.eq((20..35).map(|number| (number, at(number)))));
}

#[test]
fn another_edge_resumes_at_its_own_newest_keyframe() {
    let edge = Edge::new();
    edge.0.begin(publish(1, 1), None);
    edge.write(1, 0..23);
    assert_eq!(edge.0.intake.lock().newest_keyframe_ms(session(2)), None);
    let resume_ms = edge.0.intake.lock().newest_keyframe_ms(session(1)).unwrap();
    edge.write(1, 23..45);
    let mut reader = edge.reader();
    assert!(reader.seek_keyframe(resume_ms));
    assert_eq!(numbers(&mut reader), Vec::from_iter(20..45));
    edge.write(1, 45..85);
    let mut reader = edge.reader();
    assert!(!reader.seek_keyframe(resume_ms));
    assert_eq!(numbers(&mut reader), Vec::from_iter(80..85));
}

#[test]
fn another_edge_starts_at_the_keyframe_before_a_takeover_or_a_change_of_node() {
    let edge = Edge::new();
    let start = || {
        let mut reader = edge.reader();
        edge.0.seek_undelivered(&mut reader);
        numbers(&mut reader)[0]
    };
    edge.0.begin(publish(2, 2), Some(session(1)));
    edge.write(2, 0..42);
    edge.0.mark_undelivered(at(3));
    assert_eq!(start(), 20);
    edge.write(2, 42..82);
    assert_eq!(start(), 80);
    edge.0.mark_undelivered(at(1));
    assert_eq!(start(), 60);
}

#[test]
fn a_backups_takeover_shows_nothing_of_a_rehearsal() {
    let rehearsal_end_ms = START_MS + 500;
    let mut history = History::new(Budget::new(1 << 30).share(1 << 30));
    (0..15).for_each(|number| history.push(frame(number)));
    assert_eq!(history.newest_gop(rehearsal_end_ms), None);

    // A takeover just before the end of the rehearsal does replay the GOP, which keeps its date.
    let edge = Edge::new();
    let mut viewer = edge.reader();
    viewer.set_not_before(rehearsal_end_ms);
    edge.0.begin(publish(1, 2), None);
    edge.0.write(session(1), &mut history.newest_gop(0).unwrap());
    edge.write(1, 15..22);
    assert_eq!(numbers(&mut viewer), [20, 21]);
}

#[test]
fn a_file_that_is_published_twice_is_written_twice_at_once() {
    let edge = Edge::new();
    let mut packager = edge.reader().for_packager(session(1));
    for publisher in [1, 2] {
        edge.0.begin(publish(publisher, 1), None);
        edge.write(publisher, 0..3);
    }
    let times: Vec<_> = packager.frames().iter().map(|frame| frame.dts.millis()).collect();
    assert_eq!(times, [0, 100, 200, 300, 400, 500]);
}

#[test]
fn a_packager_gets_a_whole_burst_of_its_publisher_and_the_next_one_none_of_it() {
    let edge = Edge::new();
    edge.0.begin(publish(1, 1), None);
    edge.write(1, 0..20);
    edge.0.begin(publish(2, 2), None);
    edge.write(2, 20..30);
    let mut packager = edge.reader().for_packager(session(2));
    edge.write(2, 30..250);
    assert!(numbers(&mut packager).into_iter().eq(20..250));
    packager.mark_packaged(session(2));
    edge.write(2, 250..251);
    assert_eq!(numbers(&mut edge.reader().for_packager(session(2))), [250]);
    assert_eq!(edge.0.frames_of(session(2)).len(), 51);
}

#[test]
fn a_new_viewer_does_not_start_with_a_publisher_that_has_left() {
    let edge = Edge::new();
    edge.0.begin(publish(1, 1), None);
    edge.write(1, 0..10);
    edge.0.end(session(1));
    let _pull = edge.0.claim_for_pull();
    let mut viewer = edge.reader();
    edge.pull(100..102);
    assert_eq!(numbers(&mut viewer), [100, 101]);
}

#[test]
fn a_reader_sleeps_until_the_time_that_it_waits_for() {
    let edge = Edge::new();
    let reader = edge.reader();
    let mut ready = Box::pin(reader.ready_at(at(2)));
    edge.0.begin(publish(1, 1), None);
    edge.write(1, 0..2);
    assert_eq!(ready.as_mut().now_or_never(), None);
    edge.write(1, 2..3);
    assert_eq!(ready.now_or_never(), Some(()));
}
