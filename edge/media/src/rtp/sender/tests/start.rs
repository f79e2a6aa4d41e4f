//! The timestamps of a viewer who joins in the middle of a GOP.

use super::*;

#[test]
fn the_first_burst_has_the_timestamps_of_its_arrival() {
    for (pinned, keyframe_ms, spread_max_ms) in [(Source, 2_000, 40), (P240, 3_000, 70)] {
        let mut world = World::new(true, true, None);
        world.now = 910;
        world.run(3, link(100_000));
        world.sender = Sender::new(SenderOptions { pinned: Some(pinned), ..SenderOptions::default() });
        world.sealed.clear();
        world.frames.clear();
        world.in_flight.clear();
        world.run(3, link(100_000));

        let (_, first_timestamp, first_number, _) = world.frames[0];
        assert_eq!(first_number * FRAME_MS, keyframe_ms);
        let ticks: Vec<_> = world.frames.iter().map(|frame| frame.1.wrapping_sub(first_timestamp)).collect();
        assert!(ticks.is_sorted_by(|before, after| before < after), "{pinned:?}");
        let transits = world.frames.iter().zip(&ticks).map(|(frame, ticks)| frame.3 - u64::from(ticks / 90));
        let spread_ms = transits.clone().max().unwrap() - transits.min().unwrap();
        assert!(spread_ms <= spread_max_ms, "{pinned:?}: the transit time varies by {spread_ms} ms");
        assert!(ticks.windows(2).rev().take(70).all(|pair| pair[1] - pair[0] == 3_600), "{pinned:?}");
    }
}
