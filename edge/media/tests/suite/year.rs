//! A broadcast that lasts a year.

use media::{MediaTime, Timeline, TrackKind, Transport};
use std::time::Duration;

#[test]
fn timestamps_stay_exact_across_every_wrap() {
    for (transport, rates, bits) in [
        (Transport::Rtmp, [1_000; 2], 32),
        (Transport::MpegTs, [90_000; 2], 33),
        (Transport::Rtp, [90_000, 48_000], 32),
    ] {
        let mut timeline = Timeline::new(transport);
        for second in (0..366 * 86_400_i64).step_by(601) {
            for (track, rate) in [TrackKind::Video, TrackKind::Audio].into_iter().zip(rates) {
                let wrapped = MediaTime::from_ticks(second * i64::from(rate) % (1 << bits), rate);
                // Jitter tells an unwrapped timestamp from one that was estimated by its arrival.
                let arrival = Duration::from_millis((second * 1_000 + second % 50).unsigned_abs());
                assert_eq!(timeline.map(arrival, track, wrapped).millis(), second * 1_000, "{transport:?} {track:?}");
            }
        }
    }
}
