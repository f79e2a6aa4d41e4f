//! Shares a buffer between its writers and readers on any thread, and tracks which publisher each frame came from.
//!
//! No lock is held during I/O.

use media::{Budget, Buffer, Frame, MediaTime};
use parking_lot::RwLock;
use proto::{SessionId, fleet::Placement};
use std::{
    collections::VecDeque,
    sync::{
        Weak,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
    time::Duration,
};
use tokio::sync::Notify;

/// The size limit of one buffer: a 10 s GOP at 50 Mbit/s.
pub(crate) const BUFFER_SIZE_MAX: usize = 64 * 1024 * 1024;

/// How often the buffer of a silent stream is held to its share of the memory budget.
pub(crate) const EVICT_INTERVAL: Duration = Duration::from_secs(1);

/// The publisher and claim that a frame belongs to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Publish {
    pub(crate) session: SessionId,
    pub(crate) epoch: u64,
    /// When the claim began, in Unix milliseconds. It dates a cached GOP that has no stamp.
    pub(crate) since_ms: u64,
}

impl From<&Placement> for Publish {
    fn from(at: &Placement) -> Self {
        Self { session: at.session, epoch: at.epoch, since_ms: at.since_ms }
    }
}

#[derive(Debug)]
pub(super) struct Contents {
    pub(super) frames: Buffer,
    /// Each with the position from which it applies.
    publishes: VecDeque<(u64, Publish)>,
    /// The position of the first frame of the current publisher.
    pub(super) publisher_from: u64,
    /// That publisher's earlier frames, which the buffer has from its predecessor. Only those who need all of its frames read them.
    pub(super) overlap: Vec<Frame>,
    /// The next positions of the readers that must not skip.
    pub(super) holds: Vec<Weak<AtomicU64>>,
    /// A packager has had the frames before this position.
    pub(super) packaged_until: u64,
    /// The earliest timestamp that a reader waits for.
    alarm: Option<MediaTime>,
}

impl Contents {
    pub(super) fn publish_at(&self, position: u64) -> Option<Publish> {
        self.publishes.iter().rfind(|(from, _)| *from <= position).map(|(_, publish)| *publish)
    }

    pub(super) fn publish(&self) -> Option<Publish> {
        self.publish_at(u64::MAX)
    }

    pub(super) fn publisher(&self) -> Option<SessionId> {
        self.publish().map(|publish| publish.session)
    }

    /// Names the source of the following frames.
    pub(super) fn follow(&mut self, publish: Publish) {
        if self.publisher() != Some(publish.session) {
            self.begin(publish);
        } else if self.publish() != Some(publish) {
            self.publishes.push_back((self.frames.positions().end, publish));
        }
    }

    /// The next frame is this publisher's first.
    pub(super) fn begin(&mut self, publish: Publish) {
        self.publisher_from = self.frames.positions().end;
        self.publishes.push_back((self.publisher_from, publish));
        self.overlap = Vec::new();
    }

    fn update_holds(&mut self) {
        let held = self.holds.iter().filter_map(|hold| Some(hold.upgrade()?.load(Relaxed)));
        self.frames.hold_from(held.min().unwrap_or(u64::MAX));
    }
}

#[derive(Debug)]
pub(crate) struct SharedBuffer {
    pub(super) contents: RwLock<Contents>,
    changed: Notify,
    alarm_reached: Notify,
}

impl SharedBuffer {
    pub(crate) fn new(budget: &Budget) -> Self {
        let contents = Contents {
            frames: Buffer::new(budget.share(BUFFER_SIZE_MAX)),
            publishes: VecDeque::new(),
            publisher_from: 0,
            overlap: Vec::new(),
            holds: Vec::new(),
            packaged_until: 0,
            alarm: None,
        };
        Self { contents: RwLock::new(contents), changed: Notify::new(), alarm_reached: Notify::new() }
    }

    pub(super) fn read<T>(&self, read: impl FnOnce(&Buffer) -> T) -> T {
        read(&self.contents.read().frames)
    }

    /// Readers are woken once for all that `write` adds.
    pub(super) fn write(&self, write: impl FnOnce(&mut Contents)) {
        let mut contents = self.contents.write();
        contents.update_holds();
        contents.frames.set_time(kit::clock::unix_ms());
        write(&mut contents);
        let end = contents.frames.end();
        let alarm = contents.alarm.take_if(|alarm| Some(*alarm) <= end);
        drop(contents);
        self.changed.notify_waiters();
        if alarm.is_some() {
            self.alarm_reached.notify_waiters();
        }
    }

    /// Adds a frame of a track that does not come through the [`Intake`](super::Intake).
    pub(crate) fn add(&self, frame: Frame) {
        self.write(|contents| _ = contents.frames.push(frame));
    }

    /// Names the source of the following frames.
    pub(crate) fn follow(&self, publish: Publish) {
        self.contents.write().follow(publish);
    }

    /// The following frames come from a new connection.
    pub(super) fn expect_cached_gop(&self) {
        let mut contents = self.contents.write();
        let published_ms = contents.publish().map_or(0, |publish| publish.since_ms);
        contents.frames.expect_cached_gop(published_ms);
    }

    pub(super) fn publisher(&self) -> Option<SessionId> {
        self.contents.read().publisher()
    }

    /// Does not wake readers, because it gives them nothing to read.
    pub(crate) fn evict(&self) {
        let mut contents = self.contents.write();
        contents.holds.retain(|hold| hold.strong_count() > 0);
        contents.update_holds();
        contents.frames.evict();
        let oldest = contents.frames.positions().start;
        while contents.publishes.get(1).is_some_and(|(from, _)| *from <= oldest) {
            contents.publishes.pop_front();
        }
        if contents.publisher_from < oldest {
            contents.overlap = Vec::new();
        }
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

    /// Sleeps through the frames before this timestamp.
    pub(super) async fn wait_for_time(&self, time: MediaTime) {
        loop {
            let reached = self.alarm_reached.notified();
            {
                let mut contents = self.contents.write();
                if contents.frames.end() >= Some(time) {
                    return;
                }
                contents.alarm = Some(contents.alarm.map_or(time, |alarm| alarm.min(time)));
            }
            reached.await;
        }
    }
}
