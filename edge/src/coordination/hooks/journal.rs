//! Keeps the hooks that this edge has decided by itself in order, until it can submit them to a control-api.

use super::{Hooks, JournalChange, core::Client};
use crate::cluster::control::ControlError;
use kit::kv::{Cmd, Kv, placed};
use proto::{
    event::{Event, EventEnvelope},
    fleet::Placement,
    journal::{BATCH_MAX, ENTRIES_MAX, JournalEntry, JournalRequest},
    keys,
};
use reqwest::StatusCode;
use std::{
    collections::{HashMap, VecDeque},
    sync::Arc,
    time::Duration,
};
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;

/// Maximum total size of the bodies. An SRS hook has about 600 bytes, so [`ENTRIES_MAX`] is normally reached first.
pub const BYTES_MAX: usize = 64 * 1024 * 1024;
/// Maximum size of the bodies in one batch.
pub const BATCH_BYTES_MAX: usize = 512 * 1024;

#[derive(Debug)]
struct Line {
    number: u64,
    client: Client,
    entry: JournalEntry,
}

/// The journal of one process.
#[derive(Debug, Default)]
pub struct Journal {
    lines: VecDeque<Line>,
    clients: HashMap<Client, usize>,
    bytes: usize,
    next: u64,
}

/// The oldest entries, and the number of the last of them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Batch {
    /// In order; never empty.
    pub entries: Vec<JournalEntry>,
    last: u64,
}

impl Journal {
    /// Appends an entry. Returns how many old entries were dropped to make room.
    pub fn push(&mut self, client: Client, entry: JournalEntry) -> usize {
        let mut dropped = 0;
        while self.lines.len() >= ENTRIES_MAX || (self.bytes + entry.body.len() > BYTES_MAX && !self.lines.is_empty()) {
            self.pop();
            dropped += 1;
        }
        self.bytes += entry.body.len();
        *self.clients.entry(client.clone()).or_default() += 1;
        self.lines.push_back(Line { number: self.next, client, entry });
        self.next += 1;
        dropped
    }

    fn pop(&mut self) {
        let Some(line) = self.lines.pop_front() else { return };
        self.bytes = self.bytes.saturating_sub(line.entry.body.len());
        if let Some(count) = self.clients.get_mut(&line.client) {
            *count -= 1;
            if *count == 0 {
                self.clients.remove(&line.client);
            }
        }
    }

    pub fn len(&self) -> usize {
        self.lines.len()
    }

    /// Whether the journal is empty.
    pub fn is_empty(&self) -> bool {
        self.lines.is_empty()
    }

    /// Whether a client has an entry, which its later hooks must follow.
    pub fn has(&self, client: &Client) -> bool {
        self.clients.contains_key(client)
    }

    /// The oldest entries, at most `limit` and never more than [`BATCH_MAX`]; `None` when there is none.
    pub fn batch(&self, limit: usize) -> Option<Batch> {
        let mut batch = Batch { entries: Vec::new(), last: 0 };
        let mut bytes = 0_usize;
        for line in self.lines.iter().take(limit.clamp(1, BATCH_MAX)) {
            bytes += line.entry.body.len();
            if bytes > BATCH_BYTES_MAX && !batch.entries.is_empty() {
                break;
            }
            batch.entries.push(line.entry.clone());
            batch.last = line.number;
        }
        (!batch.entries.is_empty()).then_some(batch)
    }

    /// Removes the remaining entries of an acknowledged batch.
    pub fn taken(&mut self, batch: &Batch) {
        while self.lines.front().is_some_and(|line| line.number <= batch.last) {
            self.pop();
        }
    }
}

/// The delay between attempts while no control-api accepts the journal.
const RETRY_INTERVAL: Duration = Duration::from_millis(500);
/// The TTL of a placement that no control-api knows yet. It must expire, because control-api may reject it.
const PLACEMENT_TTL: Duration = Duration::from_secs(60);
/// Journaled streams are republished after this many attempts (about 5 s), in case Redis was unavailable or flushed.
const REPUBLISH_ATTEMPTS: u32 = 10;
/// Maximum number of streams republished at once.
const REPUBLISHED_MAX: usize = 1_000;
/// Limits the last flush, at shutdown.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(2);

#[derive(Debug)]
pub(crate) struct JournalSender {
    pub(super) hooks: Arc<Hooks>,
    pub(super) kv: Kv,
    pub(super) events: mpsc::Receiver<Event>,
    /// The batch size; 1 while isolating an entry that control-api rejects.
    pub(super) batch: usize,
}

impl JournalSender {
    /// Runs until `stop`, then tries once more.
    pub(crate) async fn run(mut self, stop: CancellationToken) {
        stop.run_until_cancelled(self.forever()).await;
        if tokio::time::timeout(SHUTDOWN_TIMEOUT, self.flush()).await != Ok(true) {
            let left = self.hooks.state(|state| state.journal.len());
            tracing::warn!(
                left,
                "hook journal not flushed before shutdown; the next reconciliation will restore the state"
            );
        }
    }

    async fn forever(&mut self) {
        let mut tries = 0_u32;
        loop {
            let left = !self.hooks.state(|state| state.journal.is_empty());
            tokio::select! {
                biased;
                Some(event) = self.events.recv() => {
                    self.publish(event).await;
                    continue;
                }
                () = self.hooks.wake.notified() => {}
                () = tokio::time::sleep(RETRY_INTERVAL), if left => {}
            }
            if self.flush().await {
                tries = 0;
                continue;
            }
            tries = tries.wrapping_add(1);
            if tries.is_multiple_of(REPUBLISH_ATTEMPTS) {
                self.republish();
            }
        }
    }

    async fn publish(&self, event: Event) {
        let mut commands = Vec::new();
        if let Event::StreamLive { placement, .. } = &event {
            commands.extend(placed::place(placement, PLACEMENT_TTL));
        } else if let Event::StreamEnded { stream, epoch, .. } = &event {
            commands.push(placed::unplace(stream, *epoch));
        }
        // Only control-api's events have sequence numbers.
        let Ok(json) = serde_json::to_vec(&EventEnvelope { n: 0, total: 0, event }) else { return };
        commands.push(Cmd::publish(keys::EVENTS, json));
        if let Err(error) = self.kv.run(commands).await {
            tracing::debug!(%error, "cannot publish a stream event");
        }
    }

    fn republish(&self) {
        let unknown: Vec<Placement> = self.hooks.state(|state| {
            let here = state.bound.publishers().filter(|(client, _)| state.journal.has(client));
            here.map(|(_, placement)| placement).take(REPUBLISHED_MAX).collect()
        });
        for placement in unknown {
            self.hooks.announce(&Event::StreamLive { placement, owner: None, moved: false });
        }
    }

    /// Submits the journal in batches. Returns whether it is now empty.
    async fn flush(&mut self) -> bool {
        loop {
            let Some(batch) = self.hooks.state(|state| state.journal.batch(self.batch)) else { return true };
            let count = batch.entries.len();
            let answer = self.hooks.control.journal(&JournalRequest { entries: batch.entries.clone() }).await;
            match answer {
                Ok(()) => {
                    self.batch = BATCH_MAX;
                    self.hooks.keeper.metrics.hooks.handed_in.inc_by(count as u64);
                    tracing::info!(count, "submitted journaled hooks to control-api");
                }
                Err(ControlError::Refused(status)) if is_about_content(status) && count > 1 => {
                    self.batch = 1;
                    continue;
                }
                Err(ControlError::Refused(status)) if is_about_content(status) => {
                    self.batch = BATCH_MAX;
                    self.hooks.keeper.metrics.hooks.dropped.inc_by(count as u64);
                    tracing::error!(%status, "control-api rejected a hook journal entry; dropping it");
                }
                Err(error) => {
                    tracing::debug!(%error, "cannot submit the hook journal");
                    self.hooks.state(|state| self.hooks.publish_journal_len(state, JournalChange::FailedFlush));
                    return false;
                }
            }
            self.hooks.state(|state| {
                state.journal.taken(&batch);
                self.hooks.publish_journal_len(state, JournalChange::Entries);
            });
        }
    }
}

/// Whether the content was rejected, so that a retry cannot succeed.
fn is_about_content(status: StatusCode) -> bool {
    matches!(status, StatusCode::BAD_REQUEST | StatusCode::PAYLOAD_TOO_LARGE | StatusCode::UNPROCESSABLE_ENTITY)
}

#[cfg(test)]
mod tests {
    use super::{super::core::bound_tests::client, *};
    use proptest::prelude::*;

    fn entry(at_ms: u64, bytes: usize) -> JournalEntry {
        JournalEntry { node: client("a").node, body: "x".repeat(bytes), at_ms }
    }

    fn times(batch: &Batch) -> Vec<u64> {
        batch.entries.iter().map(|entry| entry.at_ms).collect()
    }

    #[test]
    fn the_oldest_are_dropped_and_counted() {
        let mut journal = Journal::default();
        let all = u64::try_from(ENTRIES_MAX).unwrap() + 3;
        let dropped: usize = (0..all).map(|at| journal.push(client("a"), entry(at, 1))).sum();
        assert_eq!((journal.len(), dropped), (ENTRIES_MAX, 3));
        assert_eq!(times(&journal.batch(2).unwrap()), [3, 4]);
    }

    #[test]
    fn long_bodies_are_bounded_by_bytes() {
        let mut journal = Journal::default();
        let each = 1024 * 1024;
        (0..70).for_each(|at| {
            journal.push(client("a"), entry(at, each));
        });
        assert_eq!((journal.len(), journal.bytes), (64, BYTES_MAX));
        assert_eq!(journal.batch(BATCH_MAX).unwrap().entries.len(), 1, "one too long for a batch goes alone");
    }

    #[test]
    fn entries_added_while_a_batch_is_in_flight_are_kept() {
        let mut journal = Journal::default();
        (0..3).for_each(|at| {
            journal.push(client("a"), entry(at, 1));
        });
        let out = journal.batch(2).unwrap();
        journal.push(client("b"), entry(3, 1));
        journal.taken(&out);
        assert_eq!(times(&journal.batch(BATCH_MAX).unwrap()), [2, 3]);
        journal.taken(&out);
        assert_eq!(journal.len(), 2, "taken twice is taken once");
        assert!(journal.has(&client("a")) && journal.has(&client("b")));
        let out = journal.batch(1).unwrap();
        journal.taken(&out);
        assert!(!journal.has(&client("a")));
    }

    proptest! {
        #[test]
        fn everything_is_handed_in_once_and_in_order(steps in proptest::collection::vec((0_usize..5, 0_usize..9), 1..40)) {
            let mut journal = Journal::default();
            let mut pushed = 0_u64;
            let mut sent = Vec::new();
            for (come, limit) in steps {
                for _ in 0..come {
                    journal.push(client("a"), entry(pushed, 1));
                    pushed += 1;
                }
                if let Some(batch) = journal.batch(limit) {
                    sent.extend(times(&batch));
                    journal.taken(&batch);
                }
            }
            while let Some(batch) = journal.batch(BATCH_MAX) {
                sent.extend(times(&batch));
                journal.taken(&batch);
            }
            prop_assert_eq!(sent, (0..pushed).collect::<Vec<_>>());
            prop_assert!(journal.clients.is_empty() && journal.bytes == 0);
        }
    }
}
