//! Saves streams' HLS segments to the object store as recordings, and serves what any edge has saved.
//!
//! The [`scheduler`] gets leases from control-api and runs a [`recorder`] for each. Its [`capture`] hands segments to a [`batch`], which uploads
//! them to the [`store`], through the [`spool`] unless that is a healthy folder.
//! Playback and [`mp4`] downloads go through [`lists`], the [`cut`] and the [`reader`], and the [`timeline`] joins recordings.
//! [`checks`] report what publishers sent and no segment has, and keep their start ([`held`]) until a recording can take it.
//! Callers authorize a request before they read anything here.

mod backoff;
mod batch;
mod captions;
mod capture;
mod check;
mod checks;
mod convert;
mod cues;
mod cursor;
mod cut;
mod held;
mod index;
mod lists;
mod metrics;
mod monitor;
mod mp4;
mod name;
mod padding;
mod playlist;
mod reader;
mod recorder;
mod scheduler;
mod segments;
mod spans;
mod spool;
mod store;
mod timeline;
mod upload;
mod variants;
mod version;

pub(crate) use captions::Transcript;
pub use check::check_recordings;
pub(crate) use cut::{Limits, Preview};
pub(crate) use lists::PlaylistRequest;
pub(crate) use metrics::StorageMetrics;
pub(crate) use mp4::{Clip, Download};
pub(crate) use name::{PADDED, content_type};
pub(crate) use playlist::WholeOrDelta;
pub(crate) use timeline::{End, Range};
pub(crate) use variants::{Offer, TrackRequest};

pub(crate) use checks::check_publishers;

use crate::{
    cluster::Cluster,
    config::{Ffmpeg, RecordingsConfig},
    error::ApiError,
    metrics::Metrics,
    protocols::hls::{Hls, Jpeg},
};
use anyhow::Context as _;
use bytes::Bytes;
use lists::Lists;
use media::hls::Container;
use moka::future::Cache;
use monitor::Monitor;
use mp4::Downloads;
use name::{FileName, SegmentName};
use proto::{RecordingId, StreamId, api::StorageProblem, internal::RecordingAccess};
use reader::{FileCache, RecordingReader};
use scheduler::Scheduler;
use std::{net::IpAddr, path::PathBuf, sync::Arc, time::Duration};
use store::{Listing, Store};
use tokio::sync::{Notify, broadcast};
use tokio_util::sync::CancellationToken;

const THUMBNAIL_CACHE_BYTES: u64 = 32 * 1024 * 1024;
const THUMBNAIL_LIFETIME: Duration = Duration::from_secs(3_600);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Growth {
    Running,
    /// With the date of its last segment.
    Finished {
        last_ms: Option<u64>,
    },
}

/// A recording that a client may play.
#[derive(Debug, Clone)]
pub(crate) struct Playable {
    pub(crate) stream: StreamId,
    pub(crate) id: RecordingId,
    /// The viewer value: the credential in its files' URLs. `None` if anybody may fetch them, so that caches may share them.
    pub(crate) value: Option<String>,
    /// The client gets only this part, as if it were the whole.
    pub(crate) limits: Limits,
    captions_revision: u64,
}

impl Playable {
    pub(crate) fn new(stream: StreamId, id: RecordingId, value: Option<String>, access: RecordingAccess) -> Self {
        let limits = Limits { trim: access.trim, interval: access.interval };
        Self { stream, id, value, limits, captions_revision: access.captions_revision }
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
    /// Makes the scheduler report at once.
    report_due: Notify,
    pages: timeline::Pages,
    lists: Lists,
    files: FileCache,
    uploads: captions::Uploads,
    conversions: Arc<convert::Conversions>,
    outlines: cut::Outlines,
    renderer: Arc<cut::Renderer>,
    thumbnails: Cache<(String, SegmentName), Arc<Jpeg>>,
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
        let storage_metrics = StorageMetrics::new(&metrics.registry);
        let conversions = Arc::new(convert::Conversions::new(hls.clone()));
        Ok(Self {
            store,
            hls,
            metrics,
            downloads: Downloads::new(ffmpeg, storage_metrics.downloads.clone()),
            storage_metrics,
            monitor: Monitor::new(config),
            spool: config.spool.clone(),
            report_due: Notify::new(),
            pages: timeline::Pages::default(),
            lists: Lists::default(),
            files: FileCache::default(),
            uploads: captions::Uploads::default(),
            renderer: Arc::new(cut::Renderer::new(conversions.clone())),
            conversions,
            outlines: cut::Outlines::default(),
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

    /// Writes a segment to the store and reads it back, for `keystone doctor`.
    pub(crate) async fn probe(&self) -> Option<StorageProblem> {
        let problem = self.monitor.probe().await;
        self.report_due.notify_one();
        problem
    }

    fn reader(&self, stream: &StreamId, id: RecordingId) -> RecordingReader {
        let pieces = cut::Pieces::new(self.renderer.clone(), stream.clone());
        RecordingReader::new(self.store.recording(stream, id), self.files.clone(), pieces)
    }

    pub(crate) async fn playlist(
        &self,
        of: &Playable,
        request: PlaylistRequest,
        form: WholeOrDelta,
    ) -> Result<Bytes, ApiError> {
        let (reader, listing) = self.open(of).await?;
        self.lists.playlist(&reader.folder, of.id, listing, request, form).await
    }

    pub(crate) async fn range_playlist(
        &self,
        range: Range,
        request: PlaylistRequest,
        form: WholeOrDelta,
    ) -> Result<Bytes, ApiError> {
        self.lists.range_playlist(range, request, form).await
    }

    /// Refuses a segment outside the part that the client may play. Returns whether it is a piece of a stored one.
    pub(crate) async fn check_limits(&self, of: &Playable, file: &str) -> Result<bool, ApiError> {
        if of.limits.are_none() {
            return Ok(false);
        }
        let Some(name) = FileName::parse(file).ok_or(ApiError::SegmentNotFound)?.segment() else { return Ok(false) };
        Ok(self.entry(of, name).await?.name.is_piece())
    }

    /// Whether the whole recording still grows, whichever part of it the client may play.
    pub(crate) async fn growth(&self, of: &Playable) -> Result<Growth, ApiError> {
        let listing = self.lists.get(&self.store.recording(&of.stream, of.id)).await?;
        let last_ms = listing.segments.all().next_back().and_then(|entry| entry.date());
        Ok(if listing.is_complete() { Growth::Finished { last_ms } } else { Growth::Running })
    }

    /// `None` for an init section, and for a segment that the playlist lacks.
    pub(crate) async fn duration(&self, of: &Playable, file: &str) -> Option<std::time::Duration> {
        let entry = self.entry(of, FileName::parse(file)?.segment()?).await.ok()?;
        Some(std::time::Duration::from_millis(entry.duration_ms))
    }

    /// A segment or init section, by the name in the playlist.
    pub(crate) async fn segment(&self, of: &Playable, file: &str) -> Result<Bytes, ApiError> {
        self.check_limits(of, file).await?;
        self.reader_of(of).await?.file(FileName::parse(file).ok_or(ApiError::SegmentNotFound)?).await
    }

    /// A keyframe from before the position or, if there is none, the next one. The flag is false if the position is not recorded yet.
    pub(crate) async fn thumbnail(&self, of: &Playable, at_ms: u64) -> Result<(Arc<Jpeg>, bool), ApiError> {
        let (reader, listing) = self.open(of).await?;
        self.extract_thumbnail(&reader, &listing, at_ms).await
    }

    pub(crate) async fn range_thumbnail(&self, range: Range) -> Result<Arc<Jpeg>, ApiError> {
        Ok(self.extract_thumbnail(&range.reader, &range.listing, range.clip.from_ms).await?.0)
    }

    async fn extract_thumbnail(
        &self,
        reader: &RecordingReader,
        listing: &Listing,
        at_ms: u64,
    ) -> Result<(Arc<Jpeg>, bool), ApiError> {
        let segments = &listing.segments;
        let duration_ms = listing.segments.duration_ms();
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
        let jpeg = self.thumbnails.try_get_with((reader.folder.to_string(), name), Box::pin(extract)).await;
        Ok((jpeg.map_err(Arc::unwrap_or_clone)?, listing.is_complete() || at_ms < duration_ms))
    }

    pub(crate) async fn download(&self, of: &Playable, clip: Clip, client: IpAddr) -> Result<Download<'_>, ApiError> {
        let (reader, listing) = self.open_latest(of).await?;
        self.downloads.prepare(reader, listing, clip, client).await
    }

    pub(crate) async fn range_download(&self, range: Range, client: IpAddr) -> Result<Download<'_>, ApiError> {
        self.downloads.prepare(range.reader, range.listing, range.clip, client).await
    }
}
