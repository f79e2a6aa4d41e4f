//! One thread that carries media: its public sockets, the connections that came to it first, and the streams that they need.
//!
//! The kernel's hash of a client's address says which thread its datagrams reach; the few that reach another than the one that holds the connection are
//! passed on. A turn takes one batch from every socket that has something, so that a flood on one does not hold up the others. Nothing is allocated for
//! a packet that is sent, and no lock is taken.

mod clients;
mod nodes;
mod peer;
mod streams;
mod tcp;

use super::{
    core::{Gate, IDLE, Mono},
    feed::Feed,
    handshake::{Handshakes, Task},
    ids::{FeedId, Owner},
    metrics::Counts,
    node::Run,
    registry::{Command, Registry},
    socket::{Batch, Public, Train, Udp, Way},
    srtp::Seal,
};
use foldhash::{HashMap, HashSet};
use media::Budget;
use mio::{Events, Interest, Poll, Token, Waker, unix::SourceFd};
use nodes::NodeRun;
use peer::{End, Peer};
use proto::session::EndReason;
use std::{
    collections::VecDeque,
    io,
    os::fd::AsRawFd as _,
    sync::{Arc, mpsc::Receiver},
    time::Duration,
};
use tcp::Connection;
use tokio::sync::mpsc;

/// Between two looks at what is over.
const SWEEP_EVERY: Duration = Duration::from_millis(250);
/// Between two turns of what has a time: pictures that are waited for, packets that are asked for again, checks of nodes.
const TICK_EVERY: Duration = Duration::from_millis(20);
/// After so long somebody who has not got all there is gets more.
const PUMP_EVERY: Duration = Duration::from_millis(5);
/// Readiness events, and commands, taken in one turn.
const EVENTS: usize = 1_024;
const COMMANDS_AT_ONCE: usize = 4_096;
/// Numbers of one kind of socket; the kind is above them in a token.
const KIND_SHIFT: u32 = 56;

/// What a readiness event is about.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
enum Source {
    Wake,
    Public(usize),
    Listener(usize),
    /// A node's socket, by its connection.
    Node(usize),
    Connection(usize),
}

impl Source {
    const fn token(self) -> Token {
        let (kind, at) = match self {
            Self::Wake => (0, 0),
            Self::Public(at) => (1, at),
            Self::Listener(at) => (2, at),
            Self::Node(at) => (3, at),
            Self::Connection(at) => (4, at),
        };
        Token((kind << KIND_SHIFT) | at)
    }

    const fn of(token: Token) -> Self {
        let at = token.0 & ((1 << KIND_SHIFT) - 1);
        match token.0 >> KIND_SHIFT {
            1 => Self::Public(at),
            2 => Self::Listener(at),
            3 => Self::Node(at),
            4 => Self::Connection(at),
            _ => Self::Wake,
        }
    }
}

/// Room that is used again.
#[derive(Default)]
struct Rooms {
    train: Train,
    stun: Vec<u8>,
    reports: Vec<u8>,
    sealed: Vec<u8>,
}

impl Rooms {
    /// Sends the reports that were written, if any.
    fn send_reports(&mut self, seal: &mut Seal, way: &Way) {
        if !self.reports.is_empty() {
            seal.rtcp(&self.reports, &mut self.sealed);
            way.send(&self.sealed, self.sealed.len());
            self.reports.clear();
        }
    }
}

pub(super) struct Thread {
    registry: Arc<Registry>,
    number: usize,
    poll: Poll,
    commands: Receiver<Command>,
    handshakes: Handshakes,
    /// The runs of media nodes that there are connections to.
    runs: Vec<NodeRun>,
    /// Hears of those that are silent.
    silent: mpsc::Sender<Run>,
    udp: Vec<Arc<Udp>>,
    listeners: Vec<mio::net::TcpListener>,
    gate: Gate<Owner>,
    peers: HashMap<u64, Peer>,
    feeds: HashMap<FeedId, Feed>,
    budget: Budget,
    connections: HashMap<u64, Connection>,
    /// Connections without a verified check, oldest first; proved and closed ones among them are passed over.
    unproved: VecDeque<u64>,
    unproved_count: usize,
    /// Taken out while it is read.
    batch: Option<Batch>,
    rooms: Rooms,
    counts: Counts,
    /// Sockets that may have more.
    ready: VecDeque<Source>,
    queued: HashSet<Source>,
    sweep_at: Mono,
    tick_at: Mono,
    ticked_at: Mono,
}

/// What a thread begins with.
pub(super) struct Start {
    pub(super) registry: Arc<Registry>,
    pub(super) number: usize,
    pub(super) public: Public,
    pub(super) budget: Budget,
    pub(super) handshakes: Handshakes,
    pub(super) silent: mpsc::Sender<Run>,
}

impl Thread {
    /// Makes what wakes a thread, before it starts.
    pub(super) fn poll() -> io::Result<(Poll, Waker)> {
        let poll = Poll::new()?;
        let waker = Waker::new(poll.registry(), Source::Wake.token())?;
        Ok((poll, waker))
    }

    /// Registers the sockets.
    pub(super) fn new(start: Start, poll: Poll, commands: Receiver<Command>) -> io::Result<Self> {
        let Start { registry, number, public, budget, handshakes, silent } = start;
        let Public { udp, tcp: mut listeners } = public;
        for (at, one) in udp.iter().enumerate() {
            let fd = one.socket.as_raw_fd();
            poll.registry().register(&mut SourceFd(&fd), Source::Public(at).token(), Interest::READABLE)?;
        }
        for (at, one) in listeners.iter_mut().enumerate() {
            poll.registry().register(one, Source::Listener(at).token(), Interest::READABLE)?;
        }
        Ok(Self {
            counts: Counts::new(&registry.metrics),
            registry,
            number,
            poll,
            commands,
            handshakes,
            runs: Vec::new(),
            silent,
            udp,
            listeners,
            gate: Gate::new(),
            peers: HashMap::default(),
            feeds: HashMap::default(),
            budget,
            connections: HashMap::default(),
            unproved: VecDeque::new(),
            unproved_count: 0,
            batch: Some(Batch::new()),
            rooms: Rooms::default(),
            ready: VecDeque::new(),
            queued: HashSet::default(),
            sweep_at: Mono::ZERO,
            tick_at: Mono::ZERO,
            ticked_at: Mono::ZERO,
        })
    }

    /// Works until the process stops taking WebRTC.
    pub(super) fn run(mut self) {
        let mut events = Events::with_capacity(EVENTS);
        while !self.registry.stopping() {
            if let Err(error) = self.poll.poll(&mut events, Some(self.wait()))
                && error.kind() != io::ErrorKind::Interrupted
            {
                tracing::error!(%error, "a thread cannot wait for WebRTC packets, and ends");
                break;
            }
            events.iter().map(|event| Source::of(event.token())).for_each(|source| self.wants(source));
            self.turn();
            let now = self.registry.now();
            if now >= self.tick_at {
                self.tick_at = now + TICK_EVERY;
                self.tick(now);
            }
            self.pump(now);
            if now >= self.sweep_at {
                self.sweep_at = now + SWEEP_EVERY;
                self.sweep(now);
            }
            self.registry.metrics.count(&mut self.counts);
        }
        let all: Vec<u64> = self.peers.keys().copied().collect();
        all.into_iter().for_each(|number| self.close(number));
    }

    fn wait(&self) -> Duration {
        if !self.ready.is_empty() {
            return Duration::ZERO;
        }
        let now = self.registry.now();
        let again = self.feeds.values().filter_map(|feed| feed.again_at).min();
        let tick = (!self.feeds.is_empty() || !self.peers.is_empty()).then_some(self.tick_at);
        [again, tick].into_iter().flatten().fold(self.sweep_at, Mono::min).saturating_sub(now)
    }

    fn wants(&mut self, source: Source) {
        if source != Source::Wake && self.queued.insert(source) {
            self.ready.push_back(source);
        }
    }

    /// Commands, then one batch from each socket that has something.
    fn turn(&mut self) {
        let now = self.registry.now();
        for _ in 0..COMMANDS_AT_ONCE {
            let Ok(command) = self.commands.try_recv() else { break };
            self.command(now, command);
        }
        for _ in 0..self.ready.len() {
            let Some(source) = self.ready.pop_front() else { return };
            self.queued.remove(&source);
            let more = match source {
                Source::Wake => false,
                Source::Public(at) => self.take_clients(now, at),
                Source::Listener(at) => self.accept(now, at),
                Source::Node(at) => self.take_node(now, at),
                Source::Connection(at) => self.take_connection(now, at as u64),
            };
            if more {
                self.wants(source);
            }
        }
    }

    fn command(&mut self, now: Mono, command: Command) {
        match command {
            Command::Datagram { number, path, outbox, mut bytes } => {
                let owner = Owner { thread: self.number, number };
                if let Err(why) = self.datagram(now, (path, outbox.as_ref()), Some(owner), &mut bytes) {
                    self.counts.drop(why, 1);
                }
            }
            Command::Secured(number, keys) => self.secured(now, number, keys),
            Command::Established(number, alert) => {
                if let Some(Peer { end: End::Client(client), .. }) = self.peers.get_mut(&number) {
                    client.close_alert = Some(alert);
                }
            }
            Command::Closed(number) | Command::End(number) => self.close(number),
            Command::Pull(feed, link) => self.pull(now, feed, &link),
            Command::Upload(number, link) => self.upload(now, number, &link),
            Command::EndFeed(feed) => self.end_feed(feed),
            Command::Subscribe(feed, thread) => self.subscribe(now, feed, thread),
            Command::Unsubscribe(feed, thread) => {
                if let Some(feed) = self.feeds.get_mut(&feed) {
                    feed.others.retain(|other| *other != thread);
                }
            }
            Command::Frames(feed, frames) => {
                if let Some(feed) = self.feeds.get_mut(&feed) {
                    for frame in frames {
                        let pushed = feed.stream.push(frame.clone());
                        feed.schedule(now, &frame, pushed);
                    }
                }
            }
            Command::CachedGop(feed, gop, started) => self.offer_cached_gop(now, feed, gop, &started),
            Command::Renditions(feed, update) => self.update_renditions(now, feed, update),
            Command::Publisher(number, update) => self.update_publisher(now, number, update),
            Command::Keyframe(feed) => {
                if let Some(feed) = self.feeds.get_mut(&feed) {
                    feed.wants_key = true;
                }
            }
        }
    }

    /// Acts on what is over.
    fn sweep(&mut self, now: Mono) {
        let over = |peer: &Peer| match &peer.end {
            End::Client(client) => {
                client.paths.silent_for(now) >= IDLE
                    || client.doubted.is_some_and(|until| now >= until)
                    || client.lease.session.ended.is_cancelled()
            }
            End::Node(_) => false,
        };
        let due: Vec<u64> = self.peers.iter().filter(|(_, peer)| over(peer)).map(|(number, _)| *number).collect();
        due.into_iter().for_each(|number| self.close(number));
        let (here, peers) = (self.number, &self.peers);
        self.gate.keep(|_, owner| owner.thread != here || peers.contains_key(&owner.number));
        self.leave_unwatched(now);
        for feed in self.feeds.values_mut() {
            feed.stream.evict();
            feed.renditions.evict();
        }
        self.sweep_connections(now);
        if self.number == 0 {
            self.registry.sweep();
        }
    }

    /// Ends a connection, and what ends with it.
    fn close(&mut self, number: u64) {
        let Some(peer) = self.peers.remove(&number) else { return };
        let owner = Owner { thread: self.number, number };
        // A media node is told by its API: SRS dies of a session that two end at once.
        self.handshakes.send(owner, Task::End { tell: peer.lease().is_some() });
        let now = self.registry.now();
        if let Some(feed) = self.feeds.get_mut(&peer.feed) {
            feed.leave(now, number);
        }
        match peer.end {
            End::Client(mut client) => {
                if peer.keys.is_some() && client.paths.silent_for(now) < IDLE {
                    client.lease.end_reason = EndReason::ClientLeft;
                }
                if let (Some(way), Some(alert)) = (&peer.way, &client.close_alert) {
                    way.send(alert, alert.len());
                }
                let session = client.lease.session.id();
                self.registry.metrics.of(client.lease.session.role).dec();
                tracing::debug!(session.id = %session, "a WebRTC connection is over");
                if client.lease.session.is_publisher() {
                    self.feeds.remove(&peer.feed);
                }
                if let Some(upload) = peer.partner {
                    self.close(upload);
                }
            }
            End::Node(node) => {
                let fd = node.socket.socket.as_raw_fd();
                if let Err(error) = self.poll.registry().deregister(&mut SourceFd(&fd)) {
                    tracing::debug!(%error, "a socket was not watched");
                }
                self.leave_run(node.run);
                if let Some(feed) = self.feeds.get_mut(&peer.feed) {
                    feed.sources.retain(|source| *source != number);
                }
                // An upload that was replaced was not lost, nor was one whose publisher has left.
                let lost = peer.partner.is_none_or(|client| {
                    let client = self.peers.get_mut(&client);
                    client.is_some_and(|client| client.partner.take_if(|upload| *upload == number).is_some())
                });
                if lost {
                    node.lost.cancel();
                }
            }
        }
    }
}
