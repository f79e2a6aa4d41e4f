//! Reads a recording's files from the store for playback and downloads.
//!
//! Each file is verified against the checksum in its name, and all recordings share one cache. MPEG-TS and the pieces of a
//! cut are not stored, but made on request.

use super::{
    cut::Pieces,
    index,
    name::{FileName, SegmentName, checksum},
    segments::{Entry, Segments},
    store::{Folder, Inventory},
};
use crate::error::ApiError;
use bytes::Bytes;
use media::format::{
    cmaf::{
        Init, {self},
    },
    mpegts,
};
use moka::future::Cache;
use std::{collections::HashMap, sync::Arc, time::Duration};

/// Memory for segments, init sections and sample indexes that were read lately.
const CACHE_BYTES: u64 = 64 * 1024 * 1024;
const CACHED_SIZES_MAX: u64 = 4_096;
const CACHE_LIFETIME: Duration = Duration::from_secs(60);
/// A file that is requested less often costs the store little, and one viewer's segments should not fill the cache.
const CACHE_IDLE_TIMEOUT: Duration = Duration::from_secs(10);
/// How far back a clip or thumbnail looks for a keyframe.
const KEYFRAME_DISTANCE_MAX_MS: u64 = 300_000;
/// Segments without a known keyframe position that are read to find one.
const SEARCHED_MAX: usize = 16;
pub(super) const DAMAGED: ApiError = ApiError::DownloadFailed { reason: "a file in the store is damaged" };

/// Shared by all recordings of an edge.
#[derive(Debug, Clone)]
pub(super) struct FileCache {
    files: Cache<String, Bytes>,
    sizes: Cache<String, u64>,
}

impl Default for FileCache {
    fn default() -> Self {
        let weigh = |key: &String, body: &Bytes| u32::try_from(key.len() + body.len()).unwrap_or(u32::MAX);
        let files = Cache::builder().max_capacity(CACHE_BYTES).weigher(weigh);
        Self {
            files: files.time_to_live(CACHE_LIFETIME).time_to_idle(CACHE_IDLE_TIMEOUT).build(),
            sizes: Cache::builder().max_capacity(CACHED_SIZES_MAX).time_to_live(CACHE_LIFETIME).build(),
        }
    }
}

#[derive(Debug, Clone)]
pub(super) struct RecordingReader {
    pub(super) folder: Folder,
    cache: FileCache,
    pub(super) pieces: Pieces,
    others: Arc<OtherRecordings>,
}

/// The recordings of a time range after the first.
#[derive(Debug, Clone, Default)]
struct OtherRecordings {
    folders: Vec<Folder>,
    /// The position in `folders` of each of their files.
    files: HashMap<FileName, usize>,
}

impl RecordingReader {
    pub(super) fn new(folder: Folder, cache: FileCache, pieces: Pieces) -> Self {
        Self { folder, cache, pieces, others: Arc::default() }
    }

    /// Makes these segments of another recording readable too.
    pub(super) fn include<'a>(&mut self, folder: Folder, entries: impl Iterator<Item = &'a Entry>) {
        let OtherRecordings { folders, files } = Arc::make_mut(&mut self.others);
        for entry in entries {
            files.insert(FileName::Segment(entry.name), folders.len());
            files.extend(entry.name.init().map(|init| (FileName::Init(init), folders.len())));
        }
        folders.push(folder);
    }

    fn folder_of(&self, file: FileName) -> &Folder {
        let stored = file.segment().map_or(file, FileName::Segment);
        match self.others.files.get(&stored) {
            Some(position) => &self.others.folders[*position],
            None => &self.folder,
        }
    }

    pub(super) async fn inventory(&self) -> Result<Inventory, ApiError> {
        let mut inventory = self.folder.inventory().await?;
        for folder in &self.others.folders {
            inventory.merge(folder.inventory().await?);
        }
        Ok(inventory)
    }

    /// Entries are per recording, so a URL of one never yields a file of another.
    async fn cached(
        &self,
        file: FileName,
        part: Option<u64>,
        read: impl Future<Output = Result<Bytes, ApiError>>,
    ) -> Result<Bytes, ApiError> {
        let key = format!("{}/{file}/{part:?}", self.folder_of(file));
        Box::pin(self.cache.files.try_get_with(key, read)).await.map_err(Arc::unwrap_or_clone)
    }

    /// A file that a playlist names, through the cache.
    pub(super) async fn file(&self, file: FileName) -> Result<Bytes, ApiError> {
        match file {
            FileName::Segment(name) if name.is_piece() => self.piece(name).await,
            FileName::MpegTs(name) if name.is_piece() => self.mpegts(name).await,
            FileName::Init(_) | FileName::Segment(_) => self.cached(file, None, self.stored(file)).await,
            FileName::MpegTs(name) => self.cached(file, None, self.mpegts(name)).await,
        }
    }

    /// A segment of the store, through the cache.
    pub(super) async fn original(&self, name: SegmentName) -> Result<Bytes, ApiError> {
        let file = FileName::Segment(name);
        self.cached(file, None, self.stored(file)).await
    }

    /// A segment or a piece. Segments bypass the cache, so that a caller that reads each once does not evict others.
    pub(super) async fn segment(&self, name: SegmentName) -> Result<Bytes, ApiError> {
        if name.is_piece() { self.piece(name).await } else { self.stored(FileName::Segment(name)).await }
    }

    async fn piece(&self, name: SegmentName) -> Result<Bytes, ApiError> {
        let own = Self::new(self.folder_of(FileName::Segment(name)).clone(), self.cache.clone(), self.pieces.clone());
        Box::pin(self.pieces.read(&own, name)).await
    }

    /// Reads a file from the store and verifies its checksum.
    async fn stored(&self, file: FileName) -> Result<Bytes, ApiError> {
        let body = self.folder_of(file).file(file).await?.ok_or(ApiError::SegmentNotFound)?;
        let expected = match file {
            FileName::Init(checksum) => Some(checksum),
            FileName::Segment(name) | FileName::MpegTs(name) => name.fmp4.map(|checksums| checksums.data),
        };
        if expected.is_some_and(|expected| expected != checksum(&body)) {
            tracing::warn!(folder = %self.folder_of(file), %file, "a file of a recording is damaged");
            return Err(DAMAGED);
        }
        Ok(body)
    }

    /// Zero if the segment is missing. A piece counts as its whole segment, so that it need not be made.
    pub(super) async fn size(&self, name: SegmentName) -> Result<u64, ApiError> {
        let folder = self.folder_of(FileName::Segment(name));
        let read = async { Ok(folder.size(FileName::Segment(name.original())).await?) };
        Box::pin(self.cache.sizes.try_get_with(format!("{folder}/{name}"), read)).await.map_err(Arc::unwrap_or_clone)
    }

    pub(super) async fn init(&self, checksum: u32) -> Result<Init, ApiError> {
        let file = FileName::Init(checksum);
        Init::parse(self.cached(file, None, self.stored(file)).await?).map_err(|_| DAMAGED)
    }

    pub(super) async fn mpegts(&self, name: SegmentName) -> Result<Bytes, ApiError> {
        let data = self.segment(name).await?;
        let Some(init) = name.init() else { return Ok(data) };
        let init = self.init(init).await?;
        if !init.fits_mpegts() {
            return Err(ApiError::SegmentNotFound);
        }
        cmaf::to_mpegts(&init, &data).map_err(|_| DAMAGED)
    }

    /// A version of a partial playlist that reaches at least to `last`.
    pub(super) async fn part(&self, id: u64, last: SegmentName) -> Result<Bytes, ApiError> {
        if last.is_piece()
            && let Some(init) = last.init()
        {
            let lines = index::lines(last, &self.init(init).await?, &self.piece(last).await?);
            return lines.map(Bytes::from).map_err(|_| DAMAGED);
        }
        let folder = self.folder_of(FileName::Segment(last));
        let read = async {
            let is_unlisted = last.own_part() == Some(id);
            let part = if is_unlisted {
                folder.read_index_line(last).await?.map(Bytes::from)
            } else {
                folder.part(id).await?
            };
            part.ok_or(ApiError::SegmentNotFound)
        };
        self.cached(FileName::Segment(last), Some(id), read).await
    }

    /// The position and name of the segment with the keyframe at or before `ms`. The search ends at a discontinuity.
    pub(super) async fn preceding_keyframe(
        &self,
        segments: &Segments,
        ms: u64,
    ) -> Result<Option<(u64, SegmentName)>, ApiError> {
        let mut candidates: Vec<(u64, &Entry)> = Vec::new();
        for (position, entry) in segments.timeline().take_while(|(position, _)| *position <= ms) {
            if candidates.last().is_some_and(|(_, previous)| entry.is_discontinuous(previous)) {
                candidates.clear();
            }
            if ms - position <= KEYFRAME_DISTANCE_MAX_MS {
                candidates.push((position, entry));
            }
        }
        self.find_keyframe(candidates.into_iter().rev(), ms).await
    }

    /// The first segment with a keyframe among those that end after `ms`.
    pub(super) async fn next_keyframe(&self, segments: &Segments, ms: u64) -> Result<Option<SegmentName>, ApiError> {
        let later =
            segments.timeline().skip_while(|(position, entry)| position.saturating_add(entry.duration_ms) <= ms);
        Ok(self.find_keyframe(later, u64::MAX).await?.map(|(_, name)| name))
    }

    /// The first candidate with a keyframe at or before `ms`.
    async fn find_keyframe(
        &self,
        candidates: impl Iterator<Item = (u64, &Entry)>,
        ms: u64,
    ) -> Result<Option<(u64, SegmentName)>, ApiError> {
        for (distance, (position, entry)) in candidates.enumerate() {
            let has_keyframe = match entry.details {
                Some(details) => details.keyframe_ms.is_some_and(|offset| u64::from(offset) <= ms - position),
                None if distance >= SEARCHED_MAX => break,
                None => {
                    let frames = mpegts::frames(&self.file(FileName::Segment(entry.name)).await?);
                    frames.iter().any(|frame| frame.codec.is_video() && frame.is_entry_point())
                }
            };
            if has_keyframe {
                return Ok(Some((position, entry.name)));
            }
        }
        Ok(None)
    }
}
