//! Holds what the tasks of a publisher share about the stream's other encoder (docs/reconnect.md).
//!
//! A standby keeps its monitor of the publisher on air here. After a takeover, the packager and the loss check read here
//! which publisher this one continues.

use media::source::Monitor;
use parking_lot::Mutex;
use proto::{SessionId, fleet::Placement};
use std::sync::{Arc, OnceLock, atomic::AtomicBool};

#[derive(Debug, Default)]
pub(crate) struct Redundancy {
    /// On standby: the publisher on air, and what is known about it.
    pub(crate) monitor: Mutex<Option<(Arc<Placement>, Box<Monitor>)>>,
    /// A standby has watched this publisher.
    pub(crate) has_standby: AtomicBool,
    /// Its connection has been replaced several times in a short while.
    pub(crate) is_flapping: AtomicBool,
    /// The publisher whose last frames this one starts with, until the packager has looked for them.
    pub(crate) overlaps: Mutex<Option<SessionId>>,
    /// The previous publisher, once the packager has found its frames.
    pub(crate) continues: OnceLock<SessionId>,
    /// The epoch in which it began to stand in. Its claim gets a later one if a node fails the first attempt.
    pub(crate) stand_in_epoch: OnceLock<u64>,
}

impl Redundancy {
    pub(crate) fn with_monitor<T>(&self, access: impl FnOnce(&mut Monitor) -> T) -> Option<T> {
        self.monitor.lock().as_mut().map(|(_, monitor)| access(monitor))
    }
}
