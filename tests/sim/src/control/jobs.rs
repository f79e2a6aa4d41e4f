//! Runs the periodic jobs of a control-api.

use super::{
    ports::{Ports, claims, monitor},
    unix_ms,
};
use crate::{exec::Sim, net::Proc};
use cluster::{Failure, claims::kicks::POLL_INTERVAL, monitor::LastSeen, nodes::health::Input, recovery::Reconciler};
use proto::fleet::ControlInfo;
use std::sync::Arc;

pub(super) fn start(sim: &Sim, c: usize) {
    every(sim, c, 1_000, fleet);
    kicks(sim, c);
    every(sim, c, 500, async |sim: Sim, c| {
        let hooks = Arc::clone(&sim.w().controls[c].hooks);
        note(&sim, hooks.write_journal().await, "hooks not written down");
    });
    every(sim, c, 1_000, async |sim: Sim, c| {
        let expired = sim.pg(Proc::C(c), |pg, now| pg.expire(now)).await;
        sim.w().controls[c].reached = expired.is_ok();
        note(&sim, claims(&sim, c).expire_windows().await.map_err(Failure::from), "windows not expired");
    });
    every(sim, c, 1_000, async |sim: Sim, c| {
        note(&sim, reconciler(&sim, c).refill_redis().await, "redis not filled");
    });
    every(sim, c, 5_000, async |sim: Sim, c| {
        note(&sim, reconciler(&sim, c).compare_placements().await, "placements not compared");
    });
    every(sim, c, 5_000, async |sim: Sim, c| {
        note(&sim, reconciler(&sim, c).compare_all().await, "nodes not compared");
    });
}

fn reconciler(sim: &Sim, c: usize) -> Arc<Reconciler<Ports>> {
    Arc::clone(&sim.w().controls[c].reconciler)
}

/// A failed run is repeated.
fn note(sim: &Sim, done: Result<(), Failure>, what: &'static str) {
    if done.is_err() {
        sim.w().seen(what);
    }
}

fn every<W>(sim: &Sim, c: usize, ms: u64, work: impl Fn(Sim, usize) -> W + Send + Sync + 'static)
where
    W: Future<Output = ()> + Send + 'static,
{
    let task = sim.clone();
    sim.spawn(Proc::C(c), async move {
        let first = task.w().dice.below(ms);
        task.sleep(first).await;
        loop {
            work(task.clone(), c).await;
            task.sleep(ms).await;
        }
    });
}

/// Registers this process, and reads the other processes, the nodes' reports and the other probers' verdicts.
async fn fleet(sim: Sim, c: usize) {
    let me = Proc::C(c);
    let (id, now_ms) = {
        let w = sim.w();
        (w.controls[c].id.clone(), unix_ms(&w, c))
    };
    let hooks = sim.w().controls[c].health.unshared(now_ms);
    let read = sim.redis(me, |redis, _| {
        redis.controls.insert(id, now_ms);
        for LastSeen { node, service, at_ms: at } in hooks {
            redis.hooked.insert(node, (service, at));
        }
        (redis.controls.clone(), redis.nodes.clone(), redis.hooked.clone(), redis.members.clone())
    });
    let Ok((controls, nodes, hooked, membership)) = read.await else { return };
    let infos = controls.into_iter().filter_map(|(id, seen_at_ms)| {
        let index = id.as_str().strip_prefix("ctl")?.split('-').next()?.to_owned();
        Some(ControlInfo { id, url: index, version: String::new(), seen_at_ms })
    });
    let hooked: Vec<LastSeen> =
        hooked.into_iter().map(|(node, (service, at_ms))| LastSeen { node, service, at_ms }).collect();
    let monitor = monitor(&sim, c);
    monitor.learn(infos.collect(), membership.unwrap_or_default(), &hooked);
    for (node, (service, at)) in nodes {
        let newer = {
            let mut w = sim.w();
            let newest = w.controls[c].beats.entry(node.clone()).or_default();
            let newer = at > *newest;
            *newest = at.max(*newest);
            newer
        };
        if newer {
            monitor.feed(&node, Input::RelayedHeartbeat(service), now_ms);
        }
    }
}

/// Carries out kicks, as control-api's task does.
fn kicks(sim: &Sim, c: usize) {
    let kicks = Arc::clone(&sim.w().controls[c].kicks);
    sim.spawn(Proc::C(c), async move {
        let mut again = POLL_INTERVAL;
        loop {
            let woken = kicks.wait(again).await;
            (again, _) = kicks.run_once(woken).await;
        }
    });
}
