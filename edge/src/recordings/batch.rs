//! A batch is what one edge captured of a recording without interruption. Its upload outlives the lease, and resumes after a restart.

use super::{
    Recordings,
    backoff::Backoff,
    segments::Entry,
    spans::Spans,
    spool::{BatchKey, Directory, blocking},
    store::Folder,
    upload::Uploader,
};
use anyhow::Context as _;
use bytes::Bytes;
use proto::internal::{BatchReport, StoredSpan};
use std::{
    collections::VecDeque,
    io,
    path::Path,
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::sync::{OnceCell, watch};
use tokio_util::sync::CancellationToken;

/// A day of two-second segments.
const QUEUED_MAX: usize = 43_200;
const CONCURRENT_UPLOADS: usize = 4;
/// A segment that is younger is still in the live window for a successor, and is not reported as backlog.
const BACKLOG_AGE: Duration = Duration::from_secs(1);

#[derive(Debug, Default)]
struct State {
    queue: VecDeque<(Entry, Instant)>,
    /// A recorder may add more.
    capturing: bool,
    /// Control-api has confirmed that the recording exists and that this edge has the right store.
    approved: bool,
    bytes: u64,
    captured_epoch: u64,
    disk_full: bool,
    late: bool,
    closed: bool,
    cut_ms: Option<u64>,
    spans: Spans,
}

#[derive(Debug)]
pub(super) struct Batch {
    key: BatchKey,
    /// Created with the first segment.
    directory: OnceCell<Arc<Directory>>,
    state: watch::Sender<State>,
    /// Cancelled when the recording is deleted.
    pub(super) discard: CancellationToken,
}

impl Batch {
    pub(super) fn new(key: BatchKey) -> Self {
        let state = watch::Sender::new(State { capturing: true, approved: true, ..State::default() });
        Self { key, directory: OnceCell::new(), state, discard: CancellationToken::new() }
    }

    pub(super) fn resume(key: BatchKey, directory: Directory, entries: Vec<Entry>) -> Self {
        let queue = entries.into_iter().map(|entry| (entry, Instant::now())).collect();
        let state = watch::Sender::new(State { queue, ..State::default() });
        Self { directory: Arc::new(directory).into(), state, ..Self::new(key) }
    }

    /// Writes a segment to the spool and queues its upload.
    pub(super) async fn push(&self, spool: &Path, entry: Entry, body: Bytes) -> io::Result<()> {
        if self.waiting() >= QUEUED_MAX {
            return Err(io::ErrorKind::StorageFull.into());
        }
        let (spool, key, bytes) = (spool.to_owned(), self.key.clone(), body.len() as u64);
        let create = || blocking(move || Directory::create(&spool, &key).map(Arc::new));
        let directory = self.directory.get_or_try_init(create).await?.clone();
        blocking(move || directory.write(&entry, &body)).await?;
        self.state.send_modify(|state| {
            state.queue.push_back((entry, Instant::now()));
            state.bytes += bytes;
        });
        Ok(())
    }

    pub(super) fn waiting(&self) -> usize {
        self.state.borrow().queue.len()
    }

    pub(super) fn set_captured(&self, epoch: u64) {
        self.state.send_modify(|state| state.captured_epoch = state.captured_epoch.max(epoch));
    }

    pub(super) fn set_disk_full(&self) {
        self.state.send_modify(|state| state.disk_full = true);
    }

    pub(super) fn set_cut(&self, cut_ms: Option<u64>) {
        self.state.send_modify(|state| state.cut_ms = cut_ms);
    }

    pub(super) fn unreported_spans(&self) -> Vec<StoredSpan> {
        let span = |(from_ms, until_ms)| StoredSpan { recording: self.key.recording, from_ms, until_ms };
        self.state.borrow().spans.unreported().map(span).collect()
    }

    pub(super) fn set_reported(&self, spans: &[StoredSpan]) {
        for span in spans.iter().filter(|span| span.recording == self.key.recording) {
            self.state.send_modify(|state| state.spans.set_reported(span.from_ms, span.until_ms));
        }
    }

    pub(super) fn approve(&self) {
        self.state.send_modify(|state| state.approved = true);
    }

    pub(super) fn end_capture(&self) {
        self.state.send_modify(|state| (state.capturing, state.cut_ms) = (false, None));
    }

    pub(super) fn report(&self) -> BatchReport {
        let state = self.state.borrow();
        let State { bytes, captured_epoch, disk_full, late, closed, cut_ms, .. } = *state;
        let overdue = state.queue.partition_point(|(_, since)| !state.capturing || since.elapsed() > BACKLOG_AGE);
        let BatchKey { recording, batch, .. } = self.key;
        BatchReport {
            recording,
            batch,
            bytes,
            backlog: overdue as u64,
            captured_epoch,
            disk_full,
            late,
            closed,
            cut_ms,
        }
    }

    /// Removes the directory, once control-api knows that the batch is closed.
    pub(super) async fn remove(&self) {
        if let Some(directory) = self.directory.get().cloned()
            && let Err(error) = blocking(move || directory.remove()).await
        {
            tracing::warn!(%error, "cannot remove an uploaded directory from the spool");
        }
    }

    /// Uploads until capturing has ended and the queue is empty, or the recording is deleted.
    pub(super) async fn upload(self: Arc<Self>, shared: Arc<Recordings>) {
        let folder = shared.store.recording(&self.key.stream, self.key.recording);
        let (mut uploader, mut backoff) = (None, Backoff::default());
        let drain = async {
            let mut failing = None;
            while let Some(entries) = self.next_entries().await {
                match self.upload_entries(&shared, &folder, &mut uploader, &entries).await {
                    Ok(()) => (backoff, failing) = (Backoff::default(), None),
                    Err(error) => {
                        failing.get_or_insert_with(|| shared.monitor.upload_failed());
                        let delay = backoff.failed(&shared.metrics, &folder, &error);
                        tokio::time::sleep(delay).await;
                    }
                }
            }
            if let Some(uploader) = &uploader
                && let Err(error) = uploader.close().await
            {
                tracing::debug!(%folder, %error, "the last segments stay unlisted until the recording is completed");
            }
        };
        self.discard.run_until_cancelled(drain).await;
        self.state.send_modify(|state| state.closed = true);
    }

    async fn next_entries(&self) -> Option<Vec<Entry>> {
        let mut changes = self.state.subscribe();
        let ready = |state: &State| if state.queue.is_empty() { !state.capturing } else { state.approved };
        let state = changes.wait_for(ready).await.ok()?;
        (!state.queue.is_empty())
            .then(|| state.queue.iter().take(CONCURRENT_UPLOADS).map(|(entry, _)| *entry).collect())
    }

    /// A segment leaves the spool only once any edge can find it in the store.
    async fn upload_entries(
        &self,
        shared: &Recordings,
        folder: &Folder,
        uploader: &mut Option<Uploader>,
        entries: &[Entry],
    ) -> anyhow::Result<()> {
        let directory = self.directory.get().context("the batch has no directory")?;
        let uploader = match uploader {
            Some(uploader) => uploader,
            None => {
                let (opened, stored) = Uploader::open(folder.clone()).await?;
                self.state.send_modify(|state| state.spans.add(stored.all()));
                uploader.insert(opened)
            }
        };
        let has_lease = self.state.borrow().capturing;
        let stored = uploader.upload(shared, directory, entries, has_lease).await?;
        for entry in entries {
            if let Err(error) = tokio::fs::remove_file(directory.path_of(entry)).await {
                tracing::warn!(%folder, %error, "a spooled segment has vanished or cannot be removed");
            }
        }
        self.state.send_modify(|state| {
            state.queue.drain(..entries.len());
            state.spans.add(&stored);
            state.late |= !state.capturing;
        });
        Ok(())
    }
}
