//! Compares what an encoder sent with the segments that are made of the part that arrives.

use super::{
    packager::Packager,
    source::{Tags, arriving, audio, both, frame, merge, ms, video, without},
};
use media::{
    Inspector, PerTrack,
    TrackKind::{self, Audio, Video},
    codec::Codec,
    format::flv::{Demuxer, Tag},
    loss::Packaged,
};
use std::{collections::BTreeMap, ops::Range, time::Duration};

/// How far the detector can tell a track's frames apart.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Content {
    Unique,
    Repeated,
    Converted,
}
use Content::{Converted, Repeated, Unique};

/// Audio and video.
const CONTENTS: [[Content; 2]; 6] = [
    [Unique, Unique],
    [Converted, Unique],
    [Unique, Converted],
    [Repeated, Unique],
    [Repeated, Repeated],
    [Converted, Converted],
];

/// The track of each hole, the second at which it starts, and its duration in seconds.
fn holes(tags: &Tags, content: [Content; 2], is_lost: impl Fn(TrackKind, i64) -> bool) -> Vec<(TrackKind, f64, f64)> {
    let mut inspector = Inspector::default();
    let mut packager = Packager::new(Vec::new());
    let mut compared = 0;
    let content = PerTrack::from(content);
    let mut found = BTreeMap::new();
    let mut compare = |inspector: &mut Inspector, packager: &Packager| {
        packager.recording[compared..].iter().for_each(|segment| inspector.loss.packaged(&Packaged::list(segment)));
        compared = packager.recording.len();
    };
    let mut demuxer = Demuxer::default();
    for (arrival, tag) in tags {
        let now = Duration::from_millis(arrival.cast_unsigned());
        let track = tag.track().unwrap();
        let at = tag.timestamp.into();
        let tag = match track {
            _ if tag.is_header() || content[track] != Repeated => tag.clone(),
            Audio => Tag::aac_frame(ms(at), b"repeated"),
            Video | media::TrackKind::Data => Tag { timestamp: tag.timestamp, ..frame(0, tag.is_keyframe(), &[]) },
        };
        match (demuxer.push(tag.clone()), content[track]) {
            (None, _) => {}
            (Some(frame), Converted) => {
                inspector.push(now, &frame.with_format(|track| track.codec = Codec::Other("other")))
            }
            (Some(frame), Unique | Repeated) => inspector.push(now, &frame),
        }
        if tag.is_header() || !is_lost(track, at) {
            packager.push(vec![(*arrival, tag)]);
        }
        compare(&mut inspector, &packager);
        inspector.loss.expire(now);
        found.extend(inspector.loss.take_holes().into_iter().map(|hole| ((hole.track == Video, hole.from), hole)));
    }
    packager.end();
    compare(&mut inspector, &packager);
    inspector.loss.finish();
    found.extend(inspector.loss.take_holes().into_iter().map(|hole| ((hole.track == Video, hole.from), hole)));
    let seconds = |millis: i64| Duration::from_millis(millis.cast_unsigned()).as_secs_f64();
    found.values().map(|hole| (hole.track, hole.from.as_secs_f64(), seconds(hole.duration.millis()))).collect()
}

#[track_caller]
fn assert_holes(found: &[(TrackKind, f64, f64)], tracks: &[TrackKind], span: &Range<i64>, content: [Content; 2]) {
    let [from, until] = [span.start, span.end].map(|at| Duration::from_millis(at.cast_unsigned()).as_secs_f64());
    let is_right =
        |(_, start, duration): &(_, f64, f64)| (start - from).abs() < 0.15 && (start + duration - until).abs() < 0.15;
    assert!(
        found.iter().map(|(track, ..)| track).eq(tracks) && found.iter().all(is_right),
        "{found:?} instead of {tracks:?} {span:?} with {content:?}"
    );
}

#[test]
fn what_the_publisher_did_not_send_is_no_loss() {
    let sound = || audio(0..24_000, 48_000);
    let picture = |steps: &[i64]| video(0..24_000, steps, 25);
    for (name, tags) in [
        ("both tracks", both(0..24_000, 50)),
        ("audio only", sound()),
        ("video only", picture(&[40])),
        ("1 fps", merge([picture(&[1_000]), sound()])),
        ("1 fps without audio", picture(&[1_000])),
        ("a frame every 5 s", merge([picture(&[5_000]), sound()])),
        ("a frame every 5 s without audio", picture(&[5_000])),
        ("an irregular screen", merge([picture(&[40, 40, 3_000, 700, 40, 8_000, 1_500]), sound()])),
        ("a still screen", merge([without(picture(&[40]), 5_100..14_100), sound()])),
        ("a still screen until a keyframe", merge([without(picture(&[40]), 5_100..19_000), sound()])),
        ("a still screen without audio", without(picture(&[40]), 5_100..16_100)),
        ("a muted microphone", merge([picture(&[40]), without(sound(), 5_000..12_000)])),
        ("a short pause", without(both(0..24_000, 25), 5_000..6_500)),
        ("a long pause", without(both(0..24_000, 25), 5_000..11_000)),
        ("late video", merge([video(2_000..24_000, &[40], 25), sound()])),
        ("late audio", merge([picture(&[40]), audio(4_000..24_000, 48_000)])),
        ("an early end of video", merge([video(0..9_000, &[40], 25), sound()])),
        ("a slow audio clock", merge([picture(&[40]), audio(0..24_000, 47_700)])),
        ("a fast audio clock", merge([picture(&[40]), audio(0..24_000, 48_300)])),
        ("a stall", arriving(both(0..24_000, 25), |at| if (5_000..10_000).contains(&at) { 10_000 } else { at })),
    ] {
        for content in CONTENTS {
            assert_eq!(holes(&tags, content, |_, _| false), [], "{name} with {content:?}");
        }
    }
}

#[test]
fn a_hole_in_either_track_is_found_wherever_it_is() {
    let tags = both(0..24_000, 25);
    for content in CONTENTS {
        for span in [0..2_000, 8_200..8_900, 8_000..12_000, 23_200..24_000, 0..24_000] {
            for lost in [Audio, Video] {
                let found = holes(&tags, content, |track, at| track == lost && span.contains(&at));
                assert_holes(&found, &[lost], &span, content);
            }
        }
        assert_eq!(holes(&tags, content, |_, at| (8_200..8_600).contains(&at)), [], "within the tolerance");
    }
}

#[test]
fn a_hole_in_both_tracks_is_found_although_the_segmenter_closes_it() {
    let tags = both(0..24_000, 25);
    for span in [0..3_000, 8_200..9_000, 8_000..12_000, 21_000..24_000] {
        for content in CONTENTS {
            let found = holes(&tags, content, |_, at| span.contains(&at));
            if content.contains(&Unique) {
                assert_holes(&found, &[Audio, Video], &span, content);
            } else {
                // Without a frame to recognize, it may show only as a missing end.
                assert_eq!(found.len(), 2, "{span:?} with {content:?}: {found:?}");
            }
        }
    }
}

#[test]
fn one_frame_of_slow_video_is_a_hole() {
    let tags = merge([video(0..12_000, &[1_000], 1), audio(0..12_000, 48_000)]);
    for content in CONTENTS {
        assert_holes(
            &holes(&tags, content, |track, at| (track, at) == (Video, 5_000)),
            &[Video],
            &(5_000..6_000),
            content,
        );
    }
}

#[test]
fn frames_that_the_segmenter_cannot_use_are_a_hole() {
    let pictures = video(0..24_000, &[40], 25).into_iter();
    let no_keyframe = pictures.map(|(at, tag)| (at, if tag.is_header() { tag } else { frame(at, false, &[]) }));
    let tags = merge([no_keyframe.collect(), audio(0..24_000, 48_000)]);
    assert_holes(&holes(&tags, [Unique; 2], |_, _| false), &[Video], &(0..24_000), [Unique; 2]);
}

#[test]
fn a_twin_that_takes_over_silence_within_a_segment_has_no_hole() {
    let mut inspector = Inspector::default();
    let mut packager = Packager::new(Vec::new());
    let mut demuxer = Demuxer::default();
    let mut compared = 0;
    for (arrival, tag) in audio(0..12_000, 48_000) {
        let silence = [0x20, 0, 0, 0, 0, 0, 0x0E];
        let tag = if tag.is_header() { tag } else { Tag::aac_frame(ms(arrival), &silence) };
        let now = Duration::from_millis(arrival.cast_unsigned());
        demuxer.push(tag.clone()).iter().for_each(|frame| inspector.push(now, frame));
        packager.push(vec![(arrival, tag)]);
        if arrival < 1_800 {
            inspector.loss.skip();
        }
        for segment in &packager.recording[std::mem::replace(&mut compared, packager.recording.len())..] {
            inspector.loss.align(segment.end());
            inspector.loss.packaged(&Packaged::list(segment));
        }
    }
    assert_eq!(inspector.loss.take_holes(), []);
    assert!(inspector.loss.packaged_at().audio > Some(Duration::from_secs(9)));
}

#[test]
fn the_overlap_of_a_moved_source_is_no_hole_but_a_later_loss_is() {
    let starts_of_holes = |has_moved: bool| {
        let mut inspector = Inspector::default();
        let mut packager = Packager::new(Vec::new());
        let mut demuxer = Demuxer::default();
        let mut compared = 0;
        if has_moved {
            inspector.loss.skip_overlap();
        }
        for (arrival, tag) in merge([video(0..16_000, &[40], 25), audio(0..16_000, 48_000)]) {
            let now = Duration::from_millis(arrival.cast_unsigned());
            demuxer.push(tag.clone()).iter().for_each(|frame| inspector.push(now, frame));
            if tag.is_header() || !matches!(tag.timestamp, 0..2_000 | 8_000..10_000) {
                packager.push(vec![(arrival, tag)]);
            }
            for segment in &packager.recording[compared..] {
                inspector.loss.align(segment.end());
                inspector.loss.packaged(&Packaged::list(segment));
            }
            compared = packager.recording.len();
        }
        Vec::from_iter(inspector.loss.take_holes().iter().map(|hole| (hole.track, hole.from.as_secs())))
    };
    assert_eq!(starts_of_holes(false), [(Audio, 0), (Audio, 8), (Video, 0), (Video, 8)]);
    assert_eq!(starts_of_holes(true), [(Audio, 8), (Video, 8)]);
}
