//! Whether a stream is live, expected back or over, as this edge sees it.

use super::{channel::Channel, channels::Channels, core::Term};
use crate::{error::ApiError, sessions::Session};
use proto::{SessionId, StreamId, fleet::Placement};
use std::time::{Duration, Instant};

/// How often the placement is looked up while events do not supply it.
const LOOKUP_INTERVAL: Duration = Duration::from_secs(1);
/// The reconnect window of a stream whose end this edge was not told.
const UNANNOUNCED_TIMEOUT: Duration = Duration::from_secs(30);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Presence {
    /// With the term that this edge would package under.
    Live(SessionId, Term),
    /// In a failover or the reconnect window.
    Interrupted,
    Ended,
}

impl Presence {
    pub(super) const fn term(self) -> Option<Term> {
        if let Self::Live(_, term) = self { Some(term) } else { None }
    }
}

pub(super) struct Observer {
    live_at: Instant,
    looked_up: Option<(Instant, Option<Placement>)>,
}

impl Observer {
    pub(super) fn new() -> Self {
        Self { live_at: Instant::now(), looked_up: None }
    }

    /// Also stores the placement in the channel. Cancel safe.
    pub(super) async fn observe(&mut self, channels: &Channels, channel: &Channel) -> Presence {
        let (replica, stream) = (&channels.cluster.replica, &channel.stream);
        let (mut placement, deadline_ms) =
            replica.placements(|all| (all.get(stream).cloned(), all.reconnect_deadline_ms(stream)));
        let is_recent = self.live_at.elapsed() < UNANNOUNCED_TIMEOUT;
        if replica.events_healthy() && (placement.is_some() || deadline_ms.is_some() || !is_recent) {
            self.looked_up = None;
        } else {
            placement = self.look_up(channels, channel, placement).await;
        }
        if let Some(at) = placement {
            self.live_at = Instant::now();
            let presence =
                Presence::Live(at.session, Term { epoch: at.epoch, at_ingest: channels.ingests(at.session) });
            if channel.read(|state| state.placement.as_ref() != Some(&at)) {
                channel.update(|state| state.placement = Some(at));
            }
            return presence;
        }
        let is_expected = deadline_ms.map_or(is_recent, |deadline_ms| kit::clock::unix_ms() < deadline_ms);
        let publisher = channel.read(|state| state.placement.as_ref().map(|at| at.session));
        if is_expected || publisher.is_some_and(|session| channels.ingests(session)) {
            Presence::Interrupted
        } else {
            Presence::Ended
        }
    }

    async fn look_up(&mut self, channels: &Channels, channel: &Channel, known: Option<Placement>) -> Option<Placement> {
        if self.looked_up.as_ref().is_none_or(|(at, _)| at.elapsed() >= LOOKUP_INTERVAL) {
            let found = match channels.placement(&channel.stream).await {
                Ok(at) => Some(Placement::clone(&at)),
                Err(ApiError::StreamNotLive) => None,
                // The stream does not depend on Redis or control-api, so it is presumed to continue.
                Err(_) => known.or_else(|| self.looked_up.take()?.1),
            };
            self.looked_up = Some((Instant::now(), found));
        }
        self.looked_up.as_ref()?.1.clone()
    }
}

impl Channels {
    pub(super) fn has_publisher(&self, stream: &StreamId) -> bool {
        !self.cluster.replica.sessions.of_stream(stream, Session::is_on_air).is_empty()
    }

    /// Whether this publisher's media arrives here.
    pub(super) fn ingests(&self, publisher: SessionId) -> bool {
        let session = self.cluster.replica.sessions.get(&publisher);
        session.is_some_and(|session| !session.ended.is_cancelled() && session.is_connected())
    }
}
