//! Recordings: this edge saves streams' HLS segments to the object store, and serves what any edge saved.
//!
//! The [`scheduler`] gets leases from control-api and runs a [`recorder`] for each. Its [`capture`] writes segments to the [`spool`], from where a
//! [`batch`] uploads them to the [`store`]. Playback and [`mp4`] downloads go through [`lists`] and the [`reader`].
//! [`checks`] report what publishers sent and no segment has. Callers authorize a request before they read anything here.

mod backoff;
mod batch;
mod capture;
mod check;
mod checks;
mod cursor;
mod index;
mod legacy;
mod lists;
mod metrics;
mod monitor;
mod mp4;
mod name;
mod playlist;
mod reader;
mod recorder;
mod scheduler;
mod segments;
mod spool;
mod store;
mod upload;
mod version;

pub use check::check_recordings;
pub(crate) use lists::PlaylistRequest;
pub(crate) use metrics::StorageMetrics;
pub(crate) use mp4::Clip;
pub(crate) use name::content_type;

pub(crate) use checks::check_publishers;

use crate::{
    cluster::Cluster,
    config::{Ffmpeg, RecordingsConfig},
    error::ApiError,
    hls::{Hls, Jpeg},
    metrics::Metrics,
};
use anyhow::Context as _;
use bytes::Bytes;
use lists::Lists;
use media::hls::Container;
use moka::future::Cache;
use monitor::Monitor;
use mp4::{Download, Downloads};
use name::{FileName, SegmentName};
use proto::{RecordingId, StreamId};
use reader::{FileCache, Reader};
use scheduler::Scheduler;
use std::{net::IpAddr, path::PathBuf, sync::Arc, time::Duration};
use store::Store;
use tokio::sync::broadcast;
use tokio_util::sync::CancellationToken;

const THUMBNAIL_CACHE_BYTES: u64 = 32 * 1024 * 1024;
const THUMBNAIL_LIFETIME: Duration = Duration::from_secs(3_600);

#[derive(Debug)]
pub(crate) struct Recordings {
    store: Store,
    hls: Arc<Hls>,
    metrics: Metrics,
    storage_metrics: StorageMetrics,
    monitor: Monitor,
    downloads: Downloads,
    spool: PathBuf,
    lists: Lists,
    files: FileCache,
    thumbnails: Cache<(StreamId, RecordingId, SegmentName), Arc<Jpeg>>,
}

impl Recordings {
    pub(crate) fn new(
        config: &RecordingsConfig,
        ffmpeg: Ffmpeg,
        hls: Arc<Hls>,
        metrics: Metrics,
    ) -> anyhow::Result<Self> {
        let store = Store::open(config).context("RECORDINGS_URL cannot be used")?;
        let weigh = |_: &_, jpeg: &Arc<Jpeg>| u32::try_from(jpeg.body.len()).unwrap_or(u32::MAX);
        let storage_metrics = StorageMetrics::new(&metrics.book);
        Ok(Self {
            store,
            hls,
            metrics,
            downloads: Downloads::new(ffmpeg, storage_metrics.downloads.clone()),
            storage_metrics,
            monitor: Monitor::new(config),
            spool: config.spool.clone(),
            lists: Lists::default(),
            files: FileCache::default(),
            thumbnails: Cache::builder()
                .max_capacity(THUMBNAIL_CACHE_BYTES)
                .weigher(weigh)
                .time_to_live(THUMBNAIL_LIFETIME)
                .build(),
        })
    }

    /// Works on this edge's recordings until `stop`, which must come after the last segment. Then saves what is left.
    pub(crate) async fn run(
        self: Arc<Self>,
        cluster: Arc<Cluster>,
        on_air: broadcast::Receiver<StreamId>,
        stop: CancellationToken,
    ) {
        Box::pin(Scheduler::new(self, cluster).run(on_air, stop)).await;
    }

    fn reader(&self, stream: &StreamId, id: RecordingId) -> Reader {
        Reader { folder: self.store.recording(stream, id), cache: self.files.clone() }
    }

    pub(crate) async fn playlist(
        &self,
        stream: &StreamId,
        id: RecordingId,
        request: PlaylistRequest,
    ) -> Result<Bytes, ApiError> {
        self.lists.playlist(&self.store.recording(stream, id), id, request).await
    }

    /// A segment or init section, by the name in the playlist.
    pub(crate) async fn segment(&self, stream: &StreamId, id: RecordingId, file: &str) -> Result<Bytes, ApiError> {
        self.reader(stream, id).file(FileName::parse(file).ok_or(ApiError::SegmentNotFound)?).await
    }

    /// A keyframe from before the position or, if there is none, the next one. The flag is false if the position is not recorded yet.
    pub(crate) async fn thumbnail(
        &self,
        stream: &StreamId,
        id: RecordingId,
        at_ms: u64,
    ) -> Result<(Arc<Jpeg>, bool), ApiError> {
        let reader = self.reader(stream, id);
        let listing = self.lists.get(&reader.folder).await?;
        let (segments, duration_ms) = (&listing.segments, listing.segments.duration_ms());
        let name = match reader.preceding_keyframe(segments, at_ms.min(duration_ms)).await? {
            Some((_, name)) => name,
            None => reader.next_keyframe(segments, at_ms).await?.ok_or(ApiError::ThumbnailAbsent)?,
        };
        let extract = async {
            let data = reader.file(FileName::Segment(name)).await?;
            let (input, container) = match name.init() {
                Some(init) => ([reader.file(FileName::Init(init)).await?, data].concat().into(), Container::Fmp4),
                None => (data, Container::Ts),
            };
            self.hls.extract_frame(input, container).await.map(Arc::new)
        };
        let jpeg = self.thumbnails.try_get_with((stream.clone(), id, name), Box::pin(extract)).await;
        Ok((jpeg.map_err(Arc::unwrap_or_clone)?, listing.is_complete() || at_ms < duration_ms))
    }

    pub(crate) async fn download(
        &self,
        stream: &StreamId,
        id: RecordingId,
        clip: Clip,
        client: IpAddr,
    ) -> Result<Download<'_>, ApiError> {
        let reader = self.reader(stream, id);
        let listing = self.lists.latest(&reader.folder).await?;
        self.downloads.prepare(reader, listing, clip, client).await
    }
}
