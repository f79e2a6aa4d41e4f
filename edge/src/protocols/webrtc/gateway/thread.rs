//! Runs a data thread, which owns its public sockets, the connections that reached it first, and their feeds.
//!
//! The kernel assigns datagrams to threads by the client's address. Those of another thread's connection are forwarded to it.
//! Each turn reads one batch from every ready socket, so that a flood on one does not delay the others. Sending a packet takes no
//! allocation and no lock, except for RTX, TCP and a full socket.

mod clients;
mod fanout;
mod monitor;
mod nodes;
mod peer;
mod streams;
mod tcp;

pub(super) use monitor::NodeMonitor;

use super::{
    core::{Gate, IDLE, LinkSpeed, Mono, Round},
    feed::{Feed, Urgency},
    handshake::{Handshakes, Task},
    ids::{FeedId, Owner},
    mailbox::Receiver,
    metrics::Counts,
    registry::{Command, Registry},
    send_queue::SendQueue,
    socket::{Batch, Destination, Public, Udp},
    srtp::Encryptor,
};
use crate::net::socket::WaitTime;
use foldhash::{HashMap, HashSet};
use media::Budget;
use mio::{Events, Interest, Poll, Token, Waker, unix::SourceFd};
use peer::{End, Peer};
use proto::session::EndReason;
use std::{collections::VecDeque, io, os::fd::AsRawFd as _, sync::Arc, time::Duration};
use tcp::TcpConnections;

/// How often ended connections and feeds are removed.
const SWEEP_INTERVAL: Duration = Duration::from_millis(250);
const IDLE_SWEEP_INTERVAL: Duration = Duration::from_secs(5);
/// How often timers run: reordering, NACKs and ICE checks.
const TICK_INTERVAL: Duration = Duration::from_millis(20);
/// How soon a paced receiver gets more.
const PACING_INTERVAL: Duration = Duration::from_millis(5);
/// The limits on readiness events and commands per turn.
const EVENTS: usize = 1_024;
const COMMANDS_AT_ONCE: usize = 4_096;
/// A token has the socket's kind above this many bits.
const KIND_SHIFT: u32 = 56;

/// The source of a readiness event.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
enum Socket {
    Wake,
    Public(usize),
    Listener(usize),
    /// A node's socket, by its connection.
    Node(usize),
    Connection(usize),
}

impl Socket {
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

/// The sockets that may have more to read, each once.
#[derive(Default)]
struct ReadyQueue {
    order: VecDeque<Socket>,
    queued: HashSet<Socket>,
}

impl ReadyQueue {
    fn push(&mut self, source: Socket) {
        if source != Socket::Wake && self.queued.insert(source) {
            self.order.push_back(source);
        }
    }

    fn pop(&mut self) -> Option<Socket> {
        self.order.pop_front().inspect(|source| _ = self.queued.remove(source))
    }
}

/// Reused buffers.
#[derive(Default)]
struct Scratch {
    batch: SendQueue,
    stun: Vec<u8>,
    reports: Vec<u8>,
    sealed: Vec<u8>,
}

impl Scratch {
    /// Encrypts and sends the pending RTCP, if any.
    fn send_reports(&mut self, seal: &mut Encryptor, destination: &Destination) {
        if !self.reports.is_empty() {
            seal.rtcp(&self.reports, &mut self.sealed);
            self.batch.sent.messages += u64::from(destination.send(&self.sealed, self.sealed.len()));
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
    nodes: NodeMonitor,
    udp: Vec<Arc<Udp>>,
    listeners: Vec<mio::net::TcpListener>,
    gate: Gate<Owner>,
    peers: HashMap<u64, Peer>,
    feeds: HashMap<FeedId, Feed>,
    budget: Budget,
    tcp: TcpConnections,
    /// Taken out while it is read.
    batch: Option<Batch>,
    scratch: Scratch,
    counts: Counts,
    round: Round,
    link_speed: LinkSpeed,
    /// A public socket is full.
    awaits_writable: bool,
    link_wait: WaitTime,
    ready: ReadyQueue,
    sweep_at: Mono,
    tick_at: Mono,
}

pub(super) struct Start {
    pub(super) registry: Arc<Registry>,
    pub(super) number: usize,
    pub(super) public: Public,
    pub(super) budget: Budget,
    pub(super) handshakes: Handshakes,
    pub(super) nodes: NodeMonitor,
    pub(super) link_wait: WaitTime,
}

impl Thread {
    /// The waker is needed before the thread starts.
    pub(super) fn poll() -> io::Result<(Poll, Waker)> {
        let poll = Poll::new()?;
        let waker = Waker::new(poll.registry(), Socket::Wake.token())?;
        Ok((poll, waker))
    }

    /// Registers the sockets.
    pub(super) fn new(start: Start, poll: Poll, commands: Receiver<Command>) -> io::Result<Self> {
        let Start { registry, number, public, budget, handshakes, nodes, link_wait } = start;
        let Public { udp, tcp: mut listeners } = public;
        for (at, one) in udp.iter().enumerate() {
            let fd = one.socket.as_raw_fd();
            poll.registry().register(&mut SourceFd(&fd), Socket::Public(at).token(), Interest::READABLE)?;
        }
        for (at, one) in listeners.iter_mut().enumerate() {
            poll.registry().register(one, Socket::Listener(at).token(), Interest::READABLE)?;
        }
        Ok(Self {
            counts: Counts::new(&registry.metrics),
            registry,
            number,
            poll,
            commands,
            handshakes,
            nodes,
            udp,
            listeners,
            gate: Gate::new(),
            peers: HashMap::default(),
            feeds: HashMap::default(),
            budget,
            tcp: TcpConnections::default(),
            batch: Some(Batch::new()),
            scratch: Scratch::default(),
            round: Round::new(),
            link_speed: LinkSpeed::default(),
            awaits_writable: false,
            link_wait,
            ready: ReadyQueue::default(),
            sweep_at: Mono::ZERO,
            tick_at: Mono::ZERO,
        })
    }

    /// Runs until the gateway stops.
    pub(super) fn run(mut self) -> io::Result<()> {
        let mut events = Events::with_capacity(EVENTS);
        while !self.registry.stopping() {
            if let Err(error) = self.poll.poll(&mut events, Some(self.wait()))
                && error.kind() != io::ErrorKind::Interrupted
            {
                return Err(error);
            }
            events.iter().map(|event| Socket::of(event.token())).for_each(|source| self.ready.push(source));
            self.turn();
            let now = self.registry.now();
            if now >= self.tick_at {
                self.tick_at = now + TICK_INTERVAL;
                self.tick(now);
            }
            self.pump(now);
            if now >= self.sweep_at {
                self.sweep_at = now + SWEEP_INTERVAL;
                self.sweep(now);
            }
            self.registry.metrics.count(&mut self.counts);
        }
        let all: Vec<u64> = self.peers.keys().copied().collect();
        all.into_iter().for_each(|number| self.close(number));
        Ok(())
    }

    fn wait(&self) -> Duration {
        if !self.ready.order.is_empty() {
            return Duration::ZERO;
        }
        if self.awaits_writable {
            // Linux reports writability only once half of the buffer is free, which takes long on a slow link.
            return PACING_INTERVAL;
        }
        if self.round.started_at().is_some() {
            return Duration::ZERO;
        }
        // The first thread also sweeps the registry.
        if self.number != 0 && self.feeds.is_empty() && self.peers.is_empty() && self.tcp.is_empty() {
            return IDLE_SWEEP_INTERVAL;
        }
        let now = self.registry.now();
        let again = self.feeds.values().filter_map(|feed| feed.fresh.then_some(now).or(feed.again_at)).min();
        let tick = (!self.feeds.is_empty() || !self.peers.is_empty()).then_some(self.tick_at);
        [again, tick].into_iter().flatten().fold(self.sweep_at, Mono::min).saturating_sub(now)
    }

    /// Handles commands, and then one batch from each ready socket.
    fn turn(&mut self) {
        let now = self.registry.now();
        for _ in 0..COMMANDS_AT_ONCE {
            let Some(command) = self.commands.try_recv() else { break };
            self.command(now, command);
        }
        for _ in 0..self.ready.order.len() {
            let Some(source) = self.ready.pop() else { return };
            let more = match source {
                Socket::Wake => false,
                Socket::Public(at) => self.take_clients(now, at),
                Socket::Listener(at) => self.accept(now, at),
                Socket::Node(at) => self.take_node(now, at),
                Socket::Connection(at) => self.take_connection(now, at as u64),
            };
            if more {
                self.ready.push(source);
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
            Command::Abandon(number) => self.abandon(now, number),
            Command::Pull(feed, link) => self.pull(now, feed, &link),
            Command::Upload(number, link) => self.upload(now, number, link),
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
            Command::Append(feed, frames) => self.append(now, feed, frames),
            Command::CachedGop(feed, gop, started) => self.offer_cached_gop(now, feed, gop, &started),
            Command::Renditions(feed, update) => self.update_renditions(now, feed, update),
            Command::Publisher(number, update) => self.update_publisher(now, number, update),
            Command::Keyframe(feed) => {
                if let Some(feed) = self.feeds.get_mut(&feed) {
                    feed.request_keyframe(Urgency::Normal);
                }
            }
        }
    }

    /// Removes the connections and feeds that have ended or timed out.
    fn sweep(&mut self, now: Mono) {
        let over = |peer: &Peer| match &peer.end {
            End::Client(client) => {
                client.paths.silent_for(now) >= IDLE
                    || client.closing_until.is_some_and(|until| now >= until)
                    || client.lease.session.ended.is_cancelled()
            }
            End::Node(_) => false,
        };
        let due: Vec<u64> = self.peers.iter().filter(|(_, peer)| over(peer)).map(|(number, _)| *number).collect();
        due.into_iter().for_each(|number| self.close(number));
        // The registry is asked only about other threads' connections, because that takes a lock.
        self.gate.keep(|_, owner| self.peers.contains_key(&owner.number) || self.registry.is_held(*owner));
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

    /// Closes a connection. A publisher's push closes with it.
    fn close(&mut self, number: u64) {
        let Some(peer) = self.peers.remove(&number) else { return };
        let owner = Owner { thread: self.number, number };
        // A node's session is ended through its API only, because SRS crashes if two parties end one at once.
        self.handshakes.send(owner, Task::End { tell: peer.lease().is_some() });
        let now = self.registry.now();
        if let Some(feed) = self.feeds.get_mut(&peer.feed) {
            feed.leave(now, number);
        }
        match peer.end {
            End::Client(mut client) => {
                self.registry.release(owner);
                if peer.keys.is_some() && client.paths.silent_for(now) < IDLE {
                    client.lease.end_reason = EndReason::ClientLeft;
                }
                if let (Some(destination), Some(alert)) = (&peer.destination, &client.close_alert) {
                    destination.send(alert, alert.len());
                }
                let session = client.lease.session.id();
                self.registry.metrics.of(client.lease.session.role).dec();
                tracing::debug!(session.id = %session, "WebRTC connection closed");
                if client.lease.session.is_publisher() {
                    self.feeds.remove(&peer.feed);
                }
                peer.partner.into_iter().for_each(|upload| self.close(upload));
                if client.is_abandoned {
                    client.lease.detach();
                }
            }
            End::Node(node) => {
                let fd = node.socket.socket.as_raw_fd();
                if let Err(error) = self.poll.registry().deregister(&mut SourceFd(&fd)) {
                    tracing::debug!(%error, "cannot deregister a socket");
                }
                self.nodes.leave(node.run);
                if let Some(feed) = self.feeds.get_mut(&peer.feed) {
                    feed.sources.retain(|source| *source != number);
                }
                // A push is not lost if it was replaced, or if its publisher has left.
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
