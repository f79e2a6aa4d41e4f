//! Runs one seed from start to end, or many seeds on all cores.

use crate::{
    Broken, check,
    clients::{self, Publisher},
    control, edge,
    exec::{Sim, runtime},
    faults, forward, lost_hook,
    net::Proc,
    srs::{self, Node},
    world::{KEYRING, World},
};
use proto::{NodeId, ServiceId, StreamId, TokenId, internal::Credential, stream_key::StreamKey};
use std::{
    collections::BTreeMap,
    sync::{
        Mutex, PoisonError,
        atomic::{AtomicU64, Ordering},
    },
};

/// By this time, all processes have started and discovered each other.
const READY_MS: u64 = 6_000;
/// For this long, clients come and go, and faults are injected.
const BUSY_MS: u64 = 50_000;
/// The quiet period has no faults, and no client comes or goes. It is long enough for adoption, timeouts and
/// reconciliation.
const QUIET_MS: u64 = 60_000;

/// The result of a seed.
#[derive(Debug, Clone, Default)]
pub struct Outcome {
    /// Which invariant was violated, and when. `None` if all held.
    pub failure: Option<String>,
    /// How often each thing happened.
    pub seen: BTreeMap<&'static str, u64>,
    /// The last lines of what happened, if they were asked for.
    pub trace: Vec<String>,
    pub steps: u64,
    /// A digest of the whole run, which is the same for the same seed.
    pub fingerprint: u64,
}

pub fn run(seed: u64, broken: Broken, traced: bool) -> Outcome {
    runtime().block_on(seeded(seed, broken, traced))
}

async fn seeded(seed: u64, broken: Broken, traced: bool) -> Outcome {
    let sim = Sim::new(World::new(seed, broken, traced));
    let streams = build(&sim);
    people(&sim, streams);
    faults::start(&sim, seed, READY_MS, READY_MS + BUSY_MS - 5_000);
    sim.run(READY_MS + BUSY_MS).await;
    if sim.w().failure.is_none() {
        sim.w().busy = false;
        faults::heal(&sim);
        sim.run(READY_MS + BUSY_MS + QUIET_MS).await;
    }
    finish(&sim).await
}

/// Runs the schedule of a lost hook, without other clients or faults.
pub fn run_lost_hook(seed: u64) -> Outcome {
    runtime().block_on(async {
        let sim = Sim::new(World::new(seed, Broken::Nothing, true));
        build(&sim);
        lost_hook::play(&sim, READY_MS).await;
        finish(&sim).await
    })
}

async fn finish(sim: &Sim) -> Outcome {
    let mut outcome = Outcome { steps: sim.steps(), ..Outcome::default() };
    {
        let mut w = sim.w();
        if w.failure.is_none() {
            check::quiet(&mut w);
        }
        outcome.failure = w.failure.take();
        outcome.seen = std::mem::take(&mut w.seen);
        outcome.trace = w.take_trace();
        outcome.fingerprint = w.dice.next();
    }
    sim.clear().await;
    // They form a reference cycle with the simulation.
    sim.w().controls.clear();
    outcome
}

/// Starts the servers, and returns how many streams the seed has.
fn build(sim: &Sim) -> u64 {
    let (controls, edges, nodes, streams) = {
        let mut w = sim.w();
        (w.dice.between(2, 4), w.dice.between(1, 3), w.dice.between(2, 4), w.dice.between(2, 6))
    };
    for n in 0..usize::try_from(nodes).unwrap_or(2) {
        let mut w = sim.w();
        let id = NodeId::parse(&format!("n{n}")).expect("it is a valid id");
        let service = ServiceId::parse(&format!("n{n}run1")).expect("it is a valid id");
        w.begin(Proc::N(n));
        let weight = u8::try_from(w.dice.between(1, 3)).unwrap_or(1);
        w.weights.insert(id.clone(), weight);
        w.nodes.push(Node { id, service, began: 0, clients: BTreeMap::new(), names: BTreeMap::new() });
    }
    for c in 0..usize::try_from(controls).unwrap_or(2) {
        control::start(sim, c);
        let mut w = sim.w();
        let skewed = w.dice.percent(50);
        if skewed {
            let skew = i64::try_from(w.dice.below(4_000)).unwrap_or(0) - 2_000;
            w.controls[c].skew_ms = skew;
        }
    }
    for e in 0..usize::try_from(edges).unwrap_or(1) {
        edge::start(sim, e);
    }
    for n in 0..usize::try_from(nodes).unwrap_or(2) {
        srs::start(sim, n);
        forward::start(sim, n);
    }
    streams
}

fn people(sim: &Sim, streams: u64) {
    for number in 0..streams {
        let Ok(stream) = StreamId::parse(&format!("s{number}")) else { return };
        sim.w().streams.push(stream.clone());
        let key = {
            let mut w = sim.w();
            let key = StreamKey::make(&stream, w.dice.bytes16(), &KEYRING.current.encode().into_bytes());
            w.keys.insert(key.hash(), stream.clone());
            key
        };
        let (direct_percent, twins, rival, takeover_percent, stay_ms) = {
            let mut w = sim.w();
            let direct = [0, 30, 100][w.dice.index(3)];
            let takeover = if w.dice.percent(40) { 25 } else { 0 };
            (direct, w.dice.percent(30), w.dice.percent(20), takeover, w.dice.between(2_000, 40_000))
        };
        let secret = key.expose().to_owned();
        let credential = Credential::StreamKey { hash: key.hash() };
        let like = Publisher {
            stream,
            secret,
            credential,
            direct_percent,
            takeover_percent,
            backup: false,
            pause_ms: 3_000,
            stay_ms,
        };
        if sim.w().dice.percent(40) {
            clients::publisher(sim, Publisher { backup: true, direct_percent: 0, takeover_percent: 0, ..like.clone() });
        }
        if twins {
            clients::publisher(sim, like.clone());
        }
        if rival {
            let bytes = sim.w().dice.bytes16();
            let jti = TokenId::from_bytes(bytes);
            let secret = format!("{jti}.{}", like.stream);
            let credential = Credential::Token { jti };
            clients::publisher(sim, Publisher { secret, credential, takeover_percent: 0, ..like.clone() });
        }
        clients::publisher(sim, like);
    }
    let viewers = sim.w().dice.between(2, 12);
    for _ in 0..viewers {
        let stay = sim.w().dice.between(1_000, 30_000);
        clients::viewer(sim, 2_000, stay);
    }
}

/// Seeds that failed, with the reason.
pub type Failed = Vec<(u64, String)>;

/// Runs `seeds` seeds, starting at `from`, on all cores. Returns the failed ones, and how often each event occurred.
///
/// Without `keep_going`, only lower seeds still run after a failure, so that the first failure reported is the lowest.
pub fn run_many(from: u64, seeds: u64, broken: Broken, keep_going: bool) -> (Failed, BTreeMap<&'static str, u64>) {
    let next = AtomicU64::new(from);
    let stop = AtomicU64::new(from.saturating_add(seeds));
    let all = Mutex::new((Vec::new(), BTreeMap::new()));
    let work = || {
        loop {
            let seed = next.fetch_add(1, Ordering::Relaxed);
            if seed >= stop.load(Ordering::Relaxed) {
                return;
            }
            let outcome = run(seed, broken, false);
            let mut all = all.lock().unwrap_or_else(PoisonError::into_inner);
            for (what, count) in outcome.seen {
                *all.1.entry(what).or_default() += count;
            }
            if let Some(why) = outcome.failure {
                all.0.push((seed, why));
                if !keep_going {
                    stop.fetch_min(seed, Ordering::Relaxed);
                }
            }
        }
    };
    std::thread::scope(|scope| {
        for _ in 0..std::thread::available_parallelism().map_or(1, usize::from) {
            scope.spawn(work);
        }
    });
    let (mut failed, seen) = all.into_inner().unwrap_or_else(PoisonError::into_inner);
    failed.sort_unstable();
    (failed, seen)
}
