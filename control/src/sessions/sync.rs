//! The gossip task, which connects the table to Redis pub/sub and a clock. It resubscribes after any Redis failure.

use super::{SessionTable, records};
use crate::secrets::{Secrets, SharedSecrets};
use ::gossip::{Event, Keys, Output};
use bytes::Bytes;
use kit::kv::{Cmd, PubSubMessage};
use proto::{
    ControlId, SessionId,
    fleet::{ControlInfo, FLEET_ALIVE_MS},
    keys,
    session::EndReason,
};
use std::{sync::Arc, time::Duration};
use tokio::{
    sync::{
        broadcast::{
            Receiver,
            error::{RecvError, TryRecvError},
        },
        mpsc,
    },
    time::Instant,
};
use tokio_util::sync::CancellationToken;

/// The timeout of an attempt to subscribe.
const SUBSCRIBE_TIMEOUT: Duration = Duration::from_secs(1);
/// How many messages are processed before timers and outgoing messages get a turn.
const BURST: usize = 256;
/// Messages published in one round trip: 64 of 64 KiB are 4 MiB.
const PUBLISH_BATCH: usize = 64;
/// Batches of ended sessions awaiting announcement. A batch can hold all sessions of a lost node.
const ENDED_QUEUE: usize = 1_024;
/// At most one rejected message is logged per interval.
const WARN_INTERVAL: Duration = Duration::from_secs(60);

struct Task<'a> {
    table: &'a SessionTable,
    secrets: &'a SharedSecrets,
    me: ControlId,
    keys_of: Option<Arc<Secrets>>,
    channels: [String; 2],
    subscribed: bool,
    up: bool,
    retry: Instant,
    announce_ended: mpsc::Sender<Vec<SessionId>>,
    warned: Option<Instant>,
}

/// Gossips as `me` until `stop`, then announces its departure.
pub async fn run(table: Arc<SessionTable>, secrets: Arc<SharedSecrets>, me: ControlId, stop: CancellationToken) {
    let mut messages = table.kv().messages();
    let (announce_ended, ended) = mpsc::channel(ENDED_QUEUE);
    let mut task = Task {
        channels: [keys::GOSSIP.to_owned(), keys::control_channel(&me)],
        table: &table,
        secrets: &secrets,
        me,
        keys_of: None,
        subscribed: false,
        up: false,
        retry: Instant::now(),
        announce_ended,
        warned: None,
    };
    let gossip = async {
        while task.turn(&mut messages, &stop).await {}
        task.leave().await;
        // Closes the queue, so that `report_ends` returns once it is empty.
        drop(task);
    };
    tokio::join!(gossip, report_ends(&table, ended));
}

async fn report_ends(table: &SessionTable, mut ended: mpsc::Receiver<Vec<SessionId>>) {
    while let Some(mut ids) = ended.recv().await {
        ids.extend(std::iter::from_fn(|| ended.try_recv().ok()).take(ENDED_QUEUE).flatten());
        records::announce_ended(table, ids).await;
    }
}

impl Task<'_> {
    /// Waits for the next event and handles it. Returns false when the task should stop.
    async fn turn(&mut self, messages: &mut Receiver<PubSubMessage>, stop: &CancellationToken) -> bool {
        let wait = {
            let now = self.table.now();
            Duration::from_millis(self.table.core().due(now).saturating_sub(now.mono_ms))
        };
        let item = tokio::select! {
            () = stop.cancelled() => return false,
            item = messages.recv() => Some(item),
            () = self.table.wake.notified() => None,
            () = tokio::time::sleep(wait) => None,
        };
        self.rekey();
        match item {
            Some(Ok(item)) => {
                self.received(item);
                self.receive_more(messages);
            }
            // The version vectors reveal what was lost.
            Some(Err(RecvError::Lagged(_))) => self.table.metrics.gossip.gap("backlog"),
            Some(Err(RecvError::Closed)) => {
                stop.cancelled().await;
                return false;
            }
            None => {}
        }
        self.channel().await;
        {
            let now = self.table.now();
            self.table.core().tick(now);
        }
        self.execute_outputs().await;
        true
    }

    fn receive_more(&mut self, messages: &mut Receiver<PubSubMessage>) {
        for _ in 0..BURST {
            match messages.try_recv() {
                Ok(item) => self.received(item),
                Err(TryRecvError::Lagged(_)) => self.table.metrics.gossip.gap("backlog"),
                Err(TryRecvError::Empty | TryRecvError::Closed) => return,
            }
        }
    }

    /// Keeps the gossip keys in sync with the cluster secret across rotations.
    fn rekey(&mut self) {
        let Ok(secrets) = self.secrets.get() else { return };
        if self.keys_of.as_ref().is_none_or(|known| !Arc::ptr_eq(known, &secrets)) {
            self.table.core().rekey(Keys::new(&secrets.keyring));
            self.keys_of = Some(secrets);
        }
    }

    fn received(&mut self, item: PubSubMessage) {
        match item {
            PubSubMessage::Message { channel, payload } if self.channels.contains(&channel) => self.message(&payload),
            PubSubMessage::Message { .. } => {}
            PubSubMessage::Reconnected => {
                self.table.metrics.gossip.gap("reconnect");
                self.set_up(false);
            }
        }
    }

    fn message(&mut self, payload: &Bytes) {
        if self.keys_of.is_none() {
            return;
        }
        self.table.metrics.gossip.message("received", payload.len());
        let now = self.table.now();
        let taken = self.table.core().message(now, payload);
        let Err(error) = taken else { return };
        self.table.metrics.gossip.refused.with_label_values(&[error.as_str()]).inc();
        if self.warned.is_none_or(|at| at.elapsed() >= WARN_INTERVAL) {
            self.warned = Some(Instant::now());
            tracing::warn!(%error, "rejected a gossip message; further ones are only counted");
        }
    }

    fn set_up(&mut self, up: bool) {
        if self.up == up {
            return;
        }
        self.up = up;
        let now = self.table.now();
        let mut core = self.table.core();
        if up { core.channel_up(now) } else { core.channel_down(now) }
    }

    /// Subscribes once the secrets are loaded and Redis is connected, and detects disconnects.
    async fn channel(&mut self) {
        if !self.table.kv().connected() {
            self.set_up(false);
            return;
        }
        if self.keys_of.is_none() || self.up {
            return;
        }
        if !self.subscribed {
            if self.retry > Instant::now() {
                return;
            }
            self.retry = Instant::now() + SUBSCRIBE_TIMEOUT;
            let subscribe = self.table.kv().subscribe(self.channels.to_vec());
            self.subscribed = matches!(tokio::time::timeout(SUBSCRIBE_TIMEOUT, subscribe).await, Ok(Ok(())));
            if !self.subscribed {
                return;
            }
            if self.alone().await {
                self.table.core().alone();
            }
        }
        self.set_up(true);
    }

    /// Whether no other control-api has announced itself recently.
    async fn alone(&self) -> bool {
        let Ok(reply) = self.table.kv().one(Cmd::hgetall(keys::CONTROLS)).await else { return false };
        let now_ms = self.table.now().unix_ms;
        let others = reply.map().unwrap_or_default();
        let mut others = others.values().filter_map(|json| serde_json::from_slice::<ControlInfo>(json).ok());
        !others.any(|info| info.id != self.me && now_ms.saturating_sub(info.seen_at_ms) < FLEET_ALIVE_MS)
    }

    async fn leave(&mut self) {
        let now = self.table.now();
        self.table.core().leave(now);
        self.execute_outputs().await;
    }

    /// Executes the core's outputs.
    async fn execute_outputs(&mut self) {
        let outputs = self.table.core().outputs();
        if outputs.is_empty() {
            return;
        }
        let mut send = Vec::new();
        let mut ended = Vec::new();
        for output in outputs {
            match output {
                Output::Publish(bytes) => send.push(self.published(keys::GOSSIP, &bytes)),
                Output::Send { to, bytes } => send.push(self.published(&keys::control_channel(&to), &bytes)),
                Output::Opened { here, .. } => self.table.metrics.gossip.change("opened", here),
                Output::Closed { session, reason, here, ours } => {
                    self.table.metrics.gossip.change("closed", here);
                    // An individual local end is announced by its caller. A remote end may come from a process that did not know the
                    // session, and so could not announce it.
                    if if here { reason == EndReason::NodeLost } else { ours } {
                        ended.push(session);
                    }
                }
                Output::Reconcile { nodes, why } => {
                    tracing::info!(?why, nodes = nodes.len(), "scheduling session reconciliation with the media nodes");
                    self.table.compare_all();
                }
                Output::Event(event) => self.event(&event),
            }
        }
        if !ended.is_empty() && self.announce_ended.try_send(ended).is_err() {
            self.table.skipped();
        }
        for batch in send.chunks(PUBLISH_BATCH) {
            if self.table.kv().run(batch.to_vec()).await.is_err() {
                self.table.metrics.gossip.gap("unsent");
            }
        }
    }

    fn published(&self, channel: &str, bytes: &[u8]) -> Cmd {
        self.table.metrics.gossip.message("sent", bytes.len());
        Cmd::publish(channel, bytes)
    }

    fn event(&self, event: &Event) {
        self.table.metrics.gossip.event(event);
        match event {
            Event::Adopted { from, entries } => {
                tracing::info!(%from, entries, "adopted the sessions of a lost control-api")
            }
            Event::Dropped { entries } => {
                tracing::warn!(
                    entries,
                    "disconnected for too long; dropped replicated sessions and requested a snapshot"
                );
            }
            Event::Diverged { peer } => {
                tracing::warn!(%peer, "session table has diverged from a peer's; reconciling both with the media nodes");
            }
            Event::Ready => tracing::info!(sessions = self.table.size().open, "the session table is ready"),
            Event::Applied { .. } | Event::Asked { .. } | Event::Answered { .. } | Event::Unanswered => {}
        }
    }
}
