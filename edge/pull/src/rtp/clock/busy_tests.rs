//! A camera with B-frames and AAC whose timestamps are right, behind a machine that stalls, slows down and catches up.

use super::*;

const SEEDS: u64 = 100;
const DURATION_MS: u32 = 90_000;
const TICKS_PER_MS: [u32; 2] = [90, 48];

struct Random(u64);

impl Random {
    fn below(&mut self, limit: u32) -> u32 {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        u32::try_from(self.0 >> 33).unwrap() % limit
    }

    fn choose<T: Copy>(&mut self, all: &[T]) -> T {
        all[self.below(all.len().try_into().unwrap()) as usize]
    }
}

struct Sent {
    track: usize,
    at_ms: u32,
    pts_ms: u32,
}

fn camera(random: &mut Random) -> Vec<Sent> {
    let interval = random.choose(&[33, 40, 100]);
    let groups: [&[u32]; 4] = [&[4, 2, 1, 3], &[3, 1, 2], &[2, 1], &[1]];
    let kinds = random.choose(&[1, 4]);
    let mut sent = vec![Sent { track: 0, at_ms: 0, pts_ms: 0 }];
    let mut at_ms = 0;
    while at_ms < DURATION_MS {
        let start = at_ms;
        for place in random.choose(&groups[..kinds]) {
            at_ms += interval;
            sent.push(Sent { track: 0, at_ms, pts_ms: start + place * interval });
        }
    }
    let audio = (0..DURATION_MS).step_by(random.choose(&[21, 64, 320]));
    sent.extend(audio.map(|at_ms| Sent { track: 1, at_ms, pts_ms: at_ms }));
    sent.sort_by_key(|packet| packet.at_ms);
    sent
}

/// The largest error of a timestamp, in milliseconds. During a stall, what exceeds `queue_ms` is lost.
fn slip(seed: u64, queue_ms: u32) -> i64 {
    let mut random = Random(seed);
    let mut clock = Clock::default();
    for (index, kind) in [TrackKind::Video, TrackKind::Audio].into_iter().enumerate() {
        clock.add(kind, 1_000 * TICKS_PER_MS[index], None);
        clock.start(Duration::ZERO, index, 0);
    }
    let batch_ms = random.choose(&[1, 200]);
    let has_reports = random.choose(&[false, true]);
    let mut read_ms = 0;
    let mut previous_ms = 0;
    let mut phase_end_ms = random.below(8_000);
    let mut cost_percent = 0;
    let mut lost = 0..0;
    let mut worst = 0;
    for Sent { track, at_ms, pts_ms } in camera(&mut random) {
        if lost.contains(&at_ms) {
            previous_ms = at_ms;
            continue;
        }
        if at_ms >= phase_end_ms {
            phase_end_ms = at_ms + random.below(6_000);
            cost_percent = random.choose(&[0, 0, 0, 50, 80, 120, 140, 200]);
            read_ms += random.choose(&[0, 0, 300, 700, 1_500, 2_500, 4_000, 22_000]);
            lost = at_ms + queue_ms..read_ms;
        }
        read_ms = at_ms.max(read_ms + (at_ms - previous_ms) * cost_percent / 100);
        if has_reports && at_ms / 5_000 != previous_ms / 5_000 {
            (0..2).for_each(|index| clock.report(index, at_ms * TICKS_PER_MS[index], (u64::from(at_ms) << 32) / 1_000));
        }
        previous_ms = at_ms;
        let now = Duration::from_millis(read_ms.next_multiple_of(batch_ms).into());
        match clock.frame(now, track, pts_ms * TICKS_PER_MS[track]) {
            Some(time) => worst = worst.max((time - START - ms(pts_ms.into())).abs().millis()),
            None if queue_ms == DURATION_MS => worst = worst.max(1),
            None => {}
        }
    }
    worst
}

fn assert_exact(queue_ms: u32) {
    let slips: Vec<_> = (0..SEEDS).map(|seed| (slip(seed, queue_ms), seed)).filter(|(slip, _)| *slip > 0).collect();
    assert!(slips.is_empty(), "{} seeds slip; the worst (ms, seed) is {:?}", slips.len(), slips.iter().max());
}

#[test]
fn stalls_bursts_and_batches_move_no_timestamp() {
    assert_exact(DURATION_MS);
}

#[test]
fn what_a_stall_loses_leaves_the_same_gap_in_both_tracks() {
    assert_exact(500);
}
