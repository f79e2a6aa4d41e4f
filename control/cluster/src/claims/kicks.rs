//! Carries out kicks: those in the queue, by whichever control-api takes them first, and those that a takeover waits for.

use super::ports::{NodeError, Ports, StoreError};
use crate::{claims::ports::KickQueue as _, connection::ConnectionId};
use futures_util::future::join_all;
use parking_lot::Mutex;
use proto::{ClientId, NodeId, ServiceId, StreamId, node::NodeState, srs::api::Client};
use std::{collections::VecDeque, sync::Arc, time::Duration};
use tokio::{sync::Notify, time::timeout};

/// How often due kicks are looked for without being woken.
pub const EVERY: Duration = Duration::from_secs(1);
const BATCH: u8 = 32;
/// After a refused WHIP SRS still holds the session while it reads our answer; kicked before that, it would end a session that it is about to
/// refuse.
const AFTER_REFUSAL: Duration = Duration::from_millis(200);
/// How long a takeover waits for a kicked client to be gone; SRS needs a few milliseconds, a player of HTTP-FLV up to 3 s.
const LET_GO_MAX: Duration = Duration::from_millis(3_500);
/// Between two looks at a client that was kicked.
const LOOK_EVERY: Duration = Duration::from_millis(20);
/// A publisher that has been there for longer came before the attempt that its node hung up on: edges give up after 4.5 s.
const LEFTOVER_SECONDS_MAX: f64 = 5.0;
const UNWRITTEN_MAX: usize = 1024;

/// Ends connections at media nodes, and remembers those that could not be queued.
#[derive(Debug)]
pub struct Kicks<P> {
    ports: P,
    wake: Notify,
    unwritten: Mutex<VecDeque<ConnectionId>>,
}

impl<P: Ports> Kicks<P> {
    pub fn new(ports: P) -> Self {
        Self { ports, wake: Notify::new(), unwritten: Mutex::default() }
    }

    /// Queues kicks and has them carried out.
    pub async fn enqueue(&self, clients: &[ConnectionId], reason: &str) -> Result<(), StoreError> {
        if !clients.is_empty() {
            self.ports.store().enqueue_kicks(clients, reason, Duration::ZERO).await?;
            self.pending(clients.len());
        }
        Ok(())
    }

    pub fn pending(&self, count: usize) {
        for _ in 0..count {
            self.ports.count_kick("queued");
        }
        self.wake.notify_one();
    }

    /// Waits until kicks are pending or `longest` is over; true for the first.
    pub async fn wait(&self, longest: Duration) -> bool {
        timeout(longest, self.wake.notified()).await.is_ok()
    }

    /// A kick could not be queued; it is done from memory, the oldest forgotten first.
    pub fn remember(&self, client: ConnectionId) {
        let mut unwritten = self.unwritten.lock();
        if unwritten.len() >= UNWRITTEN_MAX
            && let Some(oldest) = unwritten.pop_front()
        {
            tracing::warn!(node = %oldest.node, client = %oldest.client, "a kick is given up: too many wait for the database");
            self.ports.count_kick("given_up");
        }
        unwritten.push_back(client);
    }

    /// The oldest, at most a batch; those of `unreachable` nodes wait.
    fn take_unwritten(&self, unreachable: &[NodeId]) -> Vec<ConnectionId> {
        let mut unwritten = self.unwritten.lock();
        let mut taken = Vec::new();
        unwritten.retain(|client| {
            let stays = taken.len() >= usize::from(BATCH) || unreachable.contains(&client.node);
            if !stays {
                taken.push(client.clone());
            }
            stays
        });
        taken
    }

    /// Queues the kick of a refused client. Call it before the refusal is answered.
    pub async fn enqueue_refused(&self, client: &ConnectionId) {
        if let Err(error) =
            self.ports.store().enqueue_kicks(std::slice::from_ref(client), "refused", AFTER_REFUSAL).await
        {
            tracing::warn!(%error, node = %client.node, "a kick could not be queued; it is done from memory");
            self.remember(client.clone());
        }
        self.pending(1);
    }

    /// Kicks a client now and waits until its node has let go of it. Only the caller that queued the kick may do this.
    ///
    /// A takeover needs that: SRS answers a kick before it frees the stream's name, and the next publisher would find it busy. What fails stays
    /// queued and is tried again.
    pub async fn kick_now(self: &Arc<Self>, client: &ConnectionId) {
        self.ports.count_kick("queued");
        let (this, client) = (Arc::clone(self), client.clone());
        let down = self.ports.state(&client.node) == Some(NodeState::Down);
        let kick = async move { this.kick_queued(&client).await };
        if down {
            // It may be back already, but nobody waits for one that is not.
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
            tracing::warn!(%error, "a kick that was done could not be removed from the queue; it is tried again");
        }
    }

    /// Waits until a node has let go of a client that was kicked.
    pub async fn wait_gone(&self, client: &ConnectionId) {
        let gone = async {
            while let Ok(Some(_)) | Err(NodeError::Unavailable(_)) = self.ports.client(client).await {
                tokio::time::sleep(LOOK_EVERY).await;
            }
        };
        if timeout(LET_GO_MAX, gone).await.is_err() {
            tracing::warn!(node = %client.node, client = %client.client, "a kicked client is still there");
        }
    }

    /// The publisher of a stream that a node has just hung up on, if it keeps it all the same.
    pub async fn find_leftover(&self, stream: &StreamId, node: &NodeId, service: &ServiceId) -> Option<ConnectionId> {
        let clients = self.ports.clients(node, service).await;
        let clients =
            clients.inspect_err(|error| tracing::debug!(%node, %error, "a node's clients are not known")).ok()?;
        let url = format!("/live/{stream}");
        let is_new = |client: &Client| client.publish && client.url == url && client.alive <= LEFTOVER_SECONDS_MAX;
        let client = ClientId::parse(&clients.into_iter().find(is_new)?.id).ok()?;
        Some(ConnectionId { node: node.clone(), service: service.clone(), client })
    }

    /// Ends it, and waits until its node has let go of the stream's name.
    pub async fn kick_leftover(&self, client: &ConnectionId) -> Result<(), StoreError> {
        tracing::info!(node = %client.node, client = %client.client, "a publisher that its node kept after hanging up is ended");
        self.enqueue(std::slice::from_ref(client), "unanswered").await?;
        self.wait_gone(client).await;
        Ok(())
    }

    /// Carries out what is due. How long to wait for the next turn; `woken` says whether this one was asked for.
    pub async fn run_once(&self, woken: bool) -> (Duration, Result<(), StoreError>) {
        let done = self.carry_out().await;
        let again = match &done {
            Ok(due) if *due >= usize::from(BATCH) => Duration::ZERO,
            Ok(_) | Err(_) if woken => AFTER_REFUSAL,
            Ok(_) | Err(_) => EVERY,
        };
        (again, done.map(|_| ()))
    }

    async fn carry_out(&self) -> Result<usize, StoreError> {
        let unreachable = self.ports.unreachable();
        // Side by side: a node that does not answer must not make the others wait.
        let tries = self.take_unwritten(&unreachable).into_iter().map(|client| async move {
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
            // SRS lists a client until it is gone, and dies of one that is ended twice: while it is in the queue nobody else ends it.
            self.wait_gone(&kick.client).await;
            Some(kick.id)
        });
        let done: Vec<i64> = join_all(tries).await.into_iter().flatten().collect();
        if !done.is_empty() {
            self.ports.store().remove_kicks(&done).await?;
        }
        Ok(due.len())
    }

    /// Kicks a client once; true when it is gone for good.
    pub async fn kick(&self, client: &ConnectionId) -> bool {
        match self.ports.kick(client).await {
            Ok(()) | Err(NodeError::Restarted | NodeError::Gone) => {
                self.ports.count_kick("done");
                true
            }
            Err(error @ NodeError::Unavailable(_)) => {
                tracing::debug!(%error, node = %client.node, "a kick failed; it is tried again");
                self.ports.count_kick("failed");
                false
            }
        }
    }
}
