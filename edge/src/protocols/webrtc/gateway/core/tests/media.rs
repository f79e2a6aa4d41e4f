//! Pacing, retransmission requests and simulcast layers.

use super::*;
use ::media::TrackKind;
use std::time::Duration;

fn ms(millis: u64) -> Mono {
    Duration::from_millis(millis)
}

#[test]
fn pace_lets_an_ordinary_picture_through_and_spreads_a_large_one() {
    let mut pace = Pace::viewer();
    pace.refill(s(1), 0);
    let send = |pace: &mut Pace| {
        let mut sent = 0;
        while pace.is_open() {
            pace.spend(1_000);
            sent += 1;
        }
        sent
    };
    assert_eq!(send(&mut pace), 16);
    pace.refill(s(1) + ms(4), 0);
    assert_eq!(send(&mut pace), 5, "10 Mbit/s at least");
    pace.refill(s(1) + ms(8), 5_000_000);
    assert_eq!(send(&mut pace), 60, "three times the stream's own rate");
}

#[test]
fn what_is_missing_is_asked_for_again_and_then_given_up() {
    let mut one = Reception::new(TrackKind::Video, 7, 65_534);
    one.arrive(ms(0), 65_534, 0);
    assert!(!one.arrive(ms(0), 65_537, 0));
    let ask = |one: &mut Reception, at| {
        let mut out = Vec::new();
        (one.ask(ms(at), &mut out), out)
    };
    assert_eq!(ask(&mut one, 0), (false, vec![65_535, 0]));
    assert_eq!(ask(&mut one, 10), (false, vec![]));
    one.arrive(ms(20), 65_535, 0);
    assert_eq!(ask(&mut one, 70), (false, vec![0]));
    let loss = one.loss(ms(100));
    assert_eq!((loss.ssrc, loss.lost, loss.fraction, loss.highest), (7, 1, 64, 65_537));
    assert_eq!(ask(&mut one, 1_000), (true, vec![]), "a keyframe is needed");
    assert!(one.arrive(ms(1_001), 70_000, 0), "a hole too large to ask for");
}

#[test]
fn the_best_layer_takes_over_with_a_keyframe() {
    let mut layers = Layers::default();
    let second = |layers: &mut Layers, at: u64, sent: &[(u32, usize)]| {
        let mut taken = Vec::new();
        for step in 0..10 {
            for (ssrc, bytes) in sent {
                taken.push(layers.take(s(at) + ms(step * 100), *ssrc, false, &vec![0; *bytes]).then_some(*ssrc));
            }
        }
        taken.into_iter().flatten().collect::<std::collections::BTreeSet<_>>().into_iter().collect::<Vec<_>>()
    };
    let all = [(1, 100), (2, 400), (3, 1_000)];
    assert_eq!(second(&mut layers, 1, &all), [1], "the first that came");
    assert_eq!(second(&mut layers, 2, &all), [1], "no keyframe yet");
    assert_eq!(layers.better(s(3)), Some(3));
    assert!(!layers.take(s(3), 2, true, &[0; 400]) && layers.take(s(3), 3, true, &[0; 1_000]));
    assert_eq!(second(&mut layers, 3, &all), [3]);
    // An encoder that is short of bandwidth stops sending its largest layer.
    assert_eq!(second(&mut layers, 4, &all[..2]), [0_u32; 0]);
    assert_eq!(layers.better(s(5)), Some(2));
    assert!(layers.take(s(5), 2, true, &[0; 400]));
}

#[test]
fn the_largest_layer_takes_over_at_its_first_keyframe() {
    let small = b"\x67\x42\xc0\x1e\xd9\x01\x41\x9f\x9f";
    let large = b"\x67\x42\xc0\x1e\xd9\0\xa0\x2f\xf9\x70\x11";
    let mut layers = Layers::default();
    layers.is_h264 = true;
    assert!(layers.take(ms(0), 1, true, small) && layers.take(ms(5), 2, true, large));
    assert!(!layers.take(ms(40), 1, true, small));
}
