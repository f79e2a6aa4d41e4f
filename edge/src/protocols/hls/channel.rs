//! One stream's window at this edge. Its supervisor writes; requests, recordings and other edges read.

use super::{channels::Channels, demand::PlayerDemand, playlist::Playlists, supervisor::Supervisor};
use crate::pipeline::stream::{Child, Held, Stream};
use bytes::Bytes;
use media::hls::{Error, Event, Window, election::Term};
use parking_lot::{Mutex, RwLock};
use proto::{
    EdgeId, StreamId,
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
use tokio::{
    sync::{broadcast, watch},
    time::sleep_until,
};
use tokio_util::sync::CancellationToken;

/// How long a window is kept after its last use, and served after the stream has ended.
const LINGER: Duration = Duration::from_secs(30);
/// A follower that falls this many events behind is disconnected, and starts again with a snapshot.
pub(super) const FEED_EVENTS_MAX: usize = 256;

/// What the window of a recorded stream keeps in any case. A takeover needs the lease to expire and up to two requests for work. The rest is
/// for the segments that the failed edge had not stored, and for copying the window.
const TAKEOVER_DURATION: Duration = Duration::from_secs(RECORDING_LEASE_SECONDS + 2 * WORK_EVERY_SECONDS + 6);

/// How much a recording includes from before its start. The rule for private recordings looks back 40 s, which leaves room for clock skew.
pub(crate) const PREROLL_MS: u64 = 24_000;
/// What a window without players keeps: the preroll, and the time until an edge learns of a new recording. When many start at once, that
/// takes a further request for work.
const UNPLAYED_AGE_MAX_MS: u64 = PREROLL_MS + (2 * WORK_EVERY_SECONDS + 1) * 1_000;
/// A player may load the segments of its last playlist for this long.
const PLAYLIST_LIFETIME: Duration = Duration::from_secs(60);

/// The memory of all windows. Above the limit, each is held to an equal share, as far as its least duration allows.
#[derive(Debug, Default)]
pub(super) struct Memory {
    pub(super) limit: usize,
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

    pub(super) fn windows(&self) -> usize {
        self.windows.load(Relaxed)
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
pub(super) struct ChannelState {
    pub(super) window: Window,
    playlists: Playlists,
    /// The latest [`Window::since`] that was needed, with its time and playlists.
    restricted: Mutex<Option<Arc<(u64, Window, Playlists)>>>,
    pub(super) packaging: Option<Packaging>,
    /// While this edge follows another: the encoded events for edges that have it as their relay.
    pub(super) relayed: Option<broadcast::Sender<Bytes>>,
    /// The packager that this edge followed last.
    pub(super) followed: Option<EdgeId>,
    /// The last known placement.
    pub(super) placement: Option<Placement>,
    /// The first search for the window at other edges has finished.
    pub(super) settled: bool,
    /// The edge is shutting down, and the window no longer changes.
    pub(super) closed: bool,
    ended_at: Option<Instant>,
    size: usize,
}

impl ChannelState {
    /// The events that change the window.
    pub(super) fn feed(&self) -> Option<&broadcast::Sender<Bytes>> {
        self.packaging.as_ref().map(|own| &own.feed).or(self.relayed.as_ref())
    }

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

    /// When players have had their time to finish an ended stream.
    pub(super) fn expires_at(&self) -> Option<Instant> {
        self.ended_at.map(|at| at + LINGER)
    }
}

#[derive(Debug)]
pub(crate) struct Channel {
    pub(super) stream: StreamId,
    pub(super) copy: PlayerDemand,
    pub(super) viewers: PlayerDemand,
    /// The bytes of snapshots that have arrived from other edges.
    pub(super) fetched: AtomicUsize,
    state: RwLock<ChannelState>,
    changed: watch::Sender<()>,
    /// The sequence number of the newest complete segment.
    completed: watch::Sender<Option<u64>>,
    /// When a recording last read this window, or a copy of it at a follower. Only its start is signalled.
    recorded_at: watch::Sender<Option<Instant>>,
    memory: Arc<Memory>,
}

impl Child for Channel {
    type Context = Arc<Channels>;
    const LINGER: Duration = LINGER;

    fn new(channels: &Arc<Channels>, stream: &Stream) -> Self {
        let memory = channels.memory.clone();
        memory.windows.fetch_add(1, Relaxed);
        Self {
            stream: stream.id().clone(),
            copy: PlayerDemand::default(),
            viewers: PlayerDemand::default(),
            fetched: AtomicUsize::default(),
            state: RwLock::default(),
            changed: watch::Sender::default(),
            completed: watch::Sender::default(),
            recorded_at: watch::Sender::default(),
            memory,
        }
    }

    async fn run(&self, channels: Arc<Channels>, stream: Stream, stop: CancellationToken) {
        let supervisor = channels.supervisors.track_future(Supervisor::new(&channels, &stream, self).run());
        stop.run_until_cancelled(supervisor).await;
        self.update(|state| state.closed = true);
    }
}

impl Channel {
    pub(super) fn read<T>(&self, read: impl FnOnce(&ChannelState) -> T) -> T {
        read(&self.state.read())
    }

    /// Changes anything but the window, and wakes the readers.
    pub(super) fn update<T>(&self, change: impl FnOnce(&mut ChannelState) -> T) -> T {
        let result = change(&mut self.state.write());
        self.changed.send_replace(());
        result
    }

    /// Applies events and passes them to the followers.
    pub(super) fn apply(&self, events: impl IntoIterator<Item = Event>) -> Result<(), Error> {
        self.update(|state| {
            let feed = state.feed().filter(|feed| feed.receiver_count() > 0).cloned();
            let result = events.into_iter().try_for_each(|event| {
                if let Some(feed) = &feed {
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

    /// A follower's players count too, because a load balancer can send any of their requests here.
    fn may_have_players(&self, state: &ChannelState) -> bool {
        self.viewers.was_wanted_within(PLAYLIST_LIFETIME) || state.feed().is_some_and(|feed| feed.receiver_count() > 0)
    }

    fn window_changed(&self, state: &mut ChannelState) {
        let newest = state.window.segments().next_back().map(|segment| segment.sequence);
        self.completed.send_if_modified(|known| std::mem::replace(known, newest) != newest);
        let before_ms = kit::clock::unix_ms().saturating_sub(UNPLAYED_AGE_MAX_MS);
        let has_old_segment = state.window.segments().next().is_some_and(|oldest| oldest.unix_ms < before_ms);
        if has_old_segment && !self.may_have_players(state) {
            state.window.drop_unlisted(before_ms, TAKEOVER_DURATION);
        }
        let memory = &self.memory;
        if memory.used() > memory.limit {
            let kept = if self.is_recorded() { TAKEOVER_DURATION } else { Duration::ZERO };
            state.window.shrink_keeping(memory.limit / memory.windows.load(Relaxed).max(1), kept);
        }
        let size = state.window.size();
        memory.used.fetch_add(size, Relaxed);
        memory.used.fetch_sub(std::mem::replace(&mut state.size, size), Relaxed);
        state.playlists = Playlists::default();
        state.restricted = Mutex::default();
        state.ended_at = state.window.is_ended().then(|| state.ended_at.unwrap_or_else(Instant::now));
    }

    /// Waits for `check` to have a result. `None` after the timeout or at shutdown.
    pub(super) async fn wait_for<T>(&self, timeout: Duration, check: impl Fn(&ChannelState) -> Option<T>) -> Option<T> {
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

    pub(super) fn mark_recorded(&self) {
        self.recorded_at.send_if_modified(|at| at.replace(Instant::now()).is_none_or(|at| at.elapsed() >= LINGER));
    }

    /// It stays true for a while after the recording edge has failed.
    pub(super) fn is_recorded(&self) -> bool {
        self.recorded_at.borrow().is_some_and(|at| at.elapsed() < LINGER)
    }

    /// Returns when [`Self::is_recorded`] is no longer `was`.
    pub(super) async fn recorded_changed(&self, was: bool) {
        let mut recorded_at = self.recorded_at.subscribe();
        while self.is_recorded() == was {
            let at = *recorded_at.borrow();
            match at.filter(|_| was) {
                Some(at) => sleep_until((at + LINGER).into()).await,
                None => drop(recorded_at.changed().await),
            }
        }
    }
}

impl Drop for Channel {
    fn drop(&mut self) {
        self.memory.windows.fetch_sub(1, Relaxed);
        self.memory.used.fetch_sub(self.state.get_mut().size, Relaxed);
    }
}

/// Why a window is held.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Purpose {
    /// The window must keep enough for another edge to take the recording over, even if memory is short.
    Recording,
    LossCheck,
}

/// Keeps a window current for as long as it is held.
#[derive(Debug)]
pub(crate) struct HeldWindow {
    channel: Held<Channel>,
    purpose: Purpose,
    completed: watch::Receiver<Option<u64>>,
}

impl HeldWindow {
    pub(super) fn new(channel: Held<Channel>, purpose: Purpose) -> Self {
        let completed = channel.completed.subscribe();
        let held = Self { channel, purpose, completed };
        held.renew();
        held
    }

    fn renew(&self) {
        if self.purpose == Purpose::Recording {
            self.channel.mark_recorded();
        }
    }

    pub(crate) fn read<T>(&self, read: impl FnOnce(&Window) -> T) -> T {
        self.renew();
        self.channel.read(|state| read(&state.window))
    }

    /// Returns when a segment has been completed since the last call. Cancel safe.
    pub(crate) async fn segment_completed(&mut self) {
        // The held channel has the sender.
        self.completed.changed().await.ok();
    }

    /// The last known placement, without a lookup.
    pub(crate) fn placement(&self) -> Option<Placement> {
        self.channel.read(|state| state.placement.clone())
    }
}
