//! Reads and writes the objects of one recording in the store.
//!
//! While a recording grows, its segments are listed in partial playlists. Completing it merges those into one index.

use super::{BULK_TIMEOUT, INVENTORY_TIMEOUT, Part, REMOVED_AT_ONCE, Store, StoreError, StoreResult};
use crate::recordings::{
    cues::Cues,
    cut::Cut,
    name::FileName,
    playlist::{
        Options, {self},
    },
    segments::{Entry, Segments},
    version,
};
use bytes::Bytes;
use futures_util::{StreamExt as _, stream};
use object_store::{PutMode, path::Path};
use std::{
    collections::{HashMap, HashSet},
    fmt,
    sync::Arc,
    time::Duration,
};

const CONCURRENT_READS: usize = 8;
const FIRST_SEGMENT_ATTEMPTS: usize = 15;
const FIRST_SEGMENT_INTERVAL: Duration = Duration::from_secs(1);
const INDEX: &str = "index.m3u8";
const PARTS: &str = "parts";

/// The segments that a recording's playlists name.
#[derive(Debug, Clone, Default)]
pub(crate) struct Listing {
    pub(crate) segments: Segments,
    pub(crate) cues: Arc<Cues>,
    /// Present if it has only the part that a client may play.
    pub(crate) cut: Option<Arc<Cut>>,
    /// The sizes of the playlists that were read, which show whether they have changed.
    index_len: Option<u64>,
    parts: HashMap<Path, u64>,
}

impl Listing {
    /// A selection from the listings of one or more recordings.
    pub(crate) fn of(segments: Segments, cues: Arc<Cues>, is_complete: bool) -> Self {
        Self { segments, cues, cut: None, index_len: is_complete.then_some(0), parts: HashMap::new() }
    }

    pub(crate) fn with_cut(self, cut: Cut) -> Self {
        Self { cut: Some(Arc::new(cut)), ..self }
    }

    pub(crate) const fn is_complete(&self) -> bool {
        self.index_len.is_some()
    }

    fn add(&mut self, folder: &Folder, playlist: &[u8]) -> StoreResult<()> {
        let text = String::from_utf8_lossy(playlist);
        version::check(&text).map_err(|newer| StoreError::Newer(folder.path.clone(), newer))?;
        self.segments.add(playlist::parse(&text));
        if !Arc::make_mut(&mut self.cues).read(&text) {
            tracing::warn!(%folder, "the recording has too many captions to list them all");
        }
        Ok(())
    }
}

/// What a complete recording holds.
#[derive(Debug)]
pub(crate) struct Completed {
    pub(crate) duration_ms: u64,
    pub(crate) bytes: u64,
    pub(crate) gaps: u64,
    /// The dates of its first and last segment.
    pub(crate) dates_ms: Option<(u64, u64)>,
}

/// The files that the store has of a recording.
#[derive(Debug, Default)]
pub(crate) struct Inventory {
    media: HashSet<FileName>,
    media_bytes: u64,
    parts: HashSet<u64>,
}

impl Inventory {
    pub(crate) fn merge(&mut self, other: Self) {
        self.media.extend(other.media);
        self.parts.extend(other.parts);
    }

    fn has_media(&self, entry: &Entry) -> bool {
        self.media.contains(&FileName::Segment(entry.name))
            && entry.name.init().is_none_or(|init| self.media.contains(&FileName::Init(init)))
    }

    /// Whether it has the segment with its init section and sample index.
    pub(crate) fn has_files(&self, entry: &Entry) -> bool {
        self.has_media(entry) && entry.part().is_none_or(|part| entry.is_unlisted() || self.parts.contains(&part))
    }
}

#[derive(Debug, Clone)]
pub(crate) struct Folder {
    pub(super) store: Store,
    pub(super) path: Path,
}

impl fmt::Display for Folder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.path.fmt(f)
    }
}

impl Folder {
    pub(super) fn child(&self, name: &str) -> Path {
        self.path.clone().join(name)
    }

    pub(super) fn part_path(&self, id: u64) -> Path {
        self.child(PARTS).join(format!("{id:016x}.m3u8"))
    }

    pub(crate) async fn save(&self, file: FileName, body: Bytes) -> StoreResult<()> {
        self.store.put(self.child(&file.to_string()), body, PutMode::Overwrite).await
    }

    pub(crate) async fn file(&self, file: FileName) -> StoreResult<Option<Bytes>> {
        self.store.get(self.child(&file.to_string())).await
    }

    pub(crate) async fn size(&self, file: FileName) -> StoreResult<u64> {
        Ok(self.store.head(self.child(&file.to_string())).await?.map_or(0, |object| object.size))
    }

    /// When its index was written.
    pub(crate) async fn completed_ms(&self) -> StoreResult<Option<u64>> {
        Ok(self.store.head(self.child(INDEX)).await?.map(|index| index.last_modified.timestamp_millis().unsigned_abs()))
    }

    pub(crate) async fn save_part(&self, part: &Part) -> StoreResult<()> {
        self.store.put(self.part_path(part.id), part.render().into(), PutMode::Overwrite).await
    }

    pub(crate) async fn part(&self, id: u64) -> StoreResult<Option<Bytes>> {
        self.store.get(self.part_path(id)).await
    }

    /// False if the recording was completed, or completed again, after the listing was read.
    pub(crate) async fn is_current(&self, listing: &Listing) -> StoreResult<bool> {
        Ok(self.store.head(self.child(INDEX)).await?.map(|index| index.size) == listing.index_len)
    }

    /// Reads the index of a complete recording, or adds to `known` the parts that have changed.
    pub(crate) async fn read(&self, mut known: Listing) -> StoreResult<Listing> {
        if let Some(complete) = self.read_index().await? {
            return Ok(complete);
        }
        self.read_parts(&mut known).await?;
        self.read_tail(&mut known.segments).await?;
        // It may have been completed, and its parts deleted, in the meantime.
        Ok(self.read_index().await?.unwrap_or(known))
    }

    async fn read_index(&self) -> StoreResult<Option<Listing>> {
        let Some(index) = self.store.get(self.child(INDEX)).await? else { return Ok(None) };
        let mut listing = Listing { index_len: Some(index.len() as u64), ..Listing::default() };
        listing.add(self, &index)?;
        listing.segments.shrink_to_fit();
        Ok(Some(listing))
    }

    async fn read_parts(&self, listing: &mut Listing) -> StoreResult<()> {
        let sizes = self.store.list(self.child(PARTS), BULK_TIMEOUT).await?;
        let changed: Vec<Path> =
            sizes.keys().filter(|path| listing.parts.get(path) != sizes.get(path)).cloned().collect();
        let mut parts = stream::iter(changed).map(|path| self.store.get(path)).buffer_unordered(CONCURRENT_READS);
        while let Some(part) = parts.next().await {
            listing.add(self, &part?.unwrap_or_default())?;
        }
        listing.parts = sizes;
        Ok(())
    }

    pub(crate) async fn inventory(&self) -> StoreResult<Inventory> {
        self.inventory_within(BULK_TIMEOUT).await
    }

    async fn inventory_within(&self, timeout: Duration) -> StoreResult<Inventory> {
        let mut inventory = Inventory::default();
        for (path, size) in self.store.list(self.path.clone(), timeout).await? {
            let name = path.filename().unwrap_or_default();
            if let Some(file) = FileName::parse(name) {
                inventory.media.insert(file);
                inventory.media_bytes += size;
            } else if let Some(id) = name.strip_suffix(".m3u8") {
                inventory.parts.extend(u64::from_str_radix(id, 16));
            }
        }
        Ok(inventory)
    }

    /// Merges the partial playlists into the index.
    ///
    /// If the recording ended in a rollover, `rollover` has the cut's Unix time in milliseconds and the next recording.
    pub(crate) async fn complete(&self, rollover: Option<(u64, Self)>) -> StoreResult<Completed> {
        let mut listing = Listing::default();
        self.read_parts(&mut listing).await?;
        listing.add(self, &self.store.get(self.child(INDEX)).await?.unwrap_or_default())?;
        let Listing { mut segments, mut cues, parts, .. } = listing;
        let stored = self.inventory_within(INVENTORY_TIMEOUT).await?;
        let listed: HashSet<FileName> = segments.all().map(|entry| FileName::Segment(entry.name)).collect();
        let unlisted = stored.media.difference(&listed).filter_map(|file| file.segment()).collect();
        self.add_described(&mut segments, unlisted).await?;
        let lines = self.list_unlisted(&mut segments).await?;
        Arc::make_mut(&mut cues).read(&lines);
        // An edge that learned of the rollover late has recorded beyond the cut. Only what the next recording lacks stays here.
        if let Some((cut_ms, next)) = rollover
            && segments.all().any(|entry| entry.date() >= Some(cut_ms))
            && let Some(first) = next.first_segment().await?
        {
            segments.retain(|entry| entry.order() < first.order());
        }
        let keeps_parts = segments.all().any(|entry| entry.part().is_some());
        let end_missing = segments.retain(|entry| stored.has_media(entry));
        if segments.duration_ms() > 0 {
            let index = playlist::render(&segments, Options { complete: true, ..Options::default() })
                + &cues.write(segments.all());
            self.store.put(self.child(INDEX), index.into(), PutMode::Overwrite).await?;
        }
        if !keeps_parts && let Err(error) = self.store.remove(parts.into_keys().collect()).await {
            tracing::warn!(folder = %self, %error, "cannot delete the partial playlists of a complete recording");
        }
        let date = |entry: Option<&Entry>| Some(entry?.details?.unix_ms);
        let dates_ms = date(segments.all().next()).zip(date(segments.all().next_back()));
        let gaps = segments.gaps() + u64::from(end_missing);
        Ok(Completed { duration_ms: segments.duration_ms(), bytes: stored.media_bytes, gaps, dates_ms })
    }

    /// Polls for about 15 s if the recording has no segment yet.
    async fn first_segment(&self) -> StoreResult<Option<Entry>> {
        for _ in 0..FIRST_SEGMENT_ATTEMPTS {
            if let Some(first) = self.read(Listing::default()).await?.segments.all().next() {
                return Ok(Some(*first));
            }
            tokio::time::sleep(FIRST_SEGMENT_INTERVAL).await;
        }
        Ok(None)
    }

    pub(crate) async fn delete(&self) -> StoreResult<()> {
        let paths = Vec::from_iter(self.store.list(self.path.clone(), INVENTORY_TIMEOUT).await?.into_keys());
        for chunk in paths.chunks(REMOVED_AT_ONCE) {
            self.store.remove(chunk.to_vec()).await?;
        }
        Ok(())
    }
}
