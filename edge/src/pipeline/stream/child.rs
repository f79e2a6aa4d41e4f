//! A [`Child`] is a task that an actor runs for its stream. It starts on demand, and runs for as long as somebody holds a [`Demand`] for it.

use super::Stream;
use std::{
    any::Any,
    ops::Deref,
    sync::Arc,
    time::{Duration, Instant},
};
use tokio_util::sync::{CancellationToken, DropGuard};

/// How long a source of media outlasts its last viewer, so that the next one starts at once.
pub(crate) const LINGER: Duration = Duration::from_secs(10);

/// A stream has at most one child of each type and key. [`Stream::child`] starts it, and the actor stops it.
pub(crate) trait Child: Send + Sync + 'static {
    /// The services that it needs.
    type Context: Clone + Send + 'static;

    /// How long it outlasts its last [`Demand`].
    const LINGER: Duration;

    /// Tells children of this type apart.
    fn key(_context: &Self::Context) -> u8 {
        0
    }

    /// Must not start or look for another child.
    fn new(context: &Self::Context, stream: &Stream) -> Self;

    /// Runs on the actor's thread, and must return after `stop`.
    async fn run(&self, _context: Self::Context, _stream: Stream, _stop: CancellationToken) {}
}

/// Keeps a child running.
#[derive(Debug, Clone, Default)]
pub(crate) struct Demand(Arc<()>);

/// A child with a [`Demand`] for it.
#[derive(Debug)]
pub(crate) struct Held<T> {
    child: Arc<T>,
    pub(crate) demand: Demand,
}

impl<T> Clone for Held<T> {
    fn clone(&self) -> Self {
        Self { child: self.child.clone(), demand: self.demand.clone() }
    }
}

impl<T> Deref for Held<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.child
    }
}

struct Entry {
    key: u8,
    child: Arc<dyn Any + Send + Sync>,
    demand: Demand,
    linger: Duration,
    used_at: Instant,
    _stop: DropGuard,
}

#[derive(Default)]
pub(super) struct Children(Vec<Entry>);

impl Children {
    pub(super) fn find<T: Child>(&self) -> Option<Arc<T>> {
        self.0.iter().find(|entry| entry.child.is::<T>())?.child.clone().downcast().ok()
    }

    pub(super) fn hold<T: Child>(&mut self, key: u8) -> Option<Held<T>> {
        let entry = self.0.iter_mut().find(|entry| entry.key == key && entry.child.is::<T>())?;
        entry.used_at = Instant::now();
        Some(Held { child: entry.child.clone().downcast().ok()?, demand: entry.demand.clone() })
    }

    pub(super) fn insert<T: Child>(&mut self, key: u8, child: Arc<T>, stop: CancellationToken) -> Held<T> {
        let held = Held { child: child.clone(), demand: Demand::default() };
        let used_at = Instant::now();
        self.0.push(Entry {
            key,
            child,
            demand: held.demand.clone(),
            linger: T::LINGER,
            used_at,
            _stop: stop.drop_guard(),
        });
        held
    }

    /// Dropping the result stops them.
    pub(super) fn take_unused(&mut self, now: Instant) -> Self {
        let is_unused = |entry: &mut Entry| {
            let is_held = Arc::strong_count(&entry.demand.0) > 1;
            if is_held {
                entry.used_at = now;
            }
            !is_held && now.saturating_duration_since(entry.used_at) >= entry.linger
        };
        Self(self.0.extract_if(.., is_unused).collect())
    }

    pub(super) const fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}
