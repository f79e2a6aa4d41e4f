//! Simulates publishers and viewers. They connect through an edge or directly to a node, stay for a while, reconnect
//! when they are cut off, and leave.

mod encoder;

use crate::{
    edge::{self, At},
    exec::Sim,
    net::Proc,
    srs,
    world::World,
};
use proto::{StreamId, internal::Credential, session::Role};
use std::sync::{Arc, OnceLock};

const GIVE_UP_MS: u64 = 10_000;
const NOTICE_MS: u64 = 200;
/// A player leaves after this long without media.
const DARK_MS: u64 = 10_000;

/// The behaviour of one publisher of a stream.
#[derive(Debug, Clone)]
pub(crate) struct Publisher {
    pub(crate) stream: StreamId,
    /// Its stream key or token, and the identifier of that credential.
    pub(crate) secret: String,
    pub(crate) credential: Credential,
    /// The percentage of its connections that go directly to a node.
    pub(crate) direct_percent: u64,
    pub(crate) takeover_percent: u64,
    pub(crate) backup: bool,
    /// Longest pause and longest stay.
    pub(crate) pause_ms: u64,
    pub(crate) stay_ms: u64,
}

pub(crate) fn publisher(sim: &Sim, like: Publisher) {
    let task = sim.clone();
    sim.spawn(Proc::Out, async move {
        loop {
            let (pause, direct, takeover) = {
                let mut w = task.w();
                let pause = w.dice.between(50, like.pause_ms);
                (pause, w.dice.percent(like.direct_percent), w.dice.percent(like.takeover_percent))
            };
            task.sleep(pause).await;
            if !task.w().busy {
                return;
            }
            if !direct {
                encoder::publish(&task, &like, takeover).await;
            } else if let Some(at) = straight(&task, &like, takeover).await {
                task.w().seen("published");
                stay(&task, &at, like.stay_ms).await;
            }
        }
    });
}

async fn straight(sim: &Sim, like: &Publisher, takeover: bool) -> Option<At> {
    let (n, service) = {
        let mut w = sim.w();
        let count = w.nodes.len();
        let n = w.dice.index(count);
        (n, w.nodes[n].service.clone())
    };
    let param = format!("token={}{}", like.secret, if takeover { "&takeover=1" } else { "" });
    let entered = Arc::new(OnceLock::new());
    let work = {
        let task = sim.clone();
        let stream = like.stream.clone();
        let entered = Arc::clone(&entered);
        async move { srs::come(task, n, stream, Role::Publish, param, &entered).await }
    };
    match sim.call(Proc::Out, Proc::N(n), GIVE_UP_MS, work).await {
        Ok(Ok(client)) => {
            let service_now = sim.w().nodes[n].service.clone();
            Some((n, service_now, client))
        }
        Ok(Err(_)) => None,
        Err(_) => {
            if let Some(client) = entered.get().copied() {
                edge::cut(sim, &[(n, service, client)]);
            }
            None
        }
    }
}

/// Simulates viewers of any stream.
pub(crate) fn viewer(sim: &Sim, pause_ms: u64, stay_ms: u64) {
    let task = sim.clone();
    sim.spawn(Proc::Out, async move {
        loop {
            let pause = task.w().dice.between(20, pause_ms);
            task.sleep(pause).await;
            if !task.w().busy {
                return;
            }
            let (e, stream) = {
                let mut w = task.w();
                let count = w.streams.len();
                let at = w.dice.index(count);
                (w.any_edge(), w.streams[at].clone())
            };
            let work = Box::pin(edge::play(task.clone(), e, stream));
            if let Some(at) = task.call(Proc::Out, Proc::E(e), GIVE_UP_MS, work).await.ok().flatten() {
                task.w().seen("played");
                stay(&task, &at, stay_ms).await;
            }
        }
    });
}

/// Stays until its time is up or its connection is lost. A client that is connected when the quiet period begins never
/// leaves.
async fn stay(sim: &Sim, (n, service, client): &At, longest_ms: u64) {
    let until = {
        let mut w = sim.w();
        // Some are gone before their hook is answered everywhere.
        let short = w.dice.percent(15);
        w.now + if short { w.dice.between(1, 30) } else { w.dice.between(500, longest_ms) }
    };
    let mut dark_since = None;
    loop {
        // Its time is up, but no client leaves during the quiet period.
        let left = until.saturating_sub(sim.now());
        sim.sleep(if left == 0 { NOTICE_MS } else { left.min(NOTICE_MS) }).await;
        let (there, busy, dark) = {
            let w = sim.w();
            let sends = w.nodes[*n].clients.get(client).is_some_and(|client| client.silent_since.is_none());
            let dark = w.nodes[*n].clients.get(client).is_some_and(|client| is_dark(&w, *n, client));
            (w.is_connected(*n, service, *client) && sends, w.busy, dark)
        };
        if !there {
            sim.w().seen("client was cut off");
            return;
        }
        dark_since = dark.then(|| dark_since.unwrap_or_else(|| sim.now()));
        let tired = dark_since.is_some_and(|at| sim.now().saturating_sub(at) >= DARK_MS);
        if tired || (busy && sim.now() >= until) {
            let task = sim.clone();
            let run = service.clone();
            let client = *client;
            let n = *n;
            sim.spawn(Proc::N(n), async move {
                if task.w().nodes[n].service == run {
                    srs::leave(&task, n, client);
                }
            });
            return;
        }
    }
}

/// Whether a player gets nothing: nobody publishes its stream at its node.
fn is_dark(w: &World, n: usize, client: &srs::Client) -> bool {
    let node = &w.nodes[n];
    let publisher = node.names.get(&client.stream).and_then(|id| node.clients.get(id));
    client.role == Role::Play && !publisher.is_some_and(|client| client.accepted && client.silent_since.is_none())
}
