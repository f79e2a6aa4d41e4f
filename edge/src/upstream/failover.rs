//! The one failover loop. All decisions are made by [`Source`].

use media::source::{Action, Instance, Route, Source};
use std::cell::RefCell;
use tokio::time::{Instant, timeout_at};

pub(super) enum Event {
    ConnectionLost,
    /// The route has changed, or the link is no longer needed.
    Changed,
}

/// A push or a pull.
pub(super) trait Link: Route {
    fn is_needed(&self) -> bool;

    /// Returns whether the node accepted.
    async fn connect(&mut self, node: &Instance) -> bool;

    /// Cancel safe.
    async fn next_event(&mut self, connected: bool) -> Event;
}

/// Keeps `link` connected until it is no longer needed or `source` gives up. The source's clock starts now.
pub(super) async fn run(source: &RefCell<Source>, link: &mut impl Link) {
    let started = Instant::now();
    while link.is_needed() {
        let action = source.borrow_mut().poll(started.elapsed(), link);
        match action {
            Action::Connect(node) => {
                if link.connect(&node).await {
                    source.borrow_mut().connected(started.elapsed(), node);
                }
            }
            Action::Wait(until) => {
                let next = link.next_event(source.borrow().is_connected());
                let event = match until {
                    Some(until) => timeout_at(started + until, next).await.ok(),
                    None => Some(next.await),
                };
                if matches!(event, Some(Event::ConnectionLost)) {
                    source.borrow_mut().disconnected(started.elapsed());
                }
            }
            Action::End => return,
        }
    }
}
