//! Connection quality from receiver reports, both valid and bogus.

use super::*;
use ::media::{TrackKind, rtp::Packet};
use proto::{traffic::Quality, wire::rtcp::Loss};
use std::time::Duration;

/// An NTP timestamp whose middle 32 bits are 2.
const NTP: u64 = 2 << 16;

fn ms(millis: u64) -> Mono {
    Duration::from_millis(millis)
}

fn packet(time: u32, marker: bool, key: bool) -> Packet<'static> {
    Packet { sequence: 0, timestamp: time, marker, keyframe: key, payload: &[], padding: 0 }
}

/// A report block that refers to the sender report at [`NTP`], with a delay (DLSR) of `held`.
fn loss(highest: u32, fraction: u8, jitter: u32, held: Duration) -> Loss {
    let held = u32::try_from(held.as_micros() * 65_536 / 1_000_000).unwrap();
    Loss { ssrc: 1, fraction, lost: 0, highest, jitter, last_report: (2, held) }
}

#[test]
fn an_honest_report_gives_all_numbers() {
    let mut meter = Meter::default();
    meter.reported(ms(1_000), NTP);
    let quality = meter.take(ms(1_540), ms(0), TrackKind::Video, &loss(100, 5, 900, ms(500)));
    let numbers = [Some(20), Some(10), Some(40), None, None];
    assert_eq!(quality.numbers(), numbers, "5 of 256, 900 of 90,000 a second, 540 - 500");
    let sound = meter.take(ms(1_540), ms(0), TrackKind::Audio, &loss(101, 0, 480, ms(500)));
    assert_eq!((sound.loss_permille, sound.jitter_ms), (Some(0), Some(10)));
}

#[test]
fn a_report_may_answer_one_before_the_last_and_one_that_was_repeated() {
    let mut meter = Meter::default();
    let round_trip = |meter: &mut Meter, now, held| {
        meter.take(ms(now), ms(0), TrackKind::Video, &loss(1, 0, 0, ms(held))).round_trip_ms
    };
    assert_eq!(round_trip(&mut meter, 900, 0), None, "nothing was sent that it could answer");
    meter.reported(ms(1_000), NTP);
    meter.reported(ms(2_000), NTP << 1);
    assert_eq!(round_trip(&mut meter, 2_500, 0), Some(1_500));
    // If the source's sender reports are rare, an NTP timestamp is repeated. The delay counts from the last repetition.
    meter.reported(ms(3_000), NTP);
    assert_eq!(round_trip(&mut meter, 3_100, 50), Some(50));
    assert_eq!(round_trip(&mut meter, 3_010, 960), None, "sent before the repetition came");
    for second in 4..8 {
        meter.reported(ms(second * 1_000), NTP << second);
    }
    assert_eq!(round_trip(&mut meter, 8_000, 0), None, "too old");
}

#[test]
fn the_first_picture_is_there_when_its_last_packet_was_reported() {
    let mut meter = Meter::default();
    let take = |meter: &mut Meter, now, asked, highest| {
        meter.take(ms(now), ms(asked), TrackKind::Video, &loss(highest, 0, 0, ms(0))).first_picture_ms
    };
    meter.sent(ms(900), 1, &packet(10, false, false));
    meter.reported(ms(1_000), NTP);
    assert_eq!(take(&mut meter, 1_000, 500, 1), None, "no keyframe yet");
    // An incomplete keyframe: the receiver was too far behind.
    meter.sent(ms(1_000), 2, &packet(20, false, true));
    meter.sent(ms(1_010), 3, &packet(30, false, true));
    meter.sent(ms(1_020), 4, &packet(30, true, false));
    meter.sent(ms(1_030), 5, &packet(40, true, false));
    assert_eq!(take(&mut meter, 1_040, 540, 3), None, "its end is not there");
    meter.sent(ms(1_050), 3, &packet(30, false, true));
    // The POST was at 500, the keyframe's last packet was sent at 1,050, and the one-way delay is half of 100.
    assert_eq!(take(&mut meter, 1_100, 600, 5), Some(600));
    meter.sent(ms(1_200), 6, &packet(50, true, true));
    assert_eq!(take(&mut meter, 1_300, 800, 6), None, "told once");
}

#[test]
fn what_no_network_does_is_not_taken() {
    let mut meter = Meter::default();
    meter.reported(ms(1_000), NTP);
    let take = |meter: &mut Meter, now, loss: &Loss| meter.take(ms(now), ms(0), TrackKind::Video, loss).numbers();
    assert_eq!(take(&mut meter, 1_001, &loss(9, 0, u32::MAX, ms(60_000))), [Some(0), None, None, None, None]);
    assert_eq!(take(&mut meter, 1_001, &loss(9, 255, 0, ms(0)))[0], None, "no packet, and most of them lost");
    assert_eq!(take(&mut meter, 1_001, &loss(8, 255, 0, ms(0)))[0], None, "fewer packets than before");
    assert_eq!(take(&mut meter, 60_000, &loss(10, 0, 0, ms(0)))[2], None, "a minute");
    let never = Loss { last_report: (0, 0), ..loss(11, 0, 0, ms(0)) };
    assert_eq!(take(&mut meter, 1_001, &never)[2], None, "it has heard no report");
}

proptest! {
    /// Any reports and packets, in any order, give plausible measurements.
    #[test]
    fn no_report_gives_absurd_numbers(
        steps in proptest::collection::vec((0_u64..20_000, any::<[u32; 5]>(), any::<u8>(), 0_u64..9, any::<[bool; 3]>()), 1..60)
    ) {
        let mut meter = Meter::default();
        let mut now = 0;
        for (later, [ssrc, highest, jitter, middle, held], fraction, index, [marker, key, sound]) in steps {
            now += later;
            meter.reported(ms(now), u64::from(middle % 4) << 16);
            meter.sent(ms(now), index, &packet(middle % 3, marker, key));
            let track = if sound { TrackKind::Audio } else { TrackKind::Video };
            let report = Loss { ssrc, fraction, lost: highest, highest, jitter, last_report: (middle % 4, held) };
            let Quality { loss_permille, jitter_ms, round_trip_ms, first_picture_ms, .. } =
                meter.take(ms(now + later / 2), ms(now), track, &report);
            prop_assert!(loss_permille.is_none_or(|loss| loss <= 1_000));
            prop_assert!(jitter_ms.is_none_or(|time| time <= 10_000) && round_trip_ms.is_none_or(|time| time <= 10_000));
            prop_assert!(first_picture_ms.is_none_or(|time| u64::from(time) <= now + 5_000));
        }
    }
}
