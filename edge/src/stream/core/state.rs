//! The one lifecycle of a stream, which all of its children follow.

use super::PlacementCache;
use proto::{SessionId, fleet::Placement};
use std::{sync::Arc, time::Duration};

/// The reconnect window of a stream if no event has announced its end.
const UNANNOUNCED_TIMEOUT: Duration = Duration::from_secs(30);

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Phase {
    /// Before the first event or lookup.
    #[default]
    Unknown,
    Live,
    /// In a failover or the reconnect window.
    Interrupted,
    Ended,
}

/// Where an edge has a publisher's frames.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Origin {
    /// In the buffer of its own RTMP and SRT publishers.
    Local,
    /// In the buffer of its pull.
    Node,
}

#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct State {
    pub(crate) phase: Phase,
    /// The current placement, or else the last one.
    pub(crate) placement: Option<Arc<Placement>>,
    /// Set while that placement's publisher is connected to this edge.
    pub(crate) ingest: Option<Origin>,
}

impl State {
    pub(crate) fn live(&self) -> Option<&Arc<Placement>> {
        self.placement.as_ref().filter(|_| self.phase == Phase::Live)
    }

    /// Whether the stream is known not to be live with this publisher.
    pub(crate) fn has_left(&self, publisher: SessionId) -> bool {
        self.phase != Phase::Unknown && self.live().is_none_or(|at| at.session != publisher)
    }
}

#[derive(Debug, Default)]
pub(in crate::stream) struct Lifecycle {
    state: State,
    /// When the stream stopped being live.
    interrupted_at: Duration,
}

impl Lifecycle {
    /// `window` is what is left of an announced reconnect window.
    pub(in crate::stream) fn state(
        &mut self,
        now: Duration,
        cache: &PlacementCache,
        window: Option<Duration>,
        ingest: impl Fn(SessionId) -> Option<Origin>,
    ) -> State {
        if self.state.phase == Phase::Live {
            self.interrupted_at = now;
        }
        let placement = cache.placement().or(self.state.placement.as_ref()).cloned();
        let ingest = placement.as_ref().and_then(|at| ingest(at.session));
        let is_expected = window.map_or(now < self.interrupted_at + UNANNOUNCED_TIMEOUT, |left| !left.is_zero());
        let phase = if cache.placement().is_some() {
            Phase::Live
        } else if placement.is_none() && !cache.has_looked {
            Phase::Unknown
        } else if is_expected || ingest.is_some() {
            Phase::Interrupted
        } else {
            Phase::Ended
        };
        self.state = State { phase, placement, ingest };
        self.state.clone()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::stream::core::{Update, tests::placement};

    #[test]
    fn a_stream_ends_when_its_window_has_closed_and_its_publisher_has_left() {
        let (mut lifecycle, mut cache, seconds) =
            (Lifecycle::default(), PlacementCache::new(true), Duration::from_secs);
        let mut phase = |cache: &_, now, window: Option<u64>, ingest| {
            lifecycle.state(seconds(now), cache, window.map(seconds), |_| ingest).phase
        };
        assert_eq!(phase(&cache, 0, None, None), Phase::Unknown);
        cache.update(seconds(0), &Update::Live(placement("n1", 1)));
        assert_eq!(phase(&cache, 0, None, None), Phase::Live);
        cache.update(seconds(100), &Update::Ended { epoch: 1, left_node: false });
        assert_eq!(phase(&cache, 100, None, None), Phase::Interrupted);
        assert_eq!(phase(&cache, 101, Some(0), None), Phase::Ended);
        assert_eq!(phase(&cache, 129, None, None), Phase::Interrupted);
        assert_eq!(phase(&cache, 130, None, None), Phase::Ended);
        assert_eq!(phase(&cache, 200, Some(1), None), Phase::Interrupted);
        assert_eq!(phase(&cache, 200, Some(0), Some(Origin::Local)), Phase::Interrupted);
    }
}
