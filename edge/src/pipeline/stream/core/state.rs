//! Derives the one lifecycle of a stream, which all of its children follow.
//!
//! A stream is live while it has a placement or a [`StandIn`]. Without one it is interrupted, for as long as its
//! reconnect window is open or its publisher is still connected here. After that it has ended.

use super::PlacementCache;
use proto::{EdgeId, SessionId, fleet::Placement};
use serde::{Deserialize, Serialize};
use std::{sync::Arc, time::Duration};

/// The reconnect window of a stream if no event has announced its end.
const UNANNOUNCED_TIMEOUT: Duration = Duration::from_secs(30);
/// How long a [`StandIn`] outlasts its last announcement.
const STAND_IN_TTL: Duration = Duration::from_secs(3);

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

/// How a publisher's frames reach the buffer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Origin {
    /// Through this edge's ingest.
    Local,
    /// Through a pull.
    Node,
}

/// A standby that control-api has told to take over. Its edge supplies the other edges while the claim and the node change hands.
#[derive(Debug, PartialEq, Serialize, Deserialize)]
pub struct StandIn {
    /// The placement that it expects to get.
    pub(crate) placement: Placement,
    pub(crate) replaces: SessionId,
    /// The edge of that publisher, if it does not respond.
    pub(crate) lost: Option<EdgeId>,
}

#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct StreamState {
    pub(crate) phase: Phase,
    /// The current placement, or else the last one.
    pub(crate) placement: Option<Arc<Placement>>,
    /// Set while that placement's publisher is connected to this edge.
    pub(crate) ingest: Option<Origin>,
    /// Set during a takeover and briefly after it. The stream is then live with that publisher.
    pub(crate) stand_in: Option<Arc<StandIn>>,
    /// The earliest Unix time of that publisher's media. A takeover or a change of node replays frames that are older than its placement.
    pub(crate) media_since_ms: u64,
}

impl StreamState {
    pub(crate) fn lost_edge(&self) -> Option<&EdgeId> {
        self.stand_in.as_ref()?.lost.as_ref()
    }

    pub(crate) fn live(&self) -> Option<&Arc<Placement>> {
        self.placement.as_ref().filter(|_| self.phase == Phase::Live)
    }

    /// Whether the stream is known not to be live with this publisher.
    pub(crate) fn has_left(&self, publisher: SessionId) -> bool {
        self.phase != Phase::Unknown && self.live().is_none_or(|at| at.session != publisher)
    }
}

#[derive(Debug, Default)]
pub(in crate::pipeline::stream) struct Lifecycle {
    state: StreamState,
    /// When the stream stopped being live.
    interrupted_at: Duration,
    /// The stand-in and its expiry.
    stand_in: Option<(Arc<StandIn>, Duration)>,
    /// The publisher of the latest placement that control-api has announced.
    confirmed: Option<SessionId>,
}

impl Lifecycle {
    pub(in crate::pipeline::stream) fn stand_in(&mut self, now: Duration, new: Arc<StandIn>) {
        let is_newest = self.stand_in.as_ref().is_none_or(|(known, _)| known.placement.epoch <= new.placement.epoch);
        if is_newest && self.state.phase != Phase::Ended {
            self.stand_in = Some((new, now + STAND_IN_TTL));
        }
    }

    /// The announced placement, unless a stand-in is about to replace it.
    fn live(&mut self, now: Duration, announced: Option<&Arc<Placement>>) -> Option<Arc<Placement>> {
        if let Some(at) = announced {
            self.confirmed = Some(at.session);
        }
        if let Some((stand_in, expiry)) = &self.stand_in {
            let Placement { session, epoch, .. } = stand_in.placement;
            let is_confirmed = self.confirmed == Some(session);
            let is_over = match announced {
                // It is over when a third publisher has the stream.
                Some(at) => at.epoch >= epoch && at.session != session && at.session != stand_in.replaces,
                // It is also over when it has had the stream and left.
                None => is_confirmed,
            };
            if now >= *expiry || is_over {
                self.stand_in = None;
            } else if !is_confirmed {
                return Some(Arc::new(stand_in.placement.clone()));
            }
        }
        announced.cloned()
    }

    /// `window` is what is left of an announced reconnect window.
    pub(in crate::pipeline::stream) fn state(
        &mut self,
        now: Duration,
        cache: &PlacementCache,
        window: Option<Duration>,
        ingest: impl Fn(SessionId) -> Option<Origin>,
    ) -> StreamState {
        if self.state.phase == Phase::Live {
            self.interrupted_at = now;
        }
        let live = self.live(now, cache.placement());
        let placement = live.as_ref().or(self.state.placement.as_ref()).cloned();
        let ingest = placement.as_ref().and_then(|at| ingest(at.session));
        let is_expected = match window {
            Some(left) => !left.is_zero(),
            None => now < self.interrupted_at + UNANNOUNCED_TIMEOUT,
        };
        let phase = if live.is_some() {
            Phase::Live
        } else if placement.is_none() && !cache.has_looked {
            Phase::Unknown
        } else if is_expected || ingest.is_some() {
            Phase::Interrupted
        } else {
            Phase::Ended
        };
        let stand_in = self.stand_in.as_ref().map(|(stand_in, _)| stand_in.clone());
        let media_since_ms = match (&placement, &self.state.placement) {
            (Some(at), Some(known)) if known.session == at.session || stand_in.is_some() => {
                self.state.media_since_ms.min(at.since_ms)
            }
            (Some(at), _) => at.since_ms,
            (None, _) => 0,
        };
        self.state = StreamState { phase, placement, ingest, stand_in, media_since_ms };
        self.state.clone()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::pipeline::stream::core::{Update, tests::placement};

    #[test]
    fn a_stand_in_is_live_until_it_expires_ends_or_loses_to_a_third_publisher() {
        let at = |session, epoch| Placement {
            session: SessionId::from_bytes([session; 16]),
            ..Placement::clone(&placement("n1", epoch))
        };
        let live = |session, epoch| Update::Live(at(session, epoch).into());
        let ended = |epoch| Update::Ended { epoch };
        for (updates, seconds, expected) in [
            (vec![ended(1)], 1, Some(at(2, 2))),
            (vec![live(1, 2)], 1, Some(at(2, 2))),
            (vec![live(2, 3)], 1, Some(at(2, 3))),
            (vec![live(3, 2)], 1, Some(at(3, 2))),
            (vec![live(2, 2), ended(2)], 1, None),
            (vec![], 3, Some(at(1, 1))),
        ] {
            let mut lifecycle = Lifecycle::default();
            let mut cache = PlacementCache::new(true);
            lifecycle.stand_in(
                Duration::ZERO,
                StandIn { placement: at(2, 2), replaces: at(1, 1).session, lost: None }.into(),
            );
            for update in [live(1, 1)].iter().chain(&updates) {
                cache.update(Duration::ZERO, update);
                lifecycle.state(Duration::from_secs(seconds), &cache, None, |_| None);
            }
            assert_eq!(lifecycle.state.live().map(AsRef::as_ref), expected.as_ref(), "{updates:?}");
        }
    }

    /// Otherwise a replayed GOP of a rehearsal would pass for live.
    #[test]
    fn replayed_media_keeps_its_date_across_a_takeover_and_a_change_of_node() {
        let at = |session, epoch, since_ms| Placement {
            session: SessionId::from_bytes([session; 16]),
            since_ms,
            ..Placement::clone(&placement("n1", epoch))
        };
        let mut lifecycle = Lifecycle::default();
        let mut cache = PlacementCache::new(true);
        let stand_in = StandIn { placement: at(2, 2, 100), replaces: at(1, 1, 100).session, lost: None };
        lifecycle.stand_in(Duration::ZERO, stand_in.into());
        for (seconds, at, expected) in
            [(0, at(1, 1, 100), 100), (1, at(2, 2, 200), 100), (9, at(2, 3, 300), 100), (9, at(3, 4, 400), 400)]
        {
            let now = Duration::from_secs(seconds);
            cache.update(now, &Update::Live(at.into()));
            assert_eq!(lifecycle.state(now, &cache, None, |_| None).media_since_ms, expected);
        }
    }

    #[test]
    fn a_stream_ends_when_its_window_has_closed_and_its_publisher_has_left() {
        let mut lifecycle = Lifecycle::default();
        let mut cache = PlacementCache::new(true);
        let seconds = Duration::from_secs;
        let mut phase = |cache: &_, now, window: Option<u64>, ingest| {
            lifecycle.state(seconds(now), cache, window.map(seconds), |_| ingest).phase
        };
        assert_eq!(phase(&cache, 0, None, None), Phase::Unknown);
        cache.update(seconds(0), &Update::Live(placement("n1", 1)));
        assert_eq!(phase(&cache, 0, None, None), Phase::Live);
        cache.update(seconds(100), &Update::Ended { epoch: 1 });
        assert_eq!(phase(&cache, 100, None, None), Phase::Interrupted);
        assert_eq!(phase(&cache, 101, Some(0), None), Phase::Ended);
        assert_eq!(phase(&cache, 129, None, None), Phase::Interrupted);
        assert_eq!(phase(&cache, 130, None, None), Phase::Ended);
        assert_eq!(phase(&cache, 200, Some(1), None), Phase::Interrupted);
        assert_eq!(phase(&cache, 200, Some(0), Some(Origin::Local)), Phase::Interrupted);
    }
}
