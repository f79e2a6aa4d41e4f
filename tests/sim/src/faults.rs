//! Injects faults. Each seed draws a few of them, and some overlap.

use crate::{control, edge, exec::Sim, net::Proc, srs, world::World};
use clap::ValueEnum as _;
use proto::ServiceId;

/// A kind of fault.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
enum Fault {
    ProberCut,
    RedisUnavailable,
    RedisFlush,
    /// It comes back with what it held some seconds ago, as after a failover to a replica that lagged.
    RedisFellBack,
    PgUnavailable,
    BothUnavailable,
    ControlKilled,
    AllControlsKilled,
    NodeKilled,
    EdgeKilled,
    /// Its timers and reads are late by up to 600 ms.
    EdgeOverloaded,
    ControlCutOff,
    ControlWithoutRedis,
    NodeCutOff,
    Drain,
    BadChannel,
    /// A control-api dies while another one's channel is cut.
    AdoptionDuringCut,
    LinkCut,
    LinkCutOneWay,
    /// To TCP, heavy loss is a series of short outages: its retransmission timeouts.
    LinkLossy,
}

/// Draws the faults of a seed and lets them happen from `from` to `to`.
pub(crate) fn start(sim: &Sim, seed: u64, from: u64, to: u64) {
    let count = sim.w().dice.between(2, 6);
    for turn in 0..count {
        // The first is given by the seed's number, so that consecutive seeds cover every kind.
        let (fault, at) = {
            let mut w = sim.w();
            let all = Fault::value_variants();
            let kinds = u64::try_from(all.len()).unwrap_or(1);
            let kind = if turn == 0 { seed % kinds } else { w.dice.below(kinds) };
            (all[usize::try_from(kind).unwrap_or(0)], w.dice.between(from, to))
        };
        let task = sim.clone();
        sim.spawn(Proc::Out, async move {
            task.sleep(at).await;
            task.w().note(|| format!("fault {fault:?}"));
            task.w().active_faults += 1;
            happen(&task, fault).await;
            let mut w = task.w();
            w.active_faults -= 1;
            w.fault_ended_ms = Some(w.now);
        });
    }
}

async fn happen(sim: &Sim, fault: Fault) {
    match fault {
        Fault::ProberCut => prober_cut(sim).await,
        Fault::RedisUnavailable => outage(sim, &[Proc::Redis], "redis away").await,
        Fault::RedisFlush => flush(sim),
        Fault::RedisFellBack => fall_back(sim).await,
        Fault::PgUnavailable => outage(sim, &[Proc::Pg], "postgres away").await,
        Fault::BothUnavailable => outage(sim, &[Proc::Redis, Proc::Pg], "both stores away").await,
        Fault::ControlKilled => {
            let c = any(sim, |w| w.controls.len());
            kill_control(sim, c, 500, 20_000).await;
        }
        Fault::AllControlsKilled => {
            sim.w().seen("all controls killed");
            let all = sim.w().controls.len();
            for c in 0..all {
                let task = sim.clone();
                sim.spawn(Proc::Out, async move { kill_control(&task, c, 1_000, 6_000).await });
            }
        }
        Fault::NodeKilled => node_killed(sim).await,
        Fault::EdgeKilled => edge_killed(sim).await,
        Fault::EdgeOverloaded => edge_overloaded(sim).await,
        Fault::ControlCutOff => {
            let c = any(sim, |w| w.controls.len());
            sim.w().seen("control cut off");
            let others = |proc| proc != Proc::C(c);
            cut_off(sim, Proc::C(c), others, 3_000, 40_000).await;
        }
        Fault::ControlWithoutRedis => {
            let c = any(sim, |w| w.controls.len());
            sim.w().seen("control without redis");
            cut_off(sim, Proc::C(c), |proc| proc == Proc::Redis, 3_000, 40_000).await;
        }
        Fault::NodeCutOff => {
            let n = any(sim, |w| w.nodes.len());
            sim.w().seen("node cut off");
            cut_off(sim, Proc::N(n), |proc| proc != Proc::Out, 2_000, 30_000).await;
        }
        Fault::LinkCut | Fault::LinkCutOneWay | Fault::LinkLossy => link(sim, fault).await,
        Fault::Drain => drain(sim).await,
        Fault::BadChannel => bad_channel(sim).await,
        Fault::AdoptionDuringCut => {
            let (cut, killed) = {
                let mut w = sim.w();
                let count = w.controls.len();
                let cut = w.dice.index(count);
                (cut, (cut + 1) % count)
            };
            let task = sim.clone();
            sim.spawn(Proc::Out, async move {
                cut_off(&task, Proc::C(cut), |proc| proc == Proc::Redis, 25_000, 35_000).await;
            });
            sim.sleep(1_000).await;
            kill_control(sim, killed, 20_000, 30_000).await;
        }
    }
}

fn any(sim: &Sim, count: impl Fn(&World) -> usize) -> usize {
    let mut w = sim.w();
    let count = count(&w);
    w.dice.index(count)
}

async fn for_a_while(sim: &Sim, least: u64, most: u64) {
    let ms = sim.w().dice.between(least, most);
    sim.sleep(ms).await;
}

async fn outage(sim: &Sim, stores: &[Proc], what: &'static str) {
    {
        let mut w = sim.w();
        w.seen(what);
        stores.iter().for_each(|store| w.cut(Proc::Out, *store));
    }
    for_a_while(sim, 1_000, 30_000).await;
    let mut w = sim.w();
    stores.iter().for_each(|store| w.join(Proc::Out, *store));
    w.note(|| format!("{what}: over"));
}

fn flush(sim: &Sim) {
    let mut w = sim.w();
    w.seen("redis flushed");
    if !w.redis.journal.is_empty() {
        w.hooks_lost_ms = Some(w.now);
    }
    w.redis = crate::redis::Redis::default();
}

async fn fall_back(sim: &Sim) {
    let old = sim.w().redis.clone();
    for_a_while(sim, 200, 8_000).await;
    let mut w = sim.w();
    w.seen("redis fell back in time");
    if w.redis.journal != old.journal {
        w.hooks_lost_ms = Some(w.now);
    }
    w.redis = old;
}

async fn cut_off(sim: &Sim, one: Proc, from: impl Fn(Proc) -> bool, least: u64, most: u64) {
    let others: Vec<Proc> = {
        let mut w = sim.w();
        let mut all = w.servers();
        all.push(Proc::Out);
        all.retain(|other| *other != one && from(*other));
        all.iter().for_each(|other| w.cut(one, *other));
        w.note(|| format!("{one:?} is cut off from {all:?}"));
        all
    };
    for_a_while(sim, least, most).await;
    let mut w = sim.w();
    others.iter().for_each(|other| w.join(one, *other));
    w.note(|| format!("{one:?} is joined again"));
}

/// Breaks the link between any two servers.
async fn link(sim: &Sim, fault: Fault) {
    let (from, to, until) = {
        let mut w = sim.w();
        let mut servers = w.servers();
        w.dice.shuffle(&mut servers);
        let from = servers[0];
        let to = servers[1];
        w.note(|| format!("{fault:?} from {from:?} to {to:?}"));
        (from, to, w.now + w.dice.between(2_000, 30_000))
    };
    while sim.now() < until {
        let (name, outage_ms) = if fault == Fault::LinkLossy {
            ("link lossy", 200 << sim.w().dice.below(4))
        } else {
            (if fault == Fault::LinkCutOneWay { "link cut one way" } else { "link cut" }, until - sim.now())
        };
        sim.w().seen(name);
        if fault == Fault::LinkCutOneWay {
            sim.w().cut_one_way(from, to);
        } else {
            sim.w().cut(from, to);
        }
        sim.sleep(outage_ms).await;
        sim.w().join(from, to);
        for_a_while(sim, 20, 400).await;
    }
    sim.w().note(|| format!("the link from {from:?} to {to:?} is restored"));
}

async fn prober_cut(sim: &Sim) {
    let (prober, n) = {
        let mut w = sim.w();
        let count = w.nodes.len();
        let n = w.dice.index(count);
        let id = w.nodes[n].id.clone();
        let prober = (0..w.controls.len())
            .find(|c| w.life(Proc::C(*c)).is_some() && w.controls[*c].health.is_prober_of(&id))
            .unwrap_or(0);
        w.seen("node cut off from its prober only");
        (prober, n)
    };
    cut_off(sim, Proc::C(prober), |proc| proc == Proc::N(n), 4_000, 40_000).await;
}

async fn kill_control(sim: &Sim, c: usize, least: u64, most: u64) {
    {
        let mut w = sim.w();
        if w.life(Proc::C(c)).is_none() {
            return;
        }
        w.seen("control killed");
        w.end(Proc::C(c));
        w.note(|| format!("control {c} is killed"));
    }
    for_a_while(sim, least, most).await;
    revive_control(sim, c);
}

fn revive_control(sim: &Sim, c: usize) {
    if sim.w().life(Proc::C(c)).is_none() {
        sim.w().note(|| format!("control {c} begins"));
        control::start(sim, c);
    }
}

async fn node_killed(sim: &Sim) {
    let n = any(sim, |w| w.nodes.len());
    {
        let mut w = sim.w();
        if w.life(Proc::N(n)).is_none() {
            return;
        }
        w.seen("node restarted");
        w.end(Proc::N(n));
        w.disturbed.insert(n);
        w.dirty = true;
        w.note(|| format!("node {n} is killed"));
    }
    for_a_while(sim, 200, 25_000).await;
    revive_node(sim, n);
}

fn revive_node(sim: &Sim, n: usize) {
    {
        let mut w = sim.w();
        if w.life(Proc::N(n)).is_some() {
            return;
        }
        let life = w.begin(Proc::N(n));
        let Ok(service) = ServiceId::parse(&format!("n{n}run{life}")) else { return };
        let now = w.now;
        let node = &mut w.nodes[n];
        node.service = service;
        node.began = now;
        node.clients.clear();
        node.names.clear();
        w.note(|| format!("node {n} begins"));
    }
    srs::start(sim, n);
}

async fn edge_killed(sim: &Sim) {
    let e = any(sim, |w| w.edges.len());
    let relays = {
        let mut w = sim.w();
        if w.life(Proc::E(e)).is_none() {
            return;
        }
        w.seen("edge killed");
        w.end(Proc::E(e));
        w.edges[e].ingests.clear();
        std::mem::take(&mut w.edges[e].relays)
    };
    edge::cut(sim, &relays);
    for_a_while(sim, 500, 8_000).await;
    if sim.w().life(Proc::E(e)).is_none() {
        edge::start(sim, e);
    }
}

async fn edge_overloaded(sim: &Sim) {
    let e = any(sim, |w| w.edges.len());
    sim.w().seen("edge overloaded");
    sim.w().overloaded.insert(Proc::E(e));
    edge::sample_overload(sim, e);
    for_a_while(sim, 3_000, 30_000).await;
    sim.w().overloaded.remove(&Proc::E(e));
}

async fn drain(sim: &Sim) {
    let n = any(sim, |w| w.nodes.len());
    let id = {
        let mut w = sim.w();
        w.seen("node drained");
        w.disturbed.insert(n);
        let id = w.nodes[n].id.clone();
        w.draining.insert(id.clone());
        id
    };
    for_a_while(sim, 3_000, 20_000).await;
    sim.w().draining.remove(&id);
}

async fn bad_channel(sim: &Sim) {
    {
        let mut w = sim.w();
        w.seen("bad channel");
        w.disturbed = (0..w.nodes.len()).collect();
        w.lost_percent = w.dice.between(1, 30);
        w.twice_percent = w.dice.between(0, 20);
        w.slow_percent = w.dice.between(0, 30);
    }
    for_a_while(sim, 5_000, 30_000).await;
    let mut w = sim.w();
    w.lost_percent = 0;
    w.twice_percent = 0;
    w.slow_percent = 0;
}

/// Ends all faults, for the quiet period at the end.
pub(crate) fn heal(sim: &Sim) {
    let (controls, edges, nodes) = {
        let mut w = sim.w();
        w.heal();
        w.note(|| "all is whole again".to_owned());
        (w.controls.len(), w.edges.len(), w.nodes.len())
    };
    (0..nodes).for_each(|n| revive_node(sim, n));
    (0..controls).for_each(|c| revive_control(sim, c));
    for e in 0..edges {
        if sim.w().life(Proc::E(e)).is_none() {
            edge::start(sim, e);
        }
    }
}
