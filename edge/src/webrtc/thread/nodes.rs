//! Connections to media nodes.

use super::{
    Source, Thread,
    clients::{End, Flow, Peer},
};
use crate::webrtc::{
    core::{Drop, Medium, Mono, Path, Peer as Address},
    dtls::Certificate,
    handshake::{Owner, Task, Terms},
    intake::Intake,
    registry::FeedId,
    sink::Sink,
    socket::{Udp, Way},
};
use mio::{Interest, unix::SourceFd};
use proto::{
    NodeId, ServiceId,
    wire::{
        rtp::is_rtcp,
        sdp::{Format, NODE_AUDIO, NODE_VIDEO, NodeAnswer},
        stun::{Class, IntegrityKey, Message, Writer, is_stun, kind},
    },
};
use quinn_udp::BATCH_SIZE;
use serde::{Deserialize, Serialize};
use std::{
    io::{self, ErrorKind},
    net::SocketAddr,
    os::fd::AsRawFd as _,
    sync::Arc,
    time::Duration,
};
use tokio_util::sync::CancellationToken;

/// A node that has sent nothing for so long is asked by one of its sessions, and again after the same time.
const ASK_AFTER: Duration = Duration::from_millis(50);
/// One that has not answered by then is to be looked at, and again after the other time.
const SILENT_AFTER: Duration = Duration::from_millis(150);
const SILENT_AGAIN: Duration = Duration::from_millis(500);
/// A thread that was held up for so long has heard nobody.
const HELD_UP: Duration = Duration::from_millis(60);

/// One run of a media node, with all connections to it: SRS may be silent on one of them for its own reasons, but not on all.
#[derive(Debug)]
pub(super) struct NodeRun {
    run: Run,
    connections: usize,
    received_at: Mono,
    ask_at: Mono,
    /// The connection that was asked last.
    asked: u64,
    reported_at: Mono,
}

impl Thread {
    /// Takes a stream from a node, besides the sources that it has: the one that brings something new is passed on.
    pub(super) fn pull(&mut self, now: Mono, feed: FeedId, link: &NodeLink) {
        let format = |payload_type| Some(Format { payload_type, ..Format::default() });
        let intake = Intake::of_node([format(NODE_AUDIO), format(NODE_VIDEO)], self.feed(now, feed));
        let source = self.connect(now, feed, link, Flow::In(intake), None);
        self.feed(now, feed).sources.extend(source);
    }

    /// Sends a publisher's stream to a node.
    pub(super) fn connect_upload(&mut self, now: Mono, feed: FeedId, link: &NodeLink, client: u64) -> Option<u64> {
        let [sound, pictures] = link.to.sources;
        let formats = [(NODE_AUDIO, sound), (NODE_VIDEO, pictures)].map(|(format, source)| Some((format, source?)));
        self.connect(now, feed, link, Flow::Out(Sink::new(formats, true)), Some(client))
    }

    /// Sends a publisher's stream to another node than before.
    pub(super) fn upload(&mut self, now: Mono, client: u64, link: &NodeLink) {
        let Some(peer) = self.peers.get_mut(&client) else { return };
        let (feed, before) = (peer.feed, peer.partner.take());
        let upload = self.connect_upload(now, feed, link, client);
        if let Some(peer) = self.peers.get_mut(&client) {
            peer.partner = upload;
        }
        before.into_iter().for_each(|before| self.close(before));
    }

    /// Opens a connection to a node; `None` when there is no socket for it.
    fn connect(&mut self, now: Mono, feed: FeedId, link: &NodeLink, flow: Flow, partner: Option<u64>) -> Option<u64> {
        let number = self.registry.number();
        let run = self.join_run(now, &link.run);
        let opened = Node::new(now, link, run).and_then(|node| {
            let token = Source::Node(usize::try_from(number).unwrap_or_default()).token();
            let fd = node.socket.socket.as_raw_fd();
            self.poll.registry().register(&mut SourceFd(&fd), token, Interest::READABLE).map(|()| node)
        });
        let mut node = match opened {
            Ok(node) => node,
            Err(error) => {
                tracing::error!(%error, node = %link.to.at, "no socket towards a media node: {error}");
                self.leave_run(run);
                link.lost.cancel();
                return None;
            }
        };
        // The first at once: a stream may be waiting to go on.
        node.check(now, &mut self.rooms.stun);
        let way = Some(node.way.clone());
        let end = End::Node(Box::new(node));
        self.feed(now, feed);
        self.peers.insert(number, Peer { end, flow, feed, way, keys: None, partner });
        Some(number)
    }

    /// The place of a run in the list, for one connection more.
    fn join_run(&mut self, now: Mono, run: &Run) -> usize {
        let known = self.runs.iter().position(|one| one.run == *run && one.connections > 0);
        let at = known.or_else(|| self.runs.iter().position(|one| one.connections == 0)).unwrap_or(self.runs.len());
        let fresh = || NodeRun {
            run: run.clone(),
            connections: 0,
            received_at: now,
            ask_at: now,
            asked: 0,
            reported_at: Mono::ZERO,
        };
        match self.runs.get_mut(at) {
            Some(one) if known.is_none() => *one = fresh(),
            Some(_) => {}
            None => self.runs.push(fresh()),
        }
        if let Some(one) = self.runs.get_mut(at) {
            one.connections += 1;
        }
        at
    }

    pub(super) fn leave_run(&mut self, at: usize) {
        if let Some(one) = self.runs.get_mut(at) {
            one.connections = one.connections.saturating_sub(1);
        }
    }

    /// Asks nodes that are silent, one connection after the other, and tells of those that do not answer.
    fn watch_runs(&mut self, now: Mono) {
        let held_up = now.saturating_sub(self.ticked_at) >= HELD_UP;
        self.ticked_at = now;
        for (at, run) in self.runs.iter_mut().enumerate().filter(|(_, run)| run.connections > 0) {
            if held_up {
                run.received_at = now;
            }
            let silent = now.saturating_sub(run.received_at);
            if silent < ASK_AFTER || now < run.ask_at {
                continue;
            }
            let known = self.peers.iter_mut().filter_map(|(number, peer)| match &mut peer.end {
                End::Node(node) if node.run == at && node.terms.is_none() => Some((*number, node)),
                End::Node(_) | End::Client(_) => None,
            });
            // A session that the node has not answered yet proves nothing.
            let Some((number, node)) = known.min_by_key(|(number, _)| (*number <= run.asked, *number)) else {
                run.received_at = now;
                continue;
            };
            node.check_at = Mono::ZERO;
            (run.asked, run.ask_at) = (number, now + ASK_AFTER);
            if silent >= SILENT_AFTER && now >= run.reported_at + SILENT_AGAIN {
                run.reported_at = now;
                if self.silent.try_send(run.run.clone()).is_err() {
                    tracing::warn!("too many media nodes are silent at once: one is looked at later");
                }
            }
        }
    }

    /// Takes one batch from a node's socket. True: there may be more.
    pub(super) fn take_node(&mut self, now: Mono, at: usize) -> bool {
        let number = at as u64;
        let Some(Peer { end: End::Node(node), .. }) = self.peers.get(&number) else { return false };
        let (socket, run, Some(mut batch)) = (node.socket.clone(), node.run, self.batch.take()) else { return false };
        let count = match socket.receive(&mut batch) {
            Ok(count) => count,
            Err(error) => {
                self.batch = Some(batch);
                if error.kind() == ErrorKind::ConnectionRefused {
                    // The node's machine says that nobody listens there any more.
                    tracing::debug!("a media node's WebRTC port is closed");
                    self.close(number);
                }
                return false;
            }
        };
        if let Some(run) = self.runs.get_mut(run).filter(|_| count > 0) {
            run.received_at = now;
        }
        for (bytes, meta) in batch.received(count) {
            for one in bytes.chunks_mut(meta.stride.max(1)) {
                if let Err(why) = self.node_datagram(now, number, meta.addr, one) {
                    self.counts.drop(why, 1);
                }
            }
        }
        self.batch = Some(batch);
        count == BATCH_SIZE
    }

    fn node_datagram(&mut self, now: Mono, number: u64, from: SocketAddr, bytes: &mut [u8]) -> Result<(), Drop> {
        let path = Path { peer: Address::Udp(from), local: None };
        match bytes.first() {
            Some(128..=191) if is_rtcp(bytes) => self.rtcp(now, number, path, bytes),
            Some(128..=191) => self.rtp(now, number, path, bytes),
            _ if is_stun(bytes) => {
                if let Some(Peer { end: End::Node(node), way: Some(way), .. }) = self.peers.get_mut(&number)
                    && let Some(terms) = node.answered(now, bytes)
                {
                    self.handshakes.send(Owner { thread: self.number, number }, Task::Begin(terms, way.clone()));
                }
                Ok(())
            }
            _ => {
                if let Some(way) = self.peers.get(&number).and_then(|peer| peer.way.clone()) {
                    self.handshakes.send(Owner { thread: self.number, number }, Task::Datagram(way, (&*bytes).into()));
                }
                Ok(())
            }
        }
    }

    /// What has a time: checks of nodes, what senders are told, pictures that are not waited for any longer.
    pub(super) fn tick(&mut self, now: Mono) {
        self.watch_runs(now);
        let unix = kit::clock::since_epoch();
        let (mut gone, mut done) = (Vec::new(), Vec::new());
        for (number, peer) in &mut self.peers {
            if let End::Node(node) = &mut peer.end
                && (node.lost.is_cancelled() || !node.check(now, &mut self.rooms.stun))
            {
                gone.push(*number);
            }
            let Some(feed) = self.feeds.get_mut(&peer.feed) else { continue };
            let consents = peer.consents(now);
            let (Some(keys), Some(way)) = (&mut peer.keys, &peer.way) else { continue };
            match (&mut peer.flow, &peer.end) {
                (Flow::In(intake), end) => {
                    let quality = intake.feedback(now, feed, &mut self.rooms.reports);
                    if let End::Client(client) = end {
                        client.lease.session.traffic.measured(quality);
                    }
                    let mut bursts = Vec::new();
                    Medium::ALL.into_iter().for_each(|medium| intake.join(now, feed, medium, &mut bursts));
                    for assembler in &mut feed.assemblers {
                        assembler.flush(now, &mut bursts);
                    }
                    if !bursts.is_empty() {
                        done.push((peer.feed, bursts));
                    }
                }
                // While a stream is silent, this is how its viewers know that their edge is there.
                (Flow::Out(sink), End::Client(_)) if consents => sink.report(now, unix, feed, &mut self.rooms.reports),
                (Flow::Out(_), _) => {}
            }
            self.rooms.send_reports(&mut keys.0, way);
        }
        for (feed, bursts) in done {
            self.publish(now, feed, bursts);
        }
        self.count_drops();
        for number in gone {
            self.close(number);
        }
    }
}

/// Between two checks until the node has answered, and after that: SRS forgets whom it does not hear for 30 s.
const CHECK_FIRST: Duration = Duration::from_millis(100);
const CHECK_EVERY: Duration = Duration::from_secs(1);
/// A session that a node answers no check of for so long is gone.
const GONE_AFTER: Duration = Duration::from_secs(4);
/// RFC 8445's priority of a host's only candidate.
const PRIORITY: u32 = (126 << 24) | (0xffff << 8) | 255;

/// A node and its run.
pub(crate) type Run = (NodeId, ServiceId);

/// How to reach a session that a node accepted.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct NodeSession {
    pub(crate) at: SocketAddr,
    /// The ufrag that the edge gave itself in its offer.
    pub(crate) ufrag: String,
    pub(crate) answer: NodeAnswer,
    /// Whose packets are sent there: sound, pictures.
    pub(crate) sources: [Option<u32>; 2],
}

/// A session that a node accepted, for the thread that connects to it.
pub(crate) struct NodeLink {
    pub(crate) run: Run,
    /// Cancelled when the connection is over and was not replaced.
    pub(crate) lost: CancellationToken,
    pub(crate) to: NodeSession,
    /// The certificate of the edge's offer.
    pub(in crate::webrtc) certificate: Arc<Certificate>,
}

pub(crate) struct Node {
    pub(crate) socket: Arc<Udp>,
    pub(crate) way: Way,
    pub(crate) lost: CancellationToken,
    /// The place of its run in the thread's list.
    pub(crate) run: usize,
    username: String,
    key: IntegrityKey,
    check_at: Mono,
    pub(crate) received_at: Mono,
    /// What the handshake takes, until the node has answered.
    terms: Option<Terms>,
}

impl Node {
    /// Opens a socket.
    pub(crate) fn new(now: Mono, link: &NodeLink, run: usize) -> io::Result<Self> {
        let socket = Arc::new(Udp::node(link.to.at)?);
        let terms = Terms {
            certificate: link.certificate.clone(),
            active: true,
            fingerprints: link.to.answer.fingerprints.clone(),
        };
        Ok(Self {
            way: Way::Udp { socket: socket.clone(), to: link.to.at, from: None },
            socket,
            lost: link.lost.clone(),
            run,
            username: format!("{}:{}", link.to.answer.ufrag, link.to.ufrag),
            key: IntegrityKey::new(&link.to.answer.password),
            check_at: now,
            received_at: now,
            terms: Some(terms),
        })
    }

    /// Sends a check when one is due. False: the node is gone.
    pub(crate) fn check(&mut self, now: Mono, room: &mut Vec<u8>) -> bool {
        if now.saturating_sub(self.received_at) >= GONE_AFTER {
            return false;
        }
        if now >= self.check_at {
            self.check_at = now + if self.terms.is_some() { CHECK_FIRST } else { CHECK_EVERY };
            let transaction = kit::random::bytes();
            Writer::binding(Class::Request, &transaction, room)
                .attribute(kind::USERNAME, self.username.as_bytes())
                .attribute(kind::PRIORITY, &PRIORITY.to_be_bytes())
                .attribute(kind::ICE_CONTROLLING, &[0; 8])
                .attribute(kind::USE_CANDIDATE, &[])
                .integrity(&self.key)
                .fingerprint();
            // A refused port is told by the next receive.
            self.way.send(room, room.len());
        }
        true
    }

    /// The node answered a check: the handshake that can begin now.
    pub(crate) fn answered(&mut self, now: Mono, datagram: &[u8]) -> Option<Terms> {
        let message = Message::parse(datagram).ok().filter(Message::is_success)?;
        message.verify(&self.key).ok()?;
        self.received_at = now;
        self.terms.take()
    }
}
