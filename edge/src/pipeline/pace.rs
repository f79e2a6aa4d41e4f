//! Decides how promptly an edge handles the frames of a publisher.
//!
//! Most of a stream's cost is in waking threads, so a stream that nobody waits for is read and pushed in batches. Whoever needs more holds an
//! [`Urgency`], and the most urgent one decides. The timers of all streams fire at the same instants, so that a thread wakes once for them.

use futures_util::{StreamExt as _, stream::FuturesUnordered};
use std::{
    future::poll_fn,
    pin::Pin,
    sync::LazyLock,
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

/// How far each frame goes as soon as it arrives.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Pace {
    /// Frames wait in the socket for the next batch.
    Batches,
    /// Each frame goes into the buffer at once. The node still gets batches.
    Buffer,
    /// Each frame goes at once into the buffer and to the node, from which another edge pulls.
    Node,
}

/// The number of [`Urgency`]s of each pace.
#[derive(Debug, Clone, Copy, Default)]
struct Holders([usize; 3]);

impl Holders {
    const fn pace(self) -> Pace {
        match self.0 {
            [_, 0, 0] => Pace::Batches,
            [_, _, 0] => Pace::Buffer,
            _ => Pace::Node,
        }
    }
}

/// The pace of one stream at this edge. Clones share it.
#[derive(Debug, Clone, Default)]
pub(crate) struct Pacing(watch::Sender<Holders>);

impl Pacing {
    pub(crate) fn current(&self) -> Pace {
        self.0.borrow().pace()
    }

    pub(crate) fn require(&self, pace: Pace) -> Urgency {
        self.count(pace, |holders| holders + 1);
        Urgency { pacing: self.clone(), pace }
    }

    pub(crate) fn ticks(&self) -> Ticks {
        Ticks {
            pacing: self.clone(),
            changes: WatchStream::from_changes(self.0.subscribe()),
            timer: Box::pin(sleep_until(next_tick(BATCH_INTERVAL))),
        }
    }

    fn count(&self, pace: Pace, change: impl FnOnce(usize) -> usize) {
        self.0.send_if_modified(|holders| {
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

/// Fires for each batch, and at once when the pace changes.
#[derive(Debug)]
pub(crate) struct Ticks {
    pacing: Pacing,
    changes: WatchStream<Holders>,
    timer: Pin<Box<Sleep>>,
}

impl Ticks {
    pub(crate) fn pace(&self) -> Pace {
        self.pacing.current()
    }

    pub(crate) fn poll_tick(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        if self.changes.poll_next_unpin(cx).is_pending() {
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
}
