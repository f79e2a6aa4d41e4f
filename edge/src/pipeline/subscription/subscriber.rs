//! Keeps a subscription to the stream's current publisher. [`Source`] decides when to try again.

use crate::pipeline::stream::{Stream, StreamState};
use media::source::{Action, PublisherRoute, Source};
use proto::{SessionId, fleet::Placement};
use std::sync::Arc;
use tokio::{
    sync::watch,
    time::{Instant, timeout_at},
};

pub(crate) struct Subscriber {
    state: watch::Receiver<StreamState>,
    source: Source<SessionId>,
    started: Instant,
}

impl Subscriber {
    pub(crate) fn new(stream: &Stream) -> Self {
        Self { state: stream.state(), source: Source::pull(), started: Instant::now() }
    }

    /// The previous subscription has ended or could not be opened. Waits until the next attempt is due.
    pub(crate) async fn next_attempt(&mut self) -> Arc<Placement> {
        self.source.disconnected(self.started.elapsed());
        loop {
            let live = self.state.borrow_and_update().live().cloned();
            let route = PublisherRoute(live.as_ref().map(|at| at.session));
            // The state cannot close, because the child that has this subscriber also has the stream.
            match (self.source.poll(self.started.elapsed(), &route), live) {
                (Action::Connect(_), Some(at)) => return at,
                (Action::Wait(Some(until)), _) => drop(timeout_at(self.started + until, self.state.changed()).await),
                (Action::Wait(None) | Action::Connect(_) | Action::End, _) => drop(self.state.changed().await),
            }
        }
    }

    pub(crate) fn connected(&mut self, at: &Placement) {
        self.source.connected(self.started.elapsed(), at.session);
    }

    /// Returns when another publisher is live.
    pub(crate) async fn replaced(&mut self, at: &Placement) {
        drop(self.state.wait_for(|state| state.live().is_some_and(|now| now.session != at.session)).await);
    }
}
