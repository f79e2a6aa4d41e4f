//! A batch is what one edge captured of a recording without interruption. Its upload outlives the lease, and resumes after a restart.
//!
//! If the store is a healthy folder rather than a bucket, it gets segments straight from memory. They are then spooled
//! only if it does not take them in time.

use super::{
    Recordings,
    backoff::{Backoff, attempt},
    segments::Entry,
    spans::Spans,
    spool::{self, BatchKey, Directory, blocking},
    store::Folder,
    upload::{Media, Upload, Uploader},
};
use anyhow::Context as _;
use futures_util::future::join;
use proto::internal::{BatchReport, StoredSpan};
use std::{
    collections::VecDeque,
    io,
    path::Path,
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::{
    sync::{OnceCell, watch},
    time::timeout,
};
use tokio_util::sync::CancellationToken;

const CONCURRENT_UPLOADS: usize = 4;
/// A segment that is younger is still in the live window for a successor, and is not reported as backlog.
const BACKLOG_AGE: Duration = Duration::from_secs(1);
/// How long a segment may be only in memory, where a crash would lose it.
const UNSPOOLED_TIMEOUT: Duration = Duration::from_millis(500);
/// Only so many segments at the front of the queue can be unspooled. A preroll fits.
const UNSPOOLED_MAX: usize = 32;

#[derive(Debug, Clone)]
struct Queued {
    entry: Entry,
    since: Instant,
    /// `None` once the spool has it.
    media: Option<Arc<Media>>,
}

#[derive(Debug, Default)]
struct BatchState {
    /// `RECORDINGS_MIN_FREE_MB` limits it, because all but the first few are in the spool.
    queue: VecDeque<Queued>,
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

impl BatchState {
    fn oldest_unspooled(&self) -> Option<&Queued> {
        self.queue.iter().take(UNSPOOLED_MAX).find(|queued| queued.media.is_some())
    }

    fn is_store_keeping_up(&self) -> bool {
        self.queue.len() < UNSPOOLED_MAX
            && self.queue.front().is_none_or(|oldest| oldest.since.elapsed() < UNSPOOLED_TIMEOUT)
    }
}

#[derive(Debug)]
pub(super) struct Batch {
    key: BatchKey,
    /// Created with the first segment that is spooled.
    directory: OnceCell<Arc<Directory>>,
    state: watch::Sender<BatchState>,
    /// Cancelled when the recording is deleted.
    pub(super) discard: CancellationToken,
}

impl Batch {
    pub(super) fn new(key: BatchKey) -> Self {
        let state = watch::Sender::new(BatchState { capturing: true, approved: true, ..BatchState::default() });
        Self { key, directory: OnceCell::new(), state, discard: CancellationToken::new() }
    }

    pub(super) fn resume(key: BatchKey, directory: Directory, entries: Vec<Entry>) -> Self {
        let queue = entries.into_iter().map(|entry| Queued { entry, since: Instant::now(), media: None }).collect();
        let state = watch::Sender::new(BatchState { queue, ..BatchState::default() });
        Self { directory: Arc::new(directory).into(), state, ..Self::new(key) }
    }

    /// Queues the upload of a segment.
    pub(super) async fn push(&self, shared: &Recordings, entry: Entry, media: Media) -> io::Result<()> {
        let bytes = (media.init.len() + media.data.len()) as u64;
        let skips_spool = shared.monitor.has_healthy_folder() && self.state.borrow().is_store_keeping_up();
        if !skips_spool {
            self.spool(&shared.spool, entry, &media).await?;
        }
        self.state.send_modify(|state| {
            state.queue.push_back(Queued { entry, since: Instant::now(), media: skips_spool.then(|| Arc::new(media)) });
            state.bytes += bytes;
        });
        Ok(())
    }

    async fn spool(&self, spool: &Path, entry: Entry, media: &Media) -> io::Result<()> {
        let spool = spool.to_owned();
        let key = self.key.clone();
        let create = || blocking(move || Directory::create(&spool, &key).map(Arc::new));
        let directory = self.directory.get_or_try_init(create).await?.clone();
        let body = spool::join(&media.init, &media.data);
        blocking(move || directory.write(&entry, &body)).await
    }

    async fn unspool(&self, entry: &Entry) {
        if let Some(directory) = self.directory.get()
            && let Err(error) = tokio::fs::remove_file(directory.path_of(entry)).await
        {
            tracing::warn!(recording = %self.key.recording, %error, "a spooled segment has vanished or cannot be removed");
        }
    }

    /// Spools what the folder does not take in time, until capturing has ended and no segment is only in memory.
    async fn spool_overdue(&self, shared: &Recordings, folder: &Folder) {
        let mut changes = self.state.subscribe();
        while let Some(Queued { entry, since, media: Some(media) }) = self.next_unspooled().await {
            let mut backoff = Backoff::default();
            let is_stored = |state: &BatchState| state.oldest_unspooled().is_none_or(|oldest| oldest.entry != entry);
            let mut delay = UNSPOOLED_TIMEOUT.saturating_sub(since.elapsed());
            while timeout(delay, changes.wait_for(is_stored)).await.is_err() {
                match self.spool(&shared.spool, entry, &media).await {
                    Ok(()) => {
                        self.set_spooled(&entry).await;
                        break;
                    }
                    Err(error) => delay = backoff.failed(shared, folder, &error),
                }
            }
        }
    }

    async fn next_unspooled(&self) -> Option<Queued> {
        let mut changes = self.state.subscribe();
        let state = changes.wait_for(|state| !state.capturing || state.oldest_unspooled().is_some()).await.ok()?;
        state.oldest_unspooled().cloned()
    }

    /// The upload may have finished while the segment was being spooled.
    async fn set_spooled(&self, entry: &Entry) {
        let is_queued = self.state.send_if_modified(|state| {
            let queued = state.queue.iter_mut().find(|queued| queued.entry == *entry);
            queued.and_then(|queued| queued.media.take()).is_some()
        });
        if !is_queued {
            self.unspool(entry).await;
        }
    }

    pub(super) fn waiting(&self) -> usize {
        self.state.borrow().queue.len()
    }

    pub(super) fn is_capturing(&self) -> bool {
        self.state.borrow().capturing
    }

    /// Whether a rollover, a stop or a completion waits for its report.
    pub(super) fn is_report_urgent(&self) -> bool {
        let state = self.state.borrow();
        state.cut_ms.is_some() || state.closed || (state.disk_full && state.capturing)
    }

    /// Changes what only reports read, without waking the upload.
    fn note(&self, change: impl FnOnce(&mut BatchState)) {
        self.state.send_if_modified(|state| {
            change(state);
            false
        });
    }

    pub(super) fn set_captured(&self, epoch: u64) {
        self.note(|state| state.captured_epoch = state.captured_epoch.max(epoch));
    }

    pub(super) fn set_disk_full(&self) {
        self.state.send_modify(|state| state.disk_full = true);
    }

    pub(super) fn set_cut(&self, cut_ms: Option<u64>) {
        self.note(|state| state.cut_ms = cut_ms);
    }

    pub(super) fn unreported_spans(&self) -> Vec<StoredSpan> {
        let span = |(from_ms, until_ms)| StoredSpan { recording: self.key.recording, from_ms, until_ms };
        self.state.borrow().spans.unreported().map(span).collect()
    }

    pub(super) fn set_reported(&self, spans: &[StoredSpan]) {
        for span in spans.iter().filter(|span| span.recording == self.key.recording) {
            self.note(|state| state.spans.set_reported(span.from_ms, span.until_ms));
        }
    }

    pub(super) fn approve(&self) {
        self.state.send_if_modified(|state| !std::mem::replace(&mut state.approved, true));
    }

    pub(super) fn end_capture(&self) {
        self.state.send_modify(|state| {
            state.capturing = false;
            state.cut_ms = None;
        });
    }

    pub(super) fn report(&self) -> BatchReport {
        let state = self.state.borrow();
        let BatchState { bytes, captured_epoch, disk_full, late, closed, cut_ms, .. } = *state;
        let overdue = state.queue.partition_point(|queued| !state.capturing || queued.since.elapsed() > BACKLOG_AGE);
        // A publish counts as captured only once all of it would survive a crash.
        let durable_epoch =
            state.oldest_unspooled().map_or(u64::MAX, |oldest| oldest.entry.name.epoch.saturating_sub(1));
        let BatchKey { recording, batch, .. } = self.key;
        BatchReport {
            recording,
            batch,
            bytes,
            backlog: overdue as u64,
            captured_epoch: captured_epoch.min(durable_epoch),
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
        let mut uploader = None;
        let drain = async {
            let mut backoff = Backoff::default();
            while let Some(entries) = self.next_entries().await {
                match attempt(Box::pin(self.upload_entries(&shared, &folder, &mut uploader, &entries))).await {
                    Ok(()) => backoff = Backoff::default(),
                    Err(error) => {
                        let delay = backoff.failed(&shared, &folder, &error);
                        tokio::time::sleep(delay).await;
                    }
                }
            }
        };
        let work = join(Box::pin(drain), Box::pin(self.spool_overdue(&shared, &folder)));
        self.discard.run_until_cancelled(work).await;
        self.state.send_modify(|state| state.closed = true);
    }

    async fn next_entries(&self) -> Option<Vec<Queued>> {
        let mut changes = self.state.subscribe();
        let ready = |state: &BatchState| if state.queue.is_empty() { !state.capturing } else { state.approved };
        let state = changes.wait_for(ready).await.ok()?;
        (!state.queue.is_empty()).then(|| state.queue.iter().take(CONCURRENT_UPLOADS).cloned().collect())
    }

    /// A segment leaves the spool only once any edge can find it in the store.
    async fn upload_entries(
        &self,
        shared: &Recordings,
        folder: &Folder,
        uploader: &mut Option<Uploader>,
        entries: &[Queued],
    ) -> anyhow::Result<()> {
        let uploader = match uploader {
            Some(uploader) => uploader,
            None => {
                let (opened, stored) = Uploader::open(folder.clone()).await?;
                self.state.send_modify(|state| state.spans.add(stored.all()));
                uploader.insert(opened)
            }
        };
        let mut uploads = Vec::new();
        for queued in entries {
            uploads.push(Upload { entry: queued.entry, media: self.load(queued).await? });
        }
        let has_lease = self.state.borrow().capturing;
        let stored = uploader.upload(shared, &uploads, has_lease).await?;
        let mut spooled = Vec::new();
        self.state.send_modify(|state| {
            spooled.extend(state.queue.drain(..entries.len()).filter(|queued| queued.media.is_none()));
            state.spans.add(&stored);
            state.late |= !state.capturing;
        });
        for queued in spooled {
            self.unspool(&queued.entry).await;
        }
        Ok(())
    }

    async fn load(&self, queued: &Queued) -> anyhow::Result<Option<Arc<Media>>> {
        if queued.media.is_some() {
            return Ok(queued.media.clone());
        }
        let directory = self.directory.get().context("the batch has no directory")?;
        Ok(Media::read(directory, &queued.entry).await?.map(Arc::new))
    }
}
