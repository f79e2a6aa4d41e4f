//! Sums up what this edge has yet to report to the usage ledger.

use super::{Session, Sessions, Table};
use proto::{
    StreamId,
    api::UsageKind,
    internal::{UsageEntry, UsageReport},
};
use std::{
    sync::atomic::{AtomicU64, Ordering::Relaxed},
    time::Duration,
};

/// Reached only during a long outage of control-api. Each takes about 100 bytes.
const SUMS_MAX: usize = 500_000;
const DAY_SECONDS: u64 = 24 * 3_600;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Amount {
    millis: u64,
    bytes: u64,
}

impl Amount {
    pub(crate) const fn bytes(bytes: u64) -> Self {
        Self { millis: 0, bytes }
    }

    pub(crate) fn time(time: Duration) -> Self {
        Self { millis: time.as_millis().try_into().unwrap_or(0), bytes: 0 }
    }
}

/// How much of a session has been counted.
#[derive(Debug, Default)]
pub(super) struct Metered {
    millis: AtomicU64,
    bytes: AtomicU64,
}

#[derive(Debug, PartialEq, Eq, Hash)]
struct Key {
    day: u64,
    stream: StreamId,
    kind: UsageKind,
}

#[derive(Debug, Default)]
pub(super) struct Sums(foldhash::HashMap<Key, Amount>);

impl Sums {
    pub(super) fn add(&mut self, stream: &StreamId, kind: UsageKind, amount: Amount) {
        if amount == Amount::default() {
            return;
        }
        let key = Key { day: kit::clock::unix() / DAY_SECONDS, stream: stream.clone(), kind };
        if self.0.len() >= SUMS_MAX && !self.0.contains_key(&key) {
            return kit::truncation::Limit::Usage.exceeded();
        }
        let sum = self.0.entry(key).or_default();
        sum.millis += amount.millis;
        sum.bytes += amount.bytes;
    }

    /// Adds what a session has used since the previous call.
    pub(super) fn settle(&mut self, session: &Session) {
        let Session { record, metered, polling, traffic, .. } = session;
        let advance = |counted: &AtomicU64, total: u64| total.saturating_sub(counted.fetch_max(total, Relaxed));
        let age_ms = if session.is_hls() {
            polling.seen_ms.load(Relaxed).saturating_sub(polling.opened_ms)
        } else {
            Amount::time(session.age()).millis
        };
        let millis = advance(&metered.millis, age_ms);
        if !session.is_publisher() {
            // Several edges may serve an HLS viewer, and only one reports it. None reports a preview.
            let millis = if session.is_owned() { millis } else { 0 };
            self.add(
                &record.stream,
                record.protocol.into(),
                Amount { millis, bytes: advance(&metered.bytes, traffic.total_sent()) },
            );
        } else if session.is_on_air() && session.is_connected() {
            self.add(&record.stream, UsageKind::Live, Amount { millis, bytes: 0 });
        }
    }
}

impl Sessions {
    /// Counts usage that belongs to no session.
    pub(crate) fn meter(&self, stream: &StreamId, kind: UsageKind, amount: Amount) {
        self.table.lock().usage.add(stream, kind, amount);
    }

    /// Counts all running sessions up to now.
    pub(crate) fn settle(&self) {
        let Table { rows, usage, .. } = &mut *self.table.lock();
        rows.values().for_each(|session| usage.settle(session));
    }

    /// Takes the entries of one report.
    pub(crate) fn take_usage(&self) -> Vec<UsageEntry> {
        let entry =
            |(Key { day, stream, kind }, Amount { millis, bytes })| UsageEntry { day, stream, kind, millis, bytes };
        self.table.lock().usage.0.extract_if(|_, _| true).take(UsageReport::ENTRIES_MAX).map(entry).collect()
    }
}
