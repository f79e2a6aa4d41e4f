//! Datagrams from clients.

use super::{
    Thread,
    peer::{Client, End, Flow, Peer},
};
use crate::webrtc::{
    core::{Check, Datagram, Drop, Mono, Path, Paths, Peer as Address, read},
    handshake::Task,
    ids::{FeedId, Owner},
    intake::Intake,
    outbox::Outbox,
    registry::{Command, Expected, Found, Media},
    sink::Sink,
    socket::Way,
    srtp::{Open, Seal},
};
use proto::wire::{rtcp::Message, stun::binding_success};
use quinn_udp::BATCH_SIZE;
use std::{sync::Arc, time::Duration};

/// How long a client that may have closed its connection has to show that it did not: longer than browsers wait between two checks.
const DOUBTED_FOR: Duration = Duration::from_secs(6);
/// The first byte of DTLS's alerts, of which a close is one.
const ALERT: u8 = 21;

/// Where a datagram came from, and the connection if it came by one.
type From<'a> = (Path, Option<&'a Arc<Outbox>>);

impl Thread {
    /// Takes one batch from a public socket. True: there may be more.
    pub(super) fn take_clients(&mut self, now: Mono, at: usize) -> bool {
        let (Some(udp), Some(mut batch)) = (self.udp.get(at).cloned(), self.batch.take()) else { return false };
        let count = match udp.receive(&mut batch) {
            Ok(count) => count,
            Err(error) => {
                tracing::warn!(%error, "the WebRTC port cannot be read: {error}");
                0
            }
        };
        for (bytes, meta) in batch.received(count) {
            let path = Path { peer: Address::Udp(meta.addr), local: meta.dst_ip };
            // The kernel joins what one address sent: each datagram is looked at, and an empty one is one too.
            let (first, more) = bytes.split_at_mut(meta.stride.max(1).min(bytes.len()));
            for one in std::iter::once(first).chain(more.chunks_mut(meta.stride.max(1))) {
                let admitted = self.gate.admit(now, meta.addr);
                if let Err(why) = admitted.and_then(|known| self.datagram(now, (path, None), known, one)) {
                    self.counts.drop(why, 1);
                }
            }
        }
        self.batch = Some(batch);
        count == BATCH_SIZE
    }

    /// One datagram; whose it is.
    pub(super) fn datagram(
        &mut self,
        now: Mono,
        from: From<'_>,
        known: Option<Owner>,
        bytes: &mut [u8],
    ) -> Result<Owner, Drop> {
        let datagram = read(bytes)?;
        if let Datagram::Check(check) = &datagram {
            // It has to prove itself also when its source is known: it says where media goes.
            let owner = self.find(now, from.0, check)?;
            if owner.thread == self.number {
                self.checked(now, owner, from, check);
            } else {
                self.pass_on(owner, from, bytes);
            }
            return Ok(owner);
        }
        let owner = known.ok_or(Drop::Stranger)?;
        if owner.thread != self.number {
            self.pass_on(owner, from, bytes);
            return Ok(owner);
        }
        match datagram {
            Datagram::Rtp => self.rtp(now, owner.number, from.0, bytes)?,
            Datagram::Rtcp => self.rtcp(now, owner.number, from.0, bytes)?,
            Datagram::Dtls => self.dtls(now, owner, from, bytes),
            Datagram::Keepalive | Datagram::Check(_) => {}
        }
        Ok(owner)
    }

    fn pass_on(&self, owner: Owner, (path, outbox): From<'_>, bytes: &[u8]) {
        let command = Command::Datagram { number: owner.number, path, outbox: outbox.cloned(), bytes: bytes.into() };
        self.registry.tell(owner.thread, command);
    }

    /// Whose a check is, and that its address is theirs.
    fn find(&mut self, now: Mono, path: Path, check: &Check<'_>) -> Result<Owner, Drop> {
        let owner = match self.registry.find(now, check, self.number)? {
            Found::Held(owner) => owner,
            Found::New(expected, owner) => {
                self.join(now, owner, *expected);
                owner
            }
        };
        if let Address::Udp(from) = path.peer
            && !self.gate.learn(from, owner)
        {
            return Err(Drop::Full);
        }
        Ok(owner)
    }

    /// A client is here for the first time.
    fn join(&mut self, now: Mono, owner: Owner, expected: Expected) {
        let Expected { lease, key, terms, media } = expected;
        self.registry.metrics.of(lease.session.role).inc();
        let (flow, feed, partner) = match media {
            Media::Play { feed, formats, pinned } => {
                let not_before =
                    Some(lease.session.bounds.not_before_ms).filter(|unix_ms| *unix_ms > 0).map(|unix_ms| {
                        (now + std::time::Duration::from_millis(unix_ms)).saturating_sub(kit::clock::since_epoch())
                    });
                (Flow::Out(Sink::viewer(formats, pinned, not_before)), feed, None)
            }
            Media::Publish { formats, upload, side } => {
                // The stream is this thread's alone.
                let feed = FeedId { thread: self.number, number: owner.number };
                self.feed(now, feed);
                let partner = upload.and_then(|link| self.connect_upload(now, feed, &link, owner.number));
                (Flow::In(Box::new(Intake::new(formats, true).with_side(side))), feed, partner)
            }
        };
        let client = Client {
            lease,
            key,
            paths: Paths::new(now),
            outboxes: Vec::new(),
            terms: Some(terms),
            close_alert: None,
            doubted: None,
        };
        let (consent_ends, end) = (client.consent_ends(now), End::Client(Box::new(client)));
        self.peers.insert(owner.number, Peer { end, flow, feed, way: None, keys: None, partner, consent_ends });
    }

    /// A check whose signature holds: it is answered where it came from, and says where media goes.
    fn checked(&mut self, now: Mono, owner: Owner, (path, outbox): From<'_>, check: &Check<'_>) {
        let Some(peer) = self.peers.get_mut(&owner.number) else { return };
        let End::Client(client) = &mut peer.end else { return };
        let changed = client.paths.check(now, path, check.message.nominates());
        (client.doubted, peer.consent_ends) = (None, client.consent_ends(now));
        if let (Address::Tcp(number, _), Some(outbox)) = (path.peer, outbox)
            && !client.outboxes.iter().any(|(known, _)| *known == number)
        {
            client.outboxes.push((number, outbox.clone()));
        }
        match changed.evicted.map(|evicted| evicted.peer) {
            Some(Address::Tcp(number, _)) => client.outboxes.retain(|(known, _)| *known != number),
            Some(Address::Udp(old)) => self.gate.forget(old),
            None => {}
        }
        self.counts.moved(changed.moved);
        if let Some(back) = client.way(&self.udp, path) {
            let room = &mut self.rooms.stun;
            binding_success(&check.message.transaction(), path.peer.address(), &client.key, room);
            back.send(room, room.len());
        }
        peer.way = client.paths.chosen.and_then(|path| client.way(&self.udp, path));
        if let (Some(way), Some(terms)) = (&peer.way, client.terms.take()) {
            self.handshakes.send(owner, Task::Begin(terms, way.clone()));
        }
    }

    fn dtls(&mut self, now: Mono, owner: Owner, (path, outbox): From<'_>, bytes: &[u8]) {
        let Some(peer) = self.peers.get_mut(&owner.number) else { return };
        if let (End::Client(client), true, Some(&ALERT)) = (&mut peer.end, peer.keys.is_some(), bytes.first()) {
            // It is encrypted, and the handshake that could read it may be forgotten.
            client.doubted.get_or_insert(now + DOUBTED_FOR);
        }
        let back = match (path.peer, outbox) {
            (_, Some(outbox)) => Some(Way::Tcp(outbox.clone())),
            _ => peer.way.clone(),
        };
        if let Some(way) = back {
            self.handshakes.send(owner, Task::Datagram(way, bytes.into()));
        }
    }

    /// Keys were agreed on: media flows.
    pub(super) fn secured(&mut self, now: Mono, number: u64, keys: Box<(Seal, Open)>) {
        let Some(peer) = self.peers.get_mut(&number) else { return };
        peer.keys = Some(keys);
        if let Some(lease) = peer.lease() {
            self.registry.connected(&lease.session);
        }
        let (feed, sends) = (peer.feed, matches!(peer.flow, Flow::Out(_)));
        if sends {
            self.watch(now, feed, number);
        }
    }

    pub(super) fn rtp(&mut self, now: Mono, number: u64, from: Path, bytes: &mut [u8]) -> Result<(), Drop> {
        let Some(peer) = self.peers.get_mut(&number) else { return Err(Drop::Over) };
        let (Flow::In(intake), Some(keys)) = (&mut peer.flow, &mut peer.keys) else { return Err(Drop::Protocol) };
        let id = peer.feed;
        let Some(feed) = self.feeds.get_mut(&id) else { return Err(Drop::Over) };
        let frames = intake.rtp(now, feed, &mut keys.1, bytes)?;
        self.counts.received(bytes.len());
        if let Some(lease) = peer.lease() {
            lease.session.traffic.received(bytes.len() as u64);
            for frame in &frames {
                if frame.payload.bytes() > 0 {
                    lease.session.activity.media_received();
                }
                lease.session.probe.with(|inspector, now| inspector.rtp_frame(now, frame));
            }
        }
        peer.received(now, from);
        self.replicate(id, &frames);
        Ok(())
    }

    pub(super) fn rtcp(&mut self, now: Mono, number: u64, from: Path, bytes: &mut [u8]) -> Result<(), Drop> {
        let Some(peer) = self.peers.get_mut(&number) else { return Err(Drop::Over) };
        let Some(keys) = &mut peer.keys else { return Err(Drop::Protocol) };
        let (seal, open) = &mut **keys;
        let reports = open.rtcp(bytes).ok_or(Drop::Integrity)?;
        let Some(feed) = self.feeds.get_mut(&peer.feed) else { return Ok(()) };
        match (&mut peer.flow, &peer.way) {
            (Flow::In(intake), _) => intake.rtcp(now, kit::clock::since_epoch(), feed, reports),
            (Flow::Out(sink), Some(way)) => {
                for message in proto::wire::rtcp::messages(reports) {
                    match message {
                        Message::Nack(nack) => {
                            let count = sink.resend(now, feed, &nack, (seal, way), &mut self.rooms.train);
                            self.counts.resent(count);
                        }
                        Message::TransportFeedback(feedback) => sink.transport_feedback(now, feed, &feedback),
                        Message::KeyframeRequest => feed.wants_key = true,
                        Message::ReceiverReport(losses) | Message::SenderReport { losses, .. } => {
                            let End::Client(client) = &peer.end else { continue };
                            if let Some(rendition) = sink.rendition(feed) {
                                client.lease.session.traffic.watching(rendition);
                            }
                            for loss in losses.all() {
                                let quality = sink.measure(now, feed, client.lease.session.age(), &loss);
                                client.lease.session.traffic.measured(quality);
                                self.registry.metrics.first_picture(quality);
                            }
                        }
                        Message::Other => {}
                    }
                }
            }
            (Flow::Out(_), None) => {}
        }
        self.counts.sent(std::mem::take(&mut self.rooms.train.sent));
        peer.received(now, from);
        Ok(())
    }
}
