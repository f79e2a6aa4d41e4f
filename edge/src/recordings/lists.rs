//! Caches the segment lists of recordings, and the playlists made from them.

use super::{
    playlist::{
        Options, {self},
    },
    store::{Folder, Listing},
};
use crate::{error::ApiError, hls::gzip};
use bytes::Bytes;
use media::hls::Container;
use moka::{Expiry, future::Cache, policy::EvictionPolicy};
use proto::{RecordingId, viewer};
use std::{
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::sync::Semaphore;

/// The segments of all cached lists: ten days of recordings.
const SEGMENTS_MAX: u64 = 432_000;
const PLAYLIST_BYTES_MAX: u64 = 32 * 1024 * 1024;
const CONCURRENT_RENDERS: usize = 2;
/// How often the store is asked about a growing and a complete recording.
const GROWING_INTERVAL: Duration = Duration::from_secs(1);
const COMPLETE_INTERVAL: Duration = Duration::from_secs(60);

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct PlaylistRequest {
    /// `None` chooses by the codecs.
    pub(crate) container: Option<Container>,
    /// The viewer value that segments need.
    pub(crate) viewer: Option<String>,
    pub(crate) gzip: bool,
}

#[derive(Debug, PartialEq, Eq, Hash)]
struct PlaylistKey {
    folder: String,
    duration_ms: u64,
    complete: bool,
    request: PlaylistRequest,
}

struct Refresh;

impl Expiry<String, Arc<Listing>> for Refresh {
    fn expire_after_create(&self, _: &String, listing: &Arc<Listing>, _: Instant) -> Option<Duration> {
        Some(if listing.is_complete() { COMPLETE_INTERVAL } else { GROWING_INTERVAL })
    }
}

#[derive(Debug)]
pub(super) struct Lists {
    current: Cache<String, Arc<Listing>>,
    /// Outlives `current`, so that only the parts that have changed are read again.
    growing: Cache<String, Arc<Listing>>,
    playlists: Cache<PlaylistKey, Bytes>,
    renders: Arc<Semaphore>,
}

impl Default for Lists {
    fn default() -> Self {
        let count = |_: &String, list: &Arc<Listing>| u32::try_from(list.segments.all().len() + 1).unwrap_or(u32::MAX);
        let lists = || Cache::builder().max_capacity(SEGMENTS_MAX).weigher(count);
        let size = |_: &PlaylistKey, body: &Bytes| u32::try_from(body.len()).unwrap_or(u32::MAX);
        let playlists = Cache::builder().max_capacity(PLAYLIST_BYTES_MAX).weigher(size);
        Self {
            current: lists().expire_after(Refresh).build(),
            growing: lists().time_to_live(COMPLETE_INTERVAL).build(),
            playlists: playlists.eviction_policy(EvictionPolicy::lru()).time_to_idle(COMPLETE_INTERVAL).build(),
            renders: Arc::new(Semaphore::new(CONCURRENT_RENDERS)),
        }
    }
}

impl Lists {
    /// The segments as they were a moment ago.
    pub(super) async fn get(&self, folder: &Folder) -> Result<Arc<Listing>, ApiError> {
        let listing = self.current.try_get_with(folder.to_string(), Box::pin(self.read(folder))).await;
        let listing = listing.map_err(Arc::unwrap_or_clone)?;
        if listing.segments.all().len() == 0 { Err(ApiError::RecordingNotFound) } else { Ok(listing) }
    }

    /// Notices at once that the recording was completed, so that a download right after `recording.ready` is whole.
    pub(super) async fn latest(&self, folder: &Folder) -> Result<Arc<Listing>, ApiError> {
        let key = folder.to_string();
        if let Some(cached) = self.current.get(&key).await
            && !folder.is_current(&cached).await?
        {
            self.current.invalidate(&key).await;
        }
        self.get(folder).await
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
        request: PlaylistRequest,
    ) -> Result<Bytes, ApiError> {
        let listing = self.get(folder).await?;
        let (duration_ms, complete) = (listing.segments.duration_ms(), listing.is_complete());
        let key = PlaylistKey { folder: folder.to_string(), duration_ms, complete, request: request.clone() };
        let render = async {
            let permit = self.renders.clone().acquire_owned().await;
            tokio::task::spawn_blocking(move || (render(&listing, id, request), permit).0).await
        };
        self.playlists.try_get_with(key, render).await.map_err(|_| ApiError::Internal)
    }
}

fn render(listing: &Listing, id: RecordingId, request: PlaylistRequest) -> Bytes {
    let suffix = request.viewer.map(|value| format!("?{}={value}", viewer::PARAM)).unwrap_or_default();
    let (prefix, container) = (format!("{id}/"), Some(listing.segments.container(request.container)));
    let options = Options { prefix: &prefix, suffix: &suffix, container, complete: listing.is_complete() };
    let text = playlist::render(&listing.segments, options);
    if request.gzip { gzip(text.as_bytes()) } else { text.into_bytes().into_boxed_slice().into() }
}
