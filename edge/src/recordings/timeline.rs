//! Joins a stream's recordings into one by clock time. Only the recordings within the range are read, so the stream's age does not matter.

mod picker;

pub(crate) use picker::End;

use super::{
    Playable, Recordings,
    cues::Cues,
    cut::{Cut, Preview},
    mp4::Clip,
    name::SegmentName,
    reader::RecordingReader,
    store::Listing,
};
use crate::{cluster::control::Control, error::ApiError};
use moka::future::Cache;
use picker::Picker;
use proto::{
    RecordingId, StreamId,
    internal::{TIMELINE_PAGE_LEN, TimelineEntry, TimelineRequest},
};
use std::{sync::Arc, time::Duration};

const PAGES_MAX: usize = 32;
const CACHED_PAGES_MAX: u64 = 2_000;
const PAGE_LIFETIME: Duration = Duration::from_secs(1);
/// How long a page is kept for an outage of control-api.
const STALE_TIMEOUT: Duration = Duration::from_secs(3_600);
/// Lookups start at multiples of this, so that viewers share them.
const LOOKUP_STEP_MS: u64 = 300_000;
/// How far the dates of a recording's media can lie outside its start and stop.
const MARGIN_MS: u64 = 60_000;
/// How long a range waits for the last segments of a stopped recording, before it goes on with the next.
const LAST_SEGMENT_TIMEOUT_MS: u64 = 20_000;

type Page = Arc<[TimelineEntry]>;

#[derive(Debug)]
pub(super) struct Pages {
    current: Cache<TimelineRequest, Page>,
    stale: Cache<TimelineRequest, Page>,
}

impl Default for Pages {
    fn default() -> Self {
        let cache = |lifetime| Cache::builder().max_capacity(CACHED_PAGES_MAX).time_to_live(lifetime).build();
        Self { current: cache(PAGE_LIFETIME), stale: cache(STALE_TIMEOUT) }
    }
}

impl Pages {
    async fn get(&self, control: &Control, request: TimelineRequest) -> Result<Page, ApiError> {
        let read = async {
            let Ok(page) = control.recording_timeline(&request).await.map(Page::from) else {
                return self.stale.get(&request).await.ok_or(ApiError::Unavailable { dependency: "control-api" });
            };
            self.stale.insert(request.clone(), page.clone()).await;
            Ok(page)
        };
        self.current.try_get_with_by_ref(&request, Box::pin(read)).await.map_err(Arc::unwrap_or_clone)
    }

    /// The start time of the recording `of`, looked up in the stream's timeline from `from_ms` on.
    pub(super) async fn started_ms(&self, control: &Control, of: &Playable, from_ms: u64) -> Result<u64, ApiError> {
        let mut page_ms = first_page_ms(from_ms);
        for _ in 0..PAGES_MAX {
            let page = self.get(control, TimelineRequest { stream: of.stream.clone(), from_ms: page_ms }).await?;
            if let Some(entry) = page.iter().find(|entry| entry.id == of.id) {
                return Ok(entry.started_ms);
            }
            page_ms = next_page_ms(&page).ok_or(ApiError::RecordingNotFound)?;
        }
        Err(ApiError::RecordingNotFound)
    }
}

const fn first_page_ms(from_ms: u64) -> u64 {
    from_ms.saturating_sub(MARGIN_MS) / LOOKUP_STEP_MS * LOOKUP_STEP_MS
}

fn next_page_ms(page: &Page) -> Option<u64> {
    Some(page.get(TIMELINE_PAGE_LEN - 1)?.stopped_ms? + 1)
}

fn overlaps(entry: &TimelineEntry, from_ms: u64, end: End) -> bool {
    let starts_later = matches!(end, End::At(to_ms) if entry.started_ms >= to_ms);
    !starts_later && entry.stopped_ms.is_none_or(|stopped_ms| stopped_ms > from_ms)
}

/// The media of a time range.
pub(crate) struct Range {
    pub(super) reader: RecordingReader,
    pub(super) listing: Arc<Listing>,
    /// The recordings, each with the first of its segments in the range.
    pub(super) recordings: Vec<(SegmentName, Playable)>,
    pub(super) clip: Clip,
    /// The cuts of the recordings that have limits, in order.
    cuts: Vec<Arc<Cut>>,
    /// A finished recording in the range that the client may play, and of which the store has no segment.
    missing: Option<RecordingId>,
}

impl Range {
    pub(crate) fn playables(&mut self) -> impl Iterator<Item = &mut Playable> {
        self.recordings.iter_mut().map(|(_, playable)| playable)
    }

    /// What it shows, if all its recordings were cut to one interval.
    pub(crate) fn preview(&self) -> Result<Preview, ApiError> {
        let shown = || self.cuts.iter().map(|cut| &cut.dates).filter(|dates| !dates.is_empty());
        Ok(Preview {
            from_ms: shown().next().ok_or(ApiError::RangeEmpty)?.start,
            to_ms: shown().next_back().ok_or(ApiError::RangeEmpty)?.end,
            exact: !self.cuts.iter().any(|cut| cut.is_inward),
        })
    }
}

/// The state of a search through a stream's recordings.
struct Search {
    picker: Picker,
    visited: Vec<(Playable, Arc<Listing>)>,
    /// The last visited recording, if it may get more segments.
    growing: Option<TimelineEntry>,
    missing: Option<RecordingId>,
}

impl Search {
    /// Returns whether later recordings are needed.
    fn visit(&mut self, entry: TimelineEntry, playable: Playable, listing: Option<&Arc<Listing>>) -> bool {
        // A playlist may only grow at its end.
        let is_recent = |stopped_ms| stopped_ms + LAST_SEGMENT_TIMEOUT_MS > kit::clock::unix_ms();
        if self.growing.is_some_and(|previous| previous.stopped_ms.is_none_or(is_recent))
            && !listing.is_some_and(|listing| self.picker.joins(&listing.segments))
        {
            return false;
        }
        if let Some(listing) = listing {
            if let Some(cut) = &listing.cut {
                self.picker.include_cut(cut.dates.start, &listing.segments);
            }
            let origin_ms = listing.cut.as_ref().map_or(0, |cut| cut.origin_ms);
            self.picker.add(self.visited.len(), entry.started_ms + origin_ms, &listing.segments);
            self.visited.push((playable, listing.clone()));
            if listing.cut.as_ref().is_some_and(|cut| cut.ends_interval) {
                self.growing = None;
                return false;
            }
        }
        let is_growing = entry.until_ms.is_none() || listing.is_some_and(|listing| !listing.is_complete());
        self.growing = is_growing.then_some(entry);
        !self.picker.is_full
    }
}

impl Recordings {
    /// Collects a stream's recorded media from `from_ms` to `end`, across its recordings.
    ///
    /// `admit` gets each recording with its distance from `from_ms` (zero with [`End::After`]), and returns `None` for
    /// one that the client may not play.
    pub(crate) async fn range(
        &self,
        control: &Control,
        stream: &StreamId,
        from_ms: u64,
        end: End,
        admit: impl AsyncFn(RecordingId, Duration) -> Result<Option<Playable>, ApiError>,
    ) -> Result<Range, ApiError> {
        let mut search =
            Search { picker: Picker::new(from_ms, end), visited: Vec::new(), growing: None, missing: None };
        let mut page_ms = first_page_ms(from_ms);
        let mut is_in_hole = false;
        for _ in 0..PAGES_MAX {
            let page = self.pages.get(control, TimelineRequest { stream: stream.clone(), from_ms: page_ms }).await?;
            for entry in page.iter().filter(|entry| entry.until_ms.is_none_or(|until_ms| until_ms >= from_ms)) {
                let distance_ms = match end {
                    End::At(to_ms) if entry.started_ms > to_ms + MARGIN_MS => return self.join(search, end),
                    End::At(_) => entry.started_ms.saturating_sub(from_ms),
                    End::After(_) => 0,
                };
                // A store can lack weeks of files, and each admission is a request to control-api.
                if is_in_hole && self.has_no_files(stream, entry).await {
                    continue;
                }
                is_in_hole = false;
                let Some(playable) = admit(entry.id, Duration::from_millis(distance_ms)).await? else { continue };
                let listing = self.listing_of(entry, &playable).await?;
                is_in_hole =
                    listing.is_none() && overlaps(entry, from_ms, end) && self.has_no_files(stream, entry).await;
                search.missing = search.missing.or(is_in_hole.then_some(entry.id));
                if !search.visit(*entry, playable, listing.as_ref()) {
                    return self.join(search, end);
                }
            }
            match next_page_ms(&page) {
                Some(next_ms) => page_ms = next_ms,
                None => return self.join(search, end),
            }
        }
        Err(ApiError::RangeTooLong { limit: (PAGES_MAX * TIMELINE_PAGE_LEN) as u64, unit: "recordings" })
    }

    /// Fails if the store lacks a recording of the range. A player can skip it, but a download would look complete.
    pub(crate) fn check_whole(&self, range: &Range) -> Result<(), ApiError> {
        let Some(recording) = range.missing else { return Ok(()) };
        tracing::warn!(%recording, "a range cannot be downloaded, because the store lacks one of its recordings");
        self.storage_metrics.downloads.with_label_values(&["failed"]).inc();
        Err(ApiError::DownloadFailed { reason: "a recording in this range is missing from the store" })
    }

    /// Whether the recording is finished, and the store has no segment of it.
    async fn has_no_files(&self, stream: &StreamId, entry: &TimelineEntry) -> bool {
        let folder = self.store.recording(stream, entry.id);
        entry.until_ms.is_some() && matches!(self.lists.get(&folder).await, Err(ApiError::RecordingNotFound))
    }

    /// `None` if the store has no segment of the recording.
    async fn listing_of(&self, entry: &TimelineEntry, playable: &Playable) -> Result<Option<Arc<Listing>>, ApiError> {
        let mut listing = self.permitted(playable).await;
        if entry.until_ms.is_some() && listing.as_ref().is_ok_and(|listing| !listing.is_complete()) {
            self.lists.refresh(&self.store.recording(&playable.stream, playable.id)).await?;
            listing = self.permitted(playable).await;
        }
        match listing {
            Err(ApiError::RecordingNotFound) => Ok(None),
            listing => listing.map(Some),
        }
    }

    fn join(&self, Search { picker, visited, growing, missing }: Search, end: End) -> Result<Range, ApiError> {
        let (is_complete, is_empty) = match end {
            End::At(_) => (picker.is_full || growing.is_none(), picker.media_ms == 0),
            End::After(_) => (!picker.is_full && growing.is_none(), picker.media_ms == 0 && growing.is_none()),
        };
        let mut reader = None::<RecordingReader>;
        let mut recordings = Vec::new();
        let mut cues = Cues::default();
        for picked in picker.picked.chunk_by(|a, b| a.recording == b.recording) {
            let (playable, own_listing) = &visited[picked[0].recording];
            picked.iter().for_each(|picked| cues.copy(&own_listing.cues, picked.entry.name));
            let own = self.reader(&playable.stream, playable.id);
            match &mut reader {
                Some(reader) => reader.include(own.folder, picked.iter().map(|picked| &picked.entry)),
                None => reader = Some(own),
            }
            recordings.push((picked[0].entry.name, playable.clone()));
        }
        let mut reader = reader.filter(|_| !is_empty).ok_or(ApiError::RangeEmpty)?;
        let cuts = Vec::from_iter(visited.iter().filter_map(|(_, listing)| listing.cut.clone()));
        cuts.iter().for_each(|cut| reader.pieces.allow(Some(cut)));
        let segments = picker.picked.iter().map(|picked| picked.entry).collect();
        let listing = Arc::new(Listing::of(segments, cues.into(), is_complete));
        Ok(Range { reader, listing, recordings, clip: picker.clip(), cuts, missing })
    }
}
