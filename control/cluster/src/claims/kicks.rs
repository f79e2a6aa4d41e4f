//! Executes kicks: queued ones, on whichever control-api leases them first, and those that a takeover waits for.

use super::ports::{NodeError, Ports, StoreError};
use crate::{claims::ports::KickQueue as _, connection::ConnectionId};
use futures_util::future::join_all;
use parking_lot::Mutex;
use proto::{ClientId, NodeId, ServiceId, StreamId, node::NodeState, srs::api::Client};
use std::{collections::VecDeque, sync::Arc, time::Duration};
use tokio::{sync::Notify, time::timeout};

/// How often the queue is polled without a wake-up.
pub const POLL_INTERVAL: Duration = Duration::from_secs(1);
const BATCH: u8 = 32;
/// SRS keeps a rejected WHIP session while it reads our response. An earlier kick would end a session that it is about
/// to reject.
const REFUSAL_DELAY: Duration = Duration::from_millis(200);
/// How long a takeover waits for a kicked client to disconnect. SRS needs a few milliseconds, or up to 3 s for
/// HTTP-FLV.
const DISCONNECT_TIMEOUT: Duration = Duration::from_millis(3_500);
/// How often a kicked client is polled.
const DISCONNECT_POLL_INTERVAL: Duration = Duration::from_millis(20);
/// An older publisher predates the request that its node dropped, because edges give up after 4.5 s.
const LEFTOVER_SECONDS_MAX: f64 = 5.0;
const UNQUEUED_MAX: usize = 1024;

/// Disconnects clients from media nodes, and retains kicks that could not be queued.
#[derive(Debug)]
pub struct Kicks<P> {
    ports: P,
    wake: Notify,
    unqueued: Mutex<VecDeque<ConnectionId>>,
}

impl<P: Ports> Kicks<P> {
    pub fn new(ports: P) -> Self {
        Self { ports, wake: Notify::new(), unqueued: Mutex::default() }
    }

    /// Queues kicks and wakes the worker.
    pub async fn enqueue(&self, clients: &[ConnectionId], reason: &str) -> Result<(), StoreError> {
        if !clients.is_empty() {
            self.ports.store().enqueue_kicks(clients, reason, Duration::ZERO).await?;
            self.pending(clients.len());
        }
        Ok(())
    }

    /// Counts kicks that have been queued or remembered, and wakes the worker.
    pub fn pending(&self, count: usize) {
        for _ in 0..count {
            self.ports.count_kick("queued");
        }
        self.wake.notify_one();
    }

    /// Waits up to `longest` for pending kicks. Returns false on timeout.
    pub async fn wait(&self, longest: Duration) -> bool {
        timeout(longest, self.wake.notified()).await.is_ok()
    }

    /// Keeps a kick in memory because it could not be queued. At the limit, the oldest is dropped.
    pub fn remember(&self, client: ConnectionId) {
        let mut unqueued = self.unqueued.lock();
        if unqueued.len() >= UNQUEUED_MAX
            && let Some(oldest) = unqueued.pop_front()
        {
            tracing::warn!(node = %oldest.node, client = %oldest.client, "kick dropped: too many are waiting for the database");
            self.ports.count_kick("given_up");
        }
        unqueued.push_back(client);
    }

    /// Takes a batch of the oldest, skipping those of `unreachable` nodes.
    fn take_unqueued(&self, unreachable: &[NodeId]) -> Vec<ConnectionId> {
        let mut unqueued = self.unqueued.lock();
        let mut taken = Vec::new();
        unqueued.retain(|client| {
            let stays = taken.len() >= usize::from(BATCH) || unreachable.contains(&client.node);
            if !stays {
                taken.push(client.clone());
            }
            stays
        });
        taken
    }

    /// Queues the kick of a rejected client. Call it before responding to the hook.
    pub async fn enqueue_refused(&self, client: &ConnectionId) {
        if let Err(error) =
            self.ports.store().enqueue_kicks(std::slice::from_ref(client), "refused", REFUSAL_DELAY).await
        {
            tracing::warn!(%error, node = %client.node, "cannot queue a kick; keeping it in memory");
            self.remember(client.clone());
        }
        self.pending(1);
    }

    /// Kicks a client now and waits until its node has released it. Only the caller that queued the kick may do this.
    ///
    /// A takeover must wait, because SRS responds to a kick before it frees the stream name, and the next publisher
    /// would find that busy. A failed kick stays queued and is retried.
    pub async fn kick_now(self: &Arc<Self>, client: &ConnectionId) {
        self.ports.count_kick("queued");
        let this = Arc::clone(self);
        let client = client.clone();
        let down = self.ports.state(&client.node) == Some(NodeState::Down);
        let kick = async move { this.kick_queued(&client).await };
        if down {
            // The node may have recovered, so try in the background without waiting.
            self.ports.spawn(kick);
        } else {
            kick.await;
        }
    }

    async fn kick_queued(&self, client: &ConnectionId) {
        if !self.kick(client).await {
            return;
        }
        self.wait_gone(client).await;
        if let Err(error) = self.ports.store().remove_kick(client).await {
            tracing::warn!(%error, "cannot remove a completed kick from the queue; will retry");
        }
    }

    /// Waits until a node has released a kicked client.
    pub async fn wait_gone(&self, client: &ConnectionId) {
        let gone = async {
            while let Ok(Some(_)) | Err(NodeError::Unavailable(_)) = self.ports.client(client).await {
                tokio::time::sleep(DISCONNECT_POLL_INTERVAL).await;
            }
        };
        if timeout(DISCONNECT_TIMEOUT, gone).await.is_err() {
            tracing::warn!(node = %client.node, client = %client.client, "kicked client is still connected");
        }
    }

    /// A stream's publishers at a node. Empty if the node does not answer.
    pub(crate) async fn publishers(&self, stream: &StreamId, node: &NodeId, service: &ServiceId) -> Vec<Client> {
        let clients = self.ports.clients(node, service).await;
        let clients = clients.inspect_err(|error| tracing::debug!(%node, %error, "cannot list a node's clients"));
        let url = format!("/live/{stream}");
        clients.into_iter().flatten().filter(|client| client.publish && client.url == url).collect()
    }

    /// Finds a publisher that the node has kept although it dropped that publisher's request: a new one, or an
    /// older one that has never sent anything.
    pub async fn find_leftover(&self, stream: &StreamId, node: &NodeId, service: &ServiceId) -> Option<ConnectionId> {
        let mut publishers = self.publishers(stream, node, service).await.into_iter();
        let is_leftover = |client: &Client| client.alive <= LEFTOVER_SECONDS_MAX || client.recv_bytes == 0;
        let client = ClientId::parse(&publishers.find(is_leftover)?.id).ok()?;
        Some(ConnectionId { node: node.clone(), service: service.clone(), client })
    }

    /// Kicks a client from [`Self::find_leftover`], and waits until its node has released the stream name.
    pub async fn kick_leftover(&self, client: &ConnectionId) -> Result<(), StoreError> {
        tracing::info!(node = %client.node, client = %client.client, "kicking a publisher left over from a dropped request");
        self.enqueue(std::slice::from_ref(client), "unanswered").await?;
        self.wait_gone(client).await;
        Ok(())
    }

    /// Executes the due kicks, and returns the delay until the next run. `woken`: a notification triggered this run.
    pub async fn run_once(&self, woken: bool) -> (Duration, Result<(), StoreError>) {
        let done = self.execute_due().await;
        let again = match &done {
            Ok(due) if *due >= usize::from(BATCH) => Duration::ZERO,
            Ok(_) | Err(_) if woken => REFUSAL_DELAY,
            Ok(_) | Err(_) => POLL_INTERVAL,
        };
        (again, done.map(|_| ()))
    }

    async fn execute_due(&self) -> Result<usize, StoreError> {
        let unreachable = self.ports.unreachable();
        // Concurrently, so that an unresponsive node does not delay the others.
        let tries = self.take_unqueued(&unreachable).into_iter().map(|client| async move {
            if !self.kick(&client).await {
                self.remember(client);
            }
        });
        join_all(tries).await;
        let due = self.ports.store().due_kicks(BATCH, &unreachable).await?;
        let tries = due.iter().map(|kick| async {
            if !self.kick(&kick.client).await {
                return None;
            }
            // SRS lists a client until it is gone, and crashes if it is ended twice. Keeping the kick queued prevents
            // that.
            self.wait_gone(&kick.client).await;
            Some(kick.id)
        });
        let done: Vec<i64> = join_all(tries).await.into_iter().flatten().collect();
        if !done.is_empty() {
            self.ports.store().remove_kicks(&done).await?;
        }
        Ok(due.len())
    }

    /// Makes one attempt to kick a client. Returns true if no retry is needed.
    pub async fn kick(&self, client: &ConnectionId) -> bool {
        match self.ports.kick(client).await {
            Ok(()) | Err(NodeError::Restarted | NodeError::Gone) => {
                self.ports.count_kick("done");
                true
            }
            Err(error @ NodeError::Unavailable(_)) => {
                tracing::debug!(%error, node = %client.node, "kick failed; will retry");
                self.ports.count_kick("failed");
                false
            }
        }
    }
}
