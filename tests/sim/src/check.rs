//! Checks the invariants that must hold under every fault. Some apply after each step, and others at the end of a seed.

pub(crate) mod failover;

use crate::{control::table, net::Proc, pg::Grant, srs, world::World};
use cluster::connection::ConnectionId;
use gossip::Key;
use proto::{SessionId, StreamId, session::Role};
use std::collections::BTreeMap;

/// How long a stream may have two publishers after the fault that excuses them has ended (docs/cluster.md).
const ONE_AGAIN_MS: u64 = 5_000;
/// A publisher without a claim is ended after 15 s, at the next comparison of its node.
const UNCLAIMED_MS: u64 = 25_000;
/// Without faults, every node is reconciled within this time. It covers the interval, the grace period and a preceding
/// adoption.
const COMPARED_MS: u64 = 30_000;
/// How long a partition excuses what started during it.
const CUT_COUNTS_MS: u64 = 5_000;
/// A kick that was attempted just before a partition ended is retried when its lease expires, by the next control-api
/// that polls.
const KICKED_AGAIN_MS: u64 = 7_000;
/// An operator's kick frees the claim before it reaches the node.
const KICK_IN_FLIGHT_MS: u64 = 1_000;

/// What the checks remember.
#[derive(Debug, Default)]
pub(crate) struct Checks {
    epochs: BTreeMap<StreamId, u64>,
    excused_until: BTreeMap<StreamId, u64>,
    looked: u64,
}

impl Checks {
    /// Checks the world after a step. Returns false if an invariant is violated.
    pub(crate) fn step(&mut self, w: &mut World) -> bool {
        let now = w.now;
        w.remember_cuts();
        let grants = std::mem::take(&mut w.pg.grants);
        for grant in &grants {
            bound(w, grant);
            moved(w, grant);
            w.dirty = true;
        }
        if now >= self.looked + 1_000 {
            self.looked = now;
            undead(w);
        }
        for ended in std::mem::take(&mut w.pg.lost) {
            lost(w, &ended);
        }
        for succession in std::mem::take(&mut w.pg.successions) {
            failover::continuity(w, &succession);
        }
        if w.dirty {
            w.dirty = false;
            self.epochs(w);
            self.one_publisher(w, now);
        } else if !self.excused_until.is_empty() {
            self.one_publisher(w, now);
        }
        w.failure.is_none()
    }

    /// Epochs never decrease.
    fn epochs(&mut self, w: &mut World) {
        let mut fell = None;
        for (stream, claim) in &w.pg.claims {
            let known = self.epochs.entry(stream.clone()).or_default();
            if claim.epoch < *known {
                fell = Some(format!("the epoch of {stream} fell from {known} to {}", claim.epoch));
            }
            *known = claim.epoch;
        }
        if let Some(why) = fell {
            w.fail(why);
        }
    }

    /// A stream has at most one publisher, except in the cases that docs/cluster.md lists.
    fn one_publisher(&mut self, w: &mut World, now: u64) {
        let mut by_stream: BTreeMap<&StreamId, Vec<(usize, u32)>> = BTreeMap::new();
        for (n, node) in w.nodes.iter().enumerate().filter(|(n, _)| w.life(Proc::N(*n)).is_some()) {
            for (stream, id) in &node.names {
                if node.clients.get(id).is_some_and(|client| client.accepted && client.silent_since.is_none()) {
                    by_stream.entry(stream).or_default().push((n, *id));
                }
            }
        }
        let mut broken = None;
        self.excused_until.retain(|stream, _| by_stream.get(stream).is_some_and(|all| all.len() > 1));
        for (stream, all) in by_stream.into_iter().filter(|(_, all)| all.len() > 1) {
            let excuse = excuse(w, &all, now);
            let in_flight = if all.iter().any(|client| has_kick(w, *client)) { now + KICK_IN_FLIGHT_MS } else { 0 };
            let until = self.excused_until.entry(stream.clone()).or_insert(in_flight);
            if let Some(until_ms) = excuse {
                *until = (*until).max(until_ms);
            }
            if now > *until {
                let names: Vec<String> = all.iter().map(|(n, id)| format!("c{id} at n{n}")).collect();
                broken = Some(format!("{stream} has {} publishers: {}", all.len(), names.join(", ")));
            }
        }
        if let Some(why) = broken {
            w.fail(why);
        }
    }
}

fn has_kick(w: &World, (node, client): (usize, u32)) -> bool {
    w.nodes[node].owner(client).is_some_and(|owner| w.pg.kicks.iter().any(|kick| kick.client == owner))
}

fn is_journaled(w: &World, (node, client): (usize, u32)) -> bool {
    let mut entries = w.journals.get(&node).into_iter().flatten();
    w.nodes[node].owner(client).is_some_and(|owner| entries.any(|(id, _)| id == owner.client.as_str()))
}

/// Until when two publishers are excused, if they are.
fn excuse(w: &World, all: &[(usize, u32)], now: u64) -> Option<u64> {
    // PostgreSQL was unavailable, or the processes that should kick a client cannot reach its node.
    let outage = w.pg_down_ms.map(|at| at + ONE_AGAIN_MS);
    let cut = all.iter().filter_map(|(n, _)| w.cut_ms.get(&Proc::N(*n))).map(|at| at + KICKED_AGAIN_MS).max();
    // A control-api died while it evicted one of them, or none ran when an edge admitted it. The kick follows from the queue or the journal.
    let is_pending = all.iter().any(|client| has_kick(w, *client) || is_journaled(w, *client));
    let died = w.control_down_ms.filter(|_| is_pending).map(|at| at + ONE_AGAIN_MS);
    // A publisher whose hook was lost is noticed only after a long time without a claim. Claims are not checked while
    // PostgreSQL is unavailable, or while hooks wait that Redis has not saved.
    let unsaved = (0..w.controls.len()).filter_map(|c| w.missing_ms.get(&(Proc::Redis, Proc::C(c)))).max();
    // A control-api that restarts forgets how long it has seen the publisher without a claim.
    let looked_for = w.pg_down_ms.max(unsaved.copied()).max(w.control_down_ms).unwrap_or_default();
    let lost = w.hooks_lost_ms.map(|at| at.max(looked_for) + UNCLAIMED_MS);
    // Its hook waits in Redis, and no control-api reaches that.
    let read = (0..w.controls.len()).any(|c| w.life(Proc::C(c)).is_some() && w.linked(Proc::C(c), Proc::Redis));
    let unread = (!read && !w.redis.journal.is_empty()).then_some(now + ONE_AGAIN_MS);
    outage.max(cut).max(died).max(lost).max(unread).filter(|until| *until >= now)
}

/// A session that reopens although its client is gone is detected by the next reconciliations with its node.
fn undead(w: &mut World) {
    for c in 0..w.controls.len() {
        if let Some((since, client)) = table::undead(w, c)
            && w.now.saturating_sub(since.max(w.fault_ms)) > COMPARED_MS
            && w.life(Proc::C(c)).is_some()
        {
            w.fail(format!("control {c}: the session of {client} is back from the dead, and stays"));
        }
    }
}

/// No decision lifts a node above ⌈1.25 × its weighted mean⌉.
fn bound(w: &mut World, grant: &Grant) {
    let Some((own, total, weight, weights)) = grant.counts else { return };
    let bound = (total * weight * 5).div_ceil(weights * 4);
    if own > bound {
        w.fail(format!("{} was given {} as stream {own} of {total}; its bound is {bound}", grant.node, grant.stream));
    }
}

/// A live publisher keeps its stream unless somebody with the right to it takes it over.
fn moved(w: &mut World, grant: &Grant) {
    let Some(old) = &grant.from else { return };
    if grant.takeover || !sends(w, old) {
        return;
    }
    let Some(n) = w.node_index(&old.node) else { return };
    let cut = w.cut_ms.get(&Proc::N(n)).is_some_and(|at| w.now.saturating_sub(*at) <= CUT_COUNTS_MS);
    // The report that a stalled encoder has resumed takes time, and needs a control-api.
    let stalled_at = srs::client_number(&old.client).and_then(|id| w.nodes[n].clients.get(&id)?.stalled_at);
    let unreachable_at = w.fault_ms.max(w.control_down_ms.unwrap_or_default());
    let stalled = stalled_at.is_some_and(|at| w.now - at.max(unreachable_at) <= CUT_COUNTS_MS);
    if !cut && !stalled {
        let stream = &grant.stream;
        let from = &old.node;
        let to = &grant.node;
        w.fail(format!("{stream} went from {from} to {to} though its publisher {} is there and sends", old.client));
    }
}

/// A node's sessions are not ended while other processes can reach it.
fn lost(w: &mut World, owner: &ConnectionId) {
    if !sends(w, owner) {
        return;
    }
    let Some(n) = w.node_index(&owner.node) else { return };
    if w.recently_missing(n) < 2 && w.has_witness(n) {
        w.fail(format!(
            "{} lost {} though at most one process cannot reach it and another says so",
            owner.node, owner.client
        ));
    }
}

fn sends(w: &World, owner: &ConnectionId) -> bool {
    let Some((n, client)) = w.node_index(&owner.node).zip(srs::client_number(&owner.client)) else { return false };
    w.is_connected(n, &owner.service, client)
        && w.nodes[n].clients.get(&client).is_some_and(|client| client.accepted && client.silent_since.is_none())
}

/// After the quiet period, every table has exactly the nodes' sessions, every publisher has a claim, and every claim a
/// publisher.
pub(crate) fn quiet(w: &mut World) {
    let mut truth: BTreeMap<Key, (StreamId, Role)> = BTreeMap::new();
    for node in &w.nodes {
        for (id, client) in node.clients.iter().filter(|(_, client)| client.accepted) {
            if let Some(owner) = node.owner(*id) {
                let key = Key::new(owner.node, owner.service, owner.client);
                truth.insert(key, (client.stream.clone(), client.role));
            }
        }
    }
    let mut wrong = failover::unsettled(w);
    // A client whose session was lost gets an id that differs from its ticket's, but is the same in all tables.
    let first: BTreeMap<Key, SessionId> =
        if w.controls.is_empty() { BTreeMap::new() } else { table::all(w, 0).into_iter().collect() };
    for c in 0..w.controls.len() {
        let held: BTreeMap<Key, SessionId> = table::all(w, c).into_iter().collect();
        for key in held.keys().filter(|key| !truth.contains_key(key)) {
            wrong.push(format!("control {c} has a session of {}, which is gone", key.client));
        }
        for (key, (stream, role)) in &truth {
            match held.get(key) {
                None => wrong.push(format!("control {c} lacks {} of {stream}, client {}", role.as_str(), key.client)),
                Some(held) if first.get(key).is_some_and(|first| first != held) => {
                    wrong.push(format!("control {c} calls client {} by another session than control 0", key.client));
                }
                Some(_) => {}
            }
        }
    }
    let claims: Vec<(StreamId, ConnectionId)> = w.pg.live().into_iter().map(|held| (held.stream, held.from)).collect();
    for (stream, owner) in &claims {
        if !sends(w, owner) {
            wrong.push(format!(
                "the claim of {stream} is held by client {} of {}, which is gone",
                owner.client, owner.node
            ));
        }
        if w.redis.placements.get(stream).is_none_or(|placement| placement.node != owner.node) {
            wrong.push(format!("readers do not find {stream} on {}", owner.node));
        }
        for (e, edge) in w.edges.iter().enumerate() {
            if edge.placements.get(stream).is_none_or(|placement| placement.node != owner.node) {
                wrong.push(format!("edge {e} does not find {stream} on {}", owner.node));
            }
        }
    }
    for (e, edge) in w.edges.iter().enumerate() {
        for stream in &w.streams {
            let [copy, stored] =
                [edge.placements.get(stream), w.redis.placements.get(stream)].map(|at| at.map(|at| at.epoch));
            if copy != stored {
                wrong.push(format!("edge {e} has {stream} at epoch {copy:?}, and Redis at {stored:?}"));
            }
        }
    }
    for (key, (stream, role)) in &truth {
        let Some(node) = key.run.node().filter(|_| *role == Role::Publish) else { continue };
        if !claims.iter().any(|(of, owner)| of == stream && owner.node == *node && owner.client == key.client) {
            wrong.push(format!("client {} publishes {stream} without a claim", key.client));
        }
    }
    if !wrong.is_empty() {
        wrong.truncate(12);
        w.fail(format!("after quiet: {}", wrong.join("; ")));
    }
}
