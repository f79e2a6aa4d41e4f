//! Shares a buffer between one writing task and readers on any thread. No lock is held during I/O.

use media::{Budget, Buffer};
use parking_lot::RwLock;
use tokio::sync::Notify;

/// The size limit of one RTMP buffer: a 10 s GOP at 50 Mbit/s.
pub(crate) const BUFFER_SIZE_MAX: usize = 64 * 1024 * 1024;

#[derive(Debug)]
pub(crate) struct SharedBuffer {
    buffer: RwLock<Buffer>,
    changed: Notify,
}

impl SharedBuffer {
    pub(crate) fn new(budget: &Budget) -> Self {
        Self { buffer: RwLock::new(Buffer::new(budget.share(BUFFER_SIZE_MAX))), changed: Notify::new() }
    }

    pub(super) fn read<T>(&self, read: impl FnOnce(&Buffer) -> T) -> T {
        read(&self.buffer.read())
    }

    pub(super) fn write(&self, write: impl FnOnce(&mut Buffer)) {
        write(&mut self.buffer.write());
        self.changed.notify_waiters();
    }

    /// Does not wake readers, because it gives them nothing to read.
    pub(super) fn evict(&self) {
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
