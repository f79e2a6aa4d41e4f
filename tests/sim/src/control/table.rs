//! Drives `gossip::Core`, the session table of one control-api.

use super::unix_ms;
use crate::{
    Broken,
    exec::Sim,
    net::Proc,
    redis::Message,
    srs,
    world::{KEYRING, World},
};
use cluster::connection::ConnectionId;
use gossip::{Core, Event, Filter, Key, Keys, Now, Opened, Origin, Output};
use proto::{
    ControlId, SessionId, StreamId,
    session::{EndReason, Known, Role},
};
use std::collections::BTreeMap;

/// The longest and the shortest interval between two ticks.
const WAIT_MAX_MS: u64 = 50;
const WAIT_MIN_MS: u64 = 5;

/// What the checks remember about one incarnation of a table.
#[derive(Debug, Default)]
pub(crate) struct Watched {
    /// Connections whose end this process has learned of, directly or from a peer.
    closed: BTreeMap<Key, u64>,
    connected: bool,
    cut_since: Option<u64>,
    /// Sessions that are open again though their client is gone, and since when.
    undead: BTreeMap<Key, u64>,
}

pub(crate) fn fresh(id: &ControlId, life: u32, c: usize, unix_ms: u64, mono_ms: u64) -> Core {
    let keys = Keys::new(&KEYRING);
    let me = Origin { control: id.clone(), incarnation: u64::from(life) };
    Core::new(me, keys, u64::try_from(c).unwrap_or(0), Now { mono_ms, unix_ms })
}

fn now(w: &World, c: usize) -> Now {
    Now { mono_ms: w.now, unix_ms: unix_ms(w, c) }
}

fn key(owner: &ConnectionId) -> Key {
    Key::new(owner.node.clone(), owner.service.clone(), owner.client.clone())
}

/// Applies an operation to the table, and executes its outputs.
pub(crate) fn with<T>(sim: &Sim, c: usize, work: impl FnOnce(&mut Core, Now) -> T) -> T {
    let (done, outputs) = {
        let mut w = sim.w();
        let now = now(&w, c);
        let table = &mut w.controls[c].table;
        let done = work(table, now);
        (done, table.outputs())
    };
    for output in outputs {
        perform(sim, c, output);
    }
    done
}

fn perform(sim: &Sim, c: usize, output: Output) {
    match output {
        Output::Publish(bytes) => publish(sim, c, None, bytes),
        Output::Send { to, bytes } => publish(sim, c, Some(to), bytes),
        Output::Opened { session, .. } => opened(sim, c, session),
        Output::Closed { session, .. } => {
            let mut w = sim.w();
            let now = w.now;
            let control = &mut w.controls[c];
            if let Some(known) = control.table.get(session) {
                let key = Key::of(&known.session);
                control.watched.undead.remove(&key);
                control.watched.closed.insert(key, now);
                w.note(|| format!("table {c}: {} is over", known.session.client_id));
            }
        }
        Output::Reconcile { .. } => sim.w().controls[c].compare_all = true,
        Output::Event(event) => happened(sim, c, &event),
    }
}

fn publish(sim: &Sim, c: usize, to: Option<ControlId>, bytes: Vec<u8>) {
    let only = to.map(|id| sim.w().controls.iter().position(|control| control.id == id));
    let task = sim.clone();
    let looped = sim.w().broken == Broken::AdoptWhileDown && only.is_none();
    sim.spawn(Proc::C(c), async move {
        let sent = task.redis(Proc::C(c), |_, _| ()).await.is_ok();
        if sent {
            task.spread(&Message::Gossip(bytes), |proc| match only {
                None => matches!(proc, Proc::C(_)),
                Some(at) => at.is_some_and(|at| proc == Proc::C(at)),
            });
        } else if looped {
            // Broken on purpose: the shell hands its own messages back to itself, so a dead channel looks alive.
            message(&task, c, &bytes);
        }
    });
}

/// Checks that an open session is not one whose end was received and whose client is gone.
fn opened(sim: &Sim, c: usize, session: SessionId) {
    let mut w = sim.w();
    let Some(known) = w.controls[c].table.get(session) else { return };
    w.note(|| format!("table {c}: {} is there", known.session.client_id));
    let key = Key::of(&known.session);
    if !w.controls[c].watched.closed.contains_key(&key) {
        return;
    }
    let n = w.node_index(&known.session.node);
    let client = srs::client_number(&known.session.client_id);
    let lives = n.zip(client).is_some_and(|(n, client)| w.is_connected(n, &known.session.service, client));
    if !lives {
        w.seen("back from the dead for a while");
        let now = w.now;
        w.controls[c].watched.undead.entry(key).or_insert(now);
    }
}

fn happened(sim: &Sim, c: usize, event: &Event) {
    let mut w = sim.w();
    match event {
        Event::Adopted { from, entries } => {
            let life = w.controls[c].watched.cut_since;
            let now = w.now;
            w.note(|| format!("control {c}: adopts {entries} sessions of {from}"));
            w.seen("adoption");
            let others_cut = w.controls.iter().any(|control| control.watched.cut_since.is_some());
            if others_cut {
                w.seen("adoption during a cut");
            }
            if life.is_some_and(|since| now.saturating_sub(since) > 5_000) {
                w.fail(format!("control {c} adopts sessions of {from} while its own channel is down"));
            }
        }
        // Reconciliation repairs this. The comparison of all tables after the quiet period checks that it does.
        Event::Diverged { .. } => w.seen("tables differed"),
        Event::Asked { snapshot, .. } => w.seen(if *snapshot { "snapshot asked for" } else { "range asked for" }),
        Event::Dropped { .. } => w.seen("replica dropped"),
        Event::Unanswered => w.seen("want unanswered"),
        Event::Applied { .. } | Event::Answered { .. } | Event::Ready => {}
    }
}

/// A message of another control-api, or one of our own that came back.
pub(crate) fn message(sim: &Sim, c: usize, bytes: &[u8]) {
    let taken = with(sim, c, |table, now| table.message(now, bytes));
    if let Err(error) = taken {
        let mut w = sim.w();
        // It was addressed to the previous incarnation.
        if error != gossip::Error::NotForUs {
            w.fail(format!("control {c} cannot read a message: {error}"));
        }
    }
}

pub(crate) fn start(sim: &Sim, c: usize) {
    let task = sim.clone();
    sim.spawn(Proc::C(c), async move {
        loop {
            let (is, was, lie) = {
                let mut w = task.w();
                let is = w.linked(Proc::C(c), Proc::Redis);
                let now = w.now;
                let lie = w.broken == Broken::AdoptWhileDown;
                let watched = &mut w.controls[c].watched;
                let was = std::mem::replace(&mut watched.connected, is);
                watched.cut_since = if is { None } else { watched.cut_since.or(Some(now)) };
                (is, was, lie)
            };
            if is && !was {
                with(&task, c, Core::channel_up);
            } else if was && !is && !lie {
                with(&task, c, Core::channel_down);
            }
            let due = with(&task, c, |table, now| {
                table.tick(now);
                table.due(now)
            });
            let wait = due.saturating_sub(task.now()).clamp(WAIT_MIN_MS, WAIT_MAX_MS);
            task.sleep(wait).await;
        }
    });
}

/// Returns false if the session belongs to another client.
pub(crate) fn open_known(sim: &Sim, c: usize, known: &Known) -> bool {
    let opened = with(sim, c, |table, now| table.open(now, known));
    sim.w().note(|| format!("table {c}: {} is opened: {opened:?}", known.session.client_id));
    if opened == Opened::OtherClient {
        sim.w().seen("ticket replayed");
    }
    opened != Opened::OtherClient
}

/// Returns the session that was open.
pub(crate) fn close_client(sim: &Sim, c: usize, owner: &ConnectionId, reason: EndReason) -> Option<Known> {
    let key = key(owner);
    {
        let mut w = sim.w();
        if w.broken == Broken::ForgetEarlyClose && w.controls[c].table.of_client(&key).is_none() {
            // Broken on purpose: a close that arrives before its open is ignored.
            return None;
        }
        let now = w.now;
        w.controls[c].watched.closed.insert(key.clone(), now);
    }
    let was = with(sim, c, |table, now| table.close_client(now, &key, reason));
    sim.w().note(|| {
        format!(
            "table {c}: {} is closed ({reason:?}), was {}",
            owner.client,
            if was.is_some() { "open" } else { "not open" }
        )
    });
    if was.is_none() {
        sim.w().seen("close before open");
    }
    was
}

/// The open viewers of a stream.
pub(crate) fn viewers(sim: &Sim, c: usize, stream: &StreamId) -> Vec<Known> {
    let viewers = Filter { streams: Some(vec![stream.clone()]), role: Some(Role::Play), node: None };
    sim.w().controls[c].table.list(&viewers, None, gossip::limits::LIST_MAX)
}

/// The oldest session that is open although its end was received and its client is gone.
pub(crate) fn undead(w: &World, c: usize) -> Option<(u64, String)> {
    let control = &w.controls[c];
    let open = control.watched.undead.iter().filter(|(key, _)| control.table.of_client(key).is_some());
    let oldest = open.min_by_key(|(_, since)| **since)?;
    Some((*oldest.1, oldest.0.client.to_string()))
}

/// Every open session of a table by its connection, with its id.
pub(crate) fn all(w: &World, c: usize) -> Vec<(Key, SessionId)> {
    let list = w.controls[c].table.list(&Filter::default(), None, gossip::limits::LIST_MAX);
    list.into_iter().map(|known| (Key::of(&known.session), known.session.id)).collect()
}
