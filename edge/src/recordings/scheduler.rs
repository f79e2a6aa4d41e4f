//! Reports to control-api, and runs the recorders and uploads that it assigns or that the spool holds.
//!
//! Each exchange sends this edge's status, and returns the recordings that it is to work on. At shutdown the edge captures
//! once more, uploads until the drain's deadline, and gives up its leases.

use super::{
    Recordings,
    batch::Batch,
    capture::Capture,
    checks::{Checks, PollKind},
    recorder::{self, Outcome},
    spool::{self, BatchKey, blocking},
};
use crate::{cluster::Cluster, coordination::workers::Workers, metrics::gauge};
use proto::{
    RecordingId, StreamId,
    api::StorageProblem,
    internal::{
        RecorderStatus, RecordingTask, RecordingWork, RecordingsRequest, RecordingsResponse, WORK_ENTRIES_MAX,
        WORK_EVERY_SECONDS,
    },
};
use std::{
    collections::HashSet,
    path::PathBuf,
    sync::{Arc, atomic::Ordering::Relaxed},
    time::Duration,
};
use tokio::{
    sync::{broadcast, watch},
    task::{JoinError, JoinSet},
    time::timeout,
};
use tokio_util::sync::CancellationToken;

/// New recordings taken per request, so that other edges get some too.
const RECORDINGS_PER_REQUEST: u64 = 4;
const DELETIONS_MAX: usize = 16;
/// An abandoned batch is adopted only while fewer than this many upload without a recorder.
const ENDED_BATCHES_MAX: usize = 256;
const SYNC_INTERVAL: Duration = Duration::from_secs(WORK_EVERY_SECONDS);
/// At shutdown, each request to control-api gets this long, and uploads at least this long.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(1);
const LAST_CAPTURE_TIMEOUT: Duration = Duration::from_secs(3);

/// What the edge asks of control-api.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Intent {
    Work,
    /// The recordings of its own publishers and all that have no edge, because their last segments may be only in this edge's memory.
    Rescue,
    /// It gives up its leases.
    Leave,
}

/// Recorders and uploads retry their steps after a panic. One that has died anyway takes the scheduler with it.
fn escalate(error: JoinError) {
    if let Ok(panic) = error.try_into_panic() {
        std::panic::resume_unwind(panic);
    }
}

pub(super) struct Scheduler {
    shared: Arc<Recordings>,
    cluster: Arc<Cluster>,
    checks: Arc<Checks>,
    /// Tells the recorders to capture once more and end.
    closing: CancellationToken,
    recorders: Workers<RecordingId, RecordingWork, Option<Outcome>>,
    /// How many of the recorders delete.
    deletions: usize,
    /// The outcomes that are not reported yet.
    outcomes: Vec<Outcome>,
    batches: Vec<Arc<Batch>>,
    uploads: JoinSet<()>,
    /// Directories of the spool that cannot be resumed, and were logged.
    unreadable: HashSet<PathBuf>,
    wrong_store: bool,
}

impl Scheduler {
    pub(super) fn new(shared: Arc<Recordings>, cluster: Arc<Cluster>) -> Self {
        let checks = Arc::new(Checks::new(cluster.clone(), shared.hls.clone(), shared.hls.window_bytes_max()));
        Self {
            shared,
            cluster,
            checks,
            closing: CancellationToken::new(),
            recorders: Workers::default(),
            deletions: 0,
            outcomes: Vec::new(),
            batches: Vec::new(),
            uploads: JoinSet::new(),
            unreadable: HashSet::new(),
            wrong_store: false,
        }
    }

    /// Records until a drain's handover or `stop`, and uploads until the drain's deadline. What is left then stays in the spool.
    pub(super) async fn run(mut self, on_air: broadcast::Receiver<StreamId>, stop: CancellationToken) {
        let shared = self.shared.clone();
        let checks = self.checks.clone();
        let monitor = shared.monitor.run(&shared.store, &shared.report_due);
        let all = async { tokio::join!(monitor, checks.run(on_air), self.work()) };
        stop.run_until_cancelled(Box::pin(all)).await;
        checks.poll(PollKind::Last);
        self.sync_briefly(Intent::Rescue).await;
        self.closing.cancel();
        let recorders = std::mem::take(&mut self.recorders);
        if timeout(LAST_CAPTURE_TIMEOUT, recorders.join()).await.is_err() {
            tracing::error!("the last segments of recordings were not written to the spool in time");
        }
        loop {
            let uploads = async { while self.uploads.join_next().await.is_some() {} };
            let is_uploaded = timeout(SHUTDOWN_TIMEOUT, uploads).await.is_ok();
            let has_more_checks = self.sync_briefly(Intent::Leave).await && !checks.is_reported();
            if (is_uploaded || self.cluster.drain.is_overdue()) && !has_more_checks {
                break;
            }
        }
        let segments: usize = self.batches.iter().map(|batch| batch.waiting()).sum();
        if segments > 0 {
            tracing::warn!(spool = %shared.spool.display(), segments, "segments remain in the spool until an edge starts with it");
        }
    }

    /// Returns whether control-api saved checks.
    async fn sync_briefly(&mut self, intent: Intent) -> bool {
        timeout(SHUTDOWN_TIMEOUT, self.sync(intent)).await.unwrap_or_else(|_| {
            tracing::debug!("cannot send the final report to control-api; the leases will expire");
            false
        })
    }

    async fn work(&mut self) {
        if timeout(SYNC_INTERVAL, self.shared.monitor.ready()).await.is_err() {
            tracing::debug!("asking for recordings before the store has responded");
        }
        let mut ticks = self.cluster.control.ticks(SYNC_INTERVAL);
        loop {
            tokio::select! {
                biased;
                done = self.recorders.next() => match done {
                    Ok(outcome) => self.outcomes.extend(outcome),
                    Err(error) => escalate(error),
                },
                Some(done) = self.uploads.join_next() => if let Err(error) = done {
                    escalate(error);
                },
                () = self.shared.report_due.notified(), if !self.cluster.drain.handover.is_cancelled() => {
                    self.sync(Intent::Work).await;
                },
                _ = ticks.tick() => if self.cluster.drain.handover.is_cancelled() {
                    self.recorders = Workers::default();
                    self.shared.metrics.recordings.running.set(0);
                    self.sync(Intent::Leave).await;
                } else {
                    self.adopt_abandoned().await;
                    self.sync(Intent::Work).await;
                }
            }
        }
    }

    async fn adopt_abandoned(&mut self) {
        let path = self.shared.spool.clone();
        let ended = self.batches.iter().filter(|batch| !batch.is_capturing()).count();
        let limit = ENDED_BATCHES_MAX.saturating_sub(ended);
        let abandoned = blocking(move || spool::abandoned(&path, limit)).await;
        // The monitor reports a spool that cannot be used.
        let Ok(spool::Abandoned { batches, unreadable }) = abandoned else { return };
        for (path, error) in unreadable.iter().filter(|(path, _)| !self.unreadable.contains(path)) {
            tracing::warn!(path = %path.display(), %error, "cannot resume a spooled recording");
        }
        self.unreadable = unreadable.into_iter().map(|(path, _)| path).collect();
        for (key, directory, entries) in batches {
            tracing::info!(stream.id = %key.stream, recording = %key.recording, segments = entries.len(), "resuming an upload");
            let batch = Arc::new(Batch::resume(key, directory, entries));
            self.uploads.spawn(batch.clone().upload(self.shared.clone()));
            self.batches.push(batch);
        }
    }

    fn status(&self, intent: Intent) -> RecorderStatus {
        let health = self.shared.monitor.health();
        let leaving = intent == Intent::Leave;
        let unable = leaving || health.is_unidentified() || health.problem() == Some(StorageProblem::SpoolUnwritable);
        RecorderStatus {
            capacity: if unable { 0 } else { WORK_ENTRIES_MAX as u64 },
            delete_room: DELETIONS_MAX.saturating_sub(self.deletions) as u64,
            leaving,
            rescuing: intent == Intent::Rescue && !unable,
            problem: health.problem(),
            segments_waiting: self.batches.iter().map(|batch| batch.waiting() as u64).sum(),
            free_bytes: health.free_bytes(),
            store_room_bytes: health.store_room_bytes(),
            awaits_mount: health.had_store && self.shared.store.folder().is_some(),
            marker: health.marker,
            batches: self.batches.iter().take(WORK_ENTRIES_MAX).map(|batch| batch.report()).collect(),
            checks: self.checks.reports(),
            held: self.checks.held.reports(),
            spans: self.batches.iter().flat_map(|batch| batch.unreported_spans()).take(WORK_ENTRIES_MAX).collect(),
        }
    }

    fn request(&self, status: RecorderStatus, intent: Intent) -> RecordingsRequest {
        // With a full disk it takes only what no other edge does, to stop it with that reason.
        let full = status.problem == Some(StorageProblem::DiskFull);
        let wanted = if intent == Intent::Rescue { u64::MAX } else { RECORDINGS_PER_REQUEST };
        let room = if full { 0 } else { status.capacity.min(wanted) };
        let mut finished = Vec::new();
        let mut deleted = Vec::new();
        for outcome in self.outcomes.iter().take(WORK_ENTRIES_MAX) {
            match outcome {
                Outcome::Finished(recording) => finished.push(*recording),
                Outcome::Deleted(id) => deleted.push(*id),
            }
        }
        RecordingsRequest { edge: self.cluster.edge.clone(), room, finished, deleted, status }
    }

    /// Returns whether control-api saved checks.
    async fn sync(&mut self, intent: Intent) -> bool {
        // One request may not hold all batches, and these cannot wait for their turn.
        self.batches.sort_by_cached_key(|batch| !batch.is_report_urgent());
        let status = self.status(intent);
        self.update_metrics(&status);
        let reports = status.batches.clone();
        let checks = status.checks.clone();
        let spans = status.spans.clone();
        let held = status.held.clone();
        let response = self.cluster.control.recordings(&self.request(status, intent)).await;
        let RecordingsResponse { work, discard, marker, wrong_store, awaited } = match response {
            Ok(response) => response,
            Err(error) => {
                // If another edge has taken over meanwhile, both save the same segments.
                tracing::debug!(%error, "cannot get recording assignments from control-api; continuing");
                return false;
            }
        };
        self.shared.store.expect(marker);
        self.set_wrong_store(wrong_store);
        let checks_saved = !checks.is_empty();
        if checks_saved {
            self.checks.set_saved(checks);
        }
        self.outcomes.drain(..self.outcomes.len().min(WORK_ENTRIES_MAX));
        // Reported batches move to the back, so that all get their turn.
        let mut closed = Vec::new();
        let reported: Vec<_> = self.batches.drain(..reports.len()).zip(reports).collect();
        for (batch, report) in reported {
            if discard.contains(&report.recording) {
                batch.discard.cancel();
            } else if !wrong_store {
                batch.approve();
            }
            batch.set_reported(&spans);
            if report.closed && batch.unreported_spans().is_empty() {
                closed.push(batch);
            } else {
                self.batches.push(batch);
            }
        }
        if intent != Intent::Leave {
            self.assign(work);
        }
        self.checks.held.release(held.iter().map(|start| start.session).filter(|session| !awaited.contains(session)));
        for batch in closed {
            batch.remove().await;
        }
        checks_saved
    }

    fn set_wrong_store(&mut self, wrong_store: bool) {
        let was_wrong_store = std::mem::replace(&mut self.wrong_store, wrong_store);
        if wrong_store && !was_wrong_store {
            tracing::error!(
                "RECORDINGS_URL is not the cluster's store, so this edge saves nothing there. Mount the store or correct the setting. \
                 If the store was replaced on purpose, run `keystone recordings adopt-store {}`",
                self.cluster.edge
            );
        }
    }

    fn assign(&mut self, work: Vec<RecordingWork>) {
        self.deletions = work.iter().filter(|item| item.task == RecordingTask::Delete).count();
        let start = |_: &_, lease: watch::Receiver<RecordingWork>| {
            let RecordingWork { id: recording, stream, task, .. } = lease.borrow().clone();
            let capture = if task == RecordingTask::Delete {
                None
            } else {
                let held = self.checks.held.of(&stream);
                let key = BatchKey { stream, recording, batch: u32::from_be_bytes(kit::random::bytes()) };
                let batch = Arc::new(Batch::new(key));
                self.uploads.spawn(batch.clone().upload(self.shared.clone()));
                self.batches.push(batch.clone());
                Some(Capture::new(self.shared.clone(), batch, held, self.closing.clone()))
            };
            recorder::run(self.shared.clone(), lease, capture, self.closing.clone())
        };
        self.recorders.adopt(work.into_iter().map(|item| (item.id, item)), start);
        self.shared.metrics.recordings.running.set(gauge(self.recorders.len()));
    }

    fn update_metrics(&self, status: &RecorderStatus) {
        let Recordings { metrics, storage_metrics, .. } = &*self.shared;
        metrics.recordings.waiting.set(status.segments_waiting.try_into().unwrap_or(i64::MAX));
        let backlog = self.batches.iter().map(|batch| batch.report().backlog).sum();
        self.cluster.drain.segments_waiting.store(backlog, Relaxed);
        storage_metrics.free_bytes.set(status.free_bytes.try_into().unwrap_or(i64::MAX));
        let current = if self.wrong_store { Some(StorageProblem::StoreNotShared) } else { status.problem };
        for problem in StorageProblem::ALL {
            let is_current = current == Some(problem);
            storage_metrics.problem.with_label_values(&[problem.as_str()]).set(is_current.into());
        }
    }
}
