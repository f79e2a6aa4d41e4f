//! Runs a data thread's connections to media nodes: the pulls that fill its feeds, and the pushes of its publishers.

use super::{
    Socket, Thread,
    peer::{End, Flow, Peer},
};
use crate::protocols::webrtc::gateway::{
    core::{Drop, Mono, Path, Peer as Address, Ssrc},
    handshake::Task,
    ice::{Node, NodeLink},
    ids::{FeedId, Owner},
    intake::{Intake, SentBy},
    send::{NodeSender, Sender},
};
use mio::{Interest, unix::SourceFd};
use proto::wire::{
    rtp::is_rtcp,
    sdp::{Format, NODE_AUDIO, NODE_VIDEO},
    stun::is_stun,
};
use quinn_udp::BATCH_SIZE;
use std::{io::ErrorKind, net::SocketAddr, os::fd::AsRawFd as _};

impl Thread {
    /// Adds a pull to a feed. Of several pulls, the one with new media is forwarded.
    pub(super) fn pull(&mut self, now: Mono, feed: FeedId, link: &NodeLink) {
        let format = |payload_type| Some(Format { payload_type, ..Format::default() });
        let intake = Intake::new([format(NODE_AUDIO), format(NODE_VIDEO)], SentBy::Node);
        let source = self.connect(now, feed, link, Flow::In(Box::new(intake)), None);
        self.feed(now, feed).sources.extend(source);
    }

    /// Opens a publisher's push.
    fn connect_upload(&mut self, now: Mono, feed: FeedId, link: &NodeLink, client: u64) -> Option<u64> {
        let [audio, video] = link.to.sources;
        let formats = [(NODE_AUDIO, audio), (NODE_VIDEO, video)].map(|(format, source)| Some((format, Ssrc(source?))));
        self.connect(now, feed, link, Flow::Out(Sender::Node(Box::new(NodeSender::new(formats.into())))), Some(client))
    }

    /// Opens a publisher's push or moves it to another node, once the publisher has completed DTLS.
    pub(super) fn upload(&mut self, now: Mono, client: u64, link: Box<NodeLink>) {
        let Some(peer) = self.peers.get_mut(&client) else { return };
        if let (End::Client(client), None) = (&mut peer.end, &peer.keys) {
            client.upload = Some(link);
            return;
        }
        let feed = peer.feed;
        let before = peer.partner.take();
        let upload = self.connect_upload(now, feed, &link, client);
        if let Some(peer) = self.peers.get_mut(&client) {
            peer.partner = upload;
        }
        before.into_iter().for_each(|before| self.close(before));
    }

    /// Opens a connection to a node; `None` when there is no socket for it.
    fn connect(&mut self, now: Mono, feed: FeedId, link: &NodeLink, flow: Flow, partner: Option<u64>) -> Option<u64> {
        let number = self.registry.number();
        let run = self.nodes.join(now, &link.run);
        let opened = Node::new(now, link, run).and_then(|node| {
            let token = Socket::Node(usize::try_from(number).unwrap_or_default()).token();
            let fd = node.socket.socket.as_raw_fd();
            self.poll.registry().register(&mut SourceFd(&fd), token, Interest::READABLE).map(|()| node)
        });
        let mut node = match opened {
            Ok(node) => node,
            Err(error) => {
                tracing::error!(%error, node = %link.to.at, "cannot open a socket to a media node: {error}");
                self.nodes.leave(run);
                link.lost.cancel();
                return None;
            }
        };
        // The first check goes out at once, because a failover may be waiting.
        node.check(now, &mut self.scratch.stun);
        let destination = Some(node.destination.clone());
        let end = End::Node(Box::new(node));
        self.feed(now, feed);
        self.peers.insert(number, Peer { end, flow, feed, destination, keys: None, partner, consent_ends: Mono::MAX });
        Some(number)
    }

    /// Reads one batch from a node's socket. Returns whether there may be more.
    pub(super) fn take_node(&mut self, now: Mono, at: usize) -> bool {
        let number = at as u64;
        let Some(Peer { end: End::Node(node), .. }) = self.peers.get(&number) else { return false };
        let socket = node.socket.clone();
        let run = node.run;
        let Some(mut batch) = self.batch.take() else { return false };
        let count = match socket.receive(&mut batch) {
            Ok(count) => count,
            Err(error) => {
                self.batch = Some(batch);
                if error.kind() == ErrorKind::ConnectionRefused {
                    // ICMP port unreachable.
                    tracing::debug!("a media node's WebRTC port is closed");
                    self.close(number);
                }
                return false;
            }
        };
        if count > 0 {
            self.nodes.received(now, run);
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
                if let Some(Peer { end: End::Node(node), destination: Some(destination), .. }) =
                    self.peers.get_mut(&number)
                    && let Some(terms) = node.answered(now, bytes)
                {
                    self.handshakes
                        .send(Owner { thread: self.number, number }, Task::Begin(terms, destination.clone()));
                }
                Ok(())
            }
            _ => {
                if let Some(destination) = self.peers.get(&number).and_then(|peer| peer.destination.clone()) {
                    self.handshakes
                        .send(Owner { thread: self.number, number }, Task::Datagram(destination, (&*bytes).into()));
                }
                Ok(())
            }
        }
    }

    /// Runs the timers: ICE checks, RTCP feedback and reordering.
    pub(super) fn tick(&mut self, now: Mono) {
        self.nodes.tick(now, &mut self.peers);
        let mut gone = Vec::new();
        let mut done = Vec::new();
        for (number, peer) in &mut self.peers {
            if let End::Node(node) = &mut peer.end
                && (node.lost.is_cancelled() || !node.check(now, &mut self.scratch.stun))
            {
                gone.push(*number);
            }
            let Flow::In(intake) = &mut peer.flow else { continue };
            let Some(keys) = &mut peer.keys else { continue };
            let Some(destination) = &peer.destination else {
                continue;
            };
            let Some(feed) = self.feeds.get_mut(&peer.feed) else { continue };
            let quality = intake.feedback(now, feed, &mut self.scratch.reports);
            if let End::Client(client) = &peer.end {
                client.lease.session.traffic.measured(quality);
            }
            done.push((peer.feed, intake.poll(now, feed)));
            self.scratch.send_reports(&mut keys.0, destination);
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
