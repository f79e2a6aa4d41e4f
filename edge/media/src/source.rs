//! This state machine fails over every connection from an edge to a media node or another edge, whatever its protocol and direction.
//!
//! The caller polls a [`Source`], performs the [`Action`], reports what happened, and polls again. A [`Route`] says where the stream belongs.
//! [`Liveness`] decides when a node has failed, and [`Silence`] when a publisher has. A [`Monitor`] does so for a standby.

mod liveness;
mod monitor;
mod routes;
mod silence;

pub use liveness::{Liveness, Verdict};
pub use monitor::{Failure, Heartbeat, Mark, Monitor};
pub use routes::{Candidate, PublisherRoute, PullRoute};
pub use silence::{Silence, SilenceChange};

use std::time::Duration;

/// One process of a media node. A restarted node is another instance.
pub type Instance = proto::internal::ProposedNode;

/// How long a push looks for another node while no other push finds one. control-api releases a lost node's streams soon afterwards.
const FAILOVER_TIMEOUT: Duration = Duration::from_secs(10);
/// A push fails over at most twice in this time, so that a stream that crashes nodes cannot crash them all at once.
const FAILOVER_WINDOW: Duration = Duration::from_secs(10);
/// The pause after every candidate has failed. It doubles for pulls, which retry indefinitely.
const BACKOFF_MIN: Duration = Duration::from_millis(100);
const BACKOFF_MAX: Duration = Duration::from_secs(2);

/// Where a stream belongs: by the ring for a push, by its placement for a pull.
pub trait Route<N = Instance> {
    /// Whether a working connection to `node` may stay.
    fn keeps(&self, node: &N) -> bool;
    /// The nodes to connect to instead, best first.
    fn candidates(&self) -> Vec<N>;
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SourceState {
    /// Not polled yet.
    Idle,
    Live,
    /// Connecting to a node. The previous connection is kept meanwhile, if it is still open.
    FailingOver,
    /// A pull has no node to connect to until a publisher appears.
    AwaitingPublisher,
    Ended,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Action<N = Instance> {
    /// Connect, and call [`Source::connected`] on success. A failure needs no call.
    Connect(N),
    /// Poll again when the route changes, the connection closes, or this time is reached.
    Wait(Option<Duration>),
    /// No node accepted the push in time.
    End,
}

#[derive(Debug)]
enum Direction {
    /// The earliest times of the next two failovers.
    Push {
        not_before: [Duration; 2],
    },
    Pull,
}

/// A failover in progress.
#[derive(Debug)]
struct Search<N> {
    /// When a push gives up.
    deadline: Duration,
    tried: Vec<N>,
    retry_at: Option<Duration>,
}

#[derive(Debug)]
pub struct Source<N = Instance> {
    direction: Direction,
    state: SourceState,
    /// The node of the latest connection.
    node: Option<N>,
    /// `None` once that connection has closed.
    connected_at: Option<Duration>,
    search: Option<Search<N>>,
    backoff: Duration,
}

impl<N: Clone + PartialEq> Source<N> {
    /// A stream to be pulled from wherever it is.
    pub const fn pull() -> Self {
        let direction = Direction::Pull;
        let state = SourceState::Idle;
        Self { direction, state, node: None, connected_at: None, search: None, backoff: BACKOFF_MIN }
    }

    /// A publisher's stream that `node` has just accepted.
    pub fn push(now: Duration, node: N) -> Self {
        let direction = Direction::Push { not_before: [now; 2] };
        Self { direction, node: Some(node), connected_at: Some(now), ..Self::pull() }
    }

    pub const fn state(&self) -> SourceState {
        self.state
    }

    pub const fn is_connected(&self) -> bool {
        self.connected_at.is_some()
    }

    /// `node` has accepted a connection, which replaces the previous one.
    pub fn connected(&mut self, now: Duration, node: N) {
        self.node = Some(node);
        self.connected_at = Some(now);
        self.search = None;
        if let Direction::Push { not_before } = &mut self.direction {
            *not_before = [not_before[1], now + FAILOVER_WINDOW];
        }
    }

    pub fn disconnected(&mut self, now: Duration) {
        // A node that accepts and closes at once is retried as slowly as one that refuses.
        if self.connected_at.take().is_some_and(|since| now.saturating_sub(since) > BACKOFF_MAX) {
            self.backoff = BACKOFF_MIN;
        }
    }

    /// Another push has failed over at `at`. Pushes take turns, so this one has not failed while others still succeed.
    pub fn other_moved(&mut self, at: Duration) {
        if let Some(search) = &mut self.search {
            search.deadline = search.deadline.max(at + FAILOVER_TIMEOUT);
        }
    }

    pub fn poll(&mut self, now: Duration, route: &impl Route<N>) -> Action<N> {
        let (state, action) = if self.state == SourceState::Ended {
            (SourceState::Ended, Action::End)
        } else if self.is_connected() && self.node.as_ref().is_some_and(|node| route.keeps(node)) {
            self.search = None;
            (SourceState::Live, Action::Wait(None))
        } else {
            self.fail_over(now, route.candidates())
        };
        self.state = state;
        action
    }

    fn fail_over(&mut self, now: Duration, candidates: Vec<N>) -> (SourceState, Action<N>) {
        let is_expired = self.search.as_ref().is_some_and(|search| now >= search.deadline);
        match self.direction {
            Direction::Push { not_before: [at, _] } if now < at => {
                return (SourceState::FailingOver, Action::Wait(Some(at)));
            }
            Direction::Push { .. } if is_expired => return (SourceState::Ended, Action::End),
            Direction::Pull if candidates.is_empty() => {
                self.search = None;
                self.backoff = BACKOFF_MIN;
                return (SourceState::AwaitingPublisher, Action::Wait(None));
            }
            Direction::Push { .. } | Direction::Pull => {}
        }
        let start =
            || Search { deadline: now + FAILOVER_TIMEOUT, tried: self.node.iter().cloned().collect(), retry_at: None };
        let search = self.search.get_or_insert_with(start);
        if search.retry_at.take_if(|at| now >= *at).is_some() {
            search.tried.clear();
            if matches!(self.direction, Direction::Pull) {
                self.backoff = (self.backoff * 2).min(BACKOFF_MAX);
            }
        }
        let action = match candidates.into_iter().find(|node| !search.tried.contains(node)) {
            Some(node) => {
                search.tried.push(node.clone());
                Action::Connect(node)
            }
            None => Action::Wait(Some(*search.retry_at.get_or_insert(now + self.backoff))),
        };
        (SourceState::FailingOver, action)
    }
}

#[cfg(test)]
mod tests;
