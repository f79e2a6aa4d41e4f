use super::*;
use crate::metrics::Metrics;
use proptest::prelude::*;

const METADATA: (u8, &[u8]) = (kind::DATA, &[2]);
const SOUND_HEADER: (u8, &[u8]) = (kind::AUDIO, &[0xAF, 0]);
const PICTURE_HEADER: (u8, &[u8]) = (kind::VIDEO, &[0x17, 0]);
const SOUND: (u8, &[u8]) = (kind::AUDIO, &[0xAF, 1]);
const KEY: (u8, &[u8]) = (kind::VIDEO, &[0x17, 1]);
const PICTURE: (u8, &[u8]) = (kind::VIDEO, &[0x27, 1]);

fn push(writer: &mut Writer, time: u32, (kind, payload): (u8, &[u8])) {
    writer.push(Tag::new(kind, time, payload.to_vec()));
}

/// A keyframe every second, a picture every 100 ms.
fn seconds(writer: &mut Writer, from: u32, to: u32) {
    for time in (from * 1000..to * 1000).step_by(100) {
        push(writer, time, if time % 1000 == 0 { KEY } else { PICTURE });
        push(writer, time + 50, SOUND);
    }
}

fn reader_of(writer: &Writer) -> Reader {
    Reader::new(writer.cache.clone(), &Metrics::default())
}

fn all(reader: &mut Reader) -> Vec<(u8, u32)> {
    std::iter::from_fn(|| reader.next()).map(|tag| (tag.kind, tag.time)).collect()
}

#[tokio::test]
async fn a_reader_begins_with_headers_and_the_newest_keyframe_and_misses_nothing() {
    let mut writer = Writer::default();
    let mut reader = reader_of(&writer);
    for header in [METADATA, SOUND_HEADER, PICTURE_HEADER] {
        push(&mut writer, 0, header);
    }
    assert_eq!((reader.next().is_none(), reader.is_ready()), (true, false), "no keyframe yet");
    seconds(&mut writer, 1, 3);
    assert_eq!(all(&mut reader).len(), 3 + 40, "a reader that was waiting misses nothing");
    let mut reader = reader_of(&writer);
    let read = all(&mut reader);
    assert_eq!(read[..4], [(kind::DATA, 0), (kind::AUDIO, 0), (kind::VIDEO, 0), (kind::VIDEO, 0)]);
    assert_eq!((read.len(), &reader.flv_header().await[..5]), (4 + 19, &b"FLV\x01\x05"[..]));
    push(&mut writer, 3000, SOUND);
    assert_eq!(all(&mut reader), [(kind::AUDIO, 1000)]);
}

/// MPEG-TS carries sound in packets of some hundred milliseconds.
#[test]
fn sound_that_comes_late_is_played_from_the_beginning_on_and_costs_no_history() {
    let mut writer = Writer::default();
    push(&mut writer, 0, KEY);
    push(&mut writer, 900, PICTURE);
    let mut slow = reader_of(&writer);
    slow.next();
    push(&mut writer, 1000, KEY);
    let mut fresh = reader_of(&writer);
    for time in [800, 1100] {
        push(&mut writer, time, SOUND);
    }
    assert_eq!(all(&mut fresh), [(kind::VIDEO, 0), (kind::AUDIO, 100)]);
    let expected = [(kind::VIDEO, 900), (kind::VIDEO, 1000), (kind::AUDIO, 800), (kind::AUDIO, 1100)];
    assert_eq!(all(&mut slow), expected);
}

#[test]
fn one_that_is_too_far_behind_goes_on_at_the_newest_keyframe() {
    let mut writer = Writer::default();
    seconds(&mut writer, 0, 1);
    let metrics = Metrics::default();
    let mut reader = Reader::new(writer.cache.clone(), &metrics);
    reader.next();
    seconds(&mut writer, 1, 4);
    assert_eq!(reader.next().map(|tag| tag.time), Some(50), "three seconds are kept");
    seconds(&mut writer, 4, 9);
    assert_eq!((reader.next().map(|tag| tag.time), metrics.rtmp.skips.get()), (Some(8000), 1));
    assert_eq!(metrics.media.frames_dropped.with_label_values(&["slow_reader"]).get(), 8 * 20 - 2);
    assert!(writer.tags().count() <= 5 * 20, "no more is kept than that takes");
}

#[test]
fn sound_alone_begins_anywhere_and_a_long_group_is_not_kept() {
    let mut writer = Writer::default();
    (0..10).for_each(|at| push(&mut writer, at * 1000, SOUND));
    let mut reader = reader_of(&writer);
    assert_eq!(all(&mut reader), [(kind::AUDIO, 0)]);
    let mut writer = Writer::default();
    push(&mut writer, 0, KEY);
    let large = vec![0x27; 1024 * 1024];
    let mut playing = reader_of(&writer);
    playing.next();
    for at in 1..80 {
        push(&mut writer, at, (kind::VIDEO, &large));
        assert_eq!(all(&mut playing), [(kind::VIDEO, at)], "a reader that keeps up is not affected");
    }
    let mut reader = reader_of(&writer);
    assert!(reader.next().is_none() && writer.tags().count() <= 64);
    push(&mut writer, 90, KEY);
    assert_eq!(all(&mut reader), [(kind::VIDEO, 0)]);
}

#[test]
fn another_node_is_sent_what_the_last_one_may_not_have_passed_on() {
    let mut writer = Writer::default();
    push(&mut writer, 0, PICTURE_HEADER);
    assert_eq!(writer.resume(Some(0)).len(), 1, "only headers are there");
    seconds(&mut writer, 0, 3);
    push(&mut writer, 3000, KEY);
    let sent = writer.resume(Some(3000));
    assert_eq!((sent[0].time, sent.len()), (2000, 1 + 20 + 1), "from the keyframe a second ago");
    assert_eq!(writer.resume(Some(2900))[0].time, 1000);
    assert_eq!(writer.resume(Some(0))[0].time, 0, "all that is there");
}

#[test]
fn a_long_stream_ends_without_a_deep_stack() {
    let mut writer = Writer::default();
    push(&mut writer, 0, KEY);
    (0..200_000).for_each(|_| push(&mut writer, 1, SOUND));
    std::thread::Builder::new().stack_size(64 * 1024).spawn(move || drop(writer)).unwrap().join().unwrap();
}

#[test]
fn reader_continues_past_31_and_32_bits() {
    let mut writer = Writer::default();
    let mut reader = reader_of(&writer);
    for time in (0..40_u32).map(|step| step.wrapping_mul(1 << 27)) {
        push(&mut writer, time, KEY);
        assert_eq!(all(&mut reader), [(kind::VIDEO, time)]);
    }
}

#[test]
fn audio_plays_when_video_has_no_keyframes() {
    let mut writer = Writer::default();
    for tag in [PICTURE_HEADER, PICTURE, SOUND] {
        push(&mut writer, 0, tag);
    }
    assert_eq!(all(&mut reader_of(&writer)), [(kind::VIDEO, 0), (kind::AUDIO, 0)]);
}

#[tokio::test]
async fn absent_track_is_not_announced_and_resumes_with_its_header() {
    let mut writer = Writer::default();
    for (time, tag) in [(0, PICTURE_HEADER), (0, KEY), (11_000, SOUND)] {
        push(&mut writer, time, tag);
    }
    let mut reader = reader_of(&writer);
    assert_eq!((reader.flv_header().await[4], all(&mut reader)), (4, vec![(kind::AUDIO, 0)]));
    push(&mut writer, 11_000, KEY);
    let frames: Vec<_> = std::iter::from_fn(|| reader.next()).map(|tag| tag.frame()).collect();
    assert_eq!(frames, [Frame::SequenceHeader, Frame::Keyframe]);
}

#[test]
fn video_that_starts_late_is_awaited() {
    let mut writer = Writer::default();
    (0..2_500).step_by(20).for_each(|time| push(&mut writer, time, SOUND));
    assert!(!writer.tracks.complete);
    push(&mut writer, 2_500, KEY);
    assert_eq!(writer.cache.state().tracks, Tracks { audio: true, video: true, complete: true });
}

#[test]
fn video_that_joins_mid_gop_starts_with_its_sequence_header() {
    let mut writer = Writer::default();
    let mut reader = reader_of(&writer);
    for (time, tag) in [(0, SOUND), (10, PICTURE), (50, PICTURE_HEADER), (50, KEY), (90, PICTURE)] {
        push(&mut writer, time, tag);
    }
    assert_eq!(all(&mut reader), [(kind::AUDIO, 0), (kind::VIDEO, 50), (kind::VIDEO, 50), (kind::VIDEO, 90)]);
}

proptest! {
    /// However writing and reading take turns, a reader that keeps up reads all from its start on, in order.
    #[test]
    fn who_keeps_up_reads_everything(turns in prop::collection::vec(1_u32..20, 1..60)) {
        let mut writer = Writer::default();
        let mut reader = reader_of(&writer);
        let (mut time, mut read) = (0, Vec::new());
        for turn in turns {
            for _ in 0..turn {
                push(&mut writer, time, if time % 700 == 0 { KEY } else { PICTURE });
                time += 20;
            }
            read.extend(all(&mut reader).into_iter().map(|(_, time)| time));
        }
        prop_assert!(read.windows(2).all(|pair| pair[1] == pair[0] + 20));
        prop_assert_eq!(read.last().copied(), Some(time - 20));
    }
}
