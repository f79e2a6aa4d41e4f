//! Sends each feed to its members, in [rounds](crate::protocols::webrtc::gateway::core::Round) that pause while a socket is full.

use super::{
    PACING_INTERVAL, Scratch, Socket, Thread,
    peer::{Flow, Peer},
};
use crate::protocols::webrtc::gateway::{
    core::{Mono, Share, Write},
    feed::{Feed, Urgency},
    registry::Command,
    send::{Link, Sender},
};
use mio::{Interest, unix::SourceFd};
use std::{os::fd::AsRawFd as _, time::Duration};

/// The thread reads its sockets after this many turns. During a whole round, feedback could overflow a small receive buffer.
const TURNS_AT_ONCE: usize = 96;

#[derive(Clone, Copy)]
struct Turn {
    now: Mono,
    unix: Duration,
    /// When a member that has packets left gets its next turn.
    again_at: Mono,
    share: Share,
}

impl Thread {
    /// Starts or continues a round.
    pub(super) fn pump(&mut self, now: Mono) {
        self.udp.iter().for_each(|udp| self.scratch.batch.sent.lose(udp.writer.flush(&udp.socket)));
        let again_at = self.round.started_at().unwrap_or(now) + PACING_INTERVAL;
        let turn = Turn { now, unix: kit::clock::since_epoch(), again_at, share: self.round.share() };
        self.schedule_feeds(Turn { again_at: now + PACING_INTERVAL, ..turn });
        let mut bytes = 0;
        for _ in 0..TURNS_AT_ONCE {
            if self.is_blocked() {
                break;
            }
            let Some(number) = self.round.next_viewer() else { break };
            if let Some(peer) = self.peers.get_mut(&number)
                && let Some(feed) = self.feeds.get_mut(&peer.feed)
            {
                let sent = turn.serve(peer, feed, &mut self.scratch);
                self.round.record_turn(sent);
                bytes += sent;
            }
        }
        self.scratch.batch.flush();
        self.counts.sent(std::mem::take(&mut self.scratch.batch.sent));
        let is_blocked = self.is_blocked();
        let ended_at = self.registry.now();
        self.link_wait.add(self.round.advance(ended_at, is_blocked));
        let backlog = self.udp.iter().map(|udp| udp.writer.backlog_bytes() as u64).sum();
        let is_round_over = self.round.started_at().is_none();
        let write = Write { started_at: now, ended_at, bytes, backlog, is_round_over };
        self.link_wait.add_transmission(self.link_speed.record(write));
        self.await_writable(is_blocked);
    }

    /// Between rounds, queues the viewers of the feeds that are due. Publishers' media goes to the nodes without waiting for viewers.
    fn schedule_feeds(&mut self, turn: Turn) {
        let is_between_rounds = self.round.started_at().is_none();
        for feed in self.feeds.values_mut() {
            if feed.id.thread != self.number && feed.asks_keyframe(turn.now) {
                self.registry.tell(feed.id.thread, Command::Keyframe(feed.id));
            }
            if feed.is_upload && feed.take_turn(turn.now) {
                let members = std::mem::take(&mut feed.members);
                for number in &members {
                    if let Some(peer) = self.peers.get_mut(number) {
                        turn.serve(peer, feed, &mut self.scratch);
                    }
                }
                feed.members = members;
            } else if is_between_rounds && feed.take_turn(turn.now) {
                self.round.add(turn.now, &feed.members);
            }
        }
    }

    fn is_blocked(&self) -> bool {
        self.udp.iter().any(|udp| udp.writer.is_blocked())
    }

    /// A permanent interest in writability would wake the thread for every packet that leaves.
    fn await_writable(&mut self, is_blocked: bool) {
        if std::mem::replace(&mut self.awaits_writable, is_blocked) == is_blocked {
            return;
        }
        let interest = if is_blocked { Interest::READABLE | Interest::WRITABLE } else { Interest::READABLE };
        for (at, udp) in self.udp.iter().enumerate() {
            let fd = udp.socket.as_raw_fd();
            let token = Socket::Public(at).token();
            if let Err(error) = self.poll.registry().reregister(&mut SourceFd(&fd), token, interest) {
                tracing::error!(%error, "cannot wait for the WebRTC socket to become writable");
            }
        }
    }
}

impl Turn {
    /// Returns the bytes sent.
    #[inline]
    fn serve(&self, peer: &mut Peer, feed: &mut Feed, scratch: &mut Scratch) -> u64 {
        let Self { now, unix, again_at, share } = *self;
        if now >= peer.consent_ends {
            return 0;
        }
        let Flow::Out(sender) = &mut peer.flow else { return 0 };
        let Some(keys) = &mut peer.keys else { return 0 };
        let Some(to) = &peer.destination else {
            return 0;
        };
        let mut link = Link { srtp: &keys.0, to, batch: &mut scratch.batch };
        link.batch.added = 0;
        if !feed.late_due.is_empty() {
            sender.send_late(now, feed, &feed.late_due, &mut link);
        }
        if sender.send_new(now, feed, share, &mut link) {
            feed.again_at = Some(again_at);
        }
        if sender.awaits_keyframe() {
            feed.request_keyframe(Urgency::Normal);
        }
        feed.needs_renditions |= matches!(sender, Sender::Viewer(viewer) if viewer.needs_renditions(feed));
        sender.report(now, unix, feed, &mut scratch.reports);
        scratch.send_reports(&mut keys.0, to);
        if let Some(lease) = peer.lease() {
            lease.session.traffic.sent(scratch.batch.added);
        }
        scratch.batch.added
    }
}
