//! Shares a publisher's [`Inspector`] between the thread that receives its media and the task that reports its health.

use media::{Inspector, health::assess};
use proto::api::{LiveMedia, StreamHealth};
use std::{
    sync::{Mutex, OnceLock, PoisonError},
    time::{Duration, Instant},
};
use tokio::sync::Notify;

#[derive(Debug)]
struct Running {
    started_at: Instant,
    inspector: Mutex<Inspector>,
}

/// Empty until it is first used, so viewers' sessions allocate nothing.
#[derive(Debug, Default)]
pub(crate) struct Probe {
    inspector: OnceLock<Box<Running>>,
    pub(super) on_start: Notify,
}

impl Probe {
    fn running(&self) -> &Running {
        if let Some(running) = self.inspector.get() {
            return running;
        }
        let running = self
            .inspector
            .get_or_init(|| Box::new(Running { started_at: Instant::now(), inspector: Mutex::default() }));
        self.on_start.notify_waiters();
        running
    }

    /// Calls `action` with the inspector and its current time.
    pub(crate) fn with<T>(&self, action: impl FnOnce(&mut Inspector, Duration) -> T) -> T {
        let Running { started_at, inspector } = self.running();
        action(&mut inspector.lock().unwrap_or_else(PoisonError::into_inner), started_at.elapsed())
    }

    pub(super) fn is_started(&self) -> bool {
        self.inspector.get().is_some()
    }

    pub(super) fn assess(&self) -> Option<(StreamHealth, LiveMedia)> {
        self.with(|inspector, now| assess(inspector, now))
    }
}
