//! Decides how promptly an edge handles the frames of a publisher.
//!
//! Most of a stream's cost is in waking threads, so a stream that nobody waits for is read and pushed in batches. Whoever needs more holds an
//! [`Urgency`], and the most urgent one decides. The timers of all streams fire at the same instants, so that a thread wakes once for them.
//!
//! HLS players need nothing until a part is complete. The packager says when that can be, and a camera's connection pauses until then.

use futures_util::{StreamExt as _, stream::FuturesUnordered};
use media::MediaTime;
use parking_lot::Mutex;
use std::{
    future::poll_fn,
    pin::Pin,
    sync::{Arc, LazyLock},
    task::{Context, Poll, ready},
    time::Duration,
};
use tokio::{
    sync::watch,
    time::{Instant, Sleep, sleep_until},
};
use tokio_stream::wrappers::WatchStream;

/// It stays well below the half second after which a pause counts as an outage.
pub(crate) const BATCH_INTERVAL: Duration = Duration::from_millis(250);
/// A pause ends this long before a part can be complete, so that the delay of one late frame fades instead of lasting.
const PART_MARGIN: Duration = Duration::from_millis(20);

/// How far each frame goes as soon as it arrives.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Pace {
    /// Frames wait in the socket for the next batch.
    Batches,
    /// The frame that completes an HLS part goes into the buffer at once. Earlier ones may wait for it.
    Parts,
    /// Each frame goes into the buffer at once. The node still gets batches.
    Buffer,
    /// Each frame goes at once into the buffer and to the node, from which another edge pulls.
    Node,
}

/// The number of [`Urgency`]s of each pace.
#[derive(Debug, Clone, Copy, Default)]
struct Holders([usize; 4]);

impl Holders {
    const fn pace(self) -> Pace {
        match self.0 {
            [_, 0, 0, 0] => Pace::Batches,
            [_, _, 0, 0] => Pace::Parts,
            [_, _, _, 0] => Pace::Buffer,
            _ => Pace::Node,
        }
    }
}

/// When an input may pause at [`Pace::Parts`].
#[derive(Debug, Default)]
struct Pauses {
    allowed_until: Option<Instant>,
    /// The end of the latest pause that an input has taken.
    taken_until: Option<Instant>,
    /// Ingest has a pacer, which would turn each pause into lasting delay.
    has_pacer: bool,
}

/// The pace of one stream at this edge. Clones share it.
#[derive(Debug, Clone, Default)]
pub(crate) struct Pacing {
    holders: watch::Sender<Holders>,
    pauses: Arc<Mutex<Pauses>>,
    takes_pauses: bool,
}

impl Pacing {
    pub(crate) fn current(&self) -> Pace {
        self.holders.borrow().pace()
    }

    /// A clone whose [`Ticks`] also make a batch of what arrives between the ends of two parts.
    pub(crate) fn with_pauses(&self) -> Self {
        Self { takes_pauses: true, ..self.clone() }
    }

    /// The next part needs at least this much more media than the publisher has sent by now.
    pub(crate) fn expect_part_in(&self, remaining: MediaTime) {
        let remaining = Duration::from_millis(remaining.millis().try_into().unwrap_or(0));
        let pause = remaining.min(BATCH_INTERVAL).saturating_sub(PART_MARGIN);
        self.pauses.lock().allowed_until = Some(Instant::now() + pause);
    }

    pub(crate) fn set_has_pacer(&self, has_pacer: bool) {
        self.pauses.lock().has_pacer = has_pacer;
    }

    /// Whether what is read now may have waited during a pause. That is shorter than [`BATCH_INTERVAL`].
    pub(crate) fn has_paused(&self) -> bool {
        self.pauses.lock().taken_until.is_some_and(|end| end.elapsed() < BATCH_INTERVAL)
    }

    fn follows_parts(&self) -> bool {
        self.takes_pauses && self.current() == Pace::Parts
    }

    /// Returns the end of the pause, if one is allowed now.
    fn take_pause(&self) -> Option<Instant> {
        let mut pauses = self.pauses.lock();
        let end = pauses.allowed_until.filter(|end| !pauses.has_pacer && *end > Instant::now())?;
        pauses.taken_until = Some(end);
        Some(end)
    }

    pub(crate) fn require(&self, pace: Pace) -> Urgency {
        self.count(pace, |holders| holders + 1);
        Urgency { pacing: self.clone(), pace }
    }

    pub(crate) fn ticks(&self) -> Ticks {
        Ticks {
            pacing: self.clone(),
            changes: WatchStream::from_changes(self.holders.subscribe()),
            timer: Box::pin(sleep_until(next_tick(BATCH_INTERVAL))),
        }
    }

    fn count(&self, pace: Pace, change: impl FnOnce(usize) -> usize) {
        self.holders.send_if_modified(|holders| {
            let before = holders.pace();
            holders.0[pace as usize] = change(holders.0[pace as usize]);
            holders.pace() != before
        });
    }
}

/// Keeps a stream at its pace, or at a faster one.
#[derive(Debug)]
#[must_use = "the stream returns to batches when this is dropped"]
pub(crate) struct Urgency {
    pacing: Pacing,
    pace: Pace,
}

impl Drop for Urgency {
    fn drop(&mut self) {
        self.pacing.count(self.pace, |holders| holders - 1);
    }
}

/// Fires for each batch, and at once when the pace changes or a pause is over.
#[derive(Debug)]
pub(crate) struct Ticks {
    pacing: Pacing,
    changes: WatchStream<Holders>,
    timer: Pin<Box<Sleep>>,
}

impl Ticks {
    /// A pause counts as a batch.
    pub(crate) fn pace(&self) -> Pace {
        let is_paused = self.pacing.follows_parts() && self.pacing.take_pause().is_some();
        if is_paused { Pace::Batches } else { self.pacing.current() }
    }

    pub(crate) fn poll_tick(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        if self.changes.poll_next_unpin(cx).is_pending() {
            if self.pacing.follows_parts() {
                let Some(end) = self.pacing.take_pause() else { return Poll::Ready(()) };
                if self.timer.deadline() != end {
                    self.timer.as_mut().reset(end);
                }
            }
            ready!(self.timer.as_mut().poll(cx));
        }
        self.timer.as_mut().reset(next_tick(BATCH_INTERVAL));
        Poll::Ready(())
    }

    /// Cancel safe.
    pub(crate) async fn tick(&mut self) {
        poll_fn(|cx| self.poll_tick(cx)).await;
    }
}

/// The next multiple of `interval` on the clock that all streams share.
pub(crate) fn next_tick(interval: Duration) -> Instant {
    static ORIGIN: LazyLock<Instant> = LazyLock::new(Instant::now);
    let origin = *ORIGIN;
    let now = Instant::now();
    let phase = now.duration_since(origin).as_nanos() % interval.as_nanos().max(1);
    now + interval - Duration::from_nanos(phase.try_into().unwrap_or(0))
}

/// Gives a future its own waker, so that it is not polled for every packet or tick that wakes its task.
pub(crate) fn when_woken<F: Future>(future: F) -> impl Future<Output = F::Output> {
    let mut set = FuturesUnordered::from_iter([future]);
    async move { set.select_next_some().await }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::FutureExt as _;

    const PART: MediaTime = MediaTime::from_millis(190);

    #[tokio::test(start_paused = true)]
    async fn the_most_urgent_holder_decides_and_a_change_does_not_wait_for_the_batch() {
        let pacing = Pacing::default();
        let mut ticks = pacing.ticks();
        let mut change = || ticks.tick().now_or_never().map(|()| ticks.pace());
        assert_eq!(change(), None);
        let remote = pacing.require(Pace::Node);
        assert_eq!(change(), Some(Pace::Node));
        let local = pacing.require(Pace::Buffer);
        assert_eq!(change(), None);
        drop(remote);
        assert_eq!(change(), Some(Pace::Buffer));
        drop(local);
        assert_eq!(change(), Some(Pace::Batches));
    }

    #[tokio::test(start_paused = true)]
    async fn a_pause_ends_shortly_before_the_part() {
        let pacing = Pacing::default();
        let _player = pacing.require(Pace::Parts);
        let mut ticks = pacing.with_pauses().ticks();
        for (remaining_ms, pause_ms) in [(190, 170_u128), (60_000, 230)] {
            let started = Instant::now();
            pacing.expect_part_in(MediaTime::from_millis(remaining_ms));
            assert_eq!(ticks.pace(), Pace::Batches);
            ticks.tick().await;
            // Timers round up to a millisecond.
            assert!((pause_ms..=pause_ms + 1).contains(&started.elapsed().as_millis()));
            assert_eq!(ticks.pace(), Pace::Parts);
            assert!(pacing.has_paused());
        }
        tokio::time::advance(BATCH_INTERVAL).await;
        assert!(!pacing.has_paused());
    }

    #[tokio::test(start_paused = true)]
    async fn a_real_time_viewer_ends_a_pause_at_once() {
        let pacing = Pacing::default();
        let _player = pacing.require(Pace::Parts);
        let mut ticks = pacing.with_pauses().ticks();
        pacing.expect_part_in(PART);
        assert_eq!(ticks.tick().now_or_never(), None);
        let _viewer = pacing.require(Pace::Buffer);
        assert_eq!(ticks.tick().now_or_never(), Some(()));
        assert_eq!(ticks.pace(), Pace::Buffer);
    }

    #[tokio::test(start_paused = true)]
    async fn overdue_parts_other_inputs_and_pacers_get_no_pause() {
        let pacing = Pacing::default();
        let _player = pacing.require(Pace::Parts);
        let ticks = pacing.with_pauses().ticks();
        pacing.expect_part_in(MediaTime::MIN);
        assert_eq!(ticks.pace(), Pace::Parts);
        pacing.expect_part_in(PART);
        assert_eq!(pacing.ticks().pace(), Pace::Parts);
        pacing.set_has_pacer(true);
        assert_eq!(ticks.pace(), Pace::Parts);
        assert!(!pacing.has_paused());
    }
}
