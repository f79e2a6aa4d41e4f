//! Subscribes once per process to the Redis channels of events, enrolments and account changes.
//!
//! Events are forwarded to the open event streams, and update this process's cached state.

use super::Jobs;
use crate::event_bus::Item;
use kit::{clock, kv::PubSubMessage};
use proto::{event::Event, keys};
use std::time::Duration;
use tokio::sync::broadcast::error::RecvError;

/// The delay between attempts to subscribe.
const RETRY: Duration = Duration::from_secs(1);

pub async fn run(jobs: &Jobs) {
    let Jobs { ports, claims, reconciler, events: bus, .. } = jobs;
    let mut messages = ports.kv.messages();
    let channels = [keys::EVENTS, keys::VIEWER_EVENTS, keys::ENROLMENTS, keys::ACCOUNTS].map(str::to_owned).to_vec();
    while let Err(error) = ports.kv.subscribe(channels.clone()).await {
        tracing::debug!(%error, "cannot subscribe to events yet");
        tokio::time::sleep(RETRY).await;
    }
    loop {
        match messages.recv().await {
            Ok(PubSubMessage::Message { channel, payload })
                if channel == keys::EVENTS || channel == keys::VIEWER_EVENTS =>
            {
                let event = bus.message(&payload);
                reconciler.event_number.observe(event.as_ref().map_or(0, |(_, number)| *number));
                match event.as_ref().map(|(event, _)| &event.event) {
                    Some(Event::MembersChanged { version }) if *version > ports.fleet.membership().version => {
                        ports.health.mark_dirty();
                    }
                    Some(Event::TokenRevoked { jti, expires_at }) => {
                        claims.degraded.revoke(*jti, *expires_at, clock::unix())
                    }
                    Some(Event::StreamEnded { stream, epoch, .. }) => {
                        claims.degraded.homes().ended(stream, *epoch);
                        ports.cache.snapshots.discard(stream);
                    }
                    Some(Event::StreamLive { placement, .. }) => ports.cache.snapshots.discard(&placement.stream),
                    Some(Event::StreamChanged { stream, .. }) => ports.cache.snapshots.discard(stream),
                    Some(_) | None => {}
                }
            }
            Ok(PubSubMessage::Message { channel, .. }) if channel == keys::ENROLMENTS => ports.nodes.request_reload(),
            Ok(PubSubMessage::Message { channel, payload }) if channel == keys::ACCOUNTS => {
                bus.account_changed(&payload);
            }
            Ok(PubSubMessage::Message { .. }) => {}
            Ok(PubSubMessage::Reconnected) | Err(RecvError::Lagged(_)) => {
                bus.send(Item::Gap);
                ports.nodes.request_reload();
            }
            Err(RecvError::Closed) => return,
        }
    }
}
