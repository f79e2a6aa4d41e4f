//! Shares a buffer between its writers and readers on any thread. No lock is held during I/O.

use super::tap::{Frames, Publish, Tap};
use media::{Budget, Buffer, Frame};
use parking_lot::{Mutex, RwLock};
use tokio::sync::Notify;

/// The size limit of one RTMP buffer: a 10 s GOP at 50 Mbit/s.
pub(crate) const BUFFER_SIZE_MAX: usize = 64 * 1024 * 1024;

/// How often the buffer of a silent stream is held to its share of the memory budget.
pub(crate) const EVICT_INTERVAL: std::time::Duration = std::time::Duration::from_secs(1);

#[derive(Debug)]
pub(crate) struct SharedBuffer {
    buffer: RwLock<Buffer>,
    changed: Notify,
    tap: Mutex<Tap>,
}

impl SharedBuffer {
    pub(crate) fn new(budget: &Budget) -> Self {
        Self {
            buffer: RwLock::new(Buffer::new(budget.share(BUFFER_SIZE_MAX))),
            changed: Notify::new(),
            tap: Mutex::default(),
        }
    }

    pub(super) fn read<T>(&self, read: impl FnOnce(&Buffer) -> T) -> T {
        read(&self.buffer.read())
    }

    /// Returns the number of frames that the tap has lost.
    pub(super) fn write(&self, write: impl FnOnce(&mut Buffer)) -> u64 {
        {
            let buffer = &mut self.buffer.write();
            buffer.set_time(kit::clock::unix_ms());
            write(buffer);
        }
        self.changed.notify_waiters();
        self.read(|buffer| self.tap.lock().forward(buffer))
    }

    /// Adds a frame of a track that does not come through the [`Intake`](super::Intake). Returns as [`Self::write`] does.
    pub(crate) fn add(&self, frame: Frame) -> u64 {
        self.write(|buffer| _ = buffer.push(frame))
    }

    /// Names the source of the following frames.
    pub(crate) fn follow(&self, publish: Publish) {
        self.read(|buffer| self.tap.lock().follow(publish, buffer));
    }

    /// The following frames come from a new connection to a node.
    pub(super) fn expect_cached_gop(&self) {
        let published_ms = self.publish().map_or(0, |publish| publish.since_ms);
        self.buffer.write().expect_cached_gop(published_ms);
    }

    pub(super) fn publish(&self) -> Option<Publish> {
        self.tap.lock().publish
    }

    pub(super) fn publisher(&self) -> Option<proto::SessionId> {
        self.publish().map(|publish| publish.session)
    }

    /// The current publisher, and the position of its first frame.
    pub(super) fn publisher_from(&self) -> Option<(proto::SessionId, u64)> {
        let tap = self.tap.lock();
        Some((tap.publish?.session, tap.first))
    }

    pub(crate) fn tap(&self) -> Frames {
        self.read(|buffer| self.tap.lock().open(buffer))
    }

    /// Does not wake readers, because it gives them nothing to read.
    pub(crate) fn evict(&self) {
        self.buffer.write().evict();
    }

    pub(super) async fn wait_until(&self, condition: impl Fn(&Buffer) -> bool) {
        loop {
            // This sees every `notify_waiters` from its creation on.
            let changed = self.changed.notified();
            if self.read(&condition) {
                return;
            }
            changed.await;
        }
    }
}
