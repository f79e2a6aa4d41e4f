//! Runs the one failover loop of all pushes and pulls. It only performs actions; [`Source`] makes all decisions.

use media::source::{Action, Route, Source};
use tokio::time::{Instant, timeout_at};

pub(super) enum Event {
    ConnectionLost,
    /// The route has changed, or the link is no longer needed.
    Changed,
}

/// A push or a pull, whose candidates are of type `N`.
pub(super) trait Link<N>: Route<N> {
    fn is_needed(&self) -> bool;

    /// Returns whether the candidate accepted.
    async fn connect(&mut self, candidate: &N) -> bool;

    /// Cancel safe.
    async fn next_event(&mut self, connected: bool) -> Event;
}

/// Keeps `link` connected until it is no longer needed. Returns false if `source` gives up before. The source's clock starts now.
pub(super) async fn run<N: Clone + PartialEq>(mut source: Source<N>, link: &mut impl Link<N>) -> bool {
    let started = Instant::now();
    while link.is_needed() {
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
