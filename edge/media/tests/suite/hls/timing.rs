//! Where segments are cut, and what happens to timestamps and dates.

use super::{
    packager::{OPTIONS, Packager, START_MS, playlist},
    source::{SETS, arriving, audio, both, frame, merge, ms, video, without},
};
use media::{TrackKind, format::flv::Tag};

/// The largest A/V offset that packaging has added, in milliseconds. The first frame may have been extended.
fn sync_error(packager: &Packager) -> i64 {
    let [audio, video] = TrackKind::ALL.map(|track| -> Vec<_> {
        packager
            .stored(track)
            .iter()
            .filter_map(|frame| Some((frame.stamp?, frame.dts.millis() - frame.stamp?)))
            .collect()
    });
    let error =
        |(at, shift): &(i64, i64)| Some((shift - audio.iter().find(|(near, _)| (near - at).abs() < 15)?.1).abs());
    video.iter().skip(1).filter_map(error).max().unwrap()
}

fn assert_seamless(packager: &Packager) {
    assert_eq!(packager.discontinuities(), 0);
    for track in TrackKind::ALL {
        let frames = packager.stored(track);
        assert!(frames[0].dts - packager.recording[0].start < ms(25));
        frames.array_windows().for_each(|[frame, next]| assert_eq!(frame.end, next.dts));
    }
}

fn dates(packager: &Packager) -> Vec<u64> {
    packager.recording.iter().map(|segment| segment.unix_ms - START_MS).collect()
}

#[test]
fn segments_end_at_keyframes_or_else_at_the_target() {
    let durations = |gop| Packager::new(both(0..11_000, gop)).durations();
    assert_eq!(durations(1), [960; 11]);
    assert_eq!(durations(50), [2_000; 5]);
    assert_eq!(durations(60), [2_400; 4]);
    assert_eq!(durations(250), [2_400, 2_400, 2_400, 2_400, 400]);
    assert_eq!(Packager::new(audio(0..5_000, 48_000)).durations(), [2_005; 2]);
}

#[test]
fn a_part_is_published_with_the_first_frame_after_it() {
    assert_eq!(Packager::new(both(0..400, 50)).window.position().unwrap().1, 1);
    assert_eq!(Packager::new(both(0..401, 50)).window.position().unwrap().1, 2);
}

#[test]
fn a_short_last_part_is_published_when_a_whole_one_would_be() {
    // The keyframe at 1,040 ms leaves one frame for the sixth part.
    let completed = |until| Packager::new(both(0..until, 26)).durations();
    assert_eq!(completed(1_200), [0; 0]);
    assert_eq!(completed(1_201), [1_040]);
}

#[test]
fn tracks_that_start_late_lag_pause_or_drift_stay_seamless_and_in_sync() {
    let frames = |start| video(start..16_000, &[40], 50);
    let samples = |rate| audio(0..16_000, rate);
    let jitter = |(at, tag): (i64, Tag)| (at, Tag { timestamp: tag.timestamp / 20 * 20, ..tag });
    for (index, tracks) in [
        [frames(1_900), samples(48_000).into_iter().map(jitter).collect()],
        [frames(0), audio(800..16_000, 48_000)],
        [frames(0), arriving(samples(48_000), |at| (at / 700 + 1) * 700)],
        [frames(0), without(samples(48_000), 2_000..14_000)],
        [frames(0), without(samples(48_000), 2_000..2_300)],
        [frames(0), samples(47_700)],
        [frames(0), samples(48_300)],
        [video(0..16_000, &[33, 2_000, 5, 700], 250), samples(48_000)],
    ]
    .into_iter()
    .enumerate()
    {
        let packager = Packager::record(merge(tracks));
        assert_seamless(&packager);
        assert!(sync_error(&packager) <= 22, "case {index}: {}", sync_error(&packager));
    }
}

#[test]
fn audio_that_steps_back_at_its_start_is_stored_from_its_first_frame() {
    let stereo = [0x11, 0x90];
    // No silence can be inserted in this format.
    let three_channels = [0x11, 0x98];
    for config in [three_channels, stereo] {
        let first = vec![(0, Tag::aac_config(ms(0), &config)), (0, Tag::aac_frame(ms(450), b"00000450"))];
        let mut rest = audio(0..5_000, 48_000);
        rest.retain(|(_, tag)| !tag.is_header());
        let packager = Packager::record(merge([first, rest]));
        assert_eq!(packager.stored(TrackKind::Audio)[0].stamp, Some(450));
        assert_eq!(packager.discontinuities(), 0);
    }
}

#[test]
fn audio_that_is_sent_after_its_pause_does_not_freeze_video() {
    let samples = without(audio(0..15_000, 48_000), 4_000..8_000);
    let samples = arriving(samples, |at| if (3_700..4_000).contains(&at) { 8_000 } else { at });
    let mut packager = Packager::new(merge([video(0..15_000, &[40], 25), samples]));
    packager.end();
    packager.assert_lossless();
    assert_seamless(&packager);
    assert!(packager.stored(TrackKind::Video).iter().all(|frame| frame.end - frame.dts < ms(80)));
}

#[test]
fn a_gap_in_all_tracks_is_closed_and_shows_in_the_dates() {
    let skipped = without(both(0..13_000, 25), 3_000..9_000);
    let delayed = arriving(both(0..7_000, 25), |at| if at < 3_000 { at } else { at + 6_000 });
    for packager in [skipped, delayed].map(Packager::record) {
        assert_seamless(&packager);
        assert!(sync_error(&packager) <= 22);
        let seconds: Vec<_> = dates(&packager).iter().map(|date| (date + 20) / 1_000).collect();
        assert_eq!(seconds, [0, 1, 2, 9, 10, 11, 12]);
    }
}

#[test]
fn a_jump_in_the_dates_waits_for_a_keyframe_and_is_tagged_only_in_the_live_playlist() {
    let packager = Packager::new(arriving(both(0..13_000, 150), |at| if at < 1_000 { at } else { at + 3_000 }));
    assert_eq!(packager.durations(), [1_002, 2_398, 2_400, 200, 2_400, 2_400, 1_200]);
    assert_eq!(dates(&packager), [0, 1_002, 3_400, 5_800, 9_000, 11_400, 13_800]);
    assert_seamless(&packager);
    let playlist = playlist(&packager.window, &OPTIONS);
    let after_tags: Vec<_> =
        playlist.split("#EXT-X-DISCONTINUITY\n").skip(1).filter_map(|rest| rest.lines().next()).collect();
    assert_eq!(after_tags, ["#EXT-X-PROGRAM-DATE-TIME:2027-01-15T08:00:09.000Z"]);
}

#[test]
fn bursts_do_not_move_the_dates() {
    let arrival = |at| match at {
        ..3_000 => 3_000,
        4_000..5_900 => 5_900,
        _ => at,
    };
    let packager = Packager::new(arriving(both(0..9_000, 50), arrival));
    assert_eq!(dates(&packager), [0, 2_000, 4_000, 6_000]);
    assert!(playlist(&packager.window, &OPTIONS).contains("DATE-TIME:2027-01-15T08:00:02.000Z\n"));
}

#[test]
fn a_source_that_always_sends_in_bursts_is_not_held_back() {
    let packager = Packager::new(arriving(both(0..9_000, 50), |at| (at / 1_500 + 1) * 1_500));
    assert_eq!(packager.durations(), [2_000; 4]);
}

#[test]
fn dates_follow_a_slow_encoder_clock() {
    let packager = Packager::new(arriving(video(0..103_000, &[200], 10), |at| at + at / 100));
    assert!((100_700..=101_000).contains(dates(&packager).last().unwrap()));
}

#[test]
fn the_playlist_advances_when_a_track_ends() {
    let muted = Packager::new(merge([video(0..20_000, &[40], 50), audio(0..3_000, 48_000)]));
    assert_eq!((muted.durations(), muted.discontinuities()), (vec![2_000; 9], 0));
    let blind = Packager::new(merge([video(0..3_000, &[40], 50), audio(0..20_000, 48_000)]));
    assert!(blind.durations().iter().sum::<i64>() >= 18_000);
    assert_eq!((blind.discontinuities(), blind.recording.last().unwrap().init.codecs().as_str()), (1, "mp4a.40.2"));
}

#[test]
fn in_band_parameter_sets_start_a_discontinuity_only_for_another_format() {
    let changed = |index: usize| {
        let mut sets = SETS.to_vec();
        let mut tags = video(0..5_000, &[40], 50);
        sets[index] += 1;
        tags[51].1 = frame(2_000, true, &sets);
        let packager = Packager::record(tags);
        (packager.discontinuities(), packager.recording[2].init.codecs())
    };
    let level = 6;
    let pps = SETS.len() - 1;
    assert_eq!(changed(level), (1, "avc1.42c01f".into()));
    assert_eq!(changed(pps), (0, "avc1.42c01e".into()));
}

#[test]
fn a_gradual_recovery_point_starts_a_segment_after_an_immediate_one() {
    let mut tags = video(0..3_000, &[40], 9_999);
    tags[51].1 = frame(2_000, false, b"\0\0\x01\x06\x06\x01\x51\x80");
    let segment = Packager::record(tags).recording.remove(1);
    let both = b"\x06\x06\x01\x84\x80\0\0\0\x05\x06\x06\x01\x51\x80";
    assert!(segment.independent && segment.data.windows(both.len()).any(|bytes| bytes == both));
}

#[test]
fn a_frame_without_audio_is_one_part_however_long() {
    let playlist = playlist(&Packager::new(video(0..3_001, &[1_000], 2)).window, &OPTIONS);
    assert_eq!(["#EXT-X-PART:", "DURATION=0.210", "#EXTINF:1.000"].map(|text| playlist.matches(text).count()), [3; 3]);
}
