//! The world holds all state of a simulation: its processes, stores, cut links and trace.

use crate::{Broken, control::Control, dice::Dice, edge::Edge, net::Proc, pg::Pg, redis::Redis, srs::Node};
use proto::{
    NodeId, ServiceId, SessionId, StreamId,
    journal::JournalEntry,
    secret::{ClusterSecret, Keyring},
    srs::hook::Hook,
    ticket::{self, Scope, Ticket},
};
use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    sync::LazyLock,
};

/// A trace keeps this many of its latest lines.
const TRACE_MAX: usize = 4_000;
/// How long a witness's report counts, plus the time that a verdict takes to be carried out.
const MISSING_COUNTS_MS: u64 = 10_000;
/// A witness must have been connected for this long: the time after which a node counts as silent, plus a few seconds.
const WITNESS_COUNTS_MS: u64 = 20_000;
/// The secrets of every cluster.
pub(crate) static KEYRING: LazyLock<Keyring> =
    LazyLock::new(|| Keyring { current: ClusterSecret::from_setting("simulation"), previous: None });
/// Unix milliseconds at the beginning of every seed.
pub(crate) const EPOCH_MS: u64 = 1_767_225_600_000;

#[derive(Default)]
pub(crate) struct World {
    pub(crate) dice: Dice,
    pub(crate) broken: Broken,
    /// The incarnation of each process, and whether it is up.
    lives: BTreeMap<Proc, (u32, bool)>,
    cuts: BTreeSet<(Proc, Proc)>,
    /// The direction of a cut link that still delivers. Requests then take effect, but their responses are lost.
    open_directions: BTreeSet<(Proc, Proc)>,
    pub(crate) slow_percent: u64,
    pub(crate) lost_percent: u64,
    pub(crate) twice_percent: u64,
    pub(crate) controls: Vec<Control>,
    pub(crate) edges: Vec<Edge>,
    pub(crate) nodes: Vec<Node>,
    pub(crate) weights: BTreeMap<NodeId, u8>,
    /// Nodes whose streams must move.
    pub(crate) draining: BTreeSet<NodeId>,
    pub(crate) overloaded: BTreeSet<Proc>,
    /// Nodes that have been killed, drained or behind a slow network.
    pub(crate) disturbed: BTreeSet<usize>,
    pub(crate) active_faults: u32,
    pub(crate) fault_ended_ms: Option<u64>,
    pub(crate) pg: Pg,
    pub(crate) redis: Redis,
    /// Each node's hooks that no control-api has taken yet, in order, with their clients.
    pub(crate) journals: BTreeMap<usize, VecDeque<(String, JournalEntry)>>,
    /// Stream keys by their hashes.
    pub(crate) keys: BTreeMap<String, StreamId>,
    pub(crate) streams: Vec<StreamId>,
    /// Number of the last client of any node.
    pub(crate) clients: u32,
    /// Something that the checks look at changed.
    pub(crate) dirty: bool,
    /// Clients come and go. This ends before the quiet period.
    pub(crate) busy: bool,
    pub(crate) seen: BTreeMap<&'static str, u64>,
    trace: VecDeque<String>,
    pub(crate) traced: bool,
    pub(crate) failure: Option<String>,
    /// When PostgreSQL was last unavailable to any process, and when each process was last unreachable from another.
    pub(crate) pg_down_ms: Option<u64>,
    pub(crate) cut_ms: BTreeMap<Proc, u64>,
    /// When hooks accepted in degraded mode were lost with the process that held them.
    pub(crate) hooks_lost_ms: Option<u64>,
    /// The next `on_publish` reaches nobody.
    pub(crate) loses_next_hook: bool,
    /// The last moment at which a control-api was down.
    pub(crate) control_down_ms: Option<u64>,
    /// The last moment at which anything was cut.
    pub(crate) fault_ms: u64,
    pub(crate) missing_ms: BTreeMap<(Proc, Proc), u64>,
    pub(crate) now: u64,
}

impl World {
    pub(crate) fn new(seed: u64, broken: Broken, traced: bool) -> Self {
        let pg = Pg {
            forgets_epochs: broken == Broken::EpochForgotten,
            no_bound: broken == Broken::NoBound,
            anybody_ends: broken == Broken::AnybodyEnds,
            no_window: broken == Broken::NoReconnectWindow,
            ..Pg::default()
        };
        Self { dice: Dice::new(seed), broken, traced, pg, busy: true, ..Self::default() }
    }

    /// The incarnation of a process that is up. Stores and clients have only one.
    pub(crate) fn life(&self, of: Proc) -> Option<u32> {
        match of {
            Proc::Out | Proc::Pg | Proc::Redis => Some(0),
            Proc::C(_) | Proc::E(_) | Proc::N(_) => {
                self.lives.get(&of).filter(|(_, up)| *up).map(|(incarnation, _)| *incarnation)
            }
        }
    }

    /// Starts a process's next incarnation, and returns its number.
    pub(crate) fn begin(&mut self, of: Proc) -> u32 {
        let life = self.lives.entry(of).or_insert((0, false));
        *life = (life.0 + 1, true);
        life.0
    }

    pub(crate) fn end(&mut self, of: Proc) {
        if matches!(of, Proc::C(c) if self.controls.get(c).is_some_and(|control| !control.journal.is_saved())) {
            self.hooks_lost_ms = Some(self.now);
        }
        if let Some(life) = self.lives.get_mut(&of) {
            life.1 = false;
        }
    }

    /// Processes that are up.
    pub(crate) fn processes(&self) -> Vec<Proc> {
        self.lives.iter().filter(|(_, (_, up))| *up).map(|(proc, _)| *proc).collect()
    }

    /// All server processes and stores, whether up or not.
    pub(crate) fn servers(&self) -> Vec<Proc> {
        let controls = (0..self.controls.len()).map(Proc::C);
        let edges = (0..self.edges.len()).map(Proc::E);
        controls.chain(edges).chain((0..self.nodes.len()).map(Proc::N)).chain([Proc::Pg, Proc::Redis]).collect()
    }

    pub(crate) fn cut(&mut self, a: Proc, b: Proc) {
        self.cuts.insert((a.min(b), a.max(b)));
    }

    pub(crate) fn cut_one_way(&mut self, from: Proc, to: Proc) {
        self.cut(from, to);
        self.open_directions.insert((to, from));
    }

    pub(crate) fn join(&mut self, a: Proc, b: Proc) {
        self.cuts.remove(&(a.min(b), a.max(b)));
        self.open_directions.retain(|direction| ![(a, b), (b, a)].contains(direction));
    }

    pub(crate) fn delivers(&self, from: Proc, to: Proc) -> bool {
        self.linked(from, to) || (self.open_directions.contains(&(from, to)) && !self.is_off(from) && !self.is_off(to))
    }

    /// Whether the link delivers in both directions.
    pub(crate) fn linked(&self, a: Proc, b: Proc) -> bool {
        !self.cuts.contains(&(a.min(b), a.max(b))) && !self.is_off(a) && !self.is_off(b)
    }

    /// A store is unavailable to all processes.
    fn is_off(&self, of: Proc) -> bool {
        matches!(of, Proc::Pg | Proc::Redis) && self.cuts.contains(&(Proc::Out, of))
    }

    /// Counts that something happened.
    pub(crate) fn seen(&mut self, what: &'static str) {
        *self.seen.entry(what).or_default() += 1;
    }

    /// Writes a line into the trace.
    pub(crate) fn note(&mut self, line: impl FnOnce() -> String) {
        if self.traced {
            if self.trace.len() >= TRACE_MAX {
                self.trace.pop_front();
            }
            let line = format!("{:>7} {}", self.now, line());
            self.trace.push_back(line);
        }
    }

    pub(crate) fn fail(&mut self, why: String) {
        self.note(|| format!("BROKEN {why}"));
        if self.failure.is_none() {
            self.failure = Some(format!("at {} ms: {why}", self.now));
        }
    }

    pub(crate) fn take_trace(&mut self) -> Vec<String> {
        self.trace.drain(..).collect()
    }

    /// Restores all links, and makes the channel reliable again.
    pub(crate) fn heal(&mut self) {
        self.cuts.clear();
        self.open_directions.clear();
        self.draining.clear();
        self.overloaded.clear();
        self.lost_percent = 0;
        self.twice_percent = 0;
        self.slow_percent = 0;
    }

    /// Notes who is cut off from whom right now, so that the checks know it a while longer.
    pub(crate) fn remember_cuts(&mut self) {
        if (0..self.controls.len()).any(|c| self.life(Proc::C(c)).is_none()) {
            self.control_down_ms = Some(self.now);
        }
        if self.cuts.is_empty() {
            return;
        }
        let now = self.now;
        self.fault_ms = now;
        for (a, b) in &self.cuts {
            if *b == Proc::Pg {
                self.pg_down_ms = Some(now);
            }
            match (a, b) {
                (Proc::C(_) | Proc::E(_), Proc::N(_)) => {
                    self.missing_ms.insert((*b, *a), now);
                    self.cut_ms.insert(*b, now);
                }
                (Proc::Out | Proc::C(_), Proc::Redis) => {
                    self.missing_ms.insert((Proc::Redis, *a), now);
                }
                (Proc::Out | Proc::C(_) | Proc::E(_) | Proc::N(_) | Proc::Pg | Proc::Redis, _) => {}
            }
        }
    }

    /// Processes that could not reach a node at some moment of the last seconds.
    pub(crate) fn recently_missing(&self, n: usize) -> usize {
        let of_node = self.missing_ms.iter().filter(|((node, _), _)| *node == Proc::N(n));
        of_node.filter(|(_, at)| self.now.saturating_sub(**at) <= MISSING_COUNTS_MS).count()
    }

    /// Whether a control-api could have vouched for a node throughout: it was up, and connected to the node and to
    /// Redis.
    pub(crate) fn has_witness(&self, n: usize) -> bool {
        let lately = |key: (Proc, Proc)| {
            self.missing_ms.get(&key).is_some_and(|at| self.now.saturating_sub(*at) <= WITNESS_COUNTS_MS)
        };
        (0..self.controls.len()).any(|c| {
            let me = Proc::C(c);
            let long = self.now.saturating_sub(self.controls[c].began) > WITNESS_COUNTS_MS;
            let apart = lately((Proc::N(n), me)) || lately((Proc::Redis, me)) || lately((Proc::Redis, Proc::Out));
            self.life(me).is_some() && long && !apart
        })
    }

    /// An edge as the load balancer picks one.
    pub(crate) fn any_edge(&mut self) -> usize {
        let up: Vec<usize> = (0..self.edges.len()).filter(|e| self.life(Proc::E(*e)).is_some()).collect();
        if up.is_empty() { 0 } else { up[self.dice.index(up.len())] }
    }

    /// The ticket that a hook carries, if it is one of this cluster's edges.
    pub(crate) fn ticket(&self, hook: &Hook) -> Option<Ticket> {
        let (node, service, _) = hook.origin().ok()?;
        let stream = hook.stream().ok()?;
        let scope = Scope { node: &node, service: &service, stream: &stream };
        Ticket::open(hook.param().get(ticket::PARAM)?, &KEYRING, scope).ok()
    }

    /// A node by its name.
    pub(crate) fn node_index(&self, id: &NodeId) -> Option<usize> {
        self.nodes.iter().position(|node| node.id == *id)
    }

    /// Whether a client of a run is still connected.
    pub(crate) fn is_connected(&self, n: usize, service: &ServiceId, client: u32) -> bool {
        self.is_running(n, service) && self.nodes[n].clients.contains_key(&client)
    }

    pub(crate) fn is_running(&self, n: usize, service: &ServiceId) -> bool {
        self.life(Proc::N(n)).is_some() && self.nodes[n].service == *service
    }

    pub(crate) fn session_id(&mut self) -> SessionId {
        let mut bytes = self.dice.bytes16();
        let now = (EPOCH_MS + self.now).to_be_bytes();
        bytes[..6].copy_from_slice(&now[2..]);
        SessionId::from_bytes(bytes)
    }
}
