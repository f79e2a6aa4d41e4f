//! Recordings: this edge saves streams' HLS segments to the object store, and serves what any edge saved.
//!
//! The [`scheduler`] gets leases from control-api and runs a [`recorder`] for each. Its [`capture`] writes segments to the [`spool`], from where a
//! [`batch`] uploads them to the [`store`]. Callers authorize a request before they read anything here.

mod backoff;
mod batch;
mod capture;
mod check;
mod cursor;
mod metrics;
mod monitor;
mod mp4;
mod overlap;
mod playlist;
mod recorder;
mod scheduler;
mod spool;
mod store;

pub use check::check_recordings;
pub(crate) use metrics::StorageMetrics;

use crate::{
    config::{Ffmpeg, RecordingsConfig},
    control::Control,
    error::ApiError,
    hls::{Hls, Jpeg},
    metrics::Metrics,
};
use anyhow::Context as _;
use bytes::Bytes;
use futures_util::Stream;
use moka::{Expiry, future::Cache};
use monitor::Monitor;
use mp4::Downloads;
use playlist::Segments;
use proto::{EdgeId, RecordingId, StreamId, viewer};
use scheduler::Scheduler;
use std::{
    io,
    net::IpAddr,
    path::PathBuf,
    sync::Arc,
    time::{Duration, Instant},
};
use store::Store;
use tokio_util::sync::CancellationToken;

/// Memory for segments that were played lately.
const CACHE_BYTES: u64 = 64 * 1024 * 1024;
/// Recordings whose lists are remembered, and for how long: one that grows, and one that is complete.
const LISTS_MAX: u64 = 1_000;
const FRESH: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(60));
const PICTURES_MAX: u64 = 1_000;
const PICTURE_LIFETIME: Duration = Duration::from_secs(3_600);

/// A recording's segments as they were a moment ago.
#[derive(Debug)]
struct List {
    segments: Segments,
    complete: bool,
}

struct Fresh;

impl Expiry<(StreamId, RecordingId), Arc<List>> for Fresh {
    fn expire_after_create(&self, _: &(StreamId, RecordingId), list: &Arc<List>, _: Instant) -> Option<Duration> {
        Some(if list.complete { FRESH.1 } else { FRESH.0 })
    }
}

#[derive(Debug)]
pub(crate) struct Recordings {
    store: Store,
    hls: Arc<Hls>,
    metrics: Metrics,
    storage_metrics: StorageMetrics,
    monitor: Monitor,
    downloads: Downloads,
    spool: PathBuf,
    lists: Cache<(StreamId, RecordingId), Arc<List>>,
    segments: Cache<(StreamId, RecordingId, u64), Bytes>,
    pictures: Cache<(StreamId, RecordingId, u64), Arc<Jpeg>>,
}

impl Recordings {
    pub(crate) fn new(
        config: &RecordingsConfig,
        ffmpeg: Ffmpeg,
        hls: Arc<Hls>,
        metrics: Metrics,
    ) -> anyhow::Result<Self> {
        let store = Store::open(config).context("RECORDINGS_URL cannot be used")?;
        let weigh = |_: &_, body: &Bytes| u32::try_from(body.len()).unwrap_or(u32::MAX);
        let storage_metrics = StorageMetrics::new(&metrics.book);
        Ok(Self {
            store,
            hls,
            metrics,
            downloads: Downloads::new(ffmpeg, storage_metrics.downloads.clone()),
            storage_metrics,
            monitor: Monitor::new(config),
            spool: config.spool.clone(),
            lists: Cache::builder().max_capacity(LISTS_MAX).expire_after(Fresh).build(),
            segments: Cache::builder().max_capacity(CACHE_BYTES).weigher(weigh).time_to_live(FRESH.1).build(),
            pictures: Cache::builder().max_capacity(PICTURES_MAX).time_to_live(PICTURE_LIFETIME).build(),
        })
    }

    /// Works on this edge's recordings until `stop`.
    pub(crate) async fn run(self: Arc<Self>, edge: EdgeId, control: Control, stop: CancellationToken) {
        Box::pin(Scheduler::new(self, edge, control).run(stop)).await;
    }

    async fn list(&self, stream: &StreamId, id: RecordingId) -> Result<Arc<List>, ApiError> {
        let read = async {
            let (segments, complete) = self.store.recording(stream, id).segments().await?;
            Ok(Arc::new(List { segments, complete }))
        };
        let list = self
            .lists
            .try_get_with((stream.clone(), id), read)
            .await
            .map_err(|error: Arc<ApiError>| ApiError::clone(&error))?;
        if list.segments.duration_ms() == 0 { Err(ApiError::RecordingNotFound) } else { Ok(list) }
    }

    /// The playlist of a recording. `value` lets a viewer have its segments.
    pub(crate) async fn playlist(
        &self,
        stream: &StreamId,
        id: RecordingId,
        value: Option<&str>,
    ) -> Result<String, ApiError> {
        let list = self.list(stream, id).await?;
        let query = value.map(|value| format!("?{}={value}", viewer::PARAM)).unwrap_or_default();
        Ok(list.segments.playlist(&format!("{id}/"), &query, list.complete))
    }

    /// A segment, by the name of its file.
    pub(crate) async fn segment(&self, stream: &StreamId, id: RecordingId, file: &str) -> Result<Bytes, ApiError> {
        let sequence = playlist::sequence_of(file).ok_or(ApiError::SegmentNotFound)?;
        self.read(stream, id, sequence).await
    }

    async fn read(&self, stream: &StreamId, id: RecordingId, sequence: u64) -> Result<Bytes, ApiError> {
        let read = async { self.store.recording(stream, id).segment(sequence).await?.ok_or(ApiError::SegmentNotFound) };
        self.segments.try_get_with((stream.clone(), id, sequence), read).await.map_err(|error| ApiError::clone(&error))
    }

    /// A picture of the recording, so many seconds after its start.
    pub(crate) async fn picture(
        &self,
        stream: &StreamId,
        id: RecordingId,
        seconds: u64,
    ) -> Result<Arc<Jpeg>, ApiError> {
        let list = self.list(stream, id).await?;
        let sequence = list.segments.at(seconds).ok_or(ApiError::ThumbnailAbsent)?;
        let cut = async { self.hls.cut(self.read(stream, id, sequence).await?).await.map(Arc::new) };
        self.pictures.try_get_with((stream.clone(), id, sequence), cut).await.map_err(|error| ApiError::clone(&error))
    }

    /// All of it as one MP4.
    pub(crate) async fn mp4(
        &self,
        stream: &StreamId,
        id: RecordingId,
        client: IpAddr,
    ) -> Result<impl Stream<Item = io::Result<Bytes>> + use<>, ApiError> {
        self.downloads.start(self.store.recording(stream, id), client).await
    }
}
