//! Streams: from the connection that brings them to all that want them.

use super::{PUMP_EVERY, Thread, clients::Flow};
use crate::webrtc::{
    core::{Assembler, Burst, Clock, Drop, DropCounts, Medium, Mono, Pushed, Ring, Timeline},
    registry::{Command, FeedId},
};
use std::{sync::Arc, time::Duration};

impl Thread {
    /// A stream, new if this thread did not have it.
    pub(super) fn feed(&mut self, now: Mono, id: FeedId) -> &mut Feed {
        self.feeds.entry(id).or_insert_with(|| Feed::new(id, now))
    }

    /// A connection gets a stream from now on.
    pub(super) fn watch(&mut self, now: Mono, id: FeedId, number: u64) {
        let here = self.number;
        let known = self.feeds.contains_key(&id);
        let feed = self.feed(now, id);
        feed.members.push(number);
        (feed.unwatched, feed.fresh) = (None, true);
        if id.thread != here && !known {
            self.registry.tell(id.thread, Command::Subscribe(id, here));
        }
    }

    /// Another thread has viewers: it gets all that is kept, and what comes.
    pub(super) fn subscribe(&mut self, now: Mono, id: FeedId, thread: usize) {
        let feed = self.feed(now, id);
        if !feed.others.contains(&thread) {
            feed.others.push(thread);
        }
        let bursts = feed.rings.iter().flat_map(Ring::bursts).collect();
        self.registry.tell(thread, Command::Bursts(id, bursts));
    }

    /// Packets of a stream came from its source.
    pub(super) fn publish(&mut self, now: Mono, id: FeedId, bursts: Vec<Arc<Burst>>) {
        let Some(feed) = self.feeds.get_mut(&id) else { return };
        if bursts.is_empty() {
            return;
        }
        for thread in &feed.others {
            self.registry.tell(*thread, Command::Bursts(feed.id, bursts.clone()));
        }
        for burst in bursts {
            let (count, expired) = (burst.len() as u64, burst.first < feed.rings[burst.medium.index()].first);
            if !feed.push(now, burst) {
                feed.dropped.add(if expired { Drop::Late } else { Drop::Duplicate }, count);
            }
        }
    }

    /// Moves what streams and senders dropped into this thread's counts.
    pub(super) fn count_drops(&mut self) {
        let of_feeds = self.feeds.values_mut().flat_map(|feed| feed.dropped.take());
        of_feeds.chain(self.rooms.train.dropped.take()).for_each(|(reason, count)| self.counts.drop(reason, count));
    }

    /// Sends what is new to those who want it, and more to those who have not got all.
    pub(super) fn pump(&mut self, now: Mono) {
        let unix = kit::clock::since_epoch();
        for feed in self.feeds.values_mut() {
            if !std::mem::take(&mut feed.fresh) && feed.again_at.is_none_or(|at| now < at) {
                continue;
            }
            let (late, mut behind, mut waits) = (std::mem::take(&mut feed.late), false, false);
            for number in &feed.members {
                let Some(peer) = self.peers.get_mut(number).filter(|peer| peer.consents(now)) else { continue };
                let (Flow::Out(sink), Some(keys), Some(way)) = (&mut peer.flow, &mut peer.keys, &peer.way) else {
                    continue;
                };
                let train = &mut self.rooms.train;
                if !late.is_empty() {
                    sink.late(now, &late, &keys.0, way, train);
                }
                behind |= sink.pump(now, feed, &keys.0, way, train);
                waits |= sink.waits();
                let sent = std::mem::take(&mut train.sent);
                sink.report(now, unix, feed, &mut self.rooms.reports);
                self.rooms.send_reports(&mut keys.0, way);
                if let Some(lease) = peer.lease() {
                    lease.session.traffic.sent(sent.bytes);
                }
                self.counts.sent(sent);
            }
            feed.again_at = behind.then(|| now + PUMP_EVERY);
            if waits {
                feed.wants_key = true;
            }
            if feed.id.thread != self.number && feed.asks_keyframe(now) {
                self.registry.tell(feed.id.thread, Command::Keyframe(feed.id));
            }
        }
    }

    /// Nobody at this edge wants a stream any more.
    pub(super) fn end_feed(&mut self, id: FeedId) {
        let sources = self.feeds.remove(&id).map(|feed| feed.sources);
        sources.into_iter().flatten().for_each(|source| self.close(source));
    }

    /// Streams of other threads that nobody watches here are not kept for long.
    pub(super) fn leave_unwatched(&mut self, now: Mono) {
        let (here, registry) = (self.number, &self.registry);
        self.feeds.retain(|id, feed| {
            let stays = id.thread == here || feed.unwatched.is_none_or(|since| now.saturating_sub(since) < LINGER);
            if !stays {
                registry.tell(id.thread, Command::Unsubscribe(*id, here));
            }
            stays
        });
    }
}

/// A source is asked for a keyframe at most this often, whoever needs one.
const KEYFRAME_EVERY: Duration = Duration::from_secs(1);
/// How long a stream that nobody watches is kept by a thread that does not read its source.
pub(crate) const LINGER: Duration = Duration::from_secs(5);
/// Bytes are counted over so long.
const RATE_OVER: Duration = Duration::from_secs(1);

pub(crate) struct Feed {
    pub(crate) id: FeedId,
    pub(crate) rings: [Ring; 2],
    pub(crate) clocks: [Clock; 2],
    /// What its source's numbers and times become; used where the source is read.
    pub(crate) timelines: [Timeline; 2],
    pub(crate) assemblers: [Assembler; 2],
    /// Connections of this thread that it is sent to.
    pub(crate) members: Vec<u64>,
    /// Other threads that have members.
    pub(crate) others: Vec<usize>,
    /// The connections it comes from, or may come from, if those are this thread's.
    pub(crate) sources: Vec<u64>,
    /// Not yet added to the metrics.
    pub(crate) dropped: DropCounts,
    /// Packets that came after later ones.
    late: Vec<Arc<Burst>>,
    /// Packets came, or somebody new.
    pub(crate) fresh: bool,
    /// Somebody has not got all there is, and is sent more then.
    pub(crate) again_at: Option<Mono>,
    pub(crate) unwatched: Option<Mono>,
    /// Somebody cannot go on without a keyframe.
    pub(crate) wants_key: bool,
    asked_at: Option<Mono>,
    /// Bytes a second, and those counted since.
    pub(crate) rate: u64,
    counted: (u64, Mono),
}

impl Feed {
    pub(crate) fn new(id: FeedId, now: Mono) -> Self {
        Self {
            id,
            rings: Medium::ALL.map(Ring::new),
            clocks: Medium::ALL.map(Clock::new),
            timelines: Medium::ALL.map(Timeline::new),
            assemblers: Medium::ALL.map(Assembler::new),
            members: Vec::new(),
            others: Vec::new(),
            sources: Vec::new(),
            dropped: DropCounts::default(),
            late: Vec::new(),
            fresh: false,
            again_at: None,
            unwatched: Some(now),
            wants_key: false,
            asked_at: None,
            rate: 0,
            counted: (0, now),
        }
    }

    /// False: the packets are buffered already, or older than the buffer.
    pub(crate) fn push(&mut self, now: Mono, burst: Arc<Burst>) -> bool {
        let at = burst.medium.index();
        let (Some(ring), Some(clock)) = (self.rings.get_mut(at), self.clocks.get_mut(at)) else { return false };
        self.counted.0 += burst.bytes() as u64;
        let since = now.saturating_sub(self.counted.1);
        if since >= RATE_OVER {
            self.rate =
                u64::try_from(u128::from(self.counted.0) * 1_000 / since.as_millis().max(1)).unwrap_or(u64::MAX);
            self.counted = (0, now);
        }
        match ring.push(&burst) {
            Pushed::Next => clock.arrive(now, burst.time),
            Pushed::Late => self.late.push(burst),
            Pushed::Known => return false,
        }
        self.fresh = true;
        true
    }

    /// Where a media node begins with the stream: at a keyframe, and with the sound since then.
    pub(crate) fn resume(&self) -> [Option<u64>; 2] {
        let [sound, pictures] = &self.rings;
        let (key, age) = pictures.resume().unzip();
        [sound.since(age.unwrap_or_default()), key]
    }

    /// Whether the source is to be asked for a keyframe now.
    pub(crate) fn asks_keyframe(&mut self, now: Mono) -> bool {
        let due = self.wants_key && self.asked_at.is_none_or(|at| now.saturating_sub(at) >= KEYFRAME_EVERY);
        if due {
            (self.wants_key, self.asked_at) = (false, Some(now));
        }
        due
    }

    pub(crate) fn leave(&mut self, now: Mono, number: u64) {
        self.members.retain(|member| *member != number);
        if self.members.is_empty() {
            self.unwatched = Some(now);
        }
    }
}
