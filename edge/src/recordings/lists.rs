//! Caches the segment lists of recordings, and the playlists made from them.

use super::{
    name::{PADDED, SegmentName},
    playlist::{self, Location, Options, WholeOrDelta},
    segments::Entry,
    store::{Folder, Listing},
    timeline::Range,
};
use crate::{error::ApiError, protocols::hls::gzip};
use bytes::Bytes;
use media::hls::{Container, Variant, webvtt};
use moka::{Expiry, future::Cache, policy::EvictionPolicy};
use proto::{RecordingId, viewer};
use std::{
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::sync::Semaphore;

/// The segments that each cache of lists holds: ten days of recordings.
const SEGMENTS_MAX: u32 = 432_000;
const PLAYLIST_BYTES_MAX: u64 = 32 * 1024 * 1024;
const CONCURRENT_RENDERS: usize = 2;
/// How often the store is asked about a growing and a complete recording.
pub(super) const GROWING_INTERVAL: Duration = Duration::from_secs(1);
const COMPLETE_INTERVAL: Duration = Duration::from_secs(60);

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct PlaylistRequest {
    /// `None` chooses by the codecs.
    pub(crate) container: Option<Container>,
    /// The viewer value that segments need.
    pub(crate) viewer: Option<String>,
    pub(crate) variant: Variant,
    /// Whether its segments are requested with [padding](super::padding).
    pub(crate) is_padded: bool,
    pub(crate) gzip: bool,
}

impl PlaylistRequest {
    fn location(&self, first: SegmentName, id: RecordingId, value: Option<&str>) -> Location {
        let suffix = value.map(|value| format!("?{}={value}", viewer::PARAM)).unwrap_or_default();
        let padded = if self.is_padded { PADDED } else { "" };
        let extension = if self.variant.tracks.is_captions() { webvtt::EXTENSION } else { "" };
        Location { first, prefix: format!("{id}/{}{padded}", self.variant), suffix: format!("{extension}{suffix}") }
    }
}

#[derive(Debug, PartialEq, Eq, Hash)]
struct PlaylistKey {
    /// These tell the cuts of a recording apart.
    first: Option<SegmentName>,
    last: Option<SegmentName>,
    form: WholeOrDelta,
    folder: String,
    duration_ms: u64,
    complete: bool,
    request: PlaylistRequest,
}

struct Refresh;

impl Expiry<String, Arc<Listing>> for Refresh {
    fn expire_after_create(&self, _: &String, listing: &Arc<Listing>, _: Instant) -> Option<Duration> {
        Some(match (listing.is_complete(), listing.segments.all().len()) {
            (true, _) => COMPLETE_INTERVAL,
            // Another edge may serve the first segment at any moment, and clients do not retry a 404.
            (false, 0) => Duration::ZERO,
            (false, _) => GROWING_INTERVAL,
        })
    }
}

#[derive(Debug)]
pub(super) struct Lists {
    current: Cache<String, Arc<Listing>>,
    /// Outlives `current`, so that only the parts that have changed are read again.
    growing: Cache<String, Arc<Listing>>,
    /// By folder, limits, whether frames can be encoded again, and the length and completeness of the whole.
    cuts: Cache<String, Arc<Listing>>,
    playlists: Cache<PlaylistKey, Bytes>,
    renders: Arc<Semaphore>,
}

impl Default for Lists {
    fn default() -> Self {
        // A recording made by version 0.3 can be longer than the whole cache, and must not be read again for every request.
        let count = |_: &String, list: &Arc<Listing>| {
            let len = list.segments.all().len() + list.cues.bytes / size_of::<Entry>();
            u32::try_from(len + 1).unwrap_or(u32::MAX).min(SEGMENTS_MAX / 4 * 3)
        };
        let lists =
            || Cache::builder().max_capacity(SEGMENTS_MAX.into()).weigher(count).eviction_policy(EvictionPolicy::lru());
        let size = |_: &PlaylistKey, body: &Bytes| u32::try_from(body.len()).unwrap_or(u32::MAX);
        let playlists = Cache::builder().max_capacity(PLAYLIST_BYTES_MAX).weigher(size);
        Self {
            current: lists().expire_after(Refresh).build(),
            growing: lists().time_to_live(COMPLETE_INTERVAL).build(),
            cuts: lists().time_to_live(COMPLETE_INTERVAL).build(),
            playlists: playlists.eviction_policy(EvictionPolicy::lru()).time_to_idle(COMPLETE_INTERVAL).build(),
            renders: Arc::new(Semaphore::new(CONCURRENT_RENDERS)),
        }
    }
}

impl Lists {
    /// All segments, as they were a moment ago.
    pub(super) async fn get(&self, folder: &Folder) -> Result<Arc<Listing>, ApiError> {
        let listing = self.current.try_get_with(folder.to_string(), Box::pin(self.read(folder))).await;
        let listing = listing.map_err(Arc::unwrap_or_clone)?;
        if listing.segments.all().len() == 0 { Err(ApiError::RecordingNotFound) } else { Ok(listing) }
    }

    pub(super) async fn cut(
        &self,
        key: String,
        cut: impl Future<Output = Result<Listing, ApiError>>,
    ) -> Result<Arc<Listing>, ApiError> {
        self.cuts.try_get_with(key, async { cut.await.map(Arc::new) }).await.map_err(Arc::unwrap_or_clone)
    }

    /// Forgets a listing that has been completed since it was read.
    pub(super) async fn refresh(&self, folder: &Folder) -> Result<(), ApiError> {
        let key = folder.to_string();
        if let Some(cached) = self.current.get(&key).await
            && !folder.is_current(&cached).await?
        {
            self.current.invalidate(&key).await;
        }
        Ok(())
    }

    async fn read(&self, folder: &Folder) -> Result<Arc<Listing>, ApiError> {
        let key = folder.to_string();
        let known = self.growing.remove(&key).await.map(Arc::unwrap_or_clone).unwrap_or_default();
        let listing = Arc::new(folder.read(known).await?);
        if !listing.is_complete() {
            self.growing.insert(key, listing.clone()).await;
        }
        Ok(listing)
    }

    pub(super) async fn playlist(
        &self,
        folder: &Folder,
        id: RecordingId,
        listing: Arc<Listing>,
        request: PlaylistRequest,
        form: WholeOrDelta,
    ) -> Result<Bytes, ApiError> {
        let first = listing.segments.all().next().map(|entry| entry.name);
        let key = PlaylistKey {
            first,
            last: listing.segments.all().next_back().map(|entry| entry.name),
            form,
            folder: folder.to_string(),
            duration_ms: listing.segments.duration_ms(),
            complete: listing.is_complete(),
            request: request.clone(),
        };
        let locations = Vec::from_iter(first.map(|first| request.location(first, id, request.viewer.as_deref())));
        let render = self.render(listing, locations, request, form);
        self.playlists.try_get_with(key, render).await.map_err(Arc::unwrap_or_clone)
    }

    pub(super) async fn range_playlist(
        &self,
        range: Range,
        request: PlaylistRequest,
        form: WholeOrDelta,
    ) -> Result<Bytes, ApiError> {
        let locations = range.recordings.iter().map(|(first, of)| request.location(*first, of.id, of.value.as_deref()));
        self.render(range.listing, locations.collect(), request, form).await
    }

    async fn render(
        &self,
        listing: Arc<Listing>,
        locations: Vec<Location>,
        request: PlaylistRequest,
        form: WholeOrDelta,
    ) -> Result<Bytes, ApiError> {
        let permit = self.renders.clone().acquire_owned().await;
        let render = move || {
            let container = Some(listing.segments.container(request.container));
            let complete = listing.is_complete();
            let options = Options {
                container,
                complete,
                locations: &locations,
                form,
                cues: Some(&listing.cues),
                ..Options::default()
            };
            let text = playlist::render(&listing.segments, options);
            if request.gzip { gzip(text.as_bytes()) } else { text.into_bytes().into_boxed_slice().into() }
        };
        tokio::task::spawn_blocking(move || (render(), permit).0).await.map_err(|_| ApiError::Internal)
    }
}
