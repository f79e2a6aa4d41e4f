//! Hooks that were answered here and that no control-api knows of yet, in their order.

use super::{Hooks, core::Client};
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

/// Bytes of bodies kept at most. A hook of SRS has about 600, so [`ENTRIES_MAX`] is reached first unless a node writes long ones.
pub const BYTES_MAX: usize = 64 * 1024 * 1024;
/// Bytes of bodies handed in at once at most.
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
    /// Appends; says how many of the oldest had to go to make room.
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

    /// Whether there is none.
    pub fn is_empty(&self) -> bool {
        self.lines.is_empty()
    }

    /// Whether a client has an entry here: what it tells next must come after it.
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

    /// A batch was taken: its entries are dropped, those of them that are still here.
    pub fn taken(&mut self, batch: &Batch) {
        while self.lines.front().is_some_and(|line| line.number <= batch.last) {
            self.pop();
        }
    }
}

/// Between two tries while no control-api takes the journal.
const AGAIN: Duration = Duration::from_millis(500);
/// How long Redis keeps a placement that no control-api knows of, unless it is told again: control-api may find it void.
const PLACED_FOR: Duration = Duration::from_secs(60);
/// Every so many tries, about 5 s, streams that only the journal knows of are published again: a Redis that was unavailable or flushed lacks them.
const TELL_AGAIN_EVERY: u32 = 10;
/// Streams told again at once at most.
const REPUBLISHED_MAX: usize = 1_000;
/// How long the last try may take when the process ends.
const LAST_TRY: Duration = Duration::from_secs(2);

#[derive(Debug)]
pub(crate) struct Courier {
    pub(super) hooks: Arc<Hooks>,
    pub(super) kv: Kv,
    pub(super) events: mpsc::Receiver<Event>,
    /// Entries handed in at once; 1 while it is looked for the one that control-api refuses.
    pub(super) batch: usize,
}

impl Courier {
    /// Runs until `stop`, then tries once more.
    pub(crate) async fn run(mut self, stop: CancellationToken) {
        stop.run_until_cancelled(self.forever()).await;
        if tokio::time::timeout(LAST_TRY, self.hand_in()).await != Ok(true) {
            let left = self.hooks.state(|state| state.journal.len());
            tracing::warn!(
                left,
                "hooks that no control-api knows of are lost with this edge: the next reconciliation finds what they were about"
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
                () = tokio::time::sleep(AGAIN), if left => {}
            }
            if self.hand_in().await {
                tries = 0;
                continue;
            }
            tries = tries.wrapping_add(1);
            if tries.is_multiple_of(TELL_AGAIN_EVERY) {
                self.tell_again();
            }
        }
    }

    async fn publish(&self, event: Event) {
        let mut commands = Vec::new();
        if let Event::StreamLive { placement, .. } = &event {
            commands.extend(placed::place(placement, PLACED_FOR));
        } else if let Event::StreamEnded { stream, epoch, .. } = &event {
            commands.push(placed::unplace(stream, *epoch));
        }
        // Unnumbered: the numbers are those of control-api's events, none of which this stands for.
        let Ok(json) = serde_json::to_vec(&EventEnvelope { n: 0, total: 0, event }) else { return };
        commands.push(Cmd::publish(keys::EVENTS, json));
        if let Err(error) = self.kv.run(commands).await {
            tracing::debug!(%error, "an event of a stream could not be published");
        }
    }

    fn tell_again(&self) {
        let unknown: Vec<Placement> = self.hooks.state(|state| {
            let here = state.bound.publishers().filter(|(client, _)| state.journal.has(client));
            here.map(|(_, placement)| placement).take(REPUBLISHED_MAX).collect()
        });
        for placement in unknown {
            self.hooks.tell(&Event::StreamLive { placement, owner: None, moved: false });
        }
    }

    /// Hands in batch by batch; whether nothing is left.
    async fn hand_in(&mut self) -> bool {
        loop {
            let Some(batch) = self.hooks.state(|state| state.journal.batch(self.batch)) else { return true };
            let count = batch.entries.len();
            let answer = self.hooks.control.journal(&JournalRequest { entries: batch.entries.clone() }).await;
            match answer {
                Ok(()) => {
                    self.batch = BATCH_MAX;
                    self.hooks.keeper.metrics.hooks.handed_in.inc_by(count as u64);
                    tracing::info!(count, "control-api took hooks that were answered here");
                }
                Err(ControlError::Refused(status)) if is_about_content(status) && count > 1 => {
                    self.batch = 1;
                    continue;
                }
                Err(ControlError::Refused(status)) if is_about_content(status) => {
                    self.batch = BATCH_MAX;
                    self.hooks.keeper.metrics.hooks.dropped.inc_by(count as u64);
                    tracing::error!(%status, "control-api refuses an entry of the journal of hooks; it is dropped");
                }
                Err(error) => {
                    tracing::debug!(%error, "the journal of hooks could not be handed in");
                    self.hooks.state(|state| self.hooks.show(state, true));
                    return false;
                }
            }
            self.hooks.state(|state| {
                state.journal.taken(&batch);
                self.hooks.show(state, false);
            });
        }
    }
}

/// Whether trying the same again is of no use.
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
    fn what_came_while_a_batch_was_out_stays() {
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
            let (mut journal, mut pushed, mut sent) = (Journal::default(), 0_u64, Vec::new());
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
