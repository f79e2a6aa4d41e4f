use super::*;

/// A frame's own timestamp, its arrival and its new timestamp, in milliseconds.
#[derive(Debug, Clone, Copy)]
struct Sent {
    time: i64,
    arrival: i64,
    mapped: i64,
}

/// Audio every 20 ms and video every 40 ms, for `seconds`. The functions give each frame's arrival.
fn play(seconds: i64, audio: impl Fn(i64) -> i64, video: impl Fn(i64) -> i64) -> (Vec<Sent>, Vec<Sent>) {
    let times = |step| (0..seconds * 1_000).step_by(step);
    let mut frames: Vec<_> = times(20)
        .map(|time| (audio(time), time, false))
        .chain(times(40).map(|time| (video(time), time, true)))
        .collect();
    frames.sort_unstable();
    let mut retimer = Retimer::default();
    let mut audio = Vec::new();
    let mut video = Vec::new();
    for (arrival, time, is_video) in frames {
        let now = Duration::from_millis(arrival.cast_unsigned());
        let sent = |mapped: MediaTime| Sent { time, arrival, mapped: mapped.millis() };
        if is_video {
            video.push(sent(retimer.video(now, ms(time), ms(time)).1));
        } else {
            audio.extend(retimer.audio(now, ms(time), ms(20)).map(sent));
        }
    }
    assert_eq!(video.len(), times(40).count());
    assert!(video.is_sorted_by(|a, b| a.mapped < b.mapped) && audio.is_sorted_by(|a, b| a.mapped + 20 <= b.mapped));
    (audio, video)
}

/// The distinct offsets of the frames from `time` on.
fn offsets(frames: &[Sent], time: i64) -> Vec<i64> {
    let mut offsets: Vec<_> =
        frames.iter().filter(|sent| sent.time >= time).map(|sent| sent.mapped - sent.time).collect();
    offsets.dedup();
    offsets
}

#[test]
fn jitter_batches_and_short_stalls_change_nothing() {
    let arrival = |time: i64| if (5_000..5_600).contains(&time) { 5_700 } else { (time / 100 + 1) * 100 };
    let (audio, video) = play(10, arrival, arrival);
    assert_eq!((offsets(&audio, 200).len(), offsets(&audio, 200)), (1, offsets(&video, 200)));
    assert_eq!(audio.iter().filter(|sent| sent.time >= 200).count(), 490);
}

#[test]
fn a_cached_gop_is_fast_forwarded_without_its_audio() {
    let arrival = |time: i64| time.max(4_000);
    let (audio, video) = play(6, arrival, arrival);
    assert_eq!(audio.iter().filter(|sent| sent.time < 4_000).count(), 1);
    assert!(video.iter().all(|sent| (0..=100).contains(&(sent.mapped - sent.arrival))));
    assert_eq!((offsets(&audio, 4_200), offsets(&video, 4_200)), (vec![0], vec![0]));
}

#[test]
fn an_interruption_becomes_a_gap() {
    let arrival = |time: i64| if time < 2_000 { time } else { time + 3_500 };
    let (audio, video) = play(4, arrival, arrival);
    assert_eq!((audio.len(), offsets(&audio, 0), offsets(&video, 0)), (200, vec![0, 3_500], vec![0, 3_500]));
}

#[test]
fn a_stalled_encoder_that_catches_up_is_live_and_in_sync_again() {
    for speed in [2, 10, 1_000] {
        let arrival = |time: i64| if time < 2_000 { time } else { time.max(7_000 + (time - 2_000) / speed) };
        let (audio, video) = play(20, arrival, arrival);
        assert_eq!(offsets(&audio, 13_000), offsets(&video, 13_000), "{speed}");
        assert!(matches!(offsets(&audio, 13_000)[..], [0..=20]), "{speed}");
        assert!(audio.iter().all(|sent| (sent.mapped - sent.arrival).abs() <= 20), "{speed}");
    }
}

#[test]
fn a_late_track_keeps_its_place() {
    for (audio, video) in [play(5, |time| time, |time| time + 600), play(5, |time| time + 600, |time| time)] {
        assert_eq!((audio.len(), offsets(&audio, 0), offsets(&video, 0)), (250, vec![0], vec![0]));
    }
}

#[test]
fn a_drifting_clock_is_left_to_the_receiver() {
    for per_mille in [995, 1_005] {
        let arrival = |time: i64| time * per_mille / 1_000;
        let (audio, video) = play(600, arrival, arrival);
        assert_eq!((audio.len(), offsets(&audio, 0), offsets(&video, 0)), (30_000, vec![0], vec![0]));
    }
}
