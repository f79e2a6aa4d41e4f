//! Serves the captions of recordings. In each language, an uploaded file replaces those that were recorded.

use super::{
    Playable, Range, Recordings,
    name::{FileName, SegmentName},
    segments::Segments,
    store::Listing,
};
use crate::error::ApiError;
use media::{
    cue::{CAPTION_DURATION_MAX_MS, CueKind},
    hls::webvtt,
};
use moka::{future::Cache, policy::EvictionPolicy};
use proto::{
    CaptionLanguage,
    api::{CAPTION_LANGUAGES_MAX, Caption},
    internal::{CaptionUploads, CaptionsRequest},
};
use serde::Serialize;
use std::{ops, sync::Arc, time::Duration};

const CACHE_BYTES: u64 = 32 * 1024 * 1024;
/// As long as recordings are served during an outage of control-api.
const CACHE_IDLE_TIMEOUT: Duration = Duration::from_secs(3_600);
/// About what a cache entry takes besides its captions.
const ENTRY_BYTES: usize = 512;
/// A segment that starts this much earlier has no caption that is still shown.
const LOOKBACK_MS: u64 = CAPTION_DURATION_MAX_MS as u64 + 10_000;

/// Caches uploaded captions by request and revision.
#[derive(Debug)]
pub(super) struct Uploads(Cache<(CaptionsRequest, u64), Arc<CaptionUploads>>);

impl Default for Uploads {
    fn default() -> Self {
        let weigh = |_: &_, uploads: &Arc<CaptionUploads>| {
            let bytes: usize = uploads.captions.iter().map(|caption| size_of::<Caption>() + caption.text.len()).sum();
            u32::try_from(ENTRY_BYTES + bytes).unwrap_or(u32::MAX)
        };
        let cache = Cache::builder().max_capacity(CACHE_BYTES).weigher(weigh).time_to_idle(CACHE_IDLE_TIMEOUT);
        Self(cache.eviction_policy(EvictionPolicy::lru()).build())
    }
}

/// The body of `captions.json`.
#[derive(Debug, Serialize)]
pub(crate) struct Transcript {
    languages: Vec<Available>,
    pub(crate) language: Option<String>,
    pub(crate) captions: Vec<Line>,
}

#[derive(Debug, Serialize)]
struct Available {
    language: String,
    uploaded: bool,
}

#[derive(Debug, Serialize)]
pub(crate) struct Line {
    #[serde(flatten)]
    pub(crate) caption: Caption,
    unix_ms: Option<u64>,
}

impl Recordings {
    async fn uploaded(&self, of: &Playable, language: Option<String>) -> Result<Arc<CaptionUploads>, ApiError> {
        if of.captions_revision == 0 {
            return Ok(Arc::default());
        }
        let key = (CaptionsRequest { recording: of.id, language }, of.captions_revision);
        let read = async { self.hls.control().recording_captions(&key.0).await.map(Arc::new) };
        Box::pin(self.uploads.0.try_get_with_by_ref(&key, Box::pin(read))).await.map_err(|error| (*error).into())
    }

    /// The languages of a listing and of its recordings' uploads, and whether each was uploaded.
    pub(super) async fn languages(
        &self,
        listing: &Listing,
        recordings: &[&Playable],
    ) -> Result<Vec<(CaptionLanguage, bool)>, ApiError> {
        let mut uploaded = Vec::new();
        let mut all = Vec::new();
        for of in recordings {
            uploaded
                .extend(self.uploaded(of, None).await?.languages.iter().filter_map(|tag| CaptionLanguage::parse(tag)));
        }
        let cues = listing.segments.all().flat_map(|entry| listing.cues.of(entry, 0)).map(|(_, cue)| cue);
        let recorded = cues.filter(|cue| cue.kind == CueKind::Caption).map(|cue| CaptionLanguage(cue.language));
        for language in recorded.chain(uploaded.iter().copied()) {
            let is_uploaded = uploaded.contains(&language);
            let entry = (language, is_uploaded);
            if (is_uploaded || all.len() < CAPTION_LANGUAGES_MAX) && !all.contains(&entry) {
                all.push(entry);
            }
        }
        Ok(all)
    }

    /// The captions during `span`, timed on its clock. The segment `first` begins at `span.start`.
    async fn captions(
        &self,
        of: &Playable,
        language: CaptionLanguage,
        first: SegmentName,
        span: ops::Range<u64>,
    ) -> Result<Vec<Caption>, ApiError> {
        let (reader, permitted) = self.open(of).await?;
        let whole = self.lists.get(&reader.folder).await?;
        let (origin, shown) =
            permitted.cut.as_ref().map_or((0, 0..u64::MAX), |cut| (cut.origin_ms, cut.positions.clone()));
        let from = origin + position(&permitted.segments, first)?;
        let to = shown.end.min(from + (span.end - span.start));
        // A caption that starts before a cut has the words that were removed.
        let earliest = shown.start;
        let tag = language.to_string();
        let uploads;
        let recorded;
        let captions = if self.uploaded(of, None).await?.languages.contains(&tag) {
            uploads = self.uploaded(of, Some(tag)).await?;
            uploads.captions.split_at(uploads.captions.partition_point(|caption| caption.start_ms < earliest)).1
        } else {
            let near = whole.segments.timeline().skip_while(|(at, _)| at + LOOKBACK_MS < from);
            let cues = near.take_while(|(at, _)| *at < to).flat_map(|(at, entry)| whole.cues.of(entry, at));
            recorded = webvtt::captions(cues.filter(|(at, _)| *at >= earliest), language);
            &recorded
        };
        let moved = |ms| ms - from + span.start;
        Ok(webvtt::clip(captions, from..to)
            .map(|it| Caption { start_ms: moved(it.start_ms), end_ms: moved(it.end_ms), ..it })
            .collect())
    }

    /// A segment of a subtitle playlist.
    pub(crate) async fn subtitles(
        &self,
        of: &Playable,
        language: CaptionLanguage,
        file: &str,
    ) -> Result<String, ApiError> {
        let name = file.strip_suffix(webvtt::EXTENSION).and_then(FileName::parse).and_then(FileName::segment);
        let name = name.ok_or(ApiError::SegmentNotFound)?;
        let entry = self.entry(of, name).await?;
        let start = entry.details.ok_or(ApiError::SegmentNotFound)?.start_ms.unsigned_abs();
        Ok(webvtt::segment(start, self.captions(of, language, name, start..start + entry.duration_ms).await?))
    }

    pub(crate) async fn transcript(
        &self,
        of: &Playable,
        language: Option<CaptionLanguage>,
    ) -> Result<Transcript, ApiError> {
        let (_, listing) = self.open_latest(of).await?;
        let first = listing.segments.all().next().ok_or(ApiError::RecordingNotFound)?.name;
        self.join_captions(&listing, &[(first, of.clone())], language).await
    }

    pub(crate) async fn range_transcript(
        &self,
        range: &Range,
        language: Option<CaptionLanguage>,
    ) -> Result<Transcript, ApiError> {
        self.join_captions(&range.listing, &range.recordings, language).await
    }

    async fn join_captions(
        &self,
        listing: &Listing,
        recordings: &[(SegmentName, Playable)],
        language: Option<CaptionLanguage>,
    ) -> Result<Transcript, ApiError> {
        let languages = self.languages(listing, &Vec::from_iter(recordings.iter().map(|(_, of)| of))).await?;
        let language = language.or(languages.first().map(|(first, _)| *first));
        let segments = &listing.segments;
        let mut captions = Vec::new();
        let mut start = 0;
        for (index, (first, of)) in recordings.iter().enumerate() {
            let Some(language) = language else { break };
            let end = match recordings.get(index + 1) {
                Some((next, _)) => position(segments, *next)?,
                None => segments.duration_ms(),
            };
            captions.extend(self.captions(of, language, *first, start..end).await?);
            start = end;
        }
        let mut timeline = segments.timeline().peekable();
        let dated = |caption: Caption| {
            while timeline.next_if(|(at, entry)| at + entry.duration_ms <= caption.start_ms).is_some() {}
            let unix_ms = timeline.peek().and_then(|(at, entry)| (entry.date()? + caption.start_ms).checked_sub(*at));
            Line { caption, unix_ms }
        };
        Ok(Transcript {
            languages: languages
                .iter()
                .map(|&(tag, uploaded)| Available { language: tag.to_string(), uploaded })
                .collect(),
            language: language.map(|tag| tag.to_string()),
            captions: captions.into_iter().map(dated).collect(),
        })
    }
}

fn position(segments: &Segments, name: SegmentName) -> Result<u64, ApiError> {
    segments.timeline().find(|(_, entry)| entry.name == name).map(|(at, _)| at).ok_or(ApiError::SegmentNotFound)
}
