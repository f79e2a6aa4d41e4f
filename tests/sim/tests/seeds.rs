//! The short form of `make sim`, and whether the simulation can fail at all.

use sim::{Broken, run, run_lost_hook, run_many};

/// Seeds of the short form.
const SHORT: u64 = 60;
/// Every broken rule is found within so many seeds.
const CAUGHT_WITHIN: u64 = 400;

#[test]
fn a_cluster_holds_whatever_breaks() {
    let (failed, seen) = run_many(0, SHORT, Broken::Nothing, false);
    if let Some((seed, why)) = failed.first() {
        panic!("seed {seed} is broken {why}\nreplay: make sim FROM={seed} SEEDS=1");
    }
    for what in [
        "node cut off from its prober only",
        "link cut",
        "link cut one way",
        "link lossy",
        "redis away",
        "postgres away",
        "both stores away",
        "redis flushed",
        "adoption",
        "adoption during a cut",
        "close before open",
        "node restarted",
        "control killed",
        "edge killed",
        "all controls killed",
        "node down",
        "taken_over",
        "edge overloaded",
        "failover",
        "packager at ingest",
        "packager assigned",
        "packager superseded",
        "broadcast resumed",
        "silence reported",
        "primary on standby",
        "standby took over",
        "twin took over",
        "DELETE refused",
        "message lost",
        "message twice",
        "accepted by the journal",
    ] {
        assert!(seen.contains_key(what), "no seed had: {what}; had {seen:?}");
    }
}

#[test]
fn a_late_event_does_not_revive_an_ended_stream() {
    assert_eq!(run_many(3475, 1, Broken::Nothing, false).0, []);
}

#[test]
fn a_takeover_may_complete_after_the_stalled_publisher_has_failed_over() {
    assert_eq!(run_many(8933, 1, Broken::Nothing, false).0, []);
}

#[test]
fn a_node_that_returns_during_a_replay_keeps_no_second_publisher() {
    assert_eq!(run_many(193, 1, Broken::Nothing, false).0, []);
}

#[test]
fn a_failover_during_an_outage_keeps_its_claim() {
    for seed in [11_845, 16_954] {
        assert_eq!(run_many(seed, 1, Broken::Nothing, false).0, []);
    }
}

#[test]
fn a_control_that_was_isolated_does_not_end_a_recovered_node() {
    assert_eq!(run_many(17_914, 1, Broken::Nothing, false).0, []);
}

#[test]
fn a_lost_hook_leaves_no_second_publisher() {
    for seed in 0..10 {
        let outcome = run_lost_hook(seed);
        assert_eq!(outcome.failure, None, "seed {seed}: {:#?}", outcome.trace);
        assert_eq!(outcome.seen.get("leftover kicked"), Some(&1), "seed {seed}: {:#?}", outcome.trace);
    }
}

#[test]
fn the_same_seed_is_the_same_run() {
    for seed in [3, 8] {
        let one = run(seed, Broken::Nothing, false);
        let other = run(seed, Broken::Nothing, true);
        assert_eq!((one.steps, one.fingerprint, &one.seen), (other.steps, other.fingerprint, &other.seen));
        assert!(one.trace.is_empty() && !other.trace.is_empty());
    }
    assert_ne!(run(3, Broken::Nothing, false).fingerprint, run(8, Broken::Nothing, false).fingerprint);
}

#[test]
fn every_broken_rule_is_caught() {
    for broken in Broken::all() {
        let (failed, _) = run_many(0, CAUGHT_WITHIN, broken, false);
        assert!(!failed.is_empty(), "{broken:?} goes unnoticed in {CAUGHT_WITHIN} seeds");
    }
}
