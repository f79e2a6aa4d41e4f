use super::*;
use proptest::prelude::*;
use proto::{ControlId, EdgeId};

fn run(n: u8) -> ServiceId {
    ServiceId::parse(&format!("run{n}")).unwrap()
}

fn edge() -> Witness {
    Witness::Edge(EdgeId::parse("e1").unwrap())
}

fn other() -> Witness {
    Witness::Control(ControlId::parse("c2").unwrap())
}

/// A state machine and its recorded outputs.
struct Case {
    health: Health,
    now_ms: u64,
    out: Vec<Output>,
}

impl Case {
    /// A node that has just come up, with a fresh heartbeat and probe.
    fn up() -> Self {
        let mut case = Self { health: Health::default(), now_ms: 1_000_000, out: Vec::new() };
        case.beat(1).checked().probe(ProbeOutcome::Answered).is(NodeState::Up);
        case.out.clear();
        case
    }

    fn feed(&mut self, input: Input) -> &mut Self {
        let out = self.health.step(input, self.now_ms);
        self.out.extend(out);
        self
    }

    fn beat(&mut self, n: u8) -> &mut Self {
        self.feed(Input::Heartbeat(run(n)))
    }

    fn checked(&mut self) -> &mut Self {
        self.feed(Input::Checked(true))
    }

    fn probe(&mut self, outcome: ProbeOutcome) -> &mut Self {
        let service = self.health.service().cloned().unwrap_or_else(|| run(1));
        self.feed(Input::Report(Witness::Prober, service, outcome))
    }

    fn report(&mut self, by: Witness, outcome: ProbeOutcome) -> &mut Self {
        let service = self.health.service().cloned().unwrap_or_else(|| run(1));
        self.feed(Input::Report(by, service, outcome))
    }

    fn after(&mut self, ms: u64) -> &mut Self {
        self.now_ms += ms;
        self.feed(Input::Tick)
    }

    #[track_caller]
    fn is(&mut self, state: NodeState) -> &mut Self {
        assert_eq!(self.health.state(), state, "{:?}", self.health);
        self
    }

    #[track_caller]
    fn because(&mut self, cause: Cause) -> &mut Self {
        let last = self.out.iter().rev().find_map(|output| match output {
            Output::Changed { cause, .. } => Some(*cause),
            Output::NewInstance(_) | Output::Probe | Output::AskAnother | Output::EndOrphans => None,
        });
        assert_eq!(last, Some(cause), "{:?}", self.out);
        self
    }

    fn count(&self, wanted: &Output) -> usize {
        self.out.iter().filter(|output| *output == wanted).count()
    }
}

#[test]
fn a_node_joins_after_a_heartbeat_a_check_and_a_probe() {
    let mut case = Case { health: Health::default(), now_ms: 1_000_000, out: Vec::new() };
    case.probe(ProbeOutcome::Answered).is(NodeState::Joining);
    case.beat(1).is(NodeState::Joining);
    case.checked().is(NodeState::Up).because(Cause::Answers);
    assert_eq!(case.count(&Output::NewInstance(run(1))), 1);
}

#[test]
fn a_prober_ends_no_sessions_before_its_own_probe_fails() {
    let mut case = Case::up();
    case.health.set_prober(false);
    case.after(4_000).feed(Input::ProberVerdict(NodeState::Down, Some(run(1)))).is(NodeState::Down);
    case.health.set_prober(true);
    case.after(0);
    assert!(!case.health.is_gone(case.now_ms), "it may have come back since");
    case.probe(ProbeOutcome::Silent).is(NodeState::Down);
    assert!(case.health.is_gone(case.now_ms));
    case.beat(1);
    assert!(!case.health.is_gone(case.now_ms + VETO_MS - 1) && case.health.is_gone(case.now_ms + VETO_MS));
    case.probe(ProbeOutcome::Answered).is(NodeState::Joining);
    assert!(!case.health.is_gone(case.now_ms + VETO_MS));
}

#[test]
fn a_verdict_on_an_earlier_instance_does_not_apply_to_the_next() {
    let mut case = Case::up();
    case.health.set_prober(false);
    case.feed(Input::ProberVerdict(NodeState::Down, Some(run(1)))).is(NodeState::Down);
    case.beat(2).is(NodeState::Joining);
    case.feed(Input::ProberVerdict(NodeState::Down, Some(run(1)))).is(NodeState::Joining);
    case.feed(Input::ProberVerdict(NodeState::Down, Some(run(2)))).is(NodeState::Down);
}

#[test]
fn a_relayed_heartbeat_from_another_instance_only_triggers_a_probe() {
    let mut case = Case { health: Health::default(), now_ms: 1_000_000, out: Vec::new() };
    case.feed(Input::RelayedHeartbeat(run(1)));
    assert_eq!(
        (case.health.service(), case.count(&Output::NewInstance(run(1)))),
        (Some(&run(1)), 0),
        "nothing is ended by hearsay"
    );
    case.checked().probe(ProbeOutcome::Answered).is(NodeState::Up);
    case.feed(Input::RelayedHeartbeat(run(2))).is(NodeState::Up);
    assert_eq!((case.health.service(), case.out.last()), (Some(&run(1)), Some(&Output::Probe)));
    case.feed(Input::Report(Witness::Prober, run(2), ProbeOutcome::Answered)).is(NodeState::Joining);
    assert_eq!(case.count(&Output::NewInstance(run(2))), 1);
    let looks = case.count(&Output::Probe);
    case.feed(Input::RelayedHeartbeat(run(1)));
    assert_eq!((case.health.service(), case.count(&Output::Probe)), (Some(&run(2)), looks), "that run is over");
}

#[test]
fn one_failure_makes_a_node_suspect_and_two_successes_clear_it() {
    let mut case = Case::up();
    case.after(1_000).probe(ProbeOutcome::Silent).is(NodeState::Suspect).because(Cause::Missed);
    assert_eq!((case.count(&Output::AskAnother), case.count(&Output::Probe)), (1, 1));
    case.after(250).probe(ProbeOutcome::Answered).is(NodeState::Suspect);
    case.after(250).probe(ProbeOutcome::Answered).is(NodeState::Up);
}

#[test]
fn two_refused_connections_override_a_fresh_heartbeat() {
    let mut case = Case::up();
    case.beat(1).probe(ProbeOutcome::Refused).is(NodeState::Suspect);
    case.report(other(), ProbeOutcome::Refused).is(NodeState::Down).because(Cause::TwoRefused);
    let mut case = Case::up();
    case.after(2_000).report(edge(), ProbeOutcome::Refused).is(NodeState::Suspect);
    case.probe(ProbeOutcome::Refused).is(NodeState::Down);
}

#[test]
fn two_timeouts_count_only_without_a_recent_sign_of_life() {
    let mut case = Case::up();
    case.after(1_000).beat(1).probe(ProbeOutcome::Silent).report(other(), ProbeOutcome::Silent).is(NodeState::Suspect);
    case.after(2_000).probe(ProbeOutcome::Silent).report(edge(), ProbeOutcome::Refused).is(NodeState::Suspect);
    case.feed(Input::Hook(run(1)))
        .after(2_900)
        .probe(ProbeOutcome::Silent)
        .report(other(), ProbeOutcome::Silent)
        .is(NodeState::Suspect);
    case.after(100).is(NodeState::Down).because(Cause::TwoMissed);
}

#[test]
fn while_most_nodes_are_not_up_timeouts_take_longer_but_refusals_do_not() {
    let mut case = Case::up();
    case.health.compare(false);
    for _ in 0..ALONE_MS / 1_000 {
        case.after(1_000).probe(ProbeOutcome::Silent).report(other(), ProbeOutcome::Silent).is(NodeState::Suspect);
    }
    case.after(1_000).is(NodeState::Down).because(Cause::TwoMissed);
    let mut case = Case::up();
    case.health.compare(false);
    case.probe(ProbeOutcome::Refused)
        .report(other(), ProbeOutcome::Refused)
        .is(NodeState::Down)
        .because(Cause::TwoRefused);
}

#[test]
fn a_node_partitioned_only_from_its_prober_stays_suspect() {
    let mut case = Case::up();
    for _ in 0..120 {
        case.after(1_000).probe(ProbeOutcome::Silent).report(other(), ProbeOutcome::Answered).is(NodeState::Suspect);
    }
    // Heartbeats relayed by another control-api have the same effect.
    let mut case = Case::up();
    for n in 0..120 {
        case.after(1_000).probe(ProbeOutcome::Silent);
        if n % 5 == 0 {
            case.beat(1);
        }
        case.is(NodeState::Suspect);
    }
}

#[test]
fn an_isolated_control_api_marks_no_node_down() {
    let mut case = Case::up();
    for _ in 0..60 {
        case.after(1_000).probe(ProbeOutcome::Silent).feed(Input::Disconnected).is(NodeState::Suspect);
    }
    for _ in 0..14 {
        case.after(1_000).probe(ProbeOutcome::Silent).is(NodeState::Suspect);
    }
    case.after(2_000).probe(ProbeOutcome::Silent).is(NodeState::Down).because(Cause::Silence);
}

#[test]
fn without_any_other_witness_fifteen_seconds_of_silence_are_enough() {
    let mut case = Case::up();
    for _ in 0..15 {
        case.after(1_000).probe(ProbeOutcome::Refused).is(NodeState::Suspect);
    }
    case.after(1_000).probe(ProbeOutcome::Refused).is(NodeState::Down).because(Cause::Silence);
}

#[test]
fn a_partitioned_edge_makes_no_node_suspect() {
    let mut case = Case::up();
    for _ in 0..60 {
        case.after(500).report(edge(), ProbeOutcome::Silent).after(500).probe(ProbeOutcome::Answered).is(NodeState::Up);
    }
    assert_eq!(case.count(&Output::Probe), 60, "the prober looks each time");
}

#[test]
fn a_recovered_node_stays_joining_until_its_orphans_are_gone() {
    let mut case = Case::up();
    case.probe(ProbeOutcome::Refused).report(edge(), ProbeOutcome::Refused).is(NodeState::Down);
    case.after(500).beat(1).is(NodeState::Down);
    case.probe(ProbeOutcome::Answered).is(NodeState::Joining).because(Cause::Back);
    for _ in 0..5 {
        case.after(250).probe(ProbeOutcome::Answered).feed(Input::Stale(true)).is(NodeState::Joining);
    }
    assert!(case.count(&Output::EndOrphans) >= 5);
    case.feed(Input::Stale(false)).checked().is(NodeState::Up);
}

#[test]
fn a_new_instance_is_a_restart_in_any_state() {
    for before in [NodeState::Up, NodeState::Suspect, NodeState::Down] {
        let mut case = Case::up();
        if before != NodeState::Up {
            case.probe(ProbeOutcome::Refused);
        }
        if before == NodeState::Down {
            case.report(edge(), ProbeOutcome::Refused);
        }
        case.is(before);
        case.feed(Input::Report(Witness::Prober, run(2), ProbeOutcome::Answered))
            .is(NodeState::Joining)
            .because(Cause::Restarted);
        assert_eq!(case.count(&Output::NewInstance(run(2))), 1);
        case.checked().is(NodeState::Up);
        // Late messages from the old instance are ignored.
        case.beat(1).feed(Input::Hook(run(1))).is(NodeState::Up);
        assert_eq!(case.health.service(), Some(&run(2)));
        case.beat(3).is(NodeState::Joining);
    }
}

#[test]
fn a_follower_tracks_the_prober_and_takes_over_its_state() {
    let mut case = Case { health: Health::default(), now_ms: 1_000_000, out: Vec::new() };
    case.health.set_prober(false);
    case.beat(1).feed(Input::ProberVerdict(NodeState::Up, Some(run(1)))).is(NodeState::Up);
    case.report(edge(), ProbeOutcome::Refused).probe(ProbeOutcome::Refused).is(NodeState::Up);
    case.health.set_prober(true);
    case.after(10).is(NodeState::Suspect);
    case.probe(ProbeOutcome::Answered).probe(ProbeOutcome::Answered).is(NodeState::Up);
    case.after(2_000).probe(ProbeOutcome::Answered).is(NodeState::Up);
    case.feed(Input::ProberVerdict(NodeState::Down, None)).is(NodeState::Up);
}

#[test]
fn witnesses_are_bounded_and_the_probers_report_is_never_evicted() {
    let mut case = Case::up();
    case.probe(ProbeOutcome::Silent);
    for n in 0..100_u64 {
        let edge = Witness::Edge(EdgeId::parse(&format!("e{n}")).unwrap());
        let report = Input::Report(edge, run(1), ProbeOutcome::Silent);
        case.feed(report);
    }
    assert!(case.health.reports.len() <= WITNESSES_MAX);
    assert!(case.health.reports.contains_key(&Witness::Prober));
}

fn outcome() -> impl Strategy<Value = ProbeOutcome> {
    prop_oneof![
        Just(ProbeOutcome::Answered),
        Just(ProbeOutcome::Refused),
        Just(ProbeOutcome::Silent),
        Just(ProbeOutcome::OtherRun)
    ]
}

fn input() -> impl Strategy<Value = Input> {
    let by = prop_oneof![Just(Witness::Prober), Just(edge()), Just(other())];
    prop_oneof![
        (1..3_u8).prop_map(|n| Input::Heartbeat(run(n))),
        (1..3_u8).prop_map(|n| Input::RelayedHeartbeat(run(n))),
        (1..3_u8).prop_map(|n| Input::Hook(run(n))),
        (by, 1..3_u8, outcome()).prop_map(|(by, n, outcome)| Input::Report(by, run(n), outcome)),
        any::<bool>().prop_map(Input::Checked),
        any::<bool>().prop_map(Input::Stale),
        Just(Input::Tick),
    ]
}

proptest! {
    #[test]
    fn down_needs_two_reports_or_a_long_silence_and_bears_no_sign_of_life(
        steps in proptest::collection::vec((input(), 0..2_500_u64), 1..120)
    ) {
        let mut health = Health::default();
        let mut now_ms = 1_000_000;
        let mut last_seen_ms = 0;
        let mut refused = BTreeMap::new();
        let mut bad = BTreeMap::new();
        for (input, pause) in steps {
            now_ms += pause;
            let present = health.service().cloned();
            match &input {
                Input::Heartbeat(service) | Input::RelayedHeartbeat(service) | Input::Hook(service) if Some(service) == present.as_ref() => {
                    last_seen_ms = now_ms;
                }
                Input::Report(by, service, outcome)
                    if *outcome != ProbeOutcome::OtherRun
                        && (*by == Witness::Prober || Some(service) == present.as_ref())
                        && !(*outcome == ProbeOutcome::Answered && health.retired.contains(service)) =>
                {
                    refused.remove(by);
                    bad.remove(by);
                    if *outcome == ProbeOutcome::Refused { refused.insert(by.clone(), now_ms); }
                    if matches!(outcome, ProbeOutcome::Refused | ProbeOutcome::Silent) { bad.insert(by.clone(), now_ms); }
                }
                Input::Heartbeat(_) | Input::RelayedHeartbeat(_) | Input::Hook(_) | Input::Report(..) | Input::Checked(_) | Input::Stale(_) | Input::ProberVerdict(..)
                | Input::Disconnected
                | Input::Tick => {}
            }
            let before = health.state();
            let out = health.step(input, now_ms);
            prop_assert!(health.reports.len() <= WITNESSES_MAX && health.retired.len() <= RETIRED_MAX);
            for output in &out {
                if let Output::Changed { from, to, cause } = output {
                    prop_assert_ne!(from, to);
                    match to {
                        NodeState::Down => {
                            let young = |map: &BTreeMap<Witness, u64>| map.values().filter(|at| now_ms - **at < REPORT_MS).count();
                            let gone = young(&refused) >= 2;
                            prop_assert!(gone || now_ms - last_seen_ms >= VETO_MS, "{cause:?} against a sign of life");
                            prop_assert!(young(&bad) >= 2 || (*cause == Cause::Silence && now_ms - last_seen_ms >= ALONE_MS));
                        }
                        NodeState::Up => prop_assert!(matches!(from, NodeState::Joining | NodeState::Suspect)),
                        NodeState::Joining => prop_assert!(matches!(cause, Cause::Restarted | Cause::Back)),
                        NodeState::Suspect => prop_assert_eq!(*from, NodeState::Up),
                    }
                }
            }
            if before == NodeState::Down { prop_assert_ne!(health.state(), NodeState::Up, "back, but never joining"); }
            if health.state() == NodeState::Up && before == NodeState::Joining { prop_assert!(health.checked && !health.stale); }
        }
    }
}
