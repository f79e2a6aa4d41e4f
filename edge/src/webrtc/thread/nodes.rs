//! Connections to media nodes.

use super::{
    Source, Thread,
    peer::{End, Flow, Peer},
};
use crate::webrtc::{
    core::{Drop, Mono, Path, Peer as Address},
    handshake::Task,
    ids::{FeedId, Owner},
    intake::Intake,
    node::{Node, NodeLink, Run},
    sink::Sink,
};
use mio::{Interest, unix::SourceFd};
use proto::wire::{
    rtp::is_rtcp,
    sdp::{Format, NODE_AUDIO, NODE_VIDEO},
    stun::is_stun,
};
use quinn_udp::BATCH_SIZE;
use std::{io::ErrorKind, net::SocketAddr, os::fd::AsRawFd as _, time::Duration};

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
        let intake = Intake::new([format(NODE_AUDIO), format(NODE_VIDEO)], false);
        let source = self.connect(now, feed, link, Flow::In(Box::new(intake)), None);
        self.feed(now, feed).sources.extend(source);
    }

    /// Sends a publisher's stream to a node.
    pub(super) fn connect_upload(&mut self, now: Mono, feed: FeedId, link: &NodeLink, client: u64) -> Option<u64> {
        let [sound, pictures] = link.to.sources;
        let formats = [(NODE_AUDIO, sound), (NODE_VIDEO, pictures)].map(|(format, source)| Some((format, source?)));
        self.connect(now, feed, link, Flow::Out(Sink::node(formats)), Some(client))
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
        self.peers.insert(number, Peer { end, flow, feed, way, keys: None, partner, consent_ends: Mono::MAX });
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
        let (mut gone, mut done) = (Vec::new(), Vec::new());
        for (number, peer) in &mut self.peers {
            if let End::Node(node) = &mut peer.end
                && (node.lost.is_cancelled() || !node.check(now, &mut self.rooms.stun))
            {
                gone.push(*number);
            }
            let (Flow::In(intake), Some(keys), Some(way)) = (&mut peer.flow, &mut peer.keys, &peer.way) else {
                continue;
            };
            let Some(feed) = self.feeds.get_mut(&peer.feed) else { continue };
            let quality = intake.feedback(now, feed, &mut self.rooms.reports);
            if let End::Client(client) = &peer.end {
                client.lease.session.traffic.measured(quality);
            }
            done.push((peer.feed, intake.poll(now, feed)));
            self.rooms.send_reports(&mut keys.0, way);
        }
        for (feed, frames) in done {
            self.replicate(feed, &frames);
        }
        self.count_drops();
        for number in gone {
            self.close(number);
        }
    }
}
