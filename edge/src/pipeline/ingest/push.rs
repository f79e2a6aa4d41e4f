//! Pushes a publisher's frames to its node by RTMP. The push is a reader of the stream's buffer, so a slow node delays nobody at this edge.

use crate::{
    cluster::KICK_TIMEOUT,
    net::chunk_stream::{Event, Parts},
    pipeline::{
        buffer::BufferReader,
        pace::{BATCH_INTERVAL, Pace, next_tick},
        upstream::{Target, node::Opened},
    },
};
use media::{Frame, MediaTime, PublisherTag, replay_from, source::Instance};
use proto::{
    session::Role,
    wire::rtmp::{message, session::Client},
};
use std::time::Duration;
use tokio::{
    io::AsyncWriteExt as _,
    time::{Instant, timeout},
};
use tokio_util::sync::CancellationToken;

/// A node from which no edge pulls gets two batches in one write.
const PUSH_INTERVAL: Duration = BATCH_INTERVAL.saturating_mul(2);
/// Pings go out with the media. They are frequent while another edge depends on the node.
const PING_INTERVAL: Duration = Duration::from_millis(100);
const UNWATCHED_PING_INTERVAL: Duration = Duration::from_secs(1);
/// A node that has not responded to a ping for this long is probed.
const PONG_TIMEOUT: Duration = Duration::from_millis(150);
/// A new push causes no probe for this long. With `rtmp_to_rtc`, SRS blocks while it sets up the stream's audio conversion.
const STARTUP_GRACE: Duration = Duration::from_secs(2);
/// A push that has not caught up with the publisher for this long fails over.
const LAG_MAX: Duration = Duration::from_secs(10);
const UNPUBLISH_TIMEOUT: Duration = Duration::from_secs(1);

pub(super) struct Push {
    pub(super) opened: Opened,
    pub(super) instance: Instance,
    pub(super) lost: CancellationToken,
    reader: BufferReader,
    publisher: PublisherTag,
    started: Instant,
    next_batch_at: Instant,
    behind_since: Option<Instant>,
    pinged_at: Instant,
    /// When the oldest ping without a response was sent.
    unanswered_since: Option<Instant>,
    /// The publisher's timestamps of the newest frame that was sent, at the latest ping, and at the latest ping that was answered.
    sent: MediaTime,
    pinged: MediaTime,
    pub(super) acknowledged: MediaTime,
}

impl Push {
    pub(super) fn new(opened: Opened, target: &Target, reader: BufferReader, acknowledged: MediaTime) -> Self {
        let now = Instant::now();
        Self {
            opened,
            instance: target.instance.clone(),
            lost: CancellationToken::new(),
            reader: reader.with_cues().without_loss(target.session),
            publisher: target.session.into(),
            started: now,
            next_batch_at: now,
            behind_since: None,
            pinged_at: now,
            unanswered_since: None,
            sent: acknowledged,
            pinged: acknowledged,
            acknowledged,
        }
    }

    /// Starts at the keyframe before this timestamp of the publisher.
    pub(super) fn replay_from(&mut self, time: MediaTime) {
        let frames = self.unread();
        replay_from(&frames, time).iter().for_each(|frame| self.opened.send(frame));
    }

    fn unread(&mut self) -> Vec<Frame> {
        self.reader.frames().iter().filter_map(|frame| frame.as_published_by(self.publisher)).collect()
    }

    /// Queues the frames and the ping that are due. Returns the node if it should be probed.
    pub(super) fn advance(&mut self, pace: Pace) -> Option<Instance> {
        let now = Instant::now();
        let is_due = pace == Pace::Node || self.behind_since.is_some() || now >= self.next_batch_at;
        if !is_due || self.lost.is_cancelled() {
            return None;
        }
        // Skipping would damage the video at every other edge.
        if self.reader.is_overtaken() || self.behind_since.is_some_and(|since| now >= since + LAG_MAX) {
            tracing::warn!(node = %self.instance.node, "a media node does not keep up with a stream");
            self.lost.cancel();
            return None;
        }
        self.next_batch_at = next_tick(PUSH_INTERVAL);
        self.queue_frames();
        self.behind_since = (!self.opened.peer.has_room()).then(|| self.behind_since.unwrap_or(now));
        let interval = if pace == Pace::Node { PING_INTERVAL } else { UNWATCHED_PING_INTERVAL };
        let is_late = self.unanswered_since.is_some_and(|since| now >= since + PONG_TIMEOUT);
        if now < self.pinged_at + if is_late { PING_INTERVAL } else { interval } {
            return None;
        }
        self.opened.peer.add(message::push_ping);
        self.pinged_at = now;
        self.pinged = self.sent;
        self.unanswered_since.get_or_insert(now);
        (is_late && now >= self.started + STARTUP_GRACE).then(|| self.instance.clone())
    }

    fn queue_frames(&mut self) {
        while self.opened.peer.has_room() && self.reader.is_ready() {
            self.reader.read(|frame| {
                if let Some(frame) = frame.as_published_by(self.publisher) {
                    self.sent = self.sent.max(frame.dts);
                    self.opened.send(&frame);
                }
            });
        }
    }

    /// Writes and reads until something happens. Cancel safe.
    pub(super) async fn exchange(push: Option<&mut Self>) {
        let Some(push) = push.filter(|push| !push.lost.is_cancelled()) else { return std::future::pending().await };
        match push.opened.peer.next().await {
            Event::Closed | Event::Stalled | Event::Broken(_) => push.lost.cancel(),
            Event::Progress | Event::Message(_) if push.opened.peer.received_at > push.pinged_at => {
                push.acknowledged = push.pinged;
                push.unanswered_since = None;
            }
            Event::Progress | Event::Message(_) => {}
        }
    }

    /// Queues the remaining frames, and releases the buffer.
    pub(super) fn finish(mut self) -> Closing {
        self.unread().iter().for_each(|frame| self.opened.send(frame));
        Closing { opened: self.opened, is_lost: self.lost.is_cancelled() }
    }
}

/// A push that gets no more frames.
pub(super) struct Closing {
    opened: Opened,
    is_lost: bool,
}

impl Closing {
    /// Waits for the node to close the connection, and unpublishes only if no kick comes.
    pub(super) async fn await_kick(mut self) {
        let closed = async { while matches!(self.opened.peer.next().await, Event::Progress | Event::Message(_)) {} };
        if !self.is_lost && timeout(KICK_TIMEOUT, closed).await.is_err() {
            self.unpublish().await;
        }
    }

    /// Frees the stream's name at the node at once. Closing the connection does so too, so errors do not matter.
    pub(super) async fn unpublish(self) {
        let Opened { mut peer, name, .. } = self.opened;
        peer.add(|out| Client::push_end(Role::Publish, &name, out));
        let Parts { mut socket, unsent, .. } = peer.into_parts();
        let flush = async {
            socket.write_all(&unsent).await?;
            socket.shutdown().await
        };
        drop(timeout(UNPUBLISH_TIMEOUT, flush).await);
    }
}
