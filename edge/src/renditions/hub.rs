//! Passes a stream's renditions from the edge that makes them to its followers, here and at other edges.

use bytes::Bytes;
use futures_util::{Stream, stream};
use media::transcode::Message;
use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
    time::Duration,
};
use tokio::{sync::broadcast, time::interval};

/// A follower that falls this many frames behind is disconnected, and starts again at the next keyframes.
const QUEUE_FRAMES_MAX: usize = 256;
const STATUS_INTERVAL: Duration = Duration::from_millis(500);

#[derive(Debug, Default)]
pub(crate) struct Hub {
    /// Allocated for the first follower.
    messages: std::sync::OnceLock<broadcast::Sender<Bytes>>,
    converting: AtomicBool,
    /// A ladder takes the place of simulcast layers.
    pub(crate) has_ladder: AtomicBool,
}

impl Hub {
    pub(crate) fn is_watched(&self) -> bool {
        self.messages.get().is_some_and(|messages| messages.receiver_count() > 0)
    }

    /// `message` is called only if there are followers.
    pub(crate) fn send(&self, message: impl FnOnce() -> Option<Message>) {
        if let Some(messages) = self.messages.get().filter(|_| self.is_watched()) {
            // The last follower may just have left.
            message().map(|message| messages.send(message.encode()));
        }
    }

    pub(crate) fn set_converting(&self, converting: bool) {
        if self.converting.swap(converting, Relaxed) != converting {
            self.send(|| Some(Message::Status { converting }));
        }
    }

    /// The encoded messages, starting with a status, for as long as the hub exists.
    pub(super) fn follow(self: &Arc<Self>) -> impl Stream<Item = Bytes> + use<> {
        let messages = self.messages.get_or_init(|| broadcast::Sender::new(QUEUE_FRAMES_MAX)).subscribe();
        let state = (Arc::downgrade(self), messages, interval(STATUS_INTERVAL));
        stream::unfold(state, async |(hub, mut messages, mut ticks)| {
            let next = tokio::select! {
                biased;
                _ = ticks.tick() => Message::Status { converting: hub.upgrade()?.converting.load(Relaxed) }.encode(),
                message = messages.recv() => message.ok()?,
            };
            Some((next, (hub, messages, ticks)))
        })
    }
}
