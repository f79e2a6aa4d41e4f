//! A client that publishes or plays, and reconnects when media stops.

use super::tally::{At, ClientId, Event, EventKind};
use crate::{
    media::{self, Clip, ConnectionState, MediaError, PlayOptions, PublishOptions, SessionHandle, Source},
    trial::locked,
};
use proto::ids::StreamId;
use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
    sync::{Arc, Mutex},
    time::Duration,
};
use tokio::time::Instant;

/// The timeout from a 201 to media. A viewer's first keyframe normally arrives within one frame interval.
const MEDIA_TIMEOUT: Duration = Duration::from_secs(6);
/// The initial and maximum delay of the exponential backoff, before jitter.
const BACKOFF_MIN: Duration = Duration::from_millis(400);
const BACKOFF_MAX: Duration = Duration::from_secs(2);
/// A client abandons its session after this long without a frame, or for a publisher, without a datagram.
const SILENCE_TIMEOUT: Duration = Duration::from_secs(3);
/// How often a client checks that media still arrives.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// The id of each client's edge.
#[derive(Debug, Clone, Default)]
pub(crate) struct Edges(Arc<Mutex<BTreeMap<ClientId, String>>>);

impl Edges {
    fn set(&self, client: ClientId, edge: Option<&str>) {
        let mut edges = locked(&self.0);
        match edge {
            Some(edge) => drop(edges.insert(client, edge.to_owned())),
            None => drop(edges.remove(&client)),
        }
    }

    /// The clients of an edge.
    pub(crate) fn on(&self, edge: &str) -> BTreeSet<ClientId> {
        let edges = locked(&self.0);
        edges.iter().filter(|(_, on)| *on == edge).map(|(client, _)| *client).collect()
    }
}

/// What every client needs.
#[derive(Clone)]
pub(crate) struct Shared {
    /// `http://127.0.0.1:8880`.
    pub(crate) origin: String,
    pub(crate) local_ip: IpAddr,
    pub(crate) still: Clip,
    pub(crate) began: Instant,
    /// Clients record their edge here.
    pub(crate) edges: Edges,
    /// Everything that happened so far.
    pub(crate) events: Arc<Mutex<Vec<Event>>>,
}

pub(crate) struct Client {
    pub(crate) id: ClientId,
    pub(crate) stream: StreamId,
    /// A publisher has the key.
    pub(crate) key: Option<String>,
    pub(crate) shared: Shared,
}

impl Client {
    /// Reconnects until it is aborted.
    pub(crate) async fn run(self) {
        let mut wait = BACKOFF_MIN;
        loop {
            match self.open().await {
                Ok(session) => {
                    self.shared.edges.set(self.id, session.edge());
                    self.record(EventKind::Opened);
                    if self.hold(&session).await {
                        wait = BACKOFF_MIN;
                    }
                    // Like a closing page, it sends the DELETE without waiting for the response.
                    tokio::spawn(async move { drop(session.stop().await) });
                }
                Err(error) => self.record(EventKind::Refused { status: status(&error) }),
            }
            tokio::time::sleep(jittered(wait)).await;
            wait = (wait * 2).min(BACKOFF_MAX);
        }
    }

    pub(crate) async fn open(&self) -> Result<SessionHandle, MediaError> {
        let Shared { origin, local_ip, still, .. } = &self.shared;
        let local_ip = Some(*local_ip);
        match &self.key {
            Some(key) => {
                let url = format!("{origin}/rtc/v1/whip/{}", self.stream);
                let token = Some(key.clone());
                let source = Source::Clip(still.clone());
                media::publish(PublishOptions { url, token, local_ip, source, ..Default::default() }).await
            }
            None => {
                let url = format!("{origin}/rtc/v1/whep/{}", self.stream);
                media::play(PlayOptions { url, local_ip, ..Default::default() }).await
            }
        }
    }

    /// Holds a session until media stops. Returns whether any arrived.
    async fn hold(&self, session: &SessionHandle) -> bool {
        if session.until(MEDIA_TIMEOUT, |stats| stats.frames_video > 0).await.is_err() {
            self.record(EventKind::Empty);
            return false;
        }
        self.record(EventKind::Flowing);
        let mut seen = 0;
        let mut since = Instant::now();
        loop {
            tokio::time::sleep(POLL_INTERVAL).await;
            let stats = session.stats();
            let received = if self.key.is_some() { stats.datagrams } else { stats.frames_video };
            if received != seen {
                seen = received;
                since = Instant::now();
            }
            if stats.state == ConnectionState::Lost || since.elapsed() > SILENCE_TIMEOUT {
                self.record(EventKind::Lost);
                return true;
            }
        }
    }

    fn record(&self, kind: EventKind) {
        let at: At = self.shared.began.elapsed();
        locked(&self.shared.events).push(Event { at, client: self.id, kind });
    }
}

/// The HTTP status of a rejection; 0 without a response.
pub(crate) fn status(error: &MediaError) -> u16 {
    if let MediaError::Refused { status, .. } = error { *status } else { 0 }
}

/// A random duration from 50% to 100% of `wait`.
fn jittered(wait: Duration) -> Duration {
    let random = u32::from_le_bytes(uuid::Uuid::new_v4().into_bytes()[..4].try_into().unwrap_or_default());
    wait / 2 + (wait / 2).mul_f64(f64::from(random) / f64::from(u32::MAX))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn waits_are_drawn_from_the_upper_half() {
        let wait = Duration::from_secs(2);
        let drawn: Vec<_> = (0..100).map(|_| jittered(wait)).collect();
        assert!(drawn.iter().all(|drawn| (wait / 2..=wait).contains(drawn)));
        assert!(drawn.windows(2).any(|pair| pair[0] != pair[1]));
        assert!(jittered(BACKOFF_MIN) >= Duration::from_millis(200));
    }
}
