//! The jobs that run on this edge, and their parts of its budget.

use super::policy::Policy;
use crate::metrics::{TranscodeMetrics, gauge};
use media::transcode::make_room;
use parking_lot::Mutex;
use proto::api::{TranscodingCapacity, TranscodingJob, TranscodingProblem as Problem};
use std::sync::{
    Arc,
    atomic::{AtomicU64, Ordering::Relaxed},
};
use tokio_util::sync::CancellationToken;

#[derive(Debug)]
struct Entry {
    id: u64,
    job: TranscodingJob,
    /// Names the owner of a job that started before control-api had responded.
    policy: Option<Policy>,
    displaced: CancellationToken,
}

impl Entry {
    fn describe(&self) -> TranscodingJob {
        let owner = self.job.owner.or_else(|| self.policy.as_ref()?.borrow().owner);
        TranscodingJob { owner, ..self.job.clone() }
    }
}

/// What to do if a job does not fit the free part of the budget. Displacing needs the jobs of the other edges.
#[derive(Debug)]
pub(super) enum Shortage {
    Refuse,
    Displace(Vec<TranscodingJob>),
    /// Displace if that is enough, and otherwise exceed the budget.
    Overdraw(Vec<TranscodingJob>),
}

#[derive(Debug)]
pub(super) struct Ledger {
    /// In thousandths of a core.
    budget: u32,
    /// Oldest first.
    entries: Mutex<Vec<Entry>>,
    next_id: AtomicU64,
    metrics: TranscodeMetrics,
}

impl Ledger {
    pub(super) fn new(budget: u32, metrics: TranscodeMetrics) -> Self {
        metrics.budget.set(f64::from(budget) / 1_000.0);
        Self { budget, entries: Mutex::default(), next_id: AtomicU64::new(0), metrics }
    }

    pub(super) fn capacity(&self) -> TranscodingCapacity {
        TranscodingCapacity { budget_millicores: self.budget, used_millicores: used(&self.entries.lock()) }
    }

    pub(super) fn jobs(&self) -> Vec<TranscodingJob> {
        self.entries.lock().iter().map(Entry::describe).collect()
    }

    pub(super) fn reserve(
        self: &Arc<Self>,
        job: TranscodingJob,
        policy: Option<Policy>,
        shortage: Shortage,
    ) -> Result<Reservation, Problem> {
        let id = self.next_id.fetch_add(1, Relaxed);
        let displaced = CancellationToken::new();
        let cost = job.millicores;
        let job = TranscodingJob { millicores: 0, ..job };
        self.entries.lock().push(Entry { id, job, policy, displaced: displaced.clone() });
        let reservation = Reservation { ledger: self.clone(), id, displaced };
        reservation.resize(cost, shortage).map(|()| reservation)
    }

    fn update_metrics(&self, entries: &[Entry]) {
        self.metrics.used.set(f64::from(used(entries)) / 1_000.0);
        self.metrics.jobs.set(gauge(entries.len()));
    }
}

fn used(entries: &[Entry]) -> u32 {
    entries.iter().fold(0, |sum, entry| sum.saturating_add(entry.job.millicores))
}

/// A job's part of the budget, which dropping returns.
#[derive(Debug)]
pub(super) struct Reservation {
    ledger: Arc<Ledger>,
    id: u64,
    /// Cancelled when another job has taken its part.
    pub(super) displaced: CancellationToken,
}

impl Reservation {
    pub(super) fn resize(&self, millicores: u32, shortage: Shortage) -> Result<(), Problem> {
        let mut entries = self.ledger.entries.lock();
        let (own, others): (Vec<_>, Vec<_>) = entries.iter().partition(|entry| entry.id == self.id);
        let current = own.first().ok_or(Problem::NoCapacity)?.describe();
        if millicores > current.millicores {
            let running: Vec<_> = others.iter().map(|entry| entry.describe()).collect();
            let resized = TranscodingJob { millicores, ..current };
            let plan = |elsewhere: &[_]| make_room(self.ledger.budget, &running, elsewhere, &resized);
            let stopped = match shortage {
                Shortage::Refuse => plan(&[]).filter(Vec::is_empty),
                Shortage::Displace(elsewhere) => plan(&elsewhere),
                Shortage::Overdraw(elsewhere) => Some(plan(&elsewhere).unwrap_or_default()),
            };
            for entry in stopped.ok_or(Problem::NoCapacity)?.into_iter().filter_map(|position| others.get(position)) {
                entry.displaced.cancel();
            }
        }
        entries.retain(|entry| !entry.displaced.is_cancelled());
        entries.iter_mut().filter(|entry| entry.id == self.id).for_each(|entry| entry.job.millicores = millicores);
        self.ledger.update_metrics(&entries);
        Ok(())
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        let mut entries = self.ledger.entries.lock();
        entries.retain(|entry| entry.id != self.id);
        self.ledger.update_metrics(&entries);
    }
}
