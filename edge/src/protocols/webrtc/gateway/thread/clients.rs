//! Reads clients' datagrams from the public sockets, and handles each as an ICE check, DTLS, RTP or RTCP.

use super::{
    Thread,
    peer::{Client, End, Flow, Peer},
};
use crate::protocols::webrtc::gateway::{
    core::{Check, Datagram, Drop, Mono, Path, Paths, Peer as Address, read},
    feed::Urgency,
    handshake::Task,
    ids::{FeedId, Owner},
    intake::{Intake, SentBy},
    outbox::Outbox,
    registry::{Command, Expected, Found, Media},
    send::{Link, Sender, ViewerSender},
    socket::Destination,
    srtp::{Decryptor, Encryptor},
};
use proto::wire::{rtcp::Message, stun::binding_success};
use quinn_udp::BATCH_SIZE;
use std::{sync::Arc, time::Duration};

/// After a DTLS alert, a client is closed unless it sends something authentic within this time. Browsers send checks more often.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(6);
/// The DTLS content type of alerts, including `close_notify`.
const ALERT: u8 = 21;

/// The path of a datagram, and its TCP connection if it has one.
type From<'a> = (Path, Option<&'a Arc<Outbox>>);

impl Thread {
    /// Reads one batch from a public socket. Returns whether there may be more.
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
            // GRO joins datagrams of one sender. An empty one counts too.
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

    /// Handles a datagram, and returns its connection.
    pub(super) fn datagram(
        &mut self,
        now: Mono,
        from: From<'_>,
        known: Option<Owner>,
        bytes: &mut [u8],
    ) -> Result<Owner, Drop> {
        let datagram = read(bytes)?;
        if let Datagram::Check(check) = &datagram {
            // A check from a known address is verified too, because it can redirect media.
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

    /// Finds a check's connection, and maps its address to that.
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

    /// Creates the connection at a client's first check.
    fn join(&mut self, now: Mono, owner: Owner, expected: Expected) {
        let Expected { lease, key, terms, media } = expected;
        self.registry.metrics.of(lease.session.role).inc();
        let (flow, feed, upload) = match media {
            Media::Play { feed, formats, pinned, resumes } => {
                let not_before =
                    Some(lease.session.bounds.not_before_ms).filter(|unix_ms| *unix_ms > 0).map(|unix_ms| {
                        (now + std::time::Duration::from_millis(unix_ms)).saturating_sub(kit::clock::since_epoch())
                    });
                (Flow::Out(Sender::Viewer(ViewerSender::new(formats, pinned, not_before, resumes))), feed, None)
            }
            Media::Publish { formats, upload, side } => {
                // A publisher's feed is not shared with other threads.
                let feed = FeedId { thread: self.number, number: owner.number };
                self.feed(now, feed).publisher = Some(lease.session.clone());
                (Flow::In(Box::new(Intake::new(formats, SentBy::Publisher).with_side(side))), feed, upload)
            }
        };
        let client = Client {
            lease,
            key,
            paths: Paths::new(now),
            outboxes: Vec::new(),
            terms: Some(terms),
            upload,
            is_abandoned: false,
            close_alert: None,
            closing_until: None,
        };
        let consent_ends = client.consent_ends(now);
        let end = End::Client(Box::new(client));
        self.peers
            .insert(owner.number, Peer { end, flow, feed, destination: None, keys: None, partner: None, consent_ends });
    }

    /// Responds to a verified check, which may select its path.
    fn checked(&mut self, now: Mono, owner: Owner, (path, outbox): From<'_>, check: &Check<'_>) {
        let Some(peer) = self.peers.get_mut(&owner.number) else { return };
        let End::Client(client) = &mut peer.end else { return };
        let changed = client.paths.check(now, path, check.message.nominates());
        client.closing_until = None;
        peer.consent_ends = client.consent_ends(now);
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
        if changed.moved {
            self.counts.path_changed();
        }
        if let Some(back) = client.destination(&self.udp, path) {
            let room = &mut self.scratch.stun;
            binding_success(&check.message.transaction(), path.peer.address(), &client.key, room);
            back.send(room, room.len());
        }
        peer.destination = client.paths.chosen.and_then(|path| client.destination(&self.udp, path));
        if let (Some(destination), Some(terms)) = (&peer.destination, client.terms.take()) {
            self.handshakes.send(owner, Task::Begin(terms, destination.clone()));
        }
    }

    fn dtls(&mut self, now: Mono, owner: Owner, (path, outbox): From<'_>, bytes: &[u8]) {
        let Some(peer) = self.peers.get_mut(&owner.number) else { return };
        if peer.keys.is_some()
            && bytes.first() == Some(&ALERT)
            && let End::Client(client) = &mut peer.end
        {
            // The alert is encrypted, and the DTLS state may have been dropped.
            client.closing_until.get_or_insert(now + CLOSE_TIMEOUT);
        }
        let back = match (path.peer, outbox) {
            (_, Some(outbox)) => Some(Destination::Tcp(outbox.clone())),
            _ => peer.destination.clone(),
        };
        if let Some(destination) = back {
            self.handshakes.send(owner, Task::Datagram(destination, bytes.into()));
        }
    }

    /// DTLS has completed, so media can flow.
    pub(super) fn secured(&mut self, now: Mono, number: u64, keys: Box<(Encryptor, Decryptor)>) {
        let Some(peer) = self.peers.get_mut(&number) else { return };
        peer.keys = Some(keys);
        if let Some(lease) = peer.lease() {
            self.registry.connected(&lease.session);
        }
        let feed = peer.feed;
        let sends = matches!(peer.flow, Flow::Out(_));
        if sends {
            self.watch(now, feed, number);
        } else if let End::Client(client) = &mut peer.end
            && let Some(link) = client.upload.take()
        {
            self.upload(now, number, link);
        }
    }

    /// Closes a connection that has not completed DTLS, without ending its session.
    pub(super) fn abandon(&mut self, now: Mono, number: u64) {
        let Some(peer) = self.peers.get_mut(&number).filter(|peer| peer.keys.is_none()) else { return };
        if let End::Client(client) = &mut peer.end {
            client.is_abandoned = true;
        }
        self.close(number);
        // The client gives up a TCP candidate as soon as its connection closes.
        self.sweep_at = now;
    }

    pub(super) fn rtp(&mut self, now: Mono, number: u64, from: Path, bytes: &mut [u8]) -> Result<(), Drop> {
        let Some(peer) = self.peers.get_mut(&number) else { return Err(Drop::Over) };
        let Flow::In(intake) = &mut peer.flow else { return Err(Drop::Protocol) };
        let keys = peer.keys.as_mut().ok_or(Drop::Protocol)?;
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
        match (&mut peer.flow, &peer.destination) {
            (Flow::In(intake), _) => intake.rtcp(now, kit::clock::since_epoch(), feed, reports),
            (Flow::Out(sender), Some(to)) => {
                for message in proto::wire::rtcp::messages(reports) {
                    match (message, &mut *sender, &peer.end) {
                        (Message::Nack(nack), sender, _) => {
                            let mut link = Link { srtp: seal, to, batch: &mut self.scratch.batch };
                            sender.retransmit(now, feed, &nack, &mut link);
                        }
                        (Message::KeyframeRequest, ..) => feed.request_keyframe(Urgency::Normal),
                        (Message::TransportFeedback(feedback), Sender::Viewer(viewer), _) => {
                            viewer.twcc_feedback(now, feed, &feedback);
                        }
                        (
                            Message::ReceiverReport(losses) | Message::SenderReport { losses, .. },
                            Sender::Viewer(viewer),
                            End::Client(client),
                        ) => {
                            let session = &client.lease.session;
                            if let Some(name) = viewer.rendition(feed) {
                                session.traffic.watching(name);
                            }
                            for loss in losses.all() {
                                let quality = viewer.measure(now, feed, session.age(), &loss);
                                session.traffic.measured(quality);
                                self.registry.metrics.first_picture(quality);
                            }
                        }
                        _ => {}
                    }
                }
            }
            (Flow::Out(_), None) => {}
        }
        self.counts.sent(std::mem::take(&mut self.scratch.batch.sent));
        peer.received(now, from);
        Ok(())
    }
}
