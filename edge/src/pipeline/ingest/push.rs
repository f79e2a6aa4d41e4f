//! A publisher's RTMP connection to its node.

use crate::{
    cluster::KICK_TIMEOUT,
    net::chunk_stream::{Event, Parts},
    pipeline::upstream::node::Opened,
};
use media::{History, MediaTime, source::Instance};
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

/// Pings go out with the media, or at half this rate without any.
pub(super) const PING_INTERVAL: Duration = Duration::from_millis(100);
/// A node that has not responded for this long is probed.
const PONG_TIMEOUT: Duration = Duration::from_millis(250);
/// A new push causes no probe for this long. With `rtmp_to_rtc`, SRS blocks while it sets up the stream's audio conversion.
const STARTUP_GRACE: Duration = Duration::from_secs(2);
const UNPUBLISH_TIMEOUT: Duration = Duration::from_secs(1);

pub(super) struct Push {
    pub(super) opened: Opened,
    pub(super) instance: Instance,
    pub(super) lost: CancellationToken,
    started: Instant,
    pinged_at: Instant,
    /// The stream's timestamp at the latest ping, and at the latest ping that was answered.
    pinged: MediaTime,
    pub(super) acknowledged: MediaTime,
}

impl Push {
    pub(super) fn new(opened: Opened, instance: Instance, acknowledged: MediaTime) -> Self {
        let (lost, pinged_at) = (CancellationToken::new(), Instant::now());
        Self { opened, instance, lost, started: pinged_at, pinged_at, pinged: acknowledged, acknowledged }
    }

    /// Sends a ping if one is due. Returns the node if it should be probed.
    pub(super) fn ping(&mut self, buffer: &History) -> Option<Instance> {
        if self.pinged_at.elapsed() < PING_INTERVAL || self.lost.is_cancelled() {
            return None;
        }
        self.opened.peer.add(message::push_ping);
        (self.pinged_at, self.pinged) = (Instant::now(), buffer.end());
        let is_late = self.opened.peer.received_at.elapsed() >= PONG_TIMEOUT;
        (is_late && self.started.elapsed() >= STARTUP_GRACE).then(|| self.instance.clone())
    }

    pub(super) fn is_blocked(&self) -> bool {
        !self.opened.peer.has_room() || self.lost.is_cancelled()
    }

    /// Writes and reads until something happens. Cancel safe.
    pub(super) async fn exchange(push: Option<&mut Self>) {
        let Some(push) = push.filter(|push| !push.lost.is_cancelled()) else { return std::future::pending().await };
        match push.opened.peer.next().await {
            Event::Closed | Event::Stalled | Event::Broken(_) => push.lost.cancel(),
            Event::Progress | Event::Message(_) if push.opened.peer.received_at > push.pinged_at => {
                push.acknowledged = push.pinged
            }
            Event::Progress | Event::Message(_) => {}
        }
    }

    /// Waits for the node to close the connection, and unpublishes only if no kick comes.
    pub(super) async fn await_kick(mut self) {
        let closed = async {
            while !self.lost.is_cancelled() {
                Self::exchange(Some(&mut self)).await;
            }
        };
        if timeout(KICK_TIMEOUT, closed).await.is_err() {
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
