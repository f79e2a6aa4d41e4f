//! Works on one recording while this edge has its lease: captures, completes or deletes it.

use super::{
    Recordings,
    backoff::{Backoff, attempt},
    capture::Capture,
    store::{Completed, Folder},
};
use crate::{pipeline::pace::next_tick, protocols::hls::HeldWindow};
use proto::{
    RecordingId,
    internal::{FinishedRecording, RecordingTask, RecordingWork},
};
use std::{io, sync::Arc, time::Duration};
use tokio::{
    sync::watch,
    time::{sleep, sleep_until, timeout_at},
};
use tokio_util::sync::CancellationToken;

/// For timeouts and retries. A new segment is captured at once.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

pub(super) enum Outcome {
    Finished(FinishedRecording),
    Deleted(RecordingId),
}

/// Runs until the recording is complete or deleted; `None` if the lease ends first. A deletion needs no `capture`.
///
/// After `closing`, it captures once more and ends.
pub(super) async fn run(
    shared: Arc<Recordings>,
    mut lease: watch::Receiver<RecordingWork>,
    mut capture: Option<Capture>,
    closing: CancellationToken,
) -> Option<Outcome> {
    let mut backoff = Backoff::default();
    let folder = {
        let work = lease.borrow();
        shared.store.recording(&work.stream, work.id)
    };
    loop {
        let work = lease.borrow_and_update().clone();
        backoff.is_deleting = work.task == RecordingTask::Delete;
        let is_last = closing.is_cancelled();
        if let Some(capture) = &mut capture {
            match attempt(poll(capture, &work)).await {
                Ok(()) if work.task == RecordingTask::Record => backoff = Backoff::default(),
                Ok(()) => {}
                // The live window keeps segments only briefly, so capturing does not slow down.
                Err(error) => _ = backoff.failed(&shared, &folder, &error),
            }
        }
        if is_last {
            return None;
        }
        let conclusion = attempt(Box::pin(conclude(&shared, &folder, &work, capture.as_ref())));
        let retry_delay = match closing.run_until_cancelled(conclusion).await {
            Some(Ok(Some(outcome))) => return Some(outcome),
            Some(Ok(None)) | None => None,
            Some(Err(error)) => Some(backoff.failed(&shared, &folder, &error)),
        };
        tokio::select! {
            biased;
            () = closing.cancelled() => {}
            changed = lease.changed() => changed.ok()?,
            () = pause(retry_delay, capture.as_mut().and_then(Capture::window)) => {}
        }
    }
}

async fn pause(retry_delay: Option<Duration>, window: Option<&mut HeldWindow>) {
    let tick = next_tick(POLL_INTERVAL);
    match (retry_delay, window) {
        (Some(delay), _) => sleep(delay).await,
        (None, Some(window)) => _ = timeout_at(tick, window.segment_completed()).await,
        (None, None) => sleep_until(tick).await,
    }
}

async fn poll(capture: &mut Capture, work: &RecordingWork) -> io::Result<()> {
    if work.task == RecordingTask::Delete {
        capture.batch.discard.cancel();
        return Ok(());
    }
    // Control-api stops the recording when it gets the report.
    if capture.batch.report().disk_full {
        return Ok(());
    }
    match capture.poll(work).await {
        Err(error) if matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded) => {
            tracing::error!(stream.id = %work.stream, recording = %work.id, "recording stopped: the disk is nearly full");
            capture.batch.set_disk_full();
            Ok(())
        }
        result => result,
    }
}

/// Completes or deletes the recording, if that is the task and no upload is pending on any edge.
async fn conclude(
    shared: &Recordings,
    folder: &Folder,
    work: &RecordingWork,
    capture: Option<&Capture>,
) -> anyhow::Result<Option<Outcome>> {
    if work.details.hold {
        return Ok(None);
    }
    let pending = capture.is_some_and(|capture| capture.expects_last_segment() || capture.batch.waiting() > 0);
    match work.task {
        RecordingTask::Finish if !pending => {
            let revision = Some(work.details.revision);
            let rollover = work.details.stopped_ms.zip(work.details.bounds.next);
            let rollover = rollover.map(|(cut_ms, next)| (cut_ms, shared.store.recording(&work.stream, next)));
            let Completed { duration_ms, bytes, gaps, dates_ms } = folder.complete(rollover).await?;
            tracing::info!(stream.id = %work.stream, recording = %work.id, duration_ms, gaps, "recording complete");
            Ok(Some(Outcome::Finished(FinishedRecording { id: work.id, duration_ms, bytes, gaps, revision, dates_ms })))
        }
        RecordingTask::Record | RecordingTask::Finish => Ok(None),
        RecordingTask::Delete => {
            folder.delete().await?;
            Ok(Some(Outcome::Deleted(work.id)))
        }
    }
}
