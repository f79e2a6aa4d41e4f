//! One stream's window at this edge. Its supervisor writes; requests, recordings and other edges read.

use super::{core::Term, playlist::Playlists};
use bytes::Bytes;
use media::hls::{Error, Event, Window};
use parking_lot::{Mutex, RwLock};
use proto::{
    StreamId,
    fleet::Placement,
    internal::{RECORDING_LEASE_SECONDS, WORK_EVERY_SECONDS},
};
use std::{
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering::Relaxed},
    },
    time::{Duration, Instant},
};
use tokio::sync::{broadcast, watch};
use tokio_util::sync::CancellationToken;

/// How long a window is kept after its last use, and served after the stream has ended.
pub(super) const LINGER: Duration = Duration::from_secs(30);
/// A follower that falls this many events behind is disconnected, and starts again with a snapshot.
const FEED_EVENTS_MAX: usize = 256;

/// What the window of a recorded stream keeps in any case. A takeover needs the lease to expire and up to two requests for work. The rest is
/// for the segments that the failed edge had not stored, and for copying the window.
const TAKEOVER_DURATION: Duration = Duration::from_secs(RECORDING_LEASE_SECONDS + 2 * WORK_EVERY_SECONDS + 6);

/// The memory of all windows. Above the limit, each is held to an equal share, as far as its least duration allows.
#[derive(Debug, Default)]
pub(super) struct Memory {
    limit: usize,
    used: AtomicUsize,
    windows: AtomicUsize,
}

impl Memory {
    pub(super) fn new(limit: usize) -> Self {
        Self { limit, ..Self::default() }
    }

    pub(super) fn used(&self) -> usize {
        self.used.load(Relaxed)
    }
}

/// Present while this edge packages the stream.
#[derive(Debug)]
pub(super) struct Packaging {
    pub(super) term: Term,
    /// Cancelled when another edge takes over.
    pub(super) superseded: CancellationToken,
    /// Encoded events for followers.
    pub(super) feed: broadcast::Sender<Bytes>,
}

impl Packaging {
    pub(super) fn new(term: Term, superseded: CancellationToken) -> Self {
        Self { term, superseded, feed: broadcast::Sender::new(FEED_EVENTS_MAX) }
    }
}

#[derive(Debug, Default)]
pub(super) struct State {
    pub(super) window: Window,
    playlists: Playlists,
    /// The latest [`Window::since`] that was needed, with its time and playlists.
    restricted: Mutex<Option<Arc<(u64, Window, Playlists)>>>,
    pub(super) packaging: Option<Packaging>,
    /// The last known placement.
    pub(super) placement: Option<Placement>,
    /// The first search for the window at other edges has finished.
    pub(super) settled: bool,
    /// The edge is shutting down, and the window no longer changes.
    pub(super) closed: bool,
    ended_at: Option<Instant>,
    size: usize,
}

impl State {
    /// Reads the window as a viewer sees it who may not have media from before `from_ms`.
    pub(super) fn view<T>(&self, from_ms: u64, read: impl FnOnce(&Window, &Playlists) -> T) -> T {
        if from_ms == 0 || !self.window.has_media_before(from_ms) {
            return read(&self.window, &self.playlists);
        }
        let restricted = {
            let mut cached = self.restricted.lock();
            cached.take_if(|cached| cached.0 != from_ms);
            cached.get_or_insert_with(|| Arc::new((from_ms, self.window.since(from_ms), Playlists::default()))).clone()
        };
        read(&restricted.1, &restricted.2)
    }

    /// Whether players have had their time to finish an ended stream.
    pub(super) fn is_expired(&self) -> bool {
        self.ended_at.is_some_and(|at| at.elapsed() >= LINGER)
    }
}

#[derive(Debug)]
pub(super) struct Channel {
    pub(super) stream: StreamId,
    state: RwLock<State>,
    changed: watch::Sender<()>,
    used_at: Mutex<Instant>,
    /// When a recording last read this window, or a copy of it at a follower.
    recorded_at: Mutex<Option<Instant>>,
    memory: Arc<Memory>,
}

impl Channel {
    pub(super) fn new(stream: StreamId, memory: Arc<Memory>) -> Self {
        memory.windows.fetch_add(1, Relaxed);
        Self {
            stream,
            state: RwLock::default(),
            changed: watch::Sender::new(()),
            used_at: Instant::now().into(),
            recorded_at: Mutex::default(),
            memory,
        }
    }

    pub(super) fn read<T>(&self, read: impl FnOnce(&State) -> T) -> T {
        read(&self.state.read())
    }

    /// Changes anything but the window, and wakes the readers.
    pub(super) fn update<T>(&self, change: impl FnOnce(&mut State) -> T) -> T {
        let result = change(&mut self.state.write());
        self.changed.send_replace(());
        result
    }

    /// Applies events and passes them to the followers.
    pub(super) fn apply(&self, events: impl IntoIterator<Item = Event>) -> Result<(), Error> {
        self.update(|state| {
            let feed = state.packaging.as_ref().map(|own| &own.feed).filter(|feed| feed.receiver_count() > 0);
            let result = events.into_iter().try_for_each(|event| {
                if let Some(feed) = feed {
                    // The last follower may just have left.
                    feed.send(event.encode()).ok();
                }
                state.window.apply(event)
            });
            self.window_changed(state);
            result
        })
    }

    pub(super) fn replace(&self, window: Window) {
        self.update(|state| {
            state.window = window;
            self.window_changed(state);
        });
    }

    fn window_changed(&self, state: &mut State) {
        let memory = &self.memory;
        if memory.used() > memory.limit {
            let kept = if self.is_recorded() { TAKEOVER_DURATION } else { Duration::ZERO };
            state.window.shrink_keeping(memory.limit / memory.windows.load(Relaxed).max(1), kept);
        }
        let size = state.window.size();
        memory.used.fetch_add(size, Relaxed);
        memory.used.fetch_sub(std::mem::replace(&mut state.size, size), Relaxed);
        (state.playlists, state.restricted) = Default::default();
        state.ended_at = state.window.is_ended().then(|| state.ended_at.unwrap_or_else(Instant::now));
    }

    /// Waits for `check` to have a result. `None` after the timeout or at shutdown.
    pub(super) async fn wait_for<T>(&self, timeout: Duration, check: impl Fn(&State) -> Option<T>) -> Option<T> {
        let mut changed = self.changed.subscribe();
        let wait = async {
            loop {
                match self.read(|state| (check(state), state.closed)) {
                    (None, false) => changed.changed().await.ok()?,
                    (result, _) => return result,
                }
            }
        };
        tokio::time::timeout(timeout, wait).await.ok().flatten()
    }

    pub(super) fn touch(&self) {
        *self.used_at.lock() = Instant::now();
    }

    pub(super) fn mark_recorded(&self) {
        *self.recorded_at.lock() = Some(Instant::now());
    }

    /// It stays true for a while after the recording edge has failed.
    pub(super) fn is_recorded(&self) -> bool {
        self.recorded_at.lock().is_some_and(|at| at.elapsed() < LINGER)
    }

    pub(super) fn is_idle(&self) -> bool {
        self.changed.receiver_count() == 0 && self.used_at.lock().elapsed() >= LINGER
    }
}

impl Drop for Channel {
    fn drop(&mut self) {
        self.memory.windows.fetch_sub(1, Relaxed);
        self.memory.used.fetch_sub(self.state.get_mut().size, Relaxed);
    }
}

/// Keeps a window current for a recording, for as long as it is held.
#[derive(Debug)]
pub(crate) struct Subscription {
    channel: Arc<Channel>,
    /// A channel with a receiver is not idle.
    _receiver: watch::Receiver<()>,
}

impl Subscription {
    pub(super) fn new(channel: Arc<Channel>) -> Self {
        channel.mark_recorded();
        Self { _receiver: channel.changed.subscribe(), channel }
    }

    pub(crate) fn read<T>(&self, read: impl FnOnce(&Window) -> T) -> T {
        self.channel.mark_recorded();
        self.channel.read(|state| read(&state.window))
    }

    /// The last known placement, without a lookup.
    pub(crate) fn placement(&self) -> Option<Placement> {
        self.channel.read(|state| state.placement.clone())
    }
}
