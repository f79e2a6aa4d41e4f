//! Runs the one failover loop of all pushes and pulls. It only performs actions; [`Source`] makes all decisions.

use media::source::{Action, Route, Source};
use parking_lot::Mutex;
use tokio::{
    sync::Semaphore,
    time::{Instant, timeout_at},
};

/// Limits the load on the remaining nodes and on control-api when a node with many streams fails.
const CONCURRENT_FAILOVERS_MAX: usize = 32;

/// Lets an edge's pushes connect in turns.
#[derive(Debug)]
pub(super) struct Queue {
    turns: Semaphore,
    moved_at: Mutex<Option<Instant>>,
}

impl Default for Queue {
    fn default() -> Self {
        Self { turns: Semaphore::new(CONCURRENT_FAILOVERS_MAX), moved_at: Mutex::default() }
    }
}

impl Queue {
    pub(super) async fn run<E>(&self, connect: impl Future<Output = Result<(), E>>) -> Result<(), E> {
        let _turn = self.turns.acquire().await;
        connect.await?;
        *self.moved_at.lock() = Some(Instant::now());
        Ok(())
    }
}

pub(super) enum Event {
    ConnectionLost,
    /// The route has changed, or the link is no longer needed.
    Changed,
}

/// A push or a pull, whose candidates are of type `N`.
pub(super) trait Link<N>: Route<N> {
    fn is_needed(&self) -> bool;

    /// Where it waits for its turn to connect.
    fn queue(&self) -> Option<&Queue> {
        None
    }

    /// Returns whether the candidate accepted.
    async fn connect(&mut self, candidate: &N) -> bool;

    /// Cancel safe.
    async fn next_event(&mut self, connected: bool) -> Event;
}

/// Keeps `link` connected until it is no longer needed. Returns false if `source` gives up before. The source's clock starts now.
pub(super) async fn run<N: Clone + PartialEq>(mut source: Source<N>, link: &mut impl Link<N>) -> bool {
    let started = Instant::now();
    while link.is_needed() {
        if let Some(at) = link.queue().and_then(|queue| *queue.moved_at.lock()) {
            source.other_moved(at.saturating_duration_since(started));
        }
        match source.poll(started.elapsed(), link) {
            Action::Connect(candidate) => {
                if link.connect(&candidate).await {
                    source.connected(started.elapsed(), candidate);
                }
            }
            Action::Wait(until) => {
                let next = link.next_event(source.is_connected());
                let event = match until {
                    Some(until) => timeout_at(started + until, next).await.ok(),
                    None => Some(next.await),
                };
                if matches!(event, Some(Event::ConnectionLost)) {
                    source.disconnected(started.elapsed());
                }
            }
            Action::End => return false,
        }
    }
    true
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::future::join_all;
    use std::time::Duration;
    use tokio::time::sleep;

    const FAILED: u8 = 0;
    const BUSY: u8 = 1;

    /// A push whose node has failed. The other node takes a second to respond, and refuses its first attempts.
    struct Stranded<'a> {
        queue: &'a Queue,
        refusals: u32,
        has_moved: bool,
    }

    impl Route<u8> for Stranded<'_> {
        fn keeps(&self, node: &u8) -> bool {
            *node == BUSY
        }

        fn candidates(&self) -> Vec<u8> {
            vec![BUSY]
        }
    }

    impl Link<u8> for Stranded<'_> {
        fn is_needed(&self) -> bool {
            !self.has_moved
        }

        fn queue(&self) -> Option<&Queue> {
            Some(self.queue)
        }

        async fn connect(&mut self, _: &u8) -> bool {
            let attempt = async {
                sleep(Duration::from_secs(1)).await;
                self.refusals.checked_sub(1).map_or(Ok(()), Err)
            };
            match self.queue.run(attempt).await {
                Ok(()) => self.has_moved = true,
                Err(left) => self.refusals = left,
            }
            self.has_moved
        }

        async fn next_event(&mut self, _: bool) -> Event {
            std::future::pending().await
        }
    }

    /// The streams that are disconnected, of 1,000.
    async fn dropped(refusals: impl Fn(u32) -> u32) -> Vec<u32> {
        let queue = Queue::default();
        let moves = (0..1_000).map(async |stream| {
            let mut link = Stranded { queue: &queue, refusals: refusals(stream), has_moved: false };
            (!run(Source::push(Duration::ZERO, FAILED), &mut link).await).then_some(stream)
        });
        join_all(moves).await.into_iter().flatten().collect()
    }

    #[tokio::test(start_paused = true)]
    async fn a_push_gives_up_only_when_no_other_moves() {
        assert_eq!(dropped(|stream| stream % 3).await, [0_u32; 0]);
        assert_eq!(dropped(|stream| if stream == 7 { u32::MAX } else { stream % 3 }).await, [7]);
        assert_eq!(dropped(|_| u32::MAX).await.len(), 1_000);
    }
}
