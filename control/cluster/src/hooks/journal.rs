//! Hooks that were accepted while the database was unavailable. They are queued in Redis, or in memory if that is
//! unavailable too, and replayed later.
//!
//! [`Hooks::replay`] also takes the hooks that an edge authorized locally and submits later.
//!
//! Replay is idempotent, because session and broadcast ids are derived from the hook. If two publishers of one stream
//! conflict, the older wins and the other is kicked.

use super::{
    Hooks, Refusal,
    credentials::{Expiry, Presented, presented, validate_ticket, validate_token},
    ports::HookPorts,
    stream as hook_stream,
};
use crate::{
    claims::{
        homes::{Hold, broadcast_of, session_of},
        ports::{ClaimStore as _, StoreError, StoreResult},
        records::Publish,
    },
    connection::ConnectionId,
};
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use parking_lot::Mutex;
use proto::{
    NodeId, SessionId, StreamId,
    internal::Credential,
    journal::{BATCH_MAX, ENTRIES_MAX, JournalEntry, LEASE},
    session::{EndReason, Known, Role},
    srs::hook::{Action, BODY_BYTES_MAX, Hook},
    ticket::{Scope, Ticket},
};
use std::collections::{HashMap, VecDeque};

const REPLAY_CONCURRENCY: usize = 16;
const NAME: &str = "journal";

/// Hooks that this process accepted in degraded mode.
#[derive(Debug, Default)]
pub struct Journal {
    /// Those that could not be written to Redis.
    unsaved: Queue,
    /// Copies of those in Redis, for when that becomes unavailable too.
    saved: Queue,
}

impl Journal {
    pub fn is_saved(&self) -> bool {
        self.unsaved.len() == 0
    }

    /// Whether hooks wait to be written, here or in Redis. They can hold failovers, so claims that seem lost must not be freed yet.
    pub async fn is_pending(&self, ports: &impl HookPorts) -> bool {
        !self.is_saved() || ports.oldest_hooks().await.map_or_else(|_| self.saved.len() > 0, |hooks| !hooks.is_empty())
    }
}

/// The newest [`ENTRIES_MAX`].
#[derive(Debug, Default)]
struct Queue(Mutex<VecDeque<JournalEntry>>);

impl Queue {
    fn len(&self) -> usize {
        self.0.lock().len()
    }

    /// Appends an entry, and returns how many old ones were dropped.
    fn push(&self, entry: JournalEntry) -> usize {
        let mut entries = self.0.lock();
        entries.push_back(entry);
        let over = entries.len().saturating_sub(ENTRIES_MAX);
        entries.drain(..over).count()
    }

    /// The oldest, at most a batch. They stay until [`Self::remove`].
    fn oldest(&self) -> Vec<JournalEntry> {
        self.0.lock().iter().take(BATCH_MAX).cloned().collect()
    }

    /// Some may have been dropped meanwhile.
    fn remove(&self, done: &[JournalEntry]) {
        let mut entries = self.0.lock();
        for entry in done {
            if entries.front() == Some(entry) {
                entries.pop_front();
            }
        }
    }

    fn remove_oldest(&self, count: usize) {
        let mut entries = self.0.lock();
        let count = count.min(entries.len());
        entries.drain(..count);
    }
}

/// A journaled hook, its connection, and when it was accepted in Unix milliseconds.
struct PendingHook {
    hook: Hook,
    from: ConnectionId,
    at_ms: u64,
}

struct Admitted {
    session: SessionId,
    epoch: u64,
    credential: Credential,
    ticket: Option<Ticket>,
}

/// Groups hooks by stream, in order, and counts invalid entries. A hook without a stream joins its client's group.
fn by_stream(entries: &[JournalEntry]) -> (Vec<Vec<PendingHook>>, usize) {
    let mut groups: Vec<Vec<PendingHook>> = Vec::new();
    let mut streams = HashMap::new();
    let mut clients = HashMap::new();
    let mut invalid = 0_usize;
    for entry in entries {
        let Some(waiting) = read(entry) else {
            invalid = invalid.saturating_add(1);
            continue;
        };
        let of_client = clients.get(&waiting.from).copied();
        let next = groups.len();
        let group = match hook_stream(&waiting.hook) {
            Ok(stream) => *streams.entry(stream).or_insert(of_client.unwrap_or(next)),
            Err(_) => of_client.unwrap_or(next),
        };
        clients.insert(waiting.from.clone(), group);
        match groups.get_mut(group) {
            Some(group) => group.push(waiting),
            None => groups.push(vec![waiting]),
        }
    }
    (groups, invalid)
}

fn read(entry: &JournalEntry) -> Option<PendingHook> {
    let body = Some(&entry.body).filter(|body| body.len() <= BODY_BYTES_MAX)?;
    let hook: Hook = serde_json::from_str(body).ok()?;
    let (node, service, client) = hook.origin().ok()?;
    let from = ConnectionId { node, service, client };
    (from.node == entry.node).then_some(PendingHook { hook, from, at_ms: entry.at_ms })
}

impl<P: HookPorts> Hooks<P> {
    /// Journals a hook that was accepted at `at_ms` (Unix milliseconds).
    pub(super) async fn append_to_journal(&self, hook: &Hook, node: &NodeId, at_ms: u64) {
        let Ok(body) = serde_json::to_string(hook) else { return };
        let entry = JournalEntry { node: node.clone(), body, at_ms };
        let json = serde_json::to_vec(&entry).unwrap_or_default();
        let lost = match self.ports.append_hook(&json).await {
            Ok(lost) => {
                self.journal.saved.push(entry);
                lost
            }
            Err(_) => self.journal.unsaved.push(entry),
        };
        self.ports.count_journal("kept", 1);
        if lost > 0 {
            tracing::warn!(lost, "the journal is full: the oldest hooks are dropped");
            self.ports.count_journal("lost", lost);
        }
    }

    /// Replays pending hooks, oldest first. If a store is unavailable, it fails and the rest stay queued.
    pub async fn write_journal(&self) -> Result<(), crate::Failure> {
        self.write(&self.journal.unsaved).await?;
        let copies = self.journal.saved.len();
        match self.ports.oldest_hooks().await {
            Ok(hooks) if hooks.is_empty() => {
                self.journal.saved.remove_oldest(copies);
                return Ok(());
            }
            Ok(_) => {}
            Err(error) => {
                self.write(&self.journal.saved).await?;
                return Err(error.into());
            }
        }
        if !self.ports.lease(NAME, LEASE).await {
            return Ok(());
        }
        let done = self.write_journal_of_redis().await;
        self.ports.release(NAME).await;
        done
    }

    async fn write(&self, queue: &Queue) -> StoreResult<()> {
        while queue.len() > 0 {
            let batch = queue.oldest();
            self.replay(&batch).await?;
            queue.remove(&batch);
        }
        Ok(())
    }

    async fn write_journal_of_redis(&self) -> Result<(), crate::Failure> {
        loop {
            let oldest = self.ports.oldest_hooks().await?;
            if oldest.is_empty() {
                return Ok(());
            }
            let entries: Vec<_> = oldest.iter().filter_map(|json| serde_json::from_slice(json).ok()).collect();
            self.replay(&entries).await?;
            self.ports.remove_hooks(oldest).await?;
        }
    }

    /// Persists entries, skipping obsolete ones. After a failure some may be persisted; retry with all of them.
    pub async fn replay(&self, entries: &[JournalEntry]) -> StoreResult<()> {
        let (groups, invalid) = by_stream(entries);
        self.ports.count_journal("void", invalid);
        // Streams are replayed concurrently, because one with an unresponsive node takes seconds.
        let written = groups.into_iter().map(|group| self.replay_in_order(group));
        stream::iter(written).buffer_unordered(REPLAY_CONCURRENCY).try_collect().await
    }

    async fn replay_in_order(&self, group: Vec<PendingHook>) -> StoreResult<()> {
        for waiting in &group {
            let done = match self.replay_one(waiting).await {
                Ok(true) => "written",
                Ok(false) => "void",
                Err(error @ (StoreError::Unavailable(_) | StoreError::Busy(_))) => return Err(error),
                Err(StoreError::Refused(error)) => {
                    tracing::error!(%error, node = %waiting.from.node, "cannot replay a journaled hook");
                    "void"
                }
            };
            self.ports.count_journal(done, 1);
        }
        Ok(())
    }

    /// Returns whether it was persisted.
    async fn replay_one(&self, waiting: &PendingHook) -> StoreResult<bool> {
        let PendingHook { hook, from, at_ms } = waiting;
        // No client survives the restart of its node.
        let over = self.health.instance_of(&from.node).is_some_and(|run| run != from.service);
        match hook.action {
            Action::OnPublish | Action::OnPlay if over => Ok(false),
            Action::OnPublish => self.replay_publisher(waiting).await,
            Action::OnUnpublish => match hook_stream(hook) {
                Ok(stream) => self.replay_end(from, Some(&stream), *at_ms).await,
                Err(_) => Ok(false),
            },
            Action::OnClose => {
                let ended = self.replay_end(from, None, *at_ms).await?;
                Ok(self.ports.close_client(from, EndReason::ClientLeft).await || ended)
            }
            Action::OnStop => Ok(self.ports.close_client(from, EndReason::ClientLeft).await),
            Action::OnPlay => Ok(self.replay_viewer(hook, from).await.unwrap_or_default()),
            Action::OnConnect | Action::OnForward | Action::OnDvr | Action::OnHls => Ok(false),
        }
    }

    async fn replay_end(&self, from: &ConnectionId, stream: Option<&StreamId>, at_ms: u64) -> StoreResult<bool> {
        let ended = self.ports.store().end_late(from, stream, at_ms).await?;
        for publisher in &ended {
            self.claims.announce_end(publisher, EndReason::ClientLeft).await;
        }
        Ok(!ended.is_empty())
    }

    /// Reopens a viewer's session. It requires a ticket, because other viewers are never journaled.
    async fn replay_viewer(&self, hook: &Hook, from: &ConnectionId) -> Option<bool> {
        let stream = hook_stream(hook).ok()?;
        let Ok(Presented::Ticket(text)) = presented(hook.param(), hook.protocol()) else { return None };
        let scope = Scope { node: &from.node, service: &from.service, stream: &stream };
        let ticket = self.ports.open_ticket(text, scope).ok()?;
        validate_ticket(&ticket, Role::Play, hook.param(), 0, Expiry::Ignored).ok()?;
        let session = self.session(hook, from, &stream, Some(&ticket), ticket.epoch);
        let owner = self.claims.degraded.homes().get(&stream).and_then(|home| home.owner);
        self.ports.open_session(Known { session, owner, credential: ticket.credential }).await;
        Some(true)
    }

    /// `None` if the client may not publish.
    async fn admitted(&self, waiting: &PendingHook, stream: &StreamId) -> StoreResult<Option<Admitted>> {
        let PendingHook { hook, from, at_ms } = waiting;
        let at = at_ms / 1000;
        let (epoch, known) = match self.claims.degraded.homes().get(stream) {
            Some(home) if matches!(&home.hold, Hold::Live { from: f, .. } if f == from) => {
                (home.epoch, home.credential.clone())
            }
            Some(_) | None => (1, None),
        };
        let session = session_of(from, *at_ms);
        let direct = |credential| Some(Admitted { session, epoch, credential, ticket: None });
        let admitted = match presented(hook.param(), hook.protocol()) {
            Ok(Presented::Ticket(text)) => {
                let scope = Scope { node: &from.node, service: &from.service, stream };
                self.ports.open_ticket(text, scope).and_then(|ticket| {
                    validate_ticket(&ticket, Role::Publish, hook.param(), at, Expiry::Ignored)?;
                    Ok(Some(Admitted {
                        session: ticket.session,
                        epoch: epoch.max(ticket.epoch),
                        credential: ticket.credential.clone().or(known).unwrap_or(Credential::Open),
                        ticket: Some(ticket),
                    }))
                })
            }
            Ok(Presented::Key(text)) => self.check_key(text, stream).await.map(direct),
            Ok(Presented::Token(text)) => match self.ports.verify_token(text, at) {
                Ok(claims) if validate_token(&claims, stream, Role::Publish, hook.address()).is_ok() => {
                    let valid = self.ports.is_token_valid(stream, &claims.jti).await?;
                    if valid { Ok(direct(Credential::Token { jti: claims.jti })) } else { Ok(None) }
                }
                Ok(_) => Ok(None),
                Err(refusal) => Err(refusal),
            },
            Ok(Presented::Nothing) | Err(_) => Ok(None),
        };
        match admitted {
            Ok(admitted) => Ok(admitted),
            Err(Refusal::Unavailable) => Err(StoreError::Unavailable("a credential cannot be checked yet".into())),
            Err(_) => Ok(None),
        }
    }

    async fn replay_publisher(&self, waiting: &PendingHook) -> StoreResult<bool> {
        let PendingHook { hook, from, at_ms } = waiting;
        let Ok(stream) = hook_stream(hook) else { return Ok(false) };
        let Some(admitted) = self.admitted(waiting, &stream).await? else { return Ok(false) };
        // The revocation could not end this publisher at the time.
        if self.ports.is_revoked(&admitted.credential).await? {
            return self.claims.kicks.enqueue(std::slice::from_ref(from), "revoked").await.map(|()| false);
        }
        let ticket = admitted.ticket.as_ref();
        let it = Publish {
            stream: &stream,
            session: admitted.session,
            from,
            protocol: ticket.map_or_else(|| hook.protocol(), |ticket| ticket.protocol),
            credential: &admitted.credential,
            ip: ticket.map_or_else(|| hook.address(), |ticket| ticket.client),
            edge: ticket.map(|ticket| &ticket.edge),
            broadcast: broadcast_of(from, &stream, *at_ms),
            epoch: admitted.epoch,
            at_ms: *at_ms,
            late: ticket.is_some_and(|ticket| ticket.expired(at_ms / 1000)),
        };
        self.claims.replay(&it).await
    }
}
