//! The latest playlists and segments. Whoever asks for one that is not here waits for the one fetch that is under way.
//!
//! Fetches run as tasks of their own, so that a client that hangs up does not end the fetch that others wait for.

use super::{Hls, etag, listing::Listing};
use crate::{
    error::ApiError,
    metrics::Metrics,
    nodes::NodeAddress,
    srs::{self, SrsError, classify},
};
use bytes::Bytes;
use media::format::mpegts;
use moka::{Expiry, future, policy::EvictionPolicy, sync};
use proto::{
    StreamId,
    fleet::Placement,
    wire::m3u8::{NodeName, PLAYLIST_BYTES_MAX, SegmentKind, SegmentName},
};
use reqwest::{StatusCode, header};
use std::{
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::sync::Semaphore;

/// Streams whose playlists are kept at most.
const LISTINGS_MAX: u64 = 10_000;
/// How long a playlist that nobody asks for is kept.
const LISTING_IDLE: Duration = Duration::from_secs(60);
/// How old a playlist may be that is served: a quarter of a segment, within these.
const FRESH: (Duration, Duration) = (Duration::from_millis(250), Duration::from_secs(1));
/// How long a node may take for a playlist.
const PLAYLIST_WITHIN: Duration = Duration::from_secs(2);
/// How long the first segment of a stream is waited for, and how often it is looked for: SRS writes the first playlist when a segment is done.
const FIRST_WITHIN: Duration = Duration::from_secs(6);
const FIRST_EVERY: Duration = Duration::from_millis(250);
/// How long the last playlist stands in for one that the node does not give: a few segments, after which a player has nothing more to play anyway.
const UNANSWERED: Duration = Duration::from_secs(10);
/// How long the playlist of the publish before is shown while the next one has no segment yet.
const HELD_OVER: Duration = Duration::from_secs(30);

/// Longest segment that is read, in bytes: 10 s at 25 Mbit/s.
const SEGMENT_BYTES_MAX: usize = 32 * 1024 * 1024;
/// How long a node may take for a segment.
const SEGMENT_WITHIN: Duration = Duration::from_secs(8);
/// How long a segment is kept: players are at most a list behind.
const SEGMENT_FOR: Duration = Duration::from_secs(120);
/// What an entry costs besides its bytes.
const OVERHEAD: usize = 512;

#[derive(Debug)]
pub(crate) struct Cached {
    pub(crate) body: Bytes,
    pub(crate) etag: String,
    pub(crate) kind: SegmentKind,
}

/// A playlist, and the epoch under which it may be shown: while a new publish has no segment, that of the one before is.
#[derive(Debug, Clone)]
struct Current {
    under: u64,
    listing: Arc<Listing>,
    fresh: Duration,
}

/// Each playlist is fresh for as long as it says.
struct Fresh;

impl Expiry<StreamId, Current> for Fresh {
    fn expire_after_create(&self, _: &StreamId, current: &Current, _: Instant) -> Option<Duration> {
        Some(current.fresh)
    }
}

#[derive(Debug)]
pub(super) struct Cache {
    fresh: future::Cache<StreamId, Current>,
    last: sync::Cache<StreamId, Arc<Listing>>,
    of_epoch: sync::Cache<(StreamId, u64), Arc<Listing>>,
    segments: future::Cache<SegmentName, Arc<Cached>>,
}

impl Cache {
    /// Segments may take so many bytes.
    pub(super) fn new(bytes: u64) -> Self {
        let weigh = |_: &SegmentName, segment: &Arc<Cached>| {
            u32::try_from(segment.body.len().saturating_add(OVERHEAD)).unwrap_or(u32::MAX)
        };
        Self {
            fresh: future::Cache::builder().max_capacity(LISTINGS_MAX).expire_after(Fresh).build(),
            last: sync::Cache::builder().max_capacity(LISTINGS_MAX).time_to_idle(LISTING_IDLE).build(),
            of_epoch: sync::Cache::builder().max_capacity(LISTINGS_MAX).time_to_idle(LISTING_IDLE).build(),
            segments: future::Cache::builder()
                .max_capacity(bytes)
                .weigher(weigh)
                .eviction_policy(EvictionPolicy::lru())
                .time_to_live(SEGMENT_FOR)
                .build(),
        }
    }

    pub(super) fn bytes(&self) -> u64 {
        self.segments.weighted_size()
    }
}

impl Hls {
    /// The playlist for a new viewer, who needs a live stream.
    pub(super) async fn live_listing(self: &Arc<Self>, stream: &StreamId) -> Result<Arc<Listing>, ApiError> {
        self.listing_at(stream, self.placement(stream).await?).await
    }

    /// The playlist for an existing viewer. During the reconnect window it is that of the last publish.
    pub(super) async fn listing(self: &Arc<Self>, stream: &StreamId) -> Result<Arc<Listing>, ApiError> {
        let at = match self.awaiting_publisher(stream) {
            Some(last) if self.keeper.replica.events_healthy() => last,
            Some(_) | None => {
                self.placement(stream).await.or_else(|error| self.awaiting_publisher(stream).ok_or(error))?
            }
        };
        self.listing_at(stream, at).await
    }

    fn awaiting_publisher(&self, stream: &StreamId) -> Option<Arc<Placement>> {
        self.keeper
            .replica
            .placements(|all| all.awaiting_publisher(stream, kit::clock::unix_ms()).cloned().map(Arc::new))
    }

    /// The playlist of a placement, at most [`FRESH`] old.
    async fn listing_at(self: &Arc<Self>, stream: &StreamId, at: Arc<Placement>) -> Result<Arc<Listing>, ApiError> {
        if let Some(current) = self.cache.fresh.get(stream).await {
            if current.under == at.epoch {
                self.keeper.metrics.hls.asked("playlist", true);
                return Ok(current.listing);
            }
            self.cache.fresh.invalidate(stream).await;
        }
        self.keeper.metrics.hls.asked("playlist", false);
        let (inner, stream) = (self.clone(), stream.clone());
        let fetch = async move {
            let find = inner.current(&at);
            inner.cache.fresh.try_get_with(stream, find).await.map_err(|error| ApiError::clone(&error))
        };
        let current = tokio::spawn(fetch).await.map_err(|_| ApiError::Internal)??;
        Ok(current.listing)
    }

    /// Fetches the playlist. If the node has failed, the last one is served for a while, because FFmpeg exits at the first error.
    async fn current(&self, at: &Arc<Placement>) -> Result<Current, ApiError> {
        let found = self.find(at).await;
        if let Err(ApiError::NodeUnavailable | ApiError::StreamNotLive) = &found
            && let Some(listing) = self.cache.last.get(&at.stream)
            && (listing.made.elapsed() < UNANSWERED || self.awaiting_publisher(&at.stream).is_some())
        {
            return Ok(Current { under: at.epoch, listing, fresh: FRESH.1 });
        }
        found
    }

    /// Waits for the first segment where there is none yet.
    async fn find(&self, at: &Arc<Placement>) -> Result<Current, ApiError> {
        let node = self.keeper.nodes.home_of(at)?;
        let deadline = tokio::time::Instant::now() + FIRST_WITHIN;
        loop {
            let before = self.cache.last.get(&at.stream);
            if let Some(listing) = self.ask(at, &node, before.as_deref()).await? {
                let listing = Arc::new(listing);
                self.cache.last.insert(at.stream.clone(), listing.clone());
                self.cache.of_epoch.insert((at.stream.clone(), listing.at.epoch), listing.clone());
                let fresh = (listing.target / 4).clamp(FRESH.0, FRESH.1);
                return Ok(Current { under: at.epoch, listing, fresh });
            }
            let held = before.filter(|held| held.made.elapsed() < HELD_OVER);
            if let Some(listing) = held.filter(|held| held.at.epoch < at.epoch) {
                return Ok(Current { under: at.epoch, listing, fresh: FRESH.0 });
            }
            if tokio::time::Instant::now() + FIRST_EVERY >= deadline || !self.still(at) {
                return Err(ApiError::StreamNotLive);
            }
            tokio::time::sleep(FIRST_EVERY).await;
        }
    }

    /// Whether events have not said otherwise since.
    fn still(&self, at: &Placement) -> bool {
        let replica = &self.keeper.replica;
        !replica.events_healthy()
            || replica.placements(|all| all.get(&at.stream).is_some_and(|now| now.epoch == at.epoch))
    }

    async fn ask(
        &self,
        at: &Arc<Placement>,
        node: &NodeAddress,
        before: Option<&Listing>,
    ) -> Result<Option<Listing>, ApiError> {
        let Some(playlist) = self.node_playlist(at, node).await? else {
            return Ok(None);
        };
        let age = |at: &Placement| Duration::from_millis(kit::clock::unix_ms().saturating_sub(at.since_ms));
        let make = |at: &Arc<Placement>| Listing::make(&playlist, at, age(at), before, Instant::now());
        let previous = before.filter(|before| before.precedes(at) && before.made.elapsed().max(age(at)) < HELD_OVER);
        let listing = match (make(at), previous) {
            // The node wrote one more segment when the previous publish ended.
            (Ok(None), Some(previous)) => make(&previous.at),
            (listing, _) => listing,
        };
        listing.map_err(|error| {
            tracing::error!(node = %at.node, stream.id = %at.stream, %error, "a media node's playlist cannot be served: it {error}");
            ApiError::UpstreamRefused
        })
    }

    pub(super) async fn fetch_playlist(&self, at: &Placement, node: &NodeAddress) -> Result<Option<Bytes>, ApiError> {
        self.fetch(at, node, &format!("{}.m3u8", at.stream), PLAYLIST).await
    }

    /// Reads a file, and notes what a failure tells of the node.
    async fn fetch(
        &self,
        at: &Placement,
        node: &NodeAddress,
        file: &str,
        bounds: Bounds,
    ) -> Result<Option<Bytes>, ApiError> {
        let http = node.at.http.as_deref().ok_or(ApiError::NodeUnavailable)?;
        match self.origin.get(http, file, bounds).await {
            Ok(found) => Ok(found),
            Err(error) => {
                tracing::warn!(node = %node.id, stream.id = %at.stream, %error, "a media node did not give a file: {error}");
                self.keeper.erred(&node.id, &at.service, error);
                use SrsError::{HungUp, NotListening, TimedOut, Unreachable};
                let silent = matches!(error, NotListening | Unreachable | TimedOut | HungUp);
                Err(if silent { ApiError::NodeUnavailable } else { ApiError::UpstreamRefused })
            }
        }
    }

    /// A segment's bytes.
    pub(super) async fn file(self: &Arc<Self>, name: &SegmentName) -> Result<Arc<Cached>, ApiError> {
        if let Some(cached) = self.cache.segments.get(name).await {
            self.keeper.metrics.hls.asked("segment", true);
            return Ok(cached);
        }
        self.keeper.metrics.hls.asked("segment", false);
        let (inner, name) = (self.clone(), name.clone());
        let fetch = async move {
            let listing = inner.naming(&name).await?;
            inner.load_once(&listing.at, &name).await
        };
        tokio::spawn(fetch).await.map_err(|_| ApiError::Internal)?
    }

    /// A segment that the node's playlist names.
    pub(crate) async fn node_segment(&self, at: &Placement, name: &NodeName) -> Result<Bytes, ApiError> {
        let name = SegmentName { stream: at.stream.clone(), epoch: at.epoch, rest: name.clone() };
        Ok(self.load_once(at, &name).await?.body.clone())
    }

    async fn load_once(&self, at: &Placement, name: &SegmentName) -> Result<Arc<Cached>, ApiError> {
        let load = Box::pin(self.load(at, name));
        self.cache.segments.try_get_with_by_ref(name, load).await.map_err(|error| ApiError::clone(&error))
    }

    async fn load(&self, at: &Placement, name: &SegmentName) -> Result<Arc<Cached>, ApiError> {
        let node = self.keeper.nodes.get(&at.node).ok_or(ApiError::NodeUnavailable)?;
        // Its files went with the run that wrote them, or may be another publish's by now.
        if node.lost || node.service.as_ref().is_some_and(|run| *run != at.service) {
            return Err(ApiError::SegmentNotFound);
        }
        let body = self.fetch(at, &node, &name.rest.at_node(&name.stream), SEGMENT).await?;
        let body = body.ok_or(ApiError::SegmentNotFound)?;
        let body = if name.rest.kind() == SegmentKind::Ts { mpegts::close_jumps(body) } else { body };
        Ok(Arc::new(Cached { etag: etag(&body), body, kind: name.rest.kind() }))
    }

    /// The playlist that named a segment: the present one, or a recent one of its epoch.
    async fn naming(self: &Arc<Self>, name: &SegmentName) -> Result<Arc<Listing>, ApiError> {
        let key = (name.stream.clone(), name.epoch);
        let names = |listing: &Arc<Listing>| listing.names(&name.rest, Instant::now());
        if let Some(known) = self.cache.of_epoch.get(&key).filter(names) {
            return Ok(known);
        }
        let present = match self.listing(&name.stream).await {
            Ok(present) => present,
            Err(ApiError::StreamNotLive) => return Err(ApiError::SegmentNotFound),
            Err(error) => return Err(error),
        };
        if present.at.epoch == name.epoch && names(&present) { Ok(present) } else { Err(ApiError::SegmentNotFound) }
    }

    /// The latest segment of a live stream, with what a player needs before it.
    pub(crate) async fn latest(self: &Arc<Self>, stream: &StreamId) -> Result<Vec<Arc<Cached>>, ApiError> {
        let listing = self.listing(stream).await?;
        let mut parts = Vec::with_capacity(2);
        for rest in listing.map.iter().chain([&listing.last]) {
            let name = SegmentName { stream: stream.clone(), epoch: listing.at.epoch, rest: rest.clone() };
            parts.push(self.file(&name).await?);
        }
        Ok(parts)
    }
}

/// Fetches under way at once: cached files are fetched once, so this many streams may be at a boundary in the same moment.
const FETCHES_MAX: usize = 128;
/// The folder of streams at a node: the application's name.
const FOLDER: &str = proto::srs::hook::APP;

/// The client; one for all nodes.
#[derive(Debug, Clone)]
pub(crate) struct Origin {
    http: reqwest::Client,
    room: Arc<Semaphore>,
    metrics: Metrics,
}

/// How much of a file is read, and how long that may take.
#[derive(Debug, Clone, Copy)]
pub(super) struct Bounds {
    /// `playlist` or `segment`, which the beginning of an MP4 counts as.
    pub(super) kind: &'static str,
    pub(super) bytes: usize,
    pub(super) within: Duration,
}

const PLAYLIST: Bounds = Bounds { kind: "playlist", bytes: PLAYLIST_BYTES_MAX, within: PLAYLIST_WITHIN };
const SEGMENT: Bounds = Bounds { kind: "segment", bytes: SEGMENT_BYTES_MAX, within: SEGMENT_WITHIN };

impl Origin {
    pub(crate) fn new(metrics: Metrics) -> reqwest::Result<Self> {
        Ok(Self { http: srs::http_client()?, room: Arc::new(Semaphore::new(FETCHES_MAX)), metrics })
    }

    /// Reads one file of a node; `None` when it has none of that name.
    pub(super) async fn get(&self, at: &str, file: &str, bounds: Bounds) -> Result<Option<Bytes>, SrsError> {
        let read = tokio::time::timeout(bounds.within, self.read(at, file, bounds.bytes)).await;
        let read = read.unwrap_or(Err(SrsError::TimedOut));
        let outcome = match &read {
            Ok(Some(_)) => "found",
            Ok(None) => "absent",
            Err(_) => "failed",
        };
        self.metrics.hls.fetches.with_label_values(&[bounds.kind, outcome]).inc();
        read
    }

    async fn read(&self, at: &str, file: &str, limit: usize) -> Result<Option<Bytes>, SrsError> {
        let _room = self.room.acquire().await.map_err(|_| SrsError::Unreachable)?;
        let request = self.http.get(format!("http://{at}/{FOLDER}/{file}")).header(header::CONNECTION, "close");
        let response = request.send().await.map_err(|error| classify(&error))?;
        match response.status() {
            StatusCode::OK => {}
            StatusCode::NOT_FOUND => return Ok(None),
            _ => return Err(SrsError::BadAnswer("status is neither 200 nor 404")),
        }
        srs::read(response, limit).await.map(Some)
    }
}
