//! Updates the replica: fully at startup and after a reconnect, partially every few seconds, and by events in between.
//!
//! Events come from Redis and are numbered. Each refresh also reads the latest number, so a missed event is noticed even
//! if no other follows it. Everything is then loaded again.

mod numbers;

use super::Replica;
use crate::metrics::Metrics;
use kit::kv::{Cmd, Kv, KvError, PubSubMessage, placed};
use numbers::{Numbers, Verdict};
use proto::{
    EdgeId, TokenId,
    event::Event,
    keys,
    node::Membership,
    secret::{PublishedSecrets, PublishedVersion},
    session::{Protocol, Role},
    version::OtherVersion,
};
use serde::Deserialize;
use std::{future::pending, sync::Arc, time::Duration};
use tokio::{
    sync::broadcast::{
        error::RecvError,
        {self},
    },
    time::Instant,
};
use tokio_util::sync::CancellationToken;

/// How often the small data sets are reloaded: secrets, control-apis, the node membership and revocations.
const REFRESH_INTERVAL: Duration = Duration::from_secs(3);
/// Placements are reloaded once in this many refreshes, which is every minute.
const FULL_REFRESH_TICKS: u32 = 20;
/// How long an event may still be in flight after its sequence number was polled.
const EVENT_TIMEOUT: Duration = Duration::from_millis(250);

/// Another consumer of the events.
pub trait Listener: Send + Sync {
    /// Called after the replica has applied the event.
    fn event(&self, event: &Event);
    /// Events were missed, or are arriving again. The state that they carry must be fetched.
    fn healthy(&self, healthy: bool);
    /// A membership was read; it may be known already.
    fn members(&self, membership: &Membership);
}

/// A message's sequence number, which is readable even if its event is not.
#[derive(Debug, Default, Deserialize)]
struct Numbered {
    #[serde(default)]
    n: u64,
}

/// What a refresh loads.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Scope {
    /// Only the small data sets are loaded.
    Partial,
    /// The placements are loaded too.
    Full,
}

pub struct Feed {
    kv: Kv,
    /// The channel for all edges, and this edge's own.
    channels: [String; 2],
    replica: Replica,
    listener: Arc<dyn Listener>,
    metrics: Metrics,
    messages: broadcast::Receiver<PubSubMessage>,
    subscribed: bool,
    /// The periodically loaded data has changed.
    is_stale: bool,
    numbers: Numbers,
    /// The deadline for the event whose sequence number was polled.
    late_at: Option<Instant>,
    /// Why the edge must exit.
    other_version: Option<OtherVersion>,
}

proto::debug_fields!(Feed { subscribed });

impl Feed {
    /// Receives events from now on.
    pub fn new(edge: &EdgeId, kv: Kv, replica: Replica, listener: Arc<dyn Listener>, metrics: Metrics) -> Self {
        let messages = kv.messages();
        let channels = [keys::EVENTS.to_owned(), keys::edge_channel(edge)];
        Self {
            kv,
            channels,
            replica,
            listener,
            metrics,
            messages,
            subscribed: false,
            is_stale: false,
            numbers: Numbers::default(),
            late_at: None,
            other_version: None,
        }
    }

    /// Subscribes and reads everything once; a Redis that is unavailable is tried again by [`Feed::run`].
    pub async fn first(&mut self) {
        self.tick(Scope::Full).await;
    }

    /// Runs until `stop`, or until it finds that the cluster has another version, which it returns.
    pub async fn run(mut self, stop: CancellationToken) -> Option<OtherVersion> {
        stop.run_until_cancelled(self.forever()).await;
        self.other_version
    }

    async fn forever(&mut self) {
        let mut ticks = tokio::time::interval(REFRESH_INTERVAL);
        ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        // `first` has loaded everything. If it failed, the subscription is unhealthy, which forces a full refresh.
        let mut count = 1_u32;
        while self.other_version.is_none() {
            let late_at = self.late_at;
            let late = async {
                match late_at {
                    Some(at) => tokio::time::sleep_until(at).await,
                    None => pending().await,
                }
            };
            let verdict = tokio::select! {
                biased;
                item = self.messages.recv() => match item {
                    // Another subscriber's channel.
                    Ok(PubSubMessage::Message { channel, .. }) if !self.channels.contains(&channel) => Verdict::Fine,
                    Ok(PubSubMessage::Message { payload, .. }) => self.message(&payload),
                    Ok(PubSubMessage::Reconnected) | Err(RecvError::Lagged(_)) => Verdict::Missed,
                    Err(RecvError::Closed) => return,
                },
                _ = ticks.tick() => {
                    // A failed refresh is retried as a full one.
                    let scope = if count.is_multiple_of(FULL_REFRESH_TICKS) { Scope::Full } else { Scope::Partial };
                    let (read, verdict) = self.tick(scope).await;
                    count = if read { count.wrapping_add(1) } else { 0 };
                    verdict
                }
                () = late => {
                    self.late_at = None;
                    self.numbers.late()
                }
            };
            if std::mem::take(&mut self.is_stale) {
                ticks.reset_immediately();
            }
            match verdict {
                Verdict::Fine => {}
                Verdict::Wait => self.late_at = Some(Instant::now() + EVENT_TIMEOUT),
                Verdict::Missed => {
                    tracing::warn!("events from Redis were missed; reloading all state");
                    self.metrics.edge.events_missed.inc();
                    self.replica.forget_streams();
                    self.set_healthy(false);
                    count = 0;
                    ticks.reset_immediately();
                }
            }
        }
    }

    /// Refreshes once. Returns whether Redis was available, and the verdict on the latest sequence number.
    async fn tick(&mut self, scope: Scope) -> (bool, Verdict) {
        // After missed events, every refresh is a full one until one succeeds.
        let scope = if self.replica.events_healthy() { scope } else { Scope::Full };
        if !self.subscribed {
            self.subscribed = self.kv.subscribe(self.channels.to_vec()).await.is_ok();
        }
        let read = self.refresh(scope).await;
        self.metrics.edge.redis_up.set(i64::from(read.is_ok()));
        let verdict = match &read {
            Ok(number) if scope == Scope::Full => {
                self.numbers.restart(*number);
                self.late_at = None;
                Verdict::Fine
            }
            Ok(number) => self.numbers.asked(*number),
            Err(error) => {
                tracing::debug!(%error, "the replica could not be refreshed");
                Verdict::Fine
            }
        };
        self.set_healthy(self.subscribed && read.is_ok());
        (read.is_ok(), verdict)
    }

    fn set_healthy(&self, healthy: bool) {
        if self.replica.events_healthy() != healthy {
            self.replica.set_events_healthy(healthy);
            self.listener.healthy(healthy);
            tracing::info!(healthy, "Redis subscription changed");
        }
    }

    fn message(&mut self, payload: &[u8]) -> Verdict {
        let number = serde_json::from_slice::<Numbered>(payload).unwrap_or_default().n;
        match serde_json::from_slice(payload) {
            Ok(event) => self.take(&event),
            // A newer control-api may publish events that this edge does not know.
            Err(error) => tracing::debug!(%error, "cannot parse an event"),
        }
        self.numbers.message(number)
    }

    fn take(&mut self, event: &Event) {
        match event {
            Event::StreamLive { .. } | Event::StreamEnded { .. } => {
                self.replica.change_placements(|all| all.event(event, kit::clock::unix_ms()));
            }
            Event::SessionClosed { id, reason, .. } => self.replica.learn_ended(*id, *reason),
            Event::TokenRevoked { jti, expires_at } => self.replica.learn_revoked(*jti, *expires_at),
            Event::StreamChanged { stream, .. } => self.replica.forget_stream(stream),
            Event::SecretsChanged | Event::MembersChanged { .. } | Event::NodeUp { .. } | Event::NodeDown { .. } => {
                self.is_stale = true;
            }
            // Another edge may resume an HLS session with the same session id.
            Event::SessionOpened { session, .. } if session.protocol == Protocol::Hls => {
                self.replica.learn_opened(&session.id);
            }
            Event::SessionOpened { session, .. } if session.role == Role::Play => self.replica.learn_found(&session.id),
            Event::SessionOpened { .. } | Event::KeyRevoked { .. } => {}
        }
        if matches!(event, Event::StreamLive { .. } | Event::StreamEnded { .. } | Event::StreamChanged { .. }) {
            self.replica.stream_events.send_replace(());
        }
        self.listener.event(event);
    }

    /// Loads the data of `scope`. Returns the last event's number before the read.
    async fn refresh(&mut self, scope: Scope) -> Result<u64, KvError> {
        let now = kit::clock::unix();
        let revoked = Cmd::on("ZRANGEBYSCORE", keys::REVOKED).num(now).arg("+inf").arg("WITHSCORES");
        let revoked = revoked.arg("LIMIT").num(0).num(super::REVOKED_MAX);
        let number = Cmd::get(keys::EVENTS_NUMBER);
        let members = Cmd::get(keys::MEMBERS);
        let commands = vec![number, Cmd::get(keys::SECRETS), Cmd::hgetall(keys::CONTROLS), members, revoked];
        let replies = self.kv.run(commands).await?;
        let [number, secrets, controls, members, revoked] = <[_; 5]>::try_from(replies).map_err(|_| KvError::Shape)?;
        let number = number.text().and_then(|text| text.parse().ok()).unwrap_or(0);
        if let Some(published) = secrets.json::<PublishedVersion>()?
            && let Err(error) = published.version.require_own()
        {
            self.other_version = Some(error);
            return Err(KvError::Shape);
        }
        if let Some(membership) = members.json::<Membership>()? {
            self.listener.members(&membership);
        }
        if let Some(secrets) = secrets.json::<PublishedSecrets>()? {
            self.replica.learn_secrets(&secrets);
        }
        let controls = controls.map()?;
        let controls = controls.values().filter_map(|json| serde_json::from_slice(json).ok());
        self.replica.learn_controls(controls, kit::clock::unix_ms());
        let revoked = revoked.list()?;
        if revoked.len() / 2 >= super::REVOKED_MAX {
            kit::truncation::Limit::Revocations.exceeded();
        }
        for [member, score] in revoked.as_chunks().0 {
            if let Some(jti) = member.text().and_then(|text| TokenId::parse(text).ok()) {
                let expires_at = score.int().ok().and_then(|score| u64::try_from(score).ok()).unwrap_or(u64::MAX);
                self.replica.learn_revoked(jti, expires_at);
            }
        }
        self.replica.forget_revoked(now);
        if scope == Scope::Full {
            let all = placed::read_all(&self.kv).await?;
            self.replica.change_placements(|held| held.replace(all.into_iter().filter_map(|(_, placement)| placement)));
        }
        Ok(number)
    }
}

#[cfg(test)]
mod tests;
