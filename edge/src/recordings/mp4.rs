//! Makes MP4 downloads: a [`movie`] built from the sample index or, where that is impossible, a [`remux`] by ffmpeg.

mod header;
mod joiner;
mod movie;
mod order;
mod remux;
mod slots;
mod tables;
mod tracks;
mod transfer;

use super::{name::checksum, reader::RecordingReader, segments::Entry, store::Listing};
use crate::{config::Ffmpeg, error::ApiError};
use kit::metrics::IntCounterVec;
use moka::{future::Cache, policy::EvictionPolicy};
use movie::Movie;
use slots::{Slot, Slots};
use std::{net::IpAddr, ops::Range, sync::Arc, time::Duration};
use transfer::Body;

/// A player that seeks holds several requests at once.
const DOWNLOADS_MAX: usize = 64;
const DOWNLOADS_PER_ADDRESS_MAX: usize = 16;
/// Downloads that run ffmpeg have their own limits.
const REMUXES_MAX: usize = 8;
const REMUXES_PER_ADDRESS_MAX: usize = 3;
const MOVIE_CACHE_BYTES: u64 = 32 * 1024 * 1024;
const MOVIE_IDLE_TIMEOUT: Duration = Duration::from_secs(600);
/// Part of every entity tag. Increase it when the same segments yield other bytes.
const LAYOUT_VERSION: u64 = 3;

/// The requested range of a recording's timeline.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Clip {
    pub(crate) from_ms: u64,
    pub(crate) to_ms: Option<u64>,
}

/// The segments that a clip needs.
struct Selection {
    listing: Arc<Listing>,
    clip: Clip,
    /// A position in the first of them.
    start_ms: u64,
}

impl Selection {
    async fn new(reader: &RecordingReader, listing: Arc<Listing>, clip: Clip) -> Result<Self, ApiError> {
        let duration = Duration::from_millis(listing.segments.duration_ms());
        if Duration::from_millis(clip.from_ms) >= duration {
            let seconds = duration.as_secs_f64();
            return Err(ApiError::BadRequest(if listing.is_complete() {
                format!("`from` must be before the recording's end at {seconds:.3} s")
            } else {
                format!("only the first {seconds:.1} s of the recording are saved so far")
            }));
        }
        let keyframe =
            if clip.from_ms > 0 { reader.preceding_keyframe(&listing.segments, clip.from_ms).await? } else { None };
        Ok(Self { listing, clip, start_ms: keyframe.map_or(clip.from_ms, |(position, _)| position) })
    }

    fn timeline(&self) -> impl Iterator<Item = (u64, &Entry)> {
        let all = self.listing.segments.timeline();
        all.skip_while(|(position, entry)| position.saturating_add(entry.duration_ms) <= self.start_ms)
            .take_while(|(position, _)| self.clip.to_ms.is_none_or(|to_ms| *position < to_ms))
    }

    /// Makes its pieces and returns their checksums. Encoders may differ, so one download must use the same bytes throughout.
    async fn pin_pieces(&self, reader: &mut RecordingReader) -> Result<Vec<u32>, ApiError> {
        let names = Vec::from_iter(self.timeline().map(|(_, entry)| entry.name).filter(|name| name.is_piece()));
        let mut checksums = Vec::new();
        for name in names {
            let body = reader.segment(name).await?;
            checksums.push(checksum(&body));
            reader.pieces.pin(name, body);
        }
        Ok(checksums)
    }

    fn etag(&self, pieces: Vec<u32>) -> String {
        let mut words = vec![LAYOUT_VERSION, self.clip.from_ms, self.clip.to_ms.unwrap_or(0)];
        words.extend(pieces.into_iter().map(u64::from));
        for (position, entry) in self.timeline() {
            let checksum = entry.name.fmp4.map_or(0, |checksums| checksums.data);
            words.extend([position, checksum.into(), entry.part().unwrap_or(0)]);
        }
        let bytes: Vec<_> = words.into_iter().map(u64::to_be_bytes).collect();
        format!("\"{:.20}\"", proto::secret::sha256_hex(bytes.as_flattened()))
    }
}

#[derive(Debug)]
pub(super) struct Downloads {
    ffmpeg: Ffmpeg,
    slots: Slots,
    remux_slots: Slots,
    /// By folder and entity tag.
    movies: Cache<String, Option<Arc<Movie>>>,
    outcomes: IntCounterVec,
}

impl Downloads {
    pub(super) fn new(ffmpeg: Ffmpeg, outcomes: IntCounterVec) -> Self {
        let weigh = |_: &String, movie: &Option<Arc<Movie>>| {
            u32::try_from(movie.as_deref().map_or(size_of::<Movie>(), Movie::size)).unwrap_or(u32::MAX)
        };
        let movies = Cache::builder().max_capacity(MOVIE_CACHE_BYTES).weigher(weigh).time_to_idle(MOVIE_IDLE_TIMEOUT);
        Self {
            ffmpeg,
            slots: Slots::new(DOWNLOADS_MAX, DOWNLOADS_PER_ADDRESS_MAX),
            remux_slots: Slots::new(REMUXES_MAX, REMUXES_PER_ADDRESS_MAX),
            movies: movies.eviction_policy(EvictionPolicy::lru()).build(),
            outcomes,
        }
    }

    /// Takes a download slot, checks that the store has every file of the clip, and lays out its [`Movie`] if possible.
    pub(super) async fn prepare(
        &self,
        mut reader: RecordingReader,
        listing: Arc<Listing>,
        clip: Clip,
        client: IpAddr,
    ) -> Result<Download<'_>, ApiError> {
        let slot = self.slots.acquire(client)?;
        let selection = Selection::new(&reader, listing, clip).await?;
        let pieces = selection.pin_pieces(&mut reader).await.map_err(|error| self.failed(&reader, error))?;
        let etag = selection.etag(pieces);
        let open = async {
            let stored = reader.inventory().await?;
            if !selection.timeline().all(|(_, entry)| entry.name.is_piece() || stored.has_files(entry)) {
                return Err(ApiError::DownloadFailed { reason: "a segment is missing from the store" });
            }
            Ok(Movie::open(&reader, &selection).await?.map(Arc::new))
        };
        let movie = self.movies.try_get_with(format!("{}/{etag}", reader.folder), Box::pin(open)).await;
        let movie = movie.map_err(|error| self.failed(&reader, Arc::unwrap_or_clone(error)))?;
        Ok(Download { downloads: self, reader, selection, movie, slot, etag })
    }

    fn failed(&self, reader: &RecordingReader, error: ApiError) -> ApiError {
        if matches!(error, ApiError::DownloadFailed { .. } | ApiError::Unavailable { .. }) {
            tracing::warn!(folder = %reader.folder, %error, "a recording cannot be downloaded");
            self.outcomes.with_label_values(&["failed"]).inc();
        }
        error
    }
}

pub(crate) struct Download<'a> {
    downloads: &'a Downloads,
    reader: RecordingReader,
    selection: Selection,
    movie: Option<Arc<Movie>>,
    slot: Slot,
    pub(crate) etag: String,
}

impl Download<'_> {
    /// `None` if ffmpeg writes the file while it is sent.
    pub(crate) fn len(&self) -> Option<usize> {
        self.movie.as_deref().map(Movie::len)
    }

    /// Whether the same request will yield another file once more is recorded.
    pub(crate) fn is_growing(&self) -> bool {
        let Selection { listing, clip, .. } = &self.selection;
        !listing.is_complete() && clip.to_ms.is_none_or(|to_ms| to_ms > listing.segments.duration_ms())
    }

    /// Sends the file, or a range of one whose length is known. The body ends with an error if it is incomplete.
    pub(crate) async fn send(self, range: Option<Range<usize>>) -> Result<Body, ApiError> {
        let Self { downloads, reader, selection, movie, slot, .. } = self;
        let outcomes = downloads.outcomes.clone();
        if let Some(movie) = movie {
            let range = range.unwrap_or(0..movie.len());
            return transfer::start(|sink| sink.send_all(movie.read(reader, range)), slot, outcomes).await;
        }
        let slot = downloads.remux_slots.acquire(*slot)?;
        let entries = selection.timeline().map(|(_, entry)| *entry).collect();
        let remux = remux::Remux::start(&downloads.ffmpeg, reader.clone(), entries).await;
        let remux = remux.map_err(|error| downloads.failed(&reader, error))?;
        transfer::start(|sink| remux.run(sink), slot, outcomes).await
    }
}
