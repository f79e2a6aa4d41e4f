//! Caches a stream's placement at one edge, without I/O.
//!
//! Events and lookups set the entry, and a node's failure clears it. It expires sooner while events may be missing.
//! Times are durations since the actor started.

mod state;

pub(super) use state::Lifecycle;
pub(crate) use state::{Origin, Phase, StandIn, StreamState};

use proto::{NodeId, ServiceId, SessionId, fleet::Placement};
use std::{sync::Arc, time::Duration};

/// How long a placement is valid while cluster events arrive.
const PLACEMENT_TTL: Duration = Duration::from_secs(30);
/// How long a placement is valid without events. The absence of a publisher is never believed for longer.
const SHORT_TTL: Duration = Duration::from_secs(1);

#[derive(Debug, Clone, PartialEq)]
pub(super) enum Seen {
    Live(Arc<Placement>),
    Absent,
}

#[derive(Debug, Clone, PartialEq)]
pub(crate) enum Update {
    Live(Arc<Placement>),
    /// The publisher of this epoch has gone.
    Ended {
        epoch: u64,
    },
    /// This edge has ended a publisher's session.
    PublisherLeft(SessionId),
    /// A node has restarted as another instance, or is down.
    Node {
        node: NodeId,
        service: Option<ServiceId>,
    },
    /// A node does not respond to this edge.
    NodeUnreachable(NodeId),
    EventBus {
        healthy: bool,
    },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Lookup {
    Idle,
    Running,
    /// The stream went live while the lookup was running, so its result may be older than that.
    Outdated,
}

#[derive(Debug)]
pub(super) struct PlacementCache {
    /// The entry, and when it was made.
    entry: Option<(Seen, Duration)>,
    events_healthy: bool,
    lookup: Lookup,
    /// A lookup has finished, whatever its result.
    has_looked: bool,
}

impl PlacementCache {
    pub(super) const fn new(events_healthy: bool) -> Self {
        Self { entry: None, events_healthy, lookup: Lookup::Idle, has_looked: false }
    }

    /// The entry and its expiry. An expired entry is still used if a lookup fails.
    pub(super) fn get(&self) -> Option<(Seen, Duration)> {
        let (seen, at) = self.entry.clone()?;
        let ttl = if self.events_healthy && seen != Seen::Absent { PLACEMENT_TTL } else { SHORT_TTL };
        Some((seen, at + ttl))
    }

    pub(super) const fn placement(&self) -> Option<&Arc<Placement>> {
        match &self.entry {
            Some((Seen::Live(placement), _)) => Some(placement),
            Some((Seen::Absent, _)) | None => None,
        }
    }

    pub(super) fn update(&mut self, now: Duration, update: &Update) {
        let current = self.placement().cloned();
        match update {
            Update::Live(placement) => {
                if self.lookup == Lookup::Running {
                    self.lookup = Lookup::Outdated;
                }
                if current.is_none_or(|at| at.epoch <= placement.epoch) {
                    self.entry = Some((Seen::Live(placement.clone()), now));
                }
            }
            Update::Ended { epoch } => {
                if current.is_some_and(|at| at.epoch <= *epoch) {
                    self.entry = Some((Seen::Absent, now));
                }
            }
            Update::PublisherLeft(session) => {
                if current.is_some_and(|at| at.session == *session) {
                    self.entry = Some((Seen::Absent, now));
                }
            }
            Update::Node { node, service } => {
                if current.is_some_and(|at| at.node == *node && Some(&at.service) != service.as_ref()) {
                    self.entry = None;
                }
            }
            Update::NodeUnreachable(node) => {
                if current.is_some_and(|at| at.node == *node) {
                    self.entry = None;
                }
            }
            Update::EventBus { healthy } => {
                if *healthy && !self.events_healthy {
                    // Events were missed in between.
                    self.entry = None;
                }
                self.events_healthy = *healthy;
            }
        }
    }

    /// False if a lookup is running already.
    pub(super) fn start_lookup(&mut self) -> bool {
        let starts = self.lookup == Lookup::Idle;
        if starts {
            self.lookup = Lookup::Running;
        }
        starts
    }

    /// `absent`: the lookup found no publisher. A placement that it found is an [`Update::Live`].
    pub(super) fn finish_lookup(&mut self, now: Duration, absent: bool) {
        self.has_looked = true;
        if std::mem::replace(&mut self.lookup, Lookup::Idle) == Lookup::Running && absent {
            self.entry = Some((Seen::Absent, now));
        }
    }
}

#[cfg(test)]
pub(super) mod tests;
