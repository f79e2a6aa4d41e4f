//! Random broadcasts keep the rules, lose no frame and replicate exactly.

use super::{
    packager::Packager,
    source::{Tags, arriving, audio, merge, video, without},
};
use media::format::{cmaf, mpegts};
use proptest::{collection::vec, option::weighted, prelude::*, sample::select, test_runner::RngSeed};

/// What an encoder sends between two interruptions.
#[derive(Debug, Clone)]
struct Scene {
    duration: i64,
    /// Distances between frames, and frames per GOP.
    video: Option<(Vec<i64>, usize)>,
    /// Sample rate, and the interval at which audio is delivered.
    audio: Option<(i64, i64)>,
    /// How long video and audio pause.
    pauses: [i64; 2],
    flush_at: usize,
    then: Then,
}

#[derive(Debug, Clone, Copy)]
enum Then {
    Gap(i64),
    Rewind,
    Crash,
    Handover,
    End,
}

impl Scene {
    fn tags(&self, start: i64) -> Tags {
        let span = start..start + self.duration;
        let pause = |track: usize| start + 900..start + 900 + self.pauses[track];
        let video = self.video.iter().map(|(steps, gop)| without(video(span.clone(), steps, *gop), pause(0)));
        let audio = self
            .audio
            .map(|(rate, batch)| arriving(without(audio(span.clone(), rate), pause(1)), |at| (at / batch + 1) * batch));
        merge(video.chain(audio))
    }
}

fn scene() -> impl Strategy<Value = Scene> {
    let steps = prop_oneof![vec(16..50_i64, 1..4), vec(1..400_i64, 2..6), vec(1..2_600_i64, 2..4)];
    let video = weighted(0.85, (steps, select(vec![1, 12, 60, 250, 9_999])));
    let audio = weighted(0.75, (select(vec![44_100, 47_800, 48_000, 48_200]), select(vec![1, 130, 700])));
    let pauses = prop::array::uniform2(prop_oneof![Just(0), 0..3_500_i64]);
    let others = select(vec![Then::Gap(0), Then::Rewind, Then::Crash, Then::Handover, Then::End]);
    let then = prop_oneof![1 => (0..5_000_i64).prop_map(Then::Gap), 3 => others];
    (1..15_000_i64, video, audio, pauses, 0..2_000_usize, then).prop_map(
        |(duration, video, audio, pauses, flush_at, then)| Scene { duration, video, audio, pauses, flush_at, then },
    )
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..ProptestConfig::with_cases(32) })]

    #[test]
    fn any_broadcast_is_packaged_by_the_rules(scenes in vec(scene(), 1..7)) {
        let mut packager = Packager::new(Vec::new());
        let mut timestamp = 0;
        let mut now = 0;
        for scene in &scenes {
            let mut tags = arriving(scene.tags(timestamp), |at| at - timestamp + now);
            if scene.flush_at < tags.len() {
                packager.push(tags.drain(..scene.flush_at).collect());
                packager.flush();
            }
            packager.push(tags);
            timestamp += scene.duration;
            now += scene.duration + 700;
            match scene.then {
                Then::Gap(gap) => {
                    timestamp += gap;
                    now += gap;
                }
                Then::Rewind => timestamp = 0,
                Then::End if packager.window.position().is_some() => packager.end(),
                Then::Handover | Then::End => packager.flush(),
                Then::Crash => {}
            }
            if matches!(scene.then, Then::Crash | Then::Handover | Then::End) {
                packager.hand_over();
            }
            packager.resubscribe();
        }
        packager.flush();
        packager.assert_lossless();
        for segment in &packager.recording {
            let stream = cmaf::to_mpegts(&segment.init, &segment.data).unwrap();
            prop_assert_eq!((stream.len() / mpegts::PACKET_LEN) % 16, 2);
            prop_assert!(stream.len() > 2 * mpegts::PACKET_LEN, "an empty segment");
        }
    }
}
