//! Simulates message loss, duplication, delay and reordering, with partitions, restarts and lost nodes. A seed determines each run.
#![expect(
    clippy::unwrap_used,
    clippy::cast_possible_truncation,
    reason = "names made here are well formed, and dice of a few sides fit anything"
)]

use gossip::{Core, Event, Key, Keys, Now, Opened, Origin, Output, Run, limits};
use proto::{
    ClientId, ControlId, NodeId, ServiceId, SessionId, StreamId,
    secret::{ClusterSecret, Keyring},
    session::{EndReason, Known, Protocol, Role, Session},
};
use std::collections::{BTreeMap, BTreeSet};

const START_MS: u64 = 1_790_000_000_000;

struct Dice(u64);

impl Dice {
    fn roll(&mut self, sides: u64) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut z = self.0;
        z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        (z ^ (z >> 31)) % sides
    }
}

struct World {
    dice: Dice,
    ms: u64,
    lives: u64,
    nodes: Vec<Option<Core>>,
    cut: BTreeSet<usize>,
    wire: BTreeMap<(u64, u64), (usize, Vec<u8>)>,
    sent: u64,
    /// Percent of messages lost.
    loss: u64,
    /// The sessions that actually exist on the media nodes.
    truth: BTreeMap<Key, Known>,
    /// Sessions that every node knows to be closed. They must never reopen.
    dead: BTreeSet<SessionId>,
    made: u64,
    events: Vec<Event>,
    service: [u64; 3],
    /// Connections are never reopened, and lost runs never return.
    fresh: bool,
}

impl World {
    fn new(seed: u64, count: usize) -> Self {
        let mut world = Self {
            dice: Dice(seed),
            ms: 0,
            lives: 0,
            nodes: Vec::new(),
            cut: BTreeSet::new(),
            wire: BTreeMap::new(),
            sent: 0,
            loss: 0,
            truth: BTreeMap::new(),
            dead: BTreeSet::new(),
            made: 0,
            events: Vec::new(),
            service: [0; 3],
            fresh: false,
        };
        for at in 0..count {
            world.nodes.push(None);
            world.start(at);
        }
        world
    }

    fn now(&self) -> Now {
        Now { mono_ms: self.ms + 1_000, unix_ms: START_MS + self.ms }
    }

    fn start(&mut self, at: usize) {
        self.lives += 1;
        let keys = Keys::new(&Keyring { current: ClusterSecret::from_setting("k"), previous: None });
        let me = Origin { control: ControlId::parse(&format!("c-{at}")).unwrap(), incarnation: START_MS + self.lives };
        let mut core = Core::new(me, keys, self.lives, self.now());
        core.channel_up(self.now());
        self.nodes[at] = Some(core);
        self.drain(at);
    }

    fn drain(&mut self, at: usize) {
        let Some(core) = self.nodes[at].as_mut() else { return };
        for output in core.outputs() {
            match output {
                Output::Publish(bytes) => {
                    assert!(bytes.len() <= limits::MESSAGE_BYTES_MAX);
                    for to in 0..self.nodes.len() {
                        self.send(at, to, &bytes);
                    }
                }
                Output::Send { to, bytes } => {
                    assert!(bytes.len() <= limits::MESSAGE_BYTES_MAX);
                    let to = to.as_str()[2..].parse().unwrap();
                    self.send(at, to, &bytes);
                }
                Output::Opened { session, .. } => assert!(!self.dead.contains(&session), "{session} came back at {at}"),
                Output::Closed { .. } => {}
                Output::Reconcile { .. } => self.reconcile(at),
                Output::Event(event) => self.events.push(event),
            }
        }
    }

    fn send(&mut self, from: usize, to: usize, bytes: &[u8]) {
        if self.cut.contains(&from) || self.cut.contains(&to) {
            return;
        }
        let times =
            if self.dice.roll(100) < self.loss { 0 } else { 1 + u64::from(self.dice.roll(100) < self.loss / 2) };
        for _ in 0..times {
            let slow = if self.loss > 0 && self.dice.roll(20) == 0 { 400 } else { 5 };
            let at = self.ms + 1 + self.dice.roll(slow);
            self.sent += 1;
            self.wire.insert((at, self.sent), (to, bytes.to_vec()));
        }
    }

    fn run(&mut self, ms: u64, step: u64) {
        let end = self.ms + ms;
        while self.ms < end {
            self.ms += step;
            while let Some(entry) = self.wire.first_entry().filter(|entry| entry.key().0 <= self.ms) {
                let (to, bytes) = entry.remove();
                let now = self.now();
                if self.cut.contains(&to) {
                    continue;
                }
                if let Some(core) = self.nodes[to].as_mut() {
                    // Messages are addressed by control id, so one sent to an earlier incarnation reaches the later one.
                    core.message(now, &bytes).unwrap();
                    self.drain(to);
                }
            }
            for at in 0..self.nodes.len() {
                let now = self.now();
                if let Some(core) = self.nodes[at].as_mut() {
                    core.tick(now);
                    self.drain(at);
                }
            }
        }
    }

    /// Reconciles with the media nodes, as control-api does.
    fn reconcile(&mut self, at: usize) {
        let now = self.now();
        let Some(core) = self.nodes[at].as_mut() else { return };
        for node in 0..3 {
            let node = NodeId::parse(&format!("n{node}")).unwrap();
            for entry in core.of_node(&node) {
                let key = Key::new(node.clone(), entry.service, entry.client);
                if self.truth.get(&key).is_none_or(|known| known.session.id != entry.session) {
                    core.close(now, entry.session, EndReason::Reconciled);
                }
            }
        }
        for (key, known) in &self.truth {
            if core.of_client(key) != Some(known.session.id) {
                core.open(now, known);
            } else {
                assert_eq!(core.open(now, known), Opened::Again);
            }
        }
    }

    fn some_node(&mut self) -> Option<usize> {
        let at = self.dice.roll(self.nodes.len() as u64) as usize;
        self.nodes[at].is_some().then_some(at)
    }

    fn known(&mut self, client: &str) -> Known {
        self.made += 1;
        let node = self.dice.roll(3) as usize;
        let session = Session {
            id: SessionId::from_bytes((u128::from(self.ms) << 64 | u128::from(self.made)).to_be_bytes()),
            stream: StreamId::parse(&format!("s{}", self.dice.roll(5))).unwrap(),
            role: if self.dice.roll(10) == 0 { Role::Publish } else { Role::Play },
            protocol: Protocol::Webrtc,
            node: NodeId::parse(&format!("n{node}")).unwrap(),
            service: ServiceId::parse(&format!("run{}", self.service[node])).unwrap(),
            client_id: ClientId::parse(client).unwrap(),
            edge: None,
            ip: Some("192.0.2.1".parse().unwrap()),
            epoch: 1,
            broadcast: None,
            opened_at: time::OffsetDateTime::UNIX_EPOCH + time::Duration::milliseconds((START_MS + self.ms) as i64),
            closed_at: None,
            reason: None,
        };
        Known { session, owner: None, credential: None }
    }

    /// One hook, to any control node.
    fn hook(&mut self) {
        let Some(at) = self.some_node() else { return };
        let now = self.now();
        let dice = self.dice.roll(100);
        if dice < 60 {
            let client = if self.fresh { format!("k{}", self.made) } else { format!("k{}", self.dice.roll(200)) };
            let known = self.known(&client);
            let key = Key::of(&known.session);
            if self.truth.contains_key(&key) {
                return;
            }
            self.truth.insert(key, known.clone());
            let opened = self.nodes[at].as_mut().unwrap().open(now, &known);
            assert_ne!(opened, Opened::OtherClient);
        } else if dice < 98 {
            let pick = self.dice.roll(self.truth.len().max(1) as u64) as usize;
            let Some(key) = self.truth.keys().nth(pick).cloned() else { return };
            self.truth.remove(&key);
            self.nodes[at].as_mut().unwrap().close_client(now, &key, EndReason::ClientLeft);
        } else {
            let node = self.dice.roll(3) as usize;
            let run = Run::Node {
                node: NodeId::parse(&format!("n{node}")).unwrap(),
                service: ServiceId::parse(&format!("run{}", self.service[node])).unwrap(),
            };
            // Half of the losses are restarts; after the others the same run continues.
            self.service[node] += if self.fresh { 1 } else { self.dice.roll(2) };
            self.truth.retain(|key, _| key.run != run);
            self.nodes[at].as_mut().unwrap().lost(now, &run);
        }
        self.drain(at);
    }

    /// Stops all faults, optionally reconciles on one node as the job would, and checks that every table is correct.
    fn settle(&mut self, compare: bool) {
        self.loss = 0;
        self.cut.clear();
        for at in 0..self.nodes.len() {
            if self.nodes[at].is_none() {
                self.start(at);
            }
        }
        self.run(limits::DEAD_MS + 10_000, 10);
        if compare {
            self.reconcile(0);
            self.drain(0);
            self.run(8_000, 10);
        }
        let ids: BTreeSet<SessionId> = self.truth.values().map(|known| known.session.id).collect();
        for (at, core) in self.nodes.iter().enumerate() {
            let core = core.as_ref().unwrap();
            let list = core.list(&gossip::Filter::default(), None, usize::MAX);
            let got: BTreeSet<SessionId> = list.iter().map(|known| known.session.id).collect();
            let more: Vec<_> = got.difference(&ids).collect();
            let less: Vec<_> = ids.difference(&got).collect();
            assert!(more.is_empty() && less.is_empty(), "node {at} at {}: has {more:?}, lacks {less:?}", self.ms);
            assert_eq!(core.digest(), self.nodes[0].as_ref().unwrap().digest());
            for stream in 0..5 {
                let stream = StreamId::parse(&format!("s{stream}")).unwrap();
                let viewers =
                    self.truth.values().filter(|k| k.session.stream == stream && k.session.role == Role::Play);
                assert_eq!(core.viewers(&stream), viewers.count() as u64);
            }
            for gossip::SessionCount { role, protocol, count } in core.open_by() {
                let same = list.iter().filter(|known| (known.session.role, known.session.protocol) == (role, protocol));
                assert_eq!(count, same.count(), "{role:?} by {protocol:?}");
            }
            let publishers = list.iter().filter(|known| known.session.role == Role::Publish).count();
            assert_eq!(core.publishers_by_node().values().sum::<u32>() as usize, publishers);
            let gossip::BusiestStreams { live, viewers: most } = core.busiest(2);
            assert!(live <= 5 && most.len() == live.min(2) && most.is_sorted_by(|a, b| a >= b), "{live}: {most:?}");
            for known in list {
                assert_eq!(self.truth.get(&Key::of(&known.session)), Some(&known));
            }
        }
    }

    fn bury(&mut self, ever: &BTreeSet<SessionId>) {
        let alive: BTreeSet<SessionId> = self.truth.values().map(|known| known.session.id).collect();
        self.dead.extend(ever.difference(&alive));
    }
}

fn chaos(seed: u64) {
    let count = 2 + (seed % 4) as usize;
    let mut world = World::new(seed, count);
    world.run(2_500, 10);
    let mut ever = BTreeSet::new();
    for _ in 0..3 {
        world.loss = world.dice.roll(40);
        for _ in 0..120 {
            match world.dice.roll(60) {
                0 => {
                    // Killed, so its unsent changes are lost.
                    let at = world.dice.roll(count as u64) as usize;
                    world.nodes[at] = None;
                }
                1 => {
                    let at = world.dice.roll(count as u64) as usize;
                    if world.nodes[at].is_none() {
                        world.start(at);
                    }
                }
                2 => {
                    let at = world.dice.roll(count as u64) as usize;
                    world.cut.insert(at);
                }
                3 => {
                    world.cut.clear();
                }
                4 => world.run(20_000, 50),
                _ => {}
            }
            for _ in 0..world.dice.roll(6) {
                world.hook();
            }
            ever.extend(world.truth.values().map(|known| known.session.id));
            let ms = 5 + world.dice.roll(100);
            world.run(ms, 5);
        }
        world.settle(true);
        world.bury(&ever);
    }
}

#[test]
#[expect(clippy::disallowed_methods, reason = "a failing seed is named by whoever replays it")]
fn tables_become_equal_to_the_truth() {
    let (from, count) = match std::env::var("GOSSIP_SEED").ok().and_then(|text| text.parse().ok()) {
        Some(seed) => (seed, 1),
        None => (1, 150),
    };
    for seed in from..from + count {
        let run = std::panic::catch_unwind(|| chaos(seed));
        assert!(run.is_ok(), "replay: GOSSIP_SEED={seed} cargo nextest run -p gossip tables_become_equal");
    }
}

#[test]
fn without_restarts_no_reconciliation_is_needed() {
    for seed in 100..110 {
        let mut world = World::new(seed, 4);
        world.run(2_500, 10);
        world.loss = 30;
        world.fresh = true;
        for _ in 0..300 {
            world.hook();
            let ms = 1 + world.dice.roll(200);
            world.run(ms, 10);
        }
        world.settle(false);
    }
}

/// Two synchronized nodes, with one session that the second opened.
fn pair() -> (World, Known) {
    let mut world = World::new(5, 2);
    world.run(2_500, 10);
    let known = world.known("k");
    world.truth.insert(Key::of(&known.session), known.clone());
    let now = world.now();
    world.nodes[1].as_mut().unwrap().open(now, &known);
    world.run(100, 10);
    assert_eq!(world.nodes[0].as_ref().unwrap().get(known.session.id), Some(known.clone()));
    (world, known)
}

#[test]
fn a_close_that_arrives_before_its_open_wins() {
    let mut world = World::new(1, 2);
    world.run(2_500, 10);
    let known = world.known("k");
    let now = world.now();
    let key = Key::of(&known.session);
    assert_eq!(world.nodes[0].as_mut().unwrap().close_client(now, &key, EndReason::ClientLeft), None);
    world.nodes[1].as_mut().unwrap().open(now, &known);
    world.run(100, 10);
    for at in 0..2 {
        assert_eq!(world.nodes[at].as_ref().unwrap().of_client(&key), None, "node {at}");
    }
    let now = world.now();
    let mut again = known.clone();
    again.session.id = SessionId::from_bytes([9; 16]);
    assert_eq!(world.nodes[0].as_mut().unwrap().open(now, &again), Opened::Open, "this is a new connection");
    world.run(100, 10);
    assert_eq!(world.nodes[1].as_ref().unwrap().of_client(&key), Some(again.session.id));
}

#[test]
fn a_session_keeps_its_connection() {
    let (mut world, known) = pair();
    let now = world.now();
    let mut other = known.clone();
    other.session.client_id = ClientId::parse("thief").unwrap();
    for at in 0..2 {
        let core = world.nodes[at].as_mut().unwrap();
        assert_eq!(core.open(now, &other), Opened::OtherClient);
        assert_eq!(core.open(now, &known), Opened::Again);
    }
    let closed = world.nodes[0].as_mut().unwrap().close(now, known.session.id, EndReason::Kicked).unwrap();
    assert_eq!((closed.session.reason, closed.session.closed_at.is_some()), (Some(EndReason::Kicked), true));
    world.run(100, 10);
    let seen = world.nodes[1].as_mut().unwrap();
    assert_eq!(seen.get(known.session.id).unwrap().session.reason, Some(EndReason::Kicked));
    assert_eq!(seen.close(now, known.session.id, EndReason::Kicked), None, "once");
    assert_eq!(seen.open(now, &other), Opened::OtherClient, "also after its end");
}

#[test]
fn a_publisher_moves_to_another_node_in_whichever_order_it_arrives() {
    let (mut world, viewer) = pair();
    let mut known = world.known("p");
    known.session.role = Role::Publish;
    known.session.epoch = 1;
    let mut moved = known.clone();
    moved.session.client_id = ClientId::parse("q").unwrap();
    moved.session.epoch = 2;
    let now = world.now();
    // The first node learns of the move before the original open.
    assert_eq!(world.nodes[0].as_mut().unwrap().open(now, &moved), Opened::Open);
    assert_eq!(world.nodes[1].as_mut().unwrap().open(now, &known), Opened::Open);
    world.run(200, 10);
    for at in 0..2 {
        let core = world.nodes[at].as_mut().unwrap();
        assert_eq!(core.get(known.session.id).as_ref(), Some(&moved), "node {at}");
        assert_eq!(core.of_client(&Key::of(&known.session)), None, "node {at}");
        assert_eq!(core.open(now, &known), Opened::OtherClient, "it does not go back");
        assert_eq!(core.get(viewer.session.id).as_ref(), Some(&viewer));
    }
    assert_eq!(world.nodes[0].as_ref().unwrap().digest(), world.nodes[1].as_ref().unwrap().digest());
    let ended = world.nodes[1].as_mut().unwrap().close(now, known.session.id, EndReason::ClientLeft);
    assert_eq!(ended.map(|ended| ended.session.epoch), Some(2));
}

#[test]
fn a_publisher_fails_over_after_its_previous_connection_has_ended() {
    let (mut world, _) = pair();
    let mut known = world.known("p");
    let now = world.now();
    known.session.role = Role::Publish;
    let core = world.nodes[0].as_mut().unwrap();
    for (epoch, client) in [(1, "p"), (2, "q"), (3, "r")] {
        known.session.epoch = epoch;
        known.session.client_id = ClientId::parse(client).unwrap();
        assert_eq!(core.open(now, &known), Opened::Open);
        core.close(now, known.session.id, EndReason::NodeLost).unwrap();
        assert_eq!(core.get(known.session.id).unwrap().session.epoch, epoch);
    }
}

#[test]
fn a_survivor_adopts_and_the_old_owner_yields() {
    let (mut world, known) = pair();
    world.cut.insert(1);
    world.run(limits::DEAD_MS + 6_000, 20);
    let adopted = |event: &Event| matches!(event, Event::Adopted { entries: 1, .. });
    assert_eq!(world.events.iter().filter(|event| adopted(event)).count(), 1, "{:?}", world.events);
    assert!(world.nodes[0].as_ref().unwrap().get(known.session.id).is_some());
    world.cut.clear();
    world.events.clear();
    world.run(limits::DEAD_MS + 20_000, 20);
    assert!(!world.events.iter().any(adopted), "the old owner wants nothing back: {:?}", world.events);
    assert_eq!(world.nodes[0].as_ref().unwrap().digest(), world.nodes[1].as_ref().unwrap().digest());
    world.nodes[0] = None;
    world.run(limits::DEAD_MS + 6_000, 20);
    assert!(world.events.iter().any(adopted), "it is the first one's now, and is adopted when that dies");
}

#[test]
fn nobody_adopts_while_its_own_channel_is_down() {
    let (mut world, _) = pair();
    let now = world.now();
    world.cut.extend([0, 1]);
    world.nodes[0].as_mut().unwrap().channel_down(now);
    world.run(120_000, 50);
    assert!(!world.events.iter().any(|event| matches!(event, Event::Adopted { .. })), "{:?}", world.events);
}

#[test]
fn a_leaving_nodes_entries_are_adopted_immediately() {
    let (mut world, _) = pair();
    let now = world.now();
    world.nodes[1].as_mut().unwrap().leave(now);
    world.drain(1);
    world.nodes[1] = None;
    world.run(1_000, 10);
    assert!(world.events.iter().any(|event| matches!(event, Event::Adopted { entries: 1, .. })), "{:?}", world.events);
}

#[test]
fn closed_sessions_stay_closed_after_a_long_partition() {
    let (mut world, known) = pair();
    let other = world.known("other");
    let now = world.now();
    world.nodes[0].as_mut().unwrap().open(now, &other);
    world.truth.insert(Key::of(&other.session), other.clone());
    world.run(100, 10);
    world.cut.insert(1);
    // The partitioned node's session is closed elsewhere, and the tombstone expires.
    world.truth.remove(&Key::of(&known.session));
    let now = world.now();
    world.nodes[0].as_mut().unwrap().close(now, known.session.id, EndReason::Kicked);
    world.run(limits::TOMBSTONE_MS + 60_000, 100);
    assert_eq!(world.nodes[0].as_ref().unwrap().get(known.session.id), None, "forgotten");
    world.dead.insert(known.session.id);
    world.cut.clear();
    world.run(8_000, 10);
    assert!(world.events.iter().any(|event| matches!(event, Event::Dropped { .. })));
    for at in 0..2 {
        let core = world.nodes[at].as_ref().unwrap();
        assert_eq!(core.get(other.session.id), Some(other.clone()), "node {at}");
        assert_eq!(core.of_client(&Key::of(&known.session)), None, "node {at}");
    }
}

#[test]
fn a_lost_run_ends_all_its_sessions_by_one_change_and_may_come_back() {
    let mut world = World::new(3, 2);
    world.run(2_500, 10);
    let run = |known: &Known| Key::of(&known.session).run;
    let first = world.known("k0");
    let now = world.now();
    for n in 0..100 {
        let mut known = first.clone();
        known.session.id = SessionId::from_bytes([n; 16]);
        known.session.client_id = ClientId::parse(&format!("k{n}")).unwrap();
        world.nodes[usize::from(n) % 2].as_mut().unwrap().open(now, &known);
    }
    world.run(100, 10);
    let now = world.now();
    let before = world.sent;
    assert_eq!(world.nodes[0].as_mut().unwrap().lost(now, &run(&first)), 100);
    world.run(20, 10);
    assert!(world.sent - before <= 6, "one change, not a hundred");
    assert_eq!(world.nodes[1].as_ref().unwrap().size().open, 0);
    let id = SessionId::from_bytes([7; 16]);
    let ended = world.nodes[1].as_ref().unwrap().get(id).unwrap();
    assert_eq!(ended.session.reason, Some(EndReason::NodeLost));
    let now = world.now();
    let mut back = first.clone();
    back.session.id = SessionId::from_bytes([200; 16]);
    world.nodes[1].as_mut().unwrap().open(now, &back);
    world.run(100, 10);
    assert_eq!(world.nodes[0].as_ref().unwrap().of_client(&Key::of(&back.session)), Some(back.session.id));
}

#[test]
fn a_new_node_is_ready_when_it_has_everything_or_is_alone() {
    let mut world = World::new(9, 1);
    world.run(limits::ALONE_MS - 100, 10);
    assert!(!world.nodes[0].as_ref().unwrap().ready());
    world.run(200, 10);
    assert!(world.nodes[0].as_ref().unwrap().ready(), "alone");
    let now = world.now();
    for n in 0..20_000_u32 {
        let mut known = world.known("x");
        known.session.client_id = ClientId::parse(&format!("k{n}")).unwrap();
        world.nodes[0].as_mut().unwrap().open(now, &known);
    }
    world.run(100, 10);
    world.nodes.push(None);
    world.start(1);
    assert!(!world.nodes[1].as_ref().unwrap().ready(), "it knows nothing yet");
    world.run(1_500, 5);
    let old = world.nodes[0].as_ref().unwrap();
    let new = world.nodes[1].as_ref().unwrap();
    assert_eq!((new.ready(), new.size().open, new.digest()), (true, 20_000, old.digest()));
}

#[test]
fn lists_are_paginated_newest_first() {
    let (mut world, _) = pair();
    for n in 0..50 {
        let known = world.known(&format!("p{n}"));
        let now = world.now();
        world.nodes[0].as_mut().unwrap().open(now, &known);
        world.truth.insert(Key::of(&known.session), known);
    }
    let core = world.nodes[0].as_ref().unwrap();
    let stream = StreamId::parse("s1").unwrap();
    for filter in [
        gossip::Filter::default(),
        gossip::Filter { streams: Some(vec![stream.clone(), stream.clone()]), role: Some(Role::Play), node: None },
        gossip::Filter { node: NodeId::parse("n1").ok(), ..gossip::Filter::default() },
    ] {
        let mut paged = Vec::new();
        loop {
            let page = core.list(&filter, paged.last().map(|known: &Known| known.session.id), 7);
            if page.is_empty() {
                break;
            }
            paged.extend(page);
        }
        let mut wanted: Vec<Known> = world.truth.values().cloned().collect();
        wanted.retain(|known| {
            filter.streams.as_ref().is_none_or(|streams| streams.contains(&known.session.stream))
                && filter.role.is_none_or(|role| role == known.session.role)
                && filter.node.as_ref().is_none_or(|node| *node == known.session.node)
        });
        wanted.sort_by_key(|known| std::cmp::Reverse(known.session.id));
        assert_eq!(paged, wanted);
    }
}
