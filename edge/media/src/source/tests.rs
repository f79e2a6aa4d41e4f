use super::*;
use proptest::{prelude::*, test_runner::RngSeed};

fn ms(millis: u64) -> Duration {
    Duration::from_millis(millis)
}

fn node(number: u8) -> Instance {
    Instance { node: format!("n{number}").parse().unwrap(), service: "first".parse().unwrap() }
}

/// The usable nodes, best first.
struct Usable<'a>(&'a [u8]);

impl Route for Usable<'_> {
    fn keeps(&self, node: &Instance) -> bool {
        self.candidates().contains(node)
    }

    fn candidates(&self) -> Vec<Instance> {
        self.0.iter().copied().map(node).collect()
    }
}

#[test]
fn push_tries_other_nodes_before_the_one_that_closed() {
    let mut source = Source::push(ms(0), node(1));
    let route = Usable(&[1, 2, 3]);
    source.disconnected(ms(0));
    let actions = [0, 0, 0, 100].map(|now| source.poll(ms(now), &route));
    let [second, third, first] = [2, 3, 1].map(node).map(Action::Connect);
    assert_eq!(actions, [second, third, Action::Wait(Some(ms(100))), first]);
}

#[test]
fn push_stays_when_its_node_recovers_first() {
    let mut source = Source::push(ms(0), node(1));
    assert_eq!(source.poll(ms(0), &Usable(&[2])), Action::Connect(node(2)));
    assert_eq!((source.poll(ms(50), &Usable(&[2, 1])), source.state()), (Action::Wait(None), SourceState::Live));
}

#[test]
fn push_ends_without_a_node_and_pull_awaits_the_publisher() {
    let mut push = Source::push(ms(0), node(1));
    let mut pull = Source::pull();
    for now in [ms(0), FAILOVER_TIMEOUT] {
        push.poll(now, &Usable(&[]));
        pull.poll(now, &Usable(&[]));
    }
    assert_eq!((push.state(), pull.state()), (SourceState::Ended, SourceState::AwaitingPublisher));
    assert_eq!(push.poll(ms(60_000), &Usable(&[1])), Action::End);
    assert_eq!(pull.poll(ms(60_000), &Usable(&[1])), Action::Connect(node(1)));
}

#[test]
fn pull_backs_off_from_a_node_that_keeps_closing_but_follows_a_move_at_once() {
    let mut source = Source::pull();
    let mut now = ms(0);
    let mut attempts = Vec::new();
    while attempts.len() < 8 {
        match source.poll(now, &Usable(&[1])) {
            Action::Connect(node) => {
                attempts.push(now.as_millis());
                source.connected(now, node);
                source.disconnected(now);
            }
            Action::Wait(until) => now = until.unwrap(),
            Action::End => panic!("a pull never ends"),
        }
    }
    assert_eq!(attempts, [0, 100, 300, 700, 1_500, 3_100, 5_100, 7_100]);
    assert_eq!(source.poll(now, &Usable(&[2])), Action::Connect(node(2)));
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn push_never_spins_leaves_a_healthy_node_or_exceeds_its_failover_rate(
        steps in prop::collection::vec((0_u64..3_000, prop::collection::vec(0_u8..3, 0..4), any::<[bool; 2]>()), 0..60),
    ) {
        let mut source = Source::push(ms(0), node(0));
        let mut now = ms(0);
        let mut failovers = Vec::new();
        let mut current = Some(node(0));
        for (elapsed, usable, [closes, accepts]) in steps {
            now += ms(elapsed);
            if closes {
                source.disconnected(now);
                current = None;
            }
            let route = Usable(&usable);
            for attempt in 0.. {
                prop_assert!(attempt <= usable.len());
                let action = source.poll(now, &route);
                prop_assert!(!matches!(action, Action::Wait(Some(until)) if until <= now));
                let Action::Connect(next) = action else { break };
                prop_assert!(route.keeps(&next) && !current.as_ref().is_some_and(|node| route.keeps(node)));
                if accepts {
                    source.connected(now, next.clone());
                    current = Some(next);
                    failovers.push(now);
                }
            }
        }
        prop_assert!(failovers.windows(3).all(|three| three[2] - three[0] >= FAILOVER_WINDOW));
    }
}

#[test]
fn node_fails_only_with_a_witness_and_gets_longer_from_a_slow_edge() {
    let mut liveness = Liveness::default();
    assert_eq!([149, 150].map(|waited| liveness.verdict(ms(waited), true)), [Verdict::Pending, Verdict::Failed]);
    assert_eq!(liveness.verdict(ms(1_999), false), Verdict::Pending);
    liveness.record_delay(ms(0), ms(100));
    assert_eq!([499, 500].map(|waited| liveness.verdict(ms(waited), true)), [Verdict::Pending, Verdict::Failed]);
    liveness.record_delay(ms(0), ms(400));
    assert_eq!(liveness.verdict(ms(2_000), true), Verdict::Inconclusive);
    for now in [3_000, 6_000] {
        liveness.record_delay(ms(now), ms(1));
    }
    assert_eq!(liveness.verdict(ms(150), true), Verdict::Failed, "the overload is over");
}

#[test]
fn busy_node_is_not_failed_during_a_failover() {
    let mut liveness = Liveness::default();
    liveness.record_failover(ms(2_900));
    liveness.record_delay(ms(5_900), ms(1));
    assert_eq!(
        [1_999, 2_000].map(|waited| liveness.verdict(ms(waited), true)),
        [Verdict::Pending, Verdict::Inconclusive]
    );
    liveness.record_delay(ms(8_900), ms(1));
    assert_eq!(liveness.verdict(ms(150), true), Verdict::Failed);
}

/// The reports of 60 samples, by sample number.
fn reports(has_media: impl Fn(u32) -> bool, delivers: impl Fn(u32) -> bool) -> Vec<(u32, SilenceChange)> {
    let mut silence = Silence::default();
    let sample = |number| {
        silence.sample(has_media(number));
        let report = silence.report()?;
        if delivers(number) {
            silence.delivered();
        }
        Some((number, report))
    };
    (0..60).filter_map(sample).collect()
}

#[test]
fn silence_is_reported_after_a_second_and_not_before_the_first_frame() {
    let expected = [(31, SilenceChange::Silent(ms(1_100))), (40, SilenceChange::Resumed)];
    assert_eq!(reports(|at| at == 20 || at >= 40, |_| true), expected);
    assert_eq!(reports(|at| at % 10 == 0, |_| true), [], "one frame per second");
}

#[test]
fn unconfirmed_silence_is_withdrawn_until_that_is_delivered() {
    let expected = [(11, SilenceChange::Silent(ms(1_100))), (16, SilenceChange::Resumed), (21, SilenceChange::Resumed)];
    assert_eq!(reports(|at| at == 0 || at > 11, |at| at > 20), expected);
}
