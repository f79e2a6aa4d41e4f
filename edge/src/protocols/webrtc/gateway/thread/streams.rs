//! Manages a data thread's feeds. It adds their members, and passes frames to the other threads that have viewers of the stream.

use super::{Thread, peer::Flow};
use crate::protocols::webrtc::gateway::{
    core::Mono,
    feed::Feed,
    ids::FeedId,
    registry::Command,
    side::{PublisherUpdate, RenditionUpdate},
};
use media::{
    Budget, Frame,
    rtp::{Packets, Stream},
};
use std::time::Duration;
use tokio_util::sync::CancellationToken;

/// How long a thread keeps its replica of a stream without viewers.
const LINGER: Duration = Duration::from_secs(5);

impl Thread {
    /// Creates the feed if this thread does not have it.
    pub(super) fn feed(&mut self, now: Mono, id: FeedId) -> &mut Feed {
        let share = if id.thread == self.number { Budget::share } else { Budget::replica_share };
        self.feeds.entry(id).or_insert_with(|| Feed::new(id, now, share(&self.budget, Stream::SIZE_MAX)))
    }

    /// Adds a member to a feed.
    pub(super) fn watch(&mut self, now: Mono, id: FeedId, number: u64) {
        let here = self.number;
        let known = self.feeds.contains_key(&id);
        let is_upload = self.peers.get(&number).is_some_and(|peer| peer.lease().is_none());
        let feed = self.feed(now, id);
        feed.members.push(number);
        feed.unwatched = None;
        feed.fresh = true;
        feed.is_upload = is_upload;
        if id.thread != here && !known {
            self.registry.tell(id.thread, Command::Subscribe(id, here));
        }
    }

    /// Sends another thread the buffered frames, and from now on the new ones.
    pub(super) fn subscribe(&mut self, now: Mono, id: FeedId, thread: usize) {
        let feed = self.feed(now, id);
        if !feed.others.contains(&thread) {
            feed.others.push(thread);
        }
        let frames = feed.stream.buffer().frames_from(0).cloned().collect();
        let renditions = feed.renditions.frames().map(|(name, frame)| RenditionUpdate::Frame(name, frame.clone()));
        let updates: Vec<_> = std::iter::once(RenditionUpdate::Converting(feed.renditions.is_converting(now)))
            .chain(renditions)
            .collect();
        updates.into_iter().for_each(|update| self.registry.tell(thread, Command::Renditions(id, update)));
        self.registry.tell(thread, Command::Frames(id, frames));
    }

    /// Applies an update, and passes it to the other threads that have viewers of the stream.
    pub(super) fn update_renditions(&mut self, now: Mono, id: FeedId, update: RenditionUpdate) {
        // The first status comes before any frame or viewer.
        if id.thread == self.number {
            self.feed(now, id);
        }
        let Some(feed) = self.feeds.get_mut(&id) else { return };
        feed.others.iter().for_each(|thread| self.registry.tell(*thread, Command::Renditions(id, update.clone())));
        match update {
            RenditionUpdate::Converting(converting) => feed.renditions.set_converting(now, converting),
            RenditionUpdate::Frame(name, frame) => {
                let share = if id.thread == self.number { Budget::share } else { Budget::replica_share };
                feed.renditions.push(now, name, frame, || share(&self.budget, Stream::SIZE_MAX));
                // During a round, `needs_renditions` covers only the viewers that have had their turn. The others get this frame in theirs.
                feed.fresh |= feed.needs_renditions;
            }
        }
    }

    pub(super) fn update_publisher(&mut self, now: Mono, number: u64, update: PublisherUpdate) {
        if let Some(peer) = self.peers.get_mut(&number)
            && let (Flow::In(intake), Some(feed)) = (&mut peer.flow, self.feeds.get_mut(&peer.feed))
        {
            intake.update(now, feed, update);
        }
    }

    /// Passes a stream's new frames to the other threads that have viewers of it.
    pub(super) fn replicate(&self, id: FeedId, frames: &[Frame<Packets>]) {
        if !frames.is_empty()
            && let Some(feed) = self.feeds.get(&id)
        {
            feed.others.iter().for_each(|thread| self.registry.tell(*thread, Command::Frames(id, frames.to_vec())));
        }
    }

    /// Numbers and schedules frames that were packetized at this edge.
    pub(super) fn append(&mut self, now: Mono, id: FeedId, frames: Vec<Frame<Packets>>) {
        let feed = self.feed(now, id);
        let append = |frame| {
            let (frame, pushed) = feed.stream.append(frame);
            feed.schedule(now, &frame, pushed);
            frame
        };
        let frames: Vec<_> = frames.into_iter().map(append).collect();
        self.replicate(id, &frames);
    }

    /// Starts a stream's video with a cached GOP as soon as its pull overlaps that.
    pub(super) fn offer_cached_gop(
        &mut self,
        now: Mono,
        id: FeedId,
        gop: Vec<Frame<Packets>>,
        started: &CancellationToken,
    ) {
        // Until the pull has been opened there is nothing to match, and the next offer follows with the next frame.
        let Some(feed) = self.feeds.get_mut(&id) else { return };
        if !feed.stream.offer_cached_gop(gop) {
            return started.cancel();
        }
        let source = feed.sources.last().and_then(|number| self.peers.get_mut(number));
        if let Some(Flow::In(intake)) = source.map(|peer| &mut peer.flow) {
            let frames = intake.poll(now, feed);
            self.replicate(id, &frames);
        }
    }

    /// Moves what streams and senders dropped into this thread's counts.
    pub(super) fn count_drops(&mut self) {
        let of_feeds = self.feeds.values_mut().flat_map(|feed| feed.dropped.take());
        of_feeds.chain(self.scratch.batch.dropped.take()).for_each(|(reason, count)| self.counts.drop(reason, count));
    }

    /// Removes a feed, and closes its pulls.
    pub(super) fn end_feed(&mut self, id: FeedId) {
        let sources = self.feeds.remove(&id).map(|feed| feed.sources);
        sources.into_iter().flatten().for_each(|source| self.close(source));
    }

    /// Drops the replicas of other threads' feeds that have had no members for a while.
    pub(super) fn leave_unwatched(&mut self, now: Mono) {
        let here = self.number;
        let registry = &self.registry;
        self.feeds.retain(|id, feed| {
            let stays = id.thread == here || feed.unwatched.is_none_or(|since| now.saturating_sub(since) < LINGER);
            if !stays {
                registry.tell(id.thread, Command::Unsubscribe(*id, here));
            }
            stays
        });
    }
}
