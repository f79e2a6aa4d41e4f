//! Tags of successive connections, through the buffer, to a reader.

use super::*;
use crate::{Budget, Buffer, Cursor, Dropped, Frame, History, Receiver, time::ms};
use std::{ops::Range, time::Duration};

type Body = (u8, &'static [u8]);

const METADATA: Body = (kind::DATA, &[2]);
const AAC_HEADER: Body = (kind::AUDIO, &[0xAF, 0, 0x11, 0x90]);
const AVC_HEADER: Body = (kind::VIDEO, &[0x17, 0, 0, 0, 0, 1]);
const AAC: Body = (kind::AUDIO, &[0xAF, 1, 7]);
const KEY: Body = (kind::VIDEO, &[0x17, 1, 0, 0, 0]);
const DELTA: Body = (kind::VIDEO, &[0x27, 1, 0, 0, 0]);

fn tags(tags: &[(u32, Body)]) -> Vec<Tag> {
    tags.iter().map(|&(at, (tag_type, body))| Tag::new(tag_type, at, body)).collect()
}

/// Distinct video frames with a keyframe every second, and silence.
fn media(millis: Range<i64>, origin: i64) -> impl Iterator<Item = Tag> {
    millis.step_by(40).flat_map(move |at| {
        let dts = ms(at - origin);
        [Tag::avc_frame(dts, dts, at % 1_000 == 0, &at.to_be_bytes()), Tag::aac_frame(dts + ms(20), &[7])]
    })
}

struct Pull {
    now: Duration,
    receiver: Receiver,
    parser: Parser,
    buffer: Buffer,
}

impl Pull {
    fn new() -> Self {
        Self {
            now: Duration::ZERO,
            receiver: Receiver::default(),
            parser: Parser::default(),
            buffer: Buffer::new(Budget::new(1 << 30).share(1 << 30)),
        }
    }

    /// A burst, and then 100 ms of silence.
    fn push(&mut self, tags: impl IntoIterator<Item = Tag>) {
        let mut items = Vec::new();
        tags.into_iter().for_each(|tag| assert!(self.parser.push(tag, &mut items)));
        items.into_iter().for_each(|item| self.receiver.push(self.now, item, &mut self.buffer));
        self.now += Duration::from_millis(100);
        self.receiver.poll(self.now, &mut self.buffer);
    }

    fn reader(&self) -> (Cursor, Muxer) {
        (self.buffer.cursor(), Muxer::default())
    }

    fn read(&self, (cursor, muxer): &mut (Cursor, Muxer)) -> Vec<Tag> {
        let mut tags = Vec::new();
        while let Some(frame) = self.buffer.read(cursor) {
            muxer.push(frame, &mut tags);
        }
        tags.into_iter().map(Into::into).collect()
    }
}

#[test]
fn reader_starts_with_headers_and_the_newest_keyframe() {
    let mut pull = Pull::new();
    let headers = tags(&[(0, METADATA), (0, AAC_HEADER), (0, AVC_HEADER)]);
    let mut waiting = pull.reader();
    pull.push(headers.clone());
    assert_eq!(pull.read(&mut waiting), []);
    pull.push(media(1_000..3_000, 0));
    assert_eq!(pull.read(&mut waiting), [headers.clone(), media(1_000..3_000, 1_000).collect()].concat());
    assert_eq!(pull.read(&mut pull.reader()), [headers, media(2_000..3_000, 2_000).collect()].concat());
}

#[test]
fn metadata_update_has_timestamp_zero() {
    let mut pull = Pull::new();
    let update: Body = (kind::DATA, &[3]);
    pull.push(tags(&[(0, METADATA), (0, KEY), (40, update), (40, DELTA)]));
    assert_eq!(pull.read(&mut pull.reader()), tags(&[(0, METADATA), (0, KEY), (0, update), (40, DELTA)]));
}

/// MPEG-TS carries audio in batches of some hundred milliseconds.
#[test]
fn late_audio_is_dropped_only_before_the_start() {
    let mut pull = Pull::new();
    let sent = tags(&[(0, KEY), (900, DELTA), (1_000, KEY), (800, AAC), (1_100, AAC)]);
    let mut early = pull.reader();
    pull.push(sent.clone());
    assert_eq!((pull.read(&mut early), pull.read(&mut pull.reader())), (sent, tags(&[(0, KEY), (100, AAC)])));
}

#[test]
fn timestamps_continue_past_31_and_32_bits() {
    let mut demuxer = Demuxer::default();
    let mut muxer = Muxer::default();
    let mut written = Vec::new();
    let sent: Vec<_> = (0..40).map(|step| Tag::avc_frame(ms(step << 27), ms((step << 27) - 40), true, &[9])).collect();
    for (step, tag) in (0..).zip(&sent) {
        let frame = demuxer.push(tag.clone()).unwrap();
        assert_eq!((frame.dts, frame.pts - frame.dts, frame.data()), (ms(step << 27), ms(-40), &[9][..]));
        muxer.push(&frame, &mut written);
    }
    assert_eq!(written.into_iter().map(Into::into).collect::<Vec<Tag>>(), sent);
}

#[test]
fn audio_plays_when_video_has_no_keyframes() {
    let mut pull = Pull::new();
    pull.push(tags(&[(0, AVC_HEADER), (0, DELTA), (0, AAC)]));
    assert_eq!(pull.read(&mut pull.reader()), tags(&[(0, AVC_HEADER), (0, AAC)]));
}

#[test]
fn video_that_follows_an_audio_only_source_keeps_its_first_keyframe() {
    let mut pull = Pull::new();
    pull.push([Tag::aac_frame(ms(0), &[1])]);
    pull.receiver.switch_source();
    pull.push(media(0..400, 0));
    assert_eq!(pull.buffer.frames_from(0).filter(|frame| frame.keyframe).count(), 1);
}

#[test]
fn absent_track_is_not_announced_and_resumes_with_its_header() {
    let mut pull = Pull::new();
    pull.push(tags(&[(0, AVC_HEADER), (0, KEY)]));
    pull.push((0..=110).flat_map(|step| tags(&[(step * 100, AAC)])));
    let mut reader = pull.reader();
    pull.read(&mut reader).iter().for_each(|tag| assert_eq!(tag.body, AAC.1));
    pull.push(tags(&[(11_040, KEY)]));
    assert_eq!(pull.read(&mut reader), tags(&[(40, AVC_HEADER), (40, KEY)]));
}

#[test]
fn video_that_joins_mid_gop_starts_with_its_sequence_header() {
    let mut pull = Pull::new();
    let mut reader = pull.reader();
    pull.push(tags(&[(0, AAC), (10, DELTA), (50, AVC_HEADER), (50, KEY), (90, DELTA)]));
    assert_eq!(pull.read(&mut reader), tags(&[(0, AAC), (50, AVC_HEADER), (50, KEY), (90, DELTA)]));
}

#[test]
fn only_changed_headers_are_sent_and_mp3_has_none() {
    let mono: Body = (kind::AUDIO, &[0xAF, 0, 0x12, 0x08]);
    let mp3: Body = (kind::AUDIO, &[0x2F, 0xFF]);
    let mut pull = Pull::new();
    let mut reader = pull.reader();
    pull.push(tags(&[(0, AAC_HEADER), (0, AAC), (0, AAC_HEADER), (20, AAC), (0, mono), (40, AAC), (60, mp3)]));
    assert_eq!(pull.read(&mut reader), tags(&[(0, AAC_HEADER), (0, AAC), (20, AAC), (20, mono), (40, AAC), (60, mp3)]));
    assert_eq!(pull.read(&mut pull.reader()), tags(&[(0, mp3)]));
}

#[test]
fn failover_neither_repeats_nor_loses_a_frame() {
    // The replay may start before the buffer does, and may stall.
    for (joined, replayed) in [(0, 1_000), (2_000, 0)] {
        let mut pull = Pull::new();
        let mut reader = pull.reader();
        pull.push(media(joined..2_800, 0));
        pull.receiver.switch_source();
        pull.push(media(replayed..2_200, replayed));
        pull.push(media(2_200..4_000, replayed));
        assert_eq!(pull.read(&mut reader), media(joined..4_000, joined).collect::<Vec<_>>());
        assert_eq!(pull.receiver.take_dropped().duplicate.cast_signed(), (2_800 - replayed) / 20);
    }
}

#[test]
fn replay_that_pauses_is_not_played_again() {
    let mut pull = Pull::new();
    pull.push(media(2_000..2_600, 2_000).map(|tag| Tag { timestamp: tag.timestamp + 2_000, ..tag }));
    pull.receiver.fail_over();
    // It starts before the buffer does, so its first part has no frame in common with it.
    pull.push(media(1_000..1_600, 0));
    pull.push(media(1_600..2_200, 0));
    (0..12).for_each(|_| pull.push([]));
    pull.push(media(2_200..3_000, 0));
    let video = pull.buffer.frames_from(0).filter(|frame| frame.kind() == TrackKind::Video);
    assert!(video.map(|frame| frame.data().to_vec()).eq((2_000..3_000_i64).step_by(40).map(i64::to_be_bytes)));
}

#[test]
fn unrelated_source_follows_at_a_keyframe_without_a_gap() {
    let mut pull = Pull::new();
    let mut reader = pull.reader();
    pull.push(media(0..1_000, 0));
    pull.receiver.switch_source();
    pull.now += Duration::from_secs(5);
    pull.push(media(8_040..10_000, 8_000));
    assert_eq!(pull.read(&mut reader), media(0..1_000, 0).chain(media(9_000..10_000, 8_000)).collect::<Vec<_>>());
    assert_eq!(pull.receiver.take_dropped(), Dropped { duplicate: 0, before_keyframe: 48 });
}

#[test]
fn audio_only_source_can_follow_one_with_video() {
    let mut pull = Pull::new();
    pull.push(media(0..1_000, 0));
    pull.receiver.switch_source();
    for (sent, end) in [(0..1_000, 980), (1_000..1_020, 2_000)] {
        pull.push(sent.step_by(20).map(|at| Tag::aac_frame(ms(at), &[8])));
        assert_eq!(pull.buffer.end(), Some(ms(end)));
    }
}

fn history(millis: Range<i64>) -> History {
    let mut history = History::new(Budget::new(1 << 30).share(1 << 30));
    let mut demuxer = Demuxer::default();
    let sent = tags(&[(0, AVC_HEADER)]).into_iter().chain(media(millis, 0));
    sent.filter_map(|tag| demuxer.push(tag)).for_each(|frame| history.push(frame));
    history
}

fn pushed(frames: &[Frame]) -> Vec<Tag> {
    let mut muxer = Muxer::absolute();
    let mut tags = Vec::new();
    frames.iter().for_each(|frame| assert!(muxer.push(frame, &mut tags)));
    tags.into_iter().map(Into::into).collect()
}

#[test]
fn a_replay_starts_at_the_keyframe_before_its_time() {
    assert_eq!(crate::replay_from(&[], ms(0)), []);
    let frames = history(0..3_040).replay(ms(0));
    let from = |start: u32| [tags(&[(start, AVC_HEADER)]), media(start.into()..3_040, 0).collect()].concat();
    assert_eq!(
        [2_000, 1_900, -1_000].map(|time| pushed(crate::replay_from(&frames, ms(time)))),
        [2_000, 1_000, 0].map(from)
    );
}

#[test]
fn takeover_passes_the_newest_gop_in_fast_motion() {
    let history = history(0..3_980);
    let video = |tags: Vec<Tag>| {
        tags.into_iter().filter(|tag| tag.track() == Some(crate::TrackKind::Video) && !tag.is_header())
    };
    let sent = pushed(&history.newest_gop(0).unwrap());
    let end = history.end().wrapping_ticks(1_000);
    assert!(sent.iter().all(|tag| (end - 62..=end).contains(&tag.timestamp)), "{sent:?}");
    assert!(video(sent.clone()).is_sorted_by(|one, next| one.timestamp < next.timestamp));
    assert!(video(sent).map(|tag| tag.body).eq(video(media(3_000..3_980, 0).collect()).map(|tag| tag.body)));
}
