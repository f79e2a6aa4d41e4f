use super::*;
use TrackKind::{Audio, Video};
use proptest::{prelude::*, test_runner::RngSeed};

const MIB: usize = 1 << 20;

#[derive(Debug)]
struct Size(usize);

impl Payload for Size {
    fn size(&self) -> usize {
        self.0
    }

    fn fingerprint(&self) -> Option<u64> {
        None
    }
}

fn buffer() -> Buffer<Size> {
    Buffer::new(Budget::new(512 * MIB).share(64 * MIB))
}

/// Video has a keyframe every second.
fn frame(track: TrackKind, at: i64, size: usize) -> Frame<Size> {
    Frame {
        track: TrackId::main(track),
        dts: ms(at),
        pts: ms(at),
        keyframe: track == Video && at % 1_000 == 0,
        payload: Size(size),
    }
}

fn fill(buffer: &mut Buffer<Size>, track: TrackKind, millis: std::ops::Range<i64>) {
    millis.step_by(100).for_each(|at| _ = buffer.push(frame(track, at, 1)));
}

fn read(buffer: &Buffer<Size>, cursor: &mut Cursor) -> Vec<i64> {
    std::iter::from_fn(|| buffer.read(cursor)).map(|frame| frame.dts.millis()).collect()
}

#[test]
fn restricted_reader_starts_at_a_keyframe_that_is_known_to_be_new_enough() {
    const NOW_MS: u64 = 1_000_000;
    // When a cached GOP's publish began, the restriction, and the first frame.
    for (published_ms, not_before_ms, first) in [
        (None, NOW_MS, 0),
        (None, NOW_MS + 1, 1_000),
        (Some(NOW_MS - 9_000), NOW_MS - 9_000, 0),
        (Some(NOW_MS - 9_000), NOW_MS - 8_000, 1_000),
        (Some(0), NOW_MS - CACHE_AGE_MAX_MS, 0),
    ] {
        let mut buffer = buffer();
        published_ms.into_iter().for_each(|at| buffer.expect_cached_gop(at));
        let mut readers = [buffer.cursor(), Cursor::default()].map(|cursor| (cursor, Vec::new()));
        readers.iter_mut().for_each(|(cursor, _)| cursor.set_not_before(not_before_ms));
        readers[1].0.restart();
        for at in (0..2_000).step_by(500) {
            buffer.set_time(NOW_MS + at);
            buffer.push(frame(Video, at.cast_signed(), 1));
            readers.iter_mut().for_each(|(cursor, frames)| frames.extend(read(&buffer, cursor)));
        }
        assert_eq!(readers.map(|(_, frames)| frames[0]), [first; 2], "{published_ms:?}, {not_before_ms}");
    }
}

#[test]
fn slow_reader_skips_to_the_newest_keyframe() {
    let mut buffer = buffer();
    let mut cursor = buffer.cursor();
    fill(&mut buffer, Video, 0..4_000);
    assert_eq!(buffer.read(&mut cursor).unwrap().dts, ms(0));
    fill(&mut buffer, Video, 4_000..9_000);
    assert_eq!((read(&buffer, &mut cursor)[0], cursor.take_skipped()), (8_000, 79));
    assert_eq!(buffer.frames_from(0).next().unwrap().dts, ms(5_000));
}

#[test]
fn audio_is_an_entry_point_only_without_video() {
    let mut buffer = buffer();
    fill(&mut buffer, Audio, 0..1_000);
    assert_eq!(read(&buffer, &mut buffer.cursor()), [900]);
    fill(&mut buffer, Video, 1_000..1_100);
    fill(&mut buffer, Audio, 1_100..11_000);
    assert_eq!(read(&buffer, &mut buffer.cursor())[0], 1_000);
    fill(&mut buffer, Audio, 11_000..20_000);
    assert_eq!((read(&buffer, &mut buffer.cursor()), buffer.frames_from(0).count()), (vec![19_900], 31));
}

#[test]
fn oversized_gop_is_evicted_without_affecting_a_reader_that_keeps_up() {
    let mut buffer = buffer();
    let mut playing = buffer.cursor();
    for at in 0..80 {
        buffer.push(frame(Video, at, MIB));
        assert_eq!(read(&buffer, &mut playing), [at]);
    }
    let mut joining = buffer.cursor();
    assert!(buffer.read(&mut joining).is_none() && buffer.size <= 64 * MIB);
    buffer.push(frame(Video, 1_000, 1));
    assert_eq!(read(&buffer, &mut joining), [1_000]);
}

#[test]
fn frames_with_a_stuck_timestamp_are_limited() {
    let mut buffer = buffer();
    (0..2 * FRAMES_MAX).for_each(|_| _ = buffer.push(frame(Audio, 1, 0)));
    assert_eq!(buffer.frames_from(0).count(), FRAMES_MAX);
}

#[test]
fn idle_buffer_yields_its_excess_and_replicas_are_not_counted() {
    let budget = Budget::new(16 * MIB);
    let [mut idle, mut active] = [(); 2].map(|()| Buffer::new(budget.share(64 * MIB)));
    let mut replica = Buffer::new(budget.replica_share(64 * MIB));
    for buffer in [&mut idle, &mut active, &mut replica] {
        (0..200).for_each(|at| _ = buffer.push(frame(Video, at, MIB / 10)));
    }
    idle.evict();
    assert!([&idle, &active, &replica].iter().all(|buffer| (7 * MIB..=8 * MIB).contains(&buffer.size)));
    drop(idle);
    assert_eq!(budget.used(), active.size);
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::with_cases(64) })]

    #[test]
    fn reader_that_keeps_up_reads_everything(batches in prop::collection::vec(1_i64..30, 1..60)) {
        let mut buffer = buffer();
        let mut cursor = buffer.cursor();
        let mut end = 0;
        let mut all = Vec::new();
        for batch in batches {
            fill(&mut buffer, Video, end..end + batch * 100);
            end += batch * 100;
            all.extend(read(&buffer, &mut cursor));
        }
        prop_assert!(all.into_iter().eq((0..end).step_by(100)));
    }

    /// The medium stream needs more than an equal share once there are enough small ones.
    #[test]
    fn huge_streams_do_not_displace_smaller_ones(small in 0_usize..30, huge in prop::collection::vec(MIB / 2..MIB, 1..3)) {
        let budget = Budget::new(32 * MIB);
        let sizes = [vec![2_000; small], vec![80_000], huge].concat();
        let mut buffers: Vec<_> = sizes.iter().map(|_| Buffer::new(budget.share(64 * MIB))).collect();
        for at in (0..8_000).step_by(40) {
            buffers.iter_mut().zip(&sizes).for_each(|(buffer, size)| _ = buffer.push(frame(Video, at, *size)));
            prop_assert!(budget.used() <= 33 * MIB);
        }
        prop_assert!(buffers[..=small].iter().all(|buffer| buffer.frames_from(0).count() == 100));
    }
}
