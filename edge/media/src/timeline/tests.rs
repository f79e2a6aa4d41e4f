use super::*;
use TrackKind::{Audio, Video};
use proptest::{prelude::*, test_runner::RngSeed};

fn map(frames: &[(u64, TrackKind, u32)]) -> Vec<i64> {
    let mut timeline = Timeline::default();
    frames
        .iter()
        .map(|&(now, track, timestamp)| timeline.map(Duration::from_millis(now), track, ms(timestamp.into())).millis())
        .collect()
}

#[test]
fn reconnect_continues_after_the_last_frame_of_either_track() {
    let before = [(0, Video, 900), (40, Video, 940), (40, Audio, 960)];
    let after = [(3_000, Video, 0), (3_000, Audio, 10), (3_040, Video, 40)];
    assert_eq!(map(&[before, after].concat()), [900, 940, 960, 1_000, 1_010, 1_040]);
}

#[test]
fn real_pauses_are_kept() {
    assert_eq!(map(&[(0, Video, 0), (20_000, Video, 20_000)]), [0, 20_000]);
    // A cached GOP arrives at once, with audio that covers the pause in the video.
    let audio = (0..400).map(|frame| (0, Audio, frame * 20));
    let burst: Vec<_> = [(0, Video, 0)].into_iter().chain(audio).chain([(0, Video, 8_000)]).collect();
    assert_eq!(map(&burst).last(), Some(&8_000));
}

#[test]
fn jitter_is_clamped_without_shifting_later_frames() {
    assert_eq!(map(&[0, 120, 40, 80, 160].map(|timestamp| (0, Video, timestamp))), [0, 120, 121, 122, 160]);
}

#[test]
fn tracks_with_unrelated_clocks_are_aligned_by_arrival() {
    let frames = [(0, Video, 0), (0, Audio, 9_000_000), (20, Audio, 9_000_020), (1_000, Video, 1_000)];
    assert_eq!(map(&frames), [0, 0, 20, 1_000]);
}

#[test]
fn both_tracks_resume_with_one_offset_wherever_the_next_encoder_starts() {
    for start in (0..10_000).step_by(10) {
        let before = [(0, Video, 1_000), (1_000, Audio, 1_980), (1_000, Video, 2_000)];
        let after = (0..100).flat_map(|n| [(2_200, Video, start + n * 20), (2_200, Audio, start + n * 20 + 30)]);
        let mapped = map(&before.into_iter().chain(after).collect::<Vec<_>>());
        assert_eq!(mapped[202] - mapped[201], 30, "{start}");
    }
}

#[test]
fn an_encoder_that_returns_with_other_tracks_is_in_sync() {
    let layouts: [&[TrackKind]; 4] = [&[Audio], &[Video], &[Audio, Video], &[Video, Audio]];
    let sequences = (0..16).flat_map(|n| [2, 3].map(|last| [n % 4, n / 4, last].map(|index| layouts[index])));
    for (sequence, length) in sequences.flat_map(|sequence| [700, 2_000, 30_000].map(|length| (sequence, length))) {
        let mut frames = Vec::new();
        for (start, tracks) in (0..).step_by(length as usize + 3_000).zip(sequence) {
            for timestamp in (0..length).step_by(20) {
                frames.extend(tracks.iter().map(|track| (start + u64::from(timestamp), *track, timestamp)));
            }
        }
        let mapped = map(&frames);
        assert!(mapped[mapped.len() - 1].abs_diff(mapped[mapped.len() - 2]) <= 10, "{sequence:?} {length}");
    }
}

#[test]
fn mpegts_stays_in_sync_when_audio_crosses_a_jump_after_video() {
    let frame = 3_600;
    let hour = 324_000_000;
    let period = 1 << 33;
    for (start, jump) in [(0, hour), (hour, -hour), (hour, -75 * frame), (period - 50 * frame, 0)] {
        let mut timeline = Timeline::new(Transport::MpegTs);
        for (track, n) in (8..100).flat_map(|n| [(Video, n), (Audio, n - 8)]) {
            let input = MediaTime::from_ticks((start + n * frame + if n < 50 { 0 } else { jump }) % period, 90_000);
            assert_eq!(timeline.map(Duration::ZERO, track, input).ticks(90_000), start + n * frame);
        }
        assert_eq!(timeline.jumps, u64::from(jump != 0));
    }
}

#[test]
fn mpegts_keeps_the_pause_of_one_track() {
    let mut timeline = Timeline::new(Transport::MpegTs);
    let audio = (0..1_000).map(|n| (Audio, n * 40));
    for (track, at) in [(Video, 0)].into_iter().chain(audio).chain([(Video, 40_000)]) {
        assert_eq!(timeline.map(Duration::ZERO, track, ms(at)), ms(at));
    }
}

#[test]
fn rtp_keeps_b_frames_and_replaces_a_jump_by_the_elapsed_time() {
    let mut timeline = Timeline::new(Transport::Rtp);
    let frames = [(0, 5_000), (40, 5_120), (80, 5_040), (1_080, 900_000), (1_120, 900_040)];
    let mapped = frames.map(|(now, at)| timeline.map(Duration::from_millis(now), Video, ms(at)).millis());
    assert_eq!(mapped, [5_000, 5_120, 5_040, 6_040, 6_080]);
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    /// The source clock jumps every 4 s and wraps in the first section. Audio arrives late, as it does in MPEG-TS.
    #[test]
    fn wraps_and_jumps_leave_spacing_and_sync_unchanged(
        modulus in prop::sample::select(vec![1_i64 << 31, 1 << 32, (1 << 33) / 90]),
        wrap_after in 1_000_i64..3_000,
        jumps in prop::collection::vec(prop_oneof![-5_000_i64..-600, -9_000_000_i64..-600, 4_000_i64..9_000_000], 0..5),
        audio_delay in 0_u64..700,
    ) {
        let end = 4_000 * (jumps.len() as u64 + 1);
        let video = (0..end).step_by(40).map(|at| (at, Video, at));
        let audio = (0..end).step_by(20).map(|at| (at + audio_delay, Audio, at));
        let mut frames: Vec<_> = video.chain(audio).collect();
        frames.sort_by_key(|(arrival, ..)| *arrival);
        let mut timeline = Timeline::default();
        for (arrival, track, at) in frames {
            let section = usize::try_from(at / 4_000).unwrap();
            let base = if section == 0 { -wrap_after } else { modulus / 2 + jumps[..section].iter().sum::<i64>() };
            let source = u32::try_from((base + at.cast_signed()).rem_euclid(modulus)).unwrap();
            prop_assert_eq!(timeline.map(Duration::from_millis(arrival), track, ms(source.into())).millis(), 1_000 + at.cast_signed());
        }
    }

    #[test]
    fn any_input_is_monotonic_per_track(
        frames in prop::collection::vec((0_u64..5_000, any::<bool>(), prop_oneof![0_u32..5_000, any::<u32>()]), 0..100),
    ) {
        let mut timeline = Timeline::default();
        let mut now = Duration::ZERO;
        let mut last = [0, 0];
        for (elapsed, video, timestamp) in frames {
            now += Duration::from_millis(elapsed);
            let mapped = timeline.map(now, if video { Video } else { Audio }, ms(timestamp.into())).millis();
            prop_assert!(mapped >= std::mem::replace(&mut last[usize::from(video)], mapped));
        }
    }
}
