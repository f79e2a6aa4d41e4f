//! Reports to control-api, and runs the recorders and uploads that it assigns or that the spool holds.

use super::{
    Recordings,
    batch::Batch,
    recorder::{self, Outcome},
    spool::{self, BatchKey, blocking},
};
use crate::{control::Control, metrics::gauge, workers::Workers};
use proto::{
    EdgeId, RecordingId,
    api::StorageProblem,
    internal::{
        RecorderStatus, RecordingTask, RecordingWork, RecordingsRequest, RecordingsResponse, WORK_ENTRIES_MAX,
        WORK_EVERY_SECONDS,
    },
};
use std::{sync::Arc, time::Duration};
use tokio::{
    sync::watch,
    task::JoinSet,
    time::{MissedTickBehavior, timeout},
};
use tokio_util::sync::CancellationToken;

const RECORDINGS_MAX: usize = 200;
/// New recordings taken per request, so that other edges get some too.
const RECORDINGS_PER_REQUEST: u64 = 4;
const DELETIONS_MAX: usize = 16;
/// Abandoned batches are adopted only up to this total. New recordings may add [`RECORDINGS_MAX`].
const BATCHES_MAX: usize = 256;
const SYNC_INTERVAL: Duration = Duration::from_secs(WORK_EVERY_SECONDS);
/// At shutdown, pending uploads and the last report get this long each.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(1);

pub(super) struct Scheduler {
    shared: Arc<Recordings>,
    edge: EdgeId,
    control: Control,
    recorders: Workers<RecordingId, RecordingWork, Option<Outcome>>,
    /// How many of the recorders delete.
    deletions: usize,
    /// Not reported yet.
    outcomes: Vec<Outcome>,
    batches: Vec<Arc<Batch>>,
    uploads: JoinSet<()>,
    wrong_store: bool,
}

impl Scheduler {
    pub(super) fn new(shared: Arc<Recordings>, edge: EdgeId, control: Control) -> Self {
        let (recorders, outcomes, batches, uploads) = Default::default();
        Self { shared, edge, control, recorders, deletions: 0, outcomes, batches, uploads, wrong_store: false }
    }

    /// Records until `handover` or `stop`, and uploads until `stop`. What is not uploaded by then stays in the spool.
    pub(super) async fn run(mut self, handover: CancellationToken, stop: CancellationToken) {
        let shared = self.shared.clone();
        stop.run_until_cancelled(async { tokio::join!(shared.monitor.run(&shared.store), self.work(&handover)) }).await;
        self.recorders = Workers::default();
        let drained = timeout(SHUTDOWN_TIMEOUT, async { while self.uploads.join_next().await.is_some() {} }).await;
        if drained.is_err() {
            tracing::warn!(spool = %shared.spool.display(), "segments remain in the spool until an edge starts with it");
        }
        if timeout(SHUTDOWN_TIMEOUT, self.sync(true)).await.is_err() {
            tracing::debug!("control-api did not take the last report; the leases will expire");
        }
    }

    async fn work(&mut self, handover: &CancellationToken) {
        if timeout(SYNC_INTERVAL, self.shared.monitor.ready()).await.is_err() {
            tracing::debug!("asking for recordings before the store has responded");
        }
        let mut ticks = tokio::time::interval(SYNC_INTERVAL);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            tokio::select! {
                biased;
                done = self.recorders.next() => match done {
                    Ok(outcome) => self.outcomes.extend(outcome),
                    Err(error) => tracing::error!(%error, "a recorder failed"),
                },
                Some(done) = self.uploads.join_next() => if let Err(error) = done {
                    tracing::error!(%error, "an upload failed");
                },
                _ = ticks.tick() => if handover.is_cancelled() {
                    self.recorders = Workers::default();
                    self.shared.metrics.recordings.running.set(0);
                    self.sync(true).await;
                } else {
                    self.adopt_abandoned().await;
                    self.sync(false).await;
                }
            }
        }
    }

    async fn adopt_abandoned(&mut self) {
        let (path, limit) = (self.shared.spool.clone(), BATCHES_MAX.saturating_sub(self.batches.len()));
        // The monitor reports a spool that cannot be used.
        let Ok(found) = blocking(move || spool::abandoned(&path, limit)).await else { return };
        for (key, directory, entries) in found {
            tracing::info!(stream.id = %key.stream, recording = %key.recording, segments = entries.len(), "resuming an upload");
            let batch = Arc::new(Batch::resume(key, directory, entries));
            self.uploads.spawn(batch.clone().upload(self.shared.clone()));
            self.batches.push(batch);
        }
    }

    fn status(&self, leaving: bool) -> RecorderStatus {
        let health = self.shared.monitor.health();
        let busy =
            self.recorders.len().saturating_sub(self.deletions).max(self.batches.len().saturating_sub(BATCHES_MAX));
        let unable = leaving || health.problem() == Some(StorageProblem::SpoolUnwritable);
        RecorderStatus {
            capacity: if unable { 0 } else { RECORDINGS_MAX.saturating_sub(busy) as u64 },
            delete_room: DELETIONS_MAX.saturating_sub(self.deletions) as u64,
            leaving,
            problem: health.problem(),
            segments_waiting: self.batches.iter().map(|batch| batch.waiting() as u64).sum(),
            free_bytes: health.free_bytes(),
            marker: health.marker,
            batches: self.batches.iter().take(WORK_ENTRIES_MAX).map(|batch| batch.report()).collect(),
        }
    }

    fn request(&self, status: RecorderStatus) -> RecordingsRequest {
        // With a full disk it takes only what no other edge does, to stop it with that reason.
        let full = status.problem == Some(StorageProblem::DiskFull);
        let room = if full { 0 } else { status.capacity.min(RECORDINGS_PER_REQUEST) };
        let (mut finished, mut deleted) = (Vec::new(), Vec::new());
        for outcome in self.outcomes.iter().take(WORK_ENTRIES_MAX) {
            match outcome {
                Outcome::Finished(recording) => finished.push(*recording),
                Outcome::Deleted(id) => deleted.push(*id),
            }
        }
        RecordingsRequest { edge: self.edge.clone(), room, finished, deleted, status: Some(status) }
    }

    async fn sync(&mut self, leaving: bool) {
        let status = self.status(leaving);
        self.update_metrics(&status);
        let reports = status.batches.clone();
        let (work, discard, wrong_store) = match self.control.recordings(&self.request(status)).await {
            Ok(RecordingsResponse::Work(work)) => (work, Vec::new(), false),
            Ok(RecordingsResponse::Full { work, discard, wrong_store }) => (work, discard, wrong_store),
            // If another edge has taken over meanwhile, both save the same segments.
            Err(error) => return tracing::debug!(%error, "no control-api assigns recordings; continuing"),
        };
        if !std::mem::replace(&mut self.wrong_store, wrong_store) && wrong_store {
            tracing::error!("RECORDINGS_URL is not the store that the other edges use; this edge takes no recordings");
        }
        self.outcomes.drain(..self.outcomes.len().min(WORK_ENTRIES_MAX));
        // Reported batches move to the back, so that all get their turn.
        let mut closed = Vec::new();
        for (batch, report) in self.batches.drain(..reports.len()).zip(reports).collect::<Vec<_>>() {
            if discard.contains(&report.recording) {
                batch.discard.cancel();
            } else if !wrong_store {
                batch.approve();
            }
            if report.closed { &mut closed } else { &mut self.batches }.push(batch);
        }
        if !leaving {
            self.assign(work);
        }
        for batch in closed {
            batch.remove().await;
        }
    }

    fn assign(&mut self, work: Vec<RecordingWork>) {
        self.deletions = work.iter().filter(|item| item.task == RecordingTask::Delete).count();
        let start = |_: &_, lease: watch::Receiver<RecordingWork>| {
            let RecordingWork { id: recording, stream, task, .. } = lease.borrow().clone();
            let batch = (task != RecordingTask::Delete).then(|| {
                let batch = u32::from_be_bytes(kit::random::bytes());
                let batch = Arc::new(Batch::new(BatchKey { stream, recording, batch }));
                self.uploads.spawn(batch.clone().upload(self.shared.clone()));
                self.batches.push(batch.clone());
                batch
            });
            recorder::run(self.shared.clone(), lease, batch)
        };
        self.recorders.adopt(work.into_iter().map(|item| (item.id, item)), start);
        self.shared.metrics.recordings.running.set(gauge(self.recorders.len()));
    }

    fn update_metrics(&self, status: &RecorderStatus) {
        let Recordings { metrics, storage_metrics, .. } = &*self.shared;
        metrics.recordings.waiting.set(status.segments_waiting.try_into().unwrap_or(i64::MAX));
        storage_metrics.free_bytes.set(status.free_bytes.try_into().unwrap_or(i64::MAX));
        let current = if self.wrong_store { Some(StorageProblem::StoreNotShared) } else { status.problem };
        for problem in StorageProblem::ALL {
            storage_metrics.problem.with_label_values(&[problem.as_str()]).set((current == Some(problem)).into());
        }
    }
}
