//! Fans events out to this process's open event streams.

use crate::{error::ApiError, metrics::Metrics};
use bytes::Bytes;
use parking_lot::{Mutex, MutexGuard};
use proto::{
    StreamId, UserId,
    event::{Event, EventEnvelope},
};
use std::{collections::HashMap, sync::Arc};
use tokio::sync::broadcast;

/// How many events a listener may lag behind before it is disconnected.
const QUEUE: usize = 256;
const LISTENERS_MAX: usize = 2_000;
/// Event streams per account and process: enough for a user's tabs and a few programs.
const PER_ACCOUNT_MAX: usize = 20;
/// An event that is parsed and serialized once for all listeners.
#[derive(Debug)]
pub struct BusEvent {
    pub event: Event,
    /// The affected stream, if any.
    pub stream: Option<StreamId>,
    pub text: Bytes,
}

#[derive(Debug, Clone)]
pub enum Item {
    Event(Arc<BusEvent>),
    /// Events were lost between Redis and here.
    Gap,
    /// An account's permissions or sign-ins changed, so its event streams must close.
    AccountChanged(UserId),
}

type Open = HashMap<UserId, usize>;

/// One of an account's event stream slots. Dropping it releases the slot.
#[must_use = "dropping it releases the slot"]
#[derive(Debug)]
pub struct Permit {
    account: UserId,
    bus: EventBus,
}

impl Drop for Permit {
    fn drop(&mut self) {
        self.bus.metrics.media.listeners.dec();
        let mut open = self.bus.open();
        if let Some(count) = open.get_mut(&self.account) {
            *count -= 1;
            if *count == 0 {
                open.remove(&self.account);
            }
        }
    }
}

/// Dispatches events to this process's open event streams.
#[derive(Debug, Clone)]
pub struct EventBus {
    to: broadcast::Sender<Item>,
    open: Arc<Mutex<Open>>,
    metrics: Metrics,
}

impl EventBus {
    pub fn new(metrics: Metrics) -> Self {
        Self { to: broadcast::channel(QUEUE).0, open: Arc::default(), metrics }
    }

    fn open(&self) -> MutexGuard<'_, Open> {
        self.open.lock()
    }

    pub fn permit(&self, account: UserId) -> Result<Permit, ApiError> {
        let mut open = self.open();
        let count = open.entry(account).or_default();
        if *count >= PER_ACCOUNT_MAX {
            return Err(ApiError::TooManyEventStreams { limit: PER_ACCOUNT_MAX });
        }
        *count += 1;
        self.metrics.media.listeners.inc();
        Ok(Permit { account, bus: self.clone() })
    }

    /// Subscribes to future events. `None` if there are too many listeners.
    pub fn listen(&self) -> Option<broadcast::Receiver<Item>> {
        (self.to.receiver_count() < LISTENERS_MAX).then(|| self.to.subscribe())
    }

    pub fn send(&self, item: Item) {
        self.metrics.media.events.with_label_values(&["received"]).inc();
        // Having no listeners is not an error.
        self.to.send(item).ok();
    }

    /// Handles a message on [`proto::keys::ACCOUNTS`].
    pub fn account_changed(&self, payload: &[u8]) {
        match std::str::from_utf8(payload).ok().and_then(|text| UserId::parse(text).ok()) {
            Some(user) => self.send(Item::AccountChanged(user)),
            None => tracing::warn!("invalid user id on the accounts channel"),
        }
    }

    /// Handles a message on [`proto::keys::EVENTS`]. Returns the event and its sequence number, if it is valid.
    pub fn message(&self, payload: &[u8]) -> Option<(Arc<BusEvent>, u64)> {
        match serde_json::from_slice::<EventEnvelope>(payload) {
            Ok(EventEnvelope { n, total, event }) => {
                let event = Arc::new(rendered(event));
                self.send(Item::Event(Arc::clone(&event)));
                Some((event, n.max(total)))
            }
            Err(error) => {
                tracing::warn!(%error, "invalid message on the event channel");
                None
            }
        }
    }
}

fn rendered(event: Event) -> BusEvent {
    let stream = match &event {
        Event::StreamLive { placement, .. } => Some(placement.stream.clone()),
        Event::SessionOpened { session, .. } => Some(session.stream.clone()),
        Event::StreamEnded { stream, .. }
        | Event::SessionClosed { stream, .. }
        | Event::StreamChanged { stream, .. } => Some(stream.clone()),
        Event::TokenRevoked { .. }
        | Event::KeyRevoked { .. }
        | Event::SecretsChanged
        | Event::MembersChanged { .. }
        | Event::NodeUp { .. }
        | Event::NodeDown { .. } => None,
    };
    // Compact JSON has no line breaks, so it fits in one `data:` line.
    let json = serde_json::to_string(&event).unwrap_or_default();
    // Its kind comes first: `{"event":"stream_live",...`.
    let name = json.split('"').nth(3).unwrap_or_default();
    BusEvent { text: Bytes::from(format!("event: {name}\ndata: {json}\n\n")), stream, event }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn event_names_match_the_json() {
        let event = Event::StreamEnded {
            stream: StreamId::parse("cam").unwrap(),
            epoch: 1,
            owner: None,
            reason: proto::session::EndReason::ClientLeft,
            reconnect_ms: 0,
        };
        let rendered = rendered(event);
        let text = std::str::from_utf8(&rendered.text).unwrap();
        assert!(text.starts_with("event: stream_ended\ndata: {\"event\":\"stream_ended\""), "{text}");
        assert!(text.ends_with("}\n\n"));
        assert_eq!(rendered.stream.unwrap().as_str(), "cam");
    }
}
